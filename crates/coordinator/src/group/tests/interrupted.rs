//! Joins whose records reach the log only in part, or not at all.

use super::consumer::{fixed, joining};
use super::streams::entering;
use super::*;

/// The records of a large group need several appends, and a crash can come between any two.
#[test]
fn a_member_gets_its_partitions_whichever_records_of_its_join_are_lost() {
    let mut desk = Desk::with_orders(4);
    desk.check(joining("a", &["orders"]), 2, Some("0 1 2 3"));
    while desk.log.pop().is_some() {
        let mut restarted = desk.restarted();
        let heard = restarted.beat(joining("a", &["orders"])).unwrap();
        let partitions: usize = heard.assignment.unwrap().values().map(BTreeSet::len).sum();
        assert_eq!(partitions, 4, "after {} records", desk.log.len());
    }
}

#[test]
fn a_static_member_may_repeat_a_join_whose_append_has_failed() {
    let request = fixed(joining("a", &["orders"]));
    let mut desk = Desk::with_orders(2);
    desk.ask_in_vain(request.clone());
    desk.check(request, 2, Some("0 1"));
}

#[test]
fn a_static_streams_member_may_repeat_a_join_whose_append_has_failed() {
    let of = |member: &str| StreamsHeartbeat {
        instance_id: Some("i".into()),
        ..entering(member)
    };
    let mut desk = Desk::new();
    desk.ask_in_vain(of("a"));
    assert_eq!(&*desk.streams_beat(of("a")).unwrap().member_id, "a");
    let refusal = desk.streams_beat(of("b")).unwrap_err();
    assert_eq!(refusal.error, ErrorCode::UnreleasedInstanceId);
}
