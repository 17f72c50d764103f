mod changes;

use super::*;
use std::collections::HashSet;

const NOW: MonoMs = MonoMs(1_000);

fn key(partition: i32) -> PartitionKey {
    (TopicKey::Name("t".into()), partition)
}

fn wanted(partition: i32, fetch_offset: i64) -> Wanted {
    Wanted {
        key: key(partition),
        params: FetchParams {
            fetch_offset,
            max_bytes: 1024,
            current_leader_epoch: -1,
            last_fetched_epoch: -1,
            log_start_offset: -1,
        },
        name: None,
    }
}

fn outcome(high_watermark: i64, record_bytes: usize) -> FetchOutcome {
    FetchOutcome {
        record_bytes,
        high_watermark,
        log_start_offset: 0,
        failed: false,
        redirects: false,
    }
}

/// Opens a session with the empty partitions 0 and 1.
fn open(sessions: &mut FetchSessions) -> i32 {
    let asked = vec![wanted(0, 0), wanted(1, 0)];
    let (context, all) = sessions.begin(NOW, 0, 0, false, asked, &[]).unwrap();
    assert_eq!(context, Context::Full);
    let answers: Vec<_> = all
        .into_iter()
        .map(|wanted| (wanted, outcome(0, 0)))
        .collect();
    let (id, sent) = sessions.finish(NOW, context, false, &answers).unwrap();
    assert_eq!(sent, [true, true]);
    assert_ne!(id, 0);
    id
}

#[test]
fn an_incremental_answer_names_only_what_changed() {
    let mut sessions = FetchSessions::new(0, 2, 10, 0);
    let id = open(&mut sessions);
    let (context, all) = sessions.begin(NOW, id, 1, false, vec![], &[]).unwrap();
    assert_eq!(all, [wanted(0, 0), wanted(1, 0)]);
    let answers = [
        (wanted(0, 0), outcome(5, 100)),
        (wanted(1, 0), outcome(0, 0)),
    ];
    let (same, sent) = sessions.finish(NOW, context, false, &answers).unwrap();
    assert_eq!((same, sent), (id, vec![true, false]));
    // The partition with records is now the last one.
    let (_, all) = sessions
        .begin(NOW, id, 2, false, vec![wanted(0, 5)], &[])
        .unwrap();
    assert_eq!(all, [wanted(1, 0), wanted(0, 5)]);
}

#[test]
fn a_name_once_known_stays_with_its_partition() {
    let mut sessions = FetchSessions::new(0, 1, 10, 0);
    let id = open(&mut sessions);
    let (context, mut all) = sessions.begin(NOW, id, 1, false, vec![], &[]).unwrap();
    all[1].name = Some("named".into());
    let answers: Vec<_> = all.iter().cloned().map(|w| (w, outcome(0, 0))).collect();
    sessions.finish(NOW, context, false, &answers).unwrap();
    let again = sessions.begin(NOW, id, 2, false, vec![wanted(1, 7)], &[]);
    let (_, all) = again.unwrap();
    assert_eq!(all[0].name, None);
    assert_eq!(all[1].name.as_deref(), Some("named"));
    assert_eq!(all[1].params.fetch_offset, 7);
}

#[test]
fn errors_come_in_kafkas_order() {
    let mut sessions = FetchSessions::new(1, 2, 10, 0);
    let id = open(&mut sessions);
    let mut error = |id, epoch, ids| {
        sessions
            .begin(NOW, id, epoch, ids, vec![], &[])
            .unwrap_err()
    };
    assert_eq!(error(id + 1, 7, true), ErrorCode::FetchSessionIdNotFound);
    assert_eq!(error(id, 7, true), ErrorCode::InvalidFetchSessionEpoch);
    assert_eq!(error(id, 1, true), ErrorCode::FetchSessionTopicIdError);
}

