//! The description of a topology (KIP-1331): the application's processors and stores, which only tools read.
//!
//! It is in memory only, because Kafka has no record for it. The next coordinator asks a member again.

use bytes::Bytes;

use crate::base::MonoMs;
use crate::group::memory::{CountedBytes, Memory};
use crate::group::modern::Refusal;
use crate::limits::TOPOLOGY_DESCRIPTION_RETRY_MS;
use crate::protocol::ErrorCode;

#[derive(Debug)]
pub(super) enum Description {
    Missing,
    /// One member was asked. No other one is asked until this time.
    Asked(MonoMs),
    Stored {
        encoded: Bytes,
        _held: CountedBytes,
    },
}

impl Description {
    /// Returns true if the sender of a heartbeat should send the description.
    pub(super) fn ask(&mut self, now: MonoMs) -> bool {
        let is_due = match self {
            Description::Missing => true,
            Description::Asked(until) => now >= *until,
            Description::Stored { .. } => false,
        };
        if is_due {
            *self = Description::Asked(now.plus_ms(TOPOLOGY_DESCRIPTION_RETRY_MS));
        }
        is_due
    }

    pub(super) fn store(&mut self, encoded: Bytes, memory: &Memory) -> Result<(), Refusal> {
        let bytes = encoded.len();
        if !memory.has_spare(bytes) {
            let message = "This group or this core has no memory left for the description.";
            let failed = ErrorCode::StreamsTopologyDescriptionUpdateFailed;
            return Err(Refusal::new(failed, message));
        }
        *self = Description::Stored {
            encoded,
            _held: memory.hold(bytes),
        };
        Ok(())
    }

    pub(super) fn stored(&self) -> Option<Bytes> {
        match self {
            Description::Stored { encoded, .. } => Some(encoded.clone()),
            Description::Missing | Description::Asked(_) => None,
        }
    }
}
