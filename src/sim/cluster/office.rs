//! How a broker reaches its controller. Tasks take the place of the threads in `crates/control/src/control/member`, and messages that of
//! connections. They may be late, and their answers may be lost.

use std::cell::RefCell;
use std::future::{Future, poll_fn};
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::mpsc::Receiver;
use std::task::Poll;
use std::time::Duration;

use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::{oneshot, watch};

use super::CONTROLLER;
use super::controller::Controller;
use crate::base::{TopicId, TopicPartition};
use crate::control::member::link::Cluster;
use crate::control::member::presence::Wish;
use crate::control::member::requests::{Job, isr_altered, isr_request};
use crate::control::member::{MemberError, News, Registration, Work};
use crate::io::alarm::sleep;
use crate::io::executor::{self, OUTSIDE};
use crate::io::{clock, random, wire};
use crate::kraft::{Heard, Observer};
use crate::limits::{CONTROLLER_DECISION_MS_MAX, CONTROLLER_RETRY_MS, HEARTBEAT_MS_IN_CHANGE};
use crate::node::calls::control::{ControlCall, ControlReply, IsrAltered, IsrChange};
use crate::protocol::messages::broker_heartbeat::BrokerHeartbeatRequest;
use crate::protocol::messages::fetch::{FetchResponse, FetchableTopicResponse, PartitionData};
use crate::protocol::messages::metadata_records::{BrokerEndpoint, RegisterBrokerRecord};
use crate::protocol::{ErrorCode, Records};
use crate::sim::client::{pause, within};

/// The controller, as brokers reach it.
#[derive(Clone)]
pub struct Office {
    controller: Rc<RefCell<Controller>>,
}

async fn rest() {
    sleep(Duration::from_millis(CONTROLLER_RETRY_MS)).await;
}

impl Office {
    pub fn new(controller: Rc<RefCell<Controller>>) -> Office {
        Office { controller }
    }

