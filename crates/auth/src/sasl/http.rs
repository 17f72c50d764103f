//! The logins of the admin port: the header `Authorization`, with a password (RFC 7617) or a token (RFC 6750).

use std::collections::BTreeMap;
use std::num::NonZeroU32;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;

use super::client::Account;
use super::oauth::exchange::{bearer, opening};
use super::scram::Hash;
use super::{Mechanism, Passwords, Secret, is_equal_secret, plain};
use crate::base::readings;
use crate::limits::SCRAM_ITERATIONS_MIN;
use crate::protocol::messages::metadata_records::UserScramCredentialRecord;

/// The content of the header.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Authorization {
    Basic(Basic),
    Bearer(Secret),
}

/// A user's name and password.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Basic {
    pub user: String,
    pub password: Secret,
}

impl Authorization {
    pub fn parse(header: &[u8]) -> Option<Authorization> {
        let text = std::str::from_utf8(header).ok()?;
        if let Some(token) = bearer(text) {
            return Some(Authorization::Bearer(Secret(token.to_owned())));
        }
        let split = text.split_once(' ');
        let (_, encoded) = split.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("basic"))?;
        // Browsers and curl send UTF-8. Python's requests and older clients send Latin-1 (RFC 7617, appendix B).
        let both = String::from_utf8(BASE64_STANDARD.decode(encoded.trim()).ok()?);
        let both = both.unwrap_or_else(|it| it.into_bytes().into_iter().map(char::from).collect());
        let (user, password) = both.split_once(':')?;
        Some(Authorization::Basic(Basic {
            user: user.to_owned(),
            password: Secret(password.to_owned()),
        }))
    }
}

/// The account with which the owner of a token logs in at a listener.
pub fn token_account(user: &str, token: &Secret) -> Account {
    Account {
        mechanism: Mechanism::OAuthBearer,
        user: user.to_owned(),
        password: opening(&token.0, &BTreeMap::new()),
        kerberos: None,
    }
}

impl Basic {
    /// The account with which this user logs in at a listener.
    pub fn account(&self, mechanism: Mechanism) -> Account {
        Account {
            mechanism,
            user: self.user.clone(),
            password: self.password.clone(),
            kerberos: None,
        }
    }

    /// True if this is a user of PLAIN with the right password.
    pub fn is_among(&self, users: &Passwords) -> bool {
        let message = format!("\0{}\0{}", self.user, self.password.0);
        plain::check(message.as_bytes(), users).is_ok_and(|user| user == self.user)
    }

    /// True if the password is that of the user's SCRAM credential. This is slow on purpose. For an unknown user, it takes
    /// as long as for `model`.
    pub fn fits(
        &self,
        hash: Hash,
        own: Option<&UserScramCredentialRecord>,
        model: Option<&UserScramCredentialRecord>,
    ) -> bool {
        let (salt, iterations) = match own.or(model) {
            Some(credential) => (&credential.salt[..], credential.iterations),
            None => (&b""[..], SCRAM_ITERATIONS_MIN),
        };
        let rounds = NonZeroU32::new(iterations.unsigned_abs()).unwrap_or(NonZeroU32::MIN);
        let stored = own.map_or(&[][..], |own| &own.stored_key);
        let fits = |password: &str| {
            let salted = hash.salted_password(password, salt, rounds);
            let derived = hash.credential(&self.user, salt, iterations, &salted);
            is_equal_secret(&derived.stored_key, stored)
        };
        fits(&self.password.0) || readings::other(&self.password.0).is_some_and(|it| fits(&it))
    }
}

/// Fuzz entry: no header logs in where no users exist.
pub fn fuzz_authorization(header: &[u8]) {
    if let Some(Authorization::Basic(basic)) = Authorization::parse(header) {
        assert!(!basic.user.contains(':') && !basic.is_among(&Passwords::default()));
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn basic(both: &str) -> Basic {
        let header = format!("basic {}", BASE64_STANDARD.encode(both));
        match Authorization::parse(header.as_bytes()) {
            Some(Authorization::Basic(basic)) => basic,
            other => panic!("{both}: {other:?}"),
        }
    }

    #[test]
    fn only_the_password_of_the_same_user_fits() {
        let hash = Hash::Sha256;
        let salted = hash.salted_password("a:b", b"salt", NonZeroU32::new(4096).unwrap());
        let ann = hash.credential("ann", b"salt", 4096, &salted);
        assert!(basic("ann:a:b").fits(hash, Some(&ann), Some(&ann)));
        assert!(!basic("ann:a").fits(hash, Some(&ann), Some(&ann)));
        assert!(!basic("bob:a:b").fits(hash, None, Some(&ann)));
        assert!(!basic("bob:").fits(hash, None, None));
        let users = Passwords([("ann".to_owned(), "a:b".to_owned())].into());
        assert!(basic("ann:a:b").is_among(&users));
        for wrong in ["ann:a", "ann:", "bob:a:b", "bob:", "ann\0ann:a:b"] {
            assert!(!basic(wrong).is_among(&users), "{wrong:?}");
        }
    }

    #[test]
    fn a_password_may_be_latin_1() {
        let header = format!("Basic {}", BASE64_STANDARD.encode(b"ann:s\xfc\xdf"));
        let expected = Authorization::Basic(basic("ann:süß"));
        assert_eq!(Authorization::parse(header.as_bytes()), Some(expected));
    }

    #[test]
    fn other_headers_are_no_login() {
        for header in [
            "",
            "Basic",
            "Basic ?",
            "Basic YQ==",
            "Digest YTpi",
            "Bearer ",
        ] {
            assert_eq!(Authorization::parse(header.as_bytes()), None, "{header}");
        }
    }

    proptest! {
        #[test]
        fn random_headers_do_no_harm(header in "(Basic |Bearer )?[A-Za-z0-9+/= ]{0,12}") {
            fuzz_authorization(header.as_bytes());
        }
    }
}
