//! How operators see a broker: its metrics, its log, and the metrics that clients push (KIP-714).

mod alerts_fire;
pub(crate) mod cluster_links;
mod kafka_names;
mod metrics_ports;
mod node;

use std::io::Write;
use std::process::Command;
use std::time::Duration;

use kafka_protocol::messages::LeaveGroupRequest;
use kafka_protocol::messages::leave_group_request::MemberIdentity;
use ringlog::base::TimestampMs;
use ringlog::protocol::records::BatchBuilder;
use serde_json::{Value, json};

use crate::common::broker::Kind;
use crate::common::client::Program;
use crate::common::groups::{classic_join, consumer_join};
use crate::common::history::now_ms;
use crate::common::metrics::value;
use crate::common::wire::{Connection, batch, text};
use crate::common::{Broker, Options, alerts, client, deps, kafka, topics, wait_for, wait_until};

const LIMIT: Duration = Duration::from_secs(60);

/// Runs a command of `ringlog` that must succeed, and returns its output.
fn ringlog(broker: &Broker, line: &str) -> String {
    let done = broker.command(line.split(' ')).output();
    let done = done.expect("ringlog starts");
    assert!(done.status.success(), "{line}: {done:?}");
    String::from_utf8(done.stdout).expect("text")
}

/// Waits until a series has such a value, and returns that page.
fn wait_for_value(broker: &Broker, series: &str, fits: impl Fn(Option<f64>) -> bool) -> String {
    wait_for(series, LIMIT, || {
        Some(broker.page()).filter(|page| fits(value(page, series)))
    })
}

/// A broker whose group `shop` has not read the eight records in the four partitions of `orders`.
fn broker_with_lag() -> (Broker, Connection) {
    let options = Options::quick_groups().with_registry().with_proxy();
    let broker = Broker::start_kind(Kind::Ringlog, options.two_shards());
    let mut connection = broker.connect();
    connection.create_topic("orders", 4, &[("max.message.bytes", "1000")]);
    for partition in 0..4 {
        assert_eq!(
            connection.produce("orders", partition, batch(&[b"a", b"b"])),
            (0, 0)
        );
    }
    ringlog(
        &broker,
        "group reset shop --topic orders --to earliest --yes",
    );
    (broker, connection)
}

