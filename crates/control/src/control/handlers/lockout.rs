//! Rejects changes of SCRAM users and ACLs after which a node could no longer connect to the other nodes.
//!
//! A node knows only its own credentials. So both the broker that receives a request and the active controller check it.

use std::net::Ipv4Addr;
use std::sync::Arc;

use ringlog_security::tls::in_use;

use super::{Topology, decide};
use crate::access::{Access, Client, Principal};
use crate::base::readings;
use crate::control::draft::Draft;
use crate::control::handlers::topology::SingleNode;
use crate::metadata::ClusterImage;
use crate::metadata::config::PeerSecurity;
use crate::metadata::controller::ApiError;
use crate::net::users::accepts;
use crate::node::calls::control::{ForwardError, ForwardedRequest, ForwardedResponse};
use crate::protocol::{ApiKey, ErrorCode};
use ringlog_auth::sasl::Mechanism;

/// The response to a request that would lock this node out. `None` for any other request.
pub(in crate::control) fn rejection(
    image: &Arc<ClusterImage>,
    request: &ForwardedRequest,
) -> Option<Result<ForwardedResponse, ForwardError>> {
    let api = request.api;
    let is_relevant = matches!(
        api,
        ApiKey::AlterUserScramCredentials | ApiKey::CreateAcls | ApiKey::DeleteAcls
    );
    if !is_relevant || image.settings().is_alone() {
        return None;
    }
    // The trial has no permission checks, because the audit log would show each of them twice.
    let trial = ForwardedRequest {
        client_id: request.client_id.clone(),
        body: request.body.clone(),
        principal: request.principal.clone(),
        access: Access::new(None, api),
        ..*request
    };
    let mut draft = Draft::new(image.clone());
    let topology: &mut dyn Topology = &mut SingleNode {
        image: image.clone(),
    };
    decide(&mut draft, topology, &trial).ok()?;
    let why = lockout(image, draft.image())?;
    let error = ApiError::new(ErrorCode::PolicyViolation, why);
    Some(decide(
        &mut Draft::refusing(image.clone(), error),
        topology,
        request,
    ))
}

fn lockout(before: &ClusterImage, after: &ClusterImage) -> Option<String> {
    let config = before.settings();
    let (node, peers) = (config.node_id, config.peers());
    let of_brokers = (!config.listeners.is_empty()).then(|| config.inter_broker_listener.clone());
    let links = [
        (config.first_controller_listener(), &peers.controllers),
        (of_brokers, &peers.brokers),
    ];
    links.into_iter().find_map(|(listener, security)| {
        let principal = Arc::new(principal(&listener?, security)?);
        if loses_password(before, after, security) {
            return Some(format!(
                "Node {node} authenticates to the other nodes as {principal}, and could no longer connect. Create another user, \
                 restart the nodes with it, and then change this user."
            ));
        }
        let authorizer = config.authorizer.as_deref()?;
        let host = Ipv4Addr::LOCALHOST.into();
        let is_node = |image: &ClusterImage| Client::new(authorizer, image.acls(), principal.clone(), host).is_broker();
        (is_node(before) && !is_node(after)).then(|| {
            format!(
                "Node {node} connects to the other nodes as {principal}, which would lose ClusterAction on the cluster. Keep an ACL \
                 that allows it, or first give the nodes another principal."
            )
        })
    })
}

/// `None` if only a KDC, an identity provider or the other node can tell.
fn principal(listener: &str, security: &PeerSecurity) -> Option<Principal> {
    match &security.account {
        Some(account) => {
            let has_password = matches!(account.mechanism, Mechanism::Plain | Mechanism::Scram(_));
            has_password.then(|| Principal::user(&account.user))
        }
        None if security.tls.is_none() => Some(Principal::anonymous()),
        None => in_use::states().remove(listener)?.principal,
    }
}

fn loses_password(before: &ClusterImage, after: &ClusterImage, security: &PeerSecurity) -> bool {
    let Some(account) = &security.account else {
        return false;
    };
    let Mechanism::Scram(hash) = account.mechanism else {
        return false;
    };
    let mut names = [account.user.clone()]
        .into_iter()
        .chain(readings::other(&account.user));
    names.any(|name| {
        let [old, new] = [before, after].map(|it| it.credential(hash.code(), &name));
        old != new
            && old.is_some_and(|it| accepts(it, account))
            && !new.is_some_and(|it| accepts(it, account))
    })
}
