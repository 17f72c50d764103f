//! The rules as tables, and at random against a version that looks at every ACL.

use core::net::IpAddr;
use std::sync::Arc;

use proptest::prelude::*;

use super::*;
use crate::base::TopicId;
use crate::protocol::messages::delete_acls::DeleteAclsFilter;
use crate::protocol::messages::metadata_records::RemoveAccessControlEntryRecord;
use crate::protocol::{ApiKey, ErrorCode};

/// Operation numbers.
const ALL: i8 = 2;
const READ: i8 = 3;
const WRITE: i8 = 4;
const ALTER_CONFIGS: i8 = 11;

fn acl(principal: &str, permission_type: i8, operation: i8, name: &str) -> Acl {
    let (resource_name, pattern_type) = match name.strip_suffix("...") {
        Some(prefix) => (prefix, PREFIXED),
        None => (name, LITERAL),
    };
    Acl {
        resource_type: ResourceType::Topic as i8,
        resource_name: resource_name.to_owned(),
        pattern_type,
        principal: format!("User:{principal}"),
        host: WILDCARD.to_owned(),
        operation,
        permission_type,
    }
}

fn id(n: usize) -> TopicId {
    TopicId((n as u128 + 1).to_be_bytes())
}

fn acls(all: &[Acl]) -> Acls {
    let mut acls = Acls::default();
    for (n, acl) in all.iter().enumerate() {
        acls.add(&acl.record(id(n)));
    }
    acls
}

fn access(authorizer: &Authorizer, acls: &Acls, user: &str, host: &str) -> Access {
    let principal = Arc::new(Principal::user(user));
    let client = Client::new(authorizer, acls, principal, host.parse().unwrap());
    Access::new(Some(Arc::new(client)), ApiKey::Fetch)
}

#[test]
fn the_rules_of_all_groups_count_together() {
    let of_group = |name: &str, acl: Acl| Acl {
        principal: name.to_owned(),
        ..acl
    };
    let acls = acls(&[
        acl("ann", ALLOW, READ, "own..."),
        acl("ann", DENY, READ, "ops-secret"),
        of_group("Group:ops", acl("", ALLOW, READ, "ops...")),
        of_group("Role:guest", acl("", DENY, READ, "own-secret")),
    ]);
    let authorizer = Authorizer {
        super_users: ["Role:root".to_owned()].into(),
        opens_unprotected: false,
    };
    for (groups, topic, is_allowed) in [
        ("Group:ops", "ops", true),
        ("Group:ops", "own-secret", true),
        ("Group:ops", "ops-secret", false),
        ("Role:ops", "ops", false),
        ("Group:ops Role:guest", "own", true),
        ("Group:ops Role:guest", "own-secret", false),
        ("Role:guest Role:root", "own-secret", true),
    ] {
        let all = groups.split(' ').map(str::to_owned).collect();
        let ann = Arc::new(Principal::user("ann").in_groups(all));
        let client = Client::new(&authorizer, &acls, ann, [127, 0, 0, 1].into());
        let access = Access::new(Some(Arc::new(client)), ApiKey::Fetch);
        let checked = access.topic(Operation::Read, topic);
        assert_eq!(checked.is_ok(), is_allowed, "{groups}: {topic}");
    }
}

