//! Writes the audit log to its topic, and reports dropped events. The first shard does both.
//!
//! The broker prefers a partition that it leads. Otherwise it produces to another broker, which may be Kafka. It repeats a
//! batch until that is acknowledged, so the topic can have an event twice.

use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ringlog_security::audit::{Audit, Outlet};

use crate::base::PartitionIndex;
use crate::io::timer::sleep;
use crate::limits::{
    AUDIT_BATCH_BYTES_MAX, AUDIT_INTERVAL_MS, AUDIT_PRODUCE_MS_MAX, AUDIT_RETRY_MS,
};
use crate::metadata::{ClusterImage, Topic};
use crate::node::calls::control::MissingTopics;
use crate::protocol::ErrorCode;
use crate::protocol::records::BatchBuilder;
use crate::shard::Shard;
use crate::shard::calls::links::Links;
use crate::shard::hub::creation::Creator;
use crate::shard::hub::produce::{Naming, Produce};

/// Starts the tasks of the audit log, on the first shard.
pub(super) fn start(shard: &Rc<Shard>) {
    if let Some(audit) = shard
        .clients
        .audit
        .clone()
        .filter(|_| shard.id.index() == 0)
    {
        shard.spawn(run_reports(shard.clone(), audit.clone()));
        shard.spawn(run_topic(shard.clone(), audit));
    }
}

async fn run_reports(shard: Rc<Shard>, audit: Arc<Audit>) {
    loop {
        sleep(Duration::from_millis(AUDIT_RETRY_MS)).await;
        let dropped = audit.dropped() - shard.metrics.audit_dropped.get();
        shard.metrics.audit_dropped.add(dropped);
        shard.metrics.audit_waiting.set(audit.waiting() as u64);
        if dropped > 0 {
            tracing::warn!(
                dropped,
                "the audit log is missing events: its file or topic is too slow, or a request named too many resources"
            );
        }
    }
}

async fn run_topic(shard: Rc<Shard>, audit: Arc<Audit>) {
    let (Some(name), Some(outlet)) = (&audit.settings.topic, &audit.for_topic) else {
        return;
    };
    let mut producer = Producer {
        shard: &shard,
        name,
        outlet,
        links: Links::new("audit"),
        failures: 0,
    };
    let mut in_a_row = 0;
    while !shard.draining.get() {
        let pause_ms = match producer.write().await {
            Ok(has_written) => {
                if std::mem::take(&mut in_a_row) > 1 {
                    tracing::info!(topic = name, "writes to the audit topic succeed again");
                }
                if has_written { 0 } else { AUDIT_INTERVAL_MS }
            }
            Err(why) => {
                producer.failures += 1;
                in_a_row += 1;
                // One failure is usual when a leader changes.
                if in_a_row == 2 {
                    tracing::warn!(
                        topic = name, %why,
                        "cannot write the audit topic: events are buffered in memory, and are dropped when the buffer is full"
                    );
                }
                AUDIT_RETRY_MS
            }
        };
        sleep(Duration::from_millis(pause_ms)).await;
    }
}

struct Producer<'a> {
    shard: &'a Rc<Shard>,
    name: &'a str,
    outlet: &'a Outlet,
    links: Links,
    /// After each failure, the next partition is tried.
    failures: usize,
}

impl Producer<'_> {
    /// Writes one batch. Returns false if no event was waiting.
    async fn write(&self) -> io::Result<bool> {
        let image = self.shard.image();
        let topic = image.topic(self.name);
        // Half of the topic's limit leaves room for the headers of the records.
        let limit = topic.and_then(|it| usize::try_from(it.config.max_message_bytes / 2).ok());
        let limit = limit.unwrap_or(0).min(AUDIT_BATCH_BYTES_MAX);
        let lines = self.outlet.oldest(limit);
        if lines.is_empty() {
            return Ok(false);
        }
        let Some(topic) = topic else {
            return self.create().await.map(|()| false);
        };
        let (mut batch, now) = (BatchBuilder::new(), self.shard.now().wall);
        for line in &lines {
            batch.push(now, None, Some(line.as_bytes()), &[]);
        }
        let batch = batch.build().map_err(io::Error::other)?;
        let chosen = self.choose(&image, topic);
        let produce = Produce {
            topic,
            partition: chosen.ok_or_else(|| failure(ErrorCode::LeaderNotAvailable))?,
            batch,
            timeout_ms: AUDIT_PRODUCE_MS_MAX.into(),
            naming: Naming::ByName,
            links: &self.links,
        };
        let error = produce.send(self.shard).await?.error;
        if !error.is_none() {
            return Err(failure(error));
        }
        self.outlet.confirm(lines.len());
        Ok(true)
    }

    /// Creates the topic with the broker's defaults, even if clients may not do so.
    async fn create(&self) -> io::Result<()> {
        let missing = MissingTopics(vec![self.name.to_owned()]);
        let results = self.shard.ask_control(missing).await.unwrap_or_default();
        match results.first().map(|(_, error)| *error) {
            Some(ErrorCode::None) => {
                Creator::broker(self.shard, "audit").record_created(self.shard, self.name);
                Ok(())
            }
            Some(ErrorCode::TopicAlreadyExists) => Ok(()),
            error => Err(failure(error.unwrap_or(ErrorCode::RequestTimedOut))),
        }
    }

    /// A partition that has a leader.
    fn choose(&self, image: &ClusterImage, topic: &Topic) -> Option<PartitionIndex> {
        let indexes = (0..topic.partitions.len() as i32).map(PartitionIndex);
        let led = indexes.filter_map(|index| Some((index, topic.partition(index)?.leader)));
        let mut led: Vec<_> = led.filter(|(_, leader)| leader.get() >= 0).collect();
        led.sort_by_key(|(_, leader)| *leader != image.settings().node_id);
        Some(led.get(self.failures.checked_rem(led.len())?)?.0)
    }
}

fn failure(error: ErrorCode) -> io::Error {
    io::Error::other(error.name())
}
