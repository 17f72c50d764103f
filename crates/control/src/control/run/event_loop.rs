//! The loop of the control thread, from the start of the shards to the clean shutdown.
//!
//! Real brokers and the simulation both run it, so it reaches timers and signals only through [`LoopHost`]. Each `select!` is
//! `biased`, because a random choice would not follow from the simulation's seed.

use std::convert::identity;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::watch;
use tokio::task::yield_now;

#[cfg(feature = "sim")]
use super::simulated::LogWriter;
use super::{ControlError, Ending, MetadataLeader, ShardNews};
use crate::base::{Offset, ShardId};
use crate::control::controller::{Controller, Effect};
use crate::control::handlers::lockout;
use crate::control::handovers::Handovers;
#[cfg(not(feature = "sim"))]
use crate::control::log_writer::LogWriter;
use crate::control::log_writer::Written;
use crate::control::member::{Member, MemberError, News};
use crate::limits::{LEAVE_MS_MAX, STOP_MS_MAX};
use crate::mesh::{Address, Receiver, Sender};
use crate::metadata::{Changes, ClusterImage};
use crate::node::broker_state::{self, BrokerState};
use crate::node::calls::Message;
use crate::node::calls::control::{ControlCall, ControlReply, ForwardError};
use crate::node::log_dirs::LogDirs;

/// What the loop needs from the process that runs it. The loop may drop any of the futures before it completes.
#[doc(hidden)]
pub trait LoopHost {
    /// The broker has joined its cluster, and serves clients.
    fn announce_ready(&mut self);

    /// Waits for a request to shut down. The request must not be lost if the future is dropped.
    fn stop_requested(&mut self) -> impl Future<Output = Ending>;

    /// Announces the shutdown, and stops everything that needs the shards to finish its work.
    fn prepare_shutdown(&mut self, ending: Ending) -> impl Future<Output = ()>;

    /// Waits for a request to abandon the clean shutdown.
    fn abort_requested(&mut self) -> impl Future<Output = io::Result<()>>;

    /// Returns the result of `work`, or `None` if it takes longer than `limit`.
    fn timeout<F: Future>(limit: Duration, work: F) -> impl Future<Output = Option<F::Output>>;
}

/// Where committed changes of the cluster's state come from.
enum Source {
    Own(LogWriter),
    Cluster(Member),
}

/// Committed changes, or another event of the source.
enum Heard {
    Written(Written),
    News(Box<News>),
}

impl Source {
    async fn next(&mut self) -> Option<Heard> {
        match self {
            Source::Own(log) => log.written().await.map(Heard::Written),
            Source::Cluster(member) => {
                let news = member.news().await?;
                Some(Heard::News(Box::new(news)))
            }
        }
    }
}

/// The state of the control thread.
#[doc(hidden)]
pub struct ControlLoop {
    controller: Controller,
    source: Source,
    /// The cluster lets this broker lead partitions.
    is_unfenced: bool,
    /// Other brokers lead all partitions.
    may_stop: bool,
    sender: Sender<Message>,
    receiver: Receiver<Message>,
    news: UnboundedReceiver<ShardNews>,
    shards: usize,
    /// The number of shards that have drained.
    drained: usize,
    log_dirs: Arc<LogDirs>,
    batch: Vec<Message>,
    handovers: Handovers,
    /// The newest image, for the admin server.
    published: watch::Sender<Arc<ClusterImage>>,
}

impl ControlLoop {
    /// The loop sends each new state of the cluster to `published`.
    pub fn new(
        controller: Controller,
        leader: MetadataLeader,
        (sender, receiver): (Sender<Message>, Receiver<Message>),
        news: UnboundedReceiver<ShardNews>,
        shards: usize,
        log_dirs: Arc<LogDirs>,
        published: watch::Sender<Arc<ClusterImage>>,
    ) -> io::Result<ControlLoop> {
        let source = match leader {
            MetadataLeader::Own(log) => Source::Own(LogWriter::start(log)?),
            MetadataLeader::Cluster(member) => Source::Cluster(member),
        };
        Ok(ControlLoop {
            handovers: Handovers::new(sender.clone(), shards),
            controller,
            source,
            is_unfenced: false,
            may_stop: false,
            sender,
            receiver,
            news,
            shards,
            drained: 0,
            log_dirs,
            batch: Vec::new(),
            published,
        })
    }

