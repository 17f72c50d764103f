//! The definition of a setting: name, type, default, check and documentation. It also parses values.

use std::collections::HashSet;
use std::fmt;

/// The type of a setting; the numbers are those of DescribeConfigs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(i8)]
pub enum ConfigType {
    /// The level of a logger.
    Unknown = 0,
    /// `true` or `false`.
    Boolean = 1,
    /// Any text.
    String = 2,
    /// A 32-bit number.
    Int = 3,
    /// A 16-bit number.
    Short = 4,
    /// A 64-bit number.
    Long = 5,
    /// A floating-point number.
    Double = 6,
    /// Texts separated by commas.
    List = 7,
    /// The name of a Java class: kept, never loaded.
    Class = 8,
    /// A secret: never described.
    Password = 9,
}

impl ConfigType {
    /// The type's number in DescribeConfigs.
    pub const fn code(self) -> i8 {
        self as i8
    }

    /// Kafka's name of the type, as in its error messages.
    pub const fn name(self) -> &'static str {
        match self {
            ConfigType::Unknown => "UNKNOWN",
            ConfigType::Boolean => "BOOLEAN",
            ConfigType::String => "STRING",
            ConfigType::Int => "INT",
            ConfigType::Short => "SHORT",
            ConfigType::Long => "LONG",
            ConfigType::Double => "DOUBLE",
            ConfigType::List => "LIST",
            ConfigType::Class => "CLASS",
            ConfigType::Password => "PASSWORD",
        }
    }
}

/// The condition for a value, in addition to its type.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Check {
    /// No further condition.
    Any,
    /// A number no smaller than this.
    AtLeast(i64),
    /// A number within these, both included.
    Between(i64, i64),
    /// A floating-point number within these, both included.
    Fraction(f64, f64),
    /// One of these texts.
    OneOf(&'static [&'static str]),
    /// One of these texts, in any case.
    OneOfAnyCase(&'static [&'static str]),
    /// A list of distinct texts that are not empty.
    Distinct {
        /// The allowed elements. If this is empty, all are allowed.
        of: &'static [&'static str],
        /// True if the list may be empty.
        empty: bool,
    },
    /// Text that is not empty.
    NonEmpty,
    /// A compression level within these, or -1 for the codec's own default.
    Level(i64, i64),
    /// `*`, or a list of `partition:broker`.
    ThrottledReplicas,
}

/// The effect of a setting in Ringlog.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Status {
    /// The setting takes effect.
    InEffect,
    /// A setting of Kafka whose feature Ringlog lacks. It is accepted with a warning.
    NotYet,
}

/// One setting of a topic or of the broker.
#[derive(Clone, Copy, Debug)]
pub struct ConfigDef {
    /// The name in server.properties and in requests.
    pub name: &'static str,
    pub kind: ConfigType,
    /// The default as text, or `None` if the setting is unset by default.
    pub default: Option<&'static str>,
    /// The condition for values.
    pub check: Check,
    pub status: Status,
    /// True if Kafka can change it at run time.
    pub dynamic: bool,
    /// True if Kafka hides it from its documentation and from DescribeConfigs.
    pub internal: bool,
    /// A short description for users.
    pub doc: &'static str,
}

impl ConfigDef {
    /// True if DescribeConfigs must not return the value.
    pub const fn is_sensitive(&self) -> bool {
        matches!(self.kind, ConfigType::Password)
    }

    /// The description. It also says if the setting has no effect yet.
    pub fn documentation(&self) -> String {
        match (self.status, self.doc) {
            (Status::InEffect, doc) => doc.to_owned(),
            (Status::NotYet, "") => "Known to Kafka; without effect in Ringlog yet.".to_owned(),
            (Status::NotYet, doc) => format!("{doc} Without effect in Ringlog yet."),
        }
    }

    /// Parses `text` as a value of this setting.
    ///
    /// The errors are the same as in Kafka's ConfigDef, word for word, because tools show them to users.
    pub fn parse(&self, text: &str) -> Result<Value, InvalidValue> {
        let value = self.read(text)?;
        self.ensure(&value)?;
        Ok(value)
    }

