//! Parses the addresses in `listeners` and `advertised.listeners`: `NAME://host:port`.

use core::net::{IpAddr, Ipv6Addr};
use std::fmt;

use crate::base::NodeId;
use crate::limits::LISTENER_NAME_WORDS_MAX;

/// The port of a controller in Kafka's examples.
pub(super) const USUAL_CONTROLLER_PORT: u16 = 9093;

/// An address, or a list of addresses, is invalid.
#[derive(Debug, thiserror::Error)]
pub(super) enum ListenerError {
    #[error("Unable to parse '{text}': a listener must have the form NAME://host:port")]
    Malformed { text: String },
    #[error("Each listener must have a different name: {name}")]
    DuplicateName { name: String },
    #[error("Each listener must have a different port: {port}")]
    DuplicatePort { port: u16 },
    #[error("controller.quorum.voters: each entry must have the form id@host:port")]
    MalformedVoter,
}

/// An address to listen on, or to advertise.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Listener {
    /// The listener's name, in capitals.
    pub name: String,
    /// The host. An empty one means all addresses of the machine.
    pub host: String,
    /// The port. 0 means any free port.
    pub port: u16,
}

impl Listener {
    /// `host:port`, as a client dials it.
    #[doc(hidden)]
    pub fn address(&self) -> String {
        match self.host.contains(':') {
            true => format!("[{}]:{}", self.host, self.port),
            false => format!("{}:{}", self.host, self.port),
        }
    }

    /// True if only this machine reaches the address.
    #[doc(hidden)]
    pub fn is_loopback(&self) -> bool {
        self.host == "localhost" || self.host.parse().is_ok_and(|it: IpAddr| it.is_loopback())
    }

    /// The same for `host:port`.
    #[doc(hidden)]
    pub fn names_loopback(address: &str) -> bool {
        Listener::parse(&format!("ANY://{address}")).is_ok_and(|it| it.is_loopback())
    }

    /// Parses `NAME://host:port`. As in Kafka, an IPv6 address needs no brackets.
    pub(super) fn parse(text: &str) -> Result<Listener, ListenerError> {
        let wrong = || ListenerError::Malformed { text: text.into() };
        let (name, address) = text.split_once("://").ok_or_else(wrong)?;
        let (host, port) = address.rsplit_once(':').ok_or_else(wrong)?;
        let is_ipv6 = |host: &str| host.parse::<Ipv6Addr>().is_ok();
        let host = match host.strip_prefix('[') {
            Some(rest) => rest.strip_suffix(']').ok_or_else(wrong)?,
            None if host.contains('/') || (host.contains(':') && !is_ipv6(host)) => {
                return Err(wrong());
            }
            None => host,
        };
        let legal = |c: char| c.is_ascii_alphanumeric() || "_-.".contains(c);
        if name.is_empty()
            || !name.chars().all(legal)
            || name.split('.').count() > LISTENER_NAME_WORDS_MAX
        {
            return Err(wrong());
        }
        Ok(Listener {
            name: name.to_ascii_uppercase(),
            host: host.to_owned(),
            port: port.parse().map_err(|_| wrong())?,
        })
    }
}

impl fmt::Display for Listener {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}", self.name, self.address())
    }
}

/// Parses a list of listeners. They must have different names and, except for port 0, different addresses.
pub(super) fn parse_all(texts: &[String]) -> Result<Vec<Listener>, ListenerError> {
    let listeners = texts
        .iter()
        .map(|text| Listener::parse(text))
        .collect::<Result<Vec<_>, _>>()?;
    for (i, one) in listeners.iter().enumerate() {
        for other in &listeners[..i] {
            if one.name == other.name {
                return Err(ListenerError::DuplicateName {
                    name: one.name.clone(),
                });
            }
            if one.port != 0 && one.port == other.port && one.host == other.host {
                return Err(ListenerError::DuplicatePort { port: one.port });
            }
        }
    }
    Ok(listeners)
}

/// The ids in `controller.quorum.voters`, which has entries of the form `id@host:port`.
pub(super) fn voters(texts: &[String]) -> Result<Vec<NodeId>, ListenerError> {
    let id = |voter: &String| {
        let (id, _) = voter.split_once('@')?;
        id.parse().ok().map(NodeId)
    };
    texts
        .iter()
        .map(id)
        .collect::<Option<_>>()
        .ok_or(ListenerError::MalformedVoter)
}

/// The addresses of controllers: `controller.quorum.bootstrap.servers`, or those in `controller.quorum.voters`.
pub(super) fn bootstrap(servers: &[String], voters: &[String]) -> Vec<String> {
    let address = |voter: &String| Some(voter.split_once('@')?.1.to_owned());
    match servers {
        [] => voters.iter().filter_map(address).collect(),
        servers => servers.to_vec(),
    }
}

/// The first of the listeners with one of these names, or Kafka's usual address for a controller. A broker has no such listener.
/// As in Kafka, the first name then decides how it protects its connections to the controllers.
pub(super) fn of_controller(texts: &[String], names: &[String]) -> Result<Listener, ListenerError> {
    let is_controller =
        |it: &Listener| names.iter().any(|name| name.eq_ignore_ascii_case(&it.name));
    let found = parse_all(texts)?.into_iter().find(is_controller);
    let first = names.first().map_or("CONTROLLER", String::as_str);
    let mut found = found.unwrap_or(Listener {
        name: first.to_ascii_uppercase(),
        host: String::new(),
        port: USUAL_CONTROLLER_PORT,
    });
    if found.host.is_empty() {
        found.host = "localhost".to_owned();
    }
    Ok(found)
}

/// The names in a value of `listeners` that may have mistakes, which its parser reports later.
pub fn listener_names(listeners: &str) -> impl Iterator<Item = &str> {
    let all = listeners.split(',');
    all.filter_map(|it| Some(it.split_once("://")?.0.trim()))
}

/// The security protocol that `map` (`NAME:PROTOCOL,…`) gives to a listener; a name without an entry is a protocol
/// itself.
pub fn security_protocol<'a>(map: &'a str, name: &'a str) -> &'a str {
    let mapped = map
        .split(',')
        .filter_map(|entry| entry.trim().split_once(':'));
    let mut found = mapped.filter(|(from, _)| from.trim().eq_ignore_ascii_case(name));
    found.next_back().map_or(name, |(_, to)| to.trim())
}
