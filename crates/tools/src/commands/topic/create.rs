//! `ringlog topic create`.

use std::collections::BTreeSet;
use std::process::ExitCode;

use clap::Args;
use ringlog_client::topics::submit_creation;
use ringlog_client::{ClientError, Cluster, values};

use super::outcome::{self, apply_to_each, exit_code};
use crate::commands::{CommandError, ServerArgs};
use crate::io::terminal;
use crate::protocol::ErrorCode;

const CREATED: &str = "created";
const EXISTS: &str = "exists";

#[derive(Clone, Debug, Args)]
pub(super) struct CreateArgs {
    /// The topic to create.
    name: String,
    /// The number of partitions [default: the broker's num.partitions].
    #[arg(short, long, value_name = "N", default_value_t = -1, hide_default_value = true)]
    partitions: i32,
    /// The replication factor [default: the broker's default.replication.factor].
    #[arg(short, long, value_name = "N", default_value_t = -1, hide_default_value = true)]
    replicas: i16,
    /// Succeed if a topic already exists. Its partitions and settings are not changed.
    #[arg(long)]
    if_not_exists: bool,
    /// More topics to create, and then settings for all of them, such as retention=3d or cleanup.policy=compact.
    #[arg(value_name = "NAME|SETTING=VALUE")]
    names_and_settings: Vec<String>,
}

pub(super) fn run(
    server: &ServerArgs,
    cluster: &mut Cluster,
    args: &CreateArgs,
) -> Result<ExitCode, CommandError> {
    let (names, settings) = (args.names()?, args.settings()?);
    if let [name] = names[..] {
        return create_and_describe(server, cluster, args, name, &settings);
    }
    let outcomes = apply_to_each(names.iter().copied(), |name| {
        let result = args.create(cluster, name, &settings)?;
        match args.await_topic(cluster, name, result) {
            Err(error) if !error.is(ErrorCode::TopicAuthorizationFailed) => Err(error),
            _ => Ok(result),
        }
    });
    let table = outcome::table(names.into_iter().zip(&outcomes));
    server.show(&server.sparse(table, &["error"]))?;
    Ok(exit_code(&outcomes))
}

fn create_and_describe(
    server: &ServerArgs,
    cluster: &mut Cluster,
    args: &CreateArgs,
    name: &str,
    settings: &[(String, String)],
) -> Result<ExitCode, CommandError> {
    let result = args.create(cluster, name, settings)?;
    if result == EXISTS {
        terminal::note(format!(
            "The topic {name} already exists, and was not changed."
        ));
    }
    match args.await_topic(cluster, name, result) {
        Ok(()) => super::one(server, cluster, name),
        Err(error) if error.is(ErrorCode::TopicAuthorizationFailed) => {
            if result == CREATED {
                terminal::note(format!(
                    "Created {name}. You are not authorized to describe it."
                ));
            }
            Ok(ExitCode::SUCCESS)
        }
        Err(error) => Err(error.into()),
    }
}

impl CreateArgs {
    /// The topics, each once. Rejects the words that are more likely a part of a setting or an option than another topic, as in
    /// `create orders 6`, `create orders retention 3d` and `create orders retention.ms=7 days`.
    fn names(&self) -> Result<Vec<&str>, CommandError> {
        let (mut names, mut seen) = (vec![&*self.name], BTreeSet::from([&self.name]));
        let mut previous = &self.name;
        for word in &self.names_and_settings {
            let follows_setting = std::mem::replace(&mut previous, word).contains('=');
            let advice = if word.contains('=') {
                continue;
            } else if follows_setting {
                "write all topic names before the settings, and quote a value that contains a space"
            } else if values::is_topic_setting(word) {
                "give settings as name=value. To create a topic with this name, write it first"
            } else if word.contains(':') {
                "give settings as name=value, and a broker's address with --server"
            } else if word.parse::<u32>().is_ok() {
                "give the number of partitions with --partitions. To create a topic with this name, write it first"
            } else {
                names.extend(seen.insert(word).then_some(word.as_str()));
                continue;
            };
            return Err(CommandError::Usage(format!("{word}: {advice}")));
        }
        Ok(names)
    }

    fn settings(&self) -> Result<Vec<(String, String)>, ClientError> {
        let settings = self.names_and_settings.iter().filter(|it| it.contains('='));
        settings.map(|it| values::setting(it)).collect()
    }

    /// Returns [`CREATED`] or [`EXISTS`].
    fn create(
        &self,
        cluster: &mut Cluster,
        name: &str,
        settings: &[(String, String)],
    ) -> Result<&'static str, ClientError> {
        match submit_creation(
            cluster,
            name,
            (self.partitions, self.replicas),
            settings,
            false,
        ) {
            Err(error) if self.if_not_exists && error.is(ErrorCode::TopicAlreadyExists) => {
                Ok(EXISTS)
            }
            created => created.map(|()| CREATED),
        }
    }

    /// Waits until all brokers know the topic. Another client may just have created an existing topic, with fewer partitions.
    fn await_topic(
        &self,
        cluster: &mut Cluster,
        name: &str,
        result: &str,
    ) -> Result<(), ClientError> {
        cluster.await_partitions(name, if result == EXISTS { 1 } else { self.partitions })
    }
}
