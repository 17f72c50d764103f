//! Avro's logical types, as text. As the specification asks, one that is unknown or invalid shows its underlying value.

use serde_json::Value;

use super::decoder::hex;
use crate::tools::cluster::values::date;

/// The years 0 to 9999, in days since 1970.
const DAYS: std::ops::RangeInclusive<i64> = -719_528..=2_932_896;

/// Decimals beyond these bounds stay bytes. The time for the digits grows with the square of their number.
const DECIMAL_BYTES_MAX: usize = 128;
const SCALE_MAX: u64 = 300;

#[derive(Clone, Copy)]
pub(super) enum Logical {
    Decimal {
        scale: usize,
    },
    Uuid,
    Duration,
    Date,
    /// With the digits after the second.
    Time(u32),
    /// The same, and its zone.
    Timestamp(u32, &'static str),
}

impl Logical {
    pub(super) fn of(schema: &Value) -> Option<Logical> {
        let name = schema["logicalType"].as_str()?;
        let (kind, unit) = name.rsplit_once('-').unwrap_or((name, ""));
        let digits = [("millis", 3), ("micros", 6), ("nanos", 9)];
        let digits = digits.iter().find(|it| it.0 == unit).map(|it| it.1);
        Some(match (name, kind) {
            ("decimal", _) => {
                let scale = schema.get("scale").map_or(Some(0), Value::as_u64);
                let scale = scale.filter(|it| *it <= SCALE_MAX)? as usize;
                Logical::Decimal { scale }
            }
            ("uuid", _) => Logical::Uuid,
            ("duration", _) => Logical::Duration,
            ("date", _) => Logical::Date,
            (_, "time") => Logical::Time(digits?),
            (_, "timestamp") => Logical::Timestamp(digits?, "Z"),
            (_, "local-timestamp") => Logical::Timestamp(digits?, ""),
            _ => return None,
        })
    }

    pub(super) fn of_number(self, number: i64) -> Option<String> {
        let day = |days: i64| {
            DAYS.contains(&days)
                .then(|| date(days * 86_400_000)[..10].to_owned())
        };
        let split = |digits: u32| {
            let (per_second, width) = (10_i64.pow(digits), digits as usize);
            let (seconds, rest) = (number.div_euclid(per_second), number.rem_euclid(per_second));
            let clock = date(seconds.rem_euclid(86_400) * 1000);
            (
                seconds.div_euclid(86_400),
                format!("{}.{rest:0width$}", &clock[11..19]),
            )
        };
        match self {
            Logical::Date => day(number),
            Logical::Time(digits) => Some(split(digits)).filter(|it| it.0 == 0).map(|it| it.1),
            Logical::Timestamp(digits, zone) => {
                let (days, time) = split(digits);
                Some(format!("{}T{time}{zone}", day(days)?))
            }
            _ => None,
        }
    }

    pub(super) fn of_bytes(self, bytes: &[u8]) -> Option<String> {
        match (self, bytes.len()) {
            (Logical::Decimal { scale }, 1..=DECIMAL_BYTES_MAX) => Some(decimal(bytes, scale)),
            (Logical::Uuid, 16) => Some(
                [0..4, 4..6, 6..8, 8..10, 10..16]
                    .map(|it| hex(&bytes[it]))
                    .join("-"),
            ),
            (Logical::Duration, 12) => {
                let [months, days, ms] =
                    [0, 1, 2].map(|at| u32::from_le_bytes(bytes.as_chunks().0[at]));
                Some(format!("P{months}M{days}DT{}.{:03}S", ms / 1000, ms % 1000))
            }
            _ => None,
        }
    }
}

/// `bytes` is a number in two's complement, the highest byte first.
fn decimal(bytes: &[u8], scale: usize) -> String {
    let is_negative = bytes[0] >= 0x80;
    // The lowest digit first. A negative number is its inverted bytes, plus one.
    let mut digits = vec![0_u8; scale + 1];
    let mut multiply_and_add = |factor: u32, mut carry: u32| {
        for digit in &mut digits {
            carry += u32::from(*digit) * factor;
            (*digit, carry) = ((carry % 10) as u8, carry / 10);
        }
        while carry > 0 {
            digits.push((carry % 10) as u8);
            carry /= 10;
        }
    };
    for byte in bytes {
        multiply_and_add(256, if is_negative { !byte } else { *byte }.into());
    }
    multiply_and_add(1, is_negative.into());
    let mut text = String::from_iter(digits.iter().rev().map(|it| char::from(b'0' + it)));
    if scale > 0 {
        text.insert(text.len() - scale, '.');
    }
    format!("{}{text}", if is_negative { "-" } else { "" })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    fn named(name: &str) -> Logical {
        Logical::of(&json!({ "logicalType": name, "scale": 2 })).unwrap()
    }

    #[test]
    fn values_are_shown_as_people_write_them() {
        for (name, number, text) in [
            ("date", 11_016, Some("2000-02-29")),
            ("date", -719_528, Some("0000-01-01")),
            ("date", 2_932_896, Some("9999-12-31")),
            ("time-millis", 45_296_007, Some("12:34:56.007")),
            ("time-micros", 86_400_000_000, None),
            ("timestamp-micros", -1, Some("1969-12-31T23:59:59.999999Z")),
            (
                "local-timestamp-nanos",
                1,
                Some("1970-01-01T00:00:00.000000001"),
            ),
            ("timestamp-millis", i64::MAX, None),
            ("decimal", 1, None),
        ] {
            assert_eq!(named(name).of_number(number).as_deref(), text, "{name}");
        }
        for (name, bytes, text) in [
            ("decimal", &b"\x01\x33"[..], Some("3.07")),
            ("decimal", b"\xff", Some("-0.01")),
            ("decimal", b"", None),
            (
                "uuid",
                b"0123456789abcdef",
                Some("30313233-3435-3637-3839-616263646566"),
            ),
            (
                "duration",
                b"\x01\0\0\0\x02\0\0\0\xe9\x03\0\0",
                Some("P1M2DT1.001S"),
            ),
        ] {
            assert_eq!(named(name).of_bytes(bytes).as_deref(), text, "{name}");
        }
    }

    proptest! {
        #[test]
        fn a_decimal_has_the_digits_of_its_number(number: i128, shift in 0..128_u32) {
            let number: i128 = number >> shift;
            prop_assert_eq!(decimal(&number.to_be_bytes(), 0), number.to_string());
        }
    }
}
