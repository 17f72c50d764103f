//! The variables of Bitnami's image that are no settings. As there, a setting that a person gives overrides what they cause.

mod certificates;
mod controllers;
mod users;

use std::path::{Path, PathBuf};

use super::draft::{Draft, JAVA_OPTIONS, read_named};
use super::error::ImageError;
use crate::metadata::config::SecurityProtocol;
use crate::net::settings::jaas_path;
pub(super) use certificates::{apply_certificates, client_auth};
pub(super) use controllers::apply_initial_controllers;
pub(super) use users::{apply_users, stale_users};

const USERS: &str = "KAFKA_CLIENT_USERS";
const PASSWORDS: &str = "KAFKA_CLIENT_PASSWORDS";
const STORE_PASSWORD: &str = "KAFKA_CERTIFICATE_PASSWORD";
const STORE_TYPE: &str = "KAFKA_TLS_TYPE";
const TRUSTSTORE: &str = "KAFKA_TLS_TRUSTSTORE_FILE";
const CLIENT_AUTH: &str = "KAFKA_TLS_CLIENT_AUTH";
const BOOTSTRAP_SERVERS: &str = "KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS";
const INITIAL_CONTROLLERS: &str = "KAFKA_INITIAL_CONTROLLERS";
const JAAS_OPTION: &str = "-Djava.security.auth.login.config";
const JAAS_FILE: &str = "kafka_jaas.conf";

const KEEPS_CLUSTER: &str = "The node already has data, so it starts anyway, but it may be a cluster of its own: check that with `ringlog status`";

/// The image copies the files of [`mounted_folder`] into this one. People also mount them here.
pub(super) const OWN_FOLDER: &str = "/opt/bitnami/kafka/config";

