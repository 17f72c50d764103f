//! Creates the copies of the source's topics, and makes their partitions, epochs and settings follow the source.

use std::collections::{BTreeMap, BTreeSet};

use ringlog_client::ClientError;
use ringlog_client::admin::topic_changes::TopicChange;
use ringlog_metadata::links::status::{Problem, SyncReport, kinds};
use ringlog_metadata::links::topics::{
    Obstacle, Planner, Relation, Selection, SourceSettings, SourceTopic,
};

use crate::LOG_TARGET;
use crate::base::{MonoMs, TopicId};
use crate::io::clock;
use crate::limits::{
    ADOPTION_WAIT_MS, DESCRIBED_TOPICS_MAX, LISTING_PAUSE_MS_MAX, LISTING_PAUSE_MS_PER_PARTITION,
    REFUSED_TOPIC_WAIT_MS, SETTINGS_PAUSE_MS,
};
use crate::metadata::config::link::{LinkSettings, TopicState};
use crate::metadata::controller::CreateTopic;
use crate::metadata::{ClusterImage, topic_name};
use crate::problems::problem;
use crate::requests;
use crate::source::{Source, SourceError};
use crate::target::Target;

/// The state for one version of a link's settings.
pub(crate) struct TopicCopier {
    link: String,
    created_at: MonoMs,
    selection: Selection,
    /// The selected topics in the source's last listing.
    listed: Vec<SourceTopic>,
    listed_at: Option<MonoMs>,
    next_listing: MonoMs,
    /// The last comparison of each topic's settings.
    comparisons: BTreeMap<String, Comparison>,
    /// The problems of the last round that do not depend on settings.
    problems: Vec<Problem>,
    /// The listed topics that still have no copy, because either cluster has refused them.
    refusals: RefusalTimes,
}

/// The first and the latest refusal of each topic.
#[derive(Default)]
struct RefusalTimes(BTreeMap<String, (MonoMs, MonoMs)>);

impl RefusalTimes {
    fn note(&mut self, topic: &str, now: MonoMs) {
        self.0.entry(topic.to_owned()).or_insert((now, now)).1 = now;
    }

    /// Time without an attempt proves nothing.
    fn is_lasting(&self, topic: &str) -> bool {
        let times = self.0.get(topic);
        times.is_some_and(|(first, latest)| latest.ms_since(*first) >= REFUSED_TOPIC_WAIT_MS)
    }
}

struct Comparison {
    due_at: MonoMs,
    problems: Vec<Problem>,
}

/// When the settings of a topic are due, in the order of priority.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Turn {
    /// The link has not tried to create its copy yet.
    NewTopic,
    FirstComparison,
    At(MonoMs),
}

/// The requests that follow from the settings of some topics, and the problems of each of these topics.
#[derive(Default)]
struct Plan {
    creations: Vec<CreateTopic>,
    changes: Vec<TopicChange>,
    problems: BTreeMap<String, Vec<Problem>>,
}

impl TopicCopier {
    pub(crate) fn new(link: &LinkSettings) -> TopicCopier {
        TopicCopier {
            link: link.name.clone(),
            created_at: clock::mono(),
            selection: Selection::of(link),
            listed: Vec::new(),
            listed_at: None,
            next_listing: MonoMs(0),
            comparisons: BTreeMap::new(),
            problems: Vec::new(),
            refusals: RefusalTimes::default(),
        }
    }

    pub(crate) fn report(&self, report: &mut SyncReport) {
        report.topics_ms_ago = self.listed_at.map(|it| clock::mono().ms_since(it));
        let of_settings = self.comparisons.values().flat_map(|it| &it.problems);
        report
            .problems
            .extend(self.problems.iter().chain(of_settings).cloned());
    }

    /// Makes the next round list the source's topics, even if the pause between two listings has not ended.
    pub(crate) fn request_listing(&mut self) {
        self.next_listing = MonoMs(0);
    }

