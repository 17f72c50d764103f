//! Rejects changes after which a node could no longer connect to the other nodes, or no client to this node.
//!
//! A node knows only its own credentials and settings. So both the broker that receives a request and the active controller check it.
//! The controller also sees the logins of the other nodes, and rejects what no broker has checked.

use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use ringlog_auth::sasl::Mechanism;
use ringlog_security::tls::in_use;

use super::{Topology, decide};
use crate::access::{Access, CLUSTER, Client, Operation, Principal, ResourceType};
use crate::base::readings;
use crate::control::draft::Draft;
use crate::control::handlers::topology::{SingleNode, Surroundings};
use crate::kraft::Record;
use crate::metadata::config::{
    Listener, Logins, PeerSecurity, SecurityProtocol, may_block_addresses,
};
use crate::metadata::controller::ApiError;
use crate::metadata::{ClusterImage, split_principal};
use crate::net::users::accepts;
use crate::node::calls::control::{ForwardError, ForwardedRequest, ForwardedResponse};
use crate::protocol::{ApiKey, ErrorCode};

/// It stands for all hosts that no ACL names.
const OTHER_HOST: IpAddr = IpAddr::V4(Ipv4Addr::UNSPECIFIED);

/// The response to a request that would cause a lockout. `None` for any other request.
pub(in crate::control) fn rejection(
    image: &Arc<ClusterImage>,
    request: &ForwardedRequest,
    surroundings: Option<&Surroundings>,
) -> Option<Result<ForwardedResponse, ForwardError>> {
    let api = request.api;
    let is_direct = surroundings.is_some_and(|it| it.forwarder.is_none());
    let needed = match api {
        ApiKey::AlterUserScramCredentials => Operation::Alter,
        ApiKey::CreateAcls | ApiKey::DeleteAcls if !image.settings().is_alone() => Operation::Alter,
        ApiKey::AlterConfigs | ApiKey::IncrementalAlterConfigs if is_direct => {
            Operation::AlterConfigs
        }
        _ => return None,
    };
    // A controller may allow what the ACLs of its broker still deny.
    let decides = surroundings.is_some() || image.settings().is_alone();
    if decides && !request.access.shows(needed, ResourceType::Cluster, CLUSTER) {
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
    let after = draft.image().clone();
    let change = Change {
        before: image,
        after: &after,
        records: draft.into_changes().concat(),
        named: OnceCell::new(),
    };
    let why = (change.of_own_node())
        .or_else(|| change.of_clients())
        .or_else(|| change.of_other_nodes(surroundings?))
        .or_else(|| is_direct.then(|| change.unchecked())?)?;
    let error = ApiError::new(ErrorCode::PolicyViolation, why);
    Some(decide(
        &mut Draft::refusing(image.clone(), error),
        topology,
        request,
    ))
}

/// Each check returns the reason for a rejection.
struct Change<'a> {
    before: &'a ClusterImage,
    after: &'a ClusterImage,
    records: Vec<Record>,
    named: OnceCell<Named>,
}

/// The users and hosts that the ACLs of the cluster tell apart. Each set has an entry that stands for all others.
struct Named {
    logins: BTreeSet<(String, IpAddr)>,
    hosts: BTreeSet<IpAddr>,
}

