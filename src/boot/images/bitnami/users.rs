//! The users in the variables of Bitnami's image.
//!
//! That image has the default password `bitnami` for three users. Everyone knows it, so Ringlog has none.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use super::{JAAS_FILE, PASSWORDS, USERS, find, has_mounted_file, is_meant, named_jaas_file};
use crate::boot::images::draft::{DEFAULT, Draft, of_listener};
use crate::boot::images::error::ImageError;
use crate::metadata::config::SecurityProtocol;
use crate::net::users::{NewUser, has_password};
use crate::protocol::messages::metadata_records::UserScramCredentialRecord;
use crate::sasl::Secret;
use crate::sasl::jaas::{Entry, PLAIN_MODULE, SCRAM_MODULE};

const MECHANISMS: &str = "sasl.enabled.mechanisms";
const DEFAULT_MECHANISMS: &str = "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512";
const OF_BROKERS: &str = "sasl.mechanism.inter.broker.protocol";
const OF_CONTROLLERS: &str = "sasl.mechanism.controller.protocol";
const BOOTSTRAPS_SCRAM: &str = "KAFKA_KRAFT_BOOTSTRAP_SCRAM_USERS";

/// A warning names this many users, and counts the others.
const NAMED_USERS_MAX: usize = 10;

/// A name with its password.
type Login = (String, String);

/// The users in the variables.
struct Users {
    clients: Vec<Login>,
    broker: Option<Login>,
    controller: Option<Login>,
}

/// Gives each listener with SASL its logins. Returns the users for SCRAM, which the cluster keeps.
pub(in crate::boot::images) fn apply_users(draft: &mut Draft) -> Result<Vec<NewUser>, ImageError> {
    draft.understand(BOOTSTRAPS_SCRAM);
    let listeners = draft.listeners(SecurityProtocol::has_logins);
    if listeners.is_empty() && !is_only_controller(draft) && draft.variable(USERS).is_some() {
        draft.warn(format!(
            "{USERS} has no effect, because no listener has the protocol SASL_SSL or SASL_PLAINTEXT: nobody has to authenticate"
        ));
    }
    if listeners.is_empty() && !creates_scram_users(draft) {
        return Ok(Vec::new());
    }
    let users = Users {
        clients: clients(draft)?,
        broker: own_login(draft, "KAFKA_INTER_BROKER", "user"),
        controller: own_login(draft, "KAFKA_CONTROLLER", "controller_user"),
    };
    if is_meant(draft) && draft.is_in_image() && jaas_file(draft).is_some() {
        draft.fill(DEFAULT, MECHANISMS, DEFAULT_MECHANISMS);
    }
    if users.clients.is_empty() && users.broker.is_none() && users.controller.is_none() {
        if !counts_on_default_password(draft, &listeners) {
            return Ok(Vec::new());
        }
        draft.warn(format!(
            "a listener has SASL, but no users, and Ringlog has no default password, so only SCRAM users that the cluster has \
             stored can authenticate: set {USERS} and {PASSWORDS}"
        ));
    }
    draft.fill(DEFAULT, MECHANISMS, DEFAULT_MECHANISMS);
    let mut scram = BTreeMap::<String, String>::new();
    if creates_scram_users(draft) {
        scram.extend(users.of_cluster(draft).cloned());
    }
    for listener in &listeners {
        scram.extend(users.apply_to(draft, listener));
    }
    // If a node and a client have the same user name, the image stores the node's password. Both names default to `user`.
    for (name, password) in users.of_nodes(draft) {
        if let Some(stored) = scram.get_mut(name) {
            stored.clone_from(password);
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

/// True if the node must create SCRAM users even for listeners that it does not have. A separate controller founds the cluster,
/// but only the brokers have the listeners for clients.
pub(super) fn creates_scram_users(draft: &Draft) -> bool {
    let is_yes = |it: String| ["1", "true", "yes"].contains(&&*it.to_ascii_lowercase());
    let protocols = draft.setting("listener.security.protocol.map");
    let has_sasl = protocols.is_some_and(|it| it.to_ascii_uppercase().contains("SASL_"));
    draft.variable(BOOTSTRAPS_SCRAM).is_some_and(is_yes) || has_sasl && is_only_controller(draft)
}

fn is_only_controller(draft: &Draft) -> bool {
    draft.setting("process.roles") == Some("controller")
}

fn has_scram(draft: &Draft, setting: &str) -> bool {
    draft
        .setting(setting)
        .is_some_and(|it| it.contains("SCRAM"))
}

impl Users {
    /// The users that the image passes to `kafka-storage.sh format --add-scram`.
    fn of_cluster(&self, draft: &Draft) -> impl Iterator<Item = &Login> + use<'_> {
        let clients = has_scram(draft, MECHANISMS).then_some(&self.clients);
        clients.into_iter().flatten().chain(self.of_nodes(draft))
    }

    /// The users as whom nodes authenticate with SCRAM.
    fn of_nodes(&self, draft: &Draft) -> impl Iterator<Item = &Login> + use<'_> {
        let broker = self
            .broker
            .as_ref()
            .filter(|_| has_scram(draft, OF_BROKERS));
        let controller = self
            .controller
            .as_ref()
            .filter(|_| has_scram(draft, OF_CONTROLLERS));
        broker.into_iter().chain(controller)
    }

    /// Sets the login modules of a listener. Returns the SCRAM users that it needs.
    fn apply_to(&self, draft: &mut Draft, listener: &str) -> Vec<Login> {
        let is_named = |setting, default| {
            let mut names = draft.setting(setting).unwrap_or(default).split(',');
            names.any(|it| it.trim().eq_ignore_ascii_case(listener))
        };
        let is_of_controllers = is_named("controller.listener.names", "CONTROLLER");
        let is_of_brokers = is_named("inter.broker.listener.name", "INTERNAL");
        // `origin` is the variable that the listener cannot do without.
        let (origin, own, others, setting) = if is_of_controllers {
            (
                "KAFKA_CONTROLLER_PASSWORD",
                self.controller.as_ref(),
                &[][..],
                OF_CONTROLLERS,
            )
        } else if is_of_brokers {
            (
                "KAFKA_INTER_BROKER_PASSWORD",
                self.broker.as_ref(),
                &self.clients[..],
                OF_BROKERS,
            )
        } else {
            (PASSWORDS, None, &self.clients[..], OF_BROKERS)
        };
        let of_nodes = draft.setting(setting).unwrap_or_default().to_owned();
        if is_of_controllers && !of_nodes.is_empty() {
            draft.fill(DEFAULT, &of_listener(listener, MECHANISMS), &of_nodes);
        }
        let (mut scram, mut modules) = (Vec::new(), Vec::new());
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
            let name = format!("{}.sasl.jaas.config", mechanism.to_ascii_lowercase());
            modules.push((name, entry));
        }
        if !modules.is_empty() && !prefers_jaas_file(draft, listener, origin) {
            for (name, entry) in modules {
                draft.fill(origin, &of_listener(listener, &name), entry);
            }
        }
        scram
    }
}

