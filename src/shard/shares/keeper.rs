//! The task of a share-partition. It loads the state, writes its changes, and ends the locks and delays whose time is over.

use std::rc::Rc;
use std::time::Duration;

use crate::base::{Offset, TopicPartition};
use crate::io::clock;
use crate::io::timer::sleep;
use crate::limits::{DELAY_SLEEP_MS_MAX, DELAY_SLEEP_MS_MIN, SHARE_RETRY_MS};
use crate::metadata::config::ShareOffsetReset;
use crate::node::calls::shard::{EARLIEST_TIMESTAMP, LATEST_TIMESTAMP, OffsetQuery};
use crate::partition::Isolation;
use crate::protocol::ErrorCode;
use crate::shard::coordinators::share_state;
use crate::shard::shares::Shares;
use crate::shard::shares::dead_letters;
use crate::shard::shares::outbox::Outbox;
use crate::shard::shares::served::Served;
use crate::share_partition::SharePartition;
use crate::share_partition::digest::Digest;
use crate::share_partition::sender::producer_id;
use crate::share_state::{NO_START_OFFSET, ShareState, StateError};

/// Runs until the share-partition is closed, or nobody uses it any more.
pub(crate) async fn keep(shares: Rc<Shares>, served: Rc<Served>) {
    let mut digest = Digest::of(&ShareState::NONE);
    if may_continue(&served, digest).await {
        served.loaded(load(&shares, &served, &mut digest).await);
        keep_loaded(shares, served, digest).await;
    }
}

/// The same after the load, which may have been on another shard.
pub(super) async fn keep_loaded(shares: Rc<Shares>, served: Rc<Served>, mut digest: Digest) {
    served.begin_edition(shares.hub.number());
    while may_continue(&served, digest).await {
        if served.is_check_due() {
            check(&shares, &served, &mut digest).await;
        }
        let has_dead_letters = served.with(|state| state.undeliverable().next().is_some());
        if has_dead_letters == Some(true)
            && let Some(outbox) = served.outbox.take()
        {
            served.is_archiving.set(true);
            shares.hub.spawn(dead_letters::write_all(
                shares.clone(),
                served.clone(),
                outbox,
            ));
        }
        let (settings, now) = (shares.settings(&served.key.group), shares.hub.now());
        let rules = &settings.rules;
        let has_news = served.with(|state| {
            let has_grown = state.limit_unfinished(settings.unfinished_max);
            state.wake(rules, now.wall) || has_grown
        });
        if has_news == Some(true) {
            served.begin_edition(shares.hub.number());
        }
        let due = served.with(|state| {
            if rules.has_delays() {
                state.merge_finished();
            }
            state.expire(rules, now.mono);
            state.next_write()
        });
        let next_due = served.with(|state| state.next_due()).flatten();
        // Otherwise each search for old records would read the waiting ones again.
        let is_kept = next_due.is_some() && settings.group.dead_letter_after_ms.is_some();
        if let Some(changes) = due.flatten() {
            write(&shares, &served, changes, &mut digest).await;
        } else if served.is_unused() && !is_kept {
            shares.remove(&served);
        } else {
            let expiry = served.with(|state| state.next_expiry()).flatten();
            let of_locks = expiry.map(|it| it.0.saturating_sub(now.mono.0));
            let of_delays = next_due.map(|it| it.0.saturating_sub(now.wall.0));
            let of_delays = of_delays.map(|ms| {
                ms.clamp(DELAY_SLEEP_MS_MIN, DELAY_SLEEP_MS_MAX)
                    .unsigned_abs()
            });
            let left = of_locks.into_iter().chain(of_delays).min();
            served
                .keeper
                .rung_within(left.map(Duration::from_millis))
                .await;
        }
    }
}

/// Pauses while the partition is held for a handover. Returns false once the share-partition is closed.
async fn may_continue(served: &Served, digest: Digest) -> bool {
    // The task that writes dead letters needs the keeper to finish its batch.
    while served.is_offered() && !served.is_archiving.get() {
        served.paused.set(Some(digest));
        served.hosted.progress.notify();
        if served.is_closed() {
            break;
        }
        served.keeper.rung().await;
    }
    served.paused.set(None);
    !served.is_closed()
}

async fn load(
    shares: &Rc<Shares>,
    served: &Served,
    digest: &mut Digest,
) -> Result<SharePartition, ErrorCode> {
    let leader_epoch = served.hosted.state.borrow().leader_epoch();
    let stored = share_state::read(&shares.hub, &served.key, leader_epoch).await;
    let mut stored = stored.map_err(|error| for_member(error).code)?;
    stored.leader_epoch = leader_epoch;
    *digest = Digest::of(&stored);
    let settings = shares.settings(&served.key.group);
    let reset = settings.group.offset_reset;
    let is_new = stored.start_offset == NO_START_OFFSET;
    if is_new {
        stored.start_offset = first_offset(shares, served.key.partition, reset).await?;
    }
    let is_start_safe = !is_new || reset == ShareOffsetReset::Earliest;
    let mut state = SharePartition::new(&stored, is_start_safe, &settings.rules);
    store_start(shares, served, &mut state, digest).await?;
    // An earlier leader may have written the letters of these records.
    let is_in_doubt = state.undeliverable().next().is_some();
    let producer = producer_id(&served.key, stored.state_epoch);
    served.outbox.set(Some(Outbox::new(producer, is_in_doubt)));
    Ok(state)
}

