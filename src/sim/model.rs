//! The model of one partition: everything that was written to it, and what a replica may serve with `read_committed`.
//!
//! - An offset has one record, with the key and the value that were written.
//! - A transaction has one outcome, and is committed only if its producer has asked for that.
//! - A committed record is missing only if DeleteRecords, retention or compaction may have removed it.
//! - A key does not show an older value in place of the record that has replaced it.
//! - The last stable offset is below the high watermark only because of a transaction that may be open there.
//!
//! The rules hold for every replica at every moment, however far it lags behind.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::sim::history::Fault;

/// The number of a record, in the order of writing.
pub(crate) type Id = u32;
/// The number of a transaction.
pub(crate) type Number = usize;

/// The settings that let a broker remove records.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Cleanup {
    pub retention_ms: Option<u64>,
    /// `delete.retention.ms`, if the topic is compacted.
    pub tombstones_ms: Option<u64>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Content {
    pub key: u8,
    /// `None` is a tombstone.
    pub value: Option<Vec<u8>>,
}

/// A record in the answer to a fetch.
#[derive(Clone, Debug)]
pub(crate) struct Served {
    pub offset: i64,
    pub id: Id,
    pub content: Content,
    /// False if the answer lists its transaction as aborted.
    pub is_visible: bool,
}

#[derive(Debug)]
struct Written {
    content: Content,
    transaction: Option<Number>,
    at_ms: u64,
    /// `None` until an acknowledgement or a read shows it.
    offset: Option<i64>,
}

#[derive(Debug)]
struct Transaction {
    writer: u32,
    /// Its records and its marker are within these offsets.
    within: Range<i64>,
    may_commit: bool,
    is_committed: Option<bool>,
}

#[derive(Debug)]
pub(crate) struct Model {
    cleanup: Cleanup,
    records: Vec<Written>,
    transactions: Vec<Transaction>,
    log: BTreeMap<i64, Id>,
    by_key: BTreeMap<u8, Vec<Id>>,
    /// The highest offset that DeleteRecords has asked for.
    deletable_below: i64,
    /// The highest log start offset that was checked.
    checked_start: i64,
}

impl Model {
    pub(crate) fn new(cleanup: Cleanup) -> Model {
        Model {
            cleanup,
            records: Vec::new(),
            transactions: Vec::new(),
            log: BTreeMap::new(),
            by_key: BTreeMap::new(),
            deletable_below: 0,
            checked_start: 0,
        }
    }

    /// The offset after the last record that was acknowledged or read.
    pub(crate) fn end(&self) -> i64 {
        self.log.last_key_value().map_or(0, |(last, _)| last + 1)
    }

    /// A writer begins a transaction. Its earlier ones end before this one gets a record.
    pub(crate) fn begin(&mut self, writer: u32) -> Number {
        self.transactions.push(Transaction {
            writer,
            within: self.end()..i64::MAX,
            may_commit: false,
            is_committed: None,
        });
        self.transactions.len() - 1
    }

    /// A record is about to be sent.
    pub(crate) fn write(
        &mut self,
        content: Content,
        transaction: Option<Number>,
        at_ms: u64,
    ) -> Id {
        let id = self.records.len() as Id;
        self.by_key.entry(content.key).or_default().push(id);
        self.records.push(Written {
            content,
            transaction,
            at_ms,
            offset: None,
        });
        id
    }

    /// The writer is about to ask for the commit.
    pub(crate) fn allow_commit(&mut self, number: Number) {
        self.transactions[number].may_commit = true;
    }

    /// DeleteRecords is about to be sent.
    pub(crate) fn allow_deletion(&mut self, below: i64) {
        self.deletable_below = self.deletable_below.max(below);
    }

    /// A client has evidence of the outcome of a transaction.
    pub(crate) fn settle(&mut self, number: Number, is_committed: bool) -> Result<(), Fault> {
        let it = &mut self.transactions[number];
        if it.is_committed == Some(!is_committed) || is_committed && !it.may_commit {
            let outcome = if is_committed { "committed" } else { "aborted" };
            return Err(format!("its transaction seems {outcome}, but is {it:?}"));
        }
        it.is_committed = Some(is_committed);
        Ok(())
    }

