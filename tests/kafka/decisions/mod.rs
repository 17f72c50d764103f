//! The same requests go to a controller of Kafka and to one of Ringlog. After each, their answers and the states that their
//! metadata logs describe must be equal.
//!
//! The brokers are only requests, which a seed chooses. The cluster begins at the oldest `metadata.version`, and is upgraded
//! while it has partitions. `RINGLOG_DECISION_SEED` chooses other requests.

mod controller;
mod differences;
mod requests;
mod steps;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::process::Command;

use ringlog::base::NodeId;
use ringlog::kraft::{ELIGIBLE_LEADERS, METADATA_VERSION, METADATA_VERSIONS, Record};
use ringlog::metadata::controller::cluster::Decider;

use self::controller::{Controller, State};
use self::steps::{BROKERS, Script, Step, TOPICS};
use crate::common::broker::ringlog_binary;
use crate::common::{announce, deps};

/// The levels of `metadata.version`, each with its share of the steps. They are the oldest one, and the first with epochs that a
/// smaller ISR keeps, with directories, and with eligible leaders.
const LEVELS: [(i16, usize); 5] = [
    (7, 1),
    (12, 1),
    (17, 1),
    (23, 2),
    (*METADATA_VERSIONS.end(), 4),
];

struct Pair {
    kafka: Controller,
    ringlog: Controller,
    /// How often each kind of step had each error code, and each named difference was seen.
    seen: BTreeMap<String, usize>,
    reports: Vec<String>,
    /// The last heartbeats and registrations.
    recent: VecDeque<String>,
}

impl Pair {
    fn take(&mut self, step: &Step) {
        let (image, before) = (self.kafka.image.clone(), self.kafka.state());
        let answers = [self.kafka.take(step), self.ringlog.take(step)];
        let kind = format!("{step:?}");
        let kind = kind.split([' ', '(']).next().unwrap_or_default();
        for code in &answers[0].codes {
            *self.seen.entry(format!("{kind} {code}")).or_default() += 1;
        }
        let states = [self.kafka.state(), self.ringlog.state()];
        let names = BTreeSet::from_iter(states.iter().flat_map(State::keys));
        let mut unequal = Vec::from_iter(
            names
                .into_iter()
                .filter(|it| states[0].get(*it) != states[1].get(*it)),
        );
        let mut spoiled = BTreeSet::from_iter(unequal.iter().map(|it| it.0.clone()));
        let timed = self.awaiting_timer();
        unequal.retain(|it| !timed.contains(&it.0));
        spoiled.extend(timed);
        let mut report = String::new();
        let mut judge = |what: Option<&(String, i32)>, text: String| match differences::reason(
            step,
            what,
            &image,
            &self.kafka.image,
        ) {
            Some(reason) => *self.seen.entry(reason.to_owned()).or_default() += 1,
            None => report += &text,
        };
        // The answer to an election only repeats whether a partition has changed.
        let is_implied = matches!(step, Step::Elect { .. }) && !spoiled.is_empty();
        if answers[0] != answers[1] && !is_implied {
            judge(
                None,
                format!("\n  Kafka:   {:?}\n  Ringlog: {:?}", answers[0], answers[1]),
            );
        }
        for name in unequal {
            let [before, kafka, ringlog] = [&before, &states[0], &states[1]]
                .map(|it| it.get(name).map_or("none", String::as_str));
            judge(
                Some(name),
                format!(
                    "\n  {name:?}\n    before:  {before}\n    Kafka:   {kafka}\n    Ringlog: {ringlog}"
                ),
            );
        }
        if matches!(step, Step::Beat { .. } | Step::Register { .. }) {
            self.recent.truncate(30);
            self.recent
                .push_front(format!("\n  after {step:?} {:?}", answers[0].codes));
        }
        if !report.is_empty() && spoiled.contains(controller::BROKER) {
            report.extend(self.recent.iter().skip(1).map(String::as_str));
        }
        if !report.is_empty() {
            let brokers = before
                .iter()
                .filter(|it| it.0.0 == controller::BROKER || step.topic() == Some(&it.0.0));
            let context =
                Vec::from_iter(brokers.map(|(name, state)| format!("\n  had {name:?}: {state}")))
                    .concat();
            self.reports.push(format!(
                "{step:?} with {:?}{report}{context}",
                image.features()
            ));
        }
        if !spoiled.is_empty() {
            self.even_out(spoiled);
        }
    }

