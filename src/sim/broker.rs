//! Starts a broker as `boot` does, but with simulated threads: one lane for each shard, and one for the control thread.

use std::cell::{Cell, RefCell};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;

use crate::base::{NodeId, ShardId};
use crate::boot::data_dirs::DataDirs;
use crate::boot::{BootError, Loaded, load};
use crate::control::controller::{Controller, Effect};
use crate::control::handovers::Handovers;
use crate::control::metadata_log::MetadataLog;
use crate::control::run::MetadataLeader;
use crate::io::executor::{self, Process};
use crate::io::listener::{ListenOptions, bind_group};
use crate::io::{clock, random};
use crate::kraft::Record;
use crate::mesh::{self, Address, Endpoint, MeshBounds};
use crate::metadata::config::BrokerConfig;
use crate::metadata::{self, Broker, ClusterImage};
use crate::node::calls::Message;
use crate::node::log_dirs::LogDirs;
use crate::node::metrics::ShardMetrics;
use crate::quota::{Buckets, ConnectionCounts};
use crate::shard::active_set::ActiveSet;
use crate::shard::run::run;
use crate::shard::start::{Descriptors, RecoveredPartition, ShardListener, ShardStart};
use crate::telemetry::Telemetry;

/// The port of the simulated broker.
pub const PORT: u16 = 9092;

/// A running broker.
pub struct Running {
    _data_dirs: DataDirs,
    stop: Rc<Stop>,
}

/// The state of a clean shutdown, shared by the control thread and the simulation.
#[derive(Default)]
struct Stop {
    handovers: RefCell<Option<Handovers>>,
    shards: usize,
    drained: Cell<usize>,
    has_stopped: Cell<bool>,
}

/// Starts a broker on the files in `data_dir`.
pub fn start(process: Process, data_dir: &Path, shards: usize) -> Result<Running, BootError> {
    start_on(process, &[data_dir.to_owned()], shards)
}

/// The same with any number of data directories.
pub(super) fn start_on(
    process: Process,
    data_dirs: &[PathBuf],
    shards: usize,
) -> Result<Running, BootError> {
    let data_dirs: Vec<_> = data_dirs.iter().map(|it| it.to_string_lossy()).collect();
    let data_dirs = data_dirs.join(",");
    // Committed offsets are compacted once their segment is closed.
    let roll_ms = if random::one_in(2) {
        "30000"
    } else {
        "604800000"
    };
    let settings = [
        ("log.dirs", &*data_dirs),
        ("num.partitions", "3"),
        ("offsets.topic.num.partitions", "3"),
        ("transaction.state.log.num.partitions", "2"),
        ("share.coordinator.state.topic.num.partitions", "2"),
        ("log.segment.bytes", "1048576"),
        ("log.roll.ms", roll_ms),
        ("log.cleaner.min.cleanable.ratio", "0.01"),
        ("log.cleaner.backoff.ms", "3000"),
        journal_setting(),
        balance_setting(),
        placement_setting(),
    ];
    let (config, _) = BrokerConfig::parse(&settings).expect("the settings are valid");
    let node = Broker {
        id: NodeId(config.node_id.0),
        endpoints: vec![metadata::Endpoint::plaintext("broker", PORT)],
        rack: None,
    };
    let Loaded {
        data_dirs,
        leader,
        image,
        log_dirs,
        recovered,
    } = load(config, node, shards)?;
    let MetadataLeader::Own(log) = leader else {
        unreachable!("the simulated node is alone")
    };
    let (starts, mesh) = shard_starts(PORT, shards, &image, &log_dirs, recovered)?;
    for start in starts {
        executor::start(process, async move {
            run(start, None).await.expect("a shard runs");
            // Other shards may use its timers.
            std::future::pending::<()>().await;
        });
    }
    let stop = Rc::new(Stop {
        shards,
        ..Stop::default()
    });
    let controller = Controller::new(image, shards);
    let control = control(controller, log, mesh, stop.clone(), log_dirs);
    executor::start(process, control);
    Ok(Running {
        _data_dirs: data_dirs,
        stop,
    })
}

/// The journal of one start: mostly two to eight files, and sometimes none.
pub fn journal_setting() -> (&'static str, &'static str) {
    let sizes = ["0", "131072", "131072", "262144", "262144", "524288"];
    let bytes = sizes[random::below(sizes.len() as u64) as usize];
    ("ringlog.journal.bytes", bytes)
}

/// Most starts let partitions move between cores at any difference in load.
pub fn balance_setting() -> (&'static str, &'static str) {
    let bytes = if random::one_in(4) { "0" } else { "1" };
    ("ringlog.balance.bytes.per.second", bytes)
}

thread_local! {
    /// True if the brokers have adaptive placement, and more shards.
    pub(crate) static IS_ADAPTIVE: Cell<bool> = const { Cell::new(false) };
}

pub(super) fn placement_setting() -> (&'static str, &'static str) {
    let placement = if IS_ADAPTIVE.get() {
        "adaptive"
    } else {
        "even"
    };
    ("ringlog.placement", placement)
}

