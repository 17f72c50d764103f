//! Checks the records of the topics whose subjects ask for that. Shards send their batches here, and wait for the verdicts.

mod check;
mod rule;

use std::collections::HashSet;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Instant;

use ringlog_http::rest::Server;
use ringlog_http::rest::pool::Pool;
use tokio::time::timeout;

use crate::access::Access;
use crate::api::settings::can_be_validated;
use crate::base::lock;
use crate::limits::{CATCH_UP_MAX, LOAD_WAIT_MAX, VALIDATION_TURN};
use crate::log::Log;
use crate::names;
use crate::node::services::{Figure, Submission, Validated, Validator, Verdicts};
use crate::protocol::{ApiKey, ErrorCode};
use crate::sources::Parsed;
use crate::state::State;
use check::{Check, Findings, refusal};

pub(crate) struct Validation {
    log: Arc<Log>,
    server: Arc<Server>,
    parsed: Arc<Parsed>,
    threads: Pool,
    topics: Mutex<Validated>,
    changes: AtomicU64,
    refused: AtomicU64,
    last_warning: Mutex<Option<Instant>>,
}

impl Validation {
    pub(crate) fn new(
        log: Arc<Log>,
        server: Arc<Server>,
        parsed: Arc<Parsed>,
        shards: usize,
    ) -> io::Result<Validation> {
        let (threads, topics) = (
            Pool::new("registry-check", shards)?,
            Mutex::new(Validated::AllBut(log.name.as_str().into())),
        );
        Ok(Validation {
            log,
            server,
            parsed,
            threads,
            topics,
            changes: AtomicU64::new(1),
            refused: AtomicU64::new(0),
            last_warning: Mutex::default(),
        })
    }

    /// Tells the shards which topics have a rule.
    pub(crate) fn adopt(&self, state: &State) {
        let with_rule = state
            .configs()
            .filter(|it| state.validation(it.0).is_some())
            .filter_map(|it| names::topic_of(it.0));
        let topics = with_rule
            .map(|it| it.0)
            .filter(|it| can_be_validated(it, &self.log.own_topics));
        let topics = Arc::new(HashSet::from_iter(topics.map(Box::from)));
        let mut known = lock(&self.topics);
        let before = std::mem::replace(&mut *known, Validated::Only(topics.clone()));
        self.changes.fetch_add(1, Ordering::Release);
        drop(known);
        // Other registries do not know the field, and drop it when they change the config.
        if let Validated::Only(before) = before
            && let Some(topic) = before.difference(&topics).next()
        {
            let others = before.difference(&topics).count() - 1;
            tracing::info!(target: "ringlog::registry", %topic, others, "the records of a topic are no longer validated");
        }
    }

    pub(crate) fn figures(&self) -> [Figure; 1] {
        [Figure::counter(
            "ringlog_registry_invalid_batches".to_owned(),
            "Batches rejected by schema validation",
            self.refused.load(Ordering::Relaxed),
        )]
    }

    /// Until the topic is read, any topic may have a rule. But if it cannot be read, the others must not stop with it.
    async fn await_rules(&self, since: Instant) -> bool {
        let (mut progress, limit) = (
            self.log.progress.subscribe(),
            LOAD_WAIT_MAX.saturating_sub(since.elapsed()),
        );
        if timeout(limit, progress.wait_for(|it| it.position.is_some()))
            .await
            .is_ok()
        {
            return true;
        }
        let mut topics = lock(&self.topics);
        if matches!(*topics, Validated::AllBut(_)) {
            tracing::error!(target: "ringlog::registry", topic = self.log.name, "no records are validated until the registry has read its topic");
            *topics = Validated::Only(Arc::default());
            self.changes.fetch_add(1, Ordering::Release);
        }
        false
    }

    /// Each turn is a job of its own, so a request with many batches queues behind those of other clients.
    fn queue(self: Arc<Self>, case: Case) {
        self.threads
            .clone()
            .spawn(Box::new(move || self.take_turn(case)));
    }

    fn take_turn(self: Arc<Self>, mut case: Case) {
        let turn_end = Instant::now() + VALIDATION_TURN;
        while let Some((topic, batch)) = case.submission.batches.get(case.verdicts.len()) {
            let mut check = Check {
                log: &self.log,
                parsed: &self.parsed,
                findings: &mut case.findings,
                producer: &case.producer,
                last_warning: &self.last_warning,
                inflated_bytes_max: case.submission.inflated_bytes_max,
                turn_end,
            };
            let Ok(verdict) = check.batch(topic, batch) else {
                return self.queue(case);
            };
            let is_doubtful = std::mem::take(&mut case.findings).is_doubtful;
            match case.is_current {
                None if is_doubtful => {
                    return self.server.clone().spawn(Box::pin(async move {
                        case.is_current = Some(self.log.catch_up(CATCH_UP_MAX).await.is_ok());
                        self.queue(case);
                    }));
                }
                Some(false) if is_doubtful => {
                    let why = "The broker cannot read to the end of the registry's topic, and so cannot validate the records.";
                    case.verdicts
                        .push(Some(refusal(ErrorCode::RequestTimedOut, why.to_owned())));
                }
                _ => case.verdicts.push(verdict),
            }
            if Instant::now() >= turn_end && case.verdicts.len() < case.submission.batches.len() {
                return self.queue(case);
            }
        }
        let refusals = case.verdicts.iter().flatten();
        let refused = refusals
            .filter(|it| it.code == ErrorCode::InvalidRecord)
            .count();
        self.refused.fetch_add(refused as u64, Ordering::Relaxed);
        (case.reply)(case.verdicts);
    }
}

/// The batches of one request, and the verdicts on the first ones.
struct Case {
    submission: Submission,
    producer: Access,
    verdicts: Verdicts,
    /// Those in the next batch.
    findings: Findings,
    /// A schema may have been registered on another node a moment ago, so the first unknown one gets a second look, at the end of
    /// the topic. From then on, this says whether that end was reached.
    is_current: Option<bool>,
    reply: Box<dyn FnOnce(Verdicts) + Send>,
}

impl Validator for Validation {
    fn changes(&self) -> &AtomicU64 {
        &self.changes
    }

    fn topics(&self) -> Validated {
        lock(&self.topics).clone()
    }

    fn submit(self: Arc<Self>, submission: Submission, reply: Box<dyn FnOnce(Verdicts) + Send>) {
        self.submit_as(Access::new(None, ApiKey::Produce), submission, reply);
    }

    fn submit_as(
        self: Arc<Self>,
        producer: Access,
        submission: Submission,
        reply: Box<dyn FnOnce(Verdicts) + Send>,
    ) {
        let case = Case {
            submission,
            producer,
            verdicts: Verdicts::new(),
            findings: Findings::default(),
            is_current: None,
            reply,
        };
        if matches!(self.topics(), Validated::Only(_)) {
            return self.queue(case);
        }
        let since = Instant::now();
        self.server.clone().spawn(Box::pin(async move {
            if self.await_rules(since).await {
                self.queue(case);
            } else {
                (case.reply)(vec![None; case.submission.batches.len()]);
            }
        }));
    }
}
