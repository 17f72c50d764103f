//! The SCRAM users with which a new cluster starts.

use super::broker::BrokerConfig;
use super::error::BrokerSettingsError;
use crate::protocol::messages::metadata_records::UserScramCredentialRecord;
use crate::sasl::verifier;

#[doc(hidden)]
pub const INITIAL_USERS: &str = "ringlog.scram.initial.users";

impl BrokerConfig {
    /// The credentials that a new cluster stores in its first metadata records.
    #[doc(hidden)]
    pub fn initial_credentials(&self) -> Vec<UserScramCredentialRecord> {
        // A configuration exists only if it has passed the check.
        verifier::parse(self.text(INITIAL_USERS)).unwrap_or_default()
    }

    pub(super) fn check_initial_users(&self) -> Result<(), BrokerSettingsError> {
        let parsed = verifier::parse(self.text(INITIAL_USERS));
        parsed
            .map(drop)
            .map_err(BrokerSettingsError::InvalidInitialUsers)
    }
}

#[test]
fn a_password_is_rejected_and_never_shown() {
    let problems = BrokerConfig::parse(&[(INITIAL_USERS, "admin:hunter2")]).unwrap_err();
    let message = &problems[0].message;
    assert!(message.contains("ringlog user hash"), "{message}");
    assert!(!message.contains("hunter2"), "{message}");
}
