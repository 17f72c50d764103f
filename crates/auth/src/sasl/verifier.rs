//! SCRAM credentials as text, so that a settings file can define a user without containing the password.
//!
//! An entry is `USER:MECHANISM$ITERATIONS:SALT$STORED_KEY:SERVER_KEY`. The part after the user is the verifier format of RFC 5803,
//! which PostgreSQL also uses. Commas or blanks separate the entries.

use std::collections::BTreeSet;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use thiserror::Error;

use super::Mechanism;
use super::scram::{Hash, is_legal};
use crate::limits::{SCRAM_ITERATIONS_MAX, SCRAM_ITERATIONS_MIN};
use crate::protocol::messages::metadata_records::UserScramCredentialRecord;

const MECHANISM_PREFIX: &str = ":SCRAM-";

/// An invalid entry. It never quotes the text, because a mistaken entry may be a password.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
#[error("entry {number} {why}")]
pub struct VerifierError {
    /// The entry's position in the list, counted from 1.
    pub number: usize,
    pub why: EntryError,
}

/// The reasons why an entry is invalid.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum EntryError {
    #[error("is not a user name followed by a SCRAM password hash")]
    Malformed,
    #[error("has a mechanism other than SCRAM-SHA-256 and SCRAM-SHA-512")]
    UnknownMechanism,
    #[error(
        "must have {} to {} iterations",
        SCRAM_ITERATIONS_MIN,
        SCRAM_ITERATIONS_MAX
    )]
    Iterations,
    #[error("is incomplete or damaged")]
    Damaged,
    #[error("repeats the user and the mechanism of an earlier entry")]
    Duplicate,
}

/// True if an entry can contain this user name.
pub fn can_name(user: &str) -> bool {
    !user.is_empty() && !user.contains(|c: char| is_separator(c) || c.is_control())
}

/// The entry of a credential. Its user must pass [`can_name`].
pub fn format(credential: &UserScramCredentialRecord) -> String {
    let hash = Hash::by_code(credential.mechanism).expect("a credential has a known mechanism");
    let [salt, stored_key, server_key] = [
        &credential.salt,
        &credential.stored_key,
        &credential.server_key,
    ]
    .map(|bytes| BASE64_STANDARD.encode(bytes));
    format!(
        "{}:{}${}:{salt}${stored_key}:{server_key}",
        credential.name,
        Mechanism::Scram(hash).name(),
        credential.iterations
    )
}

/// Parses a list of entries.
pub fn parse(text: &str) -> Result<Vec<UserScramCredentialRecord>, VerifierError> {
    let mut seen = BTreeSet::new();
    let entries = text.split(is_separator).filter(|entry| !entry.is_empty());
    let parsed = entries.zip(1..).map(|(entry, number)| {
        let invalid = |why| VerifierError { number, why };
        let credential = parse_entry(entry).map_err(invalid)?;
        match seen.insert((credential.name.clone(), credential.mechanism)) {
            true => Ok(credential),
            false => Err(invalid(EntryError::Duplicate)),
        }
    });
    parsed.collect()
}

fn is_separator(c: char) -> bool {
    c == ',' || c.is_whitespace()
}

fn parse_entry(entry: &str) -> Result<UserScramCredentialRecord, EntryError> {
    let [user, mechanism, iterations, salt, stored_key, server_key] =
        fields(entry).ok_or(EntryError::Malformed)?;
    let mut hashes = [Hash::Sha256, Hash::Sha512].into_iter();
    let hash = hashes
        .find(|hash| Mechanism::Scram(*hash).name() == mechanism)
        .ok_or(EntryError::UnknownMechanism)?;
    let iterations = iterations.parse().ok().filter(|it| is_legal(*it));
    let iterations = iterations.ok_or(EntryError::Iterations)?;
    let key_len = hash.hmac(&[], &[]).len();
    let decode = |text: &str, len: Option<usize>| {
        let bytes = BASE64_STANDARD.decode(text).ok();
        bytes
            .filter(|it| !it.is_empty() && len.is_none_or(|len| it.len() == len))
            .ok_or(EntryError::Damaged)
    };
    Ok(UserScramCredentialRecord {
        name: user.to_owned(),
        mechanism: hash.code(),
        salt: decode(salt, None)?,
        stored_key: decode(stored_key, Some(key_len))?,
        server_key: decode(server_key, Some(key_len))?,
        iterations,
    })
}

fn fields(entry: &str) -> Option<[&str; 6]> {
    let (user, rest) = entry.split_at(entry.rfind(MECHANISM_PREFIX)?);
    let (mechanism, rest) = rest.strip_prefix(':')?.split_once('$')?;
    let (iterations, rest) = rest.split_once(':')?;
    let (salt, rest) = rest.split_once('$')?;
    let (stored_key, server_key) = rest.split_once(':')?;
    can_name(user).then_some([user, mechanism, iterations, salt, stored_key, server_key])
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroU32;

    use super::*;

    /// The user of the example in RFC 7677, whose password is `pencil`.
    const PENCIL: &str = "user:SCRAM-SHA-256$4096:W22ZaJ0SNY7soEsUEjb6gQ==\
        $WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=:wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU=";

    #[test]
    fn an_entry_has_the_keys_of_its_password() {
        let parsed = parse(PENCIL).unwrap().remove(0);
        let iterations = NonZeroU32::new(4096).unwrap();
        let salted = Hash::Sha256.salted_password("pencil", &parsed.salt, iterations);
        let derived = Hash::Sha256.credential("user", &parsed.salt, 4096, &salted);
        assert_eq!(format(&derived), PENCIL);
        let list = format!(" a:b{PENCIL},\n {PENCIL} ,");
        let names = Vec::from_iter(parse(&list).unwrap().into_iter().map(|it| it.name));
        assert_eq!(names, ["a:buser", "user"]);
    }

    #[test]
    fn errors_name_the_cause_but_not_the_text() {
        for (text, cause) in [
            ("admin:hunter2".to_owned(), "entry 1 is not a user name"),
            (PENCIL.replace("user", ""), "is not a user name"),
            (PENCIL.replace("256", "1"), "a mechanism other than"),
            (PENCIL.replace("256", "512"), "incomplete"),
            (PENCIL.replace("4096", "1"), "iterations"),
            (PENCIL[..PENCIL.len() - 4].to_owned(), "incomplete"),
            (format!("{PENCIL},{PENCIL}"), "entry 2 repeats"),
        ] {
            let error = parse(&text).unwrap_err().to_string();
            assert!(error.contains(cause), "{text}: {error}");
            assert!(!error.contains("hunter2") && !error.contains("W22Z"));
        }
    }
}