    /// Removes the topics or brokers that differ, because later steps need equal states.
    fn even_out(&mut self, names: BTreeSet<String>) {
        let steps = match names.contains(controller::BROKER) {
            true => [
                &TOPICS.map(|it| Step::Delete(it.to_owned()))[..],
                &BROKERS.map(Step::Unregister),
            ]
            .concat(),
            false => names.into_iter().map(Step::Delete).collect(),
        };
        for step in steps {
            self.kafka.take(&step);
            self.ringlog.take(&step);
        }
        assert_eq!(
            self.kafka.state(),
            self.ringlog.state(),
            "{}",
            self.reports.join("\n\n")
        );
    }

    /// The topics in which a timer of Ringlog will elect a leader or end a reassignment, which Kafka has not done.
    fn awaiting_timer(&self) -> BTreeSet<String> {
        let image = &self.kafka.image;
        let late = Decider {
            image,
            may_be_unclean: true,
        }
        .elect_missing()
        .into_iter();
        let topics = late.filter_map(|record| match record {
            Record::PartitionChange(it) => image.topic_by_id(it.topic_id),
            _ => None,
        });
        topics.map(|it| it.name.to_string()).collect()
    }
}

#[test]
fn both_makes_of_controllers_decide_alike() {
    if deps::skips_without_kafka("both_makes_of_controllers_decide_alike") {
        return;
    }
    let seed = std::env::var("RINGLOG_DECISION_SEED").map_or(1, |it| it.parse().expect("a number"));
    let steps_per_share = if deps::is_long() { 2_000 } else { 200 };
    let home = tempfile::tempdir().expect("a temporary directory");
    let (kafka, ringlog) = Controller::start_both(home.path());
    let mut pair = Pair {
        kafka,
        ringlog,
        seen: BTreeMap::new(),
        reports: Vec::new(),
        recent: VecDeque::new(),
    };
    let mut script = Script::new(seed);
    for (level, share) in LEVELS {
        pair.take(&Step::Feature(METADATA_VERSION, level));
        assert_eq!(pair.kafka.image.metadata_version(), level);
        pair.take(&Step::Feature(ELIGIBLE_LEADERS, 1));
        for _ in 0..share * steps_per_share {
            pair.take(&script.next(&pair.kafka));
        }
    }
    pair.take(&Step::Feature(ELIGIBLE_LEADERS, 1));
    for broker in BROKERS {
        if pair.kafka.image.registration(NodeId(broker)).is_none() {
            pair.take(&script.register(&pair.kafka, broker));
        }
    }
    script.clears_eligible = true;
    for _ in 0..steps_per_share {
        pair.take(&script.next(&pair.kafka));
    }
    let first = pair.reports[..pair.reports.len().min(40)].join("\n\n");
    if deps::is_long() {
        announce(&format!("{:#?}", pair.seen));
    }
    assert!(
        first.is_empty(),
        "seed {seed}: {} differences\n{first}",
        pair.reports.len()
    );
    for kind in [
        "Register",
        "Beat",
        "Alter",
        "Assign",
        "Create",
        "Grow",
        "Elect",
        "Reassign",
        "Unregister",
    ] {
        assert!(
            pair.seen.contains_key(&format!("{kind} 0")),
            "no {kind} has succeeded: {:#?}",
            pair.seen
        );
    }
}

/// Kafka's leader ends if a fetch has its own id. At this `metadata.version`, it does not name its cluster either.
#[test]
fn the_check_of_a_node_leaves_kafkas_active_controller_alive() {
    if deps::skips_without_kafka("the_check_of_a_node_leaves_kafkas_active_controller_alive") {
        return;
    }
    let home = tempfile::tempdir().expect("a temporary directory");
    let (mut kafka, _) = Controller::start_both(home.path());
    let mut check = Command::new(ringlog_binary());
    check
        .args(["check", "--admin", "127.0.0.1:0", "--config"])
        .arg(home.path().join("kafka.properties"));
    let said = String::from_utf8(check.output().expect("the binary runs").stdout).expect("text");
    assert!(said.contains("may stop now"), "{said}");
    assert_eq!(kafka.take(&Step::Feature(METADATA_VERSION, 8)).codes, [0]);
}
