//! Empty controllers found no cluster beside an existing one.

use super::{
    await_active, await_quorum, await_stored_position, await_voters, bootstrap_servers, cluster_id,
    combined_nodes, health, others, start_voters, static_voters,
};
use crate::common::broker::free_address;
use crate::common::cluster::{CONTROLLER, Cluster, LIMIT};
use crate::common::files::copy_dir;
use crate::common::wait_until;

#[test]
fn empty_voters_join_the_leader_that_calls_them() {
    let (mut cluster, _) = combined_nodes(5, |all| bootstrap_servers(&all[..2]));
    start_voters(&mut cluster, &[1, 2, 3, 4, 5]);
    await_voters(&cluster, 3, &[1, 2, 3, 4, 5]);
    cluster.create("t", [3, 4, 5], "2");
    cluster.write(3, "t", 20);
    cluster.kill(&[1, 2]);
    for id in [1, 2] {
        cluster.swap(id, "data", "lost");
    }
    start_voters(&mut cluster, &[1, 2]);
    assert_eq!(cluster_id(&cluster, 1), cluster_id(&cluster, 3));
    cluster.await_records(1, "t", 20);
}

#[test]
fn a_running_or_restarted_broker_keeps_an_empty_controller_from_founding() {
    let mut cluster = Cluster::with_controller(1);
    cluster.create("t", [1], "1");
    cluster.write(1, "t", 20);
    await_stored_position(&cluster, 1);
    let id = cluster_id(&cluster, 1);
    cluster.set_variable(
        CONTROLLER,
        "CLUSTER_ID",
        id.trim_start_matches("cluster.id="),
    );
    cluster.kill(&[CONTROLLER]);
    cluster.swap(CONTROLLER, "data", "volume");
    for restarts_broker in [false, true] {
        if restarts_broker {
            cluster.kill(&[1]);
            cluster.launch(1);
        }
        cluster.launch(CONTROLLER);
        cluster.await_log(CONTROLLER, "so no new cluster is created");
        assert!(!cluster.log(CONTROLLER).contains("ringlog ready"));
        cluster.kill(&[CONTROLLER]);
    }
    cluster.swap(CONTROLLER, "data", "volume");
    cluster.start(&[CONTROLLER]);
    cluster.await_log(1, "ringlog ready");
    cluster.await_records(1, "t", 20);
}

#[test]
fn nodes_that_were_first_started_alone_are_not_healthy() {
    for given_id in ["", "SameIdOnEveryHost0000w"] {
        let (mut cluster, controllers) = combined_nodes(3, |_| String::new());
        for id in 1..=3 {
            cluster.set_variable(id, "CLUSTER_ID", given_id);
        }
        cluster.start(&[1, 2, 3]);
        let servers = format!("{},{}", cluster.address(1), cluster.address(2));
        let (code, said) = cluster.run(1, &format!("status --server {servers}"));
        assert!(
            code == 1 && said.contains("belong to different clusters"),
            "{said}"
        );
        for id in 1..=3 {
            cluster.stop(id);
            cluster.configure(id, &bootstrap_servers(&controllers));
        }
        cluster.start(&[1, 2, 3]);
        for id in 1..=3 {
            wait_until("a failing health check", LIMIT, || {
                let (status, text) = health(&cluster, id);
                status == 503 && text.contains("different clusters")
            });
            let (code, said) = cluster.run(id, "status");
            assert!(
                code == 1 && said.contains("lead to different clusters"),
                "{said}"
            );
        }
        cluster.kill(&[2, 3]);
        wait_until("a healthy node", LIMIT, || health(&cluster, 1).0 == 200);
    }
}

#[test]
fn initial_controllers_form_one_cluster() {
    let controllers = [(); 3].map(|()| free_address());
    let voters = (1..).zip(controllers);
    let voters = voters.map(|(id, address)| format!("{id}@{address}:{id}EXY6aqzQY-32P5TStzaFg"));
    let voters = Vec::from_iter(voters).join(",");
    let mut cluster = Cluster::empty();
    for (id, controller) in (1..).zip(controllers) {
        let address = free_address();
        cluster.add_as_written(id, address, "log.dirs=data\n");
        for (name, value) in [
            ("KAFKA_CFG_NODE_ID", id.to_string()),
            ("KAFKA_CFG_PROCESS_ROLES", "controller,broker".to_owned()),
            (
                "KAFKA_CFG_LISTENERS",
                format!("PLAINTEXT://{address},CONTROLLER://{controller}"),
            ),
            (
                "KAFKA_CFG_CONTROLLER_LISTENER_NAMES",
                "CONTROLLER".to_owned(),
            ),
            (
                "KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS",
                controllers[0].to_string(),
            ),
            ("KAFKA_INITIAL_CONTROLLERS", voters.clone()),
            (
                "KAFKA_KRAFT_CLUSTER_ID",
                "ShopClusterOfThree000w".to_owned(),
            ),
        ] {
            cluster.set_variable(id, name, &value);
        }
    }
    cluster.start(&[1, 2, 3]);
    await_voters(&cluster, 2, &[1, 2, 3]);
}

#[test]
fn a_wrong_advertised_address_is_not_stored_and_its_voter_counts_as_down() {
    let (mut cluster, _) = combined_nodes(3, bootstrap_servers);
    start_voters(&mut cluster, &[1, 2, 3]);
    await_voters(&cluster, 1, &[1, 2, 3]);
    cluster.stop(3);
    let wrong = free_address();
    cluster.configure(3, &format!("advertised.listeners=CONTROLLER://{wrong}"));
    cluster.launch(3);
    cluster.await_log(1, &wrong.to_string());
    await_quorum(&cluster, 1, &[1, 2, 3], &[3]);
    let changes = |id| cluster.log(id).matches("changing the voters").count();
    assert_eq!(changes(1) + changes(2), 2, "only nodes 2 and 3 were added");
}

#[test]
fn changed_static_voters_get_advice_for_a_cluster() {
    let (mut cluster, mut controllers) = combined_nodes(3, static_voters);
    start_voters(&mut cluster, &[1, 2, 3]);
    cluster.kill(&[1, 2, 3]);
    controllers.push(free_address());
    cluster.configure(1, &static_voters(&controllers));
    cluster.launch(1);
    cluster.await_failure(1, "raise kraft.version to 1");
}

#[test]
fn followers_refuse_the_clone_of_a_follower() {
    let (mut cluster, controllers) = combined_nodes(3, bootstrap_servers);
    start_voters(&mut cluster, &[1, 2, 3]);
    let original = others(await_active(&cluster, &[1, 2, 3]))[0];
    let (address, controller) = (free_address(), free_address());
    let settings = format!(
        "node.id={original}\nprocess.roles=broker,controller\nlisteners=PLAINTEXT://{address},CONTROLLER://{controller}\n\
         log.dirs=data\n{}\n",
        bootstrap_servers(&controllers)
    );
    cluster.add(4, address, &settings);
    cluster.stop(original);
    copy_dir(&cluster.path(original, "data"), &cluster.path(4, "data"));
    start_voters(&mut cluster, &[original]);
    // The calls of its start protect a voter for two seconds.
    std::thread::sleep(std::time::Duration::from_secs(3));
    cluster.launch(4);
    for id in others(original) {
        cluster.await_log(id, "two controllers have the same node.id");
    }
    // The clone calls ten times a second.
    std::thread::sleep(std::time::Duration::from_secs(1));
    assert!(
        cluster
            .log(others(original)[0])
            .matches("same node.id")
            .count()
            <= 2
    );
}
