//! `ringlog cluster elect --unclean`: elects the replica with the most complete log, after a plan that shows what is lost.

use std::collections::BTreeMap;
use std::process::ExitCode;

use ringlog_client::admin::reassignments::under_way;
use ringlog_client::leaders::{ACCEPT_LOSS, Partition, Place, Topic};
use ringlog_client::routes::by_topic;
use ringlog_client::values::some;
use ringlog_client::{ClientError, Cluster, check};

use super::leadership::elect;
use super::log_ends::{ReplicaLog, read_logs};
use super::moves::reassign;

use crate::commands::table::{Cell, Table};
use crate::commands::{CommandError, NOT_CONFIRMED, ServerArgs};
use crate::io::terminal;
use crate::metadata::most_complete;
use crate::metadata::topic_name::REMOTE_LOG_METADATA;
use crate::protocol::ErrorCode;
use crate::protocol::messages::alter_replica_log_dirs::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic,
};
use crate::protocol::messages::{AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse};

/// The plan for one partition without a leader.
struct UncleanElection {
    place: Place,
    /// All replicas, in their order.
    replicas: Vec<(i32, ReplicaLog)>,
    leader: i32,
    log: ReplicaLog,
}

pub(super) fn run(
    server: &ServerArgs,
    cluster: &mut Cluster,
    topics: &[Topic],
    yes: bool,
) -> Result<ExitCode, CommandError> {
    let plan = UncleanPlan::new(cluster, topics)?;
    server.show(&plan.table(server.json))?;
    if plan.0.is_empty() {
        terminal::note("No partition needs an election that could succeed.");
        return Ok(ExitCode::SUCCESS);
    }
    plan.warnings().into_iter().for_each(terminal::note);
    if !server.confirms(yes) {
        return Ok(ExitCode::from(NOT_CONFIRMED));
    }
    plan.apply(cluster)?;
    Ok(ExitCode::SUCCESS)
}

/// The unclean elections that could succeed in some topics.
pub struct UncleanPlan(Vec<UncleanElection>);

impl UncleanPlan {
    pub fn new(cluster: &mut Cluster, topics: &[Topic]) -> Result<UncleanPlan, ClientError> {
        plan(cluster, topics).map(UncleanPlan)
    }

    pub fn table(&self, is_json: bool) -> Table {
        Table {
            columns: &[
                "topic",
                "partition",
                "leader",
                "new_leader",
                "end_offset",
                "candidates",
                "lost",
            ],
            rows: self.0.iter().map(|it| it.row(is_json)).collect(),
        }
    }

    pub fn warnings(&self) -> Vec<&'static str> {
        let mut warnings = vec![
            "The new leaders may lack acknowledged records, which are then lost. If the missing brokers or disks can return, wait for them.",
        ];
        if self.0.iter().any(|it| it.place.0 == REMOTE_LOG_METADATA) {
            warnings.push(
                "This includes the index of tiered storage. Run `ringlog cluster reindex` afterwards, so that the records in the bucket \
                 are served again.",
            );
        }
        warnings
    }

    pub fn apply(&self, cluster: &mut Cluster) -> Result<(), CommandError> {
        carry_out(cluster, &self.0)
    }
}

fn plan(cluster: &mut Cluster, topics: &[Topic]) -> Result<Vec<UncleanElection>, ClientError> {
    let mut leaderless: Vec<(Place, &Partition)> = Vec::new();
    let mut by_broker = BTreeMap::<i32, Vec<(&str, i32)>>::new();
    for topic in topics {
        for partition in topic.partitions.iter().filter(|it| it.leader < 0) {
            leaderless.push(((topic.name.clone(), partition.index), partition));
            for broker in &partition.replicas {
                let partitions = by_broker.entry(*broker).or_default();
                partitions.push((&topic.name, partition.index));
            }
        }
    }
    let mut logs = BTreeMap::new();
    for (broker, partitions) in by_broker {
        logs.insert(broker, read_logs(cluster, broker, &partitions)?);
    }
    let elections = leaderless.into_iter().filter_map(|(place, partition)| {
        let log = |broker: &i32| logs[broker].get(&place).copied();
        let replicas = partition.replicas.iter();
        let replicas = replicas.map(|it| (*it, log(it).unwrap_or(ReplicaLog::Unknown)));
        let replicas = replicas.collect();
        UncleanElection::new(place, replicas)
    });
    Ok(elections.collect())
}

