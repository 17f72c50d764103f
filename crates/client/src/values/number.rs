//! The numbers in sizes, rates, durations and offsets. They are exact: with floating point, `1.001s` would be 1,000 ms.

use thiserror::Error;

/// The digits after the decimal point that count. With more, the product with the largest unit would overflow.
const FRACTION_DIGITS: usize = 18;
const FRACTION_SCALE: u128 = 10_u128.pow(FRACTION_DIGITS as u32);

/// Characters that stand between groups of three digits.
const GROUP_SEPARATORS: [char; 3] = [',', ' ', '\''];

/// The reasons why a text is not a valid number.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum NumberError {
    #[error("a number is missing")]
    Missing,
    #[error("the value cannot be negative")]
    Negative,
    #[error("the value is too large")]
    TooLarge,
    #[error("a number can have only one decimal point")]
    SecondPoint,
    #[error("the point could be a thousands separator: write the number without it, or add a unit")]
    AmbiguousPoint,
    #[error(
        "a comma can only separate groups of three digits: write a fraction with a point, as in 1.5"
    )]
    MisplacedComma,
    #[error("a number without a unit cannot have a fraction")]
    Fraction,
    #[error("the exponent is out of range")]
    ExponentOutOfRange,
    #[error("unexpected {0:?} after the number")]
    TrailingText(String),
}

/// Replaces the typographic spaces and dashes of text that was copied from a web page or a document, and trims it.
pub(super) fn normalize(text: &str) -> String {
    let plain = |it: char| match it {
        '\u{2010}'..='\u{2013}' | '\u{2212}' => '-',
        _ if it.is_whitespace() => ' ',
        _ => it,
    };
    text.trim().chars().map(plain).collect()
}

/// Splits a text after the leading characters that pass the test.
pub(super) fn split_while(text: &str, test: impl Fn(char) -> bool) -> (&str, &str) {
    text.split_at(text.find(|it| !test(it)).unwrap_or(text.len()))
}

pub(super) fn split_digits(text: &str) -> (&str, &str) {
    split_while(text, |it| it.is_ascii_digit())
}

/// A decimal number that is not negative.
#[derive(Clone, Copy, Debug)]
pub(super) struct Decimal {
    whole: u64,
    /// In units of 1 / [`FRACTION_SCALE`].
    fraction: u128,
    /// True for a number such as `1.000`, which is one thousand in many languages.
    looks_grouped: bool,
}

impl Decimal {
    /// Reads a number such as `1.5`, `1,000`, `1_000` or `1e+06` at the start of a text. Returns it with the trimmed rest.
    pub(super) fn read(text: &str) -> Result<(Decimal, &str), NumberError> {
        if text.starts_with('-') {
            return Err(NumberError::Negative);
        }
        let (whole, rest) = read_grouped_digits(text.strip_prefix('+').unwrap_or(text))?;
        let (fraction, rest) = rest.strip_prefix('.').map_or(("", rest), split_digits);
        if whole.is_empty() && fraction.is_empty() {
            return Err(NumberError::Missing);
        }
        if rest.starts_with('.') {
            return Err(NumberError::SecondPoint);
        }
        let (exponent, rest) = read_exponent(rest)?;
        let point = whole.len() as isize + exponent.unwrap_or(0);
        let digits = [whole.as_bytes(), fraction.as_bytes()].concat();
        let digit = |at: isize| {
            let digit = usize::try_from(at).ok().and_then(|at| digits.get(at));
            digit.map_or(0, |it| it - b'0')
        };
        let append = |sum: u64, at| sum.checked_mul(10)?.checked_add(digit(at).into());
        let decimal = Decimal {
            whole: (0..point)
                .try_fold(0, append)
                .ok_or(NumberError::TooLarge)?,
            fraction: (point..point + FRACTION_DIGITS as isize)
                .fold(0, |sum, at| sum * 10 + u128::from(digit(at))),
            looks_grouped: exponent.is_none()
                && fraction.len() == 3
                && (1..=3).contains(&whole.len())
                && !whole.starts_with('0'),
        };
        Ok((decimal, rest.trim_start()))
    }

