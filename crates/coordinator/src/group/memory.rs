//! Counts the memory of members and offsets, to limit it. Members stay up to half an hour after their connections have
//! closed, and offsets stay for days.
//!
//! The memory of a group counts for the principal that has last added to it. Members of one group nearly always have the
//! same principal, and the log stores none.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

use super::sizes::record_bytes_max;
use crate::base::lock;
use crate::limits;
use crate::metadata::ClusterImage;
use crate::protocol::ErrorCode;
use crate::quota::budget::{Budget, Charge, Payer};
use crate::quota::limit::Usage;
use crate::quota::peak::Peak;

/// The memory of a group's members, of all groups of the shard, and of the shard's offsets.
#[derive(Clone, Debug)]
pub struct Memory {
    account: Arc<Locked<Account>>,
    members: Budget,
    offsets: Budget,
    shard: Arc<Locked<OfShard>>,
    /// The sender of the request that the coordinator is handling.
    client: Arc<Locked<Payer>>,
}

/// A coordinator that moves to another shard still counts for its first one, so the counts need locks. They are rarely contended.
#[derive(Default, Debug)]
struct Locked<T>(Mutex<T>);

impl<T> Locked<T> {
    fn new(value: T) -> Locked<T> {
        Locked(Mutex::new(value))
    }

    fn lock(&self) -> MutexGuard<'_, T> {
        lock(&self.0)
    }
}

#[derive(Default, Debug)]
struct OfShard {
    group: Peak,
    record: Peak,
}

/// The number of a shard's large groups with each size and payer.
type Sizes = Arc<Locked<BTreeMap<(usize, Payer), usize>>>;

/// The memory of one group's members.
#[derive(Debug)]
struct Account {
    bytes: usize,
    charge: Charge,
    sizes: Sizes,
}

impl Account {
    fn new(budget: &Budget, payer: &Payer, sizes: &Sizes) -> Arc<Locked<Account>> {
        Arc::new(Locked::new(Account {
            bytes: 0,
            charge: budget.charge(payer, 0),
            sizes: Arc::clone(sizes),
        }))
    }

    /// The charge is rounded up by at most 3%, so that few changes of a large group reach the budget.
    fn set(&mut self, bytes: usize) {
        self.bytes = bytes;
        let rounded = bytes.next_multiple_of(bytes.next_power_of_two().div_ceil(64));
        if rounded != self.charge.bytes() {
            self.change(|charge| charge.set(rounded));
        }
    }

    fn change(&mut self, change: impl FnOnce(&mut Charge)) {
        let place = |charge: &Charge| {
            let is_large = charge.bytes() >= limits::GROUP_WATCHED_BYTES_MIN;
            is_large.then(|| (charge.bytes(), charge.payer().clone()))
        };
        let mut sizes = self.sizes.lock();
        if let Some(before) = place(&self.charge) {
            discount(&mut sizes, &before);
        }
        change(&mut self.charge);
        if let Some(after) = place(&self.charge) {
            *sizes.entry(after).or_default() += 1;
        }
    }
}

impl Default for Memory {
    fn default() -> Memory {
        let members = Budget::new(limits::SHARD_MEMBERS_BYTES_MAX);
        Memory {
            account: Account::new(&members, &Payer::UNKNOWN, &Sizes::default()),
            members,
            offsets: Budget::new(limits::SHARD_OFFSETS_BYTES_MAX),
            shard: Arc::default(),
            client: Arc::default(),
        }
    }
}

/// What further memory is for. The later kinds may use more of the budget.
#[derive(Clone, Copy)]
enum Claim {
    Large,
    Ordinary,
    Rebalance,
}

impl Memory {
    /// The memory of a coordinator on the same shard, with these budgets for members and for offsets.
    #[doc(hidden)]
    pub fn within(&self, members: &Budget, offsets: &Budget) -> Memory {
        Memory {
            account: Account::new(members, &Payer::UNKNOWN, &self.account.lock().sizes),
            members: members.clone(),
            offsets: offsets.clone(),
            shard: Arc::clone(&self.shard),
            client: Arc::default(),
        }
    }

    /// The count for a new group on the same shard.
    pub(super) fn of_new_group(&self) -> Memory {
        Memory {
            account: Account::new(&self.members, &self.client(), &self.account.lock().sizes),
            ..self.clone()
        }
    }

    pub(super) fn client(&self) -> Payer {
        self.client.lock().clone()
    }

    pub(super) fn set_client(&self, client: Payer) {
        *self.client.lock() = client;
    }

    /// Checks whether a member may grow from `before` to `after` bytes. If the member or its group is too large, the
    /// error is permanent. If the budget is used up, clients may retry.
    pub(super) fn check(&self, before: usize, after: usize) -> Result<(), ErrorCode> {
        self.check_beside(before, after, 0)
    }

    /// The same if the member also adds `shared` bytes to its group.
    pub(super) fn check_beside(
        &self,
        before: usize,
        after: usize,
        shared: usize,
    ) -> Result<(), ErrorCode> {
        let claim = match after + shared <= limits::GROUP_MEMBER_ORDINARY_BYTES {
            true => Claim::Ordinary,
            false => Claim::Large,
        };
        self.admit((after + shared).saturating_sub(before), after, claim)
    }

