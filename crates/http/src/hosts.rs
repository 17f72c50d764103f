//! The names by which a browser without a login may reach a port.

use std::net::IpAddr;

use axum::http::uri::Authority;
use axum::http::{HeaderMap, Uri, header};

use super::gate::Caller;

pub(crate) const FOREIGN_HOST: &str = "Without authentication, a browser must address this port by an IP address, a host name \
                                       without dots, or a host in advertised.listeners";

impl Caller {
    /// True if a stranger's page may have sent the request. Clients other than browsers may use any name for the port.
    pub(crate) fn may_be_rebound(&self, headers: &HeaderMap) -> bool {
        let advertised = self.image.settings().proxy_advertised_url();
        let advertised = advertised.and_then(|it| it.parse::<Uri>().ok());
        // An attacker cannot register a name without a dot, such as a container name.
        let is_own = |host: &str| {
            let names = advertised.as_ref().and_then(Uri::host);
            !host.contains('.') || names.is_some_and(|it| it.eq_ignore_ascii_case(host))
        };
        is_of_browser(headers) && !self.has_login() && !self.names_own_host(headers, &is_own)
    }

    /// False if the header `Host` has a name that a stranger's DNS server may have pointed at this port. A browser would let that
    /// stranger's page use the port (DNS rebinding).
    #[doc(hidden)]
    pub fn names_own_host(&self, headers: &HeaderMap, is_own: &dyn Fn(&str) -> bool) -> bool {
        let this = self.image.broker(self.image.settings().node_id);
        let names = || this.iter().flat_map(|it| &it.endpoints);
        let host = headers.get(header::HOST).and_then(|it| it.to_str().ok());
        is_own_host(host.unwrap_or_default(), &|host| {
            is_own(host) || names().any(|it| it.host.eq_ignore_ascii_case(host))
        })
    }
}

/// A page can remove none of these. PowerShell calls itself Mozilla, too, and Node names a language.
pub(crate) fn is_of_browser(headers: &HeaderMap) -> bool {
    let has = |name: &str| headers.contains_key(name);
    let agent = headers.get(header::USER_AGENT);
    has("origin")
        || has("sec-fetch-site")
        || has("accept-language") && agent.is_some_and(|it| it.as_bytes().starts_with(b"Mozilla/"))
}

fn is_own_host(header: &str, is_own: &dyn Fn(&str) -> bool) -> bool {
    header.parse::<Authority>().is_ok_and(|authority| {
        let host = authority.host();
        host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
            || host.eq_ignore_ascii_case("localhost")
            || is_own(host)
    })
}

#[test]
fn only_names_that_no_stranger_controls_are_own_hosts() {
    for (header, expected) in [
        ("127.0.0.1:9644", true),
        ("[::1]:9644", true),
        ("LocalHost", true),
        ("broker.example.org:9644", true),
        ("localhost.evil.example", false),
        ("127.0.0.1.evil.example:9644", false),
        ("", false),
    ] {
        assert_eq!(
            is_own_host(header, &|it| it == "broker.example.org"),
            expected,
            "{header}"
        );
    }
}