impl Change<'_> {
    fn of_own_node(&self) -> Option<String> {
        let config = Some(self.before.settings()).filter(|it| !it.is_alone())?;
        let (node, peers) = (format!("Node {}", config.node_id), config.peers());
        let of_brokers =
            (!config.listeners.is_empty()).then(|| config.inter_broker_listener.clone());
        let links = [
            (config.first_controller_listener(), &peers.controllers),
            (of_brokers, &peers.brokers),
        ];
        links.into_iter().find_map(|(listener, security)| {
            let principal = Arc::new(principal(&listener?, security)?);
            let loses_password = loses_password(self.before, self.after, security);
            // A node does not know the address at which the others see it.
            let loses_right = !self.before.acls().is_same(self.after.acls())
                && !self.is_node_anywhere(self.after, &principal)
                && self.is_node_anywhere(self.before, &principal);
            reason(&node, &principal, loses_password, loses_right)
        })
    }

    fn of_other_nodes(&self, surroundings: &Surroundings) -> Option<String> {
        surroundings.nodes.iter().find_map(|it| {
            // Only a node that has the password can tell whether a new credential is for the same one.
            let user = &it.principal.name;
            let is_checked =
                self.is_own(user) || surroundings.forwarder.as_ref() == Some(&it.principal);
            let loses_password =
                !is_checked && it.hash.is_some_and(|hash| self.replaces(hash.code(), user));
            let node = format!("The node at {}", it.host);
            let loses_right = self.takes_right(&it.principal, it.host);
            reason(&node, &it.principal, loses_password, loses_right)
        })
    }

    fn of_clients(&self) -> Option<String> {
        let config = self.before.settings();
        let is_open = |image: &ClusterImage| {
            let has_users = |logins: &Logins| {
                logins.mechanisms.iter().any(|it| match it.0 {
                    Mechanism::Scram(hash) => {
                        image.credentials().any(|it| it.mechanism == hash.code())
                    }
                    Mechanism::Plain => !logins.passwords.0.is_empty(),
                    Mechanism::Gssapi | Mechanism::OAuthBearer => true,
                })
            };
            let logins = |it: &Listener| config.security(&it.name)?.logins.as_ref();
            config
                .listeners
                .iter()
                .any(|it| logins(it).is_none_or(has_users))
        };
        (is_open(self.before) && !is_open(self.after)).then(|| {
            "No client could authenticate without this user. Create another user first.".to_owned()
        })
    }

    /// Rejects what only a broker can judge. Users and ACLs may still change while no broker runs, because that may be the repair.
    fn unchecked(&self) -> Option<String> {
        const BROKER: i8 = 4;
        let image = self.before;
        let running = || {
            image
                .brokers()
                .filter(|it| image.active_epoch(it.id).is_some())
        };
        let with_sasl = [SecurityProtocol::SaslPlaintext, SecurityProtocol::SaslSsl]
            .map(SecurityProtocol::code);
        let has_sasl = running()
            .flat_map(|it| &it.endpoints)
            .any(|it| with_sasl.contains(&it.security_protocol));
        let may_cut = |mechanism: i8, user: &str| {
            let principal = Arc::new(Principal::user(user));
            has_sasl
                && !self.is_own(user)
                && self.replaces(mechanism, user)
                && self.is_node_anywhere(image, &principal)
        };
        let is_risky = |record: &Record| match record {
            Record::Config(it) => {
                it.resource_type == BROKER
                    && it
                        .value
                        .as_ref()
                        .is_some_and(|text| may_block_addresses(&it.name, text))
            }
            Record::UserScramCredential(it) => may_cut(it.mechanism, &it.name),
            Record::RemoveUserScramCredential(it) => may_cut(it.mechanism, &it.name),
            _ => false,
        };
        let takes_right = running().next().is_some()
            && !image.acls().is_same(self.after.acls())
            && (self.named().logins.iter())
                .any(|(user, host)| self.takes_right(&Arc::new(Principal::user(user)), *host));
        (takes_right || self.records.iter().any(is_risky)).then(|| {
            "This change could lock out brokers or clients, and a controller cannot check that. Send it to a broker.".to_owned()
        })
    }

    fn named(&self) -> &Named {
        self.named.get_or_init(|| {
            let acls = [self.before, self.after].into_iter();
            let acls = acls.flat_map(|it| it.acls().records());
            let of_cluster = acls.filter(|it| it.resource_type == ResourceType::Cluster as i8);
            let logins = of_cluster.map(|it| {
                let user = split_principal(&it.principal).1.to_owned();
                // The first address stands for a range.
                let host = it.host.split('/').next().and_then(|it| it.parse().ok());
                (user, host.unwrap_or(OTHER_HOST))
            });
            let logins = BTreeSet::from_iter(logins.chain([(String::new(), OTHER_HOST)]));
            let hosts = logins.iter().map(|it| it.1).collect();
            Named { logins, hosts }
        })
    }

    fn is_node_anywhere(&self, image: &ClusterImage, principal: &Arc<Principal>) -> bool {
        let is_node_at = |host: &IpAddr| is_node(image, principal, *host);
        is_node_at(&OTHER_HOST) || self.named().hosts.iter().any(is_node_at)
    }

    fn takes_right(&self, principal: &Arc<Principal>, host: IpAddr) -> bool {
        is_node(self.before, principal, host) && !is_node(self.after, principal, host)
    }

    /// True if the change replaces or removes this credential.
    fn replaces(&self, mechanism: i8, user: &str) -> bool {
        let old = self.before.credential(mechanism, user);
        old.is_some() && old != self.after.credential(mechanism, user)
    }

    /// True for the user as which this node connects to the controllers.
    fn is_own(&self, user: &str) -> bool {
        let account = &self.before.settings().peers().controllers.account;
        account
            .as_ref()
            .is_some_and(|it| matches!(it.mechanism, Mechanism::Scram(_)) && it.user == user)
    }
}

fn reason(
    node: &str,
    principal: &Principal,
    loses_password: bool,
    loses_right: bool,
) -> Option<String> {
    if loses_password {
        return Some(format!(
            "{node} authenticates to the other nodes as {principal}, and could no longer connect. Create another user, restart the nodes \
             with it, and then change this user."
        ));
    }
    loses_right.then(|| {
        format!(
            "{node} connects to the other nodes as {principal}, which would lose ClusterAction on the cluster. Keep an ACL that allows \
             it, or first give the nodes another principal."
        )
    })
}

fn is_node(image: &ClusterImage, principal: &Arc<Principal>, host: IpAddr) -> bool {
    let authorizer = image.settings().authorizer.as_deref();
    authorizer.is_none_or(|it| Client::new(it, image.acls(), principal.clone(), host).is_broker())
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
