//! The lifecycle of the broker process: start, ready line, signals, restarts, and refused starts.

use std::fs;
use std::io::Read;
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use kafka_protocol::messages::ProduceRequest;

use crate::common::broker::{Kind, Log, field, ringlog_binary, ringlog_command, spawn_logged};
use crate::common::client::Program;
use crate::common::codes::{BROKER_RESOURCE, MESSAGE_TOO_LARGE};
use crate::common::refusal::{assert_nothing_created, refused, start};
use crate::common::wire::{
    Connection, Heard, LATEST, batch, decode_answer, introduction, metadata_request,
    produce_request,
};
use crate::common::{
    Broker, Options, PATIENCE, announce, is_ringlog, proc, uninterrupted, wait_for,
};

#[test]
fn port_zero_picks_free_ports_and_the_ready_line_tells_them() {
    if !is_ringlog() {
        return;
    }
    let home = tempfile::tempdir().expect("a temporary directory");
    let any = SocketAddr::from(([127, 0, 0, 1], 0));
    let started = Instant::now();
    let (_broker, line) = serve(ringlog_command(home.path(), any, &Options::default()));
    let elapsed = started.elapsed();
    let address = |name: &str| field::<SocketAddr>(&line, name).expect("an address");
    let connected = ["kafka=", "admin="].map(|name| TcpStream::connect(address(name)).is_ok());
    let shards: Option<usize> = field(&line, "shards=");
    assert_eq!(
        (connected, shards),
        ([true, true], Some(Options::default().shards)),
        "{line}"
    );
    announce(&format!("ready {elapsed:.0?} after an empty start"));
}

#[test]
fn systemd_hears_of_the_start_and_the_stop() {
    if !is_ringlog() {
        return;
    }
    let home = tempfile::tempdir().expect("a temporary directory");
    let path = home.path().join("notify").display().to_string();
    for name in [format!("@{path}"), path] {
        let address = match name.strip_prefix('@') {
            Some(name) => net::SocketAddr::from_abstract_name(name),
            None => net::SocketAddr::from_pathname(&name),
        };
        let socket =
            net::UnixDatagram::bind_addr(&address.expect("a short name")).expect("a free name");
        socket
            .set_read_timeout(Some(Duration::from_secs(60)))
            .expect("a socket");
        let variable = format!("NOTIFY_SOCKET={name}");
        let mut broker = Broker::start(Options::default().started_by(&["env", &variable]));
        let mut heard = std::iter::repeat_with(|| {
            let mut message = [0; 512];
            let length = uninterrupted(|| socket.recv(&mut message)).expect("a message");
            String::from_utf8_lossy(&message[..length]).into_owned()
        });
        assert_eq!(
            heard.next().as_deref(),
            Some("EXTEND_TIMEOUT_USEC=60000000")
        );
        let mut states = heard.filter(|it| !it.starts_with("EXTEND"));
        assert_eq!(
            states.next().as_deref(),
            Some("STATUS=recovering the partitions")
        );
        assert_eq!(
            states.next(),
            Some(format!("READY=1\nSTATUS={}", broker.ready_line()))
        );
        assert!(broker.terminate("TERM").success());
        assert_eq!(
            states.next().as_deref(),
            Some("STOPPING=1\nSTATUS=shutting down")
        );
    }
}

#[test]
fn no_subcommand_means_serve() {
    if !is_ringlog() {
        return;
    }
    let home = tempfile::tempdir().expect("a temporary directory");
    let mut command = Command::new(ringlog_binary());
    command.current_dir(home.path());
    command.args([
        "--listen",
        "127.0.0.1:0",
        "--admin",
        "127.0.0.1:0",
        "--cores",
        "1",
    ]);
    let _broker = serve(command);
    let in_default_place = home.path().join("ringlog-data").is_dir();
    assert!(in_default_place, "the data is in ./ringlog-data");
}

