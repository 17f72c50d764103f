//! Names that are no settings. Kafka ignores them, so they cause only a warning. A mistake in the name of a protection, or of one
//! of Ringlog's own settings, stops the start.

use super::authorizer::OF_AUTHORIZER;
use super::broker_table::run_time_config_def;
use super::def::ConfigDef;
use super::guards;
use super::not_yet_table::{GONE, PREFIXES};
use super::security::without_prefixes;
use super::topic_table::synonyms;
use super::values::all_defs;

/// Says whether a value asks for the protection. It keeps similar names of other programs apart.
pub type Asks = fn(&str) -> bool;

/// The settings without which the broker would start, and protect less.
pub const PROTECTIONS: [(&str, Asks); 14] = [
    ("allow.everyone.if.no.acl.found", |it| {
        !it.eq_ignore_ascii_case("true")
    }),
    ("alter.config.policy.class.name", is_plug_in),
    ("authorizer.class.name", |it| it.contains('.')),
    ("client.quota.callback.class", is_plug_in),
    // Without its voters, each node would be a cluster of its own.
    ("controller.quorum.voters", |it| !it.is_empty()),
    ("create.topic.policy.class.name", is_plug_in),
    ("listener.security.protocol.map", names_protection),
    ("listeners", names_protection),
    ("principal.builder.class", is_plug_in),
    ("ringlog.admin.listener.name", |it| !it.is_empty()),
    ("ringlog.audit.file", |it| it.contains('/')),
    ("ssl.client.auth", |it| {
        ["required", "true"]
            .iter()
            .any(|on| it.eq_ignore_ascii_case(on))
    }),
    ("ssl.engine.factory.class", is_plug_in),
    ("super.users", |it| !it.is_empty()),
];

/// The settings that narrow a protection, or decide to which cluster the node belongs. Clients and vendors have similar names, so
/// only a slip of [`SLIP_LETTERS_MAX`] counts as a mistake.
const RESTRICTIONS: [&str; 16] = [
    "connections.max.reauth.ms",
    "controller.quorum.bootstrap.servers",
    "inter.broker.listener.name",
    "process.roles",
    "remote.log.storage.system.enable",
    "sasl.enabled.mechanisms",
    "sasl.kerberos.principal.to.local.rules",
    "sasl.oauthbearer.expected.audience",
    "sasl.oauthbearer.expected.issuer",
    "security.inter.broker.protocol",
    "ssl.cipher.suites",
    "ssl.enabled.protocols",
    "ssl.keystore.location",
    "ssl.principal.mapping.rules",
    "ssl.truststore.certificates",
    "ssl.truststore.location",
];

const SLIP_LETTERS_MAX: usize = 3;

/// Longer names are lines of something else. A comparison takes time for each pair of letters.
const NAME_BYTES_MAX: usize = 200;

fn is_plug_in(value: &str) -> bool {
    value.contains('.') && !value.starts_with("org.apache.kafka.")
}

fn names_protection(value: &str) -> bool {
    value.contains("SSL") || value.contains("SASL")
}

/// The setting that a name stands for, with or without the prefixes of a listener and a mechanism.
pub fn setting_def(name: &str) -> Option<&'static ConfigDef> {
    let name = without_prefixes(name).unwrap_or(name);
    all_defs().find(|def| def.name == name)
}

/// True if the value under this name changes nothing.
pub fn is_ignored(name: &str) -> bool {
    setting_def(name).is_none() && !OF_AUTHORIZER.contains(&name) && !guards::is_guarded(name)
}

/// The message for a name that is not a setting of brokers, neither today nor in earlier releases of Kafka.
pub fn unknown_setting(name: &str) -> Option<String> {
    let is_known = !is_ignored(name)
        || GONE.contains(&name)
        || run_time_config_def(name).is_some()
        || PREFIXES.iter().any(|prefix| name.starts_with(prefix));
    (!is_known).then(|| match nearest(name) {
        Some(near) => format!("Unknown setting {name}: did you mean {near}?"),
        None if is_comment(name) => "This line is no setting: begin a comment with #".to_owned(),
        // It may be a part of a private key or of a password, so the message does not repeat it.
        None if !is_name(name) => {
            "This line is no setting: if it continues a value, end the line before it with a backslash".to_owned()
        }
        None => format!("Unknown setting {name}"),
    })
}

/// The warning for a name that is no setting, or else the error. `value` returns the text of a setting, if it is given.
pub(super) fn judge<'a>(
    name: &str,
    text: &str,
    value: impl Fn(&str) -> Option<&'a str>,
) -> Option<Result<String, String>> {
    let unknown = unknown_setting(name)?;
    let dotted = name.to_ascii_lowercase().replace(['_', '-'], ".");
    if dotted.starts_with("ringlog.") {
        return Some(Err(unknown));
    }
    if is_comment(name) || name.len() > NAME_BYTES_MAX {
        return Some(Ok(unknown));
    }
    Some(match missed_protection(&dotted, text.trim(), value) {
        Some(meant) => Err(near_miss(name, meant)),
        None if unknown.ends_with('?') => Ok(format!("{unknown} It is ignored, as in Kafka")),
        None => Ok(format!("{unknown}. It is ignored, as in Kafka")),
    })
}

/// The setting that is missing, if an unknown name asks for its protection.
fn missed_protection<'a>(
    name: &str,
    text: &str,
    value: impl Fn(&str) -> Option<&'a str>,
) -> Option<&'static str> {
    // Other prefixes belong to plug-ins, which have their own TLS and listeners.
    let mut prefixes = ["kafka.cfg.", "kafka.", "broker.", "server."].into_iter();
    let name = prefixes
        .find_map(|it| name.strip_prefix(it))
        .unwrap_or(name);
    let name = name.replace("tls", "ssl");
    let main = PROTECTIONS.into_iter().find(|(setting, asks)| {
        resembles(&name, setting) && asks(text) && !value(setting).map(str::trim).is_some_and(asks)
    });
    let is_missed = |setting: &&str| {
        strsim::damerau_levenshtein(&name, setting) <= SLIP_LETTERS_MAX
            && !text.is_empty()
            && value(setting).is_none()
    };
    let main = main.map(|(setting, _)| setting);
    main.or_else(|| RESTRICTIONS.into_iter().find(is_missed))
}

/// True if a name differs from a setting in a few letters, continues it, or lacks only the last of three or more words.
pub fn resembles(name: &str, setting: &str) -> bool {
    let [name, setting] = [name, setting].map(|it| it.trim_start_matches("ringlog."));
    let shortened = setting.rsplit_once('.').map(|(start, _)| start);
    strsim::damerau_levenshtein(name, setting) <= setting.len() / 4
        || name.starts_with(setting)
        || name.contains('.') && shortened == Some(name)
}

/// The error for a name that stands for a protection.
pub fn near_miss(name: &str, meant: &str) -> String {
    format!(
        "{name} asks for a protection, but has no effect under this name: set {meant}, or remove it"
    )
}

fn is_comment(name: &str) -> bool {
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
    if let Some((broker_name, _)) = synonyms(name).first() {
        return Some(broker_name);
    }
    if is_comment(name) {
        return None;
    }
    let name = name.to_ascii_lowercase();
    let distance = |known: &&str| strsim::damerau_levenshtein(known, &name);
    let known = all_defs().map(|def| def.name);
    let known = known.chain(OF_AUTHORIZER.iter().copied());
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
            ("=x", "no setting"),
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
        ] {
            let warning = told(line).unwrap();
            assert!(
                warning.contains("backslash") && !warning.contains("MIGH"),
                "{warning}"
            );
        }
    }
}
