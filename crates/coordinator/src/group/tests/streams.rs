//! Groups with the streams protocol: topologies, internal topics and tasks.

use super::*;
use crate::group::streams::group::StreamsGroup;
use crate::limits;

const LINES: TopicId = TopicId([7; 16]);
const WORDS: TopicId = TopicId([8; 16]);
const COUNTS: TopicId = TopicId([9; 16]);

impl Desk {
    pub(super) fn streams_beat(&mut self, request: StreamsHeartbeat) -> StreamsHeartbeatResponse {
        self.answer(request)
    }

    /// True if a member that joins is asked for the description of the topology.
    fn is_asked(&mut self, member: &str) -> bool {
        let request = StreamsHeartbeat {
            can_describe: true,
            ..entering(member)
        };
        self.streams_beat(request).unwrap().wants_description
    }

    /// True if a description of this size is accepted.
    fn stores(&mut self, bytes: usize) -> bool {
        let request = StoreDescription {
            group_id: "g".into(),
            member_id: "a".into(),
            topology_epoch: 0,
            encoded: vec![0; bytes].into(),
        };
        let token = self.ask(request);
        *self.reply(token) == Ok(Response::StoreDescription(Ok(())))
    }

    fn streams_group(&self) -> &StreamsGroup {
        match self.coordinator.groups.get("g") {
            Some(Group::Streams(group)) => group,
            other => panic!("no streams group: {other:?}"),
        }
    }

    /// Sends a heartbeat, and compares the response: the epoch, the codes of its status, and the tasks if it has them.
    #[track_caller]
    fn hears(&mut self, request: StreamsHeartbeat, expected: (i32, &[i8], Option<&str>)) {
        let heard = self.streams_beat(request).expect("an accepted heartbeat");
        let status: Vec<i8> = heard.status.iter().map(|it| it.code).collect();
        let tasks = heard.tasks.map(|[active, standby]| {
            let text = |tasks: Vec<(Arc<str>, i32)>| {
                let tasks = tasks.iter().map(|(id, index)| format!("{id}_{index}"));
                tasks.collect::<Vec<_>>().join(" ")
            };
            match standby.is_empty() {
                true => text(active),
                false => format!("{} | {}", text(active), text(standby)),
            }
        });
        assert_eq!((heard.member_epoch, &*status, tasks.as_deref()), expected);
    }

    /// All topics of the application exist, with two partitions.
    pub(super) fn with_word_count() -> Desk {
        let mut desk = Desk::new();
        for (name, id) in [("lines", LINES), ("words", WORDS), ("counts", COUNTS)] {
            desk.create(name, id, 2);
        }
        desk
    }
}

/// Subtopology 0 splits lines into words, and 1 counts them.
fn word_count() -> Topology {
    let internal = |name: &str| InternalTopic {
        name: name.into(),
        ..InternalTopic::default()
    };
    let split = Subtopology {
        sources: vec!["lines".into()],
        sinks: vec!["words".into()],
        ..Subtopology::default()
    };
    let count = Subtopology {
        repartition_sources: vec![internal("words")],
        changelogs: vec![internal("counts")],
        ..Subtopology::default()
    };
    Topology {
        epoch: 0,
        subtopologies: [("0".into(), split), ("1".into(), count)].into(),
    }
}

/// The first heartbeat of a member, which is a process of its own.
pub(super) fn entering(member: &str) -> StreamsHeartbeat {
    StreamsHeartbeat {
        group_id: "g".into(),
        member_id: member.into(),
        rebalance_timeout_ms: Some(REBALANCE_MS),
        topology: Some(word_count()),
        owned: Some([Vec::new(), Vec::new()]),
        process_id: Some(member.into()),
        client_id: "client".into(),
        client_host: "/127.0.0.1".into(),
        ..StreamsHeartbeat::default()
    }
}

/// The first heartbeat of `a`, with this number of subtopologies that all read `lines`.
pub(super) fn reading_lines(subtopologies: usize) -> StreamsHeartbeat {
    let reader = Subtopology {
        sources: vec!["lines".into()],
        ..Subtopology::default()
    };
    let subtopologies = (0..subtopologies).map(|id| (id.to_string().into(), reader.clone()));
    StreamsHeartbeat {
        topology: Some(Topology {
            epoch: 0,
            subtopologies: subtopologies.collect(),
        }),
        ..entering("a")
    }
}

