//! `ringlog restore`: its options, its plan, and the order of the topics.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use ringlog_client::admin::groups::Group;
use ringlog_client::{Cluster, values};

use super::bucket::Bucket;
use super::files::check_present;
use super::gaps::Gaps;
use super::load::{Job, Origin};
use super::manifest::{Manifest, failed, is_selected};
use super::objects::Objects;
use super::scan::OnDamage;
use super::{salvage, settings};
use crate::commands::defaults::BrokerSettings;
use crate::commands::table::{Cell, Table};
use crate::commands::{CommandError, NOT_CONFIRMED, ServerArgs};
use crate::io::terminal;
use crate::progress::Bar;

#[derive(Clone, Debug, Args)]
pub struct RestoreArgs {
    #[command(flatten)]
    server: ServerArgs,
    /// A backup directory, or a tiered storage location: s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX or
    /// file://DIRECTORY.
    directory: PathBuf,
    /// The topics to restore [default: all topics in the backup].
    topics: Vec<String>,
    /// Restore a single topic under this name.
    #[arg(long = "as", value_name = "NAME")]
    rename: Option<String>,
    /// The replication factor [default: the replication factor in the backup, at most the number of brokers].
    #[arg(short, long, value_name = "N", value_parser = clap::value_parser!(i16).range(1..))]
    replicas: Option<i16>,
    /// Override a topic setting from the backup, such as retention=forever. NAME= omits the setting.
    #[arg(long = "set", value_name = "NAME=VALUE")]
    settings: Vec<String>,
    /// A broker's server.properties, for the endpoint and credentials of the bucket. The broker's environment variables
    /// also apply [env: RINGLOG_CONFIG].
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Do not restore group offsets.
    #[arg(long)]
    no_groups: bool,
    /// Restore all intact records from a damaged or incomplete backup, or from a damaged bucket, and report what is
    /// missing.
    #[arg(long)]
    skip_damage: bool,
    /// Apply the change. Without --yes, the command only prints its plan.
    #[arg(long)]
    yes: bool,
}

impl RestoreArgs {
    fn on_damage(&self) -> OnDamage {
        if self.skip_damage {
            OnDamage::Skip
        } else {
            OnDamage::Fail
        }
    }

    fn changes(&self) -> Result<Vec<(String, String)>, CommandError> {
        self.settings
            .iter()
            .map(|it| Ok(values::setting(it)?))
            .collect()
    }
}

pub(crate) fn restore(args: &RestoreArgs) -> Result<ExitCode, CommandError> {
    let url = args.directory.to_str().filter(|it| it.contains("://"));
    let Some(url) = url else {
        if args.config.is_some() {
            let why = "--config applies only when restoring from a bucket: specify the bucket as s3://BUCKET/PREFIX or file://DIRECTORY";
            return Err(CommandError::Usage(why.to_owned()));
        }
        let manifest = read_directory(args)?;
        let missing = manifest.check_gaps(&args.topics);
        let origin = Origin::Directory(args.directory.clone(), args.on_damage());
        return args
            .server
            .on_cluster(|cluster| from(&origin, &manifest, args, cluster, missing));
    };
    args.server.on_cluster(|cluster| {
        let objects = Objects::open(url, args.config.as_deref())?;
        let mut bucket = Bucket::new(objects, args.on_damage());
        let (manifest, gaps) = bucket.survey(
            cluster,
            &args.topics,
            args.rename.as_deref(),
            &args.changes()?,
        )?;
        let args = RestoreArgs {
            topics: Vec::new(),
            ..args.clone()
        };
        from(&Origin::Bucket(bucket), &manifest, &args, cluster, gaps)
    })
}

fn read_directory(args: &RestoreArgs) -> Result<Manifest, CommandError> {
    if !args.skip_damage {
        return Manifest::read_finished(&args.directory);
    }
    let mut manifest = Manifest::read_remains(&args.directory, |folder, index, part| {
        check_present(&args.directory, folder, index, part).is_ok()
    })?;
    salvage::recount(&args.directory, &mut manifest, &args.topics);
    Ok(manifest)
}

