//! Finds lines and variables that ask for a protection, but are not its setting.

use super::authorizer::AUTHORIZER;
use super::listener::{listener_names, security_protocol};
use super::security::{OF_LISTENER, without_prefixes};
use super::unknown::{
    NAME_BYTES_MAX, SLIP_LETTERS_MAX, is_comment, is_ignored, setting_def, unknown_setting,
};
use crate::sasl::Mechanism;

/// Says whether a value asks for the protection. It keeps similar names of other programs apart.
type Asks = fn(&str) -> bool;

/// The settings without which the broker would start, and protect less.
const PROTECTIONS: [(&str, Asks); 16] = [
    ("allow.everyone.if.no.acl.found", |it| {
        !it.eq_ignore_ascii_case("true")
    }),
    ("alter.config.policy.class.name", is_plug_in),
    (AUTHORIZER, |it| it.contains('.')),
    ("client.quota.callback.class", is_plug_in),
    // Without its voters, each node would be a cluster of its own.
    ("controller.quorum.voters", |it| !it.is_empty()),
    ("create.topic.policy.class.name", is_plug_in),
    ("listener.security.protocol.map", names_protection),
    ("listeners", names_protection),
    ("principal.builder.class", is_plug_in),
    ("ringlog.admin.listener.name", |it| !it.is_empty()),
    ("ringlog.audit.file", |it| it.contains('/')),
    ("ringlog.proxy.listener.name", is_listener_name),
    ("ringlog.registry.listener.name", is_listener_name),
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

/// The settings whose defaults delete records, keep fewer copies, or put them somewhere else.
const SAFEGUARDS: [&str; 9] = [
    "default.replication.factor",
    "log.cleanup.policy",
    "log.dirs",
    "log.retention.bytes",
    "log.retention.hours",
    "log.retention.minutes",
    "log.retention.ms",
    "min.insync.replicas",
    "offsets.retention.minutes",
];

fn is_plug_in(value: &str) -> bool {
    value.contains('.') && !value.starts_with("org.apache.kafka.")
}

fn is_listener_name(value: &str) -> bool {
    !value.is_empty() && !value.contains("://")
}

fn names_protection(value: &str) -> bool {
    value.contains("SSL") || value.contains("SASL")
}

const PROVIDERS: &str = "config.providers";

/// The words before a setting in scripts, in YAML and in a Dockerfile. A properties file has them as the name.
const LEADERS: [&str; 9] = [
    "*",
    "-",
    "--env",
    "--override",
    "-e",
    "env",
    "export",
    "set",
    "setenv",
];

/// Returns the text of a setting, if it is given.
pub type Values<'a> = &'a dyn Fn(&str) -> Option<&'a str>;

fn told(name: &str, meant: &str) -> String {
    let name = name.escape_debug();
    let kind = kind_of(meant);
    format!(
        "{name} looks like {kind}, but has no effect under this name: set {meant}, or remove it"
    )
}

fn kind_of(setting: &str) -> &'static str {
    match SAFEGUARDS.contains(&setting) {
        true => "a setting that protects data",
        false => "a security setting",
    }
}

/// True if lines with this name are different settings, so that a later one replaces no earlier one.
pub(super) fn is_leader(name: &str) -> bool {
    LEADERS.iter().any(|it| it.eq_ignore_ascii_case(name))
}

/// The error for a line. None is needed if the right setting asks for the protection, too.
pub(super) fn of_line(name: &str, text: &str, value: Values<'_>) -> Option<String> {
    let is_elsewhere = !name.starts_with(OF_LISTENER) && unknown_setting(name).is_none();
    if is_elsewhere || is_comment(name) && !is_leader(name) {
        return None;
    }
    let (inner, text) = match is_leader(name) {
        true => text.trim().split_once(['=', ':', ' ', '\t'])?,
        // A no-break space from a web page separates nothing in a properties file.
        false if text.is_empty() => name.split_once(char::is_whitespace).unwrap_or((name, text)),
        false => (name, text),
    };
    let inner = inner.trim_matches(['"', '\'', '`', '{']);
    let meant = find(inner, text, value).filter(|it| it != name)?;
    Some(match inner == name {
        true => told(name, &meant),
        false => format!(
            "This line looks like {}, but has no effect in this form: write {meant}=VALUE without quotes and without a word \
             before it, or remove it",
            kind_of(&meant)
        ),
    })
}

