//! Follows the metadata log, from whichever controller leads it.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use ringlog_client::blocking::Patience;

use super::causes::LoggedCauses;
use super::connection::{Connection, SOON, is_ringlog};
use super::link::{Cluster, check_code};
use super::position::PositionFile;
use super::{MemberError, News};
use crate::admin::raft::RaftActivity;
use crate::admin::vitals::VoterFigures;
use crate::base::{LeaderEpoch, NodeId, Offset, TopicId};
use crate::io::clock;
use crate::io::worker::sleep;
use crate::kraft::{Heard, ObserveError, Observer, Record, SnapshotName};
use crate::limits::{
    CONTROLLER_RETRY_MS, DIVERGED_RESPONSES_MAX, METADATA_SNAPSHOT_BYTES_MAX,
    OUTDATED_RESPONSES_MAX,
};
use crate::metadata::topic_name::CLUSTER_METADATA;
use crate::protocol::ErrorCode;
use crate::protocol::messages::fetch::{FetchRequest, FetchResponse};
use crate::protocol::messages::fetch_snapshot::{
    FetchSnapshotRequest, FetchSnapshotResponse, SnapshotPartition, SnapshotToFetch, SnapshotTopic,
};

/// The pause after records that are not committed yet. A quorum needs a few milliseconds for that.
const UNCOMMITTED_PAUSE: Duration = Duration::from_millis(2);

/// Records of a snapshot in one response.
const SNAPSHOT_PIECE_BYTES: i32 = 1 << 20;

/// The reasons to leave a controller.
enum Ended {
    /// It does not answer, or cannot continue. Another one may.
    Lost(io::Error),
    /// Another one leads, at this address if it is known.
    Leader(Option<String>),
    /// It leads, but its log lacks records that the broker has applied.
    Diverged,
    /// It leads an epoch that had ended before those records.
    Outdated,
    /// The broker cannot understand the log.
    Fatal(ObserveError),
    /// The broker stops.
    Stopped,
}

impl From<io::Error> for Ended {
    fn from(error: io::Error) -> Ended {
        Ended::Lost(error)
    }
}

/// Counts the responses of leaders that lack the broker's metadata, since the last leader that had it.
#[derive(Default)]
struct Contradictions {
    diverged: u32,
    outdated: u32,
}

impl Contradictions {
    /// Returns true once the broker must stop.
    fn count(&mut self, ended: &Ended, address: &str) -> bool {
        if matches!(ended, Ended::Outdated) {
            self.outdated += 1;
        } else {
            if self.diverged == 0 {
                tracing::warn!(target: "ringlog::control::member::follow", controller = %address, "{}: looking for another controller", ObserveError::Older);
            }
            self.diverged += 1;
        }
        self.diverged >= DIVERGED_RESPONSES_MAX || self.outdated >= OUTDATED_RESPONSES_MAX
    }
}

pub(super) async fn run(cluster: &Cluster, file: PositionFile) {
    let mut observer = Observer::new(cluster.node, &cluster.id);
    if let Some(position) = file.position {
        observer.resume(position);
    }
    let mut contradictions = Contradictions::default();
    let mut turns = cluster.bootstrap.iter().cycle();
    let (mut causes, mut has_ever_read) = (LoggedCauses::default(), false);
    let (mut silent, mut strangers) = (None::<String>, BTreeSet::new());
    loop {
        // A second wait for a silent host would use up the session. So it sits out one round.
        let mut next = || turns.find(|it| silent.take_if(|silent| silent == *it).is_none());
        let address = cluster.active().or_else(|| next().cloned());
        let Some(address) = address else { return };
        let epoch = observer.epoch();
        let (ended, has_read) = follow(cluster, &mut observer, &address).await;
        if has_read {
            causes.clear();
        }
        has_ever_read |= has_read;
        if has_read && !matches!(ended, Ended::Diverged) {
            contradictions = Contradictions::default();
        }
        match ended {
            Ended::Diverged | Ended::Outdated => {
                if contradictions.count(&ended, &address) {
                    cluster.tell(News::Failed(MemberError::Diverged {
                        address,
                        offset: observer.position().map_or(Offset::ZERO, |it| it.end),
                        file: file.path,
                    }));
                    return;
                }
                cluster.lose(&address);
                sleep(Duration::from_millis(CONTROLLER_RETRY_MS)).await;
            }
            Ended::Leader(Some(leader)) if leader != address => cluster.set_active(Some(leader)),
            // It leads, but in another epoch than the request had.
            Ended::Leader(Some(leader)) if observer.epoch() != epoch => {
                cluster.set_active(Some(leader))
            }
            Ended::Leader(_) => {
                cluster.lose(&address);
                cluster.await_successor(None).await;
            }
            Ended::Lost(error) => {
                if causes.is_new(&error) {
                    tracing::warn!(target: "ringlog::control::member::follow", controller = %address, %error, "lost the controller: looking for another one");
                }
                cluster.lose(&address);
                if !has_read {
                    cluster.await_successor(None).await;
                }
                if error.kind() == io::ErrorKind::TimedOut {
                    silent = Some(address);
                }
            }
            // A stray node at one address must not end the brokers of a cluster.
            Ended::Fatal(why @ ObserveError::OtherCluster(_)) => {
                if strangers.insert(address.clone()) {
                    tracing::warn!(target: "ringlog::control::member::follow", controller = %address, "{why}");
                }
                if !has_ever_read && cluster.bootstrap.iter().all(|it| strangers.contains(it)) {
                    cluster.tell(News::Failed(MemberError::Observe(why)));
                    return;
                }
                cluster.lose(&address);
                cluster.await_successor(None).await;
            }
            Ended::Fatal(why) => {
                cluster.tell(News::Failed(MemberError::Observe(why)));
                return;
            }
            Ended::Stopped => return,
        }
    }
}

