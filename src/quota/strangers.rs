//! The connections of a shard that have not finished their TLS handshake or their login.
//!
//! If they are too many, the oldest one of the address with the most must go. To refuse new ones instead would let a few
//! silent connections lock everyone out.

use core::net::{IpAddr, Ipv6Addr};
use std::collections::{BTreeMap, BTreeSet};

/// The connections by their ids, which grow.
#[derive(Default, Debug)]
pub struct Strangers {
    sources: BTreeMap<u64, IpAddr>,
    by_source: BTreeMap<IpAddr, BTreeSet<u64>>,
    /// The sources, by their numbers of connections. Among equals, that with the oldest connection is last.
    ranks: BTreeSet<(usize, u64, IpAddr)>,
}

impl Strangers {
    /// Adds a connection. Returns the one to close if more than `max` are left.
    pub fn add(&mut self, id: u64, address: IpAddr, max: usize) -> Option<(u64, IpAddr)> {
        let source = source(address);
        self.sources.insert(id, source);
        self.change(source, |ids| ids.insert(id));
        let (_, age, source) = *self.ranks.last().filter(|_| self.sources.len() > max)?;
        let oldest = u64::MAX - age;
        self.remove(oldest);
        Some((oldest, source))
    }

    /// Removes a connection that has logged in or ended, if it is still here.
    pub fn remove(&mut self, id: u64) {
        if let Some(source) = self.sources.remove(&id) {
            self.change(source, |ids| ids.remove(&id));
        }
    }

    fn change(&mut self, source: IpAddr, change: impl FnOnce(&mut BTreeSet<u64>) -> bool) {
        let rank = |ids: &BTreeSet<u64>| Some((ids.len(), u64::MAX - ids.first()?, source));
        let mut ids = self.by_source.remove(&source).unwrap_or_default();
        if let Some(old) = rank(&ids) {
            self.ranks.remove(&old);
        }
        change(&mut ids);
        if let Some(new) = rank(&ids) {
            self.ranks.insert(new);
            self.by_source.insert(source, ids);
        }
    }
}

/// With IPv6, one host may have all addresses with the same first 64 bits.
fn source(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
        address => address,
    }
}

#[test]
fn a_flood_closes_its_own_connections() {
    let address = |text: &str| text.parse::<IpAddr>().unwrap();
    let mut strangers = Strangers::default();
    assert_eq!(strangers.add(0, address("10.0.0.1"), 3), None);
    for id in 1..10 {
        let closed = strangers.add(id, address(&format!("2001:db8::{id}")), 3);
        assert_eq!(closed, (id > 2).then(|| (id - 2, address("2001:db8::"))));
    }
    strangers.remove(8);
    assert_eq!(strangers.add(10, address("10.0.0.2"), 3), None);
    let closed = strangers.add(11, address("10.0.0.3"), 3);
    assert_eq!(closed, Some((0, address("10.0.0.1"))));
    (0..12).for_each(|id| strangers.remove(id));
    assert!(strangers.ranks.is_empty() && strangers.by_source.is_empty());
}
