//! Starts the broker from the command line, and reports the error if it cannot start.
//!
//! Steps that can fail without leaving a trace come first: [`config`], [`topology`](crate::io::topology), [`checks`] and the listening
//! sockets. Then come the data directories ([`data_dirs`]), their journals ([`replay`]), the metadata log, recovery ([`recover`]) and the shards'
//! threads. Under Strimzi, the [`agent`] starts as soon as the settings are known, and reports the progress.

pub(crate) mod address;
mod agent;
pub(crate) mod config;
pub(crate) mod data_dir;
pub(crate) mod data_dirs;
pub(crate) mod described_cluster;
pub(crate) mod directory_lock;
pub(crate) mod environment;
mod error;
mod fstab;
pub(crate) mod images;
pub(crate) mod join;
mod metadata_end;
mod metrics_ports;
pub(crate) mod next_step;
mod overrides;
mod parallel;
pub(crate) mod peer_check;
pub(crate) mod preview;
mod privacy;
pub(crate) mod quorum;
pub mod recover;
pub(crate) mod remote;
pub(crate) mod replay;
mod services;
mod sockets;
pub(crate) mod standby;
mod summary;
mod threads;
pub(crate) mod users;

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use ringlog_http::gate;
use ringlog_http::provider;
use ringlog_security::audit;
use ringlog_security::kerberos;
use tokio::sync::mpsc::unbounded_channel;
use tokio::sync::watch;

use crate::admin::web::{ConsoleRoutes, Launch};
use crate::base::TopicPartition;
use crate::base::{Now, ShardId};
use crate::control::controller::Controller;
use crate::control::metadata_log::MetadataLog;
use crate::control::run::{ControlStart, Ending, MetadataLeader};
use crate::io::worker::block_on;
use crate::io::{checks, clock, files, memory, supervisor};
use crate::limits::{OPEN_FILES_PER_SHARD_MAX, PARTITIONS_PER_REQUEST_MAX, TOPICS_NAMED_MAX};
use crate::mesh::{self, MeshBounds};
use crate::metadata::config::BrokerConfig;
use crate::metadata::controller::{skip_producer_ids, start};
use crate::metadata::{Broker, ClusterImage, Places, relocate};
use crate::net::listeners as certificates;
use crate::node::broker_state;
use crate::node::ids::fresh_id;
use crate::node::log_dirs::LogDirs;
use crate::node::metrics::ShardMetrics;
use crate::quota::{Buckets, ConnectionCounts};
use crate::shard::active_set::ActiveSet;
use crate::shard::start::{Descriptors, RecoveredPartition, ShardStart};
use crate::telemetry::Telemetry;
use address::Addresses;
use data_dirs::{DataDirs, DataPaths};
pub use error::BootError;
use recover::places;
use recover::{METADATA_DIRECTORY, Recovery};
use sockets::{listen_options, of_each_shard, ready_line};
use standby::Standby;

/// The settings of a start.
#[derive(Debug)]
pub struct BootConfig {
    /// The broker's settings.
    pub broker: BrokerConfig,
    /// Warnings about the settings, to log once logging works.
    pub warnings: Vec<String>,
    /// The core of each shard.
    pub cores: Vec<usize>,
    /// The address of the admin server.
    pub admin: String,
}

/// Runs the broker until it shuts down. The current thread becomes the control thread.
pub fn run(config: BootConfig, console: ConsoleRoutes) -> Result<(), BootError> {
    run_placed(config, true, &images::Duties::default(), None, console).map(drop)
}

/// What follows the end of a broker.
pub(crate) enum Sequel {
    Exit,
    /// The single node must start again as the controller of a cluster, with its admin server at the same address.
    JoinCluster {
        admin: SocketAddr,
    },
}

