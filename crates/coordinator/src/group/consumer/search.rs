//! The search for topics that match patterns, in steps.

use std::sync::Arc;

use crate::access::{Access, Operation, ResourceType};
use crate::base::TimestampMs;
use crate::group::memory::{CountedBytes, Memory};
use crate::group::subscriptions::{Topics, name_bytes};
use crate::limits::PATTERN_STEPS_PER_TURN;
use crate::metadata::ClusterImage;
use crate::pattern::Pattern;

/// A search for the topics of all patterns of a group.
#[derive(Debug)]
pub(crate) struct Search {
    /// The patterns that are left. The last one is next.
    left: Vec<Arc<str>>,
    /// The pattern that is compared now.
    current: Option<Current>,
    /// The patterns that were compared with all topics, each with those that match.
    pub(super) done: Vec<(Arc<str>, Topics)>,
    /// The patterns whose topics did not fit into the group's memory.
    pub(super) too_wide: Vec<Arc<str>>,
    /// The memory of all topics that were found.
    held: CountedBytes,
    /// The rights of the member that began the search.
    access: Option<Access>,
    /// The version of the cluster's metadata at the beginning.
    pub(super) version: i64,
    pub(super) began: TimestampMs,
}

#[derive(Debug)]
struct Current {
    text: Arc<str>,
    pattern: Option<Pattern>,
    /// The last topic that was compared.
    after: Arc<str>,
    found: Vec<Arc<str>>,
}

impl Search {
    /// A search for the topics of these patterns.
    pub(super) fn new(
        patterns: Vec<Arc<str>>,
        version: i64,
        began: TimestampMs,
        access: Option<Access>,
        memory: &Memory,
    ) -> Search {
        Search {
            left: patterns,
            current: None,
            done: Vec::new(),
            too_wide: Vec::new(),
            held: memory.hold(0),
            access,
            version,
            began,
        }
    }

    /// Compares some topics with a pattern. Returns true at the end.
    pub(super) fn step(&mut self, image: &ClusterImage, memory: &Memory) -> bool {
        let mut current = match self.current.take() {
            Some(current) => current,
            None => match self.left.pop() {
                None => return true,
                Some(text) => Current {
                    pattern: Pattern::parse(&text).ok(),
                    text,
                    after: Arc::from(""),
                    found: Vec::new(),
                },
            },
        };
        let Some(pattern) = &current.pattern else {
            self.done.push((current.text, Topics::default()));
            return false;
        };
        let topics = image.topics_from(&current.after);
        let topics = topics.filter(|topic| topic.name > current.after);
        let (mut last, mut spent) = (None, 0);
        for topic in topics {
            if pattern.matches(&topic.name) && self.may_see(&topic.name) {
                let bytes = name_bytes(&topic.name);
                if !memory.has_spare(bytes) {
                    let found: usize = current.found.iter().map(|it| name_bytes(it)).sum();
                    self.held.set(self.held.bytes() - found);
                    self.too_wide.push(current.text);
                    return false;
                }
                self.held.set(self.held.bytes() + bytes);
                current.found.push(Arc::clone(&topic.name));
            }
            last = Some(&topic.name);
            spent += pattern.steps_for(&topic.name);
            if spent >= PATTERN_STEPS_PER_TURN {
                break;
            }
        }
        match last {
            Some(last) => {
                current.after = Arc::clone(last);
                self.current = Some(current);
            }
            None => self
                .done
                .push((current.text, Topics::from_iter(current.found))),
        }
        false
    }

    fn may_see(&self, topic: &str) -> bool {
        let access = self.access.as_ref();
        access.is_none_or(|it| it.shows(Operation::Describe, ResourceType::Topic, topic))
    }
}
