//! `ringlog produce`.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use clap::Args;
use serde_json::Value;

use super::nodes::{Cluster, Topic};
use super::values::now_ms;
use super::{CommandError, ServerArgs};
use crate::base::TimestampMs;
use crate::net::client::check_with;
use crate::progress::Bar;
use crate::protocol::messages::produce::{PartitionProduceData, TopicProduceData};
use crate::protocol::messages::{ProduceRequest, ProduceResponse};
use crate::protocol::records::{BatchBuilder, Header};
use crate::protocol::{ApiKey, Records};

/// The newest version that names topics, and does not need their ids.
const PRODUCE_BY_NAME: i16 = 12;

/// Records are sent in batches of about this size.
pub const BATCH_BYTES: usize = 256 << 10;

#[derive(Clone, Debug, Args)]
pub struct ProduceArgs {
    #[command(flatten)]
    server: ServerArgs,
    topic: String,
    /// Read this file instead of the standard input.
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// Each line has a key before this text.
    #[arg(short = 'K', long, value_name = "TEXT")]
    key_separator: Option<String>,
    /// Write to this partition. By default, the key decides, as with Kafka's clients.
    #[arg(short, long)]
    partition: Option<i32>,
}

/// A line as a record. With `--json`, lines look like those of `ringlog consume --json`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Line {
    pub key: Option<Vec<u8>>,
    pub value: Option<Vec<u8>>,
    pub headers: Vec<(String, Option<Vec<u8>>)>,
}

impl Line {
    fn parse(text: String, args: &ProduceArgs) -> Result<Line, String> {
        if args.server.json {
            return Line::from_json(&text);
        }
        let Some(separator) = &args.key_separator else {
            return Ok(Line {
                value: Some(text.into()),
                ..Line::default()
            });
        };
        let split = text.split_once(separator.as_str());
        let (key, value) =
            split.ok_or_else(|| format!("the key separator {separator:?} is missing"))?;
        Ok(Line {
            key: Some(key.into()),
            value: Some(value.into()),
            ..Line::default()
        })
    }