/// Stores a start offset that depends on the time of the load. Otherwise the next load would choose a later one, and nobody
/// would get the records in between.
async fn store_start(
    shares: &Rc<Shares>,
    served: &Served,
    state: &mut SharePartition,
    digest: &mut Digest,
) -> Result<(), ErrorCode> {
    state.secure_start();
    let Some(start) = state.next_write() else {
        return Ok(());
    };
    while let Err(error) = share_state::write(&shares.hub, &served.key, start.clone()).await {
        let error = for_member(error).code;
        if error != ErrorCode::CoordinatorNotAvailable || served.is_closed() {
            return Err(error);
        }
        sleep(Duration::from_millis(SHARE_RETRY_MS)).await;
    }
    digest.add(Digest::of(&start), true);
    state.written(true);
    Ok(())
}

/// Closes the share-partition if an administrator has reset or deleted its state. The next fetch loads it again.
async fn check(shares: &Rc<Shares>, served: &Served, digest: &mut Digest) {
    if served.failure().is_none() {
        let leader_epoch = served.hosted.state.borrow().leader_epoch();
        let is_current = match share_state::read(&shares.hub, &served.key, leader_epoch).await {
            Ok(stored) => digest.agrees_with(&stored),
            Err(error) => for_member(error).code == ErrorCode::CoordinatorNotAvailable,
        };
        if !is_current {
            shares.remove(served);
        }
    }
    served.checked_at.set(shares.hub.now().mono);
    served.checkers.take();
}

/// The offset at which a group begins, by `share.auto.offset.reset`.
pub(super) async fn first_offset(
    shares: &Rc<Shares>,
    partition: TopicPartition,
    reset: ShareOffsetReset,
) -> Result<Offset, ErrorCode> {
    let wanted = match reset {
        ShareOffsetReset::Latest => LATEST_TIMESTAMP,
        ShareOffsetReset::Earliest => EARLIEST_TIMESTAMP,
        ShareOffsetReset::ByDurationMs(ms) => clock::for_expiry(ms).set_back(ms).wall.0.max(0),
    };
    let query = |timestamp| OffsetQuery {
        partition,
        timestamp,
        current_leader_epoch: -1,
        isolation: Isolation::ReadUncommitted,
    };
    // The end counts if no record is young enough. It is looked up first, so that no record can slip in between.
    let queries = vec![query(LATEST_TIMESTAMP), query(wanted)];
    let answers = shares
        .hub
        .ask(shares.hub.id, queries)
        .await
        .unwrap_or_default();
    let mut answers = answers.iter().rev();
    match answers.find(|it| it.offset >= 0 || !it.error.is_none()) {
        Some(answer) if answer.error.is_none() => Ok(Offset(answer.offset)),
        Some(answer) => Err(answer.error),
        None => Err(ErrorCode::NotLeaderOrFollower),
    }
}

/// Has the share coordinator store changes, and answers the requests that have made them.
async fn write(shares: &Rc<Shares>, served: &Served, changes: ShareState, digest: &mut Digest) {
    let (writers, written) = (served.writers.take(), Digest::of(&changes));
    let result = share_state::write(&shares.hub, &served.key, changes).await;
    let result = result.map_err(for_member);
    digest.add(written, result.is_ok());
    let rules = shares.settings(&served.key.group).rules;
    let has_news = served.with(|state| {
        // The search for old records may have passed available ones, and wait for room at the end.
        let is_full =
            |state: &SharePartition| state.next_offset_from(state.end(), &rules).is_none();
        let before = state.next_offset(&rules);
        let was_full = is_full(state);
        state.written(result.is_ok());
        state.next_offset(&rules) != before || was_full != is_full(state)
    });
    if has_news == Some(true) {
        served.begin_edition(shares.hub.number());
    }
    for writer in writers {
        writer.send(result.clone());
    }
    match result.map_err(|error| error.code) {
        Ok(()) => served.checked_at.set(shares.hub.now().mono),
        Err(ErrorCode::CoordinatorNotAvailable) => {
            sleep(Duration::from_millis(SHARE_RETRY_MS)).await;
        }
        // Another leader or an administrator has changed the state.
        Err(_) => shares.remove(served),
    }
}

/// The error of the share coordinator in terms that a consumer knows.
fn for_member(error: StateError) -> StateError {
    let code = match error.code {
        ErrorCode::NotCoordinator
        | ErrorCode::CoordinatorNotAvailable
        | ErrorCode::CoordinatorLoadInProgress => ErrorCode::CoordinatorNotAvailable,
        ErrorCode::FencedLeaderEpoch | ErrorCode::FencedStateEpoch => {
            ErrorCode::NotLeaderOrFollower
        }
        ErrorCode::GroupIdNotFound | ErrorCode::UnknownTopicOrPartition => error.code,
        _ => ErrorCode::UnknownServerError,
    };
    StateError { code, ..error }
}
