//! Removes brokers, and adds and removes voters.

use std::process::ExitCode;

use clap::Subcommand;
use ringlog_client::admin::roster::{Follower, Quorum, VOTERS_WITH_SPARE};
use ringlog_client::values::some;
use ringlog_client::{Cluster, check_with};

use crate::commands::table::{Cell, Table};
use crate::commands::{CommandError, NOT_CONFIRMED, ServerArgs};
use crate::io::terminal;
use crate::metadata::config::Listener;
use crate::protocol::ErrorCode;
use crate::protocol::messages::add_raft_voter::VoterListener;
use crate::protocol::messages::{
    AddRaftVoterRequest, AddRaftVoterResponse, RemoveRaftVoterRequest, RemoveRaftVoterResponse,
    UnregisterBrokerRequest, UnregisterBrokerResponse,
};

#[derive(Clone, Debug, Subcommand)]
pub(super) enum VoterCommand {
    /// Add a controller to the quorum.
    ///
    /// The controller must be running and replicating the metadata log.
    Add {
        /// The node ID of the controller.
        node: i32,
        /// The address at which the other controllers can reach this controller.
        #[arg(value_name = "HOST:PORT")]
        address: String,
        /// Apply the change. Without --yes, the command only prints its plan.
        #[arg(long)]
        yes: bool,
    },
    /// Remove a controller from the quorum.
    Remove {
        /// The node ID of the controller.
        node: i32,
        /// Apply the change. Without --yes, the command only prints its plan.
        #[arg(long)]
        yes: bool,
    },
}

pub(super) fn remove_broker(
    server: &ServerArgs,
    cluster: &mut Cluster,
    id: i32,
    yes: bool,
) -> Result<ExitCode, CommandError> {
    let refuse = |why: String| Err(CommandError::Usage(why));
    let topics = cluster.topics()?;
    let Some(broker) = cluster.brokers(&topics)?.remove(&id) else {
        return refuse(format!(
            "the cluster has no broker {id}: `ringlog cluster` lists all"
        ));
    };
    let replicas = topics
        .iter()
        .flat_map(|it| &it.partitions)
        .filter(|it| it.replicas.contains(&id))
        .count();
    if replicas > 0 {
        return refuse(format!(
            "broker {id} has {}: move them with `ringlog cluster drain {id}` first",
            some(replicas, "replica")
        ));
    }
    if !broker.is_fenced {
        return refuse(format!(
            "broker {id} is not fenced, and would register again: stop it first"
        ));
    }
    if cluster
        .control()?
        .quorum()
        .is_some_and(|it| it.voter(id).is_some())
    {
        terminal::note(format!(
            "Node {id} remains a voter until you run `ringlog cluster voter remove {id}`."
        ));
    }
    terminal::note(
        "The broker has no replicas in the topics that this user is authorized to describe.",
    );
    let plan = Table {
        columns: &["removed_broker", "address"],
        rows: vec![vec![
            Cell::Id(id.into()),
            broker.address.map_or(Cell::None, Cell::Text),
        ]],
    };
    if !server.is_confirmed(yes, &plan)? {
        return Ok(ExitCode::from(NOT_CONFIRMED));
    }
    let request = UnregisterBrokerRequest { broker_id: id };
    cluster.change(ErrorCode::BrokerIdNotRegistered, |client| {
        let answer = client.send(&request)?;
        let response: UnregisterBrokerResponse<'_> = answer.read()?;
        check_with(response.error_code, response.error_message, || {
            format!("removing broker {id}")
        })
    })?;
    Ok(ExitCode::SUCCESS)
}

