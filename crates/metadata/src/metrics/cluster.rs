//! The figures that follow from the cluster's state.

use crate::metadata::{ClusterImage, PartitionInfo, Topic};

/// The partitions and brokers of the whole cluster, and those partitions that this node leads.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ClusterFigures {
    pub partitions: usize,
    pub leaderless: usize,
    /// Partitions with a leader that refuse `acks=all`.
    pub under_min_isr: usize,
    /// Partitions whose leader is not the preferred one.
    pub imbalanced: usize,
    pub fenced_brokers: usize,
    /// True for a single node.
    pub is_alone: bool,
    pub led_at_min_isr: usize,
    pub led_reassigning: usize,
}

impl ClusterFigures {
    pub fn of(image: &ClusterImage) -> ClusterFigures {
        let (me, fenced) = (image.settings().node_id, image.fenced_brokers());
        let mut figures = ClusterFigures {
            fenced_brokers: fenced.len(),
            is_alone: image.is_alone(),
            ..ClusterFigures::default()
        };
        for topic in image.topics() {
            for info in &topic.partitions {
                let (is_led, spare) = (info.leader.get() >= 0, spare_replicas(topic, info));
                figures.partitions += 1;
                figures.leaderless += usize::from(!is_led);
                figures.under_min_isr += usize::from(is_led && spare < 0);
                figures.imbalanced += usize::from(info.replicas.first() != Some(&info.leader));
                if info.leader == me {
                    let mut standing = info.standing.iter();
                    let moves = standing.any(|it| !it.adding.is_empty() || !it.removing.is_empty());
                    figures.led_at_min_isr += usize::from(spare == 0);
                    figures.led_reassigning += usize::from(moves);
                }
            }
        }
        figures
    }
}

/// The replicas in sync beyond those that `acks=all` needs.
pub(super) fn spare_replicas(topic: &Topic, info: &PartitionInfo) -> isize {
    let needed = info
        .replicas
        .len()
        .min(topic.config.min_insync_replicas as usize);
    info.isr.len().cast_signed() - needed.cast_signed()
}
