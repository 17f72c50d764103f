//! The users in the variables of Bitnami's image.
//!
//! That image has the default password `bitnami` for three users. Everyone knows it, so Ringlog has none.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;

use super::{JAAS_OPTION, PASSWORDS, USERS, is_meant};
use crate::boot::images::draft::{DEFAULT, Draft, JAVA_OPTIONS, of_listener};
use crate::metadata::config::SecurityProtocol;
use crate::net::users::NewUser;
use crate::protocol::messages::metadata_records::UserScramCredentialRecord;
use crate::sasl::Secret;
use crate::sasl::jaas::{Entry, PLAIN_MODULE, SCRAM_MODULE};
use crate::sasl::scram::Hash;

const MECHANISMS: &str = "sasl.enabled.mechanisms";
const DEFAULT_MECHANISMS: &str = "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512";

/// A warning names this many users, and counts the others.
const NAMED_USERS_MAX: usize = 10;

/// A name with its password.
type Login = (String, String);

/// Gives each listener with SASL its logins. Returns the users for SCRAM, which the cluster keeps.
pub(in crate::boot::images) fn apply_users(draft: &mut Draft) -> Result<Vec<NewUser>, String> {
    let listeners = draft.listeners(SecurityProtocol::has_logins);
    if listeners.is_empty() {
        if draft.variable(USERS).is_some() {
            draft.warn(format!(
                "{USERS} has no effect, because no listener has the protocol SASL_SSL or SASL_PLAINTEXT: nobody has to authenticate"
            ));
        }
        return Ok(Vec::new());
    }
    let clients = clients(draft)?;
    let broker = own_login(draft, "KAFKA_INTER_BROKER", "user");
    let controller = own_login(draft, "KAFKA_CONTROLLER", "controller_user");
    if is_meant(draft) && draft.is_in_image() && has_jaas_file(draft) {
        draft.fill(DEFAULT, MECHANISMS, DEFAULT_MECHANISMS);
    }
    if clients.is_empty() && broker.is_none() && controller.is_none() {
        return check_logins(draft).map(|()| Vec::new());
    }
    draft.fill(DEFAULT, MECHANISMS, DEFAULT_MECHANISMS);
    let mut scram = BTreeMap::new();
    for listener in &listeners {
        let is_named = |setting, default| {
            let mut names = draft.setting(setting).unwrap_or(default).split(',');
            names.any(|it| it.trim().eq_ignore_ascii_case(listener))
        };
        let is_of_controllers = is_named("controller.listener.names", "CONTROLLER");
        let (own, others, setting) = if is_of_controllers {
            (
                controller.as_ref(),
                &[][..],
                "sasl.mechanism.controller.protocol",
            )
        } else {
            let is_of_brokers = is_named("inter.broker.listener.name", "INTERNAL");
            let own = broker.as_ref().filter(|_| is_of_brokers);
            (own, &clients[..], "sasl.mechanism.inter.broker.protocol")
        };
        let of_nodes = draft.setting(setting).unwrap_or_default().to_owned();
        if is_of_controllers && !of_nodes.is_empty() {
            draft.fill(DEFAULT, &of_listener(listener, MECHANISMS), &of_nodes);
        }
        let mechanisms = draft.setting_for(listener, MECHANISMS).unwrap_or_default();
        for mechanism in mechanisms.to_ascii_uppercase().split(',').map(str::trim) {
            let entry = match mechanism {
                "PLAIN" => jaas(PLAIN_MODULE, own, others.iter().chain(own)),
                "SCRAM-SHA-256" | "SCRAM-SHA-512" => {
                    let node = own.filter(|_| of_nodes.starts_with("SCRAM"));
                    scram.extend(others.iter().chain(node).cloned());
                    jaas(SCRAM_MODULE, own, std::iter::empty())
                }
                _ => continue,
            };
            if !has_jaas_file(draft) {
                let name = format!("{}.sasl.jaas.config", mechanism.to_ascii_lowercase());
                draft.fill(USERS, &of_listener(listener, &name), entry);
            }
        }
    }
    let user = |(name, password)| NewUser {
        name,
        password: Secret(password),
        replaces: false,
        acls: Vec::new(),
    };
    Ok(scram.into_iter().map(user).collect())
}

