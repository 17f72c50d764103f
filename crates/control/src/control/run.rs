//! The loop of the control thread, from start to clean shutdown.

mod error;

use std::io::{self, Write};
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ringlog_security::audit::Audit;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::{oneshot, watch};
use tokio::task::yield_now;
use tokio::time::{sleep, timeout};

use super::controller::{Controller, Effect};
use super::handovers::Handovers;
use super::log_writer::{LogWriter, Written};
use super::member::{Member, MemberError, News};
use super::metadata_log::MetadataLog;
use super::signals::Signals;
use crate::admin::surveyor::Surveyor;
use crate::admin::web::{self, ConsoleRoutes, Launch, Pages};
use crate::base::{Offset, ShardId};
use crate::io::supervisor;
use crate::limits::{LEAVE_MS_MAX, STOP_MS_MAX};
use crate::mesh::{Address, Endpoint, Receiver, Sender};
use crate::metadata::{Changes, ClusterImage};
use crate::node::calls::Message;
use crate::node::log_dirs::LogDirs;
use crate::node::metrics::ShardMetrics;
use crate::node::services::Service;
use crate::telemetry::Telemetry;
pub use error::ControlError;

/// Further signals within this time belong to the first one.
const SAME_SIGNAL: Duration = Duration::from_millis(500);

/// Events of a shard's thread.
#[derive(Debug)]
pub enum ShardNews {
    /// A shard's executor runs.
    Started,
    /// A shard's executor has ended, with or without an error.
    Ended(ShardId, io::Result<()>),
}

/// Who leads the metadata log.
pub enum MetadataLeader {
    /// This node, which is alone.
    Own(MetadataLog),
    /// A controller of the cluster.
    Cluster(Member),
}

/// Everything that the control thread needs at its start.
pub struct ControlStart {
    pub controller: Controller,
    pub leader: MetadataLeader,
    /// The control thread's end of the mesh.
    pub mesh: Endpoint<Message>,
    /// The events of the shards' threads.
    pub news: UnboundedReceiver<ShardNews>,
    /// The number of shards.
    pub shards: usize,
    /// The name and the socket of each listener.
    pub listeners: Arc<[(String, SocketAddr)]>,
    /// The socket of the admin server.
    pub admin: TcpListener,
    pub console: ConsoleRoutes,
    pub launch: Launch,
    /// The metrics of all shards.
    pub metrics: Arc<[ShardMetrics]>,
    /// The metrics that clients push.
    pub telemetry: Arc<Telemetry>,
    /// The data directories.
    pub log_dirs: Arc<LogDirs>,
    pub audit: Option<Arc<Audit>>,
    /// The line to print once the broker serves clients.
    pub ready_line: String,
}

/// The way in which a broker has ended without an error.
#[doc(hidden)]
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Ending {
    Stopped,
    /// The process is about to start again, so its supervisor must not take it for stopping.
    Restart,
}

/// Runs the control thread on the current thread until the broker shuts down.
pub fn run(start: ControlStart) -> Result<(), ControlError> {
    let images = watch::Sender::new(start.controller.image().clone());
    run_beside(start, images, Vec::new(), None).map(drop)
}

/// The same with services, which get each new state of the cluster from `images`. The broker also stops if `restart` fires.
#[doc(hidden)]
pub fn run_beside(
    start: ControlStart,
    images: watch::Sender<Arc<ClusterImage>>,
    services: Vec<Arc<dyn Service>>,
    restart: Option<oneshot::Receiver<()>>,
) -> Result<Ending, ControlError> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    runtime.block_on(serve(start, images, services, restart))
}

