//! Appends the batches of a source, and those with which a link fills gaps and promotes a partition.

use std::rc::Rc;
use std::time::Duration;

use ringlog_log::linking::Fault;
use ringlog_log::linking::batches::copied_header;
use ringlog_log::linking::position::gap_end;

use super::connection::check;
use super::copier::{Copier, Mirror};
use crate::base::{Now, Offset, TimestampMs};
use crate::io::clock;
use crate::io::executor::yield_to_io;
use crate::io::timer::sleep;
use crate::limits::{COPIED_BYTES_PER_TURN, COPIED_PARTITIONS_PER_TURN, LINK_RETRY_MS_MIN};
use crate::partition::{AppendError, Effects, GapStep, Partition};
use crate::protocol::ErrorCode;
use crate::protocol::messages::fetch::PartitionData;
use crate::protocol::records::{BatchHeader, BatchView, Batches};
use crate::shard::hosted::Hosted;
use crate::shard::partitions::Partitions;
use crate::shard::partitions::append::put;

/// The result of a response for one partition.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Taken {
    Done,
    /// The response is needed again once the followers have the whole log.
    NotYet,
}

/// Appends the records of one response, in turns that are short enough for the core.
pub(super) struct Appender<'a> {
    copier: &'a Copier,
    /// The work since other tasks had their turn.
    partitions: usize,
    bytes: usize,
}

impl Appender<'_> {
    pub(super) fn new(copier: &Copier) -> Appender<'_> {
        Appender {
            copier,
            partitions: 0,
            bytes: 0,
        }
    }

    /// Takes the answer to a fetch from the copy's end, or from `source_start` if that is higher.
    pub(super) async fn take(
        &mut self,
        mirror: &Mirror,
        source_start: Offset,
        data: &PartitionData<'_>,
    ) -> Result<Taken, Fault> {
        check(data.error_code)?;
        let (start, end) = (Offset(data.log_start_offset), Offset(data.high_watermark));
        // The next verification finds out what has happened.
        if data.diverging_epoch.epoch >= 0 || end < start {
            return Err(Fault::Refused(ErrorCode::OffsetOutOfRange));
        }
        if !mirror.may_copy() {
            return Ok(Taken::NotYet);
        }
        let (offsets, follows_start) = (
            (start.max(source_start), end),
            !self.copier.settings.keeps_records,
        );
        let storage = &self.copier.partitions.storage;
        storage.change(&mirror.hosted, |state, effects| {
            state.hear_of_source(clock::now(), offsets, follows_start, effects);
        });
        let mut rest = data.records.map_or(&[][..], |it| it.inline());
        let mut has_copied = false;
        loop {
            let first_bytes = BatchHeader::parse(rest).map_or(0, |it| it.size_bytes());
            let part = &rest[..rest.len().min(first_bytes.max(COPIED_BYTES_PER_TURN))];
            let Some(copied) = self.copy(mirror, part, source_start, end)? else {
                mirror.note_success(has_copied);
                return Ok(Taken::NotYet);
            };
            rest = &rest[copied..];
            has_copied |= copied > 0;
            self.count(copied).await;
            if copied == 0 || rest.is_empty() || !mirror.may_copy() {
                mirror.note_success(has_copied || mirror.hosted.end().1 >= end);
                return Ok(Taken::Done);
            }
        }
    }

    /// The partitions of one turn share a block of the journal.
    async fn count(&mut self, bytes: usize) {
        (self.partitions, self.bytes) = (self.partitions + 1, self.bytes + bytes);
        if self.partitions >= COPIED_PARTITIONS_PER_TURN || self.bytes >= COPIED_BYTES_PER_TURN {
            (self.partitions, self.bytes) = (0, 0);
            yield_to_io().await;
        }
    }

    /// Copies the batches at the front of `records`, and returns their bytes. `None` if the partition has to wait.
    fn copy(
        &self,
        mirror: &Mirror,
        records: &[u8],
        source_start: Offset,
        committed: Offset,
    ) -> Result<Option<usize>, Fault> {
        let (hosted, now) = (&mirror.hosted, clock::now());
        let retention_ms = hosted.topic.borrow().config.delete_retention_ms;
        let kept_since = TimestampMs(now.wall.0.saturating_sub(retention_ms));
        let checked =
            (hosted.state.borrow_mut()).check_from_source(now, records, (committed, kept_since))?;
        let mut writer = Writer::new(&self.copier.partitions, hosted, now);
        if hosted.end().1 < source_start {
            let first = BatchHeader::parse(checked).ok().map(|it| it.base_offset);
            let next = gap_end(first, source_start, committed);
            if !self.step_over_deleted(&mut writer, next, source_start)? {
                return Ok(None);
            }
        }
        for batch in Batches::new(checked).flatten() {
            let header = copied_header(&batch, hosted.state.borrow().log().epochs().latest());
            if !writer.close_gap(|state| state.step_to_batch(&header), |_| ())?
                || writer.append(&header, &batch).is_err()
            {
                return Ok(None);
            }
        }
        Ok(Some(checked.len()))
    }

    fn step_over_deleted(
        &self,
        writer: &mut Writer<'_>,
        next: Offset,
        source_start: Offset,
    ) -> Result<bool, Fault> {
        let (hosted, now, mut lost) = (writer.hosted, writer.now, 0);
        let from = hosted.end().1;
        let note = |header: &BatchHeader| {
            let mut state = hosted.state.borrow_mut();
            lost += state.note_deleted_at_source(header.next_offset(), source_start);
        };
        let is_closed = writer.close_gap(|state| state.step_over_deleted(now, next), note)?;
        if lost > 0 && self.copier.may_warn() {
            tracing::error!(
                link = self.copier.settings.name, partition = %hosted.name(), from = from.get(), to = next.get(),
                "the source has deleted records before the link could copy them: the copy continues after them"
            );
        }
        Ok(is_closed)
    }
}

