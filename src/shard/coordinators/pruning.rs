//! Deletes the old records of a partition of `__share_group_state`. The topic cannot be compacted, because a share-partition
//! needs all updates since its snapshot.
//!
//! A round notes the end of the log, has all snapshots written again, and then deletes the records before that end.

use std::ops::Bound::{Excluded, Unbounded};
use std::rc::{Rc, Weak};
use std::time::Duration;

use crate::base::Offset;
use crate::io::timer::sleep;
use crate::limits::SHARE_STATE_CALL_MS_MAX;
use crate::node::calls::shard::DeleteRecords;
use crate::protocol::ErrorCode;
use crate::shard::coordinators::host::Host;
use crate::shard::hub::Hub;
use crate::share_state::{Coordinator, Request, Response};

/// Prunes the partition of a coordinator until that is unloaded or moves.
pub(super) async fn run(hub: Rc<Hub>, host: Weak<Host<Coordinator>>) {
    let interval_ms = hub.config().share_state().prune_interval_ms;
    // While the log ends here, it has only the records of the last round.
    let mut quiet_end = Offset::ZERO;
    // Frequent moves must not put the next round off for ever.
    let mut inherited = host.upgrade().and_then(|it| it.prune_at.get());
    loop {
        let now = hub.now().mono;
        let due = inherited.take().unwrap_or(now.plus_ms(interval_ms.into()));
        if let Some(host) = host.upgrade() {
            host.prune_at.set(Some(due));
        }
        sleep(Duration::from_millis(due.0.saturating_sub(now.0))).await;
        let Some(host) = host.upgrade() else {
            return;
        };
        let end = host.partition.state.borrow().log().log_end_offset();
        if !host.is_open() || end == quiet_end {
            continue;
        }
        match prune(&hub, &host, end).await {
            Ok(new_end) => quiet_end = new_end,
            Err(ErrorCode::NotCoordinator | ErrorCode::NotLeaderOrFollower) => {}
            Err(error) => tracing::warn!(
                partition = %host.partition.name(), error = error.name(),
                "cannot delete old records of share-partitions: the next round tries again"
            ),
        }
    }
}

/// Returns the end of the log after the snapshots.
async fn prune(
    hub: &Rc<Hub>,
    host: &Rc<Host<Coordinator>>,
    before: Offset,
) -> Result<Offset, ErrorCode> {
    let mut from = Unbounded;
    loop {
        let answer = host.ask(hub, Request::Renew(from)).await;
        match answer.ok_or(ErrorCode::NotCoordinator)?? {
            Response::Renewed(Some(last)) => from = Excluded(last),
            Response::Renewed(None) => break,
            Response::Operated(_) => return Err(ErrorCode::UnknownServerError),
        }
    }
    let end = host.partition.state.borrow().log().log_end_offset();
    let delete = DeleteRecords {
        partition: host.partition.id,
        before: Some(before),
        deadline: hub.now().mono.plus_ms(SHARE_STATE_CALL_MS_MAX),
    };
    let deleted = hub.ask(hub.id, vec![delete]).await;
    let deleted = deleted.and_then(|mut all| all.pop());
    deleted.ok_or(ErrorCode::NotCoordinator)?.map(|_| end)
}
