//! Commands for daily work with any Kafka-compatible cluster.
//!
//! | to see | look at |
//! | --- | --- |
//! | connections, and requests to the right node | [`nodes`], [`routes`] |
//! | what a cluster has | [`offsets`], [`sizes`], [`groups`], [`roster`], [`health`] |
//! | records | [`reader`], [`writer`] |
//! | a schema registry | [`registry`] |
//! | sizes, times and settings as text | [`values`] |
//! | tables and JSON | [`table`], [`views`] |
//! | the commands | one file each |

pub mod acl;
mod backup;
pub mod config;
mod configure;
pub mod consume;
mod context;
mod defaults;
mod dlq;
#[doc(hidden)]
pub mod expiry;
pub mod fetch;
#[cfg(any(test, fuzzing))]
#[doc(hidden)]
pub mod fuzz;
pub mod group;
mod group_kinds;
pub mod groups;
pub mod health;
pub mod letters;
pub mod login;
pub mod members;
pub mod nodes;
pub mod offsets;
mod operate;
mod originals;
pub mod produce;
mod quota;
mod reader;
pub mod redrive;
mod redriven;
mod registry;
mod resource_settings;
pub mod roster;
#[doc(hidden)]
pub mod routes;
mod schema;
pub mod sizes;
mod split;
pub mod status;
pub(super) mod table;
#[doc(hidden)]
pub mod tiers;
pub mod topic;
mod txn;
pub mod users;
pub mod values;
#[doc(hidden)]
pub mod views;
pub mod writer;

use std::io;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use ringlog_client::ClientError;
use thiserror::Error;

use crate::io::terminal;
use crate::metadata::config::PeerSecurity;
use context::Context;
use nodes::Cluster;
use table::Table;

/// The commands that work on a cluster.
#[derive(Clone, Debug, Subcommand)]
pub enum ClusterCommand {
    /// List, describe, create, change and delete topics.
    Topic(topic::TopicArgs),
    /// List, describe, configure and delete groups, and reset their offsets.
    Group(group::GroupArgs),
    /// Write lines of input to a topic as records.
    Produce(produce::ProduceArgs),
    /// Read records from a topic.
    Consume(consume::ConsumeArgs),
    /// Manage the schemas in a schema registry.
    Schema(schema::SchemaArgs),
    /// Show, redrive and delete dead-letter records.
    Dlq(dlq::DlqArgs),
    /// Show and change broker settings.
    Config(configure::ConfigArgs),
    /// Summarize the health of the cluster.
    ///
    /// The command exits with 1 if the cluster cannot serve all reads and writes, or has no active controller.
    Status(status::StatusArgs),
    /// List nodes, reassign partitions, elect leaders, and change the controller quorum.
    Cluster(operate::OperateArgs),
    /// List and change client quotas.
    Quota(quota::QuotaArgs),
    /// List transactions, find hanging transactions, and abort them.
    Txn(txn::TxnArgs),
    /// Back up topics, their settings and group offsets to a directory.
    Backup(backup::BackupArgs),
    /// Restore topics and group offsets from a backup or a tiered storage bucket.
    Restore(backup::RestoreArgs),
    /// List, add and remove ACLs.
    Acl(Box<acl::AclArgs>),
    /// Save the address of a cluster under a name, for use with --on NAME.
    Context(context::ContextArgs),
}

/// The cluster, and the form of the output.
#[derive(Clone, Debug, Args)]
pub struct ServerArgs {
    /// Broker addresses, separated by commas. One address is enough [env: RINGLOG_SERVER] [default: 127.0.0.1:9092].
    #[arg(
        short,
        long,
        alias = "bootstrap-server",
        value_name = "HOST:PORT",
        global = true
    )]
    server: Option<String>,
    /// Connect to a cluster that was saved with `ringlog context`, instead of --server.
    #[arg(long, value_name = "NAME", global = true)]
    on: Option<String>,
    /// A file with TLS and authentication settings, in the format that Kafka's tools use [env: RINGLOG_COMMAND_CONFIG].
    #[arg(long, value_name = "FILE", global = true)]
    command_config: Option<PathBuf>,
    /// The timeout for each response from a broker.
    #[arg(long, value_name = "SECONDS", default_value_t = 10, value_parser = seconds, global = true)]
    timeout: u64,
    /// Print JSON.
    #[arg(long, global = true)]
    pub json: bool,
}

/// A plain number, or a time with a unit as in the other options.
fn seconds(text: &str) -> Result<u64, String> {
    let seconds = match text.parse() {
        Ok(seconds) => seconds,
        Err(_) => values::span(text).map_err(|why| why.to_string())?.as_secs(),
    };
    match seconds {
        0 => Err("give at least one second".to_owned()),
        _ => Ok(seconds),
    }
}

