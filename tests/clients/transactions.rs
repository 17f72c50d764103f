//! Transactions with real clients: records move from one topic to another exactly once, although the broker is killed.

use std::process::Command;
use std::time::Duration;

use kafka_protocol::messages::offset_fetch_request::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};
use kafka_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use kafka_protocol::messages::{
    GroupId, ListTransactionsRequest, ListTransactionsResponse, OffsetFetchRequest, TopicName,
    TransactionalId, TxnOffsetCommitRequest, WriteTxnMarkersRequest,
};

use crate::common::broker::Kind;
use crate::common::cluster::Cluster;
use crate::common::groups::{await_coordinator, find_request};
use crate::common::topics::{creatable, creation};
use crate::common::transactions::{init_request, marker, new_producer};
use crate::common::wire::{Connection, text};
use crate::common::{Broker, Options, client, deps, is_ringlog, kafka, wait_for, wait_until};

const LIMIT: Duration = Duration::from_secs(180);

fn broker() -> Broker {
    let options = Options::quick_groups().set(
        "transaction.abort.timed.out.transaction.cleanup.interval.ms",
        500,
    );
    let broker = Broker::start(options);
    let mut connection = broker.connect();
    connection.create_topic("in", 1, &[]);
    connection.create_topic("out", 3, &[]);
    broker
}

