//! Runs a cluster with kills, power cuts and problems of the network. The clients work all the time.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

pub use super::BROKERS;
use super::mix::{Ingredient, Mix};
use super::node::DATA_DIRS;
use super::witness::{Witness, trusted};
use super::{bucket, racks, replicas};
use crate::base::TopicId;
use crate::control::voter::simulated::watch;
use crate::io::alarm::sleep;
use crate::io::executor::{self, OUTSIDE, Process};
use crate::io::{clock, fs, random};
use crate::metadata::topic_name::{CONSUMER_OFFSETS, TRANSACTION_STATE};
use crate::sim::client::{IN_CLUSTER, Settings};
use crate::sim::consumer::Consumer;
use crate::sim::producer::Producer;
use crate::sim::run::Summary;
use crate::sim::tables::Table;
use crate::sim::transactions::{self, COMPACTED, OUTPUTS, Topics};
use crate::sim::world::{SECOND_US, World};
use crate::store;

/// The time after the last fault within which everything must be well again.
const CALM_US: u64 = 900 * SECOND_US;
/// The topics. Each has one partition.
const TOPICS: [&str; 2] = ["first", "second"];
const TABLES: [&str; 2] = ["stock", "prices"];
/// Topics without records, one in each data directory. No failed write tells their replicas that the directory has failed.
const IDLE: [&str; 2] = ["idle", "unused"];

/// The state that all tasks of the simulation share.
pub struct Cluster {
    pub world: Rc<World>,
    pub(super) witness: Rc<RefCell<Witness>>,
    pub(super) mix: Mix,
    directory: PathBuf,
    /// The newest process of each host.
    pub processes: RefCell<BTreeMap<u32, Process>>,
    pub starts: Cell<u32>,
    pub power_cuts: Cell<u32>,
    /// The number of times that all hosts have lost their power at once.
    pub blackouts: Cell<u32>,
    /// The host that should shut down now, and return with an empty disk.
    pub in_repair: Cell<Option<u32>>,
    /// The number of nodes that run until the end.
    pub settled: Cell<u32>,
    /// True while a broker stays down for long.
    pub(super) is_one_away: Cell<bool>,
    /// No process is due to end before this time.
    pub(super) spared_until_us: Cell<u64>,
    pub(super) damaged: RefCell<Option<Damaged>>,
    tables: RefCell<Vec<Rc<Table>>>,
    topics: RefCell<Vec<Topic>>,
    /// The end of the metadata log at the last check of the replicas.
    checked: Cell<i64>,
}

/// A damaged replica.
pub(super) struct Damaged {
    pub host: u32,
    pub table: Rc<Table>,
}

/// A topic whose replicas are checked.
struct Topic {
    name: &'static str,
    id: TopicId,
    /// The offset of the last safe record, and the partition epoch, at the last check.
    checked: (i64, i32),
}

/// Simulates a cluster on the files in `directory` for some time.
///
/// # Panics
/// If the cluster breaks a rule.
pub fn simulate(seed: u64, hours: f64, directory: &Path) -> Summary {
    simulate_mix(Mix::draw(seed), hours, directory)
}

