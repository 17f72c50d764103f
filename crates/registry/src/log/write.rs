//! Appends records after a position, or not at all.

use std::sync::Arc;

use ringlog_client::admin::settings::{NewValue, Resource, submit_each};
use ringlog_client::{ClientError, writer};
use ringlog_metadata::links::topics::Selection;

use super::brokers::{Brokers, is_blocked_by_cordons, patience_ms};
use super::{Log, PRODUCER, Position, WRITE_HEADER, WriteId};
use crate::base::ProducerEpoch;
use crate::base::lock;
use crate::fault::{self, Fault, Result};
use crate::io::clock;
use crate::metadata::Topic;
use crate::protocol::ErrorCode;
use crate::protocol::records::{BatchBuilder, Header, increment_sequence};
use crate::record::{Entry, HIGHEST_ID};

/// The answers to a batch whose sequence number or epoch another one has taken.
const OUTRUN: [ErrorCode; 4] = [
    ErrorCode::OutOfOrderSequenceNumber,
    ErrorCode::DuplicateSequenceNumber,
    ErrorCode::InvalidProducerEpoch,
    ErrorCode::UnknownProducerId,
];

/// Only the mirror tells whether a batch is in the topic: the broker also confirms one that it takes for a repetition.
pub(crate) enum Appended {
    /// The broker has this batch, or another one with its number.
    Decided,
    /// The reason why it is unknown, or too early.
    Open(String),
}

impl Log {
    /// Rejects a change while a cluster link writes the topic, or is about to create it.
    pub(crate) fn check_unlinked(&self) -> Result<()> {
        let (image, name) = (self.image(), &self.name);
        let Some(topic) = image.topic(name) else {
            let mut links = image.active_links().into_iter();
            return match links.find(|it| Selection::of(it).matches(name)) {
                Some(link) => Err(fault::not_permitted(format_args!(
                    "The registry is read-only, because the link {} will copy its topic {name}: change schemas at the source, or take the topic out of the link with `ringlog link alter`",
                    link.name
                ))),
                None => Ok(()),
            };
        };
        match topic.config.link.as_ref().filter(|it| it.state.is_copy()) {
            Some(link) => Err(fault::not_permitted(format_args!(
                "The registry is read-only, because the link {0} copies its topic {name}: change schemas at the source, or run `ringlog link promote {0} --topic {name}`",
                link.link
            ))),
            None => Ok(()),
        }
    }

    /// Changes the settings of all brokers.
    pub(crate) async fn configure(&self, changes: Vec<NewValue>) -> Result<()> {
        let mut brokers = self.for_settings.clone().lock_owned().await;
        let job = move || {
            let changes = [(Resource::AllNodes, &changes[..])];
            let what = |_: &str| "changing the settings of all brokers".to_owned();
            let submitted = brokers
                .own()
                .and_then(|it| submit_each(it, &changes, false, what));
            let refusal = submitted.map_or_else(Some, |mut all| all.pop().map(|it| it.1));
            refusal.map_or(Ok(()), |why| {
                let advice = match why.is(ErrorCode::ClusterAuthorizationFailed) {
                    true => ": allow alter-configs on the cluster to the user as which the brokers connect to the controllers",
                    false => "",
                };
                Err(Fault::new(fault::STORE, format_args!("{why}{advice}")))
            })
        };
        self.threads.run(job).await
    }

    /// Creates the topic instead if it does not exist.
    pub(crate) async fn append(
        self: &Arc<Self>,
        after: Position,
        write: WriteId,
        records: Vec<Entry>,
    ) -> Result<Appended> {
        let (epoch, last) = after.last_write.unwrap_or((ProducerEpoch(0), -1));
        let sequence = if last < 0 {
            0
        } else {
            increment_sequence(last, 1)
        };
        self.send(after, (epoch, sequence), write, records).await
    }

    /// Begins the numbers again, for a broker that knows a later batch than the topic has. That overtakes all other writes, so
    /// the batch has no effect of its own.
    pub(crate) async fn renumber(
        self: &Arc<Self>,
        after: Position,
        epochs: i16,
        write: WriteId,
    ) -> Result<Appended> {
        let epoch = ProducerEpoch(
            after
                .last_write
                .map_or(0, |it| it.0.0)
                .saturating_add(epochs),
        );
        self.send(after, (epoch, 0), write, vec![Entry::nothing()])
            .await
    }

