//! The commands with registries of other makes, which lack routes or ignore parameters, and the logins that reach them.

use std::fs;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};

use super::run;
use crate::common::broker::{Kind, ringlog_binary};
use crate::common::provider::Provider;
use crate::common::tls::certificate;
use crate::common::{Broker, Options, client};

/// Each request as `METHOD PATH`, with its login.
type Seen = Arc<Mutex<Vec<(String, String)>>>;

/// With this answer, the server closes the connection without a response.
const LOST: Value = Value::Bool(false);

/// A web server, and its URL. An answer with an `error_code` has that status, and null is an unknown route.
fn serve(answer: fn(&str) -> Value) -> (String, Seen) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let url = format!("http://{}", listener.local_addr().expect("bound"));
    let seen = Seen::default();
    let noted = seen.clone();
    let serve = move |socket: TcpStream| -> io::Result<()> {
        let mut reader = BufReader::new(&socket);
        let lines = (&mut reader).lines().map_while(Result::ok);
        let head = Vec::from_iter(lines.take_while(|it| !it.is_empty()));
        let header = |name| head.iter().find_map(|it| it.strip_prefix(name));
        let length = header("content-length: ").map_or(0, |it| it.parse().expect("a number"));
        reader.read_exact(&mut vec![0; length])?;
        let request = head[0].trim_end_matches(" HTTP/1.1");
        let login = header("authorization: ").unwrap_or_default();
        noted
            .lock()
            .expect("no panic")
            .push((request.into(), login.into()));
        let body = Some(answer(request)).filter(|it| !it.is_null());
        let body = body.unwrap_or(json!({"error_code": 404, "message": "Not Found"}));
        if body == LOST {
            return Ok(());
        }
        let code = body["error_code"].as_i64().unwrap_or(200).to_string();
        write!(
            &socket,
            "HTTP/1.1 {code:.3} -\r\nConnection: close\r\n\r\n{body}"
        )
    };
    std::thread::spawn(move || listener.incoming().flatten().for_each(|it| drop(serve(it))));
    (url, seen)
}

/// Runs `ringlog schema` without a broker, with these settings. Its input is a schema.
fn schema(line: &str, settings: &str) -> String {
    let file = tempfile::NamedTempFile::new().expect("a file");
    fs::write(&file, settings).expect("a writable file");
    let mut command = Command::new(ringlog_binary());
    command.arg("schema").args(line.split_whitespace());
    command
        .env("RINGLOG_COMMAND_CONFIG", file.path())
        .env("ACCOUNT", "eve:provided");
    let done = client::feed(command.stderr(Stdio::piped()), "\"string\"");
    let text = String::from_utf8([done.stdout, done.stderr].concat()).expect("text");
    format!("{text}{}", done.status.code().expect("an exit code"))
}

#[test]
fn a_long_list_takes_a_request_for_each_page() {
    let (url, seen) = serve(|request| match request.split_once("&offset=") {
        Some((_, offset)) => {
            let page = (offset.parse().expect("a number")..10_000).take(1000);
            page.map(|id: i32| json!({"subject": format!("s{id}"), "version": 2, "id": id}))
                .collect()
        }
        None => (0..10_000).map(|id| format!("s{id}")).collect(),
    });
    let shown = schema(&format!("--registry {url}"), "");
    assert!(shown.starts_with("SUBJECT  TYPE  VERSION    ID\ns0       AVRO        2     0\n"));
    assert!(shown.contains(
        "\ns9999    AVRO        2  9999\nSettings are shown only for lists of up to 500 subjects"
    ));
    assert_eq!(seen.lock().expect("no panic").len(), 11);
}

