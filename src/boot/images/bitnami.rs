//! The variables of Bitnami's image that are no settings. As there, a setting that a person gives overrides what they cause.
//!
//! That image has the default password `bitnami` for three users. Everyone knows it, so Ringlog has none.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;
use std::path::{Path, PathBuf};

use super::draft::{DEFAULT, Draft, JAVA_OPTIONS, of_listener, read_named};
use crate::metadata::config::SecurityProtocol;
use crate::net::users::NewUser;
use crate::protocol::messages::metadata_records::UserScramCredentialRecord;
use crate::sasl::Secret;
use crate::sasl::scram::Hash;

const USERS: &str = "KAFKA_CLIENT_USERS";
const PASSWORDS: &str = "KAFKA_CLIENT_PASSWORDS";
const STORE_PASSWORD: &str = "KAFKA_CERTIFICATE_PASSWORD";
const STORE_TYPE: &str = "KAFKA_TLS_TYPE";
const TRUSTSTORE: &str = "KAFKA_TLS_TRUSTSTORE_FILE";
const CLIENT_AUTH: &str = "KAFKA_TLS_CLIENT_AUTH";
const JAAS_OPTION: &str = "-Djava.security.auth.login.config";
const MECHANISMS: &str = "sasl.enabled.mechanisms";
const DEFAULT_MECHANISMS: &str = "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512";

/// A warning names this many users, and counts the others.
const NAMED_USERS_MAX: usize = 10;

/// The image copies the files of [`mounted_folder`] into this one. People also mount them here.
pub(super) const OWN_FOLDER: &str = "/opt/bitnami/kafka/config";

/// For each of these, `NAME_FILE` names a file with the value.
const WITH_FILES: [&str; 14] = [
    USERS,
    PASSWORDS,
    STORE_PASSWORD,
    STORE_TYPE,
    TRUSTSTORE,
    CLIENT_AUTH,
    JAVA_OPTIONS,
    "KAFKA_CFG_SASL_ENABLED_MECHANISMS",
    "KAFKA_CONTROLLER_PASSWORD",
    "KAFKA_CONTROLLER_USER",
    "KAFKA_INTER_BROKER_PASSWORD",
    "KAFKA_INTER_BROKER_USER",
    "KAFKA_KRAFT_CLUSTER_ID",
    "KAFKA_MOUNTED_CONF_DIR",
];

/// Older names, with the present ones.
const ALIASES: [(&str, &str); 4] = [
    ("KAFKA_BROKER_PASSWORD", PASSWORDS),
    ("KAFKA_BROKER_USER", USERS),
    ("KAFKA_MAX_MESSAGE_BYTES", "KAFKA_MESSAGE_MAX_BYTES"),
    ("KAFKA_SEGMENT_BYTES", "KAFKA_LOG_SEGMENT_BYTES"),
];

/// True if the variables were written for this image.
pub(super) fn is_meant(draft: &Draft) -> bool {
    draft.has_variable_with("KAFKA_CFG_") || draft.variable("ALLOW_PLAINTEXT_LISTENER").is_some()
}

/// Without a sign of this image, its variables may be those of an application, and must not let anybody in.
pub(super) fn warn_of_unused(draft: &mut Draft) {
    for variable in [USERS, PASSWORDS, STORE_TYPE, STORE_PASSWORD] {
        if draft.variable(variable).is_some() {
            draft.understand(variable);
            draft.warn(format!(
                "{variable} has no effect: outside of Ringlog's image, it counts only beside Bitnami's KAFKA_CFG_* variables"
            ));
        }
    }
}

pub(super) fn mounted_folder(draft: &Draft) -> PathBuf {
    let named = draft.variable("KAFKA_MOUNTED_CONF_DIR");
    named.map_or_else(|| draft.path("/bitnami/kafka/config"), PathBuf::from)
}

