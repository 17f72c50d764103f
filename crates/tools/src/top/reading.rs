//! A metrics page as numbers.

use std::collections::{BTreeMap, HashMap};

/// The samples of a page: by the name of the metric, and then by the text of their labels.
#[derive(Default)]
pub(crate) struct Reading(HashMap<String, HashMap<String, f64>>);

impl Reading {
    pub(crate) fn parse(page: &str) -> Reading {
        let mut reading = Reading::default();
        let lines = page.lines().filter(|line| !line.starts_with('#'));
        for (series, value) in lines.filter_map(|line| line.rsplit_once(' ')) {
            let (name, labels) = series.split_once('{').unwrap_or((series, ""));
            if let Ok(value) = value.parse() {
                let samples = reading.0.entry(name.to_owned()).or_default();
                samples.insert(labels.to_owned(), value);
            }
        }
        reading
    }

    /// The growth of each sample for each second since an earlier reading. A new series has begun at zero.
    pub(crate) fn rates_since(&self, earlier: &Reading, seconds: f64) -> Reading {
        let mut rates = self.0.clone();
        for (name, samples) in &mut rates {
            for (labels, value) in samples {
                let before = earlier.0.get(name).and_then(|it| it.get(labels));
                *value = (*value - before.unwrap_or(&0.0)).max(0.0) / seconds;
            }
        }
        Reading(rates)
    }

    pub(crate) fn sum(&self, name: &str) -> f64 {
        self.0.get(name).map_or(0.0, |it| it.values().sum())
    }

    /// The sums of a metric by the values of these labels.
    pub(crate) fn by<const N: usize>(
        &self,
        name: &str,
        keys: [&str; N],
    ) -> BTreeMap<[&str; N], f64> {
        let mut sums = BTreeMap::new();
        for (labels, value) in self.0.get(name).into_iter().flatten() {
            *sums.entry(keys.map(|key| label(labels, key))).or_default() += value;
        }
        sums
    }

    /// For each value of a label, the upper bound of the bucket with the 99th percentile of a histogram.
    pub(crate) fn p99(&self, name: &str, key: &str) -> BTreeMap<&str, f64> {
        let buckets = self.by(&format!("{name}_bucket"), [key, "le"]);
        let mut bounds = BTreeMap::new();
        for (&[of, le], count) in &buckets {
            let all = buckets.get(&[of, "+Inf"]).copied().unwrap_or(0.0);
            if all > 0.0 && *count >= all * 0.99 {
                let bound = bounds.entry(of).or_insert(f64::INFINITY);
                *bound = le.parse().unwrap_or(f64::INFINITY).min(*bound);
            }
        }
        bounds
    }
}

/// The value of a label in a text such as `a="1",b="2"}`, with its escapes. Empty if the label is missing.
fn label<'a>(mut labels: &'a str, key: &str) -> &'a str {
    while let Some((name, rest)) = labels.split_once("=\"") {
        let mut is_escaped = false;
        let is_end = |c: char| {
            let is_end = c == '"' && !is_escaped;
            is_escaped = c == '\\' && !is_escaped;
            is_end
        };
        let Some((value, rest)) = rest.split_once(is_end) else {
            break;
        };
        if name.trim_start_matches(',') == key {
            return value;
        }
        labels = rest;
    }
    ""
}
