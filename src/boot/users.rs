//! Adds users while the broker is stopped, or before its first start.

use std::sync::Arc;

use super::BootError;
use super::data_dirs::{DataDirs, DataPaths};
use super::recover::METADATA_DIRECTORY;
use crate::control::metadata_log::MetadataLog;
use crate::io::clock;
use crate::kraft::Record;
use crate::limits::SCRAM_ITERATIONS_MIN;
use crate::metadata::config::BrokerConfig;
use crate::metadata::{Broker, ClusterImage};
use crate::net::users::{NewUser, salted};
use crate::node::ids::fresh_id;
use crate::sasl::scram::Hash;

const HASHES: [Hash; 2] = [Hash::Sha256, Hash::Sha512];

/// The records of a user's password.
pub(super) fn credentials(user: &NewUser) -> impl Iterator<Item = Record> {
    HASHES.iter().map(|hash| {
        let (salt, salted) = salted(*hash, &user.password.0);
        let credential = hash.credential(&user.name, &salt, SCRAM_ITERATIONS_MIN, &salted);
        Record::UserScramCredential(credential)
    })
}

/// Adds a user and the rules. Returns true if the password was set. Fails while the broker runs, because the data directory is
/// locked.
pub(crate) fn add(config: BrokerConfig, user: &NewUser) -> Result<bool, BootError> {
    let broker = Broker {
        id: config.node_id,
        endpoints: Vec::new(),
        rack: None,
    };
    let data_dirs = DataDirs::open(&DataPaths::of(&config), config.node_id, fresh_id)?;
    let data_dir = data_dirs.metadata();
    let empty = ClusterImage::empty(Arc::new(config));
    let empty = empty.on_node(&data_dirs.cluster_id, broker, data_dir.id, 1);
    let now = clock::now().wall;
    let loaded = MetadataLog::load(&data_dir.path.join(METADATA_DIRECTORY), empty, now)?;
    // The next start does not look for them any more.
    if data_dirs.is_new {
        // Other directories keep the mark of their clean shutdown, since no partition changes.
        data_dirs.begin()?;
    }
    let (mut log, image) = loaded.lead(now)?;
    let exists = |hash: &Hash| image.credential(hash.code(), &user.name).is_some();
    let sets_password = user.replaces || !HASHES.iter().any(exists);
    let acls = user.acls.iter().filter(|acl| !image.acls().contains(acl));
    let acls = acls.map(|acl| Record::AccessControlEntry(acl.record(fresh_id())));
    let records: Vec<Record> = credentials(user)
        .filter(|_| sets_password)
        .chain(acls)
        .collect();
    if !records.is_empty() {
        log.append(&[records], now)?;
    }
    Ok(sets_password)
}
