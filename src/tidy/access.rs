//! Every API checks what its client may do.

use super::source::{self, Source};
use crate::protocol::api::ApiKey;

/// The APIs that everyone may use, as in Kafka, with the reason.
const FREE: [(ApiKey, &str); 7] = [
    (ApiKey::SaslHandshake, "it begins a login"),
    (ApiKey::SaslAuthenticate, "it is a login"),
    (ApiKey::ApiVersions, "clients ask it before they log in"),
    (ApiKey::RenewDelegationToken, "the token names who may"),
    (ApiKey::ExpireDelegationToken, "the token names who may"),
    (
        ApiKey::GetTelemetrySubscriptions,
        "a client tells only about itself",
    ),
    (ApiKey::PushTelemetry, "a client tells only about itself"),
];

/// A handler checks the request's [`Access`](crate::access::Access), or leaves that to the control thread.
#[test]
fn every_api_checks_access() {
    let handlers = |api: ApiKey| -> Vec<&Source> {
        let header = format!("//! {} (key {}), ", api.spec().name, api.code());
        let files = source::tree().iter();
        files
            .filter(|file| file.text.starts_with(&header))
            .collect()
    };
    let checks = |file: &&Source| {
        let code: String = file.code.split_whitespace().collect();
        let calls = ["request.access", "cx.authorize(", "alter_allowed("];
        calls.iter().any(|call| code.contains(call))
    };
    let is_free = |api: &ApiKey| FREE.iter().any(|(free, _)| free == api);
    let apis = ApiKey::ALL.iter().copied();
    let unchecked = apis.filter(|api| is_free(api) == handlers(*api).iter().any(checks));
    let unchecked: Vec<_> = unchecked.map(|api| api.spec().name).collect();
    assert!(
        unchecked.is_empty(),
        "these APIs must check access, or be in the list of free ones, but not both: {unchecked:?}"
    );
}
