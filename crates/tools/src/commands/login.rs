//! The file of `--command-config`.

use std::path::Path;

use ringlog_http::provider;

use crate::io::terminal;
use crate::metadata::config::PeerSecurity;
use crate::net::settings::{Variables, client};

/// How to log in and encrypt. With OAUTHBEARER, this fetches the first token.
pub fn read(file: &Path) -> Result<PeerSecurity, String> {
    let security = check(file)?;
    provider::await_token(&security)
        .map_err(|why| format!("--command-config {}: {why}", file.display()))?;
    Ok(security)
}

/// Only reads the file.
pub(super) fn check(file: &Path) -> Result<PeerSecurity, String> {
    let read = client::read(file, &Variables::of_process());
    let (security, warnings) = read.map_err(|why| format!("--command-config {why}"))?;
    warnings.into_iter().for_each(terminal::note);
    Ok(security)
}
