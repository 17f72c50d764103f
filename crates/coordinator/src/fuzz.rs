//! Fuzz entries of the records of all coordinators, and of the header that delays a record.
//!
//! The parts of an input for a coordinator are keys and values in turn. An empty value is a tombstone.

mod seeds;

use std::sync::{Arc, LazyLock};

use crate::base::fuzz::{Parser, parts};
use crate::base::{MonoMs, Now, Offset, TimestampMs, TopicId};
use crate::coordinator::{Effect, Machine};
use crate::group::records::fuzz_group_record;
use crate::metadata::ClusterImage;
use crate::metadata::testing::{empty_image, partition, topic};
use crate::protocol::records::with_checksums;
use crate::share_partition::delay::Delays;
use crate::{group, share_state, transaction};

/// The cluster has the topic of the seeds.
static IMAGE: LazyLock<Arc<ClusterImage>> = LazyLock::new(|| {
    let id = seeds::TOPIC_ID;
    let records = [
        topic(id, seeds::TOPIC),
        partition(id, 0, 0),
        partition(id, 1, 0),
    ];
    Arc::new(empty_image(1).apply(&records).expect("the topic is new"))
});

pub const RECORDS: &[Parser] = &[
    Parser {
        entry: fuzz_groups,
        seeds: seeds::groups,
    },
    Parser {
        entry: fuzz_transactions,
        seeds: seeds::transactions,
    },
    Parser {
        entry: fuzz_share_state,
        seeds: seeds::share_state,
    },
];

pub const HEADERS: &[Parser] = &[Parser {
    entry: fuzz_delays,
    seeds: seeds::delayed,
}];

fn fuzz_groups(bytes: &[u8]) -> bool {
    if let [key, value, ..] = parts(bytes)[..] {
        fuzz_group_record(&[&[key.len() as u8], key, value].concat());
    }
    let mut coordinator = group::Coordinator::new(Default::default(), Default::default());
    let is_read = serve(&mut coordinator, bytes);
    coordinator.invariants();
    is_read
}

fn fuzz_transactions(bytes: &[u8]) -> bool {
    let mut coordinator = transaction::Coordinator::new(Default::default(), 2);
    let is_read = serve(&mut coordinator, bytes);
    coordinator.invariants();
    is_read
}

fn fuzz_share_state(bytes: &[u8]) -> bool {
    serve(&mut share_state::Coordinator::new(IMAGE.clone()), bytes)
}

/// Loads a coordinator, and lets its first timers expire. True if it could read all records.
fn serve<M: Machine>(machine: &mut M, bytes: &[u8]) -> bool {
    let topic_ids = |name: &str| -> Option<TopicId> { Some(IMAGE.topic(name)?.id) };
    machine.on_image(&IMAGE);
    let mut is_read = true;
    for record in parts(bytes).chunks(2) {
        let value = record.get(1).copied().filter(|it| !it.is_empty());
        is_read &= machine.replay(record[0], value, &topic_ids).is_ok();
    }
    let at = |mono: MonoMs| Now {
        wall: TimestampMs(1_000_000_i64.saturating_add_unsigned(mono.0)),
        mono,
    };
    let (mut now, mut out) = (at(MonoMs(0)), Vec::new());
    machine.on_loaded(now, &mut out);
    for _ in 0..8 {
        for effect in std::mem::take(&mut out) {
            if let Effect::Append { append_id, records } = effect {
                assert!(!records.is_empty());
                machine.on_appended(now, append_id, Ok(()), &mut out);
            }
        }
        if let Some(due) = machine.next_deadline() {
            now = at(due.max(now.mono));
            machine.on_timer(now, &topic_ids, &mut out);
        }
    }
    is_read
}

/// The delayed records ascend, lie in the part that was searched, and are not due yet.
fn fuzz_delays(bytes: &[u8]) -> bool {
    let (from, now) = (Offset(1), TimestampMs(100));
    let delays = Delays::find(&with_checksums(bytes), from, now, 60_000);
    let mut next = from;
    for (offset, until) in &delays.records {
        assert!((next..delays.end).contains(offset) && *until > now);
        next = offset.next();
    }
    !delays.records.is_empty()
}

#[test]
fn changed_records_keep_the_properties() {
    crate::base::fuzz::try_changed_seeds(&[RECORDS, HEADERS].concat(), 400);
}