    /// True if group offsets must wait for a copy of this topic of the source, because it may hold the output of their input.
    pub(crate) fn awaits(
        &self,
        image: &ClusterImage,
        name: &str,
        id: TopicId,
        now: MonoMs,
    ) -> bool {
        let is_uncopied = match image.topic(name) {
            None => topic_name::validate(name).is_ok() && !self.refusals.is_lasting(name),
            Some(topic) => match topic.config.link.as_deref() {
                // The source may have re-created the topic. The copy then has a fault until the operator decides.
                Some(it) if it.link == self.link && it.state != TopicState::Promoted => {
                    !it.is_copy_of(id)
                }
                _ => now.ms_since(self.created_at) < ADOPTION_WAIT_MS,
            },
        };
        is_uncopied && self.selection.includes(image, name)
    }

    /// Fails only if the source does. The refusals of this cluster become problems.
    pub(crate) fn round(
        &mut self,
        image: &ClusterImage,
        link: &LinkSettings,
        source: &mut Source,
        target: &mut Target,
    ) -> Result<(), SourceError> {
        if clock::mono() >= self.next_listing {
            self.list(image, link, source)?;
        }
        let source_id = source.id().to_owned();
        let mut planner = Planner::new(image, link, &source_id);
        let due = self.follow_layout(image, &mut planner, target);
        let due = Vec::from_iter(&due);
        let mut plan = Plan::default();
        for (topic, settings) in due.iter().zip(source.settings(&due)?) {
            plan.add(link, &mut planner, topic, settings);
        }
        let names = plan.changed_topics();
        if !names.is_empty() {
            // DescribeConfigs knows topics only by name. The retention of a re-created topic must never reach the old topic's copy.
            let current = source.topics(image, link, Some(names.as_slice()))?;
            let is_same = |it: &SourceTopic| {
                let now = current.get(&it.name);
                now.is_some_and(|now| now.id == it.id && now.error.is_none())
            };
            let names = BTreeSet::from_iter(names.into_iter().map(str::to_owned));
            for topic in due
                .iter()
                .filter(|it| names.contains(&it.name) && !is_same(it))
            {
                plan.remove(&topic.name);
                self.request_listing();
            }
        }
        match plan.execute(&link.name, target) {
            // Otherwise, a source with a new topic in each round would hold back the offsets forever.
            Ok(created) => target.await_topics(&created),
            Err(why) => {
                self.problems
                    .push(problem(kinds::TARGET, "", why.without_option_hint()));
                return Ok(());
            }
        }
        let due_at = clock::mono().plus_ms(SETTINGS_PAUSE_MS);
        let image = target.image();
        for (name, problems) in plan.problems {
            if !problems.is_empty() && image.topic(&name).is_none() {
                self.refusals.note(&name, clock::mono());
            }
            self.comparisons
                .insert(name, Comparison { due_at, problems });
        }
        Ok(())
    }

    fn list(
        &mut self,
        image: &ClusterImage,
        link: &LinkSettings,
        source: &mut Source,
    ) -> Result<(), SourceError> {
        let began = clock::mono();
        let all = source.topics(image, link, None)?;
        let partitions: i64 = all.values().map(|it| it.leaders.len() as i64).sum();
        let pause_ms = (partitions * LISTING_PAUSE_MS_PER_PARTITION).min(LISTING_PAUSE_MS_MAX);
        let selected = all
            .into_values()
            .filter(|it| self.selection.includes(image, &it.name));
        self.listed = selected.collect();
        (self.listed_at, self.next_listing) = (Some(began), began.plus_ms(pause_ms));
        Ok(())
    }

