//! Reads the file of `--command-config`.

use std::fs;
use std::path::Path;

use crate::metadata::config::properties;
use crate::metadata::config::{PeerSecurity, client_security};

/// The authorities that the system trusts, on Debian and Alpine, on Red Hat, and on SUSE.
const SYSTEM_AUTHORITIES: [&str; 3] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
];

/// How to log in and encrypt. Without a truststore, the system's authorities count.
pub fn read(file: &Path) -> Result<PeerSecurity, String> {
    let failed = |why: String| format!("--command-config {}: {why}", file.display());
    let text = fs::read_to_string(file).map_err(|why| failed(why.to_string()))?;
    let written = properties::parse(&text).map_err(|why| failed(why.to_string()))?;
    let system = SYSTEM_AUTHORITIES.iter().find(|it| Path::new(it).exists());
    let default = system.map(|path| ("ssl.truststore.location", *path));
    let written = written.iter().map(|it| (&*it.name, &*it.value));
    let pairs: Vec<_> = default.into_iter().chain(written).collect();
    client_security(&pairs).map_err(failed)
}
