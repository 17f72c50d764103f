//! Looks for damage at rest: reads all segments again and again, slowly, and checks their batches. A place that a failure
//! [points to](crate::shard::storage::checks) is checked at once.
//!
//! Damaged records are never sent. Requests for them get CORRUPT_MESSAGE, and all other records can be read. In a cluster, the
//! replica then [steps aside](crate::shard::replicas::aside) and copies the records again.

use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;
use std::time::Duration;

use crate::base::{MonoMs, Offset, TopicId};
use crate::io::clock;
use crate::io::files::is_shortage;
use crate::io::timer::sleep;
use crate::io::{blocking, random};
use crate::limits::{SCRUB_CHECK_MS_MAX, SCRUB_STEP_BYTES};
use crate::log::Segment;
use crate::log::files::{DAMAGED, parse_damage};
use crate::log::scrub::{Pass, Place, Progress, start_of};
use crate::shard::hosted::Hosted;
use crate::shard::maintenance::Maintenance;
use crate::shard::storage::apply::SPACE_RETRY;

impl Maintenance {
    /// Runs for as long as the shard does. After a start it begins with a random topic, so that brokers that restart often check
    /// all topics, too.
    pub(crate) async fn run_scrubs(self: Rc<Self>) {
        let first_topic = TopicId(random::bytes());
        self.look_again().await;
        self.knows_damages.set(true);
        let (mut last, mut bytes) = (clock::now().mono, SCRUB_STEP_BYTES);
        loop {
            match self.rest_ms(last, bytes) {
                0 => {
                    last = clock::now().mono;
                    bytes = self.scrub_step(first_topic).await;
                }
                rest_ms => sleep(Duration::from_millis(rest_ms.min(SCRUB_CHECK_MS_MAX))).await,
            }
        }
    }

    /// Checks the places where damage was found before the start. The files may have been restored since.
    pub(crate) async fn look_again(self: &Rc<Self>) {
        for hosted in self.hub.partitions.all() {
            // If its recovery has failed, it has an empty log, in which nothing looks damaged.
            if hosted.state.borrow().writes().is_poisoned() {
                continue;
            }
            let path = hosted.directory().join(DAMAGED);
            let known = blocking::background(move || std::fs::read_to_string(path)).await;
            let Ok(known) = known else { continue };
            // A compaction may have moved the batches since, also one of Kafka's. So the places may be within batches.
            let mut last = BTreeMap::new();
            for (base, place) in parse_damage(&known).unwrap_or_default() {
                let position = last.entry(base).or_insert(place.position);
                *position = place.position.max(*position);
            }
            let mut is_complete = true;
            for (base, last) in last {
                is_complete &= self.look_through(&hosted, base, last).await.is_ok();
            }
            // A segment that could not be opened is not known to be repaired.
            if is_complete {
                hosted.note_damages().await;
            }
        }
    }

