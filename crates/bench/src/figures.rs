//! Formats numbers for users: rates, latencies in milliseconds, and groups of digits.

use std::time::Duration;

use super::outcome::{Flow, Latency};
pub(crate) use crate::base::text::count;
use crate::base::text::grouped;

/// A million bytes. Throughput uses this unit, as network and disk vendors do.
pub const MB: f64 = 1e6;

/// A billion bytes.
pub const GB: f64 = 1e9;

const MIB: f64 = (1 << 20) as f64;

/// The percentiles that tables show, with their names.
pub const PERCENTILES: [(&str, f64); 5] = [
    ("p50", 50.0),
    ("p90", 90.0),
    ("p99", 99.0),
    ("p99.9", 99.9),
    ("p99.99", 99.99),
];

/// A flow's work by second.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Rates {
    pub mb: f64,
    pub records: f64,
    pub requests: f64,
}

/// The rates of a flow over some milliseconds. `None` for zero milliseconds.
pub fn rates(flow: &Flow, length_ms: u64) -> Rates {
    let seconds = Duration::from_millis(length_ms).as_secs_f64();
    let by_second = |count: u64| match seconds > 0.0 {
        true => count as f64 / seconds,
        false => 0.0,
    };
    Rates {
        mb: by_second(flow.bytes) / MB,
        records: by_second(flow.records),
        requests: by_second(flow.requests),
    }
}

/// A percentile in milliseconds. `None` without latencies.
pub fn percentile_ms(latency: &Latency, percentile: f64) -> Option<f64> {
    let micros = latency.value_at_percentile(percentile);
    (!latency.is_empty()).then(|| micros_to_ms(micros))
}

/// The greatest latency in milliseconds. `None` without latencies.
pub fn max_ms(latency: &Latency) -> Option<f64> {
    (!latency.is_empty()).then(|| micros_to_ms(latency.max()))
}

/// Latencies are counted in microseconds and shown in milliseconds.
pub fn micros_to_ms(micros: u64) -> f64 {
    micros as f64 / 1e3
}

/// Three significant digits, and at most three decimals: `0.085`, `1.23`, `45.6`, `1,230`.
pub fn significant(value: f64) -> String {
    let decimals = match value.abs() {
        below if below < 0.9995 => 3,
        below if below < 9.995 => 2,
        below if below < 99.95 => 1,
        _ => 0,
    };
    grouped(&format!("{value:.decimals$}"))
}

/// A number, or a dash for `None`.
pub fn or_dash(value: Option<f64>) -> String {
    value.map_or_else(|| "-".to_owned(), significant)
}

/// Memory in MiB.
pub fn mib(bytes: u64) -> String {
    format!("{} MiB", significant(bytes as f64 / MIB))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outcome::{Kind, no_latency};

    #[test]
    fn figures_have_three_digits_that_matter() {
        let cases = [
            (0.0, "0.000"),
            (0.085_4, "0.085"),
            (0.999_9, "1.00"),
            (1.234, "1.23"),
            (9.999, "10.0"),
            (45.64, "45.6"),
            (99.99, "100"),
            (1_234_567.8, "1,234,568"),
            (-1_234.5, "-1,234"),
        ];
        for (value, expected) in cases {
            assert_eq!(significant(value), expected, "{value}");
        }
    }

    #[test]
    fn digits_stand_in_groups() {
        for (value, expected) in [
            (0, "0"),
            (999, "999"),
            (1_000, "1,000"),
            (123_456, "123,456"),
        ] {
            assert_eq!(count(value), expected);
        }
        assert_eq!(mib(3 << 19), "1.50 MiB");
        assert_eq!(or_dash(None), "-");
    }

    #[test]
    fn rates_are_by_second() {
        let mut flow = Flow::new(Kind::Produce);
        (flow.bytes, flow.records, flow.requests) = (3_000_000, 3_000, 30);
        let expected = Rates {
            mb: 2.0,
            records: 2_000.0,
            requests: 20.0,
        };
        assert_eq!(rates(&flow, 1_500), expected);
        assert_eq!(rates(&flow, 0).mb, 0.0);
    }

    #[test]
    fn no_latency_has_no_percentiles() {
        let mut latency = no_latency();
        assert_eq!(percentile_ms(&latency, 99.0), None);
        assert_eq!(max_ms(&latency), None);
        latency.record(250).unwrap();
        assert_eq!(percentile_ms(&latency, 99.0), Some(0.25));
        assert_eq!(max_ms(&latency), Some(0.25));
    }
}
