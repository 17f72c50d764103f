//! What a shard knows of its clients: who they are, and their use of the limits on memory and connections.

pub(super) mod admission;
pub mod allowance;
pub mod arrivals;
pub mod peer;
pub mod pressure;
pub mod quotas;
pub mod registry;
pub(crate) mod responses;
pub mod share_sessions;

use ringlog_security::audit::Audit;

pub use crate::net::logins as session;

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;

use crate::base::LogLimit;
use crate::fetch_session::FetchSessions;
use crate::io::random;
use crate::io::timer::TaskBell;
use crate::limits::{REFUSAL_LOG_LINES_MAX, STORY_WINDOW_MS};
use crate::net::listeners::Certificates;
use crate::quota::ConnectionCounts;
use crate::shard::active_set::ActiveSet;
use crate::shard::buffers::Buffers;
use crate::shard::start::ShardStart;
use crate::telemetry::Telemetry;

/// The clients of a shard.
pub struct Clients {
    pub connections: Rc<registry::Connections>,
    pub certificates: Certificates,
    /// Rings when the broker's settings have changed.
    pub settings_bell: TaskBell,
    pub audit: Option<Arc<Audit>>,
    /// The connections and share sessions of all shards.
    pub(crate) counts: Arc<ConnectionCounts>,
    pub admission: admission::Admission,
    pub sessions: RefCell<FetchSessions>,
    /// Counts the changes of the cluster after which those sessions, and share sessions, must read all their partitions again.
    pub(super) fetch_rules: Cell<u64>,
    /// The limits on memory, which stop the reading of requests.
    pub pressure: Rc<pressure::Pressure>,
    /// The requests that are only partly received.
    pub arrivals: arrivals::Arrivals,
    /// The memory of both kinds of requests from which the shard is crowded, and whether it was since the last check.
    pub(crate) crowded_bytes: Cell<usize>,
    pub(crate) was_crowded: Cell<bool>,
    pub(crate) responses: Rc<responses::Responses>,
    pub quotas: quotas::Quotas,
    /// The log lines about requests that were answered with an error.
    pub(super) refusals: RefCell<LogLimit<REFUSAL_LOG_LINES_MAX, STORY_WINDOW_MS>>,
    /// The metrics that clients push. All shards share this.
    pub telemetry: Arc<Telemetry>,
    /// Set if connections may move between shards.
    pub(crate) active_set: Option<Arc<ActiveSet>>,
}

impl Clients {
    pub fn new(start: &ShardStart) -> Clients {
        let (shards, buffers) = (start.shards, Buffers::of_shard(start.shards));
        let slots = start
            .image
            .settings()
            .max_incremental_fetch_session_cache_slots;
        let sessions_max = share(slots, shards);
        let seed = u64::from_ne_bytes(random::bytes());
        let sessions = FetchSessions::new(start.id.index(), shards, sessions_max, seed);
        Clients {
            connections: Rc::new(registry::Connections::new(start.descriptors.connections)),
            certificates: start.certificates.clone(),
            settings_bell: TaskBell::default(),
            audit: start.audit.clone(),

            counts: start.connection_counts.clone(),
            admission: admission::Admission::new(start.connection_counts.clone()),
            sessions: RefCell::new(sessions),
            fetch_rules: Cell::default(),
            pressure: Rc::new(pressure::Pressure::new(shards, buffers.in_flight_bytes)),
            arrivals: arrivals::Arrivals::new(buffers.arriving_bytes),
            crowded_bytes: buffers.crowded_bytes.into(),
            was_crowded: Cell::new(false),
            responses: Rc::new(responses::Responses::new(start.memory.clone(), shards)),
            refusals: RefCell::default(),
            quotas: quotas::Quotas::new(start.quota_buckets.clone()),
            telemetry: start.telemetry.clone(),
            active_set: start.active_set.clone(),
        }
    }

    /// True if the small requests that are exempt from the budgets have added up, because there are thousands of connections.
    pub(crate) fn is_crowded(&self) -> bool {
        let held = self.pressure.in_flight_bytes() + self.arrivals.held_bytes();
        let is_crowded = held > self.crowded_bytes.get();
        if is_crowded {
            self.was_crowded.set(true);
        }
        is_crowded
    }
}

/// One shard's part of a limit.
fn share(limit: i32, shards: usize) -> usize {
    usize::try_from(limit).unwrap_or(0).div_ceil(shards)
}
