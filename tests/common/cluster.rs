//! A cluster of Ringlog processes whose disks a test can take away.

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Child, Command};
use std::time::Duration;

use super::broker::{Log, field, free_address, ringlog_binary, send_signal, spawn_logged};
use super::topics::{assigned, configs, create, creation};
use super::wire::{
    Connection, batch, decode_records, fetch_request, metadata_request, produce_request,
};
use super::{wait_for, wait_until};

pub const LIMIT: Duration = Duration::from_secs(90);

/// The id of the controller that is no broker.
pub const CONTROLLER: i32 = 100;

pub struct Cluster {
    home: tempfile::TempDir,
    nodes: BTreeMap<i32, Node>,
}

struct Node {
    address: SocketAddr,
    variables: Vec<(String, String)>,
    process: Option<Child>,
    log: Log,
}

impl Cluster {
    /// One controller, and brokers from 1 on with the directory `data`.
    pub fn with_controller(brokers: i32) -> Cluster {
        Cluster::with_controller_and(brokers, "")
    }

    /// The same with these lines in the settings of all nodes.
    pub fn with_controller_and(brokers: i32, settings: &str) -> Cluster {
        let address = free_address();
        let mut cluster = Cluster::empty();
        let quorum = format!("{settings}\ncontroller.quorum.bootstrap.servers={address}\n");
        let own = format!("process.roles=controller\nlisteners=CONTROLLER://{address}\n");
        cluster.add(
            CONTROLLER,
            address,
            &format!("{quorum}{own}log.dirs=data\n"),
        );
        for id in 1..=brokers {
            let address = free_address();
            let own = format!("process.roles=broker\nlisteners=PLAINTEXT://{address}\n");
            cluster.add(id, address, &format!("{quorum}{own}log.dirs=data\n"));
        }
        cluster.start(&Vec::from_iter(cluster.nodes.keys().copied()));
        cluster
    }

    /// Three nodes with both roles, and with these settings for their directories.
    pub fn combined(directories: &str) -> Cluster {
        let voters = [(); 3].map(|()| free_address().to_string());
        let quorum = format!("controller.quorum.bootstrap.servers={}\n", voters.join(","));
        let mut cluster = Cluster::empty();
        for (id, voter) in (1..).zip(&voters) {
            let address = free_address();
            let own = format!(
                "process.roles=broker,controller\nlisteners=PLAINTEXT://{address},CONTROLLER://{voter}\n"
            );
            cluster.add(id, address, &format!("{quorum}{own}{directories}\n"));
        }
        cluster.start(&[1, 2, 3]);
        for id in 1..=3 {
            cluster.await_log(id, "this controller is a voter");
        }
        cluster
    }

    pub fn empty() -> Cluster {
        Cluster {
            home: tempfile::tempdir().expect("a temporary directory"),
            nodes: BTreeMap::new(),
        }
    }

    pub fn add(&mut self, id: i32, address: SocketAddr, settings: &str) {
        // A busy machine must not get a node fenced.
        let settings = format!(
            "node.id={id}\ncontroller.listener.names=CONTROLLER\nbroker.session.timeout.ms=6000\n\
             listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT\n{settings}"
        );
        self.add_as_written(id, address, &settings);
    }

    /// Adds a node that has only these settings.
    pub fn add_as_written(&mut self, id: i32, address: SocketAddr, settings: &str) {
        fs::create_dir(self.path(id, "")).expect("writable");
        fs::write(self.path(id, "server.properties"), settings).expect("writable");
        let node = Node {
            address,
            variables: Vec::new(),
            process: None,
            log: Log::default(),
        };
        self.nodes.insert(id, node);
    }

    /// Adds a line to the settings of a node. It overrides earlier lines from the next start on.
    pub fn configure(&self, id: i32, line: &str) {
        let path = self.path(id, "server.properties");
        let settings = fs::read_to_string(&path).expect("readable");
        fs::write(path, format!("{settings}\n{line}\n")).expect("writable");
    }

    pub fn set_variable(&mut self, id: i32, name: &str, value: &str) {
        let node = self.nodes.get_mut(&id).expect("a node");
        node.variables.push((name.to_owned(), value.to_owned()));
    }

