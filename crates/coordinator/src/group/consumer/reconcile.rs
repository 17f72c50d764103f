//! Brings a member closer to its target assignment.
//!
//! A member first revokes the partitions that it loses. Only then does it enter the new epoch, and get those of its new
//! partitions that no other member has. It gets the others with later heartbeats.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::group::ConsumerGroup;
use super::member::{Current, Member, Owned};
use crate::base::{PartitionIndex, TopicId};
use crate::group::context::Context;
use crate::group::maps::map_of;
use crate::group::modern::MemberState;
use crate::metadata::ClusterImage;

/// The partitions that a member reports to have. `None` if it does not report them.
type Reported<'a> = Option<&'a [(TopicId, Vec<PartitionIndex>)]>;

impl ConsumerGroup {
    /// Takes the member's next step. Returns true if its partitions have changed.
    pub(crate) fn reconcile(
        &mut self,
        member_id: &Arc<str>,
        reported: Reported<'_>,
        has_new_subscription: bool,
        cx: &mut Context<'_>,
    ) -> bool {
        let image = cx.image;
        let next =
            |it: &Self, member: &Member| it.next(member, reported, has_new_subscription, image);
        self.take_step(member_id, next, cx)
    }

    fn next(
        &self,
        member: &Member,
        reported: Reported<'_>,
        has_new_subscription: bool,
        image: &ClusterImage,
    ) -> Option<Current> {
        let now = &member.current;
        match now.state {
            MemberState::Stable if now.epoch != self.assignment_epoch => {
                Some(self.approach(member, now.epoch, reported, image))
            }
            MemberState::UnrevokedPartitions if !still_has(reported, &now.revoking) => {
                Some(self.approach(member, now.epoch, reported, image))
            }
            MemberState::Stable | MemberState::UnrevokedPartitions => has_new_subscription
                .then(|| self.drop_topics(member, reported, image))
                .flatten(),
            MemberState::UnreleasedPartitions => {
                Some(self.approach(member, now.epoch, reported, image))
            }
            MemberState::Unknown => {
                Some(self.approach(member, self.assignment_epoch, reported, image))
            }
        }
    }

    /// The step towards the target. The member stays in `epoch` while it has partitions to revoke.
    fn approach(
        &self,
        member: &Member,
        epoch: i32,
        reported: Reported<'_>,
        image: &ClusterImage,
    ) -> Current {
        let now = &member.current;
        let targets = self.targets.get(&member.id);
        let (mut assigned, mut revoking) = (Owned::new(), Owned::new());
        let mut added = Vec::new();
        let mut is_waiting = false;
        let topics = targets.into_iter().flat_map(BTreeMap::keys);
        let topics: BTreeSet<TopicId> = topics.chain(now.assigned.keys()).copied().collect();
        for topic in topics {
            let target = targets.and_then(|targets| targets.get(&topic));
            let target = target.filter(|_| self.subscribes(&member.details, topic, image));
            let (nothing, before) = (BTreeSet::new(), BTreeMap::new());
            let target = target.unwrap_or(&nothing);
            let before = now.assigned.get(&topic).unwrap_or(&before);
            for (partition, since) in before {
                let side = match target.contains(partition) {
                    true => &mut assigned,
                    false => &mut revoking,
                };
                side.entry(topic).or_default().insert(*partition, *since);
            }
            let let_go = now.revoking.get(&topic);
            for partition in target.iter().filter(|it| !before.contains_key(it)) {
                let was_ours = let_go.is_some_and(|it| it.contains_key(partition));
                match self.is_owned(topic, *partition) && !was_ours {
                    true => is_waiting = true,
                    false => added.push((topic, *partition)),
                }
            }
        }
        if !revoking.is_empty() && still_has(reported, &revoking) {
            return Current {
                epoch,
                previous_epoch: now.epoch,
                state: MemberState::UnrevokedPartitions,
                assigned,
                revoking,
            };
        }
        for (topic, partition) in added {
            let partitions = assigned.entry(topic).or_default();
            partitions.insert(partition, self.assignment_epoch);
        }
        Current {
            epoch: self.assignment_epoch,
            previous_epoch: now.epoch,
            state: match is_waiting {
                true => MemberState::UnreleasedPartitions,
                false => MemberState::Stable,
            },
            assigned,
            revoking: Owned::new(),
        }
    }

    /// The member must revoke the topics that it no longer subscribes to, even before a new target exists.
    fn drop_topics(
        &self,
        member: &Member,
        reported: Reported<'_>,
        image: &ClusterImage,
    ) -> Option<Current> {
        let mut next = member.current.clone();
        let is_dropped =
            |topic: &TopicId, _: &mut _| !self.subscribes(&member.details, *topic, image);
        let dropped = map_of(next.assigned.extract_if(.., is_dropped));
        if dropped.is_empty() {
            return None;
        }
        let mut revoking = next.revoking.clone();
        for (topic, partitions) in dropped {
            revoking.entry(topic).or_default().extend(partitions);
        }
        next.previous_epoch = next.epoch;
        if still_has(reported, &revoking) {
            next.state = MemberState::UnrevokedPartitions;
            next.revoking = revoking;
        }
        Some(next)
    }
}

/// True if the member may still have one of these partitions.
fn still_has(reported: Reported<'_>, revoking: &Owned) -> bool {
    let Some(reported) = reported else {
        return true;
    };
    reported.iter().any(|(topic, partitions)| {
        let revoking = revoking.get(topic);
        revoking.is_some_and(|it| {
            partitions
                .iter()
                .any(|partition| it.contains_key(partition))
        })
    })
}
