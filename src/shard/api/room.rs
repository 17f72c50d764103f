//! The limit on the size of a response that describes many groups, offsets or transactions.

use std::cell::RefCell;

use crate::quota::budget::Payer;
use crate::quota::limit::Limit;
use crate::quota::peak::Peak;
use crate::shard::Shard;
use crate::shard::api::request::Request;

/// The message for a group that does not fit into the [`Room`] of its response.
pub(crate) const NO_ROOM: &str =
    "The response would be too large: describe fewer groups, or raise ringlog.response.max.bytes.";

/// The bytes that a response about groups, offsets or transactions may still get.
pub(crate) struct Room<'a> {
    responses: &'a RefCell<Peak>,
    payer: Payer,
    used: usize,
    max: usize,
}

impl<'a> Room<'a> {
    pub(crate) fn of(shard: &'a Shard, request: &Request) -> Room<'a> {
        Room {
            responses: &shard.refusals.responses,
            payer: Payer::from(request.peer.principal()),
            used: 0,
            max: shard.config().limit(Limit::Response),
        }
    }

    /// Returns false, and takes nothing, if the bytes do not fit.
    pub(crate) fn take(&mut self, bytes: usize) -> bool {
        let used = self.used + bytes;
        let fits = used <= self.max;
        self.responses.borrow_mut().note(used, fits, &self.payer);
        if fits {
            self.used = used;
        }
        fits
    }
}
