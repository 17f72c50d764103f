//! The limits on connections, and the counts that all cores share (Kafka's `ConnectionQuotas`).

use core::net::IpAddr;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

use thiserror::Error;

use super::ConnectionLimits;
use super::budget::{Budget, Charge, Payer, with_reserve};
use super::limit::Usage;

use crate::base::lock;

/// The limit that a new connection would exceed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum Excess {
    #[error("the broker already has {0} connections: raise max.connections")]
    Broker(usize),
    #[error("its listener already has {0} connections: raise max.connections of that listener")]
    Listener(usize),
    #[error(
        "its IP address has reached the limit of {0} connections: raise max.connections.per.ip or its override"
    )]
    Address(usize),
}

/// The numbers of open connections, and of their share sessions.
#[derive(Debug, Default)]
pub struct ConnectionCounts(Mutex<Counts>);

#[derive(Debug, Default)]
struct Counts {
    all: usize,
    /// The connections that `max.connections` has refused.
    refusals: u64,
    by_listener: BTreeMap<Arc<str>, usize>,
    by_address: BTreeMap<IpAddr, usize>,
    share_sessions: Budget,
}

/// A connection counts until this is dropped.
#[derive(Debug)]
pub struct Counted {
    counts: Arc<ConnectionCounts>,
    listener: Arc<str>,
    address: IpAddr,
}

impl ConnectionCounts {
    /// Counts a new connection. `of_hosts` has the addresses of the host names in the limits.
    ///
    /// # Errors
    /// The limit that it would exceed. It does not count then.
    pub fn admit(
        self: &Arc<Self>,
        limits: &ConnectionLimits,
        of_hosts: &BTreeMap<IpAddr, usize>,
        listener: &Arc<str>,
        address: IpAddr,
    ) -> Result<Counted, Excess> {
        let address = address.to_canonical();
        let own = limits.addresses.get(&address).or(of_hosts.get(&address));
        let address_max = own.copied().unwrap_or(limits.per_address);
        let mut counts = self.lock();
        let of_address = counts.by_address.get(&address).copied().unwrap_or(0);
        let of_listener = counts.by_listener.get(listener).copied().unwrap_or(0);
        if of_address >= address_max {
            return Err(Excess::Address(address_max));
        }
        if counts.all >= limits.of_broker(listener).open {
            counts.refusals += 1;
            return Err(Excess::Broker(counts.all));
        }
        if of_listener >= limits.of_listener(listener).open {
            return Err(Excess::Listener(of_listener));
        }
        counts.all += 1;
        counts.by_address.insert(address, of_address + 1);
        counts.by_listener.insert(listener.clone(), of_listener + 1);
        Ok(Counted {
            counts: self.clone(),
            listener: listener.clone(),
            address,
        })
    }

    /// The use of `max.connections`.
    #[doc(hidden)]
    pub fn usage(&self, max: usize) -> Usage {
        let counts = self.lock();
        Usage {
            used: counts.all,
            max,
            refusals: counts.refusals,
            ..Usage::default()
        }
    }

    /// Counts a share session until the result is dropped. One principal may have `max` of them, as in Kafka. Others then get
    /// a reserve.
    #[doc(hidden)]
    pub fn admit_share_session(&self, payer: &Payer, max: usize) -> Option<Charge> {
        let budget = &self.lock().share_sessions;
        budget.set_max(with_reserve(max));
        budget.admits(payer, 1).then(|| budget.charge(payer, 1))
    }

    #[doc(hidden)]
    pub fn share_sessions(&self) -> Usage {
        self.lock().share_sessions.usage()
    }

    fn lock(&self) -> MutexGuard<'_, Counts> {
        lock(&self.0)
    }
}

impl Counted {
    /// The name of the listener that accepted the connection.
    pub fn listener(&self) -> &Arc<str> {
        &self.listener
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        let mut counts = self.counts.lock();
        counts.all -= 1;
        count_down(&mut counts.by_listener, &self.listener);
        count_down(&mut counts.by_address, &self.address);
    }
}

/// A key without connections needs no memory.
fn count_down<K: Ord>(counts: &mut BTreeMap<K, usize>, key: &K) {
    match counts.get_mut(key) {
        Some(count) if *count > 1 => *count -= 1,
        _ => drop(counts.remove(key)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::quota::Limits;

    fn address(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    #[test]
    fn an_address_has_its_override_or_the_default() {
        let limits = ConnectionLimits {
            per_address: 1,
            addresses: [(address("10.0.0.2"), 2), (address("10.0.0.3"), 0)].into(),
            ..ConnectionLimits::default()
        };
        let of_hosts = [(address("10.0.0.4"), 3)].into();
        let counts = Arc::<ConnectionCounts>::default();
        let admit = |from| counts.admit(&limits, &of_hosts, &"A".into(), address(from));
        for (from, max) in [
            ("10.0.0.1", 1),
            ("10.0.0.2", 2),
            ("::ffff:10.0.0.2", 2),
            ("10.0.0.3", 0),
            ("10.0.0.4", 3),
        ] {
            let _open: Vec<_> = (0..max).map(|_| admit(from).unwrap()).collect();
            assert_eq!(admit(from).unwrap_err(), Excess::Address(max), "{from}");
        }
        assert!(counts.lock().by_address.is_empty());
    }

    #[test]
    fn a_full_broker_still_admits_other_brokers() {
        let open = |open| Limits {
            open,
            ..Limits::default()
        };
        let limits = ConnectionLimits {
            broker: open(2),
            listeners: [("SMALL".to_owned(), open(1)), ("IN".to_owned(), open(1))].into(),
            protected: Some("IN".to_owned()),
            per_address: 10,
            ..ConnectionLimits::default()
        };
        let counts = Arc::<ConnectionCounts>::default();
        let admit = |to: &str| counts.admit(&limits, &BTreeMap::new(), &to.into(), address("::1"));
        let small = admit("SMALL").unwrap();
        assert_eq!(admit("SMALL").unwrap_err(), Excess::Listener(1));
        let other = admit("OUT").unwrap();
        assert_eq!(admit("OUT").unwrap_err(), Excess::Broker(2));
        let _broker = admit("IN").unwrap();
        assert_eq!(admit("IN").unwrap_err(), Excess::Listener(1));
        assert_eq!((counts.usage(2).used, counts.usage(2).refusals), (3, 1));
        drop((small, other));
        assert!(admit("SMALL").is_ok());
    }
}
