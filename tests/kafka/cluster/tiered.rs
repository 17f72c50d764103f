//! Tiered storage in a cluster: followers that begin at the local start, and histories that fork.

mod leaders;

use ringlog::base::{ProducerEpoch, ProducerId};
use ringlog::protocol::records::BatchBuilder;

use super::*;
use crate::common::client::Program;
use crate::common::tiered::{EAGER, EARLIEST_LOCAL, SETTINGS, TOPIC, batch_of, objects};
use crate::common::wire::LATEST;
use crate::common::{PATIENCE, files};
use crate::tiered::plugin_settings;

/// The topic of the remote segments must be writable while two brokers are away.
const ONE_IS_ENOUGH: &str = "rlmm.config.remote.log.metadata.topic.min.isr=1\n";

impl Cluster {
    fn create_tiered<const N: usize>(&self, brokers: [i32; N], more: &[(&str, &str)]) {
        let settings = topics::configs(&[&SETTINGS[..], more].concat());
        let topic = topics::assigned(TOPIC, [brokers]).with_configs(settings);
        assert_eq!(
            self.connect(1).call(7, &creation(vec![topic])).topics[0].error_code,
            0
        );
        self.wait_for_isr(N);
    }

    /// Moves the only replica. Its new broker is a follower first.
    fn hand_to(&self, broker: u16) -> Connection {
        self.reassign(&[broker.into()]);
        wait_until("the move", PATIENCE, || {
            self.partition(broker) == (broker.into(), 1)
        });
        self.connect(broker)
    }

    /// Starts Kafka in the place of a broker.
    fn replace_by_kafka(&self, broker: u16) -> Program {
        self.script(&["stop", &broker.to_string()]);
        let mut command = kafka::java();
        command.args(["-Xmx512m", "-XX:TieredStopAtLevel=1", "kafka.Kafka"]);
        command.arg(
            self.data_dir(broker.into())
                .with_file_name("server.properties"),
        );
        let kafka = Program(command.stdout(Stdio::null()).spawn().expect("Java starts"));
        wait_until("Kafka", PATIENCE, || {
            let brokers = self.connect(1).metadata(TOPIC).brokers;
            let is_open = std::net::TcpStream::connect(("127.0.0.1", self.port + broker - 1));
            brokers.len() == 3 && is_open.is_ok()
        });
        kafka
    }
}

#[test]
fn each_make_begins_at_the_local_start_of_the_other_and_knows_its_producers() {
    let store = tempfile::tempdir().expect("a directory");
    let test = "each_make_begins_at_the_local_start_of_the_other_and_knows_its_producers";
    let Some(settings) = plugin_settings(test, store.path()) else {
        return;
    };
    let cluster = Cluster::with_settings(&format!("{EAGER}{settings}"));
    cluster.create_tiered([1], &[]);
    let _kafka = cluster.replace_by_kafka(3);
    let (mut leader, mut end) = (cluster.connect(1), 0);
    // Each turn closes two segments. Its first batch is then only in remote storage, and its last one is local.
    for (next, count) in [(2, 21), (3, 20), (1, 20)] {
        let [remote, local] = [end, end + count - 1].map(|number| {
            let batch =
                BatchBuilder::new().producer(ProducerId(number.into()), ProducerEpoch(0), 0);
            (batch_of(batch, number), (0, i64::from(number)))
        });
        assert_eq!(leader.produce(TOPIC, 0, remote.0.clone()), remote.1);
        leader.write_numbers(end + 1..end + count - 1);
        assert_eq!(leader.produce(TOPIC, 0, local.0.clone()), local.1);
        end += count;
        leader.await_remote(local.1.1);
        leader = cluster.hand_to(next);
        let segments = files::segments(&cluster.data_dir(next.into()).join("t-0"));
        assert_eq!(
            segments.len(),
            1,
            "broker {next} has copied only the newest segment"
        );
        assert_eq!(leader.produce(TOPIC, 0, local.0), local.1, "broker {next}");
        // Kafka 4.4 deletes the snapshot of producers that it has just loaded, together with an empty one of the same name.
        if next != 3 {
            assert_eq!(
                leader.produce(TOPIC, 0, remote.0),
                remote.1,
                "broker {next}"
            );
        }
        assert_eq!(leader.read_numbers(0, false), Vec::from_iter(0..end));
        assert_eq!(leader.tiered_offset(EARLIEST_LOCAL), i64::from(end - 1));
    }
    assert_eq!(
        objects(store.path()).len(),
        6 * 3,
        "nothing is copied twice"
    );
}

#[test]
fn an_unclean_election_exposes_no_abandoned_record() {
    let store = tempfile::tempdir().expect("a directory");
    let url = format!("ringlog.remote.url=file://{}\n", store.path().display());
    let mut cluster = Cluster::stopped(&format!("{EAGER}{ONE_IS_ENOUGH}{url}"));
    cluster
        .environment
        .push(("CONTROLLER_MAKE", "ringlog".to_owned()));
    cluster.script(&["up", "3"]);
    cluster.create_tiered([1, 2], &[("unclean.leader.election.enable", "true")]);
    let mut first = cluster.connect(1);
    first.write_numbers(0..15);
    first.await_remote(10);
    cluster.script(&["stop", "2"]);
    first.write_numbers(115..145);
    first.await_remote(40);
    cluster.script(&["stop", "1"]);
    cluster.script(&["start", "2"]);
    let mut second = cluster.connect(2);
    second.write_numbers(15..55);
    second.await_remote(50);
    assert_eq!(second.read_numbers(0, false), Vec::from_iter(0..55));
    cluster.script(&["start", "1"]);
    cluster.wait_for_isr(2);
    let mut first = cluster.hand_to(1);
    assert_eq!(first.read_numbers(0, false), Vec::from_iter(0..55));
    let end = first.tiered_offset(LATEST);
    assert_eq!(topics::delete_records(&mut first, TOPIC, end), (0, end));
    wait_until("all objects to go", PATIENCE, || {
        objects(store.path()).is_empty()
    });
}