    /// Adds partitions and raises epochs. That is a request of its own, so a refused setting cannot stop the records. Returns the
    /// topics whose settings are due, beginning with the new topics.
    fn follow_layout(
        &mut self,
        image: &ClusterImage,
        planner: &mut Planner<'_>,
        target: &mut Target,
    ) -> Vec<SourceTopic> {
        self.problems.clear();
        let (mut changes, mut followed) = (Vec::new(), Vec::<&SourceTopic>::new());
        for topic in &self.listed {
            let obstacle = match planner.relation(topic) {
                // The listing may have included it only because it had a copy.
                Relation::Missing if !self.selection.includes(image, &topic.name) => None,
                Relation::Missing => {
                    let obstacle = planner.admit(topic).err();
                    if obstacle.is_some() {
                        self.refusals.note(&topic.name, clock::mono());
                    } else {
                        followed.push(topic);
                    }
                    obstacle
                }
                Relation::Copying(copy, link) => {
                    let (layout, obstacle) = planner.follow(topic, copy, link);
                    if !layout.is_empty() {
                        changes.push(TopicChange {
                            topic: topic.name.clone(),
                            values: layout,
                            partition_count: topic.leaders.len().max(copy.partitions.len()),
                        });
                    }
                    followed.push(topic);
                    obstacle
                }
                Relation::Taken(_) => not_adopted(clock::mono().ms_since(self.created_at)),
                Relation::Stopped | Relation::Replaced | Relation::Promoted(_) => None,
            };
            self.problems
                .extend(obstacle.map(|why| problem(kinds::TOPIC, &topic.name, why)));
        }
        match requests::alter_topics(target, &changes) {
            Ok(refusals) => {
                let refusals = refusals.iter().map(|(topic, why)| refusal(topic, why));
                self.problems.extend(refusals);
            }
            Err(why) => self
                .problems
                .push(problem(kinds::TARGET, "", why.without_option_hint())),
        }
        // The listing is sorted by name.
        self.refusals.0.retain(|name, _| {
            let is_listed = self.listed.binary_search_by(|it| it.name.cmp(name)).is_ok();
            is_listed && image.topic(name).is_none()
        });
        self.comparisons
            .retain(|name, _| followed.binary_search_by(|it| it.name.cmp(name)).is_ok());
        let turns = followed.into_iter().map(|topic| {
            let turn = match self.comparisons.get(&topic.name) {
                Some(comparison) => Turn::At(comparison.due_at),
                None if image.topic(&topic.name).is_none() => Turn::NewTopic,
                None => Turn::FirstComparison,
            };
            (turn, topic)
        });
        let due = first_due(turns.collect(), clock::mono());
        due.into_iter().cloned().collect()
    }
}

/// The topics of one round.
fn first_due<T>(mut topics: Vec<(Turn, T)>, now: MonoMs) -> Vec<T> {
    topics.retain(|it| it.0 <= Turn::At(now));
    topics.sort_by_key(|it| it.0);
    let first = topics.into_iter().take(DESCRIBED_TOPICS_MAX);
    first.map(|it| it.1).collect()
}

impl Plan {
    fn add(
        &mut self,
        link: &LinkSettings,
        planner: &mut Planner<'_>,
        topic: &SourceTopic,
        settings: Result<SourceSettings, ClientError>,
    ) {
        let name = &topic.name;
        let problems = self.problems.entry(name.clone()).or_default();
        let settings = match settings {
            Ok(settings) => settings,
            Err(why) => {
                problems.push(problem(kinds::TOPIC, name, unreadable_settings(&why)));
                return;
            }
        };
        let errors = match planner.relation(topic) {
            Relation::Copying(copy, _) => {
                let (changes, errors) = settings.changes(link, &copy.overrides);
                if !changes.is_empty() {
                    self.changes.push(TopicChange {
                        topic: name.clone(),
                        values: changes,
                        partition_count: 0,
                    });
                }
                errors
            }
            // Only topics that are copied or missing are ever due.
            _ => match planner.create(topic, &settings) {
                Ok((creation, errors)) => {
                    self.creations.push(creation);
                    errors
                }
                Err(why) => {
                    problems.push(problem(kinds::TOPIC, name, why));
                    return;
                }
            },
        };
        problems.extend(errors.iter().map(|why| problem(kinds::TOPIC, name, why)));
    }

