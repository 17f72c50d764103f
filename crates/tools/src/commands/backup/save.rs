//! `ringlog backup`.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::Args;
use ringlog_client::admin::settings::{Resource, Setting, describe_each};
use ringlog_client::leaders::{EARLIEST, Isolation, LATEST, Topic};
use ringlog_client::offsets::places;
use ringlog_client::routes::leaderless;
use ringlog_client::values::{date, now_ms, some};
use ringlog_client::{ClientError, Cluster};

use super::directory::{self, Folders};
use super::draft::draft;
use super::files::{self, Appender, check_present};
use super::gaps::{Discontinuity, Gaps, note_outage};
use super::manifest::{Manifest, Part, SavedTopic, failed};
use super::replay::Stream;
use super::replay::view;
use super::scan::{OnDamage, Scan};
use super::{epochs, offsets, salvage};
use crate::commands::reader::{Piece, Reader};
use crate::commands::{CommandError, ServerArgs};
use crate::io::terminal;
use crate::metadata::topic_name;
use crate::progress::Bar;
use crate::protocol::records::BatchBuilder;

/// An interruption costs at most this much work.
const CHECKPOINT: Duration = Duration::from_secs(5);

/// The bytes of an old copy that are written to a new one at a time.
const CARRIED_BYTES: usize = 4 << 20;

#[derive(Clone, Debug, Args)]
pub struct BackupArgs {
    #[command(flatten)]
    server: ServerArgs,
    /// The backup directory. If it already contains a backup, only new records are added.
    directory: PathBuf,
    /// The topics to back up [default: the topics selected when the backup was created, or all non-internal topics].
    topics: Vec<String>,
    /// Only verify the checksums of the backup. This does not connect to a cluster.
    #[arg(long, conflicts_with = "topics")]
    verify: bool,
}

pub(crate) fn backup(args: &BackupArgs) -> Result<ExitCode, CommandError> {
    match args.verify {
        true => verify(args),
        false => args.server.on_cluster(|cluster| save(args, cluster)),
    }
}

fn verify(args: &BackupArgs) -> Result<ExitCode, CommandError> {
    let manifest = Manifest::read_finished(&args.directory)?;
    let missing = manifest.check_gaps(&[]);
    salvage::verify(&args.directory, &manifest).inspect_err(|_| {
        for why in missing.0.values() {
            terminal::note(format!("Warning: {why}."));
        }
    })?;
    terminal::note("All checksums are right.");
    let code = args.server.show(&manifest.contents())?;
    if missing.0.is_empty() {
        return Ok(code);
    }
    Err(CommandError::Usage(format!(
        "{}. Fix the cause, and run `ringlog backup` again",
        missing.summarize()
    )))
}

/// Notes the named topics that cannot be saved. Fails if that is true for all of them.
fn check_named(names: &[String], cluster: &mut Cluster) -> Result<Gaps, CommandError> {
    let mut errors = BTreeMap::new();
    for name in names {
        match cluster.topic(name) {
            Ok(topic) if topic.is_internal => {
                return Err(CommandError::Usage(format!(
                    "{name} is internal and cannot be backed up: group offsets are saved with each topic"
                )));
            }
            Ok(_) => {}
            Err(error) => drop(errors.insert(name, error)),
        }
    }
    if names.iter().all(|it| errors.contains_key(it))
        && let Some((_, error)) = errors.pop_first()
    {
        return Err(error.into());
    }
    let mut gaps = Gaps::default();
    for (name, error) in errors {
        gaps.add_unsaved(cluster, name, error.into());
    }
    Ok(gaps)
}

