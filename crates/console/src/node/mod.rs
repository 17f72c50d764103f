//! The answers about this process, which Kafka's protocol does not have: its clients, its shards, its host, and benchmarks.

mod bench;
mod census;
mod clients;
mod host;
mod shards;

use std::sync::Arc;

use axum::Router;
use axum::routing::{get, post};
use tokio::sync::watch;

use crate::admin::web::Pages;
use crate::metadata::ClusterImage;
use census::Shared;
pub use host::HostCheck;

/// The state of these handlers.
struct Node {
    pages: Pages,
    check: HostCheck,
    clients: Shared<clients::Census>,
    shards: Shared<shards::Window>,
    host: Shared<serde_json::Value>,
    runs: bench::Runs,
}

/// The routes below `/api`. Call this on the runtime of the admin server.
pub(super) fn routes<S>(
    pages: Pages,
    image: watch::Receiver<Arc<ClusterImage>>,
    check: HostCheck,
) -> Router<S> {
    let node = Arc::new(Node {
        pages,
        check,
        clients: Shared::default(),
        shards: Shared::default(),
        host: Shared::default(),
        runs: bench::Runs::default(),
    });
    tokio::spawn(bench::remove_leftover(node.clone(), image));
    Router::new()
        .route("/clients", get(clients::connections))
        .route("/clients/refusals", get(clients::refusals))
        .route("/shards", get(shards::map))
        .route("/host", get(host::findings))
        .route("/bench", get(bench::list).post(bench::start))
        .route("/bench/stop", post(bench::stop))
        .with_state(node)
}