async fn serve(
    start: ControlStart,
    images: watch::Sender<Arc<ClusterImage>>,
    services: Vec<Arc<dyn Service>>,
    restart: Option<oneshot::Receiver<()>>,
) -> Result<Ending, ControlError> {
    let mut signals = Signals::new()?;
    let (sender, receiver) = start.mesh.open_on_tokio()?;
    let ready = Arc::new(AtomicBool::new(false));
    let vitals = match &start.leader {
        MetadataLeader::Own(_) => Arc::default(),
        MetadataLeader::Cluster(member) => member.cluster().vitals.clone(),
    };
    let pages = Pages {
        listeners: start.listeners,
        metrics: start.metrics,
        surveyor: Surveyor::new(start.controller.image(), &start.log_dirs)
            .with(vitals)
            .beside(services.clone()),
        telemetry: start.telemetry,
        ready: ready.clone(),
        launch: Arc::new(start.launch),
    };
    let source = match start.leader {
        MetadataLeader::Own(log) => Source::Own(LogWriter::start(log)?),
        MetadataLeader::Cluster(member) => Source::Cluster(member),
    };
    let mesh = (sender, receiver);
    let mut control = Control::new(
        start.controller,
        source,
        mesh,
        start.news,
        start.shards,
        start.log_dirs,
    );
    control.published = images;
    let image = control.published.subscribe();
    web::spawn(
        start.admin,
        pages,
        start.console,
        image,
        start.audit.clone(),
    )?;
    control.wait_for_starts().await?;
    let ending = tokio::select! {
        ended = control.serve_clients(&ready, &start.ready_line) => match ended {
            // The disks may still be good enough for a start, and others should take over at once.
            Err(why @ ControlError::Member(MemberError::Disks)) => {
                tracing::error!(target: "ringlog::control::run", "{why}");
                Err(why)
            }
            ended => return Err(ended?),
        },
        name = signals.next() => {
            tracing::info!(target: "ringlog::control::run", signal = name, "received a signal: shutting down");
            Ok(Ending::Stopped)
        }
        Some(()) = async { restart?.await.ok() } => Ok(Ending::Restart),
    };
    ready.store(false, Ordering::Relaxed);
    if !matches!(ending, Ok(Ending::Restart)) {
        supervisor::stopping();
    }
    for service in &services {
        tokio::select! {
            () = service.stop() => {}
            ended = control.serve_until_end() => return Err(ended?),
        }
    }
    if let Some(audit) = &start.audit {
        tokio::select! {
            () = audit.flush() => {}
            ended = control.serve_until_end() => return Err(ended?),
        }
    }
    tokio::select! {
        drained = control.leave_and_drain() => drained?,
        impatient = second_signal() => return Err(impatient?),
    };
    control.close()?;
    tracing::info!(target: "ringlog::control::run", "stopped");
    ending
}

/// Waits for a second signal. Tools like timeout(1) send the first one twice: to the process and to its group.
async fn second_signal() -> Result<ControlError, ControlError> {
    sleep(SAME_SIGNAL).await;
    Signals::new()?.next().await;
    Ok(ControlError::Impatient)
}

/// Where committed changes of the cluster's state come from.
#[doc(hidden)]
pub enum Source {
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

/// The state of the control thread, which depends on no runtime.
#[doc(hidden)]
pub struct Control {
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
    ended: usize,
    /// The number of shards that have drained.
    drained: usize,
    log_dirs: Arc<LogDirs>,
    batch: Vec<Message>,
    handovers: Handovers,
    /// The newest image, for the admin server.
    published: watch::Sender<Arc<ClusterImage>>,
}

impl Control {
    #[doc(hidden)]
    pub fn new(
        controller: Controller,
        source: Source,
        (sender, receiver): (Sender<Message>, Receiver<Message>),
        news: UnboundedReceiver<ShardNews>,
        shards: usize,
        log_dirs: Arc<LogDirs>,
    ) -> Control {
        Control {
            published: watch::Sender::new(controller.image().clone()),
            handovers: Handovers::new(sender.clone(), shards),
            controller,
            source,
            is_unfenced: false,
            may_stop: false,
            sender,
            receiver,
            news,
            shards,
            ended: 0,
            drained: 0,
            log_dirs,
            batch: Vec::new(),
        }
    }

