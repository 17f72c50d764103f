//! Turns the command line, the environment and `server.properties` into typed settings.

mod directories;
mod memory;
mod near_misses;

use std::path::{Path, PathBuf};

use thiserror::Error;

use super::environment::Environment;
use crate::metadata::config::{BrokerConfig, listener_names, security_protocol};
use crate::net::settings::{self, Given, Variables};

/// The value of `--advertise` for one node per core. It can be given with or without an address.
pub(crate) const PER_CORE: &str = "per-core";

/// The options of the command line. Missing ones come from the file, or have their defaults.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Flags {
    /// `--config`: Kafka's server.properties.
    pub config: Option<PathBuf>,
    pub data_dir: Option<PathBuf>,
    pub listen: Option<String>,
    /// `--advertise`: an address, [`PER_CORE`], or both.
    pub advertise: Vec<String>,
    /// It overrides the file, and flags override it.
    pub environment: Environment,
    /// The whole environment, for `KAFKA_OPTS` and `config.providers`.
    pub variables: Variables,
    /// The shards that divide the memory of this process. Without them, the defaults do not depend on the host.
    pub shards: Option<usize>,
}

/// Settings that prevent a start.
#[derive(Debug, Error)]
pub enum ConfigError {
    /// The file cannot be read.
    #[error("cannot read {}: {why}: give --config the path of a server.properties file", path.display())]
    Unreadable { path: PathBuf, why: std::io::Error },
    /// Settings are wrong. The message has one line for each error.
    #[error("{}", .0.join("\n"))]
    Wrong(Vec<String>),
}

impl ConfigError {
    pub(super) fn single(why: impl std::error::Error) -> ConfigError {
        ConfigError::Wrong(vec![why.to_string()])
    }
}

/// The settings of the file and of the environment, with the values from their providers. They can be parsed several times
/// without another request to a provider, which could fail or return other values.
#[derive(Clone)]
pub(crate) struct Resolved {
    file: PathBuf,
    pub given: Vec<Given>,
    warnings: Vec<String>,
}

/// Reads and parses the settings.
#[cfg(test)]
pub(crate) fn load(flags: &Flags) -> Result<(BrokerConfig, Vec<String>), ConfigError> {
    parse(read(flags)?, flags)
}

/// Reads the settings, and asks their providers.
pub(crate) fn read(flags: &Flags) -> Result<Resolved, ConfigError> {
    let text =
        match &flags.config {
            Some(path) => settings::read_text(path).map(|it| it.text).map_err(|why| {
                ConfigError::Unreadable {
                    path: path.clone(),
                    why,
                }
            })?,
            None => String::new(),
        };
    let file = flags.config.as_deref().unwrap_or(Path::new(""));
    resolve(file, &text, flags)
}

fn resolve(file: &Path, text: &str, flags: &Flags) -> Result<Resolved, ConfigError> {
    check_addresses(flags)?;
    let written = settings::parse_properties(file, text).map_err(ConfigError::single)?;
    settings::check_broker_file(file, &written).map_err(ConfigError::single)?;
    let mut given = with_environment(written, flags);
    if flags.data_dir.is_some() {
        // The flag replaces them, so their references need no values.
        given.retain(|it| !settings::DIRECTORIES.contains(&it.name.as_str()));
    }
    let warnings = settings::provide(&mut given, &flags.variables).map_err(ConfigError::Wrong)?;
    Ok(Resolved {
        file: file.to_owned(),
        given,
        warnings,
    })
}

/// Applies the flags, and gives the settings their types. Also returns warnings for the log, with their places in the file.
pub(crate) fn parse(
    resolved: Resolved,
    flags: &Flags,
) -> Result<(BrokerConfig, Vec<String>), ConfigError> {
    let (file, provided) = (resolved.file.as_path(), resolved.warnings);
    let mut given = overlay(resolved.given, flags);
    let missed = near_misses::find(&given, &flags.environment.ignored);
    if !missed.is_empty() {
        return Err(ConfigError::Wrong(missed));
    }
    let moved = directories::find(&mut given).map_err(ConfigError::single)?;
    let lowered = flags.shards.map(|shards| memory::fit(&mut given, shards));
    let of_variables = flags.environment.warnings.clone();
    // An ignored variable or a reference without a value may be the cause of an error.
    let causes = [of_variables, provided].concat();
    let mut parsed = settings::parse(file, &mut given, &flags.variables)
        .map_err(|errors| ConfigError::Wrong([errors, causes.clone()].concat()))?;
    parsed.config.mark_as_defaults(lowered.unwrap_or_default());
    let mut told = [causes, moved, parsed.notes].concat();
    let mut idle = Vec::new();
    for warning in parsed.warnings {
        let Given { place, name, .. } = &given[warning.pair];
        match warning.instead {
            Some(instead) => told.push(format!("{place}: {instead}")),
            None => idle.push(name.as_str()),
        }
    }
    told.extend(other_meanings(&given, &parsed.config));
    if !idle.is_empty() {
        let (count, names) = (idle.len(), idle.join(", "));
        let place = match file.as_os_str().is_empty() {
            true => "the environment".into(),
            false => file.to_string_lossy(),
        };
        told.push(format!(
            "{place}: without effect in Ringlog ({count}): {names}"
        ));
    }
    Ok((parsed.config, told))
}

