//! The records that a change of settings would delete. Ask before the change, because a broker may delete them at once.

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;

use ringlog_client::admin::settings::{
    CLUSTER_SOURCE, NODE_SOURCE, Resource, Setting, describe, describe_each,
};
use ringlog_client::admin::tiers::{ENABLE, is_tiered};
use ringlog_client::leaders::{Place, Topic};
use ringlog_client::offsets::{Offsets, places};
use ringlog_client::{Cluster, values};

use super::defaults::{
    BrokerSettings, COMPACTION_LAG_MS, LOCAL_BYTES, LOCAL_MS, RETENTION_BYTES, RETENTION_MS,
    SYNONYMS, TOMBSTONE_MS, TopicValues, UNCLEAN,
};
use super::{CommandError, NOT_CONFIRMED, ServerArgs, tiers};
use crate::commands::setting_tables::alter;
use crate::io::terminal;

const DELETES_ON_DISABLE: &str = "remote.log.delete.on.disable";

/// The timestamp of ListOffsets for the first offset on a broker's disk.
const EARLIEST_LOCAL: i64 = -4;

/// Records that expire within this time count as deleted. Nobody would notice a wrong retention earlier.
const LOOKAHEAD_MS: i64 = 10 * 60_000;

/// The sentences of a plan, so that it fits on a screen.
const SENTENCES_MAX: usize = 20;

/// New values by name. An empty one returns to the default.
type Changes = BTreeMap<String, String>;

/// Changes settings. If that deletes records, a person in a terminal is asked first, and a script gets a note afterwards.
pub(super) fn set(
    server: &ServerArgs,
    cluster: &mut Cluster,
    resource: Resource<'_>,
    settings: &[String],
    yes: bool,
) -> Result<ExitCode, CommandError> {
    if yes || !terminal::is_interactive() {
        // A user who may change settings may lack the permissions for this estimate.
        let losses = estimate(cluster, resource, &parse(settings)?).unwrap_or_default();
        server.show(&alter(cluster, resource, settings)?)?;
        losses.into_iter().for_each(terminal::note);
        return Ok(ExitCode::SUCCESS);
    }
    let losses = plan(cluster, resource, settings)?;
    if !losses.is_empty() {
        losses.into_iter().for_each(terminal::note);
        if !terminal::ask("Deleted records cannot be recovered. Make this change?")? {
            terminal::note("Nothing was changed.");
            return Ok(ExitCode::from(NOT_CONFIRMED));
        }
    }
    server.show(&alter(cluster, resource, settings)?)
}

/// Sentences about the records that these settings would delete. There are none only if the change is known to be harmless.
pub fn plan(
    cluster: &mut Cluster,
    resource: Resource<'_>,
    settings: &[String],
) -> Result<Vec<String>, CommandError> {
    let changes = parse(settings)?;
    let mut sentences = Vec::new();
    if let Resource::Topic(name) = resource {
        let topic = cluster.topic(name)?;
        sentences.extend(kept_segments(cluster, &topic, &changes).unwrap_or_else(|why| {
            Some(format!(
                "If {name} was tiered before, this change may delete its remote segments. They cannot be counted: {why}."
            ))
        }));
    }
    sentences.extend(estimate(cluster, resource, &changes).unwrap_or_else(|why| {
        vec![format!(
            "This change may delete records, but they cannot be counted: {why}."
        )]
    }));
    Ok(sentences)
}

/// A sentence if an untiered topic still has remote segments, and the change lets the brokers delete them. The topic's offsets do not
/// show these segments. Scripts skip this check, because it reads all of `__remote_log_metadata`.
fn kept_segments(
    cluster: &mut Cluster,
    topic: &Topic,
    changes: &Changes,
) -> Result<Option<String>, CommandError> {
    let new = TopicValues(changes.clone());
    let effect = if new.is_on(ENABLE) {
        "may be deleted: once the topic is tiered again, it loses the segments that are beyond its retention or below its log start offset"
    } else if new.is_on(DELETES_ON_DISABLE) {
        "will be deleted, because the topic is not tiered"
    } else {
        return Ok(None);
    };
    let settings = describe(cluster, &[Resource::Topic(&topic.name)], Some(&[ENABLE]))?;
    if settings.iter().any(|it| is_tiered(it)) {
        return Ok(None);
    }
    let sizes = tiers::segment_sizes(cluster, topic)?;
    let count = values::some(sizes.len(), "remote segment");
    let size = values::size(sizes.iter().sum());
    Ok((!sizes.is_empty()).then(|| format!("{count} ({size}) of {} {effect}.", topic.name)))
}

