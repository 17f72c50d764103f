//! The subscriptions of a consumer group or a share group. Members mostly subscribe to the same topics, and a sink may name
//! thousands. So the group keeps each name once, and each list of names once.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::Arc;

use super::memory::{CountedBytes, Memory, discount};

/// The memory of a name in the index, without its text.
const NAME_BYTES: usize = 64;

/// Sorted names of topics, without duplicates. Clones share them, and are compared without reading them.
#[derive(Clone, Default, Debug)]
pub(crate) struct Topics(Arc<[Arc<str>]>);

impl Topics {
    pub(crate) fn iter(&self) -> std::slice::Iter<'_, Arc<str>> {
        self.0.iter()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn contains(&self, topic: &str) -> bool {
        self.0.binary_search_by(|name| (**name).cmp(topic)).is_ok()
    }

    /// The memory of the list, without the names. It counts for each member, because a description of the group has a list
    /// for each.
    pub(crate) fn bytes(&self) -> usize {
        size_of_val(&*self.0)
    }
}

impl<T: Into<Arc<str>>> FromIterator<T> for Topics {
    fn from_iter<I: IntoIterator<Item = T>>(names: I) -> Topics {
        let mut names: Vec<Arc<str>> = names.into_iter().map(Into::into).collect();
        names.sort_unstable();
        names.dedup();
        Topics(names.into())
    }
}

impl Ord for Topics {
    fn cmp(&self, other: &Topics) -> Ordering {
        match Arc::ptr_eq(&self.0, &other.0) {
            true => Ordering::Equal,
            false => self.0.cmp(&other.0),
        }
    }
}

impl PartialOrd for Topics {
    fn partial_cmp(&self, other: &Topics) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Topics {
    fn eq(&self, other: &Topics) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Topics {}

/// The memory of a subscribed topic.
pub(super) fn name_bytes(topic: &str) -> usize {
    NAME_BYTES + topic.len()
}

#[derive(Debug)]
pub(crate) struct Subscriptions {
    /// Each list, with the number of members and patterns that have it.
    lists: BTreeMap<Topics, usize>,
    /// Each name, with the number of lists that have it.
    names: BTreeMap<Arc<str>, usize>,
    held: CountedBytes,
}

impl Subscriptions {
    pub(super) fn new(memory: &Memory) -> Subscriptions {
        Subscriptions {
            lists: BTreeMap::new(),
            names: BTreeMap::new(),
            held: memory.hold(0),
        }
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &Arc<str>> {
        self.names.keys()
    }

    pub(super) fn contains(&self, topic: &str) -> bool {
        self.names.contains_key(topic)
    }

    /// The memory that these topics would add.
    pub(super) fn bytes_for(&self, topics: &Topics) -> usize {
        if self.lists.contains_key(topics) {
            return 0;
        }
        let new = topics.iter().filter(|name| !self.contains(name));
        new.map(|name| name_bytes(name)).sum()
    }

    pub(super) fn index(&mut self, topics: &mut Topics, is_added: bool) {
        if is_added {
            self.add(topics);
        } else {
            self.remove(topics);
        }
    }

    /// Counts a subscription, and makes it share its memory with the others.
    pub(super) fn add(&mut self, topics: &mut Topics) {
        if topics.is_empty() {
            return;
        }
        *topics = match self.lists.get_key_value(topics) {
            Some((shared, _)) => shared.clone(),
            None => self.add_names(topics),
        };
        *self.lists.entry(topics.clone()).or_default() += 1;
    }

    fn add_names(&mut self, topics: &Topics) -> Topics {
        self.held.set(self.held.bytes() + self.bytes_for(topics));
        let shared = topics.iter().map(|name| {
            let entry = self.names.entry(Arc::clone(name));
            let shared = Arc::clone(entry.key());
            *entry.or_default() += 1;
            shared
        });
        Topics(shared.collect())
    }

    pub(super) fn remove(&mut self, topics: &Topics) {
        if !discount(&mut self.lists, topics) {
            return;
        }
        let unused = topics
            .iter()
            .filter(|name| discount(&mut self.names, *name));
        let freed: usize = unused.map(|name| name_bytes(name)).sum();
        self.held.set(self.held.bytes() - freed);
    }

    /// Panics unless exactly these subscriptions are counted.
    pub(super) fn invariants<'a>(&self, all: impl Iterator<Item = &'a Topics>) {
        let mut lists: BTreeMap<Topics, usize> = BTreeMap::new();
        let mut names: BTreeMap<Arc<str>, usize> = BTreeMap::new();
        for topics in all.filter(|topics| !topics.is_empty()) {
            *lists.entry(topics.clone()).or_default() += 1;
        }
        for name in lists.keys().flat_map(Topics::iter) {
            *names.entry(Arc::clone(name)).or_default() += 1;
        }
        assert_eq!((&self.lists, &self.names), (&lists, &names));
        let bytes: usize = self.names().map(|name| name_bytes(name)).sum();
        assert_eq!(self.held.bytes(), bytes);
    }
}
