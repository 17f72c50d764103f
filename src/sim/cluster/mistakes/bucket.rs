//! The objects of another cluster in the same bucket.

use std::time::Duration;

use super::episode::Episode;
use super::records::{append, read_values};
use super::waits::retry;
use crate::base::TopicId;
use crate::io::alarm::sleep;
use crate::io::random;
use crate::metadata::topic_name::REMOTE_LOG_METADATA;
use crate::sim::cluster::BROKERS;
use crate::store;

/// The leader has listed its folder by then, so a deletion would follow while the clients are trying.
const UNTIL_SWEEP: Duration = Duration::from_secs(20);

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

        let list = self
            .image()
            .await
            .topic(REMOTE_LOG_METADATA)
            .map(|it| it.id);
        let list = list.expect("a topic is tiered");
        let mut events = Vec::new();
        for host in 1..=BROKERS {
            let values = read_values(host, list).await;
            if values.len() > events.len() {
                events = values.into_values().collect();
            }
        }
        events.retain_mut(|event| {
            let at = event.windows(own.0.len()).position(|it| it == own.0);
            at.inspect(|at| event[*at..][..own.0.len()].copy_from_slice(&foreign.0))
                .is_some()
        });
        let events = Vec::from_iter(events.iter().map(Vec::as_slice));
        retry("the mirrored records to be written", async || {
            let host = random::between(1, BROKERS.into()) as u32;
            append(host, list, &events).await
        })
        .await;
        sleep(UNTIL_SWEEP).await;
        keys
    }
}
