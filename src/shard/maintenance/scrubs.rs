//! Looks for damage at rest: reads all segments again and again, slowly, and checks their batches. A place that a failure
//! [points to](crate::shard::storage::checks) is checked at once.
//!
//! Damaged records are never sent. Requests for them get CORRUPT_MESSAGE, and all other records can be read. In a cluster, the
//! replica then [steps aside](crate::shard::replicas::aside) and copies the records again.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use crate::base::{MonoMs, Offset, PartitionIndex, TopicId, TopicPartition};
use crate::io::clock;
use crate::io::timer::sleep;
use crate::io::{blocking, random};
use crate::limits::{SCRUB_CHECK_MS_MAX, SCRUB_STEP_BYTES};
use crate::log::Segment;
use crate::log::files::{DAMAGED, parse_damage};
use crate::log::scrub::{Place, start_of};
use crate::shard::hosted::Hosted;
use crate::shard::maintenance::Maintenance;

/// The next part to check.
#[derive(Clone, Copy)]
struct Next {
    partition: TopicPartition,
    segment: Offset,
    /// The place in it, and the number of [changes](Hosted::changes) then: a compacted segment has other places. `None` if it
    /// has not been begun.
    place: Option<(Place, u32)>,
}

impl Maintenance {
    /// Runs for as long as the shard does. After a start it begins anywhere, so that brokers that restart often check all
    /// segments, too.
    pub(crate) async fn run_scrubs(self: Rc<Self>) {
        let mut next = Next {
            partition: TopicPartition {
                topic: TopicId(random::bytes()),
                partition: PartitionIndex(0),
            },
            segment: Offset::ZERO,
            place: None,
        };
        self.look_again().await;
        self.knows_damages.set(true);
        let (mut last, mut bytes) = (clock::now().mono, SCRUB_STEP_BYTES);
        loop {
            match self.rest_ms(last, bytes) {
                0 => {
                    last = clock::now().mono;
                    (next, bytes) = self.scrub(next).await;
                }
                rest_ms => sleep(Duration::from_millis(rest_ms.min(SCRUB_CHECK_MS_MAX))).await,
            }
        }
    }

    /// Checks the places where damage was found before the start. The files may have been restored since.
    async fn look_again(self: &Rc<Self>) {
        for hosted in self.hub.partitions.all() {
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
            next = self
                .storage
                .scrub_part(hosted, segment, next_base, from)
                .await;
        }
    }

    /// The time until the next step, after one of `checked` bytes. All segments have their turn in `ringlog.scrub.interval.ms`.
    fn rest_ms(&self, last: MonoMs, checked: u32) -> u64 {
        let hosted = self.hub.partitions.by_id();
        let sizes = hosted
            .values()
            .map(|it| it.state.borrow().log().size_bytes());
        let bytes = sizes.sum::<u64>().max(1) as f64;
        let config = self.hub.config();
        if config.scrub_interval_ms <= 0 {
            return SCRUB_CHECK_MS_MAX;
        }
        let step = f64::from(SCRUB_STEP_BYTES);
        let by_interval = f64::from(checked) * config.scrub_interval_ms as f64 / bytes;
        let by_rate = step * 1000.0 / config.scrub_max_bytes_per_second as f64;
        let due = last.plus_ms(by_interval.max(by_rate).max(1.0) as i64);
        due.0.saturating_sub(clock::now().mono.0)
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
        let end = self
            .storage
            .scrub_part(&hosted, segment, next_base, place)
            .await;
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
        let hosted = self.hub.partitions.by_id();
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
}
