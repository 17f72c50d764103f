//! The options of `ringlog bench`, on the command line and for a run.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum};
use ringlog_client::values;
use thiserror::Error;

use crate::cluster::Wanted;
use crate::crew::Length;
use crate::dialer::Dialer;
use crate::error::BenchError;
use crate::io::executor::allowed_cores;
use crate::io::topology::{self, CoreChoice};
use crate::limits::REQUEST_BYTES_MAX_DEFAULT as REQUEST_BYTES_MAX;
use crate::metadata::config::PeerSecurity;
use crate::output::OutputArgs;
use crate::payload::{Shape, Stamp};
use crate::protocol::records::Codec;

/// The maximum number of requests in flight of an idempotent producer. Brokers remember this number of its batches.
const IDEMPOTENT_WINDOW_MAX: usize = 5;

/// The benchmark to run.
#[derive(Clone, Debug, Subcommand)]
pub enum Mode {
    /// Produce records, and measure the acknowledgement latency.
    Produce(ProduceArgs),
    /// Consume existing topics, and measure the throughput.
    Consume(ConsumeArgs),
    /// Produce and consume records at the same time, and measure the end-to-end latency.
    E2e(EndToEndArgs),
    /// Like e2e, while other consumers read a backlog from the beginning.
    Catchup(CatchupArgs),
    /// Keep many connections open, most of them idle.
    Connections(ConnectionsArgs),
    /// Create many partitions, and send records to all of them.
    Partitions(PartitionsArgs),
}

impl Mode {
    /// The options that every mode has.
    pub fn common(&self) -> &CommonArgs {
        match self {
            Mode::Produce(args) => &args.common,
            Mode::Consume(args) => &args.common,
            Mode::E2e(args) => &args.produce.common,
            Mode::Catchup(args) => &args.tail.produce.common,
            Mode::Connections(args) => &args.common,
            Mode::Partitions(args) => &args.common,
        }
    }

    pub fn common_mut(&mut self) -> &mut CommonArgs {
        match self {
            Mode::Produce(args) => &mut args.common,
            Mode::Consume(args) => &mut args.common,
            Mode::E2e(args) => &mut args.produce.common,
            Mode::Catchup(args) => &mut args.tail.produce.common,
            Mode::Connections(args) => &mut args.common,
            Mode::Partitions(args) => &mut args.common,
        }
    }
}

/// Options of every mode.
#[derive(Clone, Debug, Args)]
pub struct CommonArgs {
    /// The output format.
    #[command(flatten)]
    pub output: OutputArgs,
    /// The address of the broker, or of any broker of a cluster.
    #[arg(
        long,
        visible_alias = "server",
        value_name = "HOST:PORT",
        default_value = "127.0.0.1:9092"
    )]
    pub bootstrap_server: String,
    /// A file with TLS and authentication settings, in the format that Kafka's tools use.
    #[arg(long, value_name = "FILE")]
    pub command_config: Option<PathBuf>,
    /// The content of that file.
    #[arg(skip)]
    pub security: Arc<PeerSecurity>,
    /// The cores for the load generator: a number (2) or a list (0,2-3) [default: the second half of the cores that the
    /// process may use].
    #[arg(long, value_name = "N|LIST")]
    pub cores: Option<String>,
    /// The timeout for each response from the broker, in seconds.
    #[arg(long, value_name = "SECONDS", default_value_t = 30, value_parser = values::positive_seconds)]
    pub timeout: u64,
}

/// The options for topics.
#[derive(Clone, Debug, Args)]
pub struct TopicArgs {
    /// The topic name. With --topics, the prefix of all topic names.
    #[arg(long, value_name = "NAME", default_value = "ringlog-bench")]
    pub topic: String,
    /// The number of topics.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    pub topics: u32,
    /// The number of partitions in each topic. Missing topics are created, and existing topics must have this number of
    /// partitions [default: any number for existing topics, and 1 for new topics].
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    pub partitions: Option<i32>,
    /// The replication factor of new topics.
    #[arg(long, value_name = "N", default_value_t = 1)]
    pub replication_factor: i16,
    /// Delete the created topics at the end.
    #[arg(long)]
    pub delete: bool,
}

