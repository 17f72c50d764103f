//! Feeds a stranger's bytes to the logins with delegation tokens and with Kerberos.

mod passwords;

pub use passwords::{fuzz_login, fuzz_visit};

use std::sync::LazyLock;

use super::kerberos::{Accepted, Context, Rules};
use super::scram::Hash;
use super::{Delegation, Login, Mechanism, Passwords, Step, Users};
use crate::base::TimestampMs;
use crate::protocol::messages::metadata_records::UserScramCredentialRecord;

/// No text has this byte, so it separates the messages.
const BETWEEN: u8 = 0xff;

/// Logs in with SCRAM at a listener that has one delegation token. Nobody gets in without its password.
pub fn fuzz_token_login(bytes: &[u8]) {
    for hash in [Hash::Sha256, Hash::Sha512] {
        assert_eq!(log_in(Mechanism::Scram(hash), bytes), None);
    }
}

/// Logs in with a Kerberos that believes every ticket, so the bytes reach the rules and the last exchange.
pub fn fuzz_kerberos_login(bytes: &[u8]) {
    if let Some(user) = log_in(Mechanism::Gssapi, bytes) {
        assert!(!user.contains(['/', '@', '\\']), "{user}");
        assert!(bytes.windows(3).any(|it| it == [BETWEEN, b'S', 1]));
    }
}

fn log_in(mechanism: Mechanism, bytes: &[u8]) -> Option<String> {
    let mut login = Login::new(mechanism, "s".to_owned());
    for message in bytes.split(|byte| *byte == BETWEEN) {
        let is_slow = login.is_slow(message);
        let had_token = login.delegation_expiry().is_some();
        let step = login.step(message, &Everyone::default()).ok()?;
        // No key was derived on the core.
        assert!(is_slow || had_token || login.delegation_expiry().is_none());
        if let Step::Done { user, .. } = step {
            return Some(user);
        }
    }
    None
}

/// Has the token `t`. A ticket is a principal after a sign: `+` if the client asks for the server's proof, otherwise `-`.
#[derive(Default)]
pub(super) struct Everyone(Passwords);

impl Users for Everyone {
    fn passwords(&self) -> &Passwords {
        &self.0
    }

    fn credential(&self, _: Hash, _: &str) -> Option<&UserScramCredentialRecord> {
        None
    }

    fn delegation(&self, id: &str) -> Option<Delegation<'_>> {
        (id == "t").then_some(Delegation {
            owner: "ann",
            hmac: b"secret",
            expires: TimestampMs(0),
        })
    }

    fn accept_ticket(&self, token: &[u8]) -> Result<Accepted, String> {
        static RULES: LazyLock<Rules> = LazyLock::new(|| {
            let rules = [
                "RULE:[2:$2@$0](.*@B)s/(.)@B/$1$1/g/U",
                "RULE:[1:$1$0](x.*)L",
                "DEFAULT",
            ];
            Rules::compile(rules.map(str::to_owned).to_vec()).expect("the rules are valid")
        });
        let (reply, principal) = match token {
            [b'+', principal @ ..] => (b"proof".to_vec(), principal),
            [b'-', principal @ ..] => (Vec::new(), principal),
            _ => return Err("no ticket".to_owned()),
        };
        let user = RULES.user_of(&String::from_utf8_lossy(principal), "HOME");
        Ok(Accepted {
            context: Box::new(Signed),
            user: user.map_err(|why| why.to_string())?,
            reply,
        })
    }
}

/// A context whose signature is the letter S before the message.
pub(super) struct Signed;

impl Context for Signed {
    fn wrap(&mut self, message: &[u8]) -> Result<Vec<u8>, String> {
        Ok([b"S", message].concat())
    }

    fn unwrap(&mut self, signed: &[u8]) -> Result<Vec<u8>, String> {
        let message = signed.strip_prefix(b"S").ok_or("no signature")?;
        Ok(message.to_vec())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn joined(messages: &[String]) -> Vec<u8> {
        let messages: Vec<&[u8]> = messages.iter().map(String::as_bytes).collect();
        messages.join(&BETWEEN)
    }

    proptest! {
        #[test]
        fn no_guess_logs_in_with_a_token(
            first in "[ny],(a=t)?,n=[tu=],r=x(,(tokenauth=(true|TRUE|no)|.{0,3})){0,2}",
            last in "c=biws,r=xs?,p=([A-Z]{43}=|[A-Z]{85}A==|.{0,4})",
        ) {
            fuzz_token_login(&joined(&[first, last]));
        }

        #[test]
        fn any_principal_is_handled(
            ticket in "[+-][xaİ/@\\\\]{1,4}@(HOME|B|.{0,2})",
            rest in prop::collection::vec("(S[\\x01\\x02].{0,5})?", 0..3),
        ) {
            fuzz_kerberos_login(&joined(&[vec![ticket], rest].concat()));
        }
    }
}
