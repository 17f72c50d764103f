//! `ringlog restore`. Records get new offsets without gaps, so the offset of each is the number of those before it.

use std::collections::{BTreeMap, VecDeque};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;

use super::files::Scan;
use super::manifest::{Manifest, SavedTopic, failed};
use crate::cluster::config::{Resource, applied, describe_visible, store};
use crate::cluster::groups::Group;
use crate::cluster::nodes::{Cluster, Isolation, LATEST, Topic};
use crate::cluster::offsets::Offsets;
use crate::cluster::reader::{ENDLESS, Piece, Reader};
use crate::cluster::table::{Cell, Table};
use crate::cluster::topic::{check_led, create_with};
use crate::cluster::values::{self, now_ms};
use crate::cluster::writer::{Batch, Queues, Writer};
use crate::cluster::{CommandError, NOT_CONFIRMED, ServerArgs};
use crate::io::terminal;
use crate::net::client::ClientError;
use crate::progress::Bar;
use crate::protocol::records::{BatchBuilder, BatchView, Codec, Record, TimestampType};

/// The bytes that are read before they are written, from all partitions together.
const STEP_BYTES: usize = 16 << 20;

/// Batches below this size are joined, up to the second one. Each batch costs a round trip and a sync.
const SMALL_BYTES: usize = 64 << 10;
const JOINED_BYTES: usize = 512 << 10;

/// The settings of a topic until it is whole. Records keep their times, and none is refused for its age, or deleted.
const MEANWHILE: [(&str, &str); 6] = [
    ("cleanup.policy", "delete"),
    ("message.timestamp.after.max.ms", "9223372036854775807"),
    ("message.timestamp.before.max.ms", "9223372036854775807"),
    ("message.timestamp.type", "CreateTime"),
    ("retention.bytes", "-1"),
    ("retention.ms", "-1"),
];

#[derive(Clone, Debug, Args)]
pub struct RestoreArgs {
    #[command(flatten)]
    server: ServerArgs,
    directory: PathBuf,
    /// The topics [default: all of the backup].
    topics: Vec<String>,
    /// Another name for the one topic that is restored.
    #[arg(long = "as", value_name = "NAME")]
    rename: Option<String>,
    /// The number of replicas [default: that of the backup, as far as there are brokers].
    #[arg(short, long, value_name = "N", value_parser = clap::value_parser!(i16).range(1..))]
    replicas: Option<i16>,
    /// Use this setting instead of the backup's, such as retention=forever. NAME= leaves one out.
    #[arg(long = "set", value_name = "NAME=VALUE")]
    settings: Vec<String>,
    /// Leave the offsets of groups as they are.
    #[arg(long)]
    no_groups: bool,
    /// Make the change. Without this, the command only shows its plan.
    #[arg(long)]
    yes: bool,
}

/// The restore of one topic.
struct Job<'a> {
    directory: &'a Path,
    /// Its names in the backup, and in the cluster.
    source: &'a str,
    name: &'a str,
    saved: &'a SavedTopic,
    settings: BTreeMap<String, String>,
    replicas: i16,
    exists: bool,
    /// By partition, the records that an earlier run has restored.
    restored: Vec<u64>,
    /// The new offsets of each group.
    groups: BTreeMap<&'a str, Offsets>,
}

pub(crate) fn restore(args: &RestoreArgs) -> Result<ExitCode, CommandError> {
    let manifest = Manifest::read_finished(&args.directory)?;
    args.server.on_cluster(|cluster| {
        let mut jobs = jobs(args, cluster, &manifest)?;
        let total = jobs
            .iter()
            .map(|it| it.saved.bytes())
            .fold(0, u64::saturating_add);
        let (mut bar, mut done) = (Bar::new(total), 0);
        for job in &mut jobs {
            job.survey(cluster, !args.no_groups, &mut |bytes| {
                done += bytes;
                bar.show(done);
            })?;
        }
        drop(bar);
        args.server.show(&plan(&jobs))?;
        check_groups(cluster, &jobs, args.yes)?;
        jobs.iter()
            .try_for_each(|it| it.warn_of_retention(cluster))?;
        if !args.server.confirms(args.yes) {
            return Ok(ExitCode::from(NOT_CONFIRMED));
        }
        cluster.persist();
        let (mut bar, mut done) = (Bar::new(total), 0);
        for job in &jobs {
            job.carry_out(cluster, &mut |bytes| {
                done += bytes;
                bar.show(done);
            })?;
        }
        Ok(ExitCode::SUCCESS)
    })
}

