//! Memory that clients can use up, counted by principal.
//!
//! A principal may have nine tenths of what the others leave. So the only principal of a broker without logins gets nearly all,
//! and a principal that takes all it can leaves a tenth for the others.
//!
//! The logs of coordinators do not store principals. All loaded state therefore belongs to one unknown payer, and counts for no
//! more than a principal could have. Otherwise a greedy client would get most of the last tenth after each restart.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard};

use super::limit::Usage;
use crate::access::Principal;
use crate::base::lock;
use crate::limits::{BUDGET_FLOOR_DIVISOR, BUDGET_OVERDRAFT_FACTOR, BUDGET_RESERVE_DIVISOR};

/// The most that one principal may have of `max`, beside what others have.
pub fn allowance(max: usize, of_others: usize) -> usize {
    let left = max.saturating_sub(of_others);
    left - left / BUDGET_RESERVE_DIVISOR
}

/// The size of a budget of which a single principal gets exactly `promised`.
pub fn with_reserve(promised: usize) -> usize {
    promised.saturating_add(promised / (BUDGET_RESERVE_DIVISOR - 1))
}

/// The memory that the budgets of all cores share, like Kafka's heap.
#[derive(Clone, Copy, Debug)]
pub struct Pool {
    pub max: usize,
    pub used: usize,
    pub cores: usize,
}

impl Pool {
    /// The size of a budget that has this part of the used memory. It may grow by its core's share of the free memory, so all
    /// cores may grow at once without asking each other.
    pub fn size_for(self, used: usize) -> usize {
        let share = self.max / self.cores;
        let size = (used.saturating_add(share)).saturating_sub(self.used / self.cores);
        size.max(share / BUDGET_FLOOR_DIVISOR)
    }
}

/// The principal whose use is counted. The default is [`Payer::UNKNOWN`].
#[derive(Clone, Debug, Default)]
pub struct Payer(Option<Arc<Principal>>);

impl Payer {
    /// The payer of state that was loaded from a log.
    pub const UNKNOWN: Payer = Payer(None);

    /// The groups of a principal can differ between its logins, so they do not count.
    fn name(&self) -> Option<(&str, &str)> {
        self.0.as_ref().map(|it| (&*it.name, &*it.kind))
    }
}

impl From<Arc<Principal>> for Payer {
    fn from(principal: Arc<Principal>) -> Payer {
        Payer(Some(principal))
    }
}

impl Ord for Payer {
    fn cmp(&self, other: &Payer) -> Ordering {
        self.name().cmp(&other.name())
    }
}

impl PartialOrd for Payer {
    fn partial_cmp(&self, other: &Payer) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Payer {
    fn eq(&self, other: &Payer) -> bool {
        self.name() == other.name()
    }
}

impl Eq for Payer {}

impl fmt::Display for Payer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Some(principal) => principal.fmt(f),
            None => f.write_str("unknown"),
        }
    }
}

/// The room for one kind of state, mostly in bytes. Its clones share the counts. The default has no limit.
///
/// Most budgets belong to one core, so nobody waits for their lock.
#[derive(Clone, Debug)]
pub struct Budget(Arc<Mutex<Ledger>>);

impl Default for Budget {
    fn default() -> Budget {
        Budget::new(usize::MAX)
    }
}

#[derive(Debug, Default)]
pub struct Ledger {
    pub max: usize,
    pub used: usize,
    /// Only payers that have something.
    by_payer: BTreeMap<Payer, usize>,
    pub(crate) refusals: u64,
    last_refused: Payer,
}

impl Ledger {
    fn of(&self, payer: &Payer) -> usize {
        self.by_payer.get(payer).copied().unwrap_or(0)
    }

    /// The payer may exceed its allowance by `margin`.
    fn has_room(&self, payer: &Payer, more: usize, margin: usize) -> bool {
        let own = self.of(payer);
        let uncounted = match *payer == Payer::UNKNOWN {
            true => 0,
            false => (self.of(&Payer::UNKNOWN)).saturating_sub(allowance(self.max, 0)),
        };
        own + more <= allowance(self.max, self.used - own - uncounted).saturating_add(margin)
            && self.used + more <= self.max.saturating_mul(BUDGET_OVERDRAFT_FACTOR)
    }
}

