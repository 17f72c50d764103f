//! Log compaction (`cleanup.policy=compact`): keeps the latest value of each key, by the rules of Kafka's `Cleaner`.
//!
//! 1. [`Log::dirt`](super::Log::dirt) returns how much of a log was never compacted, and if it is time to do so.
//! 2. A [`Survey`] reads that part, and notes the latest offset of each key in bounded memory ([`KeyMap`]).
//! 3. A [`Sieve`] reads the log from its start up to there, and selects the records that stay. The remains of several
//!    segments become one segment ([`Source::fits_after`]).
//! 4. [`swap_steps`] lists how the new files replace the old ones, so that a crash between any two steps loses nothing.
//!
//! Offsets never change. The last batch of each segment and of each producer stays, even without records. Recovery
//! needs them to find the end of the log and the sequence numbers of the producers.

mod absence;
mod choice;
mod key_map;
mod pace;
mod replace;
mod sieve;
mod sources;
mod survey;
mod swap;
mod transactions;

pub use choice::{CompactionRules, Dirt};
pub use key_map::KeyMap;
pub use pace::Inflow;
pub use replace::Compacted;
pub use sieve::{LastOfProducer, Sieve, SiftError};
pub use sources::Source;
pub use survey::Survey;
pub use swap::{SwapStep, swap_steps};
pub use transactions::CleanedTransactions;

#[cfg(test)]
mod tests;
