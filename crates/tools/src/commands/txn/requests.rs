//! What coordinators and leaders know of transactions, and the two ways to end one.

use std::collections::{BTreeMap, BTreeSet};

use ringlog_client::leaders::{Place, Topic};
use ringlog_client::routes::{CoordinatorKind, Reach, Refusals, accepts, by_topic, partitions_of};
use ringlog_client::{Client, ClientError, Cluster, Entity, check};

use crate::protocol::ErrorCode;
use crate::protocol::messages::describe_producers::TopicRequest;
use crate::protocol::messages::write_txn_markers::{WritableTxnMarker, WritableTxnMarkerTopic};
use crate::protocol::messages::{
    DescribeProducersRequest, DescribeProducersResponse, DescribeTransactionsRequest,
    DescribeTransactionsResponse, InitProducerIdRequest, InitProducerIdResponse,
    ListTransactionsRequest, ListTransactionsResponse, WriteTxnMarkersRequest,
    WriteTxnMarkersResponse,
};

/// The number of transactional ids in one request.
const IDS_PER_REQUEST: usize = 1000;

/// The newest versions without the fields for two phases, and for the version of a transaction.
const INIT_PLAIN: i16 = 5;
const MARKER_PLAIN: i16 = 1;

/// A transactional id, as its coordinator knows it.
#[derive(Clone, Debug)]
pub(super) struct Transaction {
    pub id: String,
    pub state: String,
    pub producer: i64,
    pub epoch: i16,
    pub timeout_ms: i32,
    /// -1 before its first transaction.
    pub began_ms: i64,
    /// The partitions that lack its marker.
    pub places: BTreeSet<Place>,
    pub coordinator: i32,
}

impl Transaction {
    pub(super) fn is_open(&self) -> bool {
        is_open(&self.state)
    }
}

fn is_open(state: &str) -> bool {
    state == "Ongoing" || state.starts_with("Prepare")
}

/// A transaction without a marker, as the leader of a partition knows it.
#[derive(Clone, Debug)]
pub(super) struct Unended {
    pub place: Place,
    pub first_offset: i64,
    pub producer: i64,
    pub epoch: i32,
    pub coordinator_epoch: i32,
    /// The time of its last record.
    pub written_ms: i64,
}

/// A transactional id in the list of its coordinator.
#[derive(Clone, Debug)]
pub struct Listed {
    pub id: String,
    pub is_open: bool,
    coordinator: i32,
}

/// The transactional ids of all coordinators that answer, by name. With `producers`, only those that have one of these.
pub(super) fn list(
    cluster: &mut Cluster,
    producers: &[i64],
) -> Result<Vec<Transaction>, ClientError> {
    list_some(cluster, producers, &mut |all| all)
}

/// The same for those that `choose` returns, in its order. Only they are described.
pub(super) fn list_some(
    cluster: &mut Cluster,
    producers: &[i64],
    choose: &mut dyn FnMut(Vec<Listed>) -> Vec<Listed>,
) -> Result<Vec<Transaction>, ClientError> {
    cluster.retry(|cluster| {
        let chosen = choose(names(cluster, producers)?);
        let mut described = BTreeMap::new();
        cluster.at_each_node(|node, client| {
            let own = chosen.iter().filter(|it| it.coordinator == node);
            for ids in Vec::from_iter(own.map(|it| it.id.as_str())).chunks(IDS_PER_REQUEST) {
                let found = describe(client, node, ids)?.into_iter();
                described.extend(found.map(|it| (it.id.clone(), it)));
            }
            Ok(())
        })?;
        let found = chosen.iter().filter_map(|it| described.remove(&it.id));
        Ok(found.collect())
    })
}

fn names(cluster: &mut Cluster, producers: &[i64]) -> Result<Vec<Listed>, ClientError> {
    let request = ListTransactionsRequest {
        producer_id_filters: producers.to_vec(),
        ..ListTransactionsRequest::default()
    };
    let mut all = Vec::new();
    cluster.at_each_node(|coordinator, client| {
        let answer = client.send(&request)?;
        let response: ListTransactionsResponse<'_> = answer.read()?;
        check(response.error_code, || {
            format!("listing the transactions of node {coordinator}")
        })?;
        all.extend(response.transaction_states.iter().map(|it| Listed {
            id: it.transactional_id.to_owned(),
            is_open: is_open(it.transaction_state),
            coordinator,
        }));
        Ok(())
    })?;
    all.sort_unstable_by(|a, b| a.id.cmp(&b.id));
    all.dedup_by(|a, b| a.id == b.id);
    Ok(all)
}

pub(super) fn one(cluster: &mut Cluster, id: &str) -> Result<Transaction, ClientError> {
    let mut found = cluster.retry(|cluster| {
        let node = cluster.find_coordinator(CoordinatorKind::Transaction, id)?;
        describe(cluster.owner(node, false)?, node, &[id])
    })?;
    found.pop().ok_or_else(|| ClientError::Unknown {
        kind: Entity::Other("transactional id"),
        name: id.to_owned(),
        hint: ": `ringlog txn` lists all",
    })
}

