//! The cluster's state after the committed batches, and the checks of a controller's start.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use thiserror::Error;

use super::shared::endpoint;
use crate::base::{LeaderEpoch, NodeId, Offset, TopicId};
use crate::control::metadata_log::replicated::{Found, GUEST_MARK};
use crate::control::metadata_log::{MetadataLogError, check_levels};
use crate::io::files::is_shortage;
use crate::kraft::{BatchPosition, Record, Replay};
use crate::metadata::ClusterImage;
use crate::metadata::config::BrokerConfig;
use crate::metadata::controller::NAMED_VOTERS_SINCE;
use crate::quorum::log::{Log, Snapshot};

/// The place of a controller's data.
#[derive(Clone, Debug)]
pub struct Home {
    /// The folder of the metadata log.
    pub path: PathBuf,
    /// The id of its data directory.
    pub directory: TopicId,
    pub cluster_id: String,
    /// True if the node has partitions. Without a metadata log, it must then not found a cluster, which would delete them.
    pub has_partitions: bool,
}

/// The reasons why a controller cannot start, or go on.
#[derive(Debug, Error)]
pub enum VoterError {
    #[error(
        "{0}. If the other controllers have a leader, move this folder away instead: it is then copied from them"
    )]
    Damaged(MetadataLogError),
    #[error(transparent)]
    Log(MetadataLogError),
    #[error("the metadata log {} is from an early release: start it once as a single node, which upgrades it", .0.display())]
    Early(PathBuf),
    /// Two different majorities could each elect a leader.
    #[error(
        "the cluster's voters are the nodes {stored}, but controller.quorum.voters has {given}: restore that setting. {}",
        voters_advice(stored)
    )]
    OtherVoters { stored: String, given: String },
    #[doc(hidden)]
    #[error(
        "the metadata has diverged: node {leader} leads the controllers in epoch {epoch}, but lacks changes that {} has committed, at \
         or before offset {offset}. The other controllers seem to run on empty or old volumes, so this node stops and keeps its \
         files as they are. See docs/reference/incidents.md to decide which state to keep. To give up this node's changes and records, move all \
         its data directories away",
        path.display()
    )]
    Diverged {
        path: PathBuf,
        leader: NodeId,
        epoch: LeaderEpoch,
        offset: Offset,
    },
    #[error(
        "adding controllers requires metadata.version 3.9 or later: start the node with its previous settings, and run \
         kafka-features.sh upgrade"
    )]
    TooOldToGrow,
    #[error("cannot write the metadata log {}: {why}", path.display())]
    Write { path: PathBuf, why: io::Error },
    #[error("internal error: the controller cannot begin its epoch: {0}")]
    Office(String),
    #[error("cannot start the controller's threads: {0}")]
    Threads(io::Error),
}

/// How to change the voters. `stored` is their list, with commas between the node ids.
fn voters_advice(stored: &str) -> &'static str {
    if stored.contains(',') {
        "To change the voters, raise kraft.version to 1 and use `ringlog cluster voter`, as docs/operate/dynamic-quorum.md describes. If most \
         voters are lost, use `ringlog quorum recover`"
    } else {
        "To expand a single node into a cluster, remove the setting, and list all nodes in controller.quorum.bootstrap.servers"
    }
}

impl From<MetadataLogError> for VoterError {
    fn from(why: MetadataLogError) -> VoterError {
        use MetadataLogError::{Damaged, Gap, Missing};
        match why {
            Damaged { .. } | Gap { .. } | Missing { .. } => VoterError::Damaged(why),
            _ => VoterError::Log(why),
        }
    }
}

impl VoterError {
    /// True if the disk is full, or descriptors are lacking. Both may pass.
    pub(super) fn is_shortage(&self) -> bool {
        matches!(self, VoterError::Write { why, .. } | VoterError::Log(MetadataLogError::Io { why, .. }) if is_shortage(why))
    }
}

#[derive(Clone)]
pub(super) struct State {
    pub image: Arc<ClusterImage>,
    replay: Replay,
}

impl State {
    pub(super) fn empty(config: &Arc<BrokerConfig>, cluster_id: &str) -> State {
        State {
            image: Arc::new(ClusterImage::empty(config.clone()).of_controller(cluster_id)),
            replay: Replay::default(),
        }
    }

    /// The offset after the last batch that it has.
    pub(super) fn end(&self) -> Offset {
        Offset(self.image.version())
    }

    pub(super) fn in_transaction(&self) -> bool {
        self.replay.in_transaction()
    }

    /// Takes an image that this node has made as the leader.
    pub(super) fn skip_to(&mut self, image: Arc<ClusterImage>) {
        (self.image, self.replay) = (image, Replay::default());
    }

    /// Applies the log up to an offset.
    pub(super) fn advance(
        &mut self,
        log: &Log,
        to: Offset,
        path: &Path,
    ) -> Result<(), MetadataLogError> {
        let unreadable = |why| MetadataLogError::Record {
            path: path.to_owned(),
            why,
        };
        let (mut image, mut end) = (self.image.clone(), self.end());
        if let Some(snapshot) = log.snapshot().filter(|it| it.name.end > end) {
            self.replay = Snapshot::read(snapshot.name, snapshot.bytes.clone())
                .map_err(unreadable)?
                .1;
            (image, end) = (Arc::new(image.emptied()), snapshot.name.end);
        }
        for batch in log.read(end, to, usize::MAX) {
            self.replay.push(batch.decode().map_err(unreadable)?);
            end = batch.end;
        }
        if end > self.end() {
            let image = image.apply_until(&self.replay.take(), end);
            let image = image.map_err(|why| MetadataLogError::Apply {
                path: path.to_owned(),
                why,
            })?;
            check_levels(image.features().iter().map(|(name, level)| (name, *level)))?;
            self.image = Arc::new(image.led_in(log.last_epoch(), log.quorum_at(end).directory()));
        }
        Ok(())
    }
}

