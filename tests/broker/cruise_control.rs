//! The reporter that writes a broker's load to Cruise Control's metrics topic.

use std::collections::BTreeMap;
use std::net::TcpListener;

use bytes::Buf;
use kafka_protocol::messages::DescribeConfigsRequest;
use kafka_protocol::records::Record;

use crate::common::broker::Kind;
use crate::common::cluster::Cluster;
use crate::common::codes::TOPIC_RESOURCE;
use crate::common::tls::{certificate, certificates};
use crate::common::wire::{Connection, all_configs_of, batch};
use crate::common::{Broker, Options, PATIENCE, proc, wait_for, wait_until};

const REPORTER: &str =
    "com.linkedin.kafka.cruisecontrol.metricsreporter.CruiseControlMetricsReporter";
const INTERVAL: &str = "cruise.control.metrics.reporter.metrics.reporting.interval.ms";
const TOPIC: &str = "__CruiseControlMetrics";
const THREAD: &str = "cruise-control";

/// The highest value so far of each metric, by its broker, its type and its topic.
#[derive(Default)]
struct Peaks {
    offset: i64,
    values: BTreeMap<(i32, u8, String), f64>,
}

impl Peaks {
    fn read(&mut self, leader: &mut Connection) {
        let (_, records) = leader.fetch(TOPIC, 0, self.offset);
        for record in records {
            self.offset = record.offset + 1;
            self.add(record);
        }
    }

    fn add(&mut self, record: Record) {
        let mut bytes = record.value.expect("a value");
        let [class, version, kind] = [(); 3].map(|()| bytes.get_u8());
        assert_eq!((version, bytes.get_i64()), (0, record.timestamp));
        let broker = bytes.get_i32();
        let len = if class > 0 { bytes.get_u32() } else { 0 };
        let topic = String::from_utf8(bytes.split_to(len as usize).to_vec()).expect("text");
        if class == 2 {
            assert_eq!(bytes.get_i32(), 0, "every topic has one partition");
        }
        let value = bytes.get_f64();
        assert!(bytes.is_empty() && value >= 0.0);
        let peak = self.values.entry((broker, kind, topic)).or_default();
        *peak = peak.max(value);
    }

    fn of(&self, broker: i32, kind: u8, topic: &str) -> Option<f64> {
        self.values.get(&(broker, kind, topic.to_owned())).copied()
    }
}

#[test]
fn every_broker_of_a_cluster_reports_its_replicas_and_its_traffic() {
    let cluster = Cluster::combined(&format!(
        "log.dirs=data\nmetric.reporters={REPORTER}\n{INTERVAL}=300\ncruise.control.metrics.topic.auto.create=true\n\
         cruise.control.metrics.topic.num.partitions=1\ncruise.control.metrics.topic.replication.factor=1"
    ));
    let mut leader = cluster.connect(cluster.await_leader(1, TOPIC));
    cluster.create("shop.orders", [1, 2], "2");
    // Bytes in and out, the size, produce and fetch requests, and records. The metrics topic itself is not replicated.
    let of_topic = [2, 3, 4, 13, 14, 15].map(|kind| (1, kind, "shop_orders"));
    let of_follower = [(2, 4, "shop_orders"), (2, 6, "")];
    // Bytes in and out, CPU, replication, the requests of producers and consumers, the time of a produce, and flushes.
    let of_leader = [0, 1, 5, 7, 16, 17, 29, 40, 42].map(|kind| (1, kind, ""));
    let positive = [&of_topic[..], &of_follower[..], &of_leader[..]].concat();
    let mut peaks = Peaks::default();
    wait_until("the load of all brokers", PATIENCE, || {
        let offset = cluster.write(1, "shop.orders", 10);
        cluster.connect(1).fetch("shop.orders", 0, offset);
        peaks.read(&mut leader);
        let has_queue = |broker: i32| peaks.of(broker, 20, "") == Some(0.0);
        let is_positive =
            |it: &(i32, u8, &str)| peaks.of(it.0, it.1, it.2).is_some_and(|value| value > 0.0);
        (1..=3).all(has_queue) && positive.iter().all(is_positive)
    });
    assert_eq!(peaks.of(3, 4, "shop_orders"), None);
    assert_eq!(peaks.of(3, 6, ""), Some(0.0));
    assert_eq!(peaks.of(2, 11, "shop_orders"), None);

    let (code, said) = cluster.run(1, "config set ringlog.reassign.mode=drain");
    assert_eq!(code, 0, "{said}");
    cluster.await_log(2, "may undo each other's moves");
}