/// The error for a variable that is no setting. `name` is what it would set.
pub fn of_variable(variable: &str, name: &str, text: &str, value: Values<'_>) -> Option<String> {
    // Other images have longer prefixes.
    let with_longer_prefix = || {
        let name = name.replace("tls", "ssl");
        let (setting, _) = PROTECTIONS
            .into_iter()
            .find(|(it, _)| name.ends_with(&format!(".{it}")))?;
        for_all(setting, text, value)
    };
    let miss = find(name, text, value);
    let miss = miss.or_else(|| (!name.starts_with(OF_LISTENER)).then(with_longer_prefix)?);
    let meant = miss.filter(|it| !holds_by_default(it, value))?;
    Some(told(variable, &meant))
}

/// True if a setting with this text is one of the main protections.
pub fn protects(name: &str, text: &str) -> bool {
    let name = without_prefixes(name).unwrap_or(name);
    let mut all = PROTECTIONS.iter();
    all.any(|(setting, asks)| *setting == name && asks(text.trim()))
}

/// True for a setting that protects as long as it is not given.
fn holds_by_default(setting: &str, value: Values<'_>) -> bool {
    value(setting).is_none()
        && PROTECTIONS
            .iter()
            .any(|(it, asks)| *it == setting && asks(""))
}

/// The setting that is missing, if a name asks for its protection.
fn find(name: &str, text: &str, value: Values<'_>) -> Option<String> {
    if name.len() > NAME_BYTES_MAX {
        return None;
    }
    let (name, text) = (dotted(name), bare(text));
    // Other prefixes belong to plug-ins, which have their own TLS and listeners.
    let mut prefixes = ["kafka.cfg.", "kafka.", "broker.", "server."].into_iter();
    let name = prefixes
        .find_map(|it| name.strip_prefix(it))
        .unwrap_or(&name);
    let of_listener = after_listener_prefix(name).and_then(|it| {
        for_listener(it, text, value).or_else(|| for_misnamed_listener(it, text, value))
    });
    of_listener
        .or_else(|| for_all(name, text, value))
        .or_else(|| for_authorizer(name, text, value))
        .or_else(|| for_providers(name, text, value))
        .or_else(|| for_safeguard(name, text, value))
}

/// A name in lower case, with one dot between its words.
fn dotted(name: &str) -> String {
    let words = name.split(['.', '_', '-']).filter(|it| !it.is_empty());
    Vec::from_iter(words).join(".").to_ascii_lowercase()
}

/// A value without the quotes, marks and comments that other formats have around it.
fn bare(text: &str) -> &str {
    let ends = [" #", "\t#", " //", " ;"]
        .into_iter()
        .filter_map(|it| text.find(it));
    let text = &text[..ends.min().unwrap_or(text.len())];
    text.trim_matches(|it: char| it.is_whitespace() || "\"'`=:,;}".contains(it))
}

fn is_slip(name: &str, right: &str, letters_max: usize) -> bool {
    name.len().abs_diff(right.len()) <= letters_max
        && strsim::damerau_levenshtein(name, right) <= letters_max
}

/// True if a name differs from a setting in a few letters, continues it, or lacks only the last of three or more words.
fn resembles(name: &str, setting: &str) -> bool {
    let [name, setting] = [name, setting].map(|it| it.trim_start_matches("ringlog."));
    let shortened = setting.rsplit_once('.').map(|(start, _)| start);
    is_slip(name, setting, setting.len() / 4)
        || name.starts_with(setting)
        || name.contains('.') && shortened == Some(name)
}

/// The settings for which a name with this text may ask. Only those of [`PROTECTIONS`] know which values protect.
fn candidates(name: &str, text: &str, value: Values<'_>) -> Vec<(&'static str, Option<Asks>)> {
    let name = name.replace("tls", "ssl");
    let main = PROTECTIONS
        .into_iter()
        .filter(|(setting, asks)| resembles(&name, setting) && asks(text));
    let others = RESTRICTIONS
        .into_iter()
        .filter(|it| !text.is_empty() && is_slip(&name, it, SLIP_LETTERS_MAX))
        .min_by_key(|it| strsim::damerau_levenshtein(&name, it))
        .filter(|it| {
            value(it).is_some() || setting_def(it).is_none_or(|def| def.default != Some(text))
        });
    let all = main
        .map(|(it, asks)| (it, Some(asks)))
        .chain(others.map(|it| (it, None)));
    // With one more word, it is the setting of a listener such as EXTERNAL_2.
    all.filter(|(it, _)| !name.ends_with(&format!(".{it}")))
        .collect()
}

