//! Checks the rights of a request, and passes it to whoever decides it.

use std::net::IpAddr;
use std::sync::Arc;

use super::admin;
use super::apis::{self, Api};
use super::machine::{Active, Machine};
use super::office::Office;
use super::shared::{Asked, Audited, Call, Caller, Frame};
use crate::access::{Operation, Principal, ResourceType};
use crate::base::NodeId;
use crate::control::draft::Draft;
use crate::control::handlers::{self, error_fields};
use crate::kraft::{KRAFT_VERSION, Quorum, Record};
use crate::metadata::ClusterImage;
use crate::metadata::controller::cluster::{allocate_block, register_controller};
use crate::metadata::controller::{ApiError, Mutations, unregister_other_controller};
use crate::node::calls::control::{ForwardError, ForwardedRequest, ForwardedResponse};
use crate::protocol::frame::LENGTH_BYTES;
use crate::protocol::messages::*;
use crate::protocol::{ApiKey, ErrorCode, Message};
use crate::quota::Quota;

/// Answers with the result of a change, in a response that has a code and a message.
macro_rules! conclude {
    ($asked:expr, $Response:ident, $result:expr) => {{
        let result = $result;
        let (error_code, error_message) = error_fields(&result);
        $asked.frame(&$Response {
            error_code,
            error_message,
            ..Default::default()
        })
    }};
}

impl Machine {
    pub(super) fn take_call(&mut self, call: Call) {
        let (asked, api) = (&call.asked, Api::of(call.asked.key));
        let frame = match api {
            Some(api) if !self.allows(api, asked) => {
                api.bare(asked, ErrorCode::ClusterAuthorizationFailed)
            }
            Some(Api::Fetch) => return self.take_fetch(call),
            Some(Api::Quorum) => {
                // The sender waits for this, and must not wait for the disk.
                let frame = self.take_messages(asked, call.connection);
                return call.answer(frame);
            }
            Some(Api::FetchSnapshot) => self.fetch_snapshot(asked),
            Some(Api::Vote) => self.vote(asked),
            Some(Api::BeginEpoch) => self.begin_epoch(asked, call.connection),
            Some(Api::EndEpoch) => self.end_epoch(asked),
            Some(Api::UpdateVoter) => self.update_voter(asked),
            Some(Api::DescribeCluster) => self.describe_cluster(asked),
            Some(Api::DescribeQuorum) => self.describe_quorum(asked),
            _ => {
                let Some(mut active) = self.active.take() else {
                    return self.refuse(call);
                };
                let frame = self.decide(&mut active, asked, Some(call.connection));
                active.office.answer(call, frame);
                self.active = Some(active);
                return;
            }
        };
        self.answers.push((call, frame));
    }

    fn allows(&mut self, api: Api, asked: &Asked) -> bool {
        let Caller {
            principal, host, ..
        } = &asked.caller;
        let is_allowed = asked.caller.may(&self.shared.image.borrow(), api.needs());
        if !is_allowed {
            asked.audit_denial(api);
        }
        if !is_allowed && let Some(suppressed) = self.refusals.admit(self.now.mono) {
            // Any right of the anonymous user belongs to everyone who reaches the listener.
            let advice = if principal.is_anonymous() {
                "the client has not authenticated. If it is a node, require SASL or mTLS on the controller listener of all nodes: \
                 see docs/security/cluster.md"
            } else {
                "if this principal is the user of a node, add it to super.users"
            };
            tracing::warn!(
                target: "ringlog::control::voter",
                %principal, %host, request = ?api, needs = ?api.needs(), suppressed = (suppressed > 0).then_some(suppressed),
                "denied a request to the controller: {advice}"
            );
        }
        is_allowed
    }