/// A later heartbeat from a member with these active tasks.
pub(super) fn running(member: &str, member_epoch: i32, tasks: &[(&str, i32)]) -> StreamsHeartbeat {
    let tasks = tasks.iter().map(|(id, index)| (Arc::from(*id), *index));
    StreamsHeartbeat {
        member_epoch,
        rebalance_timeout_ms: None,
        topology: None,
        owned: Some([tasks.collect(), Vec::new()]),
        process_id: None,
        ..entering(member)
    }
}

const ALL: [(&str, i32); 4] = [("0", 0), ("1", 0), ("0", 1), ("1", 1)];
const DELAYED: i8 = 5;

#[test]
fn a_task_moves_after_its_owner_has_let_it_go() {
    let mut desk = Desk::with_word_count();
    desk.hears(entering("a"), (1, &[DELAYED], Some("")));
    desk.wait(DELAY_MS);
    desk.hears(running("a", 1, &[]), (2, &[], Some("0_0 0_1 1_0 1_1")));
    desk.hears(running("a", 2, &ALL), (2, &[], None));
    desk.wait(1_000);
    desk.hears(entering("b"), (3, &[], Some("")));
    assert_eq!(desk.streams_group().state().name(), "Reconciling");
    desk.hears(running("a", 2, &ALL), (2, &[], Some("0_0 1_0")));
    desk.hears(running("b", 3, &[]), (3, &[], None));
    desk.hears(running("a", 2, &ALL[..2]), (3, &[], None));
    desk.hears(running("b", 3, &[]), (3, &[], Some("0_1 1_1")));
    assert_eq!(desk.streams_group().state().name(), "Stable");
    let restarted = desk.restarted();
    let of = |desk: &Desk| {
        let group = desk.streams_group();
        let members = group.members.values();
        let members = members.map(|it| (it.details.clone(), it.current.clone()));
        (
            members.collect::<Vec<_>>(),
            group.targets.clone(),
            (group.epoch, group.metadata_hash, group.own.edition.clone()),
            group.own.topology.clone(),
        )
    };
    assert_eq!(of(&restarted), of(&desk));
}

#[test]
fn a_static_member_that_leaves_in_a_rebalance_has_its_whole_session() {
    let mut desk = Desk::with_word_count();
    let of = |request: StreamsHeartbeat| StreamsHeartbeat {
        instance_id: Some("i".into()),
        ..request
    };
    desk.streams_beat(of(entering("a"))).unwrap();
    desk.wait(DELAY_MS + 1_000);
    desk.streams_beat(of(running("a", 1, &[]))).unwrap();
    desk.hears(entering("b"), (3, &[], Some("")));
    desk.hears(of(running("a", 2, &ALL)), (2, &[], Some("0_0 1_0")));
    desk.streams_beat(of(running("a", -2, &[]))).unwrap();
    desk.wait(REBALANCE_MS as u64 + 1);
    desk.hears(running("b", 3, &[]), (3, &[], Some("0_1 1_1")));
}

#[test]
fn a_shutdown_names_its_first_cause_and_ends_with_the_last_member() {
    let mut desk = Desk::with_word_count();
    let failed = |member| StreamsHeartbeat {
        shuts_down: true,
        ..running(member, -1, &[])
    };
    for member in ["a", "b", "c"] {
        desk.streams_beat(entering(member)).unwrap();
    }
    for member in ["a", "b"] {
        desk.streams_beat(failed(member)).unwrap();
    }
    let heard = desk.streams_beat(entering("c")).unwrap();
    let status = heard.status.iter().find(|it| it.code == 4).unwrap();
    assert!(status.detail.contains("member a "), "{}", status.detail);
    desk.streams_beat(failed("c")).unwrap();
    desk.streams_beat(failed("c")).unwrap_err(); // Its first response was lost.
    let heard = desk.streams_beat(entering("d")).unwrap();
    assert!(heard.status.iter().all(|it| it.code != 4));
}

#[test]
fn a_shutdown_ends_when_all_static_members_have_left() {
    let mut desk = Desk::with_word_count();
    let of = |shuts_down, request| StreamsHeartbeat {
        instance_id: Some("i".into()),
        shuts_down,
        ..request
    };
    desk.streams_beat(of(false, entering("a"))).unwrap();
    desk.streams_beat(of(true, running("a", -2, &[]))).unwrap();
    let heard = desk.streams_beat(of(false, entering("b"))).unwrap();
    assert!(heard.status.iter().all(|it| it.code != 4));
}