#[test]
fn an_old_registry_needs_only_the_oldest_routes() {
    let (url, _) = serve(
        |request| match request.split('?').next().unwrap_or_default() {
            "GET /subjects" => json!(["a/\u{1b}", "b"]),
            "GET /subjects/a%2F%1B/versions/latest" => {
                json!({"version": 3, "id": 7, "schema": "\"int\""})
            }
            "GET /subjects/b/versions" => json!([1]),
            "GET /config" => json!({"compatibilityLevel": "FULL"}),
            "PUT /config/b" => json!({}),
            "POST /compatibility/subjects/b/versions/latest" => json!({"is_compatible": false}),
            _ => Value::Null,
        },
    );
    let closing = TcpListener::bind("127.0.0.1:0").expect("a port");
    let first = closing.local_addr().expect("bound");
    std::thread::spawn(move || closing.incoming().for_each(drop));
    let settings = format!("schema.registry.url=http://{first},{url}/");
    assert_eq!(
        schema("list a", &settings),
        "SUBJECT   TYPE  VERSION  ID  COMPATIBILITY\na/\\u{1b}  AVRO        3   7  FULL\n0"
    );
    assert_eq!(
        schema("check b - --type avro", &settings),
        "b: not compatible\n1"
    );
    let told = schema("set b validation=id", &settings);
    assert!(
        told.contains("ignores validation") && told.ends_with('1'),
        "{told}"
    );
}

#[test]
fn a_deletion_whose_response_is_lost_succeeds() {
    static DELETIONS: AtomicUsize = AtomicUsize::new(0);
    let (url, seen) = serve(|request| match request.split_once(' ') {
        Some(("DELETE", _)) => match DELETIONS.fetch_add(1, Relaxed) {
            0 | 2 => LOST,
            1 => json!({"error_code": 40404, "message": "soft deleted"}),
            _ => json!({"error_code": 40401, "message": "not found"}),
        },
        _ if request.contains("/versions") => json!([1]),
        _ => Value::Null,
    });
    let line = format!("delete s --permanent --yes --registry {url}");
    let told = schema(&line, "");
    assert!(told.ends_with("\n0"), "{told}");
    let permanent = ("DELETE /subjects/s?permanent=true".into(), String::new());
    assert!(seen.lock().expect("no panic").contains(&permanent));
    // Without a lost response, someone else has deleted the subject.
    let told = schema(&line, "");
    assert!(
        told.contains("does not exist") && told.ends_with('1'),
        "{told}"
    );
}

#[test]
fn a_deletion_stops_at_a_version_that_was_not_confirmed() {
    static DELETIONS: AtomicUsize = AtomicUsize::new(0);
    // The subject `early` gets its second version just before its deletion, and `late` just after it.
    let (url, _) = serve(|request| {
        if request.starts_with("DELETE") {
            DELETIONS.fetch_add(1, Relaxed);
        }
        match DELETIONS.load(Relaxed) == 0 || request == "DELETE /subjects/late" {
            true => json!([1]),
            false => json!([1, 2]),
        }
    });
    for (arguments, end) in [
        ("early", "it was soft-deleted too\n1"),
        ("early --permanent", "it was soft-deleted too\n1"),
        ("late", "\n0"),
        ("late --permanent", "nothing was deleted permanently\n1"),
    ] {
        let told = schema(&format!("delete {arguments} --yes --registry {url}"), "");
        assert!(told.ends_with(end), "{arguments}: {told}");
        assert_eq!(DELETIONS.swap(0, Relaxed), 1);
    }
}

#[test]
fn a_lost_response_does_not_hide_an_unconfirmed_deletion() {
    static DELETIONS: AtomicUsize = AtomicUsize::new(0);
    // The first attempt deletes version 2 of `early` too, whereas version 2 of `late` is live.
    let (url, _) = serve(|request| match request {
        _ if request.starts_with("DELETE") => match DELETIONS.fetch_add(1, Relaxed) {
            0 => LOST,
            _ => json!({"error_code": 40404}),
        },
        _ if DELETIONS.load(Relaxed) == 0 => json!([1]),
        "GET /subjects/early/versions?deleted=false" => json!({"error_code": 40401}),
        "GET /subjects/late/versions?deleted=false" => json!([2]),
        _ => json!([1, 2]),
    });
    for (subject, end) in [("early", "it was soft-deleted too\n1"), ("late", "\n0")] {
        let told = schema(&format!("delete {subject} --yes --registry {url}"), "");
        assert!(told.ends_with(end), "{subject}: {told}");
        assert_eq!(DELETIONS.swap(0, Relaxed), 2);
    }
}