/// The reasons why a command fails.
#[derive(Debug, Error)]
pub enum CommandError {
    #[error(transparent)]
    Client(#[from] ClientError),
    /// No broker accepts a connection.
    #[error("{0}: start the broker, or name another one with --server HOST:PORT")]
    NoServer(ClientError),
    /// The broker closes a connection without TLS or a login.
    #[error(
        "{0}: if the listener needs TLS or authentication, give the settings with --command-config FILE"
    )]
    NotLetIn(ClientError),
    /// The arguments do not fit the cluster.
    #[error("{0}")]
    Usage(String),
    /// A file has wrong settings. The message has one line for each.
    #[error("{0}")]
    Settings(String),
    #[error("cannot read the input or print the result: {0}")]
    Io(#[from] io::Error),
}

impl ServerArgs {
    /// The addresses of brokers, separated by commas.
    pub(super) fn address(&self) -> Result<String, CommandError> {
        Ok(Context::of(self)?.server)
    }

    pub(super) fn security(&self) -> Result<PeerSecurity, CommandError> {
        let file = Context::of(self)?.command_config;
        let security = file.as_deref().map(login::read).transpose();
        Ok(security.map_err(CommandError::Usage)?.unwrap_or_default())
    }

    pub(super) fn connect(&self) -> Result<Cluster, CommandError> {
        let (address, security) = (self.address()?, self.security()?);
        let is_plain = Context::of(self)?.command_config.is_none();
        Cluster::connect(&address, self.timeout, security).map_err(|error| match error {
            ClientError::Lost { .. } | ClientError::Protocol { .. } if is_plain => {
                CommandError::NotLetIn(error)
            }
            ClientError::Connect { .. } => CommandError::NoServer(error),
            _ => error.into(),
        })
    }

    /// Connects for some work, and then names the brokers that it had to do without.
    fn on_cluster(
        &self,
        work: impl FnOnce(&mut Cluster) -> Result<ExitCode, CommandError>,
    ) -> Result<ExitCode, CommandError> {
        let mut cluster = self.connect()?;
        let ended = work(&mut cluster);
        for (node, why) in cluster.absences() {
            terminal::note(format!(
                "Broker {node} does not answer, so its part may be missing: {why}"
            ));
        }
        ended
    }

    /// JSON has the same fields each time. People see the `optional` columns only if they tell something.
    fn sparse(&self, table: Table, optional: &[&str]) -> Table {
        match self.json {
            true => table,
            false => table.without_blank(optional),
        }
    }

    /// Prints a table, or the same as JSON.
    fn show(&self, table: &Table) -> Result<ExitCode, CommandError> {
        table.print(self.json)?;
        Ok(ExitCode::SUCCESS)
    }

    /// Prints a plan. Without `--yes`, nothing more happens, and the command fails.
    fn is_confirmed(&self, yes: bool, plan: &Table) -> Result<bool, CommandError> {
        self.show(plan)?;
        Ok(self.confirms(yes))
    }

    /// The same for a plan that is printed already.
    fn confirms(&self, yes: bool) -> bool {
        if !yes {
            let has_end = std::env::args_os().any(|it| it == "--");
            let place = if has_end { " before --" } else { "" };
            terminal::note(format!("Nothing was changed. Add --yes{place} to do this."));
        }
        yes
    }
}

/// The error for `ringlog topic orders delete other`, where it is unclear which name counts.
fn name_before_command(name: &str) -> CommandError {
    CommandError::Usage(format!(
        "{name}: write the name after the command, not before it"
    ))
}

/// The exit code of a command that only showed its plan.
pub const NOT_CONFIRMED: u8 = 2;

/// Runs a command.
pub fn run(command: &ClusterCommand) -> Result<ExitCode, CommandError> {
    match command {
        ClusterCommand::Topic(args) => topic::run(args),
        ClusterCommand::Group(args) => group::run(args),
        ClusterCommand::Produce(args) => produce::run(args),
        ClusterCommand::Consume(args) => consume::run(args),
        ClusterCommand::Schema(args) => schema::run(args),
        ClusterCommand::Dlq(args) => dlq::run(args),
        ClusterCommand::Config(args) => configure::run(args),
        ClusterCommand::Status(args) => status::run(args),
        ClusterCommand::Cluster(args) => operate::run(args),
        ClusterCommand::Quota(args) => quota::run(args),
        ClusterCommand::Txn(args) => txn::run(args),
        ClusterCommand::Backup(args) => backup::backup(args),
        ClusterCommand::Restore(args) => backup::restore(args),
        ClusterCommand::Acl(args) => acl::run(args),
        ClusterCommand::Context(args) => context::run(args),
    }
}
