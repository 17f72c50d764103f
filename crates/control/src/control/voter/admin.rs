//! Runs the [handlers] of the administrative APIs on the active controller.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::error::CloseReason;
use super::machine::{Active, Machine};
use super::office::Office;
use super::shared::{Asked, Frame};
use crate::access::{Access, Operation, Principal, ResourceType};
use crate::base::{NodeId, lock};
use crate::control::draft::Draft;
use crate::control::handlers::{self, Surroundings, Topology};
use crate::kraft::{KRAFT_VERSION, Quorum, Record};
use crate::metadata::ClusterImage;
use crate::metadata::controller::cluster::{Election, Reassignment};
use crate::metadata::controller::{ApiError, Mutations, unregister_other_controller};
use crate::node::calls::control::{ForwardedRequest, ForwardedResponse};
use crate::protocol::messages::{
    AddRaftVoterRequest, RemoveRaftVoterRequest, UpdateFeaturesRequest,
};
use crate::protocol::{ApiKey, ErrorCode};
use crate::quota::Quota;

/// The active controller while it decides one request.
pub(super) struct ActiveController<'a> {
    machine: &'a Machine,
    active: &'a mut Active,
    /// The partitions that the request has named so far.
    named: BTreeSet<(String, i32)>,
    forwarder: Option<Arc<Principal>>,
}

impl<'a> ActiveController<'a> {
    pub(super) fn new(machine: &'a Machine, active: &'a mut Active) -> ActiveController<'a> {
        ActiveController {
            machine,
            active,
            named: BTreeSet::new(),
            forwarder: None,
        }
    }

    /// Decides a request whose handler checks the rights. `forwarder` is the broker through which it came, if any.
    pub(super) fn decide(
        mut self,
        api: ApiKey,
        asked: &Asked,
        forwarder: Option<Arc<Principal>>,
    ) -> Frame {
        self.forwarder = forwarder;
        if matches!(api, ApiKey::AlterConfigs | ApiKey::IncrementalAlterConfigs) {
            self.active.chores.sweep_soon(self.machine.now.mono);
        }
        let office = &self.active.office;
        if let Some(refusal) = refusal(api, asked, office, self.forwarder.is_some()) {
            // Use an empty image, so that a denied request does no work.
            let empty = Arc::new(ClusterImage::empty(self.machine.shared.config.clone()));
            return reject(Draft::denying(empty, refusal), api, asked);
        }
        if names_voters(api, asked, &office.head) {
            return self.upgrade_quorum(asked);
        }
        self.decide_within_quota(api, asked)
    }

    /// Decides a request whose cluster permission has been checked. A second check would repeat the event in the audit log.
    pub(super) fn decide_authorized(mut self, api: ApiKey, asked: &Asked) -> Frame {
        let request = forwarded(api, asked, Access::new(None, api));
        Ok(self.run_handler(&request)?.frame.buf)
    }

    /// Counts the partitions that the request creates and deletes (KIP-599).
    fn decide_within_quota(&mut self, api: ApiKey, asked: &Asked) -> Frame {
        let office = &self.active.office;
        let image = office.head.clone();
        let now_us = office.now.mono.0 * 1000;
        let mut request = forwarded(api, asked, asked.access(&image, api));
        let user = &asked.caller.principal.name;
        let client_id = asked.client_id.as_deref().unwrap_or_default();
        let Some((key, limit)) = image.quotas().of_client(Quota::Mutations, user, client_id) else {
            return Ok(self.run_handler(&request)?.frame.buf);
        };
        let rate = image.settings().quota_rate(Quota::Mutations, limit);
        let bucket = office.buckets.get(key, rate, now_us);
        request.mutations = Mutations::of_request(bucket.tokens(now_us), api, asked.version);
        let ForwardedResponse {
            mut frame,
            mutations,
        } = self.run_handler(&request)?;
        bucket.take(mutations.taken() as f64, now_us);
        let at = frame.throttle_time_at;
        if at > 0
            && mutations.throttles()
            && let Some(field) = frame.buf.get_mut(at..at + 4)
        {
            field.copy_from_slice(&bucket.wait_ms(now_us).to_be_bytes());
        }
        Ok(frame.buf)
    }

    /// Decides an UpdateFeatures that raises `kraft.version` (KIP-853). The voters stay the same nodes, so any majority of them
    /// is one before and after.
    fn upgrade_quorum(&mut self, asked: &Asked) -> Frame {
        let api = ApiKey::UpdateFeatures;
        let image = self.active.office.head.clone();
        let voters = match self.machine.settled_voters() {
            Ok(voters) => voters,
            Err(why) => return reject(Draft::refusing(image, why), api, asked),
        };
        let decided = self.run_handler(&forwarded(api, asked, asked.access(&image, api)))?;
        let is_wanted = !asked.decode::<UpdateFeaturesRequest<'_>>()?.validate_only;
        if is_wanted && decided.frame.errors.is_empty() {
            tracing::info!(target: "ringlog::control::voter", "raising kraft.version: the voters are stored in the metadata log from now on");
            self.active.office.name_voters(&Quorum::of(voters), true)?;
        }
        Ok(decided.frame.buf)
    }

    fn run_handler(
        &mut self,
        request: &ForwardedRequest,
    ) -> Result<ForwardedResponse, CloseReason> {
        let mut draft = Draft::new(self.active.office.head.clone());
        let response = handlers::handle_with(&mut draft, self, request)?;
        self.active.office.accept(draft)?;
        Ok(response)
    }

    /// All changes of a request are decided on the same state, so each partition may have only one.
    fn check_once(&mut self, topic: &str, index: i32) -> Result<(), ApiError> {
        if self.named.insert((topic.to_owned(), index)) {
            return Ok(());
        }
        let why = "The request names the partition twice.";
        Err(ApiError::new(ErrorCode::InvalidRequest, why))
    }
}

