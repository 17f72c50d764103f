//! The last usable configuration for connections with their own stores, such as a cluster link's connections.
//!
//! In the middle of a renewal, the key and the certificate do not match. Without the old pair, the link would stop as soon as it
//! has to reconnect.

use std::sync::Mutex;

use rustls::ClientConfig;
use rustls::client::Resumption;

use super::error::TlsConfigError;
use crate::base::lock;
use crate::metadata::config::PeerTls;

/// A node has settings for brokers, for controllers and for each link. Beyond this number, the least recently loaded ones go.
const ENTRIES_MAX: usize = 16;

static ENTRIES: Mutex<Vec<Entry>> = Mutex::new(Vec::new());

struct Entry {
    settings: PeerTls,
    config: ClientConfig,
    is_logged: bool,
}

pub(super) fn remember(settings: &PeerTls, mut config: ClientConfig) {
    // Otherwise, the clones would share their sessions.
    config.resumption = Resumption::disabled();
    let mut entries = lock(&ENTRIES);
    entries.retain(|it| it.settings != *settings);
    if entries.len() == ENTRIES_MAX {
        entries.remove(0);
    }
    entries.push(Entry {
        settings: settings.clone(),
        config,
        is_logged: false,
    });
}

/// `None` if these settings have never worked. Logs `why` once, until the files are usable again.
pub(super) fn recall(settings: &PeerTls, why: &TlsConfigError) -> Option<ClientConfig> {
    let mut entries = lock(&ENTRIES);
    let entry = entries.iter_mut().find(|it| it.settings == *settings)?;
    if !std::mem::replace(&mut entry.is_logged, true) {
        tracing::warn!(
            target: "ringlog::shard::clients::certificates",
            "cannot read the changed TLS files, so connections to other nodes still use the old ones: {why}"
        );
    }
    Some(entry.config.clone())
}
