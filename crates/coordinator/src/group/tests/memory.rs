use super::*;
use crate::coordinator::Paid;
use crate::limits;
use crate::quota::budget::{Budget, Payer};

/// The longest time that a new member's first JoinGroup may wait.
const NEW_MEMBER_MS: u64 = 300_000;

impl Desk {
    /// A coordinator with these bytes for members, and as many for offsets.
    pub(super) fn within(bytes: usize) -> (Desk, [Budget; 2]) {
        let budgets = [Budget::new(bytes), Budget::new(bytes)];
        let memory = Memory::default().within(&budgets[0], &budgets[1]);
        let coordinator = Coordinator::new(GroupConfig::default(), memory);
        (Desk::of(coordinator).load(), budgets)
    }
}

fn by<R>(user: &str, request: R) -> Paid<R> {
    Paid(Payer::user(user), request)
}

/// A member with this metadata joins its own group. Returns the answer if it comes at once.
fn enter_alone(desk: &mut Desk, group: &str, metadata: &Bytes) -> Option<ErrorCode> {
    let mut request = join("", &[]);
    request.api_version = 3;
    request.group_id = group.into();
    request.protocols = vec![Protocol {
        name: "range".into(),
        metadata: metadata.clone(),
    }];
    let token = desk.join(request);
    desk.has_reply(token).then(|| desk.joined(token).error)
}

#[test]
fn a_member_and_a_group_have_a_largest_size() {
    let mut desk = Desk::new();
    let too_much = Bytes::from(vec![0; limits::GROUP_MEMBER_BYTES_MAX]);
    let too_large = Some(ErrorCode::GroupMaxSizeReached);
    assert_eq!(enter_alone(&mut desk, "g", &too_much), too_large);
    assert_eq!(desk.state(), "Dead", "a refusal makes no group");
    let quarter = too_much.slice(too_much.len() * 3 / 4..);
    let entered = std::iter::from_fn(|| match enter_alone(&mut desk, "g", &quarter) {
        None => Some(()),
        error => {
            assert_eq!(error, too_large);
            None
        }
    });
    let most = limits::GROUP_MEMBERS_BYTES_MAX / quarter.len();
    assert_eq!(entered.count(), most - 1);
}

/// Each protocol name is short, but a member may have many.
#[test]
fn many_protocols_are_a_large_member() {
    let mut desk = Desk::new();
    let mut request = join("", &[]);
    request.protocols = (0..100_000)
        .map(|n| Protocol {
            name: format!("{n}").into(),
            metadata: Bytes::new(),
        })
        .collect();
    let token = desk.join(request);
    assert_eq!(desk.joined(token).error, ErrorCode::GroupMaxSizeReached);
}

#[test]
fn large_members_leave_room_for_ordinary_ones_and_all_of_it_when_they_expire() {
    let (mut desk, _) = Desk::within(100_000_000);
    let large = Bytes::from(vec![0; 1_000_000]);
    let full = Some(ErrorCode::CoordinatorNotAvailable);
    let mut entered = 0;
    while enter_alone(&mut desk, &format!("group-{entered}"), &large).is_none() {
        entered += 1;
    }
    assert!((78..82).contains(&entered), "{entered}");
    assert_eq!(enter_alone(&mut desk, "another", &large), full);
    let ordinary = large.slice(..1_000);
    assert_eq!(enter_alone(&mut desk, "ordinary", &ordinary), None);
    // No member requests its assignment, so all are removed.
    desk.wait(2 * NEW_MEMBER_MS);
    assert_eq!(enter_alone(&mut desk, "another", &large), None);
}

#[test]
fn ids_for_members_that_never_come_are_counted() {
    let mut desk = Desk::new();
    let ask = |desk: &mut Desk| {
        let mut request = join("", &[("range", b"")]);
        request.client_id = "c".repeat(30_000);
        let token = desk.join(request);
        desk.joined(token).error
    };
    assert_eq!(ask(&mut desk), ErrorCode::MemberIdRequired);
    let left = 10 * 30_000;
    let group = desk.group().unwrap();
    let _others = group.memory.hold(limits::GROUP_MEMBERS_BYTES_MAX - left);
    let promised = (0..20).take_while(|_| ask(&mut desk) == ErrorCode::MemberIdRequired);
    assert!((1..10).contains(&promised.count()));
    assert_eq!(ask(&mut desk), ErrorCode::GroupMaxSizeReached);
}

#[test]
fn a_shard_full_of_offsets_takes_those_that_replace_others() {
    let (mut desk, [_, offsets]) = Desk::within(10_000);
    let ask = |desk: &mut Desk, group: &str, metadata: &str| {
        let mut request = commit(group, "", -1, "t", 5);
        request.topics[0].partitions[0].metadata = Some(metadata.into());
        let token = desk.ask(request);
        desk.committed(token)
    };
    assert_eq!(ask(&mut desk, "known", "some"), ErrorCode::None);
    let others = offsets.charge(&Payer::user("other"), 10_000);
    assert_eq!(ask(&mut desk, "known", "four"), ErrorCode::None);
    let refused = ErrorCode::InvalidCommitOffsetSize;
    assert_eq!(ask(&mut desk, "known", "longer"), refused);
    assert_eq!(ask(&mut desk, "new", ""), refused);
    drop(others);
    assert_eq!(ask(&mut desk, "new", ""), ErrorCode::None);
}

