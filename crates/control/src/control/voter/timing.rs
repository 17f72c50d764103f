//! Measures the syncs of the metadata log, and adapts the timeouts of elections to them.

use std::io;
use std::sync::atomic::Ordering;

use super::limits::SYNC_PROBE_MS;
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
        self.last_sync = clock::now().mono;
        let duration_ms = self.last_sync.0.saturating_sub(began.0);
        self.sync_times.record(duration_ms / syncs);
        let typical_ms = self.sync_times.typical_ms();
        self.shared.sync_ms.store(typical_ms, Ordering::Relaxed);
        self.adapt_timeouts();
        Ok(())
    }

    /// An idle cluster writes no metadata, so the samples of a short slow spell would delay every later failover.
    pub(super) async fn measure_slow_disk_again(&mut self) {
        let is_slow =
            Timeouts::new(None, None, self.sync_times.typical_ms()) != Timeouts::default();
        let is_idle =
            self.leader.is_some() && self.now.mono >= self.last_sync.plus_ms(SYNC_PROBE_MS);
        if is_slow && is_idle && !has(Defect::SlowSyncsAreNeverForgotten) {
            self.last_sync = self.now.mono;
            let committed = self.state.end();
            // A failed write leaves the previous file, which is still valid.
            let _ = self
                .measure_syncs(2, |files| files.write_committed(committed))
                .await;
        }
    }

    /// The slowest disk counts, because any controller may be needed for a majority. A controller that has been silent for twice
    /// its own timeout is down.
    pub(super) fn adapt_timeouts(&mut self) {
        let running = self.contacts.values().filter(|it| {
            let silence_ms = 2 * Timeouts::new(None, None, it.sync_ms).leader_ms;
            self.now.mono < it.heard.plus_ms(silence_ms.cast_signed())
        });
        let reported = running.map(|it| it.sync_ms);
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
