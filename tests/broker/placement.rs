//! With adaptive placement, a light load gathers on one core and a heavy one spreads again. Clients do not notice.

use std::process::Stdio;
use std::thread;
use std::time::Duration;

use kafka_protocol::messages::{FetchRequest, ProduceRequest};

use crate::common::broker::{Kind, send_signal};
use crate::common::history::read_all;
use crate::common::tls::certificate;
use crate::common::wire::{
    Connection, batch, decode_records, fetch_request, produce_request, produce_to_all,
};
use crate::common::{Broker, Options, groups, metrics, transactions, wait_until};

const LIMIT: Duration = Duration::from_secs(180);
const SHARDS: usize = 4;
const PARTITIONS: i32 = 12;

fn start(mut options: Options) -> Broker {
    options.shards = SHARDS;
    Broker::start_kind(Kind::Ringlog, options)
}

/// The number of shards on which a gauge is not 0.
fn shards_with(broker: &Broker, gauge: &str) -> usize {
    let page = broker.metrics();
    (0..SHARDS)
        .filter(|it| page.of_shard(*it, gauge) > 0)
        .count()
}

/// A producer without idempotence and a consumer with a fetch session. Neither retries or reconnects.
struct Clients {
    producer: Connection,
    consumer: Connection,
    fetch: FetchRequest,
    end: i64,
}

impl Clients {
    fn connect(broker: &Broker) -> Clients {
        let mut producer = broker.connect();
        producer.create_topic("t", PARTITIONS, &[]);
        let mut fetch = fetch_request("t", 0, 0, 1 << 20).with_session_epoch(0);
        let partitions = &mut fetch.topics[0].partitions;
        *partitions =
            Vec::from_iter((0..PARTITIONS).map(|it| partitions[0].clone().with_partition(it)));
        Clients {
            producer,
            consumer: broker.connect(),
            fetch: fetch.with_min_bytes(1).with_max_wait_ms(600_000),
            end: 0,
        }
    }

    /// Pipelines requests with all kinds of acks, and reads their records.
    fn round(&mut self) {
        let requests = [0, 1, 0, -1, 0, -1].into_iter().zip(self.end..);
        for (acks, offset) in requests.clone() {
            let records = batch(&[&offset.to_be_bytes()]);
            self.producer
                .send(7, &produce_to_all("t", PARTITIONS, acks, records));
            self.end += 1;
        }
        for (_, offset) in requests.filter(|(acks, _)| *acks != 0) {
            let response = self.producer.answer::<ProduceRequest>(7, LIMIT);
            for it in &response.responses[0].partition_responses {
                assert_eq!((it.error_code, it.base_offset), (0, offset));
            }
        }
        while (self.fetch.topics[0].partitions.iter()).any(|it| it.fetch_offset < self.end) {
            self.consume();
        }
    }

    fn consume(&mut self) {
        let response = self.consumer.call(11, &self.fetch);
        assert!(
            response.error_code == 0 && response.session_id != 0,
            "{response:?}"
        );
        self.fetch.session_id = response.session_id;
        self.fetch.session_epoch += 1;
        for it in response.responses.iter().flat_map(|it| &it.partitions) {
            assert_eq!(it.error_code, 0);
            let next =
                &mut self.fetch.topics[0].partitions[it.partition_index as usize].fetch_offset;
            for record in decode_records(it.records.clone().unwrap_or_default()) {
                assert_eq!(record.value.as_deref(), Some(&next.to_be_bytes()[..]));
                *next += 1;
            }
        }
    }

    fn run_until(&mut self, what: &str, mut condition: impl FnMut() -> bool) {
        wait_until(what, LIMIT, || {
            self.round();
            thread::sleep(Duration::from_millis(100));
            condition()
        });
    }
}

#[test]
fn a_light_load_gathers_and_a_heavy_one_spreads() {
    let mut broker = start(Options::default().set("ringlog.fetch.sessions.max.bytes", 100_000));
    let mut clients = Clients::connect(&broker);
    let used = || ["ringlog_partitions", "ringlog_connections"].map(|it| shards_with(&broker, it));
    clients.run_until("the load to gather", || used() == [1, 1]);
    broker.await_log(&["number of active cores", "the load is light"]);
    clients.run_until("the active core to get all fetch sessions", || {
        let page = broker.page();
        let max = |limit| metrics::value(&page, &format!("ringlog_limit_max{{limit=\"{limit}\"}}"));
        ["fetch_sessions", "fetch_session_memory"].map(max) == [Some(1000.0), Some(400_000.0)]
    });

    let mut flooder = broker.connect();
    flooder.create_topic("flood", 1, &[]);
    let flood = flooder
        .frame(7, &produce_request("flood", 0, 0, batch(&[b"x"])))
        .repeat(100);
    thread::scope(|scope| {
        let spread = scope.spawn(|| {
            clients.run_until("the load to spread", || matches!(used(), [SHARDS, 3]));
        });
        while !spread.is_finished() {
            flooder.send_raw(&flood);
        }
    });
    clients.round();
    broker.await_log(&["number of active cores", "a core is saturated"]);

    broker.kill_and_restart();
    for partition in 0..PARTITIONS {
        let records = read_all(&mut broker.connect(), "t", partition).into_values();
        let expected = (0..clients.end).map(|it| it.to_be_bytes().to_vec());
        assert!(records.map(|it| it.value.expect("a value")).eq(expected));
    }
}