impl Topology for ActiveController<'_> {
    fn elect(&mut self, topic: &str, index: i32, election: Election) -> Result<Record, ApiError> {
        self.check_once(topic, index)?;
        match election {
            Election::Preferred => self.active.office.decider().elect(topic, index, election),
            Election::Unclean => self.active.office.force_election(topic, index),
        }
    }

    fn reassign(&mut self, wanted: Reassignment<'_>) -> Result<Option<Record>, ApiError> {
        self.active
            .chores
            .return_leaders_soon(self.machine.now.mono);
        self.check_once(wanted.topic, wanted.partition)?;
        self.active.office.decider().reassign(wanted)
    }

    fn unregister_broker(&mut self, id: i32) -> Result<Vec<Record>, ApiError> {
        self.active.sessions.forget(NodeId(id));
        self.active.office.decider().unregister(id)
    }

    fn unregister_controller(&mut self, id: i32) -> Result<Vec<Record>, ApiError> {
        unregister_other_controller(&self.active.office.head, id)
    }

    fn add_voter(&mut self, request: &AddRaftVoterRequest<'_>) -> Result<(), ApiError> {
        self.machine.add_voter(&mut self.active.office, request)
    }

    fn remove_voter(&mut self, request: &RemoveRaftVoterRequest<'_>) -> Result<(), ApiError> {
        self.machine.remove_voter(&mut self.active.office, request)
    }

    fn surroundings(&self) -> Option<Surroundings> {
        Some(Surroundings {
            nodes: lock(&self.machine.shared.node_logins)
                .values()
                .cloned()
                .collect(),
            forwarder: self.forwarder.clone(),
        })
    }
}

/// Lets the handler build its response from a draft that rejects all changes.
pub(super) fn reject(mut draft: Draft, api: ApiKey, asked: &Asked) -> Frame {
    let request = forwarded(api, asked, asked.access(draft.image(), api));
    let response = handlers::handle(&mut draft, &request)?;
    Ok(response.frame.buf)
}

fn forwarded(api: ApiKey, asked: &Asked, access: Access) -> ForwardedRequest {
    ForwardedRequest {
        api,
        version: asked.version,
        correlation_id: asked.correlation_id,
        client_id: asked.client_id.clone(),
        body: asked.body.clone(),
        principal: asked.caller.principal.clone(),
        host: asked.caller.host,
        access,
        mutations: Mutations::unlimited(),
    }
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
                "Send this request to a broker, not to a controller.",
            ))
        }
        _ => None,
    }
}
