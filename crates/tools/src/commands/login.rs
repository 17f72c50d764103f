//! The file of `--command-config`.

use std::path::{Path, PathBuf};

use ringlog_http::provider::{self, ProviderError};

use crate::io::terminal;
use crate::metadata::config::PeerSecurity;
use crate::net::settings::error::ClientFileError;
use crate::net::settings::{Variables, client};
pub use compat::read;

/// The file of `--command-config` cannot be used.
#[derive(Debug, thiserror::Error)]
#[doc(hidden)]
pub enum CommandConfigError {
    #[error("--command-config {0}")]
    File(ClientFileError),
    #[error("--command-config {}: {why}", file.display())]
    NoToken { file: PathBuf, why: ProviderError },
}

/// How to log in and encrypt. With OAUTHBEARER, this fetches the first token.
#[doc(hidden)]
pub fn load(file: &Path) -> Result<PeerSecurity, CommandConfigError> {
    let security = check(file)?;
    provider::await_token(&security).map_err(|why| CommandConfigError::NoToken {
        file: file.to_owned(),
        why,
    })?;
    Ok(security)
}

/// Only reads the file.
pub(super) fn check(file: &Path) -> Result<PeerSecurity, CommandConfigError> {
    let read = client::load(file, &Variables::of_process());
    let (security, warnings) = read.map_err(CommandConfigError::File)?;
    warnings.into_iter().for_each(terminal::note);
    Ok(security)
}

/// The released function, whose error is text.
mod compat {
    use super::{Path, PeerSecurity};

    /// How to log in and encrypt. With OAUTHBEARER, this fetches the first token.
    pub fn read(file: &Path) -> Result<PeerSecurity, String> {
        super::load(file).map_err(|why| why.to_string())
    }
}