fn save(args: &BackupArgs, cluster: &mut Cluster) -> Result<ExitCode, CommandError> {
    let (directory, began_ms) = (args.directory.as_path(), now_ms());
    let all = cluster.topics()?;
    let mut gaps = check_named(&args.topics, cluster)?;
    let (_lock, manifest) = directory::open(directory, cluster.id(), args.topics.is_empty())?;
    let mut copy = Copy {
        folders: Folders::of(&manifest),
        manifest,
        files: Appender::new(directory),
        saved: Instant::now(),
    };
    copy.forget_obsolete(&all, args.topics.is_empty());
    cluster.persist();
    let topics = Vec::from_iter(all.iter().filter(|it| copy.wants(it, &args.topics)));
    // Offsets from before the ends never point beyond the backup.
    let mut groups = offsets::of_groups(cluster, &all, &topics);
    if let Err(CommandError::Client(error)) = &groups {
        note_outage(cluster, error);
    }
    let resources = Vec::from_iter(topics.iter().map(|it| Resource::Topic(&it.name)));
    let mut readers = Vec::new();
    for (topic, settings) in topics.iter().zip(describe_each(cluster, &resources, None)?) {
        let settings = settings.map_err(CommandError::from);
        match settings.and_then(|it| copy.begin(cluster, topic, it, began_ms)) {
            Ok(Ok(reader)) => readers.push(reader),
            Ok(Err(why)) => gaps.add(
                &topic.name,
                format!("{why}, so it must be backed up to a new directory"),
            ),
            Err(error) => gaps.add_unsaved(cluster, &topic.name, error),
        }
    }
    cluster.persist();
    copy.manifest.gaps.extend(gaps.0.clone());
    copy.checkpoint()?;
    let mut bar = Bar::new(readers.iter().map(Reader::left).sum());
    let mut done = 0;
    let mut finished = Vec::new();
    for mut reader in readers {
        let name = reader.topic.name.clone();
        let mut on_read = |offsets| {
            done += offsets;
            bar.show(done);
        };
        if let Err(error) = copy.read_topic(cluster, &mut reader, &mut on_read)? {
            gaps.add_unsaved(cluster, &name, error);
            continue;
        }
        let mut saved = copy.manifest.drafts.remove(&name).unwrap_or_default();
        saved.since_ms = began_ms;
        saved.outdated.clear();
        copy.manifest.gaps.remove(&name);
        let failure = match &mut groups {
            Ok(groups) => {
                saved.groups = groups.by_topic.remove(&name).unwrap_or_default();
                groups.incomplete.get(&name).map(ToString::to_string)
            }
            Err(why) => Some(why.to_string()),
        };
        if let Some(why) = failure {
            let earlier = copy.manifest.topics.get(&name);
            saved.groups = earlier.map(|it| it.groups.clone()).unwrap_or_default();
            let why = format!(
                "the records of {name} are saved, but its current group offsets are not: {why}"
            );
            gaps.add(&name, why);
        }
        copy.manifest.topics.insert(name.clone(), saved);
        finished.push(name);
    }
    drop(bar);
    copy.manifest.time = Some(date(began_ms));
    copy.manifest.gaps.extend(gaps.0.clone());
    copy.checkpoint()?;
    for name in finished {
        if let Err(why) = copy.remove_replaced(&name) {
            gaps.add(
                &name,
                format!("{name} is saved, but its older copy remains: {why}"),
            );
        }
    }
    args.server.show(&copy.manifest.contents())?;
    if gaps.0.is_empty() {
        return Ok(ExitCode::SUCCESS);
    }
    let why = format!("{}. The other topics are saved", gaps.summarize());
    Err(failed("complete", directory, why))
}

/// The committed offsets of a topic that the backup lacks, or the reason why they do not continue it.
fn unsaved(
    cluster: &mut Cluster,
    files: &mut Appender<'_>,
    (topic, is_compacted): (&Topic, bool),
    saved: &mut SavedTopic,
    finished: Option<&SavedTopic>,
) -> Result<Result<BTreeMap<i32, Range<i64>>, Discontinuity>, CommandError> {
    let name = &topic.name;
    let folder = saved.folder(name);
    if saved.id != topic.id.to_string() {
        return Ok(Err(Discontinuity::Recreated(name.clone())));
    }
    let all = cluster.retry(|cluster| {
        let all = [
            cluster.offsets([topic], EARLIEST)?,
            cluster.offsets([topic], LATEST)?,
            cluster.readable_ends(topic, Isolation::Committed)?,
        ];
        match places(topic).find(|place| all.iter().any(|it| !it.contains_key(place))) {
            Some((_, index)) => cluster.refresh(&[topic]).and(Err(leaderless(name, index))),
            None => Ok(all),
        }
    })?;
    let earlier = saved.predecessors(finished);
    let mark = |index: i32| {
        let of = |copy: &[Part]| copy.get(index as usize)?.last;
        let last = of(&saved.partitions).max(of(&earlier));
        Some((index, last.or_else(|| of(&finished?.partitions))?))
    };
    let marks = topic.partitions.iter().filter_map(|it| mark(it.index));
    let forked = epochs::forked(cluster, topic, &marks.collect(), is_compacted)?;
    let (mut unsaved, mut held_back) = (BTreeMap::new(), 0);
    for (place, part) in places(topic).zip(&mut saved.partitions) {
        let (index, [start, written, end]) = (place.1, all.each_ref().map(|it| it[&place]));
        check_present(files.directory, &folder, index, part)?;
        let old = earlier.get(index as usize);
        if forked == Some(index) || written < part.next.max(old.map_or(0, |it| it.next)) {
            return Ok(Err(Discontinuity::LostRecords {
                topic: name.clone(),
                partition: index,
            }));
        }
        carry_over(files, (&folder, index), old, part, start)?;
        held_back += usize::try_from(written - end).unwrap_or(0);
        if part.next < start && (part.next > 0 || old.is_some()) {
            part.missed += start.abs_diff(part.next);
            terminal::note(format!(
                "{name}-{index}: the offsets from {} to {start} were deleted before this run.",
                part.next
            ));
        }
        part.next = part.next.max(start);
        unsaved.insert(index, part.next..end);
    }
    if held_back > 0 {
        let records = some(held_back, "record");
        terminal::note(format!(
            "{name}: an open transaction holds back {records}, which a later backup run will save."
        ));
    }
    Ok(Ok(unsaved))
}

