//! What the schema registry stores in the settings of all brokers. Every broker has those before it serves, even if it runs no
//! registry or cannot read the registry's topic. Kafka's controllers accept unknown settings of brokers, but not of topics.

use std::collections::BTreeMap;

use super::image::ClusterImage;
use crate::base::TopicId;
use crate::log::files::parse_uuid;

/// Followed by a subject that has a validation rule, such as `orders-value`. The value is the ID of the registry's topic with that rule.
pub const VALIDATED: &str = "ringlog.registry.validated.";

/// Followed by a context, whose name begins with a dot. The value is its highest schema id, which the registry's topic has lost.
pub const LOST_ID: &str = "ringlog.registry.lost.id";

impl ClusterImage {
    /// True if the topic accepts only records that a registry has validated.
    #[inline]
    pub fn is_validated(&self, topic: &str) -> bool {
        !self.validated.is_empty() && self.validated.contains(topic)
    }

    pub fn validated_topics(&self) -> impl Iterator<Item = &str> {
        self.validated.iter().map(|it| &**it)
    }

    /// The subjects of a topic that have a rule, each with the registry's topic that has had it. Its absence elsewhere does not end it.
    pub fn validated_subjects(&self, topic: &str) -> impl Iterator<Item = (String, TopicId)> {
        let subjects = ["key", "value"].map(|part| format!("{topic}-{part}"));
        subjects.into_iter().filter_map(|subject| {
            let holder = self.rule_holder(&subject)?;
            Some((subject, holder))
        })
    }

    /// The registry's topic that has had the rule of this subject.
    pub fn rule_holder(&self, subject: &str) -> Option<TopicId> {
        let stored = self.broker_configs(None)?;
        let holder = stored.get(&format!("{VALIDATED}{subject}"))?;
        Some(parse_uuid(holder).unwrap_or_default())
    }

    /// By context. Stored records may refer to every schema id up to these.
    pub fn lost_schema_ids(&self) -> BTreeMap<String, i32> {
        let all = self.broker_configs(None).into_iter().flatten();
        all.filter_map(|(name, id)| {
            Some((name.strip_prefix(LOST_ID)?.to_owned(), id.parse().ok()?))
        })
        .collect()
    }
}
