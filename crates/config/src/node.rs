//! The ID, the roles, the addresses and the directories of a node. Each follows from several settings.

use super::error::NodeSettingsError;
use super::listener::{self, Listener};
use super::values::Values;
use super::voter::VoterConfig;
use crate::base::NodeId;

/// The fields of a [`BrokerConfig`](crate::BrokerConfig) whose settings can contradict each other.
pub(super) struct NodeSettings {
    pub(super) listeners: Vec<Listener>,
    pub(super) advertised_listeners: Vec<Listener>,
    pub(super) id: NodeId,
    pub(super) voter: Option<VoterConfig>,
    pub(super) controllers: Vec<NodeId>,
    pub(super) controller_listener: Listener,
}

impl NodeSettings {
    pub(super) fn read(values: &Values) -> Result<NodeSettings, NodeSettingsError> {
        let (listeners, advertised_listeners) = values.listeners()?;
        Ok(NodeSettings {
            listeners,
            advertised_listeners,
            id: values.node_id()?,
            voter: VoterConfig::read(values)?,
            controllers: listener::voters(values.items("controller.quorum.voters"))?,
            controller_listener: listener::of_controller(
                values.items("listeners"),
                values.items("controller.listener.names"),
            )?,
        })
    }
}

impl Values {
    pub(super) fn node_id(&self) -> Result<NodeId, NodeSettingsError> {
        let node: i32 = self.read("node.id");
        let broker: i32 = self.read("broker.id");
        if broker != -1 && broker != node {
            return Err(NodeSettingsError::DifferentIds);
        }
        Ok(NodeId(node))
    }

    pub(super) fn has_role(&self, role: &str) -> bool {
        self.has("process.roles", role)
    }

    pub(super) fn log_dirs(&self) -> Vec<String> {
        match self.items("log.dirs") {
            [] => self.items("log.dir").to_vec(),
            dirs => dirs.to_vec(),
        }
    }

    /// The listeners to open and those to advertise, without those of controllers.
    fn listeners(&self) -> Result<(Vec<Listener>, Vec<Listener>), NodeSettingsError> {
        if !self.has_role("broker") {
            return Ok(Default::default());
        }
        let controllers = self.items("controller.listener.names");
        let is_broker = |l: &Listener| {
            !controllers
                .iter()
                .any(|name| name.eq_ignore_ascii_case(&l.name))
        };
        let open = |setting: &'static str| -> Result<Vec<Listener>, NodeSettingsError> {
            let all = listener::parse_all(self.items(setting));
            let all = all.map_err(|why| NodeSettingsError::InvalidListeners { setting, why })?;
            Ok(all.into_iter().filter(is_broker).collect())
        };
        let (listeners, advertised) = (open("listeners")?, open("advertised.listeners")?);
        if listeners.is_empty() {
            return Err(NodeSettingsError::NoClientListener);
        }
        for told in &advertised {
            if told.host == "0.0.0.0" {
                return Err(NodeSettingsError::AdvertisesWildcard);
            }
            if !listeners.iter().any(|l| l.name == told.name) {
                return Err(NodeSettingsError::AdvertisesUnknown(told.clone()));
            }
        }
        self.check_inter_broker_listener(&listeners)?;
        Ok((listeners, advertised))
    }

    fn check_inter_broker_listener(&self, listeners: &[Listener]) -> Result<(), NodeSettingsError> {
        let Some(name) = self.text("inter.broker.listener.name") else {
            return Ok(());
        };
        if listeners.iter().any(|l| l.name.eq_ignore_ascii_case(&name)) {
            return Ok(());
        }
        let known = listeners.iter().map(|l| l.name.clone()).collect();
        Err(NodeSettingsError::UnknownInterBrokerListener { known })
    }

    pub(super) fn inter_broker_listener(&self) -> String {
        let name = self.text("inter.broker.listener.name");
        let name = name.unwrap_or_else(|| self.read("security.inter.broker.protocol"));
        name.to_ascii_uppercase()
    }
}
