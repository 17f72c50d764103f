//! Chooses the [reading](readings) of a user and a password with letters outside ASCII.
//!
//! A broker of Kafka, and a credential of SCRAM, know only one of the two. A refused login closes its connection, so the process
//! remembers the refusal, and the next connection tries the other reading.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Mutex, MutexGuard};

use crate::base::lock;
use crate::base::readings;
use crate::limits::REREAD_ACCOUNTS_MAX;
use crate::metadata::config::PeerSecurity;
use crate::sasl::client::Account;
use crate::sasl::{Mechanism, Secret};

/// The hashes of the accounts that use their other reading, oldest first.
static REREAD: Mutex<Vec<u64>> = Mutex::new(Vec::new());

/// Connects, and does so again after a refusal if the login has another reading. This is for callers that never retry.
pub fn in_both_readings<T, E>(
    security: &PeerSecurity,
    is_refused: impl Fn(&E) -> bool,
    connect: impl Fn() -> Result<T, E>,
) -> Result<T, E> {
    match connect() {
        Err(why) if is_refused(&why) && security.account.as_ref().and_then(other).is_some() => {
            connect()
        }
        result => result,
    }
}

/// The account in its other reading, if it has one.
fn other(account: &Account) -> Option<Account> {
    let has_password = matches!(account.mechanism, Mechanism::Plain | Mechanism::Scram(_));
    let (user, password) = (
        readings::other(&account.user),
        readings::other(&account.password.0),
    );
    (has_password && (user.is_some() || password.is_some())).then(|| Account {
        user: user.unwrap_or_else(|| account.user.clone()),
        password: password.map_or_else(|| account.password.clone(), Secret),
        ..account.clone()
    })
}

/// The reading for the next login.
pub(super) fn chosen(account: Account) -> Account {
    let other = other(&account).filter(|_| reread().contains(&hash(&account)));
    other.unwrap_or(account)
}

/// Notes that a node has refused this reading of the account. Several connections may report the same.
pub(super) fn refused(account: &Account, tried: &Account) {
    if other(account).is_none() {
        return;
    }
    let (mut all, hash) = (reread(), hash(account));
    all.retain(|it| *it != hash);
    if tried == account {
        if all.len() == REREAD_ACCOUNTS_MAX {
            all.remove(0);
        }
        all.push(hash);
    }
}

fn hash(account: &Account) -> u64 {
    let mut hasher = DefaultHasher::new();
    (account.mechanism.name(), &account.user, &account.password.0).hash(&mut hasher);
    hasher.finish()
}

fn reread() -> MutexGuard<'static, Vec<u64>> {
    lock(&REREAD)
}

#[test]
fn refusals_alternate_between_the_readings() {
    let account = Account {
        mechanism: Mechanism::Plain,
        user: "ann".to_owned(),
        password: Secret("é".to_owned()),
        kerberos: None,
    };
    for expected in ["é", "Ã©", "é"] {
        let tried = chosen(account.clone());
        assert_eq!(tried.password.0, expected);
        refused(&account, &tried);
        refused(&account, &tried);
    }
}
