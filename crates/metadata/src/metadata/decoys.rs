//! The secret from which all nodes derive the [decoys](mod@crate::sasl::decoy) of unknown SCRAM users.
//!
//! It is a setting of the resource type that Kafka calls unknown. No request can read or change such a setting, and Kafka ignores it.

use super::ClusterImage;
use super::snapshot::config;
use crate::kraft::Record;
use crate::protocol::messages::metadata_records::UserScramCredentialRecord;
use crate::sasl::decoy::decoy;
use crate::sasl::scram::Hash;

const UNKNOWN_RESOURCE: i8 = 0;

/// The name of the setting.
pub const DECOY_KEY: &str = "ringlog.scram.decoy.key";

impl ClusterImage {
    /// The credential that a client sees if this user does not exist.
    pub fn decoy(&self, hash: Hash, user: &str) -> UserScramCredentialRecord {
        let shapes = self.carried.shapes(hash.code());
        if let Some(key) = self.decoy_key() {
            return decoy(key.as_bytes(), hash, user, &shapes);
        }
        // Kafka's controllers store no key. Without the cluster's id, a stranger could test guesses of the user's password offline.
        let first = self.credentials().next();
        let key = [
            self.cluster_id().as_bytes(),
            first.map_or(&[][..], |it| &it.server_key),
        ];
        decoy(&key.concat(), hash, user, &shapes)
    }

    /// The record of a new key, if the cluster has SCRAM users but no key. `random` returns the key.
    pub fn new_decoy_key(&self, random: impl FnOnce() -> String) -> Option<Record> {
        let is_due = self.decoy_key().is_none() && self.credentials().next().is_some();
        is_due.then(|| config(UNKNOWN_RESOURCE, String::new(), DECOY_KEY, Some(&random())))
    }

    fn decoy_key(&self) -> Option<&str> {
        let mut settings = self.carried.configs(UNKNOWN_RESOURCE, Some(""));
        settings.find(|it| it.name == DECOY_KEY)?.value.as_deref()
    }
}
