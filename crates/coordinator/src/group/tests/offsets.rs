use super::*;

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

/// The metadata of a consumer with one topic.
fn consumer(topic: &str) -> Vec<u8> {
    let mut metadata = vec![0, 0, 0, 0, 0, 1, 0, topic.len() as u8];
    metadata.extend_from_slice(topic.as_bytes());
    metadata.extend_from_slice(&[0xff; 4]);
    metadata
}

/// A stable group that consumes `used`, and has offsets of it and of `unused`. Returns the id of its member.
fn with_unused_offset() -> (Desk, String) {
    let mut desk = Desk::new();
    let id = desk.stable(1, &[("range", &consumer("used"))]).remove(0);
    for topic in ["used", "unused"] {
        desk.ask(commit("g", &id, 1, topic, 5));
    }
    (desk, id)
}

#[test]
fn a_commit_is_refused_in_the_order_of_the_checks() {
    let metadata = consumer("t");
    let check = |change: fn(&mut OffsetCommit), expected: ErrorCode| {
        let mut desk = Desk::new();
        let ids = desk.stable(1, &[("range", &metadata)]);
        let mut request = commit("g", &ids[0], 1, "t", 5);
        change(&mut request);
        let group = request.group_id.clone();
        let token = desk.ask(request);
        assert_eq!(desk.committed(token), expected);
        let offset = desk.offset(&group, "t");
        assert_eq!(offset, if expected.is_none() { 5 } else { -1 });
    };
    check(|_| {}, ErrorCode::None);
    check(|r| r.group_id = "new".into(), ErrorCode::GroupIdNotFound);
    check(
        |r| (r.group_id, r.api_version) = ("new".into(), 8),
        ErrorCode::IllegalGeneration,
    );
    check(
        |r| (r.group_id, r.generation_id) = ("new".into(), GenerationId(-1)),
        ErrorCode::None,
    );
    check(
        |r| (r.group_id, r.generation_id) = (String::new(), GenerationId(-1)),
        ErrorCode::None,
    );
    check(
        |r| r.member_id = "stranger".into(),
        ErrorCode::UnknownMemberId,
    );
    check(
        |r| r.generation_id = GenerationId(2),
        ErrorCode::IllegalGeneration,
    );
    check(
        |r| r.group_instance_id = Some("i".into()),
        ErrorCode::UnknownMemberId,
    );
    // A simple consumer may not commit while the group has members.
    check(
        |r| (r.member_id, r.generation_id) = (String::new(), GenerationId(-1)),
        ErrorCode::UnknownMemberId,
    );
    check(
        |r| r.topics[0].partitions[0].metadata = Some("é".repeat(4_097)),
        ErrorCode::OffsetMetadataTooLarge,
    );
    check(
        |r| r.topics[0].partitions[0].metadata = Some("é".repeat(4_096)),
        ErrorCode::None,
    );
}

#[test]
fn a_commit_shows_when_it_is_durable() {
    let mut desk = Desk::new();
    desk.is_prompt = false;
    let token = desk.ask(commit("simple", "", -1, "t", 5));
    assert!(!desk.has_reply(token));
    assert_eq!(desk.offset("simple", "t"), -1);
    let stable = desk.ask(fetch_stable("simple"));
    assert!(!desk.has_reply(stable));
    desk.land();
    assert_eq!(desk.committed(token), ErrorCode::None);
    assert_eq!(desk.fetched(stable), 5);
    assert_eq!(desk.offset("simple", "t"), 5);

    let failed = desk.ask(commit("simple", "", -1, "t", 6));
    desk.fail(ErrorCode::MessageTooLarge);
    assert_eq!(desk.committed(failed), ErrorCode::UnknownServerError);
    assert_eq!(desk.offset("simple", "t"), 5);
}

#[test]
fn appends_take_effect_in_the_order_of_the_log() {
    let mut desk = Desk::new();
    desk.is_prompt = false;
    let tokens = [5, 6].map(|offset| desk.ask(commit("simple", "", -1, "t", offset)));
    let (second, records) = desk.in_flight.pop_last().unwrap();
    desk.run(|c, now, out| c.on_appended(now, second, Ok(()), out));
    assert!(!desk.has_reply(tokens[1]));
    desk.land();
    desk.log.extend(records);
    assert_eq!(desk.offset("simple", "t"), 6);
    assert!(tokens.iter().all(|token| desk.has_reply(*token)));
}