    /// An acknowledgement or a read shows a record at an offset.
    pub(crate) fn place(&mut self, id: Id, offset: i64, now_ms: u64) -> Result<(), Fault> {
        match self.log.insert(offset, id) {
            Some(known) if known == id => return Ok(()),
            Some(known) => return Err(format!("offset {offset} has record {id}, but had {known}")),
            None => {}
        }
        let written = &mut self.records[id as usize];
        let other = written.offset;
        written.offset = other.max(Some(offset));
        if let Some(number) = written.transaction {
            let writer = self.transactions[number].writer;
            let earlier = self.transactions[..number].iter_mut().rev();
            earlier
                .filter(|it| it.writer == writer)
                .take_while(|it| it.within.end > offset)
                .for_each(|it| it.within.end = offset);
        }
        // A leader cannot recognize the retry of a batch that was deleted before it could copy it.
        match other.filter(|other| !self.may_be_deleted(offset.min(*other), id, now_ms)) {
            Some(other) => Err(format!("record {id} is at offsets {other} and {offset}")),
            None => Ok(()),
        }
    }

    /// Checks the records that a replica has served for a range of offsets.
    pub(crate) fn check_records(
        &mut self,
        offsets: Range<i64>,
        served: &[Served],
        now_ms: u64,
    ) -> Result<(), Fault> {
        for it in served {
            let (offset, written) = (it.offset, &self.records[it.id as usize]);
            if written.content != it.content {
                return Err(format!("offset {offset} has {it:?}, not {written:?}"));
            }
            match written.transaction {
                Some(number) => self.settle(number, it.is_visible),
                None if it.is_visible => Ok(()),
                None => Err("it seems aborted, but has no transaction".to_owned()),
            }
            .map_err(|why| format!("the record at offset {offset} is served: {why}"))?;
            self.place(it.id, offset, now_ms)?;
        }
        let is_missing = |at: &i64| served.binary_search_by_key(at, |it| it.offset).is_err();
        let known = self.log.range(offsets).map(|(offset, id)| (*offset, *id));
        let missing: Vec<_> = known.filter(|it| is_missing(&it.0)).collect();
        for (offset, id) in missing {
            if self.may_be_compacted(offset, id, now_ms) {
                continue;
            }
            match self.records[id as usize].transaction {
                Some(number) if self.cleanup.tombstones_ms.is_some() => self.settle(number, false),
                _ => Err("nothing may have removed it".to_owned()),
            }
            .map_err(|why| format!("the record at offset {offset} is missing: {why}"))?;
        }
        Ok(())
    }

    /// Checks the log start offset of a replica.
    pub(crate) fn check_start(&mut self, start: i64, now_ms: u64) -> Result<(), Fault> {
        let gone = self.log.range(self.checked_start.min(start)..start);
        for (&offset, &id) in gone {
            let is_excused = !self.is_committed(id)
                || self.may_be_deleted(offset, id, now_ms)
                || self.may_be_compacted(offset, id, now_ms);
            if !is_excused {
                return Err(format!(
                    "the log starts at {start}, but nothing may have removed offset {offset}"
                ));
            }
        }
        self.checked_start = self.checked_start.max(start);
        Ok(())
    }

    /// Checks the last stable offset of a replica.
    pub(crate) fn check_stable(&self, stable: i64, high_watermark: i64) -> Result<(), Fault> {
        let is_open =
            |it: &Transaction| it.within.start <= stable && high_watermark <= it.within.end;
        match stable == high_watermark || self.transactions.iter().rev().any(is_open) {
            true => Ok(()),
            false => Err(format!(
                "the last stable offset hangs at {stable}: no transaction is open from there to the high watermark {high_watermark}"
            )),
        }
    }

    /// The values that a consumer would wrongly keep, after it has read these records and reached `end`. Each result has
    /// the offset of the value, and that of the missing record that has replaced it.
    ///
    /// One reading may be wrong without a fault: a compaction may remove both records after the first one was read.
    pub(crate) fn outdated(&self, served: &[Served], end: i64) -> Vec<(i64, i64)> {
        let visible = served.iter().filter(|it| it.is_visible);
        let last: BTreeMap<u8, &Served> = visible.map(|it| (it.content.key, it)).collect();
        let outdated = |it: &Served| {
            it.content.value.as_ref()?;
            let mut newest = None;
            for later in self.successors(it.offset, it.id) {
                // The consumer has not reached a record that may have replaced all others.
                let offset = self.records[later as usize].offset.filter(|it| *it < end)?;
                newest = newest.max(self.is_committed(later).then_some(offset));
            }
            Some((it.offset, newest?))
        };
        last.into_values().filter_map(outdated).collect()
    }

    fn is_committed(&self, id: Id) -> bool {
        let transaction = self.records[id as usize].transaction;
        transaction.is_none_or(|it| self.transactions[it].is_committed == Some(true))
    }

