//! The addresses that the broker listens on, and those that it advertises to clients.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener};
use std::thread;
use std::time::{Duration, Instant};
use std::{fs, io};

use thiserror::Error;

use crate::control::voter::VoterSocket;
use crate::io::listener::{BoundListener, ListenOptions, bind_group, bind_group_for_both_families};
use crate::io::port_holder;
use crate::io::resolver::{resolve, resolve_address};
use crate::metadata::config::{BrokerConfig, Listener};
use crate::metadata::{Broker, Endpoint, PLAINTEXT};
use crate::net::settings::Variables;

/// How long the start retries an address that is in use.
const TAKEN_PATIENCE: Duration = Duration::from_secs(1);

/// The further time if no visible process has the address. On a busy host, freeing a ring can take more than a second.
const OWNERLESS_PATIENCE: Duration = Duration::from_secs(9);

const TAKEN_PAUSE: Duration = Duration::from_millis(20);

/// The reasons why an address cannot be used.
#[derive(Debug, Error)]
pub enum AddressError {
    /// The name cannot be resolved, or the text is not an address.
    #[error("cannot resolve the address {address} in {place}: {why}")]
    Unresolved {
        address: String,
        /// The setting or flag with the address.
        place: &'static str,
        why: io::Error,
    },
    /// The port is in use or not allowed.
    #[error(
        "{0}: stop the program that uses it, or choose another address with --listen (port 0 selects a free port)"
    )]
    Bind(io::Error),
    /// The address of the admin server is in use or not allowed.
    #[error(
        "cannot listen on {address} for the admin server: {why}: choose another address with --admin (port 0 selects a free port)"
    )]
    BindAdmin { address: SocketAddr, why: io::Error },
    #[doc(hidden)]
    #[error(
        "cannot open the controller's listener {listener}: {why}: choose another address in listeners"
    )]
    BindController { listener: String, why: io::Error },
    #[doc(hidden)]
    #[error(
        "the listener {0} would serve both clients and controllers: set controller.listener.names={0}"
    )]
    UnnamedControllerListener(String),
    /// The ports of the cores do not exist. They follow the listener's port.
    #[error(
        "--advertise per-core needs the ports from {first} to {last}, one for each core: choose a lower port with --listen (port 0 \
         selects free ports)"
    )]
    NoPorts {
        /// The port of the first core.
        first: u32,
        /// The port of the last core.
        last: u32,
    },
    /// Clients cannot connect to an address like 0.0.0.0.
    #[error(
        "clients cannot connect to the address {0}: advertise another one with --advertise HOST:PORT"
    )]
    Unroutable(String),
}

/// The requested addresses.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Addresses {
    /// The listeners for clients, each with its address.
    kafka: Vec<(Listener, SocketAddr)>,
    /// The same for controllers.
    controller: Vec<(Listener, SocketAddr)>,
    /// The address of the admin server.
    admin: SocketAddr,
    /// True if 0.0.0.0 does not include IPv6.
    is_ipv4_only: bool,
    pub(super) ownerless_patience: Duration,
}

/// The sockets of a listener.
pub(crate) struct ListenerSockets {
    listener: Listener,
    /// The address that all shards share, with the actual port.
    pub address: SocketAddr,
    /// One for each shard, on that address.
    pub shared: Vec<BoundListener>,
    /// One for each shard, on a port of its own. Empty unless cores are advertised as nodes.
    pub cores: Vec<BoundListener>,
}

impl ListenerSockets {
    /// The listener's name, in capitals.
    pub(crate) fn name(&self) -> &str {
        &self.listener.name
    }
}

