//! The check of one batch. It can pause between two records, so that a slow batch does not hold up those of others.

use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::content::Content;
use crate::limits::{BATCH_CHECK_MAX, RECORD_ERRORS_MAX, STEPS_PER_LOOK_AT_CLOCK};
use crate::log::Log;
use crate::names;
use crate::protocol::ErrorCode;
use crate::protocol::records::{
    BatchError, BatchView, InflateError, Record, RecordError, inflate_as_java,
};
use crate::schemas::wire::{Framed, KEY_HEADER, SchemaName, VALUE_HEADER};
use crate::schemas::{self, Budget, Schema};
use crate::sources::{Parsed, Sources};
use crate::state::State;

/// How far the check of a batch has come. A pause keeps neither decompressed bytes nor parsed schemas.
#[derive(Default)]
pub(super) struct Findings {
    checked: usize,
    errors: Vec<RecordError>,
    time: Duration,
    /// Why a schema cannot be parsed right now. The producer should retry.
    outage: Option<String>,
    /// True if a record names a schema that this node does not know for its subject.
    pub is_doubtful: bool,
}

pub(super) struct Check<'a> {
    pub log: &'a Log,
    pub parsed: &'a Parsed,
    pub findings: &'a mut Findings,
    pub inflated_bytes_max: usize,
    pub turn_end: Instant,
}

/// The turn has ended before the batch.
pub(super) struct Paused;

/// The rule for the keys or the values of a topic.
struct Rule {
    part: &'static str,
    header: &'static [u8],
    subject: String,
    is_strict: bool,
    /// The schema that the last record has named, parsed if the rule is strict.
    last: Option<(SchemaName, Option<Arc<Schema>>)>,
}

