//! `ringlog log replay`.

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::json;

use super::LogFileError;
use crate::base::TopicPartition;
use crate::base::text::escaped;
use crate::boot::BootError;
use crate::boot::data_dir::{DataDirError, take_lock_with};
use crate::boot::directory_lock::WaitPolicy;
use crate::boot::replay::{OnDamage, ReplayError, Replayed, replay};
use crate::cli::{ServeArgs, serve};
use crate::io::checks::{self, HostError};
use crate::io::terminal;
use crate::log::files::{JOURNAL_FOLDER, META_PROPERTIES};

#[derive(Clone, Debug, Args)]
pub(in crate::cli) struct ReplayArgs {
    /// All data directories of the broker, separated by commas [default: ./ringlog-data].
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// Take the data directories from this server.properties.
    #[arg(long, value_name = "FILE", env = "RINGLOG_CONFIG")]
    config: Option<PathBuf>,
    /// Skip records that cannot be read or written. These records may be lost.
    #[arg(long)]
    skip_damage: bool,
    /// Print JSON, one object per data directory.
    #[arg(long)]
    json: bool,
}

/// Returns false if Kafka cannot open all directories now.
pub(super) fn run(args: &ReplayArgs) -> Result<bool, LogFileError> {
    let config = serve::settle(ServeArgs {
        data_dir: args.data_dir.clone(),
        config: args.config.clone(),
        ..ServeArgs::default()
    })?;
    let on_damage = match args.skip_damage {
        true => OnDamage::Skip,
        false => OnDamage::Refuse,
    };
    // A partition may be in any of them, so nothing changes unless all can be used.
    let paths: Vec<_> = config.broker.log_dirs.iter().map(Path::new).collect();
    if let Some(path) = paths.iter().find(|it| !it.join(META_PROPERTIES).exists()) {
        return Err(LogFileError::NoDataDirectory(path.to_path_buf()));
    }
    let policy = WaitPolicy {
        report: |message| terminal::note(format!("ringlog: {message}")),
        ..WaitPolicy::START
    };
    let locks = paths.iter().map(|path| take_lock_with(path, policy));
    let _locks: Vec<_> = locks.collect::<Result<_, _>>().map_err(|why| match why {
        DataDirError::Locked { path } => LogFileError::InUse(path),
        why => BootError::from(why).into(),
    })?;
    // Its threads open many files at a time, and one that cannot be opened may look damaged.
    if let Err(HostError::Nofile { have, least }) = checks::nofile(config.cores.len())
        && args.skip_damage
    {
        let why = io::Error::other(format!(
            "the limit of open files (ulimit -n) is {have}, but must be at least {least}"
        ));
        let path = paths[0].to_owned();
        return Err(BootError::from(ReplayError::Io { path, why }).into());
    }
    let mut is_complete = true;
    let report = |path: &Path, replayed: Option<Replayed>| {
        let line = match args.json {
            true => object(path, replayed.as_ref()),
            false => sentence(path, replayed.as_ref()),
        };
        // A closed output must not keep a directory from its replay.
        let _ = writeln!(io::stdout(), "{line}");
        for directory in replayed.iter().flat_map(|it| &it.nameless) {
            is_complete = false;
            terminal::note(format!(
                "ringlog: the records of a new partition are in {}, because another topic has its name: start and stop Ringlog \
                 before Kafka opens the data directory",
                directory.display()
            ));
        }
        for TopicPartition { topic, partition } in replayed.iter().flat_map(|it| &it.missing) {
            let which = format!(
                "partition {partition} of the topic with the id {topic}, whose directory is missing"
            );
            is_complete &= args.skip_damage;
            terminal::note(match args.skip_damage {
                true => format!("ringlog: discarded the journal's records for {which}"),
                false => format!(
                    "ringlog: the journal has records for {which}: specify all data directories, or restore the missing directory. If the partition was deleted, \
                     continue with --skip-damage"
                ),
            });
        }
        for file in replayed.iter().flat_map(|it| &it.outdated) {
            terminal::note(format!(
                "ringlog: a partition continued without the journal's records, so they were saved to {}: produce them again if you need them",
                file.display()
            ));
        }
        for (directory, why) in replayed.iter().flat_map(|it| &it.left) {
            is_complete = false;
            terminal::note(format!(
                "ringlog: cannot write the journal's records to {}: {why}: fix the cause, or discard the records with --skip-damage",
                directory.display()
            ));
        }
    };
    replay(&paths, config.cores.len(), on_damage, report).map_err(BootError::from)?;
    Ok(is_complete)
}

fn sentence(path: &Path, replayed: Option<&Replayed>) -> String {
    let shown = |path: &Path| escaped(&path.to_string_lossy()).to_string();
    let Some(replayed) = replayed else {
        return format!("{}: no journal", shown(path));
    };
    let (bytes, partitions) = (replayed.bytes, replayed.written.len());
    let mut lines = vec![format!(
        "{}: replayed the journal (partitions: {partitions}, bytes: {bytes})",
        shown(path)
    )];
    if replayed.absent > 0 {
        let absent = replayed.absent;
        lines.push(format!(
            "{}: left out the records of partitions that no longer exist (partitions: {absent})",
            shown(path)
        ));
    }
    let skipped = replayed.skipped.iter();
    lines.extend(skipped.map(|it| format!("{}: some records were left out", shown(it))));
    lines.join("\n")
}

fn object(path: &Path, replayed: Option<&Replayed>) -> String {
    let nothing = Replayed::default();
    let counts = replayed.unwrap_or(&nothing);
    let text = |path: &PathBuf| path.to_string_lossy().into_owned();
    let partition = |id: &TopicPartition| json!({ "topic_id": id.topic.to_string(), "partition": id.partition.0 });
    let object = json!({
        "directory": path.to_string_lossy(),
        "had_journal": replayed.is_some(),
        "partitions": counts.written.len(),
        "bytes": counts.bytes,
        "absent": counts.absent,
        "skipped": counts.skipped.iter().map(text).collect::<Vec<_>>(),
        "nameless": counts.nameless.iter().map(text).collect::<Vec<_>>(),
        "missing": counts.missing.iter().map(partition).collect::<Vec<_>>(),
        "left": counts.left.keys().map(text).collect::<Vec<_>>(),
    });
    object.to_string()
}

/// Says so if the segments at `path` may lack their newest records.
pub(super) fn note_journal(path: &Path) {
    let path = path.canonicalize().unwrap_or_default();
    // A segment is two levels below its data directory.
    let mut above = path.ancestors().take(3);
    if let Some(data_dir) = above.find(|it| it.join(JOURNAL_FOLDER).is_dir()) {
        terminal::note(format!(
            "ringlog: the records of the last seconds may be only in the journal of {0}: if the broker has crashed, run \
             `ringlog log replay --data-dir <all of log.dirs>` first",
            data_dir.display()
        ));
    }
}