    /// Parses a value that an earlier release of Kafka has accepted. Some lowest values have risen since, such as that of
    /// `segment.bytes` in Kafka 4.0.
    pub(super) fn parse_existing(&self, text: &str) -> Result<Value, InvalidValue> {
        match (self.check, self.read(text)?) {
            (Check::AtLeast(_), value @ Value::Number(0..)) => Ok(value),
            (_, value) => self.ensure(&value).map(|()| value),
        }
    }

    /// The default as a value, if the setting has one.
    pub fn default_value(&self) -> Option<Value> {
        let text = self.default?;
        Some(
            self.read(text)
                .expect("a default of the table has its own type"),
        )
    }

    /// Parses `text` as a value of this type, without the check.
    pub(super) fn read(&self, text: &str) -> Result<Value, InvalidValue> {
        let trimmed = text.trim_matches(|c: char| c <= ' ');
        let number = |parsed: Option<i64>| match parsed {
            Some(n) => Ok(Value::Number(n)),
            None => Err(self.not_a_number(text)),
        };
        match self.kind {
            ConfigType::Boolean if trimmed.eq_ignore_ascii_case("true") => Ok(Value::Boolean(true)),
            ConfigType::Boolean if trimmed.eq_ignore_ascii_case("false") => {
                Ok(Value::Boolean(false))
            }
            ConfigType::Boolean => {
                Err(self.invalid(text, "Expected value to be either true or false"))
            }
            ConfigType::Int => number(trimmed.parse::<i32>().ok().map(i64::from)),
            ConfigType::Short => number(trimmed.parse::<i16>().ok().map(i64::from)),
            ConfigType::Long => number(trimmed.parse::<i64>().ok()),
            // Java takes the suffixes of its literals, as in `0.5d`.
            ConfigType::Double => match without_type(trimmed).parse() {
                Ok(n) => Ok(Value::Double(n)),
                Err(_) => Err(self.not_a_number(text)),
            },
            ConfigType::List => Ok(Value::List(self.read_list(trimmed))),
            ConfigType::Unknown | ConfigType::String | ConfigType::Class | ConfigType::Password => {
                Ok(Value::Text(trimmed.to_owned()))
            }
        }
    }

    fn read_list(&self, trimmed: &str) -> Vec<String> {
        if trimmed.is_empty() {
            return Vec::new();
        }
        // Kafka drops repeated entries only from the lists that it checks.
        let keeps_repeated = !matches!(self.check, Check::Distinct { .. });
        let mut known = HashSet::new();
        // Other blanks than those of ASCII are letters for Java. Its reading of `à` ends with one.
        let items = trimmed.split(',').map(str::trim_ascii);
        let kept = items.filter(|item| keeps_repeated || known.insert(*item));
        kept.map(str::to_owned).collect()
    }

    fn ensure(&self, value: &Value) -> Result<(), InvalidValue> {
        match (self.check, value) {
            (Check::AtLeast(min) | Check::Between(min, _), Value::Number(n)) if *n < min => {
                Err(self.invalid(value, &format!("Value must be at least {min}")))
            }
            (Check::Between(_, max), Value::Number(n)) if *n > max => {
                Err(self.invalid(value, &format!("Value must be no more than {max}")))
            }
            (Check::Fraction(min, _), Value::Double(n)) if *n < min => {
                Err(self.invalid(value, &format!("Value must be at least {min}")))
            }
            (Check::Fraction(_, max), Value::Double(n)) if *n > max => {
                Err(self.invalid(value, &format!("Value must be no more than {max}")))
            }
            (Check::Level(min, max), Value::Number(n)) if *n != -1 && !(min..=max).contains(n) => {
                let why = format!("Value must be between {min} and {max} or equal to -1");
                Err(self.invalid(value, &why))
            }
            (Check::OneOf(texts), Value::Text(text)) => self.ensure_one_of(text, texts),
            (Check::OneOfAnyCase(texts), Value::Text(text)) => {
                if texts.iter().any(|t| t.eq_ignore_ascii_case(text)) {
                    return Ok(());
                }
                let why = format!(
                    "String must be one of (case insensitive): {}",
                    texts.join(", ")
                );
                Err(self.invalid(text, &why))
            }
            (Check::NonEmpty, Value::Text(text)) if text.is_empty() => {
                Err(self.invalid(text, "String must be non-empty"))
            }
            (Check::Distinct { of, empty }, Value::List(items)) => {
                self.ensure_distinct(items, of, empty)
            }
            (Check::ThrottledReplicas, Value::List(items)) => self.ensure_throttled(items),
            _ => Ok(()),
        }
    }