/// The same with a mix that was just drawn.
pub(crate) fn simulate_mix(mix: Mix, hours: f64, directory: &Path) -> Summary {
    let home = |host: u32| (host, directory.join(host.to_string()).join(DATA_DIRS[0]));
    let witness = Rc::new(RefCell::new(Witness::new(
        mix.controllers().into_iter().map(home).collect(),
    )));
    let watcher = witness.clone();
    watch(move |sight| watcher.borrow_mut().see(sight));
    IN_CLUSTER.set(true);
    let world = Rc::new(World::draw(BROKERS, 7..=12));
    let cluster = Rc::new(Cluster {
        world: world.clone(),
        witness,
        mix,
        directory: directory.to_owned(),
        processes: RefCell::default(),
        starts: Cell::new(0),
        power_cuts: Cell::new(0),
        blackouts: Cell::new(0),
        in_repair: Cell::new(None),
        settled: Cell::new(0),
        is_one_away: Cell::new(false),
        spared_until_us: Cell::new(0),
        damaged: RefCell::default(),
        tables: RefCell::default(),
        topics: RefCell::default(),
        checked: Cell::new(0),
    });
    for host in cluster.mix.hosts() {
        let disk = cluster.disk(host);
        std::fs::create_dir(&disk).expect("there is room in memory");
        executor::within(Process { host, life: 0 }, || fs::mount(&disk));
        executor::start(OUTSIDE, cluster.clone().keep_alive(host));
    }
    cluster.start_faults();
    executor::start(OUTSIDE, cluster.clone().begin());
    let end_us = (hours * 3600.0 * SECOND_US as f64) as u64;
    cluster.run(|| clock::mono_us() >= end_us);
    world.is_ending.set(true);
    store::calm();
    let calm_us = clock::mono_us() + CALM_US;
    let is_over = || cluster.is_done() || clock::mono_us() > calm_us;
    cluster.run(|| is_over() || !cluster.witness.borrow().stranded().is_empty());
    if !is_over() {
        executor::start(OUTSIDE, cluster.clone().rescue_stranded());
        cluster.run(is_over);
    }
    assert!(
        cluster.is_done(),
        "the cluster does not get well: {}",
        cluster.state()
    );
    // The last records reach all replicas, and their disks.
    let still_us = clock::mono_us() + mix.paced(30 * SECOND_US);
    executor::run(|| clock::mono_us() > still_us);
    cluster.compare();
    if mix.has(Ingredient::Tiers) {
        bucket::check();
    }
    let records = world.history.borrow().record_count();
    let damages = cluster
        .tables
        .borrow()
        .iter()
        .map(|it| it.damages.get())
        .sum();
    let trace = executor::trace();
    executor::forget();
    Summary {
        starts: cluster.starts.get(),
        power_cuts: cluster.power_cuts.get(),
        records,
        transactions: world.ledger.borrow().counts,
        audits: world.audits.get(),
        damages,
        trace,
    }
}

impl Cluster {
    /// The directory that stands for the disk of a host.
    pub fn disk(&self, host: u32) -> PathBuf {
        self.directory.join(host.to_string())
    }

    /// The leader of one of the topics whose replicas are checked.
    pub fn any_leader(&self) -> Option<u32> {
        let topics = self.topics.borrow();
        let topic = topics.get(random::below(topics.len().max(1) as u64) as usize)?;
        self.witness.borrow().leader_of((topic.id, 0))
    }

    pub(super) fn any_table(&self) -> Option<Rc<Table>> {
        let tables = self.tables.borrow();
        tables
            .get(random::below(TABLES.len() as u64) as usize)
            .cloned()
    }

    /// Runs until `is_over`. Checks the replicas whenever a client learns of a record or the controllers commit something.
    fn run(&self, is_over: impl Fn() -> bool) {
        executor::run(|| {
            let end = self.witness.borrow().image.version();
            let has_decided = self.checked.replace(end) != end;
            if has_decided {
                let witness = self.witness.borrow();
                let epochs = witness
                    .partitions()
                    .map(|(place, it)| (place, it.leader_epoch.get()));
                self.world.leader_epochs.replace(epochs.collect());
            }
            if self.world.has_learned.take() || has_decided {
                self.topics
                    .borrow_mut()
                    .iter_mut()
                    .for_each(|it| self.check(it));
            }
            is_over()
        });
    }

    /// Checks that every replica that could be elected has synced the last record that may not be lost.
    fn check(&self, topic: &mut Topic) {
        let (name, place) = (topic.name, (topic.id, 0));
        let Some((offset, record)) = self.world.history.borrow().last_safe(place) else {
            return;
        };
        let witness = self.witness.borrow();
        let partition = witness.partition(place);
        let state = (offset, partition.partition_epoch);
        if std::mem::replace(&mut topic.checked, state) == state {
            return;
        }
        for host in trusted(partition) {
            let read = || replicas::synced_record(&self.replica(host, name), offset);
            let found = executor::within(Process { host, life: 0 }, read);
            assert!(
                found == Some(record),
                "broker {host} could be elected without {record} at offset {offset} of {name}: it has {found:?}, {partition:?}"
            );
        }
    }

    /// The directory of a host's replica.
    pub(super) fn replica(&self, host: u32, topic: &str) -> PathBuf {
        let [first, second] = DATA_DIRS.map(|it| self.disk(host).join(format!("{it}/{topic}-0")));
        if second.exists() { second } else { first }
    }

