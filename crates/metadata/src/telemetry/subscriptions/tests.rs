//! Subscriptions, and which of them a client gets.

use super::*;
use crate::base::TopicId;
use crate::metadata::testing::overrides;

pub(crate) fn client(id: &str) -> Client {
    Client {
        instance: TopicId([7; 16]),
        id: Some(id.to_owned()),
        software_name: "librdkafka".to_owned(),
        software_version: "2.11.1".to_owned(),
        address: "10.0.0.7".to_owned(),
        port: 40_000,
    }
}

#[test]
fn a_client_pushes_what_all_its_subscriptions_want() {
    let all = Subscriptions::default();
    let nothing = all.of_client(&client("a")).unwrap();
    assert_eq!((nothing.metrics.len(), nothing.interval_ms), (0, 300_000));
    let configs = [
        overrides(&[("metrics", "org.b, org.a"), ("interval.ms", "5000")]),
        overrides(&[("metrics", "org.a"), ("match", "client_id=orders-.*")]),
        overrides(&[
            ("metrics", "*"),
            ("interval.ms", "100"),
            (
                "match",
                "client_id=all,client_software_name=lib.*,client_source_port=[0-9]+",
            ),
        ]),
        overrides(&[("metrics", "*"), ("match", "client_id=(?!a).*")]),
    ];
    let all = all.replaced(configs.into_iter());
    assert_eq!(all.edition(), 1);
    let wanted = all.of_client(&client("orders-1")).unwrap();
    assert_eq!(wanted.metrics, ["org.a", "org.b"]);
    assert_eq!(wanted.interval_ms, 5000);
    let wanted = all.of_client(&client("all")).unwrap();
    assert_eq!(
        (wanted.metrics, wanted.interval_ms),
        (vec!["*".to_owned()], 100)
    );
    let nameless = Client {
        id: None,
        ..client("")
    };
    assert_eq!(all.of_client(&nameless).unwrap().metrics.len(), 2);
}

#[test]
fn conditions_are_checked_as_in_kafka() {
    for fine in [
        "client_id=a",
        " client_id = a ",
        "client_id=a=",
        "client_source_port=.*",
    ] {
        assert!(condition(fine.trim()).is_some(), "{fine}");
    }
    for wrong in [
        "client_id",
        "client_id=",
        "=a",
        "other=1",
        "client_id=a=b",
        "client_id=[",
        "client_id=a{2000}",
    ] {
        assert!(condition(wrong).is_none(), "{wrong}");
    }
}
