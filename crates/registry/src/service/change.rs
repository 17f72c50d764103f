//! Writes a change. It is confirmed once this node has read it back. If another node was quicker, it is decided again.

use std::sync::Arc;
use std::time::{Duration, Instant};

use ringlog_http::gate::Caller;
use ringlog_http::rest::Answer;
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

use super::Registry;
use super::turns::Turn;
use crate::api::{Outcome, Request};
use crate::fault::{self, Fault, Result};
use crate::io::random;
use crate::limits::{
    BATCH_BYTES, CHANGE_MAX, RETRY_PAUSE, WAITING_BYTES_MAX, WRITE_MAX, WRITES_IN_A_ROW_MAX,
};
use crate::log::{Appended, Position, WriteId};
use crate::names::RULE_KEEPER;
use crate::record::{Entry, Key};

/// A batch that may be in the topic.
struct Attempt {
    write: WriteId,
    body: String,
    keys: Vec<Vec<u8>>,
    /// False if the change has further records.
    is_last: bool,
}

struct Change {
    registry: Arc<Registry>,
    caller: Caller,
    request: Arc<Request>,
    authorization: Option<String>,
    attempts: Vec<Attempt>,
    /// The answer, if a part of the change is written already.
    body: Option<String>,
    /// The keys of this node's records that came too late for their id.
    lost_keys: Vec<Vec<u8>>,
    /// This node's decision on a change that another registry has reported as made.
    forwarded: Option<Outcome>,
    /// The reason why the change is not complete yet.
    obstacle: Fault,
}

impl Registry {
    /// The change goes on if its caller leaves, so that the audit log gets it.
    pub(super) async fn change(
        self: &Arc<Self>,
        caller: Caller,
        request: Arc<Request>,
        decided: Option<(Outcome, Position)>,
        subject_turn: Option<Turn>,
        authorization: Option<String>,
    ) -> Result<Answer> {
        let obstacle = Fault::new(fault::TIMEOUT, "it was waiting for earlier changes");
        let mut change = Change {
            registry: self.clone(),
            caller,
            request,
            authorization,
            attempts: Vec::new(),
            body: None,
            lost_keys: Vec::new(),
            forwarded: None,
            obstacle,
        };
        let (sender, receiver) = oneshot::channel();
        self.server.spawn(Box::pin(async move {
            let ended = timeout(CHANGE_MAX, change.run(decided, subject_turn)).await;
            let ended = ended.unwrap_or_else(|_| Err(change.overdue(CHANGE_MAX)));
            let result = match &ended {
                Ok((..300, body)) => Ok(str::from_utf8(body).unwrap_or_default()),
                Ok((status, _)) => Err((*status).into()),
                Err(fault) => Err(fault.code),
            };
            change
                .registry
                .record_change(&change.caller, &change.request, result);
            let _ = sender.send(ended.map(|(status, body)| Answer::owed(status, body)));
        }));
        receiver.await.unwrap_or_else(|_| {
            Err(Fault::new(
                fault::STORE,
                "Processing of the request was interrupted",
            ))
        })
    }
}

type Ended = (u16, bytes::Bytes);
type Decision = Result<(Outcome, Position)>;

impl Change {
    fn overdue(&self, limit: Duration) -> Fault {
        let (code, seconds, why) = (
            if self.attempts.is_empty() {
                self.obstacle.code
            } else {
                fault::TIMEOUT
            },
            limit.as_secs(),
            &self.obstacle.message,
        );
        let outlook = if self.attempts.is_empty() && self.body.is_none() && self.forwarded.is_none()
        {
            ""
        } else {
            " It may still take effect."
        };
        Fault::new(
            code,
            format_args!("The change was not confirmed within {seconds} s: {why}.{outlook}"),
        )
    }

