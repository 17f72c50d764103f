//! Starts the controller of a node that is one of a quorum.

use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;

use ringlog_security::audit::{self, Audit};

use super::address::Addresses;
use super::data_dir::partition_in;
use super::data_dirs::{DataDirs, DataPaths};
use super::images::Duties;
use super::recover::METADATA_DIRECTORY;
use super::{BootConfig, BootError, metrics_ports, overrides, peer_check, users};
use crate::access::Principal;
use crate::admin::web::{self, Launch};
use crate::control::run::ControlError;
use crate::control::voter::{Home, Voter};
use crate::io::worker::block_on;
use crate::io::{checks, supervisor};
use crate::kraft::Record;
use crate::metadata::config::BrokerConfig;
use crate::net::listeners::Certificates;
use crate::node::broker_state::{self, BrokerState};
use crate::node::ids::fresh_id;

/// The reason why a node is not ready before it knows a leader.
pub(super) const WAITING: &str = "waiting for the controllers to have a leader";

/// Opens the listeners of the controller, if the node has one. Also returns their addresses.
pub(super) fn listen(
    config: &mut BrokerConfig,
    addresses: &Addresses,
    certificates: &Certificates,
    duties: &Duties,
    audit: Option<Arc<Audit>>,
) -> Result<Option<(Voter, String)>, BootError> {
    let sockets = addresses.bind_controller(config)?;
    let Some(first) = sockets.first() else {
        return Ok(None);
    };
    let credentials = first_users(config, duties);
    users::check_first_users(config, &credentials)?;
    if config.bootstrap_controllers.is_empty() {
        config
            .bootstrap_controllers
            .push(first.advertised.address());
    }
    let bound = Vec::from_iter(
        sockets
            .iter()
            .filter_map(|it| Some((&it.advertised.name, it.socket.local_addr().ok()?))),
    );
    bound
        .iter()
        .for_each(|(name, address)| warn_if_open(config, name, *address));
    let told = Vec::from_iter(bound.iter().map(|it| it.1.to_string())).join(",");
    Ok(Some((
        Voter::listen(config, sockets, certificates.clone(), credentials, audit)?,
        told,
    )))
}

/// The SCRAM credentials for a cluster that this node founds.
pub(crate) fn first_users(config: &BrokerConfig, duties: &Duties) -> Vec<Record> {
    [duties.first_users(), users::initial(config)].concat()
}

/// Lets the admin port answer while the node of a cluster starts, until the result is dropped.
pub(super) fn answer_probes(
    admin: &TcpListener,
    config: &BrokerConfig,
    audit: &Option<Arc<Audit>>,
) -> Result<impl Sized + use<>, BootError> {
    let probes = (!config.is_alone()).then(|| web::answer_probes(admin, config, audit.clone()));
    Ok(probes.transpose().map_err(ControlError::from)?)
}

/// Warns of a listener that other hosts can use without authentication. An authorizer may still give them every permission.
pub(super) fn warn_if_open(config: &BrokerConfig, listener: &str, address: SocketAddr) {
    if authenticates(config, listener) || address.ip().to_canonical().is_loopback() {
        return;
    }
    let anonymous = Principal::anonymous().to_string();
    let exposure = match &config.authorizer {
        None => "everyone who reaches this address may read, write and delete everything",
        Some(authorizer) if authorizer.super_users.contains(&anonymous) => {
            "everyone who reaches this address may read, write and delete everything, because the listener has no authentication \
             and User:ANONYMOUS is a super user"
        }
        Some(authorizer) if authorizer.opens_unprotected => {
            "everyone who reaches this address may read, write and delete everything that has no ACL, because the listener has no \
             authentication and allow.everyone.if.no.acl.found is true"
        }
        Some(_) => {
            "this listener has no authentication, so ACLs for User:ANONYMOUS and User:* apply to all of its clients"
        }
    };
    tracing::warn!(target: "ringlog::boot", %address, "{exposure}: see docs/security/cluster.md");
}

/// True if each client of a listener must use SASL or mTLS.
pub(super) fn authenticates(config: &BrokerConfig, listener: &str) -> bool {
    let security = config.security(listener);
    security.is_some_and(|it| it.requires_authentication())
}

/// Gives the directories their owner, which must be durable before the metadata log has a file.
pub(crate) fn settle_in(data_dirs: &DataDirs) -> Result<Home, BootError> {
    data_dirs.own()?;
    let mut has_partitions = false;
    for data_dir in data_dirs.iter() {
        has_partitions |=
            partition_in(&data_dir.path, |name| name != METADATA_DIRECTORY)?.is_some();
    }
    Ok(Home {
        path: data_dirs.metadata().path.join(METADATA_DIRECTORY),
        directory: data_dirs.metadata().id,
        cluster_id: data_dirs.cluster_id.clone(),
        has_partitions,
    })
}

/// Runs a node that is only a controller. It has no shards, so it needs no io_uring.
pub(super) fn run_alone(
    mut config: BootConfig,
    certificates: &Certificates,
    duties: &Duties,
) -> Result<(), BootError> {
    let addresses = Addresses::resolve(&config.broker, &config.admin)?;
    peer_check::log_obstacles(&config.broker, first_users(&config.broker, duties));
    let audit = audit::open_log(&config.broker).map_err(|why| BootError::Audit(why.to_string()))?;
    let (mut voter, told) = listen(
        &mut config.broker,
        &addresses,
        certificates,
        duties,
        audit.clone(),
    )?
    .expect("the role has a listener");
    let (admin, exposed) = addresses.bind_admin()?;
    let metrics_ports = metrics_ports::Bound::of(&config.broker, &addresses)?.serve()?;
    supervisor::status(WAITING);
    let probes = answer_probes(&admin, &config.broker, &audit)?;
    let (paths, node) = (DataPaths::of(&config.broker), config.broker.node_id);
    let data_dirs = DataDirs::open_in(&paths, node, || block_on(voter.find_cluster()), fresh_id)?;
    voter.begin(settle_in(&data_dirs)?, None)?;
    // Readiness must not wait for a leader, because Strimzi would restart the remaining controllers of a quorum without one.
    broker_state::enter(BrokerState::Running);
    overrides::log(&voter.images().borrow());
    let launch = Launch {
        warnings: config.warnings,
        data_dirs: data_dirs.iter().map(|it| it.path.clone()).collect(),
        nofile: checks::nofile(1).unwrap_or_default(),
        ..Launch::default()
    };
    drop(probes);
    let ended = voter.run_alone_with(
        admin,
        launch,
        audit.clone(),
        &format!("ringlog ready controller={told} admin={exposed}"),
        metrics_ports,
    );
    audit.iter().for_each(|audit| audit.finish());
    Ok(ended?)
}