    /// Tells a client that this controller is not the active one.
    pub(super) fn refuse(&mut self, call: Call) {
        let frame = match (Api::of(call.asked.key), apis::of_clients(call.asked.key)) {
            (Some(api @ (Api::AddVoter | Api::RemoveVoter)), _) => {
                api.bare(&call.asked, ErrorCode::NotLeaderOrFollower)
            }
            (Some(api), _) => api.bare(&call.asked, ErrorCode::NotController),
            (_, api) => {
                let refusal = ApiError::new(
                    ErrorCode::NotController,
                    "This controller is not the active one.",
                );
                let mut draft = Draft::denying(self.shared.image.borrow().clone(), refusal);
                api.map_or_else(
                    || Err(unserved()),
                    |api| handle(&mut draft, api, &call.asked),
                )
            }
        };
        self.answers.push((call, frame));
    }

    /// Decides a request whose rights on the cluster were checked. One in an envelope has no connection.
    fn decide(&mut self, active: &mut Active, asked: &Asked, connection: Option<u64>) -> Frame {
        let Active {
            office,
            sessions,
            chores,
        } = active;
        if let Some(api) = apis::of_clients(asked.key) {
            if matches!(api, ApiKey::AlterConfigs | ApiKey::IncrementalAlterConfigs) {
                chores.sweep_soon(self.now.mono);
            }
            return match refusal(api, asked, office, connection.is_none()) {
                Some(refusal) => {
                    // A search in an empty image costs nothing.
                    let empty = Arc::new(ClusterImage::empty(self.shared.config.clone()));
                    handle(&mut Draft::denying(empty, refusal), api, asked)
                }
                None if names_voters(api, asked, &office.head) => {
                    self.upgrade_quorum(office, asked)
                }
                None => decide_within_quota(office, api, asked),
            };
        }
        let api = Api::of(asked.key).ok_or_else(unserved)?;
        let change = |decided: Result<Vec<Record>, ApiError>, office: &mut Office| match decided {
            Ok(records) => office.change(records).map(Ok),
            Err(error) => Ok(Err(error)),
        };
        match (api, connection) {
            (Api::Envelope, Some(_)) => self.open_envelope(active, asked),
            (Api::RegisterBroker, Some(_)) => {
                asked.frame(&sessions.register(office, &asked.decode()?)?)
            }
            (Api::Heartbeat, Some(connection)) => {
                asked.frame(&sessions.heartbeat(office, &asked.decode()?, connection)?)
            }
            (Api::LogEnds, Some(_)) => {
                asked.frame(&sessions.take_log_ends(office, asked.decode()?)?)
            }
            (Api::AlterPartition, _) => match office.decider().alter_partitions(&asked.decode()?) {
                Ok(outcome) => {
                    chores.return_leaders_soon(self.now.mono);
                    office.change(outcome.records)?;
                    asked.frame(&AlterPartitionResponse {
                        topics: outcome.result,
                        ..Default::default()
                    })
                }
                Err(error) => api.bare(asked, error),
            },
            (Api::AssignDirectories, _) => {
                match office.decider().assign_directories(&asked.decode()?) {
                    Ok(outcome) => {
                        office.change(outcome.records)?;
                        asked.frame(&AssignReplicasToDirsResponse {
                            directories: outcome.result,
                            ..Default::default()
                        })
                    }
                    Err(error) => api.bare(asked, error),
                }
            }
            (Api::AllocateProducerIds, _) => {
                let request: AllocateProducerIdsRequest = asked.decode()?;
                match allocate_block(&office.head, request.broker_id, request.broker_epoch) {
                    Ok(outcome) => {
                        office.change(outcome.records)?;
                        asked.frame(&AllocateProducerIdsResponse {
                            producer_id_start: outcome.result.first.get(),
                            producer_id_len: i32::try_from(outcome.result.len).unwrap_or(0),
                            ..Default::default()
                        })
                    }
                    Err(error) => api.bare(asked, error),
                }
            }
            (Api::UnregisterBroker, _) => {
                let broker = asked.decode::<UnregisterBrokerRequest>()?.broker_id;
                sessions.forget(NodeId(broker));
                conclude!(
                    asked,
                    UnregisterBrokerResponse,
                    change(office.decider().unregister(broker), office)?
                )
            }
            (Api::RegisterController, _) => {
                let decided = register_controller(&office.head, &asked.decode()?);
                conclude!(
                    asked,
                    ControllerRegistrationResponse,
                    change(decided, office)?
                )
            }
            (Api::UnregisterController, _) => {
                let decided = unregister_other_controller(
                    &office.head,
                    asked.decode::<UnregisterControllerRequest>()?.controller_id,
                );
                conclude!(
                    asked,
                    UnregisterControllerResponse,
                    change(decided, office)?
                )
            }
            (Api::ElectLeaders, _) => admin::elect_leaders(office, asked),
            (Api::AlterReassignments, _) => {
                chores.return_leaders_soon(self.now.mono);
                admin::alter_reassignments(office, asked)
            }
            (Api::ListReassignments, _) => admin::list_reassignments(&office.head, asked),
            (Api::DescribeQuorum, _) => self.describe_quorum(asked),
            (Api::AddVoter, _) => conclude!(
                asked,
                AddRaftVoterResponse,
                self.add_voter(office, &asked.decode()?)
            ),
            (Api::RemoveVoter, _) => conclude!(
                asked,
                RemoveRaftVoterResponse,
                self.remove_voter(office, &asked.decode()?)
            ),
            _ => Err(unserved()),
        }
    }

