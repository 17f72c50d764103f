//! Finds and reads the files of the journals in a data directory.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use super::{OnDamage, ReplayError, at, paths_in};
use crate::base::defects::{Defect, has};
use crate::log::files::{JOURNAL_FOLDER, JOURNAL_SUFFIX, META_PROPERTIES};
use crate::log::journal::{self, Entry, HeadError};
use crate::node::journal_folder;

/// `None` if the data directory has no journals.
pub(super) fn files_of(
    data_dir: &Path,
    on_damage: OnDamage,
) -> Result<Option<Vec<PathBuf>>, ReplayError> {
    let folder = data_dir.join(JOURNAL_FOLDER);
    match paths_in(&folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            match (journal_folder::is_marked(data_dir), on_damage) {
                (false, _) => Ok(None),
                (true, _) if has(Defect::ReplayMissesFolder) => Ok(None),
                (true, OnDamage::Skip) => Ok(Some(Vec::new())),
                (true, OnDamage::Refuse) => {
                    Err(ReplayError::Missing(data_dir.display().to_string()))
                }
            }
        }
        files => files.map(Some).map_err(at(&folder)),
    }
}

/// The files that may have entries, and are not among these.
pub(super) fn missing(
    data_dir: &Path,
    files: &[PathBuf],
    on_damage: OnDamage,
) -> Result<Vec<PathBuf>, ReplayError> {
    let mut missing =
        journal_folder::needed(data_dir).map_err(at(&data_dir.join(META_PROPERTIES)))?;
    missing.retain(|it| !files.contains(it) && !has(Defect::ReplayMissesFiles));
    match (missing.first(), on_damage) {
        (Some(path), OnDamage::Refuse) => Err(ReplayError::MissingFile(path.clone())),
        _ => Ok(missing),
    }
}

/// The files of each core. With all of them at once, a partition needs a single write.
pub(super) fn by_core(files: &[PathBuf]) -> Vec<Vec<&Path>> {
    let mut journals: BTreeMap<&str, Vec<&Path>> = BTreeMap::new();
    for path in files {
        let name = path.file_name().and_then(|name| name.to_str());
        if let Some(name) = name.and_then(|name| name.strip_suffix(JOURNAL_SUFFIX)) {
            let core = name.split_once('-').map_or(name, |(core, _)| core);
            journals.entry(core).or_default().push(path);
        }
    }
    journals.into_values().collect()
}

/// The intact entries of a file. If others are given up, it is added to `skipped`.
pub(super) fn entries_of<'a>(
    path: &Path,
    bytes: &'a [u8],
    on_damage: OnDamage,
    skipped: &mut Vec<PathBuf>,
) -> Result<Vec<Entry<'a>>, ReplayError> {
    let path = path.to_owned();
    let (entries, damaged_at) = match journal::read(bytes) {
        Ok(contents) => (contents.entries, contents.damaged_at),
        Err(HeadError::Damaged) => (Vec::new(), Some(0)),
        Err(why) => return Err(ReplayError::Unknown { path, why }),
    };
    let damaged_at = damaged_at.filter(|_| !has(Defect::ReplayPassesDamage));
    match (damaged_at, on_damage) {
        (Some(position), OnDamage::Refuse) => return Err(ReplayError::Damaged { path, position }),
        (Some(_), OnDamage::Skip) => skipped.push(path),
        (None, _) => {}
    }
    Ok(entries)
}
