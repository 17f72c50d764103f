//! The settings of the audit log: `ringlog.audit.*`.

use super::broker::BrokerConfig;
use super::link::{self, keys};
use super::security::without_prefixes;
use super::table::link::link_def;
use super::table::{broker_setting, client_metrics_settings, group_settings, topic_settings};
use crate::topic_name::{self, TopicNameError};

const FILE: &str = "ringlog.audit.file";
const TOPIC: &str = "ringlog.audit.topic";
const EVENTS: &str = "ringlog.audit.events";

/// The kinds of events in the audit log.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum AuditKind {
    Login,
    Denial,
    /// An administrative change.
    Change,
    Read,
    Write,
}

impl AuditKind {
    const ALL: [AuditKind; 5] = [
        AuditKind::Login,
        AuditKind::Denial,
        AuditKind::Change,
        AuditKind::Read,
        AuditKind::Write,
    ];

    /// The name in lines and in the setting.
    pub const fn name(self) -> &'static str {
        match self {
            AuditKind::Login => "login",
            AuditKind::Denial => "denial",
            AuditKind::Change => "change",
            AuditKind::Read => "read",
            AuditKind::Write => "write",
        }
    }
}

/// Which events are written, and where.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AuditSettings {
    pub file: Option<String>,
    pub file_bytes_max: u64,
    pub topic: Option<String>,
    pub kinds: Vec<AuditKind>,
}

/// The audit log would have fewer events than the settings ask for.
#[derive(PartialEq, Eq, Debug, thiserror::Error)]
pub enum AuditSettingsError {
    #[error("{EVENTS} needs {FILE} or {TOPIC}")]
    NoDestination,
    #[error("{TOPIC}: {0}")]
    InvalidTopic(TopicNameError),
    #[error("{TOPIC}: {topic} is an internal topic")]
    InternalTopic { topic: String },
    #[error("{EVENTS} has {kind}, which only the authorizer sees: set authorizer.class.name")]
    NoAuthorizer { kind: String },
    #[error("{EVENTS} has {kind}: choose from {}", AuditKind::ALL.map(AuditKind::name).join(", "))]
    UnknownKind { kind: String },
}

impl BrokerConfig {
    /// The settings of the audit log, if it has a file or a topic.
    #[doc(hidden)]
    pub fn audit_settings(&self) -> Result<Option<AuditSettings>, AuditSettingsError> {
        let text = |name| Some(self.text(name).to_owned()).filter(|text| !text.is_empty());
        let (file, topic) = (text(FILE), text(TOPIC));
        if file.is_none() && topic.is_none() {
            return match self.is_given(EVENTS) {
                true => Err(AuditSettingsError::NoDestination),
                false => Ok(None),
            };
        }
        if let Some(topic) = &topic {
            topic_name::validate(topic).map_err(AuditSettingsError::InvalidTopic)?;
            if topic_name::is_internal(topic) || topic == topic_name::CLUSTER_METADATA {
                return Err(AuditSettingsError::InternalTopic {
                    topic: topic.clone(),
                });
            }
        }
        let names = self.values.items(EVENTS);
        let kind = |name: &String| match AuditKind::ALL.into_iter().find(|it| it.name() == name) {
            Some(AuditKind::Read | AuditKind::Write) if self.authorizer.is_none() => {
                Err(AuditSettingsError::NoAuthorizer { kind: name.clone() })
            }
            Some(kind) => Ok(kind),
            None => Err(AuditSettingsError::UnknownKind { kind: name.clone() }),
        };
        let bytes_max = self.number("ringlog.audit.file.max.bytes");
        Ok(Some(AuditSettings {
            file,
            file_bytes_max: bytes_max.unwrap_or(i64::MAX).unsigned_abs(),
            topic,
            kinds: names.iter().map(kind).collect::<Result<_, _>>()?,
        }))
    }
}

/// True for a known setting whose value is no secret.
pub fn is_public(name: &str) -> bool {
    let of_link = name
        .strip_prefix(link::PREFIX)
        .and_then(|it| it.split_once('.'));
    if of_link.is_some_and(|(_, key)| is_public_link_key(key)) {
        return true;
    }
    let name = without_prefixes(name).unwrap_or(name);
    let mut others = topic_settings()
        .chain(group_settings())
        .chain(client_metrics_settings());
    let setting = broker_setting(name).or_else(|| others.find(|it| it.def.name == name));
    setting.is_some_and(|it| !it.def.is_sensitive())
}

/// A link's secrets are in its client file. An unknown key stays hidden, because it may be a password that belongs there.
fn is_public_link_key(key: &str) -> bool {
    match key.strip_prefix(keys::TOPIC_SETTING) {
        Some(name) => topic_settings().any(|it| it.def.name == name && !it.def.is_sensitive()),
        None => link_def(key).is_some_and(|it| !it.is_sensitive()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_known_settings_of_links_are_public() {
        for (name, expected) in [
            ("ringlog.link.east.source", true),
            ("ringlog.link.east.topic.segment.ms", true),
            ("ringlog.link.source.cluster.id", true),
            ("ringlog.link.state", true),
            ("ringlog.link.east.sasl.jaas.config", false),
            ("ringlog.link.east.topic.password", false),
        ] {
            assert_eq!(is_public(name), expected, "{name}");
        }
    }

    #[test]
    fn an_audit_log_that_would_miss_events_is_refused() {
        let audit = |pairs: &[(&str, &str)]| BrokerConfig::parse(pairs).unwrap().0.audit_settings();
        assert_eq!(audit(&[]), Ok(None));
        let kinds = audit(&[(FILE, "a")]).unwrap().unwrap().kinds;
        assert_eq!(kinds, AuditKind::ALL[..3]);
        for (pairs, part) in [
            (&[(EVENTS, "login")][..], "needs ringlog.audit.file"),
            (&[(FILE, "a"), (EVENTS, "read")], "authorizer.class.name"),
            (&[(FILE, "a"), (EVENTS, "logins")], "choose from login, "),
            (&[(TOPIC, "a/b")], "Topic name is invalid"),
            (&[(TOPIC, "__consumer_offsets")], "internal topic"),
        ] {
            let error = audit(pairs).unwrap_err().to_string();
            assert!(error.contains(part), "{error}");
        }
    }
}
