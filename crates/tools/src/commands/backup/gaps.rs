//! The topics that a backup or a restore has not finished. The failure of one topic must not stop the others.

use std::collections::BTreeMap;

use ringlog_client::{ClientError, Cluster, Entity};
use thiserror::Error;

use crate::commands::CommandError;
use crate::io::terminal;
use crate::protocol::ErrorCode;

/// The reasons why the records of a topic do not continue its backup.
#[derive(Debug, Error)]
pub(super) enum Discontinuity {
    #[error("the topic {0} was deleted and created again")]
    Recreated(String),
    #[error("{topic}-{partition} has lost records that the backup has")]
    LostRecords { topic: String, partition: i32 },
}

/// The reasons in the final error, so that it stays readable.
const SHOWN_MAX: usize = 5;

/// The reason by topic. Each reason names its topic.
#[derive(Default)]
pub(super) struct Gaps(pub BTreeMap<String, String>);

impl Gaps {
    /// Keeps the first reason of a topic.
    pub(super) fn add(&mut self, name: &str, why: String) {
        self.0.entry(name.to_owned()).or_insert(why);
    }

    /// The first reasons, for an error. Prints the others.
    pub(super) fn summarize(&self) -> String {
        self.0.values().skip(SHOWN_MAX).for_each(terminal::note);
        let first = Vec::from_iter(self.0.values().take(SHOWN_MAX).map(String::as_str)).join("; ");
        match self.0.len().saturating_sub(SHOWN_MAX) {
            0 => first,
            more => format!("{first}; and {more} more, which are listed above"),
        }
    }

    /// Notes why a backup cannot save a topic.
    pub(super) fn add_unsaved(&mut self, cluster: &mut Cluster, name: &str, error: CommandError) {
        let why = match error {
            CommandError::Client(ClientError::Unknown {
                kind: Entity::Topic,
                ..
            }) => {
                format!("the topic {name} does not exist, or was deleted during this run")
            }
            CommandError::Client(error) if note_outage(cluster, &error) => {
                format!("{name} is skipped until the next backup run, because {error}")
            }
            error => format!("{name} is not saved: {error}"),
        };
        self.add(name, why);
    }
}

/// Returns true if the error is an outage that has outlasted the retries. It probably affects further requests, so they wait only
/// briefly until the backup begins to read records.
pub(super) fn note_outage(cluster: &mut Cluster, error: &ClientError) -> bool {
    let is_outage = cluster.is_retriable(error) || error.is(ErrorCode::KafkaStorageError);
    if is_outage {
        cluster.set_patience(cluster.timeout() / 10);
    }
    is_outage
}
