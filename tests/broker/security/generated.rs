//! A cluster from `ringlog generate cluster`.

use std::collections::BTreeSet;
use std::fs;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::process::{Command, Stdio};

use ringlog::protocol::ApiKey;
use tempfile::TempDir;

use super::LIMIT;
use crate::common::broker::{field, free_address, ringlog_binary};
use crate::common::client::feed;
use crate::common::cluster::Cluster;
use crate::common::http::Http;
use crate::common::metrics::value;
use crate::common::tls::{certificate, connect_with};
use crate::common::wire::read_frame;
use crate::common::{PATIENCE, wait_for, wait_until};

/// The output of the command, and its nodes.
pub(super) struct Generated {
    pub home: TempDir,
    pub cluster: Cluster,
}

impl Generated {
    pub(super) fn new(nodes: i32, options: &str) -> Generated {
        let mut generated = Generated {
            home: tempfile::tempdir().expect("a temporary directory"),
            cluster: Cluster::empty(),
        };
        let addresses = Vec::from_iter((0..nodes).map(|_| three_free_ports()));
        let hosts = Vec::from_iter(addresses.iter().map(SocketAddr::to_string)).join(",");
        let line = format!("generate cluster {hosts} --config-dir . --data-dir data {options}");
        generated.run(&line, "").expect("it writes the files");
        for (id, address) in (1..).zip(addresses) {
            generated.cluster.add_as_written(id, address, "");
            for name in ["server.properties", "tls.key", "tls.crt", "ca.crt"] {
                generated.install(id, name);
            }
            // A busy machine must not get a node fenced.
            (generated.cluster).configure(id, "broker.session.timeout.ms=6000");
        }
        generated
    }

    /// Copies a file to its node.
    pub(super) fn install(&self, id: i32, name: &str) {
        let from = self.path(&format!(
            "127.0.0.1_{}/{name}",
            self.cluster.address(id).port()
        ));
        fs::copy(from, self.cluster.path(id, name)).expect("the file was written");
    }

    pub(super) fn path(&self, name: &str) -> String {
        let path = self.home.path().join("ringlog-secure").join(name);
        path.display().to_string()
    }

    /// Runs a command, and returns its output or its error.
    pub(super) fn run(&self, line: &str, input: &str) -> Result<String, String> {
        let mut command = Command::new(ringlog_binary());
        command.current_dir(self.home.path()).stderr(Stdio::piped());
        let done = feed(command.args(line.split_whitespace()), input);
        let text = |bytes| String::from_utf8(bytes).expect("text");
        match done.status.success() {
            true => Ok(text(done.stdout)),
            false => Err(text(done.stderr)),
        }
    }

    /// Runs a command on a node with the client file of a user.
    fn run_as(&self, user: &str, id: i32, line: &str, input: &str) -> Result<String, String> {
        let (address, file) = (self.cluster.address(id), self.path(user));
        let options = format!("--server {address} --command-config {file}.properties");
        self.run(&format!("{line} {options}"), input)
    }

    fn assert_check_passes(&self, id: i32) {
        let line = "check --config server.properties --admin 127.0.0.1:0 --cores 1";
        let (code, report) = self.cluster.run(id, line);
        // The test adds this setting, which a single node does not use.
        let lines = report
            .lines()
            .filter(|it| !it.ends_with("(1): broker.session.timeout.ms"));
        let is_warning = |line: &&str| ["warning", "differs"].iter().any(|it| line.starts_with(it));
        assert_eq!((code, lines.filter(is_warning).count()), (0, 0), "{report}");
    }

    pub(super) fn password(&self) -> String {
        let client = fs::read_to_string(self.path("admin.properties")).expect("written");
        client.split('"').nth(3).expect("a password").to_owned()
    }

    /// A client that trusts the CA, but has no credentials.
    pub(super) fn https(&self, address: SocketAddr) -> Http {
        Http::at(address).trusting(&self.path("ca.crt"), None)
    }
}

/// The first of three consecutive free ports.
fn three_free_ports() -> SocketAddr {
    let is_free = |first: &SocketAddr| {
        (1..3).all(|offset| TcpListener::bind((first.ip(), first.port() + offset)).is_ok())
    };
    let mut candidates = std::iter::repeat_with(free_address);
    candidates.find(is_free).expect("an endless search")
}

