//! One controller of either make, and a copy of its state that follows its log.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::{Child, Command};

use ringlog::base::{NodeId, TopicId};
use ringlog::kraft::{Heard, Observer};
use ringlog::metadata::{ClusterImage, testing};
use ringlog::protocol::messages::FetchResponse;

use crate::common::broker::{Log, free_address, ringlog_binary, spawn_logged};
use crate::common::files::copy_dir;
use crate::common::wire::{Connection, decode_own};
use crate::common::{PATIENCE, client, deps, kafka, wait_until};

pub const CLUSTER_ID: &str = "MkU3OEVBNTcwNTJENDM2Qg";
/// The name of the brokers in a [`State`].
pub const BROKER: &str = "broker";

/// Descriptions of partitions, brokers and settings, by a name and a number. They have no topic ids and no broker epochs.
pub type State = BTreeMap<(String, i32), String>;

struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

pub struct Controller {
    _process: Process,
    pub address: SocketAddr,
    pub admin: Connection,
    /// The connections for heartbeats.
    pub brokers: BTreeMap<i32, Connection>,
    /// The brokers whose last heartbeat has not allowed them to stop.
    pub running: BTreeSet<i32>,
    /// The directories of partitions that were deleted with an empty ISR. Kafka keeps them in an index, and would resign if
    /// such a directory failed.
    pub haunted: BTreeSet<TopicId>,
    observer: Observer,
    pub image: ClusterImage,
}

/// No timer changes anything, and the log keeps all records.
fn configure(home: &Path, make: &str) -> (SocketAddr, std::path::PathBuf) {
    let (address, file) = (free_address(), home.join(format!("{make}.properties")));
    let settings = format!(
        "process.roles=controller\n\
         node.id=100\n\
         controller.quorum.voters=100@{address}\n\
         listeners=CONTROLLER://{address}\n\
         controller.listener.names=CONTROLLER\n\
         log.dirs={}\n\
         broker.session.timeout.ms=86400000\n\
         auto.leader.rebalance.enable=false\n\
         metadata.max.idle.interval.ms=0\n\
         controller.quorum.append.linger.ms=0\n",
        home.join(make).display()
    );
    std::fs::write(&file, settings).expect("writable");
    (address, file)
}

impl Controller {
    /// Kafka and Ringlog, on copies of a directory with the oldest `metadata.version`.
    pub fn start_both(home: &Path) -> (Controller, Controller) {
        const SMALL: [&str; 3] = ["-Xmx384m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"];
        let (theirs, ours) = (configure(home, "kafka"), configure(home, "ringlog"));
        let mut format = kafka::format(&theirs.1);
        format.args(["--release-version", "3.3-IV3"]);
        client::tool(format, "");
        copy_dir(&home.join("kafka"), &home.join("ringlog"));
        let mut java = kafka::java();
        java.args(SMALL)
            .arg(deps::root().join("tests/kafka/decisions/Controller.java"))
            .arg(&theirs.1);
        let mut ringlog = Command::new(ringlog_binary());
        ringlog
            .args(["serve", "--admin", "127.0.0.1:0", "--config"])
            .arg(&ours.1);
        (
            Controller::start(java, theirs.0),
            Controller::start(ringlog, ours.0),
        )
    }

    fn start(mut command: Command, address: SocketAddr) -> Controller {
        let log = Log::default();
        let mut process = Process(spawn_logged(&mut command, &log));
        wait_until("a controller's port", PATIENCE, || {
            assert!(
                matches!(process.0.try_wait(), Ok(None)),
                "{command:?} has ended:\n{}",
                log.text()
            );
            TcpStream::connect(address).is_ok()
        });
        let mut controller = Controller {
            _process: process,
            address,
            admin: Connection::open(address),
            brokers: BTreeMap::new(),
            running: BTreeSet::new(),
            haunted: BTreeSet::new(),
            observer: Observer::new(NodeId(99), CLUSTER_ID),
            image: testing::member_image(&[TopicId::ZERO])
                .emptied()
                .of_controller(CLUSTER_ID),
        };
        wait_until("the first records", PATIENCE, || {
            controller.fetch() && !controller.image.features().is_empty()
        });
        controller
    }

    /// Reads all that is committed.
    pub fn follow(&mut self) {
        wait_until("the end of the log", PATIENCE, || self.fetch());
    }

    fn fetch(&mut self) -> bool {
        const VERSION: i16 = 17;
        let mut request = self.observer.request();
        request.max_wait_ms = 0;
        let frame = self.admin.call_own(VERSION, &request);
        let response: FetchResponse<'_> = decode_own(VERSION, &frame);
        match self.observer.take(&response).expect("a log") {
            Heard::Records {
                records,
                end,
                is_current,
            } => {
                self.image = self
                    .image
                    .apply_until(&records, end)
                    .expect("records that fit");
                is_current
            }
            Heard::Leader(_) => false,
            Heard::Snapshot(name) => panic!("the log begins after {name}"),
        }
    }

    pub fn state(&self) -> State {
        let (image, mut state) = (&self.image, State::new());
        // The last byte tells all directories of a broker apart.
        let short = |all: &[TopicId]| Vec::from_iter(all.iter().map(|it| it.0[15]));
        let sorted = |all: &[TopicId]| BTreeSet::from_iter(short(all));
        for it in image.registrations() {
            let text = format!(
                "process {}, fenced {}, leaving {}, directories {:?}, cordoned {:?}",
                it.incarnation_id,
                it.fenced,
                it.in_controlled_shutdown,
                sorted(&it.log_dirs),
                it.cordoned_log_dirs.as_deref().map(sorted)
            );
            state.insert((BROKER.to_owned(), it.broker_id), text);
        }
        for topic in image.topics() {
            state.insert(
                (topic.name.to_string(), -1),
                format!("{:?}", topic.overrides),
            );
            for (index, it) in (0..).zip(&topic.partitions) {
                let standing = it.standing.as_deref().expect("a partition of a cluster");
                let text = format!(
                    "leader {}, epochs {}/{}, replicas {:?} +{:?} -{:?}, ISR {:?}, ELR {:?}, last {:?}, recovering {}, in {:?}",
                    it.leader,
                    it.leader_epoch,
                    it.partition_epoch,
                    super::steps::ids(&it.replicas),
                    standing.adding,
                    standing.removing,
                    super::steps::ids(&it.isr),
                    standing.eligible,
                    standing.last_known_eligible,
                    standing.is_recovering,
                    short(&standing.directories)
                );
                state.insert((topic.name.to_string(), index), text);
            }
        }
        let defaults = image.broker_configs(None).filter(|it| !it.is_empty());
        let cluster = format!(
            "{:?} {defaults:?} {:?}",
            image.features(),
            image.next_producer_id()
        );
        state.insert(("cluster".to_owned(), 0), cluster);
        state
    }
}
