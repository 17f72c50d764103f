//! Deletes a local segment right after the store has shown its copy. The copy may be days old when local retention ends.

use std::rc::Rc;

use super::state::{Step, Tiering, turn};
use crate::base::Offset;
use crate::base::defects::{Defect, has};
use crate::shard::hosted::{Hosted, retention_time};
use crate::store::Failure;
use crate::tier::segment::Lineage;

impl Tiering {
    pub(super) async fn delete_local_segments(&self, hosted: &Rc<Hosted>) -> Step {
        let next_due_end = || hosted.state.borrow().log().next_due_end();
        while let Some(end) = next_due_end() {
            let present = self.present_end(hosted, end).await?;
            self.check_store().await?;
            // The lack of this segment's snapshot may be the only sign that the next one is wrong.
            self.remote.correct_aborts(hosted).await?;
            let storage = &self.hub.partitions.storage;
            storage.change(hosted, |state, effects| {
                state.retention_with_copies(retention_time(state), present, effects);
            });
            if next_due_end() == Some(end) {
                break;
            }
        }
        Ok(())
    }

    /// Checks the copies of the local records below `end`, and returns how far they reach. A lost copy is made again.
    async fn present_end(&self, hosted: &Rc<Hosted>, end: Offset) -> Step<Offset> {
        if has(Defect::FailedCopiesCount) || has(Defect::LocalGoesUnchecked) {
            return Ok(end);
        }
        let _turn = turn(&self.chores).await;
        let copy_at = |offset| {
            let state = hosted.state.borrow();
            let catalog = self.remote.catalog();
            let log = Lineage::of(state.log());
            catalog.of(hosted.id).find_whole(log, offset)
        };
        let mut present = hosted.state.borrow().log().local_start();
        while present < end
            && let Some(copy) = copy_at(present)
        {
            let verify = |reply| self.remote.node.store.verify(copy.clone(), reply);
            if let Err(failure) = self.remote.errands.run(verify).await {
                if !matches!(failure, Failure::Unavailable(_)) {
                    let mut state = hosted.state.borrow_mut();
                    let copied_end = state.log().copied_end().min(present);
                    state.set_copied_end(copied_end);
                    hosted.remote.has_lost_copy.set(true);
                }
                return Err(failure.into());
            }
            present = copy.end;
        }
        Ok(present)
    }
}
