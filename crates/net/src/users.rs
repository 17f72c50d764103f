//! New users, as a running cluster and a stopped broker both take them.

use std::num::NonZeroU32;

use crate::access::Acl;
use crate::base::readings;
use crate::io::random;
use crate::limits::SCRAM_ITERATIONS_MIN;
use crate::protocol::messages::metadata_records::UserScramCredentialRecord;
use crate::sasl::client::Account;
use crate::sasl::scram::Hash;
use crate::sasl::{Mechanism, Secret, salt};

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

/// True if a credential was derived from this password.
#[doc(hidden)]
pub fn has_password(stored: &UserScramCredentialRecord, password: &str) -> bool {
    let mut hashes = [Hash::Sha256, Hash::Sha512].into_iter();
    let hash = hashes.find(|it| it.code() == stored.mechanism);
    let iterations = NonZeroU32::new(stored.iterations.unsigned_abs());
    hash.zip(iterations).is_some_and(|(hash, iterations)| {
        let salted = hash.salted_password(password, &stored.salt, iterations);
        hash.credential(&stored.name, &stored.salt, stored.iterations, &salted) == *stored
    })
}

/// True if an account can authenticate with a credential, in either [reading](readings) of its text.
#[doc(hidden)]
pub fn accepts(stored: &UserScramCredentialRecord, account: &Account) -> bool {
    let both = |text: &str| [text.to_owned()].into_iter().chain(readings::other(text));
    matches!(account.mechanism, Mechanism::Scram(hash) if hash.code() == stored.mechanism)
        && both(&account.user).any(|it| it == stored.name)
        && both(&account.password.0).any(|it| has_password(stored, &it))
}

/// A new salt, and the key from it and the password, after [`SCRAM_ITERATIONS_MIN`] iterations.
pub fn salted(hash: Hash, password: &str) -> (Vec<u8>, Vec<u8>) {
    let salt = salt::new(random::bytes());
    let iterations = NonZeroU32::MIN.saturating_add(SCRAM_ITERATIONS_MIN.unsigned_abs() - 1);
    let salted = hash.salted_password(password, &salt, iterations);
    (salt, salted)
}

/// A user's credentials for both SCRAM mechanisms.
#[doc(hidden)]
pub fn credentials(user: &str, password: &str) -> [UserScramCredentialRecord; 2] {
    [Hash::Sha256, Hash::Sha512].map(|hash| {
        let (salt, salted) = salted(hash, password);
        hash.credential(user, &salt, SCRAM_ITERATIONS_MIN, &salted)
    })
}
