//! Takes the records of a request to their leaders. While they wait for a leader or a quota, they hold no thread and no client.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use ringlog_client::idle::PooledClient;
use ringlog_client::leaders::Topic;
use ringlog_client::retry::Backoff;
use ringlog_client::writer::Writer;
use ringlog_http::gate::Caller;
use ringlog_http::limits::FREE_BODY_BYTES;
use ringlog_http::rest::Purpose;
use tokio::time::{sleep, sleep_until};

use super::lane::{Lane, Verdict};
use super::{Prepared, Render, Written, place};
use crate::clients::waiting_bytes_max;
use crate::codes::{KAFKA_PASSING, no_topic, of_client};
use crate::fault::{Fault, Result};
use crate::limits::{
    BATCH_BYTES, BODY_WEIGHT, LEADER_SILENCE_MAX, QUOTA_WAIT_MAX, RESULT_BYTES, SEARCH_WRITES_MAX,
    WRITE_BYTES,
};
use crate::{Proxy, scratch, topics};

/// Finds the topic, and converts the records. It owns the request body, whose charge covers the first attempt to write them.
pub(super) type Prepare =
    Box<dyn Fn(&Proxy, &Caller, &mut PooledClient) -> Result<Prepared> + Send>;

struct Delivery {
    topic: Topic,
    lanes: Vec<Lane>,
    /// Those of the records that have no lane.
    results: Vec<(usize, Written)>,
    render: Render,
    /// It stays with the records, because only the same producer can repeat a batch.
    writer: Writer,
    searches: usize,
    /// The brokers' refusal of the caller.
    denial: Option<Fault>,
}

enum Progress {
    Done(String),
    /// With the memory that it takes.
    Waiting(Box<Delivery>, usize),
}

impl Proxy {
    pub(super) async fn deliver(
        self: &Arc<Self>,
        caller: Caller,
        body_bytes: usize,
        prepare: Prepare,
    ) -> Result<String> {
        let (route, caller) = (self.route(&caller)?, Arc::new(caller));
        let shared = || (self.clone(), caller.clone(), route.clone());
        let latest = Instant::now() + QUOTA_WAIT_MAX;
        // If the wait is too long or has no room, the records wait or fail below, each with its result.
        if let Some(_room) = self.clients.waiting_room(body_bytes * BODY_WEIGHT) {
            _ = self.await_quota(&caller, latest).await;
        }
        let (proxy, who, way) = shared();
        let begin = move || {
            let mut client = proxy.client(way).map_err(of_client)?;
            match prepare(&proxy, &who, &mut client) {
                Ok(prepared) => {
                    let writer = std::mem::take(&mut client.writer);
                    Box::new(Delivery::new(&proxy, prepared, writer)).advance(&proxy, &who, client)
                }
                Err(fault) => {
                    if fault.status() < 500 {
                        proxy.clients.keep(client);
                    }
                    Err(fault)
                }
            }
        };
        let begin = move || match body_bytes {
            ..=FREE_BODY_BYTES => begin(),
            _ => scratch::run(begin),
        };
        let mut progress = self.threads.run(begin).await?;
        let mut backoff = Backoff::default();
        let mut room = None;
        let mut charge = self.budget.charge(Purpose::Request);
        loop {
            let (delivery, bytes) = match progress {
                Progress::Done(answer) => return Ok(answer),
                Progress::Waiting(delivery, bytes) => (delivery, bytes),
            };
            // A request that is larger than the room may wait, too, and leaves a quarter of it to others.
            let bytes = bytes.min(waiting_bytes_max() / 4 * 3);
            room = room.or_else(|| self.clients.waiting_room(bytes));
            let waited = if room.is_some() {
                charge.set(bytes);
                if delivery
                    .lanes
                    .iter()
                    .any(|it| it.is_paused && !it.open.is_empty())
                {
                    sleep(backoff.next_pause()).await;
                }
                self.await_quota(&caller, latest).await
            } else {
                Err(Fault::new(
                    KAFKA_PASSING,
                    "Too many records are waiting for a leader or a quota. Try again later",
                ))
            };
            let (proxy, who, way) = shared();
            let resume = move || match waited.and_then(|()| proxy.client(way).map_err(of_client)) {
                Ok(client) => delivery.resume(&proxy, &who, client),
                Err(fault) => delivery.give_up(&fault),
            };
            progress = self.threads.run(resume).await?;
        }
    }

    async fn await_quota(&self, caller: &Caller, latest: Instant) -> Result<()> {
        while let Some(end) = self.clients.throttled_until(caller) {
            if end > latest {
                let left = end.saturating_duration_since(Instant::now()).as_secs() + 1;
                let why = format_args!(
                    "{} has exceeded its quota. Try again in {left} s",
                    caller.principal
                );
                return Err(Fault::new(KAFKA_PASSING, why));
            }
            sleep_until(end.into()).await;
        }
        Ok(())
    }
}

impl Delivery {
    fn new(
        proxy: &Proxy,
        Prepared {
            topic,
            records,
            render,
        }: Prepared,
        writer: Writer,
    ) -> Delivery {
        let bytes_max = proxy
            .image()
            .topic(&topic.name)
            .map_or(usize::MAX, |it| it.config.max_message_bytes as usize);
        let (mut lanes, mut results, usual) =
            (BTreeMap::new(), Vec::new(), proxy.next_partition(&topic));
        for (at, record) in records.into_iter().enumerate() {
            match record.and_then(|it| Ok((place(&it, &topic, usual, bytes_max)?, it))) {
                Ok((partition, record)) => {
                    let new = || Lane::new(partition, bytes_max.min(BATCH_BYTES));
                    lanes
                        .entry(partition)
                        .or_insert_with(new)
                        .open
                        .push_back((at, record));
                }
                Err(fault) => results.push((at, Err(fault))),
            }
        }
        Delivery {
            topic,
            lanes: lanes.into_values().collect(),
            results,
            render,
            writer,
            searches: 0,
            denial: None,
        }
    }

