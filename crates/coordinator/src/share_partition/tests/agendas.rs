//! The partitions that the fetches of a share session look at.

use crate::base::{MonoMs, PartitionIndex, TopicId, TopicPartition};
use crate::share_partition::agenda::ALWAYS;
use crate::share_partition::session::Session;

fn update(session: &mut Session, added: &[i32], forgotten: &[i32]) {
    let id = |index: &i32| TopicPartition {
        topic: TopicId([1; 16]),
        partition: PartitionIndex(*index),
    };
    let (added, forgotten) = (added.iter().map(id), forgotten.iter().map(id));
    session.update(added, forgotten, 10).unwrap();
}

fn session() -> Session {
    let mut session = Session::default();
    update(&mut session, &[0, 1, 2, 3], &[]);
    session
}

/// Returns the partitions that a fetch looks at. Those that are not busy then rest for 10 ms.
fn fetch(session: &mut Session, rules: u64, now: u64, busy: &[i32]) -> Vec<i32> {
    let mut agenda = session.lend_agenda(rules);
    let due = agenda.due(MonoMs(now));
    for (slot, id) in &due {
        let is_busy = busy.contains(&id.partition.get());
        agenda.rest(*slot, if is_busy { ALWAYS } else { MonoMs(now + 10) });
    }
    session.return_agenda(agenda);
    due.iter().map(|(_, id)| id.partition.get()).collect()
}

#[test]
fn busy_partitions_take_turns_while_the_others_rest() {
    let mut session = session();
    let looks = [0, 1, 2, 3, 4, 10].map(|now| fetch(&mut session, 0, now, &[0, 2]));
    let expected: [&[i32]; 6] = [
        &[0, 1, 2, 3],
        &[2, 0],
        &[2, 0],
        &[0, 2],
        &[0, 2],
        &[1, 2, 3, 0],
    ];
    assert_eq!(looks, expected);
}

#[test]
fn news_between_a_look_and_its_answer_ends_the_rest() {
    let mut agenda = session().lend_agenda(0);
    let due = agenda.due(MonoMs(0));
    agenda.news().tell(due[2].0);
    for (slot, _) in &due {
        agenda.rest(*slot, MonoMs(10));
    }
    assert_eq!(agenda.due(MonoMs(1)), [due[2]]);
    assert_eq!(agenda.due(MonoMs(2)), [due[2]], "until it rests again");
}

#[test]
fn other_partitions_or_rules_end_all_rests() {
    let mut session = session();
    assert_eq!(fetch(&mut session, 0, 0, &[]).len(), 4);
    update(&mut session, &[1], &[7]);
    assert!(fetch(&mut session, 0, 0, &[]).is_empty());
    assert_eq!(fetch(&mut session, 1, 0, &[]), [2, 3, 0, 1]);
    update(&mut session, &[4], &[0]);
    assert_eq!(fetch(&mut session, 1, 0, &[]), [4, 1, 2, 3]);
}

#[test]
fn a_fetch_that_waits_shares_no_agenda_and_returns_no_outdated_one() {
    let mut session = session();
    fetch(&mut session, 0, 0, &[]);
    let waiting = session.lend_agenda(0);
    assert_eq!(fetch(&mut session, 0, 0, &[]).len(), 4);
    update(&mut session, &[], &[0, 1, 2]);
    session.return_agenda(waiting);
    assert_eq!(fetch(&mut session, 0, 0, &[]), [3]);
}
