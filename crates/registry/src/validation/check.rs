//! The check of one batch. It can pause between two records, so that a slow batch does not hold up those of others.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::rule::{Live, Rule};
use crate::access::{Access, Operation};
use crate::limits::{BATCH_CHECK_MAX, RECORD_ERRORS_MAX, STEPS_PER_LOOK_AT_CLOCK};
use crate::log::Log;
use crate::names;
use crate::protocol::ErrorCode;
use crate::protocol::records::{
    BatchError, BatchView, InflateError, Record, RecordError, inflate_as_java,
};
use crate::schemas::wire::{Framed, SchemaName};
use crate::schemas::{self, Budget, Schema, short};
use crate::sources::{Parsed, Sources};
use crate::strategy::Strategy;
use crate::visibility::{Viewer, allows};

/// How far the check of a batch has come. A pause keeps neither decompressed bytes nor parsed schemas.
#[derive(Default)]
pub(super) struct Findings {
    checked: usize,
    errors: Vec<RecordError>,
    time: Duration,
    /// Why a schema cannot be parsed right now. The producer should retry.
    outage: Option<String>,
    /// True if a record names a schema that this node does not know for its subject, or if the node may have missed the rule.
    pub is_doubtful: bool,
}

pub(super) struct Check<'a> {
    pub log: &'a Log,
    /// False if the batch's topic is known to have no rule, even without the registry's topic.
    pub may_have_rule: bool,
    pub parsed: &'a Parsed,
    pub findings: &'a mut Findings,
    /// The producer's permissions decide how much an error may tell, but never whether a record is accepted.
    pub producer: &'a Access,
    pub inflated_bytes_max: usize,
    pub turn_end: Instant,
}

/// The turn has ended before the batch.
pub(super) struct Paused;

/// The schema that the previous record has named.
struct Known {
    name: SchemaName,
    version: Live,
    /// `None` if the rule does not need it, or if it cannot be parsed and the rule is not strict.
    schema: Option<Arc<Schema>>,
    /// The names of the last record whose subject a record-name strategy has found.
    record_names: Option<Vec<String>>,
}

