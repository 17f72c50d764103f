//! The names by which a browser without a login may reach a port.

use std::net::IpAddr;

use axum::http::uri::Authority;
use axum::http::{HeaderMap, header};

use super::gate::Caller;

impl Caller {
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
