//! Compares the addresses at which other nodes look for this node with those on which it listens.

use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::time::Duration;

use super::problems::Problems;
use crate::boot::address::{host_name, preferred};
use crate::io::dial::dial;
use crate::io::resolver::{self, resolve_address};
use crate::limits::CONTROLLER_SILENCE_MS_MAX;
use crate::metadata::config::{BrokerConfig, Listener};

/// Where an address is.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Location {
    ThisHost,
    OtherHost,
    /// In Kubernetes, the name of a pod may resolve only once the pod runs.
    Unresolved,
}

/// Says whether an address belongs to this host. Tests replace it, because their host may have any address.
type IsLocal = fn(IpAddr) -> bool;

impl Location {
    fn of(address: &str, is_local: IsLocal) -> Location {
        match &resolve(address)[..] {
            [] => Location::Unresolved,
            found if found.iter().any(|it| is_local(it.ip())) => Location::ThisHost,
            _ => Location::OtherHost,
        }
    }
}

/// The addresses of this node's controller.
pub(super) struct OwnAddress<'a> {
    config: &'a BrokerConfig,
    listener: &'a Listener,
    /// `None` if the listener's host does not resolve, which prevents the start.
    bound: Option<SocketAddr>,
    pub advertised: Listener,
    is_local: IsLocal,
}

impl OwnAddress<'_> {
    /// `None` unless the node is a controller of a cluster.
    pub(super) fn of(config: &BrokerConfig) -> Option<OwnAddress<'_>> {
        let voter = config.voter()?;
        let (listener, mut advertised) =
            (voter.listeners.first()?, voter.advertised.first()?.clone());
        if advertised.host.is_empty() {
            advertised.host = host_name();
        }
        let host = Some(&*listener.host).filter(|it| !it.is_empty());
        let bound = resolver::resolve(host.unwrap_or("0.0.0.0"), listener.port);
        Some(OwnAddress {
            config,
            listener,
            bound: bound.and_then(preferred).ok(),
            advertised,
            is_local,
        })
    }

    pub(super) fn locate(&self, address: &str) -> Location {
        Location::of(address, self.is_local)
    }

    /// True if a connection from this host to the address reaches the controller listener.
    pub(super) fn is_reached_at(&self, address: &str) -> bool {
        let is_local = self.is_local;
        let reaches = |bound: SocketAddr, it: &SocketAddr| {
            it.port() == bound.port()
                && (it.ip() == bound.ip() || bound.ip().is_unspecified() && is_local(it.ip()))
        };
        self.bound
            .is_some_and(|bound| resolve(address).iter().any(|it| reaches(bound, it)))
    }

    /// True if the address stands for this node, whether it works or not.
    pub(super) fn is_named_by(&self, address: &str) -> bool {
        address == self.advertised.address() || self.is_reached_at(address)
    }

    pub(super) fn check(&self, problems: &mut Problems) {
        if let Some(bound) = self
            .bound
            .filter(|it| it.port() != 0 && self.advertised.port != 0)
        {
            self.check_advertised(bound, problems);
            self.check_loopback(bound, problems);
        }
    }

    fn check_advertised(&self, bound: SocketAddr, problems: &mut Problems) {
        let (address, port) = (self.advertised.address(), self.advertised.port);
        if self.is_reached_at(&address) {
            return;
        }
        let (listener, setting) = (self.listener, self.advertising_setting());
        let mismatch =
            format!("{setting} lists {address} for this controller, but it listens on {listener}");
        let advice = format!("correct {setting} or listeners");
        let location = self.locate(&address);
        let mut for_clients = self.config.listeners.iter();
        if let Some(other) = for_clients.find(|it| it.port == port && port != bound.port()) {
            let name = &other.name;
            let problem =
                format!("{mismatch}. Port {port} is the listener {name} for clients: {advice}");
            problems.obstacles.push(problem);
        } else if location == Location::Unresolved {
            problems.warnings.push(format!(
                "{setting} lists {address} for this controller, but that name does not resolve on this host: the node waits until it does"
            ));
        } else if location == Location::ThisHost || port != bound.port() {
            // A proxy on this host, or a port mapping outside of it, may lead to the listener.
            let patience = Duration::from_millis(CONTROLLER_SILENCE_MS_MAX);
            match location == Location::ThisHost && dial(&*resolve(&address), patience).is_err() {
                true => problems
                    .obstacles
                    .push(format!("{mismatch}, so no node would reach it: {advice}")),
                false => problems.warnings.push(format!(
                    "{mismatch}: unless that port is forwarded, {advice}"
                )),
            }
        }
    }

    fn check_loopback(&self, bound: SocketAddr, problems: &mut Problems) {
        if !bound.ip().is_loopback() && !self.advertised.is_loopback() {
            return;
        }
        let Some(remote) = remote_controller(self.config, self.is_local) else {
            return;
        };
        problems.obstacles.push(match bound.ip().is_loopback() {
            true => format!(
                "the controller listener {} is on the loopback address {}, but the controller {remote} is on another host: use an \
                 address of this host in listeners, and check /etc/hosts",
                self.listener,
                bound.ip()
            ),
            false => format!(
                "this controller advertises {}, but the controller {remote} is on another host: use an address of this host in {}",
                self.advertised.address(),
                self.advertising_setting()
            ),
        });
    }

    fn advertising_setting(&self) -> &'static str {
        match self.config.controllers.is_empty() {
            true => "advertised.listeners",
            false => "controller.quorum.voters",
        }
    }
}

