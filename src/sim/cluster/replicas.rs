//! Reads the logs of replicas on their disks.

use std::fs;
use std::path::{Path, PathBuf};

use crate::io::fs::with_synced;
use crate::protocol::records::Batches;
use crate::sim::history::Record;

/// A batch, by its offset, its leader epoch and its checksum.
type Known = (i64, i32, u32);

/// The `.log` files in the directory of a partition, in order.
pub(super) fn segments(directory: &Path) -> Vec<PathBuf> {
    files(directory, ".log")
}

/// The files in a directory whose names have this end, in order.
pub(super) fn files(directory: &Path, suffix: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let mut files: Vec<_> = entries.map(|entry| entry.path()).collect();
    files.retain(|path| path.to_string_lossy().ends_with(suffix));
    files.sort();
    files
}

/// The batches in the directory of a partition.
pub fn read(directory: &Path) -> Vec<Known> {
    let mut all = Vec::new();
    for segment in segments(directory) {
        let bytes = fs::read(segment).expect("the simulated disk works");
        // Zeros follow the last batch.
        for batch in Batches::new(&bytes).map_while(Result::ok) {
            let header = batch.header();
            all.push((
                header.base_offset.get(),
                header.leader_epoch.get(),
                header.crc,
            ));
        }
    }
    all
}

/// The record at an offset, if it is synced in the directory of a partition.
pub fn synced_record(directory: &Path, offset: i64) -> Option<Record> {
    with_synced(directory, |files| {
        let segment = files.iter().rev().find_map(|(name, bytes)| {
            let base: i64 = name.strip_suffix(".log")?.parse().ok()?;
            (base <= offset).then_some(*bytes)
        })?;
        let mut batches = Batches::new(segment).map_while(Result::ok);
        let batch = batches.find(|it| it.header().last_offset().get() >= offset)?;
        let mut records = batch.records(batch.payload()).map_while(Result::ok);
        Record::with_key(records.find(|it| batch.offset_of(it).get() == offset)?.key)
    })
}

/// The first difference between two logs.
pub fn difference(one: &[Known], other: &[Known]) -> Option<String> {
    let at = one.iter().zip(other).position(|(one, other)| one != other);
    match at {
        Some(at) => Some(format!("{:?} and {:?}", one[at], other[at])),
        None if one.len() != other.len() => Some(format!(
            "{:?} and {:?} are the last",
            one.last(),
            other.last()
        )),
        None => None,
    }
}