    /// The records of the same key that may be committed at a later offset, the newest first.
    fn successors(&self, offset: i64, id: Id) -> impl Iterator<Item = Id> {
        let may_commit = |it: &Transaction| it.may_commit && it.is_committed != Some(false);
        let same_key = &self.by_key[&self.records[id as usize].content.key];
        same_key.iter().rev().copied().filter(move |other| {
            let it = &self.records[*other as usize];
            it.offset.is_none_or(|it| it > offset)
                && (it.transaction).is_none_or(|it| may_commit(&self.transactions[it]))
        })
    }

    fn may_be_compacted(&self, offset: i64, id: Id, now_ms: u64) -> bool {
        let written = &self.records[id as usize];
        self.cleanup.tombstones_ms.is_some_and(|keep_ms| {
            written.content.value.is_none() && written.at_ms + keep_ms <= now_ms
                || self.successors(offset, id).next().is_some()
        })
    }

    /// True if DeleteRecords or retention may have removed the record at an offset.
    pub(crate) fn may_be_deleted(&self, offset: i64, id: Id, now_ms: u64) -> bool {
        let has_expired = |keep_ms| self.records[id as usize].at_ms + keep_ms <= now_ms;
        offset < self.deletable_below || self.cleanup.retention_ms.is_some_and(has_expired)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEPT_MS: u64 = 1000;

    /// Key 1 has a value and a tombstone. Key 2 has a committed value, its marker, and an aborted value.
    fn example() -> (Model, Vec<Served>) {
        let mut model = Model::new(Cleanup {
            retention_ms: Some(2 * KEPT_MS),
            tombstones_ms: Some(KEPT_MS),
        });
        let mut all = Vec::new();
        for (offset, key, has_value, outcome) in [
            (0, 1, true, None),
            (1, 1, false, None),
            (2, 2, true, Some(true)),
            (4, 2, true, Some(false)),
        ] {
            let value = has_value.then(|| vec![offset as u8]);
            let content = Content { key, value };
            let transaction = outcome.map(|_| model.begin(0));
            let id = model.write(content.clone(), transaction, 0);
            model.place(id, offset, 0).unwrap();
            if let (Some(number), Some(commits)) = (transaction, outcome) {
                if commits {
                    model.allow_commit(number);
                }
                model.settle(number, commits).unwrap();
            }
            all.push(Served {
                offset,
                id,
                content,
                is_visible: outcome != Some(false),
            });
        }
        (model, all)
    }

    fn only(all: &[Served], offsets: &[i64]) -> Vec<Served> {
        let kept = all.iter().filter(|it| offsets.contains(&it.offset));
        kept.cloned().collect()
    }

    #[test]
    fn compaction_removes_only_replaced_and_aborted_records_and_old_tombstones() {
        for (offsets, now_ms, is_right) in [
            (&[0, 1, 2, 4][..], 0, true),
            (&[1, 2], 0, true),
            (&[2], 0, false),
            (&[2], KEPT_MS, true),
            (&[1, 4], KEPT_MS, false),
        ] {
            let (mut model, all) = example();
            let checked = model.check_records(0..5, &only(&all, offsets), now_ms);
            assert_eq!(checked.is_ok(), is_right, "{offsets:?}: {checked:?}");
        }
    }

    #[test]
    fn a_record_is_served_as_it_was_written() {
        let changes: [fn(&mut [Served]); 4] = [
            |all| all[2].is_visible = false,
            |all| all[3].is_visible = true,
            |all| all[0].content.value = None,
            |all| all[3].offset = 5,
        ];
        for change in changes {
            let (mut model, mut all) = example();
            change(&mut all);
            assert!(model.check_records(0..6, &all, 0).is_err(), "{all:?}");
        }
    }

    #[test]
    fn a_value_does_not_outlive_its_tombstone() {
        let (model, all) = example();
        assert_eq!(model.outdated(&only(&all, &[0, 2]), 5), [(0, 1)]);
        assert_eq!(model.outdated(&only(&all, &[0]), 1), []);
        assert_eq!(model.outdated(&all, 5), []);
    }

    #[test]
    fn a_log_starts_late_only_after_a_deletion_or_retention() {
        for (deleted_below, now_ms, is_right) in
            [(2, KEPT_MS, false), (3, 0, true), (0, 2 * KEPT_MS, true)]
        {
            let (mut model, _) = example();
            model.allow_deletion(deleted_below);
            assert_eq!(model.check_start(3, now_ms).is_ok(), is_right);
        }
    }

    #[test]
    fn only_an_open_transaction_holds_the_last_stable_offset() {
        let (model, _) = example();
        for (stable, high_watermark, is_right) in
            [(5, 5, true), (2, 3, true), (4, 5, true), (2, 5, false)]
        {
            let checked = model.check_stable(stable, high_watermark);
            assert_eq!(checked.is_ok(), is_right, "{stable} {high_watermark}");
        }
    }
}