impl UncleanElection {
    /// `None` if no replica could lead.
    fn new(place: Place, replicas: Vec<(i32, ReplicaLog)>) -> Option<UncleanElection> {
        let known = replicas.iter().filter_map(|it| Some((*it, it.1.known()?)));
        let best = most_complete(known, |(_, log)| (log.end, log.is_intact()));
        let unknown = replicas.iter().find(|it| it.1 == ReplicaLog::Unknown);
        let (leader, log) = match best {
            Some((best, log)) if log.end.offset > 0 || unknown.is_none() => best,
            _ => *unknown?,
        };
        Some(UncleanElection {
            place,
            replicas,
            leader,
            log,
        })
    }

    fn row(&self, is_json: bool) -> Vec<Cell> {
        let end_offset = match self.log.known() {
            Some(log) => Cell::Id(log.end.offset),
            None if is_json => Cell::None,
            None => Cell::text("unknown"),
        };
        let replicas = self.replicas.iter();
        let candidates = Vec::from_iter(replicas.map(|(broker, log)| format!("{broker}: {log}")));
        vec![
            Cell::text(&self.place.0),
            Cell::Count(self.place.1.into()),
            Cell::None,
            Cell::Id(self.leader.into()),
            end_offset,
            Cell::Text(candidates.join("; ")),
            Cell::Text(self.loss()),
        ]
    }

    /// What the partition loses. The records on a missing broker or disk cannot be counted.
    fn loss(&self) -> String {
        let Some(chosen) = self.log.known() else {
            return "unknown".to_owned();
        };
        let (mut losses, mut unseen) = (Vec::new(), Vec::new());
        for (broker, log) in &self.replicas {
            // Kafka's brokers do not say whether they have lost files.
            if !log
                .known()
                .is_some_and(|it| it.is_intact() && it.is_ringlog)
            {
                unseen.push(broker.to_string());
            }
            let Some(other) = log.known().map(|it| it.end) else {
                continue;
            };
            let beyond = usize::try_from(other.offset - chosen.end.offset).unwrap_or(0);
            if beyond > 0 {
                let offsets = some(beyond, "offset");
                losses.push(format!(
                    "at least {offsets} of an older epoch on broker {broker}"
                ));
            }
        }
        if !unseen.is_empty() {
            let noun = if unseen.len() == 1 {
                "broker"
            } else {
                "brokers"
            };
            let (from, brokers) = (chosen.end.offset, unseen.join(", "));
            losses.push(format!(
                "unknown: any records from offset {from} on that {noun} {brokers} had"
            ));
        }
        if losses.is_empty() {
            return "nothing: no replica has later records".to_owned();
        }
        losses.join("; ")
    }

    /// True if the controller knows all logs, and so makes the same choice.
    fn is_left_to_controller(&self) -> bool {
        self.replicas.iter().all(|(_, log)| match log {
            ReplicaLog::Known(log) => log.is_compared,
            ReplicaLog::Unknown => false,
            ReplicaLog::BrokerDown | ReplicaLog::Offline => true,
        })
    }

    /// The replicas with the new leader first, if a controller that compares no logs would elect another one.
    fn needed_order(&self) -> Option<Vec<i32>> {
        let mut replicas = self.replicas.iter();
        let first = replicas.find(|it| it.0 == self.leader || it.1.may_lead())?;
        if first.0 == self.leader || self.is_left_to_controller() {
            return None;
        }
        let mut order = self.order();
        order.sort_by_key(|it| *it != self.leader);
        Some(order)
    }

    fn order(&self) -> Vec<i32> {
        self.replicas.iter().map(|it| it.0).collect()
    }
}

/// Kafka's controllers elect the first replica that is online. So the chosen replica comes first for the time of the election, and
/// its broker brings it online if it has lost its files.
fn carry_out(cluster: &mut Cluster, plan: &[UncleanElection]) -> Result<(), CommandError> {
    cluster.persist();
    let reordered = Vec::from_iter(plan.iter().filter_map(|it| Some((it, it.needed_order()?))));
    if !reordered.is_empty() {
        let moving = under_way(cluster)?;
        if let Some((it, _)) = reordered.iter().find(|it| moving.contains_key(&it.0.place)) {
            let (topic, index) = &it.place;
            return Err(CommandError::Usage(format!(
                "{topic}-{index} is being reassigned, so this controller cannot be made to elect broker {}: stop the brokers of \
                 its other replicas for the election, or name other partitions. Nothing was changed",
                it.leader
            )));
        }
    }
    let orders = Vec::from_iter(reordered.iter().map(|(it, order)| (&it.place, Some(order))));
    let elected = reassign(cluster, &orders)
        .and_then(|()| accept_losses(cluster, plan))
        .and_then(|()| elect_all(cluster, plan));
    let originals = Vec::from_iter(reordered.iter().map(|(it, _)| (&it.place, it.order())));
    let originals = Vec::from_iter(originals.iter().map(|(place, order)| (*place, Some(order))));
    let restored = reassign(cluster, &originals);
    Ok(elected.and(restored)?)
}

