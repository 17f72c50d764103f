//! The knowledge of all clients about transactions, and the rules that brokers must follow.
//!
//! - A transaction has one outcome. The answer to EndTxn, each of its records and its offset must all show the same one.
//! - A transaction is committed only if its producer has asked for that.
//! - Each record has one offset.
//! - Only one committed transaction continues from the offset of another one, so the input is copied once.
//! - A committed offset never goes back.
//!
//! All methods panic if a rule is broken.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::sim::history::{Place, Record};

/// The number of a transaction. Its records name it as their producer, and its offset as its metadata.
pub type Number = u32;

/// The work of a transaction.
#[derive(Clone, Copy, Debug)]
pub struct Plan {
    pub pipeline: u32,
    /// The transaction from whose offset it continues.
    pub after: Option<Number>,
    /// The offset that it commits.
    pub offset: i64,
}

#[derive(Debug)]
struct Transaction {
    plan: Plan,
    may_commit: bool,
    /// True if it was committed, and the first evidence.
    outcome: Option<(bool, &'static str)>,
}

/// The work of all pipelines.
#[derive(Clone, Copy, Default, Debug)]
pub struct Counts {
    /// The requests of transactional producers that got their final answer. Retries and reads do not count.
    pub operations: u64,
    pub commits: u64,
    pub aborts: u64,
    /// The requests of zombies that were refused.
    pub fenced: u64,
}

#[derive(Default)]
pub struct Ledger {
    pub counts: Counts,
    transactions: Vec<Transaction>,
    offsets: BTreeMap<Record, i64>,
    writers: BTreeMap<(Place, i64), Number>,
    /// For each pipeline, the committed transaction after another one.
    successors: BTreeMap<(u32, Option<Number>), Number>,
}

impl Ledger {
    pub fn begin(&mut self, plan: Plan) -> Number {
        self.transactions.push(Transaction {
            plan,
            may_commit: false,
            outcome: None,
        });
        self.transactions.len() as Number - 1
    }

    /// The producer is about to ask for the commit.
    pub fn allow_commit(&mut self, number: Number) {
        self.transactions[number as usize].may_commit = true;
    }

    /// A record is at an offset.
    pub fn place(&mut self, place: Place, offset: i64, record: Record) {
        let known = *self.offsets.entry(record).or_insert(offset);
        assert_eq!(known, offset, "{record} has two offsets");
        self.writers.insert((place, offset), record.producer);
    }

    /// A client has evidence of the outcome of a transaction.
    pub fn settle(&mut self, number: Number, is_committed: bool, evidence: &'static str) {
        let it = &mut self.transactions[number as usize];
        let agrees = it.outcome.is_none_or(|(known, _)| known == is_committed);
        assert!(
            agrees && (it.may_commit || !is_committed),
            "{evidence} contradicts transaction {number}: {it:?}"
        );
        if it.outcome.is_some() {
            return;
        }
        it.outcome = Some((is_committed, evidence));
        if !is_committed {
            self.counts.aborts += 1;
            return;
        }
        self.counts.commits += 1;
        if let Some(other) = self
            .successors
            .insert((it.plan.pipeline, it.plan.after), number)
        {
            panic!("transactions {other} and {number} have copied the same input: {it:?}");
        }
    }

    /// A reader got no records at these offsets.
    pub fn miss(&mut self, place: Place, offsets: Range<i64>) {
        for offset in offsets {
            if let Some(number) = self.writers.get(&(place, offset)) {
                self.settle(*number, false, "a missing record");
            }
        }
    }

    /// The last transaction of a pipeline that is known to be committed.
    pub fn last_commit(&self, pipeline: u32) -> Option<Number> {
        let mut all = self
            .successors
            .range((pipeline, None)..(pipeline + 1, None));
        all.next_back().map(|(_, number)| *number)
    }

    /// A group has the offset of the transaction `found`. `known` was the last commit before the request.
    pub fn resume(&mut self, known: Option<Number>, found: Option<Number>, offset: i64) {
        assert!(
            found >= known,
            "the committed offset is that of transaction {found:?}, but {known:?} was committed"
        );
        if let Some(number) = found {
            assert_eq!(offset, self.transactions[number as usize].plan.offset);
            self.settle(number, true, "the committed offset");
        }
    }
}
