//! Starts the broker of a cluster, and the controller in its process, if it has one.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::sync::Arc;
use std::time::Duration;

use super::data_dir::read_meta;
use super::data_dirs::{DataDirs, DataPaths};
use super::recover::groups::note_placed;
use super::recover::{METADATA_DIRECTORY, places, suspects};
use super::{
    BootError, Loaded, check_settings, load_partitions, quorum, replay_journals, warn_of_indirect,
    warn_of_lost,
};
use crate::base::NodeId;
use crate::control::member::position::PositionFile;
use crate::control::member::{Member, MemberError, Registration, ask_for_cluster, find_cluster};
use crate::control::run::MetadataLeader;
use crate::control::voter::{Voter, committed_position};
use crate::io::supervisor;
use crate::io::worker::{block_on, within};
use crate::kraft::is_supported;
use crate::limits::CONTROLLER_ANSWER_MS_MAX;
use crate::metadata::config::BrokerConfig;
use crate::metadata::controller::min_insync_feature;
use crate::metadata::{Broker, ClusterImage, Places, own_incarnation, quick_incarnation};
use crate::node::ids::fresh_id;
use crate::node::journal_folder;
use crate::node::log_dirs::LogDirs;

/// Reads the cluster's state, registers the broker, and recovers its replicas. The broker leads nothing before it is ready.
pub(crate) fn join(
    config: BrokerConfig,
    broker: Broker,
    shards: usize,
    mut voter: Option<&mut Voter>,
) -> Result<Loaded, BootError> {
    supervisor::status(quorum::WAITING);
    let config = Arc::new(config);
    let cluster = || block_on(cluster_of(&config, voter.as_deref()));
    let joining = Joining::begin(&config, broker, shards, cluster)?;
    let loaded = block_on(joining.enter(&config, voter.as_deref_mut()))?;
    if let Some(voter) = voter {
        block_on(voter.await_vote());
    }
    supervisor::status("waiting for the controllers to unfence the broker");
    Ok(loaded)
}

/// Waits for the id of the cluster, for a node with empty directories.
pub(crate) async fn cluster_of(config: &BrokerConfig, voter: Option<&Voter>) -> String {
    match voter {
        Some(voter) => voter.find_cluster().await,
        None => find_cluster(config).await,
    }
}

/// A broker on its way into a cluster, with its data directories.
pub(crate) struct Joining {
    broker: Broker,
    shards: usize,
    data_dirs: DataDirs,
    log_dirs: Arc<LogDirs>,
    /// The image of this node without topics.
    empty: ClusterImage,
}

impl Joining {
    /// Locks the data directories. `cluster` returns the cluster's id, if the directories are new.
    pub(crate) fn begin(
        config: &Arc<BrokerConfig>,
        broker: Broker,
        shards: usize,
        cluster: impl FnOnce() -> String,
    ) -> Result<Joining, BootError> {
        let paths = DataPaths::of(config);
        let data_dirs = DataDirs::open_in(&paths, config.node_id, cluster, fresh_id)?;
        warn_of_indirect(&data_dirs);
        let left = data_dirs
            .iter()
            .flat_map(|it| journal_folder::left(&it.path));
        let mut restored: BTreeSet<_> = left.collect();
        let written = replay_journals(&data_dirs, shards)?;
        let log_dirs = Arc::new(data_dirs.log_dirs());
        restored.retain(|id| written.contains(id) && log_dirs.with_unreplayed(*id).is_none());
        *log_dirs.restored() = restored;
        let ids = log_dirs.iter().map(|it| it.id).collect();
        let empty = ClusterImage::empty(config.clone());
        let count = u16::try_from(shards).unwrap_or(u16::MAX);
        let directory = data_dirs.metadata().id;
        let empty = empty.on_node(&data_dirs.cluster_id, broker.clone(), directory, count);
        Ok(Joining {
            broker,
            shards,
            data_dirs,
            log_dirs,
            empty: empty.with_log_dirs(ids),
        })
    }

    /// Starts the controller, if the node has one, and waits until the cluster knows the broker.
    pub(crate) async fn enter(
        self,
        config: &BrokerConfig,
        voter: Option<&mut Voter>,
    ) -> Result<Loaded, BootError> {
        let file = position_file(config);
        let mut member = Member::resume(config, &self.data_dirs.cluster_id, file.clone())?;
        if let Some(voter) = voter {
            voter.begin(quorum::settle_in(&self.data_dirs)?, Some(member.cluster()))?;
        }
        let image = member.catch_up(&self.empty).await?;
        let (places, registration) = self.take_stock(&image)?;
        supervisor::status("waiting for the controllers to register the broker");
        member.register(registration)?;
        let image = member.settle(&self.empty, image).await?;
        member.guard_cluster(config, file.path)?;
        self.load(member, image, &places)
    }