fn jobs<'a>(
    args: &'a RestoreArgs,
    cluster: &Cluster,
    manifest: &'a Manifest,
) -> Result<Vec<Job<'a>>, CommandError> {
    if let Some(name) = args
        .topics
        .iter()
        .find(|it| !manifest.topics.contains_key(*it))
    {
        return Err(failed(
            "use",
            &args.directory,
            format!("it has no topic {name}: `ringlog backup --verify` lists all"),
        ));
    }
    let changes: Vec<_> = args
        .settings
        .iter()
        .map(|it| values::setting(it))
        .collect::<Result<_, _>>()?;
    let brokers = if cluster.is_one_host() {
        1
    } else {
        i16::try_from(cluster.nodes().len()).unwrap_or(i16::MAX)
    };
    let wanted = manifest
        .topics
        .iter()
        .filter(|it| args.topics.is_empty() || args.topics.contains(it.0));
    let jobs = wanted.map(|(source, saved)| {
        let mut settings = saved.settings.clone();
        settings.extend(changes.iter().cloned());
        settings.retain(|_, value| !value.is_empty());
        Job {
            directory: &args.directory,
            source,
            name: args.rename.as_ref().unwrap_or(source),
            saved,
            settings,
            replicas: args.replicas.unwrap_or(saved.replicas.min(brokers)),
            exists: false,
            restored: vec![0; saved.partitions.len()],
            groups: BTreeMap::new(),
        }
    });
    let jobs = Vec::from_iter(jobs);
    match args.rename.is_some() && jobs.len() != 1 {
        true => Err(CommandError::Usage(
            "--as needs one topic: name it after the directory".to_owned(),
        )),
        false => Ok(jobs),
    }
}

fn plan(jobs: &[Job<'_>]) -> Table {
    let row = |it: &Job<'_>| {
        vec![
            Cell::text(it.name),
            Cell::Count(it.saved.partitions.len() as i64),
            Cell::Count(it.replicas.into()),
            Cell::Count(it.saved.records() as i64),
            Cell::Bytes(it.saved.bytes()),
            if it.exists {
                Cell::Count(it.restored.iter().sum::<u64>() as i64)
            } else {
                Cell::None
            },
            Cell::Count(it.groups.len() as i64),
        ]
    };
    Table {
        columns: &[
            "topic",
            "partitions",
            "replicas",
            "records",
            "size",
            "there_already",
            "groups",
        ],
        rows: jobs.iter().map(row).collect(),
    }
}