impl Addresses {
    pub(crate) fn resolve(config: &BrokerConfig, admin: &str) -> Result<Addresses, AddressError> {
        let look_up_listener = |listener: &Listener| {
            let host = match listener.host.as_str() {
                "" => "0.0.0.0",
                host => host,
            };
            Ok((
                listener.clone(),
                look_up(&format!("{host}:{}", listener.port), "listeners")?,
            ))
        };
        let kafka: Result<_, AddressError> =
            config.listeners.iter().map(look_up_listener).collect();
        let of_voter = config.voter().into_iter().flat_map(|it| &it.listeners);
        // Otherwise, the node would report that its own process has taken the port.
        let mut fixed = of_voter.clone().filter(|it| it.port != 0);
        if let Some(both) = fixed.find(|it| config.listeners.contains(it)) {
            return Err(AddressError::UnnamedControllerListener(both.name.clone()));
        }
        Ok(Addresses {
            kafka: kafka?,
            controller: of_voter
                .map(look_up_listener)
                .collect::<Result<_, AddressError>>()?,
            admin: look_up(admin, "--admin")?,
            is_ipv4_only: java_prefers_ipv4(),
            ownerless_patience: OWNERLESS_PATIENCE,
        })
    }

    /// Binds the sockets of all listeners, for this number of shards.
    pub(crate) fn bind_kafka(
        &self,
        shards: usize,
        per_core: bool,
        options: ListenOptions,
    ) -> Result<Vec<ListenerSockets>, AddressError> {
        let bind = |(listener, address): &(Listener, SocketAddr)| {
            let shared = self.bind(*address, shards, options)?;
            let first = shared.first().ok_or(io::ErrorKind::InvalidInput.into());
            let bound = first.and_then(BoundListener::local_address);
            Ok(ListenerSockets {
                listener: listener.clone(),
                address: SocketAddr::new(address.ip(), bound.map_err(AddressError::Bind)?.port()),
                shared,
                cores: match per_core {
                    true => self.bind_cores(*address, shards, options)?,
                    false => Vec::new(),
                },
            })
        };
        self.kafka.iter().map(bind).collect()
    }

    /// Binds one socket for each shard, each to its own port. These are the ports after the shared one, or free ones if the
    /// shared port is 0.
    fn bind_cores(
        &self,
        shared: SocketAddr,
        shards: usize,
        options: ListenOptions,
    ) -> Result<Vec<BoundListener>, AddressError> {
        let ports = match shared.port() {
            0 => vec![0; shards],
            port => ports_behind(port, shards)?,
        };
        let mut sockets = Vec::new();
        for port in ports {
            sockets.extend(self.bind(SocketAddr::new(shared.ip(), port), 1, options)?);
        }
        Ok(sockets)
    }

    fn bind(
        &self,
        address: SocketAddr,
        count: usize,
        options: ListenOptions,
    ) -> Result<Vec<BoundListener>, AddressError> {
        // Two listeners may share a port if each has its own family.
        let has_twin = |(_, it): &(Listener, SocketAddr)| {
            it.is_ipv6() && it.port() == address.port() && it.port() != 0
        };
        let bind = if self.is_ipv4_only || self.kafka.iter().any(has_twin) {
            bind_group
        } else {
            bind_group_for_both_families
        };
        let bound = patiently(address, self.ownerless_patience, || {
            bind(address, count, options)
        });
        bound.map_err(|why| AddressError::Bind(by_whom(why, address)))
    }

    /// Binds the admin server's socket. Also returns its address, with the actual port.
    pub(crate) fn bind_admin(&self) -> Result<(TcpListener, SocketAddr), AddressError> {
        let address = self.admin;
        let socket = self
            .bind_plain(address)
            .map_err(|why| AddressError::BindAdmin { address, why })?;
        let port = socket.local_addr().map_err(AddressError::Bind)?.port();
        Ok((socket, SocketAddr::new(address.ip(), port)))
    }

    /// Binds a socket of the registry, of the proxy or of a metrics port.
    pub(crate) fn bind_service(
        &self,
        listener: &Listener,
    ) -> io::Result<(TcpListener, SocketAddr)> {
        let host = if listener.host.is_empty() {
            "0.0.0.0"
        } else {
            &listener.host
        };
        let address = preferred(resolve(host, listener.port)?)?;
        let socket = self.bind_plain(address)?;
        let port = socket.local_addr()?.port();
        Ok((socket, SocketAddr::new(address.ip(), port)))
    }

