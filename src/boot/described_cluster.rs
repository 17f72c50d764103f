//! Keeps a node from running alone if its settings describe a cluster.
//!
//! Settings that name at most one controller are those of a single node, unless they ask for replicas or lead to another node. A
//! single node would then acknowledge records on one disk, in a cluster that the other nodes know nothing about.

use std::net::{IpAddr, UdpSocket};

use super::config::{self, ConfigError, Flags, Resolved};
use super::data_dir::has_metadata_log;
use super::data_dirs::DataPaths;
use super::standby;
use crate::io::resolver::{resolve, resolve_address};
use crate::metadata::config::BrokerConfig;
use crate::net::settings::Given;

const OFFSETS_REPLICAS: &str = "offsets.topic.replication.factor";

/// One node cannot provide a value above 1 for any of these settings.
const REPLICA_COUNTS: [&str; 6] = [
    "default.replication.factor",
    OFFSETS_REPLICAS,
    "transaction.state.log.replication.factor",
    "share.coordinator.state.topic.replication.factor",
    "rlmm.config.remote.log.metadata.topic.replication.factor",
    "min.insync.replicas",
];

/// The highest ID that a broker with ZooKeeper can have unless Kafka has generated it (`reserved.broker.max.id`).
const CHOSEN_ID_MAX: i32 = 1000;

/// The settings with which a node that could run alone must run as a controller instead. `None` if it may run alone.
///
/// # Errors
/// If the settings describe a cluster that no other node could join.
pub(crate) fn settings(
    single: &BrokerConfig,
    resolved: Resolved,
    flags: &Flags,
) -> Result<Option<(BrokerConfig, Vec<String>)>, ConfigError> {
    if !single.may_leave_single_mode() {
        return Ok(None);
    }
    let refuse = |why: String| {
        ConfigError::Wrong(vec![format!(
            "{why}. To run a single node with one replica of each topic, set ringlog.quorum.enable=false"
        )])
    };
    // A node with metadata knows its cluster, whatever its addresses are.
    let is_empty = !has_metadata_log(DataPaths::of(single).metadata());
    if is_empty && single.bootstrap_controllers.len() > 1 {
        let why = "controller.quorum.bootstrap.servers lists several controllers, but controller.quorum.voters names only this node: \
                   remove one of the two settings";
        return Err(refuse(why.to_owned()));
    }
    // Silence at that address would prove nothing, and neither does a name that does not resolve yet.
    if let Some(address) = single.uncertain_controller()
        && is_empty
        && !is_own_address(address, single)
    {
        let sign = format!("the controller at {address} is another node");
        tracing::info!(target: "ringlog::boot", "{sign}: joining its cluster");
        return config::parse_as_controller(resolved, flags)
            .map(Some)
            .map_err(|why| refuse(format!("{sign}, but this node cannot join it: {why}")));
    }
    let find = |name: &str| config::find(&resolved.given, name);
    let has_zookeeper = find("zookeeper.connect").is_some() && find("process.roles").is_none();
    let replicas = REPLICA_COUNTS.into_iter().filter_map(find);
    let mut replicas = replicas.filter(|it| it.value.trim().parse().is_ok_and(|n: i64| n > 1));
    let id = single.node_id.get();
    let sign = match replicas.next() {
        Some(Given { place, name, value }) => format!("{place}: {name}={value} needs a cluster"),
        // A lone Kafka broker could serve no group with the default of three replicas, and usually has the ID 0 or 1.
        None if has_zookeeper
            && (2..=CHOSEN_ID_MAX).contains(&id)
            && find(OFFSETS_REPLICAS).is_none() =>
        {
            format!("broker {id} with zookeeper.connect seems to be one of several brokers")
        }
        None => return Ok(None),
    };
    if has_zookeeper || !single.offers_controller() {
        let obstacle = match has_zookeeper {
            true => "Ringlog does not use ZooKeeper",
            false => "no other node could join this one",
        };
        return Err(refuse(format!(
            "{sign}, but {obstacle}. To form a cluster, list its controllers in controller.quorum.bootstrap.servers on all nodes \
             (docs/deploy/cluster.md)"
        )));
    }
    let loaded = config::parse_as_controller(resolved, flags).map_err(|why| {
        refuse(format!(
            "{sign}, but its controller cannot have these settings: {why}"
        ))
    })?;
    if let Some(listener) = standby::exposed_listener(&loaded.0) {
        return Err(refuse(format!(
            "{sign}, but {listener} would accept unauthenticated connections that the listeners for clients do not. Require SASL \
             or mTLS there, or set ringlog.quorum.enable=true to open it as it is"
        )));
    }
    Ok(Some(loaded))
}

