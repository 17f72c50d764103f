//! Adds users while the broker is stopped, or before its first start.

use std::num::NonZeroU32;
use std::sync::Arc;

use super::BootError;
use super::data_dirs::{DataDirs, DataPaths};
use super::recover::METADATA_DIRECTORY;
use crate::base::limits::SCRAM_ITERATIONS_MIN;
use crate::control::draft::fresh_id;
use crate::control::metadata_log::MetadataLog;
use crate::io::{clock, random};
use crate::kraft::Record;
use crate::metadata::config::BrokerConfig;
use crate::metadata::{Broker, ClusterImage};
use crate::sasl::scram::Hash;

/// Adds a user who can log in with SCRAM, or changes the password. Fails while the broker runs, because the data directory is
/// locked.
pub fn add(config: BrokerConfig, name: &str, password: &str) -> Result<(), BootError> {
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
    let (mut log, _) = loaded.lead(now)?;
    let credentials = [Hash::Sha256, Hash::Sha512].map(|hash| credential(hash, name, password));
    log.append(&[credentials.to_vec()], now)?;
    Ok(())
}

fn credential(hash: Hash, name: &str, password: &str) -> Record {
    // Text, as the salts of Kafka's tools.
    let salt = format!("{:026x}", u128::from_ne_bytes(random::bytes()) >> 24);
    let iterations = NonZeroU32::MIN.saturating_add(SCRAM_ITERATIONS_MIN.unsigned_abs() - 1);
    let salted = hash.salted_password(password, salt.as_bytes(), iterations);
    Record::UserScramCredential(hash.credential(
        name,
        salt.as_bytes(),
        SCRAM_ITERATIONS_MIN,
        &salted,
    ))
}
