//! Settings from environment variables, with the names that the container images of Apache Kafka and Bitnami use.

use crate::metadata::config::unknown::UnknownName;
use crate::metadata::config::{broker_config_def, is_of_store};

/// A later prefix overrides an earlier one.
const PREFIXES: [&str; 3] = ["KAFKA_", BITNAMI_PREFIX, OWN_PREFIX];

pub(super) const BITNAMI_PREFIX: &str = "KAFKA_CFG_";
pub(super) const OWN_PREFIX: &str = "RINGLOG_";

/// A setting from a variable.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Variable {
    pub variable: String,
    pub setting: String,
    pub value: String,
}

impl Variable {
    /// False for an empty variable of Bitnami's, as Compose makes of an undefined `${NAME}`. That image ignores its variables if
    /// a file is mounted, so there it cannot remove the file's authorizer.
    pub(super) fn overrides(&self) -> bool {
        !(self.value.is_empty() && self.variable.starts_with(BITNAMI_PREFIX))
    }

    /// The warning for a variable that is ignored, although it was probably meant as a setting.
    fn warning(&self) -> Option<String> {
        let unknown = UnknownName::of(&self.setting)?;
        let is_meant = self.variable.starts_with(BITNAMI_PREFIX)
            || is_of_store(&self.setting)
            || unknown.has_suggestion();
        is_meant.then(|| format!("{} is ignored. {unknown}", self.variable))
    }
}

/// The settings in an environment.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Environment {
    /// Of two with the same setting, the later one counts.
    pub variables: Vec<Variable>,
    /// The variables with a prefix whose names are no settings.
    pub ignored: Vec<Variable>,
    /// The variables that look like misspelled settings. Others, such as `KAFKA_HOME`, have other readers.
    pub warnings: Vec<String>,
}

impl Environment {
    pub(crate) fn of(mut all: Vec<(String, String)>) -> Environment {
        all.sort();
        let mut environment = Environment::default();
        for prefix in PREFIXES {
            for (variable, value) in &all {
                if let Some(rest) = variable.strip_prefix(prefix)
                    && PREFIXES.into_iter().rfind(|it| variable.starts_with(it)) == Some(prefix)
                    && !is_of_service(rest, value)
                    && variable != OF_LOG_MESSAGES
                {
                    environment.add(variable, setting_of(prefix, rest), value);
                }
            }
        }
        environment
    }

    /// For a variable that is no setting, but has an effect by the convention of an image.
    pub(super) fn forget_ignored(&mut self, variable: &str) {
        self.ignored.retain(|it| it.variable != variable);
        self.warnings = self.ignored.iter().filter_map(Variable::warning).collect();
    }

    fn add(&mut self, variable: &str, setting: String, value: &str) {
        let found = Variable {
            variable: variable.to_owned(),
            setting,
            value: value.trim().to_owned(),
        };
        if UnknownName::of(&found.setting).is_none() {
            self.variables.push(found);
        } else if !OF_FLAGS.contains(&variable) {
            self.warnings.extend(found.warning());
            self.ignored.push(found);
        }
    }
}

/// Ringlog's image sets this to `/`. The fixed paths of the other images are below it.
pub(super) const IMAGE_ROOT: &str = "RINGLOG_IMAGE_ROOT";

/// The variables that stand for flags, and that of the image.
const OF_FLAGS: [&str; 7] = [
    IMAGE_ROOT,
    "RINGLOG_ADMIN",
    "RINGLOG_CONFIG",
    "RINGLOG_CORES",
    "RINGLOG_LOG_FORMAT",
    "RINGLOG_LOG_LEVEL",
    "RINGLOG_SERVER",
];

/// Many hosts of Kafka have the folder of its log messages in this variable. As `log.dir`, it would hide the data.
const OF_LOG_MESSAGES: &str = "KAFKA_LOG_DIR";

/// Kubernetes gives each pod variables for its services, such as `KAFKA_PORT=tcp://10.0.0.7:9092`.
fn is_of_service(name: &str, value: &str) -> bool {
    name.ends_with("PORT") && value.starts_with("tcp://")
}

