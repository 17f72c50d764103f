//! The settings of a restored topic: those while its records are written, and those that it has in the end.

use std::collections::BTreeMap;

use ringlog_client::admin::settings::{Resource, Setting, applied, describe, store, submit};
use ringlog_client::admin::tiers::ENABLE;
use ringlog_client::topics::submit_creation;
use ringlog_client::values::{self, now_ms};
use ringlog_client::{ClientError, Cluster};

use super::manifest::SavedTopic;
use crate::commands::CommandError;
use crate::commands::defaults::{
    LOCAL_BYTES, LOCAL_MS, POLICY, RETENTION_BYTES, RETENTION_MS, TopicValues,
};
use crate::io::terminal;
use crate::metadata::config::link::{self, TopicState};
use crate::protocol::ErrorCode;

/// An empty value is a value, as in `cleanup.policy=`, which keeps all records.
pub(super) type Settings = BTreeMap<String, String>;

/// The settings of a topic until it is whole. Records keep their times, and none is refused for its age or size, or deleted.
const MEANWHILE: [(&str, &str); 7] = [
    (POLICY, "delete"),
    ("max.message.bytes", "2147483647"),
    ("message.timestamp.after.max.ms", "9223372036854775807"),
    ("message.timestamp.before.max.ms", "9223372036854775807"),
    ("message.timestamp.type", "CreateTime"),
    (RETENTION_BYTES, "-1"),
    (RETENTION_MS, "-1"),
];

/// Limits that the source may have lowered after it had taken the records. They are raised only if a record is refused, because
/// older brokers lack some of them, and segments should have their usual size.
const RAISED: [(&str, &str); 3] = [
    ("internal.segment.bytes", "2147483647"),
    ("max.decompressed.message.bytes", "2147483639"),
    ("segment.bytes", "2147483647"),
];

const MIN_ISR: &str = "min.insync.replicas";

/// The topic that gets the settings.
#[derive(Clone, Copy)]
pub(super) struct TargetTopic<'a> {
    pub name: &'a str,
    pub partitions: i32,
    pub replicas: i16,
    pub exists: bool,
}

