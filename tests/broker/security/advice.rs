//! Following a message to the letter never opens a secured cluster, and an open listener always has its warning.

use std::net::SocketAddr;
use std::process::Command;

use tempfile::TempDir;

use crate::common::broker::{Log, free_address, ringlog_binary, spawn_logged};
use crate::common::client::Program;
use crate::common::refusal::{finish, one_line_and_exit_one};
use crate::common::wait_for;
use crate::security::LIMIT;

const AUTHORIZER: &str =
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";

/// The command that starts a node with these settings, and its directory.
fn serve(settings: &str) -> (Command, TempDir) {
    let home = tempfile::tempdir().expect("a directory");
    std::fs::write(home.path().join("server.properties"), settings).expect("writable");
    let mut command = Command::new(ringlog_binary());
    let words = "serve --config server.properties --data-dir data --admin 127.0.0.1:0 --cores 1";
    command.current_dir(home.path()).args(words.split(' '));
    (command, home)
}

struct RunningNode {
    log: Log,
    _process: Program,
    _home: TempDir,
}

impl RunningNode {
    fn start(settings: &str) -> RunningNode {
        let (mut command, home) = serve(settings);
        let log = Log::default();
        RunningNode {
            _process: Program(spawn_logged(&mut command, &log)),
            _home: home,
            log,
        }
    }
}

/// The first line with `marker` in the log of any of these nodes.
fn await_line(nodes: &[RunningNode], marker: &str) -> String {
    wait_for(marker, LIMIT, || {
        nodes.iter().find_map(|it| it.log.line_since_start(marker))
    })
}

/// The settings of one of these voters, whose listener for clients is named CLIENTS.
fn voter(index: usize, controllers: &[SocketAddr], more: &str) -> String {
    let voters = (1..).zip(controllers).map(|(id, it)| format!("{id}@{it}"));
    format!(
        "node.id={}\nprocess.roles=broker,controller\ncontroller.listener.names=CONTROLLER\ninter.broker.listener.name=CLIENTS\n\
         listeners=CLIENTS://{},CONTROLLER://{}\ncontroller.quorum.voters={}\n{more}\n",
        index + 1,
        free_address(),
        controllers[index],
        Vec::from_iter(voters).join(",")
    )
}

#[test]
fn a_listener_without_a_protocol_is_advised_to_be_as_secure_as_the_others() {
    let controllers = [(); 3].map(|()| free_address());
    for (clients, more, advice) in [
        ("SASL_PLAINTEXT", "", "add CONTROLLER:SASL_PLAINTEXT"),
        ("PLAINTEXT", AUTHORIZER, "add CONTROLLER:SASL_SSL"),
    ] {
        let more = format!(
            "listener.security.protocol.map=CLIENTS:{clients}\nsasl.enabled.mechanisms=SCRAM-SHA-512\n{more}"
        );
        let (mut command, _home) = serve(&voter(0, &controllers, &more));
        let said = one_line_and_exit_one(&finish(&mut command));
        assert!(said.contains(advice), "{said}");
        assert!(!said.contains("CONTROLLER:PLAINTEXT"), "{said}");
    }
}

#[test]
fn anonymous_nodes_are_told_to_authenticate_and_not_to_become_super_users() {
    let controllers = [(); 2].map(|()| free_address());
    let more = format!(
        "listener.security.protocol.map=CLIENTS:PLAINTEXT,CONTROLLER:PLAINTEXT\n{AUTHORIZER}\nsuper.users=User:admin"
    );
    let nodes = [0, 1].map(|index| RunningNode::start(&voter(index, &controllers, &more)));
    let line = await_line(&nodes, "denies ClusterAction");
    assert!(line.contains("require SASL or mTLS"), "{line}");
    assert!(!line.contains("super.users"), "{line}");
}

#[test]
fn an_authorizer_does_not_silence_the_warning_about_an_open_listener() {
    for (setting, warning) in [
        ("super.users=User:ANONYMOUS", "ANONYMOUS is a super user"),
        ("allow.everyone.if.no.acl.found=true", "that has no ACL"),
        ("super.users=User:admin", "ACLs for User:ANONYMOUS"),
    ] {
        let port = free_address().port();
        let node = RunningNode::start(&format!(
            "listeners=PLAINTEXT://0.0.0.0:{port}\nadvertised.listeners=PLAINTEXT://127.0.0.1:{port}\n{AUTHORIZER}\n{setting}\n"
        ));
        let line = await_line(&[node], warning);
        assert!(line.contains("WARN"), "{line}");
    }
}
