//! Mistakes with which a node starts, but waits forever.

use std::net::TcpListener;
use std::{fs, thread};

use serde_json::json;

use super::{PLAIN_MODULE, SCRAM_MODULE, check, obstacles, protocols, two_voters};
use crate::common::broker::free_address;
use crate::common::cluster::Cluster;
use crate::common::provider::Provider;
use crate::common::tls::certificate;

const AUTHORIZER: &str =
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";

/// The two listeners between nodes, each with the setting that names its mechanism.
const LISTENERS: [(&str, &str); 2] = [
    ("controller", "sasl.mechanism.controller.protocol"),
    ("internal", "sasl.mechanism.inter.broker.protocol"),
];

fn keystore() -> String {
    format!("ssl.keystore.location={}\n", certificate("broker.pem"))
}

fn stores() -> String {
    format!(
        "{}ssl.truststore.location={}\n",
        keystore(),
        certificate("authority.pem")
    )
}

/// Settings with which nodes authenticate as `node` on a listener.
fn login((listener, setting): (&str, &str), mechanism: &str, options: &str) -> String {
    let module = if mechanism == "PLAIN" {
        PLAIN_MODULE
    } else {
        SCRAM_MODULE
    };
    format!(
        "sasl.enabled.mechanisms={mechanism}\n{setting}={mechanism}\n\
         listener.name.{listener}.{}.sasl.jaas.config={module} username=\"node\" password=\"hush\" {options};\n",
        mechanism.to_lowercase()
    )
}

/// Checks the first node of a new cluster, in which one listener has this protocol. Nothing is expected if `expected` is empty.
fn assert_finds(listener: &str, protocol: &str, settings: &str, expected: &str) {
    let (cluster, _) = two_voters();
    let map = match listener {
        "controller" => protocols(protocol, "PLAINTEXT"),
        _ => protocols("PLAINTEXT", protocol),
    };
    cluster.configure(1, &format!("{map}{settings}"));
    let mut found = check(&cluster, 1, "cannot run");
    // With an authorizer, the other listener has an obstacle of its own.
    found.retain(|it| !it.contains("anonymous") || it.contains(&listener.to_uppercase()));
    assert_eq!(
        found.len(),
        usize::from(!expected.is_empty()),
        "{settings}: {found:?}"
    );
    for line in found {
        assert!(
            line.contains(expected) && !line.contains("hush"),
            "{settings}: {line}"
        );
        assert!(line.contains(&listener.to_uppercase()), "{line}");
    }
}

#[test]
fn check_finds_certificates_that_nodes_would_reject() {
    let mtls = format!("{}ssl.client.auth=required\n", stores());
    let stranger = certificate("trust/root.pem");
    for (listener, _) in LISTENERS {
        let [internal, own, other] = [(); 3].map(|()| free_address().port());
        let port = if listener == "internal" {
            internal
        } else {
            own
        };
        let elsewhere = format!(
            "advertised.listeners={listener}://127.0.0.2:{port}\n\
             listeners=CLIENTS://127.0.0.1:0,INTERNAL://:{internal},CONTROLLER://:{own}\n\
             controller.quorum.bootstrap.servers=127.0.0.2:{own},127.0.0.1:{other}"
        );
        for (settings, expected) in [
            (mtls.clone(), ""),
            (keystore(), "set ssl.truststore.location"),
            (
                format!("{}ssl.truststore.location={stranger}", keystore()),
                "its issuer is unknown",
            ),
            (
                format!("{}{elsewhere}", stores()),
                "no subjectAltName 127.0.0.2",
            ),
            (
                format!("{mtls}ssl.principal.mapping.rules=RULE:^OU=(.*)$/$1/"),
                "add a rule",
            ),
            (
                format!("{mtls}{AUTHORIZER}"),
                "add User:O=Ringlog,CN=broker to super.users",
            ),
            (
                format!("{mtls}{AUTHORIZER}\nsuper.users=User:O=Ringlog,CN=broker"),
                "",
            ),
            (format!("{}{AUTHORIZER}", stores()), "require SASL or mTLS"),
        ] {
            assert_finds(listener, "SSL", &settings, expected);
        }
    }
}

#[test]
fn check_finds_credentials_that_cannot_work() {
    for listener in LISTENERS {
        let plain = login(listener, "PLAIN", "user_node=\"hush\"");
        let open = format!("{plain}{AUTHORIZER}\nallow.everyone.if.no.acl.found=true");
        let needs_super_user = if listener.0 == "controller" {
            "add User:node"
        } else {
            ""
        };
        for (settings, expected) in [
            (plain.clone(), ""),
            (
                login(listener, "PLAIN", "user_other=\"hush\""),
                "add the option user_node",
            ),
            (
                login(listener, "PLAIN", "user_node=\"hush2\""),
                "give both the same value",
            ),
            (
                format!("{plain}sasl.enabled.mechanisms=SCRAM-SHA-256"),
                "offers only SCRAM-SHA-256",
            ),
            (
                login(listener, "SCRAM-SHA-512", ""),
                "does not exist in a new cluster",
            ),
            (
                format!("{plain}{AUTHORIZER}\nsuper.users=User:admin"),
                "add User:node to super.users",
            ),
            (format!("{plain}{AUTHORIZER}\nsuper.users=User:node"), ""),
            (open, needs_super_user),
        ] {
            assert_finds(listener.0, "SASL_PLAINTEXT", &settings, expected);
        }
    }
}

