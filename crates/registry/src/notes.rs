//! What a broker must know about the registry's topic after it was deleted. Each data directory has a copy.
//!
//! The file has the CRC-32C of its second line, and then that line, which is JSON.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::io::files::replace;
use crate::protocol::crc::crc32c;

const FILE_NAME: &str = ".ringlog-registry";

#[derive(Clone, PartialEq, Eq, Debug, Default, Deserialize, Serialize)]
pub(crate) struct Notes {
    /// `rm -r *` leaves the file to the next cluster.
    pub cluster_id: String,
    /// The name of the registry's topic.
    pub topic: String,
    /// By context. Stored records may refer to every ID up to these.
    pub highest_ids: BTreeMap<String, i32>,
}

impl Notes {
    fn encode(&self) -> String {
        let json = serde_json::to_string(self).expect("the keys are strings");
        format!("{:08x}\n{json}\n", crc32c(json.as_bytes()))
    }

    fn decode(text: &str) -> Option<Notes> {
        let (checksum, json) = text.trim_end().split_once('\n')?;
        let is_intact = u32::from_str_radix(checksum, 16) == Ok(crc32c(json.as_bytes()));
        serde_json::from_str(json).ok().filter(|_| is_intact)
    }

    /// Nothing tells which copy is newer, so the result is the stricter of both.
    fn merged(mut self, other: Notes) -> Notes {
        for (context, id) in other.highest_ids {
            let highest = self.highest_ids.entry(context).or_default();
            *highest = id.max(*highest);
        }
        self
    }
}

pub(crate) struct NoteFiles {
    directories: Vec<PathBuf>,
    /// What all files have, if this process has written it.
    stored: Option<Notes>,
    has_warned: bool,
}

impl NoteFiles {
    pub(crate) fn new(data_directories: &[String]) -> NoteFiles {
        NoteFiles {
            directories: data_directories.iter().map(PathBuf::from).collect(),
            stored: None,
            has_warned: false,
        }
    }

    /// `None` if no intact file is about this topic.
    pub(crate) fn read(&self, cluster_id: &str, topic: &str) -> Option<Notes> {
        let read = |it: &PathBuf| Notes::decode(&std::fs::read_to_string(it.join(FILE_NAME)).ok()?);
        let all = self.directories.iter().filter_map(read);
        all.filter(|it| it.cluster_id == cluster_id && it.topic == topic)
            .reduce(Notes::merged)
    }

    /// After a failure, the next call tries again.
    pub(crate) fn store(&mut self, notes: Notes) {
        if self.stored.as_ref() == Some(&notes) {
            return;
        }
        let (text, mut is_complete) = (notes.encode(), true);
        for directory in self.directories.iter().filter(|it| is_formatted(it)) {
            let path = directory.join(FILE_NAME);
            let Err(error) = replace(&path, text.as_bytes()) else {
                continue;
            };
            is_complete = false;
            if !std::mem::replace(&mut self.has_warned, true) {
                tracing::warn!(
                    target: "ringlog::registry", file = %path.display(), %error,
                    "cannot store the highest schema IDs: check the disk"
                );
            }
        }
        self.has_warned &= !is_complete;
        self.stored = is_complete.then_some(notes);
    }
}

/// An empty mount point must stay empty.
fn is_formatted(directory: &Path) -> bool {
    directory.join("meta.properties").exists()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn notes(highest_id: i32) -> Notes {
        Notes {
            topic: "_schemas".to_owned(),
            cluster_id: "cluster".to_owned(),
            highest_ids: [(".".to_owned(), highest_id)].into(),
        }
    }

    #[test]
    fn a_damaged_file_says_nothing() {
        let notes = notes(7);
        let text = notes.encode();
        assert_eq!(Notes::decode(&text), Some(notes));
        assert_eq!(Notes::decode(&text.replace(":7", ":6")), None);
    }

    #[test]
    fn copies_that_differ_give_the_stricter_result() {
        assert_eq!(notes(7).merged(notes(3)), notes(7));
    }
}
