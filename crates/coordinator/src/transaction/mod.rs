//! The transaction coordinator (KIP-98, KIP-890). It behaves as the coordinator of Kafka 4.4.
//!
//! One [`Coordinator`] serves one partition of `__transaction_state`, as a [`Machine`](crate::coordinator::Machine). It
//! decides which producer may use a transactional id, which partitions a transaction has, and how it ends. The driver
//! writes the markers: it takes each ended transaction with [`TakeEnding`], and reports it with [`Complete`].

mod coordinator;
mod end;
mod expiry;
mod init;
mod look_up;
mod partitions;
mod records;
mod state;
mod waiting;

#[cfg(test)]
mod tests;

pub use coordinator::{Coordinator, TransactionConfig};
pub use end::{Complete, EndTransaction, Ending, TakeEnding};
pub use init::InitProducerId;
pub use look_up::{DescribeTransaction, Described, ListTransactions, Listed};
#[doc(hidden)]
pub use look_up::{ListSome, ListedPart};
pub use partitions::{AddPartitions, VerifyPartitions};
pub use records::ReplayError;
pub use state::{Assigned, EPOCH_PER_TRANSACTION, NO_TIMEOUT, Named, State, Transaction};

use crate::base::Now;
use crate::coordinator::{ReplyToken, requests};
use crate::protocol::ErrorCode;

pub type Effects = crate::coordinator::Effects<Response>;

requests! {
    TransactionRequest;
    InitProducerId => init_producer_id -> Assigned;
    AddPartitions => add_partitions -> ();
    VerifyPartitions => verify_partitions -> Vec<ErrorCode>;
    EndTransaction => end_transaction -> Assigned;
    TakeEnding => take_ending -> Ending;
    Complete => complete -> ();
    DescribeTransaction => describe -> Described;
    ListTransactions => list -> Vec<Listed>;
    ListSome => list_some -> ListedPart;
}
