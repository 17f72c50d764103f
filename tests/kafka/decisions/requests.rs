//! The request for each step. Topic ids, broker epochs and offsets are those of the controller that gets it.

use ringlog::base::{NodeId, TopicId};
use ringlog::kraft::supported_features;
use ringlog::protocol::ErrorCode;
use ringlog::protocol::messages::{
    allocate_producer_ids::*, alter_partition::*, alter_partition_reassignments::*,
    assign_replicas_to_dirs::*, broker_heartbeat::*, broker_registration::*, create_partitions::*,
    create_topics::*, delete_topics::*, elect_leaders::*, incremental_alter_configs::*,
    unregister_broker::*, update_features::*,
};

use super::controller::{CLUSTER_ID, Controller};
use super::steps::{Place, Sender, Step};
use crate::common::wire::{Connection, decode_own};
use crate::common::{PATIENCE, wait_for};

const TIMEOUT_MS: i32 = 60_000;

/// The error codes of an answer, and its other fields that do not depend on the controller.
#[derive(PartialEq, Eq, Debug)]
pub struct Answer {
    pub codes: Vec<i16>,
    rest: String,
}

/// `codes` are those of the parts, which a request with an error has not.
fn answer(whole: i16, codes: impl IntoIterator<Item = i16>, rest: impl std::fmt::Debug) -> Answer {
    let codes = Vec::from_iter(codes);
    match whole {
        0 => Answer {
            codes: if codes.is_empty() { vec![0] } else { codes },
            rest: format!("{rest:?}"),
        },
        _ => Answer {
            codes: vec![whole],
            rest: String::new(),
        },
    }
}

/// Sends a request, and gives its response a name.
macro_rules! call {
    (let $name:ident: $response:ty = $connection:expr, $version:expr, $request:expr) => {
        let frame = $connection.call_own($version, &$request);
        let $name: $response = decode_own($version, &frame);
    };
}

impl Controller {
    pub fn take(&mut self, step: &Step) -> Answer {
        let answer = self
            .of_broker(step)
            .unwrap_or_else(|| self.of_operator(step));
        self.follow();
        answer
    }

    fn epoch(&self, sender: Sender) -> i64 {
        let known = self.image.registration(NodeId(sender.id));
        known.map_or(0, |it| it.broker_epoch - i64::from(sender.is_stale))
    }

    fn topic_id(&self, place: &Place) -> TopicId {
        self.image
            .topic(&place.0)
            .map_or(TopicId([9; 16]), |it| it.id)
    }

    fn of_broker(&mut self, step: &Step) -> Option<Answer> {
        Some(match step.clone() {
            Step::Register {
                broker,
                process,
                was_clean,
                directories,
            } => self.register(broker, process, was_clean, directories),
            Step::Beat {
                from,
                is_behind,
                wants_fence,
                wants_end,
                offline,
                cordoned,
            } => {
                let request = BrokerHeartbeatRequest {
                    broker_id: from.id,
                    broker_epoch: self.epoch(from),
                    current_metadata_offset: if is_behind {
                        0
                    } else {
                        self.image.version() - 1
                    },
                    want_fence: wants_fence,
                    want_shut_down: wants_end,
                    offline_log_dirs: offline,
                    cordoned_log_dirs: cordoned,
                };
                let connection = self
                    .brokers
                    .entry(from.id)
                    .or_insert_with(|| Connection::open(self.address));
                call!(let it: BrokerHeartbeatResponse = connection, 2, request);
                match (it.error_code, it.should_shut_down) {
                    (0, true) => self.running.remove(&from.id),
                    (0, false) => self.running.insert(from.id),
                    _ => false,
                };
                answer(it.error_code, [], it)
            }
            Step::Alter {
                from,
                place,
                isr,
                epochs,
                is_recovering,
                version,
            } => {
                let mut partition = AlteredPartition {
                    partition_index: place.1,
                    leader_epoch: epochs.0,
                    partition_epoch: epochs.1,
                    leader_recovery_state: is_recovering.into(),
                    ..Default::default()
                };
                let member = |it: &Sender| IsrMember {
                    broker_id: it.id,
                    broker_epoch: self.epoch(*it),
                };
                match version {
                    2 => partition.new_isr = isr.iter().map(|it| it.id).collect(),
                    _ => partition.new_isr_with_epochs = isr.iter().map(member).collect(),
                }
                let topics = vec![AlteredTopic {
                    topic_id: self.topic_id(&place),
                    partitions: vec![partition],
                }];
                let request = AlterPartitionRequest {
                    broker_id: from.id,
                    broker_epoch: self.epoch(from),
                    topics,
                };
                call!(let it: AlterPartitionResponse = self.admin, version, request);
                let results = Vec::from_iter(it.topics.iter().flat_map(|it| &it.partitions));
                answer(
                    it.error_code,
                    results.iter().map(|it| it.error_code),
                    &results,
                )
            }
            Step::Assign {
                from,
                place,
                directory,
            } => {
                let partitions = vec![AssignedPartition {
                    partition_index: place.1,
                }];
                let topics = vec![AssignedTopic {
                    topic_id: self.topic_id(&place),
                    partitions,
                }];
                let directories = vec![AssignedDirectory {
                    id: directory,
                    topics,
                }];
                let request = AssignReplicasToDirsRequest {
                    broker_id: from.id,
                    broker_epoch: self.epoch(from),
                    directories,
                };
                call!(let it: AssignReplicasToDirsResponse = self.admin, 0, request);
                let results = it
                    .directories
                    .iter()
                    .flat_map(|it| &it.topics)
                    .flat_map(|it| &it.partitions);
                answer(it.error_code, results.map(|it| it.error_code), ())
            }
            Step::ProducerIds(from) => {
                let request = AllocateProducerIdsRequest {
                    broker_id: from.id,
                    broker_epoch: self.epoch(from),
                };
                call!(let it: AllocateProducerIdsResponse = self.admin, 0, request);
                answer(it.error_code, [], it)
            }
            _ => return None,
        })
    }

