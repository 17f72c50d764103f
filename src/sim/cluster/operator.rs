//! What an operator asks of the controllers: topics, elections, features and voters.

use std::rc::Rc;
use std::time::Duration;

use super::run::{BROKERS, Cluster};
use super::{controller_port_of, host_name};
use crate::base::TopicId;
use crate::io::random;
use crate::io::worker::within;
use crate::kraft::ELIGIBLE_LEADERS;
use crate::protocol::messages::RemoveRaftVoterRequest;
use crate::protocol::messages::add_raft_voter::{AddRaftVoterRequest, VoterListener};
use crate::protocol::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use crate::protocol::messages::create_topics::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
    CreateTopicsResponse,
};
use crate::protocol::messages::elect_leaders::{ElectLeadersRequest, TopicPartitions};
use crate::protocol::messages::update_features::{FeatureUpdateKey, UpdateFeaturesRequest};
use crate::protocol::{ErrorCode, Message};
use crate::sim::client::{Answer, Client, pause};

/// The types of elections, and the type of a downgrade that loses no metadata.
pub(super) const PREFERRED: i8 = 0;
pub(super) const UNCLEAN: i8 = 1;
const SAFE_DOWNGRADE: i8 = 2;

/// All brokers, beginning with this one.
pub(super) fn beginning_with(host: u32) -> Vec<i32> {
    (0..BROKERS)
        .map(|it| (1 + (host - 1 + it) % BROKERS) as i32)
        .collect()
}

impl Cluster {
    /// Sends a request to the last leader. Without an answer, it may still be carried out.
    async fn ask<'m, Q: Message<'m>>(&self, request: &Q) -> Option<Answer> {
        let leader = self.witness.borrow().leader()?;
        let mut client = Client::connect_to(controller_port_of(leader)).await?;
        let answer = within(Duration::from_secs(5), client.call(Q::MAX_VERSION, request));
        answer.await?.ok()
    }

    /// Creates a topic with one partition on all brokers.
    pub(super) async fn place(&self, name: &str, settings: &[(&str, &str)]) -> TopicId {
        let request = creation(name, beginning_with(any_broker()), settings);
        loop {
            if let Some(answer) = self.ask(&request).await {
                let result = &answer.read::<CreateTopicsResponse<'_>>().topics[0];
                match ErrorCode::from_code(result.error_code) {
                    Some(ErrorCode::None | ErrorCode::TopicAlreadyExists) => break,
                    // All brokers may be fenced.
                    Some(ErrorCode::NotController | ErrorCode::InvalidReplicaAssignment) => {}
                    _ => panic!("creating {name}: {result:?}"),
                }
            }
            pause(500).await;
        }
        let created = self.witness.borrow().image.topic(name).map(|it| it.id);
        created.unwrap_or_else(|| {
            panic!("a controller has confirmed the topic {name} before its commit")
        })
    }

    pub(super) async fn turn_off_eligible_leaders(&self) {
        let request = without_eligible_leaders();
        while self.witness.borrow().image.features().get(ELIGIBLE_LEADERS) > Some(&0) {
            self.ask(&request).await;
            pause(100).await;
        }
    }

    /// Has the brokers that `pick` names lead the topics, as far as they are in sync.
    pub(super) async fn move_leaders(&self, pick: impl Fn() -> u32) {
        let image = self.witness.borrow().image.clone();
        let leaders = Vec::from_iter(image.topics().map(|it| (&*it.name, pick())));
        self.elect(&leaders, PREFERRED).await;
    }

    /// Holds an unclean election for a topic without a leader.
    pub(super) async fn force(&self, topic: &str, leader: u32) {
        self.elect(&[(topic, leader)], UNCLEAN).await;
    }

    /// Follows the advice of the log for partitions whose last leader had lost its disk before they began. Nothing was committed.
    pub(super) async fn rescue_stranded(self: Rc<Self>) {
        loop {
            let stranded = self.witness.borrow().stranded();
            for (topic, leader) in stranded {
                self.force(&topic, leader).await;
            }
            pause(1000).await;
        }
    }

