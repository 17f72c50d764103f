//! The topics of an image, by id and by name.
//!
//! Both maps consist of parts that images share. A change copies the parts of the topics that it touches, so it costs the
//! same with 100 topics and with 100,000.

use std::collections::{BTreeMap, HashMap, btree_map};
use std::fmt;
use std::hash::{BuildHasherDefault, Hasher};
use std::ops::Bound;
use std::slice;
use std::sync::Arc;

use super::topic::Topic;
use crate::base::TopicId;

/// The number of parts by id. Ids are random, so their first byte distributes the topics evenly.
const ID_PARTS: usize = 256;

/// The maximum number of topics in a part by name.
const NAME_PART_MAX: usize = 128;

/// All topics of an image.
#[derive(Clone)]
pub(super) struct Topics {
    by_id: Vec<Arc<IdPart>>,
    /// The parts in the order of names. The first one always exists.
    by_name: Vec<NamePart>,
    len: usize,
}

/// The topics whose ids begin with the same byte.
type IdPart = HashMap<TopicId, Arc<Topic>, BuildHasherDefault<IdHasher>>;

/// Takes the last bytes of an id as its hash, because they are random already.
#[derive(Clone, Default)]
struct IdHasher(u64);

impl Hasher for IdHasher {
    fn write(&mut self, bytes: &[u8]) {
        if let Some(last) = bytes.last_chunk() {
            self.0 = u64::from_be_bytes(*last);
        }
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

/// The topics from one name on, up to the next part.
#[derive(Clone)]
struct NamePart {
    from: Arc<str>,
    topics: Arc<BTreeMap<Arc<str>, Arc<Topic>>>,
}

impl Default for Topics {
    fn default() -> Topics {
        let first = NamePart {
            from: "".into(),
            topics: Arc::default(),
        };
        Topics {
            by_id: vec![Arc::default(); ID_PARTS],
            by_name: vec![first],
            len: 0,
        }
    }
}

impl Topics {
    pub(super) fn by_id(&self, id: TopicId) -> Option<&Arc<Topic>> {
        self.by_id[id_part(id)].get(&id)
    }

    pub(super) fn by_name(&self, name: &str) -> Option<&Arc<Topic>> {
        self.by_name[self.name_part(name)].topics.get(name)
    }

    /// All topics, by name.
    pub(super) fn iter(&self) -> Iter<'_> {
        Iter {
            parts: self.by_name.iter(),
            part: btree_map::Values::default(),
            left: self.len,
        }
    }

    /// The topics in the order of names, beginning with this name.
    pub(super) fn from<'a>(&'a self, name: &str) -> impl Iterator<Item = &'a Arc<Topic>> + use<'a> {
        let part = self.name_part(name);
        let bounds = (Bound::Included(name), Bound::Unbounded);
        let first = self.by_name[part].topics.range::<str, _>(bounds);
        let others = self.by_name[part + 1..].iter();
        let others = others.flat_map(|part| part.topics.iter());
        first.chain(others).map(|(_, topic)| topic)
    }

    /// Adds a topic whose id and name are free.
    pub(super) fn insert(&mut self, topic: Arc<Topic>) {
        let by_id = Arc::make_mut(&mut self.by_id[id_part(topic.id)]);
        let replaced = by_id.insert(topic.id, topic.clone());
        debug_assert!(
            replaced.is_none(),
            "{} has the id of another topic",
            topic.name
        );
        let index = self.name_part(&topic.name);
        let part = Arc::make_mut(&mut self.by_name[index].topics);
        part.insert(topic.name.clone(), topic);
        self.len += 1;
        if part.len() > NAME_PART_MAX {
            let middle = part.keys().nth(NAME_PART_MAX / 2);
            let from = middle.expect("a full part has a middle").clone();
            let topics = Arc::new(part.split_off(&from));
            self.by_name.insert(index + 1, NamePart { from, topics });
        }
    }

    pub(super) fn remove(&mut self, id: TopicId) -> Option<Arc<Topic>> {
        // Do not copy a part that does not have the topic.
        self.by_id(id)?;
        let topic = Arc::make_mut(&mut self.by_id[id_part(id)]).remove(&id)?;
        let index = self.name_part(&topic.name);
        let part = Arc::make_mut(&mut self.by_name[index].topics);
        part.remove(&topic.name);
        self.len -= 1;
        if part.is_empty() && index > 0 {
            self.by_name.remove(index);
        }
        Some(topic)
    }

