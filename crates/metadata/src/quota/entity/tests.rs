use super::*;

/// The parts of an entity: a kind with a name, or with none for the default.
type Parts = &'static [(&'static str, Option<&'static str>)];

fn entity(parts: Parts) -> Entity {
    Entity::of(parts.iter().copied())
}

fn quotas(set: &[(Parts, Quota, f64)]) -> ClientQuotas {
    let mut quotas = ClientQuotas::default();
    for (parts, quota, value) in set {
        apply(
            &mut quotas,
            &entity(parts).record(quota.name(), Some(*value)),
        );
    }
    quotas
}

fn apply(quotas: &mut ClientQuotas, record: &Record) {
    match record {
        Record::ClientQuota(record) => quotas.apply(record),
        other => panic!("{other:?} is no quota"),
    }
}

#[test]
fn the_most_specific_quota_counts() {
    // In Kafka's order, with those who share the bucket.
    let levels: [(Parts, &str); 8] = [
        (&[(USER, Some("ann")), (CLIENT_ID, Some("app"))], "ann app"),
        (&[(USER, Some("ann")), (CLIENT_ID, None)], "ann app"),
        (&[(USER, Some("ann"))], "ann *"),
        (&[(USER, None), (CLIENT_ID, Some("app"))], "ann app"),
        (&[(USER, None), (CLIENT_ID, None)], "ann app"),
        (&[(USER, None)], "ann *"),
        (&[(CLIENT_ID, Some("app"))], "* app"),
        (&[(CLIENT_ID, None)], "* app"),
    ];
    for first in 0..levels.len() {
        let mut set: Vec<_> = (first..levels.len())
            .map(|level| (levels[level].0, Quota::Produce, 1.0 + level as f64))
            .collect();
        // Neither other clients nor other quotas matter.
        set.push((
            &[(USER, Some("bob")), (CLIENT_ID, Some("app"))],
            Quota::Produce,
            50.0,
        ));
        set.push((levels[0].0, Quota::Fetch, 60.0));
        let (key, limit) = quotas(&set)
            .of_client(Quota::Produce, "ann", "app")
            .unwrap();
        let BucketKey::Client {
            user, client_id, ..
        } = key
        else {
            panic!("a client has no address")
        };
        let or_any = |name: Option<String>| name.unwrap_or_else(|| "*".to_owned());
        let shared = format!("{} {}", or_any(user), or_any(client_id));
        assert_eq!((limit, &*shared), (1.0 + first as f64, levels[first].1));
    }
}

#[test]
fn a_client_without_an_id_has_the_quotas_of_its_user() {
    let by_client = (&[(CLIENT_ID, None)][..], Quota::Fetch, 5.0);
    let by_user = (&[(USER, None)][..], Quota::Fetch, 7.0);
    let of = |quotas: ClientQuotas| quotas.of_client(Quota::Fetch, "ann", "").map(|it| it.1);
    assert_eq!(of(quotas(&[by_client])), None);
    assert_eq!(of(quotas(&[by_client, by_user])), Some(7.0));
}

#[test]
fn addresses_have_a_limit_of_their_own_or_the_default() {
    let mut quotas = quotas(&[
        (&[(IP, Some("10.0.0.1"))], Quota::Connections, 3.0),
        (&[(IP, Some("::1"))], Quota::Connections, 4.0),
        (&[(IP, Some("host.example"))], Quota::Connections, 5.0),
    ]);
    let of = |quotas: &ClientQuotas, address: &str| {
        let found = quotas.of_address(address.parse().unwrap());
        found.map(|it| it.1)
    };
    assert!(quotas.limits_addresses() && !quotas.limits_clients());
    assert_eq!(of(&quotas, "10.0.0.1"), Some(3.0));
    assert_eq!(of(&quotas, "::ffff:10.0.0.1"), Some(3.0));
    assert_eq!(of(&quotas, "0:0::1"), Some(4.0));
    assert_eq!(of(&quotas, "10.0.0.2"), None);
    let default = entity(&[(IP, None)]);
    apply(
        &mut quotas,
        &default.record(Quota::Connections.name(), Some(9.0)),
    );
    assert_eq!(of(&quotas, "10.0.0.2"), Some(9.0));
    apply(
        &mut quotas,
        &default.record(Quota::Connections.name(), None),
    );
    assert_eq!(of(&quotas, "10.0.0.2"), None);
}

#[test]
fn the_records_make_the_same_quotas() {
    let before = quotas(&[
        (
            &[(USER, Some("ann")), (CLIENT_ID, None)],
            Quota::Mutations,
            0.5,
        ),
        (&[(USER, None)], Quota::RequestTime, 150.0),
        (&[(IP, None)], Quota::Connections, 9.0),
    ]);
    let mut after = ClientQuotas::default();
    before
        .records()
        .for_each(|record| apply(&mut after, &record));
    assert_eq!(after, before);
    for (entity, values) in before.iter() {
        for name in values.keys() {
            apply(&mut after, &entity.record(name, None));
        }
    }
    assert_eq!(after, ClientQuotas::default());
}

#[test]
fn filters_find_entities_as_in_kafka() {
    let all = [
        entity(&[(USER, Some("ann"))]),
        entity(&[(USER, None)]),
        entity(&[(USER, Some("ann")), (CLIENT_ID, None)]),
        entity(&[(CLIENT_ID, Some("app"))]),
    ];
    let (any, default, ann) = (
        NameFilter::Any,
        NameFilter::Is(None),
        NameFilter::Is(Some("ann")),
    );
    // (the filter, the places of what it finds, and the same if it is strict)
    type Case<'a> = (&'a [(&'a str, NameFilter<'a>)], &'a [usize], &'a [usize]);
    let cases: [Case<'_>; 6] = [
        (&[], &[0, 1, 2, 3], &[]),
        (&[(USER, any)], &[0, 1, 2], &[0, 1]),
        (&[(USER, ann)], &[0, 2], &[0]),
        (&[(USER, default)], &[1], &[1]),
        (&[(USER, ann), (CLIENT_ID, default)], &[2], &[2]),
        (&[(IP, any)], &[], &[]),
    ];
    for (filter, loose, strict) in cases {
        let filter = Filter::from_iter(filter.iter().copied());
        for (expected, is_strict) in [(loose, false), (strict, true)] {
            let found: Vec<usize> = (0..all.len())
                .filter(|at| all[*at].fits(&filter, is_strict))
                .collect();
            assert_eq!(found, expected, "{filter:?} {is_strict}");
        }
    }
}
