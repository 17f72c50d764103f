//! Looks for damage at rest: reads all segments again and again, slowly, and checks their batches. A place that a failure
//! [points to](suspects) is checked at once.
//!
//! Damaged records are never sent. Requests for them get CORRUPT_MESSAGE, and all other records can be read. In a cluster, the
//! replica then [steps aside](crate::shard::replicas::aside) and copies the records again.

use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;
use std::time::Duration;

use crate::base::{MonoMs, Offset, PartitionIndex, TopicId, TopicPartition};
use crate::io::direct_read::DirectFile;
use crate::io::files::{remove_file, replace};
use crate::io::timer::sleep;
use crate::io::{blocking, random};
use crate::limits::{SCRUB_CHECK_MS_MAX, SCRUB_STEP_BYTES};
use crate::log::files::{DAMAGED, FileKind, format_damage, parse_damage};
use crate::log::index::OffsetIndexFile;
use crate::log::scrub::{Closed, Damage, Place, start_of};
use crate::log::{OffsetEntry, Segment};
use crate::shard::hosted::Hosted;
use crate::shard::partitions::Partitions;
use crate::shard::storage::open_files::segment_path;

/// The next part to check.
#[derive(Clone, Copy)]
struct Next {
    partition: TopicPartition,
    segment: Offset,
    /// The place in it, and the number of [changes](Hosted::changes) then: a compacted segment has other places. `None` if it
    /// has not been begun.
    place: Option<(Place, u32)>,
}

/// A part of a segment that was checked.
struct Part {
    /// The end of the part, or of the damage.
    end: Place,
    damage: Option<Damage>,
}

impl Partitions {
    /// Runs for as long as the shard does. After a start it begins anywhere, so that brokers that restart often check all
    /// segments, too.
    pub async fn run_scrubs(self: Rc<Self>) {
        let mut next = Next {
            partition: TopicPartition {
                topic: TopicId(random::bytes()),
                partition: PartitionIndex(0),
            },
            segment: Offset::ZERO,
            place: None,
        };
        self.look_again().await;
        let (mut last, mut bytes) = (self.now().mono, SCRUB_STEP_BYTES);
        loop {
            match self.rest_ms(last, bytes) {
                0 => {
                    last = self.now().mono;
                    (next, bytes) = self.scrub(next).await;
                }
                rest_ms => sleep(Duration::from_millis(rest_ms.min(SCRUB_CHECK_MS_MAX))).await,
            }
        }
    }

    /// Checks the places where damage was found before the start. The files may have been restored since.
    async fn look_again(self: &Rc<Self>) {
        for hosted in self.all() {
            let path = hosted.directory().join(DAMAGED);
            let known = blocking::background(move || std::fs::read_to_string(path)).await;
            let Ok(known) = known else { continue };
            // A compaction may have moved the batches since, also one of Kafka's. So the places may be within batches.
            let mut last = BTreeMap::new();
            for (base, place) in parse_damage(&known).unwrap_or_default() {
                let position = last.entry(base).or_insert(place.position);
                *position = place.position.max(*position);
            }
            for (base, last) in last {
                self.look_through(&hosted, base, last).await;
            }
            hosted.note_damages().await;
        }
    }

    /// Checks a segment from its start to a position.
    async fn look_through(self: &Rc<Self>, hosted: &Rc<Hosted>, base: Offset, last: u32) {
        let found = hosted.written_segment(|it, _| it == base);
        let Some((segment, next_base)) = found else {
            return;
        };
        let (changes, end) = (hosted.changes(), segment.size_bytes);
        let mut next = Some(start_of(&segment));
        while let Some(from) = next.filter(|it| it.position <= last && it.position < end)
            && hosted.changes() == changes
        {
            next = self.scrub_part(hosted, segment, next_base, from).await;
        }
    }

    /// The time until the next step, after one of `checked` bytes. All segments have their turn in `ringlog.scrub.interval.ms`.
    fn rest_ms(&self, last: MonoMs, checked: u32) -> u64 {
        let hosted = self.hosted.borrow();
        let sizes = hosted
            .values()
            .map(|it| it.state.borrow().log().size_bytes());
        let bytes = sizes.sum::<u64>().max(1) as f64;
        let config = self.config();
        if config.scrub_interval_ms <= 0 {
            return SCRUB_CHECK_MS_MAX;
        }
        let step = f64::from(SCRUB_STEP_BYTES);
        let by_interval = f64::from(checked) * config.scrub_interval_ms as f64 / bytes;
        let by_rate = step * 1000.0 / config.scrub_max_bytes_per_second as f64;
        let due = last.plus_ms(by_interval.max(by_rate).max(1.0) as i64);
        due.0.saturating_sub(self.now().mono.0)
    }

