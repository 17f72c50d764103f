//! The SCRAM credentials of users who do not exist. They look like real ones and stay the same, so that a stranger cannot find out
//! which users exist.

use super::salt;
use super::scram::Hash;
use crate::limits::SCRAM_ITERATIONS_MIN;
use crate::protocol::messages::metadata_records::UserScramCredentialRecord;

/// What a stranger sees of a credential, besides the random part of its salt.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Shape {
    iterations: i32,
    /// `None` for a salt that is text.
    salt_bytes: Option<usize>,
}

impl Shape {
    pub fn of(credential: &UserScramCredentialRecord) -> Shape {
        Shape {
            iterations: credential.iterations,
            salt_bytes: (!salt::is_text(&credential.salt)).then_some(credential.salt.len()),
        }
    }
}

/// The credential of an unknown user. It has no keys. `key` is a secret of the cluster, and `shapes` has the number of real
/// credentials with each shape. Decoys have these shapes just as often.
pub fn decoy(
    key: &[u8],
    hash: Hash,
    user: &str,
    shapes: &[(Shape, usize)],
) -> UserScramCredentialRecord {
    // The place is the same for both hashes, because one tool sets both passwords of a real user.
    let digest = Hash::Sha256.hmac(key, format!("shape of {user}").as_bytes());
    let place = digest
        .iter()
        .take(4)
        .fold(0u64, |sum, it| sum << 8 | u64::from(*it));
    let total: u64 = shapes.iter().map(|it| it.1 as u64).sum();
    // Unlike a remainder, a fraction gives few names another shape if the numbers change.
    let (place, mut passed) = ((place * total) >> 32, 0u64);
    let found = shapes.iter().find(|it| {
        passed += it.1 as u64;
        place < passed
    });
    let (iterations, salt_bytes) = found.map_or((SCRAM_ITERATIONS_MIN, None), |it| {
        (it.0.iterations, it.0.salt_bytes)
    });
    // A real user gets another shape only together with another salt.
    let bytes = salt_bytes.unwrap_or(0);
    let random = |part| {
        hash.hmac(
            key,
            format!("salt {part} {iterations} {bytes} of {user}").as_bytes(),
        )
    };
    UserScramCredentialRecord {
        salt: salt::like(salt_bytes, random),
        iterations,
        ..UserScramCredentialRecord::default()
    }
}