impl Check<'_> {
    pub(super) fn batch(
        &mut self,
        topic: &str,
        bytes: &[u8],
    ) -> Result<Option<BatchError>, Paused> {
        let (begun, mirror) = (Instant::now(), self.log.glance());
        if mirror.topic().is_none() && self.may_have_rule {
            let why = format!(
                "The broker cannot validate the records, because the registry's topic {} is missing or cannot be read.",
                self.log.name
            );
            return Ok(Some(refusal(ErrorCode::RequestTimedOut, why)));
        }
        let rules = Rule::all_of(&mirror.state, topic);
        let registry = mirror.topic();
        drop(mirror);
        let listed = Vec::from_iter(self.log.image.borrow().validated_subjects(topic));
        for (subject, holder) in listed {
            if !self.may_have_rule || rules.iter().any(|it| subject.ends_with(it.part)) {
                continue;
            }
            if registry != Some(holder) {
                let why = format!(
                    "The topic is validated, but the rule of {subject} was lost with the registry's topic. Restore {}, or run \
                     `ringlog schema set {subject} validation=none`.",
                    self.log.name
                );
                return Ok(Some(refusal(ErrorCode::RequestTimedOut, why)));
            }
            self.findings.is_doubtful = true;
        }
        self.findings.is_doubtful |= self.may_have_rule && rules.is_empty();
        let mut rules = Vec::from_iter(rules.into_iter().map(|rule| (rule, None)));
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
                        let mut rules = rules.iter_mut();
                        rules.try_for_each(|(rule, last)| self.record(rule, last, &record, &mut steps))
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
        rule: &Rule,
        last: &mut Option<Known>,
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
        let framed = Framed::of(data, header.and_then(|it| it.value));
        let framed = framed.ok_or_else(|| self.unnamed(rule))?;
        let known = match last {
            Some(known) if known.name == framed.schema => known,
            _ => {
                // It may have to be parsed.
                *steps += STEPS_PER_LOOK_AT_CLOCK;
                last.insert(self.schema(rule, framed.schema)?)
            }
        };
        if rule.strategy != Strategy::Topic {
            self.record_subject(rule, known, &framed)?;
        }
        let Some(schema) = known.schema.as_ref().filter(|_| rule.is_strict) else {
            return Ok(());
        };
        // With a budget of its own, the verdict on a record does not depend on its batch.
        let mut budget = Budget::for_values(data.len());
        let checked = schema.validate(&framed, &mut budget);
        *steps += budget.used() + data.len() / 16;
        checked.map_err(|why| {
            let place = format_args!("the {} does not match schema {}", rule.part, known.name);
            self.told(&known.version, why).within(place)
        })
    }

    fn schema(&mut self, rule: &Rule, name: SchemaName) -> schemas::Result<Known> {
        let version = rule.find(&self.log.glance().state, name);
        let version = version.ok_or_else(|| self.unregistered(rule, name, None))?;
        let schema = match rule.is_strict || rule.strategy != Strategy::Topic {
            true => self.parse(rule, &version)?,
            false => None,
        };
        Ok(Known {
            name,
            version,
            schema,
            record_names: None,
        })
    }

    /// `None` if another registry has stored a schema that is invalid to Ringlog's parsers, and the rule decodes no records.
    fn parse(&mut self, rule: &Rule, version: &Live) -> schemas::Result<Option<Arc<Schema>>> {
        let Live {
            subject,
            id,
            content,
        } = version;
        let gather = || Sources::gather(&self.log.glance().state, subject, content);
        let parsed = self.parsed.try_get(content, gather);
        match parsed.map_err(|it| invalid(self.findings.outage.insert(it.message)))? {
            Ok(schema) => Ok(Some(schema)),
            Err(limit @ schemas::Error::TooLarge(_)) => Err(self.told(version, limit)),
            Err(why) if rule.is_strict => Err(self.told(version, why).within(format_args!(
                "the broker cannot parse schema {id}, so register a corrected version or set validation=id"
            ))),
            Err(_) => Ok(None),
        }
    }

    /// Checks that the schema is registered under the subject that the record's name implies.
    fn record_subject(
        &mut self,
        rule: &Rule,
        known: &mut Known,
        framed: &Framed<'_>,
    ) -> schemas::Result<()> {
        let names = known.schema.as_ref().map(|it| it.record_names(framed));
        let names = names.transpose()?.unwrap_or_default();
        if known.record_names.as_ref() == Some(&names) {
            return Ok(());
        }
        let is_registered = {
            let state = &self.log.glance().state;
            match known.schema {
                Some(_) => names
                    .iter()
                    .any(|it| rule.has_record_subject(state, known.name, it)),
                None => rule.may_have_record_subject(state, known.name),
            }
        };
        if is_registered {
            known.record_names = Some(names);
            return Ok(());
        }
        let name = names.first().filter(|_| self.may_read(&known.version));
        Err(self.unregistered(rule, known.name, name.map(String::as_str)))
    }

    fn unnamed(&self, rule: &Rule) -> schemas::Error {
        let serializer = match rule.strategy {
            Strategy::Topic => format!("for the subject {}", self.topic_subject(rule)),
            strategy => format!("that uses {}", strategy.name()),
        };
        invalid(format_args!(
            "the {} has no schema ID: write it with a serializer {serializer}",
            rule.part
        ))
    }

    fn unregistered(
        &mut self,
        rule: &Rule,
        name: SchemaName,
        record_name: Option<&str>,
    ) -> schemas::Error {
        self.findings.is_doubtful = true;
        let strategy = rule.strategy.name();
        let subject = match (rule.strategy, record_name) {
            (Strategy::Topic, _) => self.topic_subject(rule),
            (_, Some(it)) => format!("{}, as {strategy} requires", rule.record_subject(short(it))),
            (_, None) => format!("that {strategy} derives from its record name"),
        };
        invalid(format_args!(
            "the {} uses schema {name}, which is not registered under the subject {subject}",
            rule.part
        ))
    }

    /// The target of an alias is named only to a producer who may see it.
    fn topic_subject(&self, rule: &Rule) -> String {
        let target = self.log.glance().state.unaliased(&rule.subject);
        match allows(self.producer, Operation::Describe, &target) {
            true => target,
            false => rule.subject.clone(),
        }
    }

    /// The reason as the producer may hear it. Reasons name fields, patterns and bounds of the schema and of its references.
    fn told(&self, version: &Live, why: schemas::Error) -> schemas::Error {
        if self.may_read(version) {
            return why;
        }
        invalid(
            "to see the reason, you need the permission Describe on the schema's subject and on the subjects that it references",
        )
    }

    /// True if the registry would give the producer this schema and all that it references.
    fn may_read(&self, version: &Live) -> bool {
        let state = &self.log.glance().state;
        let viewer = Viewer {
            state,
            rights: &|operation, subject| allows(self.producer, operation, subject),
            has_acls: self.producer.is_controlled(),
        };
        let mut uses = state.uses(names::split(&version.subject).0, version.id);
        let references = &version.content.references[..];
        uses.any(|it| viewer.may_see(it.0))
            && viewer
                .hidden_reference(&version.subject, references)
                .is_none()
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
