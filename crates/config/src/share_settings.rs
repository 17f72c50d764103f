//! The settings of share groups (KIP-932), of their dead-letter queues (KIP-1191), and of the share coordinator.

use std::collections::BTreeMap;

use super::{BrokerConfig, GROUP_CONFIGS};

pub const DEAD_LETTER_AFTER_MS: &str = "ringlog.deadletterqueue.after.ms";
pub const DEAD_LETTER_SKIP: &str = "ringlog.deadletterqueue.skip.enable";

/// Gives Ringlog's settings to groups. Kafka's controllers store unknown settings only for brokers.
const GROUP_OVERRIDES: &str = "ringlog.group.overrides";

/// The settings of a share group. Its own settings override the broker's.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ShareGroupSettings {
    pub session_timeout_ms: i32,
    pub heartbeat_interval_ms: i32,
    /// The shortest time between two computations of the assignment.
    pub assignment_interval_ms: i32,
    /// The time after which an unfinished initialization of a share-partition is repeated.
    pub initialize_retry_ms: i32,
    pub members_max: usize,
    pub record_lock_duration_ms: i32,
    pub delivery_count_limit: i16,
    /// The most records in flight in one share-partition.
    pub record_locks_max: usize,
    pub offset_reset: ShareOffsetReset,
    pub read_committed: bool,
    /// True if members may renew the locks of their records (KIP-1222).
    pub may_renew: bool,
    pub dead_letter_topic: Option<String>,
    /// True if a dead letter has the key and the value of its record.
    pub dead_letter_copies_record: bool,
    /// The age at which a record that nobody has acknowledged goes to the dead-letter topic.
    pub dead_letter_after_ms: Option<i64>,
    /// True if the offsets of a consumer group are moved past such records.
    pub skips_overdue: bool,
    /// The longest time for which a header delays a record. With 0, it has no effect.
    pub delay_ms_max: i64,
}

/// The start of a new share-partition (`share.auto.offset.reset`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ShareOffsetReset {
    Latest,
    Earliest,
    /// The first record that is at most this old.
    ByDurationMs(i64),
}

/// The settings of the share coordinator and of `__share_group_state`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ShareStateSettings {
    /// The most updates of a share-partition between two snapshots.
    pub updates_per_snapshot: i32,
    pub prune_interval_ms: i32,
    pub partitions: i32,
    pub replicas: i16,
    pub min_insync_replicas: i32,
    pub segment_bytes: i32,
}

/// The settings of a share group for which the broker has a lower and an upper bound.
const BOUNDED: [&str; 6] = [
    "assignment.interval.ms",
    "delivery.count.limit",
    "heartbeat.interval.ms",
    "partition.max.record.locks",
    "record.lock.duration.ms",
    "session.timeout.ms",
];

impl BrokerConfig {
    /// The settings of a share group with these own ones.
    pub fn share_group(&self, own: &BTreeMap<String, String>) -> ShareGroupSettings {
        let text = |name: &str| own.get(name).map_or("", |text| text.trim());
        // The broker's bounds may have changed since the group got its settings.
        let number = |name: &str| match text(&format!("share.{name}")).parse::<i32>() {
            Ok(own) => {
                let (least, most) = self.share_bounds(name);
                own.max(least).min(most)
            }
            Err(_) => self.values.int(&format!("group.share.{name}")),
        };
        let size = |number: i32| usize::try_from(number).unwrap_or(0);
        let dead_letter_topic = text("errors.deadletterqueue.topic.name");
        ShareGroupSettings {
            session_timeout_ms: number("session.timeout.ms"),
            heartbeat_interval_ms: number("heartbeat.interval.ms"),
            assignment_interval_ms: number("assignment.interval.ms"),
            initialize_retry_ms: self.values.int("group.share.initialize.retry.interval.ms"),
            members_max: size(self.values.int("group.share.max.size")),
            record_lock_duration_ms: number("record.lock.duration.ms"),
            delivery_count_limit: i16::try_from(number("delivery.count.limit")).unwrap_or(i16::MAX),
            record_locks_max: size(number("partition.max.record.locks")),
            offset_reset: ShareOffsetReset::parse(text("share.auto.offset.reset"))
                .unwrap_or(ShareOffsetReset::Latest),
            read_committed: text("share.isolation.level") == "read_committed",
            may_renew: !text("share.renew.acknowledge.enable").eq_ignore_ascii_case("false"),
            dead_letter_topic: (!dead_letter_topic.is_empty()).then(|| dead_letter_topic.into()),
            dead_letter_after_ms: text(DEAD_LETTER_AFTER_MS).parse().ok(),
            skips_overdue: text(DEAD_LETTER_SKIP).eq_ignore_ascii_case("true"),
            delay_ms_max: text("ringlog.delivery.delay.max.ms").parse().unwrap_or(0),
            dead_letter_copies_record: text("errors.deadletterqueue.copy.record.enable")
                .eq_ignore_ascii_case("true"),
        }
    }