/// The same. Unless the shards are pinned, only the number of their cores counts. `as_voter` has the settings with
/// which a single node would be the controller of a cluster.
pub(crate) fn run_placed(
    mut config: BootConfig,
    is_pinned: bool,
    duties: &images::Duties,
    as_voter: Option<BrokerConfig>,
    console: ConsoleRoutes,
) -> Result<Sequel, BootError> {
    for warning in &config.warnings {
        tracing::warn!("{warning}");
    }
    if let Err(why) = supervisor::starting() {
        tracing::warn!(%why, "cannot notify systemd: check NOTIFY_SOCKET");
    }
    if config.broker.forbids_core_dumps()
        && let Err(why) = memory::hide()
    {
        tracing::warn!(%why, "cannot disable core dumps, which would contain keys and passwords: set ulimit -c 0");
    }
    files::close_new_files_to_others();
    agent::start(&config.broker, &config.admin)?;
    if config.broker.listeners.is_empty() {
        let certificates = protect(&config.broker)?;
        return quorum::run_alone(config, &certificates, duties).map(|()| Sequel::Exit);
    }
    let shards = config.cores.len();
    let nofile = checks::host(shards)?;
    let seats = threads::seats(&config.broker, &config.cores, is_pinned)?;
    let set_aside = services::descriptors(&config.broker, nofile)
        + remote::descriptors(&config.broker, nofile)
        + metrics_ports::descriptors(&config.broker)
        + agent::descriptors(&config.broker, nofile);
    let descriptors = Descriptors::of_shard(nofile - set_aside, shards);
    if descriptors.segment_files < OPEN_FILES_PER_SHARD_MAX {
        tracing::warn!(
            nofile,
            connections = descriptors.connections * shards,
            "the limit of open files is low, so the broker can accept only a few connections: raise it (ulimit -n)"
        );
    }
    let certificates = protect(&config.broker)?;
    let addresses = Addresses::resolve(&config.broker, &config.admin)?;
    let options = listen_options(&config.broker);
    let per_core = config.broker.advertise_per_core;
    let listeners = addresses.bind_kafka(shards, per_core, options)?;
    for listener in &listeners {
        quorum::warn_if_open(&config.broker, listener.name(), listener.address);
    }
    peer_check::log_obstacles(&config.broker, quorum::first_users(&config.broker, duties));
    let audit = audit::open_log(&config.broker).map_err(|why| BootError::Audit(why.to_string()))?;
    let mut voter = quorum::listen(
        &mut config.broker,
        &addresses,
        &certificates,
        duties,
        audit.clone(),
    )?;
    let (admin, exposed) = addresses.bind_admin()?;
    let mut ready_line = ready_line(&listeners, exposed, shards);
    ready_line.extend(voter.as_ref().map(|it| format!(" controller={}", it.1)));
    let services = services::Bound::of(&config.broker, &addresses)?;
    ready_line.push_str(&services.addresses());
    let metrics_ports = metrics_ports::Bound::of(&config.broker, &addresses)?.serve()?;
    let remark = duties.ready_remark(&config.broker);
    ready_line.extend(remark.map(|it| format!("\n{it}")));
    let broker = address::advertised(&config.broker, &listeners)?;

    let standby =
        as_voter.map(|it| Standby::open(&config.broker, it, &config.admin, audit.clone()));
    if standby.as_ref().is_some_and(Standby::finds_cluster) {
        return Ok(Sequel::JoinCluster { admin: exposed });
    }
    duties.add_users(&config.broker)?;
    let probes = quorum::answer_probes(&admin, &config.broker, &audit)?;
    let loaded = match config.broker.is_alone() {
        true => load(config.broker, broker, shards)?,
        false => join::join(
            config.broker,
            broker,
            shards,
            voter.as_mut().map(|it| &mut it.0),
        )?,
    };
    let Loaded {
        leader,
        image,
        log_dirs,
        recovered,
        data_dirs: locked,
    } = loaded;
    summary::print(&image, &log_dirs, &recovered);
    overrides::log(&image);
    peer_check::log_replication_obstacle(&image);
    for warning in duties.stale_users(&image) {
        tracing::warn!("{warning}");
    }
    users::warn_of_absent(&image);
    gate::announce(image.settings(), exposed);
    // Settings that were changed at run time may name other files.
    let certificates = certificates::reload(certificates, image.settings(), true);
    let (news, heard) = unbounded_channel();
    let metrics: Arc<[ShardMetrics]> = (0..shards).map(|_| ShardMetrics::default()).collect();
    let quota_buckets = Arc::new(Buckets::default());
    let (memory, link_board) = (Arc::default(), Arc::default());
    let active_set = ActiveSet::of(&image);
    let connection_counts = Arc::new(ConnectionCounts::default());
    let telemetry = Arc::new(Telemetry::default());
    let ends = mesh::connect(shards, MeshBounds::for_shards(shards)).map_err(BootError::Shards)?;
    let sockets = listeners
        .iter()
        .map(|it| (it.name().to_owned(), it.address));
    let sockets: Arc<[_]> = sockets.collect();
    let images = standby.as_ref().and_then(Standby::images);
    let images = images.unwrap_or_else(|| watch::Sender::new(image.clone()));
    images.send_replace(image.clone());
    let promotion = standby.map(|it| it.begin(image.cluster_id())).transpose()?;
    let mut started = services.start(&images.subscribe(), &audit, &sockets, (shards, nofile))?;
    started.add_links(images.subscribe(), &link_board, &sockets)?;
    let tiered = remote::start(image.settings())?;
    let listeners = of_each_shard(listeners, shards);
    let starts = ends.shards.into_iter().zip(listeners).zip(recovered);
    for (index, ((mesh, listeners), recovered)) in starts.enumerate() {
        let start = ShardStart {
            id: ShardId(index as u16),
            shards,
            log_dirs: log_dirs.clone(),
            image: image.clone(),
            recovered,
            descriptors,
            mesh,
            listeners,
            certificates: certificates.clone(),
            audit: audit.clone(),
            metrics: metrics.clone(),
            quota_buckets: quota_buckets.clone(),
            connection_counts: connection_counts.clone(),
            memory: Arc::clone(&memory),
            link_board: Arc::clone(&link_board),
            active_set: active_set.clone(),
            telemetry: telemetry.clone(),
            tiered: tiered.clone(),
        };
        let inbox = started.inboxes.get(index).cloned();
        threads::spawn(seats[index], start, &locked, inbox, news.clone())
            .map_err(BootError::Shards)?;
    }
    started.add_reporter(images.subscribe(), metrics.clone(), &sockets)?;
    let pinned = seats.iter().filter_map(|seat| seat.core).collect();
    let start = ControlStart {
        launch: launch(pinned, config.warnings, &locked, nofile),
        controller: Controller::new(image, shards),
        leader,
        mesh: ends.control,
        news: heard,
        shards,
        listeners: sockets,
        admin,
        console,
        metrics,
        telemetry,
        log_dirs,
        audit: audit.clone(),
        ready_line,
    };
    drop(probes);
    let ended = crate::control::run::run_with_services(
        start,
        images,
        started.services,
        promotion.flatten(),
        metrics_ports,
    );
    voter.iter().for_each(|it| block_on(it.0.stop()));
    audit.iter().for_each(|audit| audit.finish());
    Ok(match ended? {
        Ending::Stopped => Sequel::Exit,
        Ending::Restart => Sequel::JoinCluster { admin: exposed },
    })
}