fn is_missing(setting: &str, asks: Option<Asks>, value: Values<'_>) -> bool {
    !value(setting).is_some_and(|text| asks.is_none_or(|asks| asks(text.trim())))
}

fn for_all(name: &str, text: &str, value: Values<'_>) -> Option<String> {
    let mut all = candidates(name, text, value).into_iter();
    let (meant, _) = all.find(|(setting, asks)| is_missing(setting, *asks, value))?;
    Some(meant.to_owned())
}

/// One of Kafka's authorizers asks for access control under any name, and also alone on a line.
fn for_authorizer(name: &str, text: &str, value: Values<'_>) -> Option<String> {
    let class = if text.is_empty() { name } else { text }.to_ascii_lowercase();
    let is_kafkas = class.ends_with("standardauthorizer") || class.ends_with("aclauthorizer");
    let is_unset = value(AUTHORIZER).is_none_or(|it| it.trim().is_empty());
    (is_kafkas && is_unset).then(|| AUTHORIZER.to_owned())
}

/// Kafka's sample file has several of these settings, so only the same value makes a misspelled line harmless.
fn for_safeguard(name: &str, text: &str, value: Values<'_>) -> Option<String> {
    // An edit distance of 3 would treat `log.file` as a typo of `log.dirs`.
    let near = SAFEGUARDS.into_iter().filter(|it| is_slip(name, it, 2));
    let meant = near.min_by_key(|it| strsim::damerau_levenshtein(name, it))?;
    let in_effect = value(meant).or_else(|| setting_def(meant)?.default);
    (setting_def(name).is_none() && !text.is_empty() && in_effect.map(str::trim) != Some(text))
        .then(|| meant.to_owned())
}

/// Without its providers, a reference would be the password.
fn for_providers(name: &str, text: &str, value: Values<'_>) -> Option<String> {
    let end = name.match_indices('.').nth(1).map_or(name.len(), |it| it.0);
    let (start, rest) = name.split_at(end);
    let meant = format!("{PROVIDERS}{rest}");
    (is_slip(start, PROVIDERS, 2) && !text.is_empty() && value(&meant).is_none()).then_some(meant)
}

/// The rest of a name after `listener.name.`, or after a slip such as `listeners.name.` or `listener.`.
fn after_listener_prefix(name: &str) -> Option<&str> {
    let (first, rest) = name.split_once('.')?;
    let named = rest.split_once('.').filter(|it| is_slip(it.0, "name", 1));
    let is_prefix = ["listener", "listenername"]
        .iter()
        .any(|it| is_slip(first, it, 2));
    is_prefix.then(|| named.map_or(rest, |it| it.1))
}

/// People write a listener's protocol for its name, or get one letter wrong. Other names may be for other nodes.
fn for_misnamed_listener(name: &str, text: &str, value: Values<'_>) -> Option<String> {
    const SETTING: &str = ".ssl.client.auth";
    let written = name.strip_suffix(SETTING)?;
    let listeners = || listener_names(value("listeners").unwrap_or_default());
    if listeners().any(|it| dotted(it) == written) || written.contains(char::is_numeric) {
        return None;
    }
    let protocols = value("listener.security.protocol.map").unwrap_or_default();
    let mut meant = listeners().filter(|it| {
        let protocol = dotted(security_protocol(protocols, it));
        protocol.ends_with("ssl") && (protocol == written || is_slip(written, &dotted(it), 1))
    });
    meant.find_map(|it| for_listener(&(dotted(it) + SETTING), text, value))
}

