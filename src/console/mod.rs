//! The web console, at `/` of the admin port. docs/internals/console.md has the decisions.
//!
//! | to see | look at |
//! | --- | --- |
//! | the files of the page | [`files`], [`assets`] |
//! | who may ask, and who may write | [`visitor`] |
//! | parameters, answers and errors | [`http`] |
//! | clients, shards, the host and benchmarks | [`node`] |

mod assets;
mod files;
mod http;
mod node;
mod visitor;

use std::sync::Arc;

use axum::Router;
use axum::http::{HeaderValue, StatusCode};
use axum::middleware::{from_fn, map_response};
use axum::response::Response;
use axum::routing::get;
use serde_json::json;
use tokio::sync::watch;

use crate::control::web::Pages;
use crate::metadata::ClusterImage;
use http::{Answer, Failure, Json};
use visitor::Visitor;

/// The headers of every answer. The page loads nothing from other sites, and no other site can embed it.
const PROTECTION: [(&str, &str); 5] = [
    (
        "content-security-policy",
        "default-src 'self'; img-src 'self' data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
    ),
    ("cross-origin-resource-policy", "same-origin"),
    ("referrer-policy", "no-referrer"),
    ("x-content-type-options", "nosniff"),
    ("x-frame-options", "DENY"),
];

/// The state that all handlers share.
struct Console {
    pages: Pages,
}

/// The routes of the console. Call this on the runtime of the admin server.
pub fn routes(pages: Pages, image: watch::Receiver<Arc<ClusterImage>>) -> Router {
    let of_node = node::routes(pages.clone(), image.clone());
    let console = Arc::new(Console { pages });
    let api = Router::new()
        .route("/session", get(session))
        .merge(of_node)
        .fallback(|| async { Failure::new(StatusCode::NOT_FOUND, "This address does not exist.") })
        .layer(from_fn(visitor::admit))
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

async fn session(visitor: Visitor) -> Answer {
    Ok(Json(json!({"may_write": visitor.is_trusted})))
}
