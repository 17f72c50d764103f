//! The controller of a cluster: one member of its quorum, on threads of its own. A broker in the same process calls it over the
//! network, as it would call any other.
//!
//! | to see | look at |
//! | --- | --- |
//! | the loop, and what each event does | [`machine`], [`turn`] |
//! | the requests, and who may send them | [`apis`], [`listener`], [`local`], [`requests`], [`audited`] |
//! | the active controller: its changes, its brokers, its timers | [`office`], [`sessions`], [`chores`] |
//! | how it decides administrative requests | [`admin`] |
//! | the reassignments that it makes by itself | [`balance`] |
//! | how brokers and Kafka's voters read the log | [`fetch`] |
//! | the answers to Kafka's voters, and the fetches from its leader | [`foreign`], [`catch_up`] |
//! | the messages and addresses of other controllers | [`contacts`] |
//! | changes of the voters, and their description | [`voters`], [`describe`] |
//! | calls to other controllers, and evidence that a node is gone | [`links`], [`inquiry`] |
//! | the first start of a cluster | [`founding`], [`callers`] |
//! | a single node that other nodes may join | [`standby`] |
//! | the timeouts of elections on slow disks | [`timing`] |
//! | the recovery of a quorum from one node | [`recovery`] |

mod admin;
mod apis;
mod audited;
mod balance;
mod callers;
mod catch_up;
mod chores;
mod contacts;
mod describe;
mod error;
mod fetch;
mod foreign;
mod founding;
#[cfg(any(test, fuzzing))]
pub mod fuzz;
mod inquiry;
mod limits;
mod links;
mod listener;
mod local;
mod machine;
mod office;
#[doc(hidden)]
pub mod recovery;
mod requests;
mod sessions;
mod shared;
#[cfg(feature = "sim")]
pub mod simulated;
#[doc(hidden)]
pub mod standby;
mod state;
mod timing;
mod turn;
mod voters;

use std::io::{self, Write};
use std::net::TcpListener;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ringlog_security::audit::Audit;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::sync::{oneshot, watch};

use super::member::link::Cluster;
use super::member::{MemberError, News, split};
use super::run::ControlError;
use super::signals::Signals;
use crate::admin::metrics_ports::MetricsPorts;
use crate::admin::surveyor::Surveyor;
use crate::admin::web::{self, Launch, Pages};
use crate::io::supervisor;
use crate::io::worker::{block_on, sleep, spawn, within};
use crate::kraft::Record;
use crate::metadata::ClusterImage;
use crate::metadata::config::{BrokerConfig, Listener};
use crate::net::listeners::Certificates;
#[doc(hidden)]
pub use founding::{Greeting, greet};
use limits::{FIRST_VOTE_MS_MAX, FIRST_VOTE_PAUSE_MS, HAND_OVER_MS_MAX};
use machine::Machine;
use shared::{Event, Shared, Status};
pub use state::{Home, VoterError, check, has_vote, logged_voters};
#[doc(hidden)]
pub use state::{committed_position, formatted_records, guest_mark};

/// A socket for controllers and brokers.
pub struct VoterSocket {
    pub socket: TcpListener,
    /// Its listener, with the address at which others reach it.
    pub advertised: Listener,
}

/// The handle of the controller's threads.
pub struct Voter {
    shared: Arc<Shared>,
    /// `None` once the controller runs.
    events: Option<UnboundedReceiver<Event>>,
}

impl Voter {
    /// Opens the listeners. Until [`Voter::begin`], they only tell other new nodes that this one knows no cluster.
    pub fn listen(
        config: &BrokerConfig,
        sockets: Vec<VoterSocket>,
        certificates: Certificates,
        first_users: Vec<Record>,
        audit: Option<Arc<Audit>>,
    ) -> Result<Voter, VoterError> {
        let endpoints = sockets.iter().map(|it| it.advertised.clone()).collect();
        let voter = Voter::new(config, endpoints, first_users);
        let sockets = sockets
            .into_iter()
            .map(|it| (it.advertised.name.into(), it.socket));
        listener::start(&voter.shared, sockets.collect(), certificates, audit)
            .map_err(VoterError::Threads)?;
        Ok(voter)
    }

    fn new(config: &BrokerConfig, endpoints: Vec<Listener>, first_users: Vec<Record>) -> Voter {
        let (sender, events) = unbounded_channel();
        Voter {
            shared: Arc::new(Shared::new(config, endpoints, first_users, sender)),
            events: Some(events),
        }
    }

    /// Waits for the id of the cluster, for a node with empty directories.
    pub async fn find_cluster(&self) -> String {
        founding::find_cluster(&self.shared).await
    }

