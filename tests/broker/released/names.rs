//! `names.txt` lists the names that programs rely on: commands, flags, variables, settings, loggers, fields of `--json`,
//! metrics and routes. The list may only grow. `BLESS=1 cargo test --test broker released::names` adds new names, and removes none.
//! New routes are added by hand.

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::net::TcpStream;

use clap::CommandFactory;
use kafka_protocol::messages::DescribeConfigsRequest;
use ringlog::metadata::config::table::{link_settings, topic_settings};
use serde_json::Value;

use crate::common::broker::Kind;
use crate::common::wire::all_configs_of;
use crate::common::{Broker, Options, deps, metrics};
use crate::released::{LIMIT, ringlog};

const LETTER: &str = r#"{"value":"a","headers":[["__dlq.errors.topic","orders"],["__dlq.errors.partition","0"],["__dlq.errors.offset","0"],["__dlq.errors.group","shop"]]}"#;

/// Each command that prints JSON, in an order in which each has something to show. `|` ends the name in the list.
const COMMANDS: &[&str] = &[
    "topic |",
    "topic orders |",
    "topic create | other",
    "topic set | other retention=3d",
    "topic grow | other 2",
    "topic trim | orders --before latest",
    "consume | orders --group shop",
    "topic delete | orders",
    "topic create | third fourth",
    "topic delete | third fourth --yes",
    "consume | orders other",
    "group delete | shop --topic orders",
    "group |",
    "group shop |",
    "group reset | shop --topic orders --to earliest",
    "group set | workers share.delivery.count.limit=7",
    "group delete | shop",
    "user add | shop --can-read orders",
    "user list |",
    "acl add | --user shop --allow describe --cluster",
    "acl list |",
    "acl remove | --user shop --allow describe --cluster",
    "user remove | shop",
    "dlq |",
    "dlq show | dlq.orders",
    "dlq redrive | dlq.orders",
    "dlq purge | dlq.orders",
    "config set | message.max.bytes=2000000",
    "config show |",
    "config explain | server.properties",
    "context set | prod --server prod:9092",
    "context |",
    "status |",
    "cluster |",
    "cluster wait |",
    "quota set | --user shop produce=1GB --yes",
    "quota |",
    "backup | saved orders",
    "restore | saved --as restored",
    "schema register | orders-value order.avsc --registry REGISTRY",
    "schema check | orders-value next.avsc --registry REGISTRY",
    "schema diff | orders-value next.avsc --registry REGISTRY",
    "schema set | orders-value compatibility=full --registry REGISTRY",
    "schema list | --registry REGISTRY",
    "schema show | orders-value --registry REGISTRY",
    "schema delete | orders-value --yes --registry REGISTRY",
    "health |",
    "check | --root host --listen 127.0.0.1:0 --admin 127.0.0.1:0 --data-dir new",
    "tune | --root host backlog",
    "log dump | --records data/orders-0",
    "log verify | data/orders-0",
    "bench produce | --bootstrap-server BROKER --warm-up 0 --duration 2 --rate 100",
    "bench consume | --bootstrap-server BROKER",
    "bench e2e | --bootstrap-server BROKER --warm-up 0 --duration 2 --rate 100",
];

#[test]
fn released_names_stay() {
    let file = deps::root().join("tests/broker/released/names.txt");
    let list = std::fs::read_to_string(&file).expect("the list");
    let listed: BTreeSet<String> = list.lines().map(str::to_owned).collect();
    let broker = broker_with_topics();
    let mut found = BTreeSet::new();
    of_command(&ringlog::cli::Cli::command(), "ringlog", &mut found);
    of_settings(&broker, &mut found);
    of_json(&broker, &mut found);
    of_metrics(&broker, &mut found);
    let is_served = |line: &&String| {
        line.strip_prefix("route ")
            .is_some_and(|it| serves(&broker, it))
    };
    found.extend(listed.iter().filter(is_served).cloned());
    assert!(!serves(&broker, "GET /api/none") && !serves(&broker, "POST /metrics"));
    if std::env::var_os("BLESS").is_some() {
        let all = listed.union(&found).map(|name| format!("{name}\n"));
        std::fs::write(&file, all.collect::<String>()).expect("writable");
    } else {
        let new: Vec<_> = found.difference(&listed).collect();
        assert!(new.is_empty(), "run this test with BLESS=1 to add {new:#?}");
    }
    let gone: Vec<_> = listed.difference(&found).collect();
    assert!(gone.is_empty(), "programs rely on these: {gone:#?}");
}