impl Budget {
    pub fn new(max: usize) -> Budget {
        let ledger = Ledger {
            max,
            ..Ledger::default()
        };
        Budget(Arc::new(Mutex::new(ledger)))
    }

    pub fn ledger(&self) -> MutexGuard<'_, Ledger> {
        lock(&self.0)
    }

    /// Existing charges stay, even if they exceed the new size.
    pub fn set_max(&self, max: usize) {
        self.ledger().max = max;
    }

    pub fn max(&self) -> usize {
        self.ledger().max
    }

    pub fn used_by(&self, payer: &Payer) -> usize {
        self.ledger().of(payer)
    }

    pub fn usage(&self) -> Usage {
        let ledger = self.ledger();
        let largest = ledger.by_payer.iter().max_by_key(|(_, own)| **own);
        Usage {
            used: ledger.used,
            max: ledger.max,
            largest: largest.map_or_else(String::new, |(payer, _)| payer.to_string()),
            refusals: ledger.refusals,
            refused: ledger.last_refused.to_string(),
        }
    }

    /// True if the payer may have these further bytes.
    pub fn has_room(&self, payer: &Payer, more: usize) -> bool {
        self.ledger().has_room(payer, more, 0)
    }

    /// True if state that was admitted before may grow by these bytes. It may use half of what its payer must leave for others,
    /// so that it keeps working while new state is refused.
    pub fn has_margin(&self, payer: &Payer, more: usize) -> bool {
        let ledger = self.ledger();
        let margin = ledger.of(payer) / (2 * BUDGET_RESERVE_DIVISOR);
        ledger.has_room(payer, more, margin)
    }

    /// The same, but it counts a refusal.
    pub fn admits(&self, payer: &Payer, more: usize) -> bool {
        let mut ledger = self.ledger();
        let is_admitted = more == 0 || ledger.has_room(payer, more, 0);
        if !is_admitted {
            ledger.refusals += 1;
            ledger.last_refused = payer.clone();
        }
        is_admitted
    }

    /// Counts these bytes until the result is dropped. It checks nothing, because stored state must always load.
    pub fn charge(&self, payer: &Payer, bytes: usize) -> Charge {
        // All charges of a principal share one copy of its name.
        let known = (self.ledger().by_payer.get_key_value(payer)).map(|(it, _)| it.clone());
        let mut charge = Charge {
            budget: self.clone(),
            payer: known.unwrap_or_else(|| payer.clone()),
            bytes: 0,
        };
        charge.set(bytes);
        charge
    }
}

/// Bytes that count for a payer until this is dropped.
pub struct Charge {
    budget: Budget,
    payer: Payer,
    bytes: usize,
}

impl Charge {
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn payer(&self) -> &Payer {
        &self.payer
    }

    /// The budget for which these bytes count.
    #[doc(hidden)]
    pub fn budget(&self) -> &Budget {
        &self.budget
    }

    #[doc(hidden)]
    pub fn counts_for(&self, budget: &Budget) -> bool {
        Arc::ptr_eq(&self.budget.0, &budget.0)
    }

    /// Moves these bytes to another budget if it has room. Otherwise they keep counting for the present budget.
    #[doc(hidden)]
    pub fn try_move_to(&mut self, budget: &Budget) {
        if budget.has_room(&self.payer, self.bytes) {
            *self = budget.charge(&self.payer, self.bytes);
        }
    }

    /// Counts these bytes from now on. Ask [`Budget::admits`] before a client makes them grow.
    pub fn set(&mut self, bytes: usize) {
        if bytes == self.bytes {
            return;
        }
        let mut ledger = self.budget.ledger();
        ledger.used = ledger.used - self.bytes + bytes;
        match ledger.of(&self.payer) - self.bytes + bytes {
            0 => ledger.by_payer.remove(&self.payer),
            own => ledger.by_payer.insert(self.payer.clone(), own),
        };
        self.bytes = bytes;
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.set(0);
    }
}

