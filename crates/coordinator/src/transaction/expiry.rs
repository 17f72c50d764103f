//! Removes transactional ids that were not used for `transactional.id.expiration.ms`.
//!
//! A pass visits all ids in steps, and the core serves requests between them.

use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;

use super::Effects;
use super::coordinator::{Change, Coordinator};
use super::records::tombstone;
use super::state::State;
use crate::base::Now;
use crate::limits;
use crate::protocol::ErrorCode;

impl Coordinator {
    /// One step of a pass.
    pub(super) fn expire(&mut self, now: Now, out: &mut Effects) {
        let after = self.expiry.after.take();
        let bounds = (after.as_deref().map_or(Unbounded, Excluded), Unbounded);
        let clock = self.expiry.clock.unwrap_or(now);
        let unused_since = clock.wall.0.saturating_sub(self.config.id_expiration_ms);
        let (mut visited, mut key_bytes) = (0, 0);
        let (mut ids, mut records) = (Vec::new(), Vec::new());
        for (id, entry) in self.ids.range_mut::<str, _>(bounds) {
            visited += 1;
            let may_expire = entry.now.state != State::Ongoing && !entry.is_changing;
            if may_expire
                && entry.now.updated.0 <= unused_since
                && let Ok(record) = tombstone(id)
            {
                entry.is_changing = true;
                key_bytes += record.key.len();
                ids.push(Arc::clone(id));
                records.push(record);
            }
            if visited >= limits::TRANSACTIONAL_IDS_PER_STEP
                || key_bytes >= limits::GROUP_TOMBSTONE_BYTES_PER_APPEND
            {
                self.expiry.after = Some(Arc::clone(id));
                break;
            }
        }
        if self.expiry.after.is_none() {
            self.begin_expiry(now);
        }
        if !ids.is_empty() {
            self.append(records, Change::Remove(ids), out);
        }
    }

    pub(super) fn on_expired(&mut self, ids: Vec<Arc<str>>, result: Result<(), ErrorCode>) {
        for id in ids {
            match result {
                Ok(()) => self.remove(&id),
                Err(_) => {
                    if let Some(entry) = self.ids.get_mut(&id) {
                        entry.is_changing = false;
                    }
                }
            }
        }
    }
}
