//! The restore of one topic. Records get new offsets without gaps, so the offset of each is the number of those before it.

use std::collections::BTreeMap;
use std::path::PathBuf;

use ringlog_client::admin::groups::Group;
use ringlog_client::leaders::{EARLIEST, Isolation, LATEST, Place, Topic};
use ringlog_client::offsets::{Offsets, places};
use ringlog_client::{ClientError, Cluster};

use super::bucket::Bucket;
use super::epochs;
use super::manifest::SavedTopic;
use super::replay::{self, Source, Stream, view, whole};
use super::scan::{OnDamage, Scan};
use super::settings::{self, Settings, TargetTopic};
use crate::commands::CommandError;
use crate::commands::reader::Reader;
use crate::commands::topic::check_led;
use crate::io::terminal;
use crate::protocol::records::{BatchView, Record};

/// How often the records are offered again after the topic's limits were raised. A leader may learn of that late.
const RETRIES_MAX: usize = 3;

/// Where the records come from.
pub(super) enum Origin {
    Directory(PathBuf, OnDamage),
    Bucket(Bucket),
}

impl Origin {
    fn open(
        &self,
        topic: &str,
        saved: &SavedTopic,
        index: i32,
    ) -> Result<Box<dyn Stream + '_>, CommandError> {
        Ok(match self {
            Origin::Directory(path, on_damage) => {
                let part = &saved.partitions[index as usize];
                Box::new(Scan::open(
                    path,
                    &saved.folder(topic),
                    index,
                    part,
                    *on_damage,
                )?)
            }
            Origin::Bucket(bucket) => Box::new(bucket.download(topic, index)?),
        })
    }

    /// The reason why a topic fails although all of its records that could be found are restored.
    pub(super) fn shortfall(&self, topic: &str) -> Option<&str> {
        match self {
            Origin::Directory(..) => None,
            Origin::Bucket(bucket) => bucket.shortfall(topic),
        }
    }

    /// The partitions that are read side by side. Each download holds some windows in memory.
    fn open_max(&self) -> usize {
        match self {
            Origin::Directory(..) => usize::MAX,
            Origin::Bucket(_) => 8,
        }
    }

    /// The first records of a partition that are read before any change. A bucket is too large to read it twice.
    fn surveyed(&self, restored: u64) -> u64 {
        match self {
            Origin::Directory(..) => u64::MAX,
            Origin::Bucket(_) => restored,
        }
    }
}

pub(super) struct Job<'a> {
    pub origin: &'a Origin,
    /// Its names in the backup, and in the cluster.
    pub source: &'a str,
    pub name: &'a str,
    pub saved: &'a SavedTopic,
    pub settings: Settings,
    pub replicas: i16,
    pub exists: bool,
    /// True if an earlier run has ended. The topic may be in use since, so it keeps its settings and the offsets of its groups.
    pub is_finished: bool,
    /// True for a registry's topic that turns validation on. Older records of other topics could fail that, so it comes last.
    pub has_validation: bool,
    /// What such a topic has lost since. That fails the command, but holds up no other topic.
    pub loss: Option<String>,
    /// By partition, the records that an earlier run has restored.
    pub restored: Vec<u64>,
    /// The partitions whose files cannot be read, with the reasons. They get no records, and the topic stays unfinished.
    pub damaged: BTreeMap<i32, String>,
    /// The new offsets of each group.
    pub groups: BTreeMap<&'a str, Offsets>,
}

