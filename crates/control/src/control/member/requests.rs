//! Requests that the active controller decides.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::IpAddr;
use std::sync::{Arc, Once};

use ringlog_client::repeated;
use tokio::sync::Mutex;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use super::News;
use super::link::{Cluster, Link};
use crate::access::Principal;
use crate::base::{MonoMs, NodeId, PartitionIndex, ProducerId, TopicId, TopicPartition};
use crate::io::clock;
use crate::io::worker::spawn;
use crate::limits::CONTROLLER_ANSWER_MS_MAX;
use crate::metadata::ClusterImage;
use crate::metadata::config::link::link_of_client;
use crate::metadata::controller::{CreateTopic, ProducerIdBlock};
use crate::node::calls::control::{
    ControlCall, ControlReply, ControlRequest, ForwardError, ForwardedRequest, ForwardedResponse,
    IsrAltered, IsrChange,
};
use crate::protocol::messages::DefaultPrincipalData;
use crate::protocol::messages::allocate_producer_ids::{
    AllocateProducerIdsRequest, AllocateProducerIdsResponse,
};
use crate::protocol::messages::alter_partition::{
    AlterPartitionRequest, AlterPartitionResponse, AlteredPartition, AlteredTopic, IsrMember,
};
use crate::protocol::messages::assign_replicas_to_dirs::{
    AssignReplicasToDirsRequest, AssignReplicasToDirsResponse, AssignedDirectory,
    AssignedPartition, AssignedTopic,
};
use crate::protocol::messages::create_topics::{
    CreatableTopic, CreateTopicsRequest, CreateTopicsResponse,
};
use crate::protocol::messages::envelope::{EnvelopeRequest, EnvelopeResponse};
use crate::protocol::messages::incremental_alter_configs::{
    IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
};
use crate::protocol::{
    ApiKey, Encoded, ErrorCode, LossyStrings, Message, RequestHeader, Writer, encode_response,
};

/// Replicas in one request, as in Kafka.
const ASSIGNED_TOGETHER_MAX: usize = 2_000;

/// Work for the controller.
pub(super) enum Job {
    Request(ControlRequest),
    /// Create these topics, if they are missing. The request waits for that.
    Create(ControlRequest, Vec<CreateTopic>),
    /// These replicas are in this data directory.
    Assign(TopicId, Vec<TopicPartition>),
}

impl Job {
    /// Puts the job into a queue. Its client waits from now on.
    pub(super) fn send_to(self, queue: &UnboundedSender<Queued>) {
        let given_up = clock::now()
            .mono
            .plus_ms(CONTROLLER_ANSWER_MS_MAX.cast_signed());
        let _ = queue.send((given_up, self));
    }
}

/// A job, and the moment when its client gives up.
pub(super) type Queued = (MonoMs, Job);

/// Starts threads that do the jobs of the queue that this returns. Each has a connection of its own.
pub(super) fn serve(cluster: &Arc<Cluster>, threads: usize) -> io::Result<UnboundedSender<Queued>> {
    let (queue, jobs) = unbounded_channel();
    let jobs = Arc::new(Mutex::new(jobs));
    for _ in 0..threads {
        let (cluster, jobs) = (cluster.clone(), jobs.clone());
        spawn("cluster-ask", async move || work(&cluster, &jobs).await)?;
    }
    Ok(queue)
}

async fn work(cluster: &Cluster, jobs: &Mutex<UnboundedReceiver<Queued>>) {
    let mut asker = Asker {
        cluster,
        link: Link::default(),
        given_up: MonoMs(0),
    };
    loop {
        let next = jobs.lock().await.recv().await;
        let Some((given_up, job)) = next else { return };
        asker.given_up = given_up;
        match job {
            Job::Request(request) => {
                let reply = asker.answer(&request.call).await;
                reply_to(cluster, &request, reply);
            }
            Job::Create(request, topics) => {
                let results = asker
                    .create(topics.iter().map(CreateTopic::creatable).collect())
                    .await;
                let reply = match request.call {
                    ControlCall::EnsureTopic(_) => ControlReply::EnsureTopic(ensured(&results)),
                    _ => ControlReply::AutoCreate(results),
                };
                reply_to(cluster, &request, reply);
            }
            Job::Assign(directory, replicas) => {
                let _ = asker.assign(directory, &replicas).await;
            }
        }
    }
}