/// Follows one controller as long as it leads. Also returns whether it has sent records.
async fn follow(cluster: &Cluster, observer: &mut Observer, address: &str) -> (Ended, bool) {
    let mut connection = match cluster.connect(address).await {
        Ok(connection) => connection,
        Err(error) => return (Ended::Lost(error), false),
    };
    observer.reconnect();
    let mut has_read = false;
    loop {
        match step(cluster, observer, &mut connection, address).await {
            Ok(()) if !has_read && observer.unverified().is_none() => {
                has_read = true;
                *cluster.versions() = connection.versions().clone().into();
                cluster.set_active(Some(address.to_owned()));
            }
            Ok(()) => {}
            Err(ended) => return (ended, has_read),
        }
    }
}

async fn step(
    cluster: &Cluster,
    observer: &mut Observer,
    connection: &mut Connection,
    address: &str,
) -> Result<(), Ended> {
    let request = request_of(cluster, observer, connection);
    // A controller in this process hears of a new leader long before a silent one is given up.
    let is_wanted = || cluster.check_active(address);
    let answer = connection
        .call_while(
            &request,
            Patience {
                is_wanted: &is_wanted,
                ..SOON
            },
        )
        .await?;
    let response: FetchResponse<'_> = answer.read()?;
    let before = observer.end();
    let heard = match observer.take(&response) {
        Err(ObserveError::Older) => return Err(Ended::Diverged),
        Err(why @ ObserveError::Refused(code)) => {
            if code == ErrorCode::ClusterAuthorizationFailed {
                check_code(code.code())?;
            }
            return Err(Ended::Lost(io::Error::other(why)));
        }
        heard => heard.map_err(Ended::Fatal)?,
    };
    let news = match heard {
        // Only the leader's own word counts, because a follower that is cut off may name a leader that is long gone.
        Heard::Leader(Some(leader)) if leader == address => {
            if observer.adopt_leader_epoch(&response) {
                return Err(Ended::Leader(Some(leader)));
            }
            return Err(Ended::Outdated);
        }
        Heard::Leader(address) => return Err(Ended::Leader(address)),
        Heard::Records {
            records,
            end,
            is_current,
        } => {
            note_vitals(cluster, observer, &response, before);
            if records.is_empty() && !is_current {
                sleep(UNCOMMITTED_PAUSE).await;
                return Ok(());
            }
            if is_current {
                cluster.vitals.hear(clock::now().mono);
            }
            // Kafka's controllers write two empty records a second, which are not worth a sync.
            if records.iter().any(|it| !matches!(it, Record::NoOp(_))) {
                cluster.position.send_replace(observer.position());
            }
            News::Records {
                records,
                end,
                is_current,
            }
        }
        Heard::Snapshot(name) => {
            tracing::info!(
                target: "ringlog::control::member::follow",
                end = name.end.get(),
                "reading a snapshot of the cluster's metadata"
            );
            let (id, epoch) = (Some(cluster.id.as_str()), observer.epoch());
            let bytes = download(id, cluster.node, connection, name, epoch).await?;
            let deletions = match observer.of_skipped_records(name, &response) {
                Some(skipped) => read_deletions(cluster, connection, skipped, name.end).await?,
                None => Vec::new(),
            };
            let records = observer.take_snapshot(name, &bytes).map_err(Ended::Fatal)?;
            cluster.tell(News::Snapshot {
                records,
                end: name.end,
            });
            News::EarlierDeletions(deletions)
        }
    };
    match cluster.tell(news) {
        true => Ok(()),
        false => Err(Ended::Stopped),
    }
}

