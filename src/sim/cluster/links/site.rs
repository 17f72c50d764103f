//! One of the two clusters: its processes, the state of its replicas, and the requests of its operator.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use ringlog_log::partition::LinkedStatus;

use crate::base::{NodeId, PartitionIndex, TopicId, TopicPartition};
use crate::io::executor::{self, Process};
use crate::io::{clock, fs, random};
use crate::metadata::PartitionInfo;
use crate::metadata::controller::operation;
use crate::partition::Partition;
use crate::protocol::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use crate::protocol::messages::create_topics::CreateTopicsResponse;
use crate::protocol::messages::elect_leaders::{ElectLeadersRequest, TopicPartitions};
use crate::protocol::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse,
};
use crate::protocol::{ErrorCode, Message};
use crate::shard::simulated;
use crate::sim::broker::{Progress, draw_shards};
use crate::sim::client::{Answer, Client, pause, within};
use crate::sim::cluster::mix::Mix;
use crate::sim::cluster::node::{self, DATA_DIRS, Plan};
use crate::sim::cluster::operator::{any_broker, beginning_with, creation};
use crate::sim::cluster::witness::Witness;
use crate::sim::cluster::{BROKERS, controller_port_of, port_of};

/// Clients give up on a request after this time. It may still be carried out.
pub(super) const ANSWER_WITHIN: Duration = Duration::from_secs(5);

/// The resource types of IncrementalAlterConfigs.
const TOPIC: i8 = 2;
const BROKER: i8 = 4;

/// Settings to change. One without a value is deleted.
type Changes<'a> = [(&'a str, Option<&'a str>)];

pub(super) struct Site {
    pub name: &'static str,
    host_base: u32,
    plans: BTreeMap<u32, Plan>,
    pub witness: RefCell<Witness>,
    running: RefCell<BTreeMap<u32, (Process, Rc<Progress>)>>,
    pub starts: Cell<u32>,
    /// False if a power cut could remove committed records.
    pub may_lose_power: bool,
    /// True while random faults may begin.
    pub has_faults: Cell<bool>,
    /// The number of faults that have not ended.
    pub faults: Cell<u32>,
    /// The hosts that a fault is restarting or has frozen.
    pub troubled: RefCell<BTreeSet<u32>>,
}

impl Site {
    /// A cluster with empty disks, whose nodes do not run yet.
    pub(super) fn new(
        name: &'static str,
        host_base: u32,
        may_lose_power: bool,
        directory: &Path,
    ) -> Rc<Site> {
        let mix = Mix::FOR_LINKS;
        let mut plans = BTreeMap::new();
        for host in mix.hosts().into_iter().map(|it| host_base + it) {
            let disk = directory.join(host.to_string());
            std::fs::create_dir(&disk).expect("there is room in memory");
            executor::within(Process { host, life: 0 }, || fs::mount(&disk));
            let plan = Plan {
                node: host,
                host_base,
                cluster_id: None,
                data_dir: disk.join(DATA_DIRS[0]),
                store_url: node::STORE_URL,
                settings: &[],
                shards: draw_shards(3),
                // A follower that a staged fault holds back must stay in the ISR.
                lag_ms_max: 1000 * random::between(5, 10),
                mix,
            };
            plans.insert(host, plan);
        }
        let controllers = mix.controllers().into_iter().map(|it| host_base + it);
        let homes = controllers.map(|it| (it, plans[&it].data_dir.clone()));
        let witness = RefCell::new(Witness::new(homes.collect()));
        Rc::new(Site {
            name,
            host_base,
            plans,
            witness,
            running: RefCell::default(),
            starts: Cell::new(0),
            may_lose_power,
            has_faults: Cell::new(false),
            faults: Cell::new(0),
            troubled: RefCell::default(),
        })
    }

    pub(super) fn has_host(&self, host: u32) -> bool {
        self.plans.contains_key(&host)
    }

    /// The hosts of all brokers and controllers.
    pub(super) fn hosts(&self) -> Vec<u32> {
        self.plans.keys().copied().collect()
    }

    pub(super) fn brokers(&self) -> RangeInclusive<u32> {
        self.host_base + 1..=self.host_base + BROKERS
    }

    pub(super) fn any_broker(&self) -> u32 {
        self.host_base + any_broker()
    }

    /// The next broker in a circle.
    pub(super) fn broker_after(&self, host: u32) -> u32 {
        self.host_base + (host - self.host_base) % BROKERS + 1
    }

