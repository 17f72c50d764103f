//! The limits that clients can use up, with more than one principal.

use kafka_protocol::messages::fetch_response::PartitionData;
use kafka_protocol::messages::{
    ApiVersionsRequest, ConsumerGroupDescribeRequest, GetTelemetrySubscriptionsRequest, GroupId,
    ListTransactionsRequest, ShareFetchRequest,
};

use super::LIMIT;
use crate::common::alerts::assert_fire;
use crate::common::broker::Kind;
use crate::common::codes::{BROKER_RESOURCE, SHARE_SESSION_LIMIT_REACHED};
use crate::common::groups::{await_coordinator, consumer_join, find_request, share_reset_request};
use crate::common::metrics::get;
use crate::common::sasl::log_in;
use crate::common::transactions::{init_request, new_producer};
use crate::common::wire::{Connection, Heard, batch, fetch_request, text};
use crate::common::{Broker, Options, wait_for, wait_until};

pub const POLICY_VIOLATION: i16 = 44;
const IDS: &str = "ringlog.transactional.ids.max.bytes";

pub fn with_logins(setting: &str, value: usize) -> Broker {
    Broker::start_kind(Kind::Ringlog, logins().set(setting, value))
}

pub fn logins() -> Options {
    let users = r#"a.PlainLoginModule required user_admin="secret" user_ann="secret";"#;
    Options::quick_groups()
        .with_protocol("SASL_PLAINTEXT")
        .set("sasl.enabled.mechanisms", "PLAIN")
        .set("listener.name.plaintext.plain.sasl.jaas.config", users)
        .set("transaction.state.log.num.partitions", 1)
        .set("offsets.topic.num.partitions", 1)
        .set("share.coordinator.state.topic.num.partitions", 1)
        .set("group.share.max.size", 10)
}

/// Waits until the coordinator has loaded.
fn init(connection: &mut Connection, id: &str) -> i16 {
    let find = find_request("any", 1);
    let request = init_request(Some(id));
    wait_for("the coordinator", LIMIT, || {
        connection.call(3, &find);
        Some(connection.call(4, &request).error_code).filter(|it| !(14..=16).contains(it))
    })
}

/// Takes long ids until one is refused. Returns their number.
fn take_all(connection: &mut Connection, prefix: &str) -> usize {
    let mut errors = (0..100).map(|at| init(connection, &format!("{prefix}{at:x>30000}")));
    let taken = errors.position(|error| error == POLICY_VIOLATION);
    taken.expect("a refusal")
}

pub fn await_metric(broker: &Broker, line: &str) {
    let admin = broker.admin();
    wait_until(line, LIMIT, || {
        let page = get(admin, "/metrics");
        page.lines().any(|it| it == line)
    });
}

#[test]
fn one_tenant_cannot_use_up_the_transactional_ids() {
    let mut broker = with_logins(IDS, 1_000_000);
    let mut ann = log_in(&broker, "ann");
    let before = broker.page();
    assert_eq!(take_all(&mut ann, "a"), 29);
    assert_eq!(init(&mut log_in(&broker, "admin"), "first"), 0);
    assert_eq!(init(&mut ann, &format!("a{:x>30000}", 0)), 0, "a known id");
    await_metric(
        &broker,
        r#"ringlog_limit_refusals_total{limit="transactional_ids"} 1"#,
    );
    assert_fire(
        &[before, broker.page()],
        0,
        &["RinglogLimitNear", "RinglogLimitReached"],
    );
    broker.await_log(&["of a limit is in use", "User:ann", IDS]);
    broker.await_log(&["is reached", "User:ann", IDS]);

    broker.kill_and_restart();
    let (mut ann, mut admin) = (log_in(&broker, "ann"), log_in(&broker, "admin"));
    assert_eq!(take_all(&mut ann, "b"), 3);
    assert_eq!(init(&mut admin, "second"), 0);

    admin.configure(BROKER_RESOURCE, "", IDS, Some("2000000"));
    wait_until("the new limit", LIMIT, || {
        init(&mut ann, &"c".repeat(30_000)) == 0
    });
}

