//! Cross-origin resource sharing: lets the web pages in `ringlog.SERVICE.cors.origins` use a port.

use hyper::Method;
use hyper::header::{self, HeaderMap, HeaderValue};
use hyper::http::request::Parts;

use crate::gate::Origin;

/// How long a browser may reuse the answer to a preflight request, in seconds.
const PREFLIGHT_MAX_AGE: &str = "600";

/// What the page that has sent a request may do.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Permission {
    None,
    /// Only `*` covers the page. It may send its own credentials, but not use the passwords and certificates that the browser keeps.
    Public,
    Listed,
}

impl Permission {
    /// Also adds the headers that tell the browser. Errors need them too, or the page could not read the reason.
    pub(super) fn grant(service: &str, head: &Parts, response: &mut HeaderMap) -> Permission {
        let Some(image) = head.extensions.get::<Origin>().map(|it| it.gate.image()) else {
            return Permission::None;
        };
        let allowed = Vec::from_iter(image.settings().cors_origins(service));
        if !allowed.is_empty() {
            response.insert(header::VARY, HeaderValue::from_static("origin"));
        }
        let Some(page) = head.headers.get(header::ORIGIN) else {
            return Permission::None;
        };
        let is_page = |it: &&str| it.as_bytes().eq_ignore_ascii_case(page.as_bytes());
        if allowed.iter().any(is_page) {
            let yes = HeaderValue::from_static("true");
            response.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, page.clone());
            response.insert(header::ACCESS_CONTROL_ALLOW_CREDENTIALS, yes);
            Permission::Listed
        } else if allowed.contains(&"*") {
            let all = HeaderValue::from_static("*");
            response.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, all);
            Permission::Public
        } else {
            Permission::None
        }
    }

    /// True for a preflight request that is approved, and then adds its headers. Browsers send it without credentials.
    pub(super) fn approves_preflight(self, head: &Parts, response: &mut HeaderMap) -> bool {
        let asks = head
            .headers
            .contains_key(header::ACCESS_CONTROL_REQUEST_METHOD);
        if self == Permission::None || head.method != Method::OPTIONS || !asks {
            return false;
        }
        for (name, value) in [
            (
                header::ACCESS_CONTROL_ALLOW_METHODS,
                "GET, POST, PUT, DELETE",
            ),
            (header::ACCESS_CONTROL_MAX_AGE, PREFLIGHT_MAX_AGE),
        ] {
            response.insert(name, HeaderValue::from_static(value));
        }
        // Libraries add headers of their own, and `*` would not cover Authorization.
        if let Some(names) = head.headers.get(header::ACCESS_CONTROL_REQUEST_HEADERS) {
            response.insert(header::ACCESS_CONTROL_ALLOW_HEADERS, names.clone());
        }
        true
    }
}
