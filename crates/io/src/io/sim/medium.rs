//! The contents of a directory or a file on a simulated disk, with and without a sync.

use std::collections::BTreeMap;
use std::ops::Range;

use super::random;

/// The size of a sector. A disk writes a sector completely or not at all.
pub(super) const SECTOR: u64 = 512;

#[derive(Default)]
pub(super) struct Directory {
    pub(super) names: BTreeMap<String, u64>,
    pub(super) synced: BTreeMap<String, u64>,
    unsynced: Vec<Entry>,
}

/// A change of a directory.
pub(super) enum Entry {
    Link(String, u64),
    Unlink(String),
    Rename(String, String),
}

#[derive(Default)]
pub(super) struct Contents {
    pub(super) synced: Vec<u8>,
    pub(super) unsynced: Vec<(u64, Change)>,
    pub(super) modified_ms: u64,
    /// The space that the file takes, with reserved blocks after its end.
    pub(super) allocated_bytes: u64,
}

/// A change of a file.
pub(super) enum Change {
    /// The position, and whole sectors with their contents after the write.
    Write(u64, Vec<u8>),
    Length(u64),
}

/// A random part of `all`, mostly nothing or everything.
fn some_of(all: usize) -> usize {
    match random::below(4) {
        0 => 0,
        1 => all,
        _ => random::below(all as u64 + 1) as usize,
    }
}

impl Directory {
    pub(super) fn change(&mut self, entry: Entry) {
        entry.apply(&mut self.names);
        self.unsynced.push(entry);
    }

    pub(super) fn sync(&mut self) {
        for entry in self.unsynced.drain(..) {
            entry.apply(&mut self.synced);
        }
    }

    pub(super) fn lose(&mut self) {
        let kept = some_of(self.unsynced.len());
        for entry in self.unsynced.drain(..).take(kept) {
            entry.apply(&mut self.synced);
        }
        self.names = self.synced.clone();
    }
}

impl Entry {
    fn apply(&self, names: &mut BTreeMap<String, u64>) {
        match self {
            Entry::Link(name, id) => drop(names.insert(name.clone(), *id)),
            Entry::Unlink(name) => drop(names.remove(name)),
            Entry::Rename(from, to) => {
                if let Some(id) = names.remove(from) {
                    names.insert(to.clone(), id);
                }
            }
        }
    }
}

impl Contents {
    pub(super) fn sync(&mut self, until: u64) {
        let later = self
            .unsynced
            .partition_point(|(number, _)| *number <= until);
        for (_, change) in self.unsynced.drain(..later) {
            match change {
                Change::Length(len) => self.synced.resize(len as usize, 0),
                Change::Write(at, bytes) => place(&mut self.synced, at, &bytes),
            }
        }
    }

    /// The length is synced, too, because reading the range depends on it.
    pub(super) fn sync_range(&mut self, range: &Range<u64>) {
        self.unsynced.retain(|(_, change)| match change {
            Change::Length(len) => {
                self.synced.resize(*len as usize, 0);
                false
            }
            Change::Write(at, bytes) if range.contains(at) => {
                place(&mut self.synced, *at, bytes);
                false
            }
            Change::Write(..) => true,
        });
    }

    pub(super) fn lose(&mut self) {
        let survivors_percent = [0, 50, 90, 100][random::below(4) as usize];
        let is_length = |change: &&(u64, Change)| matches!(change.1, Change::Length(_));
        let mut lengths = some_of(self.unsynced.iter().filter(is_length).count());
        let garbage = self.spoiled_sector();
        for (_, change) in std::mem::take(&mut self.unsynced) {
            match change {
                Change::Length(len) if lengths > 0 => {
                    lengths -= 1;
                    self.synced.resize(len as usize, 0);
                }
                Change::Length(_) => {}
                Change::Write(at, bytes) => {
                    let sectors = bytes.chunks(SECTOR as usize).zip(0..);
                    for (sector, number) in sectors {
                        let at = at + number * SECTOR;
                        let is_written = garbage.is_none_or(|garbage| at < garbage);
                        if is_written && random::below(100) < survivors_percent {
                            place(&mut self.synced, at, sector);
                        }
                    }
                }
            }
        }
        if let Some(at) = garbage {
            place(
                &mut self.synced,
                at,
                &random::bytes::<{ SECTOR as usize }>(),
            );
        }
    }

    /// The sector that the disk was writing when the power failed, if that has left garbage. The disk has written nothing
    /// behind it. Sectors with older contents keep them, because nothing could protect synced bytes otherwise.
    fn spoiled_sector(&self) -> Option<u64> {
        let writes = self.unsynced.iter().filter_map(|(_, change)| match change {
            Change::Write(at, bytes) => Some((*at, bytes.len() as u64 / SECTOR)),
            Change::Length(_) => None,
        });
        let writes: Vec<_> = writes.filter(|(_, sectors)| *sectors > 0).collect();
        if writes.is_empty() || !random::one_in(4) {
            return None;
        }
        let (from, sectors) = writes[random::below(writes.len() as u64) as usize];
        let at = from + random::below(sectors) * SECTOR;
        // Older contents may be zeros, too: the marker of a transaction ends with seven, and may reach into this sector.
        let (start, end) = (at.saturating_sub(8) as usize, (at + SECTOR) as usize);
        let before = self.synced.iter().take(end).skip(start);
        before.copied().all(|byte| byte == 0).then_some(at)
    }
}

fn place(into: &mut Vec<u8>, at: u64, bytes: &[u8]) {
    let (from, to) = (at as usize, at as usize + bytes.len());
    if into.len() < to {
        into.resize(to, 0);
    }
    into[from..to].copy_from_slice(bytes);
}