    /// The settings that the broker gives to single groups: the group, the name and the value.
    pub fn group_overrides(&self) -> impl Iterator<Item = (&str, &str, &str)> {
        self.values
            .items(GROUP_OVERRIDES)
            .iter()
            .filter_map(|it| split(it))
    }

    pub fn share_state(&self) -> ShareStateSettings {
        let int = |name: &str| self.values.int(&format!("share.coordinator.{name}"));
        ShareStateSettings {
            updates_per_snapshot: int("snapshot.update.records.per.snapshot"),
            prune_interval_ms: int("state.topic.prune.interval.ms"),
            partitions: int("state.topic.num.partitions"),
            replicas: i16::try_from(int("state.topic.replication.factor")).unwrap_or(i16::MAX),
            min_insync_replicas: int("state.topic.min.isr"),
            segment_bytes: int("state.topic.segment.bytes"),
        }
    }

    /// The most share sessions of the broker.
    pub fn share_sessions_max(&self) -> usize {
        usize::try_from(self.values.int("group.share.max.share.sessions")).unwrap_or(0)
    }

    /// The beginning of the names of all dead-letter topics.
    pub fn dead_letter_topic_prefix(&self) -> &str {
        self.text("errors.deadletterqueue.topic.name.prefix")
    }

    /// True if a missing dead-letter topic is created.
    pub fn creates_dead_letter_topics(&self) -> bool {
        self.values
            .flag("errors.deadletterqueue.auto.create.topics.enable")
    }

    /// Checks that the defaults for share groups are within their bounds, and the settings for single groups.
    pub(super) fn check_share_groups(&self) -> Result<(), String> {
        for name in BOUNDED {
            let (least, most) = self.share_bounds(name);
            let value = self.values.int(&format!("group.share.{name}"));
            if !(least..=most).contains(&value) {
                return Err(format!(
                    "group.share.{name} ({value}) must be from group.share.min.{name} ({least}) to \
                     group.share.max.{name} ({most})"
                ));
            }
        }
        let mut overrides = self.values.items(GROUP_OVERRIDES).iter();
        overrides.try_for_each(|text| check_override(text))
    }

    fn share_bounds(&self, name: &str) -> (i32, i32) {
        let bound = |end: &str| self.values.int(&format!("group.share.{end}.{name}"));
        (bound("min"), bound("max"))
    }
}

/// Splits `GROUP:NAME:VALUE`. The group may have colons.
fn split(text: &str) -> Option<(&str, &str, &str)> {
    let (rest, value) = text.rsplit_once(':')?;
    let (group, name) = rest.rsplit_once(':')?;
    Some((group, name, value))
}

fn check_override(text: &str) -> Result<(), String> {
    let Some((_, name, value)) = split(text).filter(|(group, ..)| !group.is_empty()) else {
        return Err(format!(
            "{GROUP_OVERRIDES} has {text:?}: write GROUP:NAME:VALUE"
        ));
    };
    let mut own = GROUP_CONFIGS
        .iter()
        .filter(|it| it.name.starts_with("ringlog."));
    let Some(def) = own.find(|def| def.name == name) else {
        return Err(format!(
            "{GROUP_OVERRIDES} has {text:?}: {name} is not one of Ringlog's own settings of groups"
        ));
    };
    let parsed = def.parse(value).map(drop);
    parsed.map_err(|why| format!("{GROUP_OVERRIDES} has {text:?}: {why}"))
}