    async fn run(
        &mut self,
        decided: Option<(Outcome, Position)>,
        mut subject_turn: Option<Turn>,
    ) -> Result<Ended> {
        let (registry, mut decided) = (self.registry.clone(), decided.map(Ok));
        let (mut slow_lane, mut time_left) = (None, WRITE_MAX);
        loop {
            let outcome = decided.as_ref().and_then(|it| Some(&it.as_ref().ok()?.0));
            if slow_lane.is_none() && self.is_large_registration(outcome) {
                slow_lane = registry.turns.try_slow_lane();
                if slow_lane.is_none() {
                    decided = None;
                    self.request.jobs().drop_large();
                    slow_lane = Some(registry.turns.slow_lane().await?);
                }
            }
            let started = Instant::now();
            let Ok(ended) = timeout(time_left, self.take_turn(decided.take())).await else {
                registry.turns.note_write_timeout();
                return Err(self.overdue(WRITE_MAX));
            };
            if let Some(ended) = ended? {
                return Ok(ended);
            }
            time_left = time_left.saturating_sub(started.elapsed());
            let (caller, request) = (&self.caller, &self.request);
            if slow_lane.is_some() {
                decided = registry
                    .decide_in_slow_lane(caller, request)
                    .await
                    .transpose();
            }
            if decided.is_none() {
                slow_lane = None;
                decided = Some(
                    registry
                        .decide(caller, request, Some(&mut subject_turn))
                        .await,
                );
            }
        }
    }

    fn is_large_registration(&self, outcome: Option<&Outcome>) -> bool {
        // The answer and the record each contain the schema.
        let bytes = outcome.map_or(0, |it| 2 * it.body.len()) + self.request.jobs().len_bytes();
        self.request.method == "POST" && bytes > WAITING_BYTES_MAX
    }

    /// `None` if the change needs a job. It gives up its turn then, so that other changes do not wait for a child process.
    async fn take_turn(&mut self, decided: Option<Decision>) -> Result<Option<Ended>> {
        let registry = self.registry.clone();
        let mut turn = registry.writing.lock().await;
        let (begun, (in_a_row, last_end)) = (Instant::now(), *turn);
        let ended = self.write(decided).await;
        *turn = (
            if begun - last_end < begun.elapsed() {
                in_a_row + 1
            } else {
                1
            },
            Instant::now(),
        );
        if turn.0 >= WRITES_IN_A_ROW_MAX && !registry.log.image().is_alone() {
            sleep((2 * begun.elapsed()).min(RETRY_PAUSE)).await;
            turn.0 = 0;
        }
        ended
    }

    async fn write(&mut self, mut decided: Option<Decision>) -> Result<Option<Ended>> {
        let (registry, mut refused_at, mut refusals) = (self.registry.clone(), None, 0);
        let log = &registry.log;
        loop {
            if let Err(fault) = log.catch_up(WRITE_MAX / 4).await {
                self.obstacle = fault;
                continue;
            }
            if let Some(body) = self.confirmed() {
                return Ok(Some((200, body.into())));
            }
            let position = log.glance().position;
            let decision = match decided
                .take()
                .filter(|it| !matches!(it, Ok((_, at)) if *at != position))
            {
                _ if !self.lost_keys.is_empty() => Ok(Some((self.withdrawal(), position))),
                Some(decided) => decided.map(Some),
                None => {
                    registry
                        .decide_without_jobs(&self.caller, &self.request)
                        .await
                }
            };
            // An earlier attempt may have arrived meanwhile. A decision on top of it would make the change twice.
            if self
                .attempts
                .iter()
                .any(|it| log.glance().receipt(it.write).is_some())
            {
                continue;
            }
            if !matches!(decision, Ok(None))
                && let Some(before) = self.forwarded.take()
            {
                let after = match decision {
                    Err(fault) if fault.status() >= 500 => return Err(fault),
                    decision => decision.ok().flatten().map(|it| it.0),
                };
                return self.check_forwarded(before, after).map(Some);
            }
            let Some((outcome, position)) = decision? else {
                return Ok(None);
            };
            if outcome.records.is_empty() {
                return Ok(Some((200, self.body.take().unwrap_or(outcome.body).into())));
            }
            log.check_unlinked()?;
            let forwarded = match log.foreign_writer(registry.group.as_deref()).await {
                Ok(Some(url)) if self.lost_keys.is_empty() => {
                    self.forward(url, &outcome).await.map(Some)
                }
                other => other.map(|_| None),
            };
            match forwarded {
                Ok(Some((..300, _))) => {
                    self.forwarded = Some(outcome);
                    continue;
                }
                Ok(Some(refusal)) => return Ok(Some(refusal)),
                Ok(None) => {}
                // The group will have another writer soon, or none.
                Err(fault) if fault.code == fault::NO_LEADER => {
                    (self.obstacle, decided) = (fault, Some(Ok((outcome, position))));
                    sleep(RETRY_PAUSE).await;
                    continue;
                }
                Err(fault) => return Err(fault),
            }
            // A race would have moved the position. So the broker remembers a batch that compaction has removed.
            refusals = if refused_at.take() == Some(position) {
                refusals + 1
            } else {
                0
            };
            let appended = match refusals {
                0..3 => self.append(outcome, position).await?,
                _ => {
                    log.renumber(position, refusals - 2, random::bytes())
                        .await?
                }
            };
            match appended {
                Appended::Decided => refused_at = Some(position),
                Appended::Open(why) => self.obstacle = Fault::new(fault::TIMEOUT, why),
            }
            if refused_at.is_none() || refusals > 0 {
                sleep(RETRY_PAUSE).await;
            }
        }
    }

