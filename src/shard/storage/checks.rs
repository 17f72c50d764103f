//! Checks a part of a log at once, because something has failed there: a read, a compaction, the load of a coordinator, or a
//! follower that copies it. A failure is only a suspicion. The check decides, so a repair has the same start whoever noticed.

use std::rc::Rc;
use std::time::Duration;

use crate::base::{NodeId, Offset};
use crate::io::blocking;
use crate::io::clock;
use crate::io::direct_read::DirectFile;
use crate::io::files::{is_shortage, remove_file, replace};
use crate::io::timer::sleep;
use crate::limits::{SCRUB_STEP_BYTES, SUSPICION_PAUSE_MS};
use crate::log::files::{DAMAGED, FileKind, format_damage};
use crate::log::index::OffsetIndexFile;
use crate::log::scrub::start_of;
use crate::log::scrub::{Closed, Damage, Place};
use crate::log::{LeaderEpochs, OffsetEntry, Segment};
use crate::shard::calls::spawn;
use crate::shard::hosted::Hosted;
use crate::shard::storage::Storage;
use crate::shard::storage::active_index;
use crate::shard::storage::open_files::segment_path;
use crate::shard::storage::txn_indexes;
use std::io;

/// A part of a segment that was checked.
struct Part {
    /// The end of the part, or of the damage.
    end: Place,
    damage: Option<Damage>,
    has_markers: bool,
}

impl Storage {
    /// A follower gets records. It cannot tell its leader of a wrong checksum, in Kafka's protocol. But it asks for the same
    /// records again and again.
    pub fn note_sent(
        self: &Rc<Self>,
        hosted: &Rc<Hosted>,
        node: NodeId,
        from: Offset,
        bytes: usize,
    ) {
        if bytes > 0 && hosted.suspects.is_stuck(node, from, || clock::now().mono) {
            self.suspect(hosted, from, bytes as u64);
        }
    }

    /// Checks at least this many bytes of a log soon, from an offset on.
    pub fn suspect(self: &Rc<Self>, hosted: &Rc<Hosted>, from: Offset, bytes: u64) {
        let suspects = &hosted.suspects;
        // Only one can wait. Requests fail again, but a compaction, which asks for the most, does not.
        if suspects.next.get().is_none_or(|(_, other)| other < bytes) {
            suspects.next.set(Some((from, bytes)));
        }
        if suspects.is_checking.replace(true) {
            return;
        }
        let (storage, hosted) = (self.clone(), hosted.clone());
        spawn(async move {
            while let Some((from, bytes)) = hosted.suspects.next.take() {
                storage.check_records(&hosted, from, bytes).await;
                sleep(Duration::from_millis(SUSPICION_PAUSE_MS)).await;
            }
            hosted.suspects.is_checking.set(false);
        });
    }

    /// Checks at least this many bytes of a log, from an offset on. Ends early if its files change.
    pub async fn check_records(self: &Rc<Self>, hosted: &Rc<Hosted>, from: Offset, bytes: u64) {
        // The first step begins before the offset.
        let mut left = bytes.saturating_add(SCRUB_STEP_BYTES.into());
        let (mut at, changes) = (from, hosted.changes());
        while let Some((segment, next_base)) = hosted.written_segment(|_, next| next > at) {
            let mut place = hosted.place_before(segment, next_base, at).await;
            loop {
                if left == 0 || hosted.changes() != changes {
                    return;
                }
                let Ok(Some(end)) = self.scrub_part(hosted, segment, next_base, place).await else {
                    return;
                };
                if end.offset > from {
                    left = left.saturating_sub(end.position.saturating_sub(place.position).into());
                }
                if end.position >= segment.size_bytes {
                    break;
                }
                place = end;
            }
            if segment.base_offset >= hosted.end().0 {
                return; // Producers may be as fast as the check.
            }
            at = next_base;
        }
    }

