//! The conventions of the images apache/kafka, confluentinc/cp-kafka, bitnami/kafka and strimzi/kafka. Their start scripts turn
//! variables and mounted files into settings, and this module does the same.
//!
//! | convention | where it counts | file |
//! | --- | --- | --- |
//! | `CLUSTER_ID`, escapes in values | everywhere | this one |
//! | `KAFKA_INITIAL_CONTROLLERS` | everywhere | [`bitnami`] |
//! | listeners from the advertised ones | in Ringlog's image, or with a sign of Apache's or Confluent's | this one |
//! | `*_FILENAME` and `*_CREDENTIALS` | everywhere, but without such a sign they override nothing | [`secrets`] |
//! | Bitnami's users, certificates and `*_FILE` | in Ringlog's image, or with a sign of Bitnami's | [`bitnami`] |
//! | mounted settings | in Ringlog's image | [`mounted`] |
//! | the place of the data | in Ringlog's image | [`volumes`] |
//! | the files of Strimzi's operator, instead of all the above | in Ringlog's image for Strimzi | [`strimzi`] |

mod bitnami;
mod conflicts;
mod draft;
mod error;
mod mounted;
mod secrets;
mod strimzi;
#[cfg(test)]
mod tests;
mod volumes;

use std::net::UdpSocket;

use super::config::{ConfigError, Flags};
use super::data_dirs::DataPaths;
use super::{BootError, users};
use crate::io::resolver::resolve;
use crate::log::files::META_PROPERTIES;
use crate::metadata::ClusterImage;
use crate::metadata::config::{BrokerConfig, CLUSTER_ID, is_cluster_id, properties};
use crate::net::users::NewUser;
use draft::Draft;
use error::ImageError;

/// None of the three images starts with own settings unless it has one of these, and Ringlog needs none of them. They count only
/// in Ringlog's image: on a host, `CLUSTER_ID` may be for any program.
const SIGNS: [&str; 7] = [
    "ALLOW_PLAINTEXT_LISTENER",
    "CLUSTER_ID",
    "KAFKA_CFG_PROCESS_ROLES",
    "KAFKA_CFG_ZOOKEEPER_CONNECT",
    "KAFKA_KRAFT_CLUSTER_ID",
    "KAFKA_PROCESS_ROLES",
    "KAFKA_ZOOKEEPER_CONNECT",
];

/// The things that an image does besides its settings.
#[derive(Default)]
pub(crate) struct Duties {
    /// The users for SCRAM that a new cluster gets.
    users: Vec<NewUser>,
    /// True if Ringlog's image stands in for another one.
    is_stand_in: bool,
    strimzi: Option<strimzi::Pod>,
}

/// Gives the flags their environment, and perhaps another file of settings.
pub(crate) fn adapt(all: Vec<(String, String)>, flags: &mut Flags) -> Result<Duties, ConfigError> {
    let mut draft = Draft::of(all);
    let duties = match strimzi::is_meant(&draft, flags) {
        true => Duties {
            strimzi: Some(strimzi::apply(&mut draft, flags)?),
            ..Duties::default()
        },
        false => apply(&mut draft, flags).map_err(ConfigError::single)?,
    };
    if let Some(options) = draft.variable(draft::JAVA_OPTIONS) {
        flags.variables.set(draft::JAVA_OPTIONS, options);
    }
    flags.environment = draft.into_environment();
    Ok(duties)
}