    /// The broker has no listener, so no controller tries a port.
    fn register(
        &mut self,
        broker_id: i32,
        process: u32,
        was_clean: bool,
        log_dirs: Vec<TopicId>,
    ) -> Answer {
        let features = supported_features().map(|(name, levels)| SupportedFeature {
            name,
            min_supported_version: *levels.start(),
            max_supported_version: *levels.end(),
        });
        let request = BrokerRegistrationRequest {
            broker_id,
            cluster_id: CLUSTER_ID,
            incarnation_id: TopicId((1 << 100 | u128::from(process)).to_be_bytes()),
            features: features.collect(),
            log_dirs,
            previous_broker_epoch: self.epoch(Sender {
                id: broker_id,
                is_stale: !was_clean,
            }),
            ..Default::default()
        };
        self.brokers.remove(&broker_id);
        let (code, epoch) = wait_for("the end of the old process", PATIENCE, || {
            call!(let it: BrokerRegistrationResponse = self.admin, 4, request);
            (it.error_code != ErrorCode::DuplicateBrokerRegistration.code())
                .then_some((it.error_code, it.broker_epoch))
        });
        self.follow();
        answer(
            code,
            [],
            epoch
                == self.epoch(Sender {
                    id: broker_id,
                    is_stale: false,
                }),
        )
    }