#[test]
fn tasks_are_sent_again_after_a_failed_append() {
    let mut desk = Desk::with_word_count();
    desk.streams_beat(entering("a")).unwrap();
    desk.wait(DELAY_MS);
    desk.ask_in_vain(running("a", 1, &[]));
    desk.hears(running("a", 1, &[]), (2, &[], Some("0_0 0_1 1_0 1_1")));
    desk.hears(running("a", 2, &ALL), (2, &[], None));
}

#[test]
fn a_member_that_misses_a_response_gets_its_tasks_again() {
    let mut desk = Desk::with_word_count();
    desk.streams_beat(entering("a")).unwrap();
    desk.wait(DELAY_MS);
    let all = Some("0_0 0_1 1_0 1_1");
    // It repeats the request, or sends the new epoch with its old tasks.
    for epoch in [1, 1, 2] {
        desk.hears(running("a", epoch, &[]), (2, &[], all));
    }
    let silent = StreamsHeartbeat {
        owned: None,
        ..running("a", 2, &[])
    };
    desk.hears(silent.clone(), (2, &[], None));
    desk.wait(10_000);
    desk.hears(silent.clone(), (2, &[], all));
    desk.hears(running("a", 2, &ALL), (2, &[], None));
    desk.wait(10_000);
    desk.hears(silent, (2, &[], None));
}

#[test]
fn missing_internal_topics_come_first() {
    const MISSING: i8 = 3;
    let mut desk = Desk::new();
    desk.create("lines", LINES, 2);
    let heard = desk.streams_beat(entering("a")).unwrap();
    let missing = heard.missing.iter();
    let missing: Vec<_> = missing.map(|it| (&*it.name, it.partitions)).collect();
    assert_eq!(missing, [("words", 2), ("counts", 2)]);
    assert_eq!(desk.streams_group().state().name(), "NotReady");
    desk.wait(DELAY_MS);
    desk.hears(running("a", 1, &[]), (2, &[MISSING], None));
    desk.create("words", WORDS, 2);
    desk.create("counts", COUNTS, 2);
    desk.wait(1_000);
    desk.hears(running("a", 2, &[]), (3, &[], Some("0_0 0_1 1_0 1_1")));
}

#[test]
fn the_tasks_of_a_lost_member_go_to_the_one_with_copies() {
    let mut desk = Desk::with_word_count();
    desk.configure((32, "g"), "streams.num.standby.replicas", 1);
    for member in ["a", "b"] {
        desk.streams_beat(entering(member)).unwrap();
    }
    desk.wait(DELAY_MS);
    desk.hears(running("a", 1, &[]), (3, &[], Some("0_0 1_0 | 1_1")));
    desk.hears(running("b", 1, &[]), (3, &[], Some("0_1 1_1 | 1_0")));
    desk.wait(44_000);
    let mut alive = running("a", 3, &[("0", 0), ("1", 0)]);
    alive.owned.as_mut().unwrap()[1].push(("1".into(), 1));
    desk.hears(alive.clone(), (3, &[], None));
    desk.wait(1_000);
    assert_eq!(desk.streams_group().members.len(), 1);
    desk.hears(alive, (4, &[], Some("0_0 0_1 1_0 1_1")));
}

#[test]
fn only_members_commit_offsets() {
    let mut desk = Desk::with_word_count();
    desk.streams_beat(entering("a")).unwrap();
    desk.wait(DELAY_MS);
    desk.streams_beat(running("a", 1, &[])).unwrap();
    for (member, epoch, expected) in [
        ("a", 2, ErrorCode::None),
        ("a", 3, ErrorCode::StaleMemberEpoch),
        ("a", 1, ErrorCode::StaleMemberEpoch),
        ("b", 2, ErrorCode::UnknownMemberId),
    ] {
        let token = desk.ask(commit("g", member, epoch, "lines", 5));
        assert_eq!(desk.committed(token), expected, "{member} {epoch}");
    }
    // Members of other protocols cannot join while the group has members.
    let token = desk.join(join("", &[("range", b"")]));
    let error = desk.joined(token).error;
    assert_eq!(error, ErrorCode::InconsistentGroupProtocol);
}

