//! `ringlog cluster`.
//!
//! | to see | look at |
//! | --- | --- |
//! | the table of nodes, and the wait for them | [`overview`], [`versions`], [`wait`] |
//! | where replicas should go, and how they get there | [`layout`], [`moves`], [`progress`], [`throttles`] |
//! | the index of tiered storage | [`reindex`] |
//! | elections, and changes of brokers and voters | [`elect`], [`unclean`], [`leadership`], [`log_ends`], [`members`] |

mod elect;
mod layout;
mod leadership;
mod log_ends;
mod members;
mod moves;
mod overview;
mod progress;
pub(super) mod reindex;
mod throttles;
mod unclean;
mod versions;
mod wait;

use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, Subcommand};
use ringlog_client::{Cluster, values};

use super::{CommandError, ServerArgs};
use layout::{Goal, Layout};
use moves::{MovesArgs, Pace};
pub use overview::{Versions, nodes};

pub use progress::all as reassignments;

pub(super) mod changes {
    pub use super::elect::preferred_elections;
    pub use super::layout::{Goal, Layout, Targets};
    pub use super::leadership::elect;
    pub use super::moves::{
        blocking_move, broker_to_cordon, check_stays_reduced, cordon, move_summary, move_table,
        move_warnings, reassign,
    };
    pub use super::throttles::{Throttles, set as throttle};
    pub use super::unclean::UncleanPlan;
}

#[derive(Clone, Debug, Args)]
pub struct OperateArgs {
    #[command(flatten)]
    server: ServerArgs,
    #[command(subcommand)]
    command: Option<Operation>,
}

#[derive(Clone, Debug, Subcommand)]
enum Operation {
    /// List all brokers and controllers (the default).
    #[command(visible_alias = "describe")]
    List,
    /// Wait until it is safe to restart the next node.
    ///
    /// It is safe when all voters have caught up and all replicas are in sync.
    Wait {
        /// Fail if the cluster is not ready within this time.
        #[arg(long, value_name = "TIME", value_parser = values::span, default_value = "10min")]
        within: Duration,
    },
    /// Move the replicas of a topic to other brokers.
    Move {
        /// The topic name.
        topic: String,
        /// Move only these partitions. Their replicas become exactly the brokers in --to, and the first broker becomes
        /// the preferred leader.
        #[arg(short, long, value_name = "N,…", value_delimiter = ',')]
        partition: Vec<i32>,
        /// The target brokers. Without --partition, the topic is spread across these brokers and keeps its replication
        /// factor.
        #[arg(long, value_name = "ID,…", value_delimiter = ',', required = true)]
        to: Vec<i32>,
        #[command(flatten)]
        pace: Pace,
    },
    /// Change the replication factor of a topic.
    Replicas {
        /// The topic name.
        topic: String,
        /// The new replication factor.
        #[arg(value_parser = clap::value_parser!(u16).range(1..))]
        count: u16,
        #[command(flatten)]
        pace: Pace,
    },
    /// Balance replicas and preferred leaders by rack, disk usage and count.
    Balance {
        #[command(flatten)]
        pace: Pace,
    },
    /// Move all replicas off a broker.
    ///
    /// The broker may be down. A running broker is also cordoned, so that it receives no new replicas.
    Drain {
        /// The node ID of the broker.
        broker: i32,
        #[command(flatten)]
        pace: Pace,
    },
    /// List, wait for or cancel the reassignments in progress.
    Moves(MovesArgs),
    /// Unregister a broker that is drained and stopped.
    Remove {
        /// The node ID of the broker.
        broker: i32,
        /// Apply the change. Without --yes, the command only prints its plan.
        #[arg(long)]
        yes: bool,
    },
    /// Rebuild __remote_log_metadata from the tiered storage bucket.
    ///
    /// Use this command if the records of that topic are lost. The records in tiered topics keep their offsets.
    Reindex(reindex::ReindexArgs),
    /// Elect the preferred leaders of partitions.
    Elect(elect::ElectArgs),
    /// Add or remove voters of the controller quorum.
    #[command(subcommand)]
    Voter(members::VoterCommand),
}

pub(super) fn run(args: &OperateArgs) -> Result<ExitCode, CommandError> {
    let server = &args.server;
    let rearrange = |cluster: &mut Cluster, goal: Goal<'_>, pace: &Pace| {
        let layout = Layout::read(cluster)?;
        moves::carry_out(server, cluster, &layout, goal, pace)
    };
    match args.command.as_ref().unwrap_or(&Operation::List) {
        Operation::List => server.on_cluster(|it| overview::show(server, it)),
        Operation::Wait { within } => wait::wait(server, *within),
        Operation::Move {
            topic,
            partition,
            to,
            pace,
        } => {
            let goal = Goal::Place {
                topic,
                partitions: partition,
                brokers: to,
            };
            server.on_cluster(|it| rearrange(it, goal, pace))
        }
        Operation::Replicas { topic, count, pace } => {
            let goal = Goal::Replicas {
                topic,
                count: usize::from(*count),
            };
            server.on_cluster(|it| rearrange(it, goal, pace))
        }
        Operation::Balance { pace } => server.on_cluster(|it| rearrange(it, Goal::Balance, pace)),
        Operation::Drain { broker, pace } => {
            server.on_cluster(|it| rearrange(it, Goal::Drain(*broker), pace))
        }
        Operation::Moves(asked) => server.on_cluster(|it| moves::run(server, it, asked)),
        Operation::Reindex(asked) => server.on_cluster(|it| reindex::run(server, it, asked)),
        Operation::Remove { broker, yes } => {
            server.on_cluster(|it| members::remove_broker(server, it, *broker, *yes))
        }
        Operation::Elect(asked) => server.on_cluster(|it| elect::run(server, it, asked)),
        Operation::Voter(asked) => {
            server.on_cluster(|it| members::change_voters(server, it, asked))
        }
    }
}
