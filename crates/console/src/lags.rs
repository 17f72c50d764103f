//! The lags of the last hour, of the groups that this broker coordinates. They are in memory only.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ringlog_client::values::now_ms;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::Console;
use super::history::is_recent;
use crate::metrics::Summary;

const INTERVAL: Duration = Duration::from_secs(30);

/// The lag of each group at one time.
type Round = Vec<(Arc<str>, u64)>;

/// A group without a known lag keeps its history for as long as that history is, and for this time more. So an outage does not erase
/// the chart of a regular group, and short-lived groups do not pile up for an hour.
const GRACE_MS: i64 = 120_000;

/// All lists are oldest first.
#[derive(Debug, Default)]
pub(super) struct Lags {
    /// The times of the rounds.
    times: Vec<i64>,
    /// The known lags of each group, with their times.
    groups: BTreeMap<Arc<str>, Vec<(i64, u64)>>,
}

impl Lags {
    fn add(&mut self, now: i64, round: Round) {
        self.times.retain(|time| is_recent(*time, now));
        self.times.push(now);
        for (group, lag) in round {
            self.groups.entry(group).or_default().push((now, lag));
        }
        self.groups.retain(|_, points| {
            points.retain(|it| is_recent(it.0, now));
            let ends = points.first().zip(points.last());
            ends.is_some_and(|(first, last)| now - last.0 <= last.0 - first.0 + GRACE_MS)
        });
    }

    /// Pairs of a time and a lag, from the first known lag on. A later one that is unknown is null.
    pub(super) fn of(&self, group: &str) -> Value {
        let lags = self.groups.get(group).map_or(&[][..], Vec::as_slice);
        let points = self.times.iter().map(|time| {
            let at = lags.binary_search_by_key(time, |it| it.0);
            (time, at.ok().map(|at| lags[at].1))
        });
        let known = points.skip_while(|it| it.1.is_none());
        known.map(|it| json!(it)).collect()
    }
}

/// A group is missing if its lag in a partition is unknown.
fn round(summary: &Summary, is_alone: bool) -> Round {
    let [groups, shares] = &summary.totals;
    // In a cluster, the states of one share group are on all brokers.
    let shares = shares.iter().filter(|_| is_alone);
    groups.iter().chain(shares).cloned().collect()
}

/// Takes samples until the process ends.
pub(super) async fn sample(console: Arc<Console>, is_alone: bool) {
    let pages = &console.pages;
    loop {
        sleep(INTERVAL).await;
        let findings = pages.surveyor.findings(pages.metrics.clone()).await;
        console
            .lags()
            .add(now_ms(), round(&findings.summary, is_alone));
    }
}

#[test]
fn a_group_has_a_point_whenever_all_its_partitions_are_known() {
    use crate::limits::CONSOLE_HISTORY_MS_MAX;
    use crate::metrics::{GroupLag, Lag};

    let lag = |group: &str, records, unknown_partitions| GroupLag {
        group: group.into(),
        topic: "t".into(),
        lag: Some(Lag { ms: 0, records }),
        unknown_partitions,
    };
    let round = |all| round(&Summary::of(&mut [], all), true);
    let mut lags = Lags::default();
    for (time, all) in [
        (1, vec![lag("b", 1, 0)]),
        (2, vec![lag("b", 2, 0), lag("a", 5, 0), lag("a", 7, 0)]),
        (3, vec![lag("a", 5, 0), lag("a", 7, 1)]),
    ] {
        lags.add(time, round(all));
    }
    assert_eq!(lags.of("a"), json!([[2, 12], [3, null]]));
    assert_eq!(lags.of("c"), json!([]));
    lags.add(
        CONSOLE_HISTORY_MS_MAX + 2,
        round(vec![lag("b", 1, 0); 20_000]),
    );
    assert_eq!(lags.of("b")[0], json!([2, 2]));
    assert_eq!(
        lags.of("b")[2][1],
        20_000,
        "more topics than the metrics show"
    );
}

#[test]
fn short_lived_groups_are_forgotten_before_regular_ones() {
    let mut lags = Lags::default();
    for minute in 0..50 {
        let mut round: Round = vec![(format!("short-{minute}").into(), 1)];
        round.extend((minute < 30).then(|| ("regular".into(), 7)));
        lags.add(minute * 60_000, round);
    }
    assert_eq!(lags.of("short-46"), json!([]));
    assert_eq!(lags.of("short-47")[0][1], 1);
    assert_eq!(lags.of("regular")[0], json!([0, 7]));
}
