//! Checks a leader's response before a follower or a repair uses any of it.
//!
//! A batch's checksum covers neither its base offset nor its leader epoch. A changed one looks like a gap or an election, and
//! only the next batch contradicts it. So one fault refuses the whole response. The replica then asks for the same offset again,
//! which makes the leader check that place.

use thiserror::Error;

use crate::base::{LeaderEpoch, Offset};
use crate::protocol::records::{BatchFault, BatchHeader, BatchView};

/// The records that a replica has asked its leader for.
#[derive(Clone, Copy, Debug)]
pub struct Wanted {
    /// The fetch offset.
    pub from: Offset,
    /// The batches from this offset on are not needed, so their damage does not count.
    pub to: Offset,
    /// True if `from` may be within the first batch, as a log start offset may.
    pub may_be_within: bool,
    pub leader_epoch: LeaderEpoch,
}

/// The reasons why a response is refused.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum Refused {
    #[error(transparent)]
    Batch(#[from] BatchFault),
    #[error("a batch begins at offset {found}, but {expected} or more was expected")]
    Offset { expected: Offset, found: Offset },
    #[error("the batch at offset {0} has an impossible last offset")]
    LastOffset(Offset),
    #[error("the leader epoch {} of the batch at offset {offset} is out of order", epoch.get())]
    Epoch { offset: Offset, epoch: LeaderEpoch },
}

impl Wanted {
    /// The complete batches at the front of `records` that may be used, with verified checksums.
    ///
    /// A last batch that begins after a gap or with a new epoch is left for the next fetch, unless a header follows it. The first
    /// batch is never left, so every log can be copied. The leader [compares](super::locate) that one with its neighbours.
    pub fn check<'a>(&self, records: &'a [u8]) -> Result<&'a [u8], Refused> {
        let (mut rest, mut confirmed) = (records, 0);
        let mut last: Option<BatchHeader> = None;
        while !rest.is_empty() {
            let header = match BatchHeader::parse(rest) {
                Err(BatchFault::Truncated { .. }) if last.is_some() => break,
                header => header?,
            };
            self.check_order(last.as_ref(), &header)?;
            let start = records.len() - rest.len();
            confirmed = start;
            let batch = match BatchView::first(rest) {
                Err(BatchFault::Truncated { .. }) if last.is_some() => break,
                batch => batch?,
            };
            batch.verify_checksum()?;
            // The next batch could repeat offsets otherwise, or have none left.
            if header.last_offset_delta < 0 || header.last_offset() == Offset(i64::MAX) {
                return Err(Refused::LastOffset(header.base_offset));
            }
            rest = rest.get(batch.bytes().len()..).unwrap_or_default();
            let end = last.map_or(self.from, |it| it.next_offset());
            let continues = header.base_offset <= end
                && last.is_none_or(|it| it.leader_epoch == header.leader_epoch);
            if continues || last.is_none() {
                confirmed = start + batch.bytes().len();
            }
            if continues && header.next_offset() >= self.to {
                break;
            }
            last = Some(header);
        }
        Ok(records.get(..confirmed).unwrap_or_default())
    }

    fn check_order(&self, last: Option<&BatchHeader>, header: &BatchHeader) -> Result<(), Refused> {
        let (found, epoch) = (header.base_offset, header.leader_epoch);
        let expected = last.map_or(self.from, BatchHeader::next_offset);
        let has_start = last.is_none()
            && self.may_be_within
            && found >= Offset::ZERO
            && header.last_offset() >= self.from;
        if found < expected && !has_start {
            return Err(Refused::Offset { expected, found });
        }
        // The replica's own last epoch is no lower bound. If that one were wrong, no response would ever be accepted.
        let lowest = last.map_or(NO_EPOCH, |it| it.leader_epoch);
        if epoch != NO_EPOCH && !(lowest..=self.leader_epoch).contains(&epoch) {
            let offset = found;
            return Err(Refused::Epoch { offset, epoch });
        }
        Ok(())
    }
}

/// The epoch of batches that Kafka has converted from older formats.
pub(super) const NO_EPOCH: LeaderEpoch = LeaderEpoch(-1);