    /// Checks one part. Returns the next one, and the number of bytes.
    async fn scrub(self: &Rc<Self>, next: Next) -> (Next, u32) {
        let found = self.written_from(next);
        let Some((hosted, segment, next_base)) = found else {
            let first = Next {
                partition: TopicPartition {
                    topic: TopicId::ZERO,
                    partition: PartitionIndex(0),
                },
                segment: Offset::ZERO,
                place: None,
            };
            return (first, SCRUB_STEP_BYTES);
        };
        let is_same = (hosted.id, segment.base_offset) == (next.partition, next.segment);
        let changes = hosted.changes();
        let place = next.place.filter(|(_, then)| is_same && *then == changes);
        let place = place.map_or(start_of(&segment), |(place, _)| place);
        let end = self.scrub_part(&hosted, segment, next_base, place).await;
        let bytes = end.map_or(0, |end| end.position.saturating_sub(place.position));
        let end = end.filter(|end| end.position < segment.size_bytes);
        let next = Next {
            partition: hosted.id,
            segment: match end {
                Some(_) => segment.base_offset,
                None => segment.base_offset.next(),
            },
            place: end.map(|end| (end, changes)),
        };
        (next, bytes)
    }

    /// The written part of the next segment, with the offset after it.
    fn written_from(&self, next: Next) -> Option<(Rc<Hosted>, Segment, Offset)> {
        let hosted = self.hosted.borrow();
        let mut found: Option<(Rc<Hosted>, Segment, Offset)> = None;
        for (id, hosted) in hosted.iter() {
            let is_first = found.as_ref().is_none_or(|(found, ..)| *id < found.id);
            let is_next = *id >= next.partition && is_first;
            if !is_next || hosted.is_closed() || hosted.is_swapping() {
                continue;
            }
            let from = match *id == next.partition {
                true => next.segment,
                false => Offset::ZERO,
            };
            if let Some((segment, next_base)) = hosted.written_segment(|base, _| base >= from) {
                found = Some((hosted.clone(), segment, next_base));
            }
        }
        found
    }

    /// Checks a part of a segment. Returns its end, or `None` if the segment has gone.
    pub(crate) async fn scrub_part(
        self: &Rc<Self>,
        hosted: &Rc<Hosted>,
        segment: Segment,
        next_base: Offset,
        from: Place,
    ) -> Option<Place> {
        let changes = hosted.changes();
        let _job = hosted.begin_job().filter(|_| hosted.is_steady(changes))?;
        let check = |index: Vec<OffsetEntry>| {
            hosted.look_at(segment, next_base, move |closed| {
                check_part(closed, from, &index)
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
                }
            }
            checked => checked.ok()?,
        };
        let is_there = hosted.written_segment(|base, _| base == segment.base_offset);
        if is_there.is_none() || !hosted.is_steady(changes) {
            return None;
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
        Some(part.end)
    }

    fn damage_found(&self, hosted: &Rc<Hosted>, damage: &Damage) {
        let file = segment_path(&hosted.directory(), damage.segment, FileKind::Log);
        tracing::error!(
            partition = %hosted.name(), file = %file.display(), position = damage.from.position, end = damage.to.position,
            from_offset = %damage.from.offset, to_offset = %damage.to.offset,
            "records on the disk are damaged: they are not sent any more. Check the disk. If no other broker has them, restore the \
             file from a backup, with the broker stopped"
        );
        self.note_unfit(hosted);
    }
}

/// Checks the next part of a segment, or finds the end of a damaged part with the segment's index.
fn check_part(closed: &Closed<'_, DirectFile>, from: Place, index: &[OffsetEntry]) -> Part {
    let end = closed.intact_from(from, SCRUB_STEP_BYTES);
    let part = from.position.saturating_add(SCRUB_STEP_BYTES);
    if end.position >= part.min(closed.segment.size_bytes) {
        return Part { end, damage: None };
    }
    let damage = closed.damage_at(end, index.iter().map(|entry| entry.position));
    Part {
        end: damage.to,
        damage: Some(damage),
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
            tracing::warn!(%error, "cannot store which records are damaged: the next start has to find them again");
        }
    }

    /// True if its files are those of the log in memory, and have had no [changes](Hosted::changes) since.
    fn is_steady(&self, changes: u32) -> bool {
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

    /// The offset index of a segment. It is empty if it cannot be read.
    pub(crate) async fn index_of(&self, base: Offset) -> Vec<OffsetEntry> {
        if self.end().0 == base {
            let state = self.state.borrow();
            return state.log().active().index.offset_entries().to_vec();
        }
        let path = segment_path(&self.directory(), base, FileKind::Index);
        let read = blocking::background(move || Ok(entries(&std::fs::read(path)?)));
        read.await.unwrap_or_default()
    }

    /// Reads a segment from the disk itself, on the thread with the lowest priority.
    pub(crate) async fn look_at<T: Send + 'static>(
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
