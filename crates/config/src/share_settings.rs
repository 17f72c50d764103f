//! The settings of share groups (KIP-932), of their dead-letter queues (KIP-1191), and of the share coordinator.

use std::collections::BTreeMap;

use super::broker::BrokerConfig;
use super::error::BrokerSettingsError;
use super::table::group::{SHARE_BROKER, SHARE_GROUP, with_share_fields, with_share_state_fields};
use super::table::{GROUP_CONFIGS, all_defs};
use super::values::{Values, non_empty};

pub const DEAD_LETTER_AFTER_MS: &str = "ringlog.deadletterqueue.after.ms";
pub const DEAD_LETTER_SKIP: &str = "ringlog.deadletterqueue.skip.enable";

/// Gives Ringlog's settings to groups. Kafka's controllers store unknown settings only for brokers.
const GROUP_OVERRIDES: &str = "ringlog.group.overrides";

with_share_fields!({
    /// The settings of a share group (KIP-932) and of its dead-letter queue (KIP-1191).
    #[derive(Clone, PartialEq, Eq, Debug)]
    pub struct ShareGroupSettings {
        /// True if `share.isolation.level` is `read_committed`.
        pub read_committed: bool = values.is("share.isolation.level", "read_committed"),
    }

    fn new(values: &Values);
});

/// The start of a new share-partition (`share.auto.offset.reset`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ShareOffsetReset {
    Latest,
    Earliest,
    /// The first record that is at most this old.
    ByDurationMs(i64),
}

with_share_state_fields!({
    /// The settings of the share coordinator and of `__share_group_state`.
    #[derive(Clone, Copy, PartialEq, Eq, Debug)]
    pub struct ShareStateSettings {}

    fn new(values: &Values);
});

impl BrokerConfig {
    /// The settings of a share group with these overrides.
    pub fn share_group(&self, own: &BTreeMap<String, String>) -> ShareGroupSettings {
        ShareGroupSettings::new(&self.group_values(own, SHARE_GROUP, SHARE_BROKER))
    }

    /// The settings that the broker gives to single groups: the group, the name and the value.
    pub fn group_overrides(&self) -> impl Iterator<Item = (&str, &str, &str)> {
        self.values
            .items(GROUP_OVERRIDES)
            .iter()
            .filter_map(|it| split(it))
    }

    pub fn share_state(&self) -> ShareStateSettings {
        ShareStateSettings::new(&self.values)
    }

    /// The most share sessions of the broker.
    pub fn share_sessions_max(&self) -> usize {
        self.values.read("group.share.max.share.sessions")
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
    pub(super) fn check_share_groups(&self) -> Result<(), BrokerSettingsError> {
        for def in all_defs() {
            let Some(name) = def.name.strip_prefix("group.share.") else {
                continue;
            };
            let (Some(least), Some(most)) = self.group_bounds(&format!("share.{name}")) else {
                continue;
            };
            let value = self.values.number(def.name);
            if !(least..=most).contains(&value) {
                return Err(BrokerSettingsError::ShareDefaultOutOfBounds {
                    name,
                    value,
                    least,
                    most,
                });
            }
        }
        let mut overrides = self.values.items(GROUP_OVERRIDES).iter();
        overrides.try_for_each(|text| check_override(text))
    }
}

fn offset_reset(text: String) -> ShareOffsetReset {
    ShareOffsetReset::parse(&text).unwrap_or(ShareOffsetReset::Latest)
}

/// Splits `GROUP:NAME:VALUE`. The group may have colons.
fn split(text: &str) -> Option<(&str, &str, &str)> {
    let (rest, value) = text.rsplit_once(':')?;
    let (group, name) = rest.rsplit_once(':')?;
    Some((group, name, value))
}

fn check_override(text: &str) -> Result<(), BrokerSettingsError> {
    let entry = text.to_owned();
    let Some((_, name, value)) = split(text).filter(|(group, ..)| !group.is_empty()) else {
        return Err(BrokerSettingsError::MalformedOverride { entry });
    };
    let mut own = GROUP_CONFIGS
        .iter()
        .filter(|it| it.name.starts_with("ringlog."));
    let Some(def) = own.find(|def| def.name == name) else {
        return Err(BrokerSettingsError::UnknownOverride {
            entry,
            name: name.to_owned(),
        });
    };
    let parsed = def.parse(value).map(drop);
    parsed.map_err(|why| BrokerSettingsError::InvalidOverride { entry, why })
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
