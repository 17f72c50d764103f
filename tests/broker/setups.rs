//! Real setups start, and `ringlog check` or the log names whatever keeps a node waiting.

mod bitnami;
mod mounted;
mod overrides;
mod strimzi;
mod waiting;

use std::net::SocketAddr;

use crate::common::broker::free_address;
use crate::common::cluster::Cluster;

const PLAIN_MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";
const SCRAM_MODULE: &str = "org.apache.kafka.common.security.scram.ScramLoginModule required";

/// Adds two nodes with both roles and the listeners CLIENTS, INTERNAL and CONTROLLER. Returns their controller addresses.
fn two_voters() -> (Cluster, [SocketAddr; 2]) {
    let (mut cluster, controllers) = (Cluster::empty(), [(); 2].map(|()| free_address()));
    for (id, controller) in (1..).zip(controllers) {
        let (address, internal) = (free_address(), free_address());
        let [first, second] = controllers;
        let settings = format!(
            "process.roles=broker,controller\nlog.dirs=data\ninter.broker.listener.name=INTERNAL\n\
             listeners=CLIENTS://{address},INTERNAL://{internal},CONTROLLER://{controller}\n\
             controller.quorum.bootstrap.servers={first},{second}\n{}",
            protocols("PLAINTEXT", "PLAINTEXT")
        );
        cluster.add(id, address, &settings);
    }
    (cluster, controllers)
}

fn protocols(controller: &str, internal: &str) -> String {
    format!(
        "listener.security.protocol.map=CLIENTS:PLAINTEXT,CONTROLLER:{controller},INTERNAL:{internal}\n"
    )
}

/// The lines of `ringlog check` for a node that begin with this label, without it. The exit code must agree with the report.
fn check(cluster: &Cluster, id: i32, label: &str) -> Vec<String> {
    let (code, report) = cluster.run(
        id,
        "check --config server.properties --admin 127.0.0.1:0 --cores 1",
    );
    assert_eq!(code, i32::from(report.contains("cannot run: ")), "{report}");
    let lines = report
        .lines()
        .filter_map(|it| it.strip_prefix(label)?.strip_prefix(": "));
    lines.map(str::to_owned).collect()
}

fn obstacles(cluster: &Cluster, id: i32) -> String {
    check(cluster, id, "cannot run").join("\n")
}
