//! The part of `ringlog check` about the schema registry's topic. It reads this node's replica from the disk, so it works while
//! Kafka still runs on the data directories.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use ringlog_http::fault::Fault;
use ringlog_registry::inspection::{Inspection, ProblemKind, SubjectProblem, inspect};
use ringlog_registry::limits::{INFLATED_BYTES_MAX, INSPECTION_MAX};
use ringlog_registry::state::{Ignored, State};
use serde_json::{Value, json};
use thiserror::Error;

use super::log::{LogFileError, base_of, entries, read};
use crate::base::text::escaped;
use crate::base::{Offset, PartitionIndex};
use crate::log::files::{
    JOURNAL_FOLDER, PARTITION_METADATA, parse_partition_metadata, partition_directory,
};
use crate::log::journal::{self, NameHash};
use crate::log::recovery::CutReason;
use crate::metadata::config::BrokerConfig;
use crate::protocol::records::{BatchFault, BatchView, Batches, RecordFault};

/// Registries use only the first partition.
const PARTITION: PartitionIndex = PartitionIndex(0);

/// A topic with other content could have millions of ignored records.
const IGNORED_RECORDS_LISTED: usize = 20;

pub(super) struct SchemasReport {
    topic: String,
    result: Result<Findings, SchemasCheckError>,
}

/// The reasons why the topic was not checked.
#[derive(Debug, Error)]
enum SchemasCheckError {
    #[error(
        "this node has no replica of it. If the topic exists, run this command on a broker that has one"
    )]
    NoReplica,
    #[error("cannot read the journal in {}: {why}", data_dir.display())]
    UnreadableJournal { data_dir: PathBuf, why: io::Error },
    #[error("the journal is damaged: {0}")]
    DamagedJournal(BatchFault),
    #[error(transparent)]
    UnreadableSegment(#[from] LogFileError),
    #[error("{} is damaged at byte {position}: {why}", path.display())]
    DamagedSegment {
        path: PathBuf,
        position: u64,
        why: CutReason,
    },
    #[error("the batch at offset {offset} cannot be read: {why}")]
    DamagedBatch { offset: Offset, why: RecordFault },
    #[error("{}", fault.message)]
    Inspection { fault: Fault },
}

struct Findings {
    inspection: Inspection,
    ignored_count: usize,
    /// The first of the ignored records.
    ignored: Vec<String>,
}

impl SchemasReport {
    /// `None` if there is no reason to think that the topic exists.
    pub(super) fn of(config: &BrokerConfig, checks_all: bool) -> Option<SchemasReport> {
        let time_max = if checks_all {
            Duration::MAX
        } else {
            INSPECTION_MAX
        };
        let topic = config.registry().topic;
        let mut replicas = (config.log_dirs.iter()).map(|it| Replay::of(Path::new(it), &topic));
        let is_enabled = config.service_port("registry").is_ok_and(|it| it.is_some());
        let result = match replicas.find_map(Result::transpose) {
            Some(replay) => replay.and_then(|it| it.findings(time_max)),
            None if is_enabled && !config.is_alone() => Err(SchemasCheckError::NoReplica),
            None => return None,
        };
        Some(SchemasReport { topic, result })
    }

    pub(super) fn text(&self) -> String {
        let topic = &self.topic;
        let found = match &self.result {
            Ok(found) => found,
            Err(why) => {
                return format!(
                    "schemas: the topic {topic} was not checked: {}\n",
                    escaped(&why.to_string())
                );
            }
        };
        let unlisted = found.ignored_count - found.ignored.len();
        let Inspection {
            problems,
            subjects,
            unchecked_subjects,
        } = &found.inspection;
        let lines = (problems.iter().map(describe))
            .chain(found.ignored.iter().cloned())
            .chain((unlisted > 0).then(|| format!("the registry ignores {unlisted} more records")));
        let lines = String::from_iter(lines.map(|it| format!("schemas: {}\n", escaped(&it))));
        let is_not_comparable = |it: &&SubjectProblem| it.kind == ProblemKind::NotComparable;
        if *unchecked_subjects > 0 {
            return format!(
                "{lines}schemas: {unchecked_subjects} of the {subjects} subjects in the topic {topic} were not checked within {} s. \
                 Use --all-schemas to check them.\n",
                INSPECTION_MAX.as_secs()
            );
        }
        format!(
            "{lines}The schema registry can read the topic {topic} (subjects: {subjects}, not comparable: {}).\n",
            problems.iter().filter(is_not_comparable).count()
        )
    }

    pub(super) fn json(&self) -> Value {
        let problem = |it: &SubjectProblem| {
            json!({
                "subject": &*it.subject,
                "versions": it.versions,
                "comparable": it.kind != ProblemKind::NotComparable,
                "reason": it.reason,
            })
        };
        let found = self.result.as_ref().ok();
        json!({
            "topic": self.topic,
            "error": self.result.as_ref().err().map(ToString::to_string),
            "subjects": found.map(|it| it.inspection.subjects),
            "unchecked_subjects": found.map(|it| it.inspection.unchecked_subjects),
            "problems": found.map(|it| Value::from_iter(it.inspection.problems.iter().map(problem))),
            "ignored_records": found.map(|it| it.ignored_count),
        })
    }
}