/// `name` begins with the name of a listener, unless that is forgotten.
fn for_listener(name: &str, text: &str, value: Values<'_>) -> Option<String> {
    let listeners = listener_names(value("listeners").unwrap_or_default());
    let readings = listeners.filter_map(|listener| {
        let rest = name.strip_prefix(&dotted(listener))?.strip_prefix('.')?;
        let of_mechanism = Mechanism::ALL.into_iter().find_map(|it| {
            let rest = rest.strip_prefix(&dotted(it.name()))?.strip_prefix('.')?;
            Some((Some(it), rest))
        });
        let (mechanism, rest) = of_mechanism.unwrap_or((None, rest));
        // People do not repeat the word in `listener.name.ssl.ssl.client.auth`.
        let mut all = ["", "ssl.", "sasl."]
            .into_iter()
            .flat_map(|it| candidates(&format!("{it}{rest}"), text, value));
        let found = all.find(|(setting, _)| *setting == rest || is_ignored(rest))?;
        Some((listener, mechanism, rest, found))
    });
    // Of the listeners IN and IN_SSL, the first has `listener.name.in.ssl.client.auth`.
    let best = readings.max_by_key(|(listener, _, rest, found)| (found.0 == *rest, listener.len()));
    let Some((listener, mechanism, rest, (setting, asks))) = best else {
        return for_all(name, text, value).filter(|meant| meant == name);
    };
    if !["connections.", "principal.", "sasl.", "ssl."]
        .iter()
        .any(|it| setting.starts_with(it))
    {
        let is_lost = is_missing(setting, asks, value) && !holds_by_default(setting, value);
        return is_lost.then(|| setting.to_owned());
    }
    let prefix = format!("{OF_LISTENER}{}.", listener.to_ascii_lowercase());
    let own = format!("{prefix}{setting}");
    let protocol = security_protocol(
        value("listener.security.protocol.map").unwrap_or_default(),
        listener,
    );
    let protocol = protocol.to_ascii_uppercase();
    if let Some(asks) = asks {
        // With logins, only the listener's own `ssl.client.auth` counts.
        let in_effect = if value(&own).is_none() && protocol == "SSL" {
            setting
        } else {
            &own
        };
        return is_missing(in_effect, Some(asks), value).then_some(own);
    }
    let is_of_tls = setting.starts_with("ssl.");
    let meant = match mechanism.filter(|_| !is_of_tls && setting != "sasl.enabled.mechanisms") {
        Some(it) => format!("{prefix}{}.{setting}", it.name().to_ascii_lowercase()),
        None => own.clone(),
    };
    let general = value(setting).map(str::trim);
    let is_idle = !protocol.contains(if is_of_tls { "SSL" } else { "SASL" });
    if is_idle || value(&meant).is_some() || general == Some(text) {
        return None;
    }
    // With the right name after a wrong prefix, the warning suffices if the listener has some value. Many files that work in
    // Kafka have such a line, and a cluster may have stored one for a store.
    let has_other = general.or(value(&own)).is_some() || setting.contains("store.");
    (rest != setting || !has_other).then_some(meant)
}

#[cfg(test)]
mod tests {
    use super::super::BrokerConfig;

    const FILE: &str = "listeners=SSL://:1,SASL_PLAINTEXT://:2\nsasl.enabled.mechanisms=SCRAM-SHA-512\n\
                        ssl.keystore.location=k\nssl.truststore.location=t\n";

    /// The warnings, or the first error.
    fn told(lines: &str) -> Result<String, String> {
        let written = super::super::properties::parse(&format!("{FILE}{lines}")).unwrap();
        let pairs = Vec::from_iter(written.iter().map(|it| (&*it.name, &*it.value)));
        let (_, warnings) = BrokerConfig::parse(&pairs).map_err(|mut it| it.remove(0).message)?;
        Ok(warnings.into_iter().filter_map(|it| it.instead).collect())
    }

    #[test]
    fn slips_in_and_after_the_prefix_of_a_listener_stop_the_start() {
        for (line, meant) in [
            (
                "listener.name.ssl.ssl.enabled.protocol=TLSv1.3",
                "ssl.ssl.enabled.protocols",
            ),
            (
                "listener.name.SSL.ssl.enabled.protocols=TLSv1.3",
                "ssl.ssl.enabled.protocols",
            ),
            (
                "listener.name.SSL.ssl.client.auth=required",
                "ssl.ssl.client.auth",
            ),
            (
                "listener.name.ssl.client.auth=required",
                "ssl.ssl.client.auth",
            ),
            (
                "listeners.name.ssl.ssl.client.auth=required",
                "ssl.ssl.client.auth",
            ),
            (
                "listener.ssl.ssl.client.auth=required",
                "ssl.ssl.client.auth",
            ),
            (
                "listener.name.ssl.ssl.trustore.location=u",
                "ssl.ssl.truststore.location",
            ),
            (
                "ssl.enabled.protocols=TLSv1.3\nlistener.name.ssl.ssl.enabled.protocol=TLSv1.2,TLSv1.3",
                "ssl.ssl.enabled.protocols",
            ),
            (
                "listener.name.sasl_plaintext.connections.max.reauth=1",
                "sasl_plaintext.connections.max.reauth.ms",
            ),
            (
                "listener.name.sasl_plaintext.scram-sha-512.connection.max.reauth.ms=1",
                "sasl_plaintext.scram-sha-512.connections.max.reauth.ms",
            ),
        ] {
            let error = told(line).expect_err(line);
            assert!(
                error.contains(&format!("set listener.name.{meant},")),
                "{error}"
            );
            let value = line.rsplit_once('=').unwrap().1;
            told(&format!("{line}\nlistener.name.{meant}={value}")).expect(line);
        }
    }

