//! Finds the consequences of a change of ACLs, by asking the brokers' own authorizer before and after it.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

use ringlog_client::values::some;
use ringlog_http::gate::Caller;

use crate::access::{
    ALLOW, Access, Acl, Acls, Authorizer, CLUSTER, Client, Operation, Operations, PREFIXED,
    Principal, Range, ResourceType, WILDCARD, names,
};
use crate::base::TopicId;
use crate::limits::CONSOLE_WARNINGS_MAX;
use crate::protocol::ApiKey;

const EVERYONE: &str = "User:*";

const RESOURCE_TYPES: [ResourceType; 6] = [
    ResourceType::Topic,
    ResourceType::Group,
    ResourceType::Cluster,
    ResourceType::TransactionalId,
    ResourceType::DelegationToken,
    ResourceType::User,
];

/// Everything but the ACLs that decides who may do what.
pub(super) struct Policy {
    pub authorizer: Option<Authorizer>,
    pub caller: Arc<Principal>,
    host: IpAddr,
    /// The users as which this node connects to other nodes, as far as its settings name them.
    pub node_users: BTreeSet<String>,
}

/// The ACLs before and after a change.
struct Comparison<'a> {
    policy: &'a Policy,
    authorizer: &'a Authorizer,
    before: Acls,
    after: Acls,
}

impl Policy {
    pub(super) fn of(caller: &Caller) -> Policy {
        let settings = caller.image.settings();
        let links = [&settings.peers().brokers, &settings.peers().controllers];
        let users = links.into_iter().filter_map(|link| match &link.account {
            _ if caller.image.is_alone() => None,
            Some(account) => Some(account.user.clone()),
            None => link.tls.is_none().then(|| Principal::anonymous().name),
        });
        Policy {
            authorizer: settings.authorizer.as_deref().cloned(),
            caller: caller.principal.clone(),
            host: caller.host(),
            node_users: users.collect(),
        }
    }

    pub(super) fn is_super_user(&self, principal: &str) -> bool {
        let authorizer = self.authorizer.as_ref();
        authorizer.is_some_and(|it| it.super_users.contains(principal))
    }

    /// The most serious warnings come first.
    pub(super) fn warnings(&self, existing: &[Acl], added: &[Acl], removed: &[Acl]) -> Vec<String> {
        let Some(authorizer) = &self.authorizer else {
            return Vec::new();
        };
        let is_removed = BTreeSet::from_iter(removed);
        let kept = existing.iter().filter(|it| !is_removed.contains(it));
        let comparison = Comparison {
            policy: self,
            authorizer,
            before: indexed(existing.iter()),
            after: indexed(kept.chain(added)),
        };
        let changed = || added.iter().chain(removed);
        let all = (comparison.lockouts().into_iter())
            .chain(changed().filter_map(|it| comparison.own_loss(it)))
            .chain(changed().filter_map(|it| comparison.protection(it)))
            .chain(added.iter().flat_map(|it| comparison.of_added(it)))
            .chain(removed.iter().filter_map(of_removed));
        let mut seen = BTreeSet::new();
        let mut warnings = Vec::from_iter(all.filter(|it| seen.insert(it.clone())));
        if warnings.len() > CONSOLE_WARNINGS_MAX {
            let omitted = warnings.drain(CONSOLE_WARNINGS_MAX..).count();
            warnings.push(format!("The plan omits {}.", some(omitted, "more warning")));
        }
        warnings
    }
}