    fn from_json(text: &str) -> Result<Line, String> {
        let object: Value = serde_json::from_str(text).map_err(|error| error.to_string())?;
        // A record without a value deletes its key from a compacted topic, so the line must ask for that.
        if object.get("value").is_none() {
            return Err(r#"--json needs lines such as {"key":"k","value":"v"}; omit --json to write the line as it is"#.to_owned());
        }
        let headers = object.get("headers").and_then(Value::as_array);
        let headers = headers.into_iter().flatten().map(|header| {
            let name = header.get(0).and_then(Value::as_str);
            let name = name.ok_or("headers: give pairs such as [\"name\", \"value\"]")?;
            Ok((name.to_owned(), bytes_of(&header[1])?))
        });
        Ok(Line {
            key: bytes_of(&object["key"])?,
            value: bytes_of(&object["value"])?,
            headers: headers.collect::<Result<_, String>>()?,
        })
    }
}

/// A key, a value or a header. Bytes that are no text come as `{"base64": "…"}`, and other JSON is written as it is.
fn bytes_of(field: &Value) -> Result<Option<Vec<u8>>, String> {
    Ok(match (field, field["base64"].as_str()) {
        (Value::Null, _) => None,
        (Value::String(text), _) => Some(text.clone().into()),
        (Value::Object(fields), Some(text)) if fields.len() == 1 => {
            let bytes = BASE64_STANDARD.decode(text);
            Some(bytes.map_err(|why| format!("base64: {why}"))?)
        }
        (other, _) => Some(other.to_string().into()),
    })
}

pub fn run(args: &ProduceArgs) -> Result<ExitCode, CommandError> {
    let mut cluster = args.server.connect()?;
    let topic = cluster.topic(&args.topic)?;
    if topic.partitions.is_empty()
        || args
            .partition
            .is_some_and(|it| it as usize >= topic.partitions.len())
    {
        return Err(CommandError::Usage(format!(
            "{}: no such partition",
            args.topic
        )));
    }
    let mut input = BufReader::new(open(args.file.as_deref())?);
    let (mut batches, mut written, mut number) = (Batches::new(), 0, 0);
    let mut text = Vec::new();
    // Pipes and terminals have the length 0.
    let source = fs::metadata(args.file.as_deref().unwrap_or(Path::new("/dev/stdin")));
    let (mut bar, mut read) = (Bar::new(source.map_or(0, |it| it.len())), 0);
    while input.read_until(b'\n', &mut text)? > 0 {
        read += text.len() as u64;
        bar.show(read);
        number += 1;
        while text
            .last()
            .is_some_and(|byte| [b'\n', b'\r'].contains(byte))
        {
            text.pop();
        }
        let line = String::from_utf8(std::mem::take(&mut text)).map_err(|error| error.to_string());
        let line = line
            .and_then(|line| Line::parse(line, args))
            .map_err(|why| {
                CommandError::Usage(format!(
                    "line {number}: {why}. {written} records were written."
                ))
            })?;
        let partition = args.partition.unwrap_or_else(|| {
            let partitions = topic.partitions.len() as u32;
            match &line.key {
                Some(key) => partition_of(key, partitions),
                None => (written / 1000 % u64::from(partitions)) as i32,
            }
        });
        add(&mut batches, partition, &line);
        // Lines from a person are sent at once, those of a file together.
        let has_more = input.buffer().contains(&b'\n');
        if !has_more || batches.values().map(BatchBuilder::len_bytes).sum::<usize>() > BATCH_BYTES {
            written += send(&mut cluster, &topic, std::mem::take(&mut batches))?;
        }
    }
    send(&mut cluster, &topic, batches)?;
    Ok(ExitCode::SUCCESS)
}

/// The file, or the standard input.
fn open(file: Option<&Path>) -> Result<Box<dyn Read>, CommandError> {
    let Some(path) = file else {
        return Ok(Box::new(io::stdin()));
    };
    match File::open(path) {
        Ok(file) => Ok(Box::new(file)),
        Err(why) => Err(CommandError::Usage(format!(
            "cannot read {}: {why}",
            path.display()
        ))),
    }
}

type Batches = BTreeMap<i32, BatchBuilder>;

fn add(batches: &mut Batches, partition: i32, line: &Line) {
    let headers: Vec<Header<'_>> = line
        .headers
        .iter()
        .map(|(key, value)| Header {
            key: key.as_bytes(),
            value: value.as_deref(),
        })
        .collect();
    let (key, value) = (line.key.as_deref(), line.value.as_deref());
    batches
        .entry(partition)
        .or_default()
        .push(TimestampMs(now_ms()), key, value, &headers);
}

/// Sends the batches, and waits until all replicas in sync have them. Returns the number of records.
pub fn send(cluster: &mut Cluster, topic: &Topic, batches: Batches) -> Result<u64, CommandError> {
    let mut written = 0;
    for (index, batch) in batches {
        send_batch(cluster, topic, index, &batch)?;
        written += batch.record_count() as u64;
    }
    Ok(written)
}

/// Writes one record, by default to the partition of its key. Returns its partition and its offset.
pub fn write_one(
    cluster: &mut Cluster,
    name: &str,
    partition: Option<i32>,
    line: &Line,
) -> Result<(i32, i64), CommandError> {
    let topic = cluster.topic(name)?;
    let key = line
        .key
        .clone()
        .unwrap_or_else(|| now_ms().to_string().into());
    let partitions = topic.partitions.len().max(1) as u32;
    let index = partition.unwrap_or_else(|| partition_of(&key, partitions));
    if topic.partition(index).is_none_or(|it| it.leader < 0) {
        let why = format!("{name}-{index} does not exist, or is offline");
        return Err(CommandError::Usage(why));
    }
    let mut batches = Batches::new();
    add(&mut batches, index, line);
    Ok((index, send_batch(cluster, &topic, index, &batches[&index])?))
}

/// Returns the offset of the first record.
fn send_batch(
    cluster: &mut Cluster,
    topic: &Topic,
    index: i32,
    batch: &BatchBuilder,
) -> Result<i64, CommandError> {
    let records = batch
        .build()
        .map_err(|why| CommandError::Usage(why.to_string()))?;
    let partition = topic.partition(index);
    let leader = partition.map_or(-1, |partition| partition.leader);
    let request = ProduceRequest {
        transactional_id: None,
        acks: -1,
        timeout_ms: cluster.timeout_ms(),
        topic_data: vec![TopicProduceData {
            name: &topic.name,
            partition_data: vec![PartitionProduceData {
                index,
                records: Some(Records::Inline(&records)),
            }],
            ..TopicProduceData::default()
        }],
    };
    Ok(cluster.patiently(|cluster| {
        let client = cluster.node(leader)?;
        let answer = client.call_up_to(ApiKey::Produce, PRODUCE_BY_NAME, &request)?;
        let response: ProduceResponse<'_> = answer.read()?;
        let (topics, mut offset) = (response.responses.iter(), -1);
        for part in topics.flat_map(|topic| &topic.partition_responses) {
            let what = || format!("writing to {}-{index}", topic.name);
            check_with(part.error_code, part.error_message, what)?;
            offset = part.base_offset;
        }
        Ok(offset)
    })?)
}

/// The partition of a key, as Kafka's clients choose it: Murmur2 without the sign.
pub fn partition_of(key: &[u8], partitions: u32) -> i32 {
    const M: u32 = 0x5bd1_e995;
    let mix = |part: u32| {
        let part = part.wrapping_mul(M);
        (part ^ (part >> 24)).wrapping_mul(M)
    };
    let mut hash = 0x9747_b28c ^ key.len() as u32;
    let (parts, rest) = key.as_chunks::<4>();
    for part in parts {
        hash = hash.wrapping_mul(M) ^ mix(u32::from_le_bytes(*part));
    }
    if !rest.is_empty() {
        let mut last = [0; 4];
        last[..rest.len()].copy_from_slice(rest);
        hash = (hash ^ u32::from_le_bytes(last)).wrapping_mul(M);
    }
    hash = (hash ^ (hash >> 13)).wrapping_mul(M);
    hash ^= hash >> 15;
    ((hash & 0x7fff_ffff) % partitions) as i32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_have_the_partitions_of_kafkas_clients() {
        // From Kafka's `Utils.toPositive(Utils.murmur2(key)) % 1000`.
        for (key, partition) in [
            ("", 681),
            ("a", 524),
            ("ab", 434),
            ("abc", 107),
            ("abcd", 100),
            ("order-4711", 611),
            ("Größe", 951),
        ] {
            assert_eq!(partition_of(key.as_bytes(), 1000), partition, "{key}");
        }
    }

    #[test]
    fn lines_of_json_are_records() {
        let line = Line::from_json(r#"{"key":"k","value":{"a":1},"headers":[["h",null]]}"#);
        let expected = Line {
            key: Some("k".into()),
            value: Some(r#"{"a":1}"#.into()),
            headers: vec![("h".to_owned(), None)],
        };
        assert_eq!(line, Ok(expected));
        assert_eq!(Line::from_json(r#"{"value":null}"#), Ok(Line::default()));
        let binary = Line::from_json(r#"{"value":{"base64":"AP8="}}"#);
        assert_eq!(binary.unwrap().value, Some(vec![0, 255]));
        for wrong in ["no json", r#""text""#, r#"{"key":"k","price":1}"#] {
            assert!(Line::from_json(wrong).is_err(), "{wrong}");
        }
    }
}