fn reply_to(cluster: &Cluster, request: &ControlRequest, reply: ControlReply) {
    let (to, token) = (request.from, request.token);
    cluster.tell(News::Reply { to, token, reply });
}

struct Asker<'c> {
    cluster: &'c Cluster,
    link: Link,
    /// The moment when the client of the current job gives up.
    given_up: MonoMs,
}

impl Asker<'_> {
    async fn answer(&mut self, call: &ControlCall) -> ControlReply {
        match call {
            ControlCall::Forward(request) => ControlReply::Forward(self.forward(request).await),
            ControlCall::AutoCreate(_) | ControlCall::EnsureTopic(_) => {
                unreachable!("its settings come with the job, see Job::Create")
            }
            ControlCall::AllocateProducerIds(_) => {
                ControlReply::AllocateProducerIds(self.producer_ids().await)
            }
            ControlCall::Moved(moved) => {
                ControlReply::Moved(self.assign(moved.directory, &moved.partitions).await)
            }
            // The cluster's controller removes them by itself.
            ControlCall::RemoveTokens(_) => ControlReply::RemoveTokens(false),
            ControlCall::AlterIsr(changes) => ControlReply::AlterIsr(self.alter_isr(changes).await),
        }
    }

    /// Calls the active controller until it answers, but not for longer than clients wait. A client that has given up may
    /// have sent its request again, so a request that has waited for too long is not sent. `read` also returns the error that
    /// shows whether the controller is still the active one.
    async fn ask<'m, Q: Message<'m>, T>(
        &mut self,
        request: &Q,
        read: impl Fn(&super::connection::Answer) -> io::Result<(i16, T)>,
    ) -> Option<T> {
        while clock::now().mono < self.given_up {
            let answer = self.link.call_for_client(self.cluster, request).await;
            match answer.and_then(|answer| read(&answer)) {
                Ok((code, answer)) if code != ErrorCode::NotController.code() => {
                    return Some(answer);
                }
                Ok(_) => {}
                Err(error) => {
                    tracing::debug!(target: "ringlog::control::member::requests", %error, "the controller does not answer")
                }
            }
            self.link.pause(self.cluster).await;
        }
        None
    }

    /// Passes a client's request on. The controller's response goes back as it is, except for the mark of [`repeated`].
    async fn forward(
        &mut self,
        request: &ForwardedRequest,
    ) -> Result<ForwardedResponse, ForwardError> {
        let is_own = !request.access.is_controlled() && *request.principal == Principal::registry();
        let link = request.client_id.as_deref().and_then(link_of_client);
        if is_own && link.is_none() {
            match request.api {
                ApiKey::CreateTopics => return self.create_for_registry(request).await,
                ApiKey::IncrementalAlterConfigs => return self.alter_for_registry(request).await,
                _ => {}
            }
        }
        let client_host_address = match request.host {
            // Without an address, a Ringlog controller applies the permissions of this broker.
            _ if is_own && link.is_some() => Vec::new(),
            IpAddr::V4(address) => address.octets().to_vec(),
            IpAddr::V6(address) => address.octets().to_vec(),
        };
        let header = RequestHeader {
            api_key: request.api.code(),
            api_version: request.version,
            correlation_id: request.correlation_id,
            client_id: request.client_id.as_deref(),
        };
        let whole = header.encode();
        let mut whole = whole.map_err(|_| ForwardError::Failed(ErrorCode::InvalidRequest))?;
        whole.extend_from_slice(&request.body);
        let principal = encoded(&request.principal);
        let envelope = EnvelopeRequest {
            request_data: &whole,
            request_principal: Some(&principal),
            client_host_address: &client_host_address,
        };
        let sent_before = self.link.sent;
        let frame = self
            .ask(&envelope, |answer| {
                let response: EnvelopeResponse<'_> = answer.read()?;
                let frame = response.response_data.map(<[u8]>::to_vec);
                Ok((response.error_code, frame.ok_or(known(response.error_code))))
            })
            .await;
        let frame = frame.unwrap_or(Err(ErrorCode::RequestTimedOut));
        let mut frame = frame.map_err(ForwardError::Failed)?;
        if self.link.sent > sent_before + 1 && request.api.is_flexible(request.version) {
            repeated::mark(&mut frame, request.client_id.as_deref());
        }
        Ok(ForwardedResponse {
            frame: framed(&frame),
            mutations: request.mutations,
        })
    }

    /// The controller does not know the registry's principal, so the broker asks in its own name.
    async fn create_for_registry(
        &mut self,
        request: &ForwardedRequest,
    ) -> Result<ForwardedResponse, ForwardError> {
        let lossy = LossyStrings::default();
        let asked = CreateTopicsRequest::decode(&mut request.reader(&lossy), request.version)
            .map_err(ForwardError::Malformed)?;
        let answered = self.ask(&asked, |answer| {
            let response: CreateTopicsResponse<'_> = answer.read()?;
            let frame = encode_response(request.correlation_id, request.version, &response)
                .map_err(io::Error::other)?;
            Ok((response.topics.first().map_or(0, |it| it.error_code), frame))
        });
        Ok(ForwardedResponse {
            frame: answered
                .await
                .ok_or(ForwardError::Failed(ErrorCode::RequestTimedOut))?,
            mutations: request.mutations,
        })
    }

    /// The same for the settings in which the registry names the validated topics.
    async fn alter_for_registry(
        &mut self,
        request: &ForwardedRequest,
    ) -> Result<ForwardedResponse, ForwardError> {
        let lossy = LossyStrings::default();
        let asked =
            IncrementalAlterConfigsRequest::decode(&mut request.reader(&lossy), request.version)
                .map_err(ForwardError::Malformed)?;
        let answered = self.ask(&asked, |answer| {
            let response: IncrementalAlterConfigsResponse<'_> = answer.read()?;
            let frame = encode_response(request.correlation_id, request.version, &response)
                .map_err(io::Error::other)?;
            Ok((
                response.responses.first().map_or(0, |it| it.error_code),
                frame,
            ))
        });
        Ok(ForwardedResponse {
            frame: answered
                .await
                .ok_or(ForwardError::Failed(ErrorCode::RequestTimedOut))?,
            mutations: request.mutations,
        })
    }

    async fn create(&mut self, topics: Vec<CreatableTopic<'_>>) -> Vec<(String, ErrorCode)> {
        let names: Vec<String> = topics.iter().map(|topic| topic.name.to_owned()).collect();
        let request = CreateTopicsRequest {
            topics,
            ..CreateTopicsRequest::default()
        };
        let created = self
            .ask(&request, |answer| {
                let response: CreateTopicsResponse<'_> = answer.read()?;
                let results = response.topics.iter();
                let results: Vec<_> = results
                    .map(|it| (it.name.to_owned(), known(it.error_code)))
                    .collect();
                let code = results.first().map_or(0, |it| it.1.code());
                Ok((code, results))
            })
            .await;
        created.unwrap_or_else(|| {
            let names = names.into_iter();
            names
                .map(|name| (name, ErrorCode::RequestTimedOut))
                .collect()
        })
    }

    async fn producer_ids(&mut self) -> Result<ProducerIdBlock, ErrorCode> {
        let request = AllocateProducerIdsRequest {
            broker_id: self.cluster.node.get(),
            broker_epoch: self.cluster.broker_epoch(),
        };
        let block = self
            .ask(&request, |answer| {
                let response: AllocateProducerIdsResponse = answer.read()?;
                Ok((response.error_code, response))
            })
            .await;
        match block.filter(|block| block.error_code == 0) {
            Some(block) => Ok(ProducerIdBlock {
                first: ProducerId(block.producer_id_start),
                len: block.producer_id_len.into(),
            }),
            None => Err(ErrorCode::CoordinatorLoadInProgress),
        }
    }

    async fn alter_isr(&mut self, changes: &[IsrChange]) -> IsrAltered {
        let (node, epoch) = (self.cluster.node, self.cluster.broker_epoch());
        let request = isr_request(node, epoch, changes);
        let answered = self.link.call(self.cluster, &request).await;
        let decided = answered.and_then(|answer| {
            let response: AlterPartitionResponse = answer.read()?;
            match known(response.error_code) {
                ErrorCode::None => Ok(match changes {
                    [first, ..] if first.is_leadership_probe() => {
                        IsrAltered::of_probes(changes, &response)
                    }
                    _ => isr_altered(&response, changes),
                }),
                code => Err(io::Error::other(code.name())),
            }
        });
        match decided {
            Ok(reply) => reply,
            Err(error) => {
                tracing::debug!(target: "ringlog::control::member::requests", %error, "the controller has not changed the ISR");
                self.link.pause(self.cluster).await;
                IsrAltered {
                    refused: Vec::new(),
                    unsent: changes.to_vec(),
                }
            }
        }
    }

    /// Reports to the controller which data directory has these replicas. Returns its refusal.
    ///
    /// This waits for as long as no controller answers. A replica with a wrong directory is never elected, or stays in the ISR
    /// when its disk fails. Changes of the ISR wait meanwhile, but they need a controller, too.
    async fn assign(
        &mut self,
        directory: TopicId,
        replicas: &[TopicPartition],
    ) -> Result<(), ErrorCode> {
        for some in replicas.chunks(ASSIGNED_TOGETHER_MAX) {
            let code = loop {
                // The broker may have registered again since the last attempt.
                let request = assignment(self.cluster, directory, some);
                let answer = self.link.call_for_client(self.cluster, &request).await;
                let response = answer.and_then(|it| it.read::<AssignReplicasToDirsResponse>());
                match decision(response.map(|it| known(it.error_code))) {
                    Some(code) => break code,
                    None => self.link.pause(self.cluster).await,
                }
            };
            if code != ErrorCode::None {
                tracing::warn!(
                    target: "ringlog::control::member::requests",
                    replicas = replicas.len(), %code,
                    "cannot report the data directory of replicas to the controller: it is reported again at the next start or earlier"
                );
                return Err(code);
            }
        }
        Ok(())
    }
}

