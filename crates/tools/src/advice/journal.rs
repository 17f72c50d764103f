//! The values that settings had before `ringlog tune`.
//!
//! A value is in the journal before its setting changes, and leaves it after the setting has it again. So a process may
//! end at any point. The journal is in /run, because a reboot resets all settings.

use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use thiserror::Error;

use super::setting::Setting;
use super::{Change, Host};
use crate::io::files;

/// Only root may write here, because the journal tells root what to write. So it is not the broker's /run/ringlog.
const FOLDER: &str = "/run/ringlog-tune";

/// The journal cannot be read or written.
#[derive(Debug, Error)]
#[error(
    "cannot use the journal {}: {why}{}",
    path.display(),
    if why.kind() == io::ErrorKind::PermissionDenied { ": run the command as root" } else { "" }
)]
pub struct JournalError {
    path: PathBuf,
    why: io::Error,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Entry {
    pub setting: Setting,
    pub before: String,
}

/// The journal of a host. Other processes wait until it is dropped.
#[derive(Debug)]
pub struct Journal<'a> {
    host: &'a Host,
    path: PathBuf,
    entries: Vec<Entry>,
    _lock: File,
}

impl<'a> Journal<'a> {
    pub fn open(host: &'a Host) -> Result<Journal<'a>, JournalError> {
        let folder = host.path(FOLDER);
        let path = folder.join("journal.json");
        let open = || -> io::Result<Journal<'a>> {
            DirBuilder::new()
                .recursive(true)
                .mode(0o700)
                .create(&folder)?;
            let lock = File::open(&folder)?;
            lock.lock()?;
            let entries = match fs::read(&path) {
                Err(why) if why.kind() == io::ErrorKind::NotFound => Vec::new(),
                read => serde_json::from_slice(&read?)?,
            };
            Ok(Journal {
                host,
                path: path.clone(),
                entries,
                _lock: lock,
            })
        };
        open().map_err(|why| JournalError { path, why })
    }

    /// Makes the changes, and returns the result of each. A setting keeps the value of its first entry.
    pub fn apply(&mut self, changes: &[Change]) -> Result<Vec<io::Result<()>>, JournalError> {
        for Change {
            setting, before, ..
        } in changes
        {
            if self.entries.iter().all(|entry| entry.setting != *setting) {
                let (setting, before) = (setting.clone(), before.clone());
                self.entries.push(Entry { setting, before });
            }
        }
        self.save()?;
        Ok(changes
            .iter()
            .map(|it| it.setting.set(self.host, &it.after))
            .collect())
    }

    /// Restores all values, the newest first. Those that fail stay in the journal.
    pub fn undo(&mut self) -> Result<Vec<(Entry, io::Result<()>)>, JournalError> {
        let mut results = Vec::new();
        for entry in std::mem::take(&mut self.entries).into_iter().rev() {
            let result = match entry.setting.set(self.host, &entry.before) {
                // Its device was removed.
                Err(why) if why.kind() == io::ErrorKind::NotFound => continue,
                result => result,
            };
            if result.is_err() {
                self.entries.push(entry.clone());
            }
            results.push((entry, result));
        }
        self.entries.reverse();
        self.save()?;
        Ok(results)
    }

    fn save(&self) -> Result<(), JournalError> {
        let text = serde_json::to_vec_pretty(&self.entries).map_err(io::Error::from);
        let saved = text.and_then(|text| files::replace(&self.path, &text));
        saved.map_err(|why| JournalError {
            path: self.path.clone(),
            why,
        })
    }
}
