//! The file that says what a backup has. Only what it names counts: a crash may leave more bytes in the other files.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

use ringlog_client::values::some;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use thiserror::Error;

use super::gaps::Gaps;
use crate::commands::CommandError;
use crate::commands::table::{Cell, Table};
use crate::io::terminal;
use crate::metadata::topic_name::{self, TopicNameError};
use crate::protocol::crc::crc32c;

pub(super) const NAME: &str = "backup.json";
const DRAFT: &str = "backup.json.new";
/// The same contents again. Otherwise one damaged byte would cost the whole backup.
const SPARE: &str = "backup.json.copy";

/// A release reads all formats up to its own. Format 2 is written only if the name of a folder has a suffix.
const FORMAT: u32 = 2;

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(super) struct Manifest {
    pub cluster: String,
    /// True if each run adds the topics that are new.
    pub has_all_topics: bool,
    /// The start of the last run that has ended.
    pub time: Option<String>,
    /// Each topic as the last run that finished it has left it.
    pub topics: BTreeMap<String, SavedTopic>,
    /// The topics that a run has begun, and not finished.
    pub drafts: BTreeMap<String, SavedTopic>,
    /// By topic, why the last run for it has not saved it completely.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub gaps: BTreeMap<String, String>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(super) struct SavedTopic {
    pub id: String,
    /// Set if the plain name would be the folder of another topic on some disks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub folder_suffix: Option<u32>,
    pub replicas: i16,
    /// Every tombstone from before this time is in the files, or has removed its records before they were copied.
    pub since_ms: i64,
    /// Only those of the topic itself.
    pub settings: BTreeMap<String, String>,
    /// By index.
    pub partitions: Vec<Part>,
    /// Only in a draft: for each partition, the file of an outdated unfinished copy that reaches furthest. It may have records that
    /// the cluster has deleted since.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub outdated: Vec<Part>,
    pub groups: BTreeMap<String, SavedGroup>,
}

/// The file of a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(super) struct Part {
    /// Counts the copies from the start. A new one has other files, so the old one stays whole until it ends.
    pub generation: u32,
    /// The offset at which the next run goes on.
    pub next: i64,
    pub records: u64,
    pub bytes: u64,
    /// The CRC-32C of these bytes. Those of the batches leave out their offsets.
    pub checksum: u32,
    /// The time of the oldest batch.
    pub oldest_ms: Option<i64>,
    /// The leader epoch of the last record, and the offset after it.
    #[serde(default)]
    pub last: Option<(i32, i64)>,
    /// The offsets that the cluster deleted between two runs, before they were saved.
    #[serde(default)]
    pub missed: u64,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(super) struct SavedGroup {
    pub is_share: bool,
    pub offsets: BTreeMap<i32, i64>,
}

#[derive(Serialize, Deserialize)]
struct Envelope<'a> {
    format: u32,
    checksum: u32,
    #[serde(borrow)]
    backup: &'a RawValue,
}

/// No topic has a tilde in its name.
pub(super) fn folder_name(topic: &str, suffix: Option<u32>) -> String {
    suffix.map_or_else(|| topic.to_owned(), |it| format!("{topic}~{it}"))
}

/// For each partition, the file that reaches the higher offset. The first copy wins a tie. A new copy begins with the records that
/// only earlier copies have, so the other file is not needed.
pub(super) fn furthest(first: &[Part], second: &[Part]) -> Vec<Part> {
    let choose = |index| {
        let both = second.get(index).into_iter().chain(first.get(index));
        both.max_by_key(|it: &&Part| it.next).copied()
    };
    (0..first.len().max(second.len()))
        .filter_map(choose)
        .collect()
}

impl SavedTopic {
    /// True if this copy, or an outdated copy that it replaces, has records.
    pub(super) fn has_records(&self) -> bool {
        let mut parts = self.partitions.iter().chain(&self.outdated);
        parts.any(|it| it.records > 0)
    }

    /// For each partition of a draft, the earlier file that reaches furthest.
    pub(super) fn predecessors(&self, finished: Option<&SavedTopic>) -> Vec<Part> {
        furthest(finished.map_or(&[], |it| &it.partitions), &self.outdated)
    }

    pub(super) fn folder(&self, name: &str) -> String {
        folder_name(name, self.folder_suffix)
    }

    pub(super) fn records(&self) -> u64 {
        self.partitions
            .iter()
            .map(|it| it.records)
            .fold(0, u64::saturating_add)
    }

    pub(super) fn bytes(&self) -> u64 {
        self.partitions
            .iter()
            .map(|it| it.bytes)
            .fold(0, u64::saturating_add)
    }
}

