//! The log lines about changes of the cluster: topics, leaders, brokers and their settings.

use std::collections::BTreeMap;

use crate::base::{LogLimit, NodeId};
use crate::io::clock;
use crate::limits::{CHANGE_LOG_LINES_MAX, STORY_WINDOW_MS};
use crate::metadata::{ClusterImage, ImageUpdate, PartitionInfo, Topic};

type Settings = BTreeMap<String, String>;

/// Writes the lines at a limited rate.
#[derive(Debug, Default)]
pub(crate) struct Story(LogLimit<CHANGE_LOG_LINES_MAX, STORY_WINDOW_MS>);

/// Logs a line if the limit allows it. Its fields are computed only then.
macro_rules! tell {
    ($story:expr, $text:literal, $($fields:tt)*) => {
        if let Some(suppressed) = $story.0.admit(clock::now().mono) {
            tracing::info!(target: "ringlog::control::story", $($fields)*, suppressed = (suppressed > 0).then_some(suppressed), $text);
        }
    };
}

impl Story {
    /// Logs the difference between an image and the next one.
    pub(crate) fn tell(&mut self, old: &ClusterImage, update: &ImageUpdate) {
        let (new, changes) = (&*update.image, &*update.changes);
        for topic in &changes.removed {
            tell!(self, "deleted a topic", topic = %topic.name, id = %topic.id);
        }
        for topic in &changes.created {
            tell!(
                self, "created a topic", topic = %topic.name, id = %topic.id, partitions = topic.partitions.len(),
                replicas = topic.partitions.first().map(|it| it.replicas.len()),
                settings = listed(&Settings::new(), &topic.overrides)
            );
        }
        let mut roles = Roles::default();
        for topic in &changes.changed {
            if let Some(before) = old.topic_by_id(topic.id) {
                self.tell_of_topic(before, topic);
                for (before, info) in before.partitions.iter().zip(&topic.partitions) {
                    roles.count(new.settings().node_id, before, info);
                }
            }
        }
        self.tell_of_roles(&roles);
        self.tell_of_brokers(old, new);
    }

    fn tell_of_topic(&mut self, old: &Topic, new: &Topic) {
        let (from, to) = (old.partitions.len(), new.partitions.len());
        if from != to {
            tell!(self, "added partitions to a topic", topic = %new.name, from, to);
        }
        if old.overrides != new.overrides {
            tell!(self, "changed the settings of a topic", topic = %new.name, settings = listed(&old.overrides, &new.overrides));
        }
    }

    fn tell_of_roles(&mut self, roles: &Roles) {
        if roles.gained + roles.lost > 0 {
            tell!(
                self,
                "this broker leads other partitions now",
                gained = roles.gained,
                lost = roles.lost
            );
        }
        if roles.shrunk + roles.grown > 0 {
            tell!(
                self,
                "the ISR of partitions that this broker leads has changed",
                shrunk = roles.shrunk,
                grown = roles.grown
            );
        }
    }

    fn tell_of_brokers(&mut self, old: &ClusterImage, new: &ClusterImage) {
        for broker in new.brokers().filter(|it| old.broker(it.id).is_none()) {
            tell!(
                self,
                "a broker joined the cluster",
                node_id = broker.id.get()
            );
        }
        for broker in old.brokers().filter(|it| new.broker(it.id).is_none()) {
            tell!(self, "a broker left the cluster", node_id = broker.id.get());
        }
        let none = Settings::new();
        for (of, node) in [
            ("all brokers", None),
            ("this broker", Some(new.settings().node_id)),
        ] {
            let [old, new] = [old, new].map(|image| image.broker_configs(node).unwrap_or(&none));
            // The values may be passwords.
            let names: Vec<&str> = differences(old, new).map(|(name, _)| name).collect();
            if !names.is_empty() {
                tell!(
                    self,
                    "changed settings of brokers",
                    of,
                    names = names.join(" ")
                );
            }
        }
    }
}

/// The numbers of partitions that have changed for this broker.
#[derive(Default)]
struct Roles {
    gained: usize,
    lost: usize,
    shrunk: usize,
    grown: usize,
}

impl Roles {
    fn count(&mut self, me: NodeId, old: &PartitionInfo, new: &PartitionInfo) {
        match (old.leader == me, new.leader == me) {
            (false, true) => self.gained += 1,
            (true, false) => self.lost += 1,
            (true, true) => {
                self.shrunk += usize::from(new.isr.len() < old.isr.len());
                self.grown += usize::from(new.isr.len() > old.isr.len());
            }
            (false, false) => {}
        }
    }
}

/// The settings that differ, with their new values.
pub fn differences<'a>(
    old: &'a Settings,
    new: &'a Settings,
) -> impl Iterator<Item = (&'a str, &'a str)> {
    let set = new
        .iter()
        .filter(|(name, value)| old.get(*name) != Some(*value));
    let removed = old.keys().filter(|name| !new.contains_key(*name));
    let set = set.map(|(name, value)| (name.as_str(), value.as_str()));
    set.chain(removed.map(|name| (name.as_str(), "(default)")))
}

/// Those of a topic as one text, if any differ. A list of throttled replicas can be long.
fn listed(old: &Settings, new: &Settings) -> Option<String> {
    let all = differences(old, new).map(|(name, value)| format!("{name}={value:.100}"));
    Some(all.collect::<Vec<_>>().join(" ")).filter(|text| !text.is_empty())
}