/// Loads what the listeners and the connections to other nodes need.
fn protect(config: &BrokerConfig) -> Result<certificates::Certificates, BootError> {
    let certificates = certificates::load_certificates(config)
        .map_err(|why| BootError::Certificates(why.to_string()))?;
    kerberos::check_keytabs(config).map_err(|why| BootError::Kerberos(why.to_string()))?;
    provider::fetch_all(config).map_err(|why| BootError::Provider(why.to_string()))?;
    Ok(certificates)
}

fn launch(cores: Vec<usize>, warnings: Vec<String>, data_dirs: &DataDirs, nofile: u64) -> Launch {
    let indirect = data_dirs.iter().filter(|it| !it.direct);
    Launch {
        cores,
        warnings,
        data_dirs: data_dirs.iter().map(|it| it.path.clone()).collect(),
        indirect: indirect.map(|it| it.path.clone()).collect(),
        nofile,
    }
}

/// The data directories of a starting broker, with their contents.
pub struct Loaded {
    /// The locked directories.
    pub data_dirs: DataDirs,
    /// The leader of the metadata log.
    pub leader: MetadataLeader,
    /// The cluster's state.
    pub image: Arc<ClusterImage>,
    /// The directories that hold partitions.
    pub log_dirs: Arc<LogDirs>,
    /// The recovered partitions, by shard.
    pub recovered: Vec<Vec<RecoveredPartition>>,
}

/// Locks the data directories, reads the cluster's state and recovers all partitions.
pub fn load(config: BrokerConfig, broker: Broker, shards: usize) -> Result<Loaded, BootError> {
    let data_dirs = DataDirs::open(&DataPaths::of(&config), config.node_id, fresh_id)?;
    if data_dirs.is_new {
        // If a disk is not mounted, its data seems to be missing. So the log must mention a new data directory.
        tracing::info!(
            directory = %data_dirs.metadata().path.display(),
            "created a new cluster, because the data directory was empty"
        );
    }
    warn_of_indirect(&data_dirs);
    replay_journals(&data_dirs, shards)?;
    let log_dirs = Arc::new(data_dirs.log_dirs());
    let settings = Arc::new(config);
    let is_kafkas = MetadataLog::is_kafkas(&data_dirs.metadata().path.join(METADATA_DIRECTORY))?;
    let (log, image) = open_metadata(&data_dirs, &log_dirs, &settings, broker, shards)?;
    if is_kafkas {
        // Only early releases of Ringlog have misplaced groups. The search for them is slow with many groups.
        recover::groups::note_placed(&log_dirs).map_err(BootError::Recovery)?;
    }
    load_partitions(MetadataLeader::Own(log), data_dirs, log_dirs, image, shards)
}

