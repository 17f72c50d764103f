//! The records of modern groups in `__consumer_offsets`: their keys, their order, and their deletion.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;

use super::{Current, EPOCH_LEFT, Key, Kind, ModernGroup};
use crate::base::TimestampMs;
use crate::coordinator::CoordinatorRecord;
use crate::group::records::{KEY_GROUP_METADATA, ReplayError, write_as};
use crate::metadata::ClusterImage;
use crate::protocol::messages::consumer_group_records::{
    ConsumerGroupKey, ConsumerGroupMemberKey, ConsumerGroupRegularExpressionKey,
};
use crate::protocol::{DecodeError, EncodeError, Message, Reader};

/// The only version of all keys and values.
const VERSION: i16 = 0;
/// The assignment epoch after the record of it was deleted.
const NO_ASSIGNMENT_EPOCH: i32 = -1;

/// The values of the records of one type of group.
pub(crate) trait Records {
    const TYPES: RecordTypes;

    /// Replays a record. The group itself goes with the deletion of [`Key::Group`], which is not handled here.
    fn replay(&mut self, key: Key, value: Option<&[u8]>) -> Result<(), ReplayError>;

    /// The present value of the record with this key.
    fn value(&self, key: &Key, image: &ClusterImage) -> Option<Result<Bytes, EncodeError>>;

    /// Adds the keys of records that only this type has.
    fn add_keys(&self, _keys: &mut BTreeSet<Key>) {}
}

/// The number that each [`Key`] begins with in the log.
pub(crate) struct RecordTypes {
    pub(crate) group: i16,
    pub(crate) topics: i16,
    pub(crate) pattern: Option<i16>,
    pub(crate) details: i16,
    pub(crate) targets: i16,
    pub(crate) target: i16,
    pub(crate) current: i16,
}

impl RecordTypes {
    /// Reads a key: the group, and the record within it. `None` for a record of another type of group.
    pub(crate) fn decode<'a>(&self, key: &'a [u8]) -> Result<Option<(&'a str, Key)>, DecodeError> {
        let of_group = |r: &mut Reader<'a>, key| {
            ConsumerGroupKey::decode(r, VERSION).map(|it| (it.group_id, key))
        };
        let of_member = |r: &mut Reader<'a>, key: fn(Arc<str>) -> Key| {
            let decoded = ConsumerGroupMemberKey::decode(r, VERSION);
            decoded.map(|it| (it.group_id, key(Arc::from(it.member_id))))
        };
        let r = &mut Reader::new(key);
        Ok(Some(match r.i16()? {
            it if it == self.group => of_group(r, Key::Group)?,
            it if it == self.topics => of_group(r, Key::Topics)?,
            it if it == self.targets => of_group(r, Key::Targets)?,
            it if it == self.details => of_member(r, Key::Details)?,
            it if it == self.target => of_member(r, Key::Target)?,
            it if it == self.current => of_member(r, Key::Current)?,
            it if Some(it) == self.pattern => {
                let it = ConsumerGroupRegularExpressionKey::decode(r, VERSION)?;
                (it.group_id, Key::Pattern(Arc::from(it.regular_expression)))
            }
            _ => return Ok(None),
        }))
    }

    fn encode(&self, group_id: &str, key: &Key) -> Result<Bytes, EncodeError> {
        let of_group = |number| write_as(number, VERSION, &ConsumerGroupKey { group_id }, 0);
        let of_member = |number, member_id: &str| {
            let key = ConsumerGroupMemberKey {
                group_id,
                member_id,
            };
            write_as(number, VERSION, &key, 0)
        };
        match key {
            Key::Classic => of_group(KEY_GROUP_METADATA),
            Key::Group => of_group(self.group),
            Key::Topics => of_group(self.topics),
            Key::Targets => of_group(self.targets),
            Key::Details(id) => of_member(self.details, id),
            Key::Target(id) => of_member(self.target, id),
            Key::Current(id) => of_member(self.current, id),
            Key::Pattern(regular_expression) => {
                let number = self.pattern.expect("only consumer groups have patterns");
                let key = ConsumerGroupRegularExpressionKey {
                    group_id,
                    regular_expression,
                };
                write_as(number, VERSION, &key, 0)
            }
        }
    }
}

impl<K: Kind> ModernGroup<K>
where
    Self: Records,
{
    /// Replays the deletion of a record that all types have.
    pub(crate) fn replay_tombstone(&mut self, key: Key) {
        match key {
            Key::Details(id) => self.remove(&id),
            Key::Targets => self.set_assigned(NO_ASSIGNMENT_EPOCH, TimestampMs(0)),
            Key::Target(id) => self.set_target(&id, None),
            Key::Current(id) if self.members.contains_key(&id) => {
                let gone = Current::stable(EPOCH_LEFT, EPOCH_LEFT, Default::default());
                self.set_current(&id, gone);
            }
            Key::Current(_) | Key::Group | Key::Topics | Key::Pattern(_) | Key::Classic => {}
        }
    }

    /// The records that the log lacks: first the deletions, then the values.
    ///
    /// They may need several appends, of which a crash keeps only the first ones. So the epoch of the targets follows the
    /// targets: without it, the next coordinator computes them again.
    pub(crate) fn unwritten_records(&self, image: &ClusterImage) -> Vec<CoordinatorRecord> {
        let (mut records, mut values, mut last) = (Vec::new(), Vec::new(), Vec::new());
        for key in &self.unwritten {
            let encoded = Self::TYPES.encode(&self.id, key);
            let (Ok(encoded), Ok(value)) = (encoded, self.value(key, image).transpose()) else {
                debug_assert!(false, "the record {key:?} cannot be encoded");
                continue;
            };
            let list = match key {
                _ if value.is_none() => &mut records,
                Key::Targets | Key::Current(_) => &mut last,
                _ => &mut values,
            };
            let key = encoded;
            list.push(CoordinatorRecord { key, value });
        }
        records.reverse();
        records.append(&mut values);
        records.append(&mut last);
        records
    }

    /// The keys of all records of the group. Those of members that have just left may not be deleted yet.
    pub(crate) fn keys(&self) -> BTreeSet<Key> {
        let mut keys = self.unwritten.clone();
        keys.extend([Key::Group, Key::Topics, Key::Targets]);
        for id in self.members.keys() {
            let id = || Arc::clone(id);
            keys.extend([Key::Details(id()), Key::Target(id()), Key::Current(id())]);
        }
        self.add_keys(&mut keys);
        keys
    }

    /// The records that delete the group.
    pub(crate) fn tombstones(&self) -> Vec<CoordinatorRecord> {
        let keys = self.keys();
        let encode = |key| Self::TYPES.encode(&self.id, key).ok();
        let tombstone = |key| CoordinatorRecord { key, value: None };
        let keys = keys.iter().rev().filter_map(encode);
        keys.map(tombstone).collect()
    }
}

pub(crate) fn write<'a>(value: &impl Message<'a>) -> Result<Bytes, EncodeError> {
    write_as(VERSION, VERSION, value, 0)
}