fn is_own_address(address: &str, single: &BrokerConfig) -> bool {
    let is_bound = |ip: IpAddr, host: &str| match host {
        "" | "0.0.0.0" | "::" => UdpSocket::bind((ip, 0)).is_ok(),
        _ => resolve(host, 0).is_ok_and(|own| own.iter().any(|it| it.ip() == ip)),
    };
    let named = resolve_address(address).unwrap_or_default();
    named.iter().any(|named| {
        let mut listeners = single.written_listeners("listeners");
        named.port() == single.controller_listener.port
            && listeners.any(|it| is_bound(named.ip(), &it.host))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome(text: &str) -> String {
        let home = tempfile::tempdir().unwrap();
        let file = home.path().join("server.properties");
        std::fs::write(&file, text.replace(' ', "\n")).unwrap();
        let flags = Flags {
            config: Some(file),
            data_dir: Some(home.path().join("data")),
            ..Flags::default()
        };
        let (single, _) = config::load(&flags).unwrap();
        match settings(&single, config::read(&flags).unwrap(), &flags) {
            Ok(None) => "single".to_owned(),
            Ok(Some((config, _))) if !config.is_alone() => "controller".to_owned(),
            Ok(Some(_)) => "neither".to_owned(),
            Err(why) => why.to_string(),
        }
    }

    #[test]
    fn only_the_settings_of_one_node_give_a_single_node() {
        let kraft = |host: &str, rest: &str| {
            format!(
                "process.roles=broker,controller listeners=PLAINTEXT://{host}:9092,CONTROLLER://{host}:9093 \
                 controller.listener.names=CONTROLLER {rest}"
            )
        };
        let at = |host, address: &str| {
            kraft(
                host,
                &format!("controller.quorum.bootstrap.servers={address}"),
            )
        };
        let zookeeper = |rest: &str| format!("zookeeper.connect=z:2181 {rest}");
        let mapped = "127.0.0.1:1 advertised.listeners=CONTROLLER://127.0.0.1:1";
        for (text, expected) in [
            (String::new(), "single"),
            (at("", "localhost:9093"), "single"),
            (at("", mapped), "single"),
            (at("", "127.0.0.1:19093"), "controller"),
            (at("127.0.0.2", "127.0.0.3:9093"), "controller"),
            (
                at("", "a:1,b:1 controller.quorum.voters=1@a:1"),
                "only this node",
            ),
            (kraft("", "offsets.topic.replication.factor=1"), "single"),
            (kraft("", "default.replication.factor=3"), "controller"),
            (kraft("", "min.insync.replicas=2"), "controller"),
            ("default.replication.factor=3".into(), "no other node"),
            (
                "default.replication.factor=3 ringlog.quorum.enable=false".into(),
                "single",
            ),
            (zookeeper("broker.id=1"), "single"),
            (zookeeper("broker.id=1001"), "single"),
            (zookeeper("broker.id=2"), "several brokers"),
            (
                zookeeper("broker.id=2 offsets.topic.replication.factor=1"),
                "single",
            ),
            (
                zookeeper("offsets.topic.replication.factor=3"),
                "does not use ZooKeeper",
            ),
        ] {
            let found = outcome(&text);
            let is_refusal = expected.contains(' ') && found.contains(expected);
            assert!(found == expected || is_refusal, "{text}: {found}");
        }
    }

    #[test]
    fn a_name_of_this_host_is_the_nodes_own_only_with_its_port_and_interface() {
        for (host, address, expected) in [
            ("", "localhost:9093", true),
            ("127.0.0.1", "localhost:9093", true),
            ("127.0.0.2", "localhost:9093", false),
            ("", "localhost:9094", false),
        ] {
            let listeners = format!("PLAINTEXT://{host}:9092");
            let (single, _) = BrokerConfig::parse(&[("listeners", &listeners)]).unwrap();
            assert_eq!(is_own_address(address, &single), expected, "{host}");
        }
    }
}
