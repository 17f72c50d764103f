//! The latest record of each key, while a coordinator loads.
//!
//! Most records of an internal topic are out of date: a consumer commits the same offsets again and again. The topic is
//! compacted, so a coordinator needs only the latest record of each key, in the order of the log. Overwriting a record
//! here is much faster than replaying it in the coordinator.

use std::hash::{BuildHasher, RandomState};
use std::ops::Range;

use twox_hash::XxHash3_64;

use crate::base::Offset;
use crate::limits::{LOAD_KEYS_BYTES_MAX, LOAD_PROBES_MAX};

/// The places of the smallest table.
const PLACES_MIN: usize = 1024;

/// The latest records of a part of the log, in bounded memory. When it is full, [`take`](Self::take) must empty it.
pub struct Latest {
    /// A hash table with open addressing: the index of an entry plus one, or 0.
    places: Vec<u32>,
    entries: Vec<Entry>,
    /// The keys and values.
    bytes: Vec<u8>,
    /// Clients choose the keys, and must not know which of them share a place.
    seed: u64,
    /// The number of entries that were taken. From the first one on, they are in the order of the log.
    taken: usize,
}

struct Entry {
    hash: u64,
    offset: Offset,
    key: Span,
    /// The place of the value, which may be longer than the value is now.
    value: Span,
    /// `None` for a tombstone.
    value_len: Option<u32>,
}

#[derive(Clone, Copy)]
struct Span {
    from: u32,
    len: u32,
}

impl Span {
    /// The place of the first `len` bytes.
    fn range(self, len: u32) -> Range<usize> {
        self.from as usize..(self.from + len) as usize
    }
}

impl Default for Latest {
    fn default() -> Latest {
        Latest {
            places: vec![0; PLACES_MIN],
            entries: Vec::new(),
            bytes: Vec::new(),
            seed: RandomState::new().hash_one(0),
            taken: 0,
        }
    }
}

impl Latest {
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Adds the next record of the log. Returns false if this must be emptied first.
    #[inline]
    pub fn push(&mut self, offset: Offset, key: &[u8], value: Option<&[u8]>) -> bool {
        let hash = XxHash3_64::oneshot_with_seed(self.seed, key);
        let last = self.places.len() - 1;
        for probe in 0..LOAD_PROBES_MAX {
            let place = (hash as usize).wrapping_add(probe) & last;
            let Some(index) = self.places[place].checked_sub(1) else {
                return self.insert(place, hash, offset, key, value);
            };
            let entry = &self.entries[index as usize];
            if entry.hash == hash && self.bytes[entry.key.range(entry.key.len)] == *key {
                return self.overwrite(index as usize, offset, value);
            }
        }
        false
    }

    fn insert(
        &mut self,
        place: usize,
        hash: u64,
        offset: Offset,
        key: &[u8],
        value: Option<&[u8]>,
    ) -> bool {
        if !self.is_empty() && !self.has_room(key.len() + value.map_or(0, <[u8]>::len)) {
            return false;
        }
        let entry = Entry {
            hash,
            offset,
            key: self.store(key),
            value: self.store(value.unwrap_or_default()),
            value_len: value.map(|value| value.len() as u32),
        };
        self.entries.push(entry);
        self.places[place] = self.entries.len() as u32;
        if self.entries.len() * 2 > self.places.len() {
            self.grow();
        }
        true
    }

    fn overwrite(&mut self, index: usize, offset: Offset, value: Option<&[u8]>) -> bool {
        let bytes = value.unwrap_or_default();
        if bytes.len() > self.entries[index].value.len as usize {
            if !self.has_room(bytes.len()) {
                return false;
            }
            self.entries[index].value = self.store(bytes);
        }
        let entry = &mut self.entries[index];
        entry.offset = offset;
        entry.value_len = value.map(|value| value.len() as u32);
        self.bytes[entry.value.range(bytes.len() as u32)].copy_from_slice(bytes);
        true
    }

    fn has_room(&self, more_bytes: usize) -> bool {
        let of_entries = (self.entries.len() + 1) * size_of::<Entry>();
        self.bytes.len() + more_bytes + of_entries <= LOAD_KEYS_BYTES_MAX
    }

    fn store(&mut self, bytes: &[u8]) -> Span {
        let from = self.bytes.len() as u32;
        self.bytes.extend_from_slice(bytes);
        let len = bytes.len() as u32;
        Span { from, len }
    }

    fn grow(&mut self) {
        let last = self.places.len() * 2 - 1;
        self.places.clear();
        self.places.resize(last + 1, 0);
        for (index, entry) in self.entries.iter().enumerate() {
            let mut place = entry.hash as usize & last;
            while self.places[place] != 0 {
                place = (place + 1) & last;
            }
            self.places[place] = index as u32 + 1;
        }
    }

    /// Removes up to `count_max` records, in the order of the log. Returns false if that were all.
    pub fn take(
        &mut self,
        count_max: usize,
        mut each: impl FnMut(Offset, &[u8], Option<&[u8]>),
    ) -> bool {
        if self.taken == 0 {
            self.entries.sort_unstable_by_key(|entry| entry.offset);
        }
        for entry in self.entries.iter().skip(self.taken).take(count_max) {
            let value = entry
                .value_len
                .map(|len| &self.bytes[entry.value.range(len)]);
            each(
                entry.offset,
                &self.bytes[entry.key.range(entry.key.len)],
                value,
            );
        }
        self.taken += count_max;
        if self.taken < self.entries.len() {
            return true;
        }
        self.taken = 0;
        self.places.fill(0);
        self.entries.clear();
        self.bytes.clear();
        false
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    type Taken = Vec<(i64, Vec<u8>, Option<Vec<u8>>)>;

    fn take_all(latest: &mut Latest) -> Taken {
        let mut taken = Vec::new();
        while latest.take(3, |offset, key, value| {
            taken.push((offset.0, key.to_vec(), value.map(<[u8]>::to_vec)));
        }) {}
        assert!(latest.is_empty());
        taken
    }

    proptest! {
        #[test]
        fn it_has_the_last_record_of_each_key_in_the_order_of_the_log(
            records in prop::collection::vec((0..5_000u16, prop::option::of(0..40usize)), 0..10_000)
        ) {
            let mut latest = Latest::default();
            // The second time, the table is as large as it was.
            for _ in 0..2 {
                let mut expected = Taken::new();
                let mut last = std::collections::HashMap::new();
                for (offset, (key, value_len)) in records.iter().enumerate() {
                    let (key, offset) = (key.to_string().into_bytes(), offset as i64);
                    let value = value_len.map(|len| vec![offset as u8; len]);
                    prop_assert!(latest.push(Offset(offset), &key, value.as_deref()));
                    last.insert(key.clone(), offset);
                    expected.push((offset, key, value));
                }
                expected.retain(|(offset, key, _)| last[key] == *offset);
                prop_assert_eq!(take_all(&mut latest), expected);
            }
        }
    }

    #[test]
    fn it_is_full_at_its_limit_but_takes_any_first_record() {
        let mut latest = Latest::default();
        let large = vec![7; LOAD_KEYS_BYTES_MAX];
        assert!(latest.push(Offset(0), b"a", Some(&large)));
        assert!(!latest.push(Offset(1), b"b", None));
        assert!(latest.push(Offset(1), b"a", Some(b"small")));
        assert_eq!(
            take_all(&mut latest),
            [(1, b"a".to_vec(), Some(b"small".to_vec()))]
        );
        assert!(latest.push(Offset(1), b"b", None));
    }
}
