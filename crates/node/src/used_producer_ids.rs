//! The end of the producer ids that a single node has handed out. Each data directory has a copy, which outlasts a restore of
//! the metadata log.

use std::path::Path;
use std::sync::Mutex;

use crate::base::{ProducerId, lock};
use crate::io::files::replace;

/// The first unused id as 8 bytes, big-endian. Kafka ignores the file.
const FILE: &str = ".ringlog-producer-ids";

/// The copy in one data directory. The lock orders the writes of the shards.
#[derive(Debug)]
pub(crate) struct UsedProducerIds(Mutex<ProducerId>);

impl UsedProducerIds {
    pub(crate) fn read(data_dir: &Path) -> UsedProducerIds {
        let bytes = std::fs::read(data_dir.join(FILE)).unwrap_or_default();
        let end = bytes.try_into().map_or(0, i64::from_be_bytes);
        UsedProducerIds(Mutex::new(ProducerId(end)))
    }

    pub(crate) fn end(&self) -> ProducerId {
        *lock(&self.0)
    }

    /// A failure is only logged: the metadata log has the ids, too, and a broker must start on a full disk.
    pub(crate) fn raise(&self, data_dir: &Path, end: ProducerId) {
        let mut stored = lock(&self.0);
        if end <= *stored {
            return;
        }
        match replace(&data_dir.join(FILE), &end.get().to_be_bytes()) {
            Ok(()) => *stored = end,
            Err(error) => tracing::warn!(
                target: "ringlog::control::log_dirs",
                directory = %data_dir.display(), %error,
                "cannot write {FILE}, so a restored metadata log may hand out producer ids twice: check the disk and its free space"
            ),
        }
    }
}
