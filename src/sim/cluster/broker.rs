//! Runs one broker of a cluster, from its start to its end.

use std::cell::{Cell, RefCell};
use std::ops::Range;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc::unbounded_channel;
use tokio::sync::watch;

use super::mix::{Ingredient, Mix};
use super::office::Office;
use super::{port_of, rack_of};
use crate::base::NodeId;
use crate::boot::join::Joining;
use crate::boot::{BootError, Loaded};
use crate::control::controller::Controller;
use crate::control::member::{Member, MemberError};
use crate::control::run::{Control, ControlError, MetadataLeader, ShardNews, Source};
use crate::io::alarm::sleep;
use crate::io::executor::{self, Process};
use crate::io::{clock, fs};
use crate::limits::{LEAVE_MS_MAX, STOP_MS_MAX};
use crate::metadata::config::BrokerConfig;
use crate::metadata::{Broker, Endpoint};
use crate::sim::broker::shard_starts;
use crate::sim::broker::{balance_setting, journal_setting};
use crate::sim::client::within;

const RACK_AWARE: &str = "org.apache.kafka.common.replica.RackAwareReplicaSelector";
/// The names of the data directories on a disk. The first one also has the metadata.
pub(super) const DATA_DIRS: [&str; 2] = ["data", "more"];

/// The facts about a broker that stay the same for all of its processes.
#[derive(Clone)]
pub struct Plan {
    pub office: Office,
    pub data_dir: PathBuf,
    pub shards: usize,
    /// `replica.lag.time.max.ms`.
    pub lag_ms_max: u64,
    pub(super) mix: Mix,
}

/// The progress of a broker's process, for the simulation.
#[derive(Default)]
pub struct Progress {
    /// The broker has recovered its replicas.
    pub has_started: Cell<bool>,
    /// The broker should shut down.
    pub should_stop: Cell<bool>,
    pub has_stopped: Cell<bool>,
    /// The times in which the process is frozen or its disk is slow. A shutdown may then miss its deadline.
    pub delays_us: RefCell<Vec<Range<u64>>>,
}

/// Starts a process.
pub fn start(process: Process, plan: Plan) -> Rc<Progress> {
    let progress = Rc::new(Progress::default());
    let shared = progress.clone();
    executor::start(process, async move {
        let ended = run(process, plan, &shared).await;
        if let Err(error) = ended
            && !fs::has_ended()
            && !fs::is_failing()
            && !has_no_disk(&error)
        {
            panic!("broker {} ends: {error}", process.host);
        }
        shared.has_stopped.set(true);
        std::future::pending::<()>().await;
    });
    progress
}

/// True if the broker stops because all of its data directories have failed. They may work again by now.
fn has_no_disk(error: &BootError) -> bool {
    matches!(
        error,
        BootError::Control(ControlError::Member(MemberError::Disks))
            | BootError::Member(MemberError::Disks)
    )
}

fn settings(process: Process, plan: &Plan) -> BrokerConfig {
    let (id, lag_ms_max) = (process.host.to_string(), plan.lag_ms_max.to_string());
    let mut log_dirs = plan.data_dir.display().to_string();
    if plan.mix.has(Ingredient::FailedDirectories) {
        let second = plan.data_dir.with_file_name(DATA_DIRS[1]);
        log_dirs = format!("{log_dirs},{}", second.display());
    }
    let rack = rack_of(process.host);
    let mut settings = vec![
        ("process.roles", "broker"),
        ("node.id", &*id),
        ("controller.quorum.bootstrap.servers", "controller:9093"),
        ("controller.listener.names", "CONTROLLER"),
        ("log.dirs", &*log_dirs),
        ("log.segment.bytes", "1048576"),
        ("replica.lag.time.max.ms", &*lag_ms_max),
        ("broker.rack", &*rack),
        ("replica.selector.class", RACK_AWARE),
        ("log.initial.task.delay.ms", "2000"),
        ("log.retention.check.interval.ms", "3000"),
        ("log.cleaner.backoff.ms", "3000"),
        journal_setting(),
        balance_setting(),
    ];
    if plan.mix.has(Ingredient::Damage) {
        // About two segments a second.
        settings.push(("ringlog.scrub.interval.ms", "1"));
    }
    BrokerConfig::parse(&settings)
        .expect("the settings are valid")
        .0
}

