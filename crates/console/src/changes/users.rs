//! `/api/user/create`, `/api/user/password` and `/api/user/delete`. No plan, response or error contains a password.

use axum::http::StatusCode;
use ringlog_client::values::some;
use ringlog_client::{ClientError, Cluster};
use serde::{Deserialize, Deserializer, de};
use serde_json::Value;

use super::acl_warnings::Policy;
use super::acls;
use super::plan::{Plan, Request, nothing_to_do, require_on_cluster};
use crate::access::{ALLOW, Acl, Operation, Principal, WILDCARD};
use crate::http::{Body, Failure};
use crate::protocol::ApiKey;
use crate::sasl::Secret;
use crate::tools::commands::acl::{self, Grants};
use crate::tools::commands::changes::NewUser;
use crate::tools::commands::users::{
    CompletedSteps, add_to, delete_password, delete_user_acls, password_hashes,
};
use crate::workers::{Brokers, Outcome, Reply};

const MECHANISMS: &str = "SCRAM-SHA-256 and SCRAM-SHA-512";

/// A plan does not need the password, so the page sends it only with the confirmation.
#[derive(Default)]
struct Password(Secret);

impl<'de> Deserialize<'de> for Password {
    /// The usual error for a wrong type would quote the value.
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Password, D::Error> {
        match Value::deserialize(input)? {
            Value::String(text) => Ok(Password(Secret(text))),
            _ => Err(de::Error::custom("the password must be a string")),
        }
    }
}

impl Password {
    fn store(&self, cluster: &mut Cluster, name: &str, acls: Vec<Acl>) -> Outcome<()> {
        if self.0.0.is_empty() {
            return Err(Failure::wrong("The password must not be empty."));
        }
        let user = NewUser {
            name: name.to_owned(),
            password: self.0.clone(),
            replaces: true,
            acls,
        };
        in_steps(|done| add_to(cluster, &user, done).map(drop))
    }
}

/// Applies a change that takes several requests. If it fails, the error names the steps that have succeeded.
fn in_steps(change: impl FnOnce(&mut CompletedSteps) -> Result<(), ClientError>) -> Outcome<()> {
    let mut done = CompletedSteps::default();
    change(&mut done).map_err(|error| {
        let mut failure = Failure::from(error);
        if let Some(summary) = done.summary() {
            failure.why.push(' ');
            failure.why.push_str(&summary);
        }
        failure
    })
}

fn authorize(brokers: &Brokers) -> Outcome<Policy> {
    require_on_cluster(brokers, ApiKey::AlterUserScramCredentials, Operation::Alter)?;
    Ok(Policy::of(&brokers.visitor.caller))
}

/// The lists are the options of `ringlog user add`.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Creation {
    name: String,
    password: Password,
    can_read: Vec<String>,
    can_write: Vec<String>,
    can_manage: Vec<String>,
    groups: Vec<String>,
    transactional_ids: Vec<String>,
}

pub(super) async fn create(brokers: Brokers, Body(request): Body<Request<Creation>>) -> Reply {
    let policy = authorize(&brokers)?;
    let Request { change, confirm } = request;
    check_name(&change.name)?;
    let work = move |cluster: &mut Cluster| {
        let name = &change.name;
        if !password_hashes(cluster, name)?.is_empty() {
            let why =
                format!("The user {name} already exists. Change its password or its ACLs instead.");
            return Err(Failure::new(StatusCode::CONFLICT, why));
        }
        let (plan, added) = change.plan(cluster, &policy)?;
        plan.show_or_apply(confirm.as_deref(), || {
            change.password.store(cluster, name, added)
        })
    };
    brokers.ask(work).await
}

impl Creation {
    /// The plan, and the ACLs that it adds.
    fn plan(&self, cluster: &mut Cluster, policy: &Policy) -> Outcome<(Plan, Vec<Acl>)> {
        let grants = Grants {
            can_read: &self.can_read,
            can_write: &self.can_write,
            can_manage: &self.can_manage,
            groups: &self.groups,
            transactional_ids: &self.transactional_ids,
        };
        let name = &self.name;
        let mut added = grants.acls(name).map_err(Failure::wrong)?;
        let mut existing = match policy.authorizer.is_some() || !added.is_empty() {
            true => acls::existing(cluster)?,
            false => Vec::new(),
        };
        existing.sort();
        added.retain(|it| existing.binary_search(it).is_err());
        let summary = format!(
            "This creates the user {name} with a password for {MECHANISMS}, and adds {}.",
            some(added.len(), "ACL")
        );
        let mut plan = Plan::new(summary, Some(acl::table(&added)));
        plan.warnings = policy.warnings(&existing, &added, &[]);
        let principal = Principal::user(name).to_string();
        let inherited = existing
            .iter()
            .filter(|it| it.principal == principal)
            .count();
        if policy.authorizer.is_none() {
            let why = "The user can do everything, because authorizer.class.name is not set.";
            plan.warnings.push(why.to_owned());
        } else if policy.is_super_user(&principal) {
            plan.warnings.push(format!(
                "{principal} is in super.users, so the user can do everything."
            ));
        } else if inherited > 0 {
            let acls = some(inherited, "existing ACL");
            plan.warnings
                .push(format!("The user also gets the {acls} of {principal}."));
        }
        Ok((plan, added))
    }
}

