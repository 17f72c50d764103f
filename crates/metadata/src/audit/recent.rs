//! The topics that a connection has read or written lately. A line for each request would be more data than the records.

use std::collections::HashSet;
use std::hash::BuildHasher;

use crate::base::MonoMs;
use crate::limits::{AUDIT_RECENT_MAX, AUDIT_REPEAT_MS};
use crate::protocol::ApiKey;

#[derive(Default, Debug)]
pub struct Recent {
    /// Hashes, because a client chooses the length of the names. It does not know their key.
    seen: HashSet<u64>,
    until: Option<MonoMs>,
}

impl Recent {
    /// True if this use of a topic needs a line.
    pub fn is_new(&mut self, api: ApiKey, topic: &str, now: MonoMs) -> bool {
        if self.until.is_none_or(|until| now >= until) || self.seen.len() >= AUDIT_RECENT_MAX {
            self.seen.clear();
            self.until = Some(now.plus_ms(AUDIT_REPEAT_MS));
        }
        self.seen.insert(self.seen.hasher().hash_one((api, topic)))
    }
}