#[test]
fn each_coordinator_asks_one_member_at_a_time_for_the_description() {
    let mut desk = Desk::with_word_count();
    assert!(
        !desk
            .streams_beat(entering("old"))
            .unwrap()
            .wants_description
    );
    assert!(desk.is_asked("a") && !desk.is_asked("b"));
    desk.wait(30_000);
    assert!(desk.is_asked("a") && desk.stores(100));
    desk.wait(30_000);
    assert!(!desk.is_asked("a"));
    assert!(desk.restarted().is_asked("a"));
}

#[test]
fn descriptions_are_bounded() {
    let mut desk = Desk::with_word_count();
    let others = desk
        .coordinator
        .memory
        .hold(limits::SHARD_MEMBERS_BYTES_MAX / 8 * 7);
    assert!(desk.is_asked("a") && !desk.stores(100));
    drop(others);
    desk.wait(30_000);
    assert!(desk.is_asked("a") && !desk.stores(limits::GROUP_MEMBERS_BYTES_MAX));
    desk.wait(30_000);
    assert!(desk.is_asked("a") && desk.stores(5 << 20));
    desk.wait(30_000);
    assert!(!desk.is_asked("a"));
}

#[test]
fn a_larger_budget_admits_a_larger_description() {
    let (mut desk, [members, _]) = Desk::within(limits::SHARD_MEMBERS_BYTES_MAX);
    assert!(desk.is_asked("a") && !desk.stores(limits::GROUP_MEMBERS_BYTES_MAX));
    members.set_max(2 * limits::SHARD_MEMBERS_BYTES_MAX);
    assert!(desk.stores(limits::GROUP_MEMBERS_BYTES_MAX));
}

#[test]
fn topologies_count_as_memory() {
    let (mut desk, _) = Desk::within(1_000_000);
    let mut large = word_count();
    let count = large.subtopologies.get_mut("1").unwrap();
    count.changelogs[0].configs = vec![("k".into(), "v".repeat(30_000).into()); 20];
    let errors = ["first", "second"].map(|group_id| {
        let request = StreamsHeartbeat {
            group_id: group_id.into(),
            topology: Some(large.clone()),
            ..entering("a")
        };
        desk.streams_beat(request).err().map(|it| it.error)
    });
    assert_eq!(errors, [None, Some(ErrorCode::CoordinatorNotAvailable)]);
    let count = large.subtopologies.get_mut("1").unwrap();
    count.changelogs[0].configs = vec![("k".into(), "v".repeat(32_000).into()); 33];
    let beyond_a_batch = StreamsHeartbeat {
        topology: Some(large),
        ..entering("a")
    };
    let refusal = desk.streams_beat(beyond_a_batch).unwrap_err();
    assert_eq!(refusal.error, ErrorCode::StreamsInvalidTopology);
    // An ordinary application still finds room.
    desk.streams_beat(entering("a")).unwrap();
}

#[test]
fn many_tasks_wait_until_the_memory_has_room() {
    let (mut desk, [members, _]) = Desk::within(500_000);
    desk.create("lines", LINES, 100);
    for group_id in ["first", "second"] {
        let request = StreamsHeartbeat {
            group_id: group_id.into(),
            ..reading_lines(10)
        };
        desk.streams_beat(request).unwrap();
    }
    desk.wait(DELAY_MS);
    let mut beat = |group_id: &str| {
        let request = StreamsHeartbeat {
            group_id: group_id.into(),
            ..running("a", 1, &[])
        };
        let heard = desk.streams_beat(request).unwrap();
        let status: Vec<i8> = heard.status.iter().map(|it| it.code).collect();
        (heard.tasks.map_or(0, |[active, _]| active.len()), status)
    };
    assert_eq!(beat("first"), (1_000, vec![]));
    assert_eq!(beat("second"), (0, vec![DELAYED]));
    members.set_max(1_000_000);
    assert_eq!(beat("second"), (1_000, vec![]));
}

#[test]
fn the_first_assignment_has_partitions_that_were_added_during_its_delay() {
    let mut desk = Desk::with_word_count();
    desk.streams_beat(entering("a")).unwrap();
    desk.streams_beat(entering("b")).unwrap();
    let added = [LINES, WORDS, COUNTS].map(|id| crate::metadata::testing::partition(id, 2, 0));
    desk.apply(&added);
    let left = desk.streams_beat(running("b", -1, &[])).unwrap();
    assert_eq!(left.member_epoch, -1);
    desk.wait(DELAY_MS);
    let heard = desk.streams_beat(running("a", 1, &[])).unwrap();
    assert_eq!(heard.tasks.unwrap()[0].len(), 6);
}
