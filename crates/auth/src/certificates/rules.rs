//! `ssl.principal.mapping.rules`: which user the subject of a client's certificate stands for.

use std::str::FromStr;

use regex::{Captures, Regex};
use thiserror::Error;

/// The rules, of which the first one that fits counts.
#[derive(Clone, Debug)]
pub struct Rules(Vec<Rule>);

#[derive(Clone, Debug)]
enum Rule {
    /// The subject itself is the name.
    Default,
    Replace {
        whole: Regex,
        pattern: Regex,
        replacement: String,
        case: Case,
    },
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Case {
    AsItIs,
    Lower,
    Upper,
}

/// The reasons why mapping rules are invalid. `rest` is the setting's value from the position of the mistake on.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum MappingRuleError {
    #[error("a rule must be DEFAULT or RULE:pattern/replacement/, not {rest}")]
    Malformed { rest: String },
    #[error("Ringlog cannot use the pattern {rest}")]
    UnsupportedPattern { rest: String },
    #[error("a comma is missing before {rest}")]
    MissingComma { rest: String },
}

/// A client's certificate is trusted, but stands for no user.
#[derive(Debug, Error)]
#[error("no rule in ssl.principal.mapping.rules matches its certificate, {subject}")]
pub struct UnmappedCertificate {
    pub subject: String,
}

#[doc(hidden)]
impl FromStr for Rules {
    type Err = MappingRuleError;

    /// Parses rules such as `RULE:^CN=(.*?),.*$/$1/L,DEFAULT`.
    fn from_str(text: &str) -> Result<Rules, MappingRuleError> {
        let mut rules = Vec::new();
        let mut rest = text.trim();
        while !rest.is_empty() {
            let rule;
            (rule, rest) = match rest.strip_prefix("DEFAULT") {
                Some(rest) => (Rule::Default, rest),
                None => replacement(rest)?,
            };
            rules.push(rule);
            rest = rest.trim_start();
            rest = match rest.strip_prefix(',') {
                Some(rest) => rest.trim_start(),
                None if rest.is_empty() => rest,
                None => return Err(MappingRuleError::MissingComma { rest: rest.into() }),
            };
        }
        Ok(Rules(rules))
    }
}

impl Rules {
    /// The name of the user with this subject, or `None` if no rule fits.
    pub fn user(&self, subject: &str) -> Option<String> {
        self.0.iter().find_map(|rule| rule.apply(subject))
    }
}

/// Parses the first rule: `RULE:pattern/replacement/`, and L or U for another case. Returns the rest.
fn replacement(text: &str) -> Result<(Rule, &str), MappingRuleError> {
    let wrong = || MappingRuleError::Malformed { rest: text.into() };
    let rest = text.strip_prefix("RULE:").ok_or_else(wrong)?;
    let (pattern, rest) = until_slash(rest).ok_or_else(wrong)?;
    let (replacement, rest) = until_slash(rest).ok_or_else(wrong)?;
    let compile = |pattern: &str| {
        let pattern = Regex::new(pattern);
        pattern.map_err(|_| MappingRuleError::UnsupportedPattern { rest: text.into() })
    };
    let (case, rest) = match rest.split_at_checked(1) {
        Some(("L", rest)) => (Case::Lower, rest),
        Some(("U", rest)) => (Case::Upper, rest),
        _ => (Case::AsItIs, rest),
    };
    let rule = Rule::Replace {
        whole: compile(&format!("^(?:{pattern})$"))?,
        pattern: compile(pattern)?,
        replacement: replacement.to_owned(),
        case,
    };
    Ok((rule, rest))
}

/// Splits at the next slash without a backslash before it.
fn until_slash(text: &str) -> Option<(&str, &str)> {
    let mut is_escaped = false;
    let end = text.find(|letter| {
        let ends = letter == '/' && !is_escaped;
        is_escaped = letter == '\\' && !is_escaped;
        ends
    });
    let (before, after) = text.split_at(end?);
    Some((before, &after[1..]))
}

impl Rule {
    fn apply(&self, subject: &str) -> Option<String> {
        let Rule::Replace {
            whole,
            pattern,
            replacement,
            case,
        } = self
        else {
            return Some(subject.to_owned());
        };
        if !whole.is_match(subject) {
            return None;
        }
        // The pattern may match less of the subject when it need not match all, as in Kafka.
        let name = pattern.replace_all(subject, |found: &Captures<'_>| expand(replacement, found));
        Some(match case {
            Case::AsItIs => name.into_owned(),
            Case::Lower => name.to_lowercase(),
            Case::Upper => name.to_uppercase(),
        })
    }
}

/// Replaces `$1` and the like. A group's number ends before the first digit that would name a missing group.
pub(crate) fn expand(replacement: &str, found: &Captures<'_>) -> String {
    let mut name = String::new();
    let mut letters = replacement.chars().peekable();
    while let Some(letter) = letters.next() {
        match letter {
            '\\' => name.extend(letters.next()),
            '$' => {
                let mut group = None;
                while let Some(digit) = letters.peek().and_then(|letter| letter.to_digit(10)) {
                    let next = group.unwrap_or(0) * 10 + digit as usize;
                    if next >= found.len() {
                        break;
                    }
                    group = Some(next);
                    letters.next();
                }
                match group {
                    Some(group) => name.push_str(found.get(group).map_or("", |it| it.as_str())),
                    None => name.push('$'),
                }
            }
            letter => name.push(letter),
        }
    }
    name
}

#[cfg(test)]
mod tests {
    use super::*;

    const SUBJECT: &str = "CN=Kafka-1,OU=Service Users,O=Example";

    #[test]
    fn the_first_rule_that_fits_names_the_user() {
        for (rules, expected) in [
            ("DEFAULT", Some(SUBJECT)),
            ("RULE:^CN=(.*?),OU=.*$/$1/", Some("Kafka-1")),
            ("RULE:^CN=(.*?),OU=.*$/$1/L", Some("kafka-1")),
            (
                "RULE:^CN=(.*?),OU=(.*?),.*$/$1@$2/U, DEFAULT",
                Some("KAFKA-1@SERVICE USERS"),
            ),
            ("RULE:^CN=(.*?),OU=.*$/$12$3/", Some("Kafka-12$3")),
            ("RULE:^UID=(.*)$/$1/,DEFAULT", Some(SUBJECT)),
            ("RULE:^UID=(.*)$/$1/", None),
            ("", None),
        ] {
            let user = Rules::from_str(rules).unwrap().user(SUBJECT);
            assert_eq!(user.as_deref(), expected, "{rules}");
        }
        for wrong in ["RULE:a/b", "RULE:(/b/", "default", "DEFAULT DEFAULT"] {
            assert!(Rules::from_str(wrong).is_err(), "{wrong}");
        }
    }
}
