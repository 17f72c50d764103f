//! Decides what a client may do, by the rules of Kafka's `StandardAuthorizer`.

use core::net::IpAddr;
use std::cell::Cell;
use std::collections::BTreeSet;
use std::fmt;
use std::sync::{Arc, Mutex};

use super::acls::{Acls, Hosts, Rights, Rules};
use super::host::java_text;
use super::patterns::Patterns;
use super::resource::{CLUSTER, Operation, Operations, ResourceType};
use super::{Principal, Witness, audit};
use crate::base::lock;
use crate::limits::{AUDITED_REFUSALS_MAX, DENIED_NAME_CHARS_MAX};
use crate::protocol::{ApiKey, ErrorCode};

/// ACLs for this principal are for all users.
const EVERYONE: &str = "User:*";

/// The settings of access control.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Authorizer {
    /// Principals that may do everything (`super.users`).
    pub super_users: BTreeSet<String>,
    /// True if everyone may use a resource without ACLs (`allow.everyone.if.no.acl.found`).
    pub opens_unprotected: bool,
}

/// A client, with the rules that concern it. Its requests share this until ACLs change.
pub struct Client {
    principal: Arc<Principal>,
    address: IpAddr,
    /// The address as ACLs have it.
    host: String,
    /// True if the address may belong to a proxy.
    is_host_doubtful: bool,
    is_super_user: bool,
    opens_unprotected: bool,
    acls: Acls,
    /// The rules for this principal, for its groups, and for everyone.
    rules: Vec<Arc<Rules>>,
    witness: Option<Box<dyn Witness>>,
    /// The last operation that was denied, with its resource.
    denied: Mutex<Option<(Operation, ResourceType, String)>>,
}

impl Client {
    pub fn new(
        authorizer: &Authorizer,
        acls: &Acls,
        principal: Arc<Principal>,
        address: IpAddr,
    ) -> Client {
        let name = principal.to_string();
        let own = || principal.groups.iter().chain([&name]).map(String::as_str);
        let rules = own().chain([EVERYONE]).filter_map(|name| acls.rules(name));
        let rules = rules.cloned().collect();
        let is_super_user = own().any(|name| authorizer.super_users.contains(name));
        let address = address.to_canonical();
        Client {
            address,
            host: java_text(address),
            is_host_doubtful: false,
            is_super_user,
            opens_unprotected: authorizer.opens_unprotected,
            rules,
            acls: acls.clone(),
            witness: None,
            denied: Mutex::default(),
            principal,
        }
    }

    /// From now on, an ACL that names the client's host can only deny.
    pub fn doubt_host(&mut self) {
        self.is_host_doubtful = true;
    }

    /// Reports all further decisions to a witness.
    pub fn watch(&mut self, witness: Box<dyn Witness>) {
        self.witness = Some(witness);
    }

    /// The last denial in words, if it can have caused this error.
    pub fn last_denial(&self, error: ErrorCode) -> Option<String> {
        let denied = lock(&self.denied);
        let (operation, resource, name) = denied.as_ref().filter(|it| it.1.refusal() == error)?;
        Some(format!(
            "it lacks the permission {operation:?} on {resource:?} {name}"
        ))
    }

    #[cold]
    fn note_denial(&self, line: &audit::Line<'_>) {
        let name = line.name.chars().take(DENIED_NAME_CHARS_MAX).collect();
        let mut denied = lock(&self.denied);
        *denied = Some((line.operation, line.resource, name));
    }

    /// True if the client may do what brokers do.
    pub fn is_broker(&self) -> bool {
        self.allowed(ResourceType::Cluster, CLUSTER) & Operation::ClusterAction.bit() != 0
    }

    /// True if this is what these ACLs mean for the principal.
    pub fn is_current(&self, acls: &Acls, principal: &Arc<Principal>) -> bool {
        self.acls.is_same(acls) && Arc::ptr_eq(&self.principal, principal)
    }

