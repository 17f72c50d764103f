//! Connects to the other controllers as this controller would.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};

use ringlog_security::tls::TlsConfigError;

use super::addresses::{Location, OwnAddress};
use super::problems::Problems;
use super::silence::is_silent;
use crate::boot::parallel;
use crate::control::member::causes::is_rejection;
use crate::control::voter::{Greeting, greet};
use crate::io::worker::block_on;
use crate::metadata::config::{BrokerConfig, Listener};

const BOOTSTRAP_SERVERS: &str = "controller.quorum.bootstrap.servers";

/// The controllers that are asked at the same time. A silent one takes two seconds.
const THREADS_MAX: usize = 8;

/// What is known about this node.
pub(super) struct Node<'a> {
    pub cluster_id: Option<&'a str>,
    /// True if it has no metadata, and was not formatted.
    pub is_empty: bool,
    pub is_running: bool,
}

/// Returns the id of the cluster, if another controller belongs to an existing one.
pub(super) fn check(
    config: &BrokerConfig,
    own: &OwnAddress<'_>,
    node: &Node<'_>,
    problems: &mut Problems,
) -> Option<String> {
    let voters = config.voter().into_iter().flat_map(|it| &it.voters);
    let addresses = voters
        .map(|it| it.1.address())
        .chain(config.bootstrap_controllers.clone());
    let addresses = BTreeSet::from_iter(addresses).into_iter();
    let others = Vec::from_iter(addresses.filter(|it| !own.is_named_by(it)));
    let answers = parallel::map(&others, THREADS_MAX, |it| ask(it, config));

    let (mut cluster, mut is_accepted, mut rejections) = (None, false, Vec::new());
    for (address, answer) in others.iter().zip(answers) {
        match answer {
            Ok(greeting) => match contradiction(config, node, address, &greeting) {
                Some(why) => rejections.push(why),
                None => {
                    is_accepted = true;
                    cluster = cluster.or(greeting.cluster_id.filter(|_| greeting.has_cluster));
                }
            },
            // An old controller of Kafka has accepted the node, but cannot name its cluster.
            Err(why) if why.kind() == ErrorKind::Unsupported => is_accepted = true,
            // This node's own files are at fault. They prevent the start, with their own error.
            Err(why) if why.get_ref().is_some_and(|it| it.is::<TlsConfigError>()) => {}
            Err(why) if is_rejection(&why) => {
                rejections.push(format!("cannot connect to the controller {address}: {why}"));
            }
            // The report on a running node lists the controllers that are down.
            Err(_) if node.is_running => {}
            Err(why) if own.locate(address) == Location::Unresolved => {
                problems.warnings.push(format!(
                    "the name of the controller {address} does not resolve on this host: {why}. The node cannot reach that \
                     controller until it does"
                ));
            }
            Err(why) => problems.notes.push(format!(
                "the controller {address} does not answer: {why}. Start it, or correct its address. A new cluster waits for all of \
                 its controllers, and an existing one for a majority"
            )),
        }
    }
    let founds_cluster = node.is_empty && cluster.is_none();
    for rejection in rejections {
        problems.add(founds_cluster || !is_accepted, rejection);
    }
    if founds_cluster && config.controllers.is_empty() {
        check_founders(&config.bootstrap_controllers, own, problems);
    }
    cluster
}

/// A closed connection counts as a rejection only if something at the address answers.
fn ask(address: &str, config: &BrokerConfig) -> io::Result<Greeting> {
    match block_on(greet(address, config)) {
        Err(why) if is_silent(address, &why) => Err(io::Error::new(
            ErrorKind::ConnectionAborted,
            "it closes every connection, like a proxy in front of a stopped controller",
        )),
        answer => answer,
    }
}

/// The reason why a controller that answers is not the one that the settings mean.
fn contradiction(
    config: &BrokerConfig,
    node: &Node<'_>,
    address: &str,
    greeting: &Greeting,
) -> Option<String> {
    if let Some((own, theirs)) = node.cluster_id.zip(greeting.cluster_id.as_deref())
        && own != theirs
    {
        return Some(format!(
            "the controller {address} belongs to cluster {theirs}, but this node belongs to cluster {own}: check the address, the \
             data directory and the cluster id in the settings"
        ));
    }
    let id = greeting.node?;
    let mut voters = config.voter().into_iter().flat_map(|it| &it.voters);
    match voters.find(|it| it.1.address() == address) {
        Some((listed, _)) if *listed != id => Some(format!(
            "controller.quorum.voters has {listed}@{address}, but the controller there has node.id={id}: correct one of the two"
        )),
        // A running node may reach itself through a forwarded port.
        _ if id == config.node_id && !node.is_running => Some(format!(
            "the controller {address} also has node.id={id}: give each node its own id"
        )),
        _ => None,
    }
}

/// The bootstrap addresses of a new cluster are its first voters, so they must include this node.
fn check_founders(addresses: &[String], own: &OwnAddress<'_>, problems: &mut Problems) {
    let (advertised, name) = (own.advertised.address(), &own.advertised.name);
    match addresses {
        [] => {}
        [sole]
            if *sole != advertised
                && !Listener::names_loopback(sole)
                && own.is_reached_at(sole) =>
        {
            problems.obstacles.push(format!(
                "{sole} may lead to several controllers, so this node would not create a cluster: list each of them in \
                 {BOOTSTRAP_SERVERS}. If this node is the only one, put {name}://{sole} into advertised.listeners"
            ));
        }
        _ if addresses.iter().any(|it| own.is_named_by(it)) => {}
        _ => {
            // An address of another host may be forwarded to this node.
            let is_certain = addresses
                .iter()
                .any(|it| own.locate(it) == Location::ThisHost);
            let problem = format!(
                "no existing cluster answers, and {BOOTSTRAP_SERVERS} does not list this controller, {advertised}: for a new cluster, \
                 list all controllers there. To join an existing cluster, start it first"
            );
            problems.add(is_certain, problem);
        }
    }
}