fn assignment(
    cluster: &Cluster,
    directory: TopicId,
    replicas: &[TopicPartition],
) -> AssignReplicasToDirsRequest {
    let mut topics: BTreeMap<TopicId, Vec<AssignedPartition>> = BTreeMap::new();
    for replica in replicas {
        let partitions = topics.entry(replica.topic).or_default();
        partitions.push(AssignedPartition {
            partition_index: replica.partition.get(),
        });
    }
    let topics = topics
        .into_iter()
        .map(|(topic_id, partitions)| AssignedTopic {
            topic_id,
            partitions,
        });
    AssignReplicasToDirsRequest {
        broker_id: cluster.node.get(),
        broker_epoch: cluster.broker_epoch(),
        directories: vec![AssignedDirectory {
            id: directory,
            topics: topics.collect(),
        }],
    }
}

/// The controller's decision about an assignment. `None` if the request has to be sent again.
fn decision(answer: io::Result<ErrorCode>) -> Option<ErrorCode> {
    match answer {
        Ok(
            ErrorCode::NotController
            | ErrorCode::RequestTimedOut
            | ErrorCode::StaleBrokerEpoch
            | ErrorCode::BrokerIdNotRegistered,
        ) => None,
        Ok(code) => Some(code),
        Err(error) if error.kind() == io::ErrorKind::Unsupported => {
            Some(ErrorCode::UnsupportedVersion)
        }
        Err(error) => {
            tracing::debug!(target: "ringlog::control::member::requests", %error, "the controller does not answer");
            None
        }
    }
}

