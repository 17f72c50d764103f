//! Detects a data directory that was rolled back to a snapshot.
//!
//! A snapshot keeps the directory's id. So before a broker registers, it writes the id of its process into each data directory.
//! If a directory does not know the last process that has registered with it, the directory is older.

use std::io;
use std::path::Path;

use crate::base::TopicId;
use crate::io::files::{remove_file, replace};
use crate::limits::STARTS_REMEMBERED_MAX;
use crate::metadata::{DirectoryUser, records_starts};
use crate::protocol::messages::metadata_records::RegisterBrokerRecord;

/// The broker epoch as 8 bytes, big-endian, followed by the incarnation ids. Kafka ignores the file.
const FILE: &str = ".ringlog-starts";

/// The starts that a data directory has seen.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StartHistory {
    /// The epoch of the registration that the last start has found in the metadata, or -1.
    known_epoch: i64,
    /// The incarnation ids of the last starts, the newest first. Any of them may have been the last one to register.
    incarnations: Vec<TopicId>,
}

impl StartHistory {
    /// `None` if the directory has no history, which proves nothing.
    pub fn read(directory: &Path) -> Option<StartHistory> {
        let bytes = std::fs::read(directory.join(FILE)).ok()?;
        let (epoch, ids) = bytes.split_first_chunk()?;
        let (ids, rest) = ids.as_chunks();
        rest.is_empty().then(|| StartHistory {
            known_epoch: i64::from_be_bytes(*epoch),
            incarnations: ids.iter().copied().map(TopicId).collect(),
        })
    }

    /// The history after the start of a process that has found this registration of its broker.
    pub fn after(
        earlier: Option<StartHistory>,
        registration: Option<&RegisterBrokerRecord>,
        incarnation: TopicId,
    ) -> StartHistory {
        let mut incarnations = earlier.map_or_else(Vec::new, |it| it.incarnations);
        incarnations.insert(0, incarnation);
        incarnations.truncate(STARTS_REMEMBERED_MAX);
        StartHistory {
            known_epoch: registration.map_or(-1, |it| it.broker_epoch),
            incarnations,
        }
    }

    /// True if the registered process has used these files.
    pub fn has(&self, registration: &RegisterBrokerRecord) -> bool {
        self.incarnations.contains(&registration.incarnation_id)
    }

    /// True if a registered process has used a directory with this id, but not this copy of it.
    pub fn misses(&self, directory: TopicId, registration: &RegisterBrokerRecord) -> bool {
        DirectoryUser::of(directory, registration).is_some_and(|user| {
            records_starts(user.incarnation)
                && user.broker_epoch > self.known_epoch
                && !self.incarnations.contains(&user.incarnation)
        })
    }

    /// Writes the history durably. A broker must start on a full disk, so the old history is removed if that fails.
    pub fn write(&self, directory: &Path) -> io::Result<()> {
        let mut bytes = self.known_epoch.to_be_bytes().to_vec();
        bytes.extend(self.incarnations.iter().flat_map(|it| it.0));
        let file = directory.join(FILE);
        replace(&file, &bytes).or_else(|_| remove_file(&file))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metadata::own_incarnation;

    #[test]
    fn a_directory_is_old_if_it_misses_a_process_that_has_used_it() {
        let [directory, other] = [TopicId([1; 16]), TopicId([2; 16])];
        let process = |number| own_incarnation(TopicId([number; 16]));
        let registration = |incarnation_id, broker_epoch, directory| RegisterBrokerRecord {
            incarnation_id,
            broker_epoch,
            log_dirs: vec![directory],
            ..RegisterBrokerRecord::default()
        };
        let root = tempfile::tempdir().unwrap();
        assert_eq!(StartHistory::read(root.path()), None);
        let found = registration(process(1), 10, directory);
        for number in [2, 3] {
            let earlier = StartHistory::read(root.path());
            let history = StartHistory::after(earlier, Some(&found), process(number));
            history.write(root.path()).unwrap();
        }
        let history = StartHistory::read(root.path()).unwrap();
        for (registered, expected) in [
            (found.clone(), false),
            (registration(process(2), 20, directory), false),
            (registration(process(3), 20, directory), false),
            (registration(process(4), 20, directory), true),
            // The directory was not mounted, or Kafka has used it.
            (registration(process(4), 20, other), false),
            (registration(other, 20, directory), false),
            // An earlier release has used it, and has not recorded its start.
            (
                registration(TopicId(*b"ringlog+1!q12345"), 20, directory),
                false,
            ),
        ] {
            let is_old = history.misses(directory, &registered);
            assert_eq!(is_old, expected, "{registered:?}");
        }
    }
}
