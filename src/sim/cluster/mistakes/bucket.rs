//! Mistakes with the bucket, and with the index of its segments.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;

use super::episode::{Aside, Episode};
use super::excursions::SEVERAL_ROUNDS;
use super::records::{append, find_in_files, read_values};
use super::waits::retry;
use crate::base::TopicId;
use crate::io::alarm::sleep;
use crate::io::random;
use crate::metadata::topic_name::REMOTE_LOG_METADATA;
use crate::sim::cluster::BROKERS;
use crate::sim::cluster::node::STORE_URL;
use crate::sim::cluster::operator::any_broker;
use crate::store;

/// The leader has listed its folder by then, so a deletion would follow while the clients are trying.
const UNTIL_SWEEP: Duration = Duration::from_secs(20);

/// The value of `ringlog.remote.orphan.retention.ms`.
const ORPHAN_RETENTION: Duration = Duration::from_secs(10);

impl Episode {
    /// Copies the objects of a topic to an id that this cluster does not know, and mirrors their records into the list of remote
    /// segments. Also adds an unfinished upload to the topic's own folder, as a clone would. Returns the keys of the new objects.
    pub(super) async fn share_bucket(&self) -> Vec<String> {
        let (own, foreign) = (self.tiered_topic(), TopicId(random::bytes()));
        let mut objects = store::contents();
        let rename = |key: &String| key.replace(&own.to_string(), &foreign.to_string());
        let copies = objects
            .iter()
            .map(|(key, bytes)| (rename(key), bytes.clone()));
        let mut copies = Vec::from_iter(copies.filter(|it| !objects.contains_key(&it.0)));
        assert!(!copies.is_empty(), "the topic has no remote segments");
        let upload = format!("tiered-{own}/0/{:020}-{foreign}.log", 0);
        copies.push((upload, "records".into()));
        let keys = Vec::from_iter(copies.iter().map(|it| it.0.clone()));
        objects.extend(copies);
        store::replace_contents(objects);

        let mut events = self.read_index().await;
        events.retain_mut(|event| {
            let at = event.windows(own.0.len()).position(|it| it == own.0);
            at.inspect(|at| event[*at..][..own.0.len()].copy_from_slice(&foreign.0))
                .is_some()
        });
        self.append_to_index(&events).await;
        sleep(UNTIL_SWEEP - ORPHAN_RETENTION).await;
        check_orphan_is_kept(own).await;
        keys
    }

    /// Removes all replicas of the tiered topic. Its next leader must not reuse the offsets of the records in the bucket.
    pub(super) async fn lose_tiered_replicas(&self) {
        sleep(SEVERAL_ROUNDS * 2).await;
        let (topic, mut local) = (self.topic("tiered"), BTreeSet::new());
        for host in 1..=BROKERS {
            self.hosts.stop(host).await;
            find_in_files(&self.hosts.mount_point(host), ".log", &mut local);
            self.hosts.lose_replica(host, topic.name);
        }
        topic.give_up_some(&local);
        (1..=BROKERS).for_each(|it| self.hosts.start(it));
        self.elect_uncleanly(&topic).await;
    }

    /// Deletes the index while all brokers are stopped, once some records are only in the bucket.
    pub(super) async fn lose_index(&self, has_typo: bool) -> Aside {
        sleep(SEVERAL_ROUNDS * 2).await;
        let mut aside = Aside {
            index: self.read_index().await,
            ..Aside::default()
        };
        for host in 1..=BROKERS {
            self.hosts.stop(host).await;
        }
        self.delete_topic(self.index_id().await).await;
        if has_typo {
            self.hosts.store_url.set("s3://mistyped");
            aside.objects = store::replace_contents(BTreeMap::new());
        }
        (1..=BROKERS).for_each(|it| self.hosts.start(it));
        aside
    }

    /// Corrects the address, and writes the lost records of the index again, as `ringlog cluster reindex` would.
    pub(super) async fn restore_index(&self, aside: Aside, has_typo: bool) {
        if has_typo {
            (1..=BROKERS).for_each(|it| self.hosts.kill(it));
            self.hosts.store_url.set(STORE_URL);
            return_to_bucket(aside.objects);
            (1..=BROKERS).for_each(|it| self.hosts.start(it));
        }
        self.append_to_index(&aside.index).await;
    }

    async fn index_id(&self) -> TopicId {
        retry("the index of remote segments", async || {
            Some(self.image().await.topic(REMOTE_LOG_METADATA)?.id)
        })
        .await
    }

    async fn read_index(&self) -> Vec<Vec<u8>> {
        let index = self.index_id().await;
        let mut events = Vec::new();
        for host in 1..=BROKERS {
            let values = read_values(host, index).await;
            if values.len() > events.len() {
                events = values.into_values().collect();
            }
        }
        events
    }

    async fn append_to_index(&self, events: &[Vec<u8>]) {
        let index = self.index_id().await;
        let events = Vec::from_iter(events.iter().map(Vec::as_slice));
        retry("a write to the index", async || {
            append(any_broker(), index, &events).await
        })
        .await;
    }
}

/// Copies may have gone to the wrong bucket, from which the operator brings them.
pub(super) fn return_to_bucket(mut objects: BTreeMap<String, Bytes>) {
    objects.extend(store::contents());
    store::replace_contents(objects);
}

/// Adds an upload that has no records yet. It may be deleted, but only after its report and the delay.
async fn check_orphan_is_kept(topic: TopicId) {
    let key = format!("tiered-{topic}/0/{:020}-{topic}.indexes", 0);
    let mut objects = store::contents();
    objects.insert(key.clone(), "indexes".into());
    store::replace_contents(objects);
    sleep(ORPHAN_RETENTION).await;
    assert!(
        store::contents().contains_key(&key),
        "an incomplete upload was deleted without the delay"
    );
}
