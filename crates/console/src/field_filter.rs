//! A condition on one field of a JSON value, such as `customer.country=DE`.

use std::borrow::Cow;

use ringlog_schemas::json::Json;

#[derive(Debug, PartialEq)]
pub(super) struct FieldFilter {
    /// Field names and array indexes, separated by dots.
    path: String,
    test: Test,
}

#[derive(Debug, PartialEq)]
enum Test {
    Exists,
    Equals(Operand),
    Differs(Operand),
    Contains(String),
}

/// The value in a filter. It is parsed once, because it may be long and is compared with every element of an array.
#[derive(Debug, PartialEq)]
struct Operand {
    text: String,
    number: Option<f64>,
    is_float: bool,
}

/// The digits of the largest array index.
const INDEX_DIGITS_MAX: usize = 20;

impl FieldFilter {
    /// Every text is a valid filter, so that the page can search while the user types.
    pub(super) fn parse(text: &str) -> FieldFilter {
        let (path, test) = match (text.split_once(['=', '~']), text.matches(['=', '~']).next()) {
            (Some((path, value)), Some("~")) => (path, Test::Contains(unquoted(value))),
            (Some((path, value)), _) => match path.strip_suffix('!') {
                Some(path) => (path, Test::Differs(Operand::new(unquoted(value)))),
                None => (path, Test::Equals(Operand::new(unquoted(value)))),
            },
            (None, _) => (text, Test::Exists),
        };
        let path = path.trim().to_owned();
        FieldFilter { path, test }
    }

    pub(super) fn matches(&self, value: &Json) -> bool {
        self.matches_at(value, &self.path)
    }

    /// Visits each part of the value at most once. The JSON parser has limited its depth.
    fn matches_at(&self, value: &Json, path: &str) -> bool {
        match value {
            Json::Array(_) if path.is_empty() && self.test == Test::Exists => true,
            Json::Array(items) => match split_index(path) {
                Some((index, rest)) => items.get(index).is_some_and(|it| self.matches_at(it, rest)),
                None => items.iter().any(|it| self.matches_at(it, path)),
            },
            _ if path.is_empty() => self.test.passes(value),
            // A name may contain dots itself, as the branches of an Avro union do.
            Json::Object(fields) => fields.iter().any(|(name, field)| {
                let rest = path.strip_prefix(name.as_str()).and_then(after_dot);
                rest.is_some_and(|rest| self.matches_at(field, rest))
            }),
            _ => false,
        }
    }
}

/// The array index at the beginning of a path, and the rest. It reads only a few bytes, however long the path is.
fn split_index(path: &str) -> Option<(usize, &str)> {
    let head = path.bytes().take(INDEX_DIGITS_MAX);
    let (digits, rest) = path.split_at(head.take_while(u8::is_ascii_digit).count());
    Some((digits.parse().ok()?, after_dot(rest)?))
}

/// The path after a name or an index. `None` if the name in the path continues.
fn after_dot(rest: &str) -> Option<&str> {
    rest.strip_prefix('.').or(rest.is_empty().then_some(""))
}

impl Test {
    fn passes(&self, value: &Json) -> bool {
        match self {
            Test::Exists => true,
            Test::Equals(wanted) => wanted.equals(value),
            Test::Differs(wanted) => !wanted.equals(value),
            Test::Contains(part) => text_of(value).contains(part),
        }
    }
}

impl Operand {
    fn new(text: String) -> Operand {
        Operand {
            number: text.parse().ok(),
            is_float: is_float(&text),
            text,
        }
    }

    /// Integers are compared as text, because a float would round large ones.
    fn equals(&self, value: &Json) -> bool {
        match value {
            Json::Number(number) if self.is_float || is_float(number) => {
                self.number.is_some_and(|it| Some(it) == value.number())
            }
            _ => text_of(value) == self.text.as_str(),
        }
    }
}

fn is_float(number: &str) -> bool {
    number.contains(['.', 'e', 'E'])
}

fn text_of(value: &Json) -> Cow<'_, str> {
    match value {
        Json::String(text) | Json::Number(text) => text.into(),
        other => other.to_string().into(),
    }
}

/// Quotes are optional. They keep spaces at the ends, and allow JSON's escapes.
fn unquoted(text: &str) -> String {
    serde_json::from_str(text).unwrap_or_else(|_| text.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::testing::Random;

    #[test]
    fn a_filter_tests_the_field_at_its_path() {
        let order = r#"{"id": 9007199254740993, "total": 12.50, "paid": true, "note": null, "tags": ["a", "b=c"], "none": [],
            "customer": {"name": " Zoë", "country": "DE"}, "items": [{"sku": "A-1"}, {"sku": "B-2"}], "shop.Card": {"last": "0042"}}"#;
        let order = Json::parse(order).unwrap();
        for (filter, expected) in [
            ("customer.country=DE", true),
            (" customer.country = \"DE\" ", true),
            ("customer.country=D", false),
            ("customer.country~D", true),
            ("customer.country!=DE", false),
            ("customer.country!=US", true),
            ("customer.city!=Rome", false),
            ("customer.name=\" Zo\\u00eb\"", true),
            ("customer~Zoë", true),
            ("country=DE", false),
            ("customer.country", true),
            ("customer.count", false),
            ("none", true),
            ("id=9007199254740993", true),
            ("id=9007199254740992", false),
            ("total=12.5", true),
            ("total=twelve", false),
            ("paid=true", true),
            ("note=null", true),
            ("tags=b=c", true),
            ("items.sku=B-2", true),
            ("items.0.sku=B-2", false),
            ("items.1.sku=B-2", true),
            ("items.2", false),
            ("shop.Card.last=0042", true),
            ("shop.Card.last=42", false),
        ] {
            assert_eq!(
                FieldFilter::parse(filter).matches(&order),
                expected,
                "{filter}"
            );
        }
    }

    /// This would take hours if the filter were read again for each element.
    #[test]
    fn a_long_filter_is_not_read_for_each_element() {
        let elements = "1,[],".repeat(50_000);
        let value = Json::parse(&format!(r#"{{"a": [{elements}1]}}"#)).unwrap();
        let zeros = "0".repeat(1_000_000);
        for filter in [format!("a={zeros}"), format!("a.{zeros}x")] {
            assert!(!FieldFilter::parse(&filter).matches(&value));
        }
    }

    #[test]
    fn any_text_is_a_filter_and_a_quoted_value_finds_itself() {
        const PIECES: [&str; 12] = [
            "a", "é", ".", "=", "!", "~", "\"", "\\", " ", "0", "e", "\n",
        ];
        let mut random = Random(7);
        for _ in 0..2_000 {
            let text =
                String::from_iter((0..random.below(8)).map(|_| PIECES[random.below(PIECES.len())]));
            let quoted = serde_json::Value::from(&*text);
            let value = Json::parse(&format!(r#"{{"a": [{{"é": {quoted}}}]}}"#)).unwrap();
            FieldFilter::parse(&text).matches(&value);
            for (operator, expected) in [("=", true), ("~", true), ("!=", false)] {
                let filter = FieldFilter::parse(&format!("a.é{operator}{quoted}"));
                assert_eq!(filter.matches(&value), expected, "{filter:?}");
            }
        }
    }
}
