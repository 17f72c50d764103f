//! The settings of a cluster link. They are the cluster-wide broker settings `ringlog.link.NAME.*`.

mod topic;

use std::collections::{BTreeMap, BTreeSet};

pub use topic::{TopicLink, TopicState, names};

use crate::def::{Check, ConfigDef, ConfigType};
use crate::limits::LINK_NAME_BYTES_MAX;
use crate::listener::Listener;
use crate::table::link::{LINK, link_def, with_link_fields};
use crate::table::topic_config_def;
use crate::values::Values;

/// The start of the names of all link settings, of the cluster and of topics.
pub const PREFIX: &str = "ringlog.link.";

/// A link's own requests have this client id, followed by its name. Brokers refuse them once a topic is promoted.
const CLIENT_ID_PREFIX: &str = "ringlog-link.";

/// The keys that other code refers to. The [table](crate::table::link_settings) defines the settings.
pub mod keys {
    pub const SOURCE: &str = "source";
    pub const CLUSTER_ID: &str = "cluster.id";
    pub const CLIENT_CONFIG: &str = "client.config";
    pub const STATE: &str = "state";
    pub const TOPICS: &str = "topics";
    pub const EXCLUDED_TOPICS: &str = "topics.exclude";
    pub const GROUPS: &str = "groups";
    pub const ACLS: &str = "acls";
    pub const SCHEMAS: &str = "schemas";
    pub const KEEP_RECORDS: &str = "keep.records";
    pub const BYTES_PER_SECOND: &str = "bytes.per.second";
    pub const CONNECTIONS: &str = "connections";
    pub const PARTITIONS_MAX: &str = "partitions.max";
    pub const REPLICATION_FACTOR: &str = "replication.factor";
    /// Followed by the name of a topic setting.
    pub const TOPIC_SETTING: &str = "topic.";
}

/// What a link does as a whole.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LinkState {
    Copying,
    Paused,
    /// It links no further topics, and copies neither settings, offsets nor ACLs.
    Promoted,
}

impl LinkState {
    pub fn name(self) -> &'static str {
        match self {
            LinkState::Copying => "copying",
            LinkState::Paused => "paused",
            LinkState::Promoted => "promoted",
        }
    }
}

/// The conversion for the setting `state`, whose row allows no other values.
fn link_state(name: String) -> LinkState {
    [LinkState::Paused, LinkState::Promoted]
        .into_iter()
        .find(|state| state.name() == name)
        .unwrap_or(LinkState::Copying)
}

with_link_fields!({
    /// The settings of one link, parsed and checked. Its patterns are still text.
    #[derive(Clone, PartialEq, Eq, Debug)]
    pub struct LinkSettings {
        pub name: String = name.to_owned(),
        /// The bootstrap servers of the source.
        pub source: Vec<Listener> = source,
        /// Settings that new copies get. They are not copied from the source.
        pub topic_settings: BTreeMap<String, String> = topic_settings,
    }

    fn new(
        values: &Values,
        name: &str,
        source: Vec<Listener>,
        topic_settings: BTreeMap<String, String>,
    );
});

/// A link's settings are invalid.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum LinkSettingsError {
    #[error(
        "{0:?} is not a valid link name: use up to {LINK_NAME_BYTES_MAX} letters, digits, '-' and '_'"
    )]
    Name(String),
    #[error("{0} is not a setting of a link")]
    Unknown(String),
    #[error("{0} is required")]
    Missing(String),
    #[error("{setting} is {value:?}, but must be {expected}")]
    Invalid {
        setting: String,
        value: String,
        expected: String,
    },
}

/// The full name of a link's setting.
pub fn setting_name(link: &str, key: &str) -> String {
    format!("{PREFIX}{link}.{key}")
}

/// The names of the links that have any of these cluster settings.
pub fn link_names(settings: &BTreeMap<String, String>) -> BTreeSet<&str> {
    let rests = settings.keys().filter_map(|it| it.strip_prefix(PREFIX));
    rests
        .map(|it| it.split_once('.').map_or(it, |it| it.0))
        .collect()
}

