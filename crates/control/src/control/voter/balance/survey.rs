//! One look at all partitions. It takes too long for the controller's thread.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::limits::{SIZES_BUSY_MS_MAX, SIZES_IDLE_MS_MAX};
use crate::base::{MonoMs, NodeId};
use crate::metadata::ClusterImage;
use crate::metadata::balance::{Obstacle, Plan, Wishes};
use crate::metadata::controller::cluster::steering::{Sizes, plan};

/// What one survey leaves to the next.
#[derive(Default)]
pub(super) struct Measured {
    sizes: Sizes,
    at: Option<MonoMs>,
    /// The brokers that ran then, with their epochs, and the version of the image.
    asked: BTreeSet<(NodeId, Option<i64>)>,
    version: i64,
    /// The first broker that gave no sizes the last time, and the reason.
    pub failure: Option<(NodeId, String)>,
}

pub(super) struct Survey {
    pub image: Arc<ClusterImage>,
    pub wishes: Wishes,
    pub measured: Measured,
    pub now: MonoMs,
}

pub(super) struct Report {
    pub survey: Survey,
    pub plan: Plan,
}

/// The sizes that the brokers have told, and the first failure.
pub(super) type Answers = (Sizes, Option<(NodeId, String)>);

impl Survey {
    /// Asks the brokers only if their sizes could change the plan. `ask` begins after the broker that it gets.
    pub(super) async fn run(
        mut self,
        ask: impl AsyncFnOnce(&ClusterImage, Option<NodeId>) -> Answers,
    ) -> Report {
        let mut next = plan(&self.image, &self.measured.sizes, self.wishes);
        let due = self.measured.due(&next, self.wishes);
        if due.is_some_and(|it| self.now >= it || self.measured.misses(&self.image, &next)) {
            // Brokers that use up the time must not keep the same others from being asked.
            let failed = self.measured.failure.as_ref().map(|it| it.0);
            let (sizes, failure) = ask(&self.image, failed).await;
            self.measured = Measured {
                sizes: sizes.or_older(self.measured.sizes, &self.image),
                at: Some(self.now),
                asked: running(&self.image).collect(),
                version: self.image.version(),
                failure,
            };
            next = plan(&self.image, &self.measured.sizes, self.wishes);
        }
        Report {
            survey: self,
            plan: next,
        }
    }
}

impl Measured {
    /// The time from which this plan needs new sizes. `None` if it does not depend on any.
    pub(super) fn due(&self, plan: &Plan, wishes: Wishes) -> Option<MonoMs> {
        let age_ms = match plan.moves.is_empty() && plan.obstacles.is_empty() {
            true if !wishes.balances || plan.rest.is_some() => return None,
            true => SIZES_IDLE_MS_MAX,
            false => SIZES_BUSY_MS_MAX,
        };
        Some(self.at.map_or(MonoMs(0), |it| it.plus_ms(age_ms)))
    }

    /// True if a broker has started since, or if a new topic may wait only for its size.
    fn misses(&self, image: &ClusterImage, plan: &Plan) -> bool {
        let waits = plan.obstacles.contains_key(&Obstacle::PausesWrites);
        running(image).any(|it| !self.asked.contains(&it))
            || waits && image.newest_topic() > self.version
    }
}

fn running(image: &ClusterImage) -> impl Iterator<Item = (NodeId, Option<i64>)> {
    image.brokers().map(|it| (it.id, image.active_epoch(it.id)))
}
