//! The state of one transactional id, and its changes (Kafka's `TransactionMetadata`).

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::base::{PartitionIndex, ProducerEpoch, ProducerId, TimestampMs};

/// The timeout of transactions in two phases (KIP-939). Another system decides how they end, so they never time out.
pub const NO_TIMEOUT: i32 = i32::MAX;

/// The first `transaction.version` in which each transaction has an epoch of its own (KIP-890).
pub const EPOCH_PER_TRANSACTION: i16 = 2;

pub(super) const NO_EPOCH: ProducerEpoch = ProducerEpoch(-1);
/// The largest epoch that a producer gets. The coordinator needs one more to fence it.
pub(super) const LAST_EPOCH: ProducerEpoch = ProducerEpoch(i16::MAX - 1);
const NO_TIME: TimestampMs = TimestampMs(-1);

/// A partition by name, because the records of `__transaction_state` have names.
pub type Named = (Arc<str>, PartitionIndex);

macro_rules! states {
    ($($state:ident = $code:literal;)*) => {
        /// The states, with Kafka's names and numbers.
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        #[repr(i8)]
        pub enum State {
            $($state = $code,)*
        }

        impl State {
            pub const ALL: &'static [State] = &[$(State::$state,)*];

            pub const fn name(self) -> &'static str {
                match self {
                    $(State::$state => stringify!($state),)*
                }
            }

            pub const fn code(self) -> i8 {
                self as i8
            }

            pub const fn from_code(code: i8) -> Option<State> {
                match code {
                    $($code => Some(State::$state),)*
                    _ => None,
                }
            }
        }
    };
}

states! {
    Empty = 0;
    Ongoing = 1;
    PrepareCommit = 2;
    PrepareAbort = 3;
    CompleteCommit = 4;
    CompleteAbort = 5;
    Dead = 6;
    PrepareEpochFence = 7;
}

impl State {
    /// True while markers are being written.
    pub fn is_ending(self) -> bool {
        matches!(self, State::PrepareCommit | State::PrepareAbort)
    }
}

/// The answer to a producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Assigned {
    /// The id and the epoch for the producer's next records.
    Producer(ProducerId, ProducerEpoch),
    /// Nothing has changed. Ask again with a new producer id.
    NeedsProducerId,
}

/// A transactional id with its producer and its last transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transaction {
    pub producer_id: ProducerId,
    /// The producer id of the last transaction, which a retry may still name.
    pub previous_producer_id: ProducerId,
    /// The producer id after this transaction, if its epochs are used up.
    pub next_producer_id: ProducerId,
    pub epoch: ProducerEpoch,
    /// The epoch before the last change, which a retry may still name. It is not stored.
    pub last_epoch: ProducerEpoch,
    pub timeout_ms: i32,
    pub state: State,
    pub partitions: BTreeSet<Named>,
    /// The time of the first partition, or -1.
    pub started: TimestampMs,
    pub updated: TimestampMs,
    /// The `transaction.version` that the client has used.
    pub client_version: i16,
}

impl Transaction {
    /// A transactional id without a producer. Its first epoch will be 0.
    pub(super) fn new(producer_id: ProducerId, timeout_ms: i32, now: TimestampMs) -> Transaction {
        Transaction {
            producer_id,
            previous_producer_id: ProducerId::NONE,
            next_producer_id: ProducerId::NONE,
            epoch: NO_EPOCH,
            last_epoch: NO_EPOCH,
            timeout_ms,
            state: State::Empty,
            partitions: BTreeSet::new(),
            started: NO_TIME,
            updated: now,
            client_version: 0,
        }
    }

    pub(super) fn assigned(&self) -> Assigned {
        Assigned::Producer(self.producer_id, self.epoch)
    }

    /// True if the producer id has no epochs left for producers.
    pub(super) fn is_exhausted(&self) -> bool {
        self.epoch >= LAST_EPOCH
    }

    /// The timeout, if the transaction is ongoing and can time out.
    pub(super) fn running_timeout_ms(&self) -> Option<i64> {
        let expires = self.state == State::Ongoing && self.timeout_ms != NO_TIMEOUT;
        expires.then_some(self.timeout_ms.into())
    }

    /// The state for a producer that begins.
    pub(super) fn begun(
        &self,
        producer: (ProducerId, ProducerEpoch),
        last_epoch: ProducerEpoch,
        timeout_ms: i32,
        now: TimestampMs,
    ) -> Transaction {
        Transaction {
            producer_id: producer.0,
            epoch: producer.1,
            last_epoch,
            timeout_ms,
            state: State::Empty,
            partitions: BTreeSet::new(),
            started: NO_TIME,
            updated: now,
            ..self.clone()
        }
    }

    /// The state with more partitions. The first ones begin the transaction.
    pub(super) fn with(
        &self,
        partitions: Vec<Named>,
        client_version: i16,
        now: TimestampMs,
    ) -> Transaction {
        let mut next = self.clone();
        if self.state != State::Ongoing {
            next.started = now;
            next.state = State::Ongoing;
        }
        next.partitions.extend(partitions);
        next.updated = now;
        next.client_version = client_version;
        next
    }

    /// The state while the markers are written. With an epoch for each transaction, the markers have the next epoch.
    pub(super) fn ending(
        &self,
        committed: bool,
        client_version: i16,
        next_producer_id: ProducerId,
        now: TimestampMs,
    ) -> Transaction {
        let mut next = self.clone();
        next.state = match committed {
            true => State::PrepareCommit,
            false => State::PrepareAbort,
        };
        if client_version >= EPOCH_PER_TRANSACTION {
            next.epoch = epoch_after(self.epoch);
            next.last_epoch = self.epoch;
        }
        if self.state != State::Ongoing {
            next.started = now;
        }
        next.next_producer_id = next_producer_id;
        next.updated = now;
        next.client_version = client_version;
        next
    }

    /// The state after all markers are written.
    pub(super) fn ended(&self, now: TimestampMs) -> Transaction {
        let mut next = self.clone();
        next.state = match self.state {
            State::PrepareCommit => State::CompleteCommit,
            _ => State::CompleteAbort,
        };
        next.previous_producer_id = self.producer_id;
        if self.next_producer_id != ProducerId::NONE {
            next.producer_id = self.next_producer_id;
            next.epoch = ProducerEpoch(0);
        }
        next.next_producer_id = ProducerId::NONE;
        next.partitions = BTreeSet::new();
        next.updated = now;
        next
    }
}

/// The next epoch. Only a fenced producer can have the largest one, which then stays.
pub(super) fn epoch_after(epoch: ProducerEpoch) -> ProducerEpoch {
    ProducerEpoch(epoch.get().saturating_add(1))
}