/// The same for a node that could run alone, as the controller of a cluster.
pub(crate) fn parse_as_controller(
    mut resolved: Resolved,
    flags: &Flags,
) -> Result<(BrokerConfig, Vec<String>), ConfigError> {
    resolved.given.push(Given {
        place: "(as a cluster's controller)".to_owned(),
        name: "ringlog.quorum.enable".to_owned(),
        value: "true".to_owned(),
    });
    parse(resolved, flags)
}

/// The line of a setting that counts, unless its value is empty.
pub(super) fn find<'a>(given: &'a [Given], name: &str) -> Option<&'a Given> {
    let last = given.iter().rfind(|it| it.name == name);
    last.filter(|it| !it.value.is_empty())
}

/// The warnings for settings that mean something else to Kafka, or whose absence does.
fn other_meanings(given: &[Given], config: &BrokerConfig) -> Vec<String> {
    let find = |name: &str| find(given, name);
    let mut told = Vec::new();
    let roles = find("process.roles");
    if let (Some(Given { place, .. }), None) = (find("zookeeper.connect"), roles)
        && config.is_alone()
    {
        told.push(format!(
            "{place}: Ringlog does not use ZooKeeper, so this node is a cluster of its own, and shares no topic with other \
             brokers. To join a cluster, set process.roles=broker and controller.quorum.bootstrap.servers"
        ));
    }
    if roles.is_some() && find("log.dirs").or(find("log.dir")).is_none() {
        let own = config.log_dirs.join(",");
        told.push(format!("log.dirs is not set, so the data is in {own}, but Kafka's would be in /tmp/kafka-logs: set log.dirs"));
    }
    if let (Some(_), None, Some(own)) = (roles, find("listeners"), config.all_listeners().next()) {
        told.push(format!("listeners is not set, so the broker listens only at {own}, and not at all addresses as Kafka does: set listeners"));
    }
    if let Some(Given { place, name, .. }) =
        find("delegation.token.secret.key").filter(|it| !it.value.is_ascii())
    {
        told.push(format!(
            "{place}: {name} contains non-ASCII characters. Kafka decodes them differently from a UTF-8 file, so its tokens would not \
             be valid here: use only ASCII, or escapes such as \\u00e9"
        ));
    }
    told
}

/// Checks that addresses have a port. A missing port is the most common mistake, and needs a simple message.
fn check_addresses(flags: &Flags) -> Result<(), ConfigError> {
    let listen = flags.listen.iter().map(|address| ("--listen", address));
    let advertise = flags.advertise.iter().filter(|said| *said != PER_CORE);
    let addresses = listen.chain(advertise.map(|address| ("--advertise", address)));
    let has_port = |address: &str| {
        let port = address.rsplit_once(':').map(|(_, port)| port);
        port.is_some_and(|port| port.parse::<u16>().is_ok())
    };
    let wrong: Vec<String> = addresses
        .filter(|(_, address)| !has_port(address))
        .map(|(flag, address)| {
            format!("{flag} {address}: the port is missing or wrong: write HOST:PORT, as in 127.0.0.1:9092")
        })
        .collect();
    match wrong.is_empty() {
        true => Ok(()),
        false => Err(ConfigError::Wrong(wrong)),
    }
}

/// The settings of the file, and those of the environment in their place.
fn with_environment(mut given: Vec<Given>, flags: &Flags) -> Vec<Given> {
    for it in &flags.environment.variables {
        if !it.overrides() && given.iter().any(|earlier| earlier.name == it.setting) {
            continue;
        }
        given.retain(|earlier| earlier.name != it.setting);
        given.push(Given {
            place: it.variable.clone(),
            name: it.setting.clone(),
            value: it.value.clone(),
        });
    }
    given
}