#[test]
fn a_session_without_partitions_closes() {
    let mut sessions = FetchSessions::new(0, 1, 10, 0);
    let id = open(&mut sessions);
    let begun = sessions
        .begin(NOW, id, 1, false, vec![], &[key(0), key(1)])
        .unwrap();
    assert_eq!(begun, (Context::Sessionless, vec![]));
    assert!(sessions.sessions.is_empty());
}

#[test]
fn an_overtaken_answer_is_refused() {
    let mut sessions = FetchSessions::new(0, 1, 10, 0);
    let id = open(&mut sessions);
    let (context, _) = sessions.begin(NOW, id, 1, false, vec![], &[]).unwrap();
    sessions.begin(NOW, id, 2, false, vec![], &[]).unwrap();
    let refused = sessions.finish(NOW, context, false, &[]).unwrap_err();
    assert_eq!(refused, ErrorCode::InvalidFetchSessionEpoch);
}

#[test]
fn a_full_cache_keeps_young_sessions_and_gives_up_old_ones() {
    let mut sessions = FetchSessions::new(0, 1, 1, 0);
    let first = open(&mut sessions);
    let answers = [(wanted(0, 0), outcome(0, 0))];
    let refused = sessions
        .finish(NOW, Context::Full, false, &answers)
        .unwrap();
    assert_eq!(refused.0, 0);
    let later = MonoMs(NOW.0 + 120_001);
    let made = sessions
        .finish(later, Context::Full, false, &answers)
        .unwrap();
    assert!(made.0 != 0 && made.0 != first);
    assert_eq!(sessions.sessions.len(), 1);
}

/// After a restart, a client must not get another client's session with its old id.
#[test]
fn ids_are_drawn_at_random_from_the_shards_own_range() {
    let mut drawn = HashSet::new();
    for shard in 0..4 {
        for seed in 0..50 {
            let id = open(&mut FetchSessions::new(shard, 4, 10, seed));
            assert_eq!((id - 1) / (i32::MAX / 4), shard as i32);
            drawn.insert(id);
        }
    }
    assert!(drawn.len() > 190, "{} of 200 differ", drawn.len());
    let mut all = FetchSessions::new(0, 1, 10, 0);
    assert!(open(&mut all) > 0 && open(&mut all) > 0);
}

/// A number of partitions that uses half of the memory for sessions.
const MANY: i32 = (FETCH_SESSIONS_BYTES_MAX / 2 / ENTRY_BYTES) as i32;

fn open_large(sessions: &mut FetchSessions, now: MonoMs) -> i32 {
    let answers: Vec<_> = (0..MANY)
        .map(|partition| (wanted(partition, 0), outcome(0, 0)))
        .collect();
    let finished = sessions.finish(now, Context::Full, false, &answers);
    finished.unwrap().0
}

#[test]
fn sessions_hold_a_bounded_amount_together() {
    let mut sessions = FetchSessions::new(0, 1, 10, 0);
    let small = open(&mut sessions);
    let large = open_large(&mut sessions, NOW);
    assert_ne!(large, 0);
    assert_eq!(open_large(&mut sessions, NOW), 0, "answered without one");
    assert_eq!(sessions.sessions.len(), 2);
    // A session that grows too large ends, but its request still gets a response.
    let more = (0..MANY).map(|partition| wanted(partition, 0)).collect();
    let (context, all) = sessions.begin(NOW, small, 1, false, more, &[]).unwrap();
    assert_eq!((context, all.len()), (Context::Sessionless, MANY as usize));
    assert_eq!(sessions.sessions.len(), 1);
    let later = MonoMs(NOW.0 + 120_001);
    assert_ne!(open_large(&mut sessions, later), 0, "the unused one goes");
    assert_eq!(sessions.sessions.len(), 1);
}