pub fn broker_with_topics() -> Broker {
    let options = Options::quick_groups()
        .set("offsets.topic.num.partitions", 1)
        .with_acls()
        .with_registry()
        .with_proxy()
        .set("super.users", "User:ANONYMOUS");
    let broker = Broker::start_kind(Kind::Ringlog, options);
    let mut connection = broker.connect();
    connection.create_topic("orders", 1, &[]);
    let takes_letters = ("errors.deadletterqueue.group.enable", "true");
    connection.create_topic("dlq.orders", 1, &[takes_letters]);
    ringlog(&broker, "produce orders", "a\n");
    ringlog(&broker, "produce dlq.orders --json", LETTER);
    // A host with one setting to correct, so that the output does not depend on this machine.
    let network = broker.data_dir().with_file_name("host/proc/sys/net/core");
    std::fs::create_dir_all(&network).expect("writable");
    std::fs::write(network.join("somaxconn"), "128\n").expect("writable");
    broker
}

fn of_command(command: &clap::Command, path: &str, found: &mut BTreeSet<String>) {
    found.insert(format!("command {path}"));
    for argument in command.get_arguments() {
        let aliases = argument.get_all_aliases().into_iter().flatten();
        let longs = aliases
            .chain(argument.get_long())
            .map(|it| format!("--{it}"));
        for flag in longs.chain(argument.get_short().map(|it| format!("-{it}"))) {
            found.insert(format!("flag {path} {flag}"));
        }
        if let Some(variable) = argument.get_env() {
            found.insert(format!("variable {}", variable.display()));
        }
    }
    // The simulation is no part of a release.
    for part in command
        .get_subcommands()
        .filter(|it| it.get_name() != "sim")
    {
        for name in part.get_all_aliases().chain([part.get_name()]) {
            of_command(part, &format!("{path} {name}"), found);
        }
    }
}

fn of_settings(broker: &Broker, found: &mut BTreeSet<String>) {
    let mut connection = broker.connect();
    let node = connection.metadata("orders").brokers[0]
        .node_id
        .0
        .to_string();
    for (label, kind, name) in [
        ("setting of brokers", 4, &*node),
        ("setting of topics", 2, "orders"),
        ("setting of groups", 32, "shop"),
        ("logger", 8, &*node),
    ] {
        let resource = all_configs_of(kind, name);
        let request = DescribeConfigsRequest::default().with_resources(vec![resource]);
        let answer = connection.call(4, &request);
        let settings = answer.results[0].configs.iter();
        found.extend(settings.map(|it| format!("{label} {}", it.name)));
    }
    // DescribeConfigs shows these settings only where they are set.
    found.extend(link_settings().map(|it| format!("setting of links {}", it.def.name)));
    found.extend(topic_settings().map(|it| format!("setting of topics {}", it.def.name)));
}

fn of_json(broker: &Broker, found: &mut BTreeSet<String>) {
    for (name, schema) in [("order.avsc", r#""int""#), ("next.avsc", r#""string""#)] {
        std::fs::write(broker.data_dir().with_file_name(name), schema).expect("writable");
    }
    let registry = format!("http://{}", broker.registry().address);
    for command in COMMANDS {
        let (name, arguments) = command.split_once(" |").expect("a bar");
        let arguments = arguments.replace("BROKER", &broker.bootstrap());
        let arguments = arguments.replace("REGISTRY", &registry);
        let said = ringlog(broker, &format!("{name}{arguments} --json"), "");
        assert!(!said.is_empty(), "`{command}` prints nothing");
        for value in serde_json::Deserializer::from_str(&said).into_iter() {
            fields(&value.expect("JSON"), &format!("json {name} "), found);
        }
    }
}

fn fields(value: &Value, path: &str, found: &mut BTreeSet<String>) {
    match value {
        Value::Array(items) => items
            .iter()
            .for_each(|it| fields(it, &format!("{path}[]"), found)),
        Value::Object(members) => {
            for (name, member) in members {
                let path = format!("{path}.{name}");
                fields(member, &path, found);
                found.insert(path);
            }
        }
        _ => {}
    }
}

fn of_metrics(broker: &Broker, found: &mut BTreeSet<String>) {
    let page = metrics::get(broker.admin(), "/metrics");
    let types = page.lines().filter_map(|line| line.strip_prefix("# TYPE "));
    found.extend(types.map(|name_and_type| format!("metric {name_and_type}")));
}

/// True if the admin port knows a method and a path. A request without arguments may still be refused.
fn serves(broker: &Broker, route: &str) -> bool {
    let admin = broker.admin();
    let mut stream = TcpStream::connect(admin).expect("the admin port listens");
    stream.set_read_timeout(Some(LIMIT)).expect("a TCP socket");
    let key = metrics::console_key(admin);
    let head = format!("Host: {admin}\r\nX-Ringlog-Console: {key}");
    write!(
        stream,
        "{route} HTTP/1.0\r\n{head}\r\nContent-Length: 0\r\n\r\n"
    )
    .expect("it reads");
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).expect("an answer");
    let status = answer.split(|byte| *byte == b' ').nth(1).expect("a status");
    assert_ne!(status, b"403", "{route} is refused before its path is read");
    ![&b"404"[..], b"405"].contains(&status)
}