/// Warns of a broker that brokers on other hosts cannot reach. The cluster may have no such brokers.
pub(super) fn check_inter_broker(
    config: &BrokerConfig,
    is_local: IsLocal,
    problems: &mut Problems,
) {
    let mut listeners = config.advertised_listeners.iter().chain(&config.listeners);
    let own = listeners.find(|it| it.name == config.inter_broker_listener);
    if let Some(own) = own.filter(|it| it.is_loopback() && !config.is_alone())
        && let Some(remote) = remote_controller(config, is_local)
    {
        problems.warnings.push(format!(
            "the inter-broker listener advertises {own}, but the controller {remote} is on another host. Brokers on other hosts \
             cannot copy partitions from this one: use an address of this host in advertised.listeners"
        ));
    }
}

fn remote_controller(config: &BrokerConfig, is_local: IsLocal) -> Option<&String> {
    let mut addresses = config.bootstrap_controllers.iter();
    addresses.find(|it| Location::of(it, is_local) == Location::OtherHost)
}

fn resolve(address: &str) -> Vec<SocketAddr> {
    resolve_address(address).unwrap_or_default()
}

/// Only an address of this host can be bound.
pub(super) fn is_local(ip: IpAddr) -> bool {
    ip.is_loopback() || UdpSocket::bind((ip, 0)).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// None of these cases opens a socket.
    #[test]
    fn addresses_that_other_hosts_cannot_reach_are_found() {
        let (local, remote) = (
            "1@localhost:9093,2@192.0.2.2:9093",
            "1@192.0.2.1:9093,2@192.0.2.2:9093",
        );
        for (host, voters, obstacle, warning) in [
            ("", remote, "", ""),
            ("127.0.0.1", remote, "on the loopback address 127.0.0.1", ""),
            ("", local, "advertises localhost:9093", ""),
            (
                "",
                "1@192.0.2.1:9092,2@192.0.2.2:9092",
                "the listener PLAINTEXT for clients",
                "",
            ),
            (
                "",
                "1@192.0.2.1:19093,2@192.0.2.2:19093",
                "",
                "unless that port is forwarded",
            ),
        ] {
            let (config, _) = BrokerConfig::parse(&[
                (
                    "listeners",
                    &format!("PLAINTEXT://:9092,CONTROLLER://{host}:9093"),
                ),
                ("advertised.listeners", "PLAINTEXT://localhost:9092"),
                ("controller.listener.names", "CONTROLLER"),
                ("controller.quorum.voters", voters),
            ])
            .unwrap();
            let mut problems = Problems::default();
            let mut own = OwnAddress::of(&config).unwrap();
            own.is_local = |it| it.is_loopback();
            own.check(&mut problems);
            for (found, expected) in [
                (&problems.obstacles, obstacle),
                (&problems.warnings, warning),
            ] {
                assert_eq!(
                    found.len(),
                    usize::from(!expected.is_empty()),
                    "{problems:?}"
                );
                assert!(found.concat().contains(expected), "{problems:?}");
            }
            check_inter_broker(&config, own.is_local, &mut problems);
            assert!(
                problems
                    .warnings
                    .concat()
                    .contains("advertises PLAINTEXT://localhost:9092")
            );
        }
    }
}
