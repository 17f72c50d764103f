use std::collections::BTreeSet;

use super::*;
use crate::base::NodeId;
use crate::base::testing::Random;

const GIB: u64 = 1 << 30;

const ALL: Wishes = Wishes {
    drains: true,
    balances: true,
    replicas_min: 1,
    moves_max: 10,
    pausing_bytes_max: 1 << 20,
};

#[derive(Clone)]
struct Log {
    replicas: Vec<NodeId>,
    in_sync: Vec<NodeId>,
    is_moving: bool,
    bytes: Option<u64>,
}

#[derive(Clone)]
struct Model {
    brokers: Vec<Broker>,
    /// The name of a topic is its position.
    topics: Vec<(String, Vec<Log>)>,
    min_insync: usize,
    wishes: Wishes,
}

impl Model {
    /// Brokers from 1 on, with one letter for each one's rack. A dash is no rack.
    fn of(racks: &str) -> Model {
        let brokers = (1..).zip(racks.chars()).map(|(id, rack)| Broker {
            id: NodeId(id),
            rack: (rack != '-').then(|| rack.to_string()),
            is_running: true,
            is_cordoned: false,
            capacity_bytes: None,
        });
        Model {
            brokers: brokers.collect(),
            topics: Vec::new(),
            min_insync: 1,
            wishes: ALL,
        }
    }

    fn topic(mut self, count: usize, replicas: &[i32], bytes: Option<u64>) -> Model {
        let replicas = Vec::from_iter(replicas.iter().copied().map(NodeId));
        let log = Log {
            in_sync: replicas.clone(),
            replicas,
            is_moving: false,
            bytes,
        };
        self.topics
            .push((self.topics.len().to_string(), vec![log; count]));
        self
    }

    fn cordon(mut self, broker: usize) -> Model {
        self.brokers[broker - 1].is_cordoned = true;
        self
    }

    fn kill(mut self, broker: usize) -> Model {
        self.brokers[broker - 1].is_running = false;
        for log in self.topics.iter_mut().flat_map(|it| &mut it.1) {
            log.in_sync.retain(|it| it.get() as usize != broker);
        }
        self
    }

    fn disks(mut self, gib: &[u64]) -> Model {
        for (broker, gib) in self.brokers.iter_mut().zip(gib) {
            broker.capacity_bytes = Some(gib * GIB);
        }
        self
    }

    fn logs(&self) -> impl Iterator<Item = &Log> {
        self.topics.iter().flat_map(|it| &it.1)
    }

    fn plan(&self) -> Plan {
        let topics = self.topics.iter().map(|(name, logs)| Topic {
            name,
            min_insync_replicas: self.min_insync,
            is_fixed: false,
            partitions: Vec::from_iter(logs.iter().map(|it| Partition {
                replicas: &it.replicas,
                in_sync: &it.in_sync,
                is_moving: it.is_moving,
                bytes: it.bytes,
            })),
        });
        plan(&self.brokers, &Vec::from_iter(topics), self.wishes)
    }

    fn broker(&self, id: NodeId) -> Option<&Broker> {
        self.brokers.iter().find(|it| it.id == id)
    }

    fn racks(&self, replicas: &[NodeId]) -> usize {
        let known = replicas.iter().flat_map(|it| self.broker(*it));
        BTreeSet::from_iter(known.map(|it| &it.rack)).len()
    }

    /// Carries out a move, and checks what holds for each one.
    fn apply(&mut self, it: &Move) {
        let (topic, index) = (
            it.place.topic.parse::<usize>().unwrap(),
            it.place.partition.get() as usize,
        );
        let before = self.topics[topic].1[index].clone();
        assert!(it.replicas != before.replicas && !before.in_sync.is_empty());
        assert_eq!(BTreeSet::from_iter(&it.replicas).len(), it.replicas.len());
        let most = before.replicas.len().max(self.wishes.replicas_min);
        assert!((before.replicas.len()..=most).contains(&it.replicas.len()));
        let staying = self.brokers.iter().filter(|it| !it.is_cordoned);
        let possible = match it.goal {
            Goal::Drain => BTreeSet::from_iter(staying.map(|it| &it.rack)).len(),
            _ => usize::MAX,
        };
        assert!(self.racks(&it.replicas) >= self.racks(&before.replicas).min(possible));
        let log = &mut self.topics[topic].1[index];
        log.replicas.clone_from(&it.replicas);
        log.in_sync.clone_from(&it.replicas);
        log.in_sync
            .retain(|it| before.in_sync.contains(it) || !before.replicas.contains(it));
        for added in it
            .replicas
            .iter()
            .filter(|it| !before.replicas.contains(it))
        {
            let broker = self.broker(*added).unwrap();
            assert!(broker.is_running && !broker.is_cordoned);
            let room = broker.capacity_bytes.unwrap_or(u64::MAX) / 10 * 9;
            assert!(self.bytes_on(*added) <= room.saturating_add(10));
        }
    }