#[test]
fn clients_get_the_address_of_the_listener_that_they_use() {
    if !is_ringlog() {
        return;
    }
    let home = tempfile::tempdir().expect("a temporary directory");
    let file = home.path().join("server.properties");
    let listeners = "listeners=IN://127.0.0.1:0,OUT://127.0.0.1:0\n\
                     listener.security.protocol.map=IN:PLAINTEXT,OUT:PLAINTEXT\n\
                     inter.broker.listener.name=IN\n";
    fs::write(&file, listeners).expect("a writable directory");
    let mut command = Command::new(ringlog_binary());
    command.arg("serve").arg("--config").arg(file);
    command.arg("--data-dir").arg(home.path().join("data"));
    command.args(["--admin", "127.0.0.1:0", "--cores", "2"]);
    let (_broker, line) = serve(command);
    let addresses: String = field(&line, "kafka=").expect("the addresses");
    let used_and_told = addresses.split(',').map(|address| {
        let address: SocketAddr = address.parse().expect("an address");
        let brokers = Connection::open(address).metadata("none").brokers;
        (i32::from(address.port()), brokers[0].port)
    });
    let ports: Vec<(i32, i32)> = used_and_told.collect();
    assert_eq!(ports.len(), 2, "{line}");
    assert!(ports.iter().all(|(used, told)| used == told), "{ports:?}");
}

#[test]
fn settings_that_change_at_run_time_survive_a_restart() {
    let mut broker = Broker::start(Options::default());
    let mut connection = broker.connect();
    connection.create_topic("free", 1, &[]);
    connection.create_topic("fixed", 1, &[("max.message.bytes", "1000000")]);
    let produce = |connection: &mut Connection| {
        let batch = batch(&[&[b'x'; 500]]);
        ["free", "fixed"].map(|topic| connection.produce(topic, 0, batch.clone()).0)
    };
    assert_eq!(produce(&mut connection), [0, 0]);
    connection.configure(BROKER_RESOURCE, "", "message.max.bytes", Some("300"));
    assert_eq!(produce(&mut connection), [MESSAGE_TOO_LARGE, 0]);
    broker.kill_and_restart();
    let mut connection = broker.connect();
    assert_eq!(produce(&mut connection), [MESSAGE_TOO_LARGE, 0]);
    connection.configure(BROKER_RESOURCE, "", "message.max.bytes", None);
    assert_eq!(produce(&mut connection), [0, 0]);
}

#[test]
fn a_kill_loses_nothing_acknowledged() {
    let mut broker = Broker::start(Options::default());
    broker
        .connect()
        .create_topic("kept", 3, &[("retention.ms", "86400000")]);
    for round in 0..3 {
        let mut connection = broker.connect();
        for partition in 0..3 {
            let answer = connection.produce("kept", partition, batch(&[b"a", b"b"]));
            assert_eq!(answer, (0, 2 * round), "partition {partition}");
        }
        broker.kill_and_restart();
    }
    let mut connection = broker.connect();
    for partition in 0..3 {
        let (error, records) = connection.fetch("kept", partition, 0);
        assert_eq!((error, records.len()), (0, 6), "partition {partition}");
        assert_eq!(connection.list_offset("kept", partition, LATEST), 6);
    }
}

#[test]
fn a_signal_ends_in_order_and_keeps_everything() {
    for signal in ["TERM", "INT", "HUP"] {
        // The process that runs the tests may ignore SIGHUP, and child processes inherit that.
        let starter = ["env", "--default-signal=HUP"];
        let mut broker = Broker::start(Options::default().started_by(&starter));
        let mut connection = broker.connect();
        connection.create_topic("kept", 1, &[]);
        assert_eq!(connection.produce("kept", 0, batch(&[b"before"])), (0, 0));
        let request = produce_request("kept", 0, -1, batch(&[b"in flight"]));
        for _ in 0..50 {
            connection.send(7, &request);
        }
        let status = broker.terminate(signal);
        let answered = answered(&mut connection);
        // After a signal, Java exits with 128 plus the signal's number.
        let expected = match broker.kind() {
            Kind::Ringlog => 0,
            Kind::Kafka if signal == "TERM" => 143,
            Kind::Kafka if signal == "INT" => 130,
            Kind::Kafka => 129,
        };
        assert_eq!(status.code(), Some(expected), "{signal}\n{}", broker.log());
        broker.restart();
        let mut connection = broker.connect();
        let end = connection.list_offset("kept", 0, LATEST);
        assert!(
            end > answered,
            "{signal}: {answered} more were acknowledged, the log ends at {end}"
        );
    }
}