    /// Has the controller do something. `None` if no answer comes in time. The controller may do it nevertheless.
    async fn ask<T: 'static>(
        &self,
        work: impl FnOnce(&mut Controller) -> T + 'static,
    ) -> Option<T> {
        let (me, controller) = (executor::host(), self.controller.clone());
        let (sender, answer) = oneshot::channel();
        executor::after_in(OUTSIDE, wire::travel_us(me, CONTROLLER), move || {
            if controller.borrow().away_until_us > clock::mono_us() {
                return;
            }
            let done = work(&mut controller.borrow_mut());
            executor::after_in(OUTSIDE, wire::travel_us(CONTROLLER, me), move || {
                let _ = sender.send(done);
            });
        });
        let patience = Duration::from_millis(CONTROLLER_DECISION_MS_MAX);
        within(patience, answer).await.and_then(Result::ok)
    }

    /// Follows the metadata log. `heard` gets the end of the records that the broker has received.
    pub async fn follow(self, cluster: Arc<Cluster>, heard: watch::Sender<i64>) {
        let mut observer = Observer::new(cluster.node, &cluster.id);
        let mut appended = self.controller.borrow().appended.subscribe();
        loop {
            let from = observer.request().topics[0].partitions[0].fetch_offset;
            let _ = appended.wait_for(|end| *end > from).await;
            pause(30).await;
            let answer = self.ask(move |it| (it.read(from), it.end())).await;
            let (bytes, high_watermark) = answer.unwrap_or_default();
            if bytes.is_empty() {
                continue;
            }
            let data = PartitionData {
                high_watermark,
                records: Some(Records::Inline(&bytes)),
                ..PartitionData::default()
            };
            let response = FetchResponse {
                responses: vec![FetchableTopicResponse {
                    partitions: vec![data],
                    ..FetchableTopicResponse::default()
                }],
                ..FetchResponse::default()
            };
            let (records, end, is_current) = match observer.take(&response) {
                Ok(Heard::Records {
                    records,
                    end,
                    is_current,
                }) => (records, end, is_current),
                other => panic!("a broker cannot follow the metadata log: {other:?}"),
            };
            cluster.tell(News::Records {
                records,
                end,
                is_current,
            });
            heard.send_replace(end.get());
            if random::one_in(20) {
                pause(3000).await;
            }
        }
    }

    /// Registers the broker, and sends heartbeats.
    pub async fn attend(
        self,
        cluster: Arc<Cluster>,
        registration: Registration,
        wishes: Receiver<Wish>,
    ) {
        let mut wish = Wish::Fence;
        let previous_epoch = registration.previous_epoch.unwrap_or(-1);
        loop {
            let record = record_of(&registration);
            match self
                .ask(move |it| it.register(record, previous_epoch))
                .await
            {
                Some(Ok(epoch)) => cluster.set_broker_epoch(epoch),
                _ => {
                    rest().await;
                    continue;
                }
            }
            if self.beat(&cluster, &registration, &wishes, &mut wish).await {
                return;
            }
        }
    }

    /// Sends heartbeats. Returns true once the broker may stop, and false if it must register again.
    async fn beat(
        &self,
        cluster: &Cluster,
        registration: &Registration,
        wishes: &Receiver<Wish>,
        wish: &mut Wish,
    ) -> bool {
        let (mut is_settled, mut is_broken) = (false, false);
        loop {
            let steps = match is_settled {
                true => cluster.heartbeat_interval().as_millis() as u64 / HEARTBEAT_MS_IN_CHANGE,
                false => 1,
            };
            for _ in 0..steps {
                sleep(Duration::from_millis(HEARTBEAT_MS_IN_CHANGE)).await;
                if let Some(new) = wishes.try_iter().last() {
                    *wish = new;
                    break;
                }
            }
            let all_failed = registration.log_dirs.iter().all(|it| it.has_failed());
            if all_failed && !std::mem::replace(&mut is_broken, true) {
                cluster.tell(News::Failed(MemberError::Disks));
            }
            let request = BrokerHeartbeatRequest {
                broker_id: cluster.node.get(),
                broker_epoch: cluster.broker_epoch(),
                current_metadata_offset: cluster.last_applied(),
                want_fence: *wish == Wish::Fence,
                want_shut_down: *wish == Wish::Leave,
                offline_log_dirs: registration.log_dirs.failed(),
                ..BrokerHeartbeatRequest::default()
            };
            let Some(response) = self.ask(move |it| it.beat(&request)).await else {
                is_settled = false;
                continue;
            };
            if response.error_code != 0 {
                return false;
            }
            if response.should_shut_down {
                cluster.tell(News::MayStop);
                return true;
            }
            let was_settled = std::mem::replace(&mut is_settled, !response.is_fenced);
            if is_settled && !was_settled {
                cluster.tell(News::Unfenced);
            }
            is_settled &= *wish != Wish::Leave;
        }
    }

    /// Runs the control thread's work, and passes on what it asks of the controller.
    pub async fn serve<T>(self, work: Work, control: impl Future<Output = T>) -> T {
        let queue = || {
            let (sender, jobs) = unbounded_channel();
            executor::spawn(self.clone().work(work.cluster.clone(), jobs)).detach();
            sender
        };
        let (partitions, admin) = (queue(), queue());
        let mut control = pin!(control);
        poll_fn(|cx| {
            let done = control.as_mut().poll(cx);
            pass_on(&work.partitions, &partitions);
            pass_on(&work.admin, &admin);
            match done {
                Poll::Ready(done) => Poll::Ready(done),
                Poll::Pending => Poll::Pending,
            }
        })
        .await
    }

    async fn work(self, cluster: Arc<Cluster>, mut jobs: UnboundedReceiver<Job>) {
        while let Some(job) = jobs.recv().await {
            match job {
                Job::Request(request) => {
                    let reply = self.answer(&cluster, request.call).await;
                    let (to, token) = (request.from, request.token);
                    cluster.tell(News::Reply { to, token, reply });
                }
                Job::Assign(directory, replicas) => {
                    self.assign(&cluster, directory, replicas).await
                }
                Job::Create(..) => unreachable!("the clients do not use FindCoordinator"),
            }
        }
    }

    async fn answer(&self, cluster: &Cluster, call: ControlCall) -> ControlReply {
        match call {
            ControlCall::AlterIsr(changes) => {
                ControlReply::AlterIsr(self.alter_isr(cluster, changes).await)
            }
            ControlCall::AllocateProducerIds(_) => {
                let block = self.ask(Controller::producer_ids).await;
                let block = block.ok_or(ErrorCode::CoordinatorLoadInProgress);
                ControlReply::AllocateProducerIds(block)
            }
            ControlCall::Moved(moved) => {
                self.assign(cluster, moved.directory, moved.partitions)
                    .await;
                ControlReply::Moved(Ok(()))
            }
            other => unreachable!("the clients do not ask for {other:?}"),
        }
    }

    async fn alter_isr(&self, cluster: &Cluster, changes: Vec<IsrChange>) -> IsrAltered {
        let request = isr_request(cluster.node, cluster.broker_epoch(), &changes);
        let answer = self.ask(move |it| it.alter(&request)).await;
        tracing::debug!(
            node = cluster.node.get(),
            ?changes,
            ?answer,
            "proposed an ISR"
        );
        match answer {
            Some(response) if response.error_code == 0 => isr_altered(&response, &changes),
            _ => {
                rest().await;
                IsrAltered {
                    refused: Vec::new(),
                    unsent: changes,
                }
            }
        }
    }

    async fn assign(&self, cluster: &Cluster, directory: TopicId, replicas: Vec<TopicPartition>) {
        let me = cluster.node.get();
        let key = |it: &TopicPartition| (it.topic, it.partition.get());
        let replicas: Vec<_> = replicas.iter().map(key).collect();
        loop {
            let replicas = replicas.clone();
            let assigned = self
                .ask(move |it| it.assign(me, directory, &replicas))
                .await;
            if assigned.is_some() {
                return;
            }
            rest().await;
        }
    }
}

fn pass_on<T, J>(from: &Receiver<(T, J)>, to: &UnboundedSender<J>) {
    for (_, job) in from.try_iter() {
        let _ = to.send(job);
    }
}

fn record_of(registration: &Registration) -> RegisterBrokerRecord {
    let broker = &registration.broker;
    let end_points = broker.endpoints.iter().map(|endpoint| BrokerEndpoint {
        name: endpoint.listener.clone(),
        host: endpoint.host.clone(),
        port: endpoint.port,
        security_protocol: endpoint.security_protocol,
    });
    RegisterBrokerRecord {
        broker_id: broker.id.get(),
        incarnation_id: registration.incarnation,
        end_points: end_points.collect(),
        log_dirs: registration.log_dirs.iter().map(|it| it.id).collect(),
        rack: broker.rack.clone(),
        ..RegisterBrokerRecord::default()
    }
}
