//! Offsets that belong to an open transaction. They count once the transaction is committed (KIP-98).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::appends::{Named, OffsetChange};
use super::commit::OffsetCommit;
use super::memory::Memory;
use super::offset_fetch::{FetchedOffset, FetchedTopic, fetched};
use super::records::CommittedOffset;
use crate::base::ProducerId;
use crate::coordinator::AppendId;
use crate::protocol::ErrorCode;
use crate::quota::budget::{Budget, Charge, Payer};

/// The memory of a pending offset, without its metadata and the group id.
const PENDING_BYTES: usize = 400;

/// A request of a producer. Its offsets do not replace earlier ones before the end, because its append may fail.
type Commit = (ProducerId, AppendId);

type Charged = (CommittedOffset, Charge);

/// The offsets of open transactions.
#[derive(Debug)]
pub(super) struct Pending {
    groups: BTreeMap<Arc<str>, BTreeMap<Named, BTreeMap<Commit, Charged>>>,
    /// The same offsets, by request.
    commits: BTreeMap<Commit, BTreeSet<(Arc<str>, Named)>>,
    budget: Budget,
}

impl Pending {
    pub(super) fn new(memory: &Memory) -> Pending {
        Pending {
            groups: BTreeMap::new(),
            commits: BTreeMap::new(),
            budget: memory.of_offsets().clone(),
        }
    }

    /// The memory that the offsets of a request need while they are pending.
    pub(super) fn bytes_for(request: &OffsetCommit) -> usize {
        let commits = request.topics.iter().flat_map(|topic| &topic.partitions);
        let metadata = commits.map(|it| it.metadata.as_deref().unwrap_or_default());
        metadata.map(|it| bytes(&request.group_id, it)).sum()
    }

    /// Adds an offset that this append writes.
    pub(super) fn insert(&mut self, producer: ProducerId, append: AppendId, change: OffsetChange) {
        let (group, partition) = (change.group, (change.topic, change.partition));
        let Some(value) = change.value else {
            return;
        };
        let commit = (producer, append);
        self.remove(commit, &group, &partition);
        let charge = self
            .budget
            .charge(&change.payer, bytes(&group, &value.metadata));
        let offsets = self.groups.entry(Arc::clone(&group)).or_default();
        let by_commit = offsets.entry(partition.clone()).or_default();
        by_commit.insert(commit, (value, charge));
        let known = self.commits.entry(commit).or_default();
        known.insert((group, partition));
    }

    fn remove(&mut self, commit: Commit, group: &Arc<str>, partition: &Named) -> Option<Charged> {
        let offsets = self.groups.get_mut(group)?;
        let by_commit = offsets.get_mut(partition)?;
        let removed = by_commit.remove(&commit)?;
        if by_commit.is_empty() {
            offsets.remove(partition);
        }
        if offsets.is_empty() {
            self.groups.remove(group);
        }
        if let Some(known) = self.commits.get_mut(&commit) {
            known.remove(&(Arc::clone(group), partition.clone()));
            if known.is_empty() {
                self.commits.remove(&commit);
            }
        }
        Some(removed)
    }

    /// Removes the offsets of an append that has failed.
    pub(super) fn forget(&mut self, producer: ProducerId, append: AppendId) {
        let commit = (producer, append);
        for (group, partition) in self.commits.remove(&commit).unwrap_or_default() {
            self.remove(commit, &group, &partition);
        }
    }

    /// Removes the pending offsets that another commit or a tombstone has replaced, because it was written later.
    pub(super) fn supersede(&mut self, group: &Arc<str>, partition: &Named, append: AppendId) {
        let offsets = self.groups.get(group);
        let Some(by_commit) = offsets.and_then(|offsets| offsets.get(partition)) else {
            return;
        };
        let older = by_commit.keys().filter(|(_, it)| *it <= append);
        for commit in older.copied().collect::<Vec<_>>() {
            self.remove(commit, group, partition);
        }
    }

    /// Takes the offsets of a producer whose transaction has ended, in the order of the appends that have written them.
    pub(super) fn take(&mut self, producer: ProducerId) -> Vec<(AppendId, OffsetChange)> {
        let all = (producer, AppendId(0))..=(producer, AppendId(u64::MAX));
        let commits: Vec<_> = self.commits.extract_if(all, |_, _| true).collect();
        let mut taken = Vec::new();
        for (commit, partitions) in commits {
            for (group, partition) in partitions {
                let (value, charge) = self.remove(commit, &group, &partition).unzip();
                let (topic, partition) = partition;
                taken.push((
                    commit.1,
                    OffsetChange {
                        group,
                        topic,
                        partition,
                        value,
                        payer: charge.map_or(Payer::UNKNOWN, |it| it.payer().clone()),
                    },
                ));
            }
        }
        taken
    }

    /// True if a transaction may change this offset.
    pub(super) fn has(&self, group: &str, partition: &Named) -> bool {
        let offsets = self.groups.get(group);
        offsets.is_some_and(|offsets| offsets.contains_key(partition))
    }

    /// True if a transaction may change an offset of this group.
    pub(super) fn has_group(&self, group: &str) -> bool {
        self.groups.contains_key(group)
    }

    /// Replaces the offsets that an open transaction may change by errors.
    pub(super) fn refuse_unstable(&self, group: &str, topics: &mut [FetchedTopic]) {
        for topic in topics {
            for offset in &mut topic.partitions {
                if self.has(group, &(Arc::clone(&topic.name), offset.partition)) {
                    *offset = FetchedOffset {
                        error: ErrorCode::UnstableOffsetCommit,
                        ..fetched(offset.partition, None)
                    };
                }
            }
        }
    }

    /// The partitions of a group whose offset a transaction may change.
    pub(super) fn of_group(&self, group: &str) -> impl Iterator<Item = &Named> {
        self.groups.get(group).into_iter().flat_map(BTreeMap::keys)
    }

    /// Panics unless both views agree, and the counted memory is correct.
    pub(super) fn invariants(&self) {
        let mut offsets = 0;
        for (group, partitions) in &self.groups {
            for (partition, by_commit) in partitions {
                for (commit, (value, charge)) in by_commit {
                    let known = &self.commits[commit];
                    assert!(known.contains(&(Arc::clone(group), partition.clone())));
                    assert_eq!(charge.bytes(), bytes(group, &value.metadata));
                    offsets += 1;
                }
            }
        }
        let known: usize = self.commits.values().map(BTreeSet::len).sum();
        assert_eq!(known, offsets);
    }
}

fn bytes(group: &str, metadata: &str) -> usize {
    PENDING_BYTES + group.len() + metadata.len()
}
