//! A coordinator on a real shard, with several elections for its partition.

#[cfg(not(feature = "sim"))]
mod handovers;

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use crate::base::{
    GenerationId, LeaderEpoch, MonoMs, NodeId, Offset, PartitionIndex, ProducerEpoch, ProducerId,
    ShardId, TimestampMs, TopicId, TopicPartition,
};
use crate::coordinator::ReplyToken;
use crate::group::{
    CommitPartition, CommitTopic, FetchTopic, JoinGroup, OffsetCommit, OffsetFetch, Protocol,
    Request, Response, TxnOffsetCommit,
};
use crate::io::executor::{self, allowed_cores, spawn_shard};
use crate::io::timer::{self, sleep};
use crate::limits::COORDINATOR_WAITING_MAX;
use crate::log::JoiningProducer;
use crate::metadata::topic_name::CONSUMER_OFFSETS;
use crate::metadata::{ClusterImage, ImageUpdate, testing};
use crate::node::calls::shard::{GroupJob, JoinTransaction, TxnMarker};
use crate::partition::Effects;
use crate::protocol::ErrorCode;
use crate::protocol::messages::metadata_records::PartitionRecord;
use crate::protocol::records::{BatchBuilder, EndTxnMarker};
use crate::shard::Shard;
use crate::shard::calls::oneshot::oneshot;
use crate::shard::clients::Clients;
use crate::shard::metrics::Metrics;
use crate::shard::partitions::Partitions;
use crate::shard::start::ShardStart;

const PARTITION: TopicPartition = TopicPartition {
    topic: TopicId([1; 16]),
    partition: PartitionIndex(0),
};
const CONSUMED: TopicId = TopicId([2; 16]);
const ME: NodeId = NodeId(1);
const OTHER: NodeId = NodeId(2);
const THIRD: NodeId = NodeId(3);

/// Applies an image with a new leader of the partition.
fn elect(shard: &Rc<Shard>, leader: NodeId, epoch: i32) {
    elect_among(shard, leader, epoch, &[ME]);
}

fn elect_among(shard: &Rc<Shard>, leader: NodeId, epoch: i32, isr: &[NodeId]) {
    let partition = PartitionRecord {
        partition_id: PARTITION.partition.get(),
        topic_id: PARTITION.topic,
        replicas: vec![ME.get(), OTHER.get()],
        isr: isr.iter().map(|it| it.get()).collect(),
        leader: leader.get(),
        leader_epoch: epoch,
        partition_epoch: epoch,
        ..PartitionRecord::default()
    };
    let records = [
        testing::topic(PARTITION.topic, CONSUMER_OFFSETS),
        partition.into(),
    ];
    let image = testing::empty_image(1).apply(&records);
    let removed = take_image(shard, image.expect("records of a new topic"));
    assert_eq!(removed, 0, "an election costs no files");
}

/// Applies an image. Returns the number of partitions whose files must be deleted.
fn take_image(shard: &Rc<Shard>, image: ClusterImage) -> usize {
    let update = ImageUpdate::between(&shard.image(), Arc::new(image));
    shard.reconcile(&update).len()
}

fn ask(shard: &Rc<Shard>, request: Request) -> impl Future<Output = Result<Response, ErrorCode>> {
    let partition = PARTITION;
    shard
        .coordinators
        .ask(shard, GroupJob { partition, request })
}

fn commit(offset: i32) -> Request {
    let partition = CommitPartition {
        partition: PartitionIndex(0),
        offset: Offset(offset.into()),
        leader_epoch: LeaderEpoch(-1),
        metadata: None,
    };
    Request::OffsetCommit(OffsetCommit {
        group_id: "reader".into(),
        api_version: 9,
        generation_id: GenerationId(-1),
        member_id: String::new(),
        group_instance_id: None,
        retention_time_ms: -1,
        topics: vec![CommitTopic {
            name: "t".into(),
            topic_id: CONSUMED,
            partitions: vec![partition],
        }],
    })
}

fn join() -> Request {
    Request::JoinGroup(JoinGroup {
        group_id: "waits".into(),
        api_version: 3,
        session_timeout_ms: 10_000,
        rebalance_timeout_ms: 10_000,
        member_id: String::new(),
        group_instance_id: None,
        protocol_type: "consumer".into(),
        protocols: vec![Protocol {
            name: "range".into(),
            metadata: Default::default(),
        }],
        client_id: "client".into(),
        client_host: "/127.0.0.1".into(),
        uuid: [0; 16],
        reason: String::new(),
    })
}