    /// Decides an UpdateFeatures that raises `kraft.version` (KIP-853). The voters stay the same nodes, so any majority of them
    /// is one before and after.
    fn upgrade_quorum(&self, office: &mut Office, asked: &Asked) -> Frame {
        let api = ApiKey::UpdateFeatures;
        let voters = match self.settled_voters() {
            Ok(voters) => voters,
            Err(why) => return handle(&mut Draft::refusing(office.head.clone(), why), api, asked),
        };
        let decided =
            office.decide(|draft| handle_within(draft, api, asked, Mutations::unlimited()))?;
        let is_wanted = !asked.decode::<UpdateFeaturesRequest<'_>>()?.validate_only;
        if is_wanted && decided.frame.errors.is_empty() {
            tracing::info!(target: "ringlog::control::voter", "raising kraft.version: the metadata log names the voters from now on");
            office.name_voters(&Quorum::of(voters), true)?;
        }
        Ok(decided.frame.buf)
    }

    /// Decides the request of a broker's client, with that client's rights.
    fn open_envelope(&mut self, active: &mut Active, envelope: &Asked) -> Frame {
        let request: EnvelopeRequest<'_> = envelope.decode()?;
        let Some(caller) = client_of(&request, &envelope.caller) else {
            return Api::Envelope.bare(envelope, ErrorCode::PrincipalDeserializationFailure);
        };
        let Ok(asked) = apis::read(&envelope.body.slice_ref(request.request_data), caller) else {
            return Api::Envelope.bare(envelope, ErrorCode::UnsupportedVersion);
        };
        let frame = match Api::of(asked.key) {
            Some(api) if !self.allows(api, &asked) => {
                api.bare(&asked, ErrorCode::ClusterAuthorizationFailed)
            }
            _ => self.decide(active, &asked, None),
        };
        // The broker would repeat a request whose connection closes.
        let Ok(frame) = frame else {
            return Api::Envelope.bare(envelope, ErrorCode::InvalidRequest);
        };
        envelope.frame(&EnvelopeResponse {
            response_data: frame.get(LENGTH_BYTES..),
            error_code: 0,
        })
    }
}

fn unserved() -> String {
    "the controller does not serve this request here".to_owned()
}

/// True if a request asks for `kraft.version` 1, which the cluster does not have.
fn names_voters(api: ApiKey, asked: &Asked, image: &ClusterImage) -> bool {
    let raises = |request: UpdateFeaturesRequest<'_>| {
        let mut updates = request.feature_updates.iter();
        updates
            .rfind(|it| it.feature == KRAFT_VERSION)
            .is_some_and(|it| it.max_version_level > image.kraft_version())
    };
    api == ApiKey::UpdateFeatures && asked.decode().is_ok_and(raises)
}