#[test]
fn removing_a_compatibility_level_restores_the_other_settings_or_names_them() {
    static WRITES: AtomicUsize = AtomicUsize::new(0);
    let (url, _) = serve(
        |request| match request.split('?').next().unwrap_or_default() {
            "PUT /config/s" => match WRITES.fetch_add(1, Relaxed) {
                1 => json!({}),
                _ => LOST,
            },
            "DELETE /config/broken" => json!({"error_code": 50001}),
            "GET /config/s" | "GET /config/broken" | "DELETE /config/s" => {
                json!({"compatibilityLevel": "FULL", "normalize": true})
            }
            "GET /subjects/s/versions" | "GET /subjects/broken/versions" => json!([1]),
            _ => Value::Null,
        },
    );
    let remove = |subject| {
        schema(
            &format!("set {subject} compatibility= --timeout 1 --registry {url}"),
            "",
        )
    };
    let told = remove("s");
    assert!(told.ends_with("\n0"), "{told}");
    for told in ["s", "broken"].map(remove) {
        assert!(
            told.contains(r#"{"normalize":true}"#) && told.ends_with('1'),
            "{told}"
        );
    }
}

#[test]
fn a_slow_registry_does_not_move_the_start_of_a_consumer() {
    static BROKER: OnceLock<String> = OnceLock::new();
    let (url, _) = serve(|_| {
        let mut command = Command::new(ringlog_binary());
        command.args(["produce", "t", "--server", BROKER.wait()]);
        client::feed(&mut command, "meanwhile\n");
        json!(["AVRO"])
    });
    let broker = Broker::start_kind(Kind::Ringlog, Options::default());
    run(&broker, "topic create t", "");
    BROKER.get_or_init(|| broker.bootstrap());
    let line = format!("consume t --follow --from latest --registry {url}");
    let mut consumer = client::Program::start(&mut broker.command(line.split(' ')), "");
    let lines = client::merged_output(&mut consumer.0);
    let mut lines = std::iter::from_fn(|| lines.recv_timeout(Duration::from_secs(60)).ok());
    assert!(lines.any(|it| it == "meanwhile"));
}

#[test]
fn a_consumer_does_not_wait_for_a_route_that_it_does_not_need() {
    let (url, _) = serve(|request| match request {
        "GET /schemas/types" => json!({"error_code": 503}),
        _ => json!({"schema": "\"int\""}),
    });
    let broker = Broker::start_kind(Kind::Ringlog, Options::default());
    run(&broker, "topic create t", "");
    run(&broker, "produce t --encoding bytes", "\0\0\0\0\x01\x02\n");
    let line = format!("consume t --last 1 --follow --timeout 2 --registry {url}");
    let mut consumer = client::Program::start(&mut broker.command(line.split(' ')), "");
    let lines = client::merged_output(&mut consumer.0);
    let mut lines = std::iter::from_fn(|| lines.recv_timeout(Duration::from_secs(60)).ok());
    assert!(lines.any(|it| it == "1"));
    run(&broker, "produce t --encoding bytes", "\0\0\0\0\x01\x04\n");
    assert!(lines.any(|it| it == "2"));
}

#[test]
fn decoding_waits_for_a_registry_that_restarts() {
    static REQUESTS: AtomicUsize = AtomicUsize::new(0);
    let (url, _) = serve(|_| match REQUESTS.fetch_add(1, Relaxed) {
        // The outage begins before the first schema is needed. At five attempts a second, it is longer than the timeout.
        0 => json!(["AVRO"]),
        1..=12 => LOST,
        _ => json!({"schema": "\"int\""}),
    });
    let broker = Broker::start_kind(Kind::Ringlog, Options::default());
    run(&broker, "topic create t", "");
    let records = "\0\0\0\0\x01\x02\n\0\0\0\0\x02\x04\n";
    run(&broker, "produce t --encoding bytes", records);
    let line = format!("consume t --follow -n 2 --timeout 2 --registry {url}");
    let told = run(&broker, &line, "");
    assert!(
        told.starts_with("1\n2\n") && told.ends_with("\n0"),
        "{told}"
    );
    assert!(
        told.contains("Waiting: no schema registry answers"),
        "{told}"
    );
}

#[test]
fn a_registry_gets_only_the_login_that_is_meant_for_it() {
    let (url, seen) = serve(|_| json!({"error_code": 401}));
    let of_brokers = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=kim\nsasl.password=secret";
    let basic = |account| format!("Basic {}", BASE64_STANDARD.encode(account));
    let provided = "basic.auth.user.info=${env:ACCOUNT}\nconfig.providers=env\n\
        config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider";
    for (account, setting, expected) in [
        ("", "", String::new()),
        (
            "",
            "basic.auth.credentials.source=SASL_INHERIT",
            basic("kim:secret"),
        ),
        (
            "",
            "schema.registry.basic.auth.user.info=ann:secret",
            basic("ann:secret"),
        ),
        ("", provided, basic("eve:provided")),
        ("", "bearer.auth.token=secret", "Bearer secret".to_owned()),
        (
            "bob:secret%21@",
            "basic.auth.user.info=a:b",
            basic("bob:secret!"),
        ),
    ] {
        let url = url.replace("//", &format!("//{account}"));
        let told = schema(
            &format!("--registry {url}"),
            &format!("{of_brokers}\n{setting}"),
        );
        let cure = if expected.is_empty() {
            "add basic.auth.user.info"
        } else {
            "rejects the credentials"
        };
        assert!(told.contains(cure) && !told.contains("secret"), "{told}");
        let (_, login) = seen.lock().expect("no panic").pop().expect("a request");
        assert_eq!(login, expected, "{setting}");
    }
}

#[test]
fn the_settings_for_tls_apply_to_a_registry() {
    // It is no registry, and answers that only after a handshake.
    let url = Provider::start().url("https", "");
    let (right, wrong) = (certificate("authority.pem"), certificate("client.pem"));
    for (settings, is_trusted) in [
        (String::new(), false),
        (format!("ssl.ca.location={right}"), true),
        (
            format!("security.protocol=SSL\nssl.truststore.location={right}"),
            true,
        ),
        (
            format!("ssl.truststore.location={wrong}\nschema.registry.ssl.ca.location={right}"),
            true,
        ),
        (
            format!("ssl.ca.location={right}\nschema.registry.ssl.truststore.location={wrong}"),
            false,
        ),
    ] {
        let told = schema(&format!("--registry {url}"), &settings);
        assert_eq!(
            told.contains("returned 404"),
            is_trusted,
            "{settings}: {told}"
        );
    }
}

#[test]
fn a_registry_that_fails_ends_a_consumer_before_its_commit() {
    let (url, seen) = serve(|request| match request {
        "GET /schemas/ids/1?subject=t-value" => json!({"schema": "\"string\""}),
        _ => json!({"error_code": 50001, "message": "the store is away"}),
    });
    let broker = Broker::start_kind(Kind::Ringlog, Options::quick_groups());
    run(&broker, "topic create t -p 1", "");
    let records = "\0\0\0\0\x01\x02a\n\0\0\0\0\x01\x02b\n\0\0\0\0\x02\x02c\n";
    assert_eq!(run(&broker, "produce t --encoding bytes", records), "0");
    let consume = |flags| run(&broker, &format!("consume t --registry {url} {flags}"), "");
    assert_eq!(
        consume("-g g"),
        "\"a\"\n\"b\"\nringlog: the store is away\n1"
    );
    assert_eq!(seen.lock().expect("no panic").len(), 2);
    assert_eq!(
        consume("--last 1 --where value=x"),
        "ringlog: the store is away\n1"
    );
    assert_eq!(run(&broker, "consume t -g g", ""), format!("{records}0"));
}