fn warn_of_indirect(data_dirs: &DataDirs) {
    for data_dir in data_dirs.iter().filter(|data_dir| !data_dir.direct) {
        tracing::warn!(
            directory = %data_dir.path.display(),
            "the file system does not support O_DIRECT, so writes need more CPU and memory: use ext4 or XFS"
        );
    }
}

/// Replays the journals of all data directories. Returns the partitions that have got records.
fn replay_journals(
    data_dirs: &DataDirs,
    threads: usize,
) -> Result<BTreeSet<TopicPartition>, BootError> {
    let paths: Vec<_> = data_dirs.iter().map(|it| &*it.path).collect();
    let (mut last, mut written) = (clock::now().mono, BTreeSet::new());
    let report = |path: &Path, replayed: Option<replay::Replayed>| {
        let began = std::mem::replace(&mut last, clock::now().mono);
        let Some(replayed) = replayed else {
            return;
        };
        tracing::info!(
            directory = %path.display(), partitions = replayed.written.len(), bytes = replayed.bytes,
            deleted = replayed.absent, ms = last.0 - began.0, "replayed the journal"
        );
        written.extend(&replayed.written);
        for (directory, why) in &replayed.left {
            tracing::error!(
                directory = %directory.display(), why,
                "cannot write the journal's records to a partition: unless the partition is copied from its leader, fix the cause and \
                 restart the broker"
            );
        }
        for file in &replayed.outdated {
            tracing::error!(
                kept_as = %file.display(),
                "the journal had records that were not replayed, because their partition has continued without them: they were saved \
                 to a file, so produce them again if you need them"
            );
        }
    };
    broker_state::recovering(|| replay::replay(&paths, threads, replay::OnDamage::Refuse, report))?;
    Ok(written)
}

/// Recovers all partitions of this node.
fn load_partitions(
    leader: MetadataLeader,
    data_dirs: DataDirs,
    log_dirs: Arc<LogDirs>,
    image: Arc<ClusterImage>,
    shards: usize,
) -> Result<Loaded, BootError> {
    warn_of_misfits(&image);
    log_start(&image, &log_dirs, shards);
    supervisor::status("recovering the partitions");
    let recovery = Recovery {
        log_dirs: &log_dirs,
        image: &image,
        shards,
        now: clock::now(),
    };
    let recovered = broker_state::recovering(|| {
        let waiting = recover::groups::place(&recovery);
        waiting.and_then(|waiting| recovery.run(&waiting))
    });
    let recovered = recovered.map_err(BootError::Recovery)?;
    log_recovered(&recovered, recovery.now);
    Ok(Loaded {
        data_dirs,
        leader,
        image,
        log_dirs,
        recovered,
    })
}

fn log_start(image: &ClusterImage, log_dirs: &LogDirs, shards: usize) {
    let (version, node_id) = (env!("CARGO_PKG_VERSION"), image.settings().node_id.get());
    let (cluster_id, topics) = (image.cluster_id(), image.topics().len());
    let commit = crate::node::build_info::commit();
    tracing::info!(
        version, commit, node_id, cluster_id, shards, topics, "starting"
    );
    for log_dir in log_dirs.iter().filter(|it| !it.was_clean && topics > 0) {
        tracing::info!(
            directory = %log_dir.path.display(),
            "found no clean shutdown marker: checking the newest records of each partition"
        );
    }
}

fn log_recovered(recovered: &[Vec<RecoveredPartition>], began: Now) {
    let all = || recovered.iter().flatten();
    tracing::info!(
        partitions = all().count(),
        checked = all().filter(|it| it.was_scanned).count(),
        bytes = all().map(|it| it.state.log().size_bytes()).sum::<u64>(),
        ms = clock::now().mono.0 - began.mono.0,
        "opened the partitions"
    );
}