#[test]
fn a_denial_counts_more_than_any_permission() {
    use Operation as O;
    let acls = acls(&[
        acl("ann", ALLOW, READ, "t"),
        acl("ann", ALLOW, WRITE, "log-..."),
        acl("ann", DENY, WRITE, "log-secret"),
        acl("ann", ALLOW, ALTER_CONFIGS, "t"),
        acl("*", DENY, ALL, "gone..."),
        acl("*", ALLOW, READ, "open"),
        acl("bob", ALLOW, ALL, "*"),
    ]);
    let cases = [
        ("ann", O::Read, "t", true),
        ("ann", O::Describe, "t", true),
        ("ann", O::DescribeConfigs, "t", true),
        ("ann", O::Write, "t", false),
        ("ann", O::Read, "t2", false),
        ("ann", O::Write, "log-app", true),
        ("ann", O::Write, "log-secret", false),
        ("ann", O::Describe, "log-secret", true),
        ("ann", O::Write, "lo", false),
        ("ann", O::Read, "open", true),
        ("eve", O::Read, "open", true),
        ("eve", O::Read, "t", false),
        ("bob", O::Delete, "anything", true),
        ("bob", O::Delete, "gone-topic", false),
        ("admin", O::Delete, "gone-topic", true),
    ];
    let authorizer = Authorizer {
        super_users: ["User:admin".to_owned()].into(),
        opens_unprotected: false,
    };
    for (user, operation, topic, expected) in cases {
        let access = access(&authorizer, &acls, user, "10.0.0.1");
        let answer = access.topic(operation, topic);
        let wanted = match expected {
            true => Ok(()),
            false => Err(ErrorCode::TopicAuthorizationFailed),
        };
        assert_eq!(answer, wanted, "{user} {operation:?} {topic}");
    }
}

#[test]
fn acls_can_be_for_some_hosts() {
    let at = |host: &str| Acl {
        host: host.to_owned(),
        ..acl("ann", ALLOW, READ, "t")
    };
    let acls = acls(&[at("10.0.0.1"), at("10.1.0.0/16"), at("0:0:0:0:0:0:0:1")]);
    let cases = [
        ("10.0.0.1", true),
        ("10.0.0.2", false),
        ("10.1.9.9", true),
        ("::1", true),
        ("::ffff:10.0.0.1", true),
    ];
    for (host, expected) in cases {
        let access = access(&Authorizer::default(), &acls, "ann", host);
        let answer = access.topic(Operation::Read, "t");
        assert_eq!(answer.is_ok(), expected, "{host}");
    }
}

#[test]
fn everyone_may_use_what_has_no_acl_if_the_broker_says_so() {
    let acls = acls(&[acl("ann", ALLOW, READ, "mine")]);
    let authorizer = Authorizer {
        opens_unprotected: true,
        ..Authorizer::default()
    };
    let access = access(&authorizer, &acls, "eve", "10.0.0.1");
    assert!(access.topic(Operation::Write, "other").is_ok());
    assert!(access.topic(Operation::Read, "mine").is_err());
    assert!(access.group(Operation::Read, "mine").is_ok());
}

#[test]
fn a_producer_needs_one_topic_that_it_may_write_to() {
    let cases: [(&[Acl], bool); 8] = [
        (&[], false),
        (&[acl("ann", ALLOW, WRITE, "t")], true),
        (&[acl("eve", ALLOW, WRITE, "t")], false),
        (&[acl("ann", ALLOW, READ, "t")], false),
        (
            &[acl("ann", ALLOW, WRITE, "t"), acl("*", DENY, ALL, "*")],
            false,
        ),
        (
            &[acl("ann", ALLOW, ALL, "t"), acl("*", DENY, WRITE, "t")],
            false,
        ),
        (
            &[
                acl("ann", ALLOW, ALL, "team..."),
                acl("ann", DENY, WRITE, "te..."),
            ],
            false,
        ),
        (
            &[
                acl("ann", ALLOW, ALL, "te..."),
                acl("ann", DENY, WRITE, "team..."),
            ],
            true,
        ),
    ];
    for (list, expected) in cases {
        let access = access(&Authorizer::default(), &acls(list), "ann", "10.0.0.1");
        assert_eq!(access.idempotent_write().is_ok(), expected, "{list:?}");
    }
}

#[test]
fn responses_name_the_operations_that_are_allowed() {
    let acls = acls(&[acl("ann", ALLOW, READ, "t"), acl("bob", ALLOW, ALL, "*")]);
    let of = |user| access(&Authorizer::default(), &acls, user, "10.0.0.1");
    let topic = ResourceType::Topic;
    let reads = Operation::Read.bit() | Operation::Describe.bit();
    assert_eq!(of("ann").operations(topic, "t"), reads.cast_signed());
    let all = Access::new(None, ApiKey::Metadata).operations(topic, "t");
    assert_eq!(of("bob").operations(topic, "t"), all);
}