impl ShareOffsetReset {
    /// Parses `latest`, `earliest` or `by_duration:PnDTnHnMn.nS`.
    pub fn parse(text: &str) -> Option<ShareOffsetReset> {
        match text {
            "latest" => Some(ShareOffsetReset::Latest),
            "earliest" => Some(ShareOffsetReset::Earliest),
            _ => {
                duration_ms(text.strip_prefix("by_duration:")?).map(ShareOffsetReset::ByDurationMs)
            }
        }
    }
}

/// Parses a duration of ISO 8601 that is not negative, with the units of Java's `Duration`.
fn duration_ms(text: &str) -> Option<i64> {
    let text = text.to_ascii_uppercase();
    let text = text.strip_prefix('+').unwrap_or(&text).strip_prefix('P')?;
    if text.is_empty() || text.ends_with('T') {
        return None;
    }
    let (days, mut time) = text.split_once('T').unwrap_or((text, ""));
    let whole = |number: &str, unit_ms: i64| {
        let number = i64::try_from(number.parse::<u64>().ok()?).ok()?;
        number.checked_mul(unit_ms)
    };
    let mut ms = match days {
        "" => 0,
        _ => whole(days.strip_suffix('D')?, 86_400_000)?,
    };
    for (unit, unit_ms) in [('H', 3_600_000), ('M', 60_000)] {
        if let Some((number, rest)) = time.split_once(unit) {
            ms = ms.checked_add(whole(number, unit_ms)?)?;
            time = rest;
        }
    }
    if time.is_empty() {
        return Some(ms);
    }
    let seconds = time.strip_suffix('S')?;
    let (seconds, fraction) = seconds.split_once(['.', ',']).unwrap_or((seconds, ""));
    if fraction.len() > 9 || !fraction.bytes().all(|it| it.is_ascii_digit()) {
        return None;
    }
    let thousandths = whole(&format!("{fraction:0<3.3}"), 1)?;
    ms.checked_add(whole(seconds, 1_000)?)?
        .checked_add(thousandths)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn own_settings_come_first_within_the_brokers_bounds() {
        let (broker, _) =
            BrokerConfig::parse(&[("group.share.delivery.count.limit", "7")]).unwrap();
        let own = [
            ("share.record.lock.duration.ms", "1000"),
            ("share.partition.max.record.locks", "300"),
            ("errors.deadletterqueue.topic.name", "dlq.jobs"),
        ];
        let settings = broker.share_group(&own.map(|(a, b)| (a.into(), b.into())).into());
        assert_eq!(settings.delivery_count_limit, 7);
        assert_eq!(settings.record_lock_duration_ms, 15_000);
        assert_eq!(settings.record_locks_max, 300);
        assert_eq!(settings.dead_letter_topic.as_deref(), Some("dlq.jobs"));
        assert!(BrokerConfig::parse(&[("group.share.record.lock.duration.ms", "1000")]).is_err());
    }

    #[test]
    fn the_broker_gives_groups_only_valid_settings_of_its_own() {
        let parse = |text: &str| BrokerConfig::parse(&[(GROUP_OVERRIDES, text)]);
        let (broker, _) = parse("a:b:ringlog.deadletterqueue.after.ms:2000").unwrap();
        assert!(
            broker
                .group_overrides()
                .eq([("a:b", DEAD_LETTER_AFTER_MS, "2000")])
        );
        for wrong in [
            "ringlog.deadletterqueue.after.ms:2000",
            "a:ringlog.deadletterqueue.after.ms:1",
            "a:share.delivery.count.limit:3",
        ] {
            assert!(parse(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn durations_are_read_as_in_java() {
        for (text, ms) in [
            ("P2D", Some(172_800_000)),
            ("pt1h30m", Some(5_400_000)),
            ("P1DT0.5S", Some(86_400_500)),
            ("PT1.23456S", Some(1_234)),
            ("P", None),
            ("P1DT", None),
            ("P1M", None),
            ("PT1M1H", None),
            ("PT-1S", None),
            ("P999999999999999D", None),
        ] {
            assert_eq!(duration_ms(text), ms, "{text}");
        }
    }
}
