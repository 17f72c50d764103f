mod bitnami_users;
mod conflicts;
mod strimzi;

use std::fs;
use std::path::{Path, PathBuf};

use tempfile::TempDir;

use super::{Duties, adapt, bitnami};
use crate::base::testing::Random;
use crate::boot::config::{self, Flags};
use crate::boot::environment::IMAGE_ROOT;
use crate::net::users::salted;
use crate::sasl::jaas::Entry;
use crate::sasl::scram::Hash;

const KRAFT: &str = "KAFKA_PROCESS_ROLES=broker,controller";
const OWN_FILE: &str = "etc/ringlog/server.properties";

/// The files of a container.
struct Container(TempDir);

struct Start {
    flags: Flags,
    duties: Duties,
    root: String,
}

impl Container {
    fn new() -> Container {
        let default = include_str!("../../../packaging/container/server.properties");
        Container(TempDir::new().unwrap()).with(OWN_FILE, default)
    }

    fn with(self, path: &str, content: &str) -> Container {
        let path = self.path(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
        self
    }

    fn with_volume(self, point: &str) -> Container {
        let table = format!("1 0 0:1 / / rw - overlay a rw\n2 1 8:1 /a {point} rw - ext4 b rw\n");
        self.with("proc/self/mountinfo", &table)
    }

    fn path(&self, path: &str) -> PathBuf {
        self.0.path().join(path)
    }

    /// `@` in a variable stands for the root.
    fn start(&self, variables: &[&str]) -> Result<Start, String> {
        self.start_with(OWN_FILE, variables)
    }

    fn start_with(&self, file: &str, variables: &[&str]) -> Result<Start, String> {
        let root = self.0.path().display().to_string();
        let pairs = variables.iter().map(|it| it.split_once('=').unwrap());
        let pairs = pairs.chain([(IMAGE_ROOT, "@/")]);
        let all =
            pairs.map(|(name, value)| (name.into(), value.replace("@/", &format!("{root}/"))));
        let mut flags = Flags {
            config: Some(self.path(file)),
            ..Flags::default()
        };
        let duties = adapt(all.collect(), &mut flags).map_err(|it| it.to_string())?;
        Ok(Start {
            flags,
            duties,
            root,
        })
    }

    fn setting(&self, variables: &[&str], name: &str) -> Option<String> {
        self.start(variables).unwrap().setting(name)
    }

    fn refusal(&self, variables: &[&str]) -> String {
        self.start(variables).err().expect("a refusal")
    }
}

impl Start {
    fn setting(&self, name: &str) -> Option<String> {
        let mut all = self.flags.environment.variables.iter();
        Some(
            all.rfind(|it| it.setting == name)?
                .value
                .replace(&self.root, ""),
        )
    }

