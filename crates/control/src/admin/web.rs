//! The admin port: /metrics, the pages under /health, and the console. It has its own thread, and its connections are limited
//! in number and duration, so that neither a hanging disk nor idle clients block a health probe.
//!
//! The health pages are for everyone, with and without TLS. The [`Gate`] protects all others.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use axum::Router;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, header};
use axum::middleware::from_fn;
use axum::response::IntoResponse;
use axum::routing::get;
use hyper_util::service::TowerToHyperService;
use ringlog_http::gate::Gate;
use ringlog_http::server::{self, ConnectionLimits, HttpServer, TlsMode};
use ringlog_http::{health, scrape};
use ringlog_security::audit::Audit;
use tokio::net::TcpListener;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::{oneshot, watch};
use tokio::time::sleep;

use super::exposition::{self, Format};
use super::surveyor::Surveyor;
use crate::io::supervisor;
use crate::limits::{ADMIN_CONNECTION_MS_MAX, ADMIN_CONNECTIONS_MAX, ADMIN_HEAD_BYTES_MAX};
use crate::metadata::ClusterImage;
use crate::metadata::config::BrokerConfig;
use crate::node::metrics::ShardMetrics;
use crate::telemetry::Telemetry;

const LIVE: &str = "live\n";

/// The data that the pages show.
#[derive(Clone, Debug)]
pub struct Pages {
    /// The metrics of all shards.
    pub metrics: Arc<[ShardMetrics]>,
    pub surveyor: Surveyor,
    /// The name and the socket of each listener.
    pub listeners: Arc<[(String, SocketAddr)]>,
    /// The metrics that clients push.
    pub telemetry: Arc<Telemetry>,
    /// True while the broker serves clients.
    pub ready: Arc<AtomicBool>,
    pub launch: Arc<Launch>,
}

/// The facts of the start that the cluster's state does not have.
#[derive(Debug, Default)]
pub struct Launch {
    /// The core of each shard. Empty if the shards are not pinned.
    pub cores: Vec<usize>,
    /// The warnings about the settings.
    pub warnings: Vec<String>,
    pub data_dirs: Vec<PathBuf>,
    /// The data directories that do not support direct writes.
    pub indirect: Vec<PathBuf>,
    /// The limit of open files.
    pub nofile: u64,
}

impl Launch {
    /// The cores on which the shards may run.
    #[doc(hidden)]
    pub fn cores_in_use(&self) -> Vec<usize> {
        match self.cores.as_slice() {
            [] => crate::io::executor::allowed_cores().unwrap_or_default(),
            pinned => pinned.to_vec(),
        }
    }
}

/// Makes the routes of the console, on the server's thread.
pub type ConsoleRoutes = fn(Pages, watch::Receiver<Arc<ClusterImage>>) -> Router;

/// Serves the pages on its own thread until the process ends. The control thread may wait for the disk, but a broker
/// with a hanging disk must still answer health probes.
pub fn spawn(
    listener: std::net::TcpListener,
    pages: Pages,
    console: ConsoleRoutes,
    image: watch::Receiver<Arc<ClusterImage>>,
    audit: Option<Arc<Audit>>,
) -> io::Result<()> {
    let gate = Arc::new(Gate::of_admin_port(image.clone(), audit));
    pages.surveyor.vitals().follow(image.clone());
    spawn_thread("admin", listener, move |listener| async move {
        let console = console(pages.clone(), image);
        let router = routes(pages).merge(console);
        listen(
            listener,
            router,
            gate,
            TlsMode::Optional,
            ADMIN_CONNECTIONS_MAX,
        )
        .await;
    })
}

/// Answers the health probes of a node that has no pages yet, until the result is dropped. The node of a cluster may wait for
/// the others for any time, and must not be killed for that.
#[doc(hidden)]
pub fn answer_probes(
    listener: &std::net::TcpListener,
    config: &BrokerConfig,
    audit: Option<Arc<Audit>>,
) -> io::Result<oneshot::Sender<()>> {
    let image = watch::channel(Arc::new(ClusterImage::empty(Arc::new(config.clone())))).1;
    let gate = Arc::new(Gate::of_admin_port(image, audit));
    let (needed, is_needless) = oneshot::channel();
    // The next request must reach the server with the pages.
    let last = [(header::CONNECTION, "close")];
    let (live, other) = ((last.clone(), LIVE), move || async { (last, not_ready()) });
    let router = Router::new()
        .route("/health/live", get(live))
        .fallback(other);
    let answer = move |listener| async move {
        tokio::select! {
            () = listen(listener, router, gate, TlsMode::Optional, ADMIN_CONNECTIONS_MAX) => {}
            _ = is_needless => {}
        }
        // The connections that it has accepted end by themselves.
        sleep(Duration::from_millis(ADMIN_CONNECTION_MS_MAX)).await;
    };
    spawn_thread("admin-start", listener.try_clone()?, answer)?;
    Ok(needed)
}

/// Serves another port on its own thread, until the process ends. Its connections have the size and time limits of the admin port.
#[doc(hidden)]
pub fn spawn_port(
    name: &str,
    listener: std::net::TcpListener,
    router: Router,
    gate: Gate,
    tls: TlsMode,
    connections_max: usize,
) -> io::Result<()> {
    spawn_thread(name, listener, move |listener| {
        listen(listener, router, Arc::new(gate), tls, connections_max)
    })
}