fn transfer(command: Command) {
    let verdict = client::run(&mut broker(), command, LIMIT);
    assert_eq!(verdict, r#"{"moved": 300}"#);
}

/// librdkafka adds the partitions to its transactions by itself.
#[test]
fn records_move_once_with_confluent_kafka() {
    match deps::python_client("confluent_kafka", "transfer.py") {
        Some(command) => transfer(command),
        None => deps::skip(
            "transactions::records_move_once_with_confluent_kafka",
            "Python with confluent-kafka",
        ),
    }
}

/// The node leads a partition of the open transaction, and stays down.
#[test]
fn records_move_once_in_a_cluster_that_loses_a_node() {
    let Some(command) = deps::python_client("confluent_kafka", "transfer.py") else {
        return deps::skip("transactions in a cluster", "Python with confluent-kafka");
    };
    if !is_ringlog() {
        return;
    }
    let mut cluster = Cluster::combined("log.dirs=data");
    let topics = vec![creatable("in", 1, 3), creatable("out", 3, 3)];
    let created = cluster.connect(1).call(7, &creation(topics));
    assert!(created.topics.iter().all(|it| it.error_code == 0));
    let bootstrap = [1, 2, 3].map(|id| cluster.address(id).to_string());
    let verdict = client::run_with(&bootstrap.join(","), command, LIMIT, || {
        // librdkafka can wait forever for a group coordinator that has left the cluster (librdkafka#5511).
        let group_coordinator = cluster.connect(1).call(3, &find_request("movers", 0));
        cluster.kill(&[group_coordinator.node_id.0 % 3 + 1]);
    });
    assert_eq!(verdict, r#"{"moved": 300}"#);
}

/// Kafka's client leaves it to the broker to add the partitions, and gets an epoch for each transaction (KIP-890).
#[test]
fn records_move_once_with_kafkas_client() {
    if deps::skips_without_kafka("transactions::records_move_once_with_kafkas_client") {
        return;
    }
    let mut command = kafka::java();
    command.arg(deps::root().join("tests/clients/java/Transfer.java"));
    transfer(command);
}

/// The two members of the group get their partitions from the broker (KIP-848).
#[test]
fn records_move_once_with_franz_go() {
    let Some(mut command) = deps::built("franz-go") else {
        let test = "transactions::records_move_once_with_franz_go";
        return deps::skip(test, "the Go toolchain");
    };
    command.arg("transfer");
    transfer(command);
}

/// The broker of a transaction's coordinator may end just after it has sent the markers.
#[test]
fn offsets_are_committed_although_the_sender_of_their_marker_leaves() {
    let options = Options::quick_groups().set("offsets.topic.num.partitions", 1);
    let broker = Broker::start(options);
    let mut connection = broker.connect();
    connection.create_topic("in", 1, &[]);
    for key_type in [0, 1] {
        await_coordinator(&mut connection, "mover", key_type);
    }
    let id = TransactionalId(text("mover"));
    let producer = new_producer(&mut connection, Some("mover"));
    let partition = TxnOffsetCommitRequestPartition::default().with_committed_offset(5);
    let topic = TxnOffsetCommitRequestTopic::default()
        .with_name(TopicName(text("in")))
        .with_partitions(vec![partition]);
    let request = TxnOffsetCommitRequest::default()
        .with_transactional_id(id)
        .with_group_id(GroupId(text("mover")))
        .with_producer_id(producer.producer_id)
        .with_producer_epoch(producer.producer_epoch)
        .with_topics(vec![topic]);
    wait_until("the offset of the transaction", LIMIT, || {
        let answer = connection.call(5, &request);
        answer.topics[0].partitions[0].error_code == 0
    });
    let marker = marker("__consumer_offsets", producer.producer_id.0)
        .with_producer_epoch(producer.producer_epoch)
        .with_transaction_result(true);
    let request = WriteTxnMarkersRequest::default().with_markers(vec![marker]);
    let mut sender = broker.connect();
    sender.send(1, &request);
    drop(sender);
    let topic = OffsetFetchRequestTopics::default()
        .with_name(TopicName(text("in")))
        .with_partition_indexes(vec![0]);
    let group = OffsetFetchRequestGroup::default()
        .with_group_id(GroupId(text("mover")))
        .with_topics(Some(vec![topic]));
    let request = OffsetFetchRequest::default()
        .with_groups(vec![group])
        .with_require_stable(true);
    wait_until("the committed offset", Duration::from_secs(30), || {
        let answer = connection.call(8, &request);
        answer.groups[0].topics[0].partitions[0].committed_offset == 5
    });
}

/// With the default budget, 18 MB of ids in one partition of the coordinator are far from any limit.
#[test]
fn long_ids_leave_room_for_another_application() {
    let options = Options::quick_groups().set("transaction.state.log.num.partitions", 1);
    let broker = Broker::start(options);
    let mut connection = broker.connect();
    await_coordinator(&mut connection, "other", 1);
    let mut init = |id: &str| {
        let request = init_request(Some(id));
        // These errors say that the coordinator is not ready.
        wait_for("the coordinator", LIMIT, || {
            Some(connection.call(4, &request).error_code).filter(|it| !(14..=16).contains(it))
        })
    };
    for number in 0..560 {
        assert_eq!(init(&format!("{number:x>32000}")), 0, "id {number}");
    }
    assert_eq!(init("other"), 0);
}

fn states(connection: &mut Connection) -> ListTransactionsResponse {
    connection.call(0, &ListTransactionsRequest::default())
}

/// Kafka and Ringlog take turns with a data directory. Each of them ends what the other has begun.
#[test]
fn transactions_end_after_a_change_of_the_broker() {
    let Some(python) =
        deps::python("confluent_kafka").filter(|_| deps::kafka_class_path().is_some())
    else {
        let test = "transactions::transactions_end_after_a_change_of_the_broker";
        return deps::skip(test, "Java, Kafka's jars, and Python with confluent-kafka");
    };
    let interpreter = python.get_program().to_owned();
    let program = deps::root().join("tests/clients/python/transactions.py");
    let run = |broker: &mut Broker, what: &str| {
        let mut command = Command::new(&interpreter);
        command.arg(&program).args([what, "kept", "0"]);
        client::run(broker, command, LIMIT)
    };
    for (first, next) in [(Kind::Kafka, Kind::Ringlog), (Kind::Ringlog, Kind::Kafka)] {
        let options = Options::quick_groups()
            .set("transaction.max.timeout.ms", 600_000)
            .set(
                "transaction.abort.timed.out.transaction.cleanup.interval.ms",
                500,
            );
        let mut broker = Broker::start_kind(first, options);
        broker.connect().create_topic("kept", 1, &[]);
        run(&mut broker, "write");
        let before = run(&mut broker, "read");
        assert!(before.ends_with(r#""plain"]}"#), "{before}");
        broker.terminate("TERM");
        broker.restart_as(next);
        assert_eq!(run(&mut broker, "read"), before);
        let mut connection = broker.connect();
        let open = wait_for("the coordinators", LIMIT, || {
            let listed = states(&mut connection).transaction_states;
            let open = listed
                .iter()
                .find(|it| it.transaction_state == text("Ongoing"));
            open.map(|it| it.transactional_id.0.clone())
        });
        assert_eq!(open, text("second"));
        // A new producer with this id ends the transaction.
        run(&mut broker, "take-over");
        let expected = before.replace("]}", r#", "behind"]}"#);
        assert_eq!(run(&mut broker, "read"), expected);
    }
}
