//! Names that are not settings. Kafka ignores them, so they cause only a warning. A mistake in the name of one of Ringlog's own
//! settings stops the start, and so does a [near miss](super::near_misses) of a security setting.

use std::fmt;

use super::authorizer::OF_AUTHORIZER;
use super::def::{ConfigDef, Status};
use super::guards;
use super::security::{OF_LISTENER, without_prefixes};
use super::table::cruise_control::reporter_def;
use super::table::not_yet::{GONE, PREFIXES};
use super::table::{all_defs, broker_config_def, run_time_config_def, topic_settings};
use crate::limits::LISTENER_NAME_WORDS_MAX;

/// Longer names are lines of something else. A comparison takes time for each pair of letters.
pub(super) const NAME_BYTES_MAX: usize = 200;

/// The letters in which a typo differs from a name.
pub(super) const SLIP_LETTERS_MAX: usize = 3;

/// Lines that people copy from the file of another schema registry or HTTP proxy.
const OF_REGISTRIES: [(&str, &str); 5] = [
    ("access.control.allow.origin", "ringlog.proxy.cors.origins"),
    (
        "consumer.isolation.level",
        "ringlog.proxy.consumer.isolation.level",
    ),
    ("kafkastore.topic", "ringlog.registry.topic"),
    (
        "schema.compatibility.level",
        "ringlog.registry.compatibility.level",
    ),
    ("schema.registry.group.id", "ringlog.registry.group.id"),
];

/// The setting that a name stands for, with or without the prefixes of a listener and a mechanism. It may also be a setting of
/// Cruise Control's reporter.
pub fn setting_def(name: &str) -> Option<&'static ConfigDef> {
    broker_config_def(without_prefixes(name).unwrap_or(name)).or_else(|| reporter_def(name))
}

/// True if the value under this name changes nothing.
pub fn is_ignored(name: &str) -> bool {
    setting_def(name).is_none() && !OF_AUTHORIZER.contains(&name) && !guards::is_guarded(name)
}

/// What a name that is not a setting looks like.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum UnknownName<'a> {
    /// A typo in the name of a setting.
    Misspelled {
        name: &'a str,
        meant: String,
    },
    /// A comment in another syntax than that of properties files.
    Comment,
    /// Possibly a part of a private key or a password, so no message repeats it. It may still resemble a setting.
    Fragment {
        meant: Option<String>,
    },
    Unrelated(&'a str),
}

impl UnknownName<'_> {
    /// Returns `None` for the settings of brokers, including those of earlier Kafka releases.
    pub fn of(name: &str) -> Option<UnknownName<'_>> {
        let is_known = !is_ignored(name)
            || GONE.contains(&name)
            || run_time_config_def(name).is_some()
            || PREFIXES.iter().any(|prefix| name.starts_with(prefix));
        (!is_known).then(|| match nearest(name) {
            Some(meant) => UnknownName::Misspelled {
                name,
                meant: meant.to_owned(),
            },
            None if is_comment(name) => UnknownName::Comment,
            None if !is_name(name) => UnknownName::Fragment { meant: None },
            None => UnknownName::Unrelated(name),
        })
    }

    pub fn has_suggestion(&self) -> bool {
        matches!(
            self,
            UnknownName::Misspelled { .. } | UnknownName::Fragment { meant: Some(_) }
        )
    }
}

impl fmt::Display for UnknownName<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            UnknownName::Misspelled { name, meant } => {
                write!(f, "Unknown setting {name}: did you mean {meant}?")
            }
            UnknownName::Comment => write!(f, "This line is not a setting: begin a comment with #"),
            UnknownName::Fragment { meant: Some(meant) } => {
                write!(f, "This line is not a setting: did you mean {meant}?")
            }
            UnknownName::Fragment { meant: None } => {
                write!(
                    f,
                    "This line is not a setting: if it continues a value, end the previous line with a backslash"
                )
            }
            UnknownName::Unrelated(name) => write!(f, "Unknown setting {name}"),
        }
    }
}

/// The message for a name that is not a setting of brokers, neither today nor in earlier releases of Kafka.
pub fn unknown_setting(name: &str) -> Option<String> {
    UnknownName::of(name).map(|it| it.to_string())
}