fn parse(settings: &[String]) -> Result<Changes, CommandError> {
    settings.iter().map(|it| Ok(values::setting(it)?)).collect()
}

fn estimate(
    cluster: &mut Cluster,
    resource: Resource<'_>,
    changes: &Changes,
) -> Result<Vec<String>, CommandError> {
    let mut sentences = Vec::new();
    for (cause, mut topics) in affected_topics(cluster, resource, changes)? {
        let figures = Figures::read(cluster, cause, &mut topics)?;
        sentences.extend(topics.iter().filter_map(|it| figures.sentence(cause, it)));
    }
    if sentences.len() > SENTENCES_MAX {
        let more = sentences.split_off(SENTENCES_MAX).len();
        sentences.push(format!("There are {more} more such deletions."));
    }
    Ok(sentences)
}

/// The topic settings that decide which records are kept.
fn topic_settings() -> impl Iterator<Item = &'static str> {
    let with_defaults = SYNONYMS.iter().map(|it| it.0);
    with_defaults.chain([ENABLE, DELETES_ON_DISABLE])
}

/// The topics that would keep less than they do now.
fn affected_topics(
    cluster: &mut Cluster,
    resource: Resource<'_>,
    changes: &Changes,
) -> Result<BTreeMap<Cause, Vec<Topic>>, CommandError> {
    let changes_topic = topic_settings().any(|it| changes.contains_key(it));
    let changes_default = SYNONYMS.iter().any(|it| changes.contains_key(it.1));
    let mut topics = match resource {
        Resource::Topic(name) if changes_topic => vec![cluster.topic(name)?],
        Resource::Node(_) | Resource::AllNodes if changes_default => cluster.topics()?,
        _ => return Ok(BTreeMap::new()),
    };
    if let Resource::Node(node) = resource
        && !cluster.is_one_host()
    {
        topics.retain(|topic| {
            topic
                .partitions
                .iter()
                .any(|it| it.replicas.contains(&node))
        });
    }
    let defaults = broker_defaults(cluster, resource, changes)?;
    let names = Vec::from_iter(BTreeSet::from_iter(topic_settings()));
    let resources = Vec::from_iter(topics.iter().map(|it| Resource::Topic(&it.name)));
    let described = describe_each(cluster, &resources, Some(&names))?;
    let own_changes = matches!(resource, Resource::Topic(_)).then_some(changes);
    let mut affected = BTreeMap::<Cause, Vec<Topic>>::new();
    for (topic, settings) in topics.iter().zip(described) {
        let causes = match settings {
            Ok(settings) => BTreeSet::from_iter(
                (defaults.iter()).flat_map(|it| causes_for(&settings, it, own_changes)),
            ),
            Err(_) => BTreeSet::from([Cause::HiddenSettings]),
        };
        for cause in causes {
            affected.entry(cause).or_default().push(topic.clone());
        }
    }
    Ok(affected)
}

/// A broker's defaults for topics, before and after the change.
#[derive(Default, PartialEq, Eq, PartialOrd, Ord)]
struct DefaultsChange {
    before: TopicValues,
    after: TopicValues,
}

/// Brokers may have different defaults, and each deletes by its own.
fn broker_defaults(
    cluster: &mut Cluster,
    resource: Resource<'_>,
    changes: &Changes,
) -> Result<BTreeSet<DefaultsChange>, CommandError> {
    let mut nodes = cluster.nodes();
    nodes.retain(|it| cluster.is_up(*it));
    let (nodes, source) = match resource {
        Resource::Node(node) => (vec![node], Some(NODE_SOURCE)),
        Resource::AllNodes => (nodes, Some(CLUSTER_SOURCE)),
        _ if changes.values().any(String::is_empty) => (nodes, None),
        _ => return Ok(BTreeSet::from([DefaultsChange::default()])),
    };
    let mut all = BTreeSet::new();
    for node in nodes {
        let settings = BrokerSettings::of(cluster, node)?;
        let before = settings.topic_defaults();
        let after = match source {
            Some(_) if before.0.is_empty() => {
                let why = format!("this user may not read the settings of broker {node}");
                return Err(CommandError::Usage(why));
            }
            Some(source) => settings.topic_defaults_after(source, changes),
            None => before.clone(),
        };
        all.insert(DefaultsChange { before, after });
    }
    Ok(all)
}

