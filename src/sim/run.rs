//! Runs a broker repeatedly, with kills, power cuts and disk problems. The clients work all the time.

use std::path::Path;
use std::rc::Rc;

use crate::base::TopicId;
use crate::io::executor::{self, OUTSIDE, Process};
use crate::io::fs::{self, Trouble};
use crate::io::{clock, random};
use crate::log::files::is_deleted_directory;
use crate::shard::storage::files::owner;
use crate::sim::broker::{self, Progress};
use crate::sim::churn::Churn;
use crate::sim::client::{Client, pause, topic_id};
use crate::sim::consumer::Consumer;
use crate::sim::keeper::Keeper;
use crate::sim::member::Member;
use crate::sim::mishaps::{self, Mishap};
use crate::sim::mover;
use crate::sim::producer::Producer;
use crate::sim::share_consumer::ShareConsumer;
use crate::sim::transactions::{self, ledger::Counts};
use crate::sim::world::{SECOND_US, World};

/// The time after the last fault within which all clients must finish.
const CALM_US: u64 = 1800 * SECOND_US;

/// The result of a simulation without a fault.
#[derive(Debug)]
pub struct Summary {
    /// The number of starts of the broker.
    pub starts: u32,
    pub power_cuts: u32,
    /// The number of records that clients know.
    pub records: usize,
    pub transactions: Counts,
    /// The number of times that a replica was compared with its model.
    pub audits: u64,
    /// The number of times that a replica was damaged.
    pub damages: u32,
    /// A checksum, which is equal for equal simulations.
    pub trace: u64,
}

/// The ways in which a broker ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum End {
    Stop,
    Kill,
    PowerCut,
}

/// Simulates a broker on the files in `directory` for some time.
///
/// # Panics
/// If the broker breaks a rule.
pub fn simulate(seed: u64, hours: f64, directory: &Path) -> Summary {
    random::seed(seed);
    fs::mount(directory);
    let names = &["data", "more"][..1 + usize::from(random::one_in(3))];
    let world = Rc::new(World {
        data_dirs: names.iter().map(|it| directory.join(it)).collect(),
        ..World::draw(0, 9..=13)
    });
    executor::start(OUTSIDE, join_all(world.clone()));
    let end_us = (hours * 3600.0 * SECOND_US as f64) as u64;
    let (mut starts, mut power_cuts) = (0, 0);
    let mut next_process = || {
        starts += 1;
        Process {
            host: 0,
            life: starts,
        }
    };
    let mut before_cuts = Vec::new();
    while clock::mono_us() < end_us {
        let end = [End::Stop, End::Kill, End::PowerCut, End::PowerCut][random::below(4) as usize];
        let end = live(&world, next_process(), end);
        if end == End::PowerCut {
            before_cuts.extend(mishaps::pending(&world.data_dirs));
            fs::cut_power().expect("the simulated disk works");
            power_cuts += 1;
            world.history.borrow_mut().cut_power();
        }
        fs::trouble(Trouble::default());
        fs::restart().expect("the simulated disk works");
        if random::one_in(2) {
            mishaps::return_outdated(&before_cuts);
        } else if let Some(mishap) = Mishap::cause(&mishaps::pending(&world.data_dirs)) {
            let has_started = try_start(&world, next_process());
            assert!(
                !(has_started && mishap.must_stop_start()),
                "the broker starts without its journal"
            );
            mishap.undo();
        }
        let back_us = clock::mono_us() + random::below(20 * SECOND_US);
        executor::run(|| clock::mono_us() >= back_us);
    }
    world.is_ending.set(!broker::IS_ADAPTIVE.get());
    let last = next_process();
    start(&world, last).expect("nothing ends the last process");
    world.healthy_process.set(Some(last));
    if !world.is_ending.get() {
        // No restart follows, so none can heal a coordinator that a handover has left waiting.
        let until_us = clock::mono_us() + end_us / 2;
        executor::run(|| clock::mono_us() >= until_us);
        world.is_ending.set(true);
    }
    let calm_us = clock::mono_us() + CALM_US;
    executor::run(|| world.clients.get() == 0 || clock::mono_us() > calm_us);
    assert_eq!(world.clients.get(), 0, "clients do not come to their end");
    let records = world.history.borrow().record_count();
    let trace = executor::trace();
    executor::forget();
    Summary {
        starts,
        power_cuts,
        records,
        transactions: world.ledger.borrow().counts,
        audits: 0,
        damages: 0,
        trace,
    }
}

/// Runs one process from its start to its end.
fn live(world: &World, process: Process, mut end: End) -> End {
    if end != End::Stop && random::one_in(4) {
        // The process may end during its start.
        fs::end_after(Some(random::below(1 << random::between(2, 9))));
    }
    let until_us = clock::mono_us() + random::below(random::between(1, 200) * SECOND_US);
    if let Some(progress) = start(world, process) {
        (world.data_dirs.iter()).for_each(|it| check_deleted(world, it));
        let is_broken = disturb(world, process, &progress);
        if is_broken {
            // Reboot a host after a disk error, because its page cache may have bytes that are not on the disk.
            end = End::PowerCut;
        }
        world.may_crash.set(end != End::Stop && random::one_in(2));
        executor::run(|| fs::has_ended() || clock::mono_us() >= until_us);
        world.may_crash.set(false);
        if end != End::Stop && !fs::has_ended() && random::one_in(2) {
            // The process is killed at a random change of the disk.
            fs::end_after(Some(random::below(30)));
            let latest_us = clock::mono_us() + 100 * SECOND_US;
            executor::run(|| fs::has_ended() || clock::mono_us() >= latest_us);
        }
        world.healthy_process.set(None);
        if end == End::Stop {
            progress.should_stop.set(true);
            executor::run(|| progress.has_stopped.get());
            if progress.has_timed_out.get() {
                end = End::Kill;
            }
        }
        fs::end();
        executor::kill(process);
        if is_broken {
            // Such a disk may keep a directory, or a file of the journal.
            world.deleted.take();
        } else {
            check_moved(world);
        }
        if end != End::Stop {
            world.process.set(world.process() + 1);
        }
    }
    end
}

