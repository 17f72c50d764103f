//! Handles a write to a segment that has found the disk full.

use std::io;
use std::rc::Rc;

use super::LOGGER;
use crate::partition::Partition;
use crate::shard::calls::spawn;
use crate::shard::hosted::Hosted;
use crate::shard::storage::{Storage, spare};

impl Storage {
    #[cold]
    pub(super) fn write_found_no_space(self: &Rc<Self>, hosted: Rc<Hosted>, error: io::Error) {
        if !spare::may_draw(&hosted) {
            return self.stall_write(&hosted, &error);
        }
        let repeatable = hosted.state.borrow().writes().repeatable_write();
        let Some(op) = repeatable else {
            // The next retry gets the space.
            self.stall_write(&hosted, &error);
            return spawn(async move { _ = spare::draw(&hosted).await });
        };
        let storage = self.clone();
        spawn(async move {
            match spare::draw(&hosted).await {
                true => storage.write(&hosted, op),
                false => storage.stall_write(&hosted, &error),
            }
        });
    }

    fn stall_write(self: &Rc<Self>, hosted: &Rc<Hosted>, error: &io::Error) {
        let was_stalled = hosted.state.borrow().writes().is_write_stalled();
        if !was_stalled {
            tracing::warn!(
                target: LOGGER, partition = %hosted.name(), %error,
                "out of disk space: produce is rejected until a retry of the write succeeds"
            );
        }
        self.change(hosted, Partition::on_write_without_space);
        self.count_unwritten(hosted);
        self.look_for_space(hosted, was_stalled, None);
    }
}