/// Commits an offset in a transaction.
async fn commit_in_transaction(shard: &Rc<Shard>, producer: ProducerId, offset: i32) {
    let epoch = ProducerEpoch(0);
    let mut joining = JoinTransaction {
        partition: PARTITION,
        producer: JoiningProducer {
            id: producer,
            epoch,
            sequence: -1,
            is_only_epoch: false,
        },
        confirmed: None,
    };
    joining.confirmed = shard.ask(shard.id, vec![joining]).await.unwrap()[0].unwrap();
    shard.ask(shard.id, vec![joining]).await;
    let Request::OffsetCommit(commit) = commit(offset) else {
        unreachable!("a commit")
    };
    let request = TxnOffsetCommit {
        producer: (producer, epoch),
        commit,
    };
    let committed = ask(shard, Request::TxnOffsetCommit(request)).await;
    assert!(committed.is_ok(), "{committed:?}");
}

fn commit_marker(producer: ProducerId) -> TxnMarker {
    TxnMarker {
        partition: PARTITION,
        producer,
        epoch: ProducerEpoch(0),
        marker: EndTxnMarker {
            committed: true,
            coordinator_epoch: 0,
        },
        needs_new_epoch: false,
    }
}

/// Commits a transaction while the coordinator is loaded. The pause determines what the load has read before.
async fn check_marker_during_load(shard: &Rc<Shard>, epoch: i32) {
    let producer = ProducerId(epoch.into());
    commit_in_transaction(shard, producer, 1000).await;
    commit_in_transaction(shard, producer, epoch).await;
    elect(shard, OTHER, epoch);
    elect(shard, ME, epoch + 1);
    let host = || shard.coordinators.groups.borrow()[&PARTITION].clone();
    let loading = host();
    for _ in 0..epoch % 8 {
        executor::yield_to_io().await;
    }
    let marker = commit_marker(producer);
    let written = shard.ask(ShardId(0), vec![marker]).await;
    assert_eq!(written, Some(vec![ErrorCode::None]));
    assert_eq!(committed(shard).await, Ok(epoch.into()));
    assert!(Rc::ptr_eq(&loading, &host()), "the load began again");
}

/// Waits until the coordinator is loaded, and returns the committed offset.
async fn committed(shard: &Rc<Shard>) -> Result<i64, ErrorCode> {
    loop {
        let fetch = OffsetFetch {
            member_id: None,
            member_epoch: -1,
            group_id: "reader".into(),
            require_stable: false,
            topics: Some(vec![FetchTopic {
                name: "t".into(),
                topic_id: CONSUMED,
                partitions: vec![PartitionIndex(0)],
            }]),
        };
        match ask(shard, Request::OffsetFetch(fetch)).await {
            Ok(Response::OffsetFetch(fetched)) => {
                return Ok(fetched[0].partitions[0].offset.get());
            }
            Ok(other) => panic!("not of OffsetFetch: {other:?}"),
            Err(ErrorCode::CoordinatorLoadInProgress) => sleep(Duration::from_millis(1)).await,
            Err(error) => return Err(error),
        }
    }
}

async fn check_elections(shard: Rc<Shard>) {
    const ELECTIONS: i32 = 20;
    let mut last = -1;
    for epoch in 1..=ELECTIONS {
        elect(&shard, ME, epoch);
        assert_eq!(committed(&shard).await, Ok(last.into()), "epoch {epoch}");
        let joined = ask(&shard, join());
        // The commit is in the log, but not synced. The next coordinator must wait for it.
        let uncertain = ask(&shard, commit(epoch));
        last = epoch;
        elect(&shard, OTHER, epoch);
        match joined.await {
            Ok(Response::JoinGroup(joined)) => assert_eq!(joined.error, ErrorCode::NotCoordinator),
            other => panic!("not of JoinGroup: {other:?}"),
        }
        assert_eq!(uncertain.await, Err(ErrorCode::NotCoordinator));
        assert_eq!(committed(&shard).await, Err(ErrorCode::NotCoordinator));
    }
    // The other leader did not have the last commit. This replica is elected again before the commit is truncated.
    let hosted = shard.partitions.get(PARTITION).expect("it is hosted");
    let mut effects = Effects::new();
    let end = hosted.state.borrow().log().log_end_offset();
    hosted
        .state
        .borrow_mut()
        .truncate(end.plus(-1), &mut effects);
    shard.partitions.storage.apply(&hosted, &mut effects);
    elect(&shard, ME, ELECTIONS + 1);
    assert_eq!(committed(&shard).await, Ok(i64::from(last) - 1));
    // After an election of the same leader, the coordinator stays open.
    let joined = ask(&shard, join());
    elect(&shard, ME, ELECTIONS + 2);
    let first = futures_lite::future::poll_once(joined).await;
    assert_eq!(first, None, "the member must still wait");
    for election in 1..=16 {
        check_marker_during_load(&shard, ELECTIONS + 2 * election).await;
    }
    assert_eq!(take_image(&shard, testing::empty_image(1)), 1);
    assert_eq!(committed(&shard).await, Err(ErrorCode::NotCoordinator));
}

