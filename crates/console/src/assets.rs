//! Serves the files of the page. They hold no data of the cluster, so they need no login.

use axum::Router;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use twox_hash::XxHash3_64;

use super::files::FILES;

pub(super) fn routes() -> Router {
    FILES.iter().fold(Router::new(), |router, &(path, bytes)| {
        let address = format!("/{}", path.trim_end_matches("index.html"));
        let serve = move |headers: HeaderMap| async move { file(path, bytes, &headers) };
        router.route(&address, get(serve))
    })
}

/// A browser asks each time, so it never mixes the files of two releases.
fn file(path: &str, bytes: &'static [u8], request: &HeaderMap) -> Response {
    let tag = format!("\"{:x}\"", XxHash3_64::oneshot(bytes));
    let known = request.get(header::IF_NONE_MATCH);
    let headers = [
        (header::CONTENT_TYPE, content_type(path)),
        (header::CACHE_CONTROL, "no-cache"),
        (header::ETAG, &tag),
    ];
    match known.is_some_and(|known| *known == *tag) {
        true => (StatusCode::NOT_MODIFIED, headers).into_response(),
        false => (headers, bytes).into_response(),
    }
}

fn content_type(path: &str) -> &'static str {
    match path.rsplit('.').next() {
        Some("html") => "text/html; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("js" | "mjs") => "text/javascript; charset=utf-8",
        Some("svg") => "image/svg+xml",
        _ => "text/plain; charset=utf-8",
    }
}
