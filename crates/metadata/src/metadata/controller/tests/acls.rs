use super::*;
use crate::access::{Acl, AclFilter};

/// ann may read the topic t.
fn acl() -> Acl {
    Acl {
        resource_type: 2,
        resource_name: "t".to_owned(),
        pattern_type: 3,
        principal: "User:ann".to_owned(),
        host: "*".to_owned(),
        operation: 3,
        permission_type: 3,
    }
}

fn filter(name: Option<&str>) -> AclFilter {
    AclFilter {
        resource_type: 1,
        resource_name: name.map(str::to_owned),
        pattern_type: 1,
        principal: None,
        host: None,
        operation: 1,
        permission_type: 1,
    }
}

#[test]
fn acls_are_checked_as_in_kafka() {
    let with = |change: fn(&mut Acl)| {
        let mut acl = acl();
        change(&mut acl);
        acl
    };
    let cases = [
        (acl(), ""),
        (with(|it| it.host = "10.0.0.0/8".to_owned()), ""),
        (
            with(|it| it.resource_type = 4),
            "The only valid name for the CLUSTER resource is kafka-cluster",
        ),
        (
            with(|it| it.resource_name.clear()),
            "Invalid empty resource name",
        ),
        (with(|it| it.resource_type = 1), "Invalid resourceType ANY"),
        (
            with(|it| it.resource_type = 99),
            "Invalid resourceType UNKNOWN",
        ),
        (with(|it| it.pattern_type = 2), "Invalid patternType MATCH"),
        (with(|it| it.operation = 1), "Invalid operation ANY"),
        (
            with(|it| it.permission_type = 1),
            "Invalid permissionType ANY",
        ),
        (
            with(|it| it.principal = "ann".to_owned()),
            "Could not parse principal from `ann` (no colon is present separating the principal type from the \
             principal name)",
        ),
        (
            with(|it| it.host.clear()),
            "Host pattern cannot be null or empty",
        ),
        (
            with(|it| it.host = "10.0.0.0/40".to_owned()),
            "Invalid CIDR notation '10.0.0.0/40': Value [40] not in range [0,32]",
        ),
    ];
    for (acl, expected) in cases {
        let outcome = create_acls(&image(), &[acl], &ids(1));
        let error = outcome.result[0].as_ref().err();
        let message = error.and_then(|error| error.message.as_deref());
        assert_eq!(message.unwrap_or_default(), expected);
        assert_eq!(outcome.records.len(), usize::from(expected.is_empty()));
    }
}

#[test]
fn an_acl_exists_once_until_a_filter_deletes_it() {
    let deny = Acl {
        permission_type: 2,
        ..acl()
    };
    let created = create_acls(&image(), &[acl(), acl(), deny.clone()], &ids(3));
    assert!(created.result.iter().all(Result::is_ok));
    assert_eq!(created.records.len(), 2);
    let with_acls = image().apply(&created.records).unwrap();
    assert!(
        create_acls(&with_acls, &[acl()], &ids(1))
            .records
            .is_empty()
    );

    let filters = [filter(Some("other")), filter(Some("t")), filter(None)];
    let deleted = delete_acls(&with_acls, &filters);
    let counts = deleted.result.iter().map(|it| it.as_ref().unwrap().len());
    assert_eq!(counts.collect::<Vec<_>>(), [0, 2, 2]);
    assert_eq!(deleted.records.len(), 2);
    let without = with_acls.apply(&deleted.records).unwrap();
    assert!(!without.acls().contains(&acl()));
    assert_eq!(without.snapshot(), image().snapshot());
}

#[test]
fn one_request_cannot_keep_the_control_thread_busy() {
    let acls = (0..1000).map(|n| Acl {
        resource_name: format!("t{n}"),
        ..acl()
    });
    let acls: Vec<Acl> = acls.collect();
    let created = create_acls(&image(), &acls, &ids(1000));
    let image = image().apply(&created.records).unwrap();
    let deleted = delete_acls(&image, &vec![filter(Some("x")); 2000]);
    let refused = deleted.result.iter().filter(|it| it.is_err());
    assert_eq!(refused.count(), 1000);
}