/// Draws the number of shards for one start.
pub(super) fn draw_shards(usual_max: u64) -> usize {
    random::between(1, usual_max) as usize + if IS_ADAPTIVE.get() { 2 } else { 0 }
}

/// Everything that the shards of a broker need at their start, and the control thread's end of the mesh.
pub fn shard_starts(
    port: u16,
    shards: usize,
    image: &Arc<ClusterImage>,
    log_dirs: &Arc<LogDirs>,
    recovered: Vec<Vec<RecoveredPartition>>,
) -> Result<(Vec<ShardStart>, Endpoint<Message>), BootError> {
    let address = SocketAddr::from(([0, 0, 0, 0], port));
    let listeners = bind_group(address, shards, ListenOptions::default());
    let ends = mesh::connect(shards, MeshBounds::for_shards(shards)).map_err(BootError::Shards)?;
    let metrics: Arc<[ShardMetrics]> = (0..shards).map(|_| ShardMetrics::default()).collect();
    let quota_buckets = Arc::new(Buckets::default());
    let memory = Arc::default();
    let active_set = ActiveSet::of(image);
    let connection_counts = Arc::new(ConnectionCounts::default());
    let telemetry = Arc::new(Telemetry::default());
    let tiered = crate::boot::remote::start(image.settings())?;
    let listeners = listeners.map_err(BootError::Shards)?;
    let parts = ends.shards.into_iter().zip(listeners).zip(recovered);
    let starts = parts
        .enumerate()
        .map(|(index, ((mesh, listener), recovered))| ShardStart {
            id: ShardId(index as u16),
            shards,
            log_dirs: log_dirs.clone(),
            image: image.clone(),
            recovered,
            descriptors: Descriptors::of_shard(65_536, shards),
            mesh,
            certificates: Default::default(),
            audit: None,
            listeners: vec![ShardListener {
                name: "PLAINTEXT".into(),
                shared: listener,
                own: None,
            }],
            metrics: metrics.clone(),
            quota_buckets: quota_buckets.clone(),
            connection_counts: connection_counts.clone(),
            memory: Arc::clone(&memory),
            active_set: active_set.clone(),
            telemetry: telemetry.clone(),
            tiered: tiered.clone(),
        });
    Ok((starts.collect(), ends.control))
}

impl Running {
    /// Begins a clean shutdown.
    pub fn stop(&self) {
        if let Some(handovers) = &mut *self.stop.handovers.borrow_mut() {
            handovers.drain_shards();
        }
    }

    /// True once the clean shutdown has ended.
    pub fn has_stopped(&self) -> bool {
        self.stop.has_stopped.get()
    }
}

/// The loop of the control thread.
async fn control(
    mut controller: Controller,
    mut log: MetadataLog,
    mesh: Endpoint<Message>,
    stop: Rc<Stop>,
    log_dirs: Arc<LogDirs>,
) {
    let (sender, mut receiver) = mesh.open_on_shard().expect("the mesh opens");
    let handovers = Handovers::new(sender.clone(), stop.shards);
    stop.handovers.replace(Some(handovers));
    let mut batch = Vec::new();
    while stop.drained.get() < stop.shards {
        receiver.recv_batch(&mut batch).await;
        let (mut requests, mut effects) = (Vec::new(), Vec::new());
        for message in batch.drain(..) {
            match message {
                Message::ToControl(request) => requests.push(*request),
                Message::ImageApplied { shard, version } => {
                    controller.on_applied(shard, version, &mut effects);
                }
                Message::Drained => stop.drained.update(|count| count + 1),
                Message::Handover(step) => {
                    let mut handovers = stop.handovers.borrow_mut();
                    let handovers = handovers.as_mut().expect("they were set above");
                    handovers.take(*step, &mut controller);
                }
                _ => unreachable!("a message of the shards came to the control thread"),
            }
        }
        controller.on_requests(requests, &mut effects);
        while !effects.is_empty() {
            for effect in std::mem::take(&mut effects) {
                match effect {
                    Effect::Propose(changes) => {
                        write(&mut controller, &mut log, &changes, &mut effects);
                    }
                    Effect::Publish(update) => {
                        for shard in 0..stop.shards {
                            let to = Address::Shard(ShardId(shard as u16));
                            sender.reply(to, Message::Image(update.clone()));
                        }
                    }
                    Effect::Reply { to, token, reply } => {
                        sender.reply(Address::Shard(to), Message::FromControl { token, reply });
                    }
                }
            }
        }
    }
    // If this fails, the next start must recover everything.
    let _ = log_dirs.close(controller.image());
    stop.has_stopped.set(true);
}

/// Writes changes. A real broker has a separate thread for that.
fn write(
    controller: &mut Controller,
    log: &mut MetadataLog,
    changes: &[Vec<Record>],
    effects: &mut Vec<Effect>,
) {
    let now = clock::now().wall;
    match log.append(changes, now) {
        Ok(end) => {
            let committed = controller.on_committed(changes, end, effects);
            committed.expect("the changes were made for this state");
            if log.wants_snapshot() {
                // If this fails, the log continues without a snapshot.
                let _ = log.snapshot(controller.image(), now);
            }
        }
        Err(error) => controller.on_refused(&error, effects),
    }
}
