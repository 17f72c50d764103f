//! Tells Ringlog's active controller where this broker's replicas of leaderless partitions end.

use std::io;

use super::link::{Cluster, Link};
use crate::base::MonoMs;
use crate::io::clock;
use crate::limits::LOG_END_REPEAT_MS;
use crate::metadata::compares_logs;
use crate::node::leaderless::LeaderlessReplicas;
use crate::protocol::messages::{RinglogLogEndsRequest, RinglogLogEndsResponse};

/// The last report that a controller has accepted.
#[derive(Default)]
pub(super) struct LogEndReporter {
    version: u64,
    /// A new active controller has no reports, so they are repeated from this time on.
    repeat_at: MonoMs,
}

impl LogEndReporter {
    pub(super) async fn report_if_due(
        &mut self,
        cluster: &Cluster,
        replicas: &LeaderlessReplicas,
        link: &mut Link,
    ) -> io::Result<()> {
        let (version, has_replicas) = replicas.version();
        let now = clock::now().mono;
        let is_due = has_replicas && (version != self.version || now >= self.repeat_at);
        if !is_due || !compares_logs(&cluster.versions()) {
            return Ok(());
        }
        let request = RinglogLogEndsRequest {
            broker_id: cluster.node.get(),
            broker_epoch: cluster.broker_epoch(),
            replicas: replicas.log_ends(),
        };
        let response: RinglogLogEndsResponse = match link.call(cluster, &request).await {
            // Another controller has taken over since the versions were read.
            Err(error) if error.kind() == io::ErrorKind::Unsupported => return Ok(()),
            answer => answer?.read()?,
        };
        if response.error_code == 0 {
            self.version = version;
            self.repeat_at = now.plus_ms(LOG_END_REPEAT_MS);
        }
        Ok(())
    }
}