    /// Reads the metadata log, and takes part in the quorum. `broker` learns who leads, and if the controller fails.
    pub fn begin(&mut self, home: Home, broker: Option<Arc<Cluster>>) -> Result<(), VoterError> {
        let mut events = self.events.take().expect("a controller begins once");
        let machine = Machine::open(self.shared.clone(), home, broker.clone())?;
        let shared = self.shared.clone();
        let run = async move || {
            let failure = machine
                .run(&mut events)
                .await
                .err()
                .map(|why| why.to_string());
            if let (Some(why), Some(broker)) = (&failure, broker) {
                broker.tell(News::Failed(MemberError::Voter(why.clone())));
            }
            shared
                .status
                .send_replace(failure.map_or(Status::Stopped, Status::Failed));
        };
        spawn("controller", run).map_err(VoterError::Threads)
    }

    /// Waits until a new controller votes, for a limited time. People take a ready line as leave to stop another node.
    #[doc(hidden)]
    pub async fn await_vote(&self) {
        self.await_vote_with(sleep).await;
    }

    /// Each runtime has its own way to pause.
    async fn await_vote_with(&self, pause: impl AsyncFn(Duration)) {
        let is = |flag: &AtomicBool| flag.load(Ordering::Relaxed);
        for _ in 0..FIRST_VOTE_MS_MAX / FIRST_VOTE_PAUSE_MS {
            if !is(&self.shared.wants_to_vote) || is(&self.shared.is_voting) {
                return;
            }
            pause(Duration::from_millis(FIRST_VOTE_PAUSE_MS)).await;
        }
        tracing::warn!(
            target: "ringlog::control::voter",
            "this controller has no vote yet: do not stop another controller until this one logs that it is a voter"
        );
    }

    /// For a node without a broker, which would otherwise do this.
    fn watch_for_split(&self) {
        let own = self.shared.endpoints[0].address();
        let cluster_id = self.shared.cluster_id.get().map_or("", String::as_str);
        if let Err(why) = split::watch(&self.shared.config, cluster_id, move || Some(own.clone())) {
            tracing::warn!(target: "ringlog::control::voter", %why, "cannot check that all controller addresses lead to one cluster");
        }
    }

    /// Lets another controller take over, if this one is active.
    pub async fn stop(&self) {
        let (done, is_done) = oneshot::channel();
        self.shared.tell(Event::Stop(done));
        within(Duration::from_millis(2 * HAND_OVER_MS_MAX), is_done).await;
    }

    /// Runs a node that is only a controller until a signal. Its admin port has no console.
    pub fn run_alone(
        &self,
        admin: TcpListener,
        launch: Launch,
        audit: Option<Arc<Audit>>,
        ready_line: &str,
    ) -> Result<(), ControlError> {
        self.run_alone_with(admin, launch, audit, ready_line, MetricsPorts::default())
    }

    /// Like `run_alone`, for a node that may have metrics ports.
    #[doc(hidden)]
    pub fn run_alone_with(
        &self,
        admin: TcpListener,
        launch: Launch,
        audit: Option<Arc<Audit>>,
        ready_line: &str,
        metrics_ports: MetricsPorts,
    ) -> Result<(), ControlError> {
        let image: watch::Receiver<Arc<ClusterImage>> = self.shared.image.subscribe();
        let ready = Arc::new(AtomicBool::new(false));
        let directories = launch.data_dirs.iter().flat_map(std::path::absolute);
        let pages = Pages {
            metrics: Arc::default(),
            surveyor: Surveyor::of(&image.borrow().clone(), directories.collect(), Vec::new())
                .with(self.shared.vitals.clone()),
            listeners: Arc::default(),
            telemetry: Arc::default(),
            ready: ready.clone(),
            launch: Arc::new(launch),
        };
        web::spawn(
            admin,
            pages.clone(),
            |_, _| axum::Router::new(),
            image,
            audit,
        )?;
        metrics_ports.attach(pages);
        let mut status = self.shared.status.subscribe();
        let serve = async {
            let _ = status.wait_for(|it| *it != Status::Seeking).await;
            self.await_vote_with(tokio::time::sleep).await;
            if *status.borrow() == Status::Led {
                self.watch_for_split();
                let _ = writeln!(io::stdout(), "{ready_line}");
                ready.store(true, Ordering::Relaxed);
                supervisor::ready(ready_line);
            }
            Status::failure(status).await
        };
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        runtime.block_on(async {
            let mut signals = Signals::new()?;
            tokio::select! {
                why = serve => Err(ControlError::from(MemberError::Voter(why))),
                name = signals.next() => {
                    tracing::info!(target: "ringlog::control::voter", signal = name, "received a signal: shutting down");
                    Ok(())
                }
            }
        })?;
        ready.store(false, Ordering::Relaxed);
        supervisor::stopping();
        block_on(self.stop());
        Ok(())
    }
}