/// Compares the users of the variables with the credentials of the cluster.
pub(in crate::boot::images) fn stale_users(
    users: &[NewUser],
    stored: &[&UserScramCredentialRecord],
) -> Vec<String> {
    if users.is_empty() {
        return Vec::new();
    }
    let differs = |user: &&NewUser| {
        let mut own = stored.iter().filter(|it| it.name == user.name).peekable();
        own.peek().is_none() || !own.all(|it| has_password(it, &user.password.0))
    };
    let changed = users.iter().filter(differs).map(|it| &*it.name);
    let names = stored.iter().map(|it| &*it.name);
    let others = names.filter(|name| users.iter().all(|it| it.name != *name));
    let warning = |names: BTreeSet<&str>, what: &str| {
        let first: Vec<&str> = names.iter().copied().take(NAMED_USERS_MAX).collect();
        let more = match names.len() - first.len() {
            0 => String::new(),
            count => format!(" and {count} more"),
        };
        (!first.is_empty()).then(|| {
            let first = first.join(", ");
            format!("only a new cluster gets its users for SCRAM from variables such as {USERS}, so {first}{more} {what}")
        })
    };
    let warnings = [
        warning(
            changed.collect(),
            "cannot use the password of the variables with SCRAM: set it with `ringlog user add --password-file`",
        ),
        warning(
            others.collect(),
            "can authenticate although the variables do not say so: to end that, use `ringlog user remove`",
        ),
    ];
    warnings.into_iter().flatten().collect()
}

fn has_password(stored: &UserScramCredentialRecord, password: &str) -> bool {
    let mut hashes = [Hash::Sha256, Hash::Sha512].into_iter();
    let hash = hashes.find(|it| it.code() == stored.mechanism);
    let iterations = NonZeroU32::new(stored.iterations.unsigned_abs());
    hash.zip(iterations).is_some_and(|(hash, iterations)| {
        let salted = hash.salted_password(password, &stored.salt, iterations);
        hash.credential(&stored.name, &stored.salt, stored.iterations, &salted) == *stored
    })
}

fn clients(draft: &mut Draft) -> Result<Vec<Login>, String> {
    let [mut names, passwords] = [USERS, PASSWORDS].map(|variable| {
        draft.understand(variable);
        let list = draft.variable(variable).unwrap_or_default();
        let items = list.split([',', ';', ' ', '\t', '\n']);
        let items = items.filter(|it| !it.is_empty());
        items.map(str::to_owned).collect::<Vec<_>>()
    });
    if names.is_empty() && !passwords.is_empty() {
        names.push("user".to_owned());
    }
    match names.len() == passwords.len() {
        true => Ok(names.into_iter().zip(passwords).collect()),
        false => Err(format!(
            "{USERS} has {} names, but {PASSWORDS} has {} passwords: give one for each name, without commas, semicolons or spaces in it",
            names.len(),
            passwords.len()
        )),
    }
}

/// The login of the brokers or of the controllers, if it has a password.
fn own_login(draft: &mut Draft, prefix: &str, default: &str) -> Option<Login> {
    let [name, password] = ["USER", "PASSWORD"].map(|end| format!("{prefix}_{end}"));
    draft.understand(&name);
    draft.understand(&password);
    let name = draft.variable(&name).unwrap_or_else(|| default.to_owned());
    Some((name, draft.variable(&password)?))
}

/// Refuses an environment that counts on the default password.
fn check_logins(draft: &Draft) -> Result<(), String> {
    let has_logins = draft
        .settings()
        .any(|it| it.0.ends_with("sasl.jaas.config"));
    let listeners = draft.listeners(SecurityProtocol::has_logins);
    let offers_plain = |listener: &String| {
        let mechanisms = draft.setting_for(listener, MECHANISMS);
        mechanisms.is_none_or(|it| it.contains("PLAIN"))
    };
    let is_bitnamis = is_meant(draft) && listeners.iter().all(offers_plain);
    match is_bitnamis && !has_logins && !has_jaas_file(draft) {
        true => Err(format!(
            "a listener has SASL, but no users, and Ringlog has no default password: set {USERS} and {PASSWORDS}"
        )),
        false => Ok(()),
    }
}

fn has_jaas_file(draft: &Draft) -> bool {
    let options = draft.variable(JAVA_OPTIONS);
    options.is_some_and(|it| it.contains(JAAS_OPTION))
}

/// A value of `sasl.jaas.config`, with the login of the node itself, and the users that it lets in.
fn jaas<'a>(module: &str, own: Option<&Login>, users: impl Iterator<Item = &'a Login>) -> String {
    let users = users.map(|(name, password)| (format!("user_{name}"), password.clone()));
    let mut options: BTreeMap<String, String> = users.collect();
    if let Some((name, password)) = own.cloned() {
        options.extend([("username".into(), name), ("password".into(), password)]);
    }
    let module = module.to_owned();
    Entry { module, options }.to_setting()
}
