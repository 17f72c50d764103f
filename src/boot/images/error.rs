//! The variables and mounts for other images that prevent a start.

use std::io;
use std::path::PathBuf;

use thiserror::Error;

use crate::boot::environment::own_variable;

#[derive(Debug, Error)]
pub(super) enum ImageError {
    #[error("{variable}: cannot read {}: {why}{}", path.display(), advice(why))]
    UnreadableFile {
        variable: String,
        path: PathBuf,
        why: io::Error,
    },
    /// The value is left out, because people put the password itself into the variable.
    #[error(
        "{variable} does not name a file in {folder}: mount the file with the password there, and give its name"
    )]
    NoPasswordFile {
        variable: String,
        folder: &'static str,
    },
    #[error(
        "{variable} sets {setting} to a value that conflicts with {}, and the old image used only one of them: remove the unused one, \
         or choose the value with {}",
        sources.join(" with "),
        own_variable(setting)
    )]
    ConflictingVariable {
        variable: String,
        setting: String,
        sources: Vec<&'static str>,
    },
    #[error(
        "{} is not read, so the broker would start without its {lost}: mount the file as {wanted}, or remove it",
        path.display()
    )]
    UnreadSettings {
        path: PathBuf,
        lost: String,
        wanted: String,
    },
    #[error("both {} and {} contain broker data: choose one with KAFKA_LOG_DIRS", first.display(), second.display())]
    TwoDataDirectories { first: PathBuf, second: PathBuf },
    #[error(
        "the settings specify {0}, which is empty, but the old image used {1}, which has data: set RINGLOG_LOG_DIRS={1}, or \
         RINGLOG_LOG_DIRS={0} for a new cluster",
        empty.display(),
        old.display()
    )]
    DataElsewhere { empty: PathBuf, old: PathBuf },
    #[error("{variable}: Ringlog does not run this command: set KAFKA_CFG_NODE_ID instead")]
    NodeIdCommand { variable: &'static str },
    #[error(
        "{variable}: Ringlog does not run this command, so the node would not find its cluster: set {replacement} instead"
    )]
    QuorumCommand {
        variable: &'static str,
        replacement: &'static str,
    },
    #[error(
        "KAFKA_INITIAL_CONTROLLERS has {voter}, but a controller must have the format id@host:port:directory-id"
    )]
    InvalidController { voter: String },
    #[error(
        "KAFKA_CLIENT_USERS has {names} names, but KAFKA_CLIENT_PASSWORDS has {passwords} passwords: give one for each name, \
         without commas, semicolons or spaces in it"
    )]
    PasswordCount { names: usize, passwords: usize },
    #[error("{variable}: a listener has TLS, but {} is missing: mount it there", path.display())]
    MissingKeystore {
        variable: &'static str,
        path: PathBuf,
    },
}

fn advice(error: &io::Error) -> &'static str {
    match error.kind() {
        io::ErrorKind::NotFound => ": mount the file there, or correct the variable",
        io::ErrorKind::PermissionDenied => {
            ": let the broker's user read it, or start the container as its owner"
        }
        _ => "",
    }
}