    /// Goes on after a pause, with the leaders of now.
    fn resume(
        mut self: Box<Self>,
        proxy: &Proxy,
        caller: &Caller,
        mut client: PooledClient,
    ) -> Result<Progress> {
        match topics::find(&mut client.cluster, &self.topic.name) {
            Ok(topic) if topic.id == self.topic.id => self.topic = topic,
            Ok(other) => return self.give_up(&no_topic(&other.name)),
            Err(fault) => return self.give_up(&fault),
        }
        self.lanes.iter_mut().for_each(|it| it.is_paused = false);
        self.advance(proxy, caller, client)
    }

    /// Writes all that needs no waiting.
    fn advance(
        mut self: Box<Self>,
        proxy: &Proxy,
        caller: &Caller,
        mut client: PooledClient,
    ) -> Result<Progress> {
        while self.lanes.iter().any(Lane::is_ready) && self.round(proxy, caller, &mut client) {}
        let progress = if self.lanes.iter().all(|it| it.open.is_empty()) {
            if self.lanes.iter().any(|it| it.has_doubt) {
                self.writer.forget_producer();
            }
            client.writer = std::mem::take(&mut self.writer);
            None
        } else {
            let open = self.lanes.iter().flat_map(|it| &it.open);
            let count: usize = self
                .lanes
                .iter()
                .map(|it| it.open.len() + it.results.len())
                .sum();
            // A record can be in a batch, too.
            let bytes: usize = open.map(|it| 2 * it.1.len_bytes()).sum();
            Some(bytes + (count + self.results.len()) * RESULT_BYTES)
        };
        proxy.clients.keep(client);
        match progress {
            Some(bytes) => Ok(Progress::Waiting(self, bytes)),
            None => self.finish(),
        }
    }

    /// Sends one request to each leader. Returns false if the client can do no more for now.
    fn round(&mut self, proxy: &Proxy, caller: &Caller, client: &mut PooledClient) -> bool {
        if proxy.clients.throttled_until(caller).is_some() {
            return false;
        }
        let mut by_leader = BTreeMap::<i32, (Vec<&mut Lane>, usize)>::new();
        for lane in self.lanes.iter_mut().filter(|it| it.is_ready()) {
            let Some(leader) = self.topic.leader(lane.partition) else {
                let why = format_args!("{}-{} has no leader", self.topic.name, lane.partition);
                lane.settle(
                    Verdict::Later(Fault::new(KAFKA_PASSING, why)),
                    true,
                    Instant::now(),
                );
                continue;
            };
            let (lanes, bytes) = by_leader.entry(leader).or_default();
            if *bytes < WRITE_BYTES {
                match lane.offer().map(|it| it.len_bytes()) {
                    Ok(len) => {
                        *bytes += len;
                        lanes.push(lane);
                    }
                    Err(fault) => lane.give_up(&fault),
                }
            }
        }
        let (may_search, mut has_searched) = (self.searches < SEARCH_WRITES_MAX, false);
        for (leader, (mut lanes, _)) in by_leader {
            let mut offers = Vec::from_iter(lanes.iter_mut().filter_map(|it| it.offer().ok()));
            let verdicts = match self.writer.write_once(
                &mut client.cluster,
                (&self.topic, leader),
                &mut offers,
                LEADER_SILENCE_MAX,
            ) {
                Ok((outcomes, throttle)) => {
                    proxy.clients.throttle(caller, client, throttle);
                    outcomes.into_iter().map(Verdict::from).collect()
                }
                Err(outcome) => vec![Verdict::from(outcome); lanes.len()],
            };
            for (lane, verdict) in lanes.into_iter().zip(verdicts) {
                let is_refusal = matches!(verdict, Verdict::Invalid(..) | Verdict::TooLarge(_));
                self.searches += usize::from(is_refusal && !has_searched);
                has_searched |= is_refusal;
                if let Verdict::Failed(fault) = &verdict
                    && matches!(fault.status(), 401 | 403)
                {
                    self.denial = Some(fault.clone());
                }
                lane.settle(verdict, may_search || !is_refusal, Instant::now());
            }
            if client.cluster.is_cut_off() {
                return false;
            }
        }
        true
    }

    fn give_up(mut self: Box<Self>, fault: &Fault) -> Result<Progress> {
        self.lanes.iter_mut().for_each(|it| it.give_up(fault));
        self.finish()
    }

    fn finish(self: Box<Self>) -> Result<Progress> {
        let Delivery {
            lanes,
            mut results,
            render,
            denial,
            ..
        } = *self;
        let has_doubt = lanes.iter().any(|it| it.has_doubt);
        results.extend(lanes.into_iter().flat_map(|it| it.results));
        if let Some(denial) = denial
            && !has_doubt
            && results.iter().all(|it| it.1.is_err())
        {
            return Err(denial);
        }
        results.sort_unstable_by_key(|it| it.0);
        Ok(Progress::Done(render(
            results.into_iter().map(|it| it.1).collect(),
        )))
    }
}