    /// Checks a part of a segment. Returns its end, or `None` if the segment has gone. Fails if its file cannot be opened.
    pub(crate) async fn scrub_part(
        self: &Rc<Self>,
        hosted: &Rc<Hosted>,
        segment: Segment,
        next_base: Offset,
        from: Place,
    ) -> io::Result<Option<Place>> {
        let changes = hosted.changes();
        let Some(_job) = hosted.begin_job().filter(|_| hosted.is_steady(changes)) else {
            return Ok(None);
        };
        let check = |index: Vec<OffsetEntry>| {
            let epochs = hosted.state.borrow().epochs_to_check();
            hosted.look_at(segment, next_base, move |closed| {
                check_part(closed, from, &index, &epochs)
            })
        };
        let mut checked = check(Vec::new()).await;
        // Only what a second look confirms is damaged.
        if !matches!(checked, Ok(Part { damage: None, .. })) {
            checked = check(hosted.index_of(segment.base_offset).await).await;
        }
        let part = match checked {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let damage = Damage::of_whole(&segment, next_base);
                Part {
                    end: damage.to,
                    damage: Some(damage),
                    has_markers: false,
                }
            }
            checked => checked.inspect_err(|error| report_unopened(hosted, &segment, error))?,
        };
        let is_there = hosted.written_segment(|base, _| base == segment.base_offset);
        if is_there.is_none() || !hosted.is_steady(changes) {
            return Ok(None);
        }
        let bytes = part.end.position.saturating_sub(from.position);
        self.metrics.scrubbed_bytes.add(bytes.into());
        let sound = part.damage.map_or(part.end, |damage| damage.from);
        let sound = from.position..sound.position;
        let is_less = hosted.damages.forget_in(segment.base_offset, &sound);
        let new = part.damage.filter(|damage| hosted.damages.add(*damage));
        if let Some(damage) = &new {
            self.damage_found(hosted, damage);
        }
        if is_less {
            hosted.compact_again();
        }
        if is_less || new.is_some() {
            hosted.note_damages().await;
        }
        let marked = &hosted.suspects.segment_with_markers;
        if part.has_markers {
            marked.set(Some(segment.base_offset));
        }
        let is_sealed = segment.base_offset < hosted.state.borrow().sealed_end();
        if is_sealed && part.end.position >= segment.size_bytes {
            let has_markers = marked.take() == Some(segment.base_offset);
            hosted.check_txn_index(segment, has_markers, changes).await;
        }
        Ok(Some(part.end))
    }

    fn damage_found(&self, hosted: &Rc<Hosted>, damage: &Damage) {
        let file = segment_path(&hosted.directory(), damage.segment, FileKind::Log);
        tracing::error!(
            target: "ringlog::shard::partitions::scrubs",
            partition = %hosted.name(), file = %file.display(), position = damage.from.position, end = damage.to.position,
            from_offset = %damage.from.offset, to_offset = %damage.to.offset,
            "records on the disk are damaged: they are no longer served. Check the disk. If no other broker has them, restore the \
             file from a backup, with the broker stopped"
        );
        self.note_unfit(hosted);
    }
}

/// A lack of file descriptors says nothing about this file.
fn report_unopened(hosted: &Hosted, segment: &Segment, error: &io::Error) {
    if !is_shortage(error) {
        let file = segment_path(&hosted.directory(), segment.base_offset, FileKind::Log);
        tracing::warn!(
            target: "ringlog::shard::partitions::scrubs", partition = %hosted.name(), file = %file.display(), %error,
            "cannot open a segment to check it for damage: check its permissions and the disk"
        );
    }
}

/// Checks the next part of a segment, or finds the end of a damaged part with the segment's index.
fn check_part(
    closed: &Closed<'_, DirectFile>,
    from: Place,
    index: &[OffsetEntry],
    epochs: &LeaderEpochs,
) -> Part {
    let mut has_markers = false;
    let end = closed.intact_in_epochs(from, SCRUB_STEP_BYTES, epochs, |header| {
        has_markers |= header.attributes.is_control();
    });
    let part = from.position.saturating_add(SCRUB_STEP_BYTES);
    if end.position >= part.min(closed.segment.size_bytes) {
        return Part {
            end,
            damage: None,
            has_markers,
        };
    }
    let damage = closed.damage_at(end, index.iter().map(|entry| entry.position));
    Part {
        end: damage.to,
        damage: Some(damage),
        has_markers,
    }
}

/// The entries of an index file, as far as it can be read.
fn entries(index: &[u8]) -> Vec<OffsetEntry> {
    let Ok(index) = OffsetIndexFile::new(index, index.len() as u64, Offset::ZERO) else {
        return Vec::new();
    };
    let entries = (0..index.entries()).map_while(|at| index.entry(at).ok());
    entries.collect()
}

impl Hosted {
    /// Rebuilds the `.txnindex` of a sealed segment if it is wrong. Call this during a job.
    async fn check_txn_index(&self, segment: Segment, has_markers: bool, changes: u32) {
        let (base, directory) = (segment.base_offset, self.directory().to_owned());
        let audit = move || txn_indexes::audit(&directory, &segment, has_markers);
        let Ok(Some(aborted)) = blocking::background(audit).await else {
            return;
        };
        let is_current =
            || self.is_steady(changes) && base >= self.state.borrow().log().first_base();
        if !is_current() {
            return;
        }
        // Readers must not depend on the file while it is replaced, or if that fails.
        self.state
            .borrow_mut()
            .restore_aborts(base, aborted.clone());
        let (directory, entries) = (self.directory().to_owned(), aborted.clone());
        let repaired =
            blocking::run(move || txn_indexes::repair(&directory, &segment, &entries)).await;
        let file = segment_path(&self.directory(), base, FileKind::TxnIndex);
        match &repaired {
            Ok(false) => {}
            Ok(true) => tracing::warn!(
                target: "ringlog::shard::partitions::scrubs", file = %file.display(),
                "rebuilt a .txnindex that did not match its segment: check the disk"
            ),
            Err(error) => tracing::warn!(
                target: "ringlog::shard::partitions::scrubs", file = %file.display(), %error,
                "cannot rebuild a .txnindex, so its entries stay in memory: check the disk"
            ),
        }
        if repaired.is_ok() && is_current() {
            self.on_aborts_stored(base, &aborted);
        }
    }