/// One link's part of the cluster settings, by [key](keys).
pub fn settings_of(link: &str, settings: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let prefix = setting_name(link, "");
    let own = settings
        .range(prefix.clone()..)
        .map_while(|(name, value)| Some((name.strip_prefix(&prefix)?.to_owned(), value.clone())));
    own.collect()
}

/// The client id of a link's requests.
pub fn client_id(link: &str) -> String {
    format!("{CLIENT_ID_PREFIX}{link}")
}

/// The link that has sent a request with this client id.
pub fn link_of_client(client_id: &str) -> Option<&str> {
    client_id.strip_prefix(CLIENT_ID_PREFIX)
}

impl LinkSettings {
    /// Parses a link's settings, which are given by [key](keys).
    pub fn parse(
        name: &str,
        settings: &BTreeMap<String, String>,
    ) -> Result<LinkSettings, LinkSettingsError> {
        let is_legal = |c: char| c.is_ascii_alphanumeric() || "-_".contains(c);
        if !(1..=LINK_NAME_BYTES_MAX).contains(&name.len()) || !name.chars().all(is_legal) {
            return Err(LinkSettingsError::Name(name.to_owned()));
        }
        let invalid = |key: &str, text: &str, expected: &str| LinkSettingsError::Invalid {
            setting: setting_name(name, key),
            value: text.to_owned(),
            expected: expected.to_owned(),
        };
        let mut values = Values::new(LINK.iter().map(|it| (it.def.name, it.def.default_value())));
        let mut topic_settings = BTreeMap::new();
        for (key, text) in settings {
            let text = text.trim();
            let topic_def = topic_def(key);
            let Some(def) = topic_def.or_else(|| link_def(key)) else {
                return Err(LinkSettingsError::Unknown(setting_name(name, key)));
            };
            let value = (def.parse(text)).map_err(|_| invalid(key, text, &valid_values(def)))?;
            if topic_def.is_some() {
                topic_settings.insert(def.name.to_owned(), text.to_owned());
            } else {
                values.set(def.name, Some(value));
            }
        }

        let Some(servers) = values.text(keys::SOURCE) else {
            return Err(LinkSettingsError::Missing(setting_name(name, keys::SOURCE)));
        };
        let Some(source) = addresses(&servers) else {
            return Err(invalid(keys::SOURCE, &servers, "a list of HOST:PORT"));
        };
        if let Some(file) = values.text(keys::CLIENT_CONFIG)
            && !is_file_name(&file)
        {
            let expected = "the name of a file in ringlog.links.directory";
            return Err(invalid(keys::CLIENT_CONFIG, &file, expected));
        }
        Ok(LinkSettings::new(&values, name, source, topic_settings))
    }

    /// The bootstrap servers, separated by commas.
    pub fn servers(&self) -> String {
        Vec::from_iter(self.source.iter().map(Listener::address)).join(",")
    }

    /// The first address of the source that this list of servers lacks. An invalid list has no addresses.
    pub fn source_outside(&self, servers: &str) -> Option<String> {
        let listed = addresses(servers).unwrap_or_default();
        let is_listed = |address: &str| {
            let mut all = listed.iter();
            all.any(|it| it.address().eq_ignore_ascii_case(address))
        };
        let mut own = self.source.iter().map(Listener::address);
        own.find(|it| !is_listed(it.as_str()))
    }

    /// True if the credentials that were loaded for these settings also apply to the others. A client file may be limited to some addresses.
    pub fn has_credentials_of(&self, other: &LinkSettings) -> bool {
        self.client_config == other.client_config && self.source == other.source
    }
}