impl Comparison<'_> {
    fn access(&self, acls: &Acls, principal: &Arc<Principal>) -> Access {
        let client = Client::new(self.authorizer, acls, principal.clone(), self.policy.host);
        Access::new(Some(Arc::new(client)), ApiKey::DescribeAcls)
    }

    fn lost(&self, principal: &Arc<Principal>, resource: ResourceType, name: &str) -> Operations {
        let allowed = |acls| self.access(acls, principal).operations(resource, name);
        (allowed(&self.before) & !allowed(&self.after)).cast_unsigned()
    }

    /// The losses that are hard to undo: the caller's right to change ACLs, and the nodes' right to replicate.
    fn lockouts(&self) -> Vec<String> {
        let loses = |principal: &Arc<Principal>, operation: Operation| {
            self.lost(principal, ResourceType::Cluster, CLUSTER) & operation.bit() != 0
        };
        let mut warnings = Vec::new();
        if loses(&self.policy.caller, Operation::Alter) {
            warnings.push(
                "You lose the permission to change ACLs, so you cannot undo this. Only another administrator or a super user can."
                    .to_owned(),
            );
        }
        for user in &self.policy.node_users {
            if loses(&Arc::new(Principal::user(user)), Operation::ClusterAction) {
                warnings.push(format!(
                    "The nodes connect to each other as User:{user}, which loses ClusterAction. Replication will stop."
                ));
            }
        }
        warnings
    }

    fn own_loss(&self, acl: &Acl) -> Option<String> {
        let caller = &self.policy.caller;
        let lost = self.lost(caller, resource_type(acl)?, &sample_name(acl));
        let lost = (0..Operations::BITS as i8).filter(|it| lost & (1 << it) != 0);
        let lost = Vec::from_iter(lost.map(names::operation)).join(", ");
        (!lost.is_empty()).then(|| format!("You ({caller}) lose {lost} on {}.", resource(acl)))
    }

    /// With `allow.everyone.if.no.acl.found`, the first and the last ACL of a resource also affect all other users.
    fn protection(&self, acl: &Acl) -> Option<String> {
        let protects = |acls: &Acls| acls.protects(acl.resource_type, &sample_name(acl));
        let resource = resource(acl);
        match (protects(&self.before), protects(&self.after)) {
            _ if !self.authorizer.opens_unprotected => None,
            (false, true) => Some(format!(
                "This is the first ACL for {resource}. Everyone has access now, because allow.everyone.if.no.acl.found is true. \
                 Afterward, only super users and principals with an Allow ACL have access."
            )),
            (true, false) => Some(format!(
                "This is the last ACL for {resource}. Afterward, everyone has access, because allow.everyone.if.no.acl.found is true."
            )),
            _ => None,
        }
    }

    fn of_added(&self, acl: &Acl) -> Vec<String> {
        let (principal, host, resource) = (&acl.principal, &acl.host, resource(acl));
        let is_allow = acl.permission_type == ALLOW;
        let mut warnings = Vec::new();
        if principal == EVERYONE {
            warnings.push(match is_allow {
                true => format!("{EVERYONE} grants access to {resource} to every user, including unauthenticated clients."),
                false => format!("A Deny ACL for {EVERYONE} overrides the Allow ACLs of all users on {resource}. Only super users keep access."),
            });
        }
        if self.policy.is_super_user(principal) {
            warnings.push(format!(
                "{principal} is a super user, so ACLs have no effect on it."
            ));
        } else if is_allow && self.is_overridden(acl) {
            let operation = names::operation(acl.operation);
            warnings.push(format!(
                "An existing Deny ACL takes precedence, so {principal} still lacks {operation} on {resource}."
            ));
        }
        if host != WILDCARD && host.parse::<IpAddr>().is_err() && host.parse::<Range>().is_err() {
            warnings.push(format!(
                "The host {host} is not an IP address or a CIDR range, so the ACL will never match a client."
            ));
        }
        let depends_on_host = |acls| self.access(acls, &self.policy.caller).depends_on_host();
        if host != WILDCARD && !depends_on_host(&self.before) && depends_on_host(&self.after) {
            warnings.push(
                "Your own ACLs will depend on the host, so you can then use the console only from the broker's host.".to_owned(),
            );
        }
        warnings
    }

    /// True if the principal of an Allow ACL for one operation lacks that operation even with the ACL.
    fn is_overridden(&self, acl: &Acl) -> bool {
        let (Some((kind, name)), Some(resource)) =
            (acl.principal.split_once(':'), resource_type(acl))
        else {
            return false;
        };
        let principal = Arc::new(Principal {
            kind: kind.to_owned(),
            ..Principal::user(name)
        });
        let allowed = self
            .access(&self.after, &principal)
            .operations(resource, &sample_name(acl));
        let wanted = resource.operations() & 1_u32.checked_shl(acl.operation as u32).unwrap_or(0);
        acl.host == WILDCARD && wanted & !allowed.cast_unsigned() != 0
    }
}

fn of_removed(acl: &Acl) -> Option<String> {
    let principal = &acl.principal;
    if acl.permission_type != ALLOW {
        let resource = resource(acl);
        return Some(format!(
            "Without this Deny ACL, {principal} may gain access to {resource}."
        ));
    }
    // A node that authenticates with a certificate or a token is not among the known users.
    (acl.operation == Operation::ClusterAction as i8).then(|| {
        format!("Nodes need ClusterAction to replicate. Check that no node authenticates as {principal}.")
    })
}

fn indexed<'a>(acls: impl Iterator<Item = &'a Acl>) -> Acls {
    let mut indexed = Acls::default();
    for (acl, id) in acls.zip(1_u128..) {
        indexed.add(&acl.record(TopicId(id.to_be_bytes())));
    }
    indexed
}

fn resource_type(acl: &Acl) -> Option<ResourceType> {
    RESOURCE_TYPES
        .into_iter()
        .find(|it| *it as i8 == acl.resource_type)
}

