//! Tells the operator what moves, and why something does not. A state is logged once, when it begins.

use std::collections::BTreeSet;

use crate::base::NodeId;
use crate::metadata::ClusterImage;
use crate::metadata::balance::{Goal, Move, Obstacle, Plan, Rest};

#[derive(Default)]
pub(super) struct Story {
    rest: Option<Rest>,
    obstacles: BTreeSet<Obstacle>,
    drained: Vec<NodeId>,
    lacks_sizes: bool,
    is_done: bool,
    /// The moves since the cluster was last done.
    moves: usize,
}

impl Story {
    pub(super) fn tell_sizes(&mut self, failure: Option<&(NodeId, String)>) {
        match (
            failure,
            std::mem::replace(&mut self.lacks_sizes, failure.is_some()),
        ) {
            (Some((broker, why)), false) => {
                tracing::warn!(target: "ringlog::control::balance", %broker, why, "cannot read the partition sizes of a broker: moves are planned with its last known sizes, or by partition count")
            }
            (None, true) => {
                tracing::info!(target: "ringlog::control::balance", "all brokers report their partition sizes again")
            }
            _ => {}
        }
    }

    /// `image` is the state before the plan.
    pub(super) fn tell(&mut self, plan: &Plan, image: &ClusterImage) {
        for broker in plan.drained.iter().filter(|it| !self.drained.contains(it)) {
            tracing::info!(target: "ringlog::control::balance", %broker, "a broker is drained: it is unregistered once it has stopped. If it is a voter, remove it from the quorum first (docs/operate/remove-broker.md)");
        }
        self.drained.clone_from(&plan.drained);
        let before = std::mem::replace(&mut self.rest, plan.rest.as_ref().map(|it| it.0));
        if let Some((rest, partition)) = plan.rest.as_ref().filter(|it| Some(it.0) != before) {
            tracing::info!(target: "ringlog::control::balance", %partition, "automatic moves are paused {}", until(*rest));
        }
        let was_done = std::mem::replace(&mut self.is_done, false);
        if !plan.moves.is_empty() {
            return self.tell_moves(&plan.moves, image);
        }
        for (obstacle, (count, first)) in &plan.obstacles {
            if !self.obstacles.contains(obstacle) {
                tracing::warn!(target: "ringlog::control::balance", count, %first, "partitions cannot get the replicas that they need: {}", cure(*obstacle));
            }
        }
        if plan.rest.is_some() {
            return self.obstacles.extend(plan.obstacles.keys());
        }
        self.obstacles = plan.obstacles.keys().copied().collect();
        self.is_done = self.obstacles.is_empty();
        if self.is_done && !was_done {
            self.tell_end();
        }
    }

    fn tell_moves(&mut self, moves: &[Move], image: &ClusterImage) {
        self.moves += moves.len();
        if moves.iter().all(|it| it.goal == Goal::Leaders) {
            let (count, first) = (moves.len(), &moves[0].place);
            return tracing::info!(target: "ringlog::control::balance", count, %first, "changing the preferred leaders of partitions");
        }
        let listed = |all: &[NodeId]| Vec::from_iter(all.iter().map(NodeId::to_string)).join(",");
        for it in moves {
            let topic = image.topic(&it.place.topic);
            let info = topic.and_then(|topic| topic.partition(it.place.partition));
            let (from, to) = (
                listed(info.map_or(&[], |it| &it.replicas)),
                listed(&it.replicas),
            );
            tracing::info!(target: "ringlog::control::balance", partition = %it.place, %from, %to, goal = %it.goal.name(), "moving a partition");
        }
    }

    fn tell_end(&mut self) {
        let moves = std::mem::take(&mut self.moves);
        tracing::info!(target: "ringlog::control::balance", moves, "all planned replica moves are complete");
    }
}

fn until(rest: Rest) -> &'static str {
    match rest {
        Rest::Reassigning => "until another reassignment has ended",
        Rest::OutOfSync => {
            "until all replicas are in sync: if a broker is gone for good, move its replicas with `ringlog cluster drain`"
        }
    }
}

fn cure(obstacle: Obstacle) -> &'static str {
    match obstacle {
        Obstacle::NoLeader => "they have no leader to copy from. Start a broker that has them",
        Obstacle::TooFewBrokers => {
            "all brokers that are running and not cordoned already have a replica of them. Add a broker"
        }
        Obstacle::NoRoom => {
            "the brokers in the right racks are down, or their disks would be too full. Free some space, or add a broker"
        }
        Obstacle::PausesWrites => {
            "acks=all would fail during the copy, because min.insync.replicas is above their number of replicas. Lower it until \
             they have moved"
        }
        Obstacle::Fixed => {
            "their topics have tiered storage, but the controller has no remote storage configured. Move them with `ringlog cluster move`"
        }
    }
}
