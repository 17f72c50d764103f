//! The web console, at `/` of the admin port. docs/internals/console.md has the decisions.
//!
//! | to see | look at |
//! | --- | --- |
//! | the files of the page | [`files`], [`assets`] |
//! | who may ask, and who may write | [`visitor`], [`local`] |
//! | parameters, answers and errors | [`http`], [`gaps`] |
//! | how the console asks the brokers as its visitor | [`login`], [`workers`] |
//! | the last hour | [`history`], [`lags`] |
//! | nodes, moves, users, quotas and transactions | [`cluster`], [`listing`] |
//! | cluster links | [`links`] |
//! | how records are found and shown | [`scan`], [`matcher`], [`field_filter`], [`data`] |
//! | changes that show a plan first | [`changes`] |
//! | where schemas come from, and their pages | [`schemas`], [`subjects`] |
//! | clients, shards, the host and benchmarks | [`node`] |
#![forbid(unsafe_code)]

mod assets;
mod changes;
mod cluster;
mod data;
mod field_filter;
mod files;
mod gaps;
mod groups;
mod history;
mod http;
mod lags;
mod letters;
mod links;
mod listing;
mod local;
mod login;
mod matcher;
mod node;
mod overview;
mod part;
mod produce;
mod records;
mod scan;
mod schemas;
mod settings;
mod subjects;
mod topics;
mod visitor;
mod workers;

use std::sync::{Arc, Mutex, MutexGuard};

use axum::Router;
use axum::http::{HeaderValue, StatusCode};
use axum::middleware::{from_fn_with_state, map_response};
use axum::response::Response;
use axum::routing::{get, post};
use tokio::sync::watch;

use ringlog_auth::{access, sasl};
use ringlog_control::{admin, control};
use ringlog_io::io;
use ringlog_limits as limits;
use ringlog_metadata::{metadata, metrics};
use {ringlog_base as base, ringlog_bench as bench};
use {ringlog_protocol as protocol, ringlog_tools as tools};

use crate::admin::web::Pages;
use crate::base::lock;
use crate::metadata::ClusterImage;
use history::History;
use http::Failure;
use lags::Lags;
use local::LocalKey;
pub use node::HostCheck;
use workers::Workers;

/// The headers of every answer. The page loads nothing from other sites, and no other site can embed it.
const PROTECTION: [(&str, &str); 5] = [
    (
        "content-security-policy",
        "default-src 'self'; connect-src 'self' http://127.0.0.1:*; img-src 'self' data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
    ),
    ("cross-origin-resource-policy", "same-origin"),
    ("referrer-policy", "no-referrer"),
    ("x-content-type-options", "nosniff"),
    ("x-frame-options", "DENY"),
];

/// The state that all handlers share.
struct Console {
    pages: Pages,
    workers: Workers,
    history: Mutex<History>,
    lags: Mutex<Lags>,
    replayed: schemas::Kept,
    /// Two redrives at the same time could both write a record.
    redriving: Mutex<()>,
}

impl Console {
    fn history(&self) -> MutexGuard<'_, History> {
        lock(&self.history)
    }

    fn lags(&self) -> MutexGuard<'_, Lags> {
        lock(&self.lags)
    }
}

/// The routes of the console. Call this on the runtime of the admin server.
pub fn routes(pages: Pages, image: watch::Receiver<Arc<ClusterImage>>, check: HostCheck) -> Router {
    let of_node = node::routes(pages.clone(), image.clone(), check);
    let console = Arc::new(Console {
        pages,
        workers: Workers::new(),
        history: Mutex::default(),
        lags: Mutex::default(),
        replayed: schemas::Kept::default(),
        redriving: Mutex::default(),
    });
    tokio::spawn(overview::sample(console.clone()));
    tokio::spawn(lags::sample(console.clone(), image.borrow().is_alone()));
    tokio::spawn(overview::follow(console.clone(), image));
    let api = Router::new()
        .route("/session", get(overview::session))
        .route("/overview", get(overview::overview))
        .route("/cluster", get(cluster::nodes))
        .route("/cluster/moves", get(cluster::moves))
        .route("/cluster/totals", get(cluster::totals))
        .route("/users", get(listing::users))
        .route("/acls", get(listing::acls))
        .route("/quotas", get(listing::quotas))
        .route("/transactions", get(listing::transactions))
        .route("/transactions/hanging", get(listing::hanging))
        .route("/topics", get(topics::list))
        .route("/topic", get(topics::one))
        .route("/topic/create", post(topics::create))
        .route("/topic/grow", post(topics::grow))
        .route("/topic/delete", post(topics::delete))
        .route("/records", get(records::search))
        .route("/produce", post(produce::produce))
        .route("/schemas", get(subjects::list))
        .route("/schema", get(subjects::one))
        .route("/settings", get(settings::show).post(settings::change))
        .route("/groups", get(groups::list))
        .route("/group", get(groups::one))
        .route("/group/reset", get(groups::preview).post(groups::reset))
        .route("/group/delete", post(groups::delete))
        .route("/links", get(links::list))
        .route("/link", get(links::one))
        .route("/letters", get(letters::list))
        .route("/letters/show", get(letters::show))
        .route("/letters/redrive", post(letters::redrive))
        .route("/letters/purge", post(letters::purge))
        .merge(changes::routes())
        .merge(of_node)
        .fallback(|| async { Failure::new(StatusCode::NOT_FOUND, "This address does not exist.") })
        .layer(from_fn_with_state(
            Arc::new(LocalKey::new()),
            visitor::admit,
        ))
        .with_state(console);
    assets::routes()
        .nest("/api", api)
        .layer(map_response(protect))
}

async fn protect(mut response: Response) -> Response {
    for (name, value) in PROTECTION {
        let value = HeaderValue::from_static(value);
        response.headers_mut().insert(name, value);
    }
    response
}