#[test]
fn offsets_come_back_with_all_that_was_committed() {
    let mut desk = Desk::new();
    let mut request = commit("simple", "", -1, "t", 5);
    request.topics[0].topic_id = TopicId([7; 16]);
    request.topics[0].partitions[0].leader_epoch = LeaderEpoch(3);
    request.topics[0].partitions[0].metadata = Some("kept".into());
    desk.ask(request);
    let mut desk = desk.restarted();
    let expected = |offset: i64, epoch: i32, metadata: &str| FetchedOffset {
        partition: PartitionIndex(0),
        offset: Offset(offset),
        leader_epoch: LeaderEpoch(epoch),
        metadata: metadata.into(),
        error: ErrorCode::None,
    };
    let check = |desk: &mut Desk, topic_id: Option<u8>, expected: FetchedOffset| {
        let mut request = fetch("simple", "t");
        match topic_id {
            Some(byte) => request.topics.as_mut().unwrap()[0].topic_id = TopicId([byte; 16]),
            None => request.topics = None,
        }
        assert_eq!(desk.answer(request)[0].partitions, [expected]);
    };
    check(&mut desk, None, expected(5, 3, "kept"));
    check(&mut desk, Some(0), expected(-1, -1, ""));
    check(&mut desk, Some(7), expected(5, 3, "kept"));
    check(&mut desk, Some(8), expected(-1, -1, ""));
}

#[test]
fn an_unknown_group_has_no_offsets_and_no_error() {
    let mut desk = Desk::new();
    let mut all = fetch("nothing", "t");
    all.topics = None;
    assert_eq!(desk.answer(all), []);
    assert_eq!(desk.offset("nothing", "t"), -1);
}

fn delete(desk: &mut Desk, group: &str, topic: &str) -> (ErrorCode, Option<ErrorCode>) {
    let request = OffsetDelete {
        group_id: group.into(),
        topics: vec![(topic.into(), vec![PartitionIndex(0)])],
    };
    let deleted = desk.answer(request);
    let first = deleted.topics.first();
    (deleted.error, first.map(|(_, partitions)| partitions[0].1))
}

#[test]
fn offsets_of_topics_in_use_are_not_deleted() {
    let (mut desk, id) = with_unused_offset();
    let none = ErrorCode::None;
    assert_eq!(
        delete(&mut desk, "", "t"),
        (ErrorCode::InvalidGroupId, None)
    );
    assert_eq!(
        delete(&mut desk, "nothing", "t"),
        (ErrorCode::GroupIdNotFound, None)
    );
    let used = (none, Some(ErrorCode::GroupSubscribedToTopic));
    assert_eq!(delete(&mut desk, "g", "used"), used);
    assert_eq!(delete(&mut desk, "g", "unused"), (none, Some(none)));
    assert_eq!(delete(&mut desk, "g", "never"), (none, Some(none)));
    let mut desk = desk.restarted();
    assert_eq!(
        (desk.offset("g", "used"), desk.offset("g", "unused")),
        (5, -1)
    );
    desk.leave(&[(&id, None)]);
    assert_eq!(delete(&mut desk, "g", "used"), (none, Some(none)));
    assert_eq!(desk.offset("g", "used"), -1);
}

#[test]
fn offsets_of_members_that_are_no_consumers_are_not_deleted() {
    let mut desk = Desk::new();
    let mut request = join("", &[("default", b"")]);
    (request.protocol_type, request.api_version) = ("connect".into(), 3);
    desk.join(request);
    assert_eq!(
        delete(&mut desk, "g", "t"),
        (ErrorCode::NonEmptyGroup, None)
    );
}

#[test]
fn consumers_that_cannot_be_understood_may_use_any_topic() {
    let mut desk = Desk::new();
    desk.stable(1, &[("range", b"?")]);
    let used = (ErrorCode::None, Some(ErrorCode::GroupSubscribedToTopic));
    assert_eq!(delete(&mut desk, "g", "t"), used);
}

#[test]
fn simple_offsets_expire_after_their_commit() {
    let mut desk = Desk::new();
    desk.ask(commit("simple", "", -1, "old", 5));
    desk.wait(DAY_MS);
    desk.ask(commit("simple", "", -1, "new", 5));
    desk.wait(6 * DAY_MS + 600_000);
    assert_eq!(
        (desk.offset("simple", "old"), desk.offset("simple", "new")),
        (-1, 5)
    );
    desk.wait(DAY_MS);
    assert_eq!(desk.offset("simple", "new"), -1);
    assert!(desk.listed().is_empty());
    assert!(desk.restarted().listed().is_empty());
}

#[test]
fn the_offsets_of_a_group_expire_after_its_last_member_has_left() {
    let (mut desk, id) = with_unused_offset();
    let half_sessions = 8 * DAY_MS / (SESSION_MS as u64 / 2);
    for _ in 0..half_sessions {
        desk.wait(SESSION_MS as u64 / 2);
        desk.heartbeat(&id, 1);
    }
    // A stable group keeps the offsets of the topics that it consumes.
    assert_eq!(
        (desk.offset("g", "used"), desk.offset("g", "unused")),
        (5, -1)
    );
    desk.leave(&[(&id, None)]);
    desk.wait(7 * DAY_MS - 600_000);
    assert_eq!(desk.offset("g", "used"), 5);
    desk.wait(1_200_000);
    assert_eq!(desk.offset("g", "used"), -1);
    assert_eq!(desk.state(), "Dead");
}

