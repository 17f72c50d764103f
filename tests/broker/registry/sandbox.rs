//! Schemas are parsed and compared in child processes. No schema takes the broker down, and lookups do not wait for checks.

use std::io::{self, Write};
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt;
use std::sync::mpsc;
use std::{fs, thread};

use serde_json::{Value, json};
use socket2::{Domain, Socket, Type};

use super::protection::{self, protected};
use super::topic::write;
use super::validation::{reason, validate};
use crate::common::broker::{Kind, send_signal};
use crate::common::http::Http;
use crate::common::wire::batch;
use crate::common::{Broker, Options, PATIENCE, wait_until};

const TOO_LARGE: u32 = 42209;
const CHECK: &str = "POST /compatibility/subjects/a/versions";
const OVER_LIMIT: &str = "MiB of memory";
const INT: &str = r#""int""#;

/// A broker that aborts if it parses one of the [`bombs`] itself.
fn capped() -> Broker {
    let options = Options::default().with_registry().with_proxy();
    Broker::start_kind(
        Kind::Ringlog,
        options.started_by(&["prlimit", "--data=2000000000", "--core=0"]),
    )
}

/// Schemas within all limits of size, which make the parser or the linker multiply two sizes.
fn bombs() -> [String; 3] {
    let long = "x".repeat(600_000);
    let fields = |count: u32| {
        String::from_iter((1..=count).map(|it| format!("optional int32 f{it} = {it};")))
    };
    let ranges = Vec::from_iter((1..=4000).map(|it| format!("{it} to {it}"))).join(",");
    let overlapping = vec!["1 to 9999"; 2300].join(",");
    [
        format!("syntax = \"proto2\"; extend {long} {{ {} }}", fields(4000)),
        format!("message A {{ reserved {overlapping}; {} }}", fields(2300)),
        format!("syntax = \"proto2\"; message A {{ extensions {ranges} [(a) = \"{long}\"]; }}"),
    ]
}

fn protobuf(schema: &str) -> Value {
    json!({"schemaType": "PROTOBUF", "schema": schema})
}

fn proc_file(pid: u32, name: &str) -> String {
    fs::read_to_string(format!("/proc/{pid}/{name}")).unwrap_or_default()
}

/// The first word after a label in a file of /proc.
fn proc_value(pid: u32, name: &str, label: &str) -> Option<String> {
    let text = proc_file(pid, name);
    Some(
        text.split_once(label)?
            .1
            .split_whitespace()
            .next()?
            .to_owned(),
    )
}

fn children(broker: &Broker) -> Vec<u32> {
    let entries = fs::read_dir("/proc").unwrap();
    let pids = entries.filter_map(|it| it.ok()?.file_name().to_str()?.parse().ok());
    pids.filter(|it| proc_value(*it, "status", "PPid:") == Some(broker.pid().to_string()))
        .collect()
}

/// The child that `request` starts.
fn new_child<T>(broker: &Broker, request: impl FnOnce() -> T) -> u32 {
    let before = children(broker);
    request();
    children(broker)
        .into_iter()
        .find(|it| !before.contains(it))
        .expect("a new child")
}

/// Runs `others` while several requests wait for a stopped child.
fn while_stuck(broker: &Broker, child: u32, request: impl Fn() + Sync, others: impl FnOnce()) {
    let connections = || broker.metric("ringlog_registry_connections");
    send_signal(child, "STOP");
    wait_until("no connections", PATIENCE, || connections() == 0);
    thread::scope(|scope| {
        let stuck = [(); 4].map(|()| scope.spawn(&request));
        wait_until("the requests", PATIENCE, || connections() == 4);
        others();
        assert!(stuck.iter().all(|it| !it.is_finished()));
        send_signal(child, "CONT");
    });
}

