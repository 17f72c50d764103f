//! `ringlog backup`.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::Args;

use super::files::{self, Appender, Scan, check_present};
use super::manifest::{self, Manifest, Part, SavedGroup, SavedTopic, failed};
use crate::cluster::config::{Resource, describe};
use crate::cluster::nodes::{Cluster, EARLIEST, Isolation, LATEST, Topic};
use crate::cluster::offsets::places;
use crate::cluster::reader::{Piece, Reader};
use crate::cluster::routes::leaderless;
use crate::cluster::values::{date, now_ms};
use crate::cluster::{CommandError, ServerArgs};
use crate::io::terminal;
use crate::metadata::topic_name::{self, CONSUMER_OFFSETS};
use crate::progress::Bar;
use crate::protocol::records::BatchBuilder;

/// An interruption costs at most this much work.
const CHECKPOINT: Duration = Duration::from_secs(5);

#[derive(Clone, Debug, Args)]
pub struct BackupArgs {
    #[command(flatten)]
    server: ServerArgs,
    directory: PathBuf,
    /// The topics [default: those that the directory was begun with, or all but the internal ones].
    topics: Vec<String>,
    /// Only check the checksums of the directory. This needs no cluster.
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
    let parts = || {
        manifest
            .topics
            .iter()
            .flat_map(|(name, it)| (0..).zip(&it.partitions).map(move |it| (name, it)))
    };
    let (mut bar, mut done) = (Bar::new(parts().map(|it| it.1.1.bytes).sum()), 0);
    for (name, (index, part)) in parts() {
        let mut file = Scan::open(&args.directory, name, index, part)?;
        while let Some(batch) = file.next()? {
            done += batch.len() as u64;
            bar.show(done);
        }
    }
    drop(bar);
    args.server.show(&manifest.contents())
}

fn save(args: &BackupArgs, cluster: &mut Cluster) -> Result<ExitCode, CommandError> {
    let (directory, began_ms) = (args.directory.as_path(), now_ms());
    let all = cluster.topics()?;
    for name in &args.topics {
        if cluster.topic(name)?.is_internal {
            return Err(CommandError::Usage(format!(
                "{name} is internal: a backup has the offsets of groups without it"
            )));
        }
    }
    let (_lock, mut manifest) = open(directory, cluster.id(), args.topics.is_empty())?;
    cluster.persist();
    let is_wanted = |it: &&Topic| match args.topics.is_empty() {
        true => {
            !it.is_internal && (manifest.has_all_topics || manifest.topics.contains_key(&it.name))
        }
        false => args.topics.contains(&it.name),
    };
    let topics = Vec::from_iter(all.iter().filter(is_wanted));
    // Offsets from before the ends never point beyond the backup.
    let mut groups = groups(cluster, &all)?;
    let resources = Vec::from_iter(topics.iter().map(|it| Resource::Topic(&it.name)));
    let mut readers = Vec::new();
    for (topic, settings) in topics.iter().zip(describe(cluster, &resources, None)?) {
        topic_name::validate(&topic.name).map_err(CommandError::Usage)?;
        let saved = manifest.topics.entry(topic.name.clone()).or_default();
        let own = settings
            .into_iter()
            .filter(|it| it.is_own() && !it.name.ends_with(".throttled.replicas"));
        saved.settings = own.filter_map(|it| Some((it.name, it.value?))).collect();
        readers.push(Reader::new(
            (*topic).clone(),
            unsaved(cluster, directory, topic, saved)?,
            Isolation::Committed,
        ));
    }
    let mut copy = Copy {
        directory,
        manifest,
        files: Appender::new(directory),
        saved: Instant::now(),
    };
    copy.checkpoint()?;
    let (mut bar, mut done) = (Bar::new(readers.iter().map(Reader::left).sum()), 0);
    for mut reader in readers {
        let all = reader.left();
        while !reader.is_done() {
            copy.round(cluster, &mut reader)?;
            bar.show(done + all - reader.left());
        }
        done += all;
    }
    drop(bar);
    for topic in topics {
        let saved = copy.manifest.topics.entry(topic.name.clone()).or_default();
        saved.groups = groups.remove(&topic.name).unwrap_or_default();
    }
    copy.manifest.time = Some(date(began_ms));
    copy.checkpoint()?;
    args.server.show(&copy.manifest.contents())
}

/// Locks the directory against a second run, and reads its manifest.
fn open(
    directory: &Path,
    cluster: &str,
    has_all_topics: bool,
) -> Result<(File, Manifest), CommandError> {
    let lock = fs::create_dir_all(directory).and_then(|()| File::open(directory));
    let lock = lock.map_err(|why| failed("open", directory, why))?;
    // Some network file systems have no locks.
    if let Err(fs::TryLockError::WouldBlock) = lock.try_lock() {
        return Err(failed("use", directory, "another backup writes to it"));
    }
    let manifest = match Manifest::read(directory)? {
        Some(manifest) if manifest.cluster == cluster => manifest,
        Some(other) => {
            return Err(failed(
                "use",
                directory,
                format!(
                    "it has a backup of the cluster {}: name a new directory",
                    other.cluster
                ),
            ));
        }
        None if directory.join(files::TOPICS).exists() => {
            return Err(failed(
                "use",
                directory,
                format!(
                    "it has a folder {}, but no {}: name a new directory",
                    files::TOPICS,
                    manifest::NAME
                ),
            ));
        }
        None => Manifest {
            cluster: cluster.to_owned(),
            has_all_topics,
            ..Manifest::default()
        },
    };
    Ok((lock, manifest))
}