/// The name of a resource that the ACL matches, and that no narrower ACL does.
fn sample_name(acl: &Acl) -> String {
    match (acl.pattern_type, &*acl.resource_name) {
        _ if acl.resource_type == ResourceType::Cluster as i8 => CLUSTER.to_owned(),
        (PREFIXED, prefix) => format!("{prefix}\0"),
        (_, WILDCARD) => "\0".to_owned(),
        (_, name) => name.to_owned(),
    }
}

/// The resource of an ACL in a sentence, such as `Topic orders*`.
fn resource(acl: &Acl) -> String {
    if acl.resource_type == ResourceType::Cluster as i8 {
        return "the cluster".to_owned();
    }
    let star = if acl.pattern_type == PREFIXED {
        "*"
    } else {
        ""
    };
    format!(
        "{} {}{star}",
        names::resource(acl.resource_type),
        acl.resource_name
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tools::commands::acl::for_resource;

    /// Reads ACLs such as `ann allow read topic orders [HOST]`, separated by semicolons.
    fn acls(text: &str) -> Vec<Acl> {
        let parse = |line: &str| {
            let words = Vec::from_iter(line.split_whitespace());
            let (operations, host) = ([words[2].to_owned()], words.get(5).copied());
            for_resource(
                words[0],
                words[1] == "allow",
                &operations,
                (words[3], words[4]),
                host,
            )
            .unwrap()
        };
        text.split_terminator(';').flat_map(parse).collect()
    }

    fn check(opens_unprotected: bool, [existing, added, removed]: [&str; 3], expected: &[&str]) {
        let policy = Policy {
            authorizer: Some(Authorizer {
                super_users: ["User:root".to_owned()].into(),
                opens_unprotected,
            }),
            caller: Arc::new(Principal::user("me").in_groups(vec!["Group:ops".to_owned()])),
            host: [127, 0, 0, 1].into(),
            node_users: ["node".to_owned()].into(),
        };
        let found = policy.warnings(&acls(existing), &acls(added), &acls(removed));
        let fits = found
            .iter()
            .zip(expected)
            .all(|(it, part)| it.contains(part));
        assert!(
            fits && found.len() == expected.len(),
            "+{added} -{removed}: {found:#?}"
        );
    }

    #[test]
    fn a_plan_warns_of_lost_access() {
        let (own, of_group) = ("me allow alter cluster -", "Group:ops allow all cluster -");
        let lockout = ["cannot undo", "lose Alter, Describe on the cluster"];
        check(false, [own, "", own], &lockout);
        check(false, [&format!("{own};{of_group}"), "", own], &[]);
        check(false, [own, "ann allow read topic orders", ""], &[]);
        check(
            false,
            ["me allow read topic *", "* deny read topic pay*", ""],
            &["lose Read on Topic pay*", "overrides the Allow ACLs"],
        );
        let of_nodes = "node allow all cluster -";
        check(false, [of_nodes, "", of_nodes], &["Replication will stop"]);
        let of_certificate = "CN=kafka1 allow cluster-action cluster -";
        check(
            false,
            [of_certificate, "", of_certificate],
            &["Nodes need ClusterAction"],
        );
        check(
            false,
            ["", "me allow read topic t 10.0.0.1", ""],
            &["depend on the host"],
        );
    }

    #[test]
    fn the_first_and_the_last_acl_affect_everyone_if_unprotected_resources_are_open() {
        let (literal, prefixed) = ("ann allow read topic pay", "ann allow read topic pay*");
        check(
            true,
            ["", literal, ""],
            &["You (User:me) lose", "first ACL for Topic pay."],
        );
        check(
            true,
            [literal, prefixed, ""],
            &["lose", "first ACL for Topic pay*."],
        );
        check(true, [prefixed, literal, ""], &[]);
        check(true, [literal, "", literal], &["last ACL for Topic pay."]);
        check(
            true,
            ["", "ann allow describe cluster -", ""],
            &[
                "cannot undo",
                "Replication will stop",
                "lose",
                "first ACL for the cluster",
            ],
        );
    }

    #[test]
    fn a_plan_warns_of_acls_without_effect_and_of_wider_access() {
        let denial = "ann deny all topic pay*";
        check(
            false,
            [denial, "ann allow read topic payments", ""],
            &["still lacks Read"],
        );
        check(false, [denial, "", denial], &["may gain access"]);
        check(false, ["", "root deny read topic t", ""], &["super user"]);
        check(false, ["", "* allow read topic t", ""], &["every user"]);
        check(
            false,
            ["", "ann allow read topic t kafka1", ""],
            &["never match"],
        );
        check(false, ["", "ann allow read topic t 10.0.0.0/8", ""], &[]);
    }
}
