//! Subject name strategies: how a serializer chooses the subject of a record's schema.

use crate::names;
use crate::state::State;

/// The field of a subject's config. Confluent Server and Redpanda have it as a topic setting, which Kafka's controllers reject.
pub(crate) const STRATEGY: &str = "subject.name.strategy";

/// Confluent's settings name a strategy by its Java class.
const PACKAGE: &str = "io.confluent.kafka.serializers.subject.";

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum Strategy {
    /// `TOPIC-key` or `TOPIC-value`.
    #[default]
    Topic,
    /// The record's full name.
    Record,
    /// `TOPIC-` and the record's full name.
    TopicRecord,
}

impl Strategy {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Strategy::Topic => "TopicNameStrategy",
            Strategy::Record => "RecordNameStrategy",
            Strategy::TopicRecord => "TopicRecordNameStrategy",
        }
    }

    pub(crate) fn parse(text: &str) -> Option<Strategy> {
        let name = text.strip_prefix(PACKAGE).unwrap_or(text);
        [Strategy::Topic, Strategy::Record, Strategy::TopicRecord]
            .into_iter()
            .find(|it| it.name().eq_ignore_ascii_case(name))
    }

    /// The strategy in the config of `TOPIC-key` or `TOPIC-value`.
    pub(crate) fn of(state: &State, subject: &str) -> Strategy {
        let config = state.config_with_rule(subject);
        let name = config.and_then(|it| it.get(STRATEGY)?.as_str());
        name.and_then(Strategy::parse).unwrap_or_default()
    }

    /// Whether a config field is [`STRATEGY`] under one of the names that serializers, Confluent Server and Redpanda give it.
    /// `Some(false)` if the name is for keys and the subject for values, or the reverse.
    pub(crate) fn field_fits(field: &str, subject: &str) -> Option<bool> {
        let prefix = field.strip_suffix(STRATEGY)?;
        let vendor = |name| prefix.strip_prefix(name);
        let part = vendor("confluent.")
            .or(vendor("redpanda."))
            .unwrap_or(prefix);
        let is_of_keys = names::topic_of(subject).map(|it| it.1);
        match part {
            "" => Some(true),
            "key." => Some(is_of_keys != Some(false)),
            "value." => Some(is_of_keys != Some(true)),
            _ => None,
        }
    }
}