pub(super) fn change_voters(
    server: &ServerArgs,
    cluster: &mut Cluster,
    asked: &VoterCommand,
) -> Result<ExitCode, CommandError> {
    let quorum = cluster.control()?.into_quorum();
    let quorum = quorum.map_err(|why| CommandError::Usage(why.to_string()))?;
    let before = Vec::from_iter(quorum.voters.iter().map(|it| it.id));
    if quorum.voters.iter().any(|it| it.directory.is_zero()) {
        let why = "this cluster has a static quorum, defined by controller.quorum.voters: raise kraft.version to 1 first";
        return Err(CommandError::Usage(why.to_owned()));
    }
    let (node, listener, yes) = match asked {
        VoterCommand::Add { node, address, yes } => (
            candidate(&quorum, *node)?,
            Some(listener(&quorum, address)?),
            *yes,
        ),
        VoterCommand::Remove { node, yes } => (dispensable(&quorum, *node)?, None, *yes),
    };
    let mut after = Vec::from_iter(
        before
            .iter()
            .copied()
            .filter(|it| *it != node.id)
            .chain(listener.iter().map(|_| node.id)),
    );
    after.sort_unstable();
    if after.len() < VOTERS_WITH_SPARE {
        terminal::note(
            "Warning: with so few voters, the quorum cannot tolerate the loss of one. While a controller restarts, no partition leader can be elected.",
        );
    }
    let plan = Table {
        columns: &["node", "directory", "voters", "new_voters"],
        rows: vec![vec![
            Cell::Id(node.id.into()),
            Cell::text(node.directory),
            Cell::Nodes(before),
            Cell::Nodes(after),
        ]],
    };
    if !server.is_confirmed(yes, &plan)? {
        return Ok(ExitCode::from(NOT_CONFIRMED));
    }
    let (cluster_id, voter_id, voter_directory_id) =
        (cluster.id().to_owned(), node.id, node.directory);
    let cluster_id = Some(cluster_id.as_str());
    match &listener {
        Some(Listener { name, host, port }) => {
            let listeners = vec![VoterListener {
                name,
                host,
                port: *port,
            }];
            let request = AddRaftVoterRequest {
                cluster_id,
                timeout_ms: cluster.timeout_ms(),
                voter_id,
                voter_directory_id,
                listeners,
                ack_when_committed: true,
            };
            cluster.change(ErrorCode::DuplicateVoter, |client| {
                let answer = client.send(&request)?;
                let response: AddRaftVoterResponse<'_> = answer.read()?;
                check_with(response.error_code, response.error_message, || {
                    format!("adding the voter {voter_id}")
                })
            })
        }
        None => {
            let request = RemoveRaftVoterRequest {
                cluster_id,
                voter_id,
                voter_directory_id,
            };
            cluster.change(ErrorCode::VoterNotFound, |client| {
                let answer = client.send(&request)?;
                let response: RemoveRaftVoterResponse<'_> = answer.read()?;
                check_with(response.error_code, response.error_message, || {
                    format!("removing the voter {voter_id}")
                })
            })
        }
    }?;
    Ok(ExitCode::SUCCESS)
}

/// The observer with this id that has called last.
fn candidate(quorum: &Quorum, id: i32) -> Result<&Follower, CommandError> {
    if quorum.voter(id).is_some() {
        return Err(CommandError::Usage(format!("node {id} is already a voter")));
    }
    let observers = quorum
        .observers
        .iter()
        .filter(|it| it.id == id && !it.directory.is_zero() && !quorum.is_silent(it));
    let why = || {
        format!(
            "node {id} is not an observer of the controller quorum: start it with the controller role first"
        )
    };
    observers
        .max_by_key(|it| it.heard_ms)
        .ok_or_else(|| CommandError::Usage(why()))
}

/// The voter with this id, if the others keep a majority without it.
fn dispensable(quorum: &Quorum, id: i32) -> Result<&Follower, CommandError> {
    let voter = quorum
        .voter(id)
        .ok_or_else(|| CommandError::Usage(format!("node {id} is not a voter")))?;
    let others = quorum.voters.iter().filter(|it| it.id != id);
    match 2 * others.filter(|it| !quorum.is_silent(it)).count() > quorum.voters.len() - 1 {
        true => Ok(voter),
        false => Err(CommandError::Usage(format!(
            "the running voters would have no majority without node {id}"
        ))),
    }
}

/// The new voter's listener has the name of the leader's.
fn listener(quorum: &Quorum, address: &str) -> Result<Listener, CommandError> {
    let name = quorum
        .listeners
        .get(&quorum.leader)
        .map_or("CONTROLLER", |it| &it.0);
    let (name, rest) = address.split_once("://").unwrap_or((name, address));
    let parsed = rest.rsplit_once(':').and_then(|(host, port)| {
        let host = host.trim_matches(['[', ']']);
        Some(Listener {
            name: name.to_owned(),
            host: (!host.is_empty()).then(|| host.to_owned())?,
            port: port.parse().ok()?,
        })
    });
    parsed.ok_or_else(|| {
        CommandError::Usage(format!("{address}: write HOST:PORT, as in host-4:9093"))
    })
}
