//! The topics and the offsets that `ringlog consume` reads, and its commits.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use ringlog_client::admin::groups::Group;
use ringlog_client::leaders::{EARLIEST, LATEST, Topic};
use ringlog_client::offsets::Offsets;
use ringlog_client::values::Position;
use ringlog_client::{ClientError, Cluster, Entity};

use super::ConsumeArgs;
use crate::commands::CommandError;
use crate::commands::reader::{ENDLESS, Reader};
use crate::commands::topic_patterns::{TopicPatterns, distinct_names, nothing_selected};
use crate::io::terminal;

pub(super) struct Sources<'a> {
    args: &'a ConsumeArgs,
    patterns: Option<TopicPatterns>,
    /// One for each topic. Its `topic` has all partitions, including those that are not read.
    pub readers: Vec<Reader>,
    /// The number of partitions that each topic had when the command started. Later partitions are read from their start.
    first_counts: BTreeMap<String, usize>,
    last_commit: Offsets,
}

impl<'a> Sources<'a> {
    pub(super) fn open(
        cluster: &mut Cluster,
        args: &'a ConsumeArgs,
    ) -> Result<Sources<'a>, CommandError> {
        let patterns = args
            .regex
            .then(|| TopicPatterns::new(cluster, &args.topics))
            .transpose()?;
        let topics = match &patterns {
            Some(patterns) => matching_topics(cluster, args, patterns)?,
            None => named_topics(cluster, args)?,
        };
        cluster.persist();
        let committed = committed_offsets(cluster, args)?;
        let mut sources = Sources {
            args,
            patterns,
            readers: Vec::new(),
            first_counts: topics
                .iter()
                .map(|it| (it.name.clone(), it.partitions.len()))
                .collect(),
            last_commit: Offsets::new(),
        };
        let mut offline = Vec::new();
        for topic in topics {
            let mut wanted = topic.clone();
            wanted
                .partitions
                .retain(|it| args.reads_partition(it.index));
            let unread = ranges(cluster, args, &wanted, args.from, &committed)?;
            offline.extend(describe_offline(&wanted, &unread));
            sources
                .readers
                .push(Reader::new(topic, unread, args.isolation()));
        }
        if !offline.is_empty() && sources.readers.iter().all(|it| it.unread.is_empty()) {
            return Err(CommandError::Usage(offline.join("; ")));
        }
        offline.into_iter().for_each(terminal::note);
        Ok(sources)
    }

    /// The number of offsets that are left.
    pub(super) fn left(&self) -> u64 {
        self.readers
            .iter()
            .map(Reader::left)
            .fold(0, u64::saturating_add)
    }

    /// Commits the next offsets for `--group`, if they have changed.
    pub(super) fn commit(&mut self, cluster: &mut Cluster) -> Result<(), CommandError> {
        let Some(group) = &self.args.group else {
            return Ok(());
        };
        let mut offsets = Offsets::new();
        for Reader { topic, unread, .. } in &self.readers {
            offsets.extend(
                unread
                    .iter()
                    .map(|(index, it)| ((topic.name.clone(), *index), it.start)),
            );
        }
        if offsets != self.last_commit && !offsets.is_empty() {
            // A commit names its topics, and another topic may have such a name by now.
            cluster.refresh(&Vec::from_iter(self.readers.iter().map(|it| &it.topic)))?;
            cluster.commit(group, &offsets)?;
            self.last_commit = offsets;
        }
        Ok(())
    }

    /// For `--follow`: adds the partitions that had no leader, new partitions, and new topics that match a pattern.
    pub(super) fn add_new(&mut self, cluster: &mut Cluster) -> Result<(), CommandError> {
        if let Some(patterns) = &self.patterns {
            let known = BTreeSet::from_iter(self.readers.iter().map(|it| it.topic.name.clone()));
            let is_new = |it: &Topic| patterns.selects(it) && !known.contains(&it.name);
            let new = cluster.topics()?.into_iter().filter(is_new);
            self.readers
                .extend(new.map(|it| Reader::new(it, BTreeMap::new(), self.args.isolation())));
        }
        cluster.refresh(&Vec::from_iter(self.readers.iter().map(|it| &it.topic)))?;
        let mut committed = None;
        for reader in &mut self.readers {
            if let Some(now) = cluster.refreshed(&reader.topic.name) {
                reader.topic.clone_from(now);
            }
            let first_count = self
                .first_counts
                .get(&reader.topic.name)
                .copied()
                .unwrap_or(0);
            for (is_new, from) in [(false, self.args.from), (true, Position::Earliest)] {
                let mut added = reader.topic.clone();
                added.partitions.retain(|it| {
                    let is_missing = it.leader >= 0 && !reader.unread.contains_key(&it.index);
                    self.args.reads_partition(it.index)
                        && is_missing
                        && (it.index as usize >= first_count) == is_new
                });
                if added.partitions.is_empty() {
                    continue;
                }
                let committed = match &committed {
                    Some(known) => known,
                    None => committed.insert(committed_offsets(cluster, self.args)?),
                };
                let ranges = ranges(cluster, self.args, &added, from, committed)?.into_iter();
                reader
                    .unread
                    .extend(ranges.map(|(index, it)| (index, it.start..ENDLESS)));
            }
        }
        Ok(())
    }

    /// Continues without a deleted topic that a pattern has selected. Returns every other error.
    pub(super) fn recover(&mut self, error: CommandError) -> Result<(), CommandError> {
        match &error {
            CommandError::Client(ClientError::Unknown {
                kind: Entity::Topic,
                name,
                ..
            }) if self.patterns.is_some()
                && self.readers.iter().any(|it| it.topic.name == *name) =>
            {
                terminal::note(format!("The topic {name} was deleted."));
                self.readers.retain(|it| it.topic.name != *name);
                self.first_counts.remove(name);
                self.last_commit.retain(|(topic, _), _| topic != name);
                Ok(())
            }
            _ => Err(error),
        }
    }
}