#[test]
fn one_command_leads_to_an_authorized_record_and_leaves_no_port_open() {
    let mut generated = Generated::new(3, "");
    for service in ["registry", "proxy"] {
        let line = format!("ringlog.{service}.listeners=https://127.0.0.1:0");
        generated.cluster.configure(1, &line);
    }
    for id in 1..=3 {
        (generated.cluster).configure(id, "offsets.topic.num.partitions=1");
    }
    generated.assert_check_passes(1);
    generated.cluster.start(&[1, 2, 3]);
    generated.assert_check_passes(2);

    let as_admin = |line, input| generated.run_as("admin", 1, line, input).expect(line);
    as_admin("topic create orders", "");
    as_admin(
        "user add shop --password-file - --can-write orders",
        "secret",
    );
    let client = fs::read_to_string(generated.path("admin.properties")).expect("written");
    let client = client.replace("\"admin\"", "\"shop\"");
    let client = client.replace(&generated.password(), "secret");
    fs::write(generated.path("shop.properties"), client).expect("writable");
    for id in 1..=3 {
        wait_for("the user and its ACL", LIMIT, || {
            generated.run_as("shop", id, "topic orders", "").ok()
        });
    }
    let produced = generated.run_as("shop", 2, "produce orders", "hello\n");
    produced.expect("the user may write");
    assert_eq!(
        as_admin("consume orders --from earliest --count 1", ""),
        "hello\n"
    );
    let denied = generated.run_as("shop", 3, "consume orders", "");
    assert!(
        denied
            .expect_err("no ACL")
            .contains("TOPIC_AUTHORIZATION_FAILED")
    );

    assert_lag_queries_work(&generated);
    for id in 1..=3 {
        assert_closed(&generated, id);
    }
}

/// The coordinator has only one of the three partitions. It asks for the others over mTLS, and needs `ClusterAction` for that.
fn assert_lag_queries_work(generated: &Generated) {
    for line in [
        "topic create spread --partitions 3 --replicas 1",
        "group reset g --topic spread --to earliest --yes --timeout 60",
    ] {
        generated.run_as("admin", 1, line, "").expect(line);
    }
    let series = r#"ringlog_group_lag_unknown_partitions{group="g",topic="spread"}"#;
    let knows_all_lags = |id: i32| {
        let https = generated.https(generated.cluster.admin(id));
        let admin = https.logged_in("admin", &generated.password());
        let page = admin.try_text("GET /metrics", "");
        page.is_ok_and(|it| value(&it.1, series) == Some(0.0))
    };
    wait_until("the lag in all partitions", LIMIT, || {
        (1..=3).any(knows_all_lags)
    });
}

#[test]
fn a_single_node_gets_its_administrator_only_at_its_first_start() {
    let mut generated = Generated::new(1, "");
    generated.assert_check_passes(1);
    generated.cluster.start(&[1]);
    let change = "user add admin --password-file -";
    generated
        .run_as("admin", 1, change, "another")
        .expect(change);
    generated.cluster.stop(1);
    generated.cluster.start(&[1]);
    let error = generated.run_as("admin", 1, "topic list", "");
    assert!(
        error
            .expect_err("an old password")
            .contains("invalid credentials")
    );

    let line = generated.run("user hash late", "secret\n").expect("a hash");
    generated.cluster.stop(1);
    generated.cluster.configure(1, &line);
    generated.cluster.start(&[1]);
    generated
        .cluster
        .await_log(1, "applies only to a new cluster");
}

/// Tries every port on which the node's process listens.
fn assert_closed(generated: &Generated, id: i32) {
    let cluster = &generated.cluster;
    let (log, client) = (cluster.log(id), cluster.address(id));
    let ready = log.lines().find(|it| it.starts_with("ringlog ready"));
    let of_http = ["admin=", "registry=", "proxy="].map(|it| field(ready.expect("ready"), it));
    let ports = listening_ports(cluster.pid(id));
    assert_eq!(ports.len(), if id == 1 { 6 } else { 4 }, "{ports:?}");
    for port in ports {
        let address = SocketAddr::new(client.ip(), port);
        match of_http.contains(&Some(address)) {
            true => assert_http_closed(generated, address, address == cluster.admin(id)),
            false => assert_kafka_closed(generated, address, address == client),
        }
    }
}

