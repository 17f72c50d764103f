//! How a visitor proves to be on the broker's host.
//!
//! A reverse proxy on that host also connects from a loopback address, and its requests can match a local browser's requests byte
//! for byte. But it forwards only the admin port. So the proof is a random key, which a second port on 127.0.0.1 hands out.

use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use ringlog_http::gate::Gate;
use ringlog_http::server::TlsMode;
use ringlog_node::ids::fresh_id;
use tokio::net::TcpListener;
use tokio::sync::OnceCell;

use crate::admin::web;
use crate::limits::CONSOLE_KEY_CONNECTIONS_MAX;
use crate::sasl::is_equal_secret;

/// The key of this process.
pub(super) struct LocalKey {
    key: String,
    port: OnceCell<u16>,
}

impl LocalKey {
    pub(super) fn new() -> LocalKey {
        LocalKey {
            key: fresh_id().to_string(),
            port: OnceCell::new(),
        }
    }

    pub(super) fn is(&self, shown: &HeaderValue) -> bool {
        is_equal_secret(self.key.as_bytes(), shown.as_bytes())
    }

    /// The port that hands out the key. It opens at the first call. If that fails, the next call tries again.
    pub(super) async fn port(&self) -> Option<u16> {
        let open = || async {
            let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
            let port = listener.local_addr()?.port();
            let router = Router::new()
                .route("/", get(hand_out))
                .with_state(self.key.clone());
            let gate = Arc::new(Gate::with_fixed_tls("console key", None));
            let (tls, max) = (TlsMode::Disabled, CONSOLE_KEY_CONNECTIONS_MAX);
            tokio::spawn(web::listen(listener, router, gate, tls, max));
            Ok::<_, io::Error>(port)
        };
        self.port.get_or_try_init(open).await.ok().copied()
    }
}

/// A stranger's page in a local browser must not read the key, neither across origins nor by DNS rebinding.
async fn hand_out(State(key): State<String>, headers: HeaderMap) -> Response {
    let is_local = |name: HeaderName| headers.get(name).is_none_or(names_loopback);
    if !is_local(header::HOST) || !is_local(header::ORIGIN) {
        return StatusCode::FORBIDDEN.into_response();
    }
    let origin = headers.get(header::ORIGIN).cloned();
    let reader = origin.map(|it| [(header::ACCESS_CONTROL_ALLOW_ORIGIN, it)]);
    (reader, [(header::CACHE_CONTROL, "no-store")], key).into_response()
}

/// `value` is an origin, or a host with its port.
fn names_loopback(value: &HeaderValue) -> bool {
    let uri = Uri::try_from(value.as_bytes()).ok();
    uri.as_ref().and_then(Uri::host).is_some_and(|host| {
        let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
        host == "localhost" || address.is_ok_and(|it| it.is_loopback())
    })
}

#[test]
fn only_local_pages_get_the_key() {
    for (value, expected) in [
        ("127.0.0.1:40000", true),
        ("http://localhost:9644", true),
        ("https://[::1]:9644", true),
        ("null", false),
        ("http://10.0.0.1:9644", false),
        ("http://localhost.example.org", false),
        ("127.0.0.1.example.org:40000", false),
    ] {
        let header = HeaderValue::from_static(value);
        assert_eq!(names_loopback(&header), expected, "{value}");
    }
}
