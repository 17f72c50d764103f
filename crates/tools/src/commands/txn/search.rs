//! Finds the transactions that no coordinator will end.

use std::collections::BTreeSet;
use std::time::Duration;

use ringlog_client::admin::settings::of_any_node;
use ringlog_client::leaders::Topic;
use ringlog_client::values::{now_ms, some};
use ringlog_client::{ClientError, Cluster};

use super::requests::{self, Unended};
use crate::commands::CommandError;
use crate::metadata::topic_name::TRANSACTION_STATE;

/// Kafka's default of `transaction.max.timeout.ms`.
const TIMEOUT_MAX_MS: i64 = 900_000;

pub(super) struct Found {
    pub hanging: Vec<Unended>,
    /// The number of the others that no coordinator has. They have a record in the last `idle_ms`, so a denial may hide one that is well.
    pub young: usize,
    pub idle_ms: i64,
    unreadable: BTreeSet<String>,
}

impl Found {
    /// What the search could not cover.
    pub(super) fn gap(&self) -> Option<String> {
        let (first, all) = (
            self.unreadable.first()?,
            some(self.unreadable.len(), "topic"),
        );
        Some(format!(
            "Left out: {all} that this user may not read, such as {first}."
        ))
    }
}

pub(super) fn find(
    cluster: &mut Cluster,
    topics: &[Topic],
    older_than: Option<Duration>,
) -> Result<Found, CommandError> {
    let mut unreadable = BTreeSet::new();
    let mut hanging = unknown(cluster, topics, &mut unreadable)?;
    let idle_ms = match older_than {
        Some(time) => i64::try_from(time.as_millis()).unwrap_or(i64::MAX),
        None if hanging.is_empty() => TIMEOUT_MAX_MS,
        None => {
            let settings = of_any_node(cluster, &["transaction.max.timeout.ms"])?;
            let longest = settings.into_iter().find_map(|it| it.value?.parse().ok());
            longest.unwrap_or(TIMEOUT_MAX_MS)
        }
    };
    let before_ms = now_ms().saturating_sub(idle_ms);
    let young = hanging
        .extract_if(.., |it| idle_ms > 0 && it.written_ms > before_ms)
        .count();
    Ok(Found {
        hanging,
        young,
        idle_ms,
        unreadable,
    })
}

/// The open transactions in these topics that no coordinator lists.
fn unknown(
    cluster: &mut Cluster,
    topics: &[Topic],
    unreadable: &mut BTreeSet<String>,
) -> Result<Vec<Unended>, CommandError> {
    let mut open = requests::unended(cluster, &Vec::from_iter(topics), unreadable)?;
    if open.is_empty() {
        return Ok(open);
    }
    let producers = Vec::from_iter(BTreeSet::from_iter(open.iter().map(|it| it.producer)));
    let before = coordinators(cluster)?;
    let known = requests::list(cluster, &producers)?;
    if coordinators(cluster)? != before {
        return Err(CommandError::Usage(
            "a coordinator of transactions has moved during the search: try again".to_owned(),
        ));
    }
    let known = known
        .iter()
        .flat_map(|it| it.places.iter().map(|place| (it.producer, place)));
    let known = BTreeSet::from_iter(known);
    open.retain(|it| !known.contains(&(it.producer, &it.place)));
    if !open.is_empty() && !requests::sees_all(cluster)? {
        let why = "this user may not describe all transactional ids, so open transactions cannot be distinguished from hanging transactions";
        return Err(CommandError::Usage(why.to_owned()));
    }
    // A transaction that has ended meanwhile is unknown to its coordinator, too.
    let names = BTreeSet::from_iter(open.iter().map(|it| &it.place.0));
    let again = requests::unended(
        cluster,
        &Vec::from_iter(topics.iter().filter(|it| names.contains(&it.name))),
        unreadable,
    )?;
    let again = BTreeSet::from_iter(again.into_iter().map(|it| (it.place, it.first_offset)));
    open.retain(|it| again.contains(&(it.place.clone(), it.first_offset)));
    Ok(open)
}

/// The leaders of the coordinators' partitions. Fails unless all answer: the transactions of a missing one would seem to hang.
fn coordinators(cluster: &mut Cluster) -> Result<Vec<i32>, CommandError> {
    let states = cluster
        .topics()?
        .into_iter()
        .find(|it| it.name == TRANSACTION_STATE);
    // The ACLs may hide the topic, and with it a coordinator that is offline.
    if states.is_none()
        && let Err(error @ ClientError::Refused { .. }) = cluster.topic(TRANSACTION_STATE)
    {
        return Err(error.into());
    }
    let leaders = Vec::from_iter(
        states
            .iter()
            .flat_map(|it| &it.partitions)
            .map(|it| it.leader),
    );
    match cluster.absences().is_empty() && leaders.iter().all(|it| cluster.is_up(*it)) {
        true => Ok(leaders),
        false => Err(CommandError::Usage("a transaction coordinator is down, so open transactions cannot be distinguished from hanging transactions".to_owned())),
    }
}
