//! The topic, as all nodes share it. Each node [follows](follow) it into a [`Mirror`], and each node [writes](mod@write) it.
//!
//! No writer is elected. All nodes use one producer id, and give a batch the sequence number after the last one that they have
//! read. The broker takes only one batch with that number, so a decision on an old state never reaches the topic. While a
//! registry of another make runs on the topic, it alone writes ([`foreign`]).

mod brokers;
mod follow;
pub(crate) mod foreign;
mod witnesses;
mod write;

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::{Arc, Mutex, PoisonError, RwLock, RwLockReadGuard};
use std::time::{Duration, Instant};

use ringlog_http::rest::pool::Pool;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::base::{ProducerEpoch, ProducerId, TopicId, lock};
use crate::fault::{self, Fault, Result};
use crate::limits::{CATCH_UP_MAX, CONFIRMATION_MAX, RETRY_PAUSE, WITNESS_ANSWER_MAX};
use crate::metadata::ClusterImage;
use crate::node::services::Door;
use crate::notes::Notes;
use crate::state::State;
use brokers::Brokers;
use witnesses::Witnesses;
pub(crate) use write::Appended;

/// "Ringlog" in ASCII. Controllers count their ids up from 0, and never get here.
const PRODUCER: ProducerId = ProducerId(0x0052_696e_676c_6f67);

/// The header by which a node recognizes its own batch.
const WRITE_HEADER: &[u8] = b"ringlog-write";

pub(crate) type WriteId = [u8; 8];

/// The topic with its next offset, if it exists.
type End = Option<(TopicId, i64)>;

/// The topic up to an offset.
#[derive(Default)]
pub(crate) struct Mirror {
    pub state: State,
    pub position: Position,
    /// The newest writes of all nodes, and whether all their records have taken effect.
    receipts: VecDeque<(WriteId, bool)>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Position {
    /// `None` while the topic does not exist.
    topic: Option<TopicId>,
    /// The first offset that is not applied.
    offset: i64,
    /// The epoch and the last sequence number of the last batch of [`PRODUCER`].
    last_write: Option<(ProducerEpoch, i32)>,
}

impl Mirror {
    /// `None` if the topic does not exist, or has not been read yet.
    pub(crate) fn topic(&self) -> Option<TopicId> {
        self.position.topic
    }

    /// `None` if the write is not in the topic. False if it is, but another record has claimed its id before.
    pub(crate) fn receipt(&self, write: WriteId) -> Option<bool> {
        self.receipts
            .iter()
            .rfind(|it| it.0 == write)
            .map(|it| it.1)
    }
}

/// How far the follower is.
#[derive(Clone, Default)]
pub(crate) struct Progress {
    /// `None` until the topic has been read to its end once.
    pub position: Option<Position>,
    /// Since when the topic cannot be read, and why.
    pub trouble: Option<(Instant, String)>,
    /// True if a missing topic is a lost one: this node has seen it go with its schemas, or knew it before its start.
    has_lost_topic: bool,
    /// By context, the highest ids that this node knows, but did not find when it last read the whole topic.
    pub lost_ids: BTreeMap<String, i32>,
}

pub(crate) struct Log {
    pub name: String,
    /// That one, and the topic of the audit log.
    pub own_topics: Vec<String>,
    pub image: watch::Receiver<Arc<ClusterImage>>,
    pub progress: watch::Sender<Progress>,
    mirror: RwLock<Mirror>,
    /// Long readers hold this, and the follower takes it before the mirror. So quick readers never queue behind a follower that
    /// waits for a long list.
    steady: RwLock<()>,
    /// The last answer about the end of the topic, with the time of its question. Requests that came before share it.
    end: tokio::sync::Mutex<Option<(Instant, End)>>,
    for_ends: Mutex<(Brokers, Witnesses)>,
    /// With the time of the last question that all have confirmed. Requests that came before share it.
    for_absences: Arc<tokio::sync::Mutex<(Witnesses, Option<Instant>)>>,
    for_writes: Mutex<Brokers>,
    for_settings: Arc<tokio::sync::Mutex<Brokers>>,
    /// One thread for each of those.
    threads: Pool,
}

impl Log {
    pub(crate) fn new(
        name: String,
        image: watch::Receiver<Arc<ClusterImage>>,
        door: &Door,
        notes: Option<&Notes>,
    ) -> io::Result<Log> {
        let (mut mirror, mut progress) = (Mirror::default(), Progress::default());
        if let Some(notes) = notes {
            mirror.state.keep_ids(&notes.highest_ids);
            progress.has_lost_topic = !notes.highest_ids.is_empty();
        }
        let audit = image.borrow().settings().audit_settings().ok().flatten();
        let brokers = || Brokers::new(door.clone(), image.clone());
        Ok(Log {
            own_topics: [name.clone()]
                .into_iter()
                .chain(audit.and_then(|it| it.topic))
                .collect(),
            name,
            progress: watch::Sender::new(progress),
            mirror: RwLock::new(mirror),
            steady: RwLock::default(),
            end: tokio::sync::Mutex::default(),
            for_ends: Mutex::new((brokers(), Witnesses::new(brokers(), WITNESS_ANSWER_MAX))),
            for_absences: Arc::new((Witnesses::new(brokers(), CONFIRMATION_MAX), None).into()),
            for_writes: Mutex::new(brokers()),
            for_settings: Arc::new(brokers().into()),
            threads: Pool::new("registry-log", 4)?,
            image,
        })
    }