/// Compares the effective settings of a topic before and after a change of the defaults, or of its own settings.
fn causes_for(
    settings: &[Setting],
    defaults: &DefaultsChange,
    own_changes: Option<&Changes>,
) -> Vec<Cause> {
    let mut before = TopicValues::default();
    let mut after = TopicValues::default();
    for setting in settings {
        let name = &setting.name;
        let effective = |defaults: &TopicValues| {
            let inherited = defaults.0.get(name).filter(|_| !setting.is_of_topic());
            inherited.or(setting.value.as_ref()).cloned()
        };
        let has_default = SYNONYMS.iter().any(|it| it.0 == name);
        let new = match own_changes.and_then(|it| it.get(name)) {
            Some(new) if !new.is_empty() => Some(new.clone()),
            Some(_) if setting.is_of_topic() => match defaults.after.0.get(name) {
                None if has_default => return vec![Cause::HiddenSettings],
                default => default.cloned(),
            },
            _ => effective(&defaults.after),
        };
        let old = effective(&defaults.before);
        before.0.extend(old.map(|it| (name.clone(), it)));
        after.0.extend(new.map(|it| (name.clone(), it)));
    }
    Cause::between(&before, &after)
}

/// A way in which a topic keeps less than before. Times are in milliseconds, and sizes in bytes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Cause {
    Age(i64),
    Size(i64),
    TieringOff,
    Compaction,
    /// This setting of a compacted topic becomes shorter.
    EarlierCompaction(&'static str),
    UncleanElection,
    LocalAge(i64),
    LocalSize(i64),
    HiddenSettings,
}

impl Cause {
    fn between(before: &TopicValues, after: &TopicValues) -> Vec<Cause> {
        let enforced = |values: &TopicValues, name| {
            let limit = values.limit(name);
            limit.filter(|_| values.has_policy("delete"))
        };
        let tighter = |name| {
            let new = enforced(after, name)?;
            enforced(before, name)
                .is_none_or(|old| new < old)
                .then_some(new)
        };
        let mut causes = Vec::new();
        causes.extend(tighter(RETENTION_MS).map(Cause::Age));
        causes.extend(tighter(RETENTION_BYTES).map(Cause::Size));
        if before.is_on(ENABLE) && after.is_on(ENABLE) {
            causes.extend(tighter(LOCAL_MS).map(Cause::LocalAge));
            causes.extend(tighter(LOCAL_BYTES).map(Cause::LocalSize));
        } else if before.is_on(ENABLE) && after.is_on(DELETES_ON_DISABLE) {
            causes.push(Cause::TieringOff);
        }
        if after.has_policy("compact") && before.has_policy("compact") {
            let shorter = [COMPACTION_LAG_MS, TOMBSTONE_MS]
                .into_iter()
                .filter(|name| {
                    let both = after.number(name).zip(before.number(name));
                    both.is_some_and(|(new, old)| new < old)
                });
            causes.extend(shorter.map(Cause::EarlierCompaction));
        } else if after.has_policy("compact") {
            causes.push(Cause::Compaction);
        }
        if after.is_on(UNCLEAN) && !before.is_on(UNCLEAN) {
            causes.push(Cause::UncleanElection);
        }
        causes
    }

    /// The end of a sentence about some records.
    fn effect(self) -> String {
        let too_old = |name: &str, ms| {
            format!(
                "they are older than the new {name} of {}, or will be within {}",
                values::duration(ms),
                values::duration(LOOKAHEAD_MS)
            )
        };
        let too_large = |name: &str, bytes: i64| {
            let size = values::size(bytes.unsigned_abs());
            format!("they exceed the new {name} of {size} for each partition")
        };
        let local = "will be deleted from the brokers once remote storage has them";
        match self {
            Cause::Age(ms) => format!("will be deleted: {}", too_old(RETENTION_MS, ms)),
            Cause::Size(bytes) => format!("will be deleted: {}", too_large(RETENTION_BYTES, bytes)),
            Cause::LocalAge(ms) => format!("{local}: {}", too_old(LOCAL_MS, ms)),
            Cause::LocalSize(bytes) => format!("{local}: {}", too_large(LOCAL_BYTES, bytes)),
            Cause::TieringOff => "will be deleted: only remote storage has them".to_owned(),
            Cause::Compaction => {
                "will be compacted: that deletes all but the last record of each key, and those without a key".to_owned()
            }
            Cause::EarlierCompaction(name) => {
                format!("may be deleted earlier by compaction, because {name} becomes shorter")
            }
            Cause::UncleanElection => {
                "may be deleted: a partition has no leader, and a replica that lacks records can take over".to_owned()
            }
            Cause::HiddenSettings => {
                "may be deleted: this user is not authorized to read the settings that determine their retention".to_owned()
            }
        }
    }
}