/// Gives a new copy the records of the old one before `start`, which the cluster has deleted since. A failure leaves `part` as it is.
fn carry_over(
    files: &mut Appender<'_>,
    (folder, partition): (&str, i32),
    old: Option<&Part>,
    part: &mut Part,
    start: i64,
) -> Result<(), CommandError> {
    let mut new = *part;
    let has_more = |it: &&Part| it.generation != new.generation && new.next < start.min(it.next);
    let Some(old) = old.filter(has_more) else {
        return Ok(());
    };
    let end = start.min(old.next);
    let mut scan = Scan::open(files.directory, folder, partition, old, OnDamage::Fail)?;
    let mut kept = Vec::new();
    while let Some(bytes) = scan.next()? {
        let (batch, wanted) = (&view(&bytes)?, new.next..end);
        if batch.header().base_offset.get() < end && new.next < batch.header().next_offset().get() {
            let piece = Piece {
                partition,
                batch,
                wanted,
            };
            new.records += take(&piece, &mut kept)?;
        }
        if kept.len() >= CARRIED_BYTES {
            files.append(folder, partition, &mut new, &std::mem::take(&mut kept))?;
        }
    }
    files.append(folder, partition, &mut new, &kept)?;
    *part = Part {
        next: end,
        oldest_ms: old.oldest_ms.into_iter().chain(new.oldest_ms).min(),
        missed: old.missed.max(new.missed),
        ..new
    };
    Ok(())
}

struct Copy<'a> {
    manifest: Manifest,
    folders: Folders,
    files: Appender<'a>,
    /// The time of the last checkpoint.
    saved: Instant,
}