#[test]
fn a_schema_that_exhausts_memory_fails_only_its_request() {
    let broker = capped();
    let registry = broker.registry();
    registry.register("a", INT);
    for bomb in bombs() {
        for line in [CHECK, "POST /subjects/a", "POST /subjects/b/versions"] {
            let why = registry.refused(line, protobuf(&bomb), TOO_LARGE);
            assert!(why.contains(OVER_LIMIT), "{why}");
        }
    }
    assert_eq!(registry.register("a", r#""long""#), 2);
}

#[test]
fn the_proxy_survives_such_a_schema() {
    let broker = capped();
    broker.connect().create_topic("t", 1, &[]);
    let proxy = broker.proxy();
    let id = &proxy.get("/v3/clusters")["data"][0]["cluster_id"];
    let line = format!(
        "POST /v3/clusters/{}/topics/t/records",
        id.as_str().unwrap()
    );
    for strategy in ["RECORD_NAME", "TOPIC_NAME"] {
        let value = json!({"type": "PROTOBUF", "schema": bombs()[0], "subject_name_strategy": strategy, "data": {}});
        let answer = proxy.ok(&line, json!({"value": value})).to_string();
        assert!(answer.contains(OVER_LIMIT), "{answer}");
    }
}

#[test]
fn such_a_schema_in_the_topic_fails_only_its_uses() {
    let broker = capped();
    let (registry, mut connection) = (broker.registry(), broker.connect());
    connection.create_topic("t", 1, &[]);
    let record = || batch(&[b"\0\0\0\0\x01\0"]);
    assert_eq!(reason(&mut connection, "t", record()), "");
    validate(&broker, "t-value", "STRICT");
    let key = r#"{"keytype":"SCHEMA","subject":"t-value","version":1,"magic":1}"#;
    let value = json!({"subject": "t-value", "version": 1, "id": 1, "schemaType": "PROTOBUF", "schema": bombs()[0]});
    write(&mut connection, key, Some(value));
    wait_until("the schema", PATIENCE, || {
        registry.get("/subjects") == json!(["t-value"])
    });
    let shown = Http::console(broker.admin()).get("/api/records?topic=t");
    assert!(shown.is_object(), "{shown}");
    broker.await_log(&["rejected a schema", OVER_LIMIT]);
    let small = protobuf("message A {}");
    let mut importer = protobuf("import \"a.proto\"; message B {}");
    importer["references"] = json!([{"name": "a.proto", "subject": "t-value", "version": 1}]);
    registry.refused("POST /subjects/t-value", small.clone(), 40403);
    for why in [
        reason(&mut connection, "t", record()),
        registry.refused(
            "GET /schemas/ids/1?format=serialized",
            Value::Null,
            TOO_LARGE,
        ),
        registry.refused("POST /subjects/t-value/versions", small, TOO_LARGE),
        registry.refused(CHECK, importer, TOO_LARGE),
    ] {
        assert!(why.contains(OVER_LIMIT), "{why}");
    }
}

#[test]
fn lookups_and_other_changes_do_not_wait_for_checks() {
    let broker = capped();
    let registry = broker.registry();
    registry.register("a", INT);
    let check = || {
        assert_eq!(
            registry.ok(CHECK, json!({"schema": INT}))["is_compatible"],
            true
        )
    };
    while_stuck(&broker, new_child(&broker, check), check, || {
        // A check that held the state would block this write, and every read after it.
        assert_eq!(registry.register("b", r#""long""#), 2);
        assert_eq!(registry.register("a", r#"{"type": "int"}"#), 1);
        assert_eq!(
            registry.ok("POST /subjects/a", json!({"schema": INT}))["id"],
            1
        );
        assert_eq!(registry.get("/subjects/a/versions/latest")["id"], 1);
    });
}

#[test]
fn lookups_do_not_wait_for_the_new_schemas_of_another_user() {
    let options = protected("SASL_PLAINTEXT").set("allow.everyone.if.no.acl.found", true);
    let (broker, admin, ann) = protection::start(options.set("ringlog.core.dumps.enable", true));
    let child = new_child(&broker, || ann.register("a", INT));
    let register = || assert_eq!(ann.register("b", r#""long""#), 2);
    while_stuck(&broker, child, register, || {
        await_job(&broker);
        assert_eq!(admin.register("a", r#"{"type": "int"}"#), 1);
        // A repeated text needs no child, so not even the same user waits.
        assert_eq!(ann.register("a", INT), 1);
    });
}

#[test]
fn lookups_do_not_wait_for_registrations_from_the_same_address() {
    let broker = capped();
    let registry = broker.registry();
    let child = new_child(&broker, || registry.register("a", r#"{"type": "int"}"#));
    let register = || assert_eq!(registry.register("b", r#""long""#), 2);
    while_stuck(&broker, child, register, || {
        await_job(&broker);
        assert_eq!(
            registry.ok("POST /subjects/a", json!({"schema": INT}))["id"],
            1
        );
        assert_eq!(registry.register("a", INT), 1);
    });
}

#[test]
fn anonymous_clients_are_told_apart_by_their_address() {
    let broker = capped();
    let registry = broker.registry();
    let child = new_child(&broker, || registry.register("a", INT));
    let register = || assert_eq!(registry.register("b", r#""long""#), 2);
    while_stuck(&broker, child, register, || {
        await_job(&broker);
        let mut socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        socket
            .bind(&SocketAddr::from(([127, 0, 0, 2], 0)).into())
            .unwrap();
        socket.connect(&registry.address.into()).unwrap();
        socket.set_read_timeout(Some(PATIENCE)).unwrap();
        let body = json!({"schema": r#"{"type": "int"}"#}).to_string();
        let head = "POST /subjects/a/versions HTTP/1.1\r\nhost: localhost\r\nconnection: close";
        write!(
            socket,
            "{head}\r\ncontent-length: {}\r\n\r\n{body}",
            body.len()
        )
        .unwrap();
        let response = io::read_to_string(socket).unwrap();
        assert!(response.contains(r#""id":1,"#), "{response}");
    });
}

/// Waits until the only thread for lookups is blocked on its child's socket, so that the next request cannot get that child.
fn await_job(broker: &Broker) {
    let pid = broker.pid();
    // Some hosts show system calls only to a debugger.
    if fs::read(format!("/proc/{pid}/syscall")).is_err() {
        return std::thread::sleep(std::time::Duration::from_secs(2));
    }
    wait_until("a job for the stopped child", PATIENCE, || {
        let threads = fs::read_dir(format!("/proc/{pid}/task")).unwrap();
        threads.flatten().any(|it| {
            let read = |name| fs::read_to_string(it.path().join(name)).unwrap_or_default();
            read("comm") == "schema-lookup\n"
                && read("syscall").starts_with(&format!("{} ", libc::SYS_recvfrom))
        })
    });
}

#[test]
fn a_child_is_confined_reused_and_replaced_and_dies_with_the_broker() {
    // The broker inherits a file descriptor, and runs from a copy of the binary.
    let script = r#"cp "$0" copy && exec ./copy "$@" 9<copy"#;
    let options = Options::default()
        .with_registry()
        .started_by(&["sh", "-c", script]);
    let mut broker = Broker::start_kind(Kind::Ringlog, options);
    fs::remove_file(broker.data_dir().with_file_name("copy")).unwrap();
    let registry = broker.registry();
    let check = || registry.ok(CHECK, json!({"schema": INT}));
    let child = new_child(&broker, check);
    check();
    assert_eq!(children(&broker), [child]);
    assert_eq!(proc_file(child, "oom_score_adj"), "1000\n");
    let limit = |name| proc_value(child, "limits", name).unwrap();
    assert_eq!(limit("Max core file size"), "0");
    assert_ne!(limit("Max cpu time"), "unlimited");
    // Only root may list them: the three standard streams, and a duplicate of the socket.
    if let Ok(descriptors) = fs::read_dir(format!("/proc/{child}/fd")) {
        assert_eq!(descriptors.count(), 4);
    }

    send_signal(child, "KILL");
    let child = new_child(&broker, check);
    send_signal(child, "XCPU");
    let has_exited = |pid| proc_value(pid, "status", "State:").is_none_or(|it| it == "Z");
    wait_until("the child's exit", PATIENCE, || has_exited(child));
    let why = registry.refused(CHECK, json!({"schema": INT}), TOO_LARGE);
    assert!(why.contains("of CPU time"), "{why}");

    // A stopped child, like a busy one, does not notice that its socket is closed.
    let child = new_child(&broker, check);
    send_signal(child, "STOP");
    broker.kill();
    wait_until("the child's exit", PATIENCE, || has_exited(child));
}

/// A schema that grows by 1 KB per field when it is normalized.
fn expanding(fields: u32) -> Value {
    let fields = String::from_iter((1..=fields).map(|it| format!("A f{it}={it};")));
    let package = "p".repeat(950);
    protobuf(&format!(
        "syntax=\"proto3\";package {package};message A{{{fields}}}"
    ))
}

fn await_connections(broker: &Broker, service: &str, count: u64) {
    let name = format!("ringlog_{service}_connections");
    wait_until(&name, PATIENCE, || broker.metric(&name) == count);
}

/// Writes the first version of a subject directly to the topic.
fn store(broker: &Broker, subject: &str, id: i32, mut value: Value) {
    let key = json!({"keytype": "SCHEMA", "subject": subject, "version": 1, "magic": 1});
    (value["subject"], value["version"], value["id"]) = (subject.into(), 1.into(), id.into());
    write(&mut broker.connect(), &key.to_string(), Some(value));
    broker.registry().get(&format!("/schemas/ids/{id}"));
}

/// Writes a number to `t` through the proxy.
fn produce(broker: &Broker, id: i64) -> (u16, Value) {
    let proxy = broker
        .proxy()
        .with("content-type", "application/vnd.kafka.avro.v2+json");
    proxy.call(
        "POST /topics/t",
        json!({"value_schema_id": id, "records": [{"value": 1}]}),
    )
}

/// A broker with the topic `t`, and its child for records.
fn with_compile_child() -> (Broker, u32) {
    let broker = capped();
    broker.connect().create_topic("t", 1, &[]);
    broker.registry().register("t-value", INT);
    let child = new_child(&broker, || assert_eq!(produce(&broker, 1).0, 200));
    (broker, child)
}

/// The child's next job will seem to have exceeded the CPU limit.
fn exhaust(child: u32) {
    send_signal(child, "XCPU");
    wait_until("the child's exit", PATIENCE, || {
        proc_value(child, "status", "State:").is_none_or(|it| it == "Z")
    });
}

#[test]
fn waiting_registrations_hold_no_large_results() {
    let broker = capped();
    let (registry, body) = (broker.registry(), expanding(1999).to_string());
    registry.register("a", INT);
    let child = new_child(&broker, || registry.ok(CHECK, json!({"schema": INT})));
    send_signal(child, "STOP");
    let [before, after] = [0..6, 6..30].map(|requests| {
        for at in requests {
            let (http, body) = (broker.registry(), body.clone());
            thread::spawn(move || http.try_text("POST /subjects/a/versions?normalize=true", &body));
            // An uncached registration waits until the earlier schemas are printed.
            registry.register("a", &(" ".repeat(at + 1) + INT));
        }
        broker.rss_kib()
    });
    // The 24 results have 45 MB.
    assert!(after < before + 25_000, "from {before} to {after} KiB");
}

#[test]
fn concurrent_large_registrations_all_succeed() {
    let broker = capped();
    thread::scope(|scope| {
        for at in 0..8 {
            let (registry, line) = (
                broker.registry(),
                format!("POST /subjects/s{at}/versions?normalize=true"),
            );
            scope.spawn(move || assert_eq!(registry.ok(&line, expanding(100))["id"], 1));
        }
    });
}

#[test]
fn other_changes_do_not_wait_for_the_losers_of_a_race() {
    const RACERS: u64 = 32;
    let broker = capped();
    let registry = broker.registry();
    let register = |at: u64| {
        let field = json!({"name": format!("f{at}"), "type": "int", "default": 0});
        registry.register(
            "a",
            &json!({"type": "record", "name": "R", "fields": [field]}).to_string(),
        )
    };
    register(0);
    let child = new_child(&broker, || registry.ok(CHECK, json!({"schema": INT})));
    send_signal(child, "STOP");
    let (sender, ids) = mpsc::channel();
    thread::scope(|scope| {
        for at in 1..=RACERS {
            let sender = &sender;
            scope.spawn(move || sender.send(register(at)).unwrap());
        }
        await_connections(&broker, "registry", RACERS);
        for at in 0..8 {
            send_signal(child, "CONT");
            ids.recv_timeout(PATIENCE).unwrap();
            send_signal(child, "STOP");
            registry.ok(
                &format!("PUT /config/other{at}"),
                json!({"compatibility": "NONE"}),
            );
            let large = format!("POST /subjects/large{at}/versions?normalize=true");
            registry.ok(&large, expanding(100));
        }
        send_signal(child, "CONT");
    });
    assert_eq!(
        registry.get("/subjects/a/versions/latest")["version"],
        RACERS + 1
    );
}

#[test]
fn the_proxy_reports_an_unavailable_child_as_retriable() {
    let options = Options::default().with_registry().with_proxy();
    let script = r#"cp "$0" copy && exec ./copy "$@""#;
    let broker = Broker::start_kind(Kind::Ringlog, options.started_by(&["sh", "-c", script]));
    broker.connect().create_topic("t", 1, &[]);
    let id = broker.registry().register("t-value", INT);
    let binary = broker.data_dir().with_file_name("copy");
    let set_mode = |mode| fs::set_permissions(&binary, fs::Permissions::from_mode(mode)).unwrap();
    set_mode(0o600);
    assert_eq!(produce(&broker, id).1["error_code"], 50001);
    set_mode(0o700);
    assert_eq!(produce(&broker, id).0, 200);
}

#[test]
fn concurrent_first_uses_compile_a_schema_once() {
    let (broker, child) = with_compile_child();
    // Each attempt to compile this schema is logged.
    store(&broker, "b", 2, protobuf(&bombs()[0]));
    send_signal(child, "STOP");
    thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| assert_eq!(produce(&broker, 2).0, 422));
        }
        await_connections(&broker, "proxy", 4);
        send_signal(child, "CONT");
    });
    broker.await_log(&["rejected a schema"]);
    assert_eq!(broker.log().matches("rejected a schema").count(), 1);
}

#[test]
fn a_schema_is_compiled_again_after_a_child_died_on_it() {
    let (broker, child) = with_compile_child();
    let id = broker.registry().register("t-value", r#""long""#);
    exhaust(child);
    assert_eq!(produce(&broker, id).0, 422);
    wait_until("another attempt", PATIENCE, || {
        produce(&broker, id).0 == 200
    });
}

#[test]
fn the_death_of_a_child_creates_no_duplicate_version() {
    let broker = capped();
    let registry = broker.registry();
    // This caches the printed text, so the next job is to reprint the stored version.
    let child = new_child(&broker, || registry.register("a", INT));
    store(&broker, "b", 2, json!({"schema": r#"{"type": "int"}"#}));
    exhaust(child);
    registry.refused(
        "POST /subjects/b/versions",
        json!({"schema": INT}),
        TOO_LARGE,
    );
    assert_eq!(registry.register("b", INT), 2);
    assert_eq!(registry.get("/subjects/b/versions"), json!([1]));
}

#[test]
fn an_idle_child_exits() {
    let broker = capped();
    new_child(&broker, || broker.registry().register("a", INT));
    wait_until("no children", PATIENCE, || children(&broker).is_empty());
    assert_eq!(broker.registry().register("b", r#""long""#), 2);
}

#[test]
fn the_memory_limit_of_a_child_includes_its_first_arena() {
    let broker = capped();
    let child = new_child(&broker, || broker.registry().register("a", INT));
    let number = |name, label| -> u64 { proc_value(child, name, label).unwrap().parse().unwrap() };
    let unmapped = number("limits", "Max address space") - (number("status", "VmSize:") << 10);
    assert!(unmapped + (32 << 20) <= 200_000_000, "{unmapped}");
}
