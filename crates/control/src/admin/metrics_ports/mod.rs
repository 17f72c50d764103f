//! The ports that replace the JMX exporter and Strimzi's metrics reporter. Like those servers, they have only Kafka's metrics, and no
//! authentication.
//!
//! Each port has its own thread, so that anonymous scrapes cannot delay the health probes of the admin port.

mod content;

use std::io;
use std::net::TcpListener;
use std::sync::{Arc, Mutex, OnceLock};

use axum::Router;
use axum::extract::State;
use axum::http::HeaderMap;
use axum::middleware::from_fn;
use axum::response::{Html, IntoResponse};
use axum::routing::get;
use prometheus_client::registry::Registry;
use ringlog_http::gate::Gate;
use ringlog_http::scrape;
use ringlog_http::server::TlsMode;

use super::exposition::{self, Format, OfProcess};
use super::families::OfBroker;
use super::jmx::OfKafka;
use super::recent::{IdleTime, Recent, Sums};
use super::surveyor::Findings;
use super::web::{self, Pages};
use crate::base::lock;
use crate::io::clock;
use crate::limits::METRICS_PORT_CONNECTIONS_MAX;
use content::CurrentNaming;
pub use content::{MetricsPortError, PortContent};

const INDEX: &str = "<!doctype html><title>Ringlog</title><a href=\"metrics\">Metrics</a>\n";

/// The body with which Prometheus's Java client answers `/-/healthy`.
const HEALTHY: &str = "Exporter is healthy.\n";

/// The metrics ports of a node. Until the node has started, they serve only the metrics of the process.
#[derive(Clone, Debug, Default)]
pub struct MetricsPorts(Arc<OnceLock<Pages>>);

struct Port {
    ports: MetricsPorts,
    naming: Mutex<CurrentNaming>,
    process: OfProcess,
    history: Mutex<History>,
}

/// The figures that follow from the difference between surveys.
#[derive(Default)]
struct History {
    /// The last survey. Scrapes that share it must not count the time between them as idle.
    findings: Arc<Findings>,
    recent: Recent,
    sums: Sums,
    idle: IdleTime,
}

impl MetricsPorts {
    /// Serves a port until the process ends.
    pub fn spawn(&self, listener: TcpListener, content: PortContent) -> io::Result<()> {
        let now = clock::now();
        let port = Port {
            ports: self.clone(),
            naming: Mutex::new(CurrentNaming::new(content.naming)),
            process: OfProcess {
                started_ms: now.wall.0 - now.mono.0 as i64,
            },
            history: Mutex::default(),
        };
        let (router, gate) = (routes(port), Gate::with_fixed_tls("metrics", None));
        web::spawn_port(
            "metrics",
            listener,
            router,
            gate,
            TlsMode::Disabled,
            METRICS_PORT_CONNECTIONS_MAX,
        )
    }

    /// Adds Kafka's metrics to the ports. They share their surveys with the admin port.
    pub(crate) fn attach(&self, pages: Pages) {
        let _ = self.0.set(pages);
    }
}

fn routes(port: Port) -> Router {
    Router::new()
        .route("/metrics", get(metrics))
        .route_layer(from_fn(scrape::admit))
        .route("/", get(|| async { Html(INDEX) }))
        .route("/-/healthy", get(|| async { HEALTHY }))
        .with_state(Arc::new(port))
}

async fn metrics(State(port): State<Arc<Port>>, headers: HeaderMap) -> impl IntoResponse {
    let of_kafka = port.survey().await;
    let mut registry = Registry::default();
    registry.register_collector(Box::new(port.process));
    if let Some(of_kafka) = of_kafka {
        registry.register_collector(Box::new(of_kafka));
    }
    let format = Format::accepted(&headers);
    format.response(exposition::render(&registry, format))
}

impl Port {
    /// `None` while the node starts.
    async fn survey(&self) -> Option<OfKafka> {
        let pages = self.ports.0.get()?;
        let broker = OfBroker {
            shards: pages.metrics.clone(),
            findings: pages.surveyor.findings(pages.metrics.clone()).await,
        };
        let (recent, idle_us) = lock(&self.history).read(&broker);
        let image = pages.surveyor.vitals().image();
        let patterns = image.as_ref().map(|it| it.settings().reporter_allowlist());
        let naming = lock(&self.naming).get(patterns);
        Some(OfKafka {
            broker,
            naming,
            recent,
            raft: pages.surveyor.vitals().raft(),
            idle_us: Some(idle_us),
        })
    }
}

impl History {
    /// Returns the sums of the last minutes, and the idle time since the start.
    fn read(&mut self, broker: &OfBroker) -> (Sums, u64) {
        let (now, findings) = (clock::now().mono, &broker.findings);
        if !Arc::ptr_eq(&self.findings, findings) {
            self.findings = findings.clone();
            self.sums = self.recent.read(now, &broker.shards, &findings.cpu_us);
            self.idle
                .advance(now, &findings.cpu_us, &findings.responsive);
        }
        (self.sums.clone(), self.idle.total_us())
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::net::{SocketAddr, TcpStream};

    use super::*;
    use crate::admin::surveyor::Surveyor;
    use crate::admin::vitals::VoterFigures;
    use crate::metadata::config::MetricsPortKind;

    fn answer(address: SocketAddr, path: &str) -> String {
        let mut stream = TcpStream::connect(address).unwrap();
        write!(stream, "GET {path} HTTP/1.0\r\n\r\n").unwrap();
        io::read_to_string(stream).unwrap()
    }

    #[test]
    fn a_port_answers_during_the_start_and_then_adds_the_allowed_metrics() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        // The allowlist matches whole names, without `_total` and `_info`.
        let allowlist = [".*electionspersec", ".*_current_state", "kafka_server"];
        let allowlist = allowlist.map(str::to_owned).to_vec();
        let content = PortContent::of(&MetricsPortKind::StrimziReporter { allowlist }).unwrap();
        let ports = MetricsPorts::default();
        ports.spawn(listener, content).unwrap();
        let early = answer(address, "/metrics");
        assert!(early.contains("\nprocess_open_fds "), "{early}");
        assert!(!early.contains("kafka_"), "{early}");
        assert!(answer(address, "/-/healthy").ends_with(HEALTHY));
        assert!(answer(address, "/").ends_with(INDEX));
        for path in ["/health/ready", "/api/overview"] {
            assert!(answer(address, path).starts_with("HTTP/1.0 404"), "{path}");
        }

        let surveyor = Surveyor::default();
        let (now, figures) = (clock::now().mono, VoterFigures::default());
        surveyor.vitals().note_voter(now, figures);
        ports.attach(Pages {
            metrics: Arc::default(),
            surveyor,
            listeners: Arc::default(),
            telemetry: Arc::default(),
            ready: Arc::default(),
            launch: Arc::default(),
        });
        let page = answer(address, "/metrics");
        let samples = page.lines().filter(|it| it.starts_with("kafka_"));
        assert_eq!(
            Vec::from_iter(samples.filter_map(|it| it.split(' ').next())),
            [
                "kafka_controller_controllerstats_uncleanleaderelectionspersec_total",
                r#"kafka_server_raft_metrics_current_state_info{current_state="observer"}"#,
            ]
        );
        assert!(page.contains("\nprocess_cpu_seconds_total "), "{page}");
    }
}