impl Copy<'_> {
    /// Forgets the incomplete files of drafts, and the empty drafts of deleted topics. `all` are the cluster's topics, by name.
    fn forget_obsolete(&mut self, all: &[Topic], is_for_all: bool) {
        let exists = |name: &String| all.binary_search_by(|it| it.name.cmp(name)).is_ok();
        let Manifest {
            topics,
            drafts,
            gaps,
            ..
        } = &mut self.manifest;
        drafts.retain(|name, draft| {
            let folder = draft.folder(name);
            let is_present = |index, part: &Part| {
                check_present(self.files.directory, &folder, index, part).is_ok()
            };
            // An incomplete file costs only its own partition, which falls back to the finished copy.
            let finished = topics.get(name).map_or(&[][..], |it| &it.partitions);
            let parts = (0..)
                .zip(&mut draft.partitions)
                .chain((0..).zip(&mut draft.outdated));
            for (index, part) in parts.filter(|it| !is_present(it.0, it.1)) {
                let generation = part.generation;
                let same_file = finished
                    .get(index as usize)
                    .filter(|it| it.generation == generation);
                *part = same_file.copied().unwrap_or(Part {
                    generation,
                    ..Part::default()
                });
            }
            exists(name) || draft.has_records()
        });
        gaps.retain(|name, _| {
            exists(name) || topics.contains_key(name) || drafts.contains_key(name)
        });
        for name in drafts
            .keys()
            .filter(|it| !exists(it) && !topics.contains_key(*it))
        {
            let why = "it disappeared before its first copy was finished. `ringlog restore --skip-damage` restores the saved part, \
                       and only a backup to a new directory can be complete without it";
            terminal::note(format!("Warning: the backup lacks {name}: {why}."));
            gaps.insert(name.clone(), why.to_owned());
        }
        for name in topics.keys().filter(|it| is_for_all && !exists(it)) {
            terminal::note(format!(
                "The earlier backup of {name} is kept unchanged: the topic was deleted, or this user is not authorized to describe it."
            ));
        }
    }

    fn wants(&self, topic: &Topic, named: &[String]) -> bool {
        if !named.is_empty() {
            return named.contains(&topic.name);
        }
        let (manifest, name) = (&self.manifest, &topic.name);
        let is_begun = manifest.topics.contains_key(name)
            || manifest.drafts.contains_key(name)
            || manifest.gaps.contains_key(name);
        !topic.is_internal && (manifest.has_all_topics || is_begun)
    }

    /// Enters the draft of a topic. Returns the reader of what it lacks, or the reason why the topic does not continue the backup.
    fn begin(
        &mut self,
        cluster: &mut Cluster,
        topic: &Topic,
        settings: Vec<Setting>,
        began_ms: i64,
    ) -> Result<Result<Reader, Discontinuity>, CommandError> {
        let (name, directory) = (&topic.name, self.files.directory);
        topic_name::validate(name).map_err(CommandError::usage)?;
        let policy = settings.iter().find(|it| it.name == "cleanup.policy");
        let is_compacted = policy
            .and_then(|it| it.value.as_ref())
            .is_none_or(|it| it.contains("compact"));
        let mut draft = draft(&self.manifest, topic, settings, began_ms);
        let finished = self.manifest.topics.get(name);
        let begun = self.manifest.drafts.get(name);
        // The draft may be all that is left of a deleted topic.
        if begun.is_some_and(|it| it.id != topic.id.to_string() && it.has_records()) {
            return Ok(Err(Discontinuity::Recreated(name.clone())));
        }
        draft.folder_suffix = match finished.or(begun) {
            Some(known) => known.folder_suffix,
            None => self.folders.claim(name),
        };
        let folder = draft.folder(name);
        self.folders.check_unshared(directory, &folder)?;
        files::check_no_links(directory, &folder)?;
        self.remove_replaced(name)?;
        match unsaved(
            cluster,
            &mut self.files,
            (topic, is_compacted),
            &mut draft,
            finished,
        )? {
            Ok(unsaved) => {
                self.manifest.drafts.insert(name.clone(), draft);
                Ok(Ok(Reader::new(
                    topic.clone(),
                    unsaved,
                    Isolation::Committed,
                )))
            }
            Err(why) => Ok(Err(why)),
        }
    }

    /// Deletes the files of a topic that the manifest no longer names. They may fill the disk that the next copy needs.
    fn remove_replaced(&self, name: &str) -> Result<(), CommandError> {
        let manifest = &self.manifest;
        let saved = manifest.topics.get(name).or(manifest.drafts.get(name));
        saved.map_or(Ok(()), |it| {
            files::remove_outdated(
                self.files.directory,
                &it.folder(name),
                &manifest.copies(name),
            )
        })
    }

    /// Saves as much of a topic as can be read. The inner error concerns only this topic.
    fn read_topic(
        &mut self,
        cluster: &mut Cluster,
        reader: &mut Reader,
        on_read: &mut dyn FnMut(u64),
    ) -> Result<Result<(), CommandError>, CommandError> {
        if let Err(why) = self.remove_replaced(&reader.topic.name) {
            return Ok(Err(why));
        }
        let result = self.read_rest(cluster, reader, on_read)?;
        if matches!(result, Err(CommandError::Usage(_))) {
            // A damaged batch or an unwritable file stops only its own partition.
            for (index, unread) in std::mem::take(&mut reader.unread) {
                let next = self.manifest.drafts[&reader.topic.name].partitions[index as usize].next;
                reader.unread = BTreeMap::from([(index, next..unread.end)]);
                if let Err(CommandError::Client(_)) = self.read_rest(cluster, reader, on_read)? {
                    break;
                }
            }
        }
        Ok(result)
    }

    fn read_rest(
        &mut self,
        cluster: &mut Cluster,
        reader: &mut Reader,
        on_read: &mut dyn FnMut(u64),
    ) -> Result<Result<(), CommandError>, CommandError> {
        while !reader.is_done() {
            let left = reader.left();
            if let Err(error) = self.round(cluster, reader) {
                return Ok(Err(error));
            }
            on_read(left - reader.left());
            if self.saved.elapsed() > CHECKPOINT {
                self.checkpoint()?;
            }
        }
        Ok(Ok(()))
    }

    /// Fetches once, and appends the records. The draft describes its files also after a failure.
    fn round(&mut self, cluster: &mut Cluster, reader: &mut Reader) -> Result<(), CommandError> {
        let name = reader.topic.name.clone();
        let draft = self.manifest.drafts.entry(name.clone()).or_default();
        let folder = draft.folder(&name);
        let earlier = draft.predecessors(self.manifest.topics.get(&name));
        let parts = &mut draft.partitions;
        let mut read = BTreeMap::<i32, Vec<u8>>::new();
        let mut before = BTreeMap::<i32, Part>::new();
        // A round that fails has still passed some records on.
        let fetched = reader.round(cluster, &mut |piece| {
            let records = take(&piece, read.entry(piece.partition).or_default())?;
            let part = &mut parts[piece.partition as usize];
            before.entry(piece.partition).or_insert(*part);
            let header = piece.batch.header();
            let (time_ms, epoch) = (header.max_timestamp.0, header.leader_epoch.get());
            part.last =
                (epoch >= 0).then(|| (epoch, header.next_offset().get().min(piece.wanted.end)));
            // The empty batch with which a link fills a gap has no time.
            if records > 0 {
                part.oldest_ms = Some(part.oldest_ms.map_or(time_ms, |it| it.min(time_ms)));
            }
            part.records += records;
            Ok(None)
        });
        let checked = check_elections(cluster, &reader.topic, &before, parts);
        let appended = checked.map_err(CommandError::from).and_then(|()| {
            let mut filled = read.iter().filter(|it| !it.1.is_empty());
            filled.try_for_each(|(&index, batches)| {
                self.files
                    .append(&folder, index, &mut parts[index as usize], batches)
            })
        });
        if appended.is_err() {
            for (index, part) in before {
                parts[index as usize] = part;
            }
            return appended;
        }
        for (index, unread) in &reader.unread {
            if !reader.skipped.contains(index) {
                parts[*index as usize].next = unread.start;
            }
        }
        for &index in &reader.skipped {
            let old = earlier.get(index as usize);
            let (new, start) = (&mut parts[index as usize], reader.unread[&index].start);
            carry_over(&mut self.files, (&folder, index), old, new, start)?;
            new.missed += start.abs_diff(new.next);
            new.next = start;
        }
        fetched
    }

    fn checkpoint(&mut self) -> Result<(), CommandError> {
        self.files.sync()?;
        self.manifest.write(self.files.directory)?;
        self.saved = Instant::now();
        Ok(())
    }
}

