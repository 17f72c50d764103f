//! Adds users while the broker is stopped, or before its first start.

use std::num::NonZeroU32;
use std::sync::Arc;

use super::BootError;
use super::data_dirs::{DataDirs, DataPaths};
use super::recover::METADATA_DIRECTORY;
use crate::access::Acl;
use crate::base::limits::SCRAM_ITERATIONS_MIN;
use crate::control::draft::fresh_id;
use crate::control::metadata_log::MetadataLog;
use crate::io::{clock, random};
use crate::kraft::Record;
use crate::metadata::config::BrokerConfig;
use crate::metadata::{Broker, ClusterImage};
use crate::sasl::scram::Hash;
use crate::sasl::{Secret, salt};

/// A user who can log in with SCRAM.
#[derive(Debug)]
pub struct NewUser {
    pub name: String,
    pub password: Secret,
    /// True if a user who exists gets this password, too.
    pub replaces: bool,
    /// Rules in addition to those that exist.
    pub acls: Vec<Acl>,
}

/// Adds a user and the rules. Returns true if the password was set. Fails while the broker runs, because the data directory is
/// locked.
pub fn add(config: BrokerConfig, user: &NewUser) -> Result<bool, BootError> {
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
    let hashes = [Hash::Sha256, Hash::Sha512];
    let exists = |hash: &Hash| image.credential(hash.code(), &user.name).is_some();
    let sets_password = user.replaces || !hashes.iter().any(exists);
    let acls = user.acls.iter().filter(|acl| !image.acls().contains(acl));
    let acls = acls.map(|acl| Record::AccessControlEntry(acl.record(fresh_id())));
    let credentials = hashes.iter().filter(|_| sets_password).map(|hash| {
        let (salt, salted) = salted(*hash, &user.password.0);
        let credential = hash.credential(&user.name, &salt, SCRAM_ITERATIONS_MIN, &salted);
        Record::UserScramCredential(credential)
    });
    let records: Vec<Record> = credentials.chain(acls).collect();
    if !records.is_empty() {
        log.append(&[records], now)?;
    }
    Ok(sets_password)
}

/// A new salt, and the key from it and the password, after [`SCRAM_ITERATIONS_MIN`] iterations.
pub fn salted(hash: Hash, password: &str) -> (Vec<u8>, Vec<u8>) {
    let salt = salt::new(random::bytes());
    let iterations = NonZeroU32::MIN.saturating_add(SCRAM_ITERATIONS_MIN.unsigned_abs() - 1);
    let salted = hash.salted_password(password, &salt, iterations);
    (salt, salted)
}
