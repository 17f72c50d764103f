//! The steps that replace old segments with the compacted files (Kafka's `LocalLog.replaceSegments`). If a crash
//! interrupts them, recovery completes or undoes them.

use crate::base::Offset;
use crate::log::files::{CLEANED_SUFFIX, FileKind, FileName, SWAP_SUFFIX};

/// One change in a partition's directory.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SwapStep {
    /// Gives a new file its next name.
    Rename { from: String, to: String },
    /// Removes a file of an old segment from the log, if it exists.
    Retire(FileName),
    /// Makes the changes before it durable.
    Sync,
}

/// The steps for a new segment at `old[0]` that replaces the segments `old`. Its files are complete and synced under
/// names with [`CLEANED_SUFFIX`].
pub fn swap_steps(old: &[Offset], has_aborted: bool) -> Vec<SwapStep> {
    let Some(base) = old.first() else {
        return Vec::new();
    };
    let name = |kind, suffix| format!("{}{suffix}", FileName::new(*base, kind));
    // Rename the log before its indexes. Otherwise, a start after a crash could combine a new index with an old log.
    let new = [FileKind::Log, FileKind::Index, FileKind::TimeIndex];
    let new = new
        .into_iter()
        .chain(has_aborted.then_some(FileKind::TxnIndex));
    let rename = |from, to| {
        new.clone().map(move |kind| SwapStep::Rename {
            from: name(kind, from),
            to: name(kind, to),
        })
    };
    let old_files = old.iter().flat_map(|segment| {
        let kinds = [
            FileKind::Log,
            FileKind::Index,
            FileKind::TimeIndex,
            FileKind::TxnIndex,
            FileKind::Snapshot,
        ];
        // The snapshot of the producers at the start of the new segment is still correct.
        let kinds = kinds.into_iter();
        let kinds = kinds.filter(move |kind| *kind != FileKind::Snapshot || segment != base);
        kinds.map(|kind| SwapStep::Retire(FileName::new(*segment, kind)))
    });
    rename(CLEANED_SUFFIX, SWAP_SUFFIX)
        .chain([SwapStep::Sync])
        .chain(old_files)
        .chain([SwapStep::Sync])
        .chain(rename(SWAP_SUFFIX, ""))
        .chain([SwapStep::Sync])
        .collect()
}
