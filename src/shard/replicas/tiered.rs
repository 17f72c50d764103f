//! Keeps replicas of topics with tiered storage offline, on a broker without it.
//!
//! Their oldest records are only in remote storage. As leader, this broker would announce its first local offset as the log
//! start, and Kafka's brokers would then delete the remote segments.

use std::rc::Rc;

use crate::metadata::{Change, INCOMPLETE, LOST, Step};
use crate::node::calls::control::MovedReplicas;
use crate::shard::calls::spawn;
use crate::shard::hosted::Hosted;
use crate::shard::replicas::Replication;

impl Replication {
    /// Takes a replica offline whose topic is tiered, before it gets a role or the topic's retention.
    pub(crate) fn stop_tiered(self: &Rc<Self>, hosted: &Rc<Hosted>) {
        tracing::error!(
            partition = %hosted.name(),
            "the topic has tiered storage (remote.storage.enable), but this broker has no remote storage configured, so this replica \
             is offline: restart the broker with ringlog.remote.url, or with Kafka's settings remote.log.storage.* and rsm.config.*"
        );
        self.partitions.storage.stop(hosted);
    }

    /// Reports a lost directory for such replicas, so that the controller takes them out of the ISR and never elects them. The
    /// report of their real directory, which follows each start, changes the partition and so leads here again.
    pub(crate) fn report_tiered(self: &Rc<Self>, steps: &[Step<'_>]) {
        let image = self.partitions.image();
        let me = image.settings().node_id;
        // The last replica in sync stays: nobody could take over, and the controller would not elect it when it returns.
        let must_leave = |step: &&Step<'_>| {
            step.topic.partition(step.partition).is_some_and(|info| {
                let has_left =
                    [Some(LOST), Some(INCOMPLETE)].contains(&info.reported_directory(me));
                !has_left && info.isr.iter().any(|node| *node != me)
            })
        };
        let tiered = steps.iter().filter(|step| {
            matches!(step.change, Change::Create { .. } | Change::Configure)
                && step.topic.lacks_store(image.settings())
        });
        let moved = MovedReplicas {
            partitions: tiered.filter(must_leave).map(Step::id).collect(),
            directory: LOST,
        };
        if moved.partitions.is_empty() || !image.names_directories() {
            return;
        }
        let hub = self.hub.clone();
        spawn(async move {
            if hub.ask_control(moved).await != Some(Ok(())) {
                tracing::warn!(
                    "cannot tell the controller that replicas of tiered topics are offline: trying again at the next change of their \
                     partitions"
                );
            }
        });
    }
}