#[test]
fn nodes_that_use_scram_start_once_the_advice_is_followed() {
    let (mut cluster, _) = two_voters();
    let logins = LISTENERS.map(|it| login(it, "SCRAM-SHA-512", "")).concat();
    let protocols = protocols("SASL_PLAINTEXT", "SASL_PLAINTEXT");
    for id in [1, 2] {
        let authorizer = format!("{AUTHORIZER}\nsuper.users=User:node");
        cluster.configure(id, &format!("{protocols}{logins}{authorizer}"));
    }
    let found = obstacles(&cluster, 1);
    let advice = found.split('`').nth(1).expect("a command");
    let hash = |password: &str| {
        fs::write(cluster.path(1, "FILE"), password).expect("writable");
        let (_, said) = cluster.run(1, &advice.replace("ringlog ", ""));
        said.lines().next().expect("a setting").to_owned()
    };
    cluster.configure(1, &hash("other"));
    assert!(obstacles(&cluster, 1).contains("that user has a different password"));
    let setting = hash("hush");
    for id in [1, 2] {
        cluster.configure(id, &setting);
        assert_eq!(obstacles(&cluster, id), "");
    }
    cluster.start(&[1, 2]);
    cluster.await_log(2, "this controller is a voter");
    assert_eq!(obstacles(&cluster, 2), "");
}

#[test]
fn check_verifies_the_oauth_token_of_the_node() {
    let (provider, home) = (Provider::start(), tempfile::tempdir().expect("a directory"));
    let file = home.path().join("token");
    let settings = format!(
        "sasl.enabled.mechanisms=OAUTHBEARER\nsasl.mechanism.controller.protocol=OAUTHBEARER\n\
         sasl.oauthbearer.jwks.endpoint.url={}\nsasl.oauthbearer.token.endpoint.url=file:{}\n\
         sasl.oauthbearer.expected.issuer=id\nsasl.oauthbearer.expected.audience=kafka\n{AUTHORIZER}\nsuper.users=User:node",
        provider.url("http", "keys"),
        file.display()
    );
    for (user, claims, expected) in [
        ("node", json!({}), ""),
        (
            "node",
            json!({"aud": "other"}),
            "rejects the node's own OAuth token",
        ),
        ("other", json!({}), "add User:other to super.users"),
    ] {
        fs::write(&file, provider.token(user, claims)).expect("writable");
        assert_finds("controller", "SASL_PLAINTEXT", &settings, expected);
    }
}

#[test]
fn check_finds_addresses_that_do_not_lead_to_the_controller() {
    let (cluster, [own, other]) = two_voters();
    assert_eq!(obstacles(&cluster, 1), "");
    let absent = format!("the controller {other} does not answer");
    assert!(check(&cluster, 1, "note").concat().contains(&absent));
    let (clients, wrong) = (cluster.address(1), free_address());
    for (setting, expected) in [
        (
            format!("controller.quorum.bootstrap.servers={wrong},{other}"),
            "does not list this controller",
        ),
        (
            format!("controller.quorum.voters=1@{clients},2@{other}"),
            "is the listener CLIENTS for clients",
        ),
        (
            format!("controller.quorum.voters=1@{wrong},2@{other}"),
            "so no node would reach it",
        ),
    ] {
        cluster.configure(1, &setting);
        let found = obstacles(&cluster, 1);
        assert!(
            found.contains(expected) && found.contains(&own.port().to_string()),
            "{found}"
        );
    }

    let path = cluster.path(2, "server.properties");
    let settings = fs::read_to_string(&path).expect("readable");
    let unnamed = settings.replace("controller.listener.names=CONTROLLER\n", "");
    fs::write(&path, unnamed).expect("writable");
    let found = obstacles(&cluster, 2);
    assert!(found.contains("set controller.listener.names="), "{found}");
}

#[test]
fn a_proxy_in_front_of_a_stopped_controller_does_not_fail_the_check() {
    let (cluster, [_, other]) = two_voters();
    let proxy = TcpListener::bind(other).expect("a free port");
    thread::spawn(move || proxy.incoming().for_each(drop));
    for protocol in ["PLAINTEXT", "SSL"] {
        cluster.configure(1, &(protocols(protocol, "PLAINTEXT") + &stores()));
        assert_eq!(obstacles(&cluster, 1), "");
        let notes = check(&cluster, 1, "note").concat();
        assert!(notes.contains("closes every connection"), "{notes}");
    }
}

