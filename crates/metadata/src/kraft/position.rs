//! The position of a committed batch in the metadata log, with enough detail to recognize that batch again.

use serde_json::{Value, json};

use crate::base::{LeaderEpoch, Offset};
use crate::protocol::records::BatchHeader;

/// Identifies a batch. An offset and an epoch are not enough: a cluster that was founded again, or restored from old
/// volumes, uses the same numbers for other records. The checksum covers the records and their timestamps.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BatchPosition {
    pub base: Offset,
    /// The offset after its last record.
    pub end: Offset,
    pub epoch: LeaderEpoch,
    /// The epoch of the batch before it, which a fetch from `base` must name.
    pub previous_epoch: LeaderEpoch,
    pub checksum: u32,
}

impl BatchPosition {
    pub fn of(header: &BatchHeader, previous_epoch: LeaderEpoch) -> BatchPosition {
        BatchPosition {
            base: header.base_offset,
            end: header.next_offset(),
            epoch: header.leader_epoch,
            previous_epoch,
            checksum: header.crc,
        }
    }

    /// Reads the text of [`BatchPosition::format`]. Returns `None` if the text is damaged.
    pub fn parse(text: &str) -> Option<BatchPosition> {
        let fields: Value = serde_json::from_str(text).ok()?;
        let number = |name| fields.get(name)?.as_i64().filter(|it| *it >= 0);
        let epoch = |name| i32::try_from(number(name)?).ok().map(LeaderEpoch);
        let position = BatchPosition {
            base: Offset(number("baseOffset")?),
            end: Offset(number("endOffset")?),
            epoch: epoch("epoch")?,
            previous_epoch: epoch("previousEpoch")?,
            checksum: number("checksum")?.try_into().ok()?,
        };
        (position.base < position.end && position.previous_epoch <= position.epoch)
            .then_some(position)
    }

    pub fn format(&self) -> String {
        let fields = json!({
            "baseOffset": self.base.get(),
            "endOffset": self.end.get(),
            "epoch": self.epoch.get(),
            "previousEpoch": self.previous_epoch.get(),
            "checksum": self.checksum,
        });
        format!("{fields}\n")
    }
}
