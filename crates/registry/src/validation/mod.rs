//! Checks the records of the topics whose subjects ask for that. Shards send their batches here, and wait for the verdicts.

mod announce;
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
use crate::limits::{LOAD_WAIT_MAX, VALIDATION_TURN};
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
    /// The subjects with a rule. `None` until the registry's topic is read.
    subjects: Mutex<Option<Arc<HashSet<String>>>>,
    changes: AtomicU64,
    refused: AtomicU64,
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
            subjects: Mutex::default(),
            changes: AtomicU64::new(1),
            refused: AtomicU64::new(0),
        })
    }

    /// Tells the shards which topics have a rule.
    pub(crate) fn adopt(&self, state: &State) {
        let with_rule = state
            .configs()
            .map(|it| it.0.strip_prefix(names::RULE_KEEPER).unwrap_or(it.0))
            .filter(|it| state.validation(it).is_some())
            .filter_map(|it| Some((it.to_owned(), Box::from(names::topic_of(it)?.0))));
        let (subjects, topics): (HashSet<_>, HashSet<Box<str>>) = with_rule
            .filter(|it: &(_, Box<str>)| can_be_validated(&it.1, &self.log.own_topics))
            .unzip();
        *lock(&self.subjects) = Some(Arc::new(subjects));
        let topics = Arc::new(topics);
        let mut known = lock(&self.topics);
        let before = std::mem::replace(&mut *known, Validated::Only(topics.clone()));
        self.changes.fetch_add(1, Ordering::Release);
        drop(known);
        // A rule that is lost with the registry's topic stays in the cluster's settings.
        if self.log.image.borrow().topic(&self.log.name).is_some()
            && let Validated::Only(before) = before
            && let Some(topic) = before.difference(&topics).next()
        {
            let others = before.difference(&topics).count() - 1;
            tracing::info!(target: "ringlog::registry", %topic, others, "the records of a topic are no longer validated");
        }
    }

    /// The registry's topic is missing or cannot be read, so only the cluster's settings name the validated topics. Has no effect if
    /// this node has read the topic before.
    pub(crate) fn rely_on_settings(&self) {
        let mut topics = lock(&self.topics);
        if matches!(*topics, Validated::Only(_)) {
            return;
        }
        let image = self.log.image();
        let validated_topics = image.validated_topics().count();
        if validated_topics > 0 || image.topic(&self.log.name).is_some() {
            tracing::error!(
                target: "ringlog::registry", topic = self.log.name, validated_topics,
                "the registry's topic is missing or cannot be read: validated topics reject all records until it is back"
            );
        }
        *topics = Validated::Only(Arc::default());
        self.changes.fetch_add(1, Ordering::Release);
    }

    pub(crate) fn figures(&self) -> [Figure; 1] {
        [Figure::counter(
            "ringlog_registry_invalid_batches".to_owned(),
            "Batches rejected by schema validation",
            self.refused.load(Ordering::Relaxed),
        )]
    }

    /// Until the topic is read, any topic may have a rule that the cluster's settings do not name yet.
    async fn await_rules(&self, since: Instant) {
        let mut progress = self.log.progress.subscribe();
        let limit = LOAD_WAIT_MAX.saturating_sub(since.elapsed());
        let is_read = timeout(limit, progress.wait_for(|it| it.position.is_some()));
        if is_read.await.is_err() {
            self.rely_on_settings();
        }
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
            let is_listed = self.log.image.borrow().is_validated(topic);
            let may_have_rule = is_listed || lock(&self.topics).has(topic);
            let mut check = Check {
                may_have_rule: may_have_rule && can_be_validated(topic, &self.log.own_topics),
                log: &self.log,
                parsed: &self.parsed,
                findings: &mut case.findings,
                producer: &case.producer,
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
                        case.is_current = Some(self.log.catch_up_for_certain().await.is_ok());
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
            self.await_rules(since).await;
            self.queue(case);
        }));
    }
}