    /// Puts these brokers first among the replicas of their topics, and holds an election.
    async fn elect(&self, leaders: &[(&str, u32)], election_type: i8) {
        let orders = leaders.iter().map(|&(name, leader)| ReassignableTopic {
            name,
            partitions: vec![ReassignablePartition {
                partition_index: 0,
                replicas: Some(beginning_with(leader)),
            }],
        });
        self.ask(&AlterPartitionReassignmentsRequest {
            topics: orders.collect(),
            ..Default::default()
        })
        .await;
        let image = self.witness.borrow().image.clone();
        let is_first = |(name, leader): &&(&str, u32)| {
            image
                .topic(name)
                .is_some_and(|it| it.partitions[0].replicas[0].get() == *leader as i32)
        };
        let ready = leaders.iter().filter(is_first);
        let topics = ready.map(|it| TopicPartitions {
            topic: it.0,
            partitions: vec![0],
        });
        self.ask(&ElectLeadersRequest {
            election_type,
            topic_partitions: Some(topics.collect()),
            ..Default::default()
        })
        .await;
    }

    /// Removes any one of four voters, the leader included, and adds it again. It keeps running meanwhile.
    pub(super) async fn run_voter_changes(self: Rc<Self>) {
        while !self.world.is_ending() {
            pause(self.mix.paced(60_000)).await;
            let (voters, all) = (self.witness.borrow().voters.clone(), self.mix.controllers());
            match all
                .iter()
                .find(|host| voters.iter().all(|it| it.0 != **host))
            {
                Some(host) => self.add_voter(*host).await,
                None => {
                    let (host, voter_directory_id) =
                        voters[random::below(voters.len() as u64) as usize];
                    let voter_id = host as i32;
                    self.ask(&RemoveRaftVoterRequest {
                        cluster_id: None,
                        voter_id,
                        voter_directory_id,
                    })
                    .await;
                }
            }
        }
    }

    async fn add_voter(&self, host: u32) {
        let Some(voter_directory_id) = self.witness.borrow().directory_of(host) else {
            return;
        };
        let name = host_name(host);
        let request = AddRaftVoterRequest {
            cluster_id: None,
            voter_id: host as i32,
            voter_directory_id,
            listeners: vec![VoterListener {
                name: "CONTROLLER",
                host: &name,
                port: controller_port_of(host),
            }],
            ..Default::default()
        };
        self.ask(&request).await;
    }
}

/// The request for a topic with one partition, whose writes need two replicas if it has them.
pub(super) fn creation<'a>(
    name: &'a str,
    replicas: Vec<i32>,
    settings: &[(&'a str, &'a str)],
) -> CreateTopicsRequest<'a> {
    let usual = ("min.insync.replicas", "2");
    let is_usual = settings.iter().all(|it| it.0 != usual.0);
    let settings = settings.iter().chain(is_usual.then_some(&usual));
    let topic = CreatableTopic {
        name,
        num_partitions: -1,
        replication_factor: -1,
        assignments: vec![CreatableReplicaAssignment {
            partition_index: 0,
            broker_ids: replicas,
        }],
        configs: settings
            .map(|&(name, value)| CreatableTopicConfig {
                name,
                value: Some(value),
            })
            .collect(),
    };
    CreateTopicsRequest {
        topics: vec![topic],
        ..Default::default()
    }
}

/// The request that turns eligible leader replicas off.
pub(super) fn without_eligible_leaders() -> UpdateFeaturesRequest<'static> {
    UpdateFeaturesRequest {
        feature_updates: vec![FeatureUpdateKey {
            feature: ELIGIBLE_LEADERS,
            upgrade_type: SAFE_DOWNGRADE,
            ..Default::default()
        }],
        ..Default::default()
    }
}

pub(super) fn any_broker() -> u32 {
    random::between(1, BROKERS.into()) as u32
}
