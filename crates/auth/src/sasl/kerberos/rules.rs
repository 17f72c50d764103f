//! `sasl.kerberos.principal.to.local.rules`: which user a principal of Kerberos stands for.

use std::sync::LazyLock;

use regex::{Captures, Regex};
use thiserror::Error;

use crate::certificates::expand;

const SETTING: &str = "sasl.kerberos.principal.to.local.rules";

/// `RULE:[parts:format](condition)s/pattern/replacement/g/L`. Everything after the brackets is optional.
static SYNTAX: LazyLock<Regex> = LazyLock::new(|| {
    let syntax =
        r"^RULE:\[([0-9]+):([^\]]*)\](?:\(([^)]*)\))?(?:s/([^/]*)/([^/]*)/(g)?)?/?([LU])?$";
    Regex::new(syntax).expect("the pattern is valid")
});

/// The rules, of which the first one that fits counts.
#[derive(Clone, Debug)]
pub struct Rules {
    texts: Vec<String>,
    rules: Vec<Rule>,
}

impl PartialEq for Rules {
    fn eq(&self, other: &Rules) -> bool {
        self.texts == other.texts
    }
}

impl Eq for Rules {}

#[derive(Clone, Debug)]
enum Rule {
    /// In the default realm, the first part of the principal is the user.
    Default,
    Rewrite(Rewrite),
}

#[derive(Clone, Debug)]
struct Rewrite {
    /// The rule is for principals with so many parts before the realm.
    parts: usize,
    /// The name, with `$0` for the realm, and `$1` and `$2` for the parts.
    format: String,
    /// The whole name must match this.
    condition: Option<Regex>,
    /// A pattern, and its replacement.
    substitution: Option<(Regex, String)>,
    /// True if every match is replaced, not only the first one.
    is_global: bool,
    case: fn(&str) -> String,
}

/// The reasons why a rule is invalid.
#[doc(hidden)]
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum RuleError {
    #[error(
        "a rule must be DEFAULT or RULE:[parts:format](condition)s/pattern/replacement/, not {rule}"
    )]
    Syntax { rule: String },
    #[error("Ringlog cannot use a pattern in {rule}")]
    Pattern { rule: String },
    #[error("the format of {rule} may have only $0 to ${parts}")]
    Format { rule: String, parts: usize },
}

/// The reasons why a principal has no user.
#[doc(hidden)]
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum PrincipalError {
    #[error("{principal:?} is not name@REALM or name/host@REALM")]
    Malformed { principal: String },
    #[error("no rule in {} matches {principal:?}", SETTING)]
    NoRule { principal: String },
    #[error(
        "{} turns {principal:?} into {user:?}, but a user name must not contain / or @",
        SETTING
    )]
    InvalidUser { principal: String, user: String },
}

impl Rules {
    #[doc(hidden)]
    pub fn compile(texts: Vec<String>) -> Result<Rules, RuleError> {
        let rules = texts.iter().map(|text| match &**text {
            "DEFAULT" => Ok(Rule::Default),
            text => Rewrite::parse(text).map(Rule::Rewrite),
        });
        let rules = rules.collect::<Result<_, _>>()?;
        Ok(Rules { texts, rules })
    }

    /// The user of a principal such as `alice@REALM` or `app/host@REALM`, or the reason why it has none.
    #[doc(hidden)]
    pub fn user_of(&self, principal: &str, default_realm: &str) -> Result<String, PrincipalError> {
        let fields = fields(principal).ok_or_else(|| PrincipalError::Malformed {
            principal: principal.to_owned(),
        })?;
        let user = self.rules.iter().find_map(|rule| match rule {
            Rule::Default => (fields[0] == default_realm).then(|| fields[1].to_owned()),
            Rule::Rewrite(rewrite) => rewrite.apply(&fields),
        });
        match user {
            None => Err(PrincipalError::NoRule {
                principal: principal.to_owned(),
            }),
            Some(user) if user.contains(['/', '@']) => Err(PrincipalError::InvalidUser {
                principal: principal.to_owned(),
                user,
            }),
            Some(user) => Ok(user),
        }
    }
}

/// The realm of a principal, and then its one or two parts. A backslash would hide a separator.
fn fields(principal: &str) -> Option<Vec<&str>> {
    let (name, realm) = principal.split_once('@')?;
    let fields: Vec<&str> = [realm].into_iter().chain(name.splitn(2, '/')).collect();
    let is_plain = |field: &&str| !field.is_empty() && !field.contains(['/', '@', '\\']);
    fields.iter().all(is_plain).then_some(fields)
}