/// The image writes its variables into settings, which override a JAAS file, unless its own JAAS file or a file of settings is
/// mounted. The file also counts if `variable` is not set, because Ringlog has no default password to use instead.
fn prefers_jaas_file(draft: &mut Draft, listener: &str, variable: &str) -> bool {
    let Some(file) = named_jaas_file(draft) else {
        return false;
    };
    let is_mounted = find(draft, JAAS_FILE).is_some() || has_mounted_file(draft);
    let may_count = is_mounted || !is_meant(draft) || draft.variable(variable).is_none();
    if may_count && jaas_file(draft).is_some() {
        return true;
    }
    draft.warn(format!(
        "the listener {listener} takes its PLAIN and SCRAM logins from variables such as {variable}, and not from the JAAS file {}: \
         to use that file, mount it as /bitnami/kafka/config/{JAAS_FILE}",
        file.display()
    ));
    false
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
            format!("SCRAM users are created from variables such as {USERS} only in a new cluster, so {first}{more} {what}")
        })
    };
    let warnings = [
        warning(
            changed.collect(),
            "cannot use the password from the variables with SCRAM: set it with `ringlog user add --password-file`",
        ),
        warning(
            others.collect(),
            "can authenticate although not listed in the variables: to revoke access, use `ringlog user remove`",
        ),
    ];
    warnings.into_iter().flatten().collect()
}

fn clients(draft: &mut Draft) -> Result<Vec<Login>, ImageError> {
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
    if passwords.is_empty() && !names.is_empty() {
        draft.warn(format!(
            "{USERS} has no effect, because Ringlog has no default password: set {PASSWORDS}"
        ));
        names.clear();
    }
    // Otherwise, a user could get the password of another user, or a part of it.
    match names.len() == passwords.len() {
        true => Ok(names.into_iter().zip(passwords).collect()),
        false => Err(ImageError::PasswordCount {
            names: names.len(),
            passwords: passwords.len(),
        }),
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

/// True if these listeners have no users but those that the image would add with its default password.
fn counts_on_default_password(draft: &Draft, listeners: &[String]) -> bool {
    let has_logins = draft
        .settings()
        .any(|it| it.0.ends_with("sasl.jaas.config"));
    let offers_plain = |listener: &String| {
        let mechanisms = draft.setting_for(listener, MECHANISMS);
        mechanisms.is_none_or(|it| it.contains("PLAIN"))
    };
    let is_bitnamis = is_meant(draft) && listeners.iter().all(offers_plain);
    is_bitnamis && !listeners.is_empty() && !has_logins && named_jaas_file(draft).is_none()
}

/// The JAAS file, unless it is certain that it does not exist.
fn jaas_file(draft: &Draft) -> Option<PathBuf> {
    named_jaas_file(draft).filter(|it| it.try_exists().unwrap_or(true))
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
