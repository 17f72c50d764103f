//! The coordinators of a shard, and the routing of requests to them. Each one runs on the shard with its partition of
//! an internal topic.

pub(crate) mod endings;
pub(crate) mod handover;
pub(crate) mod high_watermarks;
pub(crate) mod host;
pub(crate) mod joining;
mod load;
pub(crate) mod markers;
pub(crate) mod producer_ids;
mod pruning;
pub(crate) mod route;
pub(crate) mod share_groups;
mod share_peers;
pub(crate) mod share_state;
pub(crate) mod spread;
mod witnesses;

#[cfg(test)]
mod tests;

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap};
use std::rc::Rc;
use std::time::Duration;

use crate::base::{MonoMs, ProducerId, TopicPartition};
use crate::coordinator::Machine;
use crate::group::{self, EndOffsets, GroupRequest};
use crate::metadata::topic_name::{CONSUMER_OFFSETS, SHARE_GROUP_STATE, TRANSACTION_STATE};
use crate::node::calls::shard::{GroupJob, ShareStateJob, Term, TransactionJob};
use crate::protocol::ErrorCode;
use crate::quota::budget::Budget;
use crate::shard::hosted::Hosted;
use crate::shard::hub::Hub;
use crate::shard::partitions::settings::{group_config, transaction_config};
use crate::share_state as shares;
use crate::transaction;
use host::{Answer, AnyHost, Host, Shared};
use producer_ids::ProducerIds;

type Hosts<M> = RefCell<HashMap<TopicPartition, Rc<Host<M>>>>;

/// The memory that all coordinators of a shard share. `shard::limits` sets the sizes.
#[derive(Clone, Default)]
pub(crate) struct Budgets {
    pub transactional_ids: Budget,
    pub members: Budget,
    pub offsets: Budget,
    pub share_partitions: Budget,
}

/// The limits of the shard on which a partition began. Its coordinators count there wherever they run, because the limits of a
/// few active shards must not have to hold the state of all.
#[derive(Clone)]
struct Home {
    budgets: Budgets,
    group_memory: group::Memory,
}

/// The coordinators of a shard.
#[derive(Default)]
pub struct Coordinators {
    groups: Hosts<group::Coordinator>,
    transactions: Hosts<transaction::Coordinator>,
    shares: Hosts<shares::Coordinator>,
    /// Only for the partitions that other shards have handed over.
    homes: RefCell<BTreeMap<TopicPartition, Home>>,
    pub(crate) shared: Rc<Shared>,
    pub(crate) budgets: Budgets,
    /// The producer ids that this shard may assign.
    pub producer_ids: Rc<ProducerIds>,
}

impl Coordinators {
    /// All coordinators of this shard.
    pub fn all(&self) -> Vec<Rc<dyn AnyHost>> {
        let (groups, transactions) = (self.groups.borrow(), self.transactions.borrow());
        let groups = groups.values().map(|host| host.clone() as Rc<dyn AnyHost>);
        let (transactions, shares) = (transactions.values(), self.shares.borrow());
        groups
            .chain(transactions.map(|host| host.clone() as Rc<dyn AnyHost>))
            .chain(shares.values().map(|host| host.clone() as Rc<dyn AnyHost>))
            .collect()
    }

    /// The group coordinators of this shard, in the order of their partitions.
    pub fn of_groups(&self) -> Vec<Rc<Host<group::Coordinator>>> {
        let mut hosts: Vec<_> = self.groups.borrow().values().cloned().collect();
        hosts.sort_by_key(|host| host.partition.id);
        hosts
    }

    /// The same for its share coordinators.
    pub(crate) fn of_shares(&self) -> Vec<Rc<Host<shares::Coordinator>>> {
        self.shares.borrow().values().cloned().collect()
    }

