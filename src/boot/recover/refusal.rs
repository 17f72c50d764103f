//! The reasons why a partition stays offline, each with its remedy. Its records stay unchanged.

use std::io;
use std::path::{Path, PathBuf};

use thiserror::Error;

use super::directory::ACCEPTED_GAP;
use crate::base::Offset;
use crate::log::DisorderedSegments;
use crate::log::files::{CLEAN_SHUTDOWN, RECOVERY_POINT};
use crate::log::locate::LocateError;

#[derive(Debug, Error)]
pub(super) enum Refusal {
    /// The disk's error.
    #[error("{}: {why}{}", path.display(), advice_for(why))]
    Io { path: PathBuf, why: io::Error },
    /// Intact batches follow damaged ones.
    #[error(
        "{} is damaged at byte {position} ({reason}), and intact records follow: restore the file, or \
         keep a copy and accept the loss with `truncate -s {position}`",
        path.display()
    )]
    Damaged {
        path: PathBuf,
        /// The position of the damage.
        position: u64,
        reason: String,
    },
    /// Synced records are missing.
    #[error(
        "{} is intact only up to offset {end} (byte {position}: {reason}), but records up to {synced} were synced: \
         restore the file. To accept the loss, keep a copy of the directory, run `truncate -s {position}` on the file, \
         move {RECOVERY_POINT} and newer .log and .snapshot files away from it, and remove {CLEAN_SHUTDOWN} from the data directory",
        path.display()
    )]
    Missing {
        path: PathBuf,
        /// The end of the intact part of the log.
        end: Offset,
        /// Its position in the file.
        position: u64,
        /// The reason why that batch is invalid.
        reason: String,
        /// The offset up to which the log was synced, at least.
        synced: Offset,
    },
    /// The directory is missing, or has no segment.
    #[error(
        "{} has no segment, but records up to {synced} were synced: restore the files. To accept the loss and begin an \
         empty log, remove the directory, and create the empty file {}.{ACCEPTED_GAP}",
        path.display(),
        path.display()
    )]
    Emptied {
        /// The partition's directory.
        path: PathBuf,
        /// The offset up to which the log was synced, at least.
        synced: Offset,
    },
    /// The batches of a sealed segment cannot be read, and no snapshot has the producers after them.
    #[error(
        "{}: {why}: restore the file. To accept the loss of this segment, move all files with its number to another place, and \
         create the empty file {}",
        path.display(),
        path.with_extension(ACCEPTED_GAP).display()
    )]
    Unreadable { path: PathBuf, why: LocateError },
    /// Consumer groups of this partition are in a damaged one.
    #[error(
        "offsets of its consumer groups are in another partition of this topic, which is damaged: repair that partition, or accept \
         its loss"
    )]
    GroupsLeft,
    /// The replay could not write its newest records.
    #[error(
        "its newest records are still in the journal of {0}: an earlier log line gives the reason. To accept their loss, stop the \
         broker and run `ringlog log replay --skip-damage --data-dir <all of log.dirs>`"
    )]
    Unreplayed(String),
    /// The segments do not form one log.
    #[error(transparent)]
    Disordered(#[from] DisorderedSegments),
}

impl Refusal {
    pub(super) fn io(path: &Path, why: io::Error) -> Refusal {
        Refusal::Io {
            path: path.to_owned(),
            why,
        }
    }
}

/// After a failed write-back, ext4 can fail all reads of a file until it is mounted again.
fn advice_for(error: &io::Error) -> &'static str {
    const EIO: i32 = 5;
    match error.raw_os_error() {
        Some(EIO) => {
            ": check the kernel log. If a write has failed earlier, unmount and mount the file system, or reboot"
        }
        _ => "",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_io_error_of_the_disk_advises_a_new_mount() {
        let text =
            |code| Refusal::io(Path::new("a.log"), io::Error::from_raw_os_error(code)).to_string();
        assert!(text(libc::EIO).contains("unmount and mount"));
        assert!(text(libc::EACCES).ends_with("(os error 13)"));
    }
}
