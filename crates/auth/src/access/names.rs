//! The names of the numbers in ACLs, as Kafka's tools write them.

pub fn resource(number: i8) -> &'static str {
    let names = "Any Topic Group Cluster TransactionalId DelegationToken User";
    nth(names, number)
}

pub fn pattern(number: i8) -> &'static str {
    nth("Any Match Literal Prefixed", number)
}

pub fn operation(number: i8) -> &'static str {
    let names = "Any All Read Write Create Delete Alter Describe ClusterAction DescribeConfigs AlterConfigs IdempotentWrite \
                 CreateTokens DescribeTokens TwoPhaseCommit";
    nth(names, number)
}

pub fn permission(number: i8) -> &'static str {
    nth("Any Deny Allow", number)
}

/// Each list begins with the number 1.
fn nth(names: &'static str, number: i8) -> &'static str {
    let at = usize::try_from(number).ok().and_then(|n| n.checked_sub(1));
    at.and_then(|at| names.split(' ').nth(at))
        .unwrap_or("Unknown")
}

#[test]
fn the_names_fit_the_numbers() {
    use super::{ALLOW, Operation, PREFIXED, ResourceType};
    assert_eq!(operation(Operation::TwoPhaseCommit as i8), "TwoPhaseCommit");
    assert_eq!(resource(ResourceType::Cluster as i8), "Cluster");
    assert_eq!(
        (pattern(PREFIXED), permission(ALLOW)),
        ("Prefixed", "Allow")
    );
    assert_eq!([0, -1, 4].map(permission), ["Unknown"; 3]);
}