/// A member would read the records while they arrive, and its commits would replace the restored ones.
fn check_groups(cluster: &mut Cluster, jobs: &[Job<'_>], yes: bool) -> Result<(), CommandError> {
    let is_restored = |group: &Group| jobs.iter().any(|it| it.groups.contains_key(&*group.name));
    let Some(active) = cluster
        .groups()?
        .into_iter()
        .find(|it| it.has_members() && is_restored(it))
    else {
        return Ok(());
    };
    let why = format!(
        "the group {} has members: stop them first, or give --no-groups",
        active.name
    );
    match yes {
        true => return Err(CommandError::Usage(why)),
        false => terminal::note(format!("Warning: {why}.")),
    }
    Ok(())
}

/// What a record has besides its offset.
type Content = (i64, Option<Vec<u8>>, Option<Vec<u8>>);

impl<'a> Job<'a> {
    /// Checks the files, finds the new offsets of the groups, and checks that an existing topic is the beginning of the backup.
    fn survey(
        &mut self,
        cluster: &mut Cluster,
        has_groups: bool,
        on_read: &mut dyn FnMut(u64),
    ) -> Result<(), CommandError> {
        let mut lasts = match cluster.topic(self.name) {
            Err(ClientError::Unknown { .. }) => BTreeMap::new(),
            topic => self.read_lasts(cluster, topic?)?,
        };
        let saved: &'a SavedTopic = self.saved;
        for (index, part) in (0..).zip(&saved.partitions) {
            let groups = saved.groups.iter().filter(|_| has_groups);
            let mut marks = Vec::from_iter(
                groups.filter_map(|(name, it)| Some((*it.offsets.get(&index)?, name.as_str()))),
            );
            marks.sort_unstable_by(|a, b| b.cmp(a));
            let (mut scan, mut before) = (Scan::open(self.directory, self.source, index, part)?, 0);
            let (restored, mut last) = (self.restored[index as usize], None);
            let mut mark = |name, offset: u64| {
                self.groups
                    .entry(name)
                    .or_default()
                    .insert((self.name.to_owned(), index), offset as i64)
            };
            while let Some(bytes) = scan.next()? {
                let batch = view(&bytes)?;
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
            if restored > 0 && (last.is_none() || last != lasts.remove(&index)) {
                return Err(self.is_taken(&format!(
                    "its partition {index} has other records than the backup"
                )));
            }
        }
        Ok(())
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
        let ends = cluster.offsets([&topic], LATEST)?;
        check_led(&topic, &ends)?;
        self.exists = true;
        self.replicas = topic
            .partitions
            .first()
            .map_or(0, |it| it.replicas.len() as i16);
        self.restored = ends.values().map(|it| it.unsigned_abs()).collect();
        let unread = ends
            .into_iter()
            .map(|(place, end)| (place.1, (end - 1).max(0)..end));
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

    fn is_taken(&self, why: &str) -> CommandError {
        CommandError::Usage(format!(
            "the topic {} exists, and {why}: delete it, or choose another name with --as",
            self.name
        ))
    }

    /// Records keep their times, so an old backup may be deleted as soon as it is restored.
    fn warn_of_retention(&self, cluster: &mut Cluster) -> Result<(), CommandError> {
        let setting = |name: &str| self.settings.get(name).map(String::as_str);
        let Some(oldest_ms) = self
            .saved
            .partitions
            .iter()
            .filter_map(|it| it.oldest_ms)
            .min()
        else {
            return Ok(());
        };
        let kept_ms = match setting("retention.ms") {
            Some(own) => own.parse().ok(),
            None => default_retention_ms(cluster)?,
        };
        if let Some(kept_ms) =
            kept_ms.filter(|it| (0..now_ms().saturating_sub(oldest_ms)).contains(it))
            && setting("cleanup.policy") != Some("compact")
        {
            let (name, kept) = (self.name, values::duration(kept_ms));
            terminal::note(format!(
                "Warning: {name} has records beyond its retention of {kept}, which are soon deleted. --set retention=forever keeps them."
            ));
        }
        Ok(())
    }

    fn carry_out(
        &self,
        cluster: &mut Cluster,
        on_read: &mut dyn FnMut(u64),
    ) -> Result<(), CommandError> {
        let (owner, count) = (
            Resource::Topic(self.name),
            self.saved.partitions.len() as i32,
        );
        let mut meanwhile = self.settings.clone();
        meanwhile.extend(MEANWHILE.map(|(name, value)| (name.to_owned(), value.to_owned())));
        let meanwhile = Vec::from_iter(meanwhile);
        if !self.exists {
            create_with(cluster, self.name, (count, self.replicas), &meanwhile)?;
            cluster.await_partitions(self.name, count)?;
        } else if self.restored.iter().sum::<u64>() < self.saved.records() {
            store(cluster, owner, &meanwhile)?;
            applied(cluster, owner, &meanwhile)?;
        }
        let topic = cluster.topic(self.name)?;
        self.write(cluster, &topic, on_read)?;
        let ends = cluster.offsets([&topic], LATEST)?;
        if let Some((place, end)) = ends.iter().find(|(place, end)| {
            self.saved
                .partitions
                .get(place.1 as usize)
                .is_none_or(|it| it.records != end.unsigned_abs())
        }) {
            let why = format!(
                "{}-{} ends at offset {end}, so someone else has written to it: delete the topic, and restore it again",
                place.0, place.1
            );
            return Err(CommandError::Usage(why));
        }
        let mut settings = BTreeMap::from(MEANWHILE.map(|it| (it.0.to_owned(), String::new())));
        settings.extend(self.settings.clone());
        let settings = Vec::from_iter(settings);
        store(cluster, owner, &settings)?;
        applied(cluster, owner, &settings)?;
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
        Ok(())
    }

    /// The partitions take turns, so that all brokers have work.
    fn write(
        &self,
        cluster: &mut Cluster,
        topic: &Topic,
        on_read: &mut dyn FnMut(u64),
    ) -> Result<(), CommandError> {
        let mut open = VecDeque::new();
        for ((index, part), skipped) in (0..).zip(&self.saved.partitions).zip(&self.restored) {
            open.push_back(Source {
                index,
                scan: Scan::open(self.directory, self.source, index, part)?,
                skipped: *skipped,
            });
        }
        let mut writer = Writer::default();
        while !open.is_empty() {
            let (mut queues, mut bytes) = (Queues::new(), 0);
            while bytes < STEP_BYTES
                && let Some(mut source) = open.pop_front()
            {
                let (read, has_more) = source.read(queues.entry(source.index).or_default())?;
                open.extend(has_more.then_some(source));
                bytes += read;
            }
            writer.write(cluster, topic, queues)?;
            on_read(bytes as u64);
        }
        Ok(())
    }
}

/// `log.retention.ms` of a broker, or what its minutes or hours come to.
fn default_retention_ms(cluster: &mut Cluster) -> Result<Option<i64>, CommandError> {
    let units = [
        ("log.retention.ms", 1),
        ("log.retention.minutes", 60_000),
        ("log.retention.hours", 3_600_000),
    ];
    let Some(node) = cluster.nodes().into_iter().find(|it| cluster.is_up(*it)) else {
        return Ok(None);
    };
    let settings = describe_visible(
        cluster,
        &[Resource::Node(node)],
        Some(&units.map(|it| it.0)),
    )?
    .remove(0)
    .unwrap_or_default();
    Ok(units.into_iter().find_map(|(name, unit)| {
        let value = settings.iter().find(|it| it.name == name)?.value.as_ref()?;
        Some(value.parse::<i64>().ok()?.saturating_mul(unit))
    }))
}

/// The rest of a partition's file.
struct Source {
    index: i32,
    scan: Scan,
    /// The records at its beginning that are restored already.
    skipped: u64,
}

impl Source {
    /// Adds about one batch to the queue. Returns the bytes that it has read, and whether there may be more.
    fn read(&mut self, queue: &mut VecDeque<Batch>) -> Result<(usize, bool), CommandError> {
        let (mut joined, mut read, mut has_more) = (None::<BatchBuilder>, 0, true);
        let mut unchanged = None;
        while unchanged.is_none()
            && joined
                .as_ref()
                .map_or(read < STEP_BYTES, |it| it.len_bytes() < JOINED_BYTES)
        {
            let Some(bytes) = self.scan.next()? else {
                has_more = false;
                break;
            };
            read += bytes.len();
            let (batch, header) = (view(&bytes)?, *view(&bytes)?.header());
            let count = u64::from(header.record_count.unsigned_abs());
            let is_plain = header.attributes.timestamp_type() == TimestampType::CreateTime
                && !header.attributes.has_delete_horizon()
                && header.last_offset_delta == header.record_count - 1;
            if self.skipped >= count {
                self.skipped -= count;
            } else if self.skipped == 0 && is_plain && bytes.len() >= SMALL_BYTES {
                unchanged = Some(Batch::of(bytes)?);
            } else {
                let codec = header.attributes.codec().unwrap_or(Codec::None);
                let joined = joined.get_or_insert_with(|| BatchBuilder::new().codec(codec, None));
                whole(self.index, &batch).each_record(&|_| true, |it| {
                    match self.skipped {
                        0 => drop(joined.push(
                            batch.timestamp_of(it),
                            it.key,
                            it.value,
                            &Vec::from_iter(it.headers.iter()),
                        )),
                        _ => self.skipped -= 1,
                    }
                    true
                })?;
            }
        }
        self.scan.rest();
        queue.extend(joined.as_ref().map(Batch::build).transpose()?);
        queue.extend(unchanged);
        Ok((read, has_more))
    }
}

fn view(bytes: &[u8]) -> Result<BatchView<'_>, CommandError> {
    BatchView::first(bytes).map_err(|why| CommandError::Usage(why.to_string()))
}

fn whole<'a>(partition: i32, batch: &'a BatchView<'a>) -> Piece<'a> {
    Piece {
        partition,
        batch,
        wanted: 0..ENDLESS,
    }
}

fn content(batch: &BatchView<'_>, record: &Record<'_>) -> Content {
    (
        batch.timestamp_of(record).0,
        record.key.map(<[u8]>::to_vec),
        record.value.map(<[u8]>::to_vec),
    )
}
