//! Reads records that only remote storage has, with their aborted transactions, and searches them by time.

use std::io;
use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;

use bytes::Bytes;

use super::cache::Need;
use super::loads::Wanted;
use super::state::{Miss, Remote};
use crate::base::defects::{Defect, has};
use crate::base::{Offset, TimestampMs};
use crate::io::{blocking, clock};
use crate::limits::SEARCH_BYTES_MAX;
use crate::log::evicted_aborts::AbortLookup;
use crate::log::locate::{RecordAt, find_record_at};
use crate::log::{ScanFrom, TimeSearch};
use crate::protocol::ErrorCode;
use crate::shard::hosted::Hosted;
use crate::tier::markers::SeenAbort;
use crate::tier::remote_log::{Place, RemoteLog};
use crate::tier::segment::Lineage;
use crate::tier::window::Window;

pub(crate) struct Read {
    /// From the first offset to the end of what the client may read.
    pub offsets: Range<Offset>,
    pub max_bytes: usize,
    pub min_one_batch: bool,
    pub needs_aborts: bool,
    /// False if the response is full. Its loads then take no memory from other readers.
    pub has_room: bool,
}

pub(crate) enum Found {
    Records {
        /// A copy, so that a slow client keeps no window from other readers.
        bytes: Bytes,
        end: Offset,
        aborted: AbortLookup,
    },
    /// Compaction has left no record before this offset.
    Gap(Offset),
}

fn now<'a>(hosted: &'a Rc<Hosted>, place: &'a Place) -> Wanted<'a> {
    Wanted {
        hosted,
        segment: &place.segment,
        need: Need::Now,
    }
}

impl Remote {
    pub(crate) fn read(self: &Rc<Self>, hosted: &Rc<Hosted>, read: &Read) -> Result<Found, Miss> {
        let from = read.offsets.start;
        let place = self.place(hosted, from)?;
        if read.has_room && self.memory.copy_room() == 0 {
            self.await_copy_room(hosted);
            return Err(Miss::Pending);
        }
        let need = if read.has_room { Need::Now } else { Need::Soon };
        let wanted = Wanted {
            need,
            ..now(hosted, &place)
        };
        self.pass_behind(hosted, from, (place.segment.id, None));
        let layout = self.layout(wanted)?;
        let offsets = from..read.offsets.end.min(place.end);
        for index in layout.window_at(from)..layout.window_count() {
            self.pass_behind(hosted, from, (place.segment.id, Some(index)));
            let window = self.window(wanted, &layout, index);
            self.read_ahead(hosted, from, (place.clone(), index));
            let window = window?;
            layout.note_end(index, window.offsets().end);
            if window.offsets().start >= offsets.end {
                break;
            }
            let batches = window.read(offsets.clone(), read.max_bytes, read.min_one_batch);
            let Some((bytes, end)) = batches else {
                self.pass((place.segment.id, Some(index)));
                continue;
            };
            let aborted = if read.needs_aborts && window.has_transactions() {
                let aborted = self.aborted(hosted, from..end)?;
                let mut seen = window.aborts().iter();
                let is_read =
                    |it: &SeenAbort| it.first < end && (from..place.end).contains(&it.marker);
                if let Some(abort) = seen.find(|it| is_read(it) && !it.is_in(&aborted.found)) {
                    return Err(self.unlisted_abort(hosted, &place, abort.marker));
                }
                aborted
            } else {
                AbortLookup::EMPTY
            };
            self.note_read(hosted, from..end, bytes.len(), (place.segment.id, index));
            return Ok(Found::Records {
                bytes: self.memory.charge_copy(bytes.len()).attach(bytes.to_vec()),
                end,
                aborted,
            });
        }
        Ok(Found::Gap(offsets.end))
    }

    /// Indexes of Kafka's plugin and of earlier releases have no checksum, so only the markers show their damage.
    fn unlisted_abort(&self, hosted: &Hosted, place: &Place, marker: Offset) -> Miss {
        self.metrics.remote.failed_loads.increment();
        if self
            .read_errors
            .borrow_mut()
            .admit(clock::now().mono)
            .is_some()
        {
            tracing::error!(
                target: "ringlog::remote", partition = %hosted.name(), segment = %place.segment.start, %marker,
                "the .indexes object of a remote segment lacks an aborted transaction, so its records are not served with \
                 read_committed: put an intact object back and restart the broker, or move the consumers past the marker"
            );
        }
        Miss::Failed(ErrorCode::CorruptMessage)
    }

    fn place(&self, hosted: &Hosted, offset: Offset) -> Result<Place, Miss> {
        let found = self.look_up(hosted, |remote, log| remote.find(log, offset))?;
        found.ok_or_else(|| self.lacking(hosted, offset))
    }

    /// Why no segment has an offset of the log. A client that hears "out of range" skips records, or reads them again.
    fn lacking(&self, hosted: &Hosted, offset: Offset) -> Miss {
        let is_hole = {
            let (state, catalog) = (hosted.state.borrow(), self.catalog());
            catalog.has_unreadable()
                || catalog
                    .of(hosted.id)
                    .has_hole_at(Lineage::of(state.log()), offset)
        };
        if !is_hole {
            let is_withheld = hosted.remote.doubts_start.get();
            return if is_withheld {
                Miss::Pending
            } else {
                Miss::Failed(ErrorCode::OffsetOutOfRange)
            };
        }
        self.metrics.remote.failed_loads.increment();
        if self
            .read_errors
            .borrow_mut()
            .admit(clock::now().mono)
            .is_some()
        {
            tracing::error!(
                target: "ringlog::remote", partition = %hosted.name(), %offset,
                "neither the disk nor __remote_log_metadata has this offset: if that topic has lost records, rebuild them with \
                 `ringlog cluster reindex`. It also shows the offsets that the bucket lacks"
            );
        }
        Miss::Failed(ErrorCode::CorruptMessage)
    }

