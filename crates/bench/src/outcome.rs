//! The results of a run as plain data. The modes create it, and the outputs show it.
//!
//! Each generator thread counts into its own [`Interval`]s, one for each second. The calling thread adds them up and
//! reports each complete second to its [`Watch`]. All seconds after the warm-up make the [`Outcome`].

use std::collections::BTreeMap;

use hdrhistogram::Histogram;

use crate::base::TimestampMs;

/// A histogram of latencies in microseconds, to three digits and without an upper limit.
pub type Latency = Histogram<u64>;

/// The significant digits of latencies.
const DIGITS: u8 = 3;

/// An empty histogram of latencies. It grows as needed for the largest one.
pub fn no_latency() -> Latency {
    Histogram::new(DIGITS).expect("three digits are within the histogram's range")
}

/// The counts of one kind of work, over a second or the whole run.
#[derive(Clone, Debug)]
pub struct Flow {
    /// The kind of work, such as `produce`, `fetch` or `end-to-end`.
    pub kind: Kind,
    /// The number of answered requests, including failed ones. With `acks=0`, the number of sent requests.
    pub requests: u64,
    /// The number of acknowledged or received records.
    pub records: u64,
    /// The bytes of their keys and values, before compression.
    pub bytes: u64,
    /// The number of failed requests, or of failed partitions in requests.
    pub errors: u64,
    /// The latencies in microseconds, without failed requests. [`Kind::latency_is`] says what they measure.
    pub latency: Latency,
}

impl Flow {
    /// An empty count of this kind.
    pub fn new(kind: Kind) -> Flow {
        Flow {
            kind,
            requests: 0,
            records: 0,
            bytes: 0,
            errors: 0,
            latency: no_latency(),
        }
    }

    /// Adds the latency of one record or request.
    pub fn took(&mut self, us: u64) {
        self.took_each(us, 1);
    }

    /// Adds the same latency for `count` records. The histogram grows if necessary, so large values are correct.
    pub fn took_each(&mut self, us: u64, count: u64) {
        let noted = self.latency.record_n(us.max(1), count);
        debug_assert!(noted.is_ok(), "a histogram that may grow holds any time");
    }

    /// Adds the counts of another thread or another second.
    pub fn add(&mut self, other: &Flow) {
        debug_assert_eq!(self.kind, other.kind, "flows of one kind add up");
        self.requests += other.requests;
        self.records += other.records;
        self.bytes += other.bytes;
        self.errors += other.errors;
        // This fails only for a histogram that may not grow.
        let _ = self.latency.add(&other.latency);
    }
}

/// The kinds of work that are measured separately.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Kind {
    /// Records sent and acknowledged.
    Produce,
    /// Records received.
    Consume,
    /// Records received by readers at the end of the log, from their send to their receipt.
    EndToEnd,
    /// The same, while other consumers read from the beginning.
    EndToEndBeside,
    /// Records received by consumers that read a backlog from the start of the log.
    ColdRead,
    /// New connections.
    Connect,
    /// Small requests on mostly idle connections.
    Request,
    /// Topics created, with all their partitions.
    Create,
    /// Metadata requests for all partitions.
    Metadata,
}

impl Kind {
    /// Its name in tables and files.
    pub const fn name(self) -> &'static str {
        match self {
            Kind::Produce => "produce",
            Kind::Consume => "consume",
            Kind::EndToEnd => "end-to-end",
            Kind::EndToEndBeside => "end-to-end-beside",
            Kind::ColdRead => "cold-read",
            Kind::Connect => "connect",
            Kind::Request => "request",
            Kind::Create => "create",
            Kind::Metadata => "metadata",
        }
    }

    /// True for continuous work, which has a rate. Work that happens once, before the measurement, has none.
    pub const fn goes_on(self) -> bool {
        !matches!(self, Kind::Connect | Kind::Create | Kind::Metadata)
    }

    /// The meaning of its latency.
    pub const fn latency_is(self) -> &'static str {
        match self {
            Kind::Produce => {
                "of each record, from when it was due (open loop) or sent (saturation) to its acknowledgement"
            }
            Kind::Consume | Kind::ColdRead => {
                "of each fetch with records, from request to response"
            }
            Kind::EndToEnd | Kind::EndToEndBeside => {
                "of each record, from when it was due or sent to its receipt by a consumer"
            }
            Kind::Connect => {
                "of each connection, from the TCP connect to the answer to ApiVersions"
            }
            Kind::Request => "of each request, from when it was due to its response",
            Kind::Create => "of each CreateTopics request, to its response",
            Kind::Metadata => "of each Metadata request, to its response",
        }
    }
}