    /// Starts a node, unless it is running.
    pub(super) fn start(&self, host: u32) {
        if self.process(host).is_some() {
            return;
        }
        self.starts.update(|it| it + 1);
        let life = self.starts.get();
        let process = Process { host, life };
        tracing::debug!(host, "a process starts");
        let progress = node::start(process, self.plans[&host].clone());
        self.running.borrow_mut().insert(host, (process, progress));
    }

    pub(super) fn process(&self, host: u32) -> Option<(Process, Rc<Progress>)> {
        self.running.borrow().get(&host).cloned()
    }

    pub(super) fn kill(&self, host: u32, cuts_power: bool) {
        let Some((process, _)) = self.running.borrow_mut().remove(&host) else {
            return;
        };
        tracing::debug!(host, cuts_power, "a process ends");
        executor::within(process, fs::end);
        executor::kill(process);
        simulated::forget(host);
        executor::within(process, || {
            if cuts_power {
                fs::cut_power().expect("the simulated disk works");
            }
            fs::restart().expect("the simulated disk works");
        });
    }

    /// True if a broker has started, and is not fenced.
    pub(super) fn is_serving(&self, host: u32) -> bool {
        let has_started = self.process(host).is_some_and(|it| it.1.has_started.get());
        has_started && self.witness.borrow().is_active(host)
    }

    /// True if all brokers serve, and all replicas are in sync.
    pub(super) fn is_healthy(&self) -> bool {
        self.brokers().all(|it| self.is_serving(it)) && self.witness.borrow().is_in_sync()
    }

    pub(super) fn topic_id(&self, topic: &str) -> Option<TopicId> {
        self.witness.borrow().image.topic(topic).map(|it| it.id)
    }

    /// The only partition of a topic, as the controllers have committed it.
    pub(super) fn partition(&self, topic: &str) -> Option<PartitionInfo> {
        let image = self.witness.borrow().image.clone();
        image.topic(topic).map(|it| it.partitions[0].clone())
    }

    pub(super) fn leader(&self, topic: &str) -> Option<u32> {
        u32::try_from(self.partition(topic)?.leader.get()).ok()
    }

    pub(super) fn is_in_sync(&self, host: u32, topic: &str) -> bool {
        let partition = self.partition(topic);
        partition.is_some_and(|it| it.isr.contains(&NodeId(host as i32)))
    }

    /// Shows a broker's replica to `look`, if the broker hosts it now.
    pub(super) fn inspect<T>(
        &self,
        host: u32,
        topic: &str,
        look: impl FnOnce(&Partition) -> T,
    ) -> Option<T> {
        let id = TopicPartition {
            topic: self.topic_id(topic)?,
            partition: PartitionIndex(0),
        };
        simulated::inspect(host, id, look)
    }

    /// The same for the leader, once it leads in the newest epoch.
    pub(super) fn inspect_leader<T>(
        &self,
        topic: &str,
        look: impl FnOnce(&Partition) -> T,
    ) -> Option<T> {
        let epoch = self.partition(topic)?.leader_epoch;
        self.inspect(self.leader(topic)?, topic, |it| {
            (it.leads() && it.leader_epoch() == epoch).then(|| look(it))
        })?
    }

    /// What the leader of a linked topic would report to an operator.
    pub(super) fn link_status(&self, topic: &str) -> Option<LinkedStatus> {
        self.inspect_leader(topic, |it| it.link_status(clock::now()))?
    }

    /// The state of a topic and of its replicas, for people.
    pub(super) fn describe(&self, topic: &str) -> String {
        let image = self.witness.borrow().image.clone();
        let Some(found) = image.topic(topic) else {
            return format!("{topic} does not exist at the {}\n", self.name);
        };
        let (info, link) = (&found.partitions[0], &found.config.link);
        let mut text = format!(
            "{topic}-0 at the {}: leader {} in epoch {}, ISR {:?}, {link:?}\n",
            self.name, info.leader, info.leader_epoch, info.isr
        );
        for host in self.brokers() {
            let state = self.inspect(host, topic, describe_replica);
            let state = state.as_deref().unwrap_or("down, or without the replica");
            text += &format!("  broker {host}: {state}\n");
        }
        text
    }

    /// Sends a request to a broker, on a new connection.
    pub(super) async fn call<'m, Q: Message<'m>>(
        &self,
        host: u32,
        version: i16,
        request: &Q,
    ) -> Option<Answer> {
        call(port_of(host), version, request).await
    }