fn assert_kafka_closed(generated: &Generated, address: SocketAddr, has_sasl: bool) {
    let (ca, foreign) = (generated.path("ca.crt"), certificate("client.pem"));
    let mut answered = Vec::new();
    for api in ApiKey::ALL {
        let mut plaintext = TcpStream::connect(address).expect("it listens");
        plaintext
            .set_read_timeout(Some(PATIENCE))
            .expect("a socket");
        assert!(!answers(&mut plaintext, *api), "{address}: {api:?}");
        if answers(&mut connect_with(address, &ca, None), *api) {
            answered.push(*api);
        }
    }
    let with_foreign = answers(
        &mut connect_with(address, &ca, Some(&foreign)),
        ApiKey::Metadata,
    );
    assert!(!with_foreign, "{address}");
    // ApiVersions also shows that the probe can get an answer.
    assert_eq!(
        answered.contains(&ApiKey::ApiVersions),
        has_sasl,
        "{address}"
    );
    let handshake = [
        ApiKey::ApiVersions,
        ApiKey::SaslHandshake,
        ApiKey::SaslAuthenticate,
    ];
    answered.retain(|api| !has_sasl || !handshake.contains(api));
    assert_eq!(answered, [], "{address}");

    if !has_sasl {
        let keystore = generated.path("node.pem");
        let parts = ["tls.key", "tls.crt"].map(|it| generated.cluster.path(1, it));
        let parts = parts.map(|it| fs::read_to_string(it).expect("installed"));
        fs::write(&keystore, parts.concat()).expect("writable");
        let mut as_node = connect_with(address, &ca, Some(&keystore));
        assert!(answers(&mut as_node, ApiKey::ApiVersions), "{address}");
    }
}

/// Sends the oldest version of a request. Its body is all zeros, which most requests read as empty lists and strings.
fn answers(stream: &mut (impl Read + Write), api: ApiKey) -> bool {
    const CORRELATION_ID: [u8; 4] = *b"seen";
    let spec = api.spec();
    let header = [
        &api.code().to_be_bytes()[..],
        &spec.min_version.to_be_bytes(),
        &CORRELATION_ID,
    ];
    let body_bytes = match api {
        ApiKey::ApiVersions => 2,
        ApiKey::Metadata => 6,
        _ => 64,
    };
    let request = [header.concat(), vec![0; body_bytes]].concat();
    let frame = [&(request.len() as u32).to_be_bytes()[..], &request].concat();
    let answer = stream.write_all(&frame).and_then(|()| read_frame(stream));
    answer.is_ok_and(|it| it.windows(4).any(|part| part == CORRELATION_ID))
}

fn assert_http_closed(generated: &Generated, address: SocketAddr, is_admin: bool) {
    let paths: &[&str] = match is_admin {
        true => &["/metrics", "/api/overview", "/api/topics", "/api/users"],
        false => &[
            "/subjects",
            "/schemas",
            "/config",
            "/topics",
            "/brokers",
            "/v3/clusters",
        ],
    };
    let (plaintext, stranger) = (Http::at(address), generated.https(address));
    let admin = stranger.logged_in("admin", &generated.password());
    let mut served = 0;
    for line in paths.iter().map(|path| format!("GET {path}")) {
        let status = |client: &Http| client.try_text(&line, "").map(|it| it.0);
        assert_ne!(status(&plaintext), Ok(200), "{line}");
        if status(&admin) != Ok(404) {
            served += 1;
            assert_eq!(status(&admin), Ok(200), "{line}");
            assert_eq!(status(&stranger), Ok(401), "{line}");
            assert_eq!(
                status(&stranger.logged_in("admin", "wrong")),
                Ok(401),
                "{line}"
            );
        }
    }
    assert!(served >= 3, "{address} serves {served} of {paths:?}");
    for probe in ["GET /health/live", "GET /health/ready"]
        .iter()
        .filter(|_| is_admin)
    {
        assert_eq!(plaintext.try_text(probe, "").map(|it| it.0), Ok(200));
    }
}

fn listening_ports(pid: u32) -> BTreeSet<u16> {
    const LISTEN: &str = "0A";
    let process = Path::new("/proc").join(pid.to_string());
    let descriptors = fs::read_dir(process.join("fd")).expect("our process");
    let targets = descriptors.filter_map(|it| fs::read_link(it.ok()?.path()).ok());
    let targets = BTreeSet::from_iter(targets.map(|it| it.display().to_string()));
    let tables = ["net/tcp", "net/tcp6"].map(|it| fs::read_to_string(process.join(it)));
    let tables = tables.map(Result::unwrap_or_default).concat();
    let port = |line: &str| {
        let fields = Vec::from_iter(line.split_whitespace());
        let is_own = fields[3] == LISTEN && targets.contains(&format!("socket:[{}]", fields[9]));
        u16::from_str_radix(fields[1].rsplit(':').next()?, 16)
            .ok()
            .filter(|_| is_own)
    };
    tables.lines().filter_map(port).collect()
}
