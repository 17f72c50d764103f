//! The lag of groups. One shard has the offsets of a group, and others have the ends of its partitions.

use std::sync::Arc;

use super::{Commits, GroupFigures};
use crate::base::{Offset, TopicPartition};

/// A committed offset.
pub type Position = (TopicPartition, Offset);

/// The distance between a committed offset and the high watermark.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Lag {
    /// The age of the oldest record that is not consumed.
    pub ms: u64,
    pub records: u64,
}

/// The lag of a group in a topic.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GroupLag {
    pub group: Arc<str>,
    pub topic: Arc<str>,
    /// The sum of the records and the longest time. `None` if the lag of no partition is known.
    pub lag: Option<Lag>,
    /// The partitions whose lag is unknown.
    pub unknown_partitions: usize,
}

/// The lag of each group whose partitions are all known. The topics of a group must follow each other.
pub(super) fn totals(lags: &[GroupLag]) -> Vec<(Arc<str>, u64)> {
    let total = |topics: &[GroupLag]| {
        let sum = topics.iter().try_fold(0_u64, |sum, it| {
            let lag = it.lag.filter(|_| it.unknown_partitions == 0)?;
            Some(sum.saturating_add(lag.records))
        });
        Some((topics.first()?.group.clone(), sum?))
    };
    lags.chunk_by(|a, b| a.group == b.group)
        .filter_map(total)
        .collect()
}

/// The lags of all groups while the shards answer. A partition counts as unknown until its shard has answered.
#[derive(Debug)]
pub struct LagSheet {
    lags: Vec<GroupLag>,
    /// For each shard, the place in `lags` of each position that it is asked for.
    rows: Vec<Vec<usize>>,
}

impl LagSheet {
    /// An empty sheet, and the positions to ask each shard for.
    pub fn new<'a>(
        groups: impl Iterator<Item = &'a GroupFigures>,
        shards: usize,
    ) -> (LagSheet, Vec<Vec<Position>>) {
        let mut sheet = LagSheet {
            lags: Vec::new(),
            rows: vec![Vec::new(); shards],
        };
        let mut questions = vec![Vec::new(); shards];
        for group in groups {
            for commits in &group.commits {
                sheet.add(&group.id, commits, &mut questions);
            }
        }
        (sheet, questions)
    }

    fn add(&mut self, group: &Arc<str>, commits: &Commits, questions: &mut [Vec<Position>]) {
        let topic = &commits.topic;
        for &(partition, offset) in &commits.offsets {
            let shard = topic.partition(partition).map(|info| info.shard.index());
            if let Some(shard) = shard.filter(|shard| *shard < questions.len()) {
                let topic = topic.id;
                questions[shard].push((TopicPartition { topic, partition }, offset));
                self.rows[shard].push(self.lags.len());
            }
        }
        self.lags.push(GroupLag {
            group: group.clone(),
            topic: topic.name.clone(),
            lag: None,
            unknown_partitions: commits.offsets.len(),
        });
    }

    /// Takes the answers of a shard, in the order of its questions.
    pub fn enter(&mut self, shard: usize, answers: &[Option<Lag>]) {
        for (row, answer) in self.rows[shard].iter().zip(answers) {
            let Some(answer) = answer else { continue };
            let row = &mut self.lags[*row];
            row.unknown_partitions -= 1;
            let lag = row.lag.get_or_insert_default();
            lag.records = lag.records.saturating_add(answer.records);
            lag.ms = lag.ms.max(answer.ms);
        }
    }

    pub fn finish(self) -> Vec<GroupLag> {
        self.lags
    }
}