    /// Writes the places of the known damage for the next start, or removes the file. A place that was repaired may be within a
    /// batch by then.
    pub async fn note_damages(self: &Rc<Self>) {
        let Some(_job) = self.begin_job() else {
            return; // The directory is being given up.
        };
        let path = self.directory().join(DAMAGED);
        let text = match &*self.damages.get() {
            [] => None,
            damages => Some(format_damage(damages)),
        };
        let noted = blocking::run(move || match text {
            Some(text) => replace(&path, text.as_bytes()),
            None => remove_file(&path),
        });
        if let Err(error) = noted.await {
            tracing::warn!(
                target: "ringlog::shard::partitions::scrubs", %error,
                "cannot record which records are damaged: the next start has to find them again"
            );
        }
    }

    /// True if its files are those of the log in memory, and have had no [changes](Hosted::changes) since.
    pub(crate) fn is_steady(&self, changes: u32) -> bool {
        let is_changing = self.is_swapping() || self.state.borrow().is_truncating();
        self.changes() == changes && !is_changing && !self.is_closed()
    }

    /// The first segment that is wanted, as far as it is on the disk, and the offset after that part. `is_wanted` gets its base
    /// offset and that one.
    pub(crate) fn written_segment(
        &self,
        is_wanted: impl Fn(Offset, Offset) -> bool,
    ) -> Option<(Segment, Offset)> {
        let state = self.state.borrow();
        let (log, writes) = (state.log(), state.writes());
        let (open, size_bytes) = writes.written_place();
        let pairs = log.segments().zip(log.segments().skip(1));
        let sealed = pairs.take_while(|(it, _)| !writes.is_unsealed(it.base_offset));
        let sealed = sealed.map(|(it, next)| (*it, next.base_offset));
        let begun = log
            .segments()
            .filter(|it| it.base_offset == open && size_bytes > 0);
        let begun = begun.map(|it| (Segment { size_bytes, ..*it }, writes.written_offset()));
        let mut all = sealed.chain(begun);
        all.find(|(it, next)| is_wanted(it.base_offset, *next))
    }

    /// The place in a segment from which to check the batch with `offset`.
    pub(crate) async fn place_before(
        &self,
        segment: Segment,
        next_base: Offset,
        offset: Offset,
    ) -> Place {
        if offset <= segment.base_offset {
            return start_of(&segment);
        }
        let index = self.index_of(segment.base_offset).await;
        let epochs = self.state.borrow().epochs_to_check();
        let found = self.look_at(segment, next_base, move |closed| {
            closed.place_before(offset, &index, &epochs)
        });
        found.await.unwrap_or(start_of(&segment))
    }

    /// The offset index of a segment. It is empty if it cannot be read.
    async fn index_of(&self, base: Offset) -> Vec<OffsetEntry> {
        if self.end().0 == base {
            let active = self.state.borrow().log().active().clone();
            let directory = self.directory().to_owned();
            let read = blocking::background(move || {
                let whole = active_index::reload(&directory, &active.segment, &active.index);
                Ok(whole.unwrap_or(active.index).offset_entries().to_vec())
            });
            return read.await.unwrap_or_default();
        }
        let path = segment_path(&self.directory(), base, FileKind::Index);
        let read = blocking::background(move || Ok(entries(&std::fs::read(path)?)));
        read.await.unwrap_or_default()
    }

    /// Reads a segment from the disk itself, on the thread with the lowest priority.
    async fn look_at<T: Send + 'static>(
        &self,
        segment: Segment,
        next_base: Offset,
        look: impl FnOnce(&Closed<'_, DirectFile>) -> T + Send + 'static,
    ) -> io::Result<T> {
        let path = segment_path(&self.directory(), segment.base_offset, FileKind::Log);
        let read = move || {
            let file = &DirectFile::open(&path)?;
            Ok(look(&Closed {
                file,
                segment,
                next_base,
            }))
        };
        blocking::background(read).await
    }
}