/// A file in one of the two folders of settings.
pub(super) fn find(draft: &Draft, name: &str) -> Option<PathBuf> {
    let folders = [mounted_folder(draft), draft.path(OWN_FOLDER)];
    let paths = folders.map(|folder| folder.join(name));
    paths.into_iter().find(|it| it.is_file())
}

/// Resolves `*_FILE` and older names, and names a mounted JAAS file in `KAFKA_OPTS`.
pub(super) fn complete_variables(draft: &mut Draft) -> Result<(), String> {
    for name in WITH_FILES {
        let of_file = format!("{name}_FILE");
        if let Some(path) = draft.variable(&of_file) {
            let value = read_named(&of_file, Path::new(&path))?;
            draft.set_variable(&of_file, name, value);
        }
    }
    for (old, name) in ALIASES {
        // Applications have variables of these names, too.
        let value = draft.variable(old).filter(|_| draft.is_in_image());
        if let Some(value) = value.filter(|_| is_meant(draft))
            && draft.variable(name).is_none()
        {
            draft.set_variable(old, name, value);
        }
    }
    let options = draft.variable(JAVA_OPTIONS).unwrap_or_default();
    if let Some(file) = find(draft, "kafka_jaas.conf")
        && draft.is_in_image()
        && !options.contains(JAAS_OPTION)
    {
        let options = format!("{options} {JAAS_OPTION}={}", file.display());
        draft.set_variable(JAVA_OPTIONS, JAVA_OPTIONS, options);
    }
    Ok(())
}

/// Ringlog runs no commands from variables, and no scripts before its start.
pub(super) fn check_scripts(draft: &mut Draft) -> Result<(), String> {
    for variable in ["KAFKA_NODE_ID_COMMAND", "KAFKA_BROKER_ID_COMMAND"] {
        if draft.variable(variable).is_some() {
            return Err(format!(
                "{variable}: Ringlog does not run this command: set KAFKA_CFG_NODE_ID instead"
            ));
        }
    }
    let scripts = draft.path("/docker-entrypoint-initdb.d");
    if scripts.read_dir().is_ok_and(|mut it| it.next().is_some()) {
        let scripts = scripts.display();
        draft.warn(format!(
            "Ringlog does not run the scripts in {scripts}: run them in a container of their own"
        ));
    }
    Ok(())
}

pub(super) fn apply_certificates(draft: &mut Draft) -> Result<(), String> {
    let listeners = draft.listeners(SecurityProtocol::has_tls);
    if listeners.is_empty() {
        let asks = draft.variable(CLIENT_AUTH).is_some_and(|it| it != "none");
        draft.understand(CLIENT_AUTH);
        if asks {
            draft.warn(format!(
                "{CLIENT_AUTH} has no effect, because no listener has the protocol SSL or SASL_SSL"
            ));
        }
        return Ok(());
    }
    let kind = draft.variable(STORE_TYPE);
    let is_pem = kind.is_some_and(|it| it.eq_ignore_ascii_case("PEM"));
    let lack = |draft: &Draft, names: [&str; 2]| {
        let has = |it: &String| {
            names
                .iter()
                .any(|name| draft.setting_for(it, name).is_some())
        };
        !listeners.iter().all(has)
    };
    let has_own = find(draft, &store("keystore", is_pem)).is_some();
    if lack(draft, ["ssl.keystore.location", "ssl.keystore.key"]) {
        apply_keystore(draft, is_pem)?;
    }
    if lack(
        draft,
        ["ssl.truststore.location", "ssl.truststore.certificates"],
    ) {
        apply_truststore(draft, is_pem);
    }
    if let Some(password) = draft.variable(STORE_PASSWORD) {
        let all = ["key", "keystore", "truststore"];
        for part in if is_pem { &all[..1] } else { &all[..] } {
            draft.fill(STORE_PASSWORD, &format!("ssl.{part}.password"), &password);
        }
    }
    // With the image's own certificates, clients need one, too, unless a variable says otherwise.
    match draft.variable(CLIENT_AUTH) {
        Some(value) => draft.fill(CLIENT_AUTH, "ssl.client.auth", value),
        None if has_own => draft.fill(DEFAULT, "ssl.client.auth", "required"),
        None => {}
    }
    for listener in listeners {
        let variable = format!("KAFKA_TLS_{listener}_CLIENT_AUTH");
        if let Some(value) = draft.variable(&variable) {
            draft.fill(&variable, &of_listener(&listener, "ssl.client.auth"), value);
        }
    }
    Ok(())
}