/// The request of a leader to change the ISR of some partitions.
fn isr_request(node: NodeId, broker_epoch: i64, changes: &[IsrChange]) -> AlterPartitionRequest {
    let me = IsrMember {
        broker_id: node.get(),
        broker_epoch,
    };
    let mut topics: BTreeMap<TopicId, Vec<AlteredPartition>> = BTreeMap::new();
    for change in changes {
        let others = change.proposal.others.iter();
        let others = others.map(|(node, broker_epoch)| IsrMember {
            broker_id: node.get(),
            broker_epoch: *broker_epoch,
        });
        let isr: Vec<IsrMember> = std::iter::once(me.clone()).chain(others).collect();
        let partitions = topics.entry(change.partition.topic).or_default();
        partitions.push(AlteredPartition {
            partition_index: change.partition.partition.get(),
            leader_epoch: change.leader_epoch.get(),
            // Controllers before Kafka 3.5 know no epochs.
            new_isr: isr.iter().map(|it| it.broker_id).collect(),
            new_isr_with_epochs: isr,
            partition_epoch: change.proposal.partition_epoch,
            ..AlteredPartition::default()
        });
    }
    let topics = topics
        .into_iter()
        .map(|(topic_id, partitions)| AlteredTopic {
            topic_id,
            partitions,
        });
    AlterPartitionRequest {
        broker_id: me.broker_id,
        broker_epoch,
        topics: topics.collect(),
    }
}

