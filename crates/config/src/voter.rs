//! The settings of a node that is one of a cluster's controllers.

use super::error::NodeSettingsError;
use super::listener::{self, Listener, USUAL_CONTROLLER_PORT};
use super::values::Values;
use crate::base::NodeId;
use crate::limits::VOTERS_MAX;

pub(super) const VOTERS: &str = "controller.quorum.voters";
pub(super) const JOINS: &str = "controller.quorum.auto.join.enable";

/// The part of a node in a quorum.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct VoterConfig {
    /// The addresses to listen on. Controllers reach each other at the first one.
    pub listeners: Vec<Listener>,
    /// The addresses for others, in the same order. An empty host stands for this host's name.
    pub advertised: Vec<Listener>,
    /// The voters that the settings name, with their addresses.
    pub voters: Vec<(NodeId, Listener)>,
    /// False for a node that is only a controller.
    pub is_broker: bool,
}

impl VoterConfig {
    /// True if settings ask for a controller that is part of a quorum. `list` returns the items of a setting.
    pub fn is_wanted(list: impl Fn(&str) -> Vec<String>, is_enabled: bool) -> bool {
        let roles = list("process.roles");
        let has_role = |role| roles.is_empty() || roles.iter().any(|it| it == role);
        let named = match list(VOTERS).len() {
            0 => list("controller.quorum.bootstrap.servers").len(),
            voters => voters,
        };
        has_role("controller") && (named > 1 || is_enabled || !has_role("broker"))
    }

    /// `None` for a broker without that role, and for a single node.
    pub(super) fn read(v: &Values) -> Result<Option<VoterConfig>, NodeSettingsError> {
        let is_broker = v.has_role("broker");
        let is_enabled = v.read::<Option<bool>>("ringlog.quorum.enable") == Some(true);
        if !VoterConfig::is_wanted(|name| v.items(name).to_vec(), is_enabled) {
            return match v.has_role("controller") && v.flag(JOINS) {
                true => Err(NodeSettingsError::NothingToJoin),
                false => Ok(None),
            };
        }
        let told = Told::read(v)?;
        told.check_bootstrap_servers()?;
        let listeners = told.listeners(is_broker)?;
        Ok(Some(VoterConfig {
            advertised: listeners.iter().map(|it| told.advertise(it)).collect(),
            listeners,
            voters: told.voters,
            is_broker,
        }))
    }
}

/// All settings from which the addresses of a controller follow.
struct Told<'a> {
    /// The names of the listeners for controllers. There is at least one.
    names: Vec<String>,
    voters: Vec<(NodeId, Listener)>,
    /// This node's address among the voters.
    own: Option<Listener>,
    bound: Vec<Listener>,
    advertised: Vec<Listener>,
    bootstrap_servers: &'a [String],
}