    /// Sends a request to the controller that has led last.
    async fn ask<'m, Q: Message<'m>>(&self, request: &Q) -> Option<Answer> {
        let leader = self.witness.borrow().leader()?;
        call(controller_port_of(leader), Q::MAX_VERSION, request).await
    }

    /// All brokers, beginning with this one.
    fn replicas_from(&self, host: u32) -> Vec<i32> {
        let unshifted = beginning_with(host - self.host_base).into_iter();
        unshifted.map(|it| it + self.host_base as i32).collect()
    }

    /// Creates a topic with one partition on all brokers.
    pub(super) async fn create(&self, topic: &str, settings: &[(&str, &str)]) {
        let request = creation(topic, self.replicas_from(self.any_broker()), settings);
        while self.topic_id(topic).is_none() {
            if let Some(answer) = self.ask(&request).await {
                let response: CreateTopicsResponse<'_> = answer.read();
                let result = &response.topics[0];
                let is_expected = [ErrorCode::None, ErrorCode::TopicAlreadyExists]
                    .iter()
                    .any(|it| it.code() == result.error_code);
                assert!(
                    is_expected || is_retriable(result.error_code),
                    "creating {topic} at the {}: {result:?}",
                    self.name
                );
            }
            pause(300).await;
        }
    }

    pub(super) async fn alter_topic(&self, topic: &str, changes: &Changes<'_>) {
        self.alter(TOPIC, topic, changes).await;
    }

    /// Changes the settings of all brokers.
    pub(super) async fn alter_cluster(&self, changes: &Changes<'_>) {
        self.alter(BROKER, "", changes).await;
    }

    /// Repeats a change until a controller confirms it.
    async fn alter(&self, resource_type: i8, resource_name: &str, changes: &Changes<'_>) {
        tracing::debug!(resource_name, ?changes, "the operator changes settings");
        let configs = changes.iter().map(|&(name, value)| AlterableConfig {
            name,
            config_operation: value.map_or(operation::DELETE, |_| operation::SET),
            value,
        });
        let request = IncrementalAlterConfigsRequest {
            resources: vec![AlterConfigsResource {
                resource_type,
                resource_name,
                configs: configs.collect(),
            }],
            validate_only: false,
        };
        loop {
            if let Some(answer) = self.ask(&request).await {
                let response: IncrementalAlterConfigsResponse<'_> = answer.read();
                let result = &response.responses[0];
                if result.error_code == ErrorCode::None.code() {
                    return;
                }
                assert!(
                    is_retriable(result.error_code),
                    "the {} refuses {changes:?}: {result:?}",
                    self.name
                );
            }
            pause(300).await;
        }
    }

    /// Makes a broker the preferred leader of a topic, and asks for an election. It may not take place.
    pub(super) async fn elect(&self, topic: &str, leader: u32, election_type: i8) {
        tracing::debug!(topic, leader, election_type, "the operator elects a leader");
        let order = AlterPartitionReassignmentsRequest {
            topics: vec![ReassignableTopic {
                name: topic,
                partitions: vec![ReassignablePartition {
                    partition_index: 0,
                    replicas: Some(self.replicas_from(leader)),
                }],
            }],
            ..Default::default()
        };
        self.ask(&order).await;
        let election = ElectLeadersRequest {
            election_type,
            topic_partitions: Some(vec![TopicPartitions {
                topic,
                partitions: vec![0],
            }]),
            ..Default::default()
        };
        self.ask(&election).await;
    }
}

async fn call<'m, Q: Message<'m>>(port: u16, version: i16, request: &Q) -> Option<Answer> {
    let mut client = Client::connect_to(port).await?;
    let answer = within(ANSWER_WITHIN, client.call(version, request)).await;
    answer?.ok()
}

/// True if a controller's error only asks for another attempt.
fn is_retriable(code: i16) -> bool {
    matches!(
        ErrorCode::from_code(code),
        Some(ErrorCode::NotController | ErrorCode::RequestTimedOut)
    )
}

fn describe_replica(replica: &Partition) -> String {
    let role = match replica.leads() {
        true => "leads",
        false if replica.is_truncating() => "truncates",
        false => "follows",
    };
    let epochs = replica.log().epochs().entries().iter();
    let epochs = Vec::from_iter(epochs.map(|it| (it.epoch.get(), it.start_offset.get())));
    format!(
        "{role} in epoch {}, {:?}, epochs and their starts {epochs:?}, open transaction at {:?}, link {:?}",
        replica.leader_epoch(),
        replica.offsets(),
        replica.transactions().first_unstable,
        replica.link_status(clock::now())
    )
}