fn describe(problem: &SubjectProblem) -> String {
    let SubjectProblem {
        subject, reason, ..
    } = problem;
    let noun = if problem.versions.len() == 1 {
        "version"
    } else {
        "versions"
    };
    let versions = Vec::from_iter(problem.versions.iter().map(i32::to_string)).join(", ");
    match problem.kind {
        ProblemKind::NotComparable => format!(
            "subject {subject} ({noun} {versions}) cannot be compared: {reason}. Clients still find it by its ID and its text, \
             but Ringlog cannot decode its records. If it is Protobuf and only lacks references for its imports, add them in the \
             next version. Otherwise, set the subject's compatibility to NONE to register the next version"
        ),
        ProblemKind::Invalid => format!(
            "subject {subject} ({noun} {versions}) is not a valid schema: {reason}. It keeps working, but the next version \
             must correct this"
        ),
    }
}

#[derive(Default)]
struct Replay {
    state: State,
    next_offset: Option<Offset>,
    ignored_count: usize,
    ignored: Vec<String>,
}

impl Replay {
    /// `None` if the data directory has no replica.
    fn of(data_dir: &Path, topic: &str) -> Result<Option<Replay>, SchemasCheckError> {
        let directory = data_dir.join(partition_directory(topic, PARTITION));
        // A running broker moves records from the journal to the segments, so this order misses none.
        let journaled = journaled_batches(data_dir, &directory, topic).map_err(|why| {
            SchemasCheckError::UnreadableJournal {
                data_dir: data_dir.to_owned(),
                why,
            }
        })?;
        if !directory.is_dir() && journaled.is_empty() {
            return Ok(None);
        }
        let mut replay = Replay::default();
        if directory.is_dir() {
            replay.read_segments(&directory)?;
        }
        for batch in journaled.iter().flat_map(|it| Batches::new(it)) {
            replay.apply(&batch.map_err(SchemasCheckError::DamagedJournal)?)?;
        }
        Ok(Some(replay))
    }

    fn read_segments(&mut self, directory: &Path) -> Result<(), SchemasCheckError> {
        let is_segment =
            |it: &PathBuf| it.extension().is_some_and(|it| it == "log") && base_of(it).is_some();
        let mut segments = entries(directory)?;
        segments.retain(is_segment);
        for path in &segments {
            let mut applied = Ok(());
            let recovered = read(path, |_, batch| {
                if applied.is_ok() {
                    applied = self.apply(batch);
                }
            });
            applied?;
            // A running broker may be in the middle of a write to the last segment.
            let cut = recovered?.cut;
            if let Some(cut) = cut.filter(|it| it.valid_after || Some(path) != segments.last()) {
                return Err(SchemasCheckError::DamagedSegment {
                    path: path.clone(),
                    position: cut.position,
                    why: cut.reason,
                });
            }
        }
        Ok(())
    }

    fn apply(&mut self, batch: &BatchView<'_>) -> Result<(), SchemasCheckError> {
        let header = batch.header();
        if header.attributes.is_control() || Some(header.next_offset()) <= self.next_offset {
            return Ok(());
        }
        self.next_offset = Some(header.next_offset());
        let damaged = |why: RecordFault| SchemasCheckError::DamagedBatch {
            offset: header.base_offset,
            why,
        };
        let inflated = batch
            .inflate(INFLATED_BYTES_MAX)
            .map_err(|why| damaged(why.into()))?;
        for record in batch.records(&inflated) {
            let record = record.map_err(damaged)?;
            let (offset, timestamp) = (batch.offset_of(&record).0, batch.timestamp_of(&record).0);
            match self.state.apply(&record, offset, timestamp) {
                // The registry that wrote such a record ignores it too.
                Ok(()) | Err(Ignored::Outrun) => {}
                Err(why) => {
                    self.ignored_count += 1;
                    if self.ignored.len() < IGNORED_RECORDS_LISTED {
                        self.ignored.push(format!(
                            "the registry ignores the record at offset {offset}: {why}"
                        ));
                    }
                }
            }
        }
        Ok(())
    }

    fn findings(self, time_max: Duration) -> Result<Findings, SchemasCheckError> {
        Ok(Findings {
            inspection: inspect(&self.state, time_max)
                .map_err(|fault| SchemasCheckError::Inspection { fault })?,
            ignored_count: self.ignored_count,
            ignored: self.ignored,
        })
    }
}

/// The partition's entries in the journals, in the order of their offsets. A new partition can have entries before it has a directory.
fn journaled_batches(data_dir: &Path, directory: &Path, topic: &str) -> io::Result<Vec<Vec<u8>>> {
    let files = match fs::read_dir(data_dir.join(JOURNAL_FOLDER)) {
        Err(why) if why.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        files => files?,
    };
    // The journals may still have entries of a deleted topic with the same name.
    let metadata = fs::read_to_string(directory.join(PARTITION_METADATA)).unwrap_or_default();
    let (id, name) = (
        parse_partition_metadata(&metadata).ok(),
        NameHash::of(topic),
    );
    let mut found = Vec::new();
    for file in files {
        let bytes = match fs::read(file?.path()) {
            Err(why) if why.kind() == io::ErrorKind::NotFound => continue,
            bytes => bytes?,
        };
        // The check of the data directory reports a damaged journal.
        let entries = journal::read(&bytes)
            .unwrap_or_default()
            .entries
            .into_iter();
        let own = entries.filter(|it| {
            let partition = it.target.partition;
            it.target.name == name
                && partition.partition == PARTITION
                && id.is_none_or(|id| id == partition.topic)
        });
        found.extend(own.map(|it| (it.target.up_to, it.bytes.to_vec())));
    }
    found.sort_by_key(|it| it.0);
    Ok(found.into_iter().map(|it| it.1).collect())
}