/// The results of proposed changes of the ISR.
///
/// A proposal that was sent twice may have succeeded the first time. The answer is then INVALID_UPDATE_VERSION. Until the
/// metadata says what the ISR is, the leader must wait for everyone whom the controller could elect. So the proposal only ends
/// here if the controller has never made the change.
fn isr_altered(response: &AlterPartitionResponse, changes: &[IsrChange]) -> IsrAltered {
    let (mut refused, mut failed) = (Vec::new(), BTreeSet::new());
    for topic in &response.topics {
        for partition in &topic.partitions {
            let id = TopicPartition {
                topic: topic.topic_id,
                partition: PartitionIndex(partition.partition_index),
            };
            match known(partition.error_code) {
                ErrorCode::IneligibleReplica | ErrorCode::OperationNotAttempted => refused.push(id),
                // The change comes with the metadata, or newer metadata do.
                ErrorCode::None
                | ErrorCode::InvalidUpdateVersion
                | ErrorCode::FencedLeaderEpoch
                | ErrorCode::NewLeaderElected
                | ErrorCode::InvalidRequest
                | ErrorCode::UnknownTopicOrPartition
                | ErrorCode::UnknownTopicId => {}
                _ => drop(failed.insert(id)),
            }
        }
    }
    let unsent = changes.iter().filter(|it| failed.contains(&it.partition));
    let unsent = unsent.cloned().collect();
    IsrAltered { refused, unsent }
}

/// Gives this broker's `default.replication.factor` to the new topics that ask for the default, as for automatically created topics.
/// The controller would apply its own value, and the file of a dedicated controller often has none.
pub(super) fn fill_replication_factors(
    request: &mut ForwardedRequest,
    image: &ClusterImage,
) -> Result<(), ForwardError> {
    let factor = i16::try_from(image.settings().default_replication_factor).unwrap_or(i16::MAX);
    if request.api != ApiKey::CreateTopics || factor == 1 {
        return Ok(());
    }
    let lossy = LossyStrings::default();
    let mut asked: CreateTopicsRequest<'_> =
        request.decode(&lossy).map_err(ForwardError::Malformed)?;
    for topic in &mut asked.topics {
        if topic.replication_factor == -1 && topic.assignments.is_empty() {
            topic.replication_factor = factor;
        }
    }
    let body = asked.to_bytes(request.version);
    let body = body.map_err(|_| ForwardError::Failed(ErrorCode::InvalidRequest))?;
    request.body = body.into();
    Ok(())
}

/// The result for the topic of a coordinator.
fn ensured(results: &[(String, ErrorCode)]) -> Result<(), ErrorCode> {
    static WARNED: Once = Once::new();
    match results.first() {
        None | Some((_, ErrorCode::None)) => Ok(()),
        Some((topic, error @ ErrorCode::InvalidReplicationFactor)) => {
            WARNED.call_once(|| {
                tracing::warn!(
                    target: "ringlog::control::member::requests",
                    topic,
                    "groups and transactions wait until the cluster has enough brokers for their topic: start more brokers, or lower \
                     offsets.topic.replication.factor and transaction.state.log.replication.factor"
                );
            });
            Err(*error)
        }
        Some((_, error)) => Err(*error),
    }
}

