//! Makes sure that partitions belong to a transaction before records of it are appended (KIP-890).
//!
//! The owner of each partition knows if the transaction has records there already. Only the first ones need the
//! coordinator. With `transaction.version` 2, the coordinator adds the partitions to the transaction. Older clients have
//! added them before, so it only checks them.

use std::collections::HashMap;
use std::io;
use std::rc::Rc;
use std::time::Duration;

use crate::base::{NodeId, ProducerEpoch, ProducerId, TopicPartition};
use crate::io::timer::sleep;
use crate::limits::TRANSACTION_WAIT_MS_MAX;
use crate::log::{JoiningProducer, Ticket};
use crate::metadata::Elsewhere;
use crate::metadata::topic_name::TRANSACTION_STATE;
use crate::node::calls::shard::JoinTransaction;
use crate::protocol::ErrorCode;
use crate::protocol::messages::add_partitions_to_txn::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, AddPartitionsToTxnTopic,
    AddPartitionsToTxnTransaction,
};
use crate::shard::coordinators::route::{ask_transactions_at, find_coordinator};
use crate::shard::hub::Hub;
use crate::shard::hub::scatter::Scatter;
use crate::transaction::{AddPartitions, EPOCH_PER_TRANSACTION, Named, VerifyPartitions};

/// The pause before a busy coordinator is asked again.
const RETRY: Duration = Duration::from_millis(5);

/// The version of AddPartitionsToTxn that also adds partitions. All versions from 4 can check them.
const ADDS_PARTITIONS: i16 = 5;
const VERIFIES_PARTITIONS: i16 = 4;

/// The transaction that some records belong to.
#[derive(Clone)]
pub(crate) struct ClientTransaction {
    pub transactional_id: String,
    pub producer: (ProducerId, ProducerEpoch),
    /// True if the client leaves it to the broker to add partitions to the transaction.
    pub adds: bool,
}

/// A batch that may be the first one of the transaction in its partition.
pub(crate) struct Arrival {
    pub partition: TopicPartition,
    /// The partition as the coordinator knows it.
    pub name: Named,
    pub sequence: i32,
}

/// Returns an error for each partition that does not belong to the transaction.
pub(crate) async fn join(
    hub: &Rc<Hub>,
    joining: &ClientTransaction,
    batches: Vec<Arrival>,
) -> Vec<ErrorCode> {
    let question = |batch: &Arrival, confirmed| {
        let producer = JoiningProducer {
            id: joining.producer.0,
            epoch: joining.producer.1,
            sequence: batch.sequence,
            is_only_epoch: joining.adds,
        };
        let partition = batch.partition;
        let owner = hub.partitions.owner(partition);
        let question = JoinTransaction {
            partition,
            producer,
            confirmed,
        };
        Ok((owner.ok_or(ErrorCode::UnknownTopicOrPartition)?, question))
    };
    let mut scatter = Scatter::default();
    for batch in &batches {
        scatter.push(question(batch, None));
    }
    let mut tickets: Vec<Result<Option<Ticket>, ErrorCode>> = scatter.gather(hub, Err).await;
    let first = batches.iter().zip(&mut tickets);
    let first: Vec<_> = first.filter(|(_, it)| matches!(it, Ok(Some(_)))).collect();
    let asks = joining.adds || hub.config().transaction_partition_verification_enable;
    let names = first.iter().map(|(batch, _)| batch.name.clone());
    let answers = match asks && !first.is_empty() {
        true => ask(hub, joining, names.collect()).await,
        false => vec![ErrorCode::None; first.len()],
    };
    let mut scatter = Scatter::default();
    for ((batch, ticket), answer) in first.into_iter().zip(answers) {
        match answer {
            ErrorCode::None => scatter.push(ticket.and_then(|ticket| question(batch, ticket))),
            error => *ticket = Err(error),
        }
    }
    // If a partition has left meanwhile, its append reports that.
    scatter.gather(hub, Err).await;
    let errors = tickets.iter().map(|it| it.err().unwrap_or(ErrorCode::None));
    errors.collect()
}

