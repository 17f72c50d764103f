//! Access control: the ACLs themselves, and what each API answers a client that may do only some things.
//!
//! Everyone is allowed what no ACL is about, so the ACLs below decide for the names that they have.

use ringlog::protocol::ApiKey;
use ringlog::protocol::messages::create_acls::AclCreation;
use ringlog::protocol::messages::delete_acls::DeleteAclsFilter;
use ringlog::protocol::messages::*;

use crate::oracle::client::{Request, request};
use crate::oracle::pair::{Pair, Side};

mod cluster;
mod groups;
mod share_groups;
mod topics;
mod transactions;

/// Changes one part of a message.
type Change<M> = fn(&mut M);

const TOPIC: i8 = 2;
const GROUP: i8 = 3;
const CLUSTER: i8 = 4;
const TRANSACTIONAL_ID: i8 = 5;

const ANY: i8 = 1;
const LITERAL: i8 = 3;
const PREFIXED: i8 = 4;

const DENY: i8 = 2;
const ALLOW: i8 = 3;

const ALL: i8 = 2;
const READ: i8 = 3;
const WRITE: i8 = 4;
const CREATE: i8 = 5;
const DELETE: i8 = 6;
const ALTER: i8 = 7;
const DESCRIBE: i8 = 8;
const CLUSTER_ACTION: i8 = 9;
const DESCRIBE_CONFIGS: i8 = 10;
const ALTER_CONFIGS: i8 = 11;

/// The client of these tests.
const ME: &str = "User:ANONYMOUS";
const OTHER: &str = "User:other";

/// What the client may do with the topic, group or transactional id of each name. The last ones do not exist.
const NAMES: [&str; 10] = [
    "free",
    "reads",
    "writes",
    "describes",
    "deletes",
    "alters",
    "configures",
    "denied",
    "hidden",
    "hidden-missing",
];

fn acl(
    kind: i8,
    name: &'static str,
    who: &'static str,
    operation: i8,
    permission: i8,
) -> AclCreation<'static> {
    let (resource_name, resource_pattern_type) = match name.strip_suffix('*') {
        Some(prefix) if !prefix.is_empty() => (prefix, PREFIXED),
        _ => (name, LITERAL),
    };
    AclCreation {
        resource_type: kind,
        resource_name,
        resource_pattern_type,
        principal: who,
        host: "*",
        operation,
        permission_type: permission,
    }
}

pub fn run(pair: &mut Pair) {
    acls(pair);
    for name in NAMES.iter().filter(|name| !name.ends_with("missing")) {
        pair.create_topic(name, 2, &[]);
    }
    let mut rules = Vec::new();
    for kind in [TOPIC, GROUP, TRANSACTIONAL_ID] {
        rules.extend([
            acl(kind, "reads", ME, READ, ALLOW),
            acl(kind, "writes", ME, WRITE, ALLOW),
            acl(kind, "describes", ME, DESCRIBE, ALLOW),
            acl(kind, "deletes", "User:*", DELETE, ALLOW),
            acl(kind, "alters", ME, ALTER, ALLOW),
            acl(kind, "configures", ME, ALTER_CONFIGS, ALLOW),
            acl(kind, "denied", ME, ALL, ALLOW),
            acl(kind, "den*", ME, READ, DENY),
            acl(kind, "denied", "User:*", WRITE, DENY),
            acl(kind, "hid*", OTHER, ALL, ALLOW),
        ]);
    }
    change(pair, rules);
    topics::run(pair);
    groups::run(pair);
    share_groups::run(pair);
    super::share_fetch::denied(pair);
    transactions::run(pair);
    cluster::run(pair);
}

/// Creates ACLs on both sides, and waits until they apply.
fn change(pair: &mut Pair, rules: Vec<AclCreation<'static>>) {
    let asked = CreateAclsRequest { creations: rules };
    pair.ask("set up", |_| request(3, &asked));
    super::settle::settle_metadata(pair);
}

/// Sends a request in every version.
fn each(pair: &mut Pair, api: ApiKey, what: &str, build: impl Fn(i16, &Side) -> Request) {
    for version in pair.versions(api) {
        pair.ask(what, |side| build(version, side));
    }
}