/// Appends batches to one partition, and starts their I/O when it is dropped.
struct Writer<'a> {
    partitions: &'a Rc<Partitions>,
    hosted: &'a Rc<Hosted>,
    now: Now,
    effects: Effects,
}

impl<'a> Writer<'a> {
    fn new(partitions: &'a Rc<Partitions>, hosted: &'a Rc<Hosted>, now: Now) -> Writer<'a> {
        Writer {
            partitions,
            hosted,
            now,
            effects: Effects::new(),
        }
    }

    fn append(&mut self, header: &BatchHeader, batch: &BatchView<'_>) -> Result<(), AppendError> {
        let Writer {
            partitions,
            hosted,
            now,
            effects,
        } = self;
        let plan = hosted
            .state
            .borrow_mut()
            .copy(*now, header, batch, effects)?;
        put(
            partitions,
            hosted,
            &plan,
            header,
            batch.payload(),
            None,
            *now,
        );
        Ok(())
    }

    /// Appends a batch that the partition has built.
    fn append_own(&mut self, bytes: &[u8]) -> Result<(), AppendError> {
        let batch = BatchView::first(bytes).map_err(|_| AppendError::NotNext)?;
        self.append(batch.header(), &batch)
    }

    /// Takes the steps over a gap that are possible now, and shows each batch to `before` first. Returns true if the gap is closed.
    fn close_gap(
        &mut self,
        step: impl Fn(&Partition) -> Result<GapStep, Fault>,
        mut before: impl FnMut(&BatchHeader),
    ) -> Result<bool, Fault> {
        loop {
            let step = step(&self.hosted.state.borrow())?;
            let GapStep::Append(bytes) = step else {
                return Ok(step == GapStep::Closed);
            };
            BatchHeader::parse(&bytes).iter().for_each(&mut before);
            if self.append_own(&bytes).is_err() {
                return Ok(false);
            }
        }
    }
}

impl Drop for Writer<'_> {
    fn drop(&mut self) {
        (self.partitions.storage).apply(self.hosted, &mut self.effects);
    }
}

/// Appends the batches of a partition's promotion. It takes writes once they are committed.
pub(super) async fn promote(partitions: Rc<Partitions>, hosted: Rc<Hosted>) {
    let may_begin = || {
        let state = hosted.state.borrow();
        !(state.is_truncating() || state.doubts_end()) || hosted.is_closed()
    };
    hosted.progress.until(may_begin).await;
    loop {
        let now = clock::now();
        let Some(batch) = hosted.state.borrow_mut().next_promotion_batch(now) else {
            return;
        };
        let appended = Writer::new(&partitions, &hosted, now).append_own(&batch);
        match appended {
            Ok(()) => yield_to_io().await,
            Err(AppendError::NoSpace) => {
                sleep(Duration::from_millis(LINK_RETRY_MS_MIN as u64)).await
            }
            Err(_) => return, // The next leader continues.
        }
    }
}