/// The topic setting that a key such as `topic.segment.ms` gives to new copies. The settings that tie a copy to its link are excluded.
fn topic_def(key: &str) -> Option<&'static ConfigDef> {
    let name = key.strip_prefix(keys::TOPIC_SETTING)?;
    topic_config_def(name).filter(|_| !name.starts_with(PREFIX))
}

/// Completes the sentence "must be".
fn valid_values(def: &ConfigDef) -> String {
    match (def.kind, def.check) {
        (ConfigType::Boolean, _) => "true or false".to_owned(),
        (_, Check::Between(min, max)) => format!("a number from {min} to {max}"),
        (_, Check::OneOf([first @ .., last])) => format!("{} or {last}", first.join(", ")),
        _ => format!("a valid value of {}", def.name),
    }
}

/// Like Kafka's clients, this ignores a protocol in front of an address.
fn addresses(text: &str) -> Option<Vec<Listener>> {
    let address = |text: &str| {
        let text = text.split_once("://").map_or(text, |it| it.1);
        let listener = Listener::parse(&format!("SOURCE://{text}")).ok();
        listener.filter(|it| !it.host.is_empty() && !it.host.contains(' ') && it.port > 0)
    };
    let all = text.split(',').map(str::trim).filter(|it| !it.is_empty());
    all.map(address)
        .collect::<Option<Vec<_>>>()
        .filter(|it| !it.is_empty())
}

/// Whoever may create a link must not be able to make the brokers read other files.
fn is_file_name(text: &str) -> bool {
    let is_legal = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    !text.is_empty() && !text.starts_with('.') && text.chars().all(is_legal)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        pairs.iter().map(|it| (it.0.into(), it.1.into())).collect()
    }

    #[test]
    fn a_link_has_only_its_own_settings() {
        let all = map(&[
            ("ringlog.link.a.source", " SSL://x:1, [::1]:2,"),
            ("ringlog.link.a.topic.segment.ms", "5"),
            ("ringlog.link.a-b.source", "y:1"),
            ("ringlog.links.directory", "/etc"),
        ]);
        assert_eq!(link_names(&all), BTreeSet::from(["a", "a-b"]));
        let link = LinkSettings::parse("a", &settings_of("a", &all)).unwrap();
        assert_eq!(link.servers(), "x:1,[::1]:2");
        for (servers, outside) in [
            ("[::1]:2, X:1, y:1", None),
            ("x:1,[::1]:3", Some("[::1]:2")),
            ("x", Some("x:1")),
        ] {
            assert_eq!(link.source_outside(servers).as_deref(), outside);
        }
        assert_eq!(link.topic_settings, map(&[("segment.ms", "5")]));
    }

    #[test]
    fn each_state_is_read_from_its_name() {
        for state in [LinkState::Copying, LinkState::Paused, LinkState::Promoted] {
            let settings = map(&[("source", "x:1"), ("state", state.name())]);
            assert_eq!(LinkSettings::parse("a", &settings).unwrap().state, state);
        }
    }

    #[test]
    fn invalid_settings_are_named() {
        for (key, value, part) in [
            ("source", "x", "must be a list of HOST:PORT"),
            ("source", ",", "must be a list of HOST:PORT"),
            (
                "client.config",
                "../server.properties",
                "the name of a file",
            ),
            ("connections", "0", "a number from 1 to"),
            ("acls", "yes", "true or false"),
            ("state", "stopped", "must be copying, paused or promoted"),
            ("topic.segment.ms", "soon", "a valid value of segment.ms"),
            ("topic.ringlog.link.state", "promoted", "not a setting"),
            ("topcis", "a", "ringlog.link.a.topcis is not a setting"),
        ] {
            let error = LinkSettings::parse("a", &map(&[("source", "x:1"), (key, value)]));
            let error = error.unwrap_err().to_string();
            assert!(error.contains(part), "{error}");
        }
        let error = LinkSettings::parse("a.b", &map(&[("source", "x:1")]));
        assert_eq!(error, Err(LinkSettingsError::Name("a.b".to_owned())));
    }
}