    /// Binds the sockets of the node's controller, each with the address at which others reach it.
    pub(crate) fn bind_controller(
        &self,
        config: &BrokerConfig,
    ) -> Result<Vec<VoterSocket>, AddressError> {
        let advertised = config.voter().into_iter().flat_map(|it| &it.advertised);
        let bind = |((listener, address), told): (&(Listener, SocketAddr), &Listener)| {
            let failed = |why| AddressError::BindController {
                listener: listener.to_string(),
                why,
            };
            let socket = self.bind_plain(*address).map_err(failed)?;
            let mut advertised = told.clone();
            if told.port == 0 {
                advertised.port = socket.local_addr().map_err(failed)?.port();
            }
            if told.host.is_empty() {
                advertised.host = host_name();
            }
            Ok(VoterSocket { socket, advertised })
        };
        self.controller.iter().zip(advertised).map(bind).collect()
    }

    /// Binds a socket that no shard serves.
    pub(super) fn bind_plain(&self, address: SocketAddr) -> io::Result<TcpListener> {
        // Probes come to a pod's first address, which may be of IPv6. A kernel without IPv6 lacks the file.
        let v6_only = fs::read_to_string("/proc/sys/net/ipv6/bindv6only");
        let has_both = !self.is_ipv4_only && v6_only.is_ok_and(|it| it.trim() == "0");
        let mut addresses = vec![address];
        if has_both && address.ip() == Ipv4Addr::UNSPECIFIED {
            addresses.insert(0, (Ipv6Addr::UNSPECIFIED, address.port()).into());
        }
        patiently(address, self.ownerless_patience, || {
            TcpListener::bind(&addresses[..])
        })
        .map_err(|why| match why.kind() {
            io::ErrorKind::AddrInUse => {
                by_whom(io::Error::new(why.kind(), "it is in use"), address)
            }
            _ => why,
        })
    }
}

/// True if the options for Kafka's JVM have kept it off IPv6. A firewall may rely on that.
fn java_prefers_ipv4() -> bool {
    let properties = Variables::of_process().java();
    let value = properties.get("java.net.preferIPv4Stack");
    value.is_some_and(|it| it.eq_ignore_ascii_case("true"))
}

/// This node, with the addresses for its clients.
pub(crate) fn advertised(
    config: &BrokerConfig,
    listeners: &[ListenerSockets],
) -> Result<Broker, AddressError> {
    let endpoint = |sockets: &ListenerSockets| {
        let ports: io::Result<Vec<u16>> = sockets
            .cores
            .iter()
            .map(|core| Ok(core.local_address()?.port()))
            .collect();
        let ports = ports.map_err(AddressError::Bind)?;
        endpoint(config, &sockets.listener, sockets.address.port(), ports)
    };
    let endpoints: Result<_, AddressError> = listeners.iter().map(endpoint).collect();
    Ok(Broker {
        id: config.node_id,
        endpoints: endpoints?,
        rack: config.broker_rack.clone(),
    })
}

/// The address of a listener for clients: the advertised one, or else the one it listens on. Port 0 is replaced by the
/// actual port. The ports of the cores follow the advertised port.
fn endpoint(
    config: &BrokerConfig,
    listener: &Listener,
    port: u16,
    core_ports: Vec<u16>,
) -> Result<Endpoint, AddressError> {
    let mut advertised = config.advertised_listeners.iter();
    let told = advertised.find(|told| told.name == listener.name);
    let told = told.unwrap_or(listener);
    let host = match told.host.as_str() {
        "" => host_name(),
        "0.0.0.0" | "::" => return Err(AddressError::Unroutable(told.host.clone())),
        host => host.to_owned(),
    };
    let core_ports = match told.port {
        0 => core_ports,
        same if same == listener.port => core_ports,
        other => ports_behind(other, core_ports.len())?,
    };
    Ok(Endpoint {
        listener: listener.name.clone(),
        security_protocol: config
            .security(&listener.name)
            .map_or(PLAINTEXT, |it| it.protocol.code()),
        host,
        port: if told.port == 0 { port } else { told.port },
        core_ports,
    })
}