    /// A file or directory in the working directory of a node.
    pub fn path(&self, id: i32, name: &str) -> PathBuf {
        self.home.path().join(format!("node-{id}")).join(name)
    }

    /// Exchanges two directories of a stopped node. A missing one counts as empty, like a mount point.
    pub fn swap(&self, id: i32, first: &str, second: &str) {
        let [first, second, aside] = [first, second, "aside"].map(|it| self.path(id, it));
        for directory in [&first, &second] {
            fs::create_dir_all(directory).expect("writable");
        }
        for (from, to) in [(&first, &aside), (&second, &first), (&aside, &second)] {
            fs::rename(from, to).expect("our directories");
        }
    }

    /// Starts these nodes together, and waits until all are ready.
    pub fn start(&mut self, ids: &[i32]) {
        ids.iter().for_each(|id| self.launch(*id));
        for id in ids {
            self.await_log(*id, "ringlog ready");
        }
    }

    pub fn launch(&mut self, id: i32) {
        let mut command = Command::new(ringlog_binary());
        command.current_dir(self.path(id, ""));
        command.args("serve --config server.properties --admin 127.0.0.1:0 --cores 1".split(' '));
        let settings = fs::read_to_string(self.path(id, "server.properties"));
        super::metrics::open_metrics(&mut command, &settings.unwrap_or_default());
        let node = self.nodes.get_mut(&id).expect("a node");
        command.envs(node.variables.clone());
        node.process = Some(spawn_logged(&mut command, &node.log));
    }

    /// Waits for a line in the log of the node's last process.
    pub fn await_log(&self, id: i32, part: &str) {
        wait_until(&format!("{part:?} from node {id}"), LIMIT, || {
            self.nodes[&id].log.line_since_start(part).is_some()
        });
    }

    /// The log of the node's last process.
    pub fn log(&self, id: i32) -> String {
        self.nodes[&id].log.text_since_start()
    }

    pub fn pid(&self, id: i32) -> u32 {
        let process = self.nodes[&id].process.as_ref();
        process.expect("the node runs").id()
    }

    /// Creates topics until snapshots have replaced all earlier metadata records. The controller serves records from memory until
    /// the second snapshot after them is complete, which the third one shows.
    pub fn replace_metadata_log(&self) {
        let mut numbers = 0..1000;
        for _ in 0..3 {
            let logs = super::files::segments(&self.path(CONTROLLER, "data/__cluster_metadata-0"));
            while logs.iter().any(|it| it.exists()) {
                let number = numbers.next().expect("a snapshot");
                create(&mut self.connect(1), &format!("filler{number}"), 30);
            }
        }
    }

    pub fn signal(&self, id: i32, signal: &str) {
        send_signal(self.pid(id), signal);
    }

    /// Waits until a node fails by itself with this text in its log.
    pub fn await_failure(&mut self, id: i32, part: &str) {
        self.await_log(id, part);
        let status = self.take_process(id).wait().expect("a child of ours");
        assert_eq!(status.code(), Some(1));
    }

    pub fn address(&self, id: i32) -> SocketAddr {
        self.nodes[&id].address
    }

    /// The admin address in the first ready line of the node's last process.
    pub fn admin(&self, id: i32) -> SocketAddr {
        let ready = self.nodes[&id].log.line_since_start("ringlog ready");
        field(&ready.expect("the node is ready"), "admin=").expect("an address")
    }

    /// Kills these nodes at the same moment: none sees another one end.
    pub fn kill(&mut self, ids: &[i32]) {
        let mut processes = Vec::from_iter(ids.iter().map(|id| self.take_process(*id)));
        processes.iter().for_each(|it| send_signal(it.id(), "STOP"));
        for process in &mut processes {
            process.kill().expect("a process of ours");
            process.wait().expect("a child of ours");
        }
    }

    pub fn stop(&mut self, id: i32) {
        let mut process = self.take_process(id);
        send_signal(process.id(), "TERM");
        process.wait().expect("a child of ours");
    }

    fn take_process(&mut self, id: i32) -> Child {
        let node = self.nodes.get_mut(&id).expect("a node");
        node.process.take().expect("the node runs")
    }