/// For each of these, `NAME_FILE` names a file with the value.
const WITH_FILES: [&str; 17] = [
    USERS,
    PASSWORDS,
    STORE_PASSWORD,
    STORE_TYPE,
    TRUSTSTORE,
    CLIENT_AUTH,
    JAVA_OPTIONS,
    BOOTSTRAP_SERVERS,
    INITIAL_CONTROLLERS,
    "KAFKA_CFG_SASL_ENABLED_MECHANISMS",
    "KAFKA_CLUSTER_ID",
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

/// True if the conventions of this image count.
pub(super) fn is_followed(draft: &Draft) -> bool {
    draft.is_in_image() || is_meant(draft)
}

/// Without a sign of this image, its variables may be those of an application, and must not let anybody in.
pub(super) fn warn_of_unused(draft: &mut Draft) {
    for variable in [USERS, PASSWORDS, STORE_TYPE, STORE_PASSWORD] {
        if draft.variable(variable).is_some() {
            draft.understand(variable);
            draft.warn(format!(
                "{variable} has no effect: outside of Ringlog's image, it is used only together with Bitnami's KAFKA_CFG_* variables"
            ));
        }
    }
}

pub(super) fn mounted_folder(draft: &Draft) -> PathBuf {
    let named = draft.variable("KAFKA_MOUNTED_CONF_DIR");
    named.map_or_else(|| draft.path("/bitnami/kafka/config"), PathBuf::from)
}

/// Beside this file, the image ignores its variables for settings.
pub(super) fn has_mounted_file(draft: &Draft) -> bool {
    mounted_folder(draft).join("server.properties").is_file()
}

/// A file in one of the two folders of settings.
pub(super) fn find(draft: &Draft, name: &str) -> Option<PathBuf> {
    let folders = [mounted_folder(draft), draft.path(OWN_FOLDER)];
    let paths = folders.map(|folder| folder.join(name));
    paths.into_iter().find(|it| it.is_file())
}

/// A variable whose `NAME_FILE` cannot be read.
pub(super) struct Unreadable {
    variable: &'static str,
    error: ImageError,
}

/// Resolves `*_FILE` and older names, and names a mounted JAAS file in `KAFKA_OPTS`.
pub(super) fn complete_variables(draft: &mut Draft) -> Vec<Unreadable> {
    let mut unreadable = Vec::new();
    for variable in WITH_FILES {
        let of_file = format!("{variable}_FILE");
        let Some(path) = draft.variable(&of_file) else {
            continue;
        };
        draft.understand(&of_file);
        match read_named(&of_file, Path::new(&path)) {
            Ok(value) => draft.set_variable(&of_file, variable, value),
            Err(error) => unreadable.push(Unreadable { variable, error }),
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
    if let Some(file) = find(draft, JAAS_FILE)
        && draft.is_in_image()
        && named_jaas_file(draft).is_none_or(|it| !it.exists())
    {
        let options = format!("{options} {JAAS_OPTION}={}", file.display());
        draft.set_variable(JAVA_OPTIONS, JAVA_OPTIONS, options);
    }
    unreadable
}

/// The JAAS file that Java's options name.
fn named_jaas_file(draft: &Draft) -> Option<PathBuf> {
    jaas_path(&draft.java()).ok().flatten()
}

/// The image skips a file that it cannot read. That is safe only if no listener needs its value. Returns the errors of the
/// files that name the cluster, for [`check_cluster_files`].
pub(super) fn check_unreadable(
    draft: &mut Draft,
    all: Vec<Unreadable>,
) -> Result<Vec<ImageError>, ImageError> {
    let mut of_cluster = Vec::new();
    let has = |protection| !draft.listeners(protection).is_empty();
    let has_tls = has(SecurityProtocol::has_tls);
    let has_users = has(SecurityProtocol::has_logins) || users::creates_scram_users(draft);
    for Unreadable { variable, error } in all {
        let is_needed = match variable {
            STORE_PASSWORD | STORE_TYPE | TRUSTSTORE | CLIENT_AUTH => has_tls,
            JAVA_OPTIONS | "KAFKA_MOUNTED_CONF_DIR" => true,
            BOOTSTRAP_SERVERS
            | INITIAL_CONTROLLERS
            | "KAFKA_CLUSTER_ID"
            | "KAFKA_KRAFT_CLUSTER_ID" => {
                of_cluster.push(error);
                continue;
            }
            _ => has_users,
        };
        if is_needed {
            return Err(error);
        }
        draft.warn(format!("{error}. No listener needs its value"));
    }
    Ok(of_cluster)
}

/// Without these files, a new node would found the wrong cluster. A node with data founds none.
pub(super) fn check_cluster_files(
    draft: &mut Draft,
    errors: Vec<ImageError>,
    has_data: bool,
) -> Result<(), ImageError> {
    for error in errors {
        if !has_data {
            return Err(error);
        }
        draft.warn(format!("{error}. {KEEPS_CLUSTER}"));
    }
    Ok(())
}

/// Ringlog runs no commands from variables, and no scripts before its start.
pub(super) fn check_scripts(draft: &mut Draft) -> Result<(), ImageError> {
    for variable in ["KAFKA_NODE_ID_COMMAND", "KAFKA_BROKER_ID_COMMAND"] {
        if draft.variable(variable).is_none() {
            continue;
        }
        // With the default id, every node would be node 1.
        let Some(id) = draft.setting("node.id").or(draft.setting("broker.id")) else {
            return Err(ImageError::NodeIdCommand { variable });
        };
        draft.warn(format!(
            "{variable}: Ringlog does not run this command, so the node has the id {id} from its settings: make sure that no \
             other node has that id"
        ));
        draft.understand(variable);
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

/// Without the controllers that these commands print, each new node would found a cluster of its own.
pub(super) fn check_quorum_commands(draft: &mut Draft, has_data: bool) -> Result<(), ImageError> {
    let has_voters = draft.setting("controller.quorum.voters").is_some()
        || draft.variable(INITIAL_CONTROLLERS).is_some();
    let servers = draft.setting("controller.quorum.bootstrap.servers");
    let is_broker = draft.setting("process.roles") == Some("broker");
    let commands = [
        (
            "KAFKA_INITIAL_CONTROLLERS_COMMAND",
            INITIAL_CONTROLLERS,
            has_voters || is_broker || servers.is_some_and(|it| it.contains(',')),
        ),
        (
            "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS_COMMAND",
            BOOTSTRAP_SERVERS,
            has_voters || servers.is_some(),
        ),
    ];
    for (variable, replacement, is_replaced) in commands {
        if draft.variable(variable).is_none() {
            continue;
        }
        if !is_replaced && !has_data {
            return Err(ImageError::QuorumCommand {
                variable,
                replacement,
            });
        }
        draft.warn(match is_replaced {
            true => format!(
                "{variable}: Ringlog does not run this command, so the node takes the controllers from its settings"
            ),
            false => format!("{variable}: Ringlog does not run this command. {KEEPS_CLUSTER}"),
        });
        draft.understand(variable);
    }
    Ok(())
}