/// Restores each topic that can be restored. `gaps` has the topics that are already known to fail.
fn from(
    origin: &Origin,
    manifest: &Manifest,
    args: &RestoreArgs,
    cluster: &mut Cluster,
    mut gaps: Gaps,
) -> Result<ExitCode, CommandError> {
    let jobs = jobs(args, cluster, origin, manifest, &gaps)?;
    cluster.persist();
    let mut jobs = survey(jobs, args, cluster, &mut gaps)?;
    if jobs.is_empty() && !gaps.0.is_empty() {
        return Err(CommandError::Usage(gaps.summarize()));
    }
    jobs.sort_by_key(|it| it.has_validation);
    args.server.show(&plan(&jobs))?;
    check_groups(cluster, &mut jobs, args.yes, &mut gaps)?;
    let defaults = BrokerSettings::of_any_node(cluster)?.topic_defaults();
    for job in jobs.iter().filter(|it| !it.is_finished) {
        settings::warn_of_retention(job.name, job.saved, &job.settings, &defaults);
    }
    if !args.server.confirms(args.yes) {
        for job in &jobs {
            if let Err(why) = job.check_undamaged() {
                gaps.add(
                    job.name,
                    format!("{} cannot be restored completely: {why}", job.name),
                );
            }
        }
        return conclude(&gaps, ExitCode::from(NOT_CONFIRMED));
    }
    let mut bar = Bar::new(total_bytes(&jobs));
    let mut done = 0;
    let mut whole = 0;
    for job in &jobs {
        let result = match &job.loss {
            Some(why) => Err(job.is_taken(why)),
            None if job.is_finished => Ok(()),
            None => job.carry_out(cluster, &mut |bytes| {
                done += bytes;
                bar.show(done);
            }),
        };
        if let Err(error) = result {
            note_failure(cluster, &mut gaps, job.name, error)?;
        } else if let Some(why) = origin.shortfall(job.source) {
            gaps.add(job.name, why.to_owned());
        } else {
            whole += 1;
        }
    }
    drop(bar);
    if !gaps.0.is_empty() && whole > 0 {
        terminal::note(format!(
            "Restored {} completely.",
            values::some(whole, "topic")
        ));
    }
    conclude(&gaps, ExitCode::SUCCESS)
}

fn conclude(gaps: &Gaps, code: ExitCode) -> Result<ExitCode, CommandError> {
    if gaps.0.is_empty() {
        return Ok(code);
    }
    Err(CommandError::Usage(gaps.summarize()))
}

fn total_bytes(jobs: &[Job<'_>]) -> u64 {
    let sizes = jobs.iter().map(|it| it.saved.bytes());
    sizes.fold(0, u64::saturating_add)
}

/// Notes why a topic has failed. Fails itself only if no broker is left for the other topics.
fn note_failure(
    cluster: &mut Cluster,
    gaps: &mut Gaps,
    topic: &str,
    error: CommandError,
) -> Result<(), CommandError> {
    gaps.add(topic, format!("{topic} is not restored: {error}"));
    if matches!(&error, CommandError::Client(it) if cluster.is_retriable(it)) {
        // The same broker probably holds up further topics.
        cluster.set_patience(cluster.timeout());
        if cluster.retry(|it| it.any().map(drop)).is_err() {
            let why = format!(
                "{}. No broker answers, so the restore has stopped",
                gaps.summarize()
            );
            return Err(CommandError::Usage(why));
        }
    }
    Ok(())
}

/// Returns the jobs that can begin. Nothing is changed.
fn survey<'a>(
    jobs: Vec<Job<'a>>,
    args: &RestoreArgs,
    cluster: &mut Cluster,
    gaps: &mut Gaps,
) -> Result<Vec<Job<'a>>, CommandError> {
    let changes = args.changes()?;
    let mut bar = Bar::new(total_bytes(&jobs));
    let mut done = 0;
    let mut ready = Vec::new();
    for mut job in jobs {
        let mut result = job.survey(cluster, !args.no_groups, &mut |bytes| {
            done += bytes;
            bar.show(done);
        });
        if result.is_ok() && !job.is_finished {
            let accepted = job.target().accepted(cluster, &job.settings, &changes);
            result = accepted.map(|it| job.settings = it);
        }
        match result {
            Ok(()) => ready.push(job),
            Err(error) => note_failure(cluster, gaps, job.name, error)?,
        }
    }
    Ok(ready)
}