/// The rules of Kafka, applied to every ACL.
fn naive(
    all: &[Acl],
    authorizer: &Authorizer,
    user: &str,
    host: &str,
    operation: Operation,
    name: &str,
) -> bool {
    let user = format!("User:{user}");
    if authorizer.super_users.contains(&user) {
        return true;
    }
    let applies = |acl: &&Acl| match acl.pattern_type {
        LITERAL => acl.resource_name == name || acl.resource_name == WILDCARD,
        _ => name.starts_with(&acl.resource_name),
    };
    let address: IpAddr = host.parse().unwrap();
    let number = operation as i8;
    let is_meant = |acl: &&Acl| {
        let implies = match operation {
            Operation::Describe => (3..=8).contains(&acl.operation) && acl.operation != 5,
            Operation::DescribeConfigs => [10, 11].contains(&acl.operation),
            _ => false,
        };
        let is_operation = [ALL, number].contains(&acl.operation);
        let range = acl.host.parse::<Range>();
        (acl.principal == user || acl.principal == "User:*")
            && (acl.host == WILDCARD
                || acl.host == host
                || range.is_ok_and(|it| it.contains(address)))
            && (is_operation || (implies && acl.permission_type == ALLOW))
    };
    let applying: Vec<&Acl> = all.iter().filter(applies).collect();
    let meant: Vec<&&Acl> = applying.iter().filter(|acl| is_meant(acl)).collect();
    let has = |permission| meant.iter().any(|acl| acl.permission_type == permission);
    !has(DENY) && (has(ALLOW) || (applying.is_empty() && authorizer.opens_unprotected))
}

fn any_acl() -> impl Strategy<Value = Acl> {
    let user = prop::sample::select(vec!["ann", "bob", "*"]);
    let name = prop::sample::select(vec!["a", "ab", "abc", "b", "*", "a...", "ab...", "b..."]);
    let host = prop::sample::select(vec!["*", "*", "10.0.0.1", "10.0.0.0/24"]);
    let permission = prop::sample::select(vec![ALLOW, ALLOW, DENY]);
    (user, name, host, permission, 2..12_i8).prop_map(
        |(user, name, host, permission, operation)| Acl {
            host: host.to_owned(),
            ..acl(user, permission, operation, name)
        },
    )
}

proptest! {
    #[test]
    fn the_index_finds_what_a_look_at_every_acl_finds(
        mut all in prop::collection::vec(any_acl(), 0..12),
        removed in prop::collection::vec(0..12_usize, 0..6),
        opens_unprotected: bool,
    ) {
        use Operation as O;
        let mut acls = acls(&all);
        let mut kept = vec![true; all.len()];
        for n in removed.into_iter().filter(|n| *n < all.len()) {
            acls.remove(&RemoveAccessControlEntryRecord { id: id(n) });
            kept[n] = false;
        }
        let mut kept = kept.into_iter();
        all.retain(|_| kept.next() == Some(true));
        let authorizer = Authorizer { opens_unprotected, ..Authorizer::default() };
        for user in ["ann", "bob", "eve"] {
            for host in ["10.0.0.1", "10.0.0.9", "10.9.0.1"] {
                let access = access(&authorizer, &acls, user, host);
                for name in ["a", "ab", "abcd", "b", "c"] {
                    for operation in [O::Read, O::Write, O::Describe, O::DescribeConfigs, O::Alter] {
                        let expected = naive(&all, &authorizer, user, host, operation, name);
                        let answer = access.topic(operation, name).is_ok();
                        prop_assert_eq!(answer, expected, "{} {} {:?} {}", user, host, operation, name);
                    }
                }
            }
        }
        prop_assert_eq!(acls.records().count(), all.len());
        let names = [None, Some("a"), Some("ab"), Some("*")];
        for (resource_type_filter, resource_name_filter) in (1..4).flat_map(|kind| names.map(|it| (kind, it))) {
            let filter = AclFilter::of_deletion(&DeleteAclsFilter {
                resource_type_filter,
                resource_name_filter,
                ..Default::default()
            });
            let mut left = acls.searched_by(&filter);
            prop_assert!(acls.find(&filter, &mut left).is_some() && left == 0);
        }
    }
}
