//! Asks the leaders for the problems that the cluster's metadata does not show, for `ringlog status`.

use std::collections::BTreeMap;

use ringlog_client::Cluster;
use ringlog_client::admin::tiers::figure;
use ringlog_client::leaders::{
    COPIES_FAIL, HAS_DAMAGE, Isolation, Place, TROUBLES, Topic, offsets,
};
use ringlog_client::values::some;

use crate::protocol::ErrorCode;

/// The flags of each partition whose leader has answered.
pub(super) struct Troubles(BTreeMap<Place, u64>);

impl Troubles {
    /// Each leader is asked once: the rest of the status says more about one that refuses.
    pub(super) fn ask(cluster: &mut Cluster, topics: &[Topic]) -> Troubles {
        let mut led = BTreeMap::<i32, Vec<(&str, i32)>>::new();
        for topic in topics {
            for it in &topic.partitions {
                let partitions = led.entry(it.leader).or_default();
                partitions.push((&topic.name, it.index));
            }
        }
        led.retain(|leader, _| cluster.is_up(*leader));
        let ask = |(leader, partitions): (i32, Vec<_>)| {
            let client = cluster.reach(leader, true).ok()?;
            let mut is_left_out = |_: &Place, error| error != ErrorCode::None;
            let wanted = (TROUBLES, Isolation::Uncommitted);
            offsets(client, &partitions, wanted, &mut is_left_out).ok()
        };
        let answers = led.into_iter().filter_map(ask).flatten();
        Troubles(
            answers
                .filter_map(|it| Some((it.0, figure(it.1)?)))
                .collect(),
        )
    }

    fn with(&self, flag: u64) -> Vec<&Place> {
        let flagged = self.0.iter().filter(|it| it.1 & flag != 0);
        flagged.map(|it| it.0).collect()
    }

    /// A sentence if leaders cannot serve some of their records.
    pub(super) fn damage(&self) -> Option<String> {
        let damaged = self.with(HAS_DAMAGE);
        let ((topic, index), count) = (damaged.first()?, some(damaged.len(), "partition"));
        Some(format!(
            "{count} with damaged or missing records, such as {topic}-{index}: see the brokers' logs"
        ))
    }

    /// A sentence if leaders cannot use their store.
    pub(super) fn store_failures(&self) -> Option<String> {
        let failing = self.with(COPIES_FAIL).len();
        let count = some(failing, "partition");
        (failing > 0).then(|| format!("remote storage fails for {count}, see the brokers' logs"))
    }
}
