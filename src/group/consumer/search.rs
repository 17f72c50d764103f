//! The search for topics that match patterns, in steps.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::base::TimestampMs;
use crate::base::limits::{PATTERN_STEPS_MAX, PATTERN_STEPS_PER_TURN};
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
    pub(super) done: Vec<(Arc<str>, BTreeSet<Arc<str>>)>,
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
    found: BTreeSet<Arc<str>>,
}

impl Search {
    /// A search for the topics of these patterns.
    pub(super) fn new(patterns: Vec<Arc<str>>, version: i64, began: TimestampMs) -> Search {
        Search {
            left: patterns,
            current: None,
            done: Vec::new(),
            version,
            began,
        }
    }

    /// Compares some topics with a pattern. Returns true at the end.
    pub(super) fn step(&mut self, image: &ClusterImage) -> bool {
        let mut current = match self.current.take() {
            Some(current) => current,
            None => match self.left.pop() {
                None => return true,
                Some(text) => Current {
                    pattern: Pattern::parse(&text).ok(),
                    text,
                    after: Arc::from(""),
                    found: BTreeSet::new(),
                },
            },
        };
        let Some(pattern) = &current.pattern else {
            self.done.push((current.text, current.found));
            return false;
        };
        let topics = image.topics_from(&current.after);
        let topics = topics.filter(|topic| topic.name > current.after);
        let (mut last, mut spent) = (None, 0);
        for topic in topics {
            let mut steps = PATTERN_STEPS_MAX;
            if pattern.matches(&topic.name, &mut steps) {
                current.found.insert(Arc::clone(&topic.name));
            }
            last = Some(&topic.name);
            spent += PATTERN_STEPS_MAX - steps;
            if spent >= PATTERN_STEPS_PER_TURN {
                break;
            }
        }
        match last {
            Some(last) => {
                current.after = Arc::clone(last);
                self.current = Some(current);
            }
            None => self.done.push((current.text, current.found)),
        }
        false
    }
}
