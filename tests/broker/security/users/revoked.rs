//! A connection ends with the password or the token of its login.

use std::fs;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use kafka_protocol::messages::{
    ApiVersionsRequest, CreateDelegationTokenRequest, CreateDelegationTokenResponse,
    ExpireDelegationTokenRequest,
};

use super::{delete_password, log_in_with, set_password, with_scram};
use crate::common::broker::free_address;
use crate::common::cluster::{CONTROLLER, Cluster};
use crate::common::sasl::{Scram, authenticate, log_in};
use crate::common::wire::{Connection, Heard, batch, fetch_request};
use crate::common::{Broker, wait_until};
use crate::security::{LIMIT, start};

fn is_served(connection: &mut Connection) -> bool {
    connection.send(0, &ApiVersionsRequest::default());
    !matches!(connection.hear(LIMIT), Heard::Closed)
}

#[test]
fn a_connection_ends_with_its_password() {
    let broker = start(with_scram());
    let mut admin = log_in(&broker, "admin");
    admin.create_topic("orders", 1, &[]);
    let connect = |user, password| log_in_with(broker.address(), user, password).expect(user);
    for user in ["ann", "bob"] {
        assert_eq!(set_password(&mut admin, user, "old", 4096), 0);
    }
    let [mut idle, mut reader, mut bob] = ["ann", "ann", "bob"].map(|it| connect(it, "old"));
    let fetch = fetch_request("orders", 0, 0, 1000).with_max_wait_ms(600_000);
    reader.send(11, &fetch);
    let mut slow = broker.connect();
    let begun = Scram::begin(&mut slow, "ann", false).expect("a challenge");

    assert_eq!(set_password(&mut admin, "ann", "new", 4096), 0);
    assert_eq!(admin.produce("orders", 0, batch(&[b"secret"])), (0, 0));
    assert!(matches!(reader.hear(LIMIT), Heard::Closed));
    assert!(matches!(idle.hear(LIMIT), Heard::Closed));
    // A refusal would be final for a client whose password was only set again.
    assert_eq!(begun.finish(&mut slow, "old"), Ok(0));
    assert!(!is_served(&mut slow));

    let mut ann = connect("ann", "new");
    assert_eq!(delete_password(&mut admin, "ann"), 0);
    assert!(!is_served(&mut ann));
    assert!(is_served(&mut bob));

    // A change of one's own user takes several requests. Nothing else may follow them.
    assert_eq!(set_password(&mut bob, "bob", "new", 4096), 0);
    assert_eq!(delete_password(&mut bob, "bob"), 0);
    assert!(!is_served(&mut bob));
}

fn use_token(broker: &Broker, token: &CreateDelegationTokenResponse) -> Result<Connection, i16> {
    let (mut connection, password) = (broker.connect(), BASE64_STANDARD.encode(&token.hmac));
    Scram::begin(&mut connection, &token.token_id, true)?.finish(&mut connection, &password)?;
    Ok(connection)
}

#[test]
fn a_connection_ends_with_its_token_and_a_token_with_its_owner() {
    let broker = start(with_scram());
    let mut admin = log_in(&broker, "admin");
    assert_eq!(set_password(&mut admin, "bob", "hush", 4096), 0);
    let mut bob = log_in_with(broker.address(), "bob", "hush").expect("a login");
    let create = CreateDelegationTokenRequest::default().with_max_lifetime_ms(-1);
    let (kept, of_admin) = (bob.call(3, &create), admin.call(3, &create));
    let mut lasting = use_token(&broker, &kept).expect("a login");
    for period_ms in [-1, 0, 200] {
        let token = bob.call(3, &create);
        let mut connection = use_token(&broker, &token).expect("a login");
        let expire = ExpireDelegationTokenRequest::default()
            .with_hmac(token.hmac)
            .with_expiry_time_period_ms(period_ms);
        assert_eq!(bob.call(2, &expire).error_code, 0);
        wait_until("the end of the connection", LIMIT, || {
            !is_served(&mut connection)
        });
    }
    assert!(is_served(&mut lasting));
    assert_eq!(delete_password(&mut admin, "bob"), 0);
    assert!(!is_served(&mut lasting));
    assert!(use_token(&broker, &kept).is_err());
    assert!(use_token(&broker, &of_admin).is_ok());
}

