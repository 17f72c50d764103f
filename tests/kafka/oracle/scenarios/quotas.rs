//! AlterClientQuotas and DescribeClientQuotas. No client of these tests has the quotas, so nobody is throttled.

use ringlog::protocol::ApiKey;
use ringlog::protocol::messages::alter_client_quotas::{EntityData, EntryData, OpData};
use ringlog::protocol::messages::describe_client_quotas::ComponentData;
use ringlog::protocol::messages::{
    AlterClientQuotasRequest, DescribeClientQuotasRequest, DescribeClientQuotasResponse,
};

use crate::oracle::client::request;
use crate::oracle::pair::Pair;

/// An entity type and a name.
type Part = (&'static str, Option<&'static str>);

/// A quota and its value; none to remove it.
type Change = (&'static str, Option<f64>);

const USER: &[Part] = &[("user", Some("q"))];
const IP: &[Part] = &[("ip", Some("10.9.8.7"))];

/// Changes, one after the other.
const CHANGES: &[(&str, &[Part], &[Change])] = &[
    ("set", USER, &[("producer_byte_rate", Some(1000.0))]),
    ("remove", USER, &[("producer_byte_rate", None)]),
    (
        "remove what is not there",
        USER,
        &[("producer_byte_rate", None)],
    ),
    ("remove an unknown quota", USER, &[("no_such", None)]),
    ("an unknown quota", USER, &[("no_such", Some(1.0))]),
    ("zero", USER, &[("consumer_byte_rate", Some(0.0))]),
    ("negative", USER, &[("request_percentage", Some(-1.0))]),
    (
        "a part of a byte",
        USER,
        &[("consumer_byte_rate", Some(1.5))],
    ),
    (
        "a part of a percent",
        USER,
        &[("request_percentage", Some(1.5))],
    ),
    ("back", USER, &[("request_percentage", None)]),
    (
        "too many bytes",
        USER,
        &[("consumer_byte_rate", Some(1e30))],
    ),
    (
        "connections of a user",
        USER,
        &[("connection_creation_rate", Some(5.0))],
    ),
    (
        "twice the same quota",
        USER,
        &[
            ("producer_byte_rate", Some(5.0)),
            ("producer_byte_rate", Some(6.0)),
        ],
    ),
    ("an address", IP, &[("connection_creation_rate", Some(5.0))]),
    ("remove it", IP, &[("connection_creation_rate", None)]),
    (
        "too many connections",
        IP,
        &[("connection_creation_rate", Some(3e9))],
    ),
    (
        "a part of a connection",
        IP,
        &[("connection_creation_rate", Some(0.5))],
    ),
    (
        "bytes of an address",
        IP,
        &[("producer_byte_rate", Some(5.0))],
    ),
    ("nobody", &[], &[("producer_byte_rate", Some(5.0))]),
    (
        "an empty name",
        &[("client-id", Some(""))],
        &[("producer_byte_rate", Some(5.0))],
    ),
    (
        "an unknown type",
        &[("group", Some("q"))],
        &[("producer_byte_rate", Some(5.0))],
    ),
    (
        "an address and a user",
        &[("ip", Some("10.9.8.7")), ("user", Some("q"))],
        &[("producer_byte_rate", Some(5.0))],
    ),
];

pub fn run(pair: &mut Pair) {
    for version in pair.versions(ApiKey::AlterClientQuotas) {
        for (mark, (what, entity, changes)) in (1..).zip(CHANGES) {
            for validate_only in [true, false] {
                let asked = AlterClientQuotasRequest {
                    entries: vec![entry(entity, changes)],
                    validate_only,
                };
                pair.ask(what, |_| request(version, &asked));
            }
            settle(pair, f64::from(mark));
            describe(pair, what);
        }
        for value in [Some(7.0), None] {
            let change = [("producer_byte_rate", value)];
            let asked = AlterClientQuotasRequest {
                entries: vec![entry(USER, &change), entry(USER, &change)],
                validate_only: false,
            };
            pair.ask("a user twice", |_| request(version, &asked));
        }
        let nothing = AlterClientQuotasRequest::default();
        pair.ask("nothing", |_| request(version, &nothing));
    }
}

/// Waits until both sides show every change so far: Kafka answers before it does, and shows changes in their order.
fn settle(pair: &mut Pair, mark: f64) {
    let client: &[Part] = &[("client-id", Some("q-mark"))];
    let change = AlterClientQuotasRequest {
        entries: vec![entry(client, &[("request_percentage", Some(mark))])],
        validate_only: false,
    };
    pair.until(
        "mark the end of the changes",
        |_| request(1, &change),
        |_| true,
    );
    let asked = DescribeClientQuotasRequest {
        components: vec![ComponentData {
            entity_type: "client-id",
            match_type: 0,
            _match: Some("q-mark"),
        }],
        strict: true,
    };
    pair.until(
        "see the mark",
        |_| request(1, &asked),
        |answer| {
            let described: DescribeClientQuotasResponse<'_> = answer.decode();
            let entries = described.entries.unwrap_or_default();
            let mut values = entries.iter().flat_map(|entry| &entry.values);
            values.any(|it| it.value == mark)
        },
    );
}

/// All quotas that there are now.
fn describe(pair: &mut Pair, what: &str) {
    for (entity_type, strict) in [("user", false), ("user", true), ("ip", true)] {
        let any = ComponentData {
            entity_type,
            match_type: 2,
            _match: None,
        };
        let asked = DescribeClientQuotasRequest {
            components: vec![any],
            strict,
        };
        pair.ask(what, |_| request(1, &asked));
    }
}

pub fn entry(entity: &[Part], changes: &[Change]) -> EntryData<'static> {
    let part = |(entity_type, entity_name): &Part| EntityData {
        entity_type,
        entity_name: *entity_name,
    };
    let op = |(key, value): &Change| OpData {
        key,
        value: value.unwrap_or_default(),
        remove: value.is_none(),
    };
    EntryData {
        entity: entity.iter().map(part).collect(),
        ops: changes.iter().map(op).collect(),
    }
}
