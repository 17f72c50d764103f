//! The metrics of clients (KIP-714) on the metrics page.

use std::fmt;
use std::sync::Arc;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;

use crate::io::clock;
use crate::telemetry::{Family, Telemetry};

/// Shows what clients have pushed.
#[derive(Debug)]
pub(crate) struct OfClients(pub Arc<Telemetry>);

impl Collector for OfClients {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let mut metrics = self.0.metrics();
        metrics.forget_gone(clock::now().mono);
        let dropped = encoder.encode_descriptor(
            "ringlog_client_metrics_dropped",
            "Client metrics that were dropped, because there are too many or they cannot be decoded",
            None,
            MetricType::Counter,
        )?;
        ConstCounter::new(self.0.dropped()).encode(dropped)?;
        let help = "Clients that push metrics";
        let mut clients =
            encoder.encode_descriptor("ringlog_client", help, None, MetricType::Info)?;
        for labels in metrics.clients() {
            clients.encode_info(&labels)?;
        }
        for (name, family) in metrics.families() {
            encode_family(&mut encoder, name, &family)?;
        }
        Ok(())
    }
}

fn encode_family(
    encoder: &mut DescriptorEncoder<'_>,
    name: &str,
    family: &Family<'_>,
) -> fmt::Result {
    let kind = match family.is_counter {
        true => MetricType::Counter,
        false => MetricType::Gauge,
    };
    let mut metric = encoder.encode_descriptor(name, "Pushed by clients", None, kind)?;
    for series in &family.series {
        let mut place = metric.encode_family(&series.labels)?;
        match family.is_counter {
            true => ConstCounter::new(series.value).encode(place)?,
            false => place.encode_gauge(&series.value)?,
        }
    }
    Ok(())
}
