//! Reads the logs of replicas on their disks.

use std::fs;
use std::path::{Path, PathBuf};

use crate::io::fs::with_synced;
use crate::log::files::{FileName, JOURNAL_FOLDER, JOURNAL_SUFFIX, parse_partition_directory};
use crate::log::journal::{self, Entry};
use crate::protocol::records::Batches;
use crate::shard::storage::files::owner;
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
    let journals = files(&directory.with_file_name(JOURNAL_FOLDER), JOURNAL_SUFFIX);
    let read = |path: &PathBuf| fs::read(path).expect("the simulated disk works");
    let journals: Vec<_> = journals.iter().map(read).collect();
    let segments = segments(directory);
    for segment in &segments {
        let mut bytes = read(segment);
        if Some(segment) == segments.last() {
            let name = segment.file_name().and_then(|it| it.to_str());
            let journals = journals.iter().map(Vec::as_slice);
            complete(&mut bytes, directory, name.unwrap_or_default(), journals);
        }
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

/// The record at an offset, if it is synced in the directory of a partition or in a journal.
pub fn synced_record(directory: &Path, offset: i64) -> Option<Record> {
    let (name, mut segment, is_newest) = with_synced(directory, |files| {
        let base = |name: &str| name.strip_suffix(".log")?.parse::<i64>().ok();
        let mut segments = files
            .iter()
            .rev()
            .filter(|(name, _)| base(name).is_some())
            .enumerate();
        let (age, (name, bytes)) = segments.find(|(_, (name, _))| base(name) <= Some(offset))?;
        Some((name.to_string(), bytes.to_vec(), age == 0))
    })?;
    with_synced(&directory.with_file_name(JOURNAL_FOLDER), |files| {
        let journals = files
            .iter()
            .filter(|it| is_newest && it.0.ends_with(JOURNAL_SUFFIX));
        complete(&mut segment, directory, &name, journals.map(|it| it.1));
    });
    let mut batches = Batches::new(&segment).map_while(Result::ok);
    let batch = batches.find(|it| it.header().last_offset().get() >= offset)?;
    let mut records = batch.records(batch.payload()).map_while(Result::ok);
    Record::with_key(records.find(|it| batch.offset_of(it).get() == offset)?.key)
}

/// Adds the entries of journals to the bytes of the segment with this name.
fn complete<'a>(
    segment: &mut Vec<u8>,
    directory: &Path,
    name: &str,
    journals: impl Iterator<Item = &'a [u8]>,
) {
    let topic = owner(directory).ok().flatten();
    let folder = directory.file_name().and_then(|it| it.to_str());
    let index = folder.and_then(parse_partition_directory).map(|it| it.1);
    let base = FileName::parse(name).map(|it| it.offset);
    let contents = journals.filter_map(|file| journal::read(file).ok());
    for Entry { target, bytes } in contents.flat_map(|it| it.entries) {
        let id = target.partition;
        if (topic, index, base) == (Some(id.topic), Some(id.partition), Some(target.segment)) {
            let (from, to) = (
                target.position as usize,
                target.position as usize + bytes.len(),
            );
            segment.resize(segment.len().max(to), 0);
            segment[from..to].copy_from_slice(bytes);
        }
    }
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