fn apply(draft: &mut Draft, flags: &mut Flags) -> Result<Duties, ImageError> {
    let follows_bitnami = bitnami::is_followed(draft);
    let unreadable = match follows_bitnami {
        true => bitnami::complete_variables(draft),
        false => Vec::new(),
    };
    let has_sign = SIGNS.iter().any(|it| draft.variable(it).is_some());
    // Whoever names a file of settings has written it for Ringlog.
    let has_defaults = mounted::has_default_file(draft, flags);
    let file = mounted::settings(draft).filter(|_| has_defaults);
    let is_stand_in = has_defaults && (has_sign || file.is_some());
    if let Some(file) = &file {
        mounted::warn_of_other_images_settings(draft, file);
    }
    if is_stand_in {
        flags.config.clone_from(&file);
    }
    read_escapes(draft, is_stand_in);
    draft.read_settings(
        flags
            .config
            .as_deref()
            .filter(|_| is_stand_in || !has_defaults),
    );
    derive_listeners(draft, has_sign, is_stand_in);
    let of_cluster = bitnami::check_unreadable(draft, unreadable)?;
    if is_stand_in {
        bitnami::check_scripts(draft)?;
    }
    conflicts::check(draft, is_stand_in)?;
    let named = draft
        .setting("log.dirs")
        .or(draft.setting("log.dir").filter(|_| is_stand_in));
    let names_data = flags.data_dir.is_some() || named.is_some();
    if has_defaults && flags.data_dir.is_none() {
        volumes::place_data(draft, is_stand_in)?;
    }
    let has_data = volumes::node_has_data(draft, flags.data_dir.as_deref(), has_defaults);
    bitnami::check_cluster_files(draft, of_cluster, has_data)?;
    if is_stand_in {
        bitnami::check_quorum_commands(draft, has_data)?;
    }
    name_cluster(draft);
    bitnami::apply_initial_controllers(draft)?;
    mounted::follow_copies(draft);
    secrets::apply(draft)?;
    let mut duties = Duties::default();
    if follows_bitnami {
        bitnami::apply_certificates(draft)?;
        duties.users = bitnami::apply_users(draft)?;
        duties.is_stand_in = is_stand_in;
    } else {
        bitnami::warn_of_unused(draft);
    }
    if has_defaults {
        mounted::check_unread_settings(draft, file.as_deref(), names_data)?;
    }
    Ok(duties)
}

/// The images paste each value into a properties file, so people write `\n` into keys, and `\` at the end of a line. Elsewhere,
/// a backslash may be part of a password.
fn read_escapes(draft: &mut Draft, is_stand_in: bool) {
    for value in draft.values_of_kafkas_settings() {
        let has_escapes = is_stand_in || value.contains("\\\n") || value.contains("-----\\n");
        if has_escapes
            && value.contains('\\')
            && let Ok([read]) = properties::parse(&format!("name={value}")).as_deref()
        {
            value.clone_from(&read.value);
        }
    }
}

/// Without `KAFKA_LISTENERS`, the images of Apache and Confluent listen on the advertised ports of all interfaces. A host has no
/// container around it, so there a listener gets only the interface of its advertised address.
fn derive_listeners(draft: &mut Draft, has_sign: bool, is_stand_in: bool) {
    const ADVERTISED: &str = "KAFKA_ADVERTISED_LISTENERS";
    let advertised = draft.variable(ADVERTISED).unwrap_or_default();
    let parts = advertised.split(',').map(|listener| {
        let (name, address) = listener.trim().split_once("://")?;
        Some((name, address.rsplit_once(':')?))
    });
    let parts: Vec<_> = parts.collect::<Option<_>>().unwrap_or_default();
    // For the default listener of Ringlog or Bitnami, another advertised port is that of a mapping.
    let needs_more = parts.iter().any(|(name, _)| *name != "PLAINTEXT");
    let is_wanted = match (bitnami::is_meant(draft), draft.is_in_image()) {
        (true, _) => draft.is_for_apache_or_confluent() && needs_more,
        (false, true) => has_sign || needs_more,
        (false, false) => draft.is_for_apache_or_confluent(),
    };
    let lacks_listeners = draft.setting("listeners").is_none();
    if lacks_listeners
        && !is_wanted
        && draft.is_for_apache_or_confluent()
        && let [(_, (_, port))] = parts[..]
        && port != "9092"
    {
        draft.warn(format!(
            "{ADVERTISED} has the port {port}, but when Bitnami's variables are set, the broker listens on 9092: to change that, set \
             KAFKA_LISTENERS"
        ));
    }
    if lacks_listeners && is_wanted {
        let mut derived = Vec::new();
        for (name, (mut host, port)) in parts {
            if draft.is_in_image() {
                host = "0.0.0.0";
            } else if !is_of_this_host(host) {
                draft.warn(format!(
                    "{ADVERTISED} has no address of this host for {name}, so that listener listens only on 127.0.0.1: to change that, \
                     set KAFKA_LISTENERS"
                ));
                host = "127.0.0.1";
            }
            derived.push(format!("{name}://{host}:{port}"));
        }
        if !derived.is_empty() {
            draft.set(ADVERTISED, "listeners", derived.join(","));
        }
    }
    if is_stand_in {
        draft.fill(draft::DEFAULT, "listeners", "PLAINTEXT://:9092");
    }
}