impl TargetTopic<'_> {
    /// The settings while the records are written.
    fn meanwhile(self, settings: &Settings) -> Settings {
        let wanted = TopicValues(settings.clone());
        let mut meanwhile = settings.clone();
        let mut set = |name: &str, value: &str| meanwhile.insert(name.to_owned(), value.to_owned());
        for (name, value) in MEANWHILE {
            set(name, value);
        }
        if wanted.number(MIN_ISR) > Some(self.replicas.into()) {
            set(MIN_ISR, &self.replicas.to_string());
        }
        // Without copies, brokers demand a local retention that equals the whole one.
        if wanted.is_on("remote.log.copy.disable") {
            set(LOCAL_MS, "-2");
            set(LOCAL_BYTES, "-2");
        }
        meanwhile
    }

    /// Creates the topic with these settings, or changes its settings. An existing topic loses the temporary settings in
    /// [`MEANWHILE`] and the settings in `removed`, unless `settings` has a value for them.
    fn submit(
        self,
        cluster: &mut Cluster,
        settings: &Settings,
        removed: &[&str],
        validate_only: bool,
    ) -> Result<(), ClientError> {
        if !self.exists {
            let settings = Vec::from_iter(settings.clone());
            let shape = (self.partitions, self.replicas);
            return submit_creation(cluster, self.name, shape, &settings, validate_only);
        }
        let removed = MEANWHILE
            .iter()
            .map(|it| it.0)
            .chain(removed.iter().copied());
        let mut changes = BTreeMap::from_iter(removed.map(|name| (name, None)));
        changes.extend(
            settings
                .iter()
                .map(|it| (it.0.as_str(), Some(it.1.as_str()))),
        );
        let changes = Vec::from_iter(changes);
        submit(cluster, Resource::Topic(self.name), &changes, validate_only)
    }

    /// The reason why the cluster would refuse these settings, at the beginning of the restore or at its end.
    fn refusal(
        self,
        cluster: &mut Cluster,
        settings: &Settings,
    ) -> Result<Option<ClientError>, ClientError> {
        const OF_SETTINGS: [ErrorCode; 3] = [
            ErrorCode::InvalidConfig,
            ErrorCode::InvalidRequest,
            ErrorCode::PolicyViolation,
        ];
        let checked = self
            .submit(cluster, settings, &[], true)
            .and_then(|()| self.submit(cluster, &self.meanwhile(settings), &[], true));
        match checked {
            Err(error) if error.is_any(&OF_SETTINGS) => Ok(Some(error)),
            checked => checked.map(|()| None),
        }
    }

    /// The settings that this cluster accepts, with a warning for each other one. A setting that the user has `given`, or whose
    /// default could delete records, is never left out.
    pub(super) fn accepted(
        self,
        cluster: &mut Cluster,
        settings: &Settings,
        given: &[(String, String)],
    ) -> Result<Settings, CommandError> {
        if self.refusal(cluster, settings)?.is_none() {
            return Ok(settings.clone());
        }
        let is_required = |name: &str| {
            [POLICY, RETENTION_MS, RETENTION_BYTES].contains(&name)
                || given.iter().any(|it| it.0 == name)
        };
        let (mut accepted, optional): (Settings, Settings) =
            (settings.clone().into_iter()).partition(|it| is_required(&it.0));
        if let Some(why) = self.refusal(cluster, &accepted)? {
            let why = format!("{why}. Give other settings with --set NAME=VALUE");
            return Err(CommandError::Usage(why));
        }
        let mut untried = Vec::from_iter(optional);
        // Tiering matters more than the details of it, which are only checked together with it.
        untried.sort_by_key(|it| it.0 != ENABLE);
        let mut refused = Vec::new();
        // A setting may need another one that comes after it.
        for _ in 0..2 {
            untried.extend(refused.drain(..).map(|(setting, _)| setting));
            for (name, value) in untried.drain(..) {
                accepted.insert(name.clone(), value.clone());
                if let Some(why) = self.refusal(cluster, &accepted)? {
                    accepted.remove(&name);
                    refused.push(((name, value), why));
                }
            }
        }
        for ((name, value), why) in refused {
            terminal::note(format!(
                "Warning: {} is restored without {name}={value}, which this cluster rejects: {why}",
                self.name
            ));
        }
        Ok(accepted)
    }

    /// Prepares the topic for its records.
    pub(super) fn begin(
        self,
        cluster: &mut Cluster,
        settings: &Settings,
    ) -> Result<(), CommandError> {
        let meanwhile = self.meanwhile(settings);
        self.submit(cluster, &meanwhile, &[], false)?;
        if self.exists {
            applied(
                cluster,
                Resource::Topic(self.name),
                &Vec::from_iter(meanwhile),
            )?;
        } else {
            cluster.await_partitions(self.name, self.partitions)?;
        }
        Ok(())
    }

    /// Raises the limits of [`RAISED`] that the topic has.
    pub(super) fn raise_limits(self, cluster: &mut Cluster) -> Result<(), CommandError> {
        let topic = Resource::Topic(self.name);
        let known = describe(cluster, &[topic], None)?.remove(0);
        let is_known = |name: &str| known.iter().any(|it| it.name == name && it.value.is_some());
        let raised = RAISED.iter().filter(|it| is_known(it.0));
        let raised = Vec::from_iter(raised.map(|it| (it.0.to_owned(), it.1.to_owned())));
        store(cluster, topic, &raised)?;
        applied(cluster, topic, &raised)?;
        Ok(())
    }

    /// Gives the whole topic its own settings.
    pub(super) fn finish(
        self,
        cluster: &mut Cluster,
        settings: &Settings,
    ) -> Result<(), CommandError> {
        let own = own_settings(cluster, self.name)?;
        let meanwhile = self.meanwhile(settings);
        let raised = RAISED.iter().filter(|it| has(&own, it)).map(|it| it.0);
        let mut removed = Vec::from_iter(raised.chain(meanwhile.keys().map(String::as_str)));
        removed.retain(|it| !settings.contains_key(*it));
        let whole = TargetTopic {
            exists: true,
            ..self
        };
        whole.submit(cluster, settings, &removed, false)?;
        let set = settings.clone().into_iter().filter(|it| !it.1.is_empty());
        let unset = removed.iter().map(|it| (it.to_string(), String::new()));
        let expected = Vec::from_iter(set.chain(unset));
        applied(cluster, Resource::Topic(self.name), &expected)?;
        Ok(())
    }
}