    pub(crate) fn image(&self) -> Arc<ClusterImage> {
        self.image.borrow().clone()
    }

    /// False if the topic exists, but this node knows nothing of its records.
    pub(crate) fn has_read_topic(&self) -> bool {
        let position = self.progress.borrow().position;
        position.is_some_and(|it| it.topic.is_some() || self.image().topic(&self.name).is_none())
    }

    /// For work that takes microseconds.
    pub(crate) fn glance(&self) -> RwLockReadGuard<'_, Mirror> {
        self.mirror.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// For longer work. It may wait, so it is not for the server's thread.
    pub(crate) fn study<T>(&self, work: impl FnOnce(&Mirror) -> T) -> T {
        let _steady = self.steady.read().unwrap_or_else(PoisonError::into_inner);
        work(&self.glance())
    }

    /// Waits until the mirror has all that any node had confirmed before this call.
    pub(crate) async fn catch_up(self: &Arc<Self>, limit: Duration) -> Result<()> {
        let (asked, mut last_fault) = (Instant::now(), None);
        // Otherwise every read would wait in vain for as long as the topic is away.
        let is_hopeless = limit <= CATCH_UP_MAX
            && self
                .progress
                .borrow()
                .trouble
                .as_ref()
                .is_some_and(|it| it.0.elapsed() > CATCH_UP_MAX);
        let caught_up = async {
            loop {
                match self.end_after(asked).await {
                    Ok(end) if self.reach(end, RETRY_PAUSE * 10).await => return,
                    // The end may be that of a topic which is gone.
                    Ok(_) => drop(self.end.lock().await.take()),
                    Err(fault) => {
                        last_fault = Some(fault.message);
                        sleep(RETRY_PAUSE).await;
                    }
                }
            }
        };
        if timeout(if is_hopeless { Duration::ZERO } else { limit }, caught_up)
            .await
            .is_ok()
        {
            return Ok(());
        }
        let trouble = self.progress.borrow().trouble.clone().map(|it| it.1);
        let why = trouble
            .or(last_fault)
            .unwrap_or_else(|| "this node is still reading it".to_owned());
        Err(Fault::new(
            fault::STORE,
            format_args!(
                "The registry cannot read to the end of the topic {}: {why}",
                self.name
            ),
        ))
    }

    /// Like [`Log::catch_up`], but a silent replica is an error, because it may lead and have further records. Only after this may
    /// a client hear that something does not exist, which it takes for final.
    pub(crate) async fn catch_up_for_certain(self: &Arc<Self>) -> Result<()> {
        let (asked, mut why) = (Instant::now(), "a replica does not respond".to_owned());
        let confirmed = async {
            while let Err(fault) = self.confirm_leader_after(asked).await {
                why = fault.message;
                sleep(RETRY_PAUSE).await;
            }
        };
        if timeout(CATCH_UP_MAX, confirmed).await.is_err() {
            let why = format_args!(
                "The registry cannot tell whether it has all of the topic {}: {why}",
                self.name
            );
            return Err(Fault::new(fault::STORE, why));
        }
        self.catch_up(CATCH_UP_MAX).await
    }

    async fn confirm_leader_after(&self, time: Instant) -> Result<()> {
        let mut shared = self.for_absences.clone().lock_owned().await;
        let topic = self.image().topic(&self.name).cloned();
        let Some(topic) = topic.filter(|_| shared.1 < Some(time)) else {
            return Ok(());
        };
        let job = move || {
            let (asked, confirmed) = (Instant::now(), shared.0.confirm_unanimously(&topic));
            confirmed.map_err(|why| Fault::new(fault::STORE, why))?;
            shared.1 = Some(asked);
            Ok(())
        };
        self.threads.run(job).await
    }

    async fn end_after(self: &Arc<Self>, time: Instant) -> Result<Option<(TopicId, i64)>> {
        let mut last = self.end.lock().await;
        if let Some((_, end)) = last.filter(|it| it.0 >= time) {
            return Ok(end);
        }
        let (asked, log) = (Instant::now(), self.clone());
        let end = self
            .threads
            .run(move || {
                let (brokers, witnesses) = &mut *lock(&log.for_ends);
                let topic = log.image().topic(&log.name).cloned();
                let confirmed = topic.map_or(Ok(()), |it| witnesses.confirm(&it));
                (confirmed.and_then(|()| brokers.end(&log.name)))
                    .map_err(|why| Fault::new(fault::STORE, why))
            })
            .await?;
        *last = Some((asked, end));
        Ok(end)
    }

    async fn reach(&self, end: Option<(TopicId, i64)>, limit: Duration) -> bool {
        let is_there = |it: &Progress| {
            it.position.is_some_and(|it| {
                it.topic == end.map(|it| it.0) && it.offset >= end.map_or(0, |it| it.1)
            })
        };
        timeout(limit, self.progress.subscribe().wait_for(is_there))
            .await
            .is_ok()
    }
}