    /// Checks a segment from its start to a position.
    async fn look_through(
        self: &Rc<Self>,
        hosted: &Rc<Hosted>,
        base: Offset,
        last: u32,
    ) -> io::Result<()> {
        let found = hosted.written_segment(|it, _| it == base);
        let Some((segment, next_base)) = found else {
            return Ok(());
        };
        let (changes, end) = (hosted.changes(), segment.size_bytes);
        let mut next = Some(start_of(&segment));
        while let Some(from) = next.filter(|it| it.position <= last && it.position < end)
            && hosted.changes() == changes
        {
            match self
                .storage
                .scrub_part(hosted, segment, next_base, from)
                .await
            {
                Err(error) if is_shortage(&error) => sleep(SPACE_RETRY).await,
                checked => next = checked?,
            }
        }
        Ok(())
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

    /// Checks the next part of the partition that has waited longest. Returns the number of bytes.
    pub(crate) async fn scrub_step(self: &Rc<Self>, first_topic: TopicId) -> u32 {
        let Some(hosted) = self.most_overdue(first_topic) else {
            return SCRUB_STEP_BYTES;
        };
        let mut progress = hosted.scrub_progress();
        let pass = progress.pass.get_or_insert(Pass {
            end: hosted.end().1,
            segment: Offset::ZERO,
            place: None,
            is_position_stale: false,
        });
        let bytes = self.continue_pass(&hosted, pass).await;
        if next_segment(&hosted, pass).is_none() {
            progress.pass = None;
            progress.last_pass = Some(clock::mono());
        }
        hosted.set_scrub_progress(progress);
        bytes
    }

    async fn continue_pass(self: &Rc<Self>, hosted: &Rc<Hosted>, pass: &mut Pass) -> u32 {
        let Some((segment, next_base)) = next_segment(hosted, pass) else {
            return 0;
        };
        // If a handover began during this step, the check would fail, and the pass would skip the rest of the segment.
        let Some(_job) = hosted.begin_job() else {
            return 0;
        };
        let changes = hosted.changes();
        let from = match pass.place.filter(|_| pass.segment == segment.base_offset) {
            // A pass that began the segment again after each compaction might never end, and keep other partitions waiting.
            Some(place) if pass.is_position_stale => {
                hosted.place_before(segment, next_base, place.offset).await
            }
            Some(place) => place,
            None => start_of(&segment),
        };
        let mut checked = Ok(None);
        if hosted.changes() == changes {
            checked = self
                .storage
                .scrub_part(hosted, segment, next_base, from)
                .await;
        }
        if !hosted.is_steady(changes) {
            pass.is_position_stale = true;
            return 0;
        }
        advance(pass, &segment, from, checked)
    }

    /// The partition whose last pass is the oldest. Among equals, a pass that has begun continues, and the others take turns by id.
    fn most_overdue(&self, first_topic: TopicId) -> Option<Rc<Hosted>> {
        let all = self.hub.partitions.by_id();
        let is_ready = |it: &&Rc<Hosted>| {
            let has_records = || it.written_segment(|_, _| true).is_some();
            it.is_in_place() && it.is_steady(it.changes()) && has_records()
        };
        let order = |it: &&Rc<Hosted>| {
            let Progress { last_pass, pass } = it.scrub_progress();
            (last_pass, pass.is_none(), it.id.topic < first_topic, it.id)
        };
        all.values().filter(is_ready).min_by_key(order).cloned()
    }
}

/// The written part of the next segment of a pass, with the offset after it.
fn next_segment(hosted: &Hosted, pass: &Pass) -> Option<(Segment, Offset)> {
    hosted.written_segment(|base, _| (pass.segment..pass.end).contains(&base))
}

/// Moves a pass beyond the part of `segment` that was checked from `from` on. Returns the size of that part.
fn advance(
    pass: &mut Pass,
    segment: &Segment,
    from: Place,
    checked: io::Result<Option<Place>>,
) -> u32 {
    let end = match checked {
        Err(error) if is_shortage(&error) => return 0,
        // A file that can never be opened must not stop the checks of all others.
        checked => checked.unwrap_or(None),
    };
    pass.is_position_stale = false;
    (pass.segment, pass.place) = match end {
        Some(end) if end.position < segment.size_bytes => (segment.base_offset, Some(end)),
        _ => (segment.base_offset.next(), None),
    };
    end.map_or(0, |end| end.position.saturating_sub(from.position))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::TimestampMs;

    #[test]
    fn a_pass_waits_for_a_file_descriptor_but_skips_a_file_that_it_may_not_open() {
        let segment = Segment {
            base_offset: Offset(10),
            size_bytes: 5_000_000,
            first_timestamp: None,
            max_timestamp: TimestampMs(0),
            max_timestamp_offset: Offset(10),
            last_modified: TimestampMs(0),
        };
        let from = Place {
            position: 1_000_000,
            offset: Offset(20),
        };
        for (errno, expected) in [
            (libc::EMFILE, (Offset(10), Some(from))),
            (libc::EACCES, (Offset(11), None)),
        ] {
            let mut pass = Pass {
                end: Offset(100),
                segment: segment.base_offset,
                place: Some(from),
                is_position_stale: false,
            };
            let failure = Err(io::Error::from_raw_os_error(errno));
            assert_eq!(advance(&mut pass, &segment, from, failure), 0);
            assert_eq!((pass.segment, pass.place), expected);
        }
    }
}
