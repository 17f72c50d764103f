//! `/api/acl/add` and `/api/acl/remove`.

use ringlog_client::Cluster;
use ringlog_client::values::some;
use serde::Deserialize;

use super::acl_warnings::Policy;
use super::plan::{Plan, Request, nothing_to_do, require_on_cluster};
use crate::access::{Acl, Operation};
use crate::http::{Body, Failure};
use crate::protocol::ApiKey;
use crate::tools::commands::acl;
use crate::tools::commands::users::{create_acls, delete_acls, describe_acls};
use crate::workers::{Brokers, Outcome, Reply};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct NewAcls {
    principal: String,
    permission: Permission,
    operations: Vec<String>,
    /// The name of an option of `ringlog acl add`, such as `topic`.
    resource: String,
    #[serde(default)]
    name: String,
    host: Option<String>,
}

#[derive(Deserialize, PartialEq)]
enum Permission {
    Allow,
    Deny,
}

pub(super) async fn add(brokers: Brokers, Body(request): Body<Request<NewAcls>>) -> Reply {
    require_on_cluster(&brokers, ApiKey::CreateAcls, Operation::Alter)?;
    let Request { change, confirm } = request;
    if change.operations.is_empty() {
        return Err(Failure::wrong("Select at least one operation."));
    }
    let wanted = acl::for_resource(
        &change.principal,
        change.permission == Permission::Allow,
        &change.operations,
        (&change.resource, &change.name),
        change.host.as_deref(),
    )
    .map_err(Failure::wrong)?;
    let policy = Policy::of(&brokers.visitor.caller);
    let work = move |cluster: &mut Cluster| {
        let existing = existing(cluster)?;
        let added = Vec::from_iter(wanted.iter().filter(|it| !existing.contains(it)).cloned());
        if added.is_empty() {
            return nothing_to_do("These ACLs already exist.", confirm.as_deref());
        }
        let summary = format!("This adds {}.", some(added.len(), "ACL"));
        let mut plan = Plan::new(summary, Some(acl::table(&added)));
        plan.warnings = policy.warnings(&existing, &added, &[]);
        plan.show_or_apply(confirm.as_deref(), || Ok(create_acls(cluster, &added)?))
    };
    brokers.ask(work).await
}

/// A row of `/api/acls`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ListedAcl {
    principal: String,
    permission: String,
    operation: String,
    resource: String,
    name: String,
    pattern: String,
    host: String,
}

impl ListedAcl {
    fn is(&self, acl: &Acl) -> bool {
        acl::cells(acl)
            == [
                &self.principal,
                &self.permission,
                &self.operation,
                &self.resource,
                &self.name,
                &self.pattern,
                &self.host,
            ]
    }
}

pub(super) async fn remove(brokers: Brokers, Body(request): Body<Request<ListedAcl>>) -> Reply {
    require_on_cluster(&brokers, ApiKey::DeleteAcls, Operation::Alter)?;
    let Request { change, confirm } = request;
    let policy = Policy::of(&brokers.visitor.caller);
    let work = move |cluster: &mut Cluster| {
        let existing = existing(cluster)?;
        let removed = Vec::from_iter(existing.iter().filter(|it| change.is(it)).cloned());
        if removed.is_empty() {
            return nothing_to_do("This ACL does not exist.", confirm.as_deref());
        }
        let summary = format!("This removes {}.", some(removed.len(), "ACL"));
        let mut plan = Plan::new(summary, Some(acl::table(&removed)));
        plan.warnings = policy.warnings(&existing, &[], &removed);
        plan.show_or_apply(confirm.as_deref(), || Ok(delete_acls(cluster, &removed)?))
    };
    brokers.ask(work).await
}

/// All ACLs. Fails if the cluster has no authorizer.
pub(super) fn existing(cluster: &mut Cluster) -> Outcome<Vec<Acl>> {
    describe_acls(cluster)?.ok_or_else(|| {
        Failure::wrong("The cluster cannot have ACLs, because authorizer.class.name is not set.")
    })
}
