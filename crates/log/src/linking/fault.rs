//! The reasons why a link does not copy a partition.

use thiserror::Error;

use super::Cut;
use crate::base::{LeaderEpoch, Offset};
use crate::limits::LINK_FAULT_CHARS_MAX;
use crate::log::fetched::Refused;
use crate::protocol::ErrorCode;

/// Why a partition is not copied. No fault is stored: the link checks it again every few seconds, and continues once it is gone.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum Fault {
    #[error("cannot reach the source: {0}")]
    Unreachable(String),
    #[error("the source responded with {0}")]
    Refused(ErrorCode),
    #[error(
        "the link's user may not read the topic at the source: grant it Read and DescribeConfigs"
    )]
    NotAuthorized,
    #[error(
        "the source's address leads to the cluster {0:?}, which is not the cluster that this topic was copied from"
    )]
    OtherCluster(String),
    #[error(
        "the source no longer has this partition: delete the copy, or make it writable with `ringlog link failover NAME --topic TOPIC`"
    )]
    Deleted,
    #[error(
        "the source has a new topic with this name: delete the copy so that the new topic is copied, or keep it with `ringlog link failover NAME --topic TOPIC`"
    )]
    Recreated,
    #[error(
        "the source lacks the records from offset {} on, so this may be their only copy: remove them with `ringlog link truncate` to continue",
        .0.offset
    )]
    Diverged(Cut),
    #[error(
        "the records from offset {} on were written in this cluster: remove them with `ringlog link truncate` to continue",
        .0.offset
    )]
    WrittenHere(Cut),
    #[error(
        "the partition was not copied for longer than delete.retention.ms, so tombstones and transaction markers may be missing: copy \
         it again with `ringlog link truncate`"
    )]
    MissedDeletions(Cut),
    #[error(
        "the source has messages of format 0 or 1 at offset {0}: the copy continues once the source has deleted them"
    )]
    OldFormat(Offset),
    #[error("the source's leader epoch {} is not below the epochs of this cluster yet", .0.get())]
    EpochTooHigh(LeaderEpoch),
    #[error("the source's next offset {0} is too far beyond the end of the copy")]
    GapTooLarge(Offset),
    #[error("the source sends invalid records: {0}")]
    InvalidRecords(Refused),
    #[error("the last batch of the copy cannot be read, so it cannot be compared with the source")]
    Unreadable,
}

impl Fault {
    /// A text from the source, short and without control characters, so that logs and terminals can show it.
    pub fn printable(text: &str) -> String {
        let shown = |c: char| if c.is_ascii_graphic() { c } else { ' ' };
        text.chars().take(LINK_FAULT_CHARS_MAX).map(shown).collect()
    }

    /// The name in metrics and in JSON.
    pub fn name(&self) -> &'static str {
        match self {
            Fault::Unreachable(_) => "unreachable",
            Fault::Refused(_) => "refused",
            Fault::NotAuthorized => "not_authorized",
            Fault::OtherCluster(_) => "other_cluster",
            Fault::Deleted => "deleted",
            Fault::Recreated => "recreated",
            Fault::Diverged(_) => "diverged",
            Fault::WrittenHere(_) => "written_here",
            Fault::MissedDeletions(_) => "missed_deletions",
            Fault::OldFormat(_) => "old_format",
            Fault::EpochTooHigh(_) => "epoch_too_high",
            Fault::GapTooLarge(_) => "gap_too_large",
            Fault::InvalidRecords(_) => "invalid_records",
            Fault::Unreadable => "unreadable",
        }
    }

    /// True if the fault probably lasts until an operator acts.
    pub fn is_lasting(&self) -> bool {
        !matches!(
            self,
            Fault::Unreachable(_) | Fault::Refused(_) | Fault::EpochTooHigh(_) | Fault::Unreadable
        )
    }

    /// True if a broker of the source with outdated metadata can cause the fault, such as a leader that has been replaced.
    pub fn may_be_outdated(&self) -> bool {
        matches!(self, Fault::Deleted | Fault::Diverged(_))
    }

    /// True if the fault lies in the source's next batch, so that a response without that batch does not disprove it.
    pub fn is_about_next_batch(&self) -> bool {
        matches!(
            self,
            Fault::MissedDeletions(_)
                | Fault::OldFormat(_)
                | Fault::EpochTooHigh(_)
                | Fault::GapTooLarge(_)
                | Fault::InvalidRecords(_)
        )
    }

    /// The records whose removal would end the fault.
    pub fn cut(&self) -> Option<Cut> {
        match self {
            Fault::Diverged(cut) | Fault::WrittenHere(cut) | Fault::MissedDeletions(cut) => {
                Some(*cut)
            }
            _ => None,
        }
    }
}

#[test]
fn a_copy_without_an_original_needs_a_failover() {
    // A promotion would wait for the original in vain.
    for fault in [Fault::Deleted, Fault::Recreated] {
        assert!(fault.to_string().contains("link failover NAME --topic"));
    }
}
