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

use super::nodes::Cluster;
use super::{CommandError, ServerArgs, values};
use layout::{Goal, Layout};
use moves::{MovesArgs, Pace};
pub use overview::{Versions, nodes};
pub(super) use progress::adding;
pub use progress::all as reassignments;

#[derive(Clone, Debug, Args)]
pub struct OperateArgs {
    #[command(flatten)]
    server: ServerArgs,
    #[command(subcommand)]
    command: Option<Operation>,
}

#[derive(Clone, Debug, Subcommand)]
enum Operation {
    /// Show all brokers and controllers, as without a command.
    #[command(visible_alias = "describe")]
    List,
    /// Wait until the next node may be restarted: all voters have caught up, and all replicas are in sync.
    Wait {
        /// Fail after this time.
        #[arg(long, value_name = "TIME", value_parser = values::span, default_value = "10min")]
        within: Duration,
    },
    /// Move the replicas of a topic to other brokers.
    Move {
        topic: String,
        /// Only these partitions. They get exactly the brokers of --to, and prefer the first as their leader.
        #[arg(short, long, value_name = "N,…", value_delimiter = ',')]
        partition: Vec<i32>,
        /// The brokers. The partitions of a whole topic are spread over them, and keep their number of replicas.
        #[arg(long, value_name = "ID,…", value_delimiter = ',', required = true)]
        to: Vec<i32>,
        #[command(flatten)]
        pace: Pace,
    },
    /// Change the replication factor of a topic.
    Replicas {
        topic: String,
        #[arg(value_parser = clap::value_parser!(u16).range(1..))]
        count: u16,
        #[command(flatten)]
        pace: Pace,
    },
    /// Spread replicas and preferred leaders by rack, disk and count.
    Balance {
        #[command(flatten)]
        pace: Pace,
    },
    /// Move all replicas off a broker, also a dead one. A running one is cordoned, so that it gets no new replicas.
    Drain {
        broker: i32,
        #[command(flatten)]
        pace: Pace,
    },
    /// Show the moves that are under way, wait for them, or cancel them.
    Moves(MovesArgs),
    /// Make the cluster forget a broker that is drained and stopped.
    Remove {
        broker: i32,
        /// Make the change. Without this, the command only shows its plan.
        #[arg(long)]
        yes: bool,
    },
    /// Rebuild the lost records of __remote_log_metadata from the bucket of tiered storage. Records keep their offsets.
    Reindex(reindex::ReindexArgs),
    /// Give partitions their preferred leaders.
    Elect(elect::ElectArgs),
    /// Change the controllers that vote.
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