impl Rewrite {
    fn parse(text: &str) -> Result<Rewrite, RuleError> {
        let rule = || text.to_owned();
        let wrong = || RuleError::Syntax { rule: rule() };
        let found = SYNTAX.captures(text).ok_or_else(wrong)?;
        let group = |index| found.get(index).map(|it| it.as_str());
        let compile =
            |pattern: &str| Regex::new(pattern).map_err(|_| RuleError::Pattern { rule: rule() });
        let parts: usize = found[1].parse().map_err(|_| wrong())?;
        if format(&found[2], |index| (index <= parts).then_some("")).is_none() {
            return Err(RuleError::Format {
                rule: rule(),
                parts,
            });
        }
        let condition = group(3).map(|it| compile(&format!("^(?:{it})$")));
        let pattern = group(4).map(compile).transpose()?;
        Ok(Rewrite {
            parts,
            format: found[2].to_owned(),
            condition: condition.transpose()?,
            substitution: pattern.zip(group(5).map(str::to_owned)),
            is_global: group(6).is_some(),
            case: match group(7) {
                Some("L") => str::to_lowercase,
                Some(_) => str::to_uppercase,
                None => str::to_owned,
            },
        })
    }

    fn apply(&self, fields: &[&str]) -> Option<String> {
        if fields.len() - 1 != self.parts {
            return None;
        }
        let name = format(&self.format, |index| fields.get(index).copied())?;
        if self
            .condition
            .as_ref()
            .is_some_and(|it| !it.is_match(&name))
        {
            return None;
        }
        let Some((pattern, replacement)) = &self.substitution else {
            return Some((self.case)(&name));
        };
        // The limit 0 replaces all.
        let limit = usize::from(!self.is_global);
        let name = pattern.replacen(&name, limit, |found: &Captures<'_>| {
            expand(replacement, found)
        });
        Some((self.case)(&name))
    }
}

/// Replaces `$0` and the like by fields. `None` if one is missing.
fn format<'a>(format: &str, field: impl Fn(usize) -> Option<&'a str>) -> Option<String> {
    let mut pieces = format.split('$');
    let mut name = pieces.next()?.to_owned();
    for piece in pieces {
        let rest = piece.trim_start_matches(|letter: char| letter.is_ascii_digit());
        name.push_str(field(piece[..piece.len() - rest.len()].parse().ok()?)?);
        name.push_str(rest);
    }
    Some(name)
}

/// Released signatures, whose errors are text.
mod compat {
    use super::Rules;

    impl Rules {
        pub fn parse(texts: Vec<String>) -> Result<Rules, String> {
            Rules::compile(texts).map_err(|why| why.to_string())
        }

        /// The user of a principal such as `alice@REALM` or `app/host@REALM`, or the reason why it has none.
        pub fn user(&self, principal: &str, default_realm: &str) -> Result<String, String> {
            self.user_of(principal, default_realm)
                .map_err(|why| why.to_string())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(rules: &str) -> Result<Rules, RuleError> {
        Rules::compile(rules.split(',').map(str::to_owned).collect())
    }

    #[test]
    fn the_first_rule_that_fits_names_the_user() {
        let other = r"RULE:[1:$1@$0](.*@OTHER\.ORG)s/@.*//";
        for (rules, principal, expected) in [
            ("DEFAULT", "ann@HOME", Some("ann")),
            ("DEFAULT", "app/host.org@HOME", Some("app")),
            ("DEFAULT", "ann@OTHER.ORG", None),
            ("DEFAULT", "a/b/c@HOME", None),
            ("DEFAULT", r"admin\/x@HOME", None),
            ("DEFAULT", r"admin\@HOME@HOME", None),
            ("DEFAULT", "ann", None),
            (other, "ann@OTHER.ORG", Some("ann")),
            (other, "ann@OTHER.ORG.EVIL", None),
            (other, "ann/host@OTHER.ORG", None),
            ("RULE:[1:$1](an|bob),DEFAULT", "ann@OTHER", None),
            ("RULE:[1:$1]/U,DEFAULT", "ann@HOME", Some("ANN")),
            ("RULE:[2:$1]L,DEFAULT", "Ann@HOME", Some("Ann")),
            ("RULE:[2:$2-$1]/L", "App/Host@X", Some("host-app")),
            ("RULE:[1:$1]s/n/m/", "ann@X", Some("amn")),
            ("RULE:[1:$1]s/n/m/g/U", "ann@X", Some("AMM")),
            (
                r"RULE:[1:$1](App\..*)s/App\.(.*)/$1x/g",
                "App.a@X",
                Some("ax"),
            ),
            ("RULE:[1:$1@$0],DEFAULT", "ann@HOME", None),
        ] {
            let user = parse(rules).unwrap().user_of(principal, "HOME").ok();
            assert_eq!(user.as_deref(), expected, "{rules}: {principal}");
        }
    }

    #[test]
    fn wrong_rules_are_refused() {
        for rules in [
            "default",
            "DEFAULTS",
            "RULE:[:$1]",
            "RULE:[1:$2]",
            "RULE:[1:$]",
            "RULE:[1:$1](*)",
            "RULE:[1:$1]s/a/b",
            "RULE:[1:$1]/LU",
        ] {
            assert!(parse(rules).is_err(), "{rules}");
        }
    }
}
