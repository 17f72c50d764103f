//! `ringlog log replay`.

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::json;

use super::LogFileError;
use crate::base::text::escaped;
use crate::boot::BootError;
use crate::boot::data_dir::take_lock;
use crate::boot::replay::{OnDamage, Replayed, replay};
use crate::cli::{ServeArgs, serve};
use crate::io::terminal;
use crate::log::files::{JOURNAL_FOLDER, META_PROPERTIES};

#[derive(Clone, Debug, Args)]
pub(in crate::cli) struct ReplayArgs {
    /// The data directories, separated by commas [default: ./ringlog-data].
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// Take the data directories from this server.properties.
    #[arg(long, value_name = "FILE", env = "RINGLOG_CONFIG")]
    config: Option<PathBuf>,
    /// Leave out damaged blocks. Their records may be lost.
    #[arg(long)]
    skip_damage: bool,
    /// Print JSON: one object for each data directory.
    #[arg(long)]
    json: bool,
}

pub(super) fn run(args: &ReplayArgs) -> Result<(), LogFileError> {
    let config = serve::settle(ServeArgs {
        data_dir: args.data_dir.clone(),
        config: args.config.clone(),
        ..ServeArgs::default()
    })?;
    let on_damage = match args.skip_damage {
        true => OnDamage::Skip,
        false => OnDamage::Refuse,
    };
    let mut lines = Vec::new();
    for path in config.broker.log_dirs.iter().map(Path::new) {
        if !path.join(META_PROPERTIES).exists() {
            return Err(LogFileError::NoDataDirectory(path.to_owned()));
        }
        let _lock = take_lock(path).map_err(BootError::from)?;
        let replayed = replay(path, config.cores.len(), on_damage).map_err(BootError::from)?;
        lines.push(match args.json {
            true => object(path, replayed),
            false => sentence(path, replayed),
        });
    }
    // A closed output must not keep a directory from its replay.
    Ok(writeln!(io::stdout(), "{}", lines.join("\n"))?)
}

fn sentence(path: &Path, replayed: Option<Replayed>) -> String {
    let path = escaped(&path.to_string_lossy()).to_string();
    let Some(replayed) = replayed else {
        return format!("{path}: no journal");
    };
    let (bytes, partitions) = (replayed.bytes, replayed.partitions);
    let skipped = match replayed.damaged_files {
        0 => "",
        _ => ", without the damaged blocks",
    };
    format!("{path}: replayed the journal{skipped} (partitions: {partitions}, bytes: {bytes})")
}

fn object(path: &Path, replayed: Option<Replayed>) -> String {
    let counts = replayed.unwrap_or_default();
    let object = json!({
        "directory": path.to_string_lossy(),
        "had_journal": replayed.is_some(),
        "partitions": counts.partitions,
        "bytes": counts.bytes,
        "damaged_files": counts.damaged_files,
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
            "ringlog: the records of the last seconds may be only in the journal of {}: if the broker has crashed, run \
             `ringlog log replay` first",
            data_dir.display()
        ));
    }
}