    fn changed_topics(&self) -> Vec<&str> {
        let created = self.creations.iter().map(|it| it.name.as_str());
        created
            .chain(self.changes.iter().map(|it| it.topic.as_str()))
            .collect()
    }

    /// Leaves a topic for the next round.
    fn remove(&mut self, topic: &str) {
        self.creations.retain(|it| it.name != topic);
        self.changes.retain(|it| it.topic != topic);
        self.problems.remove(topic);
    }

    /// Sends the requests, and adds their refusals to the problems. Returns the names of the new copies.
    fn execute(&mut self, link: &str, target: &mut Target) -> Result<Vec<String>, ClientError> {
        let mut refusals = requests::alter_topics(target, &self.changes)?;
        let not_created = requests::create_topics(target, &self.creations)?;
        let mut created = Vec::from_iter(self.creations.iter().map(|it| it.name.clone()));
        created.retain(|name| not_created.iter().all(|it| it.0 != *name));
        let topics = created.len();
        if topics > 0 {
            tracing::info!(target: LOG_TARGET, link, topics, "created copies of the source's topics");
        }
        refusals.extend(not_created);
        for (topic, why) in refusals {
            let refusal = refusal(&topic, &why);
            self.problems.entry(topic).or_default().push(refusal);
        }
        Ok(created)
    }
}

/// The obstacle of a topic that exists here, at this time after a change of the link.
fn not_adopted(elapsed_ms: i64) -> Option<Obstacle> {
    (elapsed_ms >= ADOPTION_WAIT_MS).then_some(Obstacle::NotAdopted)
}

fn refusal(topic: &str, why: &ClientError) -> Problem {
    problem(kinds::TOPIC, topic, why.without_option_hint())
}

/// Explains why the source has not described a topic's settings.
pub(crate) fn unreadable_settings(why: &ClientError) -> String {
    match why.is_denied() {
        true => "the link's user may not read the topic's settings at the source: grant it DescribeConfigs".to_owned(),
        false => format!("at the source, {}", why.without_option_hint()),
    }
}

#[test]
fn an_existing_topic_is_reported_only_after_the_time_for_its_adoption() {
    let found = [0, ADOPTION_WAIT_MS].map(not_adopted);
    assert_eq!(found, [None, Some(Obstacle::NotAdopted)]);
}

#[test]
fn new_topics_come_first() {
    let mut topics = vec![(Turn::At(MonoMs(0)), "old"), (Turn::FirstComparison, "old")];
    topics.extend(vec![(Turn::NewTopic, "new"); DESCRIBED_TOPICS_MAX + 1]);
    assert_eq!(first_due(topics, MonoMs(1)), ["new"; DESCRIBED_TOPICS_MAX]);
}

#[test]
fn offsets_wait_for_selected_topics_that_may_still_get_a_copy() {
    use crate::metadata::testing::{empty_image, partition, topic};

    let settings = [("source", "a:1"), ("topics", "out.*")];
    let settings = settings.map(|(key, value)| (key.to_owned(), value.to_owned()));
    let link = LinkSettings::parse("east", &settings.into()).unwrap();
    let mut copier = TopicCopier::new(&link);
    let start = copier.created_at;
    let later = start.plus_ms(REFUSED_TOPIC_WAIT_MS);
    for (name, time) in [
        ("out-once", start),
        ("out-often", start),
        ("out-often", later),
    ] {
        copier.refusals.note(name, time);
    }
    let id = TopicId([1; 16]);
    let records = [topic(id, "out-taken"), partition(id, 0, 0)];
    let image = empty_image(1).apply(&records).unwrap();
    for (name, now, expected) in [
        ("out", later, true),
        ("other", start, false),
        ("out with an invalid name", start, false),
        ("out-once", later, true),
        ("out-often", later, false),
        ("out-taken", start, true),
        ("out-taken", later, false),
    ] {
        assert_eq!(copier.awaits(&image, name, id, now), expected, "{name}");
    }
}