    /// The same for what a classic group needs in a rebalance: a known member's metadata, or the leader's assignments. After a
    /// refusal, its members would own no partitions at all.
    pub(super) fn check_rebalance(
        &self,
        before: usize,
        after: usize,
        shared: usize,
    ) -> Result<(), ErrorCode> {
        let more = (after + shared).saturating_sub(before);
        self.admit(more, after, Claim::Rebalance)
    }

    /// True if the group may use these further bytes for something other than a member.
    pub(super) fn has_spare(&self, bytes: usize) -> bool {
        self.admit(bytes, 0, Claim::Large).is_ok()
    }

    /// Lets the group grow at the expense of the client. Only ordinary members may use the last part of what it may have.
    fn admit(&self, more: usize, member: usize, claim: Claim) -> Result<(), ErrorCode> {
        if more == 0 {
            return Ok(());
        }
        let (client, mut account) = (self.client(), self.account.lock());
        let payer = match client == Payer::UNKNOWN {
            true => account.charge.payer(),
            false => &client,
        };
        let (bytes, budget) = (account.bytes + more, self.members.max());
        let is_allowed = member <= scaled(limits::GROUP_MEMBER_BYTES_MAX, budget)
            && bytes <= scaled(limits::GROUP_MEMBERS_BYTES_MAX, budget);
        if !is_allowed {
            self.shard.lock().group.note(bytes, is_allowed, payer);
            return Err(ErrorCode::GroupMaxSizeReached);
        }
        let is_admitted = match claim {
            Claim::Rebalance if self.members.has_margin(payer, more) => true,
            Claim::Rebalance | Claim::Ordinary => self.members.admits(payer, more),
            Claim::Large => {
                let own = self.members.used_by(payer) + more;
                (self.members).admits(payer, more + own / limits::GROUP_ORDINARY_RESERVE_DIVISOR)
            }
        };
        if !is_admitted {
            return Err(ErrorCode::CoordinatorNotAvailable);
        }
        if payer != account.charge.payer() {
            let charge = self.members.charge(payer, account.charge.bytes());
            account.change(|it| *it = charge);
        }
        Ok(())
    }

    /// Checks that the log takes a record with a value of this size. The group could otherwise never write again.
    pub(super) fn check_record(&self, bytes: usize, image: &ClusterImage) -> Result<(), ErrorCode> {
        let (is_allowed, client) = (bytes <= record_bytes_max(image), self.client());
        self.shard.lock().record.note(bytes, is_allowed, &client);
        is_allowed
            .then_some(())
            .ok_or(ErrorCode::GroupMaxSizeReached)
    }

    /// Notes a batch that the log has taken, or has refused for its size. A classic group or a commit needs a single one.
    #[doc(hidden)]
    pub fn note_batch(&self, bytes: usize, is_taken: bool) {
        let shard = &mut *self.shard.lock();
        shard.record.note(bytes, is_taken, &Payer::UNKNOWN);
    }

    /// Lets old records drop out of [`record_usage`](Self::record_usage).
    #[doc(hidden)]
    pub fn age_records(&self) {
        self.shard.lock().record.age();
    }

    /// The largest group, under a budget of this size.
    #[doc(hidden)]
    pub fn group_usage(&self, budget: usize) -> Usage {
        let max = scaled(limits::GROUP_MEMBERS_BYTES_MAX, budget);
        let mut usage = self.shard.lock().group.usage(max);
        let account = self.account.lock();
        if let Some(((bytes, payer), _)) = account.sizes.lock().last_key_value() {
            (usage.used, usage.largest) = (*bytes, payer.to_string());
        }
        usage
    }

    /// The largest recent record or batch.
    #[doc(hidden)]
    pub fn record_usage(&self, image: &ClusterImage) -> Usage {
        self.shard.lock().record.usage(record_bytes_max(image))
    }

    /// Checks that the client may have these further bytes of offsets.
    pub(super) fn check_offsets(&self, more: usize) -> Result<(), ErrorCode> {
        match more == 0 || self.offsets.admits(&self.client(), more) {
            true => Ok(()),
            false => Err(ErrorCode::InvalidCommitOffsetSize),
        }
    }

    pub(super) fn of_offsets(&self) -> &Budget {
        &self.offsets
    }

    /// Counts these bytes of the group until the returned value is dropped.
    pub(super) fn hold(&self, bytes: usize) -> CountedBytes {
        let mut held = CountedBytes {
            account: Arc::clone(&self.account),
            bytes: 0,
        };
        held.set(bytes);
        held
    }
}

/// Counts one less. Returns true if that was the last one.
pub(super) fn discount<K: Ord>(counts: &mut BTreeMap<K, usize>, key: &K) -> bool {
    match counts.get_mut(key) {
        Some(count) if *count > 1 => {
            *count -= 1;
            false
        }
        _ => counts.remove(key).is_some(),
    }
}

/// A limit for the default budget grows with a larger one.
fn scaled(limit: usize, budget: usize) -> usize {
    limit.max(budget / (limits::SHARD_MEMBERS_BYTES_MAX / limit))
}

/// Bytes that are counted until this is dropped.
#[derive(Debug)]
pub(super) struct CountedBytes {
    account: Arc<Locked<Account>>,
    bytes: usize,
}

impl CountedBytes {
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn set(&mut self, bytes: usize) {
        if bytes != self.bytes {
            let mut account = self.account.lock();
            let all = account.bytes - self.bytes + bytes;
            account.set(all);
            self.bytes = bytes;
        }
    }
}

impl Drop for CountedBytes {
    fn drop(&mut self) {
        self.set(0);
    }
}