/// The reasons why bytes are not a usable manifest.
#[derive(Debug, Error)]
enum ManifestError {
    #[error("it is damaged: {0}")]
    Damaged(serde_json::Error),
    #[error("it uses format version {0}, which requires a newer release of Ringlog")]
    NewerFormat(u32),
    #[error("it is damaged or edited: its checksum is wrong")]
    WrongChecksum,
    #[error(transparent)]
    TopicName(#[from] TopicNameError),
}

impl Manifest {
    /// `None` if the directory has none.
    pub(super) fn read(directory: &Path) -> Result<Option<Manifest>, CommandError> {
        let read = Manifest::read_file(&directory.join(NAME));
        let why = match &read {
            Ok(Some(_)) => return read,
            _ if !matches!(Manifest::read_file(&directory.join(SPARE)), Ok(Some(_))) => {
                return read;
            }
            Ok(None) => format!("{} has no {NAME}", directory.display()),
            Err(why) => why.to_string(),
        };
        Err(CommandError::Usage(format!(
            "{why}. `ringlog restore --skip-damage` can use {SPARE} instead. Further backups need a new directory"
        )))
    }

    fn read_file(path: &Path) -> Result<Option<Manifest>, CommandError> {
        match fs::read(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(failed("read", path, error)),
            Ok(bytes) => Manifest::parse(&bytes)
                .map(Some)
                .map_err(|why| failed("use", path, why)),
        }
    }

    /// The manifest of a backup that has ended at least once.
    pub(super) fn read_finished(directory: &Path) -> Result<Manifest, CommandError> {
        let why = match Manifest::read(directory)? {
            Some(manifest) if manifest.time.is_some() => return Ok(manifest),
            Some(_) => {
                "its backup was interrupted: run `ringlog backup` again to finish it. `ringlog restore --skip-damage` restores what it has".to_owned()
            }
            None => format!("it has no {NAME}. To restore from a tiered storage directory, put file:// before its path"),
        };
        Err(failed("use", directory, why))
    }

    /// All that the directory has, also if a run did not finish a topic or the manifest is damaged. `is_present` checks the file of a
    /// partition in a folder.
    pub(super) fn read_remains(
        directory: &Path,
        is_present: impl Fn(&str, i32, &Part) -> bool,
    ) -> Result<Manifest, CommandError> {
        let mut manifest = match Manifest::read(directory) {
            Ok(Some(manifest)) => manifest,
            _ => {
                let Ok(Some(spare)) = Manifest::read_file(&directory.join(SPARE)) else {
                    return Manifest::read_finished(directory);
                };
                terminal::note(format!(
                    "Warning: {NAME} is damaged or missing, so {SPARE} is used. Its last finished run: {}.",
                    spare.time.as_deref().unwrap_or("none")
                ));
                spare
            }
        };
        for (name, draft) in manifest.drafts.iter().filter(|it| it.1.has_records()) {
            // A later copy of a compacted topic begins anew, so it may have less than an earlier copy.
            let finished = manifest.topics.get(name);
            let mut partitions = furthest(&draft.predecessors(finished), &draft.partitions);
            let complete = finished.into_iter().flat_map(|it| &it.partitions);
            for ((index, part), complete) in (0..).zip(&mut partitions).zip(complete) {
                if part.generation != complete.generation
                    && !is_present(&draft.folder(name), index, part)
                {
                    *part = *complete;
                }
            }
            let remains = SavedTopic {
                partitions,
                groups: finished.unwrap_or(draft).groups.clone(),
                ..draft.clone()
            };
            manifest.topics.insert(name.clone(), remains);
        }
        Ok(manifest)
    }

    /// All copies of a topic whose files must stay.
    pub(super) fn copies(&self, name: &str) -> Vec<&[Part]> {
        let saved = self
            .topics
            .get(name)
            .into_iter()
            .chain(self.drafts.get(name));
        saved
            .flat_map(|it| [&it.partitions[..], &it.outdated[..]])
            .collect()
    }

    /// Warns of incomplete topics, and returns the topics that the backup lacks entirely. An empty `wanted` selects all topics.
    pub(super) fn check_gaps(&self, wanted: &[String]) -> Gaps {
        let is_wanted = |name: &&String| is_selected(name, wanted);
        let unfinished = BTreeSet::from_iter(self.drafts.keys().chain(self.gaps.keys()));
        let mut missing = Gaps::default();
        for name in unfinished.into_iter().filter(is_wanted) {
            let why = self.gaps.get(name);
            let why = why.map_or("the last run did not finish it", String::as_str);
            if self.topics.contains_key(name) {
                terminal::note(format!(
                    "Warning: the backup of {name} is incomplete: {why}."
                ));
            } else {
                missing.add(name, format!("the backup lacks {name}: {why}"));
            }
        }
        for (name, topic) in self.topics.iter().filter(|it| is_wanted(&it.0)) {
            let missed = topic.partitions.iter().map(|it| it.missed);
            if let missed @ 1.. = missed.fold(0, u64::saturating_add) {
                terminal::note(format!(
                    "Warning: the backup of {name} lacks {}, which the cluster deleted before a run could save them.",
                    some(missed as usize, "offset")
                ));
            }
        }
        missing
    }