/// True for the errors with which a broker refuses a batch because of a limit in [`RAISED`].
pub(super) fn is_beyond_limit(error: &CommandError) -> bool {
    let codes = [
        ErrorCode::RecordListTooLarge,
        ErrorCode::MessageTooLarge,
        ErrorCode::InvalidRecord,
    ];
    matches!(error, CommandError::Client(error) if error.is_any(&codes))
}

pub(super) fn own_settings(cluster: &mut Cluster, topic: &str) -> Result<Settings, CommandError> {
    let all = describe(cluster, &[Resource::Topic(topic)], None)?.remove(0);
    let own = all.into_iter().filter(Setting::is_of_topic);
    Ok(own
        .map(|it| (it.name, it.value.unwrap_or_default()))
        .collect())
}

fn has(settings: &Settings, (name, value): &(&str, &str)) -> bool {
    settings.get(*name).is_some_and(|it| it == value)
}

/// False for settings that describe a topic's place in its cluster. With those of a link, a restored topic would be read-only.
pub(super) fn is_portable(name: &str) -> bool {
    !name.ends_with(".throttled.replicas") && !name.starts_with(link::PREFIX)
}

/// True if a topic with these settings of its own belongs to a link that has not promoted it.
pub(super) fn is_linked(own: &Settings) -> bool {
    let state = own.get(link::names::STATE);
    state.is_some_and(|it| it != TopicState::Promoted.name())
}

/// True if a restore has left a topic with these settings of its own.
pub(super) fn is_meanwhile(own: &Settings) -> bool {
    MEANWHILE.iter().all(|it| has(own, it))
}

/// Names the settings that an existing topic loses.
pub(super) fn warn_of_replaced(topic: &str, own: &Settings, wanted: &Settings) {
    let lost = own.iter().filter(|(name, value)| match wanted.get(*name) {
        Some(wanted) => wanted != *value,
        None => MEANWHILE.iter().any(|it| it.0 == *name),
    });
    let lost = Vec::from_iter(lost.map(|(name, value)| format!("{name}={value}"))).join(" ");
    if !lost.is_empty() {
        terminal::note(format!(
            "Warning: {topic} gets the settings of the backup instead of {lost}. To keep the current values, pass them with --set."
        ));
    }
}

/// Warns if the topic's settings, or this cluster's `defaults`, delete records as soon as they are restored.
pub(super) fn warn_of_retention(
    topic: &str,
    saved: &SavedTopic,
    settings: &Settings,
    defaults: &TopicValues,
) {
    if saved.records() == 0 {
        return;
    }
    let warn = |text: String| terminal::note(format!("Warning: {topic} {text}"));
    let mut effective = defaults.clone();
    effective.0.extend(settings.clone());
    if !settings.contains_key(POLICY) && effective.has_policy("compact") {
        warn("is compacted by this cluster's default, which deletes all but the last record of each key. --set cleanup=delete prevents that.".to_owned());
    }
    if effective.0.contains_key(POLICY) && !effective.has_policy("delete") {
        return;
    }
    if effective
        .number(RETENTION_MS)
        .and(effective.number(RETENTION_BYTES))
        .is_none()
    {
        warn("gets a default retention that this user may not read. --set retention=forever --set size=-1 keeps all records.".to_owned());
    }
    let oldest_ms = saved.partitions.iter().filter_map(|it| it.oldest_ms).min();
    if let Some((kept_ms, oldest_ms)) = effective.limit(RETENTION_MS).zip(oldest_ms)
        && now_ms().saturating_sub(oldest_ms) > kept_ms
    {
        warn(format!(
            "has records older than its retention of {}, which will be deleted soon. Use --set retention=forever to keep them.",
            values::duration(kept_ms)
        ));
    }
    let largest = saved
        .partitions
        .iter()
        .map(|it| it.bytes)
        .max()
        .unwrap_or(0);
    if let Some(kept) = effective.limit(RETENTION_BYTES).map(i64::unsigned_abs)
        && largest > kept
    {
        warn(format!(
            "has a partition of {}, which exceeds its retention.bytes of {}, so its oldest records will be deleted soon. Use --set size=-1 to keep them.",
            values::size(largest),
            values::size(kept)
        ));
    }
}
