//! A page of any site can make a browser send requests to a port that only the browser reaches. Other clients are not affected.

use hyper::http::request::Parts;
use percent_encoding::percent_decode_str;

use super::cors::Permission;
use crate::gate::Caller;
use crate::hosts::{FOREIGN_HOST, is_of_browser};
use crate::route::has_only_certificate;

/// The reason to refuse a request.
pub(super) fn objection(
    head: &Parts,
    caller: &Caller,
    (service, page): (&str, Permission),
) -> Option<String> {
    if !is_of_browser(&head.headers) || page == Permission::Listed {
        return None;
    }
    if page == Permission::Public {
        // Chromium sends its user's certificate even with a request that omits credentials, and lets the page read the response.
        if has_only_certificate(caller) {
            return Some(format!(
                "A page may use a client certificate only if ringlog.{service}.cors.origins lists its origin. * is not enough"
            ));
        }
        // Only after a preflight request does a browser withhold the credentials that it keeps for its user.
        return (caller.has_login() && changes_without_preflight(head)).then(|| {
            format!("With * in ringlog.{service}.cors.origins, a page must send each POST and each poll with a JSON Content-Type")
        });
    }
    if is_from_other_site(head) {
        Some(format!(
            "Cross-origin pages may use this port only if their origin is in ringlog.{service}.cors.origins. Other pages \
             must send each POST and each poll with a JSON Content-Type"
        ))
    } else if caller.may_be_rebound(&head.headers) {
        Some(FOREIGN_HOST.to_owned())
    } else {
        None
    }
}

fn header<'a>(head: &'a Parts, name: &str) -> Option<&'a str> {
    head.headers
        .get(name)
        .map(|it| it.to_str().unwrap_or_default())
}

fn is_poll(head: &Parts) -> bool {
    let path = percent_decode_str(head.uri.path()).decode_utf8_lossy();
    path.trim_end_matches('/').ends_with("/records")
}

fn is_from_other_site(head: &Parts) -> bool {
    // To follow a link is harmless, unless it is the poll of a consumer.
    let is_harmless = head.method.is_safe() && !is_poll(head);
    if let Some(site) = header(head, "sec-fetch-site") {
        let is_link = header(head, "sec-fetch-mode") == Some("navigate") && is_harmless;
        return !matches!(site, "same-origin" | "none") && !is_link;
    }
    // Browsers send those headers only with https, or to localhost. Elsewhere, other requests fail at their preflight request.
    changes_without_preflight(head)
}

/// Browsers ask for permission before a request with a body of JSON. But forms and images go out at once.
fn changes_without_preflight(head: &Parts) -> bool {
    let content_type = header(head, "content-type").and_then(|it| it.split(';').next());
    let is_json = content_type.is_some_and(|it| it.trim().ends_with("json"));
    !is_json && (head.method == "POST" || head.method.is_safe() && is_poll(head))
}

#[test]
fn forms_images_and_frames_of_other_sites_are_known() {
    for (line, headers, expected) in [
        (
            "POST /consumers/g",
            &[("content-type", "application/x-www-form-urlencoded")][..],
            true,
        ),
        (
            "POST /consumers/g",
            &[("content-type", "text/plain; a=json")],
            true,
        ),
        (
            "POST /consumers/g",
            &[("content-type", "application/json")],
            false,
        ),
        ("GET /c/records", &[("accept", "image/*")], true),
        ("GET /c/record%73", &[("accept", "application/json")], true),
        (
            "GET /c/records",
            &[
                ("sec-fetch-site", "cross-site"),
                ("sec-fetch-mode", "navigate"),
            ],
            true,
        ),
        (
            "GET /subjects",
            &[
                ("sec-fetch-site", "cross-site"),
                ("sec-fetch-mode", "navigate"),
            ],
            false,
        ),
    ] {
        let (method, path) = line.split_once(' ').unwrap();
        let request = hyper::Request::builder().method(method).uri(path);
        let request = headers
            .iter()
            .fold(request, |request, it| request.header(it.0, it.1));
        let head = request.body(()).unwrap().into_parts().0;
        assert_eq!(is_from_other_site(&head), expected, "{line} {headers:?}");
    }
}
