//! Runs one node of a cluster, from its start to its end: a broker, a controller, or both.

use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;

use futures_lite::future::or;

use super::mix::{Ingredient, Mix};
use super::{BROKERS, controller_port_of, host_name, port_of, rack_of};
use crate::boot::BootError;
use crate::boot::data_dir::read_meta;
use crate::boot::data_dirs::{DataDirs, DataPaths};
use crate::boot::join::{Joining, cluster_of};
use crate::boot::quorum::settle_in;
use crate::control::member::MemberError;
use crate::control::run::ControlError;
use crate::control::voter::Voter;
use crate::io::executor::{self, Process};
use crate::io::{fs, random};
use crate::metadata::config::BrokerConfig;
use crate::metadata::{Broker, Endpoint};
use crate::node::ids::fresh_id;
use crate::sim::broker::{Progress, balance_setting, journal_setting, placement_setting, serve};
use crate::sim::client::Settings;

const RACK_AWARE: &str = "org.apache.kafka.common.replica.RackAwareReplicaSelector";
/// The names of the data directories on a disk. The first one also has the metadata.
pub(super) const DATA_DIRS: [&str; 2] = ["data", "more"];
pub(super) const STORE_URL: &str = "s3://simulated";

/// The facts about a node that stay the same for all of its processes.
#[derive(Clone)]
pub(super) struct Plan {
    /// The node's id. It is the number of its host, except for a clone.
    pub node: u32,
    /// This is added to the hosts of the mix, so that a second cluster has other hosts, ports and node ids.
    pub host_base: u32,
    /// The id for a new cluster, if the settings name one.
    pub cluster_id: Option<&'static str>,
    pub data_dir: PathBuf,
    /// `ringlog.remote.url`.
    pub store_url: &'static str,
    /// Further settings.
    pub settings: Settings,
    pub shards: usize,
    /// `replica.lag.time.max.ms`.
    pub lag_ms_max: u64,
    pub mix: Mix,
}

impl Plan {
    fn is_broker(&self) -> bool {
        self.node - self.host_base <= BROKERS
    }
}

