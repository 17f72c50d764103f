//! What the active controller does by itself, from time to time.

use super::balance::Balancer;
use super::error::ProposalError;
use super::limits::{LEADER_RETURN_MS, LEADER_RETURN_PAUSE_MS, LEADERS_RETURNED_MAX, SWEEP_MS};
use super::office::Office;
use super::sessions::Sessions;
use crate::base::{MonoMs, Offset};
use crate::kraft::Record;
use crate::metadata::controller::remove_expired_tokens;
use crate::protocol::messages::metadata_records::NoOpRecord;
use crate::quorum::limits::TICK_MS;

/// The times of the next chores. Some look at all partitions, so none runs with each tick.
pub(super) struct Chores {
    leaders: MonoMs,
    sweep: MonoMs,
    /// The end of a doubt for which the elections were made up.
    doubt: MonoMs,
    /// The last tick, and the end of the log then.
    last: (MonoMs, Offset),
    balancer: Balancer,
}

impl Chores {
    pub(super) fn new(now: MonoMs) -> Chores {
        Chores {
            leaders: now.plus_ms(LEADER_RETURN_MS),
            sweep: now,
            doubt: now,
            last: (now, Offset::ZERO),
            balancer: Balancer::new(),
        }
    }

    /// A replica may have become ready to lead again.
    pub(super) fn return_leaders_soon(&mut self, now: MonoMs) {
        self.leaders = self.leaders.min(now.plus_ms(LEADER_RETURN_MS));
    }

    /// A topic may now allow an unclean election.
    pub(super) fn sweep_soon(&mut self, now: MonoMs) {
        self.sweep = self.sweep.min(now.plus_ms(1000));
    }

    /// The time since the last tick, if answers have waited for the controller or its quorum meanwhile. Otherwise 0.
    pub(super) fn lost_ms(&mut self, office: &Office, committed: Offset, is_behind: bool) -> i64 {
        let (tick, end) = std::mem::replace(&mut self.last, (office.now.mono, office.end()));
        let passed = office.now.mono.0.saturating_sub(tick.0);
        match is_behind || committed < end || passed > 4 * TICK_MS {
            true => passed.cast_signed(),
            false => 0,
        }
    }

    pub(super) fn run(
        &mut self,
        office: &mut Office,
        sessions: &Sessions,
        wants_record: bool,
    ) -> Result<(), ProposalError> {
        let (now, settings) = (office.now, office.head.settings().clone());
        if let Some(interval_ms) = settings.leader_check_ms() {
            self.leaders = self.leaders.min(now.mono.plus_ms(interval_ms));
            if now.mono >= self.leaders {
                let records = office.decider().return_leaders(LEADERS_RETURNED_MAX);
                let are_more_left = records.len() == LEADERS_RETURNED_MAX;
                self.leaders = now.mono.plus_ms(if are_more_left {
                    LEADER_RETURN_PAUSE_MS
                } else {
                    interval_ms
                });
                office.change(records)?;
            }
        }
        let has_doubt_ended = self.doubt < office.doubt_ends && office.doubt_ends <= now.mono;
        let is_sweep_due = has_doubt_ended || now.mono >= self.sweep;
        if is_sweep_due {
            self.sweep = now.mono.plus_ms(SWEEP_MS);
            self.doubt = office.doubt_ends.min(now.mono);
            office.change(office.decider().elect_missing())?;
            office.change(remove_expired_tokens(&office.head, now.wall).records)?;
        }
        if is_sweep_due || office.elections.is_due(&office.head, now.mono) {
            office.hold_elections(|node| sessions.has(node))?;
        }
        // Kafka's brokers measure their lag by the time of the last record.
        let idle_ms = settings
            .metadata_idle_ms()
            .filter(|_| office.head.has_kafka_brokers());
        if wants_record || idle_ms.is_some_and(|ms| now.mono >= office.changed.plus_ms(ms)) {
            office.change(vec![Record::NoOp(NoOpRecord {})])?;
        }
        if self.balancer.run(office, sessions)? {
            self.return_leaders_soon(now.mono);
        }
        Ok(())
    }
}
