//! A shard is one executor on one core. It owns its partitions, their group coordinators and its connections. Cores
//! share none of these: a shard sends a message to the core that owns the data it needs.
//!
//! | to see | look at |
//! | --- | --- |
//! | how a frame becomes an answer | [`clients::connection`], [`api::dispatch`], [`api::response`] |
//! | one API | the file of its name in [`api`] |
//! | what happens where a partition lives | [`partitions`] |
//! | replication between brokers | [`replicas`] |
//! | group coordinators | [`coordinators`] |
//! | the records that share groups have in flight | [`shares`] |
//! | what crosses to other cores | [`calls`] |
//! | how the broker itself writes to a topic | [`produce`] |
//! | how cluster state arrives | [`images`] |
//! | start and stop | [`run`], [`drain`] |

pub mod api;
pub(crate) mod audit;
pub mod calls;
mod census;
#[doc(hidden)]
pub mod certificates;
pub mod clients;
pub(crate) mod coordinators;
pub(crate) mod drain;
pub(crate) mod hosted;
pub(crate) mod hub;
pub(crate) mod images;
pub(crate) mod limits;
pub(crate) mod maintenance;
pub(crate) mod metrics;
pub(crate) mod partitions;
pub(crate) mod peers;
pub(crate) mod replicas;
pub(crate) mod run;
pub(crate) mod shares;
pub(crate) mod start;
pub(crate) mod storage;
mod survey;
pub(crate) mod upkeep;

use std::cell::{Cell, Ref, RefCell};
use std::future::{Future, ready};
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;

use crate::base::{Now, ShardId};
use crate::io::clock;
use crate::io::executor;
use crate::io::timer;
use crate::limits::CONTROLLER_WAIT_MS_MAX;
use crate::mesh::{Address, Sender};
use crate::metadata::ClusterImage;
use crate::metadata::config::BrokerConfig;
use crate::node::calls::control::{ControlCall, ControlReply, ControlRequest};
use crate::node::calls::shard::{Call, Reply};
use crate::node::calls::{Message, Question};
use calls::links::Links;
use clients::Clients;
use coordinators::Coordinators;
use coordinators::markers;
use hub::pending::{Calls, Pending};
use images::Applying;
use maintenance::moves;
use metrics::Metrics;
use partitions::{Partitions, append, delete_records, lookups, read};
use shares::Shares;

/// The part of the broker that runs on one core.
pub struct Shard {
    pub id: ShardId,
    pub metrics: Metrics,
    pub partitions: Rc<Partitions>,
    pub clients: Clients,
    pub coordinators: Coordinators,
    pub shares: Shares,
    /// The calls between this shard and others.
    pub calls: Calls,
    /// Connections to other brokers.
    pub links: Links,
    refusals: limits::Refusals,
    applying: RefCell<Applying>,
    mesh: Sender<Message>,
    draining: Cell<bool>,
}

impl Shard {
    /// A shard whose tasks do not run yet.
    pub fn new(
        id: ShardId,
        partitions: Rc<Partitions>,
        clients: Clients,
        mesh: Sender<Message>,
    ) -> Rc<Shard> {
        Rc::new(Shard {
            id,
            metrics: partitions.metrics.clone(),
            partitions,
            clients,
            coordinators: Coordinators::default(),
            shares: Shares::default(),
            calls: Calls::default(),
            links: Links::new("txn"),
            refusals: Default::default(),
            applying: RefCell::default(),
            mesh,
            draining: Cell::new(false),
        })
    }

    /// The cluster's state, as this shard knows it.
    pub fn image(&self) -> Arc<ClusterImage> {
        self.partitions.image()
    }

