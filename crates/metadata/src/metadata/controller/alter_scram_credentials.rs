//! AlterUserScramCredentials (KIP-554).
//!
//! The checks and messages are those of Kafka's `ScramControlManager`.

use std::collections::{BTreeMap, BTreeSet, btree_map};

use super::delegation_tokens::removal;
use super::{ApiError, Outcome, batch_too_large};
use crate::kraft::Record;
use crate::limits::{SCRAM_ITERATIONS_MAX, SCRAM_ITERATIONS_MIN};
use crate::metadata::config::SCRAM_SINCE;
use crate::metadata::image::ClusterImage;
use crate::protocol::ErrorCode;
use crate::protocol::messages::metadata_records::RemoveUserScramCredentialRecord;
use crate::sasl::scram::Hash;

/// A change of a user's credential.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AlterCredential<'a> {
    pub user: &'a str,
    /// The number of the mechanism.
    pub mechanism: i8,
    /// `None` removes the credential.
    pub new: Option<NewCredential<'a>>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NewCredential<'a> {
    pub iterations: i32,
    pub salt: &'a [u8],
    pub salted_password: &'a [u8],
}

/// The result of each user.
type Results<'a> = Vec<(&'a str, Result<(), ApiError>)>;

/// Changes credentials, at most one of each user. Removals must come first.
pub fn alter_scram_credentials<'a>(
    image: &ClusterImage,
    changes: &[AlterCredential<'a>],
) -> Outcome<Results<'a>> {
    let mut users: BTreeMap<&str, Result<Record, ApiError>> = BTreeMap::new();
    for change in changes {
        match users.entry(change.user) {
            btree_map::Entry::Vacant(entry) => drop(entry.insert(alter(image, change))),
            btree_map::Entry::Occupied(mut entry) if entry.get().is_ok() => {
                let message = "A user credential cannot be altered twice in the same request";
                *entry.get_mut() = Err(ApiError::new(ErrorCode::DuplicateResource, message));
            }
            btree_map::Entry::Occupied(_) => {}
        }
    }
    if let Err(error) = batch_too_large(users.len()) {
        let refused = users.into_keys();
        return Outcome::unchanged(refused.map(|user| (user, Err(error.clone()))).collect());
    }
    let mut records = Vec::new();
    let results = users.into_iter();
    let result = results.map(|(user, altered)| (user, altered.map(|record| records.push(record))));
    let result = result.collect();
    // A crash between two batches must not leave the tokens without their owner.
    let mut all = orphaned_tokens(image, &records);
    all.extend(records);
    Outcome {
        result,
        records: all,
    }
}

/// Removes the delegation tokens of the users who lose their last credential. Kafka keeps them.
fn orphaned_tokens(image: &ClusterImage, records: &[Record]) -> Vec<Record> {
    let has_other = |removed: &RemoveUserScramCredentialRecord| {
        let mut codes = [Hash::Sha256, Hash::Sha512].map(Hash::code).into_iter();
        codes.any(|it| it != removed.mechanism && image.credential(it, &removed.name).is_some())
    };
    let owners = BTreeSet::from_iter(records.iter().filter_map(|record| match record {
        Record::RemoveUserScramCredential(it) if !has_other(it) => {
            Some(format!("User:{}", it.name))
        }
        _ => None,
    }));
    let tokens = image.tokens().iter();
    let tokens = tokens.filter(|it| owners.contains(&it.record.owner));
    tokens.map(removal).collect()
}

fn alter(image: &ClusterImage, change: &AlterCredential<'_>) -> Result<Record, ApiError> {
    let refuse = |code, message: &str| Err(ApiError::new(code, message));
    if image.metadata_version() < SCRAM_SINCE {
        let message = "The current metadata.version does not support SCRAM";
        return refuse(ErrorCode::UnsupportedVersion, message);
    }
    if change.user.is_empty() {
        return refuse(
            ErrorCode::UnacceptableCredential,
            "Username must not be empty",
        );
    }
    let Some(hash) = Hash::by_code(change.mechanism) else {
        return refuse(
            ErrorCode::UnsupportedSaslMechanism,
            "Unknown SCRAM mechanism",
        );
    };
    match &change.new {
        None if image.credential(change.mechanism, change.user).is_none() => refuse(
            ErrorCode::ResourceNotFound,
            "Attempt to delete a user credential that does not exist",
        ),
        None => Ok(Record::RemoveUserScramCredential(
            RemoveUserScramCredentialRecord {
                name: change.user.to_owned(),
                mechanism: change.mechanism,
            },
        )),
        Some(new) if new.iterations < SCRAM_ITERATIONS_MIN => {
            refuse(ErrorCode::UnacceptableCredential, "Too few iterations")
        }
        Some(new) if new.iterations > SCRAM_ITERATIONS_MAX => {
            refuse(ErrorCode::UnacceptableCredential, "Too many iterations")
        }
        Some(new) => Ok(Record::UserScramCredential(hash.credential(
            change.user,
            new.salt,
            new.iterations,
            new.salted_password,
        ))),
    }
}
