//! The mechanism PLAIN (RFC 4616): a name and a password in one message.
//!
//! The messages for clients are those of Kafka's `PlainSaslServer`.

use super::{Passwords, Refusal, is_equal_secret, quoted};
use crate::base::readings;

/// Checks the client's message, `[authorization id] NUL name NUL password`, and returns the user's name.
///
/// Name and password may have either [reading](readings). The result is always the name in the settings, so ACLs see one user.
pub(super) fn check(message: &[u8], users: &Passwords) -> Result<String, Refusal> {
    let text = std::str::from_utf8(message)
        .map_err(|_| Refusal::untold("the PLAIN message is not UTF-8"))?;
    let parts: Vec<&str> = text.split('\0').take(4).collect();
    let [wanted, name, password] = parts.as_slice() else {
        return Err(Refusal::untold(
            "the PLAIN message does not have three parts",
        ));
    };
    if name.is_empty() {
        return Err(Refusal::told(
            "Authentication failed: username not specified",
        ));
    }
    if password.is_empty() {
        return Err(Refusal::told(
            "Authentication failed: password not specified",
        ));
    }
    // An unknown user takes as long as a wrong password.
    let in_other_reading = || users.0.get_key_value(&readings::other(name)?);
    let known = users.0.get_key_value(*name).or_else(in_other_reading);
    let is_right = is_password(known.map_or("", |(_, password)| password), password);
    let Some((user, _)) = known.filter(|_| is_right) else {
        let refusal = Refusal::told("Authentication failed: Invalid username or password");
        let reason = match known {
            Some(_) => format!("user {name:?}: wrong password"),
            None => format!("no user {}", quoted(name)),
        };
        return Err(Refusal { reason, ..refusal });
    };
    if !wanted.is_empty() && wanted != name {
        return Err(Refusal::told(
            "Authentication failed: Client requested an authorization id that is different from username",
        ));
    }
    Ok(user.clone())
}

fn is_password(known: &str, given: &str) -> bool {
    if given.is_ascii() {
        return is_equal_secret(known.as_bytes(), given.as_bytes());
    }
    let given = readings::repaired(given);
    let is_given = |text: &str| is_equal_secret(text.as_bytes(), given.as_bytes());
    is_given(known) | is_given(&readings::repaired(known))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_of_both_readings_log_in_as_one_user() {
        for (name, password) in [("zoë", "süß"), ("zoÃ«", "sÃ¼Ã\u{9f}")] {
            let users = Passwords([(name.to_owned(), password.to_owned())].into());
            let user = |message: &str| check(message.as_bytes(), &users).ok();
            for right in ["\0zoë\0süß", "zoÃ«\0zoÃ«\0sÃ¼Ã\u{9f}", "\0zoë\0sÃ¼ß"] {
                assert_eq!(user(right).as_deref(), Some(name), "{right:?}");
            }
            for wrong in ["\0zoë\0suß", "\0zoë\0s??", "\0zoe\0süß"] {
                assert_eq!(user(wrong), None, "{wrong:?}");
            }
        }
    }

    #[test]
    fn only_the_right_password_of_a_known_user_is_accepted() {
        let users = [("alice", "wonder"), ("bob", "builder")];
        let users = users.map(|(name, password)| (name.to_owned(), password.to_owned()));
        let users = Passwords(users.into());
        let wrong = "Authentication failed: Invalid username or password";
        for (message, expected) in [
            ("\0alice\0wonder", Ok("alice")),
            ("bob\0bob\0builder", Ok("bob")),
            ("\0alice\0builder", Err(Some(wrong))),
            ("\0alice\0wonder ", Err(Some(wrong))),
            ("\0carol\0wonder", Err(Some(wrong))),
            (
                "bob\0alice\0wonder",
                Err(Some(
                    "Authentication failed: Client requested an authorization id that is different from username",
                )),
            ),
            (
                "\0\0wonder",
                Err(Some("Authentication failed: username not specified")),
            ),
            (
                "\0carol\0",
                Err(Some("Authentication failed: password not specified")),
            ),
            ("alice\0wonder", Err(None)),
            ("\0alice\0wonder\0", Err(None)),
            ("", Err(None)),
        ] {
            let found = check(message.as_bytes(), &users).map_err(|refusal| refusal.told);
            assert_eq!(
                found.as_deref().map_err(|told| *told),
                expected,
                "{message:?}"
            );
        }
        assert!(check(&[0, 0xff, 0, 1], &users).is_err());
    }
}