    fn warnings(&self) -> String {
        self.flags.environment.warnings.join("\n")
    }
}

#[test]
fn a_start_for_ringlogs_own_image_gets_nothing() {
    let container = Container::new().with_volume("/var/lib/ringlog");
    let start = container.start(&["KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://host:19092"]);
    let start = start.unwrap();
    assert_eq!(start.flags.environment.variables.len(), 1);
    assert_eq!(start.flags.config, Some(container.path(OWN_FILE)));
    assert!(!start.duties.is_stand_in && start.warnings().is_empty());

    let own = container.with(OWN_FILE, "a=b").with_volume("/bitnami");
    let start = own.start(&[KRAFT]).unwrap();
    assert_eq!(start.flags.environment.variables.len(), 1);
    assert!(start.flags.config.is_some());
}

#[test]
fn listeners_follow_from_the_advertised_ones() {
    let zookeeper = "KAFKA_ZOOKEEPER_CONNECT=zookeeper:2181";
    for (variables, expected) in [
        (&[zookeeper][..], "PLAINTEXT://:9092"),
        (
            &[
                "ALLOW_PLAINTEXT_LISTENER=yes",
                "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://a:1",
            ],
            "PLAINTEXT://:9092",
        ),
        (
            &[zookeeper, "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://a:1"],
            "PLAINTEXT://0.0.0.0:1",
        ),
        (
            &[
                "KAFKA_ADVERTISED_LISTENERS=A://[::1]:1, B://b:2",
                "KAFKA_LISTENERS=",
            ],
            "A://0.0.0.0:1,B://0.0.0.0:2",
        ),
        (
            &[
                "KAFKA_ADVERTISED_LISTENERS=A://a:1",
                "KAFKA_LISTENERS=A://:2",
            ],
            "A://:2",
        ),
    ] {
        assert_eq!(
            Container::new().setting(variables, "listeners").unwrap(),
            expected
        );
    }
}

#[test]
fn the_data_goes_into_the_volume() {
    for (volume, expected) in [
        ("/var/lib/kafka/data", "/var/lib/kafka/data"),
        ("/var/lib/kafka", "/var/lib/kafka/data"),
        ("/bitnami", "/bitnami/kafka/data"),
        ("/bitnami/kafka", "/bitnami/kafka/data"),
        ("/tmp/kraft-combined-logs", "/tmp/kraft-combined-logs"),
        ("/bitnami/kafka/config", "/var/lib/ringlog/data"),
    ] {
        let container = Container::new().with_volume(volume);
        assert_eq!(container.setting(&[KRAFT], "log.dirs").unwrap(), expected);
    }
    let container = Container::new().with_volume("/var/lib/kafka/data");
    let start = container
        .start(&[KRAFT, "KAFKA_LOG_DIRS=@/tmp/logs"])
        .unwrap();
    assert_eq!(start.setting("log.dirs").unwrap(), "/tmp/logs");
    assert!(start.warnings().contains("not on a volume"));
}

#[test]
fn no_cluster_begins_beside_old_data() {
    let container = Container::new().with_volume("/var/lib/kafka/data");
    let container = container.with("tmp/kafka-logs/meta.properties", "");
    assert_eq!(
        container.setting(&[], "log.dirs").unwrap(),
        "/tmp/kafka-logs"
    );

    let container = container.with("bitnami/kafka/data/meta.properties", "");
    assert!(
        container
            .refusal(&[KRAFT])
            .contains("choose one with KAFKA_LOG_DIRS")
    );

    let container = container.with("var/lib/ringlog/data/meta.properties", "");
    let start = container.start(&[KRAFT]).unwrap();
    assert_eq!(start.setting("log.dirs").unwrap(), "/var/lib/ringlog/data");
    assert!(start.warnings().contains("is not in use"));
}

#[test]
fn only_a_stand_in_begins_in_the_volume_of_another_image() {
    for volume in ["/tmp", "/tmp/kafka-logs", "/var/lib/kafka"] {
        let container = Container::new().with_volume(volume);
        let start = container.start(&[]).unwrap();
        assert_eq!(start.setting("log.dirs"), None);
        assert_eq!(start.warnings().contains("not in use"), volume != "/tmp");
    }
    let in_use = Container::new().with("var/lib/ringlog/old/meta.properties", "");
    for container in [
        Container::new().with_volume("/tmp"),
        in_use.with_volume("/bitnami"),
    ] {
        let start = container.start(&[KRAFT]).unwrap();
        assert_eq!(start.setting("log.dirs").unwrap(), "/var/lib/ringlog/data");
        assert!(start.warnings().contains("is not in use"));
    }
}

#[test]
fn an_empty_directory_beside_old_data_is_named() {
    let container = Container::new().with_volume("/bitnami");
    let container = container.with("bitnami/kafka/data/meta.properties", "");
    let roles = "KAFKA_CFG_PROCESS_ROLES=broker,controller";
    let names_both = |told: String| told.contains("kafka/logs") && told.contains("kafka/data");
    for name in ["KAFKA_LOG_DIRS", "KAFKA_CFG_LOG_DIRS", "RINGLOG_LOG_DIRS"] {
        let start = container.start(&[roles, &format!("{name}=@/bitnami/kafka/logs")]);
        assert!(names_both(start.unwrap().warnings()), "{name}");
    }
    let old = "KAFKA_LOG_DIRS=@/bitnami/kafka/data";
    assert_eq!(container.start(&[roles, old]).unwrap().warnings(), "");
    let overridden = [roles, old, "KAFKA_CFG_LOG_DIRS=@/bitnami/kafka/logs"];
    assert!(names_both(container.refusal(&overridden)));
    let single = [roles, "KAFKA_CFG_LOG_DIR=@/bitnami/kafka/logs"];
    assert!(names_both(container.refusal(&single)));

    let file = format!(
        "log.dirs={}",
        container.path("bitnami/kafka/data").display()
    );
    let container = container.with("bitnami/kafka/config/server.properties", &file);
    let ignored = "KAFKA_LOG_DIRS=@/bitnami/kafka/logs";
    assert!(names_both(container.refusal(&[ignored])));
    let anew = [ignored, "RINGLOG_LOG_DIRS=@/bitnami/kafka/logs"];
    assert!(container.start(&anew).is_ok());
}

/// A start of the plain binary.
fn on_host(variables: &[&str]) -> Start {
    let pairs = variables.iter().map(|it| it.split_once('=').unwrap());
    let all = pairs.map(|(name, value)| (name.into(), value.into()));
    let mut flags = Flags::default();
    Start {
        duties: adapt(all.collect(), &mut flags).unwrap(),
        flags,
        root: "(none)".into(),
    }
}

#[test]
fn a_host_listens_on_no_more_than_the_variables_name() {
    let local = "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:1";
    assert_eq!(on_host(&["CLUSTER_ID=a", local]).setting("listeners"), None);
    let listeners = on_host(&[KRAFT, local]).setting("listeners");
    assert_eq!(listeners.unwrap(), "PLAINTEXT://localhost:1");

    let several = "KAFKA_ADVERTISED_LISTENERS=A://127.0.0.2:1,B://0.0.0.0:2,C://192.0.2.1:3";
    assert_eq!(on_host(&[several]).setting("listeners"), None);
    let start = on_host(&["KAFKA_ZOOKEEPER_CONNECT=z:1", several]);
    let expected = "A://127.0.0.2:1,B://127.0.0.1:2,C://127.0.0.1:3";
    assert_eq!(start.setting("listeners").unwrap(), expected);
    assert!(start.warnings().contains("set KAFKA_LISTENERS"));
}

#[test]
fn on_a_host_bitnamis_variables_need_a_sign() {
    let sasl = "RINGLOG_LISTENERS=SASL_SSL://:1";
    for stray in ["KAFKA_CLIENT_PASSWORDS=a", "KAFKA_CLIENT_USERS=a"] {
        let start = on_host(&[sasl, stray, "KAFKA_TLS_SASL_SSL_CLIENT_AUTH=none"]);
        assert!(start.duties.users.is_empty() && start.warnings().contains("no effect"));
        assert_eq!(start.flags.environment.variables.len(), 1);
    }
    let start = on_host(&[sasl, "KAFKA_CLIENT_PASSWORDS=a", "KAFKA_CFG_NODE_ID=1"]);
    assert_eq!(start.duties.users[0].name, "user");
}

#[test]
fn users_that_differ_from_the_stored_ones_are_named() {
    let stored = [("ann", "one"), ("bob", "two")].map(|(name, password)| {
        let (salt, salted) = salted(Hash::Sha256, password);
        Hash::Sha256.credential(name, &salt, crate::limits::SCRAM_ITERATIONS_MIN, &salted)
    });
    let told = |names: &str, passwords: &str| {
        let start = on_host(&[
            "KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:1",
            &format!("KAFKA_CLIENT_USERS={names}"),
            &format!("KAFKA_CLIENT_PASSWORDS={passwords}"),
        ]);
        bitnami::stale_users(&start.duties.users, &stored.each_ref()).join("\n")
    };
    assert_eq!(told("ann,bob", "one,two"), "");
    let told = told("ann,cy", "hunter2,one");
    assert!(told.contains("ann, cy cannot") && told.contains("bob can authenticate"));
    assert!(told.contains("ringlog user") && !told.contains("hunter2"));
}

#[test]
fn zookeepers_authorizer_is_refused_with_its_cure() {
    let start = Container::new().start(&[
        "KAFKA_ZOOKEEPER_CONNECT=zookeeper:2181",
        "KAFKA_AUTHORIZER_CLASS_NAME=kafka.security.authorizer.AclAuthorizer",
    ]);
    let told = config::load(&start.unwrap().flags)
        .err()
        .unwrap()
        .to_string();
    assert!(
        told.contains("StandardAuthorizer: use that class"),
        "{told}"
    );
}

#[test]
fn mounted_settings_replace_the_defaults_and_find_their_files() {
    let text = "listeners=A://:1\nlog.dirs=/a\nssl.keystore.location=/opt/kafka/config/a.jks";
    let container = Container::new().with("mnt/shared/config/server.properties", text);
    let container = container.with("mnt/shared/config/a.jks", "");
    let start = container.start(&[]).unwrap();
    let file = start.flags.config.as_deref().unwrap();
    assert!(file.ends_with(Path::new("shared/config/server.properties")));
    assert_eq!(
        [start.setting("listeners"), start.setting("log.dirs")],
        [None, None]
    );
    let keystore = start.setting("ssl.keystore.location").unwrap();
    assert_eq!(keystore, "/mnt/shared/config/a.jks");
}

#[test]
fn values_have_the_escapes_of_a_properties_file() {
    let container = Container::new();
    let read = |variables: &[&str]| container.setting(variables, "ssl.key.password").unwrap();
    assert_eq!(read(&["KAFKA_SSL_KEY_PASSWORD=a \\\n  b\n"]), "a b");
    assert_eq!(read(&[r"KAFKA_SSL_KEY_PASSWORD=a\\b"]), r"a\\b");
    assert_eq!(read(&[r"KAFKA_SSL_KEY_PASSWORD=a\\b", KRAFT]), r"a\b");
    assert_eq!(read(&[r"RINGLOG_SSL_KEY_PASSWORD=a\\b", KRAFT]), r"a\\b");
}

#[test]
fn a_secret_that_is_missing_is_named() {
    let container = Container::new().with("etc/kafka/secrets/word", "\u{feff}open\r\n");
    let (tls, name) = (
        "KAFKA_LISTENERS=SSL://:1",
        "KAFKA_SSL_KEYSTORE_FILENAME=a.jks",
    );
    let told = container.refusal(&[tls, name]);
    assert!(told.contains("KAFKA_SSL_KEYSTORE_FILENAME") && told.contains("secrets/a.jks"));
    let told = container.refusal(&[tls, "KAFKA_SSL_KEY_CREDENTIALS=hunter2"]);
    assert!(told.contains("KAFKA_SSL_KEY_CREDENTIALS") && !told.contains("hunter2"));
    assert!(
        container
            .start(&[name])
            .unwrap()
            .warnings()
            .contains("no effect")
    );
    assert!(
        container
            .start(&[tls, name, "KAFKA_SSL_KEYSTORE_LOCATION=b"])
            .is_ok()
    );

    let both = [
        tls,
        "KAFKA_SSL_KEY_CREDENTIALS=word",
        "KAFKA_SSL_KEY_PASSWORD=other",
    ];
    assert_eq!(
        container.setting(&both, "ssl.key.password").unwrap(),
        "other"
    );
    let advertised = [&both[..], &["KAFKA_ADVERTISED_LISTENERS=SSL://a:1"]].concat();
    assert_eq!(
        container.setting(&advertised, "ssl.key.password").unwrap(),
        "open"
    );
}

#[test]
fn bitnamis_certificates_ask_for_those_of_clients() {
    let tls = "KAFKA_CFG_LISTENERS=SSL://:1";
    let told = Container::new().refusal(&[tls, "KAFKA_CERTIFICATE_PASSWORD=a"]);
    assert!(told.contains("KAFKA_CERTIFICATE_PASSWORD") && told.contains("kafka.keystore.jks"));
    let container = Container::new()
        .with("opt/bitnami/kafka/config/certs/kafka.keystore.jks", "")
        .with("opt/bitnami/kafka/config/certs/kafka.truststore.jks", "");
    assert_eq!(
        container.setting(&[tls], "ssl.client.auth").unwrap(),
        "required"
    );
    let variables = [
        tls,
        "KAFKA_TLS_CLIENT_AUTH=none",
        "KAFKA_TLS_SSL_CLIENT_AUTH=requested",
    ];
    let start = container.start(&variables).unwrap();
    assert_eq!(start.setting("ssl.client.auth").unwrap(), "none");
    assert_eq!(
        start.setting("listener.name.ssl.ssl.client.auth").unwrap(),
        "requested"
    );
    assert_eq!(start.flags.environment.ignored, []);

    let container = container.with("bitnami/kafka/config/server.properties", "");
    assert_eq!(container.setting(&[tls], "ssl.client.auth"), None);
}

#[test]
fn bitnamis_users_keep_any_password() {
    let (container, mut random) = (Container::new(), Random(4));
    let letters = ['a', '"', '\'', '\\', '=', '/', '*', '#', 'ü', 'n', '$'];
    for _ in 0..50 {
        let [name, password] = [(); 2].map(|()| {
            let word = (0..=random.below(6)).map(|_| letters[random.below(letters.len())]);
            word.collect::<String>()
        });
        let start = container.start(&[
            "KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:1",
            &format!("KAFKA_CLIENT_USERS={name}"),
            &format!("KAFKA_CLIENT_PASSWORDS={password}"),
        ]);
        let start = start.unwrap();
        let entry = start.setting("listener.name.sasl_plaintext.plain.sasl.jaas.config");
        let users = Entry::parse(&entry.unwrap()).ok().unwrap().users();
        assert_eq!(start.duties.users[0].password.0, password);
        assert_eq!(users, [(name, password)].into());
    }
}

#[test]
fn a_mounted_jaas_file_has_the_users() {
    let jaas = r#"KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required user_ann="a"; };"#;
    let container = Container::new().with("bitnami/kafka/config/kafka_jaas.conf", jaas);
    let copy =
        "KAFKA_OPTS=-Djava.security.auth.login.config=/opt/bitnami/kafka/config/kafka_jaas.conf";
    for options in ["KAFKA_OPTS=", copy] {
        let start = container.start(&[
            "KAFKA_CFG_ZOOKEEPER_CONNECT=zookeeper:2181",
            "KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:1,PLAINTEXT://:2",
            options,
        ]);
        let (config, _) = config::load(&start.unwrap().flags).unwrap();
        let logins = config.security("SASL_PLAINTEXT").unwrap().logins.clone();
        assert!(logins.unwrap().passwords.0.contains_key("ann"));
    }
}

#[test]
fn a_file_of_settings_is_read_or_named() {
    let container = Container::new().with("etc/kafka/docker/server.properties", "num.partitions=2");
    let start = container.start(&[]).unwrap();
    assert_eq!(
        start.flags.config,
        Some(container.path("etc/kafka/docker/server.properties"))
    );
    assert_eq!(start.warnings(), "");
    let start = container.start(&[KRAFT]).unwrap();
    assert!(
        start.flags.config.is_none()
            && start
                .warnings()
                .contains("docker/server.properties is not read")
    );

    let container = Container::new().with("opt/bitnami/kafka/conf/server.properties", "");
    assert!(
        container
            .start(&[])
            .unwrap()
            .warnings()
            .contains("mount it as /mnt/shared/config/server.properties")
    );

    let (apaches, bitnamis) = (
        "mnt/shared/config/server.properties",
        "bitnami/kafka/config/server.properties",
    );
    let warnings = |files: &[&str], variable: &str| {
        let with = |container: Container, file: &&str| container.with(file, "");
        let container = files.iter().fold(Container::new(), with);
        container.start(&[variable]).unwrap().warnings()
    };
    let roles = "KAFKA_CFG_PROCESS_ROLES=broker,controller";
    assert!(warnings(&[apaches, bitnamis], KRAFT).contains(&format!("{bitnamis} is not read")));
    assert!(warnings(&[apaches], roles).contains("leftover"));
    assert!(warnings(&[bitnamis], KRAFT).contains("leftover"));
    assert_eq!(warnings(&[apaches], KRAFT), "");
    assert_eq!(warnings(&[bitnamis], roles), "");
}

#[test]
fn a_stray_variable_of_bitnamis_loses_no_listener() {
    let start = |advertised: &str| {
        let advertised = format!("KAFKA_ADVERTISED_LISTENERS={advertised}");
        let start = Container::new().start(&[KRAFT, "ALLOW_PLAINTEXT_LISTENER=yes", &advertised]);
        start.unwrap()
    };
    let listeners = start("PLAINTEXT://a:1,HOST://b:2").setting("listeners");
    assert_eq!(listeners.unwrap(), "PLAINTEXT://0.0.0.0:1,HOST://0.0.0.0:2");
    assert!(
        start("PLAINTEXT://a:1")
            .warnings()
            .contains("listens on 9092")
    );
    assert_eq!(start("PLAINTEXT://a:9092").warnings(), "");
}

#[test]
fn the_folder_of_log_messages_gets_no_data() {
    let roles = "KAFKA_CFG_PROCESS_ROLES=broker,controller";
    let start = |file: &str, folder: &str, sign: &str| {
        let container = Container::new().with(file, "").with_volume(folder);
        let named = format!("KAFKA_LOG_DIR=@{folder}");
        container.start(&[sign, &named]).unwrap()
    };
    let taken = start("data/.gitkeep", "/data", KRAFT).setting("log.dirs");
    assert_eq!(taken.unwrap(), "/data");
    for start in [
        start("data/.gitkeep", "/data", roles),
        start("data/.gitkeep", "/var/log/kafka", KRAFT),
        start("data/server.log", "/data", KRAFT),
    ] {
        assert_eq!(start.setting("log.dirs").unwrap(), "/var/lib/ringlog/data");
        assert!(start.warnings().contains("is not in use"));
    }
}

#[test]
fn an_upgrade_does_not_leave_the_data_of_an_earlier_release() {
    let container = Container::new().with("var/lib/ringlog/data/meta.properties", "");
    let told = container.refusal(&["KAFKA_CFG_LOG_DIRS=@/new"]);
    assert!(told.contains("ringlog/data, which has data"), "{told}");
    assert!(container.start(&["KAFKA_LOG_DIRS=@/new"]).is_ok());
}