/// The options for records and producers.
#[derive(Clone, Debug, Args)]
pub struct RecordArgs {
    /// The number of producers. Each has its own connections.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = positive)]
    pub producers: usize,
    /// The size of a record's value in bytes.
    #[arg(long, value_name = "BYTES", default_value_t = 1024, value_parser = values::byte_count::<usize>)]
    pub record_size: usize,
    /// The maximum size of a batch in bytes, before compression. A larger record gets its own batch.
    #[arg(long, value_name = "BYTES", default_value_t = 16384, value_parser = values::byte_count::<usize>)]
    pub batch_size: usize,
    /// How long a batch waits for more records, in milliseconds. Applies only with --rate.
    #[arg(long, value_name = "MS", default_value_t = 5.0, value_parser = values::fractional_millis)]
    pub linger_ms: f64,
    /// The acknowledgement to wait for: 0 (none), 1 (written) or all.
    #[arg(
        long,
        value_name = "0|1|all",
        default_value = "all",
        allow_hyphen_values = true
    )]
    pub acks: Acks,
    /// The compression codec for batches.
    #[arg(long, value_name = "CODEC", default_value = "none")]
    pub compression: Compression,
    /// Use idempotent producers, so that the broker can detect duplicate batches.
    #[arg(long)]
    pub idempotence: bool,
    /// The total number of records per second, across all producers. The rate is kept even if the broker is slow, and
    /// latency is measured from each record's scheduled send time [default: as fast as the broker accepts them].
    #[arg(long, value_name = "N", value_parser = values::event_rate)]
    pub rate: Option<f64>,
    /// The number of requests in flight on each connection.
    #[arg(long, value_name = "N", default_value_t = 5, value_parser = positive)]
    pub in_flight: usize,
    /// The maximum number of batches in one request, each for a different partition.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = positive)]
    pub batches_per_request: usize,
    /// Take the record values from the first 256 MiB of this file, repeating it as needed [default: random bytes].
    #[arg(long, value_name = "FILE")]
    pub payload_file: Option<PathBuf>,
    /// Give each record an 8-byte key, and distribute records round-robin across the partitions. Otherwise, whole
    /// batches are distributed round-robin.
    #[arg(long)]
    pub keyed: bool,
}

/// The options of consumers.
#[derive(Clone, Debug, Args)]
pub struct ReadArgs {
    /// The number of consumers. Each consumer reads all partitions, unless you pass --share.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = positive)]
    pub consumers: usize,
    /// Divide the partitions between the consumers, as in a group.
    #[arg(long)]
    pub share: bool,
    /// The maximum size of a fetch response, in bytes.
    #[arg(long, value_name = "BYTES", default_value_t = 50 << 20, value_parser = values::byte_count::<i32>)]
    pub fetch_max_bytes: i32,
    /// The minimum number of bytes that a fetch waits for.
    #[arg(long, value_name = "BYTES", default_value_t = 1, value_parser = values::byte_count::<i32>)]
    pub fetch_min_bytes: i32,
    /// The maximum time that a fetch waits, in milliseconds.
    #[arg(long, value_name = "MS", default_value_t = 500, value_parser = values::whole_millis::<i32>)]
    pub fetch_max_wait_ms: i32,
    /// Verify the checksum of every batch, and check that no offset is missing.
    #[arg(long)]
    pub verify: bool,
}

/// The length of a run.
#[derive(Clone, Debug, Args)]
pub struct LengthArgs {
    /// The duration of the warm-up, in seconds. The warm-up is excluded from the results.
    #[arg(long, value_name = "SECONDS", default_value_t = 5, conflicts_with = "records", value_parser = values::whole_seconds::<u64>)]
    pub warm_up: u64,
    /// The duration of the measurement, in seconds. With --rate, overdue records are still sent afterward, for at most
    /// --timeout.
    #[arg(long, value_name = "SECONDS", default_value_t = 30, conflicts_with = "records", value_parser = values::positive_seconds)]
    pub duration: u64,
    /// Send this number of records, instead of running for --duration.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub records: Option<u64>,
}

/// `produce`.
#[derive(Clone, Debug, Args)]
pub struct ProduceArgs {
    #[command(flatten)]
    pub common: CommonArgs,
    #[command(flatten)]
    pub topics: TopicArgs,
    #[command(flatten)]
    pub records: RecordArgs,
    #[command(flatten)]
    pub length: LengthArgs,
}

/// `consume`.
#[derive(Clone, Debug, Args)]
pub struct ConsumeArgs {
    #[command(flatten)]
    pub common: CommonArgs,
    #[command(flatten)]
    pub topics: TopicArgs,
    #[command(flatten)]
    pub reading: ReadArgs,
    /// Read the topics repeatedly until --warm-up and --duration have passed. Otherwise, each topic is read once.
    #[arg(long)]
    pub repeat: bool,
    /// The duration of the warm-up, in seconds. The warm-up is excluded from the results.
    #[arg(long, value_name = "SECONDS", default_value_t = 0, requires = "repeat", value_parser = values::whole_seconds::<u64>)]
    pub warm_up: u64,
    /// The duration of the measurement, in seconds.
    #[arg(long, value_name = "SECONDS", default_value_t = 30, requires = "repeat", value_parser = values::positive_seconds)]
    pub duration: u64,
}