impl Check<'_> {
    pub(super) fn batch(
        &mut self,
        topic: &str,
        bytes: &[u8],
    ) -> Result<Option<BatchError>, Paused> {
        let (begun, mut rules) = (Instant::now(), rules_of(&self.log.glance().state, topic));
        // The log refuses a damaged batch with Kafka's error.
        let batch = BatchView::first(bytes).ok();
        let batch = batch.filter(|it| !rules.is_empty() && it.verify_checksum().is_ok());
        let Some((batch, codec)) = batch.and_then(|it| Some((it, it.header().attributes.codec()?)))
        else {
            return Ok(None);
        };
        match inflate_as_java(codec, batch.payload(), self.inflated_bytes_max.max(bytes.len())) {
            Ok(inflated) => {
                let mut records = batch.records(&inflated);
                records.by_ref().take(self.findings.checked).for_each(drop);
                // Each turn repeats the work so far, and must get at least as much done.
                self.turn_end = self.turn_end.max(Instant::now() + begun.elapsed());
                let mut steps = 0;
                for record in records {
                    if steps >= STEPS_PER_LOOK_AT_CLOCK && Instant::now() >= self.turn_end {
                        return self.pause(begun);
                    }
                    steps %= STEPS_PER_LOOK_AT_CLOCK;
                    let is_readable = record.is_ok();
                    let checked = record.map_err(invalid).and_then(|record| {
                        rules.iter_mut().try_for_each(|rule| self.record(rule, &record, &mut steps))
                    });
                    if let Some(why) = self.findings.outage.take() {
                        return Ok(Some(refusal(ErrorCode::RequestTimedOut, why)));
                    }
                    checked.unwrap_or_else(|why| self.refuse(why.to_string()));
                    self.findings.checked += 1;
                    if !is_readable || self.findings.errors.len() >= RECORD_ERRORS_MAX {
                        break;
                    }
                }
            }
            Err(InflateError::TooLarge { max_bytes }) => self.refuse(format!(
                "the batch decompresses to more than {max_bytes} bytes: raise ringlog.batch.decompressed.max.bytes"
            )),
            Err(why) => self.refuse(why.to_string()),
        }
        let record_errors = std::mem::take(&mut self.findings.errors);
        let message = record_errors.first().map(|it| {
            format!(
                "Record {} failed schema validation: {}",
                it.batch_index, it.message
            )
        });
        Ok(message.map(|message| BatchError {
            record_errors,
            ..refusal(ErrorCode::InvalidRecord, message)
        }))
    }

    fn pause(&mut self, begun: Instant) -> Result<Option<BatchError>, Paused> {
        self.findings.time += begun.elapsed();
        if self.findings.time < BATCH_CHECK_MAX {
            return Err(Paused);
        }
        // After this error, Java's producer splits the batch.
        let why = format!(
            "The validation of the batch takes more than {} s: send smaller batches.",
            BATCH_CHECK_MAX.as_secs()
        );
        Ok(Some(refusal(ErrorCode::MessageTooLarge, why)))
    }

    fn refuse(&mut self, message: String) {
        let batch_index = self.findings.checked as i32;
        self.findings.errors.push(RecordError {
            batch_index,
            message,
        });
    }

    fn record(
        &mut self,
        rule: &mut Rule,
        record: &Record<'_>,
        steps: &mut usize,
    ) -> schemas::Result<()> {
        *steps += 1;
        // Tombstones, and records without a key, have nothing to check.
        let Some(data) = (if rule.part == "key" {
            record.key
        } else {
            record.value
        }) else {
            return Ok(());
        };
        let header = record
            .headers
            .iter()
            .filter(|it| it.key == rule.header)
            .last();
        let (part, subject) = (rule.part, &rule.subject);
        let unnamed = || {
            invalid(format_args!(
                "the {part} names no schema: write it with a serializer for the subject {subject}"
            ))
        };
        let framed = Framed::of(data, header.and_then(|it| it.value)).ok_or_else(unnamed)?;
        if rule.last.as_ref().is_none_or(|it| it.0 != framed.schema) {
            // It may have to be parsed.
            *steps += STEPS_PER_LOOK_AT_CLOCK;
            rule.last = Some((framed.schema, self.schema(rule, framed.schema)?));
        }
        let Some((name, Some(schema))) = &rule.last else {
            return Ok(());
        };
        // With a budget of its own, the verdict on a record does not depend on its batch.
        let mut budget = Budget::for_values(data.len());
        let checked = schema.check(&framed, &mut budget);
        *steps += budget.used() + data.len() / 16;
        checked.map_err(|why| why.within(format_args!("the {part} does not fit schema {name}")))
    }

    fn schema(&mut self, rule: &Rule, name: SchemaName) -> schemas::Result<Option<Arc<Schema>>> {
        let (log, subject) = (self.log, &rule.subject);
        let Some(content) = registered(&log.glance().state, subject, name) else {
            self.findings.is_doubtful = true;
            return Err(invalid(format_args!(
                "the {} names schema {name}, which is not registered under the subject {subject}",
                rule.part
            )));
        };
        let parse = || {
            let gather = || Sources::gather(&log.glance().state, subject, &content);
            let parsed = self.parsed.try_get(&content, gather);
            parsed.map_err(|it| invalid(self.findings.outage.insert(it.message)))?
        };
        let parsed = rule.is_strict.then(parse).transpose();
        parsed.map_err(|why| why.within(format_args!("schema {name} cannot be used")))
    }
}

fn rules_of(state: &State, topic: &str) -> Vec<Rule> {
    let rule = |(part, header)| {
        let subject = format!("{topic}-{part}");
        Some(Rule {
            part,
            header,
            is_strict: state.validation(&subject)? == "STRICT",
            subject: state.unaliased(&subject),
            last: None,
        })
    };
    [("key", KEY_HEADER), ("value", VALUE_HEADER)]
        .into_iter()
        .filter_map(rule)
        .collect()
}

fn registered(state: &State, subject: &str, name: SchemaName) -> Option<Arc<Content>> {
    let live = |id| {
        state
            .uses_in(subject, id)
            .find(|it| !it.is_deleted)
            .map(|it| it.content.clone())
    };
    match name {
        SchemaName::Id(id) => live(id),
        SchemaName::Guid(guid) => state.ids_of(names::split(subject).0, guid).find_map(live),
    }
}

pub(super) fn refusal(code: ErrorCode, message: String) -> BatchError {
    BatchError {
        code,
        message,
        record_errors: Vec::new(),
        reached_log: true,
    }
}

fn invalid(why: impl ToString) -> schemas::Error {
    schemas::Error::Invalid(why.to_string())
}