    /// The operations that the client may do with a resource. A denial counts more than any permission.
    fn allowed(&self, resource: ResourceType, name: &str) -> Operations {
        self.allowed_as_any(resource, &[name])
    }

    /// The same for a resource that has the ACLs of all these names.
    #[inline]
    fn allowed_as_any(&self, resource: ResourceType, names: &[&str]) -> Operations {
        if self.is_super_user {
            return Operations::MAX;
        }
        let mut rights = Rights::default();
        for patterns in self.patterns(resource) {
            for name in names {
                for hosts in patterns.matching(name) {
                    rights.join(self.at_host(hosts));
                }
            }
        }
        let is_unprotected = || {
            !names
                .iter()
                .any(|name| self.acls.protects(resource as i8, name))
        };
        match rights == Rights::default() && self.opens_unprotected && is_unprotected() {
            true => Operations::MAX,
            false => rights.allowed & !rights.denied,
        }
    }

    /// True if the client may write to any topic: whatever its name is, or to one whose ACL no other ACL revokes.
    fn writes_some_topic(&self) -> bool {
        let write = Operation::Write.bit();
        let allows = |hosts: &Hosts| self.at_host(hosts).allowed & write != 0;
        let denies = |hosts: &Hosts| self.at_host(hosts).denied & write != 0;
        // Kafka asks for a topic with this name first. So a client that may use unprotected topics passes.
        if self.allowed(ResourceType::Topic, "hardcode") & write != 0 {
            return true;
        }
        let all = || self.patterns(ResourceType::Topic);
        if all().any(|it| it.everything().is_some_and(denies)) {
            return false;
        }
        let is_revoked = |prefix: &str| all().any(|it| it.of_prefixes(prefix).any(denies));
        let is_denied = |name: &str| all().any(|it| it.of_literal(name).is_some_and(denies));
        all().any(|patterns| {
            let mut literal = patterns.literal();
            let mut prefixed = patterns.prefixed();
            patterns.everything().is_some_and(allows)
                || literal.any(|(name, it)| allows(it) && !is_denied(name) && !is_revoked(name))
                || prefixed.any(|(prefix, it)| allows(it) && !is_revoked(prefix))
        })
    }

    fn patterns(&self, resource: ResourceType) -> impl Iterator<Item = &Patterns<Hosts>> {
        let rules = self.rules.iter();
        rules.filter_map(move |rules| rules.get(&(resource as i8)))
    }

    fn at_host(&self, hosts: &Hosts) -> Rights {
        let mut rights = hosts.rights(self.address, &self.host);
        if self.is_host_doubtful {
            rights.allowed = hosts.all.allowed;
        }
        rights
    }
}

/// The access of one request. Without an authorizer, every request may do everything.
#[derive(Clone)]
pub struct Access {
    client: Option<Arc<Client>>,
    api: ApiKey,
    /// The refusals that the log still gets. A request can name thousands of resources.
    audited: Cell<usize>,
}

impl Access {
    pub fn new(client: Option<Arc<Client>>, api: ApiKey) -> Access {
        Access {
            client,
            api,
            audited: Cell::new(AUDITED_REFUSALS_MAX),
        }
    }

    /// True if an authorizer decides.
    pub fn is_controlled(&self) -> bool {
        self.client.is_some()
    }

    /// True if the client could have other rights at another address.
    pub fn depends_on_host(&self) -> bool {
        let clients = self.client.iter().filter(|client| !client.is_super_user);
        let rules = clients.flat_map(|client| &client.rules);
        rules.flat_map(|rules| rules.values()).any(|patterns| {
            let mut named = patterns.literal().chain(patterns.prefixed());
            patterns.everything().is_some_and(Hosts::differ) || named.any(|(_, it)| it.differ())
        })
    }

    /// True if a Deny rule names a group or a role of the client. A login without them would escape it.
    pub fn is_restricted_by_group(&self) -> bool {
        self.client.as_ref().is_some_and(|client| {
            let mut groups = client.principal.groups.iter();
            !client.is_super_user && groups.any(|group| client.acls.restricts(group))
        })
    }

