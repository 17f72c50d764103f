//! The settings of access control. They have the names of Kafka's `StandardAuthorizer`, which reads two of them itself.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::def::ConfigProblem;
use crate::access::Authorizer;

/// The authorizer that Ringlog has.
#[doc(hidden)]
pub const STANDARD: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

pub const AUTHORIZER: &str = "authorizer.class.name";
const SUPER_USERS: &str = "super.users";
const OPENS_UNPROTECTED: &str = "allow.everyone.if.no.acl.found";

/// The settings that are not in the table of the broker's settings.
pub const OF_AUTHORIZER: &[&str] = &[OPENS_UNPROTECTED, SUPER_USERS];

/// Reads the settings of access control. Without a class, everyone may do everything.
///
/// # Errors
/// If the broker would protect less than the settings ask for.
pub(super) fn read(pairs: &[(&str, &str)]) -> Result<Option<Arc<Authorizer>>, ConfigProblem> {
    let last = |name: &str| {
        let mut given = pairs.iter().enumerate().rev();
        let found = given.find(|(_, (given, _))| *given == name);
        found.map(|(pair, (_, text))| (pair, text.trim()))
    };
    let super_users = last(SUPER_USERS).filter(|(_, text)| !text.is_empty());
    let opens_unprotected = last(OPENS_UNPROTECTED);
    let is_open = |text: &str| text.eq_ignore_ascii_case("true");
    match last(AUTHORIZER).filter(|(_, text)| !text.is_empty()) {
        None => {
            let closed = opens_unprotected.filter(|(_, text)| !is_open(text));
            // Bitnami's charts name a super user even if they turn access control off in both of the other settings.
            // An empty value that replaces a class may be a variable that someone forgot to define.
            let mut classes = pairs.iter().filter(|(name, _)| *name == AUTHORIZER);
            let is_off = last(AUTHORIZER).is_some() && classes.all(|it| it.1.trim().is_empty());
            if is_off && opens_unprotected.is_some() && closed.is_none() {
                return Ok(None);
            }
            let (pair, name) = match (super_users, closed) {
                (Some((pair, _)), _) => (pair, SUPER_USERS),
                (_, Some((pair, _))) => (pair, OPENS_UNPROTECTED),
                _ => return Ok(None),
            };
            let message = format!(
                "{name} configures authorization, but {AUTHORIZER} is not set, so every client would have full access: set \
                 {AUTHORIZER}={STANDARD}, or remove {name}"
            );
            return Err(ConfigProblem::at(pair, message));
        }
        Some((pair, class)) if class != STANDARD => {
            let message = format!(
                "{AUTHORIZER} is {class}, but Ringlog supports only {STANDARD}: use that class, and create the ACLs again \
                 with `ringlog user` or kafka-acls.sh"
            );
            return Err(ConfigProblem::at(pair, message));
        }
        Some(_) => {}
    }
    let mut principals = BTreeSet::new();
    if let Some((pair, text)) = super_users {
        let names = text.split(';').map(str::trim);
        for name in names.filter(|name| !name.is_empty()) {
            if !name.contains(':') {
                let message = format!("{SUPER_USERS} has {name}: write it as User:{name}");
                return Err(ConfigProblem::at(pair, message));
            }
            principals.insert(name.to_owned());
        }
    }
    Ok(Some(Arc::new(Authorizer {
        super_users: principals,
        opens_unprotected: opens_unprotected.is_some_and(|(_, text)| is_open(text)),
    })))
}

#[cfg(test)]
mod tests {
    use super::super::BrokerConfig;
    use super::*;
    use crate::testing::parse_settings;

    #[test]
    fn access_control_is_on_with_kafkas_authorizer() {
        let authorizer = |pairs: &[(&str, &str)]| parse_settings(&[pairs]).unwrap().authorizer;
        assert_eq!(authorizer(&[]), None);
        assert_eq!(authorizer(&[(AUTHORIZER, ""), (SUPER_USERS, "")]), None);
        assert_eq!(authorizer(&[(OPENS_UNPROTECTED, "true")]), None);
        let turned_off = [
            (AUTHORIZER, ""),
            (OPENS_UNPROTECTED, "true"),
            (SUPER_USERS, "User:admin"),
        ];
        assert_eq!(authorizer(&turned_off), None);
        assert!(read(&[&[(AUTHORIZER, STANDARD)], &turned_off[..]].concat()).is_err());
        let standard = authorizer(&[(AUTHORIZER, STANDARD)]).expect("it is on");
        assert_eq!(*standard, Authorizer::default());
        let users = "User:admin; User:CN=broker,O=Example;";
        let open = [
            (AUTHORIZER, STANDARD),
            (SUPER_USERS, users),
            (OPENS_UNPROTECTED, "True"),
        ];
        let open = authorizer(&open).expect("it is on");
        assert!(open.opens_unprotected);
        let users = ["User:CN=broker,O=Example", "User:admin"].map(str::to_owned);
        assert_eq!(open.super_users, users.into());
    }

    #[test]
    fn a_change_at_run_time_keeps_the_super_users() {
        let pairs = [(AUTHORIZER, STANDARD), (SUPER_USERS, "User:admin")];
        let (config, _) = BrokerConfig::parse(&pairs).expect("valid settings");
        let changed = config.with_dynamic(Default::default()).expect("valid");
        assert_eq!(changed.authorizer, config.authorizer);
    }

    #[test]
    fn settings_that_would_protect_nothing_stop_the_start() {
        for (pairs, expected) in [
            (
                &[(SUPER_USERS, "User:admin")][..],
                "super.users configures authorization",
            ),
            (
                &[(OPENS_UNPROTECTED, "false")],
                "allow.everyone.if.no.acl.found configures authorization",
            ),
            (
                &[(AUTHORIZER, "com.example.Authorizer")],
                "but Ringlog supports only org.apache.",
            ),
            (
                &[(AUTHORIZER, STANDARD), (SUPER_USERS, "admin")],
                "write it as User:admin",
            ),
        ] {
            let problems = BrokerConfig::parse(pairs).expect_err("it protects nothing");
            let [problem] = &problems[..] else {
                panic!("one problem, not {problems:?}");
            };
            assert!(problem.message.contains(expected), "{}", problem.message);
            assert_eq!(problem.pair, Some(pairs.len() - 1));
        }
    }
}