#[test]
fn all_budgets_together_have_a_limit() {
    const STATE: &str = "ringlog.state.max.bytes";
    let broker = with_logins(STATE, 1_000_000);
    await_metric(&broker, r#"ringlog_limit_max{limit="state"} 1000000"#);
    assert!((1..30).contains(&take_all(&mut log_in(&broker, "ann"), "a")));
    assert_eq!(init(&mut log_in(&broker, "admin"), "first"), 0);
    broker.await_log(&["is reached", "transactional_ids", STATE]);
}

#[test]
fn the_size_of_responses_is_a_setting() {
    const RESPONSE: &str = "ringlog.response.max.bytes";
    let broker = with_logins(RESPONSE, 1_000);
    let (mut ann, long) = (log_in(&broker, "ann"), "x".repeat(1_001));
    assert_eq!(init(&mut ann, &long), 0);
    let joining = consumer_join("g", &long, "t");
    wait_until("a member", LIMIT, || {
        ann.call(3, &find_request("g", 0));
        ann.call(1, &joining).error_code == 0
    });
    let describe = ConsumerGroupDescribeRequest::default().with_group_ids(vec![GroupId(text("g"))]);
    let mut errors = || {
        let listed = ann.call(0, &ListTransactionsRequest::default());
        [
            listed.error_code,
            ann.call(0, &describe).groups[0].error_code,
        ]
    };
    assert_eq!(errors(), [POLICY_VIOLATION; 2]);
    broker.await_log(&["is reached", "User:ann", RESPONSE]);
    log_in(&broker, "admin").configure(BROKER_RESOURCE, "", RESPONSE, Some("1200"));
    wait_until("the new limit", LIMIT, || errors() == [0; 2]);
    broker.await_log(&["of a limit is in use", "User:ann", RESPONSE]);
}

#[test]
fn a_pattern_that_needs_too_many_steps_fails_instead_of_not_matching() {
    const CLIENT_METRICS: i8 = 16;
    const INVALID_REQUEST: i16 = 42;
    const INVALID_REGULAR_EXPRESSION: i16 = 128;
    let broker = Broker::start_kind(Kind::Ringlog, Options::quick_groups());
    let (mut connection, long) = (broker.connect(), "x".repeat(30_000));
    let pattern = format!("{}.*", &long[..100]);
    await_coordinator(&mut connection, &long, 1);
    new_producer(&mut connection, Some(&long));
    let list =
        ListTransactionsRequest::default().with_transactional_id_pattern(Some(text(&pattern)));
    assert_eq!(
        connection.call(2, &list).error_code,
        INVALID_REGULAR_EXPRESSION
    );

    let condition = format!("client_id={pattern}");
    connection.configure(CLIENT_METRICS, "long", "match", Some(&condition));
    let mut connection = broker.connect().with_client_id(long.leak());
    let asked = connection.call(0, &GetTelemetrySubscriptionsRequest::default());
    assert_eq!(asked.error_code, INVALID_REQUEST);
}

#[test]
fn the_log_warns_of_subscriptions_to_client_metrics() {
    const CLIENT_METRICS: i8 = 16;
    const SUBSCRIPTIONS: &str = "ringlog.client.metrics.subscriptions.max";
    let broker = with_logins(SUBSCRIPTIONS, 1);
    log_in(&broker, "admin").configure(CLIENT_METRICS, "all", "interval.ms", Some("1000"));
    broker.await_log(&["100% of a limit is in use", SUBSCRIPTIONS]);
}

#[test]
fn one_tenant_cannot_use_up_the_share_sessions() {
    let broker = with_logins("group.share.max.share.sessions", 10);
    let open = |connection: &mut Connection, member: usize| {
        let request = ShareFetchRequest::default()
            .with_group_id(Some(GroupId(text("workers"))))
            .with_member_id(Some(text(&member.to_string())));
        connection.call(1, &request).error_code
    };
    let (mut ann, mut admin) = (log_in(&broker, "ann"), log_in(&broker, "admin"));
    for member in 0..10 {
        assert_eq!(open(&mut ann, member), 0);
    }
    assert_eq!(open(&mut ann, 10), SHARE_SESSION_LIMIT_REACHED);
    assert_eq!(open(&mut admin, 11), 0);
    await_metric(&broker, r#"ringlog_limit_used{limit="share_sessions"} 11"#);
    drop(ann);
    await_metric(&broker, r#"ringlog_limit_used{limit="share_sessions"} 1"#);
}

#[test]
fn one_tenant_cannot_use_up_the_share_partitions() {
    let broker = with_logins("ringlog.share.partitions.max.bytes", 100_000);
    let start = |connection: &mut Connection, number: usize| {
        let request = share_reset_request(&format!("{number:x>5000}"), "t", 0);
        wait_for("the coordinators", LIMIT, || {
            connection.call(3, &find_request("any", 0));
            let answer = connection.call(0, &request);
            let error = answer.responses.first()?.partitions[0].error_code;
            Some(error).filter(|it| !(14..=16).contains(it))
        })
    };
    let (mut ann, mut admin) = (log_in(&broker, "ann"), log_in(&broker, "admin"));
    admin.create_topic("t", 1, &[]);
    for number in 0..17 {
        assert_eq!(start(&mut ann, number), 0);
    }
    assert_eq!(start(&mut ann, 17), POLICY_VIOLATION);
    assert_eq!(start(&mut admin, 18), 0);
}

#[test]
fn one_tenant_cannot_use_up_the_fetch_sessions() {
    let options = logins().set("ringlog.fetch.sessions.max.bytes", 10_000);
    let broker = Broker::start_kind(Kind::Ringlog, options.two_shards());
    let gets_one = |connection: &mut Connection| {
        let request = fetch_request("t", 0, 0, 1000).with_max_wait_ms(0);
        connection
            .call(12, &request.with_session_epoch(0))
            .session_id
            != 0
    };
    let mut ann = log_in(&broker, "ann");
    ann.create_topic("t", 1, &[]);
    // A connection has one session, and each core its own memory.
    let mut kept = Vec::from_iter((0..60).map(|_| log_in(&broker, "ann")));
    assert!(kept.iter_mut().map(gets_one).filter(|it| *it).count() < 60);
    assert!(gets_one(&mut log_in(&broker, "admin")));
}

#[test]
fn one_tenant_cannot_use_up_the_connections() {
    let options = logins()
        .started_by(&["prlimit", "--nofile=700:700"])
        .one_shard();
    let broker = Broker::start_kind(Kind::Ringlog, options);
    let is_served = |connection: &mut Connection| {
        connection.send(0, &ApiVersionsRequest::default());
        matches!(connection.hear(LIMIT), Heard::Frame(_))
    };
    let another = || {
        let mut connection = log_in(&broker, "ann");
        is_served(&mut connection).then_some(connection)
    };
    let mut taken = Vec::from_iter(std::iter::from_fn(another).take(700));
    broker.await_log(&["is reached", "connections", "User:ann"]);

    // Nor with connections that never log in.
    let mut silent = Vec::from_iter((0..100).map(|_| broker.connect()));
    // Whatever the last one hears, the broker has accepted all of them by then.
    is_served(&mut silent[99]);
    assert!(is_served(&mut log_in(&broker, "admin")));
    assert!(taken.iter_mut().all(is_served));
    broker.await_log(&["is reached", "unauthenticated connections", "open files"]);
    drop((silent, taken.pop()));
    wait_for("the place that is free again", LIMIT, another);
}

#[test]
fn the_number_of_unfinished_logins_is_a_setting() {
    const LOGINS: &str = "ringlog.unfinished.logins.max";
    let options = logins().set(LOGINS, 2).one_shard();
    let broker = Broker::start_kind(Kind::Ringlog, options);
    let mut silent = [(); 3].map(|()| broker.connect());
    assert_eq!(silent[0].hear(LIMIT), Heard::Closed);
    broker.await_log(&["100% of a limit is in use", LOGINS]);
    broker.await_log(&["is reached", LOGINS]);
}

#[test]
fn a_fetch_leaves_open_files_for_others() {
    const PARTITIONS: i32 = 200;
    let options = Options::default()
        .started_by(&["prlimit", "--nofile=700:700"])
        .one_shard();
    let mut broker = Broker::start_kind(Kind::Ringlog, options);
    let mut client = broker.connect();
    client.create_topic("t", PARTITIONS, &[]);
    let mut request = fetch_request("t", 0, 0, 1 << 20);
    let first = request.topics[0].partitions.remove(0);
    for index in 0..PARTITIONS {
        assert_eq!(client.produce("t", index, batch(&[b"x"])), (0, 0));
        (request.topics[0].partitions).push(first.clone().with_partition(index));
    }
    broker.kill_and_restart();
    let (mut client, mut responses) = (broker.connect(), 0);
    while !request.topics[0].partitions.is_empty() {
        let parts = client.call(11, &request).responses.remove(0).partitions;
        assert!(parts.iter().all(|it| it.error_code == 0));
        let has_records = |it: &&_| matches!(it, PartitionData { records: Some(records), .. } if !records.is_empty());
        let read = parts.iter().take_while(has_records).count();
        assert!(read > 0);
        request.topics[0].partitions.drain(..read);
        responses += 1;
    }
    assert!(responses > 2, "{responses}");
}