fn has_wanted_partition(args: &ConsumeArgs, topic: &Topic) -> bool {
    topic
        .partitions
        .iter()
        .any(|it| args.reads_partition(it.index))
}

fn no_such_partition(name: &str) -> CommandError {
    CommandError::Usage(format!("{name}: no such partition"))
}

fn named_topics(cluster: &mut Cluster, args: &ConsumeArgs) -> Result<Vec<Topic>, CommandError> {
    let find = |name| match cluster.topic(name)? {
        topic if has_wanted_partition(args, &topic) => Ok(topic),
        _ => Err(no_such_partition(name)),
    };
    distinct_names(&args.topics)?
        .into_iter()
        .map(find)
        .collect()
}

/// With `--follow`, there may be none yet.
fn matching_topics(
    cluster: &mut Cluster,
    args: &ConsumeArgs,
    patterns: &TopicPatterns,
) -> Result<Vec<Topic>, CommandError> {
    let topics = patterns.select(cluster)?;
    if topics.is_empty() && !args.follow {
        return Err(nothing_selected());
    }
    match topics.is_empty() || topics.iter().any(|it| has_wanted_partition(args, it)) {
        true => Ok(topics),
        false => Err(no_such_partition(&args.topics.join(" "))),
    }
}

/// The offsets to read in each partition that has a leader.
fn ranges(
    cluster: &mut Cluster,
    args: &ConsumeArgs,
    topic: &Topic,
    from: Position,
    committed: &Offsets,
) -> Result<BTreeMap<i32, Range<i64>>, CommandError> {
    let mut starts = cluster.positions(topic, from)?;
    if args.group.is_some() {
        starts.extend(resumed(cluster, topic, committed)?);
    }
    let until = args
        .until
        .map(|it| cluster.positions(topic, it))
        .transpose()?;
    let range = |(place, end): (_, i64)| {
        // What an open transaction holds back is new to this reader.
        let start = match from {
            Position::Latest if args.group.is_none() => end.min(*starts.get(&place)?),
            _ => *starts.get(&place)?,
        };
        let end = until
            .as_ref()
            .map_or(Some(end), |it| Some(end.min(*it.get(&place)?)))?;
        Some((place.1, start..end.max(start)))
    };
    Ok(cluster
        .readable_ends(topic, args.isolation())?
        .into_iter()
        .filter_map(range)
        .collect())
}

/// Names the partitions that are left out, if there are any.
fn describe_offline(topic: &Topic, unread: &BTreeMap<i32, Range<i64>>) -> Option<String> {
    let offline = (topic.partitions.iter()).filter(|it| !unread.contains_key(&it.index));
    let offline = Vec::from_iter(offline.map(|it| it.index.to_string())).join(", ");
    (!offline.is_empty()).then(|| {
        format!(
            "{}: cannot read partitions without a leader: {offline}",
            topic.name
        )
    })
}

/// The committed offsets of `--group`.
fn committed_offsets(cluster: &mut Cluster, args: &ConsumeArgs) -> Result<Offsets, CommandError> {
    let Some(name) = &args.group else {
        return Ok(Offsets::new());
    };
    if cluster
        .find_group(name)?
        .is_some_and(|it| it.is_share() || it.has_members())
    {
        let why = format!("--group {name}: give a consumer group without members");
        return Err(CommandError::Usage(why));
    }
    // The list lacks a group whose coordinator is down, so it must not decide that the group has no offsets.
    let group = Group {
        name: name.to_owned(),
        state: String::new(),
        kind: String::new(),
        node: cluster.coordinator(name)?,
    };
    Ok(cluster.committed_by(&group)?)
}

/// The committed offsets in a topic, within the records that exist.
fn resumed(
    cluster: &mut Cluster,
    topic: &Topic,
    committed: &Offsets,
) -> Result<Offsets, CommandError> {
    let (starts, ends) = (
        cluster.offsets([topic], EARLIEST)?,
        cluster.offsets([topic], LATEST)?,
    );
    let within = |(place, start): (_, i64)| {
        let offset = (*committed.get(&place)?).max(start).min(*ends.get(&place)?);
        Some((place, offset))
    };
    Ok(starts.into_iter().filter_map(within).collect())
}
