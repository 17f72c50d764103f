//! Writes batches of dead letters so that none is repeated after a crash, a timeout or a change of the leader.
//!
//! A batch is appended only if it directly follows the last one that its writer knows (see [`Sender`]). The caller records
//! the letters of each batch durably before it sends the next one. So only the last batch can be unrecorded.

use std::io;
use std::rc::Rc;
use std::time::Duration;

use crate::base::{Offset, ProducerEpoch, ProducerId, TopicPartition};
use crate::io::blocking;
use crate::io::timer::sleep;
use crate::limits::{DEAD_LETTER_SEARCH_BYTES_MAX, DEAD_LETTER_WRITE_MS_MAX, SHARE_RETRY_MS};
use crate::node::calls::shard::LATEST_TIMESTAMP;
use crate::partition::Isolation;
use crate::protocol::ErrorCode;
use crate::protocol::records::BatchBuilder;
use crate::shard::hub::Hub;
use crate::shard::shares::destination::Destination;
use crate::share_partition::sender::{Search, Sender};

/// The knowledge of one writer about the dead-letter partition.
#[derive(Clone, Copy)]
pub(crate) struct Outbox {
    producer: ProducerId,
    known: Option<(TopicPartition, Sender)>,
    /// True if the last batch may have letters that are not recorded.
    is_in_doubt: bool,
}

/// The result of [`Outbox::send`]. Except after `Written`, the outbox must catch up.
pub(crate) enum Sent {
    Written,
    /// The partition has these sequence numbers, but maybe with the letters of another attempt.
    InDoubt,
    Failed(ErrorCode),
}

impl Outbox {
    pub(crate) fn new(producer: ProducerId, is_in_doubt: bool) -> Outbox {
        Outbox {
            producer,
            known: None,
            is_in_doubt,
        }
    }

    /// True if the next batch may be sent. Otherwise call [`catch_up`](Self::catch_up).
    pub(crate) fn is_ready(&self, to: &Destination) -> bool {
        self.known.is_some_and(|(id, _)| id == to.id())
    }

    /// Asks for the producer's last batch. If its letters may be unrecorded, returns the offsets that they name.
    pub(crate) async fn catch_up(
        &mut self,
        hub: &Rc<Hub>,
        to: &Destination,
    ) -> io::Result<Vec<Offset>> {
        let (mut sender, mut named) = (Sender::new(self.producer), Vec::new());
        if let Some(state) = to.producer(hub, self.producer).await? {
            sender.epoch = ProducerEpoch(state.producer_epoch as i16);
            sender.last_sequence = state.last_sequence;
            if self.is_in_doubt {
                named = last_letters(hub, to, sender, state.last_timestamp).await?;
            }
        }
        (self.known, self.is_in_doubt) = (Some((to.id(), sender)), false);
        Ok(named)
    }

    /// Appends a batch with `acks=all`.
    pub(crate) async fn send(
        &mut self,
        hub: &Rc<Hub>,
        to: &Destination,
        batch: BatchBuilder,
    ) -> io::Result<Sent> {
        let (_, mut sender) = self.known.take().expect("the outbox is ready");
        self.is_in_doubt = true;
        let batch = batch.producer(sender.id, sender.epoch, sender.sequence_after(1));
        sender.last_sequence = sender.sequence_after(batch.record_count());
        let bytes = blocking::open(move || batch.build().map_err(io::Error::other)).await?;
        let produced = to.produce(hub, bytes).await?;
        Ok(match (produced.error, produced.log_append_time_ms) {
            (ErrorCode::None, -1) => {
                (self.known, self.is_in_doubt) = (Some((to.id(), sender)), false);
                Sent::Written
            }
            // Kafka and Ringlog return a time for a duplicate. With `LogAppendTime` they do so for every batch.
            (ErrorCode::None, _) => Sent::InDoubt,
            (error, _) => Sent::Failed(error),
        })
    }
}

/// The offsets that the last batch of a producer names, or none if that batch was deleted.
async fn last_letters(
    hub: &Rc<Hub>,
    to: &Destination,
    sender: Sender,
    timestamp: i64,
) -> io::Result<Vec<Offset>> {
    let end = committed_end(hub, to).await?;
    let first = to.offset(hub, timestamp.max(0), Isolation::ReadUncommitted);
    let (mut next, mut bytes) = (first.await?, 0);
    while (Offset::ZERO..end).contains(&next) {
        if bytes > DEAD_LETTER_SEARCH_BYTES_MAX {
            tracing::warn!(
                topic = %to.topic.name, partition = %to.partition, bytes,
                "the last batch of dead-letter records was not found by its timestamp: its records may be repeated"
            );
            break;
        }
        let log = to.read(hub, next).await?;
        bytes += log.len();
        match blocking::open(move || Ok(sender.search(&log))).await? {
            Some(Search::Found(named)) => return Ok(named),
            Some(Search::Later(offset)) => next = offset,
            None => return Err(to.failed(ErrorCode::OffsetNotAvailable)),
        }
    }
    Ok(Vec::new())
}

/// The present end of the log, once it is committed. A partition knows a producer's batch before anybody can read it.
async fn committed_end(hub: &Rc<Hub>, to: &Destination) -> io::Result<Offset> {
    let latest = |isolation| to.offset(hub, LATEST_TIMESTAMP, isolation);
    let end = latest(Isolation::Everything).await?;
    for _ in 0..DEAD_LETTER_WRITE_MS_MAX / SHARE_RETRY_MS {
        if latest(Isolation::ReadUncommitted).await? >= end {
            return Ok(end);
        }
        sleep(Duration::from_millis(SHARE_RETRY_MS)).await;
    }
    Err(to.failed(ErrorCode::RequestTimedOut))
}
