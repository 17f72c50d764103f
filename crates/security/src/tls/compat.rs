//! Released functions whose errors are text.

use rustls::{ClientConfig, ServerConfig};

use super::{build_client_config, build_server_config, read_own_certificate};
use crate::metadata::config::{Keystore, PeerTls, Tls};

pub fn server_config(settings: &Tls) -> Result<ServerConfig, String> {
    build_server_config(settings).map_err(|why| why.to_string())
}

pub fn client_config(settings: &PeerTls) -> Result<ClientConfig, String> {
    build_client_config(settings).map_err(|why| why.to_string())
}

/// The certificate that belongs to the first usable key of a keystore.
pub fn own_certificate(store: &Keystore) -> Result<Vec<u8>, String> {
    read_own_certificate(store).map_err(|why| why.to_string())
}