/// The settings with which a node authenticates as these SCRAM users, to the controller and to brokers.
fn as_users(users: [&str; 2]) -> String {
    let line = |(listener, user)| {
        format!(
            "listener.name.{listener}.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule \
             required username={user} password=hush;\n"
        )
    };
    ["controller", "internal"]
        .into_iter()
        .zip(users)
        .map(line)
        .collect()
}

/// A controller with the SCRAM user `boss`, and two brokers with `one` and `two`. The second one connects to the first as `inner`.
/// The controller also has the PLAIN user `admin`.
pub(super) fn cluster_with_own_users() -> Cluster {
    let (mut cluster, controller) = (Cluster::empty(), free_address());
    let users =
        ["boss", "one", "two", "inner"].map(|it| ringlog_net::users::credentials(it, "hush"));
    let users = users
        .map(|it| ringlog::sasl::verifier::format(&it[0]))
        .join(",");
    let all = format!(
        "controller.quorum.bootstrap.servers={controller}\nlog.dirs=data\nsasl.enabled.mechanisms=SCRAM-SHA-256\n\
         listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT,INTERNAL:SASL_PLAINTEXT\n\
         sasl.mechanism.controller.protocol=SCRAM-SHA-256\nsasl.mechanism.inter.broker.protocol=SCRAM-SHA-256\n"
    );
    let settings = format!(
        "{all}{}process.roles=controller\nlisteners=CONTROLLER://{controller}\nringlog.scram.initial.users={users}\n\
         sasl.enabled.mechanisms=SCRAM-SHA-256,PLAIN\n\
         listener.name.controller.plain.sasl.jaas.config=a.PlainLoginModule required user_admin=\"secret\";\n",
        as_users(["boss"; 2])
    );
    cluster.add(CONTROLLER, controller, &settings);
    for (id, users) in [(1, ["one"; 2]), (2, ["two", "inner"])] {
        let [address, internal] = [(); 2].map(|()| free_address());
        let settings = format!(
            "{all}{}process.roles=broker\nlisteners=PLAINTEXT://{address},INTERNAL://{internal}\n\
             inter.broker.listener.name=INTERNAL\n",
            as_users(users)
        );
        cluster.add(id, address, &settings);
    }
    cluster.start(&[CONTROLLER, 1, 2]);
    cluster
}

pub(super) fn at_controller(cluster: &Cluster) -> Connection {
    let mut connection = cluster.connect(CONTROLLER);
    authenticate(&mut connection, "admin", "secret");
    connection
}

#[test]
fn a_cluster_ends_the_connections_of_clients_but_not_those_of_nodes() {
    let mut cluster = cluster_with_own_users();
    cluster.create("orders", [1, 2], "2");
    cluster.write(1, "orders", 1);
    assert_eq!(
        set_password(&mut at_controller(&cluster), "ann", "old", 4096),
        0
    );
    let mut ann = None;
    wait_until("the user", LIMIT, || {
        ann = log_in_with(cluster.address(CONTROLLER), "ann", "old").ok();
        ann.is_some()
    });
    let mut ann = ann.expect("a login");

    // Neither this broker nor the controller can tell that the other broker lacks the new password.
    let mut admin = cluster.connect(1);
    for user in ["inner", "ann"] {
        assert_eq!(set_password(&mut admin, user, "new", 4096), 0);
    }
    wait_until("the end of the connection", LIMIT, || !is_served(&mut ann));
    cluster.write(1, "orders", 1);
    let (code, said) = cluster.run(2, "topic create later");
    assert_eq!(code, 0, "{said}");

    // The documented rotation.
    fs::write(cluster.path(1, "password"), "hush").expect("writable");
    assert_eq!(
        cluster.run(1, "user add next --password-file password").0,
        0
    );
    cluster.stop(2);
    cluster.configure(2, &as_users(["next"; 2]));
    cluster.start(&[2]);
    wait_until("the removal", LIMIT, || {
        delete_password(&mut admin, "two") == 0
    });
    cluster.await_isr(1, "orders", 2);
    cluster.write(1, "orders", 1);
}