    /// Serves the shards until the host asks for a shutdown, and then shuts the broker down.
    pub async fn run(mut self, host: &mut impl LoopHost) -> Result<Ending, ControlError> {
        self.wait_for_starts().await?;
        let result = match self.serve_clients(host).await {
            Ok(ending) => Ok(ending),
            // The disks may still be good enough for a start, and other brokers should take over at once.
            Err(why @ ControlError::Member(MemberError::Disks)) => {
                tracing::error!(target: "ringlog::control::run", "{why}");
                Err(why)
            }
            Err(why) => return Err(why),
        };
        let ending = *result.as_ref().unwrap_or(&Ending::Stopped);
        self.shut_down(host, ending).await?;
        tracing::info!(target: "ringlog::control::run", "stopped");
        result
    }

    async fn wait_for_starts(&mut self) -> Result<(), ControlError> {
        for _ in 0..self.shards {
            if let Some(ShardNews::Ended(shard, result)) = self.news.recv().await {
                return Err(failed(shard, result));
            }
        }
        Ok(())
    }

    /// Joins the cluster, and then serves until the host asks for a shutdown.
    async fn serve_clients(&mut self, host: &mut impl LoopHost) -> Result<Ending, ControlError> {
        tokio::select! {
            biased;
            joined = self.join_cluster() => joined?,
            ending = host.stop_requested() => return Ok(ending),
        }
        host.announce_ready();
        tokio::select! {
            biased;
            why = self.serve_until_failure() => Err(why),
            ending = host.stop_requested() => Ok(ending),
        }
    }

    async fn shut_down<H: LoopHost>(
        &mut self,
        host: &mut H,
        ending: Ending,
    ) -> Result<(), ControlError> {
        tokio::select! {
            biased;
            () = host.prepare_shutdown(ending) => {}
            why = self.serve_until_failure() => return Err(why),
        }
        tokio::select! {
            biased;
            drained = self.leave_and_drain::<H>() => drained?,
            requested = host.abort_requested() => {
                requested?;
                return Err(ControlError::Impatient);
            }
        }
        // This marks the data directories as complete, so the next start needs no recovery.
        let closed = self.log_dirs.close(self.controller.image());
        closed.map_err(ControlError::Checkpoints)
    }

    /// Waits until the cluster lets this broker lead partitions.
    async fn join_cluster(&mut self) -> Result<(), ControlError> {
        self.choose_log_dirs();
        self.serve_until(Self::has_reported_incomplete).await?;
        let Source::Cluster(member) = &self.source else {
            return Ok(());
        };
        member.ready();
        self.assign_directories(None);
        self.serve_until(|control| control.is_unfenced).await
    }

    fn has_reported_incomplete(&self) -> bool {
        self.log_dirs.are_losses_reported(self.controller.image())
    }

    async fn serve_until(&mut self, is_done: fn(&Self) -> bool) -> Result<(), ControlError> {
        while !is_done(self) {
            if let Some(ShardNews::Ended(shard, result)) = self.serve_once().await? {
                return Err(failed(shard, result));
            }
        }
        Ok(())
    }

    /// Gives the partitions that this broker leads to others, and then drains the shards.
    async fn leave_and_drain<H: LoopHost>(&mut self) -> Result<(), ControlError> {
        match H::timeout(Duration::from_millis(LEAVE_MS_MAX), self.leave()).await {
            Some(left) => left?,
            None => tracing::warn!(
                target: "ringlog::control::run",
                "the controller has not moved all partitions to other brokers in time: stopping anyway"
            ),
        }
        broker_state::enter(BrokerState::ShuttingDown);
        let drained = H::timeout(Duration::from_millis(STOP_MS_MAX), self.drain()).await;
        drained.ok_or(ControlError::Stuck)??;
        if self.drained < self.shards {
            return Err(ControlError::Stuck);
        }
        Ok(())
    }

