//! The limits that clients can use up, with more than one principal.

use kafka_protocol::messages::{
    FindCoordinatorRequest, GroupId, InitProducerIdRequest, SaslAuthenticateRequest,
    SaslHandshakeRequest, ShareFetchRequest, TransactionalId,
};

use super::{BROKER, LIMIT};
use crate::common::broker::Kind;
use crate::common::metrics::get;
use crate::common::wire::{Connection, text};
use crate::common::{Broker, Options, wait_for};

const POLICY_VIOLATION: i16 = 44;
const SHARE_SESSION_LIMIT_REACHED: i16 = 133;
const IDS: &str = "ringlog.transactional.ids.max.bytes";

fn with_logins(setting: &str, value: usize) -> Broker {
    let users = r#"a.PlainLoginModule required user_admin="secret" user_ann="secret";"#;
    let protocols = "CONTROLLER:PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT";
    let options = Options::quick_groups()
        .set("listener.security.protocol.map", protocols)
        .set("sasl.enabled.mechanisms", "PLAIN")
        .set("listener.name.plaintext.plain.sasl.jaas.config", users)
        .set("transaction.state.log.num.partitions", 1)
        .set("group.share.max.size", 10);
    Broker::start_kind(Kind::Ringlog, options.set(setting, value))
}

fn log_in(broker: &Broker, user: &str) -> Connection {
    let mut connection = Connection::open(broker.address());
    let choice = SaslHandshakeRequest::default().with_mechanism(text("PLAIN"));
    assert_eq!(connection.call(1, &choice).error_code, 0);
    let message = format!("\0{user}\0secret");
    let login = SaslAuthenticateRequest::default().with_auth_bytes(message.into());
    assert_eq!(connection.call(1, &login).error_code, 0);
    connection
}

/// Waits until the coordinator has loaded.
fn init(connection: &mut Connection, id: &str) -> i16 {
    let find = FindCoordinatorRequest::default()
        .with_key(text("any"))
        .with_key_type(1);
    let request = InitProducerIdRequest::default()
        .with_transactional_id(Some(TransactionalId(text(id))))
        .with_transaction_timeout_ms(60_000);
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

fn await_metric(broker: &Broker, line: &str) {
    let admin = broker.admin().expect("an admin port");
    wait_for(line, LIMIT, || {
        let page = get(admin, "/metrics");
        page.lines().any(|it| it == line).then_some(())
    });
}

#[test]
fn one_tenant_cannot_use_up_the_transactional_ids() {
    let mut broker = with_logins(IDS, 1_000_000);
    let mut ann = log_in(&broker, "ann");
    assert_eq!(take_all(&mut ann, "a"), 29);
    assert_eq!(init(&mut log_in(&broker, "admin"), "first"), 0);
    assert_eq!(init(&mut ann, &format!("a{:x>30000}", 0)), 0, "a known id");
    await_metric(
        &broker,
        r#"ringlog_limit_refusals_total{limit="transactional_ids"} 1"#,
    );
    for parts in [["of a limit is in use", IDS], ["is reached", IDS]] {
        wait_for("the log line", LIMIT, || {
            let is_it = |line: &str| parts.iter().all(|it| line.contains(it));
            let log = broker.log();
            let mut lines = log.lines().filter(|line| line.contains("User:ann"));
            lines.any(is_it).then_some(())
        });
    }

    broker.kill();
    broker.restart();
    let (mut ann, mut admin) = (log_in(&broker, "ann"), log_in(&broker, "admin"));
    assert_eq!(take_all(&mut ann, "b"), 3);
    assert_eq!(init(&mut admin, "second"), 0);

    admin.configure(BROKER, "", IDS, Some("2000000"));
    wait_for("the new limit", LIMIT, || {
        (init(&mut ann, &"c".repeat(30_000)) == 0).then_some(())
    });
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