    /// `None` only if the catalog has all segments of the partition.
    fn look_up<T>(
        &self,
        hosted: &Hosted,
        find: impl FnOnce(&RemoteLog, Lineage<'_>) -> Option<T>,
    ) -> Result<Option<T>, Miss> {
        self.check_known(hosted)?;
        let state = hosted.state.borrow();
        Ok(find(self.catalog().of(hosted.id), Lineage::of(state.log())))
    }

    pub(crate) fn check_known(&self, hosted: &Hosted) -> Result<(), Miss> {
        if let Some(error) = hosted.state.borrow().unavailable() {
            return Err(Miss::Failed(error));
        }
        if !hosted.remote.is_known.get() {
            self.ask_for_round(hosted.id);
            return Err(Miss::Pending);
        }
        Ok(())
    }

    /// The aborted transactions with records at these offsets. Their markers may be in later segments, remote or local.
    pub(crate) fn aborted(
        self: &Rc<Self>,
        hosted: &Rc<Hosted>,
        offsets: Range<Offset>,
    ) -> Result<AbortLookup, Miss> {
        if offsets.start.get() < hosted.log_start() {
            return Err(Miss::Failed(ErrorCode::OffsetOutOfRange));
        }
        let (mut at, mut found) = (offsets.start, Vec::new());
        while hosted.state.borrow().log().is_remote(at) {
            let place = self.place(hosted, at)?;
            let layout = self.layout(now(hosted, &place))?;
            if layout.collect_aborted(at..place.end, offsets.end, &mut found)
                || has(Defect::LaterAbortsAreMissed)
            {
                return Ok(AbortLookup::EMPTY.after(found));
            }
            at = place.end;
        }
        if at > offsets.start && !hosted.remote.knows_aborts.get() {
            if !hosted.remote.is_troubled.get() {
                self.ask_for_round(hosted.id);
                return Err(Miss::Pending);
            }
            return Err(Miss::Failed(ErrorCode::KafkaStorageError));
        }
        let state = hosted.state.borrow();
        Ok(state.look_up_aborts(at..offsets.end).after(found))
    }

    /// The largest timestamp of the copies that stand for the log's remote records before `end`. Fails if one of these records has no
    /// copy, because it may have any time.
    pub(crate) fn latest_time_before(
        &self,
        hosted: &Hosted,
        end: Offset,
    ) -> Result<Option<TimestampMs>, Miss> {
        let first = self.look_up(hosted, |remote, log| remote.first_offset(log))?;
        // Without a doubt, the log start offset only lags behind the deletion of the first copies.
        let first = first.filter(|_| !hosted.remote.doubts_start.get());
        let (mut at, mut latest) = (first.unwrap_or(Offset(hosted.log_start())), None);
        while at < end && hosted.state.borrow().log().is_remote(at) {
            let place = match self.place(hosted, at) {
                Err(Miss::Failed(ErrorCode::OffsetOutOfRange)) => break,
                place => place?,
            };
            (at, latest) = (place.end, latest.max(Some(place.segment.max_timestamp)));
        }
        Ok(latest)
    }

    /// The first remote record with this time or a later one.
    pub(crate) async fn search(
        self: &Rc<Self>,
        hosted: &Rc<Hosted>,
        time: TimestampMs,
    ) -> Result<Option<RecordAt>, ErrorCode> {
        let deadline = (clock::now().mono.0).saturating_add(self.limits.get().search_wait_ms);
        let left_ms = || deadline.saturating_sub(clock::now().mono.0);
        let mut from = Offset::ZERO;
        loop {
            let find = |remote: &RemoteLog, log: Lineage<'_>| {
                remote.find_time(log, from.max(log.start), time)
            };
            let look_up = || {
                let place = self.look_up(hosted, find)?;
                // A hole before it may have the answer.
                let end = place.as_ref().map(|it| it.segment.first_kept());
                self.latest_time_before(hosted, end.unwrap_or(Offset(i64::MAX)))?;
                Ok(place)
            };
            let place = self.patiently(hosted, left_ms(), look_up).await?;
            from = from.max(Offset(hosted.log_start()));
            let is_remote = |it: &Place| {
                hosted
                    .state
                    .borrow()
                    .log()
                    .is_remote(it.segment.start.max(from))
            };
            let Some(place) = place.filter(is_remote) else {
                return Ok(None);
            };
            let wanted = now(hosted, &place);
            let layout = self
                .patiently(hosted, left_ms(), || self.layout(wanted))
                .await?;
            for index in
                layout.window_at_time(time).max(layout.window_at(from))..layout.window_count()
            {
                let window =
                    self.patiently(hosted, left_ms(), || self.window(wanted, &layout, index));
                let found = search_window(window.await?, time, from).await;
                self.pass((place.segment.id, Some(index)));
                match found.map_err(|_| ErrorCode::KafkaStorageError)? {
                    Some(found) if found.offset < place.end => return Ok(Some(found)),
                    Some(_) => break,
                    None => {}
                }
            }
            from = place.end;
        }
    }
}

async fn search_window(
    window: Arc<Window>,
    timestamp: TimestampMs,
    from_offset: Offset,
) -> io::Result<Option<RecordAt>> {
    blocking::search(move || {
        let search = TimeSearch {
            segment: window.offsets().start,
            scan_from: ScanFrom::Position(0),
            timestamp,
            from_offset,
            end_position: window.bytes().len() as u32,
        };
        find_record_at(&window.bytes(), 0, &search, SEARCH_BYTES_MAX).map_err(io::Error::other)
    })
    .await
}