/// What the brokers say about some partitions. Those that do not answer are missing.
struct Figures {
    starts: Offsets,
    ends: Offsets,
    /// The first offset that stays, or -1 for none, if a broker can look it up.
    first_kept: Offsets,
    /// The bytes between the start and the end.
    sizes: BTreeMap<Place, u64>,
}

impl Figures {
    fn read(
        cluster: &mut Cluster,
        cause: Cause,
        topics: &mut [Topic],
    ) -> Result<Figures, CommandError> {
        let [mut starts, ends] = cluster.extents(topics)?;
        let mut look_up = |time| cluster.survey_offsets(topics, time, &mut BTreeSet::new());
        let first_kept = match cause {
            Cause::Age(ms) | Cause::LocalAge(ms) => {
                look_up((values::now_ms() + LOOKAHEAD_MS - ms).max(0))?
            }
            Cause::TieringOff => look_up(EARLIEST_LOCAL)?,
            _ => Offsets::new(),
        };
        let local_starts = look_up(EARLIEST_LOCAL).unwrap_or_default();
        let mut sizes = cluster.visible_sizes()?;
        if matches!(cause, Cause::LocalAge(_) | Cause::LocalSize(_)) {
            starts = local_starts;
        } else {
            let is_remote = |place: &Place| local_starts.get(place) > starts.get(place);
            let tiered = topics
                .iter()
                .filter(|topic| places(topic).any(|it| is_remote(&it)));
            let remote = cluster.remote_sizes(tiered)?;
            // A copied segment that is still local counts twice, which errs on the side of asking.
            sizes.retain(|place, bytes| {
                let remote_bytes = remote.of(place)[0];
                *bytes += remote_bytes.unwrap_or(0);
                remote_bytes.is_some() || !is_remote(place)
            });
        }
        Ok(Figures {
            starts,
            ends,
            first_kept,
            sizes,
        })
    }

    fn records(&self, place: &Place) -> Option<i64> {
        Some((self.ends.get(place)? - self.starts.get(place)?).max(0))
    }

    /// `None` if that is not known.
    fn affected_records(&self, cause: Cause, place: &Place) -> Option<i64> {
        let all = self.records(place)?;
        if all == 0 {
            return Some(0);
        }
        Some(match cause {
            Cause::Age(_) | Cause::LocalAge(_) | Cause::TieringOff => {
                match *self.first_kept.get(place)? {
                    ..0 => all,
                    kept => (kept - self.starts[place]).clamp(0, all),
                }
            }
            Cause::Size(limit) | Cause::LocalSize(limit) => {
                let size = *self.sizes.get(place)?;
                let excess = size.saturating_sub(limit.unsigned_abs());
                (all as f64 * excess as f64 / size.max(1) as f64).ceil() as i64
            }
            // A partition that has told its offsets has a leader.
            Cause::UncleanElection => 0,
            Cause::Compaction | Cause::EarlierCompaction(_) | Cause::HiddenSettings => all,
        })
    }

    /// `None` if the topic has no such records.
    fn sentence(&self, cause: Cause, topic: &Topic) -> Option<String> {
        let mut records = Some(0);
        let mut bytes = Some(0.0);
        for place in places(topic) {
            let affected = self.affected_records(cause, &place);
            records = records.zip(affected).map(|(sum, more)| sum + more);
            if let Some(affected @ 1..) = affected {
                let share = affected as f64 / self.records(&place)? as f64;
                let size = self.sizes.get(&place);
                bytes = bytes
                    .zip(size)
                    .map(|(sum, size)| sum + *size as f64 * share);
            }
        }
        let amount = match records {
            Some(0) => return None,
            Some(records) => {
                let size = bytes.map(|it| format!(" (about {})", values::size(it as u64)));
                values::some(records as usize, "record") + &size.unwrap_or_default()
            }
            None => "An unknown number of records".to_owned(),
        };
        Some(format!("{amount} of {} {}.", topic.name, cause.effect()))
    }
}