/// One underscore stands for a dot, two for an underscore, and three for a dash. Ringlog's own settings need their
/// prefix only once. A variable such as `KAFKA_AUDIT_TOPIC` is not for them, but for some application.
fn setting_of(prefix: &str, variable: &str) -> String {
    let dotted = variable.to_lowercase().replace('_', ".");
    let name = dotted.replace("...", "-").replace("..", "_");
    let own = format!("ringlog.{name}");
    match prefix {
        OWN_PREFIX if broker_config_def(&own).is_some() => own,
        BITNAMI_PREFIX => with_sasl_listener(&name).unwrap_or(name),
        _ => name,
    }
}

/// The variable for a setting that overrides all others.
pub(super) fn own_variable(setting: &str) -> String {
    let name = setting.strip_prefix("ringlog.").unwrap_or(setting);
    let name = name.replace('_', "__").replace('-', "___");
    format!("{OWN_PREFIX}{}", name.replace('.', "_").to_uppercase())
}

/// Bitnami's variables have a single underscore in SASL_SSL and SASL_PLAINTEXT. A listener may also be named SASL.
fn with_sasl_listener(name: &str) -> Option<String> {
    let rest = name.strip_prefix("listener.name.sasl.")?;
    let is_of_name = rest.starts_with("ssl.") || rest.starts_with("plaintext.");
    (is_of_name && broker_config_def(rest).is_none()).then(|| format!("listener.name.sasl_{rest}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_have_the_names_of_settings() {
        for (variable, setting, warnings) in [
            ("KAFKA_NUM_PARTITIONS", Some("num.partitions"), 0),
            ("RINGLOG_DURABILITY", Some("ringlog.durability"), 0),
            (
                "KAFKA_LISTENER_NAME_SASL__SSL_SCRAM___SHA___256_SASL_JAAS_CONFIG",
                Some("listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config"),
                0,
            ),
            ("RINGLOG_NUM_PARTITION", None, 1),
            ("RINGLOG_LOG_LEVEL", None, 0),
            ("RINGLOG_TEST_BIN", None, 0),
            ("KAFKA_RINGLOG_DURABILITY", Some("ringlog.durability"), 0),
            ("NUM_PARTITIONS", None, 0),
            ("KAFKA_CFG_SUPER_USERS", Some("super.users"), 0),
            ("KAFKA_CFG_MAX_REQUEST_SIZE", None, 1),
            (
                "KAFKA_CFG_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH",
                Some("listener.name.sasl_ssl.ssl.client.auth"),
                0,
            ),
            (
                "KAFKA_CFG_LISTENER_NAME_SASL_SSL_CLIENT_AUTH",
                Some("listener.name.sasl.ssl.client.auth"),
                0,
            ),
            ("KAFKA_SSL_KEYSTORE_CREDENTIALS", None, 1),
        ] {
            let found = Environment::of(vec![(variable.to_owned(), "1".to_owned())]);
            let name = found.variables.first().map(|it| it.setting.as_str());
            assert_eq!(
                (name, found.warnings.len()),
                (setting, warnings),
                "{variable}"
            );
        }
    }

    #[test]
    fn variables_of_other_programs_change_nothing() {
        let names = "KAFKA_HOME KAFKA_OPTS KAFKA_VERSION KAFKA_JARS KAFKA_HEAP_OPTS KAFKA_JMX_OPTS KAFKA_LOG4J_OPTS \
            KAFKA_DEBUG KAFKA_LOG_DIR KAFKA_PORT KAFKA_PORT_9092_TCP KAFKA_SERVICE_HOST KAFKA_SERVICE_PORT KAFKA_AUDIT_TOPIC \
            RINGLOG_PORT RINGLOG_SERVER RINGLOG_COMMAND_CONFIG";
        let value = "tcp://10.0.0.7:9092";
        let all = names.split(' ').map(|it| (it.to_owned(), value.to_owned()));
        assert_eq!(Environment::of(all.collect()).variables, []);
    }
}
