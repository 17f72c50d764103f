//! Reads the headers of records for groups with delayed delivery. That needs decompression, so a blocking thread does it.

use std::io;

use crate::base::{Offset, TimestampMs};
use crate::io::blocking;
use crate::io::send_queue::Piece;
use crate::log::locate::{BatchAt, Extent};
use crate::shard::shares::pieces;
use crate::share_partition::Rules;
use crate::share_partition::delay::Delays;

/// The records of a read that become available after `time`, from an offset on. `None` if the read ends before that offset.
pub(super) async fn find(
    (read, batches): (&[Piece], &[BatchAt]),
    from: Offset,
    time: TimestampMs,
    rules: &Rules,
) -> io::Result<Option<Delays>> {
    let first = batches.iter().find(|it| it.header.last_offset() >= from);
    let Some((first, last)) = first.zip(batches.last()) else {
        return Ok(None);
    };
    let extent = Extent {
        from: first.position,
        end: last.end(),
    };
    let (wanted, delay_ms_max) = (pieces::cut(read.to_vec(), extent), rules.delay_ms_max);
    blocking::search(move || {
        let log = pieces::bytes(&wanted)?;
        Ok(Some(Delays::find(&log, from, time, delay_ms_max)))
    })
    .await
}
