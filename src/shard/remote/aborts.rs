//! Corrects the aborted transactions of a log that has lost the producer snapshot at its first local segment.
//!
//! Without that snapshot, recovery does not know the transactions that began in remote storage. It misses their aborts, or takes
//! their first local batch for their start. The remote segment before the local log has the same snapshot. The correction is complete
//! only when those transactions have ended in the local log, and the snapshots up to that point may lack them.

use super::state::Remote;
use crate::base::Offset;
use crate::io::blocking;
use crate::log::transactions::AbortedTxn;
use crate::shard::hosted::Hosted;
use crate::shard::storage::producers::{
    RemoteSnapshot, aborts_after, remove_snapshots, stored_snapshot,
};
use crate::store::Failure;
use crate::tier::segment::Lineage;

impl Remote {
    /// Call it before a copy. Returns the replacement of the first snapshot, if the log needs one.
    pub(crate) async fn correct_aborts(
        &self,
        hosted: &Hosted,
    ) -> Result<Option<RemoteSnapshot>, Failure> {
        loop {
            let changes = hosted.changes();
            let found = self.find_aborts(hosted).await;
            // Retention or a truncation has removed files meanwhile.
            if hosted.changes() != changes {
                continue;
            }
            let (snapshot, aborted) = found?.unzip();
            if let Some(aborted) = aborted {
                hosted.state.borrow_mut().correct_aborts(aborted);
            }
            hosted.remote.knows_aborts.set(true);
            return Ok(snapshot);
        }
    }

    /// The same for readers, who need it once after recovery or a truncation.
    pub(crate) async fn correct_aborts_once(&self, hosted: &Hosted) -> Result<(), Failure> {
        if !hosted.remote.knows_aborts.get() {
            self.correct_aborts(hosted).await?;
        }
        Ok(())
    }

    async fn find_aborts(
        &self,
        hosted: &Hosted,
    ) -> Result<Option<(RemoteSnapshot, Vec<AbortedTxn>)>, Failure> {
        let unreadable = |why: &dyn ToString| Failure::Source(why.to_string());
        let first = hosted.state.borrow().log().first_base();
        if first.get() <= hosted.log_start() {
            return Ok(None);
        }
        let directory = hosted.directory().to_owned();
        let stored = blocking::read(move || Ok(stored_snapshot(&directory, first).is_some()));
        if stored.await.map_err(|why| unreadable(&why))? {
            return Ok(None);
        }
        let before = {
            let (state, catalog) = (hosted.state.borrow(), self.catalog());
            (catalog.of(hosted.id)).find_whole(Lineage::of(state.log()), first.plus(-1))
        };
        let before = before.ok_or_else(|| {
            Failure::Source(format!(
                "its .snapshot file for offset {first} is missing, and no remote segment before that offset is known: see \
                 `ringlog cluster reindex`"
            ))
        })?;
        let store = &self.node.store;
        let load = |reply| store.inheritance(before.clone(), Offset::ZERO, reply);
        let snapshot = RemoteSnapshot {
            offset: before.end,
            producers: self.errands.run(load).await?.producers,
        };
        let mut aborted = Vec::new();
        // Another replica may have copied it, with other segment boundaries.
        if first < before.end {
            let layout = self
                .errands
                .run(|reply| store.layout(before.clone(), reply));
            (layout.await?).collect_aborted(first..before.end, Offset(i64::MAX), &mut aborted);
        }
        let segments = Vec::from_iter(hosted.state.borrow().log().segments().copied());
        let written = segments.iter().map(|it| {
            let base = it.base_offset;
            (base, hosted.written_end(base, it.size_bytes))
        });
        let written = Vec::from_iter(written);
        let (directory, start) = (hosted.directory().to_owned(), snapshot.clone());
        let later = blocking::background(move || Ok(aborts_after(&directory, &written, start)));
        let later = later.await.map_err(|why| unreadable(&why))?;
        let (later, end) = later.map_err(|why| unreadable(&why))?.ok_or_else(|| {
            Failure::Source(format!(
                "its .snapshot file for offset {first} is missing, and a transaction from before that offset has not ended yet"
            ))
        })?;
        aborted.extend(later);
        let directory = hosted.directory().to_owned();
        let removed = blocking::background(move || remove_snapshots(&directory, first..end));
        removed.await.map_err(|why| unreadable(&why))?;
        Ok(Some((snapshot, aborted)))
    }
}
