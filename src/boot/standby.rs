//! Lets other nodes join a single node whose settings name a controller listener.
//!
//! Kafka's settings for a single node are also those of the only controller of several brokers. A single node is faster to start
//! and has more features, so a node runs alone until it has evidence of others: in its metadata log, or by a call to that listener.

use std::sync::Arc;

use ringlog_security::audit::Audit;
use tokio::sync::{oneshot, watch};

use super::address::Addresses;
use super::data_dir::has_metadata_log;
use super::data_dirs::DataPaths;
use super::images::Duties;
use super::recover::METADATA_DIRECTORY;
use super::{BootError, protect, quorum};
use crate::control::member::position::PositionFile;
use crate::control::member::split;
use crate::control::run::ControlError;
use crate::control::voter::{Voter, standby};
use crate::io::worker::block_on;
use crate::metadata::ClusterImage;
use crate::metadata::config::{BrokerConfig, Listener};

/// True if the data directories show that the node must run as the controller of a cluster. `config` has its settings for that.
pub(crate) fn has_other_nodes(config: &BrokerConfig) -> bool {
    let paths = DataPaths::of(config);
    let was_member = PositionFile::find(paths.log_dirs()).path.exists();
    standby::has_other_nodes(
        config,
        &paths.metadata().join(METADATA_DIRECTORY),
        was_member,
    )
}

/// The controller that a single node would be in a cluster.
pub(super) struct Standby {
    /// The node's settings as that controller.
    config: BrokerConfig,
    /// True if the only bootstrap address may be another node's.
    has_uncertain_address: bool,
    /// `None` if no listener is open.
    voter: Option<Voter>,
}

impl Standby {
    /// Opens the controller listener if the settings name one. A single node does not need it, so a failure is only a warning.
    pub(super) fn open(
        single: &BrokerConfig,
        mut config: BrokerConfig,
        admin: &str,
        audit: Option<Arc<Audit>>,
    ) -> Standby {
        let mut voter = None;
        if single.offers_controller() {
            match listen(&mut config, admin, audit) {
                Ok(opened) => voter = Some(opened),
                Err(why) => tracing::warn!(
                    target: "ringlog::boot",
                    "the controller listener stays closed, so no other node can join this one: {why}"
                ),
            }
        }
        Standby {
            config,
            has_uncertain_address: single.uncertain_controller().is_some(),
            voter,
        }
    }

    /// True if the node is empty, and must not found a cluster because one exists.
    pub(super) fn finds_cluster(&self) -> bool {
        if has_metadata_log(DataPaths::of(&self.config).metadata()) {
            return false;
        }
        let voter = self.voter.as_ref();
        let caller = voter.and_then(|it| block_on(it.await_living_caller()));
        if let Some(caller) = &caller {
            tracing::warn!(target: "ringlog::boot", caller, "the data directory is empty, but a node of an existing cluster is contacting this node");
        }
        caller.is_some()
    }

    /// The channel from which the listener takes users and ACLs.
    pub(super) fn images(&self) -> Option<watch::Sender<Arc<ClusterImage>>> {
        self.voter.as_ref().map(Voter::images)
    }

    /// Begins to answer. The result fires when another node wants to join.
    pub(super) fn begin(
        mut self,
        cluster_id: &str,
    ) -> Result<Option<oneshot::Receiver<()>>, ControlError> {
        if self.has_uncertain_address {
            split::watch(&self.config, cluster_id, || None)?;
        }
        let voter = self.voter.as_mut();
        Ok(voter.map(|it| it.stand_by(cluster_id)).transpose()?)
    }
}

fn listen(
    config: &mut BrokerConfig,
    admin: &str,
    audit: Option<Arc<Audit>>,
) -> Result<Voter, BootError> {
    if let Some(listener) = exposed_listener(config) {
        return Err(BootError::Protection(format!(
            "{listener} would accept unauthenticated connections that the listeners for clients do not. To add nodes, require SASL \
             or mTLS there. To keep a single node without this warning, set ringlog.quorum.enable=false"
        )));
    }
    let certificates = protect(config)?;
    let addresses = Addresses::resolve(config, admin)?;
    let opened = quorum::listen(config, &addresses, &certificates, &Duties::default(), audit)?;
    Ok(opened.expect("the settings are those of a controller").0)
}

/// A controller listener that would be a way around the authentication of clients. It opens only if the operator asks for it.
pub(super) fn exposed_listener(config: &BrokerConfig) -> Option<&Listener> {
    let exposure = |listener: &Listener| {
        let is_open = !quorum::authenticates(config, &listener.name);
        (is_open, is_open && !listener.is_loopback())
    };
    let for_clients = config.listeners.iter().map(exposure).max();
    let mut for_nodes = config.voter().into_iter().flat_map(|it| &it.listeners);
    for_nodes.find(|it| Some(exposure(it)) > for_clients)
}