/// Calls `serve` on a new thread, within that thread's runtime.
fn spawn_thread<F: Future<Output = ()> + 'static>(
    name: &str,
    listener: std::net::TcpListener,
    serve: impl FnOnce(TcpListener) -> F + Send + 'static,
) -> io::Result<()> {
    listener.set_nonblocking(true)?;
    let runtime = runtime()?;
    let listener = {
        let _entered = runtime.enter();
        TcpListener::from_std(listener)?
    };
    let thread = std::thread::Builder::new().name(name.to_owned());
    thread.spawn(move || runtime.block_on(async move { serve(listener).await }))?;
    Ok(())
}

/// A runtime for one thread, with a thread for blocking work.
pub(crate) fn runtime() -> io::Result<Runtime> {
    server::runtime(Builder::new_current_thread().enable_all())
}

fn routes(pages: Pages) -> Router {
    Router::new()
        .route("/metrics", get(metrics))
        .route_layer(from_fn(scrape::admit))
        .route("/health/live", get(|| async { LIVE }))
        .route("/health/ready", get(ready))
        .route("/health/cluster", get(in_cluster))
        .with_state(pages)
}

/// Serves a port on the current runtime, and never returns.
pub async fn listen(
    listener: TcpListener,
    router: Router,
    gate: Arc<Gate>,
    tls: TlsMode,
    connections_max: usize,
) {
    let server = Arc::new(HttpServer {
        service: TowerToHyperService::new(router),
        gate,
        limits: ConnectionLimits {
            connections_max,
            head_bytes_max: ADMIN_HEAD_BYTES_MAX,
            lifetime: Some(Duration::from_millis(ADMIN_CONNECTION_MS_MAX)),
            budget: None,
        },
        connections: Arc::default(),
    });
    match server.listen(listener, tls).await {}
}

async fn metrics(State(pages): State<Pages>, headers: HeaderMap) -> impl IntoResponse {
    let format = Format::accepted(&headers);
    let findings = pages.surveyor.findings(pages.metrics.clone()).await;
    let raft = pages.surveyor.vitals().raft();
    let page = exposition::page(&pages.metrics, findings, raft, &pages.telemetry, format);
    format.response(page)
}

async fn ready(State(pages): State<Pages>) -> impl IntoResponse {
    // A broker without controllers still serves its partitions, so clients must keep finding it.
    if !pages.ready.load(Ordering::Relaxed) {
        not_ready()
    } else if pages.surveyor.vitals().read().is_fenced {
        (
            StatusCode::SERVICE_UNAVAILABLE,
            health::FENCED_BODY.to_owned(),
        )
    } else {
        (StatusCode::OK, "ready\n".to_owned())
    }
}

async fn in_cluster(State(pages): State<Pages>) -> impl IntoResponse {
    match pages.surveyor.vitals().read().trouble() {
        _ if !pages.ready.load(Ordering::Relaxed) => not_ready(),
        Some(why) => (
            StatusCode::SERVICE_UNAVAILABLE,
            format!("not in the cluster: {why}\n"),
        ),
        None => (StatusCode::OK, "in the cluster\n".to_owned()),
    }
}

/// Everyone may read this, so it names no node and no address.
fn not_ready() -> (StatusCode, String) {
    let text = match supervisor::stage() {
        stage if stage.is_empty() => "not ready\n".to_owned(),
        stage => format!("not ready: {stage}\n"),
    };
    (StatusCode::SERVICE_UNAVAILABLE, text)
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::TcpStream;

    use super::*;

    #[test]
    fn idle_connections_keep_no_probe_waiting() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let pages = Pages {
            metrics: Arc::from([ShardMetrics::default()]),
            surveyor: Surveyor::default(),
            listeners: Arc::default(),
            telemetry: Arc::default(),
            launch: Arc::default(),
            ready: Arc::new(AtomicBool::new(true)),
        };
        let image = Arc::new(ClusterImage::empty(Arc::default()));
        spawn(
            listener,
            pages,
            |_, _| Router::new(),
            watch::channel(image).1,
            None,
        )
        .unwrap();
        let open = || TcpStream::connect(address).unwrap();
        let mut idle: Vec<TcpStream> = (0..ADMIN_CONNECTIONS_MAX).map(|_| open()).collect();
        for begun in idle.iter_mut().step_by(2) {
            begun.write_all(b"GET /metrics HTTP/1.1\r\nHost:").unwrap();
        }
        for _ in 0..3 {
            let mut probe = open();
            let limit = Duration::from_millis(ADMIN_CONNECTION_MS_MAX / 3);
            probe.set_read_timeout(Some(limit)).unwrap();
            let request = b"GET /health/live HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n";
            probe.write_all(request).unwrap();
            let mut answer = String::new();
            probe.read_to_string(&mut answer).unwrap();
            assert!(answer.ends_with("\r\n\r\nlive\n"), "{answer}");
        }
        // The newest connection is still open.
        let last = idle.last_mut().unwrap();
        last.set_read_timeout(Some(Duration::from_millis(10)))
            .unwrap();
        let waits = last.read(&mut [0]).unwrap_err().kind();
        assert_eq!(waits, io::ErrorKind::WouldBlock);
    }
}