fn jobs<'a>(
    args: &'a RestoreArgs,
    cluster: &Cluster,
    origin: &'a Origin,
    manifest: &'a Manifest,
    gaps: &Gaps,
) -> Result<Vec<Job<'a>>, CommandError> {
    if let Some(name) = args
        .topics
        .iter()
        .find(|it| !manifest.topics.contains_key(*it) && !gaps.0.contains_key(*it))
    {
        return Err(failed(
            "use",
            &args.directory,
            format!(
                "it has no topic {name}: `ringlog backup --verify` lists all topics in the backup"
            ),
        ));
    }
    let changes = args.changes()?;
    let brokers = if cluster.is_one_host() {
        1
    } else {
        i16::try_from(cluster.nodes().len()).unwrap_or(i16::MAX)
    };
    let wanted = manifest
        .topics
        .iter()
        .filter(|it| is_selected(it.0, &args.topics));
    let jobs = wanted.map(|(source, saved)| {
        let mut settings = saved.settings.clone();
        // Earlier releases save the settings of links.
        settings.retain(|name, _| settings::is_portable(name));
        for (name, value) in &changes {
            if value.is_empty() {
                settings.remove(name);
            } else {
                settings.insert(name.clone(), value.clone());
            }
        }
        Job {
            origin,
            source,
            name: args.rename.as_ref().unwrap_or(source),
            saved,
            settings,
            replicas: args.replicas.unwrap_or(saved.replicas.min(brokers)),
            exists: false,
            is_finished: false,
            has_validation: false,
            loss: None,
            restored: vec![0; saved.partitions.len()],
            damaged: BTreeMap::new(),
            groups: BTreeMap::new(),
        }
    });
    let jobs = Vec::from_iter(jobs);
    let named_gaps = args.topics.iter().filter(|it| gaps.0.contains_key(*it));
    match args.rename.is_some() && jobs.len() + named_gaps.count() != 1 {
        true => Err(CommandError::Usage(
            "--as requires exactly one topic: give the topic's name as the argument after the directory".to_owned(),
        )),
        false => Ok(jobs),
    }
}

fn plan(jobs: &[Job<'_>]) -> Table {
    let row = |it: &Job<'_>| {
        vec![
            Cell::text(it.name),
            Cell::Count(it.saved.partitions.len() as i64),
            Cell::Count(it.replicas.into()),
            Cell::Count(it.saved.records() as i64),
            Cell::Bytes(it.saved.bytes()),
            if it.exists {
                Cell::Count(it.restored.iter().sum::<u64>() as i64)
            } else {
                Cell::None
            },
            Cell::Count(it.groups.len() as i64),
        ]
    };
    Table {
        columns: &[
            "topic",
            "partitions",
            "replicas",
            "records",
            "size",
            "there_already",
            "groups",
        ],
        rows: jobs.iter().map(row).collect(),
    }
}

/// A member would read the records while they arrive, and its commits would replace the restored ones.
fn check_groups(
    cluster: &mut Cluster,
    jobs: &mut Vec<Job<'_>>,
    yes: bool,
    gaps: &mut Gaps,
) -> Result<(), CommandError> {
    let groups = cluster.groups()?;
    let groups = BTreeMap::<&str, &Group>::from_iter(groups.iter().map(|it| (&*it.name, it)));
    jobs.retain(|job| {
        let obstacle = job.groups.keys().find_map(|name| {
            let group = groups.get(name)?;
            if group.is_share() != job.saved.groups[*name].is_share {
                return Some(format!(
                    "the group {name} exists with a different group type than in the backup: delete the group first"
                ));
            }
            (group.has_members()).then(|| format!("the group {name} has members: stop them first"))
        });
        let Some(why) = obstacle else {
            return true;
        };
        let why = format!("{why}, or give --no-groups");
        if yes {
            gaps.add(job.name, format!("{} is not restored: {why}", job.name));
        } else {
            terminal::note(format!("Warning for {}: {why}.", job.name));
        }
        !yes
    });
    Ok(())
}