    /// The topics that differ from those in `other`, by name. Skips parts that both share.
    pub(super) fn different_from(&self, other: &Topics) -> Vec<Arc<Topic>> {
        let parts = self.by_id.iter().zip(&other.by_id);
        let changed = parts.filter(|(ours, theirs)| !Arc::ptr_eq(ours, theirs));
        let is_different = |topic: &&Arc<Topic>| {
            let same = other.by_id(topic.id);
            !same.is_some_and(|same| Arc::ptr_eq(same, topic))
        };
        let topics = changed.flat_map(|(ours, _)| ours.values());
        let mut different: Vec<Arc<Topic>> = topics.filter(is_different).cloned().collect();
        different.sort_unstable_by(|a, b| a.name.cmp(&b.name));
        different
    }

    /// The part to which this name belongs.
    fn name_part(&self, name: &str) -> usize {
        self.by_name.partition_point(|part| &*part.from <= name) - 1
    }
}

fn id_part(id: TopicId) -> usize {
    usize::from(id.0[0])
}

/// All topics, by name.
pub(super) struct Iter<'a> {
    parts: slice::Iter<'a, NamePart>,
    part: btree_map::Values<'a, Arc<str>, Arc<Topic>>,
    left: usize,
}

impl<'a> Iterator for Iter<'a> {
    type Item = &'a Arc<Topic>;

    #[inline]
    fn next(&mut self) -> Option<&'a Arc<Topic>> {
        loop {
            if let Some(topic) = self.part.next() {
                self.left -= 1;
                return Some(topic);
            }
            self.part = self.parts.next()?.topics.values();
        }
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.left, Some(self.left))
    }
}

impl ExactSizeIterator for Iter<'_> {}

impl fmt::Debug for Topics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::metadata::config::{BrokerConfig, TopicConfig};

    fn topic(number: u32) -> Arc<Topic> {
        let mut id = [0; 16];
        // Use only two parts by id, so that parts have several topics.
        (id[0], id[14], id[15]) = ((number % 2) as u8, (number >> 8) as u8, number as u8);
        let config = TopicConfig::of_existing(&BTreeMap::new(), &BrokerConfig::default());
        Arc::new(Topic {
            id: TopicId(id),
            name: format!("t{number}").into(),
            partitions: Vec::new(),
            overrides: BTreeMap::new(),
            config: config.expect("the defaults are valid"),
            internal: false,
        })
    }

    /// Compares all functions that find topics with a simple set of names.
    fn check(topics: &Topics, expected: &BTreeSet<Arc<str>>) {
        let names = |found: &mut dyn Iterator<Item = &Arc<Topic>>| -> Vec<Arc<str>> {
            found.map(|topic| topic.name.clone()).collect()
        };
        let all: Vec<Arc<str>> = expected.iter().cloned().collect();
        assert_eq!(names(&mut topics.iter()), all);
        assert_eq!(topics.iter().len(), all.len());
        for number in (0..400).step_by(7) {
            let wanted = topic(number);
            let is_there = expected.contains(&wanted.name);
            assert_eq!(topics.by_id(wanted.id).is_some(), is_there);
            assert_eq!(topics.by_name(&wanted.name).is_some(), is_there);
            let from: Vec<Arc<str>> = expected.range(wanted.name.clone()..).cloned().collect();
            assert_eq!(names(&mut topics.from(&wanted.name)), from);
        }
    }

    #[test]
    fn topics_are_found_by_id_and_name_while_parts_split_and_go() {
        let (mut topics, mut expected) = (Topics::default(), BTreeSet::new());
        for number in (0..400).map(|n| n * 37 % 400) {
            topics.insert(topic(number));
            expected.insert(topic(number).name.clone());
        }
        assert!(topics.by_name.len() > 2);
        check(&topics, &expected);
        for number in 0..400 {
            let removed = topics
                .remove(topic(number).id)
                .map(|topic| topic.name.clone());
            assert_eq!(removed.as_ref(), Some(&topic(number).name));
            expected.remove(&topic(number).name);
            if number % 50 == 0 {
                check(&topics, &expected);
            }
        }
        assert!(topics.remove(topic(1).id).is_none());
        assert_eq!((topics.by_name.len(), topics.len), (1, 0));
    }

    #[test]
    fn a_change_copies_only_the_parts_that_it_touches() {
        let mut before = Topics::default();
        (0..400).for_each(|number| before.insert(topic(number)));
        let mut after = before.clone();
        after.remove(topic(7).id);
        after.insert(topic(1001));
        assert!(Arc::ptr_eq(&before.by_id[0], &after.by_id[0]));
        assert!(!Arc::ptr_eq(&before.by_id[1], &after.by_id[1]));
        let names = |topics: Vec<Arc<Topic>>| -> Vec<String> {
            topics.iter().map(|topic| topic.name.to_string()).collect()
        };
        assert_eq!(names(before.different_from(&after)), ["t7"]);
        assert_eq!(names(after.different_from(&before)), ["t1001"]);
    }
}