impl fmt::Debug for Charge {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes of {}", self.bytes, self.payer)
    }
}

#[cfg(any(test, feature = "testing"))]
impl Payer {
    pub fn user(name: &str) -> Payer {
        Payer::from(Arc::new(Principal::user(name)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Takes bytes one by one, until the budget refuses.
    fn take_all(budget: &Budget, payer: &Payer) -> Charge {
        let mut charge = budget.charge(payer, 0);
        while budget.admits(payer, 1) {
            charge.set(charge.bytes + 1);
        }
        charge
    }

    #[test]
    fn a_principal_gets_nine_tenths_of_what_the_others_leave() {
        let budget = Budget::new(10_000);
        let charges = ["a", "b", "c"].map(|name| take_all(&budget, &Payer::user(name)));
        assert_eq!(charges.each_ref().map(|it| it.bytes), [9_000, 900, 90]);
        assert_eq!(budget.ledger().refusals, 3);
        assert_eq!(budget.ledger().last_refused, Payer::user("c"));
        assert!(budget.admits(&Payer::user("a"), 0));

        drop(charges);
        let ledger = budget.ledger();
        assert_eq!((ledger.used, ledger.by_payer.len()), (0, 0));
    }

    /// A principal takes all that it gets on some of 32 cores. Returns the pool, and the budget of its first core.
    fn fill_pool(busy_cores: usize) -> (Pool, Budget) {
        let (max, cores) = (320_000, 32);
        let budgets = Vec::from_iter((0..busy_cores).map(|_| Budget::default()));
        let (mut charges, mut used) = (Vec::new(), 0);
        for _ in 0..100 {
            let pool = Pool { max, used, cores };
            for budget in &budgets {
                budget.set_max(pool.size_for(budget.usage().used));
                charges.push(take_all(budget, &Payer::user("greedy")));
            }
            used = charges.iter().map(Charge::bytes).sum();
        }
        (Pool { max, used, cores }, budgets[0].clone())
    }

    #[test]
    fn all_cores_together_stay_within_the_pool_and_leave_a_reserve() {
        let (pool, budget) = fill_pool(32);
        assert_eq!(pool.used, 288_000);
        assert!(budget.admits(&Payer::user("other"), 900));
        assert_eq!(pool.size_for(0), 1_000, "for another kind of state");
    }

    #[test]
    fn one_core_gets_more_than_its_share_of_the_pool() {
        assert_eq!(fill_pool(1).0.used / 10_000, 7);
    }

    #[test]
    fn an_overdrawn_pool_leaves_something_for_each_budget() {
        let (max, used, cores) = (10_000, 12_000, 1);
        let pool = Pool { max, used, cores };
        assert_eq!([pool.size_for(used), pool.size_for(0)], [max, 500]);
    }

    #[test]
    fn a_reserve_comes_on_top_of_a_promise() {
        for promised in 0..100 {
            assert_eq!(allowance(with_reserve(promised), 0), promised);
        }
    }

    #[test]
    fn other_groups_do_not_make_another_payer() {
        let budget = Budget::new(100);
        let _all = take_all(&budget, &Payer::user("a"));
        let in_group = Principal::user("a").in_groups(vec!["Group:ops".to_owned()]);
        assert!(!budget.admits(&Payer::from(Arc::new(in_group)), 1));
    }

    #[test]
    fn restarts_leave_room_for_others_within_a_bound() {
        let mut stored = 0;
        for restarts in 0..30 {
            let budget = Budget::new(10_000);
            let _loaded = budget.charge(&Payer::UNKNOWN, stored);
            let greedy = take_all(&budget, &Payer::user("greedy"));
            stored += greedy.bytes;
            let has_room = budget.admits(&Payer::user("other"), 90);
            assert_eq!(has_room, restarts <= 12, "after {restarts} restarts");
        }
        assert_eq!(stored, 20_000);
    }
}