    /// The answer, if the last part of the change is in the topic.
    fn confirmed(&mut self) -> Option<String> {
        let mirror = self.registry.log.glance();
        let (at, is_whole) = self
            .attempts
            .iter()
            .enumerate()
            .find_map(|(at, it)| Some((at, mirror.receipt(it.write)?)))?;
        let attempt = std::mem::take(&mut self.attempts).swap_remove(at);
        if !std::mem::take(&mut self.lost_keys).is_empty() {
            return None;
        }
        if !is_whole {
            self.lost_keys = attempt.keys;
            return None;
        }
        let body = self.body.take().unwrap_or(attempt.body);
        if attempt.is_last {
            return Some(body);
        }
        self.body = Some(body);
        None
    }

    /// Another registry has written the id first. Compaction must not leave this node's record in place of that one.
    fn withdrawal(&self) -> Outcome {
        let state = &self.registry.log.glance().state;
        let lost = self.lost_keys.iter().filter(|it| {
            Key::parse(it).is_ok_and(|key| key.is_some_and(|key| state.is_only_rival(&key)))
        });
        let records = lost
            .cloned()
            .map(Entry::tombstone)
            .chain([Entry::nothing()])
            .collect();
        Outcome {
            body: String::new(),
            records,
        }
    }

    async fn append(&mut self, outcome: Outcome, position: Position) -> Result<Appended> {
        let (log, mut bytes) = (self.registry.log.clone(), 0);
        let own = outcome.records.iter().filter(|it| it.value.is_some());
        let keys = own.map(|it| it.key.clone()).collect();
        let mut records = log.glance().state.with_repairs(outcome.records);
        let len = |it: &Entry| it.key.len() + it.value.as_ref().map_or(0, String::len);
        // A short rest goes along. Without the last version, the request could not be decided again for the settings after it.
        let is_short = records.iter().map(len).sum::<usize>() <= 2 * BATCH_BYTES;
        let is_first_part = |it: &&Entry| {
            let was_full = bytes >= BATCH_BYTES && !is_short;
            bytes += len(it);
            !was_full
        };
        let is_last = records
            .split_off(records.iter().take_while(is_first_part).count())
            .is_empty();
        let write = random::bytes();
        self.attempts.push(Attempt {
            write,
            body: outcome.body,
            keys,
            is_last,
        });
        log.append(position, write, records).await
    }

    async fn forward(&mut self, url: String, outcome: &Outcome) -> Result<Ended> {
        let mut keys = outcome
            .records
            .iter()
            .filter_map(|it| Key::parse(&it.key).ok()?);
        if self.request.sets_validation() || keys.any(|it| it.subject.starts_with(RULE_KEEPER)) {
            let why = format_args!(
                "The registry at {url} writes to the topic and does not support schema validation: stop the other registries first"
            );
            return Err(fault::not_permitted(why));
        }
        let log = &self.registry.log;
        log.forward(url, &self.request, self.authorization.clone())
            .await
    }

    /// Only the topic tells whether the other registry has made the change, and which id a schema has. `after` is the decision on
    /// the same request at the new end of the topic, unless the request is refused there.
    fn check_forwarded(&self, before: Outcome, after: Option<Outcome>) -> Result<Ended> {
        let is_registration = self.request.method == "POST";
        let body = match after {
            Some(after) if is_registration => after.records.is_empty().then_some(after.body),
            Some(after) => (after.records != before.records).then_some(before.body),
            // What was to be deleted is gone, or the new mode allows no further change.
            None => (!is_registration).then_some(before.body),
        };
        let why = "The registry that writes the topic has confirmed the change, but the topic does not have it";
        body.map(|it| (200, it.into()))
            .ok_or_else(|| Fault::new(fault::FORWARDING, why))
    }
}
