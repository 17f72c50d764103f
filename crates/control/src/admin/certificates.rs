//! The metrics of the node's TLS certificates.

use std::fmt;

use ringlog_security::tls::in_use;

use super::families::Page;

pub(super) fn encode(page: &mut Page<'_>) -> fmt::Result {
    let states = in_use::states();
    let series = states.iter().flat_map(|(listener, state)| {
        let times = [
            ("node", state.expiry.certificate),
            ("ca", state.expiry.issuer),
        ];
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
    )?;
    let rejected = states.iter().map(|(listener, state)| {
        let labels = [("listener", listener.clone())];
        (labels, u64::from(state.rejection.is_some()))
    });
    page.gauges(
        "ringlog_certificate_rejected",
        "1 while a listener keeps its old keystore or truststore because the node has rejected the changed one",
        rejected,
    )
}