#[test]
fn the_reporter_updates_its_topic_and_warns_once_while_the_cluster_is_unreachable() {
    let mut broker = Broker::start_kind(Kind::Ringlog, Options::default().one_shard());
    assert_eq!(proc::threads(broker.pid(), THREAD), 0);
    let mut connection = broker.connect();
    connection.create_topic(TOPIC, 1, &[("cleanup.policy", "compact")]);
    connection.create_topic("orders", 1, &[]);
    assert_eq!(connection.produce("orders", 0, batch(&[b"record"])).0, 0);
    connection.configure(4, "", "ringlog.reassign.mode", Some("drain"));

    broker.configure("metric.reporters", REPORTER);
    broker.configure(INTERVAL, "100");
    broker.configure("cruise.control.metrics.topic.auto.create", "true");
    broker.configure("cruise.control.metrics.topic.num.partitions", "2");
    broker.configure("cruise.control.metrics.topic.replication.factor", "1");
    broker.stop_and_restart();
    broker.await_log(&["may undo each other's moves"]);
    let mut connection = broker.connect();
    wait_until("the second partition", PATIENCE, || {
        connection.metadata(TOPIC).topics[0].partitions.len() == 2
    });
    assert_eq!(proc::threads(broker.pid(), THREAD), 1);
    let resources = vec![all_configs_of(TOPIC_RESOURCE, TOPIC)];
    let request = DescribeConfigsRequest::default().with_resources(resources);
    let described = connection.call(4, &request);
    for (name, expected) in [("cleanup.policy", "delete"), ("retention.ms", "18000000")] {
        let mut settings = described.results[0].configs.iter();
        let setting = settings.find(|it| it.name.as_str() == name).expect(name);
        assert_eq!(setting.value.as_deref(), Some(expected));
    }

    let server = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = server.local_addr().expect("an address").to_string();
    let setting = "cruise.control.metrics.reporter.bootstrap.servers";
    broker.configure(setting, &address);
    broker.stop_and_restart();
    server.set_nonblocking(true).expect("a socket");
    let accept = || wait_for("the reporter", PATIENCE, || server.accept().ok());
    for _ in 0..5 {
        drop(accept());
    }
    let _unanswered = accept();
    let warning = ["cannot report to Cruise Control", address.as_str()];
    broker.await_log(&warning);
    let log = broker.log();
    let is_warning = |line: &&str| warning.iter().all(|part| line.contains(part));
    let lost = log.lines().filter(is_warning).count();
    assert_eq!(lost, 1, "{log}");
    assert!(broker.terminate("TERM").success());
}

#[test]
fn the_reporter_uses_mtls_and_lets_the_broker_create_its_topic() {
    let own = |name: &str| format!("cruise.control.metrics.reporter.{name}");
    let provider = "org.apache.kafka.common.config.provider.DirectoryConfigProvider";
    let authority = format!("${{directory:{}:authority.pem}}", certificates().display());
    let options = Options::default()
        .one_shard()
        .with_protocol("SSL")
        .set("ssl.keystore.location", certificate("broker.pem"))
        .set("ssl.truststore.location", certificate("authority.pem"))
        .set("ssl.client.auth", "required")
        .set("config.providers", "directory")
        .set("config.providers.directory.class", provider)
        .set("metric.reporters", REPORTER)
        .set(INTERVAL, 100)
        .set(&own("security.protocol"), "SSL")
        .set(&own("ssl.truststore.certificates"), authority)
        .set(&own("ssl.keystore.location"), certificate("client.pem"));
    let broker = Broker::start_kind(Kind::Ringlog, options);
    wait_until("the first report", PATIENCE, || {
        broker.metric("ringlog_appended_records_total") > 0
    });
    assert!(
        !broker.log().contains("effect in Ringlog"),
        "{}",
        broker.log()
    );
}