/// A client's principal, as Kafka's controllers read it: version 0 of its class.
fn encoded(principal: &Principal) -> Vec<u8> {
    let principal = DefaultPrincipalData {
        principal_type: &principal.kind,
        name: &principal.name,
        token_authenticated: false,
    };
    let mut w = Writer::new();
    w.i16(0);
    principal
        .encode(&mut w, 0)
        .expect("version 0 has all fields");
    w.into_bytes()
}

/// A response with its length in front.
fn framed(response: &[u8]) -> Encoded {
    let len = u32::try_from(response.len()).unwrap_or(u32::MAX);
    Encoded {
        buf: [&len.to_be_bytes(), response].concat(),
        ..Encoded::default()
    }
}

fn known(code: i16) -> ErrorCode {
    ErrorCode::from_code(code).unwrap_or(ErrorCode::UnknownServerError)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::LeaderEpoch;
    use crate::metadata::config::BrokerConfig;
    use crate::protocol::messages::alter_partition::{AlteredPartitionResult, AlteredTopicResult};
    use ringlog_log::replication::Proposal;

    #[test]
    fn a_proposal_that_may_have_succeeded_is_not_withdrawn() {
        let codes = [
            ErrorCode::None,
            ErrorCode::InvalidUpdateVersion,
            ErrorCode::IneligibleReplica,
            ErrorCode::NotController,
        ];
        let topic = TopicId([7; 16]);
        let id = |index| TopicPartition {
            topic,
            partition: PartitionIndex(index),
        };
        let change = |index| IsrChange {
            partition: id(index),
            leader_epoch: LeaderEpoch(1),
            proposal: Proposal {
                partition_epoch: 1,
                others: Vec::new(),
            },
        };
        let changes: Vec<IsrChange> = (0..4).map(change).collect();
        let results = (0..)
            .zip(codes)
            .map(|(index, code)| AlteredPartitionResult {
                partition_index: index,
                error_code: code.code(),
                ..AlteredPartitionResult::default()
            });
        let response = AlterPartitionResponse {
            topics: vec![AlteredTopicResult {
                topic_id: topic,
                partitions: results.collect(),
            }],
            ..AlterPartitionResponse::default()
        };
        let IsrAltered { refused, unsent } = isr_altered(&response, &changes);
        let unsent: Vec<_> = unsent.iter().map(|it| it.partition).collect();
        assert_eq!((refused, unsent), (vec![id(2)], vec![id(3)]));
        let probed = IsrAltered::of_probes(&changes, &response);
        assert_eq!(probed.refused, [0, 2, 3].map(id));
    }

    #[test]
    fn an_assignment_is_sent_until_the_controller_decides() {
        let refused = ErrorCode::ClusterAuthorizationFailed;
        let unsupported = Some(ErrorCode::UnsupportedVersion);
        for (answer, expected) in [
            (Ok(ErrorCode::None), Some(ErrorCode::None)),
            (Ok(refused), Some(refused)),
            (Err(io::ErrorKind::Unsupported), unsupported),
            (Ok(ErrorCode::NotController), None),
            (Ok(ErrorCode::StaleBrokerEpoch), None),
            (Err(io::ErrorKind::TimedOut), None),
        ] {
            let decided = decision(answer.map_err(io::Error::from));
            assert_eq!(decided, expected, "{answer:?}");
        }
    }

    #[test]
    fn a_request_that_has_waited_too_long_is_not_sent() {
        let (news, _heard) = tokio::sync::mpsc::unbounded_channel();
        let cluster = Cluster::new(&BrokerConfig::default(), "cluster", news);
        let mut asker = Asker {
            cluster: &cluster,
            link: Link::default(),
            given_up: clock::now().mono,
        };
        let controller = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        controller.set_nonblocking(true).unwrap();
        cluster.set_active(Some(controller.local_addr().unwrap().to_string()));
        assert!(crate::io::worker::block_on(asker.producer_ids()).is_err());
        assert_eq!(
            controller.accept().unwrap_err().kind(),
            io::ErrorKind::WouldBlock
        );
    }
}