#[test]
fn connections_keep_their_tls_session_and_their_principal() {
    let home = tempfile::tempdir().expect("a temporary directory");
    let module = "org.apache.kafka.common.security.plain.PlainLoginModule required";
    let options = Options::default()
        .with_protocol("SASL_SSL")
        .set("ssl.keystore.location", certificate("broker.pem"))
        .set("sasl.enabled.mechanisms", "PLAIN")
        .set(
            "listener.name.plaintext.plain.sasl.jaas.config",
            format!("{module} user_admin=\"secret\";"),
        )
        .with_acls()
        .set("super.users", "User:admin");
    let broker = start(options);
    let settings = [
        "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN".to_owned(),
        format!("ssl.truststore.location={}", certificate("authority.pem")),
        format!("sasl.jaas.config={module} username=\"admin\" password=\"secret\";"),
    ];
    let file = home.path().join("client.properties");
    std::fs::write(&file, settings.join("\n")).expect("writable");
    let line = "bench e2e --json --verify --keyed --partitions 8 --producers 4 --rate 150 --warm-up 0 --duration 360";
    let mut bench = broker.command(line.split(' '));
    bench
        .args([
            "--bootstrap-server",
            &broker.bootstrap(),
            "--command-config",
        ])
        .arg(file);
    let bench = bench
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .expect("a binary");

    let await_batches = || {
        let target = broker.metric("ringlog_appended_batches_total") + 200;
        wait_until("more records", LIMIT, || {
            broker.metric("ringlog_appended_batches_total") > target
        });
        broker.metric("ringlog_connections_accepted_total")
    };
    let accepted = await_batches();
    wait_until("the connections to gather", LIMIT, || {
        thread::sleep(Duration::from_millis(200));
        broker.metric("ringlog_connection_handovers_total") >= 3
    });
    assert_eq!(await_batches(), accepted, "no client has reconnected");
    send_signal(bench.id(), "INT");
    let output = bench.wait_with_output().expect("it ends");
    let result: serde_json::Value = serde_json::from_slice(&output.stdout).expect("JSON");
    assert_eq!(result["errors"], serde_json::json!({}));
}

#[test]
fn coordinators_gather_without_an_error_for_their_clients() {
    let options = Options::default().set("offsets.topic.num.partitions", SHARDS);
    let mut broker = start(options.set("transaction.state.log.num.partitions", SHARDS));
    let mut clients = Clients::connect(&broker);
    let mut connection = broker.connect();
    connection.create_topic("x", 1, &[]);
    // Consecutive letters have different coordinators.
    let producers = ["a", "b", "c", "d"].map(|id| {
        groups::await_coordinator(&mut connection, id, 0);
        groups::await_coordinator(&mut connection, id, 1);
        groups::await_commit(&mut connection, 7, &groups::commit_request(id, "t", 0, ""));
        (id, transactions::new_producer(&mut connection, Some(id)))
    });
    let (mut rounds, mut gathered_rounds) = (0, 0);
    clients.run_until("the coordinators to gather", || {
        for (id, producer) in &producers {
            transactions::add_partition(&mut connection, "x", id, producer);
            let written =
                transactions::write_in_transaction(&mut connection, "x", id, producer, rounds);
            let ended = connection.call(3, &transactions::end_request(id, producer, true));
            let committed = groups::commit(&mut connection, id, "t", (rounds + 1).into(), "");
            assert_eq!([written, ended.error_code, committed], [0; 3]);
        }
        rounds += 1;
        gathered_rounds += i32::from(shards_with(&broker, "ringlog_partitions") == 1);
        gathered_rounds == 3
    });
    broker.kill_and_restart();
    for (id, _) in producers {
        assert_eq!(
            groups::await_offset(&mut broker.connect(), id, "t"),
            i64::from(rounds)
        );
    }
}
