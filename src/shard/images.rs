//! Applies each new cluster image to a shard: it creates, updates and removes partitions.

use std::rc::Rc;
use std::sync::Arc;

use crate::mesh::Address;
use crate::metadata::{Change, ImageUpdate, Step, plan};
use crate::node::calls::Message;
use crate::shard::Shard;
use crate::shard::hosted::Hosted;

impl Shard {
    /// Applies a new image. The partitions change at once, so images must come in order. The control thread gets its
    /// answer later, when the directories of removed partitions are renamed. Then they cannot return after a crash. A
    /// disk that hangs delays this by at most [`RETIRE_WAIT_MS_MAX`], because all later changes wait, too.
    ///
    /// [`RETIRE_WAIT_MS_MAX`]: crate::limits::RETIRE_WAIT_MS_MAX
    pub fn apply_image(self: &Rc<Self>, update: &ImageUpdate) {
        let version = update.image.version();
        self.applying.borrow_mut().begin(version);
        let removed = self.reconcile(update);
        self.new_image.notify();
        let shard = self.clone();
        self.spawn(async move {
            shard.partitions.storage.remove_all_files(removed).await;
            let applied = shard.applying.borrow_mut().end(version);
            if let Some(version) = applied {
                let applied = Message::ImageApplied {
                    shard: shard.id,
                    version,
                };
                shard.mesh.send(Address::Control, applied).await;
            }
        });
    }

    /// Updates all partitions to a new image, without waiting in between. Returns the partitions whose files must be
    /// deleted.
    pub fn reconcile(self: &Rc<Self>, update: &ImageUpdate) -> Vec<Rc<Hosted>> {
        let old = self.partitions.replace_image(update.image.clone());
        let mut removed = Vec::new();
        let steps = plan(self.id, &old, update);
        let has_new_settings = !Arc::ptr_eq(old.settings(), update.image.settings());
        for step in &steps {
            removed.extend(self.carry_out(step, has_new_settings));
            // At a start, `old` has all partitions. Only one that was created just now cannot have lost its files.
            let id = step.id();
            if matches!(step.change, Change::Create { epoch } if epoch.get() == 0)
                && old.partition(id.topic, id.partition).is_none()
                && let Some(hosted) = self.partitions.get(id)
            {
                hosted.state.borrow_mut().confirm_end();
            }
        }
        self.replication.report_tiered(&steps);
        self.replication.note_leaderless(&steps);
        self.partitions.tell_remote();
        if update.changes.brokers {
            self.partitions.renew_replicas();
        }
        if has_new_settings {
            self.clients.settings_bell.ring();
        }
        let has_new_acls = !old.acls().is_same(update.image.acls());
        if has_new_acls {
            self.clients.connections.forget_rights();
        }
        if !old.has_same_logins(&update.image) {
            let connections = &self.clients.connections;
            connections.review_logins(&update.image, self.now());
        }
        if has_new_settings || has_new_acls || update.changes.brokers {
            self.clients.fetch_rules.update(|rules| rules + 1);
        }
        if update.changes.quotas {
            self.clients.quotas.renew(&update.image);
            // Some may have been muted for a quota that has changed.
            self.clients.connections.wake_all();
        }
        if update.changes.subscriptions {
            let subscriptions = update.image.subscriptions();
            self.clients.telemetry.instances().subscribe(subscriptions);
        }
        if !update.changes.removed.is_empty() {
            if let Some(remote) = self.partitions.remote.get() {
                remote.deletion_bell.ring();
            }
            for host in self.coordinators.all() {
                host.on_topics_deleted(self);
            }
        }
        let count = self.partitions.len();
        self.metrics.partitions.set(count as u64);
        removed
    }

    /// Carries out one step. Returns the partition if its files must be deleted.
    fn carry_out(self: &Rc<Self>, step: &Step<'_>, has_new_settings: bool) -> Option<Rc<Hosted>> {
        let (id, partitions) = (step.id(), &self.partitions);
        // A shutdown would not close a new partition, and so would not be clean. The next start creates it.
        if let Change::Create { epoch } = step.change
            && !self.draining.get()
        {
            partitions.create(id, step.topic, epoch);
        }
        let hosted = partitions.get(id)?;
        if !has_new_settings && step.is_about_others(&hosted.topic.borrow()) {
            // Otherwise each partition could keep another old copy of the topic alive.
            hosted.topic.replace(step.topic.clone());
            return None;
        }
        if !matches!(step.change, Change::Configure | Change::HandOver { .. }) {
            self.shares.resign(id);
        }
        match step.change {
            Change::Create { .. } | Change::Configure => {
                let info = step.topic.partition(id.partition)?;
                let is_new = matches!(step.change, Change::Create { .. });
                if step.topic.lacks_store(&self.config()) && (is_new || !hosted.is_closed()) {
                    self.shares.resign(id);
                    self.replication.stop_tiered(&hosted);
                }
                partitions.configure(&hosted, step.topic, info);
                self.linking.update(&hosted);
            }
            Change::Lead { epoch } => {
                self.replication.stop_fetching(id);
                self.linking.apply_cut(&hosted, epoch);
                partitions.lead(&hosted, epoch);
                self.linking.promote(&hosted);
                self.coordinators.lead(self, &hosted);
            }
            Change::Follow { leader, epoch } => {
                self.coordinators.resign(self, id);
                partitions.follow(&hosted, epoch);
                self.linking.apply_cut(&hosted, epoch);
                self.replication.fetch_from(&hosted, leader, epoch);
            }
            // It leaves after the calls that are on their way here.
            Change::HandOver { .. } => {}
            Change::Remove => {
                self.coordinators.forget_home(id);
                self.coordinators.resign(self, id);
                self.replication.stop_fetching(id);
                self.linking.stop(id);
                let earlier = hosted.topic.borrow().clone();
                if partitions.image().proves_removal(&earlier, id.partition) {
                    partitions.remove(&hosted);
                } else {
                    partitions.remove_as_stray(&hosted);
                }
                return Some(hosted);
            }
        }
        None
    }
}
