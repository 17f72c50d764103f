//! `ringlog quorum recover`.

use std::io;
use std::path::PathBuf;
use std::process::ExitCode;
use std::thread;
use std::time::Duration;

use clap::{Args, Subcommand};
use ringlog_client::{Client, ClientError};
use ringlog_http::provider;
use ringlog_security::kerberos;
use serde_json::json;
use thiserror::Error;

use super::{CliError, ServeArgs, serve};
use crate::base::text::escaped;
use crate::base::{NodeId, Offset};
use crate::boot::BootError;
use crate::boot::data_dir::{DataDirError, read_meta};
use crate::boot::data_dirs::{DataDirs, DataPaths};
use crate::boot::recover::METADATA_DIRECTORY;
use crate::control::member::link::versions_request;
use crate::control::member::position::PositionFile;
use crate::control::voter::recovery::{PeerMetadata, Survivor, SurvivorError};
use crate::io::terminal;
use crate::io::worker::block_on;
use crate::limits::CONTROLLER_SILENCE_MS_MAX;
use crate::log::files::CLEAN_SHUTDOWN;
use crate::metadata::PartitionInfo;
use crate::metadata::config::{BrokerConfig, Listener};
use crate::node::ids::fresh_id;
use crate::protocol::messages::ApiVersionsResponse;
use crate::tools::commands::NOT_CONFIRMED;

#[derive(Clone, Debug, Subcommand)]
pub(super) enum QuorumCommand {
    /// Make this controller the only voter of the quorum.
    ///
    /// Run this command on the surviving controller after a majority of voters have lost their disks.
    Recover(RecoverArgs),
}

