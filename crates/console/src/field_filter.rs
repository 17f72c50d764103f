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
    Equals(String),
    Differs(String),
    Contains(String),
}

impl FieldFilter {
    /// Every text is a valid filter, so that the page can search while the user types.
    pub(super) fn parse(text: &str) -> FieldFilter {
        let (path, test) = match (text.split_once(['=', '~']), text.matches(['=', '~']).next()) {
            (Some((path, value)), Some("~")) => (path, Test::Contains(unquoted(value))),
            (Some((path, value)), _) => match path.strip_suffix('!') {
                Some(path) => (path, Test::Differs(unquoted(value))),
                None => (path, Test::Equals(unquoted(value))),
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
            Json::Array(items) => {
                let (first, rest) = path.split_once('.').unwrap_or((path, ""));
                match first.parse::<usize>() {
                    Ok(index) => items.get(index).is_some_and(|it| self.matches_at(it, rest)),
                    Err(_) => items.iter().any(|it| self.matches_at(it, path)),
                }
            }
            _ if path.is_empty() => self.test.passes(value),
            // A name may contain dots itself, as the branches of an Avro union do.
            Json::Object(fields) => fields.iter().any(|(name, field)| {
                let rest = path.strip_prefix(name.as_str());
                let rest = rest.and_then(|it| it.strip_prefix('.').or(it.is_empty().then_some("")));
                rest.is_some_and(|rest| self.matches_at(field, rest))
            }),
            _ => false,
        }
    }
}

impl Test {
    fn passes(&self, value: &Json) -> bool {
        match self {
            Test::Exists => true,
            Test::Equals(wanted) => equals(value, wanted),
            Test::Differs(wanted) => !equals(value, wanted),
            Test::Contains(part) => text_of(value).contains(part),
        }
    }
}

/// Integers are compared as text, because a float would round large ones.
fn equals(value: &Json, wanted: &str) -> bool {
    match value {
        Json::Number(number)
            if [number, wanted]
                .iter()
                .any(|it| it.contains(['.', 'e', 'E'])) =>
        {
            wanted
                .parse::<f64>()
                .is_ok_and(|it| Some(it) == value.number())
        }
        _ => text_of(value) == wanted,
    }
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