/// Has the brokers bring the chosen replicas online that lack records, and waits until the controller knows.
fn accept_losses(cluster: &mut Cluster, plan: &[UncleanElection]) -> Result<(), ClientError> {
    let mut by_broker = BTreeMap::<i32, Vec<(&str, i32)>>::new();
    for it in plan {
        if !it.log.may_lead() && !it.is_left_to_controller() {
            let partitions = by_broker.entry(it.leader).or_default();
            partitions.push((&it.place.0, it.place.1));
        }
    }
    for (broker, partitions) in by_broker {
        let topics = by_topic(&partitions);
        let topics = topics.map(|(name, partitions)| AlterReplicaLogDirTopic { name, partitions });
        let request = AlterReplicaLogDirsRequest {
            dirs: vec![AlterReplicaLogDir {
                path: ACCEPT_LOSS,
                topics: topics.collect(),
            }],
        };
        let what = || format!("accepting the loss of records on broker {broker}");
        let answer = cluster.node(broker)?.send(&request)?;
        let response: AlterReplicaLogDirsResponse<'_> = answer.read()?;
        let mut results = response.results.iter().flat_map(|it| &it.partitions);
        results.try_for_each(|it| check(it.error_code, what))?;
        cluster.retry(|cluster| {
            let logs = read_logs(cluster, broker, &partitions)?;
            let is_done = logs.values().all(ReplicaLog::may_lead);
            is_done.then_some(()).ok_or_else(|| {
                ClientError::not_yet(what(), "the controller does not know of it yet")
            })
        })?;
    }
    Ok(())
}

fn elect_all(cluster: &mut Cluster, plan: &[UncleanElection]) -> Result<(), ClientError> {
    let places = Vec::from_iter(plan.iter().map(|it| it.place.clone()));
    cluster.retry(|cluster| elect(cluster, &places, true).map_err(retry_missing_leader))
}

/// Ringlog's controller rejects an election while it waits for the brokers to report their logs, and a failover restarts that wait.
/// The plan has a live replica for each partition, so this error is retried like a temporary one.
fn retry_missing_leader(error: ClientError) -> ClientError {
    match error {
        ClientError::Refused {
            what,
            why,
            code: Some(ErrorCode::EligibleLeadersNotAvailable),
        } => ClientError::not_yet(what, why),
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::super::log_ends::KnownLog;
    use super::*;
    use crate::metadata::LogEnd;

    fn log(epoch: i32, offset: i64, is_incomplete: bool) -> ReplicaLog {
        ReplicaLog::Known(KnownLog {
            end: LogEnd::new(epoch, offset),
            is_ringlog: true,
            is_incomplete,
            is_damaged: false,
            is_compared: false,
        })
    }

    #[test]
    fn an_election_is_retried_while_the_controller_waits_for_the_logs() {
        for (code, is_retried) in [
            (ErrorCode::EligibleLeadersNotAvailable, true),
            (ErrorCode::ClusterAuthorizationFailed, false),
            (ErrorCode::UnknownTopicOrPartition, false),
        ] {
            let error = check(code.code(), String::new).unwrap_err();
            assert!(!error.is_transient(), "{code:?}");
            assert_eq!(
                retry_missing_leader(error).is_transient(),
                is_retried,
                "{code:?}"
            );
        }
    }

    #[test]
    fn the_plan_takes_the_most_complete_log_and_counts_only_what_it_sees() {
        let (short, long, empty) = (log(0, 10, false), log(0, 100, false), log(-1, 0, true));
        let (down, unknown) = (ReplicaLog::BrokerDown, ReplicaLog::Unknown);
        for (logs, leader, order, loss) in [
            (
                [short, long, down],
                2,
                Some(vec![2, 1, 3]),
                "offset 100 on that broker 3 had",
            ),
            (
                [empty, short, down],
                2,
                None,
                "offset 10 on that brokers 1, 3 had",
            ),
            (
                [long, log(1, 20, false), short],
                2,
                Some(vec![2, 1, 3]),
                "at least 80 offsets",
            ),
            ([long, long, short], 1, None, "nothing"),
            (
                [down, empty, down],
                2,
                None,
                "unknown: any records from offset 0",
            ),
            ([empty, unknown, down], 2, None, "unknown"),
        ] {
            let replicas = (1..).zip(logs).collect();
            let plan = UncleanElection::new(("t".to_owned(), 0), replicas).unwrap();
            assert_eq!((plan.leader, plan.needed_order()), (leader, order));
            assert!(plan.loss().contains(loss), "{}", plan.loss());
        }
        assert!(UncleanElection::new(("t".to_owned(), 0), vec![(1, down)]).is_none());
    }
}