/// Starts a broker, and kills it before it serves anybody. False if it refuses to start.
fn try_start(world: &World, process: Process) -> bool {
    let has_started = broker::start(process, &world.data_dirs, 1).is_ok();
    fs::end();
    executor::kill(process);
    fs::restart().expect("the simulated disk works");
    has_started
}

/// Checks that a partition no longer needs the data directory that it has left. The operator may take that disk out.
fn check_moved(world: &World) {
    for entry in mishaps::pending(&world.data_dirs) {
        let (journal, directory) = (&entry.journal, &entry.directory);
        let is_beside = directory.parent().is_some_and(|it| journal.starts_with(it));
        assert!(is_beside, "{journal:?} still has records of {directory:?}");
    }
}

/// Checks that no deleted topic is back, not even as a stray directory.
fn check_deleted(world: &World, data_dir: &Path) {
    let entries = std::fs::read_dir(data_dir).expect("the data directory exists");
    for path in entries.flatten().map(|it| it.path()) {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        // A start that is killed does not finish to remove these.
        if !is_deleted_directory(&name)
            && let Ok(Some(topic)) = owner(&path)
        {
            let is_deleted = world.deleted.borrow().contains(&topic);
            assert!(!is_deleted, "the deleted topic {topic} is back");
        }
    }
}

/// Creates some problems for a process and its disk. Returns true if some writes and syncs will fail.
fn disturb(world: &World, process: Process, progress: &Progress) -> bool {
    let until = |odds| match random::one_in(odds) {
        true => clock::mono_us() + random::below(100 * SECOND_US),
        false => 0,
    };
    let trouble = Trouble {
        slow_until_us: until(4),
        full_until_us: until(6),
        broken_until_us: until(10),
    };
    fs::trouble(trouble);
    let mut delays_us = progress.delays_us.borrow_mut();
    delays_us.push(0..trouble.slow_until_us);
    let has_disk_errors = trouble.full_until_us > 0 || trouble.broken_until_us > 0;
    world.has_disk_errors.set(has_disk_errors);
    (world.healthy_process).set((!has_disk_errors).then_some(process));
    if random::one_in(3) {
        // During the pause, group sessions end. The process should then run for a while before it ends.
        let pause_us = random::below(30 * SECOND_US);
        let after_us = random::below(30 * SECOND_US);
        executor::after_in(process, after_us, move || {
            executor::pause(process, pause_us)
        });
        let from_us = clock::mono_us() + after_us;
        delays_us.push(from_us..from_us + pause_us);
    }
    trouble.broken_until_us > 0
}

/// Starts a broker with any number of cores. `None` if it is killed before it is ready.
fn start(world: &World, process: Process) -> Option<Rc<Progress>> {
    let shards = broker::draw_shards(3);
    match broker::start(process, &world.data_dirs, shards) {
        Ok(progress) => Some(progress),
        Err(_) if fs::has_ended() => None,
        Err(error) => panic!("the broker does not start: {error}"),
    }
}

/// Creates the topics, and starts the clients.
async fn join_all(world: Rc<World>) {
    let (topic, unread) = (create("topic").await, create("unread").await);
    join(&world, topic);
    if world.data_dirs.len() > 1 {
        executor::start(OUTSIDE, mover::run(world.clone()));
    }
    join_unread(world, unread).await;
}

async fn create(name: &str) -> TopicId {
    loop {
        let mut client = Client::connect().await;
        while let Ok(topic) = topic_id(&mut client, name, true).await {
            if let Some(topic) = topic {
                return topic;
            }
            pause(100).await;
        }
    }
}

/// Fills a topic with `acks=1`, and reads it at the end.
async fn join_unread(world: Rc<World>, topic: TopicId) {
    let producer = Producer::new(world.clone(), world.producers.get() as u32, topic, 0);
    world.producers.update(|count| count + 1);
    world.clients.update(|count| count + 2);
    producer.unread().run().await;
    Consumer::new(world, topic, 1, 0).run().await;
}

/// Starts the clients.
fn join(world: &Rc<World>, topic: TopicId) {
    let partitions = 3;
    let producers = random::between(2, 8) as usize;
    let consumers = random::between(1, 3) as usize;
    let others = random::between(0, 3) as usize;
    world.producers.set(producers);
    world.clients.set(producers + consumers + 3 * others + 1);
    executor::start(
        OUTSIDE,
        transactions::run_alone(world.clone(), "topic", topic),
    );
    for number in 0..others as u32 {
        executor::start(OUTSIDE, Churn::new(world.clone(), number).run());
        executor::start(OUTSIDE, Keeper::new(world.clone(), number).run());
        executor::start(OUTSIDE, Member::new(world.clone(), number).run());
    }
    for number in 0..producers {
        let partition = random::below(partitions as u64) as i32;
        let producer = Producer::new(world.clone(), number as u32, topic, partition);
        executor::start(OUTSIDE, producer.run());
    }
    for _ in 0..consumers {
        let consumer = Consumer::new(world.clone(), topic, partitions, 0);
        executor::start(OUTSIDE, consumer.run());
    }
    if broker::IS_ADAPTIVE.get() {
        let consumer = ShareConsumer::new(world.clone(), topic, partitions);
        executor::start(OUTSIDE, consumer.run("topic"));
    }
}
