//! Moves of leaders and of replicas.

use super::Decider;
use super::change::{Change, Choice, without};
use crate::base::{NodeId, PartitionIndex};
use crate::kraft::Record;
use crate::metadata::controller::placement::place_anew;
use crate::metadata::controller::{ApiError, elect_leader};
use crate::metadata::partition_record::ids;
use crate::metadata::topic::PartitionInfo;
use crate::protocol::ErrorCode;
use crate::protocol::messages::list_partition_reassignments::OngoingPartitionReassignment;

/// The elections that an operator can ask for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Election {
    /// The first replica takes over, if it is in sync.
    Preferred,
    /// Any replica takes over a partition without a leader.
    Unclean,
}

#[derive(Clone, Copy, Debug)]
pub struct Reassignment<'a> {
    pub topic: &'a str,
    pub partition: i32,
    /// `None` cancels a reassignment.
    pub replicas: Option<&'a [i32]>,
    pub may_change_factor: bool,
}

impl Decider<'_> {
    pub fn elect(self, topic: &str, index: i32, election: Election) -> Result<Record, ApiError> {
        let is_needed = |info: &PartitionInfo| match election {
            Election::Preferred => !has_preferred_leader(info),
            Election::Unclean => info.leader.get() < 0,
        };
        let known = self.image.topic(topic);
        let known = known.filter(|it| it.partition(PartitionIndex(index)).is_some_and(is_needed));
        let Some(mut change) = known.and_then(|it| self.change(it, index)) else {
            return Err(elect_leader(self.image, topic, PartitionIndex(index)));
        };
        let (choice, code, why) = match election {
            Election::Preferred => (
                Choice::Preferred,
                ErrorCode::PreferredLeaderNotAvailable,
                "The preferred leader was not available.",
            ),
            Election::Unclean => (
                Choice::Unclean,
                ErrorCode::EligibleLeadersNotAvailable,
                "Eligible topic partition leaders are not available.",
            ),
        };
        change.choice = choice;
        let record = change.record().map(Record::PartitionChange);
        record.ok_or_else(|| ApiError::new(code, why))
    }

    /// Gives up to so many partitions back to their preferred leaders.
    pub fn return_leaders(self, count: usize) -> Vec<Record> {
        let is_away = |info: &PartitionInfo| !has_preferred_leader(info);
        let changes = self.change_all(is_away, |it| it.choice = Choice::Preferred);
        changes.take(count).collect()
    }

    /// Begins, replaces or cancels the reassignment of a partition.
    pub fn reassign(self, asked: Reassignment<'_>) -> Result<Option<Record>, ApiError> {
        self.reassign_with(asked, |_| true)
    }

    /// The same, but a broker of the target need only be registered if `is_checked` selects it.
    pub(super) fn reassign_with(
        self,
        asked: Reassignment<'_>,
        is_checked: impl Fn(NodeId) -> bool,
    ) -> Result<Option<Record>, ApiError> {
        let Reassignment {
            topic, partition, ..
        } = asked;
        let unknown = |why| ApiError::new(ErrorCode::UnknownTopicOrPartition, why);
        let known = self.image.topic(topic);
        let known =
            known.ok_or_else(|| unknown(format!("Unable to find a topic named {topic}.")))?;
        let change = self.change(known, partition);
        let mut change = change
            .ok_or_else(|| unknown(format!("Unable to find partition {topic}:{partition}.")))?;
        match asked.replicas {
            Some(target) => {
                let nodes = target.iter().copied().map(NodeId);
                let checked = Vec::from_iter(nodes.filter(|it| is_checked(*it)));
                if target.is_empty() || !checked.is_empty() {
                    place_anew(self.image, &checked, None, &change.replicas)?;
                }
                aim(&mut change, target, asked.may_change_factor)?;
            }
            None => {
                change.choice = self.choice(known);
                cancel(&mut change, asked, self.image.has_eligible_leaders())?;
            }
        }
        Ok(change.record().map(Record::PartitionChange))
    }
}

fn has_preferred_leader(info: &PartitionInfo) -> bool {
    info.replicas.first() == Some(&info.leader)
}

/// Until the reassignment ends, the partition has its new replicas, followed by those that leave.
fn aim(change: &mut Change<'_>, target: &[i32], may_change_factor: bool) -> Result<(), ApiError> {
    let factor = without(&change.replicas, &change.removing).len();
    if !may_change_factor && factor != target.len() {
        let why = format!(
            "The replication factor is changed from {factor} to {}",
            target.len()
        );
        return Err(ApiError::new(ErrorCode::InvalidReplicationFactor, why));
    }
    let mut removing = without(&change.replicas, target);
    let mut adding = without(target, &change.replicas);
    // The replicas that an earlier reassignment has added are still awaited. Kafka forgets them if others are added, too.
    if adding.is_empty() {
        adding = without(&change.adding, &removing);
    }
    removing.sort_unstable();
    adding.sort_unstable();
    change.replicas = [target, &removing].concat();
    (change.adding, change.removing) = (adding, removing);
    Ok(())
}

fn cancel(
    change: &mut Change<'_>,
    asked: Reassignment<'_>,
    has_eligible: bool,
) -> Result<(), ApiError> {
    if change.adding.is_empty() && change.removing.is_empty() {
        let why = "No partition reassignment is in progress.";
        return Err(ApiError::new(ErrorCode::NoReassignmentInProgress, why));
    }
    change.replicas = without(&change.replicas, &change.adding);
    let shrinks = change.adding.iter().any(|it| change.isr.contains(it));
    change.isr = without(&change.isr, &change.adding);
    // A marked replica that restarts needs a leader to clear its mark, so it must not be the last one in the ISR.
    let is_marked = |it: &i32| change.is_incomplete(*it);
    if shrinks && change.choice != Choice::Unclean && change.isr.iter().all(is_marked) {
        change.isr.clear();
    }
    // An election that compares the logs follows.
    let elects_later = has_eligible && change.choice == Choice::Unclean && change.awaits_reports();
    if change.isr.is_empty() && !elects_later {
        let first = change
            .replicas
            .first()
            .filter(|_| change.choice == Choice::Unclean);
        change.isr.push(*first.ok_or_else(|| {
            let Reassignment { topic, partition, .. } = asked;
            let why = format!(
                "Unable to revert partition assignment for {topic}:{partition} because it would require an unclean leader election."
            );
            ApiError::new(ErrorCode::InvalidReplicaAssignment, why)
        })?);
    }
    change.adding.clear();
    change.removing.clear();
    Ok(())
}

/// The reassignment of a partition, if it has one.
pub fn ongoing_reassignment(
    index: i32,
    info: &PartitionInfo,
) -> Option<OngoingPartitionReassignment> {
    let standing = info.standing.as_deref()?;
    let is_moving = !standing.adding.is_empty() || !standing.removing.is_empty();
    is_moving.then(|| OngoingPartitionReassignment {
        partition_index: index,
        replicas: ids(&info.replicas),
        adding_replicas: standing.adding.clone(),
        removing_replicas: standing.removing.clone(),
    })
}