/// ACLs for the name `*` would apply to everyone.
fn check_name(name: &str) -> Outcome<()> {
    match name.is_empty() || name.contains(WILDCARD) {
        true => Err(Failure::wrong(
            "A user name must not be empty or contain a *.",
        )),
        false => Ok(()),
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct NewPassword {
    name: String,
    #[serde(default)]
    password: Password,
}

pub(super) async fn set_password(
    brokers: Brokers,
    Body(request): Body<Request<NewPassword>>,
) -> Reply {
    let policy = authorize(&brokers)?;
    let Request { change, confirm } = request;
    check_name(&change.name)?;
    let work = move |cluster: &mut Cluster| {
        let name = &change.name;
        let summary = match password_hashes(cluster, name)?.is_empty() {
            true => format!("This gives {name} a password for {MECHANISMS}."),
            false => format!(
                "This replaces the password of {name} for {MECHANISMS}. Clients with the old password lose their connections."
            ),
        };
        let mut plan = Plan::new(summary, None);
        if policy.caller.name == *name {
            let why = "This is your own user. You may have to log in again with the new password.";
            plan.warnings.push(why.to_owned());
        }
        plan.warnings.extend(node_warning(&policy, name));
        plan.show_or_apply(confirm.as_deref(), || {
            change.password.store(cluster, name, Vec::new())
        })
    };
    brokers.ask(work).await
}

fn node_warning(policy: &Policy, name: &str) -> Option<String> {
    policy.node_users.contains(name).then(|| {
        format!("The nodes authenticate to each other as {name}. Without the password in their settings, they cannot reconnect.")
    })
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Deletion {
    name: String,
}

/// Deny ACLs stay, as with `ringlog user remove`, because the name may still authenticate in another way.
pub(super) async fn delete(brokers: Brokers, Body(request): Body<Request<Deletion>>) -> Reply {
    let policy = authorize(&brokers)?;
    let Request { change, confirm } = request;
    check_name(&change.name)?;
    let work = move |cluster: &mut Cluster| {
        let name = &change.name;
        let hashes = password_hashes(cluster, name)?;
        let existing = policy.authorizer.as_ref().map(|_| acls::existing(cluster));
        let existing = existing.transpose()?.unwrap_or_default();
        let principal = Principal::user(name).to_string();
        let is_granted = |it: &&Acl| it.principal == principal && it.permission_type == ALLOW;
        let removed = Vec::from_iter(existing.iter().filter(is_granted).cloned());
        let acls = some(removed.len(), "Allow ACL");
        let summary = match (hashes.is_empty(), removed.is_empty()) {
            (true, true) => {
                let reason = format!("{name} has no SCRAM password and no Allow ACLs.");
                return nothing_to_do(reason, confirm.as_deref());
            }
            (true, false) => format!("This deletes {acls} of {name}."),
            (false, true) => format!("This deletes the password of {name}."),
            (false, false) => format!("This deletes the password and {acls} of {name}."),
        };
        let mut plan = Plan::new(summary, Some(acl::table(&removed)));
        let is_own = policy.caller.name == *name;
        if !hashes.is_empty() {
            let own = "This is your own user. You can no longer log in with its password.";
            plan.warnings.extend(is_own.then(|| own.to_owned()));
            plan.warnings.extend(node_warning(&policy, name));
        }
        plan.warnings
            .extend(policy.warnings(&existing, &[], &removed));
        plan.show_or_apply(confirm.as_deref(), || {
            // The ACLs go first, so that no later user of this name inherits them. But the caller needs its own ACLs until the end.
            let (early, late) = hashes.split_at(if is_own { hashes.len() } else { 0 });
            in_steps(|done| {
                delete_password(cluster, name, early, done)?;
                delete_user_acls(cluster, &removed, done)?;
                delete_password(cluster, name, late, done)
            })
        })
    };
    brokers.ask(work).await
}