/// True if a name or an address stands for single interfaces of this host.
fn is_of_this_host(host: &str) -> bool {
    let found = resolve(host.trim_matches(['[', ']']), 0).unwrap_or_default();
    found.iter().all(|it| !it.ip().is_unspecified())
        && found.iter().any(|it| UdpSocket::bind(it).is_ok())
}

/// Bitnami's image prefers the last of these variables. The order stays, because existing nodes have stored the id of the first.
fn name_cluster(draft: &mut Draft) {
    for variable in ["KAFKA_KRAFT_CLUSTER_ID", "CLUSTER_ID", "KAFKA_CLUSTER_ID"] {
        match draft.variable(variable) {
            None => {}
            Some(id) if is_cluster_id(&id) => {
                let other = draft.setting(CLUSTER_ID).filter(|it| *it != id);
                if let Some(other) = other.map(str::to_owned) {
                    draft.understand(variable);
                    draft.warn(format!(
                        "{variable}={id} is ignored, because a variable or setting with higher precedence has the cluster id \
                         {other}: give both the id of your cluster"
                    ));
                }
                draft.fill(variable, CLUSTER_ID, id);
            }
            Some(_) => draft.warn(format!(
                "{variable} is ignored. It is not a valid cluster id, which may contain only letters, digits, dots, - and _"
            )),
        }
    }
}

impl Duties {
    /// Adds where to correct a wrong setting, if an operator has generated the file.
    pub(crate) fn explain(&self, mut error: ConfigError) -> ConfigError {
        if self.strimzi.is_some()
            && let ConfigError::Wrong(lines) = &mut error
        {
            lines.push(strimzi::origins_of_settings());
        }
        error
    }

    /// Does what the image's start script does before the broker starts. It changes no data directory.
    pub(crate) fn prepare(&self, config: &BrokerConfig) -> Result<(), BootError> {
        let prepared = self.strimzi.iter().try_for_each(|it| it.prepare(config));
        Ok(prepared.map_err(ConfigError::single)?)
    }

    /// How to correct a volume that has made the start fail, in the terms of the platform that mounts it.
    pub(crate) fn advice(&self, error: &BootError) -> Option<String> {
        match self.strimzi {
            Some(_) => strimzi::advice(error).map(str::to_owned),
            None => volumes::advice(error),
        }
    }

    /// Adds the users if the cluster is new. Later, an operator may have changed or removed them.
    pub(crate) fn add_users(&self, config: &BrokerConfig) -> Result<(), BootError> {
        let meta = DataPaths::of(config).metadata().join(META_PROPERTIES);
        if !config.is_alone() || meta.exists() {
            return Ok(());
        }
        // After a failure that leaves a formatted directory, the next start would skip the users.
        users::check_version(config.new_metadata_version(), &self.first_users())?;
        users::add_initial(config)?;
        for user in &self.users {
            users::add(config.clone(), user)?;
            tracing::info!(user = user.name, "added a SCRAM user to the new cluster");
        }
        Ok(())
    }

    /// The same users, for the first records of a quorum.
    pub(crate) fn first_users(&self) -> Vec<crate::kraft::Record> {
        self.users.iter().flat_map(users::credentials).collect()
    }

    /// Warnings for variables that have changed since the cluster was new, which an operator would expect to have an effect.
    pub(crate) fn stale_users(&self, image: &ClusterImage) -> Vec<String> {
        bitnami::stale_users(&self.users, &image.credentials().collect::<Vec<_>>())
    }

    /// A line to print after the ready line. The modules of Testcontainers wait for one of its parts.
    pub(crate) fn ready_remark(&self, config: &BrokerConfig) -> Option<String> {
        let node = config.node_id;
        self.is_stand_in.then(|| {
            format!(
                "for programs that wait for Kafka: Transitioning from RECOVERY to RUNNING, Kafka Server started, \
                 [KafkaServer id={node}] started (kafka.server.KafkaServer)"
            )
        })
    }
}