/// The results of one second, or of a shorter rest at the end.
#[derive(Clone, Debug)]
pub struct Interval {
    /// The start of the second after the start of the measurement, or of the warm-up.
    pub at_ms: u64,
    /// Its length: 1000, except for the last one of a run, which may be shorter or slightly longer.
    pub length_ms: u64,
    /// True for the warm-up, which is not part of the [`Outcome`].
    pub warm_up: bool,
    /// The counts by kind. Every interval of a run has the same kinds. Work that happens once, before the measurement,
    /// is only in the totals.
    pub flows: Vec<Flow>,
}

/// A run that has ended.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The mode: `produce`, `consume`, `e2e`, `catchup`, `connections`, `partitions`.
    pub mode: &'static str,
    /// The options of the load, as names and values, in the order to show them.
    pub what: Vec<(&'static str, String)>,
    /// The start of the measurement, after the warm-up.
    pub started: TimestampMs,
    /// The measured time, which is the base of all rates.
    pub measured_ms: u64,
    /// True if Ctrl-C has ended the run early.
    pub interrupted: bool,
    /// The counts by kind, over the whole measurement.
    pub totals: Vec<Flow>,
    pub intervals: Vec<Interval>,
    /// The number of errors by name: Kafka's name of an error code, or a connection error. Includes the warm-up.
    pub errors: BTreeMap<String, u64>,
    /// Other results as names and values, such as the number of open connections.
    pub findings: Vec<(&'static str, String)>,
    /// The resources that the broker used, if its process was watched.
    pub usage: Option<Usage>,
}

impl Outcome {
    /// Bytes that were sent and received, of all kinds together.
    pub fn bytes(&self) -> u64 {
        self.totals.iter().map(|flow| flow.bytes).sum()
    }

    /// Records that were sent and received, of all kinds together.
    pub fn records(&self) -> u64 {
        self.totals.iter().map(|flow| flow.records).sum()
    }
}

/// The resources that the broker's process and the machine used during the measurement.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub struct Usage {
    /// CPU seconds of the broker in its own code.
    pub user_s: f64,
    /// CPU seconds of the kernel on the broker's behalf.
    pub system_s: f64,
    /// The broker's largest resident memory during the measurement.
    pub rss_bytes_max: u64,
    /// The broker's largest resident memory since its start.
    pub rss_bytes_peak: u64,
    /// Voluntary context switches.
    pub switches_voluntary: u64,
    /// Involuntary context switches.
    pub switches_involuntary: u64,
    /// Bytes read from disks.
    pub disk_read_bytes: u64,
    /// Bytes written to disks.
    pub disk_written_bytes: u64,
    /// CPU seconds of the whole machine, including the load generator and the kernel's own threads.
    pub machine_busy_s: f64,
    /// CPU seconds that this virtual machine needed, but its host gave to others (steal time).
    pub machine_stolen_s: f64,
}

impl Usage {
    /// CPU seconds of the broker.
    pub fn cpu_s(&self) -> f64 {
        self.user_s + self.system_s
    }

    /// The broker's CPU seconds for each `unit` of this amount, such as a GB. `None` if the amount is zero.
    pub fn cpu_s_per(&self, unit: f64, amount: u64) -> Option<f64> {
        (amount > 0).then(|| self.cpu_s() * unit / amount as f64)
    }
}

/// The progress of a run.
#[derive(Clone, Copy, Debug)]
pub enum Progress<'a> {
    /// The current step before the measurement: `creating topics`, `warming up`.
    Phase(&'a str),
    /// The measurement begins.
    MeasureBegins,
    /// A second is complete.
    Interval(&'a Interval),
    /// The measurement has ended. The run still waits for requests in flight.
    MeasureEnds,
}

/// Receives a run's progress, on the thread that called it.
pub type Watch<'a> = dyn FnMut(Progress<'_>) + 'a;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flows_add_up() {
        let mut sum = Flow::new(Kind::Produce);
        for (micros, errors) in [(100, 0), (5_000_000, 2)] {
            let mut flow = Flow::new(Kind::Produce);
            flow.requests = 1;
            flow.records = 10;
            flow.bytes = 1000;
            flow.errors = errors;
            flow.took_each(micros, 10);
            sum.add(&flow);
        }
        assert_eq!(
            (sum.requests, sum.records, sum.bytes, sum.errors),
            (2, 20, 2000, 2)
        );
        assert_eq!(sum.latency.len(), 20);
        assert_eq!(sum.latency.min(), 100);
        assert!(sum.latency.max() >= 5_000_000);
    }
}