#[test]
fn what_sessions_held_is_free_when_they_end() {
    let mut sessions = FetchSessions::new(0, 1, 10, 0);
    let by_forgetting = open(&mut sessions);
    let forgotten = [key(0), key(1)];
    let begun = sessions.begin(NOW, by_forgetting, 1, false, vec![], &forgotten);
    assert!(begun.is_ok() && sessions.sessions.is_empty());
    let by_client = open(&mut sessions);
    assert!(
        sessions
            .begin(NOW, by_client, -1, false, vec![], &[])
            .is_ok()
    );
    let by_connection = open(&mut sessions);
    sessions.close(by_connection);
    sessions.close(by_connection);
    assert_eq!(sessions.memory.usage().used, 0);
}

#[test]
fn one_principal_leaves_slots_and_memory_for_others() {
    for (slots, memory, expected) in [(18, usize::MAX, 18), (1000, 100 * ENTRY_BYTES, 44)] {
        let mut sessions = FetchSessions::new(0, 1, slots, 0);
        sessions.memory.set_max(memory);
        let answers = [(wanted(0, 0), outcome(0, 0))];
        let mut gets_one = |user| sessions.create(&Payer::user(user), NOW, false, &answers) != 0;
        assert_eq!((0..100).filter(|_| gets_one("a")).count(), expected);
        assert!(gets_one("b"));
    }
}

#[test]
fn the_epoch_wraps_to_one() {
    let mut sessions = FetchSessions::new(0, 1, 10, 0);
    let id = open(&mut sessions);
    sessions.sessions.get_mut(&id).unwrap().epoch = i32::MAX;
    for epoch in [i32::MAX, 1, 2] {
        let (context, all) = sessions.begin(NOW, id, epoch, false, vec![], &[]).unwrap();
        let answers = Vec::from_iter(all.into_iter().map(|it| (it, outcome(0, 0))));
        assert_eq!(
            sessions.finish(NOW, context, false, &answers),
            Ok((id, vec![false, false]))
        );
    }
}

#[test]
fn a_session_continues_on_a_shard_without_free_slots() {
    let (mut old, mut new) = (
        FetchSessions::new(0, 2, 1, 0),
        FetchSessions::new(1, 2, 0, 0),
    );
    let id = open(&mut old);
    let bytes = old.memory.ledger().used;
    assert_eq!(new.attach(old.detach(id).unwrap()), id);
    let (_, all) = new.begin(NOW, id, 1, false, vec![], &[]).unwrap();
    assert_eq!(all, [wanted(0, 0), wanted(1, 0)]);
    assert_eq!(
        (old.memory.ledger().used, new.memory.ledger().used),
        (0, bytes)
    );
    assert_eq!(
        new.older_and_smaller(&Payer::default(), NOW.plus_ms(600_000), 9),
        None
    );
    let answers = [(
        wanted(0, 0),
        FetchOutcome {
            record_bytes: 0,
            high_watermark: 0,
            log_start_offset: 0,
            failed: false,
            redirects: false,
        },
    )];
    assert_eq!(
        new.create(&Payer::default(), NOW.plus_ms(600_000), false, &answers),
        0
    );
    assert_eq!(
        old.slots.ledger().used,
        1,
        "an eviction would have freed no slot here"
    );
    new.close(id);
    assert_eq!(old.slots.ledger().used, 0);
}

#[test]
fn a_session_continues_and_grows_on_a_shard_without_free_memory() {
    let mut old = FetchSessions::new(0, 2, 1, 0);
    let mut new = FetchSessions::new(1, 2, 1, 0);
    new.memory.set_max(0);
    let id = open(&mut old);
    let bytes = old.memory.ledger().used;
    assert_eq!(new.attach(old.detach(id).unwrap()), id);
    let (context, _) = (new.begin(NOW, id, 1, false, vec![wanted(2, 0)], &[])).unwrap();
    assert_eq!(context, Context::Incremental { id, epoch: 2 });
    assert!(old.memory.ledger().used > bytes);
    assert_eq!(new.memory.usage().refusals, 0);
    assert_eq!([old.slot_usage().used, new.slot_usage().used], [0, 1]);
}
