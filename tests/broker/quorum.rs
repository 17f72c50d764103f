//! There is never a second cluster, whatever happens to the disks and the settings of the controllers.

mod divergence;
mod founding;
mod one_controller;
mod recovery;
mod replicas;
mod slow_disks;

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;

use crate::common::broker::free_address;
use crate::common::cluster::{Cluster, LIMIT};
use crate::common::files::all_below;
use crate::common::metrics::{Page, answer};
use crate::common::{wait_for, wait_until};

/// Adds nodes with both roles, from id 1 on. `quorum` gets their controller addresses, and returns the line that names the voters.
fn combined_nodes(count: usize, quorum: fn(&[SocketAddr]) -> String) -> (Cluster, Vec<SocketAddr>) {
    let controllers = Vec::from_iter((0..count).map(|_| free_address()));
    let mut cluster = Cluster::empty();
    for (id, controller) in (1..).zip(&controllers) {
        let address = free_address();
        let settings = format!(
            "process.roles=broker,controller\nlisteners=PLAINTEXT://{address},CONTROLLER://{controller}\nlog.dirs=data\n{}\n",
            quorum(&controllers)
        );
        cluster.add(id, address, &settings);
    }
    (cluster, controllers)
}

fn bootstrap_servers(controllers: &[SocketAddr]) -> String {
    let addresses = Vec::from_iter(controllers.iter().map(SocketAddr::to_string));
    format!(
        "controller.quorum.bootstrap.servers={}",
        addresses.join(",")
    )
}

fn static_voters(controllers: &[SocketAddr]) -> String {
    let voters = (1..).zip(controllers).map(|(id, it)| format!("{id}@{it}"));
    format!(
        "controller.quorum.voters={}",
        Vec::from_iter(voters).join(",")
    )
}

/// Starts these nodes, and waits until each has a vote.
fn start_voters(cluster: &mut Cluster, ids: &[i32]) {
    cluster.start(ids);
    for id in ids {
        cluster.await_log(*id, "this controller is a voter");
    }
}

/// Waits until `ringlog status` names these voters, and hears them all.
fn await_voters(cluster: &Cluster, id: i32, voters: &[i32]) {
    await_quorum(cluster, id, voters, &[]);
}

fn await_quorum(cluster: &Cluster, id: i32, voters: &[i32], down: &[i32]) {
    wait_until(
        &format!("the voters {voters:?}, with {down:?} down"),
        LIMIT,
        || {
            let said = cluster.run(id, "status --json").1;
            let status = said
                .lines()
                .next()
                .and_then(|it| serde_json::from_str(it).ok());
            status.is_some_and(|it: serde_json::Value| {
                it["controllers"] == serde_json::json!(voters)
                    && it["controllers_down"] == serde_json::json!(down)
            })
        },
    );
}

/// Waits until a broker has stored a metadata position that covers everything so far. It creates a topic for that.
fn await_stored_position(cluster: &Cluster, id: i32) {
    let read = || fs::read_to_string(cluster.path(id, "data/ringlog-metadata-position")).ok();
    wait_until("a first position", LIMIT, || read().is_some());
    let before = read();
    cluster.create("marker", [id], "1");
    wait_until("a newer position", LIMIT, || read() != before);
}

fn cluster_id(cluster: &Cluster, id: i32) -> String {
    let meta = fs::read_to_string(cluster.path(id, "data/meta.properties")).expect("an owner");
    let line = meta.lines().find(|it| it.starts_with("cluster.id="));
    line.expect("a cluster id").to_owned()
}

fn health(cluster: &Cluster, id: i32) -> (u16, String) {
    answer(cluster.admin(id), "/health/cluster")
}

/// The contents of all segments of a stopped node, including those of its metadata log.
fn segments(cluster: &Cluster, id: i32) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = all_below(&cluster.path(id, "data"), |path| fs::read(path));
    files.retain(|path, _| path.extension().is_some_and(|it| it == "log"));
    files
}

/// Waits until one of these nodes has committed a record as the leader of three voters.
pub fn await_active(cluster: &Cluster, ids: &[i32]) -> i32 {
    wait_for("an active controller", LIMIT, || {
        ids.iter().copied().find(|id| {
            let page = Page::read(cluster.admin(*id));
            page.total("ringlog_quorum_active") == 1 && page.total("ringlog_quorum_voters") == 3
        })
    })
}

fn others(id: i32) -> Vec<i32> {
    (1..=3).filter(|it| *it != id).collect()
}
