//! When a replica stores its [waypoints](crate::log::waypoints).

use super::{Effects, Partition};
use crate::base::Offset;
use crate::log::SparseIndex;
use crate::log::waypoints::WaypointWrite;

#[doc(hidden)]
impl Partition {
    /// The waypoint to store now, if the newest segment has grown by `distance` bytes. It is returned until it is stored.
    pub fn next_waypoint(&mut self, distance: u32) -> Option<WaypointWrite> {
        if self.unavailable().is_some() || self.is_truncating() {
            return None;
        }
        // Records that only the journal has do not count: an operator may give those up.
        let synced = self.writes.synced_offset();
        self.log.next_waypoint(&self.transactions, distance, synced)
    }

    /// The bytes that the segment has got since its last sync.
    #[inline]
    pub fn unsynced_bytes(&self) -> u32 {
        self.writes.unsynced_bytes()
    }

    /// Syncs the segment although nobody waits, so that the next waypoint can be stored.
    pub fn sync_for_waypoint(&mut self, out: &mut Effects) {
        // A later end would put off the sync that is wanted already, on a slow disk for ever.
        if self.unavailable().is_none() && !self.writes.is_segment_sync_wanted() {
            if !self.is_truncating() {
                // An earlier one would leave all that this sync covers for a start to read.
                (self.log).renew_waypoint(&self.transactions, self.writes.synced_offset());
            }
            self.writes.want_segment_sync(self.log.log_end_offset());
            self.pump(out);
        }
    }

    /// Call this before a truncation begins to change the files.
    pub fn on_waypoint_stored(&mut self) {
        self.log.on_waypoint_stored();
    }

    /// The active segment and its index entries that should move to the files, if there are more than `entries_max`.
    pub fn index_to_evict(&self, entries_max: usize) -> Option<(Offset, SparseIndex)> {
        if self.unavailable().is_some() || self.is_truncating() {
            return None;
        }
        let index = self.log.index_to_evict(entries_max)?;
        Some((self.log.active().segment.base_offset, index))
    }

    /// Takes what [`index_to_evict`](Self::index_to_evict) has returned, once the files have it.
    pub fn evict_index(&mut self, segment: Offset, stored: &SparseIndex) {
        self.log.evict_index(segment, stored);
    }
}