    fn parse(bytes: &[u8]) -> Result<Manifest, ManifestError> {
        // An editor may have added a byte order mark, or changed the end of the only line.
        let envelope: Envelope<'_> =
            serde_json::from_slice(bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes))
                .map_err(ManifestError::Damaged)?;
        if envelope.format > FORMAT {
            return Err(ManifestError::NewerFormat(envelope.format));
        }
        if crc32c(envelope.backup.get().as_bytes()) != envelope.checksum {
            return Err(ManifestError::WrongChecksum);
        }
        let manifest: Manifest =
            serde_json::from_str(envelope.backup.get()).map_err(ManifestError::Damaged)?;
        // The names become those of files.
        (manifest.topics.keys().chain(manifest.drafts.keys()))
            .try_for_each(|it| topic_name::validate(it))?;
        Ok(manifest)
    }

    fn encode(&self) -> Vec<u8> {
        let backup = serde_json::value::to_raw_value(self).expect("all keys are texts or numbers");
        let mut topics = self.topics.values().chain(self.drafts.values());
        let has_suffix = topics.any(|it| it.folder_suffix.is_some());
        let envelope = Envelope {
            format: if has_suffix { FORMAT } else { 1 },
            checksum: crc32c(backup.get().as_bytes()),
            backup: &backup,
        };
        serde_json::to_vec(&envelope).expect("it has no map")
    }

    /// Replaces the file and its spare, each in one step and durably.
    pub(super) fn write(&self, directory: &Path) -> Result<(), CommandError> {
        let draft = directory.join(DRAFT);
        let contents = self.encode();
        let write = |path: &Path| {
            // A leftover may be a symbolic link, which must not be followed.
            let _ = fs::remove_file(&draft);
            let mut file = File::create_new(&draft)?;
            file.write_all(&contents)?;
            file.sync_all()?;
            fs::rename(&draft, path)?;
            File::open(directory)?.sync_all()
        };
        [NAME, SPARE].iter().try_for_each(|name| {
            let path = directory.join(name);
            write(&path).map_err(|why| failed("write", &path, why))
        })
    }

    pub(super) fn contents(&self) -> Table {
        let rows = self.topics.iter().map(|(name, topic)| {
            vec![
                Cell::text(name),
                Cell::Count(topic.partitions.len() as i64),
                Cell::Count(topic.records() as i64),
                Cell::Bytes(topic.bytes()),
                Cell::Count(topic.groups.len() as i64),
            ]
        });
        Table {
            columns: &["topic", "partitions", "records", "size", "groups"],
            rows: rows.collect(),
        }
    }
}

/// An earlier release has saved `__remote_log_metadata`, too. It is restored only by name, because with it the cluster would delete
/// the remote segments of the former cluster.
pub(super) fn is_selected(name: &str, wanted: &[String]) -> bool {
    wanted.is_empty() && name != topic_name::REMOTE_LOG_METADATA
        || wanted.iter().any(|it| it == name)
}

pub(super) fn failed(verb: &str, path: &Path, why: impl std::fmt::Display) -> CommandError {
    CommandError::Usage(format!("cannot {verb} {}: {why}", path.display()))
}

/// Takes the part of a manifest that its checksum covers. What is accepted is written and read again unchanged.
#[cfg(any(test, fuzzing))]
pub(in crate::commands) fn fuzz_manifest([backup]: [&str; 1]) -> bool {
    let text = format!(
        r#"{{"format":1,"checksum":{},"backup":{backup}}}"#,
        crc32c(backup.as_bytes())
    );
    let Ok(manifest) = Manifest::parse(text.as_bytes()) else {
        return false;
    };
    assert!(
        manifest
            .topics
            .keys()
            .all(|it| !it.contains('/') && it != "..")
    );
    assert_eq!(Manifest::parse(&manifest.encode()).ok(), Some(manifest));
    true
}

#[test]
fn no_changed_bit_passes_as_another_manifest() {
    let topic = SavedTopic {
        partitions: vec![Part {
            next: 17,
            ..Part::default()
        }],
        ..SavedTopic::default()
    };
    let manifest = Manifest {
        topics: [("t".to_owned(), topic)].into(),
        ..Manifest::default()
    };
    let bytes = manifest.encode();
    assert_eq!(
        Manifest::parse(&[b"\xef\xbb\xbf", &bytes[..], b"\r\n"].concat()).unwrap(),
        manifest
    );
    for bit in 0..8 * bytes.len() {
        let mut changed = bytes.clone();
        changed[bit / 8] ^= 1 << (bit % 8);
        assert!(
            Manifest::parse(&changed)
                .ok()
                .is_none_or(|it| it == manifest),
            "{bit}"
        );
    }
}