    fn create(&mut self, topic: CreatableTopic<'_>, validate_only: bool) -> Answer {
        let request = CreateTopicsRequest {
            topics: vec![topic],
            timeout_ms: TIMEOUT_MS,
            validate_only,
        };
        call!(let it: CreateTopicsResponse<'_> = self.admin, 7, request);
        answer(
            it.topics[0].error_code,
            [],
            (it.topics[0].num_partitions, it.topics[0].replication_factor),
        )
    }

    fn of_operator(&mut self, step: &Step) -> Answer {
        match step {
            Step::Unregister(broker_id) => {
                call!(let it: UnregisterBrokerResponse<'_> = self.admin, 0, UnregisterBrokerRequest { broker_id: *broker_id });
                answer(it.error_code, [], ())
            }
            Step::Create {
                topic,
                replicas,
                settings,
            } => {
                let assignments = (0..).zip(replicas.clone());
                let assignments =
                    assignments.map(|(partition_index, broker_ids)| CreatableReplicaAssignment {
                        partition_index,
                        broker_ids,
                    });
                let configs = settings.iter().map(|(name, value)| CreatableTopicConfig {
                    name,
                    value: Some(value),
                });
                let topic = CreatableTopic {
                    name: topic,
                    num_partitions: -1,
                    replication_factor: -1,
                    assignments: assignments.collect(),
                    configs: configs.collect(),
                };
                self.create(topic, false)
            }
            Step::Place(factor) => self.create(
                CreatableTopic {
                    name: "placed",
                    num_partitions: 2,
                    replication_factor: *factor,
                    ..Default::default()
                },
                true,
            ),
            Step::Grow {
                topic,
                count,
                replicas,
            } => {
                let assignments = Some(vec![CreatePartitionsAssignment {
                    broker_ids: replicas.clone(),
                }]);
                let topics = vec![CreatePartitionsTopic {
                    name: topic,
                    count: *count,
                    assignments,
                }];
                let request = CreatePartitionsRequest {
                    topics,
                    timeout_ms: TIMEOUT_MS,
                    validate_only: false,
                };
                call!(let it: CreatePartitionsResponse<'_> = self.admin, 3, request);
                answer(it.results[0].error_code, [], ())
            }
            Step::Delete(topic) => {
                let partitions = self
                    .image
                    .topic(topic)
                    .into_iter()
                    .flat_map(|it| &it.partitions);
                let standings = partitions
                    .filter(|it| it.isr.is_empty())
                    .flat_map(|it| &it.standing);
                self.haunted
                    .extend(standings.flat_map(|it| &it.directories));
                let request = DeleteTopicsRequest {
                    topic_names: vec![topic],
                    timeout_ms: TIMEOUT_MS,
                    ..Default::default()
                };
                call!(let it: DeleteTopicsResponse<'_> = self.admin, 5, request);
                answer(it.responses[0].error_code, [], ())
            }
            Step::Configure { topic, name, value } => {
                let configs = vec![AlterableConfig {
                    name,
                    config_operation: value.is_none().into(),
                    value: value.as_deref(),
                }];
                let resource_type = if topic.is_empty() { 4 } else { 2 };
                let resources = vec![AlterConfigsResource {
                    resource_type,
                    resource_name: topic,
                    configs,
                }];
                let request = IncrementalAlterConfigsRequest {
                    resources,
                    validate_only: false,
                };
                call!(let it: IncrementalAlterConfigsResponse<'_> = self.admin, 1, request);
                answer(it.responses[0].error_code, [], ())
            }
            Step::Elect { is_unclean, place } => {
                let topic_partitions = place.as_ref().map(|it| {
                    vec![TopicPartitions {
                        topic: &it.0,
                        partitions: vec![it.1],
                    }]
                });
                let request = ElectLeadersRequest {
                    election_type: (*is_unclean).into(),
                    topic_partitions,
                    timeout_ms: TIMEOUT_MS,
                };
                call!(let it: ElectLeadersResponse<'_> = self.admin, 2, request);
                let topics = it.replica_election_results.iter();
                let mut results = Vec::from_iter(topics.flat_map(|topic| {
                    topic
                        .partition_result
                        .iter()
                        .map(|it| (topic.topic, it.partition_id, it.error_code))
                }));
                results.sort_unstable();
                answer(it.error_code, results.iter().map(|it| it.2), &results)
            }
            Step::Reassign {
                place,
                replicas,
                may_change_factor,
            } => {
                let partitions = vec![ReassignablePartition {
                    partition_index: place.1,
                    replicas: replicas.clone(),
                }];
                let request = AlterPartitionReassignmentsRequest {
                    timeout_ms: TIMEOUT_MS,
                    allow_replication_factor_change: *may_change_factor,
                    topics: vec![ReassignableTopic {
                        name: &place.0,
                        partitions,
                    }],
                };
                call!(let it: AlterPartitionReassignmentsResponse<'_> = self.admin, 1, request);
                let results = it.responses.iter().flat_map(|it| &it.partitions);
                answer(it.error_code, results.map(|it| it.error_code), ())
            }
            Step::Feature(feature, level) => {
                // The second type of a change allows a lower level.
                let upgrade_type = if *level == 0 { 2 } else { 1 };
                let feature_updates = vec![FeatureUpdateKey {
                    feature,
                    max_version_level: *level,
                    upgrade_type,
                    ..Default::default()
                }];
                let request = UpdateFeaturesRequest {
                    timeout_ms: TIMEOUT_MS,
                    feature_updates,
                    validate_only: false,
                };
                call!(let it: UpdateFeaturesResponse<'_> = self.admin, 2, request);
                answer(it.error_code, [], ())
            }
            _ => unreachable!("a step of a broker"),
        }
    }
}
