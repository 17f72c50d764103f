//! Where Ringlog's controller decides otherwise on purpose.

use ringlog::base::{NodeId, PartitionIndex};
use ringlog::kraft::ELIGIBLE_LEADERS;
use ringlog::metadata::{ClusterImage, PartitionInfo, Topic};

use super::steps::{LOST, Place, Step, ids};

/// Why something differs after a step, or without `place`, the answer. The images are Kafka's before and after the step.
pub fn reason(
    step: &Step,
    place: Option<&Place>,
    before: &ClusterImage,
    after: &ClusterImage,
) -> Option<&'static str> {
    let (old, new) = (partition(before, place), partition(after, place));
    if before.features().contains_key(ELIGIBLE_LEADERS) {
        if old.is_some_and(|it| it.leader.get() < 0 && !it.isr.is_empty()) {
            return Some(
                "without a leader since before eligible leaders were turned on, Ringlog keeps the ISR and the last leader",
            );
        }
    } else if old
        .and_then(|it| it.standing.as_ref())
        .is_some_and(|it| !it.eligible.is_empty())
    {
        return Some(
            "after eligible leaders were turned off, Ringlog keeps and elects them only while the ISR is empty",
        );
    }
    if let Some(reason) = of_eligible(step, place, before, after) {
        return Some(reason);
    }
    match step {
        Step::Configure { topic, .. } if topic.is_empty() => {
            let is_same = before.broker_configs(None) == after.broker_configs(None);
            (is_same && new?.partition_epoch > old?.partition_epoch)
                .then_some("Kafka also forgets the eligible leaders if min.insync.replicas of the cluster gets the same value again")
        }
        Step::Reassign {
            place: asked,
            replicas: Some(target),
            ..
        } => {
            let replicas = ids(&partition(before, Some(asked))?.replicas);
            if target
                .iter()
                .any(|it| replicas.contains(it) && is_cordoned(before, *it))
            {
                return Some(
                    "Kafka refuses a reassignment that keeps a replica on a cordoned broker",
                );
            }
            let old = old?.standing.as_deref()?;
            let adds = target.iter().any(|it| !replicas.contains(it));
            let removes = replicas.iter().any(|it| !target.contains(it));
            if !adds && old.adding.iter().any(|it| !target.contains(it)) {
                return Some(
                    "Kafka keeps waiting for a new replica that a second reassignment removes, so that one never ends",
                );
            }
            (!removes && !old.removing.is_empty())
                .then_some("Kafka removes a replica that a second reassignment keeps")
        }
        Step::Grow { topic, .. } => {
            let all = &before.topic(topic)?.partitions;
            let differ = all
                .iter()
                .any(|it| it.replicas.len() != all[0].replicas.len());
            differ.then_some("among different replication factors, Kafka takes any for new partitions, and Ringlog the first")
        }
        Step::Assign {
            from, directory, ..
        } => {
            let own = &before.registration(NodeId(from.id))?.log_dirs;
            let is_offline = *directory == LOST || !own.is_empty() && !own.contains(directory);
            (is_offline && new?.partition_epoch == old?.partition_epoch + 2)
                .then_some("Kafka needs two records for a replica in an offline directory, so its partition epoch rises twice")
        }
        Step::Beat {
            from,
            offline,
            wants_end,
            ..
        } => {
            let is_fenced =
                |image: &ClusterImage| image.registration(NodeId(from.id)).map(|it| it.fenced);
            let directory = old?.reported_directory(NodeId(from.id))?;
            (offline.contains(&directory) && (*wants_end || is_fenced(before) != is_fenced(after)))
                .then_some("Kafka decides on a failed directory and on the broker's state apart, and writes both results")
        }
        _ => None,
    }
}

/// Where Kafka takes a replica for eligible that may lack committed records, or the reverse.
fn of_eligible(
    step: &Step,
    place: Option<&Place>,
    before: &ClusterImage,
    after: &ClusterImage,
) -> Option<&'static str> {
    const FACTOR: &str = "Kafka limits min.insync.replicas by the replicas of the first partition, and Ringlog by the partition's own";
    let is_on = before.features().contains_key(ELIGIBLE_LEADERS);
    let has_other_limit = |topic: &Topic, info: &PartitionInfo| {
        let limit = |it: &PartitionInfo| {
            it.replicas
                .len()
                .min(topic.config.min_insync_replicas as usize)
        };
        limit(info) != limit(&topic.partitions[0])
    };
    let Some(place) = place else {
        // An election counts as a success if it changes only the eligible leaders.
        let is_any = before
            .topics()
            .any(|topic| topic.partitions.iter().any(|it| has_other_limit(topic, it)));
        return (is_on && is_any && matches!(step, Step::Elect { .. })).then_some(FACTOR);
    };
    let (old, new) = (
        partition(before, Some(place))?,
        partition(after, Some(place))?,
    );
    let standing = new.standing.as_deref()?;
    // The last leader stays in the metadata after the feature is turned off.
    let mut remembered = standing
        .eligible
        .iter()
        .chain(&standing.last_known_eligible)
        .map(|it| NodeId(*it));
    if remembered.any(|it| !new.replicas.contains(&it) || !old.replicas.contains(&it)) {
        return Some(
            "Kafka remembers a broker as eligible, or as the last leader, after its replica was removed",
        );
    }
    (is_on && has_other_limit(before.topic(&place.0)?, new)).then_some(FACTOR)
}

fn is_cordoned(image: &ClusterImage, broker: i32) -> bool {
    image.registration(NodeId(broker)).is_some_and(|broker| {
        let cordoned = broker.cordoned_log_dirs.as_deref().unwrap_or_default();
        !broker.log_dirs.is_empty() && broker.log_dirs.iter().all(|it| cordoned.contains(it))
    })
}

fn partition<'a>(image: &'a ClusterImage, place: Option<&Place>) -> Option<&'a PartitionInfo> {
    image.topic(&place?.0)?.partition(PartitionIndex(place?.1))
}
