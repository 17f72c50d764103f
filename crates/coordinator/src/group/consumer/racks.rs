//! Gives partitions to members in a rack with one of their replicas (KIP-881).
//!
//! The assignor has decided how many partitions each member gets, and no more of them move than that requires. Racks decide
//! only which ones move, and to whom. The choice is greedy, so it is quick but not always the best one.

use std::collections::{BTreeMap, BTreeSet};

/// A partition, or several that must stay together.
pub(super) struct Unit<'a> {
    /// The racks with a replica.
    pub(super) racks: Vec<&'a str>,
    /// The member that has it so far, if that member may keep it.
    pub(super) previous: Option<usize>,
    /// The member that gets it.
    pub(super) owner: usize,
}

/// Changes the owners, but not the number of units of each. Does nothing if the members' racks have all units, or none.
pub(super) fn prefer_near<'a>(units: &mut [Unit<'a>], rack_of: impl Fn(usize) -> Option<&'a str>) {
    let racks: BTreeSet<&str> = units.iter().filter_map(|it| rack_of(it.owner)).collect();
    let is_near_all = |unit: &Unit<'_>| racks.iter().all(|it| unit.racks.contains(it));
    let is_near_none = |unit: &Unit<'_>| !unit.racks.iter().any(|it| racks.contains(it));
    if units.iter().all(is_near_all) || units.iter().all(is_near_none) {
        return;
    }
    let mut moves = Moves::of(units, &rack_of);
    let is_near = |unit: &Unit<'_>| {
        let rack = unit.previous.and_then(&rack_of);
        rack.is_some_and(|rack| unit.racks.contains(&rack))
    };
    // Units that are far from their member move first. Among them, those with few racks choose first.
    let mut left: Vec<&mut Unit<'a>> = units.iter_mut().collect();
    left.sort_by_key(|unit| (is_near(unit), unit.racks.len()));
    left.retain_mut(|unit| !moves.make(unit, Moves::near));
    left.retain_mut(|unit| !moves.make(unit, Moves::anywhere));
    for unit in left {
        debug_assert!(unit.previous.is_some());
        unit.owner = unit.previous.unwrap_or(unit.owner);
    }
}

/// The moves that are still necessary.
struct Moves<'a> {
    /// The number of units that each member must give up. It is negative for those that get some.
    surplus: BTreeMap<usize, isize>,
    /// The members of each rack, once for each unit that they still get.
    takers: BTreeMap<Option<&'a str>, Vec<usize>>,
}

impl<'a> Moves<'a> {
    fn of(units: &[Unit<'_>], rack_of: impl Fn(usize) -> Option<&'a str>) -> Moves<'a> {
        let mut surplus: BTreeMap<usize, isize> = BTreeMap::new();
        for unit in units {
            *surplus.entry(unit.owner).or_default() -= 1;
            if let Some(previous) = unit.previous {
                *surplus.entry(previous).or_default() += 1;
            }
        }
        // The members of a rack take turns, so that a topic is spread among them.
        let turns = surplus
            .iter()
            .flat_map(|(member, count)| (*count..0).map(|turn| (turn, *member)));
        let mut takers: BTreeMap<_, Vec<usize>> = BTreeMap::new();
        for (_, member) in turns.collect::<BTreeSet<_>>() {
            takers.entry(rack_of(member)).or_default().push(member);
        }
        Moves { surplus, takers }
    }

    /// Moves the unit if its member has too many, and `choose` finds another one.
    fn make(
        &mut self,
        unit: &mut Unit<'a>,
        choose: fn(&mut Self, &Unit<'a>) -> Option<usize>,
    ) -> bool {
        if unit.previous.is_some_and(|it| self.surplus[&it] <= 0) {
            return false;
        }
        let Some(taker) = choose(self, unit) else {
            return false;
        };
        unit.owner = taker;
        if let Some(previous) = unit.previous {
            *self.surplus.entry(previous).or_default() -= 1;
        }
        true
    }

    /// A member in that rack of the unit which lacks the most.
    fn near(&mut self, unit: &Unit<'a>) -> Option<usize> {
        let racks = unit.racks.iter().copied().map(Some);
        self.take(racks.max_by_key(|rack| self.takers.get(rack).map(Vec::len))?)
    }

    fn anywhere(&mut self, _: &Unit<'a>) -> Option<usize> {
        self.take(*self.takers.keys().next()?)
    }

    fn take(&mut self, rack: Option<&'a str>) -> Option<usize> {
        let members = self.takers.get_mut(&rack)?;
        let member = members.pop();
        if members.is_empty() {
            self.takers.remove(&rack);
        }
        member
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const RACKS: [&str; 3] = ["x", "y", "z"];

    proptest! {
        #[test]
        fn racks_cost_neither_balance_nor_moves(
            members in prop::array::uniform5(0..4usize),
            units in prop::collection::vec((0..3usize, prop::option::of(0..5usize), 0..5usize), 0..30),
        ) {
            let unit = |(rack, previous, owner): (usize, _, _)| Unit { racks: vec![RACKS[rack]], previous, owner };
            let mut units: Vec<_> = units.into_iter().map(unit).collect();
            let loads = |units: &[Unit<'_>]| [0, 1, 2, 3, 4].map(|member| units.iter().filter(|it| it.owner == member).count());
            let moved = |units: &[Unit<'_>]| units.iter().filter(|it| it.previous != Some(it.owner)).count();
            let before = (loads(&units), moved(&units));
            prefer_near(&mut units, |member| RACKS.get(members[member]).copied());
            prop_assert_eq!(loads(&units), before.0);
            prop_assert!(moved(&units) <= before.1);
        }
    }
}