/// Combines these settings with the command line. A flag replaces all settings with the same meaning, so they
/// cannot contradict it.
fn overlay(written: Vec<Given>, flags: &Flags) -> Vec<Given> {
    let mut replaced: Vec<&str> = Vec::new();
    let mut added = Vec::new();
    let mut flag = |flag: &str, name: &str, value: String| {
        added.push(Given {
            place: flag.to_owned(),
            name: name.to_owned(),
            value,
        });
    };
    if let Some(directory) = &flags.data_dir {
        flag("--data-dir", "log.dirs", directory.display().to_string());
    }
    if let Some(address) = &flags.listen {
        // The listeners in the file stay, and their settings are still checked.
        replaced.extend(["advertised.listeners", "inter.broker.listener.name"]);
        let name = listener_name(&written, flags);
        flag("--listen", "listeners", format!("{name}://{address}"));
    }
    let (per_core, addresses): (Vec<&String>, Vec<&String>) =
        flags.advertise.iter().partition(|said| *said == PER_CORE);
    if !addresses.is_empty() {
        replaced.push("advertised.listeners");
        let name = listener_name(&written, flags);
        let told = addresses
            .iter()
            .map(|address| format!("{name}://{address}"));
        let told: Vec<String> = told.collect();
        flag("--advertise", "advertised.listeners", told.join(","));
    }
    if !per_core.is_empty() {
        replaced.push("ringlog.advertise");
        flag("--advertise", "ringlog.advertise", PER_CORE.to_owned());
    }
    let kept = written
        .into_iter()
        .filter(|property| !replaced.contains(&property.name.as_str()));
    kept.chain(added).collect()
}