fn client_of(envelope: &EnvelopeRequest<'_>, broker: &Caller) -> Option<Caller> {
    let principal =
        DefaultPrincipalData::from_bytes(envelope.request_principal?.strip_prefix(&[0, 0])?, 0)
            .ok()?;
    let (kind, name) = (
        principal.principal_type.to_owned(),
        principal.name.to_owned(),
    );
    let address = envelope.client_host_address;
    let host = <[u8; 4]>::try_from(address).map(IpAddr::from);
    Some(Caller {
        listener: broker.listener.clone(),
        principal: Arc::new(Principal {
            kind,
            name,
            groups: Vec::new(),
        }),
        host: host
            .or_else(|_| <[u8; 16]>::try_from(address).map(IpAddr::from))
            .ok()?,
        audited: broker.audited.clone().map(|it| Audited { port: 0, ..it }),
    })
}

/// The checks that the shards of a single node make before they pass a request on.
fn refusal(api: ApiKey, asked: &Asked, office: &Office, is_forwarded: bool) -> Option<ApiError> {
    use ApiKey::*;
    let access = asked.access(&office.head, api);
    match api {
        CreateAcls | DeleteAcls => match access.cluster(Operation::Alter) {
            Err(code) => Some(ApiError::new(code, ResourceType::Cluster.refusal_text())),
            Ok(()) if access.is_controlled() => None,
            Ok(()) => Some(ApiError::new(
                ErrorCode::SecurityDisabled,
                "No Authorizer is configured.",
            )),
        },
        // Only the broker knows how its client has logged in.
        CreateDelegationToken | RenewDelegationToken | ExpireDelegationToken if !is_forwarded => {
            Some(ApiError::new(
                ErrorCode::DelegationTokenRequestNotAllowed,
                "Ask a broker.",
            ))
        }
        _ => None,
    }
}

/// Decides the request of a client, and counts the partitions that it creates and deletes (KIP-599).
fn decide_within_quota(office: &mut Office, api: ApiKey, asked: &Asked) -> Frame {
    let (image, now_us) = (office.head.clone(), office.now.mono.0 * 1000);
    let (user, client_id) = (
        &asked.caller.principal.name,
        asked.client_id.as_deref().unwrap_or_default(),
    );
    let Some((key, limit)) = image.quotas().of_client(Quota::Mutations, user, client_id) else {
        return office.decide(|draft| handle(draft, api, asked));
    };
    let bucket = office.buckets.get(
        key,
        image.settings().quota_rate(Quota::Mutations, limit),
        now_us,
    );
    let left = Mutations::of_request(bucket.tokens(now_us), api, asked.version);
    let ForwardedResponse {
        mut frame,
        mutations,
    } = office.decide(|draft| handle_within(draft, api, asked, left))?;
    bucket.take(mutations.taken() as f64, now_us);
    let at = frame.throttle_time_at;
    if let Some(field) = frame
        .buf
        .get_mut(at..at + 4)
        .filter(|_| at > 0 && mutations.throttles())
    {
        field.copy_from_slice(&bucket.wait_ms(now_us).to_be_bytes());
    }
    Ok(frame.buf)
}

/// Lets the handler of a single node decide.
fn handle(draft: &mut Draft, api: ApiKey, asked: &Asked) -> Frame {
    Ok(handle_within(draft, api, asked, Mutations::unlimited())?
        .frame
        .buf)
}

fn handle_within(
    draft: &mut Draft,
    api: ApiKey,
    asked: &Asked,
    mutations: Mutations,
) -> Result<ForwardedResponse, String> {
    let request = ForwardedRequest {
        api,
        version: asked.version,
        correlation_id: asked.correlation_id,
        client_id: asked.client_id.clone(),
        body: asked.body.clone(),
        principal: asked.caller.principal.clone(),
        host: asked.caller.host,
        access: asked.access(draft.image(), api),
        mutations,
    };
    handlers::handle(draft, &request).map_err(|error| match error {
        ForwardError::Malformed(why) => format!("a malformed request: {why}"),
        ForwardError::Failed(code) => code.name().to_owned(),
    })
}