/// Counts the produce requests that were acknowledged before the connection ended.
fn answered(connection: &mut Connection) -> i64 {
    let mut count = 0;
    while let Heard::Frame(frame) = connection.hear(PATIENCE) {
        let answer = decode_answer::<ProduceRequest>(7, &frame);
        count += i64::from(answer.responses[0].partition_responses[0].error_code == 0);
    }
    count
}

#[test]
fn at_rest_it_is_small() {
    if !is_ringlog() {
        return;
    }
    // A page fault maps a whole folio of the page cache, so the resident code of one binary varies by a third with the way it was
    // last written or read. A copy that is written page by page has only small folios.
    let run_copy = r#"dd if="$0" of=ringlog bs=4096 && chmod +x ringlog && exec ./ringlog "$@""#;
    let options = Options::default().two_shards();
    let broker = Broker::start(options.started_by(&["sh", "-c", run_copy]));
    let before = proc::cpu_ms(broker.pid());
    let watched = Instant::now();
    std::thread::sleep(Duration::from_secs(3));
    let cpu_ms = proc::cpu_ms(broker.pid()) - before;
    let percent = cpu_ms as f64 / watched.elapsed().as_millis() as f64 * 100.0;
    announce(&format!(
        "at rest: {} KiB resident, {percent:.2}% of a core",
        broker.rss_kib()
    ));
    let own_kib = proc::anonymous_kib(broker.pid());
    assert!(own_kib < 16 * 1024, "{own_kib} KiB besides its code");
    // The rest is code, of which a debug build has more.
    let mib = if cfg!(debug_assertions) { 80 } else { 32 };
    assert!(
        broker.rss_kib() < mib * 1024,
        "{} KiB resident at rest",
        broker.rss_kib()
    );
}

#[test]
fn an_occupied_port_is_said() {
    if !is_ringlog() {
        return;
    }
    let taken = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = taken.local_addr().expect("an address").to_string();
    for flag in ["--listen", "--admin"] {
        let home = tempfile::tempdir().expect("a temporary directory");
        let output = refused(home.path(), &[flag, &address]);
        assert!(output.contains(&address), "{flag}: {output}");
        let holder = format!("(pid {})", std::process::id());
        assert!(output.contains(&holder), "{flag}: {output}");
        assert_nothing_created(home.path());
    }
}

#[test]
fn a_data_directory_in_use_is_said() {
    if !is_ringlog() {
        return;
    }
    let mut broker = Broker::start(Options::default());
    let home = tempfile::tempdir().expect("a temporary directory");
    let directory = broker.data_dir();
    let directory = directory.to_str().expect("a plain path");
    let output = refused(home.path(), &["--data-dir", directory]);
    assert!(output.contains(directory), "{output}");
    broker.assert_alive();
    broker.connect().create_topic("undisturbed", 1, &[]);
}

#[test]
fn a_folder_of_other_things_is_no_data_directory() {
    if !is_ringlog() {
        return;
    }
    let home = tempfile::tempdir().expect("a temporary directory");
    let folder = home.path().join("letters");
    fs::create_dir(&folder).expect("a writable directory");
    fs::write(folder.join("to-mother.txt"), "").expect("a writable directory");
    let output = refused(home.path(), &["--data-dir", "letters"]);
    assert!(output.contains("holds to-mother.txt"), "{output}");
    assert_eq!(names(&folder), ["to-mother.txt"]);
}

#[test]
fn a_data_directory_that_cannot_be_made_is_said() {
    if !is_ringlog() {
        return;
    }
    let home = tempfile::tempdir().expect("a temporary directory");
    let file = home.path().join("file");
    fs::write(&file, "not a directory").expect("writable");
    let below = file.join("data");
    for directory in [below.to_str().expect("a plain path"), "/proc/ringlog-data"] {
        let output = refused(home.path(), &["--data-dir", directory]);
        assert!(output.contains(directory), "{output}");
    }
}