/// `e2e`.
#[derive(Clone, Debug, Args)]
pub struct EndToEndArgs {
    #[command(flatten)]
    pub produce: ProduceArgs,
    #[command(flatten)]
    pub reading: ReadArgs,
    /// Also fetch from this number of partitions that receive no records. They belong to a topic whose name ends with
    /// "-idle".
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    pub idle_partitions: Option<i32>,
}

/// `catchup`.
#[derive(Clone, Debug, Args)]
pub struct CatchupArgs {
    #[command(flatten)]
    pub tail: EndToEndArgs,
    /// The size of the backlog for the cold consumers, in bytes. The backlog is produced first.
    #[arg(long, value_name = "BYTES", default_value_t = 1 << 30, value_parser = values::byte_count::<u64>)]
    pub backlog: u64,
    /// The number of cold consumers, which read the backlog.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = positive)]
    pub cold_consumers: usize,
    /// How long to measure before the cold consumers start, in seconds [default: a third of --duration, or 0 with
    /// --records].
    #[arg(long, value_name = "SECONDS", value_parser = values::whole_seconds::<u64>)]
    pub quiet: Option<u64>,
}

/// `connections`.
#[derive(Clone, Debug, Args)]
pub struct ConnectionsArgs {
    #[command(flatten)]
    pub common: CommonArgs,
    /// The number of connections.
    #[arg(long, value_name = "N", default_value_t = 1000, value_parser = positive)]
    pub connections: usize,
    /// The total number of ApiVersions requests per second. The connections take turns sending them.
    #[arg(long, value_name = "N", default_value_t = 100.0, value_parser = values::event_rate)]
    pub rate: f64,
    /// The duration of the warm-up, in seconds. The warm-up is excluded from the results.
    #[arg(long, value_name = "SECONDS", default_value_t = 5, conflicts_with = "requests", value_parser = values::whole_seconds::<u64>)]
    pub warm_up: u64,
    /// The duration of the measurement, in seconds. Overdue requests are still sent afterward, for at most --timeout.
    #[arg(long, value_name = "SECONDS", default_value_t = 30, conflicts_with = "requests", value_parser = values::positive_seconds)]
    pub duration: u64,
    /// Send this number of requests, instead of running for --duration.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub requests: Option<u64>,
}

/// `partitions`.
#[derive(Clone, Debug, Args)]
pub struct PartitionsArgs {
    #[command(flatten)]
    pub common: CommonArgs,
    /// The prefix of the topic names.
    #[arg(long, value_name = "NAME", default_value = "ringlog-bench-partitions")]
    pub topic: String,
    /// The total number of partitions.
    #[arg(long, value_name = "N", default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    pub partitions: u32,
    /// The number of partitions in each topic.
    #[arg(long, value_name = "N", default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub partitions_per_topic: u32,
    /// The replication factor of the topics.
    #[arg(long, value_name = "N", default_value_t = 1)]
    pub replication_factor: i16,
    /// Keep the topics at the end.
    #[arg(long)]
    pub keep: bool,
    #[command(flatten)]
    pub records: RecordArgs,
    #[command(flatten)]
    pub length: LengthArgs,
}

#[derive(Debug, Error)]
#[error("give a number above 0")]
struct NotPositive;

fn positive(text: &str) -> Result<usize, NotPositive> {
    match text.parse() {
        Ok(0) | Err(_) => Err(NotPositive),
        Ok(number) => Ok(number),
    }
}

/// `--acks`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
pub enum Acks {
    /// The broker sends no response.
    #[value(name = "0")]
    None,
    /// The leader has written the batch.
    #[value(name = "1")]
    Leader,
    /// All in-sync replicas have the batch.
    #[value(name = "all", alias = "-1")]
    All,
}

impl Acks {
    /// The value in a produce request.
    pub const fn code(self) -> i16 {
        match self {
            Acks::None => 0,
            Acks::Leader => 1,
            Acks::All => -1,
        }
    }

    const fn name(self) -> &'static str {
        match self {
            Acks::None => "0",
            Acks::Leader => "1",
            Acks::All => "all",
        }
    }
}

/// `--compression`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
pub enum Compression {
    None,
    Gzip,
    Snappy,
    Lz4,
    Zstd,
}

impl Compression {
    /// The codec.
    pub const fn codec(self) -> Codec {
        match self {
            Compression::None => Codec::None,
            Compression::Gzip => Codec::Gzip,
            Compression::Snappy => Codec::Snappy,
            Compression::Lz4 => Codec::Lz4,
            Compression::Zstd => Codec::Zstd,
        }
    }
}

