//! The directory that a backup writes to: its lock, and the names of the topics' folders.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::path::Path;

use super::files::TOPICS;
use super::manifest::{self, Manifest, failed};
use crate::commands::CommandError;

/// Locks the directory against a second run, and reads its manifest.
pub(super) fn open(
    directory: &Path,
    cluster: &str,
    has_all_topics: bool,
) -> Result<(File, Manifest), CommandError> {
    let lock = fs::create_dir_all(directory).and_then(|()| File::open(directory));
    let lock = lock.map_err(|why| failed("open", directory, why))?;
    // Some network file systems have no locks.
    if let Err(fs::TryLockError::WouldBlock) = lock.try_lock() {
        return Err(failed("use", directory, "another backup is writing to it"));
    }
    let manifest = match Manifest::read(directory)? {
        Some(manifest) if manifest.cluster == cluster => manifest,
        Some(other) => {
            return Err(failed(
                "use",
                directory,
                format!(
                    "it contains a backup of a different cluster, {}: use a new directory",
                    other.cluster
                ),
            ));
        }
        None if directory.join(TOPICS).symlink_metadata().is_ok() => {
            return Err(failed(
                "use",
                directory,
                format!(
                    "it contains a folder named {TOPICS}, but no {}: use a new directory",
                    manifest::NAME
                ),
            ));
        }
        None => Manifest {
            cluster: cluster.to_owned(),
            has_all_topics,
            ..Manifest::default()
        },
    };
    Ok((lock, manifest))
}

/// The folders in use, grouped by the names that some file systems take for the same.
pub(super) struct Folders(BTreeMap<String, BTreeSet<String>>);

/// The disks of macOS and Windows ignore case, and Windows also ignores trailing dots.
fn folded(folder: &str) -> String {
    folder.trim_end_matches('.').to_ascii_lowercase()
}

impl Folders {
    pub(super) fn of(manifest: &Manifest) -> Folders {
        let mut folders = BTreeMap::<String, BTreeSet<String>>::new();
        for (name, saved) in manifest.topics.iter().chain(&manifest.drafts) {
            let folder = saved.folder(name);
            folders.entry(folded(&folder)).or_default().insert(folder);
        }
        Folders(folders)
    }

    /// Gives a new topic a folder of its own, and returns the suffix that this needs. The kind of this disk does not count,
    /// because backups are copied to other disks.
    pub(super) fn claim(&mut self, topic: &str) -> Option<u32> {
        let mut suffix = None;
        loop {
            let folder = manifest::folder_name(topic, suffix);
            let same = self.0.entry(folded(&folder)).or_default();
            if same.is_empty() {
                same.insert(folder);
                return suffix;
            }
            suffix = Some(suffix.map_or(1, |it| it + 1));
        }
    }

    /// Fails if an earlier release has given two topics folders that are one and the same on this disk.
    pub(super) fn check_unshared(
        &self,
        directory: &Path,
        folder: &str,
    ) -> Result<(), CommandError> {
        let Some(similar) = self.0.get(&folded(folder)).filter(|it| it.len() > 1) else {
            return Ok(());
        };
        let topics = directory.join(TOPICS);
        let entries = fs::read_dir(&topics).into_iter().flatten().flatten();
        let listed =
            BTreeSet::from_iter(entries.filter_map(|it| it.file_name().into_string().ok()));
        // A folder that does not exist yet may become an alias as soon as it is created.
        if similar.iter().all(|it| listed.contains(it)) || !is_case_insensitive(directory) {
            return Ok(());
        }
        let names = Vec::from_iter(similar.iter().map(String::as_str)).join(" and ");
        let why = format!(
            "the file system is case-insensitive, so the folders {names} would collide: use a new directory on a case-sensitive file system"
        );
        Err(failed("use", &topics, why))
    }
}

fn is_case_insensitive(directory: &Path) -> bool {
    directory.join(manifest::NAME.to_uppercase()).exists()
}

#[test]
fn names_that_differ_only_in_case_or_final_dots_get_folders_of_their_own() {
    let mut folders = Folders::of(&Manifest::default());
    let suffixes = ["Orders", "orders", "ORDERS", "orders.", "other"].map(|it| folders.claim(it));
    assert_eq!(suffixes, [None, Some(1), Some(2), Some(1), None]);
}
