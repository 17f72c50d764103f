//! Replication quotas (KIP-73): limits for copying the replicas that a topic names. As in Kafka, replicas in the ISR never
//! wait. All cores share the limits.

use std::sync::Arc;

use crate::base::NodeId;
use crate::io::clock::mono_us;
use crate::metadata::config::ThrottledReplicas;
use crate::quota::{Bucket, BucketKey, Copies, Rate};
use crate::shard::hosted::Hosted;
use crate::shard::partitions::Partitions;

impl Partitions {
    /// True if a replica on another broker, or on this one, may not copy more records of the partition now.
    pub fn is_held_up(&self, hosted: &Hosted, copies: Copies, replica: NodeId) -> bool {
        let Some(bucket) = self.copies_bucket(hosted, copies) else {
            return false;
        };
        let image = self.image();
        let info = image.partition(hosted.id.topic, hosted.id.partition);
        let is_in_sync = info.is_some_and(|info| info.isr.contains(&replica));
        !is_in_sync && bucket.wait_ms(mono_us()) > 0
    }

    /// True if a quota counts these copies.
    pub(crate) fn is_limited(&self, hosted: &Hosted, copies: Copies) -> bool {
        self.copies_bucket(hosted, copies).is_some()
    }

    /// Counts copied records.
    pub fn count_copied(&self, hosted: &Hosted, copies: Copies, bytes: u64) {
        if bytes > 0
            && let Some(bucket) = self.copies_bucket(hosted, copies)
        {
            bucket.take(bytes as f64, mono_us());
        }
    }

    /// The time for which a move between data directories must rest.
    pub fn move_rest_ms(&self, hosted: &Hosted) -> u64 {
        let bucket = self.copies_bucket(hosted, Copies::BetweenDirectories);
        bucket.map_or(0, |it| it.wait_ms(mono_us()).unsigned_abs().into())
    }

    /// The bucket that counts these copies, if they are limited.
    fn copies_bucket(&self, hosted: &Hosted, copies: Copies) -> Option<Arc<Bucket>> {
        let (topic, config) = (hosted.topic.borrow(), self.config());
        let limited = match copies {
            Copies::ToFollowers => &topic.config.leader_throttled,
            Copies::FromLeaders => &topic.config.follower_throttled,
            Copies::BetweenDirectories => &ThrottledReplicas::All,
        };
        if !limited.has(hosted.id.partition, config.node_id) {
            return None;
        }
        let rate = Rate {
            per_second: config.copies_per_second(copies)?,
            burst_seconds: config.copies_burst_seconds(copies),
            initial_seconds: 1.0,
        };
        let key = BucketKey::Copies(copies);
        Some(self.quota_buckets.get(key, rate, mono_us()))
    }
}
