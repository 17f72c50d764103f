//! What brokers and operators do, and the choice of the next step. Most steps fit the present state, and some do not.

use std::collections::BTreeMap;

use ringlog::base::{NodeId, TopicId};
use ringlog::kraft::ELIGIBLE_LEADERS;
use ringlog::metadata::{ClusterImage, PartitionInfo};
use ringlog::protocol::messages::metadata_records::RegisterBrokerRecord;
use ringlog_base::testing::Random;

use super::controller::Controller;

pub const BROKERS: [i32; 5] = [1, 2, 3, 4, 5];
pub const TOPICS: [&str; 4] = ["a", "b", "c", "d"];
/// The directory of a replica whose broker does not know where it was.
pub const LOST: TopicId = TopicId(2_u128.to_be_bytes());
pub const MIN_ISR: &str = "min.insync.replicas";
pub const UNCLEAN: &str = "unclean.leader.election.enable";

/// A topic and a partition.
pub type Place = (String, i32);

/// A broker, with its own epoch or an older one.
#[derive(Clone, Copy, Debug)]
pub struct Sender {
    pub id: i32,
    pub is_stale: bool,
}

#[derive(Clone, Debug)]
pub enum Step {
    Register {
        broker: i32,
        process: u32,
        was_clean: bool,
        directories: Vec<TopicId>,
    },
    Beat {
        from: Sender,
        is_behind: bool,
        wants_fence: bool,
        wants_end: bool,
        offline: Vec<TopicId>,
        cordoned: Option<Vec<TopicId>>,
    },
    /// The epochs are the leader's and the partition's.
    Alter {
        from: Sender,
        place: Place,
        isr: Vec<Sender>,
        epochs: (i32, i32),
        is_recovering: bool,
        version: i16,
    },
    Assign {
        from: Sender,
        place: Place,
        directory: TopicId,
    },
    ProducerIds(Sender),
    Unregister(i32),
    Create {
        topic: String,
        replicas: Vec<Vec<i32>>,
        settings: Vec<(&'static str, String)>,
    },
    /// Only asks whether the controller could choose so many replicas, since its choice is random.
    Place(i16),
    Grow {
        topic: String,
        count: i32,
        replicas: Vec<i32>,
    },
    Delete(String),
    /// An empty name means all brokers.
    Configure {
        topic: String,
        name: &'static str,
        value: Option<String>,
    },
    Elect {
        is_unclean: bool,
        place: Option<Place>,
    },
    Reassign {
        place: Place,
        replicas: Option<Vec<i32>>,
        may_change_factor: bool,
    },
    Feature(&'static str, i16),
}

impl Step {
    pub fn topic(&self) -> Option<&String> {
        match self {
            Step::Alter { place, .. }
            | Step::Assign { place, .. }
            | Step::Reassign { place, .. }
            | Step::Elect {
                place: Some(place), ..
            } => Some(&place.0),
            Step::Grow { topic, .. } | Step::Configure { topic, .. } => Some(topic),
            _ => None,
        }
    }
}

pub fn ids(nodes: &[NodeId]) -> Vec<i32> {
    nodes.iter().map(|it| it.get()).collect()
}

/// An empty name means any topic.
fn has_eligible(image: &ClusterImage, topic: &str) -> bool {
    let topics = image
        .topics()
        .filter(|it| topic.is_empty() || *it.name == *topic);
    let mut standings = topics
        .flat_map(|it| &it.partitions)
        .flat_map(|it| &it.standing);
    standings.any(|it| !it.eligible.is_empty())
}

fn plain_beat(id: i32, is_last: bool) -> Step {
    let from = Sender {
        id,
        is_stale: false,
    };
    Step::Beat {
        from,
        is_behind: false,
        wants_fence: is_last,
        wants_end: is_last,
        offline: Vec::new(),
        cordoned: None,
    }
}

pub struct Script {
    random: Random,
    processes: u32,
    /// Kafka keeps cleared eligible leaders in an index, which spoils its later decisions about the registrations of those
    /// brokers. So the steps either clear them, or register brokers.
    pub clears_eligible: bool,
    /// As the last step has seen them.
    registrations: BTreeMap<i32, RegisterBrokerRecord>,
    /// How often each broker has got new directories.
    disks: BTreeMap<i32, u32>,
}

impl Script {
    pub fn new(seed: u64) -> Script {
        Script {
            random: Random(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1),
            processes: 0,
            clears_eligible: false,
            registrations: BTreeMap::new(),
            disks: BTreeMap::new(),
        }
    }

    /// The first two brokers have one data directory, and the others two.
    fn directories(&self, broker: i32) -> Vec<TopicId> {
        let (count, disk) = (
            if broker <= 2 { 1 } else { 2 },
            self.disks.get(&broker).copied().unwrap_or(0),
        );
        let id = |index: u128| {
            TopicId((u128::from(disk + 1) << 64 | (broker as u128 * 10 + index)).to_be_bytes())
        };
        (0..count).map(id).collect()
    }

    fn one_in(&mut self, count: usize) -> bool {
        self.random.below(count) == 0
    }

    fn any<T: Clone>(&mut self, all: &[T]) -> T {
        all[self.random.below(all.len())].clone()
    }

    fn some<T>(&mut self, mut all: Vec<T>, one_in: usize) -> Vec<T> {
        all.retain(|_| self.one_in(one_in));
        all
    }

    fn sender(&mut self, id: i32) -> Sender {
        Sender {
            id,
            is_stale: self.one_in(40),
        }
    }

    fn replicas(&mut self, count: usize) -> Vec<i32> {
        let mut left = BROKERS.to_vec();
        let mut chosen =
            Vec::from_iter((0..count).map(|_| left.remove(self.random.below(left.len()))));
        if self.one_in(40) {
            chosen.push(self.any(&[1, 9]));
        }
        chosen
    }

    pub fn next(&mut self, controller: &Controller) -> Step {
        loop {
            let step = self.any_step(controller);
            let is_allowed = match &step {
                Step::Register { .. } | Step::Unregister(_) => !self.clears_eligible,
                Step::Configure {
                    topic,
                    name: MIN_ISR,
                    ..
                } => self.clears_eligible || !has_eligible(&controller.image, topic),
                _ => true,
            };
            if is_allowed {
                return step;
            }
        }
    }

    fn any_step(&mut self, controller: &Controller) -> Step {
        let image = &controller.image;
        // Kafka forgets how far a broker has read when its registration changes. That would delay the shutdown of others.
        for it in image.registrations() {
            let is_changed =
                self.registrations.insert(it.broker_id, it.clone()).as_ref() != Some(it);
            if is_changed && image.active_epoch(NodeId(it.broker_id)).is_some() {
                return plain_beat(it.broker_id, false);
            }
        }
        let (broker, topic) = (self.any(&BROKERS), self.any(&TOPICS).to_owned());
        let (roll, factor) = (self.random.below(100), self.any(&[1, 2, 2, 3, 3, 3, 3, 4]));
        if image.registration(NodeId(broker)).is_none() && !self.one_in(5) {
            return self.register(controller, broker);
        }
        let partitions = image.topic(&topic).map_or(&[][..], |it| &it.partitions);
        if partitions.is_empty() && self.one_in(2) {
            return self.create(topic, factor);
        }
        let index = match self.one_in(50) {
            true => partitions.len(),
            false => self.random.below(partitions.len()),
        };
        let (info, place) = (partitions.get(index), (topic.clone(), index as i32));
        let is_moving = info
            .and_then(|it| it.standing.as_deref())
            .is_some_and(|it| it.adding.len() + it.removing.len() > 0);
        match roll {
            0..30 => self.beat(controller, broker),
            30..36 => self.register(controller, broker),
            36..68 => self.alter(image, place, info),
            68..74 => {
                let broker = info
                    .filter(|_| !self.one_in(10))
                    .map_or(broker, |it| self.any(&it.replicas).get());
                let directory = if self.one_in(10) {
                    LOST
                } else {
                    self.any(&self.directories(broker))
                };
                Step::Assign {
                    from: self.sender(broker),
                    place,
                    directory,
                }
            }
            74..82 => Step::Reassign {
                place,
                replicas: (!self.one_in(if is_moving { 2 } else { 10 }))
                    .then(|| self.replicas(factor)),
                may_change_factor: !self.one_in(6),
            },
            82..88 => Step::Elect {
                is_unclean: self.one_in(2),
                place: (!self.one_in(5)).then_some(place),
            },
            88..92 => self.configure(topic),
            92 => Step::ProducerIds(self.sender(broker)),
            93 => Step::Unregister(broker),
            94 | 95 => Step::Place(self.any(&[1, 3, 4, 5, 6])),
            96 | 97 => {
                let factor = partitions
                    .first()
                    .filter(|_| !self.one_in(5))
                    .map_or(factor, |it| it.replicas.len());
                Step::Grow {
                    topic,
                    count: partitions.len() as i32 + 1,
                    replicas: self.replicas(factor),
                }
            }
            98 => Step::Delete(topic),
            _ => Step::Feature(ELIGIBLE_LEADERS, i16::from(!self.one_in(4))),
        }
    }

    pub fn register(&mut self, controller: &Controller, broker: i32) -> Step {
        let known = controller.image.registration(NodeId(broker));
        // Only a data directory shows Ringlog that the old process has ended.
        if known.is_some_and(|it| it.log_dirs.is_empty()) && controller.running.contains(&broker) {
            return plain_beat(broker, true);
        }
        self.processes += 1;
        // A broker that is leaving does not amend its registration. Kafka would then let it stop before the others know.
        let same = known
            .filter(|it| !it.in_controlled_shutdown && self.one_in(6))
            .and_then(|it| it.incarnation_id.0.last_chunk().copied());
        if same.is_some() {
            self.registrations.remove(&broker);
        }
        if known.is_none()
            && self
                .directories(broker)
                .iter()
                .any(|it| controller.haunted.contains(it))
        {
            *self.disks.entry(broker).or_default() += 1;
        }
        let mut own = self.directories(broker);
        if self.one_in(30) {
            own.push(self.any(&[LOST, own[0]]));
        }
        Step::Register {
            broker,
            process: same.map_or(self.processes, u32::from_be_bytes),
            was_clean: self.one_in(2),
            directories: own,
        }
    }

    fn beat(&mut self, controller: &Controller, broker: i32) -> Step {
        let mut offline = self.directories(broker);
        offline.retain(|it| !controller.haunted.contains(it));
        let is_leaving = controller
            .image
            .registration(NodeId(broker))
            .is_some_and(|it| it.in_controlled_shutdown);
        Step::Beat {
            from: self.sender(broker),
            is_behind: self.one_in(12),
            wants_fence: self.one_in(7),
            // A broker never takes this wish back.
            wants_end: is_leaving || self.one_in(12),
            offline: self.some(offline, 40),
            cordoned: (!self.one_in(4)).then(|| self.some(self.directories(broker), 20)),
        }
    }

    fn alter(&mut self, image: &ClusterImage, place: Place, info: Option<&PartitionInfo>) -> Step {
        let (mut leader, mut isr, mut epochs, mut is_recovering) = (1, vec![1], (0, 0), false);
        if let Some(info) = info {
            (leader, isr) = (info.leader.get(), ids(&info.isr));
            epochs = (info.leader_epoch.get(), info.partition_epoch);
            is_recovering =
                info.standing.as_ref().is_some_and(|it| it.is_recovering) && self.one_in(4);
            if self.one_in(4) {
                isr.retain(|it| *it == leader || self.one_in(2));
            } else {
                let absent = info.replicas.iter().filter(|it| !info.isr.contains(it));
                let absent =
                    absent.filter(|it| image.active_epoch(**it).is_some() || self.one_in(8));
                let absent = Vec::from_iter(absent.map(|it| it.get()));
                let one_in = self.any(&[1, 1, 2]);
                isr.extend(self.some(absent, one_in));
            }
        }
        match self.random.below(60) {
            0 => epochs.0 += self.any(&[-1, 1]),
            1 => epochs.1 += self.any(&[-1, 1]),
            2 => leader = self.any(&BROKERS),
            3 => isr.push(self.any(&BROKERS)),
            4 => isr.retain(|it| *it != leader),
            5 => is_recovering = true,
            6 => isr.reverse(),
            _ => {}
        }
        let from = self.sender(leader.max(1));
        let isr = isr.into_iter().map(|it| self.sender(it)).collect();
        Step::Alter {
            from,
            place,
            isr,
            epochs,
            is_recovering,
            version: self.any(&[2, 3, 3]),
        }
    }

    fn create(&mut self, topic: String, factor: usize) -> Step {
        let replicas = (0..self.any(&[1, 2, 3]))
            .map(|_| self.replicas(factor))
            .collect();
        let mut settings = Vec::new();
        if !self.one_in(4) {
            settings.push((MIN_ISR, self.any(&[2, 2, 3]).to_string()));
        }
        if self.one_in(4) {
            settings.push((UNCLEAN, true.to_string()));
        }
        Step::Create {
            topic,
            replicas,
            settings,
        }
    }

    fn configure(&mut self, topic: String) -> Step {
        let (name, value) = match self.one_in(4) {
            true => (UNCLEAN, self.one_in(3).to_string()),
            false => (MIN_ISR, self.any(&[1, 2, 2, 3]).to_string()),
        };
        let topic = if self.one_in(4) { String::new() } else { topic };
        Step::Configure {
            topic,
            name,
            value: (!self.one_in(5)).then_some(value),
        }
    }
}