    #[test]
    fn other_forms_of_the_line_stop_the_start() {
        for line in [
            "export KAFKA_SSL_CLIENT_AUTH=required\nexport OTHER=1",
            "\"ssl.client.auth\"=\"required\"",
            "  \"ssl.client.auth\": \"required\",",
            "- ssl.client.auth=required",
            "- 'KAFKA_CFG_SSL_CLIENT_AUTH=required'",
            "--override ssl.client.auth = required",
            "ssl.client.auht=required # mTLS",
            "ssl.client.auth\u{a0}required",
        ] {
            let error = told(line).expect_err(line);
            assert!(
                error.contains("looks like a security setting")
                    && error.contains(" ssl.client.auth"),
                "{error}"
            );
            told(&format!("{line}\nssl.client.auth=required")).expect(line);
        }
    }

    #[test]
    fn the_protocol_or_a_slip_in_place_of_a_listener_stops_the_start() {
        let listener = "listeners=EXT://:1\nlistener.security.protocol.map=EXT:SSL";
        for name in ["ssl", "extt"] {
            let lines = format!("{listener}\nlistener.name.{name}.ssl.client.auth=required");
            let error = told(&lines).expect_err(name);
            assert!(
                error.contains("set listener.name.ext.ssl.client.auth,"),
                "{error}"
            );
            told(&format!("{lines}\nssl.client.auth=required")).expect(name);
        }
    }

    #[test]
    fn an_authorizer_under_any_name_stops_the_start() {
        let class = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
        for line in [
            format!("authorizer.class.name=\n  {class}"),
            format!("authorizer={class}"),
            "authoriser.class.name=StandardAuthorizer".to_owned(),
        ] {
            let error = told(&line).expect_err(&line);
            assert!(error.contains("set authorizer.class.name,"), "{error}");
            told(&format!("{line}\nauthorizer.class.name={class}")).expect(&line);
        }
    }

    #[test]
    fn a_slip_in_a_setting_that_protects_data_stops_the_start() {
        for (line, meant) in [
            ("log.retention.hour=-1", "log.retention.hours"),
            (
                "log.retention.hours=168\nlog.retention.hour=-1",
                "log.retention.hours",
            ),
            ("log.cleanup.polcy=compact", "log.cleanup.policy"),
            ("min.insync.replica=1000", "min.insync.replicas"),
            ("log.dris=/data", "log.dirs"),
        ] {
            let error = told(line).expect_err(line);
            assert!(error.contains(&format!("set {meant},")), "{error}");
        }
        for line in [
            "log.retention.hour=168",
            "log.retention.hour=-1\nlog.retention.hours=-1",
            "log.dir=/data",
            "log.file=/var/log/other",
        ] {
            told(line).expect(line);
        }
    }

    #[test]
    fn a_slip_in_the_providers_stops_the_start() {
        for line in [
            "config.provider=v",
            "config.provider.v.param.allowed.paths=/a",
        ] {
            assert!(told(line).expect_err(line).contains("set config.providers"));
        }
    }

    #[test]
    fn lines_that_lose_no_protection_do_not() {
        for line in [
            "export KAFKA_HEAP_OPTS=-Xmx1g",
            "- ssl.client.auth=none",
            "config.profiles=a",
            "listener.name.SSL.ssl.enabled.protocols=TLSv1.2,TLSv1.3",
            "listener.name.SSL.ssl.principal.mapping.rules=DEFAULT",
            "listener.name.SASL_PLAINTEXT.connections.max.reauth.ms=0",
            "security.inter.broker.protocols=PLAINTEXT",
            "log4j.logger.kafka.security.authorizer.AclAuthorizer=DEBUG",
            "listeners=IN://:1,IN_SSL://:2\nlistener.security.protocol.map=IN:SSL,IN_SSL:SSL\nlistener.name.in.ssl.client.auth=required",
            "listener.name.ssl.ssl.keystore.type=PEM",
            "listener.name.other.ssl.enabled.protocols=TLSv1.3",
            "listener.name.SASL_PLAINTEXT.ssl.cipher.suites=A",
        ] {
            told(line).expect(line);
        }
        for line in [
            "listener.name.SSL.ssl.truststore.location=u",
            "listener.name.SASL_PLAINTEXT.sasl.enabled.mechanisms=PLAIN",
        ] {
            assert!(told(line).expect(line).contains("in lower case"));
        }
    }
}
