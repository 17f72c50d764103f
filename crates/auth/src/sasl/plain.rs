//! The mechanism PLAIN (RFC 4616): a name and a password in one message.
//!
//! The messages for clients are those of Kafka's `PlainSaslServer`.

use super::{Passwords, Refusal, is_equal_secret, quoted};

/// Checks the client's message, `[authorization id] NUL name NUL password`, and returns the user's name.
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
    let known = users.0.get(*name);
    let is_right = is_equal_secret(
        known.map_or("", String::as_str).as_bytes(),
        password.as_bytes(),
    );
    if known.is_none() || !is_right {
        let refusal = Refusal::told("Authentication failed: Invalid username or password");
        let reason = match known {
            Some(_) => format!("user {name:?}: wrong password"),
            None => format!("no user {}", quoted(name)),
        };
        return Err(Refusal { reason, ..refusal });
    }
    if !wanted.is_empty() && wanted != name {
        return Err(Refusal::told(
            "Authentication failed: Client requested an authorization id that is different from username",
        ));
    }
    Ok((*name).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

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
