//! The limits of ShareFetch: the fetch quota, and the number of sessions.

use kafka_protocol::messages::share_fetch_request::{
    AcknowledgementBatch, FetchPartition, FetchTopic,
};
use kafka_protocol::messages::{GroupId, ShareFetchRequest};

use super::{LIMIT, open, produce, set_quota, with_topic};
use crate::common::codes::SHARE_SESSION_LIMIT_REACHED;
use crate::common::groups::{find_request, share_join};
use crate::common::wire::{Connection, text};
use crate::common::{Options, wait_for, wait_until};

/// A fetch of the group `g` without partitions, which does not wait.
fn request(member: &str, epoch: i32) -> ShareFetchRequest {
    ShareFetchRequest::default()
        .with_group_id(Some(GroupId(text("g"))))
        .with_member_id(Some(text(member)))
        .with_share_session_epoch(epoch)
}

#[test]
fn a_member_over_its_quota_acknowledges_but_locks_nothing() {
    let options = Options::default()
        .set("share.coordinator.state.topic.num.partitions", 1)
        .set("group.share.assignment.interval.ms", 0);
    let broker = with_topic(options);
    let mut free = open(&broker, "free");
    free.configure(32, "g", "share.auto.offset.reset", Some("earliest"));
    let join = share_join("g", "a", "t");
    let assigned = wait_for("the assignment", LIMIT, || {
        free.call(0, &find_request("g", 0));
        free.call(1, &join).assignment?.topic_partitions.pop()
    });
    for _ in 0..2 {
        produce(&mut free, 500_000);
    }
    let slow = &[("client-id", Some("slow"))];
    set_quota(&broker, slow, "consumer_byte_rate", Some(1000.0));
    // Returns if the member is throttled, and the first offset that it has acquired with its delivery count.
    let fetch = |on: &mut Connection, member, epoch, accepted| {
        let partition = FetchPartition::default().with_acknowledgement_batches(accepted);
        let topic = FetchTopic::default()
            .with_topic_id(assigned.topic_id)
            .with_partitions(vec![partition]);
        let request = request(member, epoch)
            .with_max_wait_ms(LIMIT.as_millis() as i32)
            .with_min_bytes(1)
            .with_max_records(1)
            .with_topics(vec![topic]);
        let response = on.call(1, &request);
        let partition = &response.responses[0].partitions[0];
        assert_eq!(partition.acknowledge_error_code, 0);
        let acquired = partition.acquired_records.first();
        let acquired = acquired.map(|it| (it.first_offset, it.delivery_count));
        (response.throttle_time_ms > 0, acquired)
    };
    let mut slow = open(&broker, "slow");
    assert_eq!(fetch(&mut slow, "a", 0, vec![]), (false, Some((0, 1))));
    let accept = AcknowledgementBatch::default().with_acknowledge_types(vec![1]);
    assert_eq!(fetch(&mut slow, "a", 1, vec![accept]), (true, None));
    assert_eq!(fetch(&mut free, "b", 0, vec![]), (false, Some((1, 1))));
}

#[test]
fn all_cores_share_the_limit_of_sessions() {
    let options = Options::default()
        .set("group.share.max.size", 2)
        .set("group.share.max.share.sessions", 2);
    let broker = with_topic(options);
    let [mut a, mut b, mut c] = ["a", "b", "c"].map(|name| open(&broker, name));
    let fetch = |on: &mut Connection, member, epoch| on.call(1, &request(member, epoch)).error_code;
    assert_eq!([fetch(&mut a, "a", 0), fetch(&mut b, "b", 0)], [0, 0]);
    assert_eq!(fetch(&mut c, "c", 0), SHARE_SESSION_LIMIT_REACHED);
    assert_eq!(fetch(&mut a, "a", 0), 0, "a member replaces its session");
    assert_eq!([fetch(&mut a, "a", -1), fetch(&mut c, "c", 0)], [0, 0]);
    assert_eq!(fetch(&mut a, "a", 0), SHARE_SESSION_LIMIT_REACHED);
    drop(b);
    wait_until("the session to end with its connection", LIMIT, || {
        fetch(&mut a, "a", 0) == 0
    });
}
