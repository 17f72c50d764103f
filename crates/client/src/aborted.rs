//! Tells which batches of a fetch response belong to aborted transactions. The broker sends them even with `read_committed`.

use std::collections::BTreeSet;

use crate::protocol::messages::fetch::AbortedTransaction;
use crate::protocol::records::BatchHeader;

/// The aborted transactions in the batches of one answer.
pub struct Aborted {
    /// The first offset and the producer of those that have not begun, the earliest at the end.
    ahead: Vec<(i64, i64)>,
    open: BTreeSet<i64>,
}

impl Aborted {
    pub fn new(told: &[AbortedTransaction]) -> Aborted {
        let mut ahead = Vec::from_iter(told.iter().map(|it| (it.first_offset, it.producer_id)));
        ahead.sort_unstable_by(|a, b| b.cmp(a));
        Aborted {
            ahead,
            open: BTreeSet::new(),
        }
    }

    /// Passes the next batch. True if it has records that count.
    pub fn spares(&mut self, header: &BatchHeader) -> bool {
        while let Some((_, producer)) = self.ahead.pop_if(|it| it.0 <= header.last_offset().get()) {
            self.open.insert(producer);
        }
        let producer = header.producer_id.get();
        if header.attributes.is_control() {
            self.open.remove(&producer);
            return false;
        }
        !(header.attributes.is_transactional() && self.open.contains(&producer))
    }
}

#[test]
fn a_producer_counts_again_after_its_abort() {
    use crate::base::{Offset, ProducerEpoch, ProducerId, TimestampMs};
    use crate::protocol::records::BatchBuilder;
    let told = [(7, 4), (7, 1)].map(|(producer_id, first_offset)| AbortedTransaction {
        producer_id,
        first_offset,
    });
    let mut aborted = Aborted::new(&told);
    // The producer, whether the batch is a marker, and whether it counts.
    let log = [
        (7, true, false),
        (7, false, false),
        (8, false, true),
        (7, true, false),
        (7, false, false),
        (7, true, false),
        (7, false, true),
    ];
    for (offset, (producer, is_marker, counts)) in (0..).zip(log) {
        let batch = BatchBuilder::new()
            .base_offset(Offset(offset))
            .transactional();
        let mut batch = batch.producer(ProducerId(producer), ProducerEpoch(0), 0);
        batch.push(TimestampMs(0), None, None, &[]);
        let batch = if is_marker { batch.control() } else { batch }
            .build()
            .unwrap();
        assert_eq!(
            aborted.spares(&BatchHeader::parse(&batch).unwrap()),
            counts,
            "{offset}"
        );
    }
}