#[test]
fn mistakes_in_the_configuration_are_said_with_line_and_nearest_name() {
    if !is_ringlog() {
        return;
    }
    let table: [(&str, &[&str]); 6] = [
        (
            "num.partitions=3\nringlog.durabilty=write\n",
            &["server.properties", "2", "ringlog.durability"],
        ),
        (
            "\n# a comment\nssl.client.aut=required\n",
            &["server.properties", "3", "ssl.client.auth"],
        ),
        (
            "num.partitions=many\n",
            &["server.properties", "1", "num.partitions", "many"],
        ),
        (
            "num.partitions=-4\n",
            &["server.properties", "1", "num.partitions", "-4"],
        ),
        (
            "auto.create.topics.enable=perhaps\n",
            &["1", "auto.create.topics.enable", "perhaps"],
        ),
        (
            "message.max.bytes=1000000000000\n",
            &["1", "message.max.bytes"],
        ),
    ];
    for (text, expected) in table {
        let home = tempfile::tempdir().expect("a temporary directory");
        let config = home.path().join("server.properties");
        fs::write(&config, text).expect("writable");
        let output = refused(
            home.path(),
            &["--config", config.to_str().expect("a plain path")],
        );
        for word in expected {
            assert!(output.contains(word), "{text:?}: no {word:?} in: {output}");
        }
        assert_nothing_created(home.path());
    }
    let home = tempfile::tempdir().expect("a temporary directory");
    let output = refused(home.path(), &["--config", "no-such-file"]);
    assert!(output.contains("no-such-file"), "{output}");
}

#[test]
fn a_file_that_asks_for_protection_starts_no_open_broker() {
    if !is_ringlog() {
        return;
    }
    for text in [
        "\nsuper.users=User:admin",
        "\nallow.everyone.if.no.acl.found=false",
    ] {
        let home = tempfile::tempdir().expect("a temporary directory");
        let config = home.path().join("server.properties");
        fs::write(&config, text).expect("writable");
        let config = config.to_str().expect("a plain path");
        let output = refused(home.path(), &["--config", config]);
        let (name, _) = text.trim().split_once('=').expect("a setting");
        let place = format!("server.properties:2: {name} configures authorization");
        assert!(output.contains(&place), "{output}");
        assert_nothing_created(home.path());
    }
}

#[test]
fn a_file_made_for_a_cluster_works_on_one_node_on_request() {
    if !is_ringlog() {
        return;
    }
    let options = Options::default()
        .set("ringlog.quorum.enable", false)
        .set("default.replication.factor", 3)
        .set("offsets.topic.replication.factor", 3)
        .set("min.insync.replicas", 2);
    let broker = Broker::start(options);
    let mut connection = broker.connect();
    connection.call(8, &metadata_request("first-used"));
    assert_eq!(connection.produce("first-used", 0, batch(&[b"a"])), (0, 0));
    let log = whole_log(broker);
    let said = log.matches("but the cluster has only one node: ").count();
    assert_eq!(said, 3, "each is said once: {log}");
}

#[test]
fn the_log_names_the_mistakes_of_clients() {
    if !is_ringlog() {
        return;
    }
    let broker = Broker::start(Options::default());
    let mut connection = broker.connect();
    connection.create_topic("latest", 3, &[("min.insync.replicas", "2")]);

    let mut consumer = broker.connect();
    consumer.call(3, &introduction("some-library", "1.2"));
    // LeaderAndIsr, which Kafka 4 has removed, has the key 4.
    consumer.send_raw(&[0, 0, 0, 10, 0, 4, 0, 0, 0, 0, 0, 9, 0, 0]);
    assert_eq!(consumer.hear(PATIENCE), Heard::Closed);
    for (first_bytes, protocol) in [
        (&b"GET / HTTP/1.1\r\n"[..], "HTTP"),
        (&[22, 3, 1, 2, 0], "TLS"),
    ] {
        let mut other = broker.connect();
        other.send_raw(first_bytes);
        assert_eq!(other.hear(PATIENCE), Heard::Closed);
        broker.await_log(&[&format!("it speaks {protocol}")]);
    }
    let log = broker.log();
    let lines =
        |part: &str| -> Vec<&str> { log.lines().filter(|line| line.contains(part)).collect() };
    let said = lines("min.insync.replicas is greater than 1");
    assert!(said.len() == 1 && said[0].contains("latest"), "{log}");
}