    /// Carries out all plans. Returns their moves, and the plan that has none.
    fn settle(&mut self) -> (Vec<Move>, Plan) {
        let (mut all, mut seen) = (Vec::new(), BTreeSet::new());
        loop {
            let plan = self.plan();
            if plan.moves.is_empty() {
                return (all, plan);
            }
            let copies = plan.moves.iter().filter(|it| it.goal != Goal::Leaders);
            assert!(copies.count() <= self.wishes.moves_max);
            let places = BTreeSet::from_iter(plan.moves.iter().map(|it| it.place.to_string()));
            assert_eq!(places.len(), plan.moves.len());
            plan.moves.iter().for_each(|it| self.apply(it));
            all.extend(plan.moves);
            let state = Vec::from_iter(self.logs().map(|it| it.replicas.clone()));
            assert!(seen.insert(state), "the plans go in a circle");
        }
    }

    fn bytes_on(&self, broker: NodeId) -> u64 {
        let held = self.logs().filter(|it| it.replicas.contains(&broker));
        held.filter_map(|it| it.bytes).sum()
    }

    /// For each broker, the number of these partitions that have it among their first replicas.
    fn counts<'a>(&self, logs: impl Iterator<Item = &'a Log>, first: usize) -> Vec<usize> {
        let mut counts = vec![0; self.brokers.len()];
        for replica in logs.flat_map(|it| it.replicas.iter().take(first)) {
            counts[replica.get() as usize - 1] += 1;
        }
        counts
    }

    fn replicas(&self) -> Vec<usize> {
        self.counts(self.logs(), usize::MAX)
    }

    fn random(random: &mut Random) -> Model {
        let (count, letters) = (
            1 + random.below(7),
            ["-", "ab", "abc", "abcd-"][random.below(4)],
        );
        let mut rack = || char::from(letters.as_bytes()[random.below(letters.len())]);
        let mut model = Model::of(&String::from_iter((0..count).map(|_| rack())));
        let measured = random.below(4);
        for broker in &mut model.brokers {
            broker.is_cordoned = random.below(6) == 0;
            let is_known = measured > 1 || random.below(2) < measured;
            broker.capacity_bytes = is_known.then(|| (20 + random.below(200) as u64) * GIB);
        }
        for _ in 0..1 + random.below(4) {
            // Broker `count + 1` is not registered.
            let among = 1 + random.below(count) + usize::from(random.below(10) == 0);
            let factor = 1 + random.below(among.min(4));
            model = model.topic(1 + random.below(12), &[], None);
            for log in &mut model.topics.last_mut().unwrap().1 {
                let mut all = Vec::from_iter((1..=among as i32).map(NodeId));
                log.replicas =
                    Vec::from_iter((0..factor).map(|_| all.remove(random.below(all.len()))));
                log.in_sync
                    .extend(log.replicas.iter().filter(|it| it.get() as usize <= count));
                let scale = [0, 1 << 10, GIB / 100, GIB / 8][random.below(4)];
                log.bytes = (measured > 0).then(|| random.below(100) as u64 * scale);
            }
        }
        model.min_insync = 1 + random.below(4) / 3;
        model.wishes.moves_max = 1 + random.below(6);
        model.wishes.replicas_min = 1 + random.below(3) * random.below(2);
        model.wishes.drains = random.below(8) > 0;
        match random.below(5) {
            0 => model.kill(1 + random.below(count)),
            _ => model,
        }
    }
}

fn obstacles(plan: &Plan) -> Vec<(Obstacle, usize)> {
    plan.obstacles.iter().map(|it| (*it.0, it.1.0)).collect()
}

