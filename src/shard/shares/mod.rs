//! The share-partitions of a shard (KIP-932). Each one lives on the shard that leads its partition, from the first fetch
//! until the last session that has fetched from it ends.
//!
//! | to see | look at |
//! | --- | --- |
//! | a share-partition with its members and waiting requests | [`served`] |
//! | loads, writes and the timer of the locks | [`keeper`] |
//! | fetches | [`acquire`] |
//! | acknowledgements, and members that leave | [`acknowledge`] |
//! | moves to another shard | [`handover`] |
//! | the dead-letter topic | [`dead_letters`] |
//! | reads of the records that get letters | [`originals`] |
//! | the memory for letters | [`turns`] |
//! | how each letter is written once | [`outbox`] |
//! | records that nobody acknowledges in time | [`expiry`] |
//! | the same for consumer groups | [`overdue`] |

pub(crate) mod acknowledge;
pub(crate) mod acquire;
pub(crate) mod dead_letters;
mod delays;
mod destination;
mod error;
pub(crate) mod expiry;
mod handover;
pub(crate) mod keeper;
mod offsets;
mod originals;
pub(crate) mod outbox;
pub(crate) mod overdue;
mod pieces;
pub(crate) mod served;
mod turns;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use crate::base::TopicPartition;
use crate::limits::CACHED_SHARE_GROUPS_MAX;
use crate::metadata::ClusterImage;
use crate::metadata::config::ShareGroupSettings;
use crate::node::calls::share::Member;
use crate::protocol::ErrorCode;
use crate::shard::hosted::Hosted;
use crate::shard::hub::Hub;
use crate::share_partition::Rules;
use crate::share_state::{ShareKey, unfinished_max};
use served::Served;

type ByGroup<T> = BTreeMap<Arc<str>, Rc<T>>;

/// The share-partitions of a shard.
pub struct Shares {
    hub: Rc<Hub>,
    served: RefCell<BTreeMap<TopicPartition, ByGroup<Served>>>,
    /// The settings of groups in the image with this version.
    settings: RefCell<(i64, ByGroup<Settings>)>,
    /// The groups whose old records are looked for.
    expiring: RefCell<BTreeSet<Arc<str>>>,
    /// The version of the last image that was searched for such groups.
    expiring_as_of: Cell<Option<i64>>,
    kept: originals::Kept,
    turns: turns::Turns,
}

/// The settings of a share group.
pub struct Settings {
    pub group: ShareGroupSettings,
    pub rules: Rules,
    unfinished_max: i64,
}

impl Shares {
    pub fn new(hub: &Rc<Hub>) -> Rc<Shares> {
        let for_letters = hub.partitions.storage.buffers.dead_letter_bytes;
        Rc::new(Shares {
            hub: hub.clone(),
            served: RefCell::default(),
            settings: RefCell::default(),
            expiring: RefCell::default(),
            expiring_as_of: Cell::default(),
            kept: originals::Kept::within(for_letters),
            turns: turns::Turns::within(for_letters),
        })
    }

    /// Closes the share-partitions of a partition whose leader epoch has ended. Another leader may change their states.
    pub fn resign(&self, partition: TopicPartition) {
        let groups = self.served.borrow_mut().remove(&partition);
        for served in groups.iter().flat_map(BTreeMap::values) {
            served.close();
        }
    }

    /// The share-partitions in which records wait for their time.
    pub(crate) fn with_delays(&self) -> Vec<Rc<Served>> {
        let all = self.served.borrow();
        let waits = |it: &&Rc<Served>| it.with(|state| state.next_due()).flatten().is_some();
        let served = all.values().flat_map(BTreeMap::values);
        served.filter(waits).cloned().collect()
    }

    fn get(&self, group: &str, partition: TopicPartition) -> Option<Rc<Served>> {
        self.served.borrow().get(&partition)?.get(group).cloned()
    }

    /// Closes a share-partition. The next fetch loads it again.
    fn remove(&self, served: &Served) {
        if served.is_closed() {
            return;
        }
        served.close();
        let mut all = self.served.borrow_mut();
        if let Some(groups) = all.get_mut(&served.key.partition) {
            groups.remove(&served.key.group);
            if groups.is_empty() {
                all.remove(&served.key.partition);
            }
        }
    }

    /// The current settings of a share group.
    pub fn settings(&self, group: &Arc<str>) -> Rc<Settings> {
        let image = self.hub.image();
        let (version, known) = &mut *self.settings.borrow_mut();
        if *version != image.version() || known.len() > CACHED_SHARE_GROUPS_MAX {
            *version = image.version();
            known.clear();
        }
        let settings = known.entry(group.clone());
        let settings = settings.or_insert_with(|| Rc::new(Settings::of(&image, group)));
        settings.clone()
    }

    /// Adds a member to the share-partition of its group. If that is new, it begins to load.
    fn join(
        self: &Rc<Self>,
        member: &Member,
        partition: TopicPartition,
    ) -> Result<Rc<Served>, ErrorCode> {
        let group = &member.group;
        let hosted = self.hub.partitions.get(partition);
        let hosted = hosted.ok_or_else(|| self.hub.partitions.not_hosted(partition))?;
        if let Some(error) = hosted.state.borrow().refusal() {
            return Err(error);
        }
        let now = self.hub.now().mono;
        if let Some(served) = self.get(group, partition) {
            // The group may have been empty, and its offsets reset, while an old session has kept the share-partition.
            let is_stale = served.stale_at() <= now;
            if served.join(member) || (is_stale && !served.is_check_due()) {
                served.ask_for_check(now);
            }
            return Ok(served);
        }
        let served = self.insert(group, hosted);
        // The task may run at once, and would end without a member.
        served.join(member);
        self.hub.spawn(keeper::keep(self.clone(), served.clone()));
        Ok(served)
    }

    /// Adds a share-partition that has no state and no keeper yet.
    fn insert(&self, group: &Arc<str>, hosted: Rc<Hosted>) -> Rc<Served> {
        let (partition, now) = (hosted.id, self.hub.now().mono);
        let key = ShareKey {
            group: group.clone(),
            partition,
        };
        let storage = self.hub.partitions.storage.clone();
        let served = Rc::new(Served::new(key, hosted, storage, self.hub.number(), now));
        let mut all = self.served.borrow_mut();
        let groups = all.entry(partition).or_default();
        groups.insert(group.clone(), served.clone());
        served
    }
}

impl Settings {
    fn of(image: &ClusterImage, group: &str) -> Settings {
        let group = image.share_group(group);
        let rules = Rules {
            lock_ms: group.record_lock_duration_ms.into(),
            deliveries_max: group.delivery_count_limit,
            has_age_limit: group.dead_letter_after_ms.is_some(),
            in_flight_max: group.record_locks_max as i64,
            may_renew: group.may_renew,
            has_dead_letters: group.dead_letter_topic.is_some() && image.share_version() >= 2,
            delay_ms_max: group.delay_ms_max,
        };
        Settings {
            group,
            rules,
            unfinished_max: unfinished_max(image),
        }
    }
}