/// Asks the coordinator. It may still end the transaction before.
async fn ask(hub: &Rc<Hub>, joining: &ClientTransaction, partitions: Vec<Named>) -> Vec<ErrorCode> {
    let until = hub.now().mono.plus_ms(TRANSACTION_WAIT_MS_MAX);
    loop {
        let errors = ask_once(hub, joining, &partitions).await;
        let is_busy = errors.contains(&ErrorCode::ConcurrentTransactions);
        if !joining.adds || !is_busy || hub.now().mono >= until {
            return errors;
        }
        sleep(RETRY).await;
    }
}

async fn ask_once(
    hub: &Rc<Hub>,
    joining: &ClientTransaction,
    partitions: &[Named],
) -> Vec<ErrorCode> {
    let (id, count) = (&joining.transactional_id, partitions.len());
    let coordinator = match find_coordinator(&hub.image(), TRANSACTION_STATE, id) {
        Ok(coordinator) => coordinator,
        Err(Elsewhere::LedBy(node)) => {
            let joined = ask_peer(hub, node, joining, partitions).await;
            return joined.unwrap_or_else(|_| vec![ErrorCode::NetworkException; count]);
        }
        Err(Elsewhere::Unknown) => return vec![ErrorCode::NotCoordinator; count],
    };
    let (transactional_id, partitions) = (id.clone(), partitions.to_vec());
    let answer = match joining.adds {
        true => {
            let add = AddPartitions {
                transactional_id,
                producer: joining.producer,
                partitions,
                client_version: EPOCH_PER_TRANSACTION,
                may_wait: true,
            };
            let added = ask_transactions_at(hub, coordinator, add).await;
            added.map(|()| vec![ErrorCode::None; count])
        }
        false => {
            let verify = VerifyPartitions {
                transactional_id,
                producer: joining.producer,
                partitions,
            };
            ask_transactions_at(hub, coordinator, verify).await
        }
    };
    answer.unwrap_or_else(|error| vec![error; count])
}

/// Has the coordinator on another broker add partitions to a transaction, or check them. Returns an error for each one.
async fn ask_peer(
    hub: &Rc<Hub>,
    node: NodeId,
    joining: &ClientTransaction,
    partitions: &[Named],
) -> io::Result<Vec<ErrorCode>> {
    let topics = partitions
        .iter()
        .map(|(topic, partition)| AddPartitionsToTxnTopic {
            name: topic,
            partitions: vec![partition.get()],
        });
    let request = AddPartitionsToTxnRequest {
        transactions: vec![AddPartitionsToTxnTransaction {
            transactional_id: &joining.transactional_id,
            producer_id: joining.producer.0.get(),
            producer_epoch: joining.producer.1.get(),
            verify_only: !joining.adds,
            topics: topics.collect(),
        }],
        ..Default::default()
    };
    let version = match joining.adds {
        true => ADDS_PARTITIONS,
        false => VERIFIES_PARTITIONS,
    };
    let image = hub.image();
    let answer = hub.links.call(&image, node, version, &request).await?;
    let response: AddPartitionsToTxnResponse<'_> = answer.read()?;
    let results = response.results_by_transaction.iter();
    let topics = results.flat_map(|it| &it.topic_results);
    let answered = topics.flat_map(|topic| {
        let partitions = topic.results_by_partition.iter();
        partitions.map(|it| ((topic.name, it.partition_index), it.partition_error_code))
    });
    let missing = match response.error_code {
        0 => ErrorCode::UnknownServerError.code(),
        code => code,
    };
    Ok(in_order(partitions, answered.collect(), missing))
}

/// The answers of another broker, in the order of `partitions`. Those without an answer get the code `missing`.
pub(super) fn in_order<'a>(
    partitions: impl IntoIterator<Item = &'a Named>,
    answered: HashMap<(&str, i32), i16>,
    missing: i16,
) -> Vec<ErrorCode> {
    let error = |(topic, partition): &Named| {
        let code = answered.get(&(&**topic, partition.get()));
        let error = ErrorCode::from_code(*code.unwrap_or(&missing));
        error.unwrap_or(ErrorCode::UnknownServerError)
    };
    partitions.into_iter().map(error).collect()
}