    async fn send(
        self: &Arc<Self>,
        after: Position,
        number: (ProducerEpoch, i32),
        write: WriteId,
        records: Vec<Entry>,
    ) -> Result<Appended> {
        let log = self.clone();
        let job = move || {
            let (mut brokers, image) = (lock(&log.for_writes), log.image());
            let sent = match image.topic(&log.name) {
                // A new topic would give ids again after a restart, and stand in the way of a restore.
                None if log.progress.borrow().has_lost_topic
                    || image.validated_topics().next().is_some()
                    || !image.lost_schema_ids().is_empty() =>
                {
                    let name = &log.name;
                    let why = format_args!(
                        "The topic {name} was deleted: restore it from a backup, or begin again with `ringlog topic create {name} cleanup.policy=compact`"
                    );
                    return Err(Fault::new(fault::STORE, why));
                }
                None => match brokers.create(&log.name, false) {
                    Err(error)
                        if error.is(ErrorCode::InvalidReplicationFactor)
                            && is_blocked_by_cordons(&image) =>
                    {
                        let name = &log.name;
                        let why = format_args!(
                            "The registry cannot create its topic {name}, because too many brokers are cordoned: clear their setting cordoned.log.dirs"
                        );
                        return Err(Fault::new(fault::STORE, why));
                    }
                    created => created.map(|()| Appended::Open("the topic is new".to_owned())),
                },
                Some(topic) if Some(topic.id) != after.topic => {
                    Ok(Appended::Open("the topic is new".to_owned()))
                }
                Some(topic) => {
                    check_retention(topic)?;
                    produce(&mut brokers, topic, &batch(number, write, &records)?)
                        .map(|()| Appended::Decided)
                }
            };
            sent.or_else(|error| judge(&error))
        };
        self.threads.run(job).await
    }
}

/// A client that asks for the topic can make the broker create it with the usual retention.
pub(super) fn check_retention(topic: &Topic) -> Result<()> {
    let (config, name) = (&topic.config, &topic.name);
    if config.cleanup_delete && (config.retention_ms.is_some() || config.retention_bytes.is_some())
    {
        let why = format_args!(
            "The topic {name} deletes old records, so it would lose schemas: run `ringlog topic set {name} cleanup.policy=compact`"
        );
        return Err(Fault::new(fault::STORE, why));
    }
    Ok(())
}

fn judge(error: &ClientError) -> Result<Appended> {
    use ErrorCode as E;
    const LASTING: [ErrorCode; 5] = [
        E::ClusterAuthorizationFailed,
        E::PolicyViolation,
        E::InvalidRecord,
        E::InvalidConfig,
        E::InvalidTopicException,
    ];
    if error.is_any(&OUTRUN) {
        Ok(Appended::Decided)
    } else if error.is(E::MessageTooLarge) || error.is(E::RecordListTooLarge) {
        Err(Fault::new(
            fault::TOO_LARGE,
            "Schema too large: its record exceeds max.message.bytes of the registry's topic",
        ))
    } else if error.is(E::TopicAuthorizationFailed) {
        let why = format_args!(
            "The registry cannot write its topic: {error}: allow the brokers' user to create, read and write it"
        );
        Err(Fault::new(fault::STORE, why))
    } else if error.is_any(&LASTING) {
        Err(Fault::new(
            fault::STORE,
            format_args!("The registry cannot write its topic: {error}"),
        ))
    } else {
        Ok(Appended::Open(error.to_string()))
    }
}

fn batch(
    (epoch, sequence): (ProducerEpoch, i32),
    write: WriteId,
    records: &[Entry],
) -> Result<Vec<u8>> {
    let (mut batch, now) = (
        BatchBuilder::new().producer(PRODUCER, epoch, sequence),
        clock::now().wall,
    );
    for record in records {
        let highest_id = record.highest_id.map(|it| it.to_string());
        let own = batch.is_empty().then_some(Header {
            key: WRITE_HEADER,
            value: Some(&write),
        });
        let kept = highest_id.as_ref().map(|it| Header {
            key: HIGHEST_ID,
            value: Some(it.as_bytes()),
        });
        batch.push(
            now,
            Some(&record.key),
            record.value.as_deref().map(str::as_bytes),
            &Vec::from_iter(own.into_iter().chain(kept)),
        );
    }
    batch.build().map_err(|why| Fault::new(fault::STORE, why))
}

fn produce(brokers: &mut Brokers, topic: &Topic, batch: &[u8]) -> Result<(), ClientError> {
    let leader = brokers.leader(topic)?;
    let (results, _) = writer::produce(
        leader,
        (&topic.name, topic.id),
        &[(0, batch)],
        patience_ms(),
    )?;
    for (_, written, _) in results {
        written.map_err(|error| error.during(format!("writing to {}", topic.name)))?;
    }
    Ok(())
}