    /// Waits until the controller has given the partitions that this broker leads to others.
    async fn leave(&mut self) -> Result<(), ControlError> {
        let Source::Cluster(member) = &self.source else {
            return Ok(());
        };
        member.leave();
        self.serve_until(|control| control.may_stop).await
    }

    async fn serve_until_failure(&mut self) -> ControlError {
        let served = self.serve_until(|_| false).await;
        served.expect_err("only an error ends the wait")
    }

    /// Handles the next event. Returns it if it comes from a shard's thread.
    async fn serve_once(&mut self) -> Result<Option<ShardNews>, ControlError> {
        tokio::select! {
            // Handle durable changes first, because others may wait for them and requests may never pause. Handle the last
            // messages of a shard before its end.
            biased;
            Some(heard) = self.source.next() => match heard {
                Heard::Written(written) => self.take_written(written)?,
                Heard::News(news) => self.take_news(*news)?,
            },
            () = self.receiver.recv_batch(&mut self.batch) => self.take_batch(),
            Some(news) = self.news.recv() => return Ok(Some(news)),
        }
        // Pause, because signals and timers are only handled then.
        yield_now().await;
        Ok(None)
    }

    /// Asks the shards to drain, and serves them until all have ended.
    async fn drain(&mut self) -> Result<(), ControlError> {
        self.handovers.drain_shards();
        let mut ended = 0;
        while ended < self.shards {
            match self.serve_once().await? {
                Some(ShardNews::Ended(_, Ok(()))) => ended += 1,
                Some(ShardNews::Ended(shard, result)) => return Err(failed(shard, result)),
                Some(ShardNews::Started) | None => {}
            }
        }
        if let Source::Own(log) = &mut self.source {
            log.close().await;
        }
        Ok(())
    }

    fn take_batch(&mut self) {
        let mut requests = Vec::new();
        let mut effects = Vec::new();
        let mut steps = Vec::new();
        for message in self.batch.drain(..) {
            match message {
                Message::ToControl(request) => requests.push(*request),
                Message::ImageApplied { shard, version } => {
                    self.controller.on_applied(shard, version, &mut effects);
                }
                Message::Drained => self.drained += 1,
                Message::Handover(step) => steps.push(*step),
                _ => debug_assert!(false, "a message of the shards came to the control thread"),
            }
        }
        self.choose_log_dirs();
        match &self.source {
            Source::Own(_) => self.controller.on_requests(requests, &mut effects),
            Source::Cluster(member) => {
                let image = self.controller.image();
                for request in requests {
                    let rejection = match &request.call {
                        ControlCall::Forward(forwarded) => {
                            lockout::rejection(image, forwarded, None)
                        }
                        _ => None,
                    };
                    match rejection {
                        Some(response) => {
                            let error = response.map_or_else(identity, ForwardError::Lockout);
                            let reply = ControlReply::Forward(Err(error));
                            let (to, token) = (request.from, request.token);
                            member.cluster().tell(News::Reply { to, token, reply });
                        }
                        None => member.request(request, image),
                    }
                }
            }
        }
        self.carry_out(effects);
        for step in steps {
            self.handovers.take(step, &mut self.controller);
            self.published.send_replace(self.controller.image().clone());
        }
    }

    /// Decides which data directories get new partitions.
    fn choose_log_dirs(&mut self) {
        let image = self.controller.image();
        if let Source::Cluster(member) = &self.source
            && image.has_cordons()
        {
            member.cordon(self.log_dirs.cordoned(image));
        }
        let avoided = self.log_dirs.avoided(image);
        self.controller.amend(|image| image.avoiding(avoided));
    }

