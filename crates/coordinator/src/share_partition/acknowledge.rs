//! Ends the locks of members: by acknowledgements, by time, or because a member leaves.

use super::{Cause, Change, Rules, SharePartition, Span, State};
use crate::base::{MonoMs, Offset};
use crate::protocol::ErrorCode;
use crate::share_state::StateError;

/// The offset has no record for the application.
const GAP: i8 = 0;
const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;
const RENEW: i8 = 4;

/// A member's verdict on neighbouring offsets.
#[derive(Clone, Debug)]
pub struct Acknowledgement {
    pub span: Span,
    /// One type for all offsets, or one for each.
    pub types: Vec<i8>,
}

impl Acknowledgement {
    /// The spans with the same type, from an offset on.
    fn parts(&self, from: Offset) -> impl Iterator<Item = (Span, i8)> {
        let is_for_all = self.types.len() == 1;
        let mut next = self.span.first;
        let parts = self.types.chunk_by(i8::eq).map(move |same| {
            let span = match is_for_all {
                true => self.span,
                false => Span::new(next, next.plus(same.len() as i64 - 1)),
            };
            next = span.last.next();
            (Span::new(span.first.max(from), span.last), same[0])
        });
        parts.filter(|(span, _)| !span.is_empty())
    }
}

/// Checks the form of a partition's acknowledgements. `is_renewal` is true if the request announces renewals.
pub fn check_acknowledgements(all: &[Acknowledgement], is_renewal: bool) -> Result<(), ErrorCode> {
    let type_max = if is_renewal { RENEW } else { REJECT };
    let mut before = Offset(-1);
    for Acknowledgement { span, types } in all {
        let has_all_types = || {
            let more = span.last.get().checked_sub(span.first.get());
            types.len() == 1 || more == Some(types.len() as i64 - 1)
        };
        let is_known = |kind: &i8| (GAP..=type_max).contains(kind);
        if span.is_empty() || span.first < before || !has_all_types() || !types.iter().all(is_known)
        {
            return Err(ErrorCode::InvalidRequest);
        }
        before = span.last;
    }
    Ok(())
}

impl SharePartition {
    /// Applies all acknowledgements, or none. They have passed [`check_acknowledgements`]. Returns true if they count only
    /// after the next write. Offsets before the start offset are ignored.
    pub fn acknowledge(
        &mut self,
        member: &str,
        all: &[Acknowledgement],
        rules: &Rules,
        now: MonoMs,
    ) -> Result<bool, StateError> {
        let start = self.start;
        let in_flight = || all.iter().filter(|it| it.span.last >= start);
        let mut unnamed = start;
        for Acknowledgement { span, types } in in_flight() {
            let span = Span::new(span.first.max(start), span.last);
            self.check_locks(member, span)?;
            if span.first < unnamed {
                return Err(wrong_state("The request names an offset twice."));
            }
            if !rules.may_renew && types.contains(&RENEW) {
                return Err(wrong_state("The group does not allow renewing locks."));
            }
            unnamed = span.last.next();
        }
        let mut has_changes = false;
        for (span, kind) in in_flight().flat_map(|it| it.parts(start)) {
            for run in self.isolate(span) {
                run.change = match kind {
                    GAP => Change::to(State::Archived),
                    ACCEPT => Change::to(State::Acknowledged),
                    RELEASE => Change::to(released(run.delivery_count, rules)),
                    REJECT => Change::to(given_up(Cause::Rejected, rules)),
                    _ => None,
                };
                if let (RENEW, State::Acquired { until, .. }) = (kind, &mut run.state) {
                    *until = now.plus_ms(rules.lock_ms);
                }
            }
            has_changes |= kind != RENEW;
        }
        self.is_write_due |= has_changes;
        Ok(has_changes)
    }

    /// Releases the records of a member whose session has ended. Returns true if it had any.
    pub fn leave(&mut self, member: &str, rules: &Rules) -> bool {
        self.release(rules, |(holder, _)| holder == member)
    }

    /// Releases the records whose locks have ended.
    pub fn expire(&mut self, rules: &Rules, now: MonoMs) {
        self.release(rules, |(_, until)| until <= now);
    }

    fn release(&mut self, rules: &Rules, ends: impl Fn((&str, MonoMs)) -> bool) -> bool {
        let mut has_changes = false;
        for run in self.runs.values_mut() {
            if run.lock().is_some_and(&ends) {
                run.change = Change::to(released(run.delivery_count, rules));
                has_changes = true;
            }
        }
        self.is_write_due |= has_changes;
        has_changes
    }

    /// Fails unless the member has a lock on every offset of the span.
    fn check_locks(&self, member: &str, span: Span) -> Result<(), StateError> {
        if self.floor(span.first).is_none() {
            return Err(wrong_state("The offsets are not in flight."));
        }
        if self
            .floor(span.last)
            .is_none_or(|it| it.span.last < span.last)
        {
            return Err(StateError {
                code: ErrorCode::InvalidRequest,
                message: "The offsets are beyond the acquired records.".into(),
            });
        }
        let mut next = span.first;
        for run in self.overlapping(span) {
            if next < run.span.first || run.lock().is_none_or(|(holder, _)| holder != member) {
                return Err(wrong_state(
                    "The member has no lock on the records. The lock may have expired.",
                ));
            }
            next = run.span.last.next();
        }
        Ok(())
    }
}

fn released(delivery_count: i16, rules: &Rules) -> State {
    match delivery_count < rules.deliveries_max {
        true => State::Available,
        false => given_up(Cause::DeliveryLimit, rules),
    }
}

fn given_up(cause: Cause, rules: &Rules) -> State {
    match rules.has_dead_letters {
        true => State::Archiving(cause),
        false => State::Archived,
    }
}

fn wrong_state(message: &'static str) -> StateError {
    StateError {
        code: ErrorCode::InvalidRecordState,
        message: message.into(),
    }
}
