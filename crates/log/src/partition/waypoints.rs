//! When a replica stores its [waypoints](crate::log::waypoints).

use super::Partition;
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

    /// Call this before a truncation begins to change the files.
    pub fn on_waypoint_stored(&mut self) {
        self.log.on_waypoint_stored();
    }
}
