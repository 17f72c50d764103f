//! The users of Bitnami's variables, and the mistakes in them that need not stop the start.

use std::path::Path;

use super::{Container, KRAFT, OWN_FILE, Start};
use crate::boot::config;

const SASL: &str = "KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:1";
const SHOP: [&str; 2] = ["KAFKA_CLIENT_USERS=shop", "KAFKA_CLIENT_PASSWORDS=example"];

fn plain_users(start: &Start) -> Vec<String> {
    let (config, _) = config::load(&start.flags).unwrap();
    let logins = config.security("SASL_PLAINTEXT").unwrap().logins.clone();
    logins.unwrap().passwords.0.into_keys().collect()
}

#[test]
fn the_default_password_lets_nobody_in() {
    let container = Container::new();
    for variables in [&[KRAFT, SASL][..], &[KRAFT, SASL, SHOP[0]]] {
        let start = container.start(variables).unwrap();
        assert!(start.warnings().contains("no default password"));
        assert!(plain_users(&start).is_empty() && start.duties.users.is_empty());
    }
    let uneven = [SASL, SHOP[0], "KAFKA_CLIENT_PASSWORDS=a,b"];
    assert!(container.refusal(&uneven).contains("2 passwords"));
}

#[test]
fn an_unreadable_file_stops_only_a_node_that_needs_it() {
    let container = Container::new();
    for (name, listener) in [
        ("KAFKA_CLIENT_PASSWORDS_FILE", SASL),
        ("KAFKA_TLS_CLIENT_AUTH_FILE", "KAFKA_CFG_LISTENERS=SSL://:1"),
    ] {
        let (variable, told) = (format!("{name}=@/none"), format!("{name}: cannot read"));
        assert!(container.refusal(&[listener, &variable]).starts_with(&told));
        let start = container.start(&[&variable]).unwrap();
        assert!(start.warnings().contains(&told) && config::load(&start.flags).is_ok());
    }
    assert!(
        container
            .start(&["KAFKA_MOUNTED_CONF_DIR_FILE=@/none"])
            .is_err()
    );
}

#[test]
fn files_can_name_the_cluster_and_its_controllers() {
    let servers = "controller.quorum.bootstrap.servers";
    for (name, content, setting, expected) in [
        ("KAFKA_CLUSTER_ID", "shop\n", "ringlog.cluster.id", "shop"),
        (
            "KAFKA_INITIAL_CONTROLLERS",
            "1@a:1,2@b:1\n",
            servers,
            "a:1,b:1",
        ),
        (
            "KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS",
            "a:1,b:1\n",
            servers,
            "a:1,b:1",
        ),
    ] {
        let container = Container::new().with("value", content);
        let variable = format!("{name}_FILE=@/value");
        let found = container.setting(&["KAFKA_CFG_PROCESS_ROLES=controller", &variable], setting);
        assert_eq!(found.as_deref(), Some(expected), "{name}");
        assert!(container.start(&[&format!("{name}_FILE=@/none")]).is_err());
    }
}

#[test]
fn two_different_cluster_ids_have_a_warning() {
    for (second, is_warned) in [
        ("KAFKA_CLUSTER_ID=shop", false),
        ("KAFKA_CLUSTER_ID=other", true),
    ] {
        let start = Container::new()
            .start(&["KAFKA_KRAFT_CLUSTER_ID=shop", second])
            .unwrap();
        assert_eq!(start.setting("ringlog.cluster.id").as_deref(), Some("shop"));
        let warning = format!("{second} is ignored");
        assert_eq!(start.warnings().contains(&warning), is_warned);
    }
}

#[test]
fn variables_that_the_node_can_do_without_have_a_warning() {
    let container = Container::new();
    for (variable, needless_with) in [
        ("KAFKA_NODE_ID_COMMAND", "KAFKA_CFG_NODE_ID=3"),
        (
            "KAFKA_INITIAL_CONTROLLERS_COMMAND",
            "KAFKA_INITIAL_CONTROLLERS=1@a:1",
        ),
        (
            "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS_COMMAND",
            "KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=a:1",
        ),
        (
            "KAFKA_INITIAL_CONTROLLERS",
            "KAFKA_CFG_PROCESS_ROLES=broker",
        ),
    ] {
        let given = format!("{variable}=id");
        assert!(container.refusal(&[KRAFT, &given]).contains(variable));
        let start = container.start(&[KRAFT, &given, needless_with]).unwrap();
        assert!(start.warnings().contains(variable));
    }
}