/// Fails if a round has reached a new leader's records, and that leader lacks those from `before` the round.
fn check_elections(
    cluster: &mut Cluster,
    topic: &Topic,
    before: &BTreeMap<i32, Part>,
    after: &[Part],
) -> Result<(), ClientError> {
    let marks = before.iter().filter_map(|(index, it)| {
        let (old, new) = it.last.zip(after[*index as usize].last)?;
        (old.0 != new.0).then_some((*index, old))
    });
    match epochs::forked(cluster, topic, &marks.collect(), true)? {
        None => Ok(()),
        Some(index) => Err(ClientError::not_yet(
            format!("continuing {}-{index}", topic.name),
            "it has lost records that the backup has",
        )),
    }
}

/// Adds the wanted records of a batch, and returns their number. A batch that is wanted whole stays as it is.
fn take(piece: &Piece<'_>, out: &mut Vec<u8>) -> Result<u64, CommandError> {
    let header = piece.batch.header();
    if piece.wanted.start <= header.base_offset.get()
        && header.next_offset().get() <= piece.wanted.end
    {
        out.extend(if header.record_count > 0 {
            piece.batch.bytes()
        } else {
            &[]
        });
        return Ok(header.record_count.max(0).unsigned_abs().into());
    }
    let mut builder = BatchBuilder::like(header);
    piece.each_record(&|_| true, |it| {
        let headers = Vec::from_iter(it.headers.iter());
        builder.push_at(
            it.offset_delta,
            piece.batch.timestamp_of(it),
            it.key,
            it.value,
            &headers,
        );
        true
    })?;
    if !builder.is_empty() {
        out.extend(
            builder
                .build()
                .map_err(|why| CommandError::Usage(why.to_string()))?,
        );
    }
    Ok(builder.record_count() as u64)
}
