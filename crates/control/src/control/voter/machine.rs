//! All that the controller's thread owns. `turn` runs it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use tokio::sync::oneshot::Sender;

use super::chores::Chores;
use super::founding;
use super::limits::{NO_LEADER_WARNING_MS, REPEATED_WARNING_MS};
use super::links::Links;
use super::office::Office;
use super::sessions::Sessions;
use super::shared::{Call, Frame, Shared};
use super::state::{Home, Opening, State, VoterError};
use crate::admin::raft::RaftActivity;
use crate::base::{LeaderEpoch, LogLimit, MonoMs, NodeId, Now, Offset, TimestampMs, TopicId};
use crate::control::member::link::Cluster;
use crate::control::metadata_log::replicated::ReplicatedLog;
use crate::io::worker::spawn;
use crate::io::{clock, random};
use crate::kraft::Record;
use crate::limits::{REFUSAL_LOG_LINES_MAX, STORY_WINDOW_MS};
use crate::metadata::config::Listener;
use crate::quorum::message::Peer;
use crate::quorum::replica::Replica;
use crate::quorum::timers::SyncTimes;

/// What another controller has said of itself.
pub(super) struct Contact {
    /// Zero for Kafka.
    pub directory: TopicId,
    pub endpoints: Vec<Listener>,
    /// The connection of its last message, while that is open.
    pub connection: Option<u64>,
    pub heard: MonoMs,
    /// The time of its last response, which shows that this node reaches it.
    pub answered: Option<MonoMs>,
    /// Since then, it has called with the same directory and the same addresses.
    pub since: MonoMs,
    /// How long a sync takes on its disk.
    pub sync_ms: u64,
    pub is_ringlog: bool,
    pub wants_to_vote: bool,
}

/// The last fetch of a node.
pub(super) struct Fetcher {
    pub directory: TopicId,
    /// True for a broker of Ringlog, whose fetch says nothing about the controller with its id.
    pub is_broker: bool,
    pub offset: Offset,
    pub fetched: Now,
    /// The last time at which it had all committed records.
    pub caught_up: Option<TimestampMs>,
}

/// A fetch that has no answer yet.
pub(super) struct Parked {
    pub call: Call,
    pub arrived: MonoMs,
    /// What an answer depends on, at the last look: the committed offset, the epoch, the leader, and whether it is active.
    pub seen: Option<(Offset, LeaderEpoch, Option<NodeId>, bool)>,
    pub deadline: MonoMs,
}

/// What only the active controller has.
pub(super) struct Active {
    pub office: Office,
    pub sessions: Sessions,
    pub chores: Chores,
}

/// Delays the warning that the leader is lost, so that a planned handover logs none.
#[derive(Default)]
pub(super) struct NoLeaderWarning {
    had_leader: bool,
    due: Option<MonoMs>,
}

impl NoLeaderWarning {
    /// Returns true once for each loss of the leader that lasts [`NO_LEADER_WARNING_MS`].
    pub(super) fn take_due(&mut self, has_leader: bool, now: MonoMs) -> bool {
        if std::mem::replace(&mut self.had_leader, has_leader) != has_leader {
            self.due = (!has_leader).then(|| now.plus_ms(NO_LEADER_WARNING_MS));
        }
        self.due.take_if(|it| now >= *it).is_some()
    }
}

pub(super) struct Machine {
    pub shared: Arc<Shared>,
    pub home: Home,
    pub replica: Replica,
    pub state: State,
    pub active: Option<Active>,
    pub now: Now,
    pub links: Links,
    /// The voters, as long as the log names none.
    pub settled: Vec<NodeId>,
    /// The other controllers that have called.
    pub contacts: BTreeMap<NodeId, Contact>,
    pub fetchers: BTreeMap<NodeId, Fetcher>,
    pub parked: Vec<Parked>,
    /// Answers that wait for the writes of this turn.
    pub answers: Vec<(Call, Frame)>,
    pub refusals: LogLimit<REFUSAL_LOG_LINES_MAX, STORY_WINDOW_MS>,
    pub twin_warnings: LogLimit<1, REPEATED_WARNING_MS>,
    /// The earliest time for the next fetch from a leader that runs Kafka.
    pub next_foreign_fetch: MonoMs,
    /// The connection of the leader's last message, while it is open.
    pub leader_connection: Option<u64>,
    pub files: ReplicatedLog,
    pub sync_times: SyncTimes,
    pub last_sync: MonoMs,
    /// The epoch in which the quorum was last recovered from one node, or 0.
    pub recovery_epoch: LeaderEpoch,
    /// The records for the first leader.
    pub first: Vec<Record>,
    pub broker: Option<Arc<Cluster>>,
    /// The leader at the end of the last turn, and the last other node that was one.
    pub leader: Option<NodeId>,
    pub predecessor: Option<NodeId>,
    pub no_leader_warning: NoLeaderWarning,
    /// True if the log has said last that this controller is a voter.
    pub has_told_vote: bool,
    /// The address of the leader, as another controller has named it last.
    pub rumour: Option<String>,
    pub probing: BTreeSet<NodeId>,
    pub ticks: usize,
    /// The records since the metrics were last updated.
    pub activity: RaftActivity,
    /// The bytes of the batches since the last snapshot began. `None` while it is written.
    pub unsaved_bytes: Option<u64>,
    /// Who waits for the end, and when that comes at the latest.
    pub stopping: Option<(Sender<()>, MonoMs)>,
}

