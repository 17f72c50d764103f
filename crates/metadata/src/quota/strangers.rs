//! The connections of a shard that have not finished their TLS handshake or their login.
//!
//! If they are too many, the oldest one of the address with the most must go. To refuse new ones instead would let a few
//! silent connections lock everyone out.

use core::net::{IpAddr, Ipv6Addr};
use std::collections::{BTreeMap, BTreeSet};

/// The connections by their ids, which grow. Each has a weight: 1, or the bytes that it may hold.
#[derive(Default, Debug)]
pub struct Strangers {
    connections: BTreeMap<u64, (IpAddr, usize)>,
    by_source: BTreeMap<IpAddr, Source>,
    /// The sources, by their weights. Among equals, that with the oldest connection is last.
    ranks: BTreeSet<(usize, u64, IpAddr)>,
    weight: usize,
}

#[derive(Default, Debug)]
struct Source {
    ids: BTreeSet<u64>,
    weight: usize,
}

impl Strangers {
    /// Adds a connection. Returns the one to close if more than `max` are left.
    pub fn add(&mut self, id: u64, address: IpAddr, max: usize) -> Option<(u64, IpAddr)> {
        self.weigh(id, address, 1);
        self.take_excess(max)
    }

    /// Adds a connection, or raises its weight to this one.
    #[doc(hidden)]
    pub fn weigh(&mut self, id: u64, address: IpAddr, weight: usize) {
        let (source, known) = self.connections.entry(id).or_insert((source(address), 0));
        let (source, more) = (*source, weight.saturating_sub(*known));
        *known += more;
        self.weight += more;
        self.change(source, |it| {
            it.ids.insert(id);
            it.weight += more;
        });
    }

    /// Removes and returns a connection to close, if all together weigh more than `max`.
    #[doc(hidden)]
    pub fn take_excess(&mut self, max: usize) -> Option<(u64, IpAddr)> {
        let (_, age, source) = *self.ranks.last().filter(|_| self.weight > max)?;
        let oldest = u64::MAX - age;
        self.remove(oldest);
        Some((oldest, source))
    }

    /// Removes a connection that has logged in or ended, if it is still here.
    pub fn remove(&mut self, id: u64) {
        if let Some((source, weight)) = self.connections.remove(&id) {
            self.weight -= weight;
            self.change(source, |it| {
                it.ids.remove(&id);
                it.weight -= weight;
            });
        }
    }

    /// The weight of all, and the source with the most.
    #[doc(hidden)]
    pub fn weight(&self) -> (usize, Option<IpAddr>) {
        (self.weight, self.ranks.last().map(|(_, _, source)| *source))
    }

    fn change(&mut self, address: IpAddr, change: impl FnOnce(&mut Source)) {
        let rank = |it: &Source| Some((it.weight, u64::MAX - it.ids.first()?, address));
        let mut source = self.by_source.remove(&address).unwrap_or_default();
        if let Some(old) = rank(&source) {
            self.ranks.remove(&old);
        }
        change(&mut source);
        if let Some(new) = rank(&source) {
            self.ranks.insert(new);
            self.by_source.insert(address, source);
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

#[test]
fn the_source_with_the_most_bytes_makes_room() {
    let [office, flood] = [1, 2].map(|host| IpAddr::from([10, 0, 0, host]));
    let mut strangers = Strangers::default();
    (0..5).for_each(|id| strangers.weigh(id, office, 10));
    // A connection counts with its largest request, because a login keeps earlier messages.
    for (id, bytes) in [(5, 20), (5, 30), (5, 10), (6, 20)] {
        strangers.weigh(id, flood, bytes);
        assert_eq!(strangers.take_excess(100), None);
    }
    strangers.weigh(7, flood, 45);
    let closed = Vec::from_iter(std::iter::from_fn(|| strangers.take_excess(100)));
    assert_eq!(closed, [(5, flood), (6, flood)]);
    assert_eq!(strangers.weight, 95);
}