    pub(super) fn is_zero(self) -> bool {
        self.whole == 0 && self.fraction == 0
    }

    /// The product, rounded down.
    pub(super) fn times(self, factor: u64) -> u128 {
        let factor = u128::from(factor);
        u128::from(self.whole) * factor + self.fraction * factor / FRACTION_SCALE
    }

    /// Checks a number that has no unit.
    pub(super) fn unambiguous(self) -> Result<Decimal, NumberError> {
        match self.looks_grouped {
            true => Err(NumberError::AmbiguousPoint),
            false => Ok(self),
        }
    }

    /// The value of a number that has no unit and must be an integer.
    pub(super) fn integer(self) -> Result<u64, NumberError> {
        match self.unambiguous()?.fraction {
            0 => Ok(self.whole),
            _ => Err(NumberError::Fraction),
        }
    }
}

/// The digits before the decimal point, without their separators, and the rest of the text.
fn read_grouped_digits(text: &str) -> Result<(String, &str), NumberError> {
    let (first, mut rest) = split_digits(text);
    let mut digits = first.to_owned();
    let can_be_grouped = (1..=3).contains(&first.len()) && !first.starts_with('0');
    loop {
        let mut chars = rest.chars();
        let (separator, (group, after)) = (chars.next(), split_digits(chars.as_str()));
        match separator.filter(|_| !group.is_empty() && !first.is_empty()) {
            Some('_') => {}
            Some(it) if GROUP_SEPARATORS.contains(&it) && can_be_grouped && group.len() == 3 => {}
            Some(',') => return Err(NumberError::MisplacedComma),
            _ => return Ok((digits, rest)),
        }
        digits.push_str(group);
        rest = after;
    }
}

/// Helm and Java print large numbers with an exponent.
fn read_exponent(text: &str) -> Result<(Option<isize>, &str), NumberError> {
    let Some(signed) = text.strip_prefix(['e', 'E']) else {
        return Ok((None, text));
    };
    let (digits, rest) = split_digits(signed.strip_prefix(['+', '-']).unwrap_or(signed));
    if digits.is_empty() {
        return Ok((None, text));
    }
    match signed[..signed.len() - rest.len()].parse::<i8>() {
        Ok(exponent) if exponent > -(FRACTION_DIGITS as i8) => Ok((Some(exponent.into()), rest)),
        _ => Err(NumberError::ExponentOutOfRange),
    }
}

/// True if the text is a number above zero without a unit.
pub(super) fn is_bare_number(text: &str) -> bool {
    Decimal::read(text).is_ok_and(|(number, rest)| rest.is_empty() && !number.is_zero())
}

/// Converts a value to the type of its option. Kafka's widest type is a signed 64-bit integer.
pub(super) fn narrow<T: TryFrom<i64>>(value: u128) -> Result<T, NumberError> {
    let narrowed = i64::try_from(value).ok().and_then(|it| it.try_into().ok());
    narrowed.ok_or(NumberError::TooLarge)
}

/// Reads an integer that can be negative, such as `-1,000`.
pub fn integer(text: &str) -> Result<i64, NumberError> {
    let text = normalize(text);
    if let Ok(plain) = text.parse() {
        return Ok(plain);
    }
    let (sign, digits) = text.strip_prefix('-').map_or((1, &*text), |it| (-1, it));
    // In `--by --yes`, the next option takes the place of the value.
    if digits.starts_with('-') {
        return Err(NumberError::Missing);
    }
    match Decimal::read(digits)? {
        (number, "") => Ok(sign * narrow::<i64>(number.integer()?.into())?),
        (_, rest) => Err(NumberError::TrailingText(rest.to_owned())),
    }
}