/// True if a line is no setting, and its name may be a part of a password or a key. No message repeats such a name.
pub fn may_be_secret(name: &str, text: &str) -> bool {
    UnknownName::of(name).is_some_and(|it| {
        matches!(it, UnknownName::Comment | UnknownName::Fragment { .. }) || has_no_value(text)
    })
}

/// Base64 ends with equals signs, and a login module with a quote and a semicolon.
fn has_no_value(text: &str) -> bool {
    text.chars()
        .all(|it| it.is_whitespace() || "=\"';\\".contains(it))
}

/// The warning for a name that is no setting, or else the error.
pub(super) fn judge<'a>(name: &'a str, text: &str) -> Option<Result<String, UnknownName<'a>>> {
    let unknown = match UnknownName::of(name).or_else(|| misspelled_for_listener(name))? {
        // A suggestion with a listener's prefix would repeat a part of the name.
        UnknownName::Misspelled { meant, .. } if has_no_value(text) => UnknownName::Fragment {
            meant: (!name.starts_with(OF_LISTENER)).then_some(meant),
        },
        UnknownName::Unrelated(_) if has_no_value(text) => UnknownName::Fragment { meant: None },
        unknown => unknown,
    };
    let dotted = name.to_ascii_lowercase().replace(['_', '-'], ".");
    Some(if dotted.starts_with("ringlog.") {
        Err(unknown)
    } else if is_comment(name) || name.len() > NAME_BYTES_MAX {
        Ok(unknown.to_string())
    } else if unknown.has_suggestion() {
        Ok(format!("{unknown} It is ignored, as in Kafka"))
    } else {
        Ok(format!("{unknown}. It is ignored, as in Kafka"))
    })
}

/// Recognizes a typo after the prefixes of a listener and a mechanism. Other names there may be for plug-ins.
fn misspelled_for_listener(name: &str) -> Option<UnknownName<'_>> {
    if !name.starts_with(OF_LISTENER) || name.len() > NAME_BYTES_MAX || !is_ignored(name) {
        return None;
    }
    let dots = name
        .match_indices('.')
        .skip(2)
        .take(LISTENER_NAME_WORDS_MAX + 1);
    let readings = dots.flat_map(|(at, _)| {
        let (prefixes, rest) = name.split_at(at + 1);
        let known = all_defs().map(|def| def.name);
        let alike = known.filter(move |it| it.len().abs_diff(rest.len()) <= SLIP_LETTERS_MAX);
        alike.map(move |it| (strsim::damerau_levenshtein(it, rest), prefixes, it))
    });
    let (distance, prefixes, near) = readings.min()?;
    (distance <= SLIP_LETTERS_MAX).then(|| UnknownName::Misspelled {
        name,
        meant: format!("{prefixes}{near}"),
    })
}

pub(super) fn is_comment(name: &str) -> bool {
    [";", "//", "/*", "--"]
        .iter()
        .any(|it| name.starts_with(it))
}

fn is_name(name: &str) -> bool {
    // Settings without a dot, such as `listeners`, are shorter.
    const WORD_CHARS_MAX: usize = 15;
    let is_word = name.len() <= WORD_CHARS_MAX && name.bytes().all(|it| it.is_ascii_lowercase());
    let is_legal = |it: char| it.is_alphanumeric() || "._-".contains(it);
    let is_dotted = name.contains('.') && name.chars().all(is_legal);
    let is_variable =
        name.contains('_') && name.chars().all(|it| it.is_ascii_uppercase() || it == '_');
    (1..=NAME_BYTES_MAX).contains(&name.len()) && (is_word || is_dotted || is_variable)
}

/// The known name that `name` probably stands for: one that differs in a few letters, or the broker's name of a topic
/// setting.
fn nearest(name: &str) -> Option<&'static str> {
    let of_topic = topic_settings().find(|setting| setting.def.name == name);
    if let Some(synonym) = of_topic.and_then(|setting| setting.synonyms.first()) {
        return Some(synonym.def.name);
    }
    if let Some((_, own)) = OF_REGISTRIES.iter().find(|it| it.0 == name) {
        return Some(own);
    }
    if is_comment(name) {
        return None;
    }
    let name = name.to_ascii_lowercase();
    let distance = |known: &&str| strsim::damerau_levenshtein(known, &name);
    // The first of equally near names wins, so settings with an effect come first.
    let with_status = |status| all_defs().filter(move |def| def.status == status);
    let known = with_status(Status::InEffect).chain(with_status(Status::NotYet));
    let known = known
        .map(|def| def.name)
        .chain(OF_AUTHORIZER.iter().copied());
    // A comparison takes time and memory for each pair of letters, and visitors of the console choose names.
    let alike = known.filter(|known| known.len().abs_diff(name.len()) <= name.len() / 3);
    let near = alike.min_by_key(distance)?;
    (distance(&near) <= name.len() / 3).then_some(near)
}