    pub fn connect(&self, id: i32) -> Connection {
        Connection::open(self.nodes[&id].address)
    }

    /// Runs a command of `ringlog` against a broker. Returns its exit code, and its output followed by its notes.
    pub fn run(&self, id: i32, line: &str) -> (i32, String) {
        let mut command = Command::new(ringlog_binary());
        command.current_dir(self.path(id, ""));
        command.env("RINGLOG_SERVER", self.nodes[&id].address.to_string());
        let done = command.args(line.split(' ')).output().expect("a command");
        let said = String::from_utf8([done.stdout, done.stderr].concat()).expect("text");
        (done.status.code().expect("an exit code"), said)
    }

    /// Creates a topic with one partition, and waits until its replicas are in sync.
    pub fn create<const N: usize>(&self, name: &str, replicas: [i32; N], min_in_sync: &str) {
        let settings = configs(&[("min.insync.replicas", min_in_sync)]);
        let request = creation(vec![assigned(name, [replicas]).with_configs(settings)]);
        let created = self.connect(replicas[0]).call(5, &request);
        assert_eq!(created.topics[0].error_code, 0, "{created:?}");
        self.await_isr(replicas[0], name, N);
    }

    /// The leader of a topic's partition and the size of its ISR, as a broker sees them.
    pub fn state(&self, id: i32, topic: &str) -> (i32, usize) {
        let request = metadata_request(topic).with_allow_auto_topic_creation(false);
        wait_for("the topic", LIMIT, || {
            let response = self.connect(id).call(8, &request);
            let partition = response.topics[0].partitions.first()?;
            Some((partition.leader_id.0, partition.isr_nodes.len()))
        })
    }

    pub fn await_isr(&self, id: i32, topic: &str, size: usize) {
        wait_until(&format!("an ISR of {size} for {topic}"), LIMIT, || {
            self.state(id, topic).1 == size
        });
    }

    /// Waits until a running broker leads, as this broker sees it.
    pub fn await_leader(&self, id: i32, topic: &str) -> i32 {
        wait_for(&format!("a leader for {topic}"), LIMIT, || {
            let leader = self.state(id, topic).0;
            self.nodes.get(&leader)?.process.as_ref().map(|_| leader)
        })
    }

    /// Sends one batch with `acks=all` to a broker, once. Returns its offset if it is acknowledged.
    pub fn try_write(&self, id: i32, topic: &str, records: usize) -> Option<i64> {
        let request = produce_request(topic, 0, -1, batch(&vec![&b"record"[..]; records]));
        let response = self.connect(id).call(7, &request.with_timeout_ms(60_000));
        let partition = &response.responses[0].partition_responses[0];
        (partition.error_code == 0).then_some(partition.base_offset)
    }

    /// The same until the leader acknowledges it.
    pub fn write(&self, id: i32, topic: &str, records: usize) -> i64 {
        wait_for(&format!("a write to {topic}"), LIMIT, || {
            self.try_write(self.await_leader(id, topic), topic, records)
        })
    }

    /// Waits until the leader serves this number of records.
    pub fn await_records(&self, id: i32, topic: &str, count: usize) {
        wait_until(&format!("{count} records in {topic}"), LIMIT, || {
            let mut leader = self.connect(self.await_leader(id, topic));
            let response = leader.call(11, &fetch_request(topic, 0, 0, 1 << 20));
            let records = response.responses[0].partitions[0].records.clone();
            decode_records(records.unwrap_or_default()).len() == count
        });
    }

    /// Checks that a partition has no leader, and that this broker acknowledges no write.
    pub fn assert_offline(&self, id: i32, topic: &str) {
        // Nothing shows that the replica has had its chance to be elected.
        std::thread::sleep(Duration::from_millis(1500));
        assert_eq!(self.try_write(id, topic, 1), None, "{topic}");
        assert_eq!(self.state(id, topic).0, -1, "{topic}");
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for (id, node) in &mut self.nodes {
            if let Some(mut process) = node.process.take() {
                let _ = process.kill();
                let _ = process.wait();
            }
            if std::thread::panicking() {
                eprintln!("--- the log of node {id} ---\n{}", node.log.text());
            }
        }
    }
}