/// Options as names and values, in the order to show them.
pub type What = Vec<(&'static str, String)>;

impl CommonArgs {
    /// The time limit for every response of the broker.
    pub fn timeout(&self) -> Duration {
        Duration::from_secs(self.timeout)
    }

    pub fn dialer(&self) -> Dialer {
        Dialer {
            timeout: self.timeout(),
            security: self.security.clone(),
        }
    }

    /// The cores of the load generator.
    pub fn cores(&self) -> Result<Vec<usize>, BenchError> {
        let wrong = |why: topology::TopologyError| BenchError::Options(why.to_string());
        match &self.cores {
            Some(text) => {
                let choice = CoreChoice::parse(text).map_err(wrong)?;
                topology::choose_among(&choice, allowed_cores()?).map_err(wrong)
            }
            None => {
                let allowed = allowed_cores()?;
                Ok(allowed[allowed.len() / 2..].to_vec())
            }
        }
    }
}

impl TopicArgs {
    /// The topics that the run needs.
    pub fn wanted(&self, may_create: bool) -> Wanted {
        Wanted {
            names: match self.topics {
                1 => vec![self.topic.clone()],
                count => (0..count).map(|n| format!("{}-{n}", self.topic)).collect(),
            },
            partitions: self.partitions,
            replication_factor: self.replication_factor,
            may_create,
        }
    }
}

impl RecordArgs {
    /// The shape of the records. `stamped` records contain the time when they were due.
    pub fn shape(&self, stamped: bool) -> Result<Shape, BenchError> {
        if stamped && self.record_size < Stamp::BYTES {
            let least = Stamp::BYTES;
            let what = format!(
                "--record-size: must be at least {least} bytes, to hold the timestamp that is used to measure latency"
            );
            return Err(BenchError::Options(what));
        }
        for (option, bytes) in [
            ("--record-size", self.record_size),
            ("--batch-size", self.batch_size),
        ] {
            if bytes > REQUEST_BYTES_MAX {
                let what = format!(
                    "{option}: must be at most {REQUEST_BYTES_MAX} bytes, the maximum size of a request"
                );
                return Err(BenchError::Options(what));
            }
        }
        if self.idempotence && (self.in_flight > IDEMPOTENT_WINDOW_MAX || self.acks != Acks::All) {
            let what = format!(
                "--idempotence: needs --acks all and --in-flight {IDEMPOTENT_WINDOW_MAX} or less"
            );
            return Err(BenchError::Options(what));
        }
        if self
            .rate
            .is_some_and(|rate| !rate.is_finite() || rate <= 0.0)
        {
            return Err(BenchError::Options(
                "--rate: give a number above 0".to_owned(),
            ));
        }
        if !self.linger_ms.is_finite() || self.linger_ms < 0.0 {
            return Err(BenchError::Options(
                "--linger-ms: give a number of 0 or more".to_owned(),
            ));
        }
        Ok(Shape {
            record_bytes: self.record_size,
            keyed: self.keyed,
            batch_bytes: self.batch_size,
            codec: self.compression.codec(),
            stamped,
        })
    }

    /// The options of the run, for the report.
    pub fn describe(&self) -> What {
        let mut what = vec![
            ("producers", self.producers.to_string()),
            ("record-size", self.record_size.to_string()),
            ("batch-size", self.batch_size.to_string()),
            ("linger-ms", self.linger_ms.to_string()),
            ("acks", self.acks.name().to_owned()),
            ("compression", self.compression.codec().name().to_owned()),
            ("idempotence", self.idempotence.to_string()),
            (
                "rate",
                self.rate
                    .map_or("saturation".to_owned(), |rate| rate.to_string()),
            ),
            ("in-flight", self.in_flight.to_string()),
            ("batches-per-request", self.batches_per_request.to_string()),
            ("keyed", self.keyed.to_string()),
        ];
        if let Some(file) = &self.payload_file {
            what.push(("payload-file", file.display().to_string()));
        }
        what
    }
}

impl ReadArgs {
    /// The options of the run, for the report.
    pub fn describe(&self) -> What {
        vec![
            ("consumers", self.consumers.to_string()),
            ("share", self.share.to_string()),
            ("fetch-max-bytes", self.fetch_max_bytes.to_string()),
            ("fetch-min-bytes", self.fetch_min_bytes.to_string()),
            ("fetch-max-wait-ms", self.fetch_max_wait_ms.to_string()),
            ("verify", self.verify.to_string()),
        ]
    }
}

impl LengthArgs {
    /// The length of the run, by time or by count.
    pub fn length(&self) -> Length {
        match self.records {
            Some(_) => Length::Count,
            None => Length::Seconds {
                warm_up: self.warm_up,
                measured: self.duration,
            },
        }
    }

    /// The options of the run, for the report.
    pub fn describe(&self) -> What {
        match self.records {
            Some(records) => vec![("records", records.to_string())],
            None => seconds(self.warm_up, self.duration),
        }
    }
}

/// `--warm-up` and `--duration`.
pub fn seconds(warm_up: u64, duration: u64) -> What {
    vec![
        ("warm-up", warm_up.to_string()),
        ("duration", duration.to_string()),
    ]
}
