use super::*;
use crate::metadata::controller::{AlterQuotas, alter_client_quotas};
use crate::quota::Entity;

type Values = [(&'static str, Option<f64>)];

fn change(entity: &[(&str, Option<&str>)], values: &Values) -> AlterQuotas {
    AlterQuotas {
        entity: Entity::of(entity.iter().copied()),
        values: values
            .iter()
            .map(|(name, value)| ((*name).to_owned(), *value))
            .collect(),
    }
}

#[test]
fn quotas_are_checked_as_in_kafka() {
    const RATE: &Values = &[("producer_byte_rate", Some(1.0))];
    let (user, ip) = (("user", Some("ann")), ("ip", Some("10.0.0.1")));
    type Case<'a> = (&'a [(&'a str, Option<&'a str>)], &'a Values, &'a str);
    let cases: [Case<'_>; 18] = [
        (&[user], RATE, ""),
        (&[("user", None), ("client-id", None)], RATE, ""),
        (&[ip], &[("connection_creation_rate", Some(5.0))], ""),
        (&[user], &[("no_such_quota", None)], ""),
        (&[user], &[("controller_mutation_rate", Some(0.5))], ""),
        (&[], RATE, "Invalid empty client quota entity"),
        (
            &[("group", None)],
            RATE,
            "Unhandled client quota entity type: group",
        ),
        (&[("user", Some(""))], RATE, "Empty user not supported"),
        (
            &[user, ip],
            RATE,
            "Invalid quota entity combination, IP entity shouldnot be combined with User or ClientId",
        ),
        (
            &[("ip", Some("a.example"))],
            RATE,
            "a.example is not an IP address, and Ringlog does not resolve the names of hosts.",
        ),
        (&[ip], RATE, "Invalid configuration key producer_byte_rate"),
        (
            &[user],
            &[("connection_creation_rate", Some(5.0))],
            "Invalid configuration key connection_creation_rate",
        ),
        (
            &[user],
            &[("consumer_byte_rate", Some(0.0))],
            "Quota consumer_byte_rate must be greater than 0",
        ),
        (
            &[user],
            &[("request_percentage", Some(f64::NAN))],
            "Quota request_percentage must be a finite number",
        ),
        (
            &[user],
            &[("consumer_byte_rate", Some(f64::INFINITY))],
            "Quota consumer_byte_rate must be a finite number",
        ),
        (
            &[user],
            &[("consumer_byte_rate", Some(1.5))],
            "consumer_byte_rate cannot be a fractional value.",
        ),
        (
            &[user],
            &[("consumer_byte_rate", Some(1e19))],
            "Proposed value for consumer_byte_rate is too large for a LONG.",
        ),
        (
            &[ip],
            &[("connection_creation_rate", Some(2_147_483_648.0))],
            "Proposed value for connection_creation_rate is too large for an INT.",
        ),
    ];
    for (entity, values, expected) in cases {
        let outcome = alter_client_quotas(&image(), &[change(entity, values)], false);
        let message = match &outcome.result[0].1 {
            Ok(()) => "",
            Err(error) => error.message.as_deref().unwrap_or("no message"),
        };
        assert_eq!(message, expected);
        let sets = expected.is_empty() && values[0].1.is_some();
        assert_eq!(outcome.records.len(), usize::from(sets), "{entity:?}");
    }
}

#[test]
fn only_differences_are_recorded() {
    let ann = |values| change(&[("user", Some("ann"))], values);
    let set = ann(&[
        ("producer_byte_rate", Some(5.0)),
        ("request_percentage", Some(50.0)),
    ]);
    let before = image();
    let checked = alter_client_quotas(&before, std::slice::from_ref(&set), true);
    assert!(checked.records.is_empty() && checked.result[0].1.is_ok());
    let outcome = alter_client_quotas(&before, std::slice::from_ref(&set), false);
    assert_eq!(outcome.records.len(), 2);
    let after = before.apply(&outcome.records).unwrap();
    assert!(
        alter_client_quotas(&after, &[set], false)
            .records
            .is_empty()
    );
    let less = ann(&[
        ("producer_byte_rate", None),
        ("request_percentage", Some(50.0)),
    ]);
    let outcome = alter_client_quotas(&after, &[less], false);
    assert_eq!(outcome.records.len(), 1);
    let last = after.apply(&outcome.records).unwrap();
    assert_eq!(last.quotas().records().count(), 1);
}

#[test]
fn of_a_repeated_entity_the_first_change_counts() {
    let ann = |value| change(&[("user", Some("ann"))], value);
    let twice = [
        ann(&[("producer_byte_rate", Some(5.0))]),
        change(
            &[("user", Some("bob"))],
            &[("producer_byte_rate", Some(1.0))],
        ),
        ann(&[("producer_byte_rate", Some(6.0))]),
    ];
    let outcome = alter_client_quotas(&image(), &twice, false);
    let [(_, Err(error)), (_, Ok(()))] = &outcome.result[..] else {
        panic!("{:?}", outcome.result)
    };
    let message = "Ignoring duplicate entity ClientQuotaEntity(entries={user=ann})";
    assert_eq!(error.message.as_deref(), Some(message));
    assert_eq!(outcome.records.len(), 2);
}
