use super::*;
use crate::base::TopicId;
use crate::metadata::testing::overrides;
use crate::telemetry::subscriptions::tests::client as named;

const OK: Result<i32, ErrorCode> = Ok(1000);

fn client(id: u128) -> Client {
    Client {
        instance: TopicId(id.to_be_bytes()),
        ..named("client")
    }
}

fn subscriptions(metrics: &[&str]) -> Subscriptions {
    let mut all = Subscriptions::default();
    for metric in metrics {
        let configs = overrides(&[("metrics", metric), ("interval.ms", "1000")]);
        all = all.replaced([configs].into_iter());
    }
    all
}

fn push(subscription_id: i32) -> Push {
    Push {
        subscription_id,
        is_terminating: false,
        compression_type: 4,
        len_bytes: 10,
        max_bytes: 10,
    }
}

#[test]
fn a_client_may_send_one_push_an_interval() {
    let mut instances = Instances::default();
    instances.subscribe(&subscriptions(&["a"]));
    let (client, at) = (client(9), MonoMs);
    let wanted = instances.get(&client, at(5)).unwrap();
    assert_eq!(wanted.metrics, ["a"]);
    let fine = push(wanted.subscription_id);
    let throttled = Err(ErrorCode::ThrottlingQuotaExceeded);
    assert_eq!(instances.push(&client, &fine, at(6)), OK);
    assert_eq!(instances.push(&client, &fine, at(1005)), throttled);
    assert_eq!(instances.push(&client, &fine, at(1006)), OK);
    let asked = instances.get(&client, at(2005));
    assert_eq!(asked, Err(ErrorCode::ThrottlingQuotaExceeded));
    // Changed subscriptions may be fetched at once.
    instances.subscribe(&subscriptions(&["a", "b"]));
    let unknown = Err(ErrorCode::UnknownSubscriptionId);
    assert_eq!(instances.push(&client, &fine, at(1007)), unknown);
    assert_eq!(instances.get(&client, at(1007)).unwrap().metrics, ["b"]);
    assert!(instances.get(&client, at(1007)).is_err());
}

#[test]
fn pushes_are_refused_in_kafkas_order() {
    let mut instances = Instances::default();
    instances.subscribe(&subscriptions(&["a"]));
    let id = instances
        .get(&client(9), MonoMs(0))
        .unwrap()
        .subscription_id;
    let all_wrong = Push {
        subscription_id: id + 1,
        compression_type: 5,
        len_bytes: 11,
        ..push(id)
    };
    let fixes: [fn(&mut Push); 3] = [
        |it| it.subscription_id -= 1,
        |it| it.compression_type = 0,
        |it| it.len_bytes = 10,
    ];
    let mut next = all_wrong;
    let errors = [
        Err(ErrorCode::UnknownSubscriptionId),
        Err(ErrorCode::UnsupportedCompressionType),
        Err(ErrorCode::TelemetryTooLarge),
    ];
    for (turn, (error, fix)) in (1..).zip(errors.into_iter().zip(fixes)) {
        assert_eq!(
            instances.push(&client(9), &next, MonoMs(turn * 1000)),
            error
        );
        fix(&mut next);
    }
    assert_eq!(instances.push(&client(9), &next, MonoMs(4000)), OK);
    for reserved in [0, 1] {
        let refused = instances.push(&client(reserved), &next, MonoMs(4000));
        assert_eq!(refused, Err(ErrorCode::InvalidRequest));
    }
    // The last push may come early, and nothing may follow it.
    next.is_terminating = true;
    assert_eq!(instances.push(&client(9), &next, MonoMs(4001)), OK);
    let refused = Err(ErrorCode::InvalidRequest);
    assert_eq!(instances.push(&client(9), &next, MonoMs(5001)), refused);
}

#[test]
fn idle_instances_are_forgotten() {
    let mut instances = Instances::default();
    instances.subscribe(&subscriptions(&["a"]));
    let most = CLIENT_INSTANCES_MAX as u128;
    for id in 2..most + 100 {
        instances
            .get(&client(id), MonoMs(id as u64 / 1000))
            .unwrap();
        assert!(instances.len() <= CLIENT_INSTANCES_MAX);
    }
    instances.forget(client(most).instance);
    assert_eq!(instances.len(), CLIENT_INSTANCES_MAX - 1);
    let later = MonoMs(1000 + CLIENT_INSTANCE_IDLE_MS as u64);
    instances.get(&client(2), later).unwrap();
    assert_eq!((instances.len(), instances.ends.len()), (1, 1));
}
