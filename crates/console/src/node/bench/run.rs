//! The options and the results of a benchmark from the console.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use thiserror::Error;

use crate::limits::{
    BENCH_PARTITIONS, BENCH_PRODUCERS, BENCH_RATE, BENCH_RECORD_BYTES, BENCH_SECONDS,
};

#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Options {
    pub mode: Mode,
    pub seconds: u64,
    pub partitions: u64,
    producers: u64,
    record_bytes: u64,
    acks: Acks,
    /// Records per second. `None` for as many as the broker takes.
    rate: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Mode {
    Produce,
    E2e,
}

#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
enum Acks {
    #[serde(rename = "all")]
    All,
    #[serde(rename = "1")]
    Leader,
}

#[derive(Debug, Error)]
#[error("Choose {name} from {least} to {most}.")]
pub(crate) struct OptionOutOfRange {
    name: &'static str,
    least: u64,
    most: u64,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            mode: Mode::Produce,
            seconds: 10,
            partitions: 4,
            producers: 2,
            record_bytes: 1024,
            acks: Acks::All,
            rate: None,
        }
    }
}

impl Options {
    /// Each number with its name, its lowest and its highest value.
    fn numbers(&self) -> [(&'static str, Option<u64>, [u64; 2]); 5] {
        let numbers = [
            ("seconds", Some(self.seconds), BENCH_SECONDS),
            ("partitions", Some(self.partitions), BENCH_PARTITIONS),
            ("producers", Some(self.producers), BENCH_PRODUCERS),
            ("record_bytes", Some(self.record_bytes), BENCH_RECORD_BYTES),
            ("rate", self.rate, BENCH_RATE),
        ];
        numbers.map(|(name, value, range)| (name, value, [*range.start(), *range.end()]))
    }

    pub(crate) fn limits(&self) -> Value {
        let numbers = self.numbers().into_iter();
        numbers.map(|(name, _, ends)| (name, json!(ends))).collect()
    }

    pub(crate) fn check(&self) -> Result<(), OptionOutOfRange> {
        for (name, value, [least, most]) in self.numbers() {
            if value.is_some_and(|value| !(least..=most).contains(&value)) {
                return Err(OptionOutOfRange { name, least, most });
            }
        }
        Ok(())
    }

    /// The arguments of `ringlog bench`.
    pub(crate) fn arguments(&self) -> Vec<String> {
        let mode = match self.mode {
            Mode::Produce => "produce",
            Mode::E2e => "e2e",
        };
        let acks = match self.acks {
            Acks::All => "all",
            Acks::Leader => "1",
        };
        let mut arguments = vec![
            mode.to_owned(),
            "--warm-up=0".to_owned(),
            format!("--duration={}", self.seconds),
            format!("--producers={}", self.producers),
            format!("--record-size={}", self.record_bytes),
            format!("--acks={acks}"),
        ];
        arguments.extend(self.rate.map(|rate| format!("--rate={rate}")));
        arguments
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Phase {
    Running,
    Stopping,
    Done,
    Stopped,
    Failed,
}

#[derive(Debug, Serialize)]
pub(super) struct Run {
    pub id: u64,
    pub started_ms: i64,
    pub user: String,
    pub options: Options,
    pub state: Phase,
    /// The reason why it has failed, or has ended early.
    pub note: Option<String>,
    pub samples: Vec<Value>,
    pub totals: Option<Value>,
}

impl Run {
    pub(super) fn is_under_way(&self) -> bool {
        matches!(self.state, Phase::Running | Phase::Stopping)
    }

    /// Takes a line of `ringlog bench --json --live`.
    pub(super) fn hear(&mut self, line: &str) {
        let Ok(line) = serde_json::from_str::<Value>(line) else {
            return;
        };
        let number = |name: &str| line[name].as_f64().unwrap_or(0.0);
        if line["flows"].is_object() {
            let mut sample = flows(&line["flows"]);
            sample["at_s"] = json!(number("at_s") + number("length_s"));
            self.samples.push(sample);
        } else if let Some(errors) = line["errors"].as_object() {
            self.totals = Some(flows(&line["totals"]));
            let errors = errors.iter().map(|(name, it)| format!("{name} ({it})"));
            let errors = Vec::from_iter(errors).join(", ");
            if !errors.is_empty() {
                self.add_note(&format!("Requests have failed: {errors}."));
            }
        }
    }

    pub(super) fn add_note(&mut self, sentence: &str) {
        self.note = Some(match self.note.take() {
            Some(earlier) => format!("{earlier} {sentence}"),
            None => sentence.to_owned(),
        });
    }
}

fn flows(flows: &Value) -> Value {
    let figures = |flow: &Value| {
        let (latency, rate) = (&flow["latency_ms"], flow["mb_per_s"].as_f64());
        json!({
            "records_per_s": flow["records_per_s"],
            "bytes_per_s": rate.unwrap_or(0.0) * 1e6,
            "errors": flow["errors"],
            "p50_ms": latency["p50"],
            "p99_ms": latency["p99"],
            "max_ms": latency["max"],
        })
    };
    json!({
        "produce": figures(&flows["produce"]),
        "end_to_end": flows.get("end-to-end").map(figures),
    })
}