#[test]
fn plans_end_and_keep_what_must_hold() {
    let mut goals = BTreeSet::new();
    for seed in 1..=2_000_u64 {
        let mut model = Model::random(&mut Random(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15)));
        let (moves, last) = model.settle();
        assert!(moves.len() <= 6 * model.logs().count(), "seed {seed}");
        goals.extend(moves.iter().map(|it| it.goal));
        if last.rest.is_some() || !last.obstacles.is_empty() {
            continue;
        }
        let stays = |it: &NodeId| {
            !model.wishes.drains || model.broker(*it).is_some_and(|it| !it.is_cordoned)
        };
        for log in model.logs() {
            assert!(log.replicas.iter().all(stays), "seed {seed}");
            assert!(
                log.replicas.len() >= model.wishes.replicas_min,
                "seed {seed}"
            );
        }
        let is_plain =
            |it: &Broker| it.is_running && !it.is_cordoned && it.capacity_bytes.is_none();
        if model.brokers.iter().all(is_plain) && model.min_insync == 1 && model.wishes.drains {
            let racks = model.racks(&Vec::from_iter(model.brokers.iter().map(|it| it.id)));
            let is_spread = |it: &Log| model.racks(&it.replicas) == it.replicas.len().min(racks);
            assert!(model.logs().all(is_spread), "seed {seed}");
            let counts = model.replicas();
            let (least, most) = (counts.iter().min().unwrap(), counts.iter().max().unwrap());
            assert!(racks > 1 || most - least <= 1 + most / 20, "seed {seed}");
        }
    }
    assert_eq!(goals.len(), 6);
}

