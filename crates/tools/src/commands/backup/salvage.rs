//! `ringlog backup --verify`, and what `ringlog restore --skip-damage` finds in a directory.

use std::path::Path;

use super::gaps::Gaps;
use super::manifest::{Manifest, Part, SavedTopic, failed};
use super::replay::Stream;
use super::replay::view;
use super::scan::{OnDamage, Scan};
use crate::base::text::count;
use crate::commands::CommandError;
use crate::io::terminal;
use crate::progress::Bar;

/// Reads all files, and fails with those that are damaged.
pub(super) fn verify(directory: &Path, manifest: &Manifest) -> Result<(), CommandError> {
    let mut bar = Bar::new(manifest.topics.values().map(SavedTopic::bytes).sum());
    let mut done = 0;
    let mut damaged = Gaps::default();
    for (name, saved) in &manifest.topics {
        for (index, part) in (0..).zip(&saved.partitions) {
            let mut read = || -> Result<(), CommandError> {
                let folder = saved.folder(name);
                let mut scan = Scan::open(directory, &folder, index, part, OnDamage::Fail)?;
                while let Some(batch) = scan.next()? {
                    done += batch.len() as u64;
                    bar.show(done);
                }
                Ok(())
            };
            if let Err(why) = read() {
                damaged.add(&format!("{name}-{index}"), why.to_string());
            }
        }
    }
    drop(bar);
    if damaged.0.is_empty() {
        return Ok(());
    }
    let why = format!(
        "{}. All other files are intact. Keep this backup until you have created another backup in a new directory",
        damaged.summarize()
    );
    Err(failed("verify", directory, why))
}

/// Reduces the manifest's counts of records to those that can be read, and warns of each difference.
pub(super) fn recount(directory: &Path, manifest: &mut Manifest, wanted: &[String]) {
    for (name, saved) in &mut manifest.topics {
        if !wanted.is_empty() && !wanted.contains(name) {
            continue;
        }
        let folder = saved.folder(name);
        for (index, part) in (0..).zip(&mut saved.partitions) {
            let scan = Scan::open(directory, &folder, index, part, OnDamage::Skip);
            // The restore meets the same error, and reports it for this topic.
            let _ = scan.and_then(|it| recount_file(it, &format!("{name}-{index}"), part));
        }
    }
}

fn recount_file(mut scan: Scan, partition: &str, part: &mut Part) -> Result<(), CommandError> {
    let mut records = 0;
    while let Some(batch) = scan.next()? {
        records += u64::from(view(&batch)?.header().record_count.unsigned_abs());
    }
    let path = scan.path().display();
    if records != part.records {
        terminal::note(format!(
            "Warning: {path} is damaged or missing, so {partition} lacks {} of its {} records.",
            count(part.records.saturating_sub(records)),
            count(part.records)
        ));
    } else if !scan.is_intact() {
        terminal::note(format!(
            "Warning: {path} is damaged outside of its records. All records are restored, but check the group offsets for {partition}."
        ));
    }
    part.records = records;
    Ok(())
}