impl Machine {
    pub(super) fn open(
        shared: Arc<Shared>,
        home: Home,
        broker: Option<Arc<Cluster>>,
    ) -> Result<Machine, VoterError> {
        let Opening {
            found,
            settled,
            state,
            whole,
        } = Opening::read(&shared.config, &home.path, &home.cluster_id)?;
        shared.note_formatted(&found.first);
        let files = ReplicatedLog::open(&home.path, &found).map_err(|why| VoterError::Write {
            path: home.path.clone(),
            why,
        })?;
        let visit = u32::from_ne_bytes(random::bytes()).max(1);
        let (process, now) = (
            Peer {
                node: shared.node(),
                directory: home.directory,
                visit,
            },
            clock::now(),
        );
        let wants_to_vote = shared.config.joins_quorum().unwrap_or(found.is_newcomer);
        let bytes = found
            .kept
            .log
            .from(Offset::ZERO)
            .map(|it| it.bytes.len() as u64)
            .sum();
        let machine = Machine {
            replica: Replica::new(process, settled.clone(), found.kept, now.wall),
            links: Links::new(shared.clone(), found.recovery_epoch),
            shared,
            home,
            state,
            active: None,
            now,
            settled,
            contacts: BTreeMap::new(),
            fetchers: BTreeMap::new(),
            parked: Vec::new(),
            answers: Vec::new(),
            refusals: LogLimit::default(),
            twin_warnings: LogLimit::default(),
            next_foreign_fetch: now.mono,
            leader_connection: None,
            files,
            sync_times: SyncTimes::default(),
            last_sync: now.mono,
            recovery_epoch: found.recovery_epoch,
            first: found.first,
            broker,
            leader: None,
            predecessor: None,
            no_leader_warning: NoLeaderWarning::default(),
            has_told_vote: false,
            rumour: None,
            probing: BTreeSet::new(),
            ticks: 0,
            activity: RaftActivity::default(),
            unsaved_bytes: Some(bytes),
            stopping: None,
        };
        let (shared, voters) = (machine.shared.clone(), machine.replica.voters());
        shared.image.send_replace(whole);
        shared.wants_to_vote.store(wants_to_vote, Ordering::Relaxed);
        shared
            .has_first_voters
            .store(!voters.is_empty(), Ordering::SeqCst);
        shared.is_fresh.store(machine.is_fresh(), Ordering::SeqCst);
        let _ = shared.cluster_id.set(machine.home.cluster_id.clone());
        if machine.is_fresh() && machine.replica.is_guest() {
            let others = voters.iter().filter(|it| it.node != shared.node());
            let others = (!voters.is_empty()).then(|| {
                others
                    .filter_map(|it| machine.address_of(it.node))
                    .collect()
            });
            spawn("controller-seek", async move || {
                founding::found(&shared, others).await
            })
            .map_err(VoterError::Threads)?;
        } else if machine.replica.is_fresh() && machine.home.has_partitions {
            tracing::warn!(
                target: "ringlog::control::voter",
                "this node has partitions, but no metadata log: it waits for the cluster's leader, and does not create a new cluster"
            );
        }
        Ok(machine)
    }

    pub(super) fn is_fresh(&self) -> bool {
        self.replica.is_fresh() && !self.home.has_partitions
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lasting_loss_of_the_leader_is_a_warning() {
        let mut warning = NoLeaderWarning::default();
        for (ms, has_leader, expected) in [
            (0, false, false),
            (2_000, false, false),
            (2_100, true, false),
            (3_000, false, false),
            (3_010, true, false),
            (4_500, true, false),
            (5_000, false, false),
            (5_999, false, false),
            (6_000, false, true),
            (9_000, false, false),
            (9_100, true, false),
            (9_200, false, false),
            (10_200, false, true),
        ] {
            assert_eq!(warning.take_due(has_leader, MonoMs(ms)), expected, "{ms}");
        }
    }
}