fn on_shard<F: Future<Output = ()> + 'static>(check: fn(Rc<Shard>) -> F) {
    let data_dir = tempfile::tempdir().expect("a directory");
    let start = ShardStart::alone(data_dir.path(), ClusterImage::empty(Arc::default()));
    let core = allowed_cores().expect("the cores")[0];
    let thread = spawn_shard(core, "elections", move || async move {
        executor::spawn(timer::start()).detach();
        let partitions = Partitions::new(&start, Metrics::new(start.metrics.clone(), start.id));
        let clients = Clients::new(&start);
        let (mesh, _receiver) = start.mesh.open_on_shard().expect("an end of the mesh");
        let shard = Shard::new(start.id, partitions, clients, mesh);
        shard.partitions.storage.start();
        check(shard).await;
    });
    thread.expect("a thread").join().expect("no panic");
}

#[test]
fn a_coordinator_knows_every_commit_after_each_election() {
    on_shard(check_elections);
}

#[test]
fn waiting_requests_keep_others_out_only_while_nothing_is_committed() {
    on_shard(|shard| async move {
        elect_among(&shard, ME, 1, &[ME, OTHER]);
        assert_eq!(committed(&shard).await, Ok(-1));
        let host = shard.coordinators.groups.borrow()[&PARTITION].clone();
        let tokens = (1 << 32..).map(ReplyToken).take(COORDINATOR_WAITING_MAX);
        let waiting = tokens.map(|token| (token, oneshot().0));
        host.replies.borrow_mut().extend(waiting);
        let is_full_at = |ms| host.is_full(|| MonoMs(ms), 5);
        assert_eq!([0, 100].map(is_full_at), [false, false]);

        // The client does not wait for its answer.
        drop(host.ask(&shard, commit(5)));
        while !host.partition.state.borrow().has_unreadable() {
            sleep(Duration::from_millis(1)).await;
        }
        assert_eq!([200, 204, 205].map(is_full_at), [false, false, true]);

        elect(&shard, ME, 2);
        while committed(&shard).await != Ok(5) {
            sleep(Duration::from_millis(1)).await;
        }
        assert!(!is_full_at(300));
    });
}

#[test]
fn a_follower_copies_no_damaged_batch() {
    on_shard(|shard| async move {
        elect(&shard, OTHER, 1);
        let hosted = shard.partitions.get(PARTITION).expect("it is hosted");
        let mut batch = BatchBuilder::new().leader_epoch(LeaderEpoch(1));
        batch.push(shard.now().wall, None, Some(b"value"), &[]);
        let mut records = batch.build().expect("a batch");
        for is_intact in [false, true] {
            *records.last_mut().expect("a byte") ^= 1;
            let fetched = hosted.check_fetched(&records, Offset::ZERO, Offset::ZERO);
            assert_eq!(fetched.is_ok(), is_intact);
            if let Ok(fetched) = fetched {
                let safe = hosted.copy_from_leader(&shard.partitions, &fetched);
                assert_eq!(safe.expect("a copy").await, Some(Ok(())));
            }
        }
    });
}

#[test]
fn a_whole_copy_of_a_compacted_log_has_one_leader() {
    on_shard(|shard| async move {
        elect(&shard, OTHER, 1);
        let hosted = shard.partitions.get(PARTITION).expect("it is hosted");
        for (epoch, leader, offset, end) in [(2, OTHER, 0, 1), (3, OTHER, 3, 4), (4, THIRD, 6, 4)] {
            elect(&shard, leader, epoch);
            let mut config = hosted.state.borrow().log().config().clone();
            config.cleanup_compact = true;
            (hosted.state.borrow_mut()).set_config(config, &mut Effects::new());
            let batch = BatchBuilder::new().leader_epoch(LeaderEpoch(1));
            let mut batch = batch.base_offset(Offset(offset));
            batch.push(TimestampMs(1), Some(b"key"), Some(b"old"), &[]);
            let records = batch.build().expect("a batch");
            let fetched = hosted.check_fetched(&records, Offset(9), Offset::ZERO);
            let fetched = fetched.expect("an intact batch");
            let safe = hosted.copy_from_leader(&shard.partitions, &fetched);
            assert_eq!(safe.expect("a copy").await, Some(Ok(())));
            assert_eq!(hosted.end().1, Offset(end), "epoch {epoch}");
        }
    });
}