#[test]
fn sizes_that_vary_move_nothing_back_and_forth() {
    for seed in 1..=300_u64 {
        let random = &mut Random(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        let mut model = Model::random(random);
        let sizes = Vec::from_iter(model.logs().map(|it| it.bytes));
        let mut late = 0;
        for round in 0..30 {
            for (log, size) in model.topics.iter_mut().flat_map(|it| &mut it.1).zip(&sizes) {
                log.bytes = size.map(|it| it / 100 * (99 + round % 3));
            }
            late += model.settle().0.len() * usize::from(round >= 15);
        }
        assert_eq!(late, 0, "seed {seed}");
    }
}

#[test]
fn a_new_broker_gets_its_part_of_each_topic() {
    let mut model = Model::of("----");
    for _ in 0..3 {
        model = model.topic(8, &[1, 2, 3], None);
    }
    let (moves, _) = model.settle();
    assert_eq!(
        moves.iter().filter(|it| it.goal == Goal::Counts).count(),
        18
    );
    for (_, logs) in &model.topics {
        assert_eq!(model.counts(logs.iter(), 3), [6; 4]);
    }
    assert_eq!(model.counts(model.logs(), 1), [6; 4]);
}

#[test]
fn a_single_node_shares_its_replicas_and_the_leaders_of_each_topic() {
    let mut model = Model::of("---").topic(6, &[1], None).topic(6, &[1], None);
    (model.wishes.replicas_min, model.wishes.balances) = (3, false);
    assert_eq!(model.settle().0.len(), 12);
    assert_eq!(
        (model.replicas(), model.counts(model.logs(), 1)),
        (vec![12; 3], vec![12, 0, 0])
    );
    model.wishes.balances = true;
    assert_eq!(model.settle().0.len(), 8);
    assert_eq!(model.counts(model.topics[1].1.iter(), 1), [2; 3]);
}

#[test]
fn a_full_disk_counts_more_than_the_number_of_replicas() {
    let mut model = Model::of("--")
        .topic(4, &[1], Some(20 * GIB))
        .topic(4, &[2], Some(GIB));
    assert_eq!(model.plan(), Plan::default());
    model = model.disks(&[100, 100]);
    assert_eq!(model.settle().0[0].goal, Goal::Disks);
    assert_eq!([1, 2].map(|it| model.bytes_on(NodeId(it)) / GIB), [42, 42]);
}

#[test]
fn a_drain_keeps_racks_and_replicas_or_waits() {
    let on_one = |racks| Model::of(racks).topic(2, &[1, 2], Some(10 * GIB)).cordon(1);
    for (mut model, expected, obstacle) in [
        (on_one("abba"), [0, 2, 0, 2].as_slice(), None),
        (on_one("abb"), &[0, 2, 2], None),
        (on_one("abba").kill(1), &[0, 2, 0, 2], None),
        (
            on_one("abba").kill(4),
            &[2, 2, 0, 0],
            Some((Obstacle::NoRoom, 2)),
        ),
        (
            on_one("abba").disks(&[99, 99, 99, 20]),
            &[1, 2, 0, 1],
            Some((Obstacle::NoRoom, 1)),
        ),
        (on_one("ab"), &[2, 2], Some((Obstacle::TooFewBrokers, 2))),
        (
            on_one("abc").cordon(2).kill(1).kill(2),
            &[2, 2, 0],
            Some((Obstacle::NoLeader, 2)),
        ),
    ] {
        model.wishes.balances = false;
        let (_, last) = model.settle();
        assert_eq!(
            (&*model.replicas(), obstacles(&last)),
            (expected, Vec::from_iter(obstacle))
        );
        assert_eq!(last.drained == [NodeId(1)], obstacle.is_none());
    }
}

#[test]
fn only_lost_replicas_are_replaced_while_others_are_out_of_sync() {
    let model = Model::of("-----")
        .topic(1, &[1, 2, 3], None)
        .topic(1, &[1, 4], None);
    let mut model = model.cordon(4).kill(2).cordon(3).kill(3);
    let (moves, last) = model.settle();
    assert_eq!(
        Vec::from_iter(moves.iter().map(|it| &it.replicas)),
        [&[1, 2, 5].map(NodeId)]
    );
    assert_eq!(
        last.rest.map(|it| (it.0, it.1.to_string())),
        Some((Rest::OutOfSync, "0-0".to_owned()))
    );
}

#[test]
fn nothing_moves_beside_a_reassignment_that_has_a_leader() {
    let mut model = Model::of("---").topic(2, &[1, 2], None).cordon(2).kill(2);
    model.topics[0].1[1].is_moving = true;
    let plan = model.plan();
    assert_eq!(
        (plan.moves.len(), plan.rest.unwrap().0),
        (0, Rest::Reassigning)
    );
    model.topics[0].1[1].in_sync.clear();
    assert_eq!(model.plan().moves.len(), 1);
}

#[test]
fn only_a_small_partition_may_pause_its_writes() {
    let mut model = Model::of("---")
        .topic(1, &[1], Some(100))
        .topic(1, &[1], Some(GIB))
        .topic(1, &[1], None);
    (model.min_insync, model.wishes.replicas_min) = (2, 3);
    assert_eq!(obstacles(&model.settle().1), [(Obstacle::PausesWrites, 2)]);
    model.min_insync = 1;
    assert_eq!(
        (model.settle().1, model.replicas()),
        (Plan::default(), vec![3; 3])
    );
}

#[test]
fn moves_that_pause_writes_share_a_budget_in_rounds_of_their_own() {
    let mut model = Model::of("---")
        .topic(1, &[1, 2], Some(GIB))
        .topic(3, &[1], Some(200 << 10))
        .topic(1, &[1], Some(600 << 10))
        .topic(1, &[1, 2], Some(GIB));
    (model.min_insync, model.wishes.replicas_min) = (2, 3);
    for expected in [&["0-0", "3-0"][..], &["1-0", "1-1"], &["1-2"]] {
        let moves = model.plan().moves;
        let places = Vec::from_iter(moves.iter().map(|it| it.place.to_string()));
        assert_eq!(places, expected);
        moves.iter().for_each(|it| model.apply(it));
    }
    assert_eq!(obstacles(&model.plan()), [(Obstacle::PausesWrites, 1)]);
}

#[test]
fn nothing_waits_for_a_running_replica_that_has_no_leader() {
    for is_moving in [true, false] {
        // Broker 4 is not registered.
        let model = Model::of("---").topic(1, &[1, 4], None);
        let mut model = model.topic(1, &[3], None).cordon(3);
        model.topics[0].1[0].is_moving = is_moving;
        model.topics[0].1[0].in_sync.clear();
        let plan = model.plan();
        assert_eq!((plan.moves.len(), plan.rest), (1, None));
        assert!(model.kill(1).plan().rest.is_some());
    }
}

/// 100,000 partitions on racks of different sizes, whose counts can never be equal.
fn large() -> Model {
    let racks = ["a".repeat(20), "b".repeat(30), "c".repeat(50)].concat();
    let mut model = Model::of(&racks).disks(&[10_000; 100]);
    for _ in 0..1_000 {
        model = model.topic(100, &[], Some(GIB / 10));
    }
    for (number, log) in (0..).zip(model.topics.iter_mut().flat_map(|it| &mut it.1)) {
        log.replicas = [1 + number % 20, 21 + number % 30, 51 + number % 50]
            .map(NodeId)
            .into();
        log.replicas
            .rotate_left([0, 0, 1, 1, 1, 2, 2, 2, 2, 2][number as usize / 300 % 10]);
        log.in_sync.clone_from(&log.replicas);
    }
    model
}

#[test]
fn a_large_cluster_at_its_best_stays_as_it_is() {
    assert_eq!(large().plan().moves, []);
    assert_eq!(large().cordon(7).plan().moves.len(), ALL.moves_max);
}
