//! Listeners mean what they mean to Java.

use std::fs;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, TcpStream};
use std::process::{Child, Command, Stdio};

use kafka_protocol::messages::CreateAclsRequest;

use crate::common::broker::{free_address, ringlog_binary};
use crate::common::mount::may_mount;
use crate::common::wire::{Connection, acl, text};
use crate::common::{PATIENCE, is_ringlog, wait_until};

/// A broker with settings from variables only.
struct Server {
    child: Child,
    port: u16,
    _home: tempfile::TempDir,
}

impl Server {
    /// `before` is a script that runs first, in the broker's directory.
    fn start(starter: &[&str], before: &str, host: &str, variables: &[(&str, &str)]) -> Server {
        let (home, port) = (
            tempfile::tempdir().expect("a temporary directory"),
            free_address().port(),
        );
        let mut command = Command::new("env");
        command.args(starter).args([
            "sh",
            "-ec",
            &format!("{before}\nexec \"$0\" --admin=127.0.0.1:0 --cores=1"),
        ]);
        command
            .arg(ringlog_binary())
            .current_dir(home.path())
            .envs(variables.iter().copied());
        command.env("KAFKA_LISTENERS", format!("PLAINTEXT://{host}:{port}"));
        let child = command
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .expect("a shell");
        let server = Server {
            child,
            port,
            _home: home,
        };
        wait_until("the listener on 127.0.0.1", PATIENCE, || {
            TcpStream::connect(server.v4()).is_ok()
        });
        server
    }

    fn v4(&self) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.port).into()
    }

    fn v6(&self) -> SocketAddr {
        (Ipv6Addr::LOCALHOST, self.port).into()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.child.kill().and_then(|()| self.child.wait());
    }
}

#[test]
fn any_address_serves_both_families_and_knows_clients_by_ipv4() {
    if !is_ringlog() || TcpListener::bind((Ipv6Addr::LOCALHOST, 0)).is_err() {
        return;
    }
    let variables = [
        ("KAFKA_ADVERTISED_LISTENERS", "PLAINTEXT://localhost:1"),
        (
            "KAFKA_AUTHORIZER_CLASS_NAME",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        ),
        ("KAFKA_ALLOW_EVERYONE_IF_NO_ACL_FOUND", "true"),
    ];
    for host in ["", "0.0.0.0", "[::]"] {
        let server = Server::start(&[], "", host, &variables);
        let (mut v4, mut v6) = (Connection::open(server.v4()), Connection::open(server.v6()));
        v6.create_topic("t", 1, &[]);
        let rule = acl(2, "t", "User:*").with_host(text("127.0.0.1"));
        let rule = rule.with_operation(2).with_permission_type(3);
        v6.call(2, &CreateAclsRequest::default().with_creations(vec![rule]));
        let errors = [&mut v4, &mut v6].map(|it| it.metadata("t").topics[0].error_code);
        assert_eq!(errors, [0, 29], "{host}");
    }
    let server = Server::start(
        &[],
        "",
        "",
        &[("KAFKA_OPTS", "-Djava.net.preferIPv4Stack=true")],
    );
    assert!(TcpStream::connect(server.v6()).is_err());
}

#[test]
fn accepted_connections_have_keepalive() {
    if !is_ringlog() {
        return;
    }
    let server = Server::start(&[], "", "127.0.0.1", &[]);
    let mut connection = Connection::open(server.v4());
    connection.metadata("t");
    let client = connection.stream().local_addr().expect("an address").port();
    let ends = [format!(":{:04X}", server.port), format!(":{client:04X}")];
    wait_until(
        "the timer of keepalive, which has the number 2",
        PATIENCE,
        || {
            let table = fs::read_to_string("/proc/net/tcp").expect("the kernel's table");
            table.lines().any(|line| {
                let fields = Vec::from_iter(line.split_whitespace());
                fields[1].ends_with(&ends[0])
                    && fields[2].ends_with(&ends[1])
                    && fields[5].starts_with("02:")
            })
        },
    );
}

#[test]
fn names_resolve_as_in_java_with_the_hosts_file_of_debian() {
    if !is_ringlog() || !may_mount("names_resolve_as_in_java_with_the_hosts_file_of_debian") {
        return;
    }
    let before = r"printf '127.0.0.1 localhost\n::1 localhost ip6-localhost\n127.0.1.1 box.example.org box\n' > hosts
        mount --bind hosts /etc/hosts
        echo box > /proc/sys/kernel/hostname";
    for (host, advertised) in [("localhost", "localhost"), ("", "box.example.org")] {
        let server = Server::start(&["unshare", "--mount", "--uts"], before, host, &[]);
        let metadata = Connection::open(server.v4()).metadata("t");
        assert_eq!(metadata.brokers[0].host.as_str(), advertised);
    }
}