impl Told<'_> {
    fn read(v: &Values) -> Result<Told<'_>, NodeSettingsError> {
        let names = v.items("controller.listener.names").iter();
        let mut names = Vec::from_iter(names.map(|it| it.to_ascii_uppercase()));
        if names.is_empty() {
            names.push("CONTROLLER".to_owned());
        }
        let (node, voters) = (v.node_id()?, voters(v.items(VOTERS), &names[0])?);
        let own = voters.iter().find(|it| it.0 == node).map(|it| it.1.clone());
        if own.is_none() && !voters.is_empty() {
            return Err(NodeSettingsError::NotAmongVoters(node));
        }
        let all = |setting: &'static str| {
            listener::parse_all(v.items(setting))
                .map_err(|why| NodeSettingsError::InvalidListeners { setting, why })
        };
        Ok(Told {
            names,
            voters,
            own,
            bound: all("listeners")?,
            advertised: all("advertised.listeners")?,
            bootstrap_servers: v.items("controller.quorum.bootstrap.servers"),
        })
    }

    /// The bound listeners for clients.
    fn for_clients(&self) -> impl Iterator<Item = &Listener> {
        self.bound
            .iter()
            .filter(|it| !self.names.contains(&it.name))
    }

    fn check_bootstrap_servers(&self) -> Result<(), NodeSettingsError> {
        let told =
            |own: &Listener| find(&self.advertised, &own.name).filter(|it| it.port == own.port);
        let of_clients = self
            .for_clients()
            .chain(self.for_clients().filter_map(told));
        let mut addresses = of_clients.map(Listener::address);
        match addresses.find(|it| self.bootstrap_servers.contains(it)) {
            Some(address) => Err(NodeSettingsError::BootstrapsAtClientListener { address }),
            None => Ok(()),
        }
    }

    /// The listeners for controllers. The first one is derived if the settings lack it.
    fn listeners(&self, is_broker: bool) -> Result<Vec<Listener>, NodeSettingsError> {
        let named = self.names.iter().filter_map(|it| find(&self.bound, it));
        let mut listeners = Vec::from_iter(named.cloned());
        let (name, first) = (&self.names[0], self.for_clients().next());
        if let Some(other) = first.filter(|_| !is_broker && !listeners.is_empty()) {
            return Err(NodeSettingsError::ClientListenerOnController(other.clone()));
        }
        if listeners.first().is_none_or(|it| it.name != *name) {
            let is_untold = find(&self.advertised, name).is_none();
            let common = common_port(self.bootstrap_servers).filter(|_| is_untold);
            let own = self.own.as_ref().map(|it| it.port);
            let derived = Listener {
                name: name.clone(),
                host: first.map(|it| it.host.clone()).unwrap_or_default(),
                port: own.or(common).unwrap_or(USUAL_CONTROLLER_PORT),
            };
            listeners.insert(0, derived);
        }
        Ok(listeners)
    }

    /// The address at which others reach a listener for controllers.
    fn advertise(&self, bound: &Listener) -> Listener {
        let own = self.own.as_ref().filter(|it| it.name == bound.name);
        let known = own.or_else(|| find(&self.advertised, &bound.name));
        let mut told = known.unwrap_or(bound).clone();
        if matches!(&*told.host, "" | "0.0.0.0" | "::") {
            told.host = self.host_for_clients().unwrap_or_default().to_owned();
        }
        told
    }

    /// Compose files often advertise localhost to the clients on the host. Other controllers would dial themselves there.
    fn host_for_clients(&self) -> Option<&str> {
        let mut others = self.bootstrap_servers.iter();
        let are_others_here = others.all(|it| Listener::names_loopback(it));
        let mut told = self
            .for_clients()
            .filter_map(|it| find(&self.advertised, &it.name));
        let reachable = told.find(|it| are_others_here || !it.is_loopback());
        reachable.map(|it| &*it.host)
    }
}

fn find<'a>(all: &'a [Listener], name: &str) -> Option<&'a Listener> {
    all.iter().find(|it| it.name == name)
}

/// The port of several addresses, if all have the same.
fn common_port(addresses: &[String]) -> Option<u16> {
    let mut ports = addresses
        .iter()
        .map(|it| it.rsplit_once(':')?.1.parse().ok());
    let first = ports.next()?;
    first.filter(|_| addresses.len() > 1 && ports.all(|it| it == first))
}

fn voters(texts: &[String], listener: &str) -> Result<Vec<(NodeId, Listener)>, NodeSettingsError> {
    let mut voters: Vec<(NodeId, Listener)> = Vec::new();
    for (id, text) in listener::voters(texts)?.into_iter().zip(texts) {
        let address = text.split_once('@').map_or("", |it| it.1);
        let address = Listener::parse(&format!("{listener}://{address}")).ok();
        let address = address.filter(|it| id.get() >= 0 && !it.host.is_empty());
        let address = address.ok_or_else(|| NodeSettingsError::InvalidVoter {
            voter: text.clone(),
        })?;
        if voters.iter().any(|it| it.0 == id || it.1 == address) {
            return Err(NodeSettingsError::DuplicateVoter {
                voter: text.clone(),
            });
        }
        voters.push((id, address));
    }
    match voters.len() > VOTERS_MAX {
        true => Err(NodeSettingsError::TooManyVoters),
        false => Ok(voters),
    }
}