/// A directory that a controller may use.
pub(super) struct Opening {
    pub found: Found,
    /// The voters, as long as the log names none.
    pub settled: Vec<NodeId>,
    pub state: State,
    /// The state after the whole log. After Kafka, nothing says how much of it is committed, but its ACLs must count at once.
    pub whole: Arc<ClusterImage>,
}

impl Opening {
    pub(super) fn read(
        config: &Arc<BrokerConfig>,
        path: &Path,
        cluster_id: &str,
    ) -> Result<Opening, VoterError> {
        let found = Found::read(path)?.ok_or_else(|| VoterError::Early(path.to_owned()))?;
        let formatted = found.first.iter().filter_map(|record| match record {
            Record::FeatureLevel(it) => Some((&it.name, it.feature_level)),
            _ => None,
        });
        check_levels(formatted)?;
        let log = &found.kept.log;
        let mut state = State::empty(config, cluster_id);
        state.advance(log, found.kept.committed.max(log.assured()), path)?;
        let mut whole = state.clone();
        whole.advance(log, log.end(), path)?;
        let settled = settled(config, &found, state.end(), &whole.image)?;
        Ok(Opening {
            found,
            settled,
            state,
            whole: whole.image,
        })
    }
}

fn settled(
    config: &BrokerConfig,
    found: &Found,
    committed: Offset,
    image: &ClusterImage,
) -> Result<Vec<NodeId>, VoterError> {
    let [mut given, mut stored] = [config.controllers.clone(), found.settled.clone()];
    given.sort_unstable();
    stored.sort_unstable();
    let log = &found.kept.log;
    let named = log.quorum().voters();
    if given.is_empty() && !named.is_empty() && log.quorum_at(committed).voters().is_empty() {
        // The first voters of a log are those that the settings had. They must still commit that record.
        return Ok(named.iter().map(|it| NodeId(it.voter_id)).collect());
    }
    if !named.is_empty() || stored.is_empty() || stored == given {
        return Ok(given);
    }
    if given.is_empty() && stored == [config.node_id] {
        // The only voter can move its name into the log by itself.
        return match image.metadata_version() >= NAMED_VOTERS_SINCE {
            true => Ok(stored),
            false => Err(VoterError::TooOldToGrow),
        };
    }
    let listed = |nodes: &[NodeId]| {
        Some(Vec::from_iter(nodes.iter().map(NodeId::to_string)).join(", "))
            .filter(|it| !it.is_empty())
    };
    let [stored, given] =
        [&stored, &given].map(|it| listed(it).unwrap_or_else(|| "none".to_owned()));
    Err(VoterError::OtherVoters { stored, given })
}

/// Reads a controller's folder as its start would, and changes nothing. Returns the state after its whole log.
pub fn check(config: &BrokerConfig, path: &Path) -> Result<Arc<ClusterImage>, VoterError> {
    Ok(Opening::read(&Arc::new(config.clone()), path, "")?.whole)
}

/// The records that `kafka-storage.sh format` has left in this folder for the first leader.
pub fn formatted_records(path: &Path) -> Vec<Record> {
    let found = Found::read(path).ok().flatten();
    found.map(|it| it.first).unwrap_or_default()
}

/// The last batch that the log in this folder knows as committed.
pub fn committed_position(path: &Path) -> Option<BatchPosition> {
    let kept = Found::read(path).ok()??.kept;
    kept.log.position_before(kept.committed)
}

/// The addresses of the voters that the log in this folder names. Empty if it names none, or cannot be read.
pub fn logged_voters(path: &Path, listener: &str) -> Vec<String> {
    let found = Found::read(path).ok().flatten();
    let voters = found.iter().flat_map(|it| it.kept.log.quorum().voters());
    let endpoints =
        voters.filter_map(|it| it.endpoints.iter().min_by_key(|it| it.name != listener));
    endpoints
        .map(|it| endpoint(&it.name, &it.host, it.port).address())
        .collect()
}

/// The file in this folder that keeps the controller from voting, if it exists.
pub fn guest_mark(path: &Path) -> Option<PathBuf> {
    let mark = path.join(GUEST_MARK);
    mark.exists().then_some(mark)
}

/// True if the controller with this folder has a vote. One that has lost its disk has none at first, although the log names its id.
pub fn has_vote(path: &Path, node: NodeId, directory: Option<TopicId>) -> Result<bool, VoterError> {
    let found = Found::read(path)?.ok_or_else(|| VoterError::Early(path.to_owned()))?;
    let voters = found.kept.log.quorum().voters();
    let mut own = voters.iter().filter(|it| it.voter_id == node.get());
    let is_named = voters.is_empty()
        || own
            .any(|it| it.voter_directory_id.is_zero() || Some(it.voter_directory_id) == directory);
    Ok(is_named && !found.kept.has_guest_mark)
}