    fn ensure_one_of(&self, text: &str, texts: &[&str]) -> Result<(), InvalidValue> {
        if texts.contains(&text) {
            return Ok(());
        }
        Err(self.invalid(
            text,
            &format!("String must be one of: {}", texts.join(", ")),
        ))
    }

    fn ensure_distinct(
        &self,
        items: &[String],
        of: &[&str],
        empty: bool,
    ) -> Result<(), InvalidValue> {
        let name = self.name;
        if items.is_empty() && !empty {
            let valid = match of {
                [] => "any non-empty value".to_owned(),
                texts => format!("[{}]", texts.join(", ")),
            };
            return Err(InvalidValue(format!(
                "Configuration '{name}' must not be empty. Valid values include: {valid}"
            )));
        }
        if items.iter().any(String::is_empty) {
            return Err(InvalidValue(format!(
                "Configuration '{name}' values must not be empty."
            )));
        }
        match of {
            [] => Ok(()),
            texts => items
                .iter()
                .try_for_each(|item| self.ensure_one_of(item, texts)),
        }
    }

    fn ensure_throttled(&self, items: &[String]) -> Result<(), InvalidValue> {
        let is_number = |text: &str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
        let is_pair = |item: &String| {
            item.is_empty()
                || item
                    .split_once(':')
                    .is_some_and(|(a, b)| is_number(a) && is_number(b))
        };
        if items.iter().all(is_pair) || items.concat() == "*" {
            return Ok(());
        }
        let why = format!(
            "{} must be the literal '*' or a list of replicas in the following format: \
             [partitionId]:[brokerId],[partitionId]:[brokerId],...",
            self.name
        );
        Err(self.invalid(format!("[{}]", items.join(", ")), &why))
    }

    fn not_a_number(&self, text: &str) -> InvalidValue {
        self.invalid(text, &format!("Not a number of type {}", self.kind.name()))
    }

    fn invalid(&self, value: impl fmt::Display, why: &str) -> InvalidValue {
        let shown = if self.is_sensitive() {
            "[hidden]".to_owned()
        } else {
            value.to_string()
        };
        InvalidValue(format!(
            "Invalid value {shown} for configuration {}: {why}",
            self.name
        ))
    }
}

fn without_type(number: &str) -> &str {
    let digits = number.strip_suffix(['d', 'D', 'f', 'F']);
    digits.unwrap_or(number)
}

/// A setting that stops the start.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConfigProblem {
    /// The index of the wrong pair, to find its line in the file. `None` if several pairs are involved.
    pub pair: Option<usize>,
    /// The error, with a suggestion if a name is misspelt.
    pub message: String,
}

impl ConfigProblem {
    pub(super) fn at(pair: usize, message: String) -> ConfigProblem {
        let pair = Some(pair);
        ConfigProblem { pair, message }
    }
}

/// The reason why a value is refused, in Kafka's words.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{0}")]
pub struct InvalidValue(pub String);

/// A value of a setting. It is displayed as in Kafka.
#[derive(Clone, PartialEq, Debug)]
pub enum Value {
    Boolean(bool),
    /// STRING, CLASS or PASSWORD.
    Text(String),
    /// INT, SHORT or LONG.
    Number(i64),
    Double(f64),
    List(Vec<String>),
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::Boolean(value) => value.fmt(f),
            Value::Text(text) => text.fmt(f),
            Value::Number(n) => n.fmt(f),
            Value::Double(n) => f.write_str(&java_double(*n)),
            Value::List(items) => items.join(",").fmt(f),
        }
    }
}

/// Formats a number as Java does: without an exponent from 0.001 to below 10,000,000, otherwise with one, and always
/// with a decimal point.
fn java_double(n: f64) -> String {
    let size = n.abs();
    if n == 0.0 || !n.is_finite() || (1e-3..1e7).contains(&size) {
        return format!("{n:?}");
    }
    let text = format!("{n:E}");
    match text.split_once('E') {
        Some((digits, exponent)) if !digits.contains('.') => format!("{digits}.0E{exponent}"),
        _ => text,
    }
}