    /// Passes a request to the group coordinator of a partition. Its changes are complete when this returns.
    pub fn ask(
        &self,
        hub: &Rc<Hub>,
        job: GroupJob,
    ) -> impl Future<Output = Result<group::Response, ErrorCode>> + use<> {
        let is_stable =
            matches!(&job.request, group::Request::OffsetFetch(it) if it.require_stable);
        ask(&self.groups, hub, job.partition, job.request, move |it| {
            is_stable && it.is_ok()
        })
    }

    /// Passes a request to the transaction coordinator of a partition. Its changes are complete when this returns.
    pub fn ask_transaction(
        &self,
        hub: &Rc<Hub>,
        job: TransactionJob,
    ) -> impl Future<Output = Result<transaction::Response, ErrorCode>> + use<> {
        if let Some(host) = self.transactions.borrow().get(&job.partition) {
            let version = hub.image().transaction_version();
            host.machine().set_version(version);
        }
        ask(
            &self.transactions,
            hub,
            job.partition,
            job.request,
            ends_producer,
        )
    }

    /// The same for a request of the shard on which the coordinator ran before. The limits for clients do not apply.
    pub(crate) fn ask_in_term(
        &self,
        hub: &Rc<Hub>,
        term: &Term,
        job: TransactionJob,
    ) -> impl Future<Output = Result<transaction::Response, ErrorCode>> + use<> {
        let host = self.transactions.borrow().get(&job.partition).cloned();
        let host = host.filter(|_| !term.has_ended());
        or_not_coordinator(host.map(|host| host.ask(hub, job.request)))
    }

    /// Passes a request to the share coordinator of a partition. Its changes are complete when this returns.
    pub fn ask_share_state(
        &self,
        hub: &Rc<Hub>,
        job: ShareStateJob,
    ) -> impl Future<Output = Result<shares::Response, ErrorCode>> + use<> {
        ask(&self.shares, hub, job.partition, job.request, |_| false)
    }

    /// Loads the coordinator of a partition, if its topic has coordinators. Call it together with
    /// [`Partition::lead`](crate::partition::Partition::lead), without waiting in between. If this shard was already
    /// the leader, its coordinator continues, as in Kafka.
    pub fn lead(&self, hub: &Rc<Hub>, partition: &Rc<Hosted>) {
        let topic = partition.topic.borrow().name.clone();
        match &*topic {
            CONSUMER_OFFSETS if !self.groups.borrow().contains_key(&partition.id) => {
                let config = group_config(&hub.config());
                let Home {
                    budgets,
                    group_memory,
                } = self.home_of(partition.id);
                let memory = group_memory.within(&budgets.members, &budgets.offsets);
                let machine = group::Coordinator::new(config, memory);
                let host = self.begin(&self.groups, partition, machine);
                hub.spawn(host.load(hub.clone()));
            }
            TRANSACTION_STATE if !self.transactions.borrow().contains_key(&partition.id) => {
                let config = transaction_config(&hub.config());
                let version = hub.image().transaction_version();
                let budget = self.home_of(partition.id).budgets.transactional_ids;
                let machine = transaction::Coordinator::new(config, version).within(budget);
                let host = self.begin(&self.transactions, partition, machine);
                let hub_then = hub.clone();
                hub.spawn(async move {
                    host.clone().load(hub_then.clone()).await;
                    endings::write_all(hub_then, host).await;
                });
            }
            SHARE_GROUP_STATE if !self.shares.borrow().contains_key(&partition.id) => {
                let budget = self.home_of(partition.id).budgets.share_partitions;
                let machine = shares::Coordinator::new(hub.image()).within(budget);
                let host = self.begin(&self.shares, partition, machine);
                hub.spawn(pruning::run(hub.clone(), Rc::downgrade(&host)));
                hub.spawn(host.load(hub.clone()));
            }
            _ => {}
        }
    }

