//! The nodes on the command line.

use std::net::{IpAddr, Ipv6Addr};
use std::path::PathBuf;

use thiserror::Error;

const DEFAULT_PORT: u16 = 9092;

/// The client, controller and inter-broker listeners have consecutive ports.
const PORTS: u16 = 3;
const CLIENT_PORT_MAX: u16 = u16::MAX - (PORTS - 1);

/// Far above the size of real clusters. The settings of each node can list all nodes.
const NODES_MAX: usize = 1000;

/// The limits of DNS.
const NAME_BYTES_MAX: usize = 253;
const LABEL_BYTES_MAX: usize = 63;

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Node {
    /// A DNS name in lowercase, or an IP address without brackets.
    pub host: String,
    /// The port of the client listener.
    pub port: u16,
}

/// The reasons why the list of nodes is invalid.
#[derive(PartialEq, Eq, Debug, Error)]
pub enum HostError {
    #[error("name at least one host")]
    NoNodes,
    #[error("name at most {NODES_MAX} nodes")]
    TooManyNodes,
    #[error("{word:?} is not a host: write only HOST or HOST:PORT")]
    Url { word: String },
    #[error("{word:?} needs a port from 1 to {CLIENT_PORT_MAX}")]
    InvalidPort { word: String },
    #[error(
        "{word:?} is not an address that clients can connect to: give the host's name or IP address"
    )]
    UnspecifiedAddress { word: String },
    #[error("{word:?} is neither a DNS name nor an IP address")]
    InvalidName { word: String },
    #[error(
        "{first} and {second} would share a port, because each node uses {PORTS} consecutive ports: name each node once"
    )]
    SharedPort { first: String, second: String },
    #[error(
        "{public} cannot reach {private} from another host: name each node as the other nodes reach it"
    )]
    Unreachable { public: String, private: String },
}

impl Node {
    pub(super) fn client_address(&self) -> String {
        self.address(self.port)
    }

    pub(super) fn controller_address(&self) -> String {
        self.address(self.port + 1)
    }

    /// The addresses of the client, controller and inter-broker listeners.
    pub(super) fn advertised(&self) -> [String; 3] {
        [0, 1, 2].map(|offset| self.address(self.port + offset))
    }

    /// The same listeners on all interfaces, because a host behind NAT cannot bind its public address. A node on a loopback
    /// address stays private.
    pub(super) fn bound(&self) -> [String; 3] {
        match self.is_loopback() {
            true => self.advertised(),
            false => [0, 1, 2].map(|offset| format!(":{}", self.port + offset)),
        }
    }

    /// The directory of the node's files. Its name has no colon, which scp would take for a host.
    pub(super) fn directory(&self) -> PathBuf {
        let host = self.host.replace(':', "-");
        match self.port {
            DEFAULT_PORT => host.into(),
            port => format!("{host}_{port}").into(),
        }
    }

    fn is_loopback(&self) -> bool {
        self.host == "localhost" || self.host.parse().is_ok_and(|it: IpAddr| it.is_loopback())
    }

    fn address(&self, port: u16) -> String {
        match self.host.contains(':') {
            true => format!("[{}]:{port}", self.host),
            false => format!("{}:{port}", self.host),
        }
    }
}

/// Each argument may list several nodes, separated by commas or blanks.
pub(super) fn parse(arguments: &[String]) -> Result<Vec<Node>, HostError> {
    let is_separator = |c: char| c == ',' || c.is_whitespace() || c == '\u{feff}';
    let words = arguments.iter().flat_map(|it| it.split(is_separator));
    let mut nodes: Vec<Node> = Vec::new();
    for word in words.filter(|it| !it.is_empty()) {
        let node = parse_node(word)?;
        let mut neighbors = nodes.iter().filter(|it| it.host == node.host);
        if let Some(other) = neighbors.find(|it| it.port.abs_diff(node.port) < PORTS) {
            return Err(HostError::SharedPort {
                first: other.client_address(),
                second: node.client_address(),
            });
        }
        if nodes.len() == NODES_MAX {
            return Err(HostError::TooManyNodes);
        }
        nodes.push(node);
    }
    match nodes.is_empty() {
        true => Err(HostError::NoNodes),
        false => Ok(nodes),
    }
}

/// A node on another host would look for a loopback node on its own host.
pub(super) fn check_reachable(nodes: &[Node]) -> Result<(), HostError> {
    let [private, public] =
        [true, false].map(|wanted| nodes.iter().find(|it| it.is_loopback() == wanted));
    match private.zip(public) {
        Some((private, public)) => Err(HostError::Unreachable {
            public: public.host.clone(),
            private: private.host.clone(),
        }),
        None => Ok(()),
    }
}

fn parse_node(word: &str) -> Result<Node, HostError> {
    if word.contains(['/', '@']) {
        return Err(HostError::Url { word: word.into() });
    }
    let (host, port) = match word.rsplit_once(':') {
        Some(_) if word.ends_with(']') || word.parse::<Ipv6Addr>().is_ok() => (word, None),
        Some((host, port)) => (host, Some(port)),
        None => (word, None),
    };
    let port = port.map_or(Some(DEFAULT_PORT), |it| it.parse().ok());
    let port = port.filter(|it| (1..=CLIENT_PORT_MAX).contains(it));
    let port = port.ok_or_else(|| HostError::InvalidPort { word: word.into() })?;
    let bare = host.strip_prefix('[').and_then(|it| it.strip_suffix(']'));
    let host = match bare.unwrap_or(host).parse::<IpAddr>() {
        Ok(address) if address.is_unspecified() => {
            return Err(HostError::UnspecifiedAddress { word: word.into() });
        }
        Ok(address) => address.to_string(),
        Err(_) => dns_name(host).ok_or_else(|| HostError::InvalidName { word: word.into() })?,
    };
    Ok(Node { host, port })
}

fn dns_name(text: &str) -> Option<String> {
    let name = text.strip_suffix('.').unwrap_or(text).to_ascii_lowercase();
    let is_label = |label: &str| {
        (1..=LABEL_BYTES_MAX).contains(&label.len())
            && !label.starts_with('-')
            && !label.ends_with('-')
            && (label.bytes()).all(|it| it.is_ascii_alphanumeric() || b"-_".contains(&it))
    };
    // A name that ends with a number is a mistyped IP address.
    let is_number = |label: &str| label.bytes().all(|it| it.is_ascii_digit());
    let is_valid = name.len() <= NAME_BYTES_MAX
        && name.split('.').all(is_label)
        && !name.rsplit('.').next().is_some_and(is_number);
    is_valid.then_some(name)
}