/// The ports of the cores, which follow the shared port.
fn ports_behind(shared: u16, cores: usize) -> Result<Vec<u16>, AddressError> {
    let first = u32::from(shared) + 1;
    let last = u32::from(shared) + u32::try_from(cores).unwrap_or(u32::MAX >> 1);
    let ports = (first..=last).map(u16::try_from).collect::<Result<_, _>>();
    ports.map_err(|_| AddressError::NoPorts { first, last })
}

/// Binds, and retries for a while if the address is in use. After a process was killed, the kernel frees its rings with
/// a delay, and until then they keep its sockets open.
fn patiently<T>(
    address: SocketAddr,
    ownerless_patience: Duration,
    bind: impl Fn() -> io::Result<T>,
) -> io::Result<T> {
    match retry_for(TAKEN_PATIENCE, &bind) {
        Err(error)
            if error.kind() == io::ErrorKind::AddrInUse
                && port_holder::holder(address).is_none() =>
        {
            retry_for(ownerless_patience, &bind)
        }
        bound => bound,
    }
}

fn retry_for<T>(patience: Duration, bind: impl Fn() -> io::Result<T>) -> io::Result<T> {
    let deadline = Instant::now() + patience;
    loop {
        match bind() {
            Err(error) if error.kind() == io::ErrorKind::AddrInUse && Instant::now() < deadline => {
                thread::sleep(TAKEN_PAUSE);
            }
            bound => return bound,
        }
    }
}

/// Adds the process that uses the address to the error.
fn by_whom(error: io::Error, address: SocketAddr) -> io::Error {
    if error.kind() != io::ErrorKind::AddrInUse {
        return error;
    }
    let holder = port_holder::holder(address);
    let holder = holder
        .as_deref()
        .unwrap_or("another user's process, or as the local port of an outgoing connection");
    io::Error::new(error.kind(), format!("{error} by {holder}"))
}

fn look_up(address: &str, place: &'static str) -> Result<SocketAddr, AddressError> {
    let found = resolve_address(address).and_then(preferred);
    found.map_err(|why| AddressError::Unresolved {
        address: address.to_owned(),
        place,
        why,
    })
}

/// The address that Java takes for a name: the first one of IPv4, if it has any. Java's clients try only that family.
pub(super) fn preferred(found: impl IntoIterator<Item = SocketAddr>) -> io::Result<SocketAddr> {
    let none = || {
        io::Error::new(
            io::ErrorKind::NotFound,
            "the host name does not resolve to an address",
        )
    };
    found
        .into_iter()
        .min_by_key(SocketAddr::is_ipv6)
        .ok_or_else(none)
}