    /// Checks an operation that the client asks for.
    ///
    /// # Errors
    /// Kafka's error for a resource of this type.
    pub fn check(
        &self,
        operation: Operation,
        resource: ResourceType,
        name: &str,
    ) -> Result<(), ErrorCode> {
        let Some(client) = &self.client else {
            return Ok(());
        };
        let is_allowed = client.allowed(resource, name) & operation.bit() != 0;
        let line = self.line(client, operation, resource, name);
        if is_allowed {
            audit::allowed(&line);
            client.witness.iter().for_each(|it| it.allowed(&line));
            return Ok(());
        }
        let line = (self.audited.get() > 0).then_some(&line);
        self.audited.set(self.audited.get().saturating_sub(1));
        line.into_iter().for_each(audit::refused);
        line.into_iter().for_each(|it| client.note_denial(it));
        client.witness.iter().for_each(|it| it.refused(line));
        Err(resource.refusal())
    }

    /// True if the client may do this. It has not asked for this resource by name, so a refusal is no event.
    pub fn shows(&self, operation: Operation, resource: ResourceType, name: &str) -> bool {
        self.client
            .as_ref()
            .is_none_or(|client| client.allowed(resource, name) & operation.bit() != 0)
    }

    /// The same for a resource that has the ACLs of all these names.
    #[doc(hidden)]
    pub fn shows_as_any(
        &self,
        operation: Operation,
        resource: ResourceType,
        names: &[&str],
    ) -> bool {
        let allows =
            |client: &Arc<Client>| client.allowed_as_any(resource, names) & operation.bit() != 0;
        self.client.as_ref().is_none_or(allows)
    }

    pub fn cluster(&self, operation: Operation) -> Result<(), ErrorCode> {
        self.check(operation, ResourceType::Cluster, CLUSTER)
    }

    pub fn topic(&self, operation: Operation, name: &str) -> Result<(), ErrorCode> {
        self.check(operation, ResourceType::Topic, name)
    }

    pub fn group(&self, operation: Operation, name: &str) -> Result<(), ErrorCode> {
        self.check(operation, ResourceType::Group, name)
    }

    pub fn transactional_id(&self, operation: Operation, name: &str) -> Result<(), ErrorCode> {
        self.check(operation, ResourceType::TransactionalId, name)
    }

    /// Checks whether the client may send idempotent records: to the cluster as a whole, or to any topic (KIP-679).
    pub fn idempotent_write(&self) -> Result<(), ErrorCode> {
        let writes = |client: &Arc<Client>| client.writes_some_topic();
        let operation = Operation::IdempotentWrite;
        match self.shows(operation, ResourceType::Cluster, CLUSTER)
            || self.client.as_ref().is_none_or(writes)
        {
            true => Ok(()),
            false => self.cluster(operation),
        }
    }

    /// The authorized operations of a response (KIP-430).
    pub fn operations(&self, resource: ResourceType, name: &str) -> i32 {
        let allowed = match &self.client {
            Some(client) => client.allowed(resource, name),
            None => Operations::MAX,
        };
        (allowed & resource.operations()).cast_signed()
    }

    /// The authorized operations on the cluster. A client that may not see the cluster has none.
    pub fn cluster_operations(&self) -> i32 {
        match self.cluster(Operation::Describe) {
            Ok(()) => self.operations(ResourceType::Cluster, CLUSTER),
            Err(_) => 0,
        }
    }

    fn line<'a>(
        &self,
        client: &'a Client,
        operation: Operation,
        resource: ResourceType,
        name: &'a str,
    ) -> audit::Line<'a> {
        audit::Line {
            principal: &client.principal,
            operation,
            host: client.address,
            resource,
            name,
            api: self.api,
        }
    }
}

impl fmt::Debug for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let client = self.client.as_ref();
        f.debug_struct("Access")
            .field("principal", &client.map(|client| &client.principal))
            .finish_non_exhaustive()
    }
}
