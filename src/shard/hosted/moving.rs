//! The state of a partition that moves to another data directory.

use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;

use crate::base::TopicId;
use crate::log::Segment;
use crate::node::calls::shard::SizeAnswer;
use crate::node::log_dirs::LogDir;
use crate::shard::hosted::Hosted;

/// The move of a partition to another data directory.
pub(crate) struct Move {
    pub to: Arc<LogDir>,
    /// The size of the copy so far.
    pub bytes: Cell<u64>,
    /// False while it waits for others.
    pub has_begun: Cell<bool>,
}

/// Held while a directory for a copy of the partition is created or removed. Two blocking threads would otherwise do both at
/// the same time.
pub(crate) type CopyLock = tokio::sync::Mutex<CopyState>;

#[derive(Default)]
pub(crate) struct CopyState {
    /// The data directory in which a running move writes its copy. The move may be cancelled already.
    pub in_use: Option<TopicId>,
}

impl Move {
    /// The copy, for DescribeLogDirs.
    pub(crate) fn size(&self, hosted: &Hosted) -> SizeAnswer {
        let state = hosted.state.borrow();
        let (log, bytes) = (state.log(), self.bytes.get());
        // The segments are copied in order, so the copy ends where the log had this size.
        let mut before = 0;
        let mut has_it = |segment: &&Segment| {
            before += u64::from(segment.size_bytes);
            before <= bytes
        };
        let missing = log.segments().find(|segment| !has_it(segment));
        let end = missing.map_or(log.log_end_offset(), |segment| segment.base_offset);
        SizeAnswer {
            log_dir: self.to.id,
            bytes,
            is_future: true,
            offset_lag: log.log_end_offset().get() - end.get(),
        }
    }
}

impl Hosted {
    /// True while its files are copied to another data directory, or wait for that.
    pub(crate) fn is_moving(&self) -> bool {
        self.moving.borrow().is_some()
    }

    /// True unless this move was cancelled or replaced.
    pub(crate) fn has_move(&self, this: &Rc<Move>) -> bool {
        let moving = self.moving.borrow();
        moving.as_ref().is_some_and(|it| Rc::ptr_eq(it, this))
    }

    /// True if it moves to this data directory.
    pub(crate) fn is_moving_to(&self, to: &Arc<LogDir>) -> bool {
        let moving = self.moving.borrow();
        moving.as_ref().is_some_and(|it| Arc::ptr_eq(&it.to, to))
    }
}