#[test]
fn a_setting_of_kafka_without_effect_is_one_warning() {
    if !is_ringlog() {
        return;
    }
    let broker = Broker::start(
        Options::default()
            .set("num.io.threads", 8)
            .set("num.partitions", 3),
    );
    let log = whole_log(broker);
    let said = log
        .lines()
        .filter(|line| line.contains("num.io.threads"))
        .count();
    assert_eq!(said, 1, "{log}");
    assert!(
        !log.contains("num.partitions"),
        "a setting with effect is no warning: {log}"
    );
}

#[test]
fn wrong_flags_are_refused() {
    if !is_ringlog() {
        return;
    }
    for flags in [
        ["--cores", "0"],
        ["--cores", "many"],
        ["--listen", "nowhere"],
        ["--liste", "127.0.0.1:0"],
        ["--log-level", "loud"],
    ] {
        let home = tempfile::tempdir().expect("a temporary directory");
        let output = start(home.path(), &flags);
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(
            !output.status.success() && !said.contains("panicked"),
            "{flags:?}: {said}"
        );
        assert!(
            flags.iter().any(|word| said.contains(word)),
            "{flags:?}: {said}"
        );
        assert_nothing_created(home.path());
    }
}

#[test]
fn partitions_without_the_metadata_log_are_left_alone() {
    if !is_ringlog() {
        return;
    }
    let mut broker = Broker::start(Options::default());
    let mut connection = broker.connect();
    connection.create_topic("orphan", 1, &[]);
    assert_eq!(connection.produce("orphan", 0, batch(&[b"kept"])), (0, 0));
    broker.kill();
    let data = broker.data_dir();
    let metadata = data.join("__cluster_metadata-0");
    let aside = data.parent().expect("a home").join("aside");
    fs::rename(&metadata, &aside).expect("a directory of ours");
    let before = names(&data);
    let home = tempfile::tempdir().expect("a temporary directory");
    let said = refused(
        home.path(),
        &["--data-dir", data.to_str().expect("a plain path")],
    );
    assert!(
        said.contains("orphan-0") && said.contains("__cluster_metadata-0"),
        "{said}"
    );
    assert_eq!(names(&data), before);
    fs::rename(&aside, &metadata).expect("a directory of ours");
    broker.restart();
    let (error, records) = broker.connect().fetch("orphan", 0, 0);
    assert_eq!((error, records.len()), (0, 1));
}

/// Starts Ringlog with a command of the test's own, and waits for its ready line.
fn serve(mut command: Command) -> (Program, String) {
    let log = Log::default();
    let broker = Program(spawn_logged(&mut command, &log));
    let ready = || log.line_since_start("ringlog ready ");
    (broker, wait_for("the ready line", PATIENCE, ready))
}

/// Stops the broker, and returns its log. Another thread writes the log, so its lines may come after the ready line.
fn whole_log(mut broker: Broker) -> String {
    broker.terminate("TERM");
    wait_for("the last line of the log", PATIENCE, || {
        Some(broker.log()).filter(|log| log.contains(": stopped"))
    })
}

fn names(directory: &Path) -> Vec<std::ffi::OsString> {
    let entries = fs::read_dir(directory).expect("a directory of ours");
    let mut names: Vec<_> = entries
        .map(|entry| entry.expect("a directory of ours").file_name())
        .collect();
    names.sort_unstable();
    names
}

/// A descriptor in an unread message belongs to no process, like a socket in the ring of a killed broker.
#[test]
fn a_start_waits_for_a_port_that_only_the_kernel_holds() {
    const HOLD_PORT: &str = "
import socket, sys, time
pair, listener = socket.socketpair(), socket.create_server(('127.0.0.1', int(sys.argv[1])))
socket.send_fds(pair[0], [b'.'], [listener.fileno()])
listener.close()
print(flush=True)
time.sleep(3)";
    let mut broker = Broker::start_kind(Kind::Ringlog, Options::default());
    broker.terminate("TERM");
    wait_for("a free port", PATIENCE, || {
        TcpListener::bind(broker.address()).ok()
    });
    let mut holder = Command::new("python3")
        .args(["-c", HOLD_PORT, &broker.address().port().to_string()])
        .stdout(Stdio::piped())
        .spawn()
        .expect("python3");
    let output = holder.stdout.as_mut().expect("a pipe");
    output.read_exact(&mut [0]).expect("the port is held");
    broker.restart();
    assert!(holder.wait().expect("a status").success());
}
