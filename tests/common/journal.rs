//! Gets Ringlog's journal going, and replays it.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::Duration;

use super::broker::{field, ringlog_binary};
use super::wire::{batch, produce_to_all};
use super::{Broker, wait_until};

pub const FOLDER: &str = "journal.run-ringlog-log-replay-before-kafka";

/// Produces to a topic of its own until the journals of all cores and data directories take every small append.
pub fn warm_up(broker: &Broker) {
    let shards: i32 = field(broker.ready_line(), "shards=").expect("Ringlog");
    let partitions = 6 * shards.max(2);
    let mut connection = broker.connect();
    if connection.metadata("warm-up").topics[0]
        .partitions
        .is_empty()
    {
        connection.create_topic("warm-up", partitions, &[]);
    }
    wait_until("a journal on each core", Duration::from_secs(60), || {
        let misses = broker.metric("ringlog_journal_misses_total");
        let bytes = broker.metric("ringlog_journal_written_bytes_total");
        connection.call(
            7,
            &produce_to_all("warm-up", partitions, -1, batch(&[b"warm"])),
        );
        broker.metric("ringlog_journal_misses_total") == misses
            && broker.metric("ringlog_journal_written_bytes_total") > bytes
    });
}

/// The files of the journals in a data directory.
pub fn files(data_dir: &Path) -> Vec<PathBuf> {
    super::files::with_extension(&data_dir.join(FOLDER), "journal")
}

/// Runs `ringlog log replay`.
pub fn replay(data_dir: &Path, flags: &[&str]) -> Output {
    let mut command = Command::new(ringlog_binary());
    command.args(["log", "replay", "--data-dir"]).arg(data_dir);
    command.args(flags).output().expect("the binary starts")
}