/// Reads the cluster's state, and writes the changes of this start.
fn open_metadata(
    data_dirs: &DataDirs,
    log_dirs: &LogDirs,
    settings: &Arc<BrokerConfig>,
    broker: Broker,
    shards: usize,
) -> Result<(MetadataLog, Arc<ClusterImage>), BootError> {
    let data_dir = data_dirs.metadata();
    let directory = data_dir.path.join(METADATA_DIRECTORY);
    let shards = u16::try_from(shards).unwrap_or(u16::MAX);
    let empty = ClusterImage::empty(settings.clone());
    let empty = empty.on_node(&data_dirs.cluster_id, broker, data_dir.id, shards);
    let empty = empty.with_log_dirs(log_dirs.iter().map(|it| it.id).collect());
    let now = clock::now().wall;
    let loaded = MetadataLog::load(&directory, empty, now)?;
    metadata_end::check(data_dirs, loaded.end())?;
    check_settings(loaded.image())?;
    recover::nameless::name_all(log_dirs, loaded.image())?;
    let paths = log_dirs.iter().map(|it| (it.id, &*it.path));
    let places = places::find(paths, loaded.image())?;
    let is_emptied = warn_of_lost(log_dirs, loaded.image(), &places);
    // Whatever refuses the start comes before this, so that the next start still finds the marks.
    data_dirs.begin()?;
    let is_new = loaded.image().features().is_empty();
    let (mut log, image) = loaded.lead(now)?;
    log.record_end_in(metadata_end::files(data_dirs));
    let is_clean = data_dirs.was_clean() && !is_emptied;
    let mut records = start(&image, is_clean, fresh_id());
    records.extend(relocate(&image, &places));
    records.extend(image.new_decoy_key(crate::io::random::text));
    let mut image = image.apply(&records)?;
    let batches = records.chunks(PARTITIONS_PER_REQUEST_MAX);
    log.append(&batches.map(<[_]>::to_vec).collect::<Vec<_>>(), now)?;
    if !is_new {
        let skip = vec![skip_producer_ids(&image, now)];
        image = image.apply(&skip)?;
        log.append_for_start(skip, now)?;
    }
    Ok((log, Arc::new(image)))
}

/// Checks the settings that were changed at run time.
fn check_settings(image: &ClusterImage) -> Result<(), BootError> {
    let checked = image.settings().check_stored_settings();
    checked.map_err(|why| BootError::Protection(why.to_string()))
}

/// Says which partitions have no files any more. Returns true if some of them may begin empty.
fn warn_of_lost(log_dirs: &LogDirs, image: &ClusterImage, places: &Places) -> bool {
    let emptied = places::emptied(log_dirs, image, places);
    if let Some(first) = emptied.first() {
        tracing::warn!(
            partitions = emptied.len(), %first,
            "partitions had records, but their directories are missing: unless other replicas have the records, or you removed them on \
             purpose, stop the broker and restore them"
        );
    }
    let hasty = places::moved_after_crash(log_dirs, image, places);
    if let Some(first) = hasty.first() {
        tracing::error!(
            partitions = hasty.len(), %first,
            "partitions were moved after a crash, and their former data directory is not in log.dirs: unless `ringlog log replay` has \
             run there, they may lack their newest records. Stop the broker before they receive new records, and add that directory \
             again"
        );
    }
    let lost = image.lost(places);
    let is_replaced = image.has_new_log_dir();
    if let Some(first) = lost.first() {
        let outcome = match is_replaced {
            true => "they start empty in the new directory",
            false => "they are offline until you add it again or replace it",
        };
        tracing::error!(
            partitions = lost.len(), %first,
            "the data directory of some partitions is not in log.dirs: {outcome}"
        );
    }
    !emptied.is_empty() || is_replaced && !lost.is_empty()
}

/// Logs stored settings without effect, and the topics whose settings would now be refused for a new topic.
fn warn_of_misfits(image: &ClusterImage) {
    if let Some(line) = image.settings().stored_without_effect() {
        tracing::warn!("{line}");
    }
    let mut misfits = image.misfits();
    for (topic, why) in misfits.by_ref().take(TOPICS_NAMED_MAX) {
        tracing::warn!(
            topic = %topic.name,
            "the topic has settings that this release rejects for new topics, but keeps using them: {why}"
        );
    }
    let others = misfits.count();
    if others > 0 {
        tracing::warn!(
            topics = others,
            "more topics have settings that this release rejects for new topics"
        );
    }
}