    fn is_done(&self) -> bool {
        self.world.clients.get() == 0
            && self.settled.get() as usize == self.mix.hosts().len()
            && !self.is_damaged()
            && self.witness.borrow().is_in_sync()
            && self.witness.borrow().is_level()
    }

    fn state(&self) -> String {
        format!(
            "{} clients, {} nodes, {}, {}",
            self.world.clients.get(),
            self.settled.get(),
            self.damage_state(),
            self.witness.borrow().state()
        )
    }

    /// Checks that all replicas are equal.
    fn compare(&self) {
        for Topic { name, .. } in self.topics.borrow().iter() {
            let read = |host| replicas::read(&self.replica(host, name));
            let first = read(1);
            for host in 2..=BROKERS {
                if let Some(difference) = replicas::difference(&first, &read(host)) {
                    panic!("brokers 1 and {host} have different logs of {name}: {difference}");
                }
            }
        }
    }

    /// Creates a topic. Replicas compact their logs at different times, so only other topics are compared.
    async fn create(&self, name: &'static str, settings: Settings) -> TopicId {
        let id = self.place(name, settings).await;
        tracing::debug!(name, ?id, "created a topic");
        if settings != COMPACTED {
            let checked = (-1, -1);
            self.topics.borrow_mut().push(Topic { name, id, checked });
        }
        id
    }

    /// Creates the topics, and starts the clients.
    async fn begin(self: Rc<Self>) {
        while !(1..=BROKERS).all(|it| self.witness.borrow().is_active(it)) {
            sleep(Duration::from_millis(100)).await;
        }
        if random::one_in(4) {
            self.turn_off_eligible_leaders().await;
        }
        let topics = [
            self.create(TOPICS[0], &[]).await,
            self.create(TOPICS[1], &[]).await,
        ];
        let world = &self.world;
        let (producers, consumers) = (random::between(2, 6) as usize, TOPICS.len());
        world.producers.set(producers);
        world.clients.update(|it| it + producers + consumers);
        for number in 0..producers {
            let topic = topics[number % TOPICS.len()];
            let producer = Producer::new(world.clone(), number as u32, topic, 0);
            executor::start(OUTSIDE, producer.run());
        }
        for (name, topic) in TOPICS.into_iter().zip(topics) {
            executor::start(OUTSIDE, self.clone().audit_epochs(name, topic));
            let consumer = Consumer::new(world.clone(), topic, 1, 0);
            executor::start(OUTSIDE, consumer.run());
        }
        let has = |ingredient| self.mix.has(ingredient);
        let has_transactions = has(Ingredient::Pipelines) || has(Ingredient::Transactions);
        let topics = match has_transactions {
            true => Some(self.create_for_transactions(topics[0]).await),
            false => None,
        };
        if let Some(topics) = topics.filter(|_| has(Ingredient::Pipelines)) {
            self.join(transactions::run(world.clone(), topics));
        }
        for name in TABLES.into_iter().filter(|_| !has(Ingredient::Storm)) {
            let create = async |settings: &[(&str, &str)]| self.place(name, settings).await;
            let table = Rc::new(Table::new(world.clone(), name, self.mix, create).await);
            self.tables.borrow_mut().push(table.clone());
            let (cluster, place) = (self.clone(), table.place);
            self.join(table.run(self.mix, topics, move || cluster.isolate_leader(place)));
        }
        if has(Ingredient::FollowerReads) {
            let place = (self.create("nearby", &[]).await, 0);
            self.join(racks::read_nearby(world.clone(), place));
        }
        if has(Ingredient::FailedDirectories) {
            for name in IDLE {
                self.create(name, &[]).await;
            }
        }
        // Until now, this task has counted as a client.
        world.leave();
    }

    async fn create_for_transactions(&self, input: TopicId) -> Topics {
        let mut outputs = OUTPUTS.map(|_| TopicId::ZERO);
        for (id, (name, settings)) in outputs.iter_mut().zip(OUTPUTS) {
            *id = self.create(name, settings).await;
        }
        Topics {
            input_name: TOPICS[0],
            input,
            outputs,
            offsets: self.create(CONSUMER_OFFSETS, COMPACTED).await,
            states: self.create(TRANSACTION_STATE, COMPACTED).await,
        }
    }

    /// Starts a client that must finish after the last fault.
    fn join(&self, client: impl Future<Output = ()> + 'static) {
        self.world.clients.update(|it| it + 1);
        executor::start(OUTSIDE, client);
    }
}
