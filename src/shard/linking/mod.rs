//! Cluster links on a shard: copies the partitions that this shard leads from their source, and promotes them.
//!
//! | to see | look at |
//! | --- | --- |
//! | the partitions of one link, and what happens after a failure | [`copier`] |
//! | how a partition finds its leader at the source | [`router`] |
//! | one connection to the source, and its fetches | [`connection`], [`lane`] |
//! | how a copy is compared with the source before it is continued | [`verify`] |
//! | the appends of a copy and of a promotion | [`append`] |
//!
//! The rules are in [`ringlog_log::linking`]. Topics, settings, group offsets and ACLs are copied by the crate `links`.

mod append;
mod connection;
mod copier;
mod lane;
mod router;
mod verify;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use crate::base::{LeaderEpoch, TopicPartition};
use crate::metadata::config::BrokerConfig;
use crate::metadata::config::link::{LinkSettings, LinkState, TopicState};
use crate::shard::calls::spawn;
use crate::shard::hosted::Hosted;
use crate::shard::partitions::Partitions;
use copier::{Copier, Mirror, Room};

/// The links of a shard.
pub(super) struct Linking {
    partitions: Rc<Partitions>,
    room: Rc<Room>,
    copiers: RefCell<BTreeMap<String, Configured>>,
    mirrors: RefCell<BTreeMap<TopicPartition, Copied>>,
}

/// A link that copies here, with the broker settings from which its own were parsed.
type Configured = (Arc<BrokerConfig>, Rc<Copier>);

/// A partition that is copied, with its link.
type Copied = (Rc<Copier>, Rc<Mirror>);

impl Linking {
    pub(super) fn new(partitions: &Rc<Partitions>) -> Linking {
        Linking {
            partitions: partitions.clone(),
            room: Rc::default(),
            copiers: RefCell::default(),
            mirrors: RefCell::default(),
        }
    }

    /// Starts or stops the copying of a partition, after a change of its topic, its leader or the settings of links.
    pub(super) fn update(&self, hosted: &Rc<Hosted>) {
        let topic = hosted.topic.borrow().clone();
        let (Some(link), Some(info)) = (&topic.config.link, topic.partition(hosted.id.partition))
        else {
            return self.stop(hosted.id);
        };
        let is_led = info.leader == self.partitions.config().node_id && !hosted.is_closed();
        let copier = (is_led && link.state == TopicState::Copying).then(|| self.copier(&link.link));
        let Some(copier) = copier.flatten() else {
            return self.stop(hosted.id);
        };
        let is_running = |(known, mirror): &Copied| {
            Rc::ptr_eq(known, &copier) && mirror.is_of(hosted, info.leader_epoch)
        };
        if self
            .mirrors
            .borrow()
            .get(&hosted.id)
            .is_some_and(is_running)
        {
            return;
        }
        // The new one counts first, so that the copier does not end with the old one.
        let mirror = copier.add(hosted, info.leader_epoch, link);
        self.stop(hosted.id);
        self.mirrors
            .borrow_mut()
            .insert(hosted.id, (copier, mirror));
    }

    /// Ends the copying of a partition. A response in flight is dropped.
    pub(super) fn stop(&self, id: TopicPartition) {
        if let Some((copier, mirror)) = self.mirrors.borrow_mut().remove(&id) {
            copier.remove(&mirror);
            self.copiers
                .borrow_mut()
                .retain(|_, (_, it)| !it.has_ended());
        }
    }

    /// Removes the records that an operator has given up. Call it when a leader epoch begins: before the replica leads, or after it
    /// has begun to follow.
    pub(super) fn apply_cut(&self, hosted: &Rc<Hosted>, epoch: LeaderEpoch) {
        let link = hosted.topic.borrow().config.link.clone();
        let Some(link) = link else {
            return;
        };
        let Some(cut) = link.cuts.get(&hosted.id.partition).copied() else {
            return;
        };
        // Other links copy the earlier records again, or would delete them as their source has.
        let keeps_records =
            (self.partitions.image().link(&link.link)).is_none_or(|it| it.keeps_records);
        if keeps_records && hosted.state.borrow().would_cut_too_much(cut) {
            tracing::error!(
                link = link.link, partition = %hosted.name(), offset = %cut.offset,
                "the copy was not truncated: the offset is only in remote storage, so the earlier records would be removed too, and \
                 the source may no longer have them. Fail the topic over, or back it up and delete it"
            );
            return;
        }
        let storage = &self.partitions.storage;
        storage.change(hosted, |state, effects| {
            state.apply_cut(cut, epoch, effects)
        });
    }

    /// Continues the promotion of a partition that this shard has begun to lead.
    pub(super) fn promote(&self, hosted: &Rc<Hosted>) {
        let link = hosted.topic.borrow().config.link.clone();
        if link.is_some_and(|it| !it.state.is_copy()) {
            spawn(append::promote(self.partitions.clone(), hosted.clone()));
        }
    }

    /// The copier with a link's current settings. `None` if the link is paused or missing.
    fn copier(&self, name: &str) -> Option<Rc<Copier>> {
        let image = self.partitions.image();
        let mut copiers = self.copiers.borrow_mut();
        let known = copiers.get(name);
        if let Some((_, copier)) = known.filter(|it| Arc::ptr_eq(&it.0, image.settings())) {
            return Some(copier.clone());
        }
        let settings = image
            .link(name)
            .filter(|it| it.state != LinkState::Paused)?;
        let copier = match known.filter(|(_, it)| copies_alike(&it.settings, &settings)) {
            Some((_, copier)) => copier.clone(),
            None => {
                let copier = Copier::new(&self.partitions, &self.room, settings);
                spawn(router::run(copier.clone()));
                copier
            }
        };
        copiers.insert(name.to_owned(), (image.settings().clone(), copier.clone()));
        Some(copier)
    }
}

/// True if a change of a link's settings does not concern its connections.
fn copies_alike(old: &LinkSettings, new: &LinkSettings) -> bool {
    old.source == new.source
        && old.client_config == new.client_config
        && old.keeps_records == new.keeps_records
        && old.bytes_per_second == new.bytes_per_second
        && old.connections == new.connections
}