/// Updates the Raft metrics after a fetch from the offset `before`. If this process also runs a controller, the controller does that.
fn note_vitals(
    cluster: &Cluster,
    observer: &Observer,
    response: &FetchResponse<'_>,
    before: Offset,
) {
    if cluster.is_voter {
        return;
    }
    let mut partitions = response.responses.iter().flat_map(|it| &it.partitions);
    let leader = partitions.next().map(|it| it.current_leader.leader_id);
    let (now, end) = (clock::now().mono, observer.end().get());
    let figures = VoterFigures {
        leader: leader.filter(|id| *id >= 0),
        epoch: observer.epoch().get(),
        // An observer takes only committed records.
        committed: end,
        end,
        ..VoterFigures::default()
    };
    let activity = RaftActivity {
        fetched_records: end.abs_diff(before.get()),
        ..RaftActivity::default()
    };
    cluster.vitals.note_observer(now, figures);
    cluster.vitals.note_activity(now, activity);
}

/// The topics that the log deletes, at least up to `until`. A snapshot does not show deletions, so the start would keep their
/// directories as strays. That is safe, so any unexpected response only ends the search.
async fn read_deletions(
    cluster: &Cluster,
    connection: &mut Connection,
    mut observer: Observer,
    until: Offset,
) -> io::Result<Vec<TopicId>> {
    let (mut deleted, mut position) = (Vec::new(), Offset::ZERO);
    while position < until {
        let request = request_of(cluster, &observer, connection);
        let answer = connection.call(&request).await?;
        match observer.take(&answer.read()?) {
            Ok(Heard::Records { records, end, .. }) if end > position => {
                deleted.extend(records.iter().filter_map(|record| match record {
                    Record::RemoveTopic(it) => Some(it.topic_id),
                    _ => None,
                }));
                position = end;
            }
            _ => break,
        }
    }
    Ok(deleted)
}

/// A broker that is also a static voter fetches from Kafka without a replica id. Kafka would otherwise mistake the broker's offset
/// for the voter's offset.
fn request_of<'a>(
    cluster: &Cluster,
    observer: &'a Observer,
    connection: &Connection,
) -> FetchRequest<'a> {
    let mut request = observer.request();
    if cluster.is_static_voter && !is_ringlog(connection.versions()) {
        request.replica_state.replica_id = -1;
    }
    request
}

/// Reads a whole snapshot, in pieces.
pub(in crate::control) async fn download(
    cluster_id: Option<&str>,
    node: NodeId,
    connection: &mut Connection,
    name: SnapshotName,
    epoch: LeaderEpoch,
) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    loop {
        let partition = SnapshotPartition {
            partition: 0,
            current_leader_epoch: epoch.get(),
            snapshot_id: SnapshotToFetch {
                end_offset: name.end.get(),
                epoch: name.epoch.get(),
            },
            position: bytes.len() as i64,
            ..SnapshotPartition::default()
        };
        let answer = connection
            .call(&FetchSnapshotRequest {
                cluster_id,
                replica_id: node.get(),
                max_bytes: SNAPSHOT_PIECE_BYTES,
                topics: vec![SnapshotTopic {
                    name: CLUSTER_METADATA,
                    partitions: vec![partition],
                }],
            })
            .await?;
        let response: FetchSnapshotResponse<'_> = answer.read()?;
        let mut pieces = response.topics.iter().flat_map(|topic| &topic.partitions);
        let piece = pieces.next().filter(|it| it.error_code == 0);
        let piece = piece.ok_or_else(|| {
            io::Error::other("the controller rejected the request for its metadata snapshot")
        })?;
        let size = usize::try_from(piece.size).unwrap_or(usize::MAX);
        if size > METADATA_SNAPSHOT_BYTES_MAX {
            return Err(io::Error::other(format!(
                "a metadata snapshot of {size} bytes"
            )));
        }
        let part = piece
            .unaligned_records
            .map_or(&[][..], |records| records.inline());
        bytes.extend_from_slice(part);
        if bytes.len() >= size {
            return Ok(bytes);
        }
        if part.is_empty() {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
}
