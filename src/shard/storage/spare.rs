//! Decides which partitions may use the [spare space](spare_space) of a full disk.
//!
//! A segment must be written and sealed before retention can delete it, and that needs space. Partitions take turns to finish an expired
//! segment. Otherwise thousands of them would share the spare space, and none might finish.

use std::cell::RefCell;
use std::io;
use std::path::Path;

use super::remote_reserve;
use crate::base::LogLimit;
use crate::io::files::is_full;
use crate::io::spare_space::{self, SpareShare};
use crate::io::volume::Volume;
use crate::io::{blocking, clock};
use crate::limits::{LIMIT_WARNING_WINDOW_MS, REMOTE_RESERVE_STEP_BYTES, SPARE_TURN_MS};
use crate::log::files::META_PROPERTIES;
use crate::metadata::topic_name::REMOTE_LOG_METADATA;
use crate::shard::hosted::Hosted;

/// The reason for which a partition may use spare space.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Need {
    /// A copy to remote storage must be recorded before it frees space.
    RemoteMetadata,
    /// Consumers cannot read unless their group can store its state.
    Coordinator,
    ExpiredSegment,
}

fn need_of(hosted: &Hosted) -> Option<Need> {
    let topic = hosted.topic.borrow();
    if *topic.name == *REMOTE_LOG_METADATA {
        Some(Need::RemoteMetadata)
    } else if topic.internal {
        Some(Need::Coordinator)
    } else {
        let has_expired = hosted.state.borrow().has_unsealed_expired_segment();
        has_expired.then_some(Need::ExpiredSegment)
    }
}

pub(super) fn may_draw(hosted: &Hosted) -> bool {
    need_of(hosted).is_some()
}

/// Repeats an operation that needs about `bytes` of disk space, for as long as this partition gets spare space.
pub(super) async fn draw_on<T>(
    hosted: &Hosted,
    bytes: u64,
    operation: impl AsyncFn() -> io::Result<T>,
) -> io::Result<T> {
    loop {
        let result = operation().await;
        // A larger reservation is repeated with a smaller step.
        let unwritten = || hosted.state.borrow().writes().unwritten_bytes();
        let is_smallest = || bytes <= unwritten() + REMOTE_RESERVE_STEP_BYTES;
        if !(result.as_ref().is_err_and(is_full) && is_smallest() && draw(hosted).await) {
            return result;
        }
    }
}

/// Frees some space. Returns false if this partition gets none now.
pub(super) async fn draw(hosted: &Hosted) -> bool {
    let need = need_of(hosted).filter(|it| *it != Need::ExpiredSegment || take_turn(hosted));
    let Some(need) = need else {
        return false;
    };
    let data_dir = hosted.log_dir().path.clone();
    let free = move || {
        Ok(match need {
            // btrfs frees the reserve only as a whole, so the spare space follows it.
            Need::RemoteMetadata => {
                remote_reserve::release(&data_dir)
                    || spare_space::release(&data_dir, SpareShare::ThreeQuarters)
            }
            Need::Coordinator => spare_space::release(&data_dir, SpareShare::FirstQuarter),
            Need::ExpiredSegment => spare_space::release(&data_dir, SpareShare::FirstHalf),
        })
    };
    let has_freed = blocking::run(free).await.unwrap_or(false);
    if !has_freed && need == Need::ExpiredSegment {
        end_turn(hosted);
        warn_of_stuck_retention(hosted);
    }
    has_freed
}

fn warn_of_stuck_retention(hosted: &Hosted) {
    thread_local! {
        static WARNINGS: RefCell<LogLimit<1, LIMIT_WARNING_WINDOW_MS>> = RefCell::default();
    }
    if WARNINGS
        .with_borrow_mut(|it| it.admit(clock::now().mono))
        .is_some()
    {
        tracing::warn!(
            partition = %hosted.name(), unwritten_bytes = hosted.state.borrow().writes().unwritten_bytes(),
            "retention needs disk space to finish an expired segment: if the disk stays full, add space, delete a topic, or restart \
             the broker, which drops the rejected batches"
        );
    }
}

/// Begins or extends a partition's turn. It ends by itself, because the partition may close or fail at any time.
fn take_turn(hosted: &Hosted) -> bool {
    let (log_dir, now) = (hosted.log_dir(), clock::now().mono);
    let mut turn = log_dir.spare_turn();
    let is_free = turn.is_none_or(|(holder, until)| holder == hosted.id || until <= now);
    if is_free {
        *turn = Some((hosted.id, now.plus_ms(SPARE_TURN_MS)));
    }
    is_free
}

pub(super) fn end_turn(hosted: &Hosted) {
    let log_dir = hosted.log_dir();
    log_dir.spare_turn().take_if(|(it, _)| *it == hosted.id);
}

/// True if a retry of this partition would take the space that was freed for another one.
pub(super) fn must_wait(hosted: &Hosted) -> bool {
    let turn = *hosted.log_dir().spare_turn();
    turn.is_some_and(|(holder, until)| holder != hosted.id && clock::now().mono < until)
        && matches!(need_of(hosted), None | Some(Need::ExpiredSegment))
}

/// Refills the spare space before producers fill the disk, which may happen before the next checkpoint. This blocks.
pub(super) fn refill_if_low(data_dir: &Path, volume: Volume) {
    if spare_space::is_low(volume) && data_dir.join(META_PROPERTIES).exists() {
        let _ = spare_space::refill(data_dir); // The next reservation tries again.
    }
}