/// The canonical name of this host, as Java finds it. Kafka advertises it if a listener has no host.
pub(super) fn host_name() -> String {
    let short = dns_lookup::get_hostname().unwrap_or_else(|_| "localhost".to_owned());
    let addresses = |name: &str| resolve(name, 0);
    let Ok(own) = addresses(&short).and_then(preferred) else {
        // Kafka does not start then. Clients may know the name all the same.
        return short;
    };
    let leads_back =
        |name: &String| addresses(name).is_ok_and(|all| all.iter().any(|it| it.ip() == own.ip()));
    let name = dns_lookup::lookup_addr(&own.ip()).ok().filter(leads_back);
    name.unwrap_or_else(|| own.ip().to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config(pairs: &[(&str, &str)]) -> BrokerConfig {
        BrokerConfig::parse(pairs).unwrap().0
    }

    #[test]
    fn clients_are_told_where_the_broker_listens_or_is_advertised() {
        for (listeners, advertised, expected) in [
            ("A://127.0.0.1:9", None, Some(("127.0.0.1", 9))),
            ("A://localhost:0", None, Some(("localhost", 77))),
            ("A://0.0.0.0:9", None, None),
            ("A://0.0.0.0:9", Some("A://box:10"), Some(("box", 10))),
            ("A://:9", Some("A://box:0"), Some(("box", 77))),
        ] {
            let map = ("listener.security.protocol.map", "A:PLAINTEXT");
            let mut pairs = vec![("listeners", listeners), map];
            pairs.extend(advertised.map(|told| ("advertised.listeners", told)));
            let config = config(&pairs);
            let endpoint = endpoint(&config, &config.listeners[0], 77, Vec::new());
            let told = endpoint
                .as_ref()
                .ok()
                .map(|endpoint| (endpoint.host.as_str(), endpoint.port));
            assert_eq!(told, expected, "{listeners} {advertised:?}");
        }
    }

    #[test]
    fn the_ports_of_cores_follow_the_one_that_is_advertised() {
        for (listener, advertised, expected) in [
            ("127.0.0.1:9", None, &[31, 32][..]),
            ("127.0.0.1:0", None, &[31, 32]),
            ("127.0.0.1:9", Some("box:0"), &[31, 32]),
            ("127.0.0.1:9", Some("box:9"), &[31, 32]),
            ("127.0.0.1:9", Some("box:40"), &[41, 42]),
            ("127.0.0.1:0", Some("box:40"), &[41, 42]),
        ] {
            let listener = format!("PLAINTEXT://{listener}");
            let advertised = advertised.map(|told| format!("PLAINTEXT://{told}"));
            let mut pairs = vec![("listeners", listener.as_str())];
            pairs.extend(
                advertised
                    .as_deref()
                    .map(|told| ("advertised.listeners", told)),
            );
            let config = config(&pairs);
            let endpoint = endpoint(&config, &config.listeners[0], 77, vec![31, 32]).unwrap();
            assert_eq!(endpoint.core_ports, expected, "{pairs:?}");
        }
        assert_eq!(ports_behind(65_533, 2).unwrap(), [65_534, 65_535]);
        let error = ports_behind(65_533, 3).unwrap_err().to_string();
        assert!(error.contains("from 65534 to 65536"), "{error}");
    }

    #[test]
    fn a_name_means_its_first_address_of_ipv4() {
        for (found, expected) in [
            ("[::1]:1 127.0.0.1:1 127.0.0.2:1", "127.0.0.1:1"),
            ("[::2]:1 [::1]:1", "[::2]:1"),
        ] {
            let found = found.split(' ').map(|it| it.parse().unwrap());
            assert_eq!(preferred(found).unwrap().to_string(), expected);
        }
    }

    #[test]
    fn an_address_that_cannot_be_used_is_told_with_its_place() {
        let error = Addresses::resolve(&config(&[]), "nonsense").unwrap_err();
        let error = error.to_string();
        assert!(
            error.contains("address nonsense in --admin") && !error.contains('\n'),
            "{error}"
        );
    }

    #[test]
    fn each_listener_has_sockets_and_an_address_of_its_own() {
        let config = config(&[
            ("listeners", "IN://127.0.0.1:0,OUT://127.0.0.1:0"),
            ("advertised.listeners", "OUT://box:9"),
            (
                "listener.security.protocol.map",
                "IN:PLAINTEXT,OUT:PLAINTEXT",
            ),
        ]);
        let addresses = Addresses::resolve(&config, "127.0.0.1:0").unwrap();
        let listeners = addresses.bind_kafka(2, true, ListenOptions::default());
        let listeners = listeners.unwrap();
        assert!(
            listeners
                .iter()
                .all(|l| (l.shared.len(), l.cores.len()) == (2, 2))
        );
        let broker = advertised(&config, &listeners).unwrap();
        let [inside, outside] = broker.endpoints.as_slice() else {
            panic!("{broker:?}");
        };
        let port = listeners[0].address.port();
        assert_eq!((&*inside.host, inside.port), ("127.0.0.1", port));
        assert_eq!((&*outside.host, outside.port), ("box", 9));
        assert_eq!(outside.core_ports, [10, 11]);
    }

    #[test]
    fn a_taken_admin_port_is_an_error() {
        let taken = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = taken.local_addr().unwrap().to_string();
        let addresses = Addresses::resolve(&config(&[]), &address).unwrap();
        let error = addresses.bind_admin().unwrap_err().to_string();
        assert!(error.contains("--admin"), "{error}");
    }
}