    /// Unloads the coordinator of a partition, if it exists, because this shard no longer leads the partition. Waiting
    /// requests get NOT_COORDINATOR. A load in progress ends.
    pub fn resign(&self, hub: &Rc<Hub>, partition: TopicPartition) {
        let host = self.groups.borrow_mut().remove(&partition);
        if let Some(host) = host {
            host.unload(hub);
        }
        let host = self.shares.borrow_mut().remove(&partition);
        if let Some(host) = host {
            host.unload(hub);
        }
        let host = self.transactions.borrow_mut().remove(&partition);
        if let Some(host) = host {
            host.unload(hub);
        }
    }

    /// A producer's transaction has ended in a partition of `__consumer_offsets`. Its offsets count from now on, or are
    /// dropped.
    pub fn end_offsets(
        &self,
        hub: &Rc<Hub>,
        partition: &Rc<Hosted>,
        producer: ProducerId,
        committed: bool,
    ) {
        let host = self.groups.borrow().get(&partition.id).cloned();
        match host {
            Some(host) if host.is_open() => {
                let ended = EndOffsets {
                    producer,
                    committed,
                };
                drop(host.ask(hub, ended.into_request()));
            }
            Some(host) => host.end_while_loading(producer, committed),
            None => {}
        }
    }

    /// Waits for this time, or until an earlier timer is set.
    pub async fn timer_change(&self, now: MonoMs, within_ms: Option<u64>) {
        let until = within_ms.map(|ms| now.plus_ms(ms as i64));
        self.shared.next_check.set(until);
        let within = within_ms.map(Duration::from_millis);
        self.shared.timers.rung_within(within).await;
        self.shared.next_check.set(None);
    }

    fn home_of(&self, id: TopicPartition) -> Home {
        let home = self.homes.borrow().get(&id).cloned();
        home.unwrap_or_else(|| Home {
            budgets: self.budgets.clone(),
            group_memory: self.shared.group_memory.clone(),
        })
    }

    fn begin<M: Machine>(
        &self,
        hosts: &Hosts<M>,
        partition: &Rc<Hosted>,
        machine: M,
    ) -> Rc<Host<M>> {
        let host = Host::new(partition.clone(), machine, self.shared.clone());
        hosts.borrow_mut().insert(partition.id, host.clone());
        host
    }
}

/// An answer that `needs_witnesses` is given only if the coordinator has no successor.
fn ask<M: Machine, F: FnOnce(&Answer<M>) -> bool>(
    hosts: &Hosts<M>,
    hub: &Rc<Hub>,
    partition: TopicPartition,
    request: M::Request,
    needs_witnesses: F,
) -> impl Future<Output = Answer<M>> + use<M, F> {
    let (host, hub) = (hosts.borrow().get(&partition).cloned(), hub.clone());
    let answer = host.clone().map(|host| host.ask_for_client(&hub, request));
    async move {
        let answer = or_not_coordinator(answer).await;
        if let Some(host) = host.filter(|_| needs_witnesses(&answer)) {
            // In a box, so that the futures of all other requests stay small.
            Box::pin(host.confirm(&hub)).await?;
        }
        answer
    }
}

/// True for the refusals that a producer does not retry, and that an outdated state can cause.
fn ends_producer(answer: &Answer<transaction::Coordinator>) -> bool {
    use ErrorCode::{InvalidProducerIdMapping, InvalidTxnState, ProducerFenced};
    match answer {
        Ok(transaction::Response::VerifyPartitions(codes)) => codes.iter().any(|it| !it.is_none()),
        other => matches!(
            other,
            Err(ProducerFenced | InvalidProducerIdMapping | InvalidTxnState)
        ),
    }
}

async fn or_not_coordinator<R>(
    answer: Option<impl Future<Output = Option<Result<R, ErrorCode>>>>,
) -> Result<R, ErrorCode> {
    let answer = answer.ok_or(ErrorCode::NotCoordinator)?.await;
    answer.ok_or(ErrorCode::NotCoordinator)?
}