/// The name of the listener for `--listen` and `--advertise`. `--listen` replaces the address of a listener, but not its
/// protection: it gets the name of the first protected listener in the file. Otherwise, `--advertise` is for the first one.
fn listener_name(written: &[Given], flags: &Flags) -> String {
    let value = |name: &str| {
        let found = written.iter().rfind(|property| property.name == name);
        found.map_or("", |property| property.value.as_str())
    };
    let controllers = value("controller.listener.names");
    let is_for_clients = |name: &&str| {
        let mut controllers = controllers.split(',').map(str::trim);
        !controllers.any(|controller| controller.eq_ignore_ascii_case(name))
    };
    let mut names = listener_names(value("listeners")).filter(is_for_clients);
    let protocols = value("listener.security.protocol.map");
    let found = match flags.listen {
        Some(_) => names.find(|name| security_protocol(protocols, name) != "PLAINTEXT"),
        None => names.next(),
    };
    found.unwrap_or("PLAINTEXT").to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_file(text: &str, flags: &Flags) -> Result<(BrokerConfig, Vec<String>), String> {
        let resolved = resolve(Path::new("s.properties"), text, flags);
        let parsed = resolved.and_then(|it| parse(it, flags));
        parsed.map_err(|error| error.to_string())
    }

    fn listen(address: &str) -> Flags {
        Flags {
            listen: Some(address.to_owned()),
            ..Flags::default()
        }
    }

    #[test]
    fn nothing_given_is_the_defaults() {
        let (config, warnings) = load(&Flags::default()).unwrap();
        assert_eq!(config.log_dirs, ["./ringlog-data"]);
        assert_eq!(
            config.listeners[0].to_string(),
            "PLAINTEXT://127.0.0.1:9092"
        );
        assert_eq!(warnings, Vec::<String>::new());
    }

    #[test]
    fn a_file_says_what_kafka_calls_it() {
        let text = "node.id=7\nnum.partitions: 3\nlog.dirs=/data\nlisteners=A://:1,C://:2\n\
                    controller.listener.names=C\nlistener.security.protocol.map=A:PLAINTEXT,C:PLAINTEXT\n\
                    advertised.listeners=A://box:11\n";
        let (config, _) = with_file(text, &Flags::default()).unwrap();
        assert_eq!(config.node_id.get(), 7);
        assert_eq!(config.num_partitions, 3);
        assert_eq!(config.log_dirs, ["/data"]);
        assert_eq!(config.listeners.len(), 1);
        assert_eq!(config.advertised_listeners[0].to_string(), "A://box:11");
    }

    #[test]
    fn an_error_names_the_reference_without_a_value() {
        let text = "config.providers=e\nnum.partitions=${e:UNSET}\n\
                    config.providers.e.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider";
        let error = with_file(text, &Flags::default()).err().unwrap();
        assert!(error.contains("the variable UNSET is not set"), "{error}");
    }

    #[test]
    fn an_empty_variable_of_bitnamis_image_removes_no_setting() {
        let value = |text: &str, variable: &str| {
            let flags = Flags {
                environment: Environment::of(vec![(variable.into(), String::new())]),
                ..Flags::default()
            };
            let written = settings::parse_properties(Path::new("s"), text).unwrap();
            let given = with_environment(written, &flags);
            given.last().unwrap().value.clone()
        };
        let file = "authorizer.class.name=a.B";
        assert_eq!(value(file, "KAFKA_CFG_AUTHORIZER_CLASS_NAME"), "a.B");
        assert_eq!(value(file, "KAFKA_AUTHORIZER_CLASS_NAME"), "");
        let over_a_default = "KAFKA_CFG_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM";
        assert_eq!(value(file, over_a_default), "");
    }

    #[test]
    fn the_environment_goes_between_the_file_and_the_flags() {
        let with = |variables: &[(&str, &str)]| {
            let variables = variables.iter().map(|it| (it.0.into(), it.1.into()));
            let flags = Flags {
                data_dir: Some("d".into()),
                environment: Environment::of(variables.collect()),
                ..Flags::default()
            };
            with_file("node.id=7\nnum.partitions=2", &flags)
        };
        let (config, _) = with(&[
            ("RINGLOG_NUM_PARTITIONS", "4"),
            ("KAFKA_NUM_PARTITIONS", "3"),
            ("KAFKA_NODE_ID", "8"),
            ("KAFKA_LOG_DIRS", "/other"),
        ])
        .unwrap();
        assert_eq!((config.node_id.get(), config.num_partitions), (8, 4));
        assert_eq!(config.log_dirs, ["d"]);
        let wrong = with(&[("KAFKA_NODE_ID", "one")]).unwrap_err();
        assert!(wrong.starts_with("KAFKA_NODE_ID: "), "{wrong}");
    }

    #[test]
    fn flags_go_before_the_file() {
        let text = "log.dirs=/data,${env:MORE}\nmetadata.log.dir=/meta\nlisteners=A://:1\nadvertised.listeners=A://box:11\n\
                    listener.security.protocol.map=A:PLAINTEXT,PLAINTEXT:PLAINTEXT";
        let mut flags = listen("127.0.0.1:0");
        flags.data_dir = Some("d".into());
        let (config, _) = with_file(text, &flags).unwrap();
        assert_eq!(config.log_dirs, ["d"]);
        assert_eq!(config.metadata_log_dir, None);
        assert_eq!(config.listeners[0].to_string(), "PLAINTEXT://127.0.0.1:0");
        assert!(config.advertised_listeners.is_empty());

        let flags = Flags {
            data_dir: Some("d".into()),
            advertise: vec!["other:12".into()],
            ..Flags::default()
        };
        let (config, _) = with_file(text, &flags).unwrap();
        assert_eq!(config.advertised_listeners[0].to_string(), "A://other:12");
        assert!(!config.advertise_per_core);

        let flags = Flags {
            data_dir: Some("d".into()),
            advertise: vec!["per-core".into()],
            ..Flags::default()
        };
        let (config, _) = with_file(text, &flags).unwrap();
        assert_eq!(config.advertised_listeners[0].to_string(), "A://box:11");
        assert!(config.advertise_per_core);
    }

    #[test]
    fn clients_are_told_of_an_address_behind_the_controllers() {
        let text = "listeners=CONTROLLER://:1,CLIENTS://:2\ncontroller.listener.names=CONTROLLER\n\
                    listener.security.protocol.map=CONTROLLER:PLAINTEXT,CLIENTS:PLAINTEXT";
        let flags = Flags {
            advertise: vec!["box:12".into()],
            ..Flags::default()
        };
        let (config, _) = with_file(text, &flags).unwrap();
        let told: Vec<String> = config
            .advertised_listeners
            .iter()
            .map(ToString::to_string)
            .collect();
        assert_eq!(told, ["CLIENTS://box:12"]);
    }

    #[test]
    fn problems_say_where_they_are() {
        for (text, flags, expected) in [
            (
                "ringlog.durabilty=write",
                Flags::default(),
                "s.properties:1: Unknown setting ringlog.durabilty: did you mean ringlog.durability?",
            ),
            (
                "KafkaServer {\n a.B required;\n};",
                Flags::default(),
                "s.properties contains no broker settings",
            ),
            ("\n# c\nnode.id=x", Flags::default(), "s.properties:3: "),
            ("a\nb=\\u1", Flags::default(), "s.properties:2: \\u needs"),
            (
                "config.providers=env\nssl.key.password=${env:KEY}\nlisteners=SSL://:1",
                Flags::default(),
                "s.properties:2: ssl.key.password needs the provider env from config.providers",
            ),
            (
                "broker.id=1\nnode.id=2",
                Flags::default(),
                "s.properties: You must set",
            ),
            (
                "node.id=10000\nringlog.advertise=per-core",
                Flags::default(),
                "s.properties: node.id must be below 10000",
            ),
            (
                "",
                listen("127.0.0.1"),
                "--listen 127.0.0.1: the port is missing",
            ),
        ] {
            let error = with_file(text, &flags).unwrap_err();
            assert!(
                error.starts_with(expected),
                "{text:?}: {error:?} does not begin with {expected:?}"
            );
        }
    }

    #[test]
    fn settings_without_effect_are_warned_of_once() {
        let text = "\nnum.network.threads=3\nmin.insync.replicas=2\nzookeeper.connect=x";
        let (_, warnings) = with_file(text, &Flags::default()).unwrap();
        let [replicas, alone, idle] = warnings.as_slice() else {
            panic!("three lines, not {warnings:?}");
        };
        assert!(replicas.starts_with("s.properties:3: min.insync.replicas is 2, but "));
        assert!(alone.starts_with("s.properties:4: ") && alone.contains("a cluster of its own"));
        let expected =
            "s.properties: without effect in Ringlog (2): num.network.threads, zookeeper.connect";
        assert_eq!(idle, expected);
    }

    #[test]
    fn defaults_that_differ_from_kafkas_are_warned_of() {
        let text =
            "process.roles=broker\ncontroller.quorum.voters=2@a:1\ndelegation.token.secret.key=é\n";
        let (_, warnings) = with_file(text, &Flags::default()).unwrap();
        let parts = ["/tmp/kafka-logs", "set listeners", "non-ASCII"];
        assert!(
            warnings
                .iter()
                .zip(parts)
                .all(|(it, part)| it.contains(part))
                && warnings.len() == 3,
            "{warnings:?}"
        );
    }

    /// Files of clusters with ZooKeeper, or of distributions with plug-ins, have such names.
    #[test]
    fn names_that_kafka_no_longer_has_are_accepted() {
        let names = [
            "confluent.license.topic.replication.factor",
            "controlled.shutdown.max.retries",
            "leader.imbalance.per.broker.percentage",
            "password.encoder.secret",
            "quota.producer.default",
            "zookeeper.clientCnxnSocket",
            "zookeeper.connect",
        ];
        let text: String = names.iter().map(|name| format!("{name}=1\n")).collect();
        let (_, warnings) = with_file(&text, &Flags::default()).unwrap();
        let expected = format!(
            "s.properties: without effect in Ringlog (7): {}",
            names.join(", ")
        );
        assert_eq!(warnings[1..], [expected]);
    }

    #[test]
    fn a_node_has_an_id_that_clients_accept() {
        for (text, expected) in [
            ("", Some(1)),
            ("broker.id=0", Some(0)),
            ("broker.id=-1", Some(1)),
            ("broker.id=-1\nnode.id=5", Some(5)),
            ("broker.id=-2", None),
        ] {
            let read = with_file(text, &Flags::default());
            let id = read.ok().map(|(config, _)| config.node_id.get());
            assert_eq!(id, expected, "{text}");
        }
    }

    #[test]
    fn files_of_any_editor_are_read() {
        let utf16 = "\u{feff}broker.rack=é\r\n".encode_utf16();
        for bytes in [
            "broker.rack=é".into(),
            "\u{feff}broker.rack=é".into(),
            b"broker.rack=\xe9".to_vec(),
            utf16.flat_map(u16::to_le_bytes).collect(),
        ] {
            let file = tempfile::NamedTempFile::new().unwrap();
            std::fs::write(&file, bytes).unwrap();
            let flags = Flags {
                config: Some(file.path().to_owned()),
                ..Flags::default()
            };
            assert_eq!(load(&flags).unwrap().0.broker_rack.unwrap(), "é");
        }
    }

    #[test]
    fn a_file_that_is_not_there_is_told_with_its_name() {
        let flags = Flags {
            config: Some("/nowhere/server.properties".into()),
            ..Flags::default()
        };
        let error = load(&flags).unwrap_err().to_string();
        assert!(
            error.contains("/nowhere/server.properties") && !error.contains('\n'),
            "{error}"
        );
    }
}
