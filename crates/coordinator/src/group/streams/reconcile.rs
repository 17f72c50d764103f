//! Brings a member closer to its target tasks.
//!
//! A member first revokes the tasks that it loses. Then it gets those of its new tasks that no other member runs, and that
//! no other member of its process has. A standby task becomes an active one without a pause.

use super::group::StreamsGroup;
use super::member::{Current, Member, Owned, Target, Task};
use crate::group::modern::MemberState;

/// The active tasks and the standby tasks that a member reports to have. `None` if it does not report them.
pub(super) type Reported<'a> = Option<&'a [Vec<Task>; 2]>;

impl StreamsGroup {
    /// The member's next step, if it has one.
    pub(super) fn next(&self, member: &Member, reported: Reported<'_>) -> Option<Current> {
        let now = &member.current;
        let epoch = match now.state {
            MemberState::Stable if now.epoch == self.assignment_epoch => return None,
            MemberState::UnrevokedPartitions if still_has(reported, &now.revoking) => return None,
            MemberState::UnrevokedPartitions => now.epoch + 1,
            MemberState::Stable | MemberState::UnreleasedPartitions => now.epoch,
            MemberState::Unknown => self.assignment_epoch,
        };
        Some(self.approach(member, epoch, reported))
    }

    /// The step towards the target. The member stays in `epoch` while it has tasks to revoke.
    fn approach(&self, member: &Member, epoch: i32, reported: Reported<'_>) -> Current {
        let now = &member.current.assigned;
        let nothing = Target::default();
        let target = self.targets.get(&member.id).unwrap_or(&nothing);
        let (mut assigned, mut revoking) = (Owned::default(), Owned::default());
        for (task, since) in &now.active {
            let side = match target.active.contains(task) {
                true => &mut assigned,
                false => &mut revoking,
            };
            side.active.insert(task.clone(), *since);
        }
        let new = target.active.iter();
        let new = new.filter(|task| !now.active.contains_key(*task));
        let (taken, granted): (Vec<_>, Vec<_>) =
            new.partition(|task| self.is_active(task) || self.is_in_process(task, member));
        let mut is_waiting = !taken.is_empty();
        // A copy becomes the active task when that is free.
        let (promoted, others): (Vec<_>, Vec<_>) = now
            .standby
            .iter()
            .partition(|task| target.active.contains(*task));
        for task in others {
            let side = match target.standby.contains(task) {
                true => &mut assigned,
                false => &mut revoking,
            };
            side.standby.insert(task.clone());
        }
        let mut copies = Vec::new();
        for task in target.standby.difference(&now.standby) {
            if now.active.contains_key(task) {
                assigned.standby.insert(task.clone());
            } else if self.is_in_process(task, member) {
                is_waiting = true;
            } else {
                copies.push(task.clone());
            }
        }
        let must_release = !revoking.is_empty() && still_has(reported, &revoking);
        let kept = promoted.into_iter();
        let kept = kept.filter(|task| must_release || !granted.contains(task));
        assigned.standby.extend(kept.cloned());
        if must_release {
            return Current {
                epoch,
                previous_epoch: member.current.epoch,
                state: MemberState::UnrevokedPartitions,
                assigned,
                revoking,
            };
        }
        let granted = granted.into_iter();
        let granted = granted.map(|task| (task.clone(), self.assignment_epoch));
        assigned.active.extend(granted);
        assigned.standby.extend(copies);
        Current {
            epoch: self.assignment_epoch,
            previous_epoch: member.current.epoch,
            state: match is_waiting {
                true => MemberState::UnreleasedPartitions,
                false => MemberState::Stable,
            },
            assigned,
            revoking: Owned::default(),
        }
    }
}

/// True if the member may still have one of these tasks.
fn still_has(reported: Reported<'_>, revoking: &Owned) -> bool {
    let Some([active, standby]) = reported else {
        return true;
    };
    active.iter().any(|task| revoking.active.contains_key(task))
        || standby.iter().any(|task| revoking.standby.contains(task))
}