    async fn wait_for_starts(&mut self) -> Result<(), ControlError> {
        for _ in 0..self.shards {
            if let Some(ShardNews::Ended(shard, result)) = self.news.recv().await {
                return Err(failed(shard, result));
            }
        }
        Ok(())
    }

    /// Joins the cluster, and then serves until a shard ends. Returns the reason.
    async fn serve_clients(
        &mut self,
        ready: &AtomicBool,
        ready_line: &str,
    ) -> Result<ControlError, ControlError> {
        self.join_cluster().await?;
        // An error here is no reason to stop: the parent process may have closed the output.
        let _ = writeln!(io::stdout(), "{ready_line}");
        ready.store(true, Ordering::Relaxed);
        supervisor::ready(ready_line);
        self.serve_until_end().await
    }

    /// Waits until the cluster lets this broker lead partitions.
    #[doc(hidden)]
    pub async fn join_cluster(&mut self) -> Result<(), ControlError> {
        self.choose_log_dirs();
        self.serve_until(Control::has_reported_incomplete).await?;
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

    async fn serve_until(&mut self, is_done: fn(&Control) -> bool) -> Result<(), ControlError> {
        while !is_done(self) {
            if let Some(ShardNews::Ended(shard, result)) = self.serve_once().await? {
                return Err(failed(shard, result));
            }
        }
        Ok(())
    }

    /// Gives the partitions that this broker leads to others, and then drains the shards.
    async fn leave_and_drain(&mut self) -> Result<(), ControlError> {
        match timeout(Duration::from_millis(LEAVE_MS_MAX), self.leave()).await {
            Ok(left) => left?,
            Err(_) => tracing::warn!(
                target: "ringlog::control::run",
                "the controller has not moved all partitions to other brokers in time: stopping anyway"
            ),
        }
        let ended = timeout(Duration::from_millis(STOP_MS_MAX), self.drain()).await;
        ended.map_err(|_| ControlError::Stuck)??;
        match self.drained < self.shards {
            true => Err(ControlError::Stuck),
            false => Ok(()),
        }
    }

    /// Waits until the controller has given the partitions that this broker leads to others.
    #[doc(hidden)]
    pub async fn leave(&mut self) -> Result<(), ControlError> {
        let Source::Cluster(member) = &self.source else {
            return Ok(());
        };
        member.leave();
        self.serve_until(|control| control.may_stop).await
    }

    /// Serves the shards until one of them ends. Returns the reason.
    #[doc(hidden)]
    pub async fn serve_until_end(&mut self) -> Result<ControlError, ControlError> {
        loop {
            if let ShardNews::Ended(shard, result) = self.serve_until_news().await? {
                return Ok(failed(shard, result));
            }
        }
    }

    /// Serves the shards until an event of a shard's thread arrives.
    async fn serve_until_news(&mut self) -> Result<ShardNews, ControlError> {
        loop {
            if let Some(news) = self.serve_once().await? {
                return Ok(news);
            }
        }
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
    #[doc(hidden)]
    pub async fn drain(&mut self) -> Result<(), ControlError> {
        self.handovers.drain_shards();
        while self.ended < self.shards {
            let news = self.serve_until_news().await?;
            self.note_end(news)?;
        }
        if let Source::Own(log) = &mut self.source {
            log.close().await;
        }
        Ok(())
    }

    /// Marks the data directories as complete.
    #[doc(hidden)]
    pub fn close(&self) -> Result<(), ControlError> {
        let closed = self.log_dirs.close(self.controller.image());
        closed.map_err(ControlError::Checkpoints)
    }

    fn note_end(&mut self, news: ShardNews) -> Result<(), ControlError> {
        match news {
            ShardNews::Started => Ok(()),
            ShardNews::Ended(_, Ok(())) => {
                self.ended += 1;
                Ok(())
            }
            ShardNews::Ended(shard, result) => Err(failed(shard, result)),
        }
    }

    fn take_batch(&mut self) {
        let mut requests = Vec::new();
        let (mut effects, mut steps) = (Vec::new(), Vec::new());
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
                requests
                    .into_iter()
                    .for_each(|it| member.request(it, image));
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
