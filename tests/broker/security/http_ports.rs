//! No HTTP port opens what the listeners protect, and no reverse proxy makes a stranger local.

use std::io::{self, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::thread;

use kafka_protocol::messages::CreateAclsRequest;
use serde_json::json;

use crate::common::Options;
use crate::common::broker::{field, free_address};
use crate::common::cluster::Cluster;
use crate::common::http::Http;
use crate::common::sasl::log_in;
use crate::common::tls::certificate;
use crate::common::wire::{acl, text};
use crate::security::{protected, run, start};

/// Its default value, which keeps the helpers from opening the metrics.
const LISTENER: &str = "ringlog.admin.listener.name";

const USERS: &str =
    r#"a.PlainLoginModule required username="admin" password="secret" user_admin="secret";"#;

fn status(client: &Http, line: &str) -> u16 {
    client.try_text(line, "").expect("a response").0
}

/// A reverse proxy on this host, which changes no byte.
fn reverse_proxy(target: SocketAddr) -> Http {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = listener.local_addr().expect("a socket");
    thread::spawn(move || {
        for front in listener.incoming().flatten() {
            let back = TcpStream::connect(target).expect("it listens");
            for (from, to) in [(&front, &back), (&back, &front)] {
                let [mut from, mut to] = [from, to].map(|it| it.try_clone().expect("a socket"));
                thread::spawn(move || io::copy(&mut from, &mut to));
            }
        }
    });
    Http::at(address).with("x-ringlog-console", "1")
}

#[test]
fn one_listener_with_sasl_secures_every_route_but_the_probes() {
    let (mut cluster, open) = (Cluster::empty(), free_address());
    let settings = format!(
        "log.dirs=data\nlisteners=PLAINTEXT://{open},SASL_PLAINTEXT://{}\nsasl.enabled.mechanisms=PLAIN\n\
         listener.name.sasl_plaintext.plain.sasl.jaas.config={USERS}\n{LISTENER}=\n\
         ringlog.registry.listeners=http://127.0.0.1:0",
        free_address()
    );
    cluster.add_as_written(1, open, &settings);
    cluster.start(&[1]);
    let stranger = reverse_proxy(cluster.admin(1));
    let names = include_str!("../released/names.txt").lines();
    let routes = names.filter_map(|it| it.strip_prefix("route "));
    for route in routes.filter(|it| *it != "GET /") {
        let expected = if route.contains("/health/") { 200 } else { 401 };
        assert_eq!(status(&stranger, route), expected, "{route}");
    }
    let admin = stranger.logged_in("admin", "secret");
    admin.ok("POST /api/topic/create", json!({"name": "orders"}));
    assert_eq!(status(&admin, "GET /metrics"), 200);

    cluster.stop(1);
    cluster.configure(1, "ringlog.admin.metrics.public=true");
    cluster.start(&[1]);
    let stranger = Http::at(cluster.admin(1));
    assert_eq!(status(&stranger, "GET /metrics"), 200);
    assert_eq!(status(&stranger, "GET /api/overview"), 401);

    // An operator who opens the admin port does not open the registry.
    cluster.stop(1);
    cluster.configure(1, &format!("{LISTENER}=PLAINTEXT"));
    cluster.start(&[1]);
    let log = cluster.log(1);
    let ready = log.lines().find(|it| it.starts_with("ringlog ready"));
    let registry = field(ready.expect("ready"), "registry=").expect("the registry is on");
    assert_eq!(status(&Http::at(cluster.admin(1)), "GET /api/topics"), 200);
    assert_eq!(status(&Http::at(registry), "GET /subjects"), 401);
}

#[test]
fn a_dedicated_controller_has_the_users_of_its_listener() {
    let (mut cluster, address) = (Cluster::empty(), free_address());
    let settings = format!(
        "process.roles=controller\nlog.dirs=data\nlisteners=CONTROLLER://{address}\n\
         controller.quorum.bootstrap.servers={address}\nlistener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT\n\
         sasl.enabled.mechanisms=PLAIN\nsasl.mechanism.controller.protocol=PLAIN\n\
         listener.name.controller.plain.sasl.jaas.config={USERS}\n{LISTENER}="
    );
    cluster.add(1, address, &settings);
    cluster.start(&[1]);
    let stranger = Http::at(cluster.admin(1));
    assert_eq!(status(&stranger, "GET /metrics"), 401);
    assert_eq!(status(&stranger, "GET /health/live"), 200);
    let admin = stranger.logged_in("admin", "secret");
    assert_eq!(status(&admin, "GET /metrics"), 200);
}

#[test]
fn a_listener_with_mtls_secures_the_admin_port() {
    let options = Options::default()
        .with_protocol("SSL")
        .set("ssl.keystore.location", certificate("broker.pem"))
        .set("ssl.truststore.location", certificate("authority.pem"))
        .set("ssl.client.auth", "required");
    let broker = start(options.set(LISTENER, ""));
    let stranger = Http::at(broker.admin());
    assert_eq!(status(&stranger, "GET /metrics"), 403);
    assert_eq!(status(&stranger, "GET /health/ready"), 200);
    let alice = stranger.encrypted(Some("client.pem"));
    assert_eq!(status(&alice, "GET /metrics"), 200);
}

#[test]
fn acls_apply_to_an_admin_port_without_authentication() {
    let broker = start(Options::default().with_acls().set(LISTENER, ""));
    for line in ["GET /metrics", "GET /api/clients/refusals"] {
        assert_eq!(status(&Http::at(broker.admin()), line), 403, "{line}");
    }
}

#[test]
fn without_settings_only_the_local_user_writes_and_reads_records() {
    let broker = start(Options::default());
    run(&broker, &["topic", "create", "orders"]);
    let stranger = reverse_proxy(broker.admin());
    let orders = || json!({"name": "orders"});
    assert_eq!(stranger.call("POST /api/topic/delete", orders()).0, 403);
    assert_eq!(status(&stranger, "GET /api/records?topic=orders"), 403);

    let local = Http::console(broker.admin());
    local.get("/api/records?topic=orders");
    local.ok("POST /api/topic/delete", orders());

    let url = stranger.get("/api/session")["key_url"].take();
    let url = url.as_str().expect("a URL");
    let key_port = Http::at(url["http://".len()..url.len() - 1].parse().expect(url));
    for (origin, expected) in [("http://localhost:9644", 200), ("http://example.org", 403)] {
        assert_eq!(status(&key_port.with("origin", origin), "GET /"), expected);
    }
}

#[test]
fn a_page_cannot_read_the_metrics_by_dns_rebinding() {
    let broker = start(Options::default());
    for (agent, expected) in [("Prometheus/3", " 200 "), ("Mozilla/5.0", " 403 ")] {
        let mut stream = TcpStream::connect(broker.admin()).expect("it listens");
        let head = format!("Host: rebound.example\r\nAccept-Language: en\r\nUser-Agent: {agent}");
        write!(stream, "GET /metrics HTTP/1.0\r\n{head}\r\n\r\n").expect("it reads");
        let answer = io::read_to_string(stream).expect("an answer");
        assert!(answer[..13].ends_with(expected), "{answer:.100}");
    }
}

#[test]
fn an_acl_for_the_loopback_address_admits_nobody_through_a_reverse_proxy() {
    const ALL: i8 = 2;
    const ALLOW: i8 = 3;
    let options = protected("SASL_PLAINTEXT").set(LISTENER, "PLAINTEXT");
    let broker = start(options.with_registry().with_proxy());
    let rules = [(2, "*"), (4, "kafka-cluster")].map(|(kind, name)| {
        let rule = acl(kind, name, "User:ann").with_host(text("127.0.0.1"));
        rule.with_operation(ALL).with_permission_type(ALLOW)
    });
    let mut admin = log_in(&broker, "admin");
    admin.create_topic("orders", 1, &[]);
    let request = CreateAclsRequest::default().with_creations(rules.to_vec());
    assert_eq!(admin.call(2, &request).results[0].error_code, 0);
    let registry = broker.registry().logged_in("admin", "secret");
    registry.register("orders-value", r#""string""#);

    let statuses = [
        (broker.admin(), "GET /metrics"),
        (broker.admin(), "GET /api/records?topic=orders"),
        (
            broker.registry().address,
            "GET /subjects/orders-value/versions",
        ),
        (broker.proxy().address, "GET /topics/orders"),
    ]
    .map(|(port, line)| status(&reverse_proxy(port).logged_in("ann", "secret"), line));
    assert_eq!(statuses, [403; 4]);
}