#[cfg(test)]
mod tests {
    use super::super::BrokerConfig;

    /// The warning or the error for the last line.
    fn told(lines: &str) -> Result<String, String> {
        let pairs = lines
            .lines()
            .map(|it| it.split_once('=').unwrap_or((it, "")));
        let pairs: Vec<_> = pairs.collect();
        let parsed = BrokerConfig::parse(&pairs);
        let (_, mut warnings) = parsed.map_err(|mut it| it.remove(0).message)?;
        let last = warnings.pop().expect("a warning");
        assert_eq!(last.pair, pairs.len() - 1);
        Ok(last.instead.expect("a text"))
    }

    #[test]
    fn names_that_kafka_ignores_have_a_warning() {
        for (lines, part) in [
            ("num.partition=1", "did you mean num.partitions?"),
            ("retention.ms=1", "did you mean log.retention.ms?"),
            ("kafkastore.topic=s", "did you mean ringlog.registry.topic?"),
            ("LOG_RETENTION_MS=1", "did you mean log.retention.ms?"),
            ("advertise.listeners=SSL://a:1", "advertised.listeners?"),
            ("acme.sink.url=x", "Unknown setting acme.sink.url. It is"),
            ("security.protocol=SASL_SSL", "ignored"),
            ("sasl.mechanism=PLAIN", "ignored"),
            ("ssl.keystore.filename=a.jks", "ignored"),
            ("ssl.truststore.credentials=a", "ignored"),
            ("ldap.authorizer.ssl.client.auth=required", "ignored"),
            ("kafka.rest.listeners=SSL://:1", "ignored"),
            ("ssl.client.authentication=none", "ignored"),
            ("ssl.cipher.suites=\nssl.cipher.suite=A", "ignored"),
            (";ssl.client.auth=required", "begin a comment with #"),
            ("//authorizer.class.name=a.B", "begin a comment with #"),
            ("=x", "not a setting"),
            (
                "num.partition",
                "not a setting: did you mean num.partitions?",
            ),
            (
                "listener.name.plaintext.plain.sasl.jass.config=x",
                "mean listener.name.plaintext.plain.sasl.jaas.config?",
            ),
        ] {
            let warning = told(lines).unwrap_or_else(|why| panic!("{lines}: {why}"));
            assert!(warning.contains(part), "{lines}: {warning}");
        }
    }

    #[test]
    fn own_names_and_near_misses_of_protections_stop_the_start() {
        for (line, part) in [
            ("ringlog.durabilty=write", "mean ringlog.durability?"),
            ("Ringlog.other=1", "Unknown setting"),
            ("authorizer.class=a.B", "set authorizer.class.name,"),
            ("KAFKA_AUTHORIZER_CLASS_NAME=a.B", "authorizer.class.name,"),
            ("super.user=User:a", "set super.users,"),
            ("allow.everyone.if.no.acls.found=false", "no.acl.found,"),
            ("ssl.client.authentication=required", "ssl.client.auth,"),
            ("tls.client.auth=required", "set ssl.client.auth,"),
            ("listener=SASL_SSL://:1", "set listeners,"),
            ("ssl.enabled.protocol=TLSv1.3", "ssl.enabled.protocols,"),
            ("sasl.enable.mechanism=PLAIN", "sasl.enabled.mechanisms,"),
            ("connections.max.reauth=1", "connections.max.reauth.ms,"),
            ("process.role=broker", "set process.roles,"),
        ] {
            let error = told(line).expect_err(line);
            assert!(error.contains(part), "{line}: {error}");
        }
    }

    #[test]
    fn parts_of_secrets_are_not_repeated() {
        for line in [
            "MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0w",
            "MIGHq7==",
            "MIGH.x\";",
            "MIGH8.x",
            "MIGH8.x==",
        ] {
            let warning = told(line).unwrap();
            assert!(
                warning.contains("backslash") && !warning.contains("MIGH"),
                "{warning}"
            );
        }
    }
}
