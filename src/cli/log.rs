//! `ringlog log dump`, `ringlog log verify` and `ringlog log replay`.

mod internal;
mod replay;
mod txn_indexes;

use std::fmt::Write as _;
use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{Args, Subcommand};
use ringlog_client::values::date;
use serde_json::{Value, json};
use thiserror::Error;

use self::txn_indexes::TxnIndexCheck;
use super::{ServeArgs, serve};
use crate::base::text::{escaped, escaped_json, escaped_lines};
use crate::base::{Offset, TimestampMs};
use crate::boot::BootError;
use crate::boot::recover::METADATA_DIRECTORY;
use crate::boot::recover::lost::{Missing, missing};
use crate::io::segment_file::SegmentFile;
use crate::io::terminal;
use crate::limits::STORED_INFLATED_BYTES_MAX;
use crate::log::files::{FileKind, FileName, cut_offset, parse_partition_directory};
use crate::log::recovery::{Recovered, recover};
use crate::log::{ActiveSegment, LogConfig};
use crate::protocol::records::{BatchView, Record, RecordFault};
use crate::tools::progress::Bar;

#[derive(Clone, Debug, Subcommand)]
pub(super) enum LogCommand {
    /// Print the record batches in log segments.
    Dump {
        /// Also print the records. Committed offsets and cluster metadata are decoded.
        #[arg(long)]
        records: bool,
        #[command(flatten)]
        logs: Logs,
    },
    /// Verify the record batches in log segments.
    ///
    /// The command fails if a batch is corrupt or a segment is missing.
    Verify(Logs),
    /// Replay the journal into the log segments after a crash.
    ///
    /// Run this command before you start Kafka on the data directories. Ringlog replays the journal automatically when
    /// it starts.
    Replay(replay::ReplayArgs),
}

#[derive(Clone, Debug, Args)]
pub(super) struct Logs {
    /// Segment files (*.log), partition directories, data directories, or partitions such as orders/3.
    #[arg(required = true, value_name = "PATH|TOPIC/PARTITION")]
    names: Vec<PathBuf>,
    /// The data directories in which to find TOPIC/PARTITION, separated by commas [default: ./ringlog-data].
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// Find TOPIC/PARTITION in the data directories of this server.properties.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Print JSON, one object per line.
    #[arg(long)]
    json: bool,
}

