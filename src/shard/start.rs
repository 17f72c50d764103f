//! The arguments with which a shard starts.

use std::sync::Arc;

use ringlog_security::audit::Audit;

use crate::base::{Offset, ShardId, TopicId, TopicPartition};
use crate::io::listener::BoundListener;
use crate::limits::{OPEN_FILES_PER_SHARD_MAX, PROCESS_DESCRIPTORS, SHARD_DESCRIPTORS};
use crate::log::scrub::Damage;
use crate::mesh::Endpoint;
use crate::metadata::ClusterImage;
use crate::net::listeners::Certificates;
use crate::node::calls::Message;
use crate::node::links::LinkBoard;
use crate::node::log_dirs::LogDirs;
use crate::node::metrics::ShardMetrics;
use crate::partition::Partition;
use crate::quota::{Buckets, ConnectionCounts};
use crate::shard::active_set::ActiveSet;
use crate::shard::memory::Memory;
use crate::shard::tiered::Tiered;
use crate::telemetry::Telemetry;

/// Everything that a shard needs at its start.
pub struct ShardStart {
    pub id: ShardId,
    /// The number of shards.
    pub shards: usize,
    /// The data directories.
    pub log_dirs: Arc<LogDirs>,
    /// The cluster's state at the start.
    pub image: Arc<ClusterImage>,
    /// The partitions of this shard that were on disk.
    pub recovered: Vec<RecoveredPartition>,
    /// Its share of the process's open files.
    pub descriptors: Descriptors,
    /// The shard's end of the mesh.
    pub mesh: Endpoint<Message>,
    /// Its sockets, for each listener.
    pub listeners: Vec<ShardListener>,
    /// The certificates of listeners with TLS.
    pub certificates: Certificates,
    /// The audit log, if the broker has one.
    pub audit: Option<Arc<Audit>>,
    /// The metrics of all shards, by shard.
    pub metrics: Arc<[ShardMetrics]>,
    /// The usage of all quotas, on all shards.
    pub quota_buckets: Arc<Buckets>,
    /// The open connections of all shards.
    pub connection_counts: Arc<ConnectionCounts>,
    /// The metrics that clients push, to any shard.
    pub telemetry: Arc<Telemetry>,
    /// Remote storage, if the broker has it.
    pub(crate) tiered: Option<Arc<Tiered>>,
    /// The memory budgets of all shards.
    pub(crate) memory: Arc<Memory>,
    /// What the threads of cluster links share with the shards.
    pub(crate) link_board: Arc<LinkBoard>,
    /// Set with adaptive placement.
    pub(crate) active_set: Option<Arc<ActiveSet>>,
}

/// The sockets of a shard for one listener.
pub struct ShardListener {
    pub name: Arc<str>,
    /// The socket on the port that all shards share.
    pub shared: BoundListener,
    /// The socket on the core's own port, if cores are advertised as nodes.
    pub own: Option<BoundListener>,
}

/// The limits of a shard's open files and connections.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Descriptors {
    /// The number of open segment files. Each needs two descriptors.
    pub segment_files: usize,
    pub connections: usize,
}

impl Descriptors {
    /// A shard's share of the process's limit of open files. Up to half of it is for segments, and the rest for
    /// connections. More connections would leave too few descriptors for segments.
    pub fn of_shard(nofile: u64, shards: usize) -> Descriptors {
        let nofile = usize::try_from(nofile).unwrap_or(usize::MAX);
        let own = nofile.saturating_sub(PROCESS_DESCRIPTORS) / shards.max(1);
        let left = own.saturating_sub(SHARD_DESCRIPTORS);
        let segment_files = (left / 4).clamp(1, OPEN_FILES_PER_SHARD_MAX);
        Descriptors {
            segment_files,
            connections: left.saturating_sub(2 * segment_files),
        }
    }
}

/// A partition that recovery found.
pub struct RecoveredPartition {
    pub id: TopicPartition,
    /// Its state, created with [`log_config`](crate::shard::partitions::settings::log_config) and
    /// [`Partition::recovered`].
    pub state: Partition,
    /// The bytes of the active segment's last, partial page.
    pub tail_page: Vec<u8>,
    /// True if all its files are complete, as after a clean shutdown.
    pub is_closed: bool,
    /// True if recovery has read its batches and synced them. Its recovery point is then not written yet.
    pub was_scanned: bool,
    /// The data directory that it was moving to.
    pub moves_to: Option<TopicId>,
    /// The records of segments whose files are missing.
    pub(crate) damages: Vec<Damage>,
    /// The segments among these in which earlier transactions may have ended.
    pub(crate) lost_markers: Vec<Offset>,
}

#[cfg(test)]
impl ShardStart {
    /// The only shard of a broker without listeners.
    pub(super) fn alone(data_dir: &std::path::Path, image: ClusterImage) -> ShardStart {
        use crate::mesh::{MeshBounds, connect};

        let mut mesh = connect(1, MeshBounds::for_shards(1)).expect("a mesh");
        ShardStart {
            id: ShardId(0),
            shards: 1,
            image: Arc::new(image),
            log_dirs: Arc::new(LogDirs::one(data_dir, false)),
            recovered: Vec::new(),
            descriptors: Descriptors {
                segment_files: 8,
                connections: 1,
            },
            mesh: mesh.shards.remove(0),
            certificates: Default::default(),
            audit: None,
            listeners: Vec::new(),
            metrics: Arc::from([Default::default()]),
            quota_buckets: Arc::default(),
            connection_counts: Arc::default(),
            telemetry: Arc::default(),
            tiered: None,
            memory: Arc::default(),
            link_board: Arc::default(),
            active_set: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::SHARD_DESCRIPTORS_MIN;

    #[test]
    fn descriptors_are_never_promised_twice() {
        for shards in [1, 2, 7, 256] {
            let least = PROCESS_DESCRIPTORS + shards * SHARD_DESCRIPTORS_MIN;
            for nofile in [least, least + 1000, 1 << 20] {
                let share = Descriptors::of_shard(nofile as u64, shards);
                let used = 2 * share.segment_files + share.connections + SHARD_DESCRIPTORS;
                assert!(PROCESS_DESCRIPTORS + shards * used <= nofile, "{share:?}");
                assert!(
                    share.segment_files >= 8 && share.connections >= 16,
                    "{share:?}"
                );
            }
        }
        let plenty = Descriptors::of_shard(1 << 20, 2);
        assert_eq!(plenty.segment_files, OPEN_FILES_PER_SHARD_MAX);
        assert!(plenty.connections > 500_000);
    }
}
