//! Finds names that ask for a protection, but are not its setting.
//!
//! An unknown name in the file stops the start. Variables and names with the prefix of a listener do not, because other programs
//! have their own. A mistake in one of those must not leave the broker open.

use super::Given;
use crate::boot::environment::Variable;

const OF_LISTENER: &str = "listener.name.";

/// Says whether a value asks for the protection. It keeps similar variables of other programs apart.
type Asks = fn(&str) -> bool;

/// The settings without which the broker would start, and protect less.
const PROTECTIONS: [(&str, Asks); 14] = [
    ("allow.everyone.if.no.acl.found", |it| {
        it.eq_ignore_ascii_case("false")
    }),
    ("alter.config.policy.class.name", is_plug_in),
    ("authorizer.class.name", |it| it.contains('.')),
    ("client.quota.callback.class", is_plug_in),
    ("create.topic.policy.class.name", is_plug_in),
    ("listener.security.protocol.map", names_protection),
    ("listeners", names_protection),
    ("principal.builder.class", is_plug_in),
    ("ringlog.admin.listener.name", |it| !it.is_empty()),
    ("ringlog.audit.file", |it| it.contains('/')),
    ("sasl.server.callback.handler.class", is_plug_in),
    ("ssl.client.auth", |it| {
        ["required", "true"]
            .iter()
            .any(|on| it.eq_ignore_ascii_case(on))
    }),
    ("ssl.engine.factory.class", is_plug_in),
    ("super.users", |it| !it.is_empty()),
];

fn is_plug_in(value: &str) -> bool {
    value.contains('.') && !value.starts_with("org.apache.kafka.")
}

fn names_protection(value: &str) -> bool {
    value.contains("SSL") || value.contains("SASL")
}

/// The errors for such names. None is needed if the right setting asks for the protection, too.
pub(super) fn find(given: &[Given], ignored: &[Variable]) -> Vec<String> {
    let value = |name: &str| {
        let last = given.iter().rfind(|it| it.name == name);
        last.map_or("", |it| it.value.trim())
    };
    let of_variable = |it: &Variable| {
        // Other images have longer prefixes, and some say TLS.
        let name = it.setting.replace("tls", "ssl");
        let (meant, _) = PROTECTIONS.into_iter().find(|(setting, asks)| {
            let is_meant = resembles(&name, setting) || name.ends_with(&format!(".{setting}"));
            is_meant && asks(&it.value) && !asks(value(setting))
        })?;
        Some(error(&it.variable, meant))
    };
    let listeners = value("listeners")
        .split(',')
        .filter_map(|it| it.split_once("://"));
    let prefixes: Vec<String> = listeners
        .map(|(name, _)| format!("{OF_LISTENER}{}.", name.trim().to_ascii_lowercase()))
        .collect();
    let of_listener = |it: &Given| {
        let dotted = |name: &str| name.to_ascii_lowercase().replace('_', ".");
        let name = dotted(&it.name);
        prefixes.iter().find_map(|prefix| {
            let name = name.strip_prefix(&dotted(prefix))?;
            let is_meant =
                |(setting, asks): &(&str, Asks)| resembles(name, setting) && asks(it.value.trim());
            let (setting, asks) = PROTECTIONS.into_iter().find(is_meant)?;
            let is_per_listener = ["principal.", "sasl.", "ssl."]
                .iter()
                .any(|it| setting.starts_with(it));
            let meant = format!(
                "{}{setting}",
                if is_per_listener { &prefix[..] } else { "" }
            );
            (!asks(value(&meant))).then(|| format!("{}: {}", it.place, error(&it.name, &meant)))
        })
    };
    let of_variables = ignored.iter().filter_map(of_variable);
    of_variables
        .chain(given.iter().filter_map(of_listener))
        .collect()
}

/// True if a name differs from a setting in a few letters, continues it, or lacks only the last of three or more words.
fn resembles(name: &str, setting: &str) -> bool {
    let [name, setting] = [name, setting].map(|it| it.trim_start_matches("ringlog."));
    let shortened = setting.rsplit_once('.').map(|(start, _)| start);
    strsim::damerau_levenshtein(name, setting) <= setting.len() / 4
        || name.starts_with(setting)
        || name.contains('.') && shortened == Some(name)
}

fn error(name: &str, meant: &str) -> String {
    format!(
        "{name} asks for a protection, but has no effect under this name: set {meant}, or remove it"
    )
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::super::{Environment, Flags, resolve};

    const STANDARD: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    const FILE: &str = "listeners=SSL://:1,SASL_SSL://:2\nsasl.enabled.mechanisms=SCRAM-SHA-512\n\
                        ssl.keystore.location=k\nssl.truststore.location=t\n";

    /// The error of a start with one more line in the file, or with one variable.
    fn error(file: &str, name: &str, value: &str) -> Option<String> {
        let (mut text, mut flags) = (file.to_owned(), Flags::default());
        match name.contains('.') {
            true => text += &format!("{name}={value}"),
            false => flags.environment = Environment::of(vec![(name.into(), value.into())]),
        }
        Some(resolve(Path::new("s"), &text, &flags).err()?.to_string())
    }

    #[test]
    fn a_wrong_name_for_a_protection_stops_the_start() {
        for (name, value) in [
            ("KAFKA_AUTHORIZER_CLASS", STANDARD),
            ("KAFKA_CFG_AUTHORISER_CLASSNAME", STANDARD),
            ("KAFKA_SERVER_AUTHORIZER_CLASS_NAME", STANDARD),
            ("KAFKA_SUPER_USER", "User:admin"),
            ("KAFKA_TLS_CLIENT_AUTH", "required"),
            ("KAFKA_SSL_CLIENT_AUTHENTICATION", "required"),
            ("KAFKA_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH", "required"),
            ("RINGLOG_ADMIN_LISTENER", "SSL"),
            ("listener.name.SSL.ssl.client.auth", "required"),
            ("listener.name.ssl.ssl.client.auht", "required"),
            ("listener.name.ssl.authorizer.class.name", STANDARD),
        ] {
            let error = error(FILE, name, value).unwrap_or_default();
            assert!(
                error.contains(name) && error.contains("asks for a protection"),
                "{name}: {error}"
            );
        }
    }

    #[test]
    fn other_unknown_names_do_not() {
        for (name, value) in [
            ("KAFKA_AUTHORIZER_LOG_LEVEL", "DEBUG"),
            ("KAFKA_CFG_MAX_REQUEST_SIZE", "1"),
            ("KAFKA_CLIENT_LISTENER_NAME", "SSL"),
            ("KAFKA_SECURITY_PROTOCOL", "SASL_SSL"),
            ("KAFKA_SSL", "true"),
            ("KAFKA_SSL_CLIENT_CERT", "/a.pem"),
            ("KAFKA_TLS_CLIENT_AUTH", "none"),
            ("listener.name.sasl_ssl.ssl.client.auth", "required"),
            ("listener.name.ssl_other.ssl.client.auth", "required"),
            ("listener.name.ssl.sasl.mechanism", "PLAIN"),
        ] {
            assert_eq!(error(FILE, name, value), None, "{name}");
        }
        let protected = format!("{FILE}ssl.client.auth=required");
        assert_eq!(error(&protected, "KAFKA_TLS_CLIENT_AUTH", "required"), None);
    }

    #[test]
    fn a_refusal_names_the_variable_that_was_not_understood() {
        let name = "KAFKA_SSL_KEYSTORE_FILENAME";
        assert!(
            error("listeners=SSL://:1", name, "a.jks")
                .unwrap()
                .contains(name)
        );
    }
}
