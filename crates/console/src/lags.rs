//! The lags of the last hour, of the groups that this broker coordinates. They are in memory only.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::sleep;

use super::Console;
use super::history::is_recent;
use crate::metrics::GroupLag;
use crate::protocol::ApiKey;
use crate::tools::cluster::values::now_ms;
use ringlog_node::metrics::ShardMetrics;

const INTERVAL: Duration = Duration::from_secs(30);

/// The lag of each group at one time, by name.
type Round = Arc<[(Arc<str>, u64)]>;

/// The oldest comes first.
#[derive(Debug, Default)]
pub(super) struct Lags(VecDeque<(i64, Round)>);

impl Lags {
    fn add(&mut self, now: i64, round: Round) {
        self.0.retain(|it| is_recent(it.0, now));
        self.0.push_back((now, round));
    }

    /// Pairs of a time and a lag, from the first known lag on. A later one that is unknown is null.
    pub(super) fn of(&self, group: &str) -> Value {
        let points = self.0.iter().map(|(time, round)| {
            let at = round.binary_search_by(|it| (*it.0).cmp(group));
            (time, at.ok().map(|at| round[at].1))
        });
        let known = points.skip_while(|it| it.1.is_none());
        known.map(|it| json!(it)).collect()
    }
}

/// Leaves out a group with a partition that is not on this broker, because its sum would be too small.
fn round<'a>(lags: impl Iterator<Item = &'a GroupLag>) -> Round {
    let mut lags = Vec::from_iter(lags);
    lags.sort_by_key(|it| &it.group);
    let sums = lags
        .chunk_by(|a, b| a.group == b.group)
        .filter_map(|topics| {
            let sum = topics.iter().try_fold(0_u64, |sum, it| {
                let lag = it.lag.filter(|_| it.unknown_partitions == 0)?;
                Some(sum.saturating_add(lag.records))
            });
            Some((topics.first()?.group.clone(), sum?))
        });
    sums.collect()
}

/// A number that grows with everything that changes a lag.
fn activity(shards: &[ShardMetrics]) -> u64 {
    const APIS: [ApiKey; 4] = [
        ApiKey::OffsetCommit,
        ApiKey::TxnOffsetCommit,
        ApiKey::ShareFetch,
        ApiKey::ShareAcknowledge,
    ];
    let of_shard = |shard: &ShardMetrics| {
        let used = APIS.iter().filter_map(|api| shard.apis.if_used(*api));
        let requests = used.flat_map(|it| &it.time.counts).map(|it| it.get());
        requests.sum::<u64>() + shard.records_in.get()
    };
    shards.iter().map(of_shard).sum()
}

/// Takes samples until the process ends. A survey takes time for each partition, so an idle broker repeats its last one.
pub(super) async fn sample(console: Arc<Console>, is_alone: bool) {
    let (pages, mut last) = (&console.pages, None);
    loop {
        sleep(INTERVAL).await;
        let activity = activity(&pages.metrics);
        let round = match last.take() {
            Some((before, round)) if before == activity => round,
            _ => {
                let findings = pages.surveyor.findings(pages.metrics.clone()).await;
                // In a cluster, the states of one share group are on all brokers.
                let shares = findings.summary.share_lags.iter().filter(|_| is_alone);
                round(findings.summary.lags.iter().chain(shares))
            }
        };
        console.lags().add(now_ms(), round.clone());
        last = Some((activity, round));
    }
}

#[test]
fn a_group_has_a_point_whenever_all_its_partitions_are_known() {
    use crate::limits::CONSOLE_HISTORY_MS_MAX;
    use crate::metrics::Lag;

    let lag = |group: &str, records, unknown_partitions| GroupLag {
        group: group.into(),
        topic: "t".into(),
        lag: Some(Lag { ms: 0, records }),
        unknown_partitions,
    };
    let mut lags = Lags::default();
    for (time, all) in [
        (1, vec![lag("b", 1, 0)]),
        (2, vec![lag("a", 5, 0), lag("b", 2, 0), lag("a", 7, 0)]),
        (3, vec![lag("a", 5, 0), lag("a", 7, 1)]),
    ] {
        lags.add(time, round(all.iter()));
    }
    assert_eq!(lags.of("a"), json!([[2, 12], [3, null]]));
    assert_eq!(lags.of("c"), json!([]));
    lags.add(CONSOLE_HISTORY_MS_MAX + 2, round([lag("b", 0, 0)].iter()));
    assert_eq!(lags.of("b")[0], json!([2, 2]));
}