    /// The broker's settings. Some can change with each image, so do not store this.
    pub fn config(&self) -> Ref<'_, BrokerConfig> {
        self.partitions.config()
    }

    pub fn now(&self) -> Now {
        clock::now()
    }

    /// Runs a task of this shard's until it ends.
    pub fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        executor::spawn(task).detach();
    }

    /// Asks the owner of partitions. If that is this shard, changes are complete when this returns.
    pub fn ask<Q>(self: &Rc<Self>, owner: ShardId, question: Q) -> Pending<Q>
    where
        Q: Question<Call = Call, Reply = Reply>,
    {
        let call = question.into_call();
        if owner == self.id {
            return Pending::local(self.serve(call));
        }
        self.metrics.hops.increment();
        let (token, receiver) = self.calls.open();
        self.send(
            owner,
            Message::Call {
                from: self.id,
                token,
                call,
            },
        );
        Pending::remote(self.clone(), owner, token, receiver)
    }

    /// Asks the control thread. `None` if the broker is shutting down.
    pub async fn ask_control<Q>(&self, question: Q) -> Option<Q::Answer>
    where
        Q: Question<Call = ControlCall, Reply = ControlReply>,
    {
        let (token, receiver) = self.calls.open_control();
        let request = ControlRequest {
            from: self.id,
            token,
            call: question.into_call(),
        };
        self.mesh
            .send(Address::Control, Message::ToControl(Box::new(request)))
            .await;
        self.metrics.mesh_messages.increment();
        Q::answer(receiver.await?)
    }

    /// Waits for a decision of the controller, but not for long if that is on another node.
    pub async fn briefly<T>(&self, decision: impl Future<Output = Option<T>>) -> Option<T> {
        match self.image().is_alone() {
            true => decision.await,
            false => timer::in_time(CONTROLLER_WAIT_MS_MAX, decision).await?,
        }
    }

    /// Sends a message to another shard, in order. If the lane is full, the message is queued, and connections are not
    /// read until it is sent.
    pub fn send(self: &Rc<Self>, to: ShardId, message: Message) {
        self.metrics.mesh_messages.increment();
        let message = match self.clients.pressure.has_deferred(to) {
            true => message,
            false => match self.mesh.try_send(Address::Shard(to), message) {
                Ok(()) => return,
                Err(full) => full.0,
            },
        };
        if self.clients.pressure.defer(to, message) {
            let shard = self.clone();
            self.spawn(async move {
                while let Some(message) = shard.clients.pressure.next_deferred(to) {
                    shard.mesh.send(Address::Shard(to), message).await;
                    shard.clients.pressure.sent();
                }
            });
        }
    }

    /// Serves a call as the owner. Everything whose order matters is complete when this returns.
    fn serve(self: &Rc<Self>, call: Call) -> Pin<Box<dyn Future<Output = Reply>>> {
        let partitions = &self.partitions;
        match call {
            Call::Produce(job) => append::produce(partitions, job),
            Call::ProduceFor(writer, job) => append::produce_for(partitions, writer, job),
            Call::Fetch(job) => read::fetch(partitions, job),
            Call::Watch(job) => read::watch(partitions, job),
            Call::ShareAcquire(job) => shares::acquire::acquire(self, *job),
            Call::ShareWatch(job) => shares::acquire::watch(self, &job),
            Call::ShareAcknowledge(jobs) => shares::acknowledge::acknowledge(self, &jobs),
            Call::ShareLeave(jobs) => shares::acknowledge::leave(self, &jobs),
            Call::Offsets(queries) => lookups::offsets(partitions, queries),
            Call::EpochEnds(queries) => Box::pin(ready(lookups::epoch_ends(partitions, &queries))),
            Call::DeleteRecords(asked) => delete_records::delete_records(partitions, asked),
            Call::Sizes(queries) => Box::pin(ready(lookups::sizes(partitions, &queries))),
            Call::Moves(asked) => moves::begin(partitions, asked),
            Call::Markers(asked) => markers::write(self, &asked),
            Call::Producers(queries) => Box::pin(ready(lookups::producers(partitions, &queries))),
            Call::Joins(asked) => Box::pin(ready(markers::join(partitions, &asked))),
            Call::Transaction(job) => {
                let answer = self.coordinators.ask_transaction(self, *job);
                Box::pin(async move { Reply::Transaction(Box::new(answer.await)) })
            }
            Call::ShareState(job) => {
                let answer = self.coordinators.ask_share_state(self, *job);
                Box::pin(async move { Reply::ShareState(Box::new(answer.await)) })
            }
            Call::Group(job) => {
                let answer = self.coordinators.ask(self, *job);
                Box::pin(async move { Reply::Group(Box::new(answer.await)) })
            }
        }
    }
}
