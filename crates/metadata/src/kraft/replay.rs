//! Reads the batches of the metadata log in order, and returns the records that take effect.

use super::{Batch, ControlRecord, Quorum, Record};

/// The state of the metadata log after the batches so far.
///
/// A change that needs several batches is between BeginTransaction and EndTransaction. It takes effect when it is
/// complete.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Replay {
    /// The voters that the log names.
    pub quorum: Quorum,
    /// True after the last batch of a snapshot.
    pub footer: bool,
    /// The records of a transaction that has not ended.
    open: Option<Vec<Record>>,
    complete: Vec<Record>,
}

impl Replay {
    /// Reads the next batch.
    pub fn push(&mut self, batch: Batch) {
        match batch {
            Batch::Records(records) => records.into_iter().for_each(|record| self.record(record)),
            Batch::Control(records) => {
                for record in records {
                    self.footer = matches!(record, ControlRecord::SnapshotFooter(_));
                    self.quorum.note(record);
                }
            }
        }
    }

    fn record(&mut self, record: Record) {
        match record {
            Record::BeginTransaction(_) => self.open = Some(Vec::new()),
            Record::EndTransaction(_) => self.complete.extend(self.open.take().unwrap_or_default()),
            Record::AbortTransaction(_) => self.open = None,
            record => self
                .open
                .as_mut()
                .unwrap_or(&mut self.complete)
                .push(record),
        }
    }

    /// The records that took effect since the last call.
    pub fn take(&mut self) -> Vec<Record> {
        std::mem::take(&mut self.complete)
    }

    /// True if the log ends within a transaction. The next leader must abort it.
    pub fn in_transaction(&self) -> bool {
        self.open.is_some()
    }
}