#[derive(Clone, Debug, Args)]
pub(super) struct RecoverArgs {
    /// The server.properties of this node.
    #[arg(long, value_name = "FILE", env = "RINGLOG_CONFIG")]
    config: Option<PathBuf>,
    /// The data directories, if the node is started with --data-dir.
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// Apply the change. The node must be stopped. Without --yes, the command only prints its plan.
    #[arg(long)]
    yes: bool,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

/// The reasons why a quorum is not recovered.
#[derive(Debug, Error)]
pub enum RecoverError {
    #[error(
        "these settings do not describe a cluster's controller: give --config the server.properties of the surviving controller"
    )]
    NoController,
    #[error(transparent)]
    Survivor(#[from] SurvivorError),
    #[error("nothing was changed: {0}")]
    Refused(String),
    #[error("cannot print the plan: {0}")]
    Print(#[from] io::Error),
}

/// Another node that the survivor knows.
struct Peer {
    /// `None` for a controller.
    broker: Option<NodeId>,
    address: String,
    metadata: io::Result<PeerMetadata>,
}

struct Plan {
    node: NodeId,
    survivor: Survivor,
    peers: Vec<Peer>,
    has_stopped_cleanly: bool,
    /// The reasons to refuse the recovery, each with its remedy.
    objections: Vec<String>,
}

pub(super) fn run(command: &QuorumCommand) -> Result<ExitCode, CliError> {
    let QuorumCommand::Recover(args) = command;
    let settled = serve::settle(ServeArgs {
        config: args.config.clone(),
        data_dir: args.data_dir.clone(),
        ..ServeArgs::default()
    })?;
    let config = settled.broker;
    if config.voter().is_none() {
        return Err(RecoverError::NoController.into());
    }
    kerberos::check_keytabs(&config).map_err(|why| BootError::Kerberos(why.to_string()))?;
    provider::await_token(&config.peers().controllers)
        .map_err(|why| BootError::Provider(why.to_string()))?;
    let paths = DataPaths::of(&config);
    let folder = paths.metadata().join(METADATA_DIRECTORY);
    let meta = read_meta(paths.metadata()).map_err(BootError::from)?;
    let meta = meta.ok_or_else(|| RecoverError::from(SurvivorError::Empty(folder.clone())))?;
    // The lock comes before the plan, so that the log cannot change between them.
    let lock = || DataDirs::open_in(&paths, config.node_id, || meta.cluster_id.clone(), fresh_id);
    let locked = match args.yes.then(lock).transpose() {
        Err(DataDirError::Locked { .. }) => {
            let why = "the data directory is in use, so stop this node first";
            return Err(RecoverError::Refused(why.to_owned()).into());
        }
        locked => locked.map_err(BootError::from)?,
    };
    let survivor =
        Survivor::read(&config, &folder, &meta.cluster_id).map_err(RecoverError::from)?;
    let plan = Plan::make(&config, survivor);
    Ok(plan.carry_out(locked.as_ref(), args.json)?)
}

impl Plan {
    fn make(config: &BrokerConfig, survivor: Survivor) -> Plan {
        let peers = ask_peers(config, &survivor);
        let mut objections = Vec::from_iter(peers.iter().filter_map(Peer::objection));
        let paths = DataPaths::of(config);
        let own = PositionFile::find(paths.log_dirs());
        if let Some(position) = own.position.filter(|it| !survivor.has_batch(*it)) {
            objections.push(format!(
                "this node's broker has applied newer metadata than its controller has, up to offset {}: use another controller, \
                 or remove {} to discard those changes",
                position.end,
                own.path.display()
            ));
        }
        Plan {
            node: config.node_id,
            survivor,
            peers,
            has_stopped_cleanly: paths
                .log_dirs()
                .iter()
                .all(|it| it.join(CLEAN_SHUTDOWN).exists()),
            objections,
        }
    }

    /// Prints the plan. Changes the log only if the data directories are locked.
    fn carry_out(
        &self,
        locked: Option<&DataDirs>,
        is_json: bool,
    ) -> Result<ExitCode, RecoverError> {
        if is_json {
            terminal::print_json(self.json())?;
        } else {
            terminal::print(&self.text())?;
        }
        if !self.objections.is_empty() {
            return Err(RecoverError::Refused(self.objections.join("; ")));
        }
        let Some(data_dirs) = locked else {
            terminal::note("Nothing was changed. Stop this node, and add --yes to do this.");
            return Ok(ExitCode::from(NOT_CONFIRMED));
        };
        let epoch = self.survivor.recover(data_dirs.metadata().id)?;
        terminal::note(format!(
            "Node {} is the only voter from epoch {epoch} on. Start it first. The other controllers then join it and become voters.",
            self.node
        ));
        Ok(ExitCode::SUCCESS)
    }

    /// The number of partitions whose in-sync and eligible replicas are all on brokers that do not answer.
    fn partitions_at_risk(&self) -> usize {
        self.count(|it| !complete(it).any(|node| self.is_here(node)))
    }

    /// The number of other partitions that stay offline. A replica that has crashed may be old, so it waits for its peers.
    fn partitions_waiting(&self) -> usize {
        self.count(|it| {
            let needs_survivor = complete(it)
                .filter(|node| self.is_here(*node))
                .eq([self.node]);
            let has_absent_peer = it.replicas.iter().any(|node| !self.is_here(*node));
            !self.has_stopped_cleanly && needs_survivor && has_absent_peer
        })
    }

    fn count(&self, counts: impl Fn(&PartitionInfo) -> bool) -> usize {
        let partitions = self.survivor.image.topics().flat_map(|it| &it.partitions);
        partitions.filter(|it| counts(it)).count()
    }

    /// True for the survivor, and for a broker that answers.
    fn is_here(&self, node: NodeId) -> bool {
        let mut answering = self.peers.iter().filter(|it| it.metadata.is_ok());
        node == self.node || answering.any(|it| it.broker == Some(node))
    }

    fn text(&self) -> String {
        let image = &self.survivor.image;
        let end = self.survivor.log_end();
        let voters = Vec::from_iter(self.survivor.voters().iter().map(NodeId::to_string));
        let mut lines = vec![
            format!("cluster:  {}", escaped(image.cluster_id())),
            format!(
                "metadata: up to offset {} in epoch {} (topics: {}). Later changes are lost.",
                end.end,
                end.epoch,
                image.topics().len()
            ),
            format!(
                "voters:   {} now, only {} afterwards",
                voters.join(", "),
                self.node
            ),
            format!(
                "partitions with no in-sync replica on this node or on a broker that answers: {}",
                self.partitions_at_risk()
            ),
        ];
        let waiting = self.partitions_waiting();
        lines.extend((waiting > 0).then(|| {
            format!("partitions that wait for absent brokers, because this node has not stopped cleanly: {waiting}")
        }));
        let describe =
            |peer: &Peer| escaped(&format!("{}: {}", peer.name(), peer.state())).into_owned();
        lines.extend(self.peers.iter().map(describe));
        lines.join("\n") + "\n"
    }

    fn json(&self) -> serde_json::Value {
        let end = self.survivor.log_end();
        let peers = self.peers.iter().map(|peer| {
            let offset = match peer.metadata {
                Ok(PeerMetadata::Newer(end) | PeerMetadata::NotNewer(end)) => Some(end.get()),
                _ => None,
            };
            json!({
                "role": peer.broker.map_or("controller", |_| "broker"),
                "address": peer.address,
                "answers": peer.metadata.is_ok(),
                "metadata_offset": offset,
                "state": peer.state(),
            })
        });
        json!({
            "cluster_id": self.survivor.image.cluster_id(),
            "node": self.node.get(),
            "metadata_offset": end.end.get(),
            "epoch": end.epoch.get(),
            "topics": self.survivor.image.topics().len(),
            "voters": Vec::from_iter(self.survivor.voters().iter().map(|it| it.get())),
            "partitions_at_risk": self.partitions_at_risk(),
            "partitions_waiting": self.partitions_waiting(),
            "nodes": Vec::from_iter(peers),
            "objections": self.objections,
        })
    }
}

/// The in-sync and the eligible replicas.
fn complete(partition: &PartitionInfo) -> impl Iterator<Item = NodeId> {
    let eligible = partition.standing.iter().flat_map(|it| &it.eligible);
    let eligible = eligible.copied().map(NodeId);
    eligible.chain(partition.isr.iter().copied())
}

impl Peer {
    fn name(&self) -> String {
        match self.broker {
            Some(node) => format!("broker {node} at {}", self.address),
            None => format!("the controller at {}", self.address),
        }
    }

    fn state(&self) -> String {
        match &self.metadata {
            Ok(PeerMetadata::OtherCluster) => "belongs to another cluster".to_owned(),
            Ok(PeerMetadata::Led(leader)) => format!("follows node {leader}"),
            Ok(PeerMetadata::Newer(end)) => format!("has newer metadata, up to offset {end}"),
            Ok(PeerMetadata::NotNewer(Offset::ZERO)) => "is empty".to_owned(),
            Ok(PeerMetadata::NotNewer(end)) => format!("has metadata up to offset {end}"),
            Err(why) => format!("does not answer: {why}"),
        }
    }

    fn objection(&self) -> Option<String> {
        let remedy = match (&self.metadata, self.broker) {
            (Ok(PeerMetadata::Led(_)), _) => {
                "the controllers have a leader and need no recovery. If they have lost metadata that this node has, stop them first"
            }
            (Ok(PeerMetadata::Newer(_)), None) => "run this command on that node",
            (Ok(PeerMetadata::Newer(_)), Some(_)) => {
                "use a controller that has those changes, or stop that broker to discard them"
            }
            (Err(why), _) if why.kind() == io::ErrorKind::PermissionDenied => {
                "correct this node's credentials, so that the two logs can be compared"
            }
            _ => return None,
        };
        Some(format!("{} {}: {remedy}", self.name(), self.state()))
    }
}

/// Asks all nodes at the same time, because each one that is down may cost a timeout.
fn ask_peers(config: &BrokerConfig, survivor: &Survivor) -> Vec<Peer> {
    let controllers = survivor.other_controllers().into_iter();
    let registrations = survivor.image.registrations();
    let others = registrations.filter(|it| it.broker_id != config.node_id.get());
    let brokers = others.filter_map(|broker| {
        let endpoints = broker.end_points.iter();
        let endpoint = endpoints.min_by_key(|it| it.name != config.inter_broker_listener)?;
        let listener = Listener {
            name: endpoint.name.clone(),
            host: endpoint.host.clone(),
            port: endpoint.port,
        };
        Some((Some(NodeId(broker.broker_id)), listener.address()))
    });
    let ask = |broker: Option<NodeId>, address: String| Peer {
        metadata: match broker {
            Some(_) => ask_broker(&address, config, survivor).map_err(io::Error::other),
            None => block_on(survivor.compare_with(&address)),
        },
        broker,
        address,
    };
    thread::scope(|scope| {
        let all = controllers.map(|address| (None, address)).chain(brokers);
        let asking =
            Vec::from_iter(all.map(|(broker, address)| scope.spawn(move || ask(broker, address))));
        let answers = asking.into_iter().map(|it| it.join());
        answers
            .map(|it| it.expect("a question does not panic"))
            .collect()
    })
}

fn ask_broker(
    address: &str,
    config: &BrokerConfig,
    survivor: &Survivor,
) -> Result<PeerMetadata, ClientError> {
    let timeout = Duration::from_millis(CONTROLLER_SILENCE_MS_MAX);
    let mut client = Client::connect(address, "ringlog-cli", timeout, &config.peers().brokers)?;
    let answer = client.send(&versions_request())?;
    let response: ApiVersionsResponse<'_> = answer.read()?;
    let end = Offset(response.finalized_features_epoch.max(0));
    if end > survivor.log_end().end {
        return Ok(PeerMetadata::Newer(end));
    }
    Ok(PeerMetadata::NotNewer(end))
}