/// The reasons why a segment cannot be read.
#[derive(Debug, Error)]
pub enum LogFileError {
    /// The file name does not belong to a segment.
    #[error("{} is not a segment: give files named like 00000000000000000000.log", .0.display())]
    NotASegment(PathBuf),
    #[error("{}: no such file, and no such partition in {directories} (--data-dir, --config)", name.display())]
    Missing { name: PathBuf, directories: String },
    #[error("{} has no segments: give the folder of a partition, or a data directory", .0.display())]
    Empty(PathBuf),
    #[doc(hidden)]
    #[error("{} is not a data directory with a readable meta.properties: mount its disk, or specify the correct directories with --data-dir", .0.display())]
    NoDataDirectory(PathBuf),
    #[doc(hidden)]
    #[error("the data directory {} is in use by another broker: stop that broker. After a clean shutdown, there is nothing to replay", .0.display())]
    InUse(PathBuf),
    #[error(transparent)]
    Settings(#[from] BootError),
    /// The disk's error.
    #[error("cannot read {}: {why}", path.display())]
    Io { path: PathBuf, why: io::Error },
    /// The output was closed.
    #[error("cannot write the output: {0}")]
    Output(#[from] io::Error),
}

/// Runs the command. Fails if other bytes than zeros follow the last intact batch of a segment, or if `verify` misses one.
pub(super) fn log(command: &LogCommand) -> Result<ExitCode, LogFileError> {
    let mut is_damaged = false;
    let ended = match command {
        LogCommand::Dump { records, logs } => dump(logs, *records, &mut is_damaged),
        LogCommand::Verify(logs) => verify(logs, &mut is_damaged),
        LogCommand::Replay(args) => replay::run(args).map(|is_complete| is_damaged = !is_complete),
    };
    match ended {
        Err(LogFileError::Output(why)) if why.kind() == io::ErrorKind::BrokenPipe => {}
        ended => ended?,
    }
    Ok(ExitCode::from(u8::from(is_damaged)))
}

fn dump(logs: &Logs, with_records: bool, is_damaged: &mut bool) -> Result<(), LogFileError> {
    let mut out = io::BufWriter::new(io::stdout().lock());
    for path in &logs.files()?.0 {
        if !logs.json {
            writeln!(out, "{}", escaped(&path.to_string_lossy()))?;
        }
        let (topic, mut written) = (topic_of(path), Ok(()));
        let records_of = with_records.then_some(&*topic);
        let recovered = read(path, |position, batch| {
            if written.is_ok() {
                written = match logs.json {
                    true => write_json(&mut out, &object(position, batch, records_of)),
                    false => write!(
                        out,
                        "{}",
                        escaped_lines(&describe(position, batch, records_of))
                    ),
                };
            }
        })?;
        *is_damaged |= recovered.cut.is_some();
        written?;
        match logs.json {
            true => write_json(&mut out, &verdict(path, &recovered))?,
            false => writeln!(out, "{}", conclude(&recovered))?,
        }
    }
    Ok(out.flush()?)
}

fn write_json(out: &mut impl Write, json: &Value) -> io::Result<()> {
    writeln!(out, "{}", escaped_json(&json.to_string()))
}

fn verify(logs: &Logs, is_damaged: &mut bool) -> Result<(), LogFileError> {
    let (segments, partitions) = logs.files()?;
    let size = |path: &PathBuf| fs::metadata(path).map_or(0, |it| it.len());
    let (mut bar, mut done) = (Bar::new(segments.iter().map(size).sum()), 0);
    // The exit code is about all segments, even if nobody reads the output.
    let mut written = Ok(());
    let mut txn_indexes = TxnIndexCheck::default();
    for path in &segments {
        txn_indexes.begin(path);
        let recovered = read(path, |position, batch| {
            txn_indexes.note(batch);
            bar.show(done + u64::from(position));
        })?;
        done += size(path);
        *is_damaged |= recovered.cut.is_some();
        bar.erase();
        written = written.and_then(|()| match logs.json {
            true => terminal::print_json(verdict(path, &recovered)),
            false => terminal::print_line(format!("{}: {}", path.display(), conclude(&recovered))),
        });
        let index = path.with_extension("txnindex");
        let fault = txn_indexes
            .end(path, &recovered)
            .map_err(|why| LogFileError::Io {
                path: index.clone(),
                why,
            })?;
        if let Some(why) = fault {
            *is_damaged = true;
            written = written.and_then(|()| print_txn_index(&index, &recovered, &why, logs.json));
        }
    }
    // The metadata log has no such files beside its segments.
    for path in partitions
        .into_iter()
        .filter(|it| !it.ends_with(METADATA_DIRECTORY))
    {
        for lost in missing(&path).map_err(|why| LogFileError::Io { path, why })? {
            *is_damaged = true;
            written = written.and_then(|()| print_missing(&lost, logs.json));
        }
    }
    Ok(written?)
}

fn print_txn_index(file: &Path, segment: &Recovered, why: &str, as_json: bool) -> io::Result<()> {
    if !as_json {
        return terminal::print_line(format!("{}: DAMAGED: {why}", file.display()));
    }
    let mut object = verdict(file, segment);
    object["damage"] = json!({ "position": 0, "reason": why, "intact_batches_follow": true });
    terminal::print_json(object)
}

fn print_missing(lost: &Missing, as_json: bool) -> io::Result<()> {
    let Missing {
        file, from, why, ..
    } = lost;
    if !as_json {
        return terminal::print_line(format!(
            "{}: MISSING from offset {from}: {why}",
            file.display()
        ));
    }
    terminal::print_json(json!({
        "segment": file.to_string_lossy(),
        "intact_batches": 0,
        "bytes": 0,
        "next_offset": from.0,
        "damage": { "position": 0, "reason": why, "intact_batches_follow": lost.has_later },
    }))
}

impl Logs {
    /// The segments, and the folders of those partitions that are named as a whole.
    fn files(&self) -> Result<(Vec<PathBuf>, Vec<PathBuf>), LogFileError> {
        let (mut segments, mut partitions) = (Vec::new(), Vec::new());
        for name in &self.names {
            let path = if name.exists() {
                name.clone()
            } else {
                self.partition(name)?
            };
            replay::note_journal(&path);
            if !path.is_dir() {
                base_of(&path).ok_or_else(|| LogFileError::NotASegment(path.clone()))?;
                segments.push(path);
                continue;
            }
            let mut files = entries(&path)?;
            for folder in files.clone().iter().filter(|it| is_partition(it)) {
                files.extend(entries(folder)?);
                partitions.push(folder.clone());
            }
            // The broker is about to remove the files with the ending .deleted.
            files
                .retain(|it| it.extension().is_some_and(|it| it == "log") && base_of(it).is_some());
            if files.is_empty() {
                return Err(LogFileError::Empty(path));
            }
            segments.extend(files);
            partitions.extend(
                path.canonicalize()
                    .is_ok_and(|it| is_partition(&it))
                    .then_some(path),
            );
        }
        Ok((segments, partitions))
    }

    /// The folder of a partition such as `orders/3` or `orders-3`.
    fn partition(&self, name: &Path) -> Result<PathBuf, LogFileError> {
        let config = serve::settle(ServeArgs {
            data_dir: self.data_dir.clone(),
            config: self.config.clone(),
            ..ServeArgs::default()
        })?;
        let mut directories = config.broker.log_dirs.clone();
        directories.extend(config.broker.metadata_log_dir.clone());
        let folder = name.to_string_lossy().replace('/', "-");
        let mut folders = directories.iter().map(|it| Path::new(it).join(&folder));
        folders
            .find(|it| is_partition(it))
            .ok_or_else(|| LogFileError::Missing {
                name: name.to_owned(),
                directories: directories.join(", "),
            })
    }
}

/// The contents of a folder, by name.
pub(super) fn entries(folder: &Path) -> Result<Vec<PathBuf>, LogFileError> {
    let paths = fs::read_dir(folder).and_then(|all| all.map(|it| Ok(it?.path())).collect());
    let mut paths: Vec<PathBuf> = paths.map_err(|why| LogFileError::Io {
        path: folder.to_owned(),
        why,
    })?;
    paths.sort();
    Ok(paths)
}

fn is_partition(path: &Path) -> bool {
    let name = path.file_name().and_then(|name| name.to_str());
    name.and_then(parse_partition_directory).is_some() && path.is_dir()
}

/// The topic of a segment, by the name of its folder. It is empty if that is no partition's.
fn topic_of(segment: &Path) -> String {
    let path = segment.canonicalize().unwrap_or_default();
    let folder = path.parent().and_then(|it| it.file_name()?.to_str());
    folder
        .and_then(parse_partition_directory)
        .map_or("", |(topic, _)| topic)
        .to_owned()
}

/// The first offset of a segment or of a `.cut` file, by its name.
pub(super) fn base_of(path: &Path) -> Option<Offset> {
    let name = path.file_name()?.to_str()?;
    if let Some(offset) = cut_offset(name) {
        return Some(offset);
    }
    let name = FileName::parse(name.strip_suffix(".deleted").unwrap_or(name))?;
    (name.kind == FileKind::Log).then_some(name.offset)
}

pub(super) fn read(
    path: &Path,
    on_batch: impl FnMut(u32, &BatchView<'_>),
) -> Result<Recovered, LogFileError> {
    let base = base_of(path).ok_or_else(|| LogFileError::NotASegment(path.to_owned()))?;
    let io = |why| LogFileError::Io {
        path: path.to_owned(),
        why,
    };
    let file = SegmentFile::open(path).map_err(io)?;
    let len = file.len_bytes().map_err(io)?;
    let (time, config) = (TimestampMs(0), LogConfig::default());
    let segment = ActiveSegment::empty(base, time);
    recover(&file, len, segment, base, &config, time, on_batch).map_err(io)
}

fn conclude(recovered: &Recovered) -> String {
    let Recovered {
        batches,
        next_offset,
        segment,
        cut,
    } = recovered;
    let size = segment.segment.size_bytes;
    let sound = format!("{batches} intact batches, {size} bytes, next offset {next_offset}");
    match cut {
        None => sound,
        Some(cut) => {
            let behind = if cut.valid_after {
                ", followed by intact batches"
            } else {
                ""
            };
            format!(
                "{sound}; DAMAGED at byte {}: {}{behind}",
                cut.position, cut.reason
            )
        }
    }
}

/// The conclusion as JSON.
fn verdict(path: &Path, recovered: &Recovered) -> Value {
    let damage = recovered.cut.map(|cut| {
        json!({ "position": cut.position, "reason": cut.reason.to_string(), "intact_batches_follow": cut.valid_after })
    });
    json!({
        "segment": path.to_string_lossy(),
        "intact_batches": recovered.batches,
        "bytes": recovered.segment.segment.size_bytes,
        "next_offset": recovered.next_offset.0,
        "damage": damage,
    })
}

/// A batch as text. With the name of its topic, the records follow.
fn describe(position: u32, batch: &BatchView<'_>, records_of: Option<&str>) -> String {
    let header = batch.header();
    let mut text = format!(
        "baseOffset: {} lastOffset: {} count: {} baseSequence: {} producerId: {} producerEpoch: {} \
         partitionLeaderEpoch: {} isTransactional: {} isControl: {} position: {position} CreateTime: {} \
         size: {} magic: {} compresscodec: {} crc: {}\n",
        header.base_offset,
        header.last_offset(),
        header.record_count,
        header.base_sequence,
        header.producer_id,
        header.producer_epoch,
        header.leader_epoch,
        header.attributes.is_transactional(),
        header.attributes.is_control(),
        time(header.max_timestamp),
        header.size_bytes(),
        header.magic,
        codec(batch),
        header.crc,
    );
    let Some(topic) = records_of else {
        return text;
    };
    // Writing to a string cannot fail.
    let read = each_record(batch, |record| {
        let (offset, time) = (batch.offset_of(record).0, time(batch.timestamp_of(record)));
        let content = internal::decode(topic, batch, record).unwrap_or_else(|| {
            format!(
                "key: {} value: {} headers: {}",
                shown(record.key),
                shown(record.value),
                record.headers.len()
            )
        });
        let _ = writeln!(text, "| offset: {offset} timestamp: {time} {content}");
    });
    if let Err(why) = read {
        let _ = writeln!(text, "| cannot read the records: {why}");
    }
    text
}

/// The same as JSON.
fn object(position: u32, batch: &BatchView<'_>, records_of: Option<&str>) -> Value {
    let header = batch.header();
    let mut object = json!({
        "base_offset": header.base_offset.0,
        "last_offset": header.last_offset().0,
        "count": header.record_count,
        "base_sequence": header.base_sequence,
        "producer_id": header.producer_id.0,
        "producer_epoch": header.producer_epoch.0,
        "leader_epoch": header.leader_epoch.0,
        "is_transactional": header.attributes.is_transactional(),
        "is_control": header.attributes.is_control(),
        "position": position,
        "time": time(header.max_timestamp),
        "bytes": header.size_bytes(),
        "compression": codec(batch),
    });
    let Some(topic) = records_of else {
        return object;
    };
    let mut records = Vec::new();
    let read = each_record(batch, |record| {
        let text = String::from_utf8_lossy;
        let headers = record
            .headers
            .iter()
            .map(|it| json!([text(it.key), it.value.map(text)]));
        records.push(json!({
            "offset": batch.offset_of(record).0,
            "time": time(batch.timestamp_of(record)),
            "key": record.key.map(text),
            "value": record.value.map(text),
            "headers": headers.collect::<Value>(),
            "decoded": internal::decode(topic, batch, record),
        }));
    });
    object["records"] = records.into();
    object["error"] = read.err().map(|why| why.to_string()).into();
    object
}

fn each_record(
    batch: &BatchView<'_>,
    mut on_record: impl FnMut(&Record<'_>),
) -> Result<(), RecordFault> {
    let inflated = batch.inflate(STORED_INFLATED_BYTES_MAX)?;
    for record in batch.records(&inflated) {
        on_record(&record?);
    }
    Ok(())
}

fn codec(batch: &BatchView<'_>) -> String {
    let codec = batch.header().attributes.codec();
    codec.map_or("unknown".to_owned(), |it| format!("{it:?}").to_lowercase())
}

/// A time in UTC. Producers may set any number, so one outside the years 1970 to 9999 stays a number.
fn time(time: TimestampMs) -> String {
    match time.0 {
        ms @ 0..253_402_300_800_000 => date(ms),
        other => other.to_string(),
    }
}

/// Bytes as text. Characters that are not printable are escaped.
fn shown(bytes: Option<&[u8]>) -> String {
    match bytes {
        Some(bytes) => bytes.escape_ascii().to_string(),
        None => "null".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::records::BatchBuilder;

    fn batch(base: i64) -> Vec<u8> {
        let mut builder = BatchBuilder::new().base_offset(Offset(base));
        builder.push(TimestampMs(1000), Some(b"k"), Some(b"v\n"), &[]);
        builder.push(TimestampMs(1001), None, None, &[]);
        builder.build().unwrap()
    }

    #[test]
    fn batches_and_records_are_shown() {
        let bytes = batch(7);
        let view = BatchView::first(&bytes).unwrap();
        let text = describe(0, &view, Some("t"));
        for part in [
            "baseOffset: 7 lastOffset: 8 count: 2",
            "compresscodec: none",
            "| offset: 7 timestamp: 1970-01-01T00:00:01.000Z key: k value: v\\n headers: 0",
            "| offset: 8 timestamp: 1970-01-01T00:00:01.001Z key: null value: null headers: 0",
        ] {
            assert!(text.contains(part), "{part} is not in\n{text}");
        }
    }

    #[test]
    fn a_damaged_segment_fails() {
        let root = tempfile::tempdir().unwrap();
        let path = root.path().join("00000000000000000007.log");
        let sound = [batch(7), batch(9), vec![0; 100]].concat();
        std::fs::write(&path, &sound).unwrap();
        let recovered = read(&path, |_, _| {}).unwrap();
        assert_eq!(
            conclude(&recovered),
            format!(
                "2 intact batches, {} bytes, next offset 11",
                sound.len() - 100
            )
        );
        std::fs::write(&path, [&sound[..], b"garbage"].concat()).unwrap();
        assert!(conclude(&read(&path, |_, _| {}).unwrap()).contains("DAMAGED at byte"));
        let other = root.path().join("notes.txt");
        assert!(matches!(
            read(&other, |_, _| {}),
            Err(LogFileError::NotASegment(_))
        ));
    }
}