#[test]
fn check_and_the_logs_name_what_differs_between_two_controllers() {
    let (mut cluster, [first, second]) = two_voters();
    let sasl = protocols("SASL_PLAINTEXT", "PLAINTEXT")
        + &login(LISTENERS[0], "PLAIN", "user_node=\"hush\"");
    let (plaintext, tls) = (
        protocols("PLAINTEXT", "PLAINTEXT"),
        protocols("SSL", "PLAINTEXT") + &stores(),
    );
    cluster.launch(1);
    cluster.await_log(1, "this controller has no metadata yet");
    for (settings, expected) in [
        (
            format!("{tls}node.id=2"),
            "stopping, its listener may not use TLS",
        ),
        (sasl.clone(), "the listener does not use SASL"),
        (format!("{plaintext}node.id=1"), "also has node.id=1"),
        (
            format!("node.id=2\ncontroller.quorum.voters=3@{first},2@{second}"),
            "has node.id=1: correct",
        ),
    ] {
        cluster.configure(2, &settings);
        let found = obstacles(&cluster, 2);
        assert!(found.contains(expected), "{settings}: {found}");
    }

    cluster.configure(2, &format!("controller.quorum.voters=\n{tls}"));
    cluster.launch(2);
    cluster.await_log(
        1,
        "the client uses TLS, but the listener CONTROLLER does not",
    );
    cluster.await_log(1, "does not use TLS, but its listener may require it");
    cluster.await_log(
        2,
        "the client does not use TLS, but the listener CONTROLLER requires it: if the client is a node",
    );
    cluster.await_log(2, "stopping, its listener may not use TLS");

    cluster.kill(&[2]);
    cluster.configure(2, &sasl);
    cluster.launch(2);
    cluster.await_log(1, "its listener requires SASL");
}

#[test]
fn a_waiting_broker_logs_the_cause_after_the_controller_has_started() {
    let [controller, address] = [(); 2].map(|()| free_address());
    let mut cluster = Cluster::empty();
    let common = format!("log.dirs=data\ncontroller.quorum.bootstrap.servers={controller}\n");
    let tls = protocols("SSL", "PLAINTEXT") + &keystore();
    let own = format!("process.roles=controller\nlisteners=CONTROLLER://{controller}\n");
    cluster.add(1, controller, &format!("{common}{own}{tls}"));
    cluster.add(
        2,
        address,
        &format!("{common}process.roles=broker\nlisteners=PLAINTEXT://{address}"),
    );
    cluster.launch(2);
    cluster.await_log(2, "retrying until a controller answers");
    cluster.launch(1);
    cluster.await_log(2, "does not use TLS, but its listener may require it");
    cluster.await_log(1, "no truststore is set");
}

#[test]
fn check_compares_the_inter_broker_user_with_those_of_the_running_cluster() {
    let (mut cluster, _) = two_voters();
    let scram =
        protocols("PLAINTEXT", "SASL_PLAINTEXT") + &login(LISTENERS[1], "SCRAM-SHA-256", "");
    for id in [1, 2] {
        cluster.configure(
            id,
            &format!("{scram}controller.quorum.auto.join.enable=false"),
        );
    }
    cluster.start(&[1, 2]);
    cluster.await_log(2, "that user does not exist");
    cluster.stop(2);
    let add = |password: &str| {
        fs::write(cluster.path(1, "password"), password).expect("writable");
        assert_eq!(
            cluster.run(1, "user add node --password-file password").0,
            0
        );
    };
    add("other");
    assert!(obstacles(&cluster, 2).contains("that user has a different password"));
    add("hush");
    assert_eq!(obstacles(&cluster, 2), "");
    cluster.swap(2, "data", "lost");
    assert_eq!(obstacles(&cluster, 2), "");

    let clients = cluster.address(1);
    cluster.configure(
        2,
        &format!("controller.quorum.bootstrap.servers={clients}\nringlog.quorum.enable=true"),
    );
    assert!(obstacles(&cluster, 2).contains("a broker's listener for clients"));
}

#[test]
fn the_inter_broker_listener_fails_the_check_only_if_there_are_other_brokers() {
    for (brokers, label, level) in [(1, "warning", "WARN"), (2, "cannot run", "ERROR")] {
        let mut cluster = Cluster::with_controller(brokers);
        cluster.stop(1);
        cluster.configure(1, AUTHORIZER);
        let found = check(&cluster, 1, label).concat();
        assert!(found.contains("inter-broker listener"), "{label}: {found}");
        assert_eq!(obstacles(&cluster, 1).is_empty(), brokers == 1);

        cluster.launch(1);
        cluster.await_log(1, "no replica would get in sync");
        let log = cluster.log(1);
        let mut lines = log.lines().filter(|it| it.contains("no replica would"));
        assert!(lines.all(|it| it.contains(level)), "{log}");
    }
}
