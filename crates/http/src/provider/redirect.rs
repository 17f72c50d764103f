//! Where an answer of a provider leads (RFC 9110, section 15.4).

use hyper::{Response, Uri, header};

use super::error::FetchError;

/// The next URL, if the response to a request for `from` is a redirect. It never leads from https to http.
pub(super) fn target<T>(from: &Uri, response: &Response<T>) -> Result<Option<Uri>, FetchError> {
    if !matches!(response.status().as_u16(), 301..=303 | 307 | 308) {
        return Ok(None);
    }
    let location = response.headers().get(header::LOCATION);
    let target = location.and_then(|it| resolved(from, it.to_str().ok()?));
    let target = target.ok_or(FetchError::InvalidRedirect)?;
    if is_encrypted(from) && !is_encrypted(&target) {
        let target = shown(&target);
        return Err(FetchError::UnencryptedRedirect { target });
    }
    Ok(Some(target))
}

pub(super) fn is_encrypted(uri: &Uri) -> bool {
    uri.scheme_str() == Some("https")
}

/// The URL without its query, which may have a secret.
pub(super) fn shown(uri: &Uri) -> String {
    let url = uri.to_string();
    url.split('?').next().unwrap_or_default().to_owned()
}

/// A reference, which may be relative, as a URL (RFC 3986, section 5.2).
fn resolved(base: &Uri, reference: &str) -> Option<Uri> {
    let (scheme, host, path) = (base.scheme()?, base.authority()?, base.path());
    let reference = reference.split('#').next()?;
    let url = match reference.split(['/', '?']).next()? {
        first if first.contains(':') => reference.to_owned(),
        _ if reference.starts_with("//") => format!("{scheme}:{reference}"),
        _ if reference.starts_with('/') => format!("{scheme}://{host}{reference}"),
        "" => format!("{scheme}://{host}{path}{reference}"),
        _ => {
            let (mut folder, mut rest) =
                (path.rsplit_once('/')?.0, reference.trim_start_matches("./"));
            while let Some(below) = rest.strip_prefix("../") {
                (folder, rest) = (folder.rsplit_once('/').unwrap_or_default().0, below);
            }
            format!("{scheme}://{host}{folder}/{rest}")
        }
    };
    let uri: Uri = url.parse().ok()?;
    // The log shows the URL, so it must not have a password.
    let is_valid =
        matches!(uri.scheme_str()?, "https" | "http") && !uri.authority()?.as_str().contains('@');
    is_valid.then_some(uri)
}

#[test]
fn a_redirect_stays_with_https() {
    let follow = |from: &str, location: &str| {
        let response = Response::builder()
            .status(302)
            .header(header::LOCATION, location);
        let target = target(&from.parse().unwrap(), &response.body(()).unwrap());
        target.map(|it| it.unwrap().to_string())
    };
    for (location, expected) in [
        ("HTTPS://b/keys#part", Some("https://b/keys")),
        ("//b:1/keys", Some("https://b:1/keys")),
        ("/keys?at=c:d", Some("https://a/keys?at=c:d")),
        ("?new", Some("https://a/x/y/old?new")),
        ("./new", Some("https://a/x/y/new")),
        ("../../../new", Some("https://a/new")),
        ("http://a/keys", None),
        ("HTTP://a/keys", None),
        ("file:///keys", None),
        ("ftp://a/keys", None),
        ("https://user:secret@b/keys", None),
        ("https://a/ b", None),
    ] {
        assert_eq!(
            follow("https://a/x/y/old?q", location).ok().as_deref(),
            expected,
            "{location}"
        );
    }
    assert_eq!(
        follow("http://a/", "https://a/keys").unwrap(),
        "https://a/keys"
    );
}