    /// Handles an event of the cluster.
    fn take_news(&mut self, news: News) -> Result<(), ControlError> {
        let mut effects = Vec::new();
        if let Source::Cluster(member) = &self.source {
            self.controller.amend(|image| member.note_controller(image));
        }
        let earlier = self.controller.image().clone();
        match news {
            News::Records { records, end, .. } => {
                self.controller
                    .on_committed(&[records], end, &mut effects)?;
            }
            News::Snapshot { records, end } => {
                self.controller.on_snapshot(&records, end, &mut effects)?;
            }
            News::Registered | News::EarlierDeletions(_) => {}
            News::Unfenced => self.is_unfenced = true,
            News::MayStop => self.may_stop = true,
            News::Reply { to, token, reply } => effects.push(Effect::Reply { to, token, reply }),
            News::Failed(why) => return Err(why.into()),
        }
        for effect in &effects {
            if let Effect::Publish(update) = effect {
                self.assign_directories(Some((&update.changes, &earlier)));
            }
        }
        if let Source::Cluster(member) = &self.source {
            member.check_place(self.controller.image())?;
        }
        self.carry_out(effects);
        Ok(())
    }

    /// Reports to the cluster in which data directories this broker has its replicas: new ones, or all.
    fn assign_directories(&self, changes: Option<(&Changes, &ClusterImage)>) {
        let Source::Cluster(member) = &self.source else {
            return;
        };
        let image = self.controller.image();
        member.applied(Offset(image.version()));
        if changes
            .is_some_and(|(_, earlier)| image.names_directories() && !earlier.names_directories())
        {
            member.register_again();
        }
        let replicas = match changes {
            _ if !image.names_directories() => return,
            // Otherwise the cluster has just learned which directories this broker has.
            Some((changes, earlier)) if !earlier.has_new_log_dir() || image.has_new_log_dir() => {
                let topics = changes.created.iter().chain(&changes.changed);
                image.replicas_by_directory(topics, Some(earlier))
            }
            _ => image.replicas_by_directory(image.topics(), None),
        };
        for (directory, mut replicas) in replicas {
            replicas.retain(|id| !self.log_dirs.must_not_lead(id));
            member.assign(directory, replicas.clone());
            // The controller decides on a leader with the directories from before a report.
            replicas.retain(|id| image.is_reported_offline(*id));
            member.assign(directory, replicas);
        }
    }

    fn take_written(&mut self, written: Written) -> Result<(), ControlError> {
        let mut effects = Vec::new();
        match written {
            Ok(committed) => {
                let (changes, end) = (&committed.changes, committed.end);
                self.controller.on_committed(changes, end, &mut effects)?;
                if let (true, Source::Own(log)) = (committed.wants_snapshot, &self.source) {
                    // Write the snapshot before the next proposal, because this image does not have it.
                    log.snapshot(self.controller.image().clone());
                }
            }
            Err(error) => self.controller.on_refused(&error, &mut effects),
        }
        self.carry_out(effects);
        Ok(())
    }

    /// Carries out effects without waiting. The number of answers is limited by the requests, and the number of images
    /// by the changes.
    fn carry_out(&self, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Propose(changes) => match &self.source {
                    Source::Own(log) => log.append(changes),
                    Source::Cluster(_) => debug_assert!(false, "the controller decides"),
                },
                Effect::Publish(update) => {
                    self.published.send_replace(update.image.clone());
                    for shard in self.all_shards() {
                        self.sender.reply(shard, Message::Image(update.clone()));
                    }
                }
                Effect::Reply { to, token, reply } => {
                    let message = Message::FromControl { token, reply };
                    self.sender.reply(Address::Shard(to), message);
                }
            }
        }
    }

    fn all_shards(&self) -> impl Iterator<Item = Address> + use<> {
        (0..self.shards).map(|index| Address::Shard(ShardId(index as u16)))
    }
}

fn failed(shard: ShardId, result: io::Result<()>) -> ControlError {
    let why = match result {
        Ok(()) => io::Error::other("its thread ended unexpectedly"),
        Err(why) => why,
    };
    ControlError::Shard(shard, why)
}