#[test]
fn one_principal_leaves_memory_for_the_members_of_others() {
    let (mut desk, [members, _]) = Desk::within(100_000);
    let mut groups = 0;
    let mut enter = |desk: &mut Desk, user: &str| {
        groups += 1;
        let request = ConsumerHeartbeat {
            group_id: groups.to_string(),
            ..consumer::joining("a", &["orders"])
        };
        desk.answer(by(user, request)).map_err(|it| it.error).err()
    };
    let refusal = (0..1_000).find_map(|_| enter(&mut desk, "greedy"));
    assert_eq!(refusal, Some(ErrorCode::CoordinatorNotAvailable));
    assert!(members.used_by(&Payer::user("greedy")) > 85_000);
    assert_eq!(enter(&mut desk, "other"), None);
    desk.wait(NEW_MEMBER_MS);
    assert_eq!(members.usage().used, 0);
}

#[test]
fn one_principal_leaves_memory_for_the_offsets_of_others() {
    let (mut desk, [_, offsets]) = Desk::within(100_000);
    let first = |group: &str| commit(group, "", -1, "t", 5);
    let mut errors = (0..1_000).map(|it| desk.answer(by("greedy", first(&it.to_string())))[0]);
    let refused = ErrorCode::InvalidCommitOffsetSize;
    assert_eq!(errors.find(|it| !it.is_none()), Some(refused));
    let in_transaction = |group: &str| commit_in_transaction(ProducerId(1), group, 5);
    assert_eq!(desk.answer(by("greedy", in_transaction("new"))), [refused]);
    assert_eq!(desk.answer(by("greedy", first("0"))), [ErrorCode::None]);
    assert_eq!(
        desk.answer(by("other", in_transaction("new"))),
        [ErrorCode::None]
    );
    let (producer, committed) = (ProducerId(1), true);
    desk.answer(EndOffsets {
        producer,
        committed,
    });
    let used = ["greedy", "other"].map(|user| offsets.used_by(&Payer::user(user)));
    assert!(used[1] > 2_000);
    assert_eq!(used[0] + used[1], offsets.usage().used);
}

/// Otherwise a client could add to its groups without bounds after a restart.
#[test]
fn a_loaded_group_counts_for_the_principal_that_adds_to_it() {
    let (mut desk, budgets) = Desk::within(100_000);
    desk.answer(commit("g", "", -1, "t", 5));
    desk.beat(consumer::joining("a", &["orders"])).unwrap();
    let unknown = || budgets.each_ref().map(|it| it.used_by(&Payer::UNKNOWN) > 0);
    assert_eq!(unknown(), [true, true]);
    desk.answer(by("user", consumer::joining("b", &["orders"])))
        .unwrap();
    let epoch = desk.consumer_group().members["a"].current.epoch;
    desk.answer(by("user", commit("g", "a", epoch, "u", 5)));
    assert_eq!(unknown(), [false, false]);
}

#[test]
fn assignments_need_memory_too() {
    let (mut desk, _) = Desk::within(100_000);
    let (leader, _) = desk.enter(&[("range", b"")]);
    desk.wait(JOINING_MS);
    for (bytes, expected) in [
        (100_000, ErrorCode::CoordinatorNotAvailable),
        (1_000, ErrorCode::None),
    ] {
        let request = sync_alone(&leader, 1, vec![0; bytes]);
        assert_eq!(desk.answer(request).error, expected);
    }
}

#[test]
fn a_new_assignment_takes_the_memory_of_the_old_one() {
    let (mut desk, _) = Desk::within(100_000);
    let (leader, _) = desk.enter(&[("range", b"")]);
    desk.wait(JOINING_MS);
    for generation in 1..=2 {
        let request = sync_alone(&leader, generation, vec![0; 60_000]);
        assert_eq!(desk.answer(request).error, ErrorCode::None);
        desk.join(join(&leader, &[("range", b"")]));
    }
}

#[test]
fn a_running_group_rebalances_although_new_members_are_refused() {
    let (mut desk, _) = Desk::within(1_000_000);
    let (leader, _) = desk.enter(&[("range", b"")]);
    desk.wait(JOINING_MS);
    let mut errors = (0..10_000).map(|it| enter_alone(&mut desk, &it.to_string(), &Bytes::new()));
    assert!(errors.any(|it| it == Some(ErrorCode::CoordinatorNotAvailable)));
    let request = sync_alone(&leader, 1, vec![0; 10_000]);
    assert_eq!(desk.answer(request).error, ErrorCode::None);
    let token = desk.join(join(&leader, &[("range", &[0; 10_000])]));
    assert_eq!(desk.joined(token).error, ErrorCode::None);
}
