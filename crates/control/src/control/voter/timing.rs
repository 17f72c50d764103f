//! Measures the syncs of the metadata log, and adapts the timeouts of elections to them.

use std::io;
use std::sync::atomic::Ordering;

use super::machine::Machine;
use crate::base::defects::{Defect, has};
use crate::control::metadata_log::replicated::ReplicatedLog;
use crate::io::clock;
use crate::io::worker::syncing;
use crate::limits::CONTROLLER_SILENCE_MS_MAX;
use crate::quorum::timers::Timeouts;

impl Machine {
    /// Runs a write that consists of this many syncs, and records their duration.
    pub(super) async fn measure_syncs(
        &mut self,
        syncs: u64,
        write: impl FnOnce(&mut ReplicatedLog) -> io::Result<()>,
    ) -> io::Result<()> {
        let began = clock::now().mono;
        syncing(|| write(&mut self.files)).await?;
        let duration_ms = clock::now().mono.0.saturating_sub(began.0);
        self.sync_times.record(duration_ms / syncs);
        let typical_ms = self.sync_times.typical_ms();
        self.shared.sync_ms.store(typical_ms, Ordering::Relaxed);
        self.adapt_timeouts();
        Ok(())
    }

    /// The slowest disk counts, because any controller may be needed for a majority.
    pub(super) fn adapt_timeouts(&mut self) {
        let reported = self.contacts.values().map(|it| it.sync_ms);
        let sync_ms = reported.fold(self.sync_times.typical_ms(), u64::max);
        let sync_ms = if has(Defect::TimeoutsIgnoreSyncs) {
            0
        } else {
            sync_ms
        };
        let setting = |name| self.shared.config.quorum_timeout_ms(name);
        self.replica.set_timeouts(Timeouts::new(
            setting("controller.quorum.fetch.timeout.ms"),
            setting("controller.quorum.election.timeout.ms"),
            sync_ms,
        ));
        // A controller accepts no message while it syncs.
        let busy_ms = Timeouts::new(None, None, sync_ms).leader_ms;
        let request_ms = setting("controller.quorum.request.timeout.ms");
        let request_ms = request_ms.unwrap_or(CONTROLLER_SILENCE_MS_MAX).max(busy_ms);
        self.shared
            .request_timeout_ms
            .store(request_ms, Ordering::Relaxed);
    }
}