fn store(part: &str, is_pem: bool) -> String {
    format!("certs/kafka.{part}.{}", if is_pem { "pem" } else { "jks" })
}

fn apply_keystore(draft: &mut Draft, is_pem: bool) -> Result<(), String> {
    let name = store("keystore", is_pem);
    let Some(keystore) = find(draft, &name) else {
        let mut signs = [STORE_TYPE, STORE_PASSWORD].into_iter();
        let sign = signs.find(|it| draft.variable(it).is_some());
        return sign.map_or(Ok(()), |variable| Err(missing(draft, variable, &name)));
    };
    if !is_pem {
        draft.fill(
            DEFAULT,
            "ssl.keystore.location",
            keystore.display().to_string(),
        );
        return Ok(());
    }
    let name = "certs/kafka.keystore.key";
    let key = find(draft, name).ok_or_else(|| missing(draft, STORE_TYPE, name))?;
    draft.fill(STORE_TYPE, "ssl.keystore.type", "PEM");
    for (setting, file) in [
        ("ssl.keystore.key", key),
        ("ssl.keystore.certificate.chain", keystore),
    ] {
        draft.fill(STORE_TYPE, setting, read_named(STORE_TYPE, &file)?);
    }
    Ok(())
}

/// The start says so if it needs a truststore and has none.
fn apply_truststore(draft: &mut Draft, is_pem: bool) {
    let named = draft.variable(TRUSTSTORE).map(|path| (TRUSTSTORE, path));
    let own = find(draft, &store("truststore", is_pem));
    if let Some((origin, path)) = named.or(own.map(|it| (DEFAULT, it.display().to_string()))) {
        draft.fill(origin, "ssl.truststore.location", path);
        if is_pem {
            draft.fill(STORE_TYPE, "ssl.truststore.type", "PEM");
        }
    }
}

fn missing(draft: &Draft, variable: &str, name: &str) -> String {
    let path = mounted_folder(draft).join(name);
    format!(
        "{variable}: a listener has TLS, but {} is missing: mount it there",
        path.display()
    )
}

/// A name with its password.
type Login = (String, String);

/// Gives each listener with SASL its logins. Returns the users for SCRAM, which the cluster keeps.
pub(super) fn apply_users(draft: &mut Draft) -> Result<Vec<NewUser>, String> {
    let listeners = draft.listeners(SecurityProtocol::has_logins);
    if listeners.is_empty() {
        if draft.variable(USERS).is_some() {
            draft.warn(format!(
                "{USERS} has no effect, because no listener has the protocol SASL_SSL or SASL_PLAINTEXT: nobody has to log in"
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
                "PLAIN" => jaas("plain.PlainLoginModule", own, others.iter().chain(own)),
                "SCRAM-SHA-256" | "SCRAM-SHA-512" => {
                    let node = own.filter(|_| of_nodes.starts_with("SCRAM"));
                    scram.extend(others.iter().chain(node).cloned());
                    jaas("scram.ScramLoginModule", own, std::iter::empty())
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
pub(super) fn stale_users(users: &[NewUser], stored: &[&UserScramCredentialRecord]) -> Vec<String> {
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
            "can log in although the variables do not say so: to end that, use `ringlog user remove`",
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
    let quoted = |text: &str| format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""));
    let mut entry = format!("org.apache.kafka.common.security.{module} required");
    if let Some((name, password)) = own {
        entry += &format!(" username={} password={}", quoted(name), quoted(password));
    }
    for (name, password) in users {
        entry += &format!(" {}={}", quoted(&format!("user_{name}")), quoted(password));
    }
    entry + ";"
}