/// CreateAcls, DescribeAcls and DeleteAcls.
fn acls(pair: &mut Pair) {
    let good = acl(TOPIC, "a", "User:ann", READ, ALLOW);
    let wrong: [(&str, Change<AclCreation<'static>>); 18] = [
        ("any type", |it| it.resource_type = ANY),
        ("a later type", |it| it.resource_type = 77),
        ("a user", |it| it.resource_type = 7),
        ("no name", |it| it.resource_name = ""),
        ("another cluster", |it| it.resource_type = CLUSTER),
        ("any pattern", |it| it.resource_pattern_type = ANY),
        ("a matching pattern", |it| it.resource_pattern_type = 2),
        ("a later pattern", |it| it.resource_pattern_type = 77),
        ("any operation", |it| it.operation = ANY),
        ("a later operation", |it| it.operation = 77),
        ("two phases", |it| it.operation = 15),
        ("any permission", |it| it.permission_type = ANY),
        ("no principal", |it| it.principal = ""),
        ("a bare principal", |it| it.principal = "ann"),
        ("no host", |it| it.host = ""),
        ("a network", |it| it.host = "10.0.0.0/8"),
        ("no network", |it| it.host = "10.0.0.0/80"),
        ("a name of a host", |it| it.host = "a.example"),
    ];
    each(pair, ApiKey::CreateAcls, "twice", |version, _| {
        let creations = vec![good.clone(), good.clone()];
        request(version, &CreateAclsRequest { creations })
    });
    for (what, change) in wrong {
        let mut creation = good.clone();
        change(&mut creation);
        let creations = vec![creation, good.clone()];
        let asked = CreateAclsRequest { creations };
        pair.ask(what, |_| request(3, &asked));
    }
    change(
        pair,
        vec![
            acl(TOPIC, "ab*", "User:ann", WRITE, DENY),
            acl(TOPIC, "*", "User:bob", ALL, ALLOW),
        ],
    );
    let any = DeleteAclsFilter {
        resource_type_filter: ANY,
        resource_name_filter: None,
        pattern_type_filter: ANY,
        principal_filter: None,
        host_filter: None,
        operation: ANY,
        permission_type: ANY,
    };
    let filters: [(&str, Change<DeleteAclsFilter<'static>>); 12] = [
        ("all", |_| {}),
        ("a name", |it| it.resource_name_filter = Some("a")),
        ("what applies to a name", |it| {
            (it.resource_name_filter, it.pattern_type_filter) = (Some("abc"), 2);
        }),
        ("what applies to any name", |it| it.pattern_type_filter = 2),
        ("literal", |it| it.pattern_type_filter = LITERAL),
        ("prefixed", |it| it.pattern_type_filter = PREFIXED),
        ("a principal", |it| it.principal_filter = Some("User:ann")),
        ("a host", |it| it.host_filter = Some("10.0.0.0/8")),
        ("an operation", |it| it.operation = WRITE),
        ("a permission", |it| it.permission_type = DENY),
        ("a later type", |it| it.resource_type_filter = 77),
        ("a later operation", |it| it.operation = 77),
    ];
    for (what, change) in filters {
        let mut filter = any.clone();
        change(&mut filter);
        each(pair, ApiKey::DescribeAcls, what, |version, _| {
            let asked = DescribeAclsRequest {
                resource_type_filter: filter.resource_type_filter,
                resource_name_filter: filter.resource_name_filter,
                pattern_type_filter: filter.pattern_type_filter,
                principal_filter: filter.principal_filter,
                host_filter: filter.host_filter,
                operation: filter.operation,
                permission_type: filter.permission_type,
            };
            request(version, &asked)
        });
    }
    for (what, change) in filters.iter().rev() {
        let mut filter = any.clone();
        change(&mut filter);
        let filters = vec![filter.clone(), filter];
        let asked = DeleteAclsRequest { filters };
        pair.ask(&format!("delete {what}"), |_| request(3, &asked));
    }
}