/// The offsets of all groups, by topic. Fails if a coordinator is missing, because nothing would show the gap.
fn groups(
    cluster: &mut Cluster,
    topics: &[Topic],
) -> Result<BTreeMap<String, BTreeMap<String, SavedGroup>>, CommandError> {
    let offsets = topics.iter().find(|it| it.name == CONSUMER_OFFSETS);
    let groups = cluster.patiently(|cluster| {
        cluster.forget_absences();
        cluster.refresh(offsets.as_slice())?;
        let groups = cluster.list_groups()?;
        let is_led = |topic, index| {
            cluster
                .leader(topic, index)
                .is_some_and(|it| cluster.is_up(it))
        };
        match offsets.and_then(|topic| topic.partitions.iter().find(|it| !is_led(topic, it.index)))
        {
            Some(partition) => Err(leaderless(CONSUMER_OFFSETS, partition.index)),
            None => Ok(groups),
        }
    })?;
    let mut committed = cluster.committed(&groups)?;
    let mut by_topic = BTreeMap::<String, BTreeMap<String, SavedGroup>>::new();
    for group in groups {
        for ((topic, index), offset) in committed.remove(&group.name).unwrap_or_default() {
            let saved = by_topic
                .entry(topic)
                .or_default()
                .entry(group.name.clone())
                .or_default();
            saved.is_share = group.is_share();
            saved.offsets.insert(index, offset);
        }
    }
    Ok(by_topic)
}

/// The committed offsets of a topic that the backup lacks.
fn unsaved(
    cluster: &mut Cluster,
    directory: &Path,
    topic: &Topic,
    saved: &mut SavedTopic,
) -> Result<BTreeMap<i32, Range<i64>>, CommandError> {
    let name = &topic.name;
    let differs = |why: String| failed("extend", directory, format!("{why}: name a new directory"));
    if !saved.id.is_empty() && saved.id != topic.id.to_string() {
        return Err(differs(format!(
            "the topic {name} was deleted and created again"
        )));
    }
    saved.id = topic.id.to_string();
    let factors = topic.partitions.iter().map(|it| it.replicas.len());
    saved.replicas = factors.min().and_then(|it| it.try_into().ok()).unwrap_or(1);
    saved.partitions.resize(
        topic.partitions.len().max(saved.partitions.len()),
        Part::default(),
    );
    let (starts, ends) = cluster.patiently(|cluster| {
        let (starts, ends) = (
            cluster.offsets([topic], EARLIEST)?,
            cluster.readable_ends(topic, Isolation::Committed)?,
        );
        match places(topic).find(|it| !starts.contains_key(it) || !ends.contains_key(it)) {
            Some((_, index)) => cluster.refresh(&[topic]).and(Err(leaderless(name, index))),
            None => Ok((starts, ends)),
        }
    })?;
    let mut unsaved = BTreeMap::new();
    for (place, part) in places(topic).zip(&saved.partitions) {
        let (index, start, end) = (place.1, starts[&place], ends[&place]);
        check_present(directory, name, index, part)?;
        if end < part.next
            && cluster
                .offsets([topic], LATEST)?
                .get(&place)
                .is_some_and(|it| *it < part.next)
        {
            return Err(differs(format!(
                "{name}-{index} has lost records that the backup has"
            )));
        }
        if (1..start).contains(&part.next) {
            terminal::note(format!(
                "{name}-{index}: the offsets from {} to {start} were deleted before this run.",
                part.next
            ));
        }
        unsaved.insert(index, start.max(part.next)..end);
    }
    Ok(unsaved)
}

struct Copy<'a> {
    directory: &'a Path,
    manifest: Manifest,
    files: Appender<'a>,
    /// The time of the last checkpoint.
    saved: Instant,
}

impl Copy<'_> {
    fn round(&mut self, cluster: &mut Cluster, reader: &mut Reader) -> Result<(), CommandError> {
        let name = reader.topic.name.clone();
        let parts = &mut self
            .manifest
            .topics
            .entry(name.clone())
            .or_default()
            .partitions;
        let mut read = BTreeMap::<i32, Vec<u8>>::new();
        reader.round(cluster, &mut |piece| {
            let part = &mut parts[piece.partition as usize];
            let time_ms = piece.batch.header().max_timestamp.0;
            part.oldest_ms = Some(part.oldest_ms.map_or(time_ms, |it| it.min(time_ms)));
            part.records += take(&piece, read.entry(piece.partition).or_default())?;
            Ok(None)
        })?;
        for (index, batches) in read.iter().filter(|it| !it.1.is_empty()) {
            self.files
                .append(&name, *index, &mut parts[*index as usize], batches)?;
        }
        for (index, unread) in &reader.unread {
            parts[*index as usize].next = unread.start;
        }
        match self.saved.elapsed() > CHECKPOINT {
            true => self.checkpoint(),
            false => Ok(()),
        }
    }

    fn checkpoint(&mut self) -> Result<(), CommandError> {
        self.files.sync()?;
        self.manifest.write(self.directory)?;
        self.saved = Instant::now();
        Ok(())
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
