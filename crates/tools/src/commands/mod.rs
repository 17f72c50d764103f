//! Commands for daily work with any Kafka-compatible cluster.
//!
//! | to see | look at |
//! | --- | --- |
//! | connections, routing, retries, and what a cluster has | [`ringlog_client`] |
//! | reading records in order | [`reader`] |
//! | a schema registry | [`registry`] |
//! | tables and JSON | [`table`], [`views`] |
//! | the plans and changes that the console shares | [`changes`] |
//! | the commands | one file each |

pub mod acl;
mod backup;
pub mod changes;
pub(crate) mod configure;
pub mod consume;
mod context;
mod defaults;
pub(crate) mod dlq;
pub mod expiry;
#[cfg(any(test, fuzzing))]
pub mod fuzz;
pub mod group;
mod link;
pub mod login;
mod operate;
pub mod produce;
mod quota;
mod reader;
mod registry;
mod replication;
mod schema;
pub(crate) mod setting_tables;
mod split;
pub mod status;
pub(super) mod table;
mod tiers;
pub mod topic;
mod topic_patterns;
mod troubles;
mod txn;
pub mod users;
pub mod views;

use std::io;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, Subcommand};
use ringlog_client::values::{self, DurationError};
use ringlog_client::{ClientError, Cluster};
use thiserror::Error;

use crate::io::terminal;
use crate::metadata::config::PeerSecurity;
use crate::protocol::ApiKey;
use context::Context;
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
    /// Read records from one or more topics.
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
    /// Copy topics from another cluster with their offsets, and promote the copies or fail over to them.
    #[doc(hidden)]
    Link(Box<link::LinkArgs>),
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
    #[arg(long, value_name = "SECONDS", default_value = "10", value_parser = timeout, global = true)]
    timeout: Duration,
    /// Print JSON.
    #[arg(long, global = true)]
    pub json: bool,
}

fn timeout(text: &str) -> Result<Duration, DurationError> {
    let timeout = values::span_or_seconds(text)?;
    match timeout.as_secs() {
        0 => Err(DurationError::BelowOneSecond),
        _ => Ok(timeout),
    }
}

/// The reasons why a command fails.
#[derive(Debug, Error)]
pub enum CommandError {
    #[error(transparent)]
    Client(ClientError),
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

impl CommandError {
    /// Ends a command because of an error in its arguments or its input.
    fn usage(why: impl std::error::Error) -> CommandError {
        CommandError::Usage(why.to_string())
    }
}

impl From<ClientError> for CommandError {
    fn from(error: ClientError) -> CommandError {
        match error {
            ClientError::Invalid(why) => CommandError::Usage(why),
            other => CommandError::Client(other),
        }
    }
}

impl ServerArgs {
    /// The addresses of brokers, separated by commas.
    pub(super) fn address(&self) -> Result<String, CommandError> {
        Ok(Context::of(self)?.server)
    }

    pub(super) fn security(&self) -> Result<PeerSecurity, CommandError> {
        let file = Context::of(self)?.command_config;
        let security = file.as_deref().map(login::load).transpose();
        Ok(security.map_err(CommandError::usage)?.unwrap_or_default())
    }

    pub(super) fn connect(&self) -> Result<Cluster, CommandError> {
        let (address, security) = (self.address()?, self.security()?);
        let is_plain = Context::of(self)?.command_config.is_none();
        let has_account = security.account.is_some();
        let mut cluster =
            Cluster::connect_within(&address, self.timeout, security).map_err(|error| match error {
                ClientError::Lost { .. } | ClientError::Protocol { .. } if is_plain => {
                    CommandError::NotLetIn(error)
                }
                ClientError::Lost { what, .. } if !has_account && what == ApiKey::Metadata.spec().name => CommandError::Usage(format!(
                    "{error}: if the listener requires SASL, set security.protocol, sasl.mechanism and the credentials in the --command-config file"
                )),
                ClientError::Connect { .. } => CommandError::NoServer(error),
                _ => error.into(),
            })?;
        cluster.on_long_wait(|error| terminal::note(format!("Waiting: {error}")));
        Ok(cluster)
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
                "Broker {node} does not answer, so the output may be incomplete: {why}"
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
        ClusterCommand::Link(args) => link::run(args),
    }
}
