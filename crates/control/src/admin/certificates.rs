//! The metrics of the node's TLS certificates.

use std::fmt;

use ringlog_net::expiry;

use super::families::Page;

pub(super) fn encode(page: &mut Page<'_>) -> fmt::Result {
    let series = expiry::in_use().into_iter().flat_map(|(listener, expiry)| {
        let times = [("node", expiry.certificate), ("ca", expiry.issuer)];
        times.into_iter().filter_map(move |(certificate, seconds)| {
            let labels = [
                ("listener", listener.clone()),
                ("certificate", certificate.to_owned()),
            ];
            Some((labels, seconds?))
        })
    });
    page.gauges(
        "ringlog_certificate_expiry_timestamp_seconds",
        "Unix time at which the TLS certificate of a listener expires (node), or the first of the CA certificates that have issued it (ca)",
        series,
    )
}
