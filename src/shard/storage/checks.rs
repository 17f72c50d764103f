//! Checks a part of a log at once, because something has failed there: a read, a compaction, the load of a coordinator, or a
//! follower that copies it. A failure is only a suspicion. The check decides, so a repair has the same start whoever noticed.

use std::rc::Rc;
use std::time::Duration;

use crate::base::{NodeId, Offset};
use crate::io::timer::sleep;
use crate::limits::{SCRUB_STEP_BYTES, SUSPICION_PAUSE_MS};
use crate::log::scrub::start_of;
use crate::shard::hosted::Hosted;
use crate::shard::partitions::Partitions;

impl Partitions {
    /// A follower gets records. It cannot tell its leader of a wrong checksum, in Kafka's protocol. But it asks for the same
    /// records again and again.
    pub fn note_sent(
        self: &Rc<Self>,
        hosted: &Rc<Hosted>,
        node: NodeId,
        from: Offset,
        bytes: usize,
    ) {
        if bytes > 0 && hosted.suspects.is_stuck(node, from, || self.now().mono) {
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
        let (partitions, hosted) = (self.clone(), hosted.clone());
        self.spawn(async move {
            while let Some((from, bytes)) = hosted.suspects.next.take() {
                partitions.check_records(&hosted, from, bytes).await;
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
            let mut place = start_of(&segment);
            if at > segment.base_offset {
                let index = hosted.index_of(segment.base_offset).await;
                let found = hosted.look_at(segment, next_base, move |closed| {
                    closed.place_before(at, &index)
                });
                place = found.await.unwrap_or(place);
            }
            loop {
                if left == 0 || hosted.changes() != changes {
                    return;
                }
                let Some(end) = self.scrub_part(hosted, segment, next_base, place).await else {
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
}
