//! The metrics of a node as a part of a cluster: its quorum, its replication, and the clients that it holds back.

use std::fmt;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;

use super::families::{OfBroker, Page, histogram, reported_lag};
use super::surveyor::Findings;
use super::vitals::VoterFigures;

#[derive(Debug)]
pub(super) struct OfMember(pub OfBroker);

impl Collector for OfMember {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let (page, findings) = (&mut Page(encoder), &self.0.findings);
        quorum(page, findings)?;
        replication(page, findings)?;
        clients(page, findings)?;
        let help = "Latency of Fetch requests by sender. Ringlog followers of Ringlog leaders use a stream instead of Fetch";
        let mut family = page.histograms("ringlog_fetch_seconds", help)?;
        for (sender, is_follower) in [("consumer", false), ("follower", true)] {
            let parts = self
                .0
                .shards
                .iter()
                .map(|it| &it.fetches.of(is_follower).time);
            histogram(family.encode_family(&[("sender", sender)])?, parts)?;
        }
        let times = findings.cpu_us.iter().enumerate();
        let times = times.map(|(at, us)| ([("shard", at.to_string())], *us as f64 / 1e6));
        page.counters(
            "ringlog_shard_cpu_seconds",
            "CPU time of the core's thread, as of its last response. Its rate is the load of the core",
            times,
        )
    }
}

/// A name, a help text, and the figure of a controller.
type VoterRow = (&'static str, &'static str, fn(&VoterFigures) -> i64);

const OF_VOTER: [VoterRow; 7] = [
    (
        "ringlog_quorum_active",
        "1 on the active controller. Only controllers expose the quorum metrics",
        |it| it.is_active.into(),
    ),
    (
        "ringlog_quorum_has_vote",
        "1 if this controller is a voter",
        |it| it.has_vote.into(),
    ),
    (
        "ringlog_quorum_leader",
        "The ID of the active controller, or -1",
        |it| it.leader.unwrap_or(-1).into(),
    ),
    (
        "ringlog_quorum_epoch",
        "The epoch of the quorum, which grows with each election",
        |it| it.epoch.into(),
    ),
    ("ringlog_quorum_voters", "Voters of the quorum", |it| {
        it.voters as i64
    }),
    (
        "ringlog_quorum_silent_voters",
        "Voters that the active controller has not heard from. Other controllers report 0",
        |it| it.silent_voters as i64,
    ),
    (
        "ringlog_quorum_committed_offset",
        "End offset of the committed records in this controller's metadata log",
        |it| it.committed,
    ),
];

fn quorum(page: &mut Page<'_>, findings: &Findings) -> fmt::Result {
    let (contact, cluster) = (&findings.contact, &findings.summary.cluster);
    let help = "Time since this node was last caught up with the metadata of an active controller";
    page.gauge(
        "ringlog_metadata_age_seconds",
        help,
        contact.metadata_age_ms as f64 / 1e3,
    )?;
    page.gauge(
        "ringlog_broker_fenced",
        "1 if the controllers have fenced this broker, as far as it knows",
        u64::from(contact.is_fenced),
    )?;
    page.gauge(
        "ringlog_cluster_fenced_brokers",
        "Brokers of the cluster that are registered, but down",
        cluster.fenced_brokers,
    )?;
    let Some(voter) = &contact.voter else {
        return Ok(());
    };
    OF_VOTER
        .iter()
        .try_for_each(|(name, help, figure)| page.gauge(name, help, figure(voter)))?;
    let help = "Unclean leader elections by this controller, which may have lost records";
    page.counter(
        "ringlog_quorum_unclean_elections",
        help,
        contact.unclean_elections,
    )
}

fn replication(page: &mut Page<'_>, findings: &Findings) -> fmt::Result {
    let (cluster, details) = (&findings.summary.cluster, &findings.summary.details);
    let help = "Leader partitions that would reject acks=all with one fewer in-sync replica";
    page.gauge(
        "ringlog_at_min_isr_partitions",
        help,
        cluster.led_at_min_isr,
    )?;
    page.gauge(
        "ringlog_reassigning_partitions",
        "Leader partitions that are being reassigned",
        cluster.led_reassigning,
    )?;
    let help = "Maximum lag of a follower on this broker, in committed records, as of its leader's last response";
    page.gauge(
        "ringlog_follower_lag_records_max",
        help,
        details.follower_lag_records,
    )?;
    page.gauge(
        "ringlog_failed_directories",
        "Data directories that have failed",
        findings.failed_directories,
    )
}

fn clients(page: &mut Page<'_>, findings: &Findings) -> fmt::Result {
    let (summary, details) = (&findings.summary, &findings.summary.details);
    let help = "Age of the oldest open transaction in the partitions that this broker leads";
    page.gauge(
        "ringlog_oldest_transaction_seconds",
        help,
        details.oldest_transaction_ms as f64 / 1e3,
    )?;
    let help = "Leader partitions with a transaction that has been open longer than transaction.max.timeout.ms";
    page.gauge(
        "ringlog_late_transaction_partitions",
        help,
        details.late_transactions,
    )?;
    let listeners = details
        .listeners
        .iter()
        .map(|(name, count)| ([("listener", &**name)], *count));
    page.gauges(
        "ringlog_listener_connections",
        "Open connections by listener",
        listeners,
    )?;
    let throttled = details.throttled.iter().map(|(who, it)| {
        let labels = [
            ("quota", who.quota.name()),
            ("user", &who.user),
            ("client_id", &who.client_id),
        ];
        (labels, it.total_ms as f64 / 1e3)
    });
    page.counters(
        "ringlog_client_throttle_seconds",
        "Throttle time of the most recently throttled clients",
        throttled,
    )?;
    let rows = summary
        .share_lags
        .iter()
        .map(|it| ([("group", &*it.group), ("topic", &*it.topic)], it));
    let known = rows
        .clone()
        .filter_map(|(at, it)| Some((at, reported_lag(it)?.records)));
    let help = "Records that a share group has not finished, in the partitions whose state is on this broker. Sum over all brokers for the total";
    page.gauges("ringlog_share_lag_records", help, known)?;
    let help = "Partitions that are excluded from the share group's lag, because their leader has not reported it";
    page.gauges(
        "ringlog_share_lag_unknown_partitions",
        help,
        rows.map(|(at, it)| (at, it.unknown_partitions)),
    )
}