/// Whether a batch has a record of a registry, and one that turns validation on.
fn of_registry(batch: &BatchView<'_>) -> Result<(bool, bool), CommandError> {
    const RULE: &[u8] = br#""validation":""#;
    let (mut is_registry, mut validates) = (false, false);
    whole(0, batch).each_record(&|_| true, |record| {
        let kind = record.key.and_then(|it| it.strip_prefix(br#"{"keytype":"#));
        let has_rule = |value: &[u8]| value.windows(RULE.len()).any(|it| it == RULE);
        is_registry |= kind.is_some();
        validates |= kind.is_some_and(|it| it.starts_with(br#""CONFIG""#))
            && record.value.is_some_and(has_rule);
        true
    })?;
    Ok((is_registry, validates))
}

/// Waits for the records of an interrupted run that are not replicated yet. Otherwise they would be written twice.
fn settled_ends(cluster: &mut Cluster, topic: &Topic) -> Result<Offsets, ClientError> {
    let written = epochs::log_ends(cluster, topic)?;
    cluster.retry(|cluster| {
        let ends = cluster.offsets([topic], LATEST)?;
        let is_behind = |place: &Place| {
            ends.get(place)
                .is_none_or(|end| written.get(&place.1) > Some(end))
        };
        match places(topic).find(is_behind) {
            None => Ok(ends),
            Some((name, index)) => Err(ClientError::not_yet(
                format!("finding the end of {name}-{index}"),
                "its last records have not reached all replicas",
            )),
        }
    })
}

/// What a record has besides its offset.
type Content = (i64, Option<Vec<u8>>, Option<Vec<u8>>);

impl<'a> Job<'a> {
    /// Checks the files, finds the new offsets of the groups, and checks that an existing topic is the beginning of the backup.
    pub(super) fn survey(
        &mut self,
        cluster: &mut Cluster,
        has_groups: bool,
        on_read: &mut dyn FnMut(u64),
    ) -> Result<(), CommandError> {
        let mut lasts = match cluster.topic(self.name) {
            Err(ClientError::Unknown { .. }) => BTreeMap::new(),
            topic => self.read_lasts(cluster, topic?)?,
        };
        let has_groups = has_groups && !self.is_finished;
        for index in 0..self.saved.partitions.len() as i32 {
            let restored = self.restored[index as usize];
            let last = match self.survey_partition(index, has_groups, on_read) {
                Ok(last) => last,
                // A partition that has records must be compared before any other one is written to.
                Err(why) if restored > 0 || self.is_finished => return Err(self.advise(why)),
                Err(why) => {
                    self.damaged.insert(index, why.to_string());
                    continue;
                }
            };
            let found = lasts.remove(&index);
            // Retention or compaction may have removed it.
            let is_gone = self.is_finished && found.is_none();
            if restored > 0 && !is_gone && (last.is_none() || last != found) {
                return Err(self.is_taken(&format!(
                    "its partition {index} contains records that differ from the backup"
                )));
            }
        }
        let mut parts = (0..).zip(&self.saved.partitions);
        if !parts.any(|(index, it)| it.records > 0 && !self.damaged.contains_key(&index)) {
            self.check_undamaged()?;
        }
        let name = self.name;
        if let Some(why) = &self.loss {
            terminal::note(format!("Warning: {name} is left out, because {why}."));
        } else if self.is_finished {
            terminal::note(format!(
                "{name} is already fully restored. Its settings and group offsets are not changed."
            ));
        }
        Ok(())
    }

    /// Reads a partition, and translates the offsets of its groups. Returns the last record that an earlier run has restored.
    fn survey_partition(
        &mut self,
        index: i32,
        has_groups: bool,
        on_read: &mut dyn FnMut(u64),
    ) -> Result<Option<Content>, CommandError> {
        let saved: &'a SavedTopic = self.saved;
        let groups = saved.groups.iter().filter(|_| has_groups);
        let mut marks = Vec::from_iter(
            groups.filter_map(|(name, it)| Some((*it.offsets.get(&index)?, name.as_str()))),
        );
        marks.sort_unstable_by(|a, b| b.cmp(a));
        let restored = self.restored[index as usize];
        let surveyed = self.origin.surveyed(restored);
        if surveyed == 0 {
            return Ok(None);
        }
        let mut scan = self.origin.open(self.source, saved, index)?;
        let policy = saved.settings.get("cleanup.policy");
        // A registry's topic may have any name and policy. Its first batch tells it then.
        let mut may_be_registry =
            policy.is_some_and(|it| it.contains("compact")) || self.source.starts_with('_');
        let mut before = 0;
        let mut last = None;
        let mut mark = |name, offset: u64| {
            self.groups
                .entry(name)
                .or_default()
                .insert((self.name.to_owned(), index), offset as i64)
        };
        while before < surveyed
            && let Some(bytes) = scan.next()?
        {
            let batch = view(&bytes)?;
            if index == 0 && (may_be_registry || before == 0) && !self.has_validation {
                let (is_registry, validates) = of_registry(&batch)?;
                (may_be_registry, self.has_validation) =
                    (may_be_registry || is_registry, validates);
            }
            let after = before + u64::from(batch.header().record_count.unsigned_abs());
            let has_mark = marks
                .last()
                .is_some_and(|it| it.0 < batch.header().next_offset().get());
            if has_mark || (before + 1..=after).contains(&restored) {
                whole(index, &batch).each_record(&|_| true, |record| {
                    while let Some((_, name)) =
                        marks.pop_if(|it| it.0 <= batch.offset_of(record).get())
                    {
                        mark(name, before);
                    }
                    before += 1;
                    last = last
                        .take()
                        .or_else(|| (before == restored).then(|| content(&batch, record)));
                    true
                })?;
            }
            before = after;
            on_read(bytes.len() as u64);
        }
        for (_, name) in marks {
            mark(name, before);
        }
        Ok(last)
    }

    /// Adds what to do about a file that cannot be read.
    fn advise(&self, why: impl std::fmt::Display) -> CommandError {
        CommandError::Usage(match self.origin {
            Origin::Directory(_, OnDamage::Fail) => format!(
                "{why}. Repeat the command with an intact copy of the backup, or with --skip-damage to restore all intact records"
            ),
            _ => why.to_string(),
        })
    }

    pub(super) fn check_undamaged(&self) -> Result<(), CommandError> {
        match (self.damaged.values().next(), self.damaged.len()) {
            (None, _) => Ok(()),
            (Some(why), 1) => Err(self.advise(why)),
            (Some(why), all) => {
                Err(self.advise(format!("{why}. In all, {all} partitions cannot be read")))
            }
        }
    }

    /// Notes the ends of a topic that exists. Returns the last record of each partition.
    fn read_lasts(
        &mut self,
        cluster: &mut Cluster,
        topic: Topic,
    ) -> Result<BTreeMap<i32, Content>, CommandError> {
        if topic.partitions.len() != self.saved.partitions.len() {
            return Err(self.is_taken(&format!(
                "it has {} partitions instead of {}",
                topic.partitions.len(),
                self.saved.partitions.len()
            )));
        }
        check_led(&topic, &cluster.offsets([&topic], LATEST)?)?;
        let ends = settled_ends(cluster, &topic)?;
        self.exists = true;
        self.replicas = topic
            .partitions
            .first()
            .map_or(0, |it| it.replicas.len() as i16);
        self.restored = ends.values().map(|it| it.unsigned_abs()).collect();
        let starts = cluster.offsets([&topic], EARLIEST)?;
        self.compare_settings(cluster)?;
        self.loss = starts
            .iter()
            .find(|it| *it.1 > 0)
            .map(|((_, index), start)| {
                format!("its partition {index} has no records before offset {start}")
            });
        if let Some(why) = self.loss.as_ref().filter(|_| !self.is_finished) {
            return Err(self.is_taken(why));
        }
        let unread = ends.into_iter().map(|(place, end)| {
            let start = starts.get(&place).copied().unwrap_or(0);
            (place.1, (end - 1).max(start)..end)
        });
        let (mut reader, mut lasts) = (
            Reader::new(topic, unread.collect(), Isolation::Uncommitted),
            BTreeMap::new(),
        );
        while !reader.is_done() {
            reader.round(cluster, &mut |piece| {
                piece.each_record(&|_| true, |record| {
                    lasts.insert(piece.partition, content(piece.batch, record));
                    true
                })
            })?;
        }
        Ok(lasts)
    }

    /// Finds out if a topic that exists is finished. Otherwise names the settings that it would lose.
    fn compare_settings(&mut self, cluster: &mut Cluster) -> Result<(), CommandError> {
        let own = settings::own_settings(cluster, self.name)?;
        let is_meanwhile = settings::is_meanwhile(&own);
        let counts = self.saved.partitions.iter().map(|it| &it.records);
        self.is_finished = counts.eq(&self.restored) && !is_meanwhile;
        if !self.is_finished && settings::is_linked(&own) {
            return Err(self.is_taken("it is the read-only copy of a link"));
        }
        if !self.is_finished && !is_meanwhile {
            settings::warn_of_replaced(self.name, &own, &self.settings);
        }
        Ok(())
    }

    /// That topic may be all that is left of its records, so the advice never is to delete it.
    pub(super) fn is_taken(&self, why: &str) -> CommandError {
        CommandError::Usage(format!(
            "the topic {} exists, and {why}: choose another name with --as",
            self.name
        ))
    }

    pub(super) fn target(&self) -> TargetTopic<'a> {
        TargetTopic {
            name: self.name,
            partitions: self.saved.partitions.len() as i32,
            replicas: self.replicas,
            exists: self.exists,
        }
    }

    /// Writes the records that the topic lacks. Returns the number of records that each intact partition should have now.
    fn write_records(
        &self,
        cluster: &mut Cluster,
        topic: &Topic,
        on_read: &mut dyn FnMut(u64),
    ) -> Result<BTreeMap<i32, u64>, CommandError> {
        let mut restored = self.restored.clone();
        let mut retries = 0;
        loop {
            let intact = (0..)
                .zip(&restored)
                .filter(|it| !self.damaged.contains_key(&it.0));
            let sources = intact.map(|(index, &skipped)| {
                let stream = self.origin.open(self.source, self.saved, index)?;
                Ok(Source::new(index, stream, skipped))
            });
            match replay::write(cluster, topic, sources, self.origin.open_max(), on_read) {
                Err(error) if settings::is_beyond_limit(&error) && retries < RETRIES_MAX => {
                    retries += 1
                }
                written => return written,
            }
            self.target().raise_limits(cluster)?;
            let ends = settled_ends(cluster, topic)?;
            restored = ends.values().map(|it| it.unsigned_abs()).collect();
        }
    }

    pub(super) fn carry_out(
        &self,
        cluster: &mut Cluster,
        on_read: &mut dyn FnMut(u64),
    ) -> Result<(), CommandError> {
        let mut counts = self.saved.partitions.iter().zip(&self.restored);
        if !self.exists || counts.any(|(part, restored)| *restored < part.records) {
            self.target().begin(cluster, &self.settings)?;
        }
        let topic = cluster.topic(self.name)?;
        let counts = self.write_records(cluster, &topic, on_read)?;
        self.check_undamaged().map_err(|why| {
            CommandError::Usage(format!(
                "only its intact partitions were restored, without the topic's settings and group offsets: {why}"
            ))
        })?;
        let ends = cluster.offsets([&topic], LATEST)?;
        let is_other =
            |(place, end): &(&Place, &i64)| counts.get(&place.1) != Some(&end.unsigned_abs());
        if let Some((place, end)) = ends.iter().find(is_other) {
            let why = format!(
                "{}-{} ends at offset {end}, so someone else has written to it: restore it under another name with --as",
                place.0, place.1
            );
            return Err(CommandError::Usage(why));
        }
        for (&name, offsets) in &self.groups {
            if self.saved.groups[name].is_share {
                let node = cluster.coordinator(name)?;
                let group = Group {
                    name: name.to_owned(),
                    state: String::new(),
                    kind: "share".to_owned(),
                    node,
                };
                cluster.move_shares(&group, offsets)?;
            } else {
                cluster.commit(name, offsets)?;
            }
        }
        // This comes last, because it tells a later run that nothing is left to do.
        self.target().finish(cluster, &self.settings)
    }
}

fn content(batch: &BatchView<'_>, record: &Record<'_>) -> Content {
    (
        batch.timestamp_of(record).0,
        record.key.map(<[u8]>::to_vec),
        record.value.map(<[u8]>::to_vec),
    )
}