/// False if the ACLs hide an id that nobody has named, because they may then hide any. A broker checks them before it looks for the id.
pub(super) fn sees_all(cluster: &mut Cluster) -> Result<bool, ClientError> {
    let request = DescribeTransactionsRequest {
        transactional_ids: vec!["\u{1}any id"],
    };
    let answer = cluster.ask(&request)?;
    let states = answer
        .read::<DescribeTransactionsResponse<'_>>()?
        .transaction_states;
    let hidden = ErrorCode::TransactionalIdAuthorizationFailed.code();
    Ok(states.iter().all(|it| it.error_code != hidden))
}

/// Leaves out the ids that do not exist.
fn describe(
    client: &mut Client,
    coordinator: i32,
    ids: &[&str],
) -> Result<Vec<Transaction>, ClientError> {
    let request = DescribeTransactionsRequest {
        transactional_ids: ids.to_vec(),
    };
    let answer = client.send(&request)?;
    let states = answer
        .read::<DescribeTransactionsResponse<'_>>()?
        .transaction_states
        .into_iter();
    let known = states.filter(|it| it.error_code != ErrorCode::TransactionalIdNotFound.code());
    let transactions = known.map(|it| {
        check(it.error_code, || {
            format!("describing the transaction {}", it.transactional_id)
        })?;
        let places = it.topics.iter().flat_map(|it| {
            it.partitions
                .iter()
                .map(|index| (it.topic.to_owned(), *index))
        });
        Ok(Transaction {
            id: it.transactional_id.to_owned(),
            state: it.transaction_state.to_owned(),
            producer: it.producer_id,
            epoch: it.producer_epoch,
            timeout_ms: it.transaction_timeout_ms,
            began_ms: it.transaction_start_time_ms,
            places: places.collect(),
            coordinator,
        })
    });
    transactions.collect()
}

/// The transactions without a marker in the partitions of these topics that have a leader. The topics that the user may not read go to
/// `unreadable`.
pub(super) fn unended(
    cluster: &mut Cluster,
    topics: &[&Topic],
    unreadable: &mut BTreeSet<String>,
) -> Result<Vec<Unended>, ClientError> {
    let mut found = Vec::new();
    cluster.at_leaders(
        topics,
        partitions_of(topics),
        Reach::Led,
        &mut |leader, led| {
            let topics = by_topic(led).map(|(name, partition_indexes)| TopicRequest {
                name,
                partition_indexes,
            });
            let answer = leader.send(&DescribeProducersRequest {
                topics: topics.collect(),
            })?;
            let mut refused = Refusals::new();
            for topic in answer.read::<DescribeProducersResponse<'_>>()?.topics {
                for part in &topic.partitions {
                    let (place, said) = (
                        (topic.name, part.partition_index),
                        (part.error_code, part.error_message),
                    );
                    if said.0 == ErrorCode::TopicAuthorizationFailed.code() {
                        unreadable.insert(topic.name.to_owned());
                        continue;
                    }
                    if !accepts(&mut refused, place, said, "describing the producers of") {
                        continue;
                    }
                    let open = part
                        .active_producers
                        .iter()
                        .filter(|it| it.current_txn_start_offset >= 0);
                    found.extend(open.map(|it| Unended {
                        place: (place.0.to_owned(), place.1),
                        first_offset: it.current_txn_start_offset,
                        producer: it.producer_id,
                        epoch: it.producer_epoch,
                        coordinator_epoch: it.coordinator_epoch,
                        written_ms: it.last_timestamp,
                    }));
                }
            }
            Ok(refused)
        },
    )?;
    found.sort_by(|a, b| (&a.place, a.first_offset).cmp(&(&b.place, b.first_offset)));
    Ok(found)
}

/// Has the coordinator abort a transaction. It fences the producer, as a new one with that id would.
pub(super) fn fence(cluster: &mut Cluster, it: &Transaction) -> Result<(), ClientError> {
    let request = InitProducerIdRequest {
        transactional_id: Some(&it.id),
        transaction_timeout_ms: it.timeout_ms,
        ..InitProducerIdRequest::default()
    };
    cluster.at_coordinator(
        (CoordinatorKind::Transaction, &it.id),
        Some(it.coordinator),
        |client| {
            let answer = client.send_up_to(INIT_PLAIN, &request)?;
            let response: InitProducerIdResponse = answer.read()?;
            check(response.error_code, || {
                format!("aborting the transaction {}", it.id)
            })
        },
    )
}

/// Writes the marker that no coordinator will write.
pub(super) fn write_abort(
    cluster: &mut Cluster,
    topic: &Topic,
    it: &Unended,
) -> Result<(), ClientError> {
    let (name, index) = &it.place;
    let request = WriteTxnMarkersRequest {
        markers: vec![WritableTxnMarker {
            producer_id: it.producer,
            producer_epoch: it.epoch as i16,
            transaction_result: false,
            topics: vec![WritableTxnMarkerTopic {
                name,
                partition_indexes: vec![*index],
            }],
            // It is -1 before a producer's first marker.
            coordinator_epoch: it.coordinator_epoch.max(0),
            ..WritableTxnMarker::default()
        }],
    };
    cluster.at_leader(topic, *index, |leader| {
        let answer = leader.send_up_to(MARKER_PLAIN, &request)?;
        let response: WriteTxnMarkersResponse<'_> = answer.read()?;
        let mut parts = response
            .markers
            .iter()
            .flat_map(|it| &it.topics)
            .flat_map(|it| &it.partitions);
        parts.try_for_each(|it| {
            check(it.error_code, || {
                format!("aborting the transaction in {name}-{index}")
            })
        })
    })
}
