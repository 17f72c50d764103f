//! The coordinators of a shard, and the routing of requests to them. Each one runs on the shard with its partition of
//! an internal topic.

pub(crate) mod endings;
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

#[cfg(test)]
mod tests;

use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::rc::Rc;
use std::time::Duration;

use crate::base::{MonoMs, ProducerId, TopicPartition};
use crate::coordinator::Machine;
use crate::group::{self, EndOffsets, GroupRequest, Memory};
use crate::io::timer::TaskBell;
use crate::metadata::topic_name::{CONSUMER_OFFSETS, SHARE_GROUP_STATE, TRANSACTION_STATE};
use crate::node::calls::shard::{GroupJob, ShareStateJob, TransactionJob};
use crate::protocol::ErrorCode;
use crate::quota::budget::Budget;
use crate::shard::Shard;
use crate::shard::hosted::Hosted;
use crate::shard::partitions::settings::{group_config, transaction_config};
use crate::share_state as shares;
use crate::transaction;
use host::{AnyHost, Host};
use producer_ids::ProducerIds;

type Hosts<M> = RefCell<HashMap<TopicPartition, Rc<Host<M>>>>;

/// The memory that all coordinators of a shard share. `shard::limits` sets the sizes.
#[derive(Default)]
pub(crate) struct Budgets {
    pub transactional_ids: Budget,
    pub members: Budget,
    pub offsets: Budget,
    pub share_partitions: Budget,
}

/// The coordinators of a shard.
#[derive(Default)]
pub struct Coordinators {
    groups: Hosts<group::Coordinator>,
    transactions: Hosts<transaction::Coordinator>,
    shares: Hosts<shares::Coordinator>,
    pub(crate) group_memory: Memory,
    pub(crate) budgets: Budgets,
    timers: TaskBell,
    /// The time until which the task of the timers sleeps.
    next_check: Cell<Option<MonoMs>>,
    /// The producer ids that this shard may assign.
    pub producer_ids: ProducerIds,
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

    /// Passes a request to the group coordinator of a partition. Its changes are complete when this returns.
    pub fn ask(
        &self,
        shard: &Rc<Shard>,
        job: GroupJob,
    ) -> impl Future<Output = Result<group::Response, ErrorCode>> + use<> {
        ask(&self.groups, shard, job.partition, job.request)
    }

    /// Passes a request to the transaction coordinator of a partition. Its changes are complete when this returns.
    pub fn ask_transaction(
        &self,
        shard: &Rc<Shard>,
        job: TransactionJob,
    ) -> impl Future<Output = Result<transaction::Response, ErrorCode>> + use<> {
        if let Some(host) = self.transactions.borrow().get(&job.partition) {
            let version = shard.image().transaction_version();
            host.machine.borrow_mut().set_version(version);
        }
        ask(&self.transactions, shard, job.partition, job.request)
    }

    /// Passes a request to the share coordinator of a partition. Its changes are complete when this returns.
    pub fn ask_share_state(
        &self,
        shard: &Rc<Shard>,
        job: ShareStateJob,
    ) -> impl Future<Output = Result<shares::Response, ErrorCode>> + use<> {
        ask(&self.shares, shard, job.partition, job.request)
    }

    /// Loads the coordinator of a partition, if its topic has coordinators. Call it together with
    /// [`Partition::lead`](crate::partition::Partition::lead), without waiting in between. If this shard was already
    /// the leader, its coordinator continues, as in Kafka.
    pub fn lead(&self, shard: &Rc<Shard>, partition: &Rc<Hosted>) {
        let topic = partition.topic.borrow().name.clone();
        match &*topic {
            CONSUMER_OFFSETS if !self.groups.borrow().contains_key(&partition.id) => {
                let config = group_config(&shard.config());
                let Budgets {
                    members, offsets, ..
                } = &self.budgets;
                let memory = self.group_memory.within(members, offsets);
                let machine = group::Coordinator::new(config, memory);
                let host = begin(&self.groups, partition, machine);
                shard.spawn(host.load(shard.clone()));
            }
            TRANSACTION_STATE if !self.transactions.borrow().contains_key(&partition.id) => {
                let config = transaction_config(&shard.config());
                let version = shard.image().transaction_version();
                let budget = self.budgets.transactional_ids.clone();
                let machine = transaction::Coordinator::new(config, version).within(budget);
                let host = begin(&self.transactions, partition, machine);
                let shard_then = shard.clone();
                shard.spawn(async move {
                    host.clone().load(shard_then.clone()).await;
                    endings::write_all(shard_then, host).await;
                });
            }
            SHARE_GROUP_STATE if !self.shares.borrow().contains_key(&partition.id) => {
                let budget = self.budgets.share_partitions.clone();
                let machine = shares::Coordinator::new(shard.image()).within(budget);
                let host = begin(&self.shares, partition, machine);
                shard.spawn(pruning::run(shard.clone(), Rc::downgrade(&host)));
                shard.spawn(host.load(shard.clone()));
            }
            _ => {}
        }
    }

    /// Unloads the coordinator of a partition, if it exists, because this shard no longer leads the partition. Waiting
    /// requests get NOT_COORDINATOR. A load in progress ends.
    pub fn resign(&self, shard: &Rc<Shard>, partition: TopicPartition) {
        let host = self.groups.borrow_mut().remove(&partition);
        if let Some(host) = host {
            host.unload(shard);
        }
        let host = self.shares.borrow_mut().remove(&partition);
        if let Some(host) = host {
            host.unload(shard);
        }
        let host = self.transactions.borrow_mut().remove(&partition);
        if let Some(host) = host {
            host.unload(shard);
        }
    }

    /// A producer's transaction has ended in a partition of `__consumer_offsets`. Its offsets count from now on, or are
    /// dropped.
    pub fn end_offsets(
        &self,
        shard: &Rc<Shard>,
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
                drop(host.ask(shard, ended.into_request()));
            }
            Some(host) => host.end_while_loading(producer, committed),
            None => {}
        }
    }

    /// Makes sure that the timers are checked by this time. A check visits all coordinators, so most requests must not cause
    /// one.
    fn check_timers_by(&self, deadline: MonoMs) {
        if self.next_check.get().is_none_or(|next| deadline < next) {
            self.timers.ring();
        }
    }

    /// Waits for this time, or until an earlier timer is set.
    pub async fn timer_change(&self, now: MonoMs, within_ms: Option<u64>) {
        let until = within_ms.map(|ms| now.plus_ms(ms as i64));
        self.next_check.set(until);
        let within = within_ms.map(Duration::from_millis);
        self.timers.rung_within(within).await;
        self.next_check.set(None);
    }
}

fn begin<M: Machine>(hosts: &Hosts<M>, partition: &Rc<Hosted>, machine: M) -> Rc<Host<M>> {
    let host = Host::new(partition.clone(), machine);
    hosts.borrow_mut().insert(partition.id, host.clone());
    host
}

fn ask<M: Machine>(
    hosts: &Hosts<M>,
    shard: &Rc<Shard>,
    partition: TopicPartition,
    request: M::Request,
) -> impl Future<Output = Result<M::Response, ErrorCode>> + use<M> {
    let host = hosts.borrow().get(&partition).cloned();
    let answer = host.map(|host| host.ask_for_client(shard, request));
    async move {
        let answer = match answer {
            Some(answer) => answer.await,
            None => None,
        };
        answer.unwrap_or(Err(ErrorCode::NotCoordinator))
    }
}