    /// Finds the replicas on the disks. The registration says whether they are complete.
    fn take_stock(&self, image: &ClusterImage) -> Result<(Places, Registration), BootError> {
        check_settings(image)?;
        super::recover::nameless::name_all(&self.log_dirs, image)?;
        let paths = self.log_dirs.iter().map(|it| (it.id, &*it.path));
        let mut places = places::find(paths, image)?;
        let is_emptied = warn_of_lost(&self.log_dirs, image, &places);
        let was_clean = self.data_dirs.was_clean();
        let clean_epoch = self.data_dirs.broker_epoch().filter(|_| was_clean);
        suspects::note_rolled_back(&self.log_dirs, image, clean_epoch);
        places::note_incomplete(&self.log_dirs, image, &mut places);
        self.data_dirs.begin()?;
        let registration = Registration {
            broker: self.broker.clone(),
            incarnation: match image.settings().beats_quickly() {
                true => quick_incarnation(fresh_id()),
                false => own_incarnation(fresh_id()),
            },
            log_dirs: self.log_dirs.clone(),
            previous_epoch: clean_epoch.filter(|_| !is_emptied),
            min_insync: min_insync_feature(image.static_settings()),
        };
        suspects::note_start(&self.log_dirs, image, registration.incarnation)?;
        Ok((places, registration))
    }

    /// Recovers the replicas.
    fn load(
        self,
        member: Member,
        image: ClusterImage,
        places: &Places,
    ) -> Result<Loaded, BootError> {
        let image = Arc::new(image.with_places(places).spread_anew());
        // Only early releases of Ringlog have misplaced groups, and they were never in a cluster.
        note_placed(&self.log_dirs).map_err(BootError::Recovery)?;
        load_partitions(
            MetadataLeader::Cluster(member),
            self.data_dirs,
            self.log_dirs,
            image,
            self.shards,
        )
    }
}

/// The newest metadata that the broker has applied. Before its first start in a cluster, the node's own log shows that.
fn position_file(config: &BrokerConfig) -> PositionFile {
    let paths = DataPaths::of(config);
    let mut file = PositionFile::find(paths.log_dirs());
    if file.position.is_none() && config.voter().is_some() {
        file.position = committed_position(&paths.metadata().join(METADATA_DIRECTORY));
    }
    file
}

/// The id of the cluster. If a controller is too old to name it, the data directory does, and each fetch checks it.
pub(super) fn known_cluster(config: &BrokerConfig) -> Result<String, MemberError> {
    block_on(ask_for_cluster(config)).or_else(|error| match &error {
        MemberError::Unreachable { why, .. } if why.kind() == ErrorKind::Unsupported => {
            let known = read_meta(DataPaths::of(config).metadata()).ok().flatten();
            known.map(|it| it.cluster_id).ok_or(error)
        }
        _ => Err(error),
    })
}

/// Reads the cluster's state without joining it.
pub(super) fn read_once(
    config: &BrokerConfig,
    cluster: &str,
    empty: ClusterImage,
) -> Result<ClusterImage, MemberError> {
    // The node may be running. Kafka's leader would count a fetch with its id as that node's, and ends if the id is its own.
    let mut nameless = config.clone();
    nameless.node_id = NodeId(-1);
    let mut member = Member::start(&nameless, cluster)?;
    let patience = Duration::from_millis(CONTROLLER_ANSWER_MS_MAX);
    block_on(within(patience, member.catch_up(&empty))).unwrap_or_else(|| {
        let why = "it sends no metadata: the controllers need a leader, and the broker needs ClusterAction";
        Err(MemberError::Refused(why.to_owned()))
    })
}

/// The same, and checks that the broker could.
pub(crate) fn preview(
    config: &BrokerConfig,
    empty: ClusterImage,
) -> Result<ClusterImage, BootError> {
    let refused = |why: String| Err(MemberError::Refused(why).into());
    let cluster = known_cluster(config)?;
    let known = read_meta(DataPaths::of(config).metadata())?;
    if let Some(known) = known.map(|it| it.cluster_id).filter(|it| *it != cluster) {
        return refused(format!(
            "its cluster id is {cluster}, but the data directory belongs to cluster {known}"
        ));
    }
    let image = read_once(config, &cluster, empty)?;
    let mut features = image.features().iter();
    if let Some((name, level)) = features.find(|(name, level)| !is_supported(name, **level)) {
        return refused(format!(
            "it uses {name} {level}, which this release does not support"
        ));
    }
    if image.has_namesake() {
        let id = config.node_id;
        return refused(format!(
            "broker {id} is already running with other data directories: stop it, or choose another node.id"
        ));
    }
    let listener = &config.inter_broker_listener;
    let is_out_of_reach = |broker: &&Broker| {
        broker.id != config.node_id && broker.endpoints.iter().all(|it| it.listener != *listener)
    };
    if let Some(id) = image.brokers().find(is_out_of_reach).map(|it| it.id) {
        return refused(format!(
            "broker {id} has no listener {listener}, so no replica here could follow it: set inter.broker.listener.name to the same \
             value as on that broker"
        ));
    }
    Ok(image)
}
