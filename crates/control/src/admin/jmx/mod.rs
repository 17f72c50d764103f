//! Ringlog's figures under the names that Prometheus's JMX exporter gives Kafka's, so that dashboards and alerts keep working.
//!
//! [`beans`] has Kafka's name of each figure. This file applies the rules of Strimzi or of Confluent to those.

mod beans;

use std::fmt;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, MetricEncoder, NoLabelSet};
use prometheus_client::metrics::MetricType;

use super::families::OfBroker;
use crate::metadata::config::JmxNaming;
use beans::{Bean, Name, Sources};

#[derive(Debug)]
pub(super) struct OfKafka(pub OfBroker);

impl Collector for OfKafka {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let Some((naming, recent)) = &self.0.findings.jmx else {
            return Ok(());
        };
        let sources = Sources {
            shards: &self.0.shards,
            findings: &self.0.findings,
            recent,
        };
        for bean in beans::of(&sources) {
            let Some((name, kind)) = family(bean, *naming) else {
                continue;
            };
            let mut family = encoder.encode_descriptor(&name, bean.help, None, kind)?;
            for (labels, value) in (bean.series)(&sources) {
                let labels = Vec::from_iter(
                    labels
                        .into_iter()
                        .map(|(name, value)| (label(name, *naming), value)),
                );
                match labels.is_empty() {
                    true => write(&mut family, kind, value)?,
                    false => write(&mut family.encode_family(&labels)?, kind, value)?,
                }
            }
        }
        Ok(())
    }
}

fn write(series: &mut MetricEncoder<'_>, kind: MetricType, value: f64) -> fmt::Result {
    match kind {
        MetricType::Counter => series.encode_counter::<NoLabelSet, _, f64>(&value, None),
        _ => series.encode_gauge(&value),
    }
}

/// The name of a family, and its type. The encoder adds `_total` to a counter.
fn family(bean: &Bean, naming: JmxNaming) -> Option<(String, MetricType)> {
    let plain = |name: &str| name.to_lowercase().replace(['.', ':', '-'], "_");
    Some(match (bean.name, naming) {
        (Name::Gauge(name), _) => (plain(name), MetricType::Gauge),
        (Name::Meter(name), JmxNaming::Strimzi) => {
            (plain(name.trim_end_matches("PerSec")), MetricType::Counter)
        }
        (Name::Meter(name), JmxNaming::Confluent) => (plain(name), MetricType::Unknown),
        (Name::Ruled([name, _]), JmxNaming::Strimzi)
        | (Name::Ruled([_, name]), JmxNaming::Confluent) => (name?.to_owned(), MetricType::Gauge),
    })
}

/// Confluent's rules have labels in lower case, and words apart in those of the socket server.
fn label(name: &'static str, naming: JmxNaming) -> String {
    match (name, naming) {
        (_, JmxNaming::Strimzi) => name.to_owned(),
        ("networkProcessor", _) => "network_processor".to_owned(),
        ("clientSoftwareName", _) => "client_software_name".to_owned(),
        ("clientSoftwareVersion", _) => "client_software_version".to_owned(),
        _ => name.to_lowercase(),
    }
}
