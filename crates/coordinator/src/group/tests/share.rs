//! Share groups: members, share-partitions and their records.

use super::*;
use crate::metadata::testing::{partition, remove_topic};
use crate::share_state::Operation;

const JOBS: TopicId = TopicId([7; 16]);

impl Desk {
    /// Sends a heartbeat after the pause between two assignments. Returns the epoch, the partitions and the work.
    fn shares(&mut self, member: &str, member_epoch: i32) -> (i32, Option<Vec<i32>>, ShareWork) {
        self.wait(1_000);
        let (heard, work) = self.answer(beat(member, member_epoch)).unwrap();
        let indexes = heard
            .assignment
            .map(|it| it.values().flatten().map(|it| it.0).collect());
        (heard.member_epoch, indexes, work)
    }

    pub(super) fn report(&mut self, work: ShareWork, succeeded: &[bool]) {
        self.answer(ShareWorkDone {
            group_id: "g".into(),
            work,
            succeeded: succeeded.to_vec(),
        });
    }

    fn delete_all_shares(&mut self) -> Result<ShareWork, ErrorCode> {
        let (group_id, change) = ("g".into(), ShareChange::DeleteAll);
        self.answer(ChangeShares { group_id, change })
            .map_err(|it| it.error)
    }

    /// The member `a` has both partitions of the topic, in epoch 3.
    fn with_worker() -> Desk {
        let mut desk = Desk::new();
        desk.create("jobs", JOBS, 2);
        let (epoch, partitions, work) = desk.shares("a", 0);
        assert_eq!(
            (epoch, partitions, starts(&work)),
            (2, Some(vec![]), vec![-1, -1])
        );
        desk.report(work, &[true, true]);
        assert_eq!(desk.shares("a", 2), (3, Some(vec![0, 1]), vec![]));
        desk
    }
}

pub(super) fn beat(member: &str, member_epoch: i32) -> ShareHeartbeat {
    ShareHeartbeat {
        group_id: "g".into(),
        member_id: member.into(),
        member_epoch,
        topics: (member_epoch == 0).then(|| vec!["jobs".into()]),
        ..ShareHeartbeat::default()
    }
}

fn starts(work: &ShareWork) -> Vec<i64> {
    let start = |(_, operation): &(_, Operation)| match operation {
        Operation::Initialize { start_offset, .. } => start_offset.0,
        other => panic!("{other:?}"),
    };
    work.iter().map(start).collect()
}

#[test]
fn members_go_on_after_a_restart_and_expire_when_silent() {
    let mut desk = Desk::with_worker();
    assert_eq!(desk.shares("b", 0), (4, Some(vec![1]), vec![]));
    let mut desk = desk.restarted();
    assert_eq!(desk.shares("b", 4), (4, None, vec![]));
    // The second time, it has missed the response.
    for _ in 0..2 {
        assert_eq!(desk.shares("a", 3), (4, Some(vec![0]), vec![]));
    }
    assert_eq!(
        desk.answer(beat("a", 2)).unwrap_err().error,
        ErrorCode::FencedMemberEpoch
    );
    desk.wait(42_000);
    assert_eq!(desk.shares("a", 4), (5, Some(vec![0, 1]), vec![]));
}

#[test]
fn an_added_partition_is_read_from_its_beginning() {
    let mut desk = Desk::with_worker();
    desk.apply(&[partition(JOBS, 2, 0)]);
    let (epoch, partitions, work) = desk.shares("a", 3);
    assert_eq!((epoch, partitions, starts(&work)), (4, None, vec![0]));
    desk.report(work, &[true]);
    assert_eq!(desk.shares("a", 4), (5, Some(vec![0, 1, 2]), vec![]));
}

#[test]
fn an_initialization_is_repeated_only_once_it_has_failed_or_is_abandoned() {
    let mut desk = Desk::new();
    desk.create("jobs", JOBS, 2);
    let (_, _, work) = desk.shares("a", 0);
    assert_eq!(desk.shares("a", 2), (2, None, vec![]));
    desk.report(work, &[true, false]);
    assert_eq!(starts(&desk.shares("a", 2).2), [-1, -1]);
    let mut desk = desk.restarted();
    assert_eq!(desk.shares("a", 2), (2, None, vec![]));
    desk.wait(30_000);
    assert_eq!(starts(&desk.shares("a", 2).2), [-1, -1]);
}

#[test]
fn a_group_is_deleted_after_its_share_partitions() {
    let mut desk = Desk::with_worker();
    let delete = |desk: &mut Desk| desk.answer(DeleteGroups(vec!["g".into()]))[0].1;
    assert_eq!(desk.delete_all_shares(), Err(ErrorCode::NonEmptyGroup));
    desk.shares("a", -1);
    for succeeded in [false, true] {
        assert_eq!(delete(&mut desk), HAS_SHARE_PARTITIONS);
        let work = desk.delete_all_shares().unwrap();
        // An initialization now could be overtaken by the deletion.
        assert_eq!(desk.shares("b", 0).2, []);
        desk.shares("b", -1);
        assert_eq!(
            desk.delete_all_shares(),
            Err(ErrorCode::CoordinatorLoadInProgress)
        );
        desk.report(work, &[true, succeeded]);
    }
    assert_eq!(delete(&mut desk), ErrorCode::None);
    let latest: BTreeMap<_, _> = desk.log.iter().map(|it| (&it.key, &it.value)).collect();
    assert!(latest.values().all(|value| value.is_none()));
    assert!(desk.restarted().coordinator.groups.is_empty());
}

#[test]
fn a_group_forgets_deleted_topics_but_never_expires() {
    let mut desk = Desk::with_worker();
    desk.apply(&[remove_topic(JOBS)]);
    desk.wait(3_600_000);
    let mut desk = desk.restarted();
    assert!(desk.answer(ListShares("g".into())).is_empty());
    assert_eq!(
        desk.answer(ListGroups::new(&["empty"], &["share"])).len(),
        1
    );
}

/// Kafka cannot load a partition in which two groups have the same id.
#[test]
fn no_other_group_has_the_id_of_a_share_group() {
    let mut desk = Desk::with_worker();
    desk.shares("a", -1);
    assert_eq!(
        desk.answer(commit("g", "", -1, "t", 5)),
        [ErrorCode::GroupIdNotFound]
    );
    let token = desk.join(join("", &[("range", b"")]));
    assert_eq!(
        desk.joined(token).error,
        ErrorCode::InconsistentGroupProtocol
    );

    let mut desk = Desk::new();
    desk.is_prompt = false;
    desk.ask(commit("g", "", -1, "t", 5));
    assert_eq!(
        desk.answer(beat("a", 0)).unwrap_err().error,
        ErrorCode::GroupIdNotFound
    );
}