/// Starts a process.
pub(super) fn start(process: Process, plan: Plan) -> Rc<Progress> {
    let progress = Rc::new(Progress::default());
    let shared = progress.clone();
    executor::start(process, async move {
        let may_refuse = plan.mix.has(Ingredient::Mistakes);
        let ended = run(process, plan, &shared).await;
        if let Err(error) = &ended
            && may_refuse
        {
            tracing::debug!(%error, "the node refuses to go on");
            shared.refusal.replace(Some(error.to_string()));
        } else if let Err(error) = ended
            && !fs::has_ended()
            && !fs::is_failing()
            && !has_no_disk(&error)
        {
            panic!("node {} ends: {error}", process.host);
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

pub(super) fn settings(host: u32, plan: &Plan) -> BrokerConfig {
    let (id, lag_ms_max) = (plan.node.to_string(), plan.lag_ms_max.to_string());
    let mut log_dirs = plan.data_dir.display().to_string();
    if plan.mix.has(Ingredient::FailedDirectories) && host <= BROKERS {
        let second = plan.data_dir.with_file_name(DATA_DIRS[1]);
        log_dirs = format!("{log_dirs},{}", second.display());
    }
    let (rack, quorum) = (rack_of(host), quorum_settings(host, plan));
    let mut settings = vec![
        ("node.id", &*id),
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
        placement_setting(),
    ];
    settings.extend(quorum.iter().map(|(name, value)| (*name, &**value)));
    settings.extend_from_slice(plan.settings);
    settings.extend(plan.cluster_id.map(|it| ("ringlog.cluster.id", it)));
    if plan.mix.has(Ingredient::Damage) {
        // About two segments a second.
        settings.push(("ringlog.scrub.interval.ms", "1"));
    }
    if plan.mix.has(Ingredient::Links) {
        settings.push(("transaction.partition.verification.enable", "false"));
    }
    if plan.mix.has(Ingredient::Tiers) {
        // After a mistake, the simulation searches the objects for records.
        let compresses = host == 1 && !plan.mix.has(Ingredient::Mistakes);
        settings.extend([
            ("ringlog.remote.url", plan.store_url),
            ("ringlog.internal.topics.delete.enable", "true"),
            ("remote.log.manager.task.interval.ms", "2000"),
            ("ringlog.remote.orphan.retention.ms", "10000"),
            ("rlmm.config.remote.log.metadata.topic.num.partitions", "1"),
            ("rsm.config.chunk.size", "1024"),
            (
                "rsm.config.compression.enabled",
                if compresses { "true" } else { "false" },
            ),
        ]);
    }
    BrokerConfig::parse(&settings)
        .expect("the settings are valid")
        .0
}

/// The roles and the listeners of a node, and where it finds the controllers.
fn quorum_settings(host: u32, plan: &Plan) -> Vec<(&'static str, String)> {
    let mix = plan.mix;
    let address = |host| format!("{}:{}", host_name(host), controller_port_of(host));
    let controllers = Vec::from_iter(mix.controllers().iter().map(|it| plan.host_base + it));
    let (mut roles, mut listeners) = (Vec::new(), Vec::new());
    if plan.is_broker() {
        roles.push("broker");
        listeners.push(format!("PLAINTEXT://{}:{}", host_name(host), port_of(host)));
    }
    if controllers.contains(&plan.node) {
        roles.push("controller");
        listeners.push(format!("CONTROLLER://{}", address(host)));
    }
    let first = controllers[..3].iter();
    let (name, voters): (_, Vec<_>) = match mix.has(Ingredient::VoterChanges) {
        true => (
            "controller.quorum.bootstrap.servers",
            first.map(|it| address(*it)).collect(),
        ),
        false => (
            "controller.quorum.voters",
            first.map(|it| format!("{it}@{}", address(*it))).collect(),
        ),
    };
    let mut settings = vec![
        ("process.roles", roles.join(",")),
        ("listeners", listeners.join(",")),
        ("controller.listener.names", "CONTROLLER".to_owned()),
        (name, voters.join(",")),
    ];
    // Whoever was away for a while needs a snapshot. But a snapshot hides a second history that a mistake has begun.
    if !mix.has(Ingredient::Mistakes) {
        let distance = 1_u64 << random::between(10, 15);
        let name = "metadata.log.max.record.bytes.between.snapshots";
        settings.push((name, distance.to_string()));
    }
    if mix.has(Ingredient::LongSessions) {
        settings.push(("broker.session.timeout.ms", "9000".to_owned()));
        settings.push(("broker.heartbeat.interval.ms", "2000".to_owned()));
    }
    settings
}

/// Follows `src/boot/mod.rs`.
async fn run(process: Process, plan: Plan, progress: &Progress) -> Result<(), BootError> {
    let config = Arc::new(settings(process.host, &plan));
    let (mut voter, paths) = (Voter::listen_simulated(&config), DataPaths::of(&config));
    // A real start waits for this while it opens the directories.
    let cluster = match read_meta(paths.metadata())? {
        Some(known) => known.cluster_id,
        None => cluster_of(&config, voter.as_ref()).await,
    };
    let ended = match &mut voter {
        Some(voter) if !plan.is_broker() => {
            let data_dirs = DataDirs::open_in(&paths, config.node_id, || cluster, fresh_id)?;
            voter.begin(settle_in(&data_dirs)?, None)?;
            progress.has_started.set(true);
            let failure = async { Err(MemberError::Voter(voter.failure().await)) };
            let stop = async {
                progress.stop_requested().await;
                Ok(())
            };
            or(failure, stop).await.map_err(BootError::Member)
        }
        voter => {
            let broker = Broker {
                id: config.node_id,
                endpoints: vec![Endpoint::plaintext(
                    &host_name(process.host),
                    port_of(process.host),
                )],
                rack: Some(rack_of(process.host)),
            };
            let joining = Joining::begin(&config, broker, plan.shards, || cluster)?;
            let loaded = joining.enter(&config, voter.as_mut()).await?;
            serve(
                process,
                port_of(process.host),
                plan.shards,
                loaded,
                progress,
            )
            .await
        }
    };
    // A full disk may have space again after the wait.
    let is_excused = fs::is_failing();
    if let Some(voter) = voter {
        voter.stop().await;
    }
    if is_excused { Ok(()) } else { ended }
}