#[test]
fn a_node_with_data_starts_without_the_commands_and_files_that_name_its_cluster() {
    let used = Container::new().with("bitnami/kafka/data/meta.properties", "");
    for variable in [
        "KAFKA_INITIAL_CONTROLLERS_COMMAND",
        "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS_COMMAND",
        "KAFKA_INITIAL_CONTROLLERS_FILE",
        "KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS_FILE",
        "KAFKA_CLUSTER_ID_FILE",
    ] {
        let given = format!("{variable}=@/none");
        assert!(
            Container::new()
                .refusal(&[KRAFT, &given])
                .contains(variable)
        );
        let warnings = used.start(&[KRAFT, &given]).unwrap().warnings();
        assert!(
            warnings.contains(variable) && warnings.contains("already has data"),
            "{warnings}"
        );
    }
}

#[test]
fn the_images_data_directory_counts_only_with_the_images_settings() {
    let unreadable = ["KAFKA_CLUSTER_ID_FILE=@/none"];
    let used = Container::new().with("var/lib/ringlog/data/meta.properties", "");
    assert!(used.start(&unreadable).is_ok());

    // The default is relative to the working directory, where a developer may have started a broker.
    let has_data = Path::new("ringlog-data/meta.properties").exists();
    let own = used.with(OWN_FILE, "num.partitions=2");
    assert_eq!(own.start(&unreadable).is_ok(), has_data);
}

#[test]
fn a_separate_controller_has_the_scram_users_of_all_nodes() {
    let users = |more: &[&str]| {
        let controller = [
            "KAFKA_CFG_PROCESS_ROLES=controller",
            "KAFKA_CFG_LISTENERS=CONTROLLER://:1",
            "KAFKA_INTER_BROKER_PASSWORD=copies",
        ];
        let start = Container::new().start(&[&controller[..], &SHOP, more].concat());
        Vec::from_iter(start.unwrap().duties.users.into_iter().map(|it| it.name))
    };
    let asked = "KAFKA_KRAFT_BOOTSTRAP_SCRAM_USERS=true";
    let map = "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,CLIENT:SASL_SSL";
    let of_brokers = "KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=SCRAM-SHA-512";
    assert_eq!(users(&[asked]), ["shop"]);
    assert_eq!(users(&[map, of_brokers]), ["shop", "user"]);
    assert!(users(&[]).is_empty());
    assert!(users(&[asked, "KAFKA_CFG_SASL_ENABLED_MECHANISMS=PLAIN"]).is_empty());
}

#[test]
fn the_brokers_keep_their_scram_password_beside_a_client_of_the_same_name() {
    let start = Container::new().start(&[
        KRAFT,
        "KAFKA_CFG_LISTENERS=INTERNAL://:1,OUTSIDE://:2",
        "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=INTERNAL:SASL_PLAINTEXT,OUTSIDE:SASL_PLAINTEXT",
        "KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=SCRAM-SHA-512",
        "KAFKA_CLIENT_PASSWORDS=example",
        "KAFKA_INTER_BROKER_PASSWORD=copies",
    ]);
    let users = start.unwrap().duties.users;
    let logins = Vec::from_iter(users.iter().map(|it| (&*it.name, &*it.password.0)));
    assert_eq!(logins, [("user", "copies")]);
}

#[test]
fn a_jaas_file_counts_only_where_the_image_would_read_it() {
    let jaas = r#"KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required user_old="a"; };"#;
    let named = "KAFKA_OPTS=-Djava.security.auth.login.config=@/etc/jaas.conf";
    let with_users = [KRAFT, SASL, named, SHOP[0], SHOP[1]];
    for (file, variables, expected) in [
        ("etc/other.conf", &with_users[..], "shop"),
        ("etc/jaas.conf", &with_users, "shop"),
        ("etc/jaas.conf", &[KRAFT, SASL, named], "old"),
        ("bitnami/kafka/config/kafka_jaas.conf", &with_users, "old"),
    ] {
        let container = Container::new().with(file, jaas);
        let start = container.start(variables).unwrap();
        assert_eq!(plain_users(&start), [expected], "{file}");
        let is_warned = start.warnings().contains("not from the JAAS file");
        assert_eq!(is_warned, expected == "shop");
    }
}