async fn run(process: Process, plan: Plan, progress: &Progress) -> Result<(), BootError> {
    let config = Arc::new(settings(process, &plan));
    let host = format!("broker-{}", process.host);
    let broker = Broker {
        id: NodeId(process.host as i32),
        endpoints: vec![Endpoint::plaintext(&host, port_of(process.host))],
        rack: Some(rack_of(process.host)),
    };
    let joining = Joining::begin(&config, broker, plan.shards, || "cluster".to_owned())?;
    let (mut member, work) = Member::new(&config, joining.cluster_id());
    let cluster = work.cluster.clone();
    // Members wait for news on their thread. Here, the news must have come before they do that.
    let (heard, mut end) = watch::channel(0);
    executor::spawn(plan.office.clone().follow(cluster.clone(), heard)).detach();
    let _ = end.wait_for(|end| *end > 0).await;
    let image = member.catch_up(&joining.empty)?;
    let (places, registration) = joining.take_stock(&image)?;
    let wishes = member.enlist(&registration);
    let attending = plan
        .office
        .clone()
        .attend(cluster.clone(), registration, wishes);
    executor::spawn(attending).detach();
    let is_registered = |end: &i64| cluster.broker_epoch() >= 0 && *end > cluster.broker_epoch();
    while !is_registered(&end.borrow()) {
        sleep(Duration::from_millis(10)).await;
    }
    let image = member.settle(&joining.empty, image)?;
    let loaded = joining.load(member, image, &places)?;
    let (_locked, control) = assemble(process, plan.shards, loaded)?;
    progress.has_started.set(true);
    plan.office.serve(work, serve(control, progress)).await?;
    Ok(())
}

/// Starts the shards.
fn assemble(
    process: Process,
    shards: usize,
    loaded: Loaded,
) -> Result<(impl Sized + use<>, Control), BootError> {
    let Loaded {
        data_dirs,
        leader,
        image,
        log_dirs,
        recovered,
    } = loaded;
    let MetadataLeader::Cluster(member) = leader else {
        unreachable!("the broker has joined a cluster")
    };
    let port = port_of(process.host);
    let (starts, mesh) = shard_starts(port, shards, &image, &log_dirs, recovered)?;
    let (news, heard) = unbounded_channel();
    for start in starts {
        let (id, news) = (start.id, news.clone());
        executor::start(process, async move {
            let ended = crate::shard::run::run(start).await;
            let _ = news.send(ShardNews::Ended(id, ended));
            // Other shards may use its timers.
            std::future::pending::<()>().await;
        });
    }
    let mesh = mesh.open_on_shard().map_err(BootError::Shards)?;
    let controller = Controller::new(image, shards);
    let source = Source::Cluster(member);
    let control = Control::new(controller, source, mesh, heard, shards, log_dirs);
    Ok((data_dirs, control))
}

/// Serves until the broker should stop, and then shuts it down.
async fn serve(mut control: Control, progress: &Progress) -> Result<(), ControlError> {
    control.join_cluster().await?;
    let should_stop = async {
        while !progress.should_stop.get() {
            sleep(Duration::from_millis(50)).await;
        }
        Ok(None)
    };
    let served = async { control.serve_until_end().await.map(Some) };
    if let Some(why) = futures_lite::future::or(served, should_stop).await? {
        return Err(why);
    }
    if let Some(left) = within(Duration::from_millis(LEAVE_MS_MAX), control.leave()).await {
        left?;
    }
    let begun_us = clock::mono_us();
    let drained = within(Duration::from_millis(STOP_MS_MAX), control.drain()).await;
    let overlaps = |it: &Range<u64>| it.start < clock::mono_us() && begun_us < it.end;
    if drained.is_none() && progress.delays_us.borrow().iter().any(overlaps) {
        return Ok(());
    }
    drained.ok_or(ControlError::Stuck)??;
    control.close()
}