#[test]
fn the_page_shows_traffic_errors_and_lag() {
    const RECORDS: &str = r#"ringlog_group_lag_records{group="shop",topic="orders"}"#;
    const SECONDS: &str = r#"ringlog_group_lag_seconds{group="shop",topic="orders"}"#;
    let (mut broker, mut connection) = broker_with_lag();
    assert_eq!(connection.produce("orders", 0, batch(&[&[0; 2000]])).0, 10);
    assert_eq!(connection.fetch("orders", 1, 0).1.len(), 2);
    let page = wait_for_value(&broker, SECONDS, |it| it > Some(0.0));
    let bytes = batch(&[b"a", b"b"]).len() as f64;
    for (series, expected) in [
        (RECORDS, 8.0),
        (
            r#"ringlog_group_lag_unknown_partitions{group="shop",topic="orders"}"#,
            0.0,
        ),
        (r#"ringlog_group_state{group="shop",state="Empty"}"#, 1.0),
        (r#"ringlog_topic_partitions{topic="orders"}"#, 4.0),
        (r#"ringlog_topic_bytes{topic="orders"}"#, 4.0 * bytes),
        (r#"ringlog_topic_in_records_total{topic="orders"}"#, 8.0),
        (
            r#"ringlog_topic_in_bytes_total{topic="orders"}"#,
            4.0 * bytes,
        ),
        (r#"ringlog_topic_out_bytes_total{topic="orders"}"#, bytes),
        (
            r#"ringlog_request_errors_total{api="Produce",error="MESSAGE_TOO_LARGE"}"#,
            1.0,
        ),
        (r#"ringlog_request_seconds_count{api="Produce"}"#, 5.0),
        (
            r#"ringlog_request_stage_seconds_count{api="Produce",stage="wait"}"#,
            5.0,
        ),
    ] {
        assert_eq!(value(&page, series), Some(expected), "{series} in\n{page}");
    }
    assert!(value(&page, "ringlog_disk_sync_seconds_count") >= Some(4.0));
    let admin = broker.admin();
    // Without an admin port, the figures come from Kafka's protocol alone.
    for (admin, has_requests) in [(admin.to_string(), true), ("127.0.0.1:1".to_owned(), false)] {
        let screen = ringlog(&broker, &format!("top --interval 1 --admin {admin}"));
        let is_lag = |line: &str| {
            // The fourth column is a rate, which needs a longer time.
            let words = line.split_whitespace().take(5).enumerate();
            words
                .filter(|(at, _)| *at != 3)
                .map(|(_, word)| word)
                .eq(["shop", "orders", "empty", "8"])
        };
        assert!(screen.lines().any(is_lag), "{screen}");
        assert_eq!(screen.contains("REQUEST"), has_requests, "{screen}");
    }

    broker.stop_and_restart();
    let page = wait_for_value(&broker, SECONDS, |it| it > Some(0.0));
    assert_eq!(value(&page, RECORDS), Some(8.0));
    ringlog(&broker, "group reset shop --topic orders --to latest --yes");
    let page = wait_for_value(&broker, RECORDS, |it| it == Some(0.0));
    assert_eq!(value(&page, SECONDS), Some(0.0));
    assert_eq!(topics::delete(&mut broker.connect(), "orders"), 0);
    let page = wait_for_value(&broker, RECORDS, |it| it.is_none());
    assert!(!page.contains("orders"), "{page}");
}

#[test]
fn a_restart_keeps_the_lag_within_a_busy_segment() {
    const SECONDS: &str = r#"ringlog_group_lag_seconds{group="shop",topic="orders"}"#;
    let mut broker = Broker::start_kind(Kind::Ringlog, Options::quick_groups());
    let mut connection = broker.connect();
    connection.create_topic("orders", 1, &[]);
    for minutes in (0..=120).rev().step_by(10) {
        let mut builder = BatchBuilder::new();
        builder.push(
            TimestampMs(now_ms() - minutes * 60_000),
            None,
            Some(b"a"),
            &[],
        );
        assert_eq!(
            connection
                .produce("orders", 0, builder.build().unwrap().into())
                .0,
            0
        );
    }
    ringlog(&broker, "group reset shop --topic orders --to 6 --yes");
    for restart in [Broker::stop_and_restart, Broker::kill_and_restart] {
        restart(&mut broker);
        let seconds = value(
            &wait_for_value(&broker, SECONDS, |it| it.is_some()),
            SECONDS,
        );
        assert!(
            (Some(3000.0)..Some(5000.0)).contains(&seconds),
            "{seconds:?}"
        );
    }
}

#[test]
fn clients_push_the_metrics_that_a_tool_asks_for() {
    if deps::skips_without_kafka("telemetry") {
        return;
    }
    let broker = Broker::start(Options::quick_groups());
    let subscribe = [
        "--alter",
        "--name",
        "sent",
        "--metrics",
        "org.apache.kafka.producer.record.send.total",
        "--interval",
        "100",
        "--match",
        "client_software_name=apache-kafka-java,client_id=console-.*",
    ];
    let said = tool(&broker, "ClientMetricsCommand", &subscribe);
    assert!(
        said.contains("Altered client metrics config for sent."),
        "{said}"
    );
    let described = tool(&broker, "ClientMetricsCommand", &["--describe"]);
    assert!(described.contains("interval.ms=100"), "{described}");
    broker.connect().create_topic("pushed", 1, &[]);
    // A record that is sent again counts twice, and this tool waits only briefly for an answer.
    let produce = [
        "--topic",
        "pushed",
        "--command-property",
        "request.timeout.ms=60000",
    ];
    let mut producer = Program::start(&mut tool_command(&broker, "ConsoleProducer", &produce), "");
    let mut input = producer.0.stdin.take().expect("a pipe");
    input
        .write_all("record\n".repeat(500).as_bytes())
        .expect("the tool reads its input");
    if broker.kind() == Kind::Kafka {
        // Kafka shows them only with a plugin.
        return;
    }
    let sent = || {
        let series = "org_apache_kafka_producer_record_send_total{client_id=\"console-producer\"";
        let page = broker.page();
        let line = page.lines().find(|line| line.starts_with(series))?;
        line.rsplit(' ').next()?.parse::<f64>().ok()
    };
    // A producer need not push what it has sent just before its end, so it runs until then.
    wait_for("a push after the last record", LIMIT, || {
        sent().filter(|sent| *sent >= 500.0)
    });
    drop(input);
    assert!(producer.0.wait().expect("a child of ours").success());
    assert_eq!(sent(), Some(500.0));
}

/// Runs one of Kafka's tools, and returns what it prints.
fn tool(broker: &Broker, class: &str, arguments: &[&str]) -> String {
    client::tool(tool_command(broker, class, arguments), "")
}

fn tool_command(broker: &Broker, class: &str, arguments: &[&str]) -> Command {
    let quick = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"];
    let mut command = kafka::tool(broker, &quick, class);
    command.args(arguments);
    command
}

/// The words of a text that look like names of metrics.
fn metric_names(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    words.filter(|word| word.starts_with("ringlog_") || word.starts_with("process_"))
}

#[test]
fn the_dashboard_the_alerts_and_the_manual_name_metrics_that_exist() {
    let (broker, _connection) = broker_with_lag();
    let page = broker.page();
    let dashboard = ringlog(&broker, "generate dashboard");
    let alerts = ringlog(&broker, "generate alerts");
    let known: Vec<&str> = metric_names(&page).collect();
    for text in [
        &*dashboard,
        &alerts,
        concat!(
            include_str!("../../docs/reference/alerts.md"),
            include_str!("../../docs/reference/limits.md"),
            include_str!("../../docs/reference/operations.md"),
            include_str!("../../docs/concepts/placement.md"),
            include_str!("../../docs/operate/monitor.md"),
        ),
        include_str!("../../docs/reference/metrics.md"),
    ] {
        assert!(metric_names(text).count() > 10);
        for name in metric_names(text) {
            assert!(known.contains(&name), "{name} is not on the page");
        }
    }
    let Some(promtool) = alerts::promtool() else {
        return;
    };
    let home = tempfile::tempdir().expect("a directory");
    let files = [
        ("page", page),
        ("alerts", alerts),
        ("queries", as_rules(&dashboard)),
    ];
    for (name, text) in files {
        std::fs::write(home.path().join(name), text).expect("a file");
    }
    let check = r#""$0" check metrics < page && "$0" check rules alerts queries"#;
    let mut shell = Command::new("sh");
    let done = shell.args(["-c", check]).arg(promtool).current_dir(&home);
    let done = done.output().expect("a shell");
    assert!(done.status.success(), "{done:?}");
}

/// The queries of a dashboard as recording rules, which promtool can check.
fn as_rules(dashboard: &str) -> String {
    let dashboard = dashboard.replace("$__rate_interval", "1m");
    let dashboard: Value = serde_json::from_str(&dashboard).expect("JSON");
    let panels = dashboard["panels"].as_array().expect("panels").iter();
    let targets = panels.filter_map(|it| it["targets"].as_array()).flatten();
    let rule =
        |(at, it): (usize, &Value)| json!({ "record": format!("query{at}"), "expr": it["expr"] });
    let rules: Value = targets.enumerate().map(rule).collect();
    json!({ "groups": [{ "name": "dashboard", "rules": rules }] }).to_string()
}

/// Waits for a line of the JSON log with these fields.
fn wait_for_line(broker: &Broker, fields: Value) {
    let fields = fields.as_object().expect("an object");
    wait_for(&format!("{fields:?}"), LIMIT, || {
        let log = broker.log();
        let mut lines = log.lines().flat_map(serde_json::from_str::<Value>);
        lines.find(|line| fields.iter().all(|(name, value)| line[name] == *value))
    });
}

/// A classic member joins and leaves, and a member with the consumer protocol joins and stays silent.
fn come_and_go(connection: &mut Connection) {
    let mut join = classic_join("old", 300_000).with_protocol_type(text("any"));
    join.protocols[0].name = text("p");
    let joined = wait_for("a coordinator", LIMIT, || {
        Some(connection.call(3, &join)).filter(|it| it.error_code == 0)
    });
    let member = MemberIdentity::default()
        .with_member_id(joined.member_id)
        .with_reason(Some(text("poll timeout")));
    let leave = LeaveGroupRequest::default().with_group_id(join.group_id);
    connection.call(5, &leave.with_members(vec![member]));
    let beat = consumer_join("new", "silent", "orders").with_rebalance_timeout_ms(300_000);
    wait_until("a coordinator", LIMIT, || {
        connection.call(1, &beat).error_code == 0
    });
}

#[test]
fn the_log_tells_the_story() {
    let options = Options::quick_groups()
        .set("group.consumer.min.heartbeat.interval.ms", 100)
        .set("group.consumer.heartbeat.interval.ms", 100)
        .set("group.consumer.min.session.timeout.ms", 500)
        .set("group.consumer.session.timeout.ms", 500)
        .started_by(&["env", "RINGLOG_LOG_FORMAT=json"]);
    let mut broker = Broker::start_kind(Kind::Ringlog, options);
    ringlog(&broker, "topic create orders max-message=1000");
    ringlog(&broker, "topic set orders retention=1d");
    ringlog(&broker, "topic grow orders 3");
    ringlog(
        &broker,
        "group reset shop --topic orders --to earliest --yes",
    );
    let mut connection = broker.connect().with_client_id("till");
    assert_eq!(connection.produce("orders", 0, batch(&[&[0; 2000]])).0, 10);
    come_and_go(&mut connection);
    assert_eq!(topics::delete(&mut connection, "orders"), 0);
    let silence = "a group rebalances: a member sent no heartbeat within its session timeout";
    for fields in [
        json!({ "message": "starting", "version": env!("CARGO_PKG_VERSION"), "commit": env!("BUILD_COMMIT") }),
        json!({ "message": "created a topic", "topic": "orders", "settings": "max.message.bytes=1000" }),
        json!({ "message": "changed the settings of a topic", "settings": "retention.ms=86400000" }),
        json!({ "message": "added partitions to a topic", "from": 1, "to": 3 }),
        json!({ "request": "Produce", "error": "MESSAGE_TOO_LARGE" }),
        json!({ "message": "a group rebalances: a member joined", "group": "old", "members": 1 }),
        json!({ "message": "a group rebalances: a member left", "client_reason": "poll timeout" }),
        json!({ "message": "a group rebalances: a member joined", "group": "new", "client": "till" }),
        json!({ "message": silence, "member": "silent", "members": 0 }),
        json!({ "message": "deleted a topic", "topic": "orders" }),
    ] {
        wait_for_line(&broker, fields);
    }
    wait_for_value(
        &broker,
        r#"ringlog_group_rebalances_total{group="old"}"#,
        |it| it == Some(2.0),
    );
    broker.terminate("TERM");
    wait_for_line(&broker, json!({ "message": "stopped" }));
}

#[test]
fn a_bundle_has_the_facts_but_no_secrets() {
    let options = Options::default()
        .set("ssl.key.password", "sesame")
        .set("num.partitions", 7);
    let mut broker = Broker::start_kind(Kind::Ringlog, options);
    let mut connection = broker.connect();
    connection.create_topic("orders", 1, &[]);
    assert_eq!(connection.produce("orders", 0, batch(&[b"sesame"])), (0, 0));
    let home = tempfile::tempdir().expect("a directory");
    let (home, admin) = (home.path().display(), broker.admin());
    std::fs::write(format!("{home}/log"), "the last line").expect("a file");
    std::fs::write(format!("{home}/settings"), "ssl.key.password=sesame").expect("a file");
    let bundle = |broker: &Broker, name: &str| {
        ringlog(
            broker,
            &format!(
                "debug bundle --admin {admin} --config {home}/settings --log {home}/log -o {home}/{name}"
            ),
        );
        std::fs::read_to_string(format!("{home}/{name}")).expect("a bundle")
    };
    let text = bundle(&broker, "alive");
    for fact in [
        "num.partitions",
        "ssl.key.password",
        "\norders ",
        "ringlog_build_info",
        "MemTotal",
    ] {
        assert!(text.contains(fact), "{fact} is not in {text}");
    }
    assert!(!text.contains("sesame"));
    broker.kill();
    assert!(bundle(&broker, "dead").ends_with("the last line\n"));
}
