//! Checks the rights of a request, and passes it to whoever decides it.

use std::net::IpAddr;
use std::sync::Arc;

use super::admin::{ActiveController, reject};
use super::apis::{self, Api};
use super::error::CloseReason;
use super::fetch::is_ringlogs_broker;
use super::machine::{Active, Machine};
use super::shared::{Asked, Audited, Call, Caller, Frame};
use crate::access::{Operation, Principal};
use crate::control::draft::Draft;
use crate::control::handlers::error_fields;
use crate::metadata::controller::ApiError;
use crate::metadata::controller::cluster::{allocate_block, register_controller};
use crate::node::calls::admin::FORWARDED;
use crate::protocol::frame::LENGTH_BYTES;
use crate::protocol::messages::*;
use crate::protocol::{ApiKey, ErrorCode, Message};

impl Machine {
    pub(super) fn take_call(&mut self, call: Call) {
        let (asked, api) = (&call.asked, Api::of(call.asked.key));
        let frame = match api {
            Some(api) if !self.allows(api, asked) => {
                self.warn_of_denial(api, asked);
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

    fn allows(&self, api: Api, asked: &Asked) -> bool {
        let is_allowed = asked.caller.may(&self.shared.image.borrow(), api.needs());
        if !is_allowed {
            asked.audit_denial(api);
        }
        is_allowed
    }

    /// Only for callers at the controller listener. The denial of a broker's client is ordinary, and no sign of a misconfigured node.
    fn warn_of_denial(&mut self, api: Api, asked: &Asked) {
        let Some(suppressed) = self.refusals.admit(self.now.mono) else {
            return;
        };
        let Caller {
            principal, host, ..
        } = &asked.caller;
        // Any right of the anonymous user belongs to everyone who reaches the listener.
        let advice = if principal.is_anonymous() {
            "the client has not authenticated. If it is a node, require SASL or mTLS on the controller listener of all nodes: \
             see docs/security/cluster.md"
        } else if api.needs() == Operation::ClusterAction || is_ringlogs_broker(asked) {
            "if this principal is the user of a node, add it to super.users"
        } else {
            "no ACL gives the principal this permission on the cluster"
        };
        tracing::warn!(
            target: "ringlog::control::voter",
            %principal, %host, request = ?api, needs = ?api.needs(), suppressed = (suppressed > 0).then_some(suppressed),
            "denied a request to the controller: {advice}"
        );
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
                let draft = Draft::denying(self.shared.image.borrow().clone(), refusal);
                api.map_or(Err(CloseReason::Unserved), |api| {
                    reject(draft, api, &call.asked)
                })
            }
        };
        self.answers.push((call, frame));
    }

    /// Decides a request whose rights on the cluster were checked. One in an envelope has no connection.
    fn decide(&mut self, active: &mut Active, asked: &Asked, connection: Option<u64>) -> Frame {
        if let Some(api) = apis::of_clients(asked.key) {
            return ActiveController::new(self, active).decide(api, asked, None);
        }
        let Active {
            office,
            sessions,
            chores,
        } = active;
        let api = Api::of(asked.key).ok_or(CloseReason::Unserved)?;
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
            (Api::RegisterController, _) => {
                let result = match register_controller(&office.head, &asked.decode()?) {
                    Ok(records) => office.change(records).map(Ok)?,
                    Err(error) => Err(error),
                };
                let (error_code, error_message) = error_fields(&result);
                asked.frame(&ControllerRegistrationResponse {
                    error_code,
                    error_message,
                    ..Default::default()
                })
            }
            (Api::DescribeQuorum, _) => self.describe_quorum(asked),
            _ => match ApiKey::from_code(asked.key).filter(|it| FORWARDED.contains(it)) {
                Some(api) => ActiveController::new(self, active).decide_authorized(api, asked),
                None => Err(CloseReason::Unserved),
            },
        }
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
        let frame = match (Api::of(asked.key), apis::of_clients(asked.key)) {
            (Some(api), _) if !self.allows(api, &asked) => {
                api.bare(&asked, ErrorCode::ClusterAuthorizationFailed)
            }
            (_, Some(api)) => {
                let forwarder = Some(envelope.caller.principal.clone());
                ActiveController::new(self, active).decide(api, &asked, forwarder)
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

fn client_of(envelope: &EnvelopeRequest<'_>, broker: &Caller) -> Option<Caller> {
    let principal =
        DefaultPrincipalData::from_bytes(envelope.request_principal?.strip_prefix(&[0, 0])?, 0)
            .ok()?;
    let (kind, name) = (
        principal.principal_type.to_owned(),
        principal.name.to_owned(),
    );
    let (address, own) = (envelope.client_host_address, Principal::registry());
    // A broker sends the requests of its cluster links in this way. Every client has an address, so no client can pose as a link.
    if address.is_empty() && kind == own.kind && name == own.name {
        return Some(broker.clone());
    }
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