#[test]
fn a_commit_may_bring_its_own_retention() {
    let mut desk = Desk::new();
    let mut request = commit("simple", "", -1, "t", 5);
    request.retention_time_ms = 3_600_000;
    request.topics[0].partitions[0].leader_epoch = LeaderEpoch(3);
    desk.ask(request);
    let mut desk = desk.restarted();
    assert_eq!(desk.offset("simple", "t"), 5);
    desk.wait(3_600_000 + 600_000);
    assert_eq!(desk.offset("simple", "t"), -1);
}

#[test]
fn a_commit_in_flight_keeps_its_group() {
    let mut desk = Desk::new();
    desk.ask(commit("simple", "", -1, "t", 5));
    desk.is_prompt = false;
    desk.now.wall.0 += 8 * DAY_MS as i64;
    desk.ask(commit("simple", "", -1, "t", 6));
    desk.wait(600_000);
    desk.land();
    assert_eq!(desk.offset("simple", "t"), 6);
    assert_eq!(desk.listed().len(), 1);
}

/// The offsets of a transaction count from its marker on. Until then, readers of stable offsets have to wait.
#[test]
fn offsets_of_a_transaction_wait_for_its_end() {
    let producer = ProducerId(7);
    for committed in [true, false] {
        let mut desk = Desk::new();
        desk.ask(commit("g", "", -1, "t", 5));
        for offset in [8, 9] {
            let request = commit_in_transaction(producer, "g", offset);
            assert_eq!(desk.answer(request), [ErrorCode::None]);
        }
        assert_eq!(desk.offset("g", "t"), 5);
        let error = desk.answer(fetch_stable("g"))[0].partitions[0].error;
        assert_eq!(error, ErrorCode::UnstableOffsetCommit);
        let ended = EndOffsets {
            producer,
            committed,
        };
        desk.ask(ended);
        assert_eq!(desk.offset("g", "t"), if committed { 9 } else { 5 });
        let token = desk.ask(fetch_stable("g"));
        assert_eq!(desk.fetched(token), if committed { 9 } else { 5 });
    }
}

/// As without a restart, the record that was written later wins.
#[test]
fn a_record_replaces_the_commit_of_an_open_transaction_during_the_load() {
    let (mut desk, producer) = (Desk::new(), ProducerId(7));
    for offset in [5, 9] {
        desk.ask(commit("g", "", -1, "t", offset));
    }
    let [in_transaction, later] = &desk.log[..] else {
        panic!("two records")
    };
    for (value, expected) in [(later.value.as_deref(), 9), (None, -1)] {
        let mut loaded = Desk::new();
        let (coordinator, ids) = (&mut loaded.coordinator, |_: &str| Some(TopicId::ZERO));
        let (key, pending) = (&in_transaction.key, in_transaction.value.as_deref());
        assert_eq!(
            coordinator.replay_open(producer, key, pending, &ids),
            Ok(())
        );
        assert_eq!(coordinator.replay(&later.key, value, &ids), Ok(()));
        coordinator.replay_end(producer, true);
        assert_eq!(loaded.offset("g", "t"), expected);
    }
}

/// As after a restart, the order of the offsets counts, and not that of the markers.
#[test]
fn the_last_offset_of_overlapping_transactions_wins() {
    let (mut desk, producers) = (Desk::new(), [ProducerId(7), ProducerId(8)]);
    for (producer, offset) in producers.into_iter().zip([12, 20]) {
        desk.ask(commit_in_transaction(producer, "g", offset));
    }
    for producer in producers.into_iter().rev() {
        desk.coordinator.replay_end(producer, true);
        assert_eq!(desk.offset("g", "t"), 20);
    }
}

#[test]
fn neither_a_failed_commit_nor_expiry_removes_a_pending_offset() {
    let (mut desk, producer) = (Desk::new(), ProducerId(7));
    desk.ask(commit("g", "", -1, "t", 5));
    desk.ask(commit_in_transaction(producer, "g", 10));
    desk.is_prompt = false;
    desk.ask(commit_in_transaction(producer, "g", 11));
    desk.fail(ErrorCode::MessageTooLarge);
    desk.is_prompt = true;
    desk.wait(8 * 24 * 3_600_000);
    desk.coordinator.replay_end(producer, true);
    assert_eq!(desk.offset("g", "t"), 10);
}
