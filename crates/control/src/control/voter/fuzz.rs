//! The fuzz entry of the headers of requests to a controller. A peer reaches them before its login.

use std::sync::Arc;

use bytes::Bytes;

use super::apis::{self, Api};
use super::shared::Caller;
use crate::access::Principal;
use crate::base::fuzz::Parser;
use crate::metadata::ClusterImage;
use crate::protocol::{ApiKey, ErrorCode, RequestHeader};

pub const HEADERS: &[Parser] = &[Parser {
    entry: fuzz_header,
    seeds,
}];

/// The body of a request is the end of its frame, and its version can have the answer to a stranger.
fn fuzz_header(bytes: &[u8]) -> bool {
    let caller = Caller {
        listener: "CONTROLLER".into(),
        principal: Arc::new(Principal::anonymous()),
        host: [127, 0, 0, 1].into(),
        audited: None,
    };
    let Ok(asked) = apis::read(&Bytes::copy_from_slice(bytes), caller) else {
        return false;
    };
    assert!(bytes.starts_with(&asked.key.to_be_bytes()) && bytes.ends_with(&asked.body));
    let answer = match Api::of(asked.key) {
        Some(api) => api.bare(&asked, ErrorCode::ClusterAuthorizationFailed),
        None if asked.key == ApiKey::ApiVersions.code() => {
            apis::api_versions(&asked, &ClusterImage::empty(Arc::default()))
        }
        None => return true,
    };
    assert_eq!(answer.expect("it has a response")[4..8], bytes[4..8]);
    true
}

/// Each version of each API. A byte for tagged fields follows, which is a body if the header needs none.
fn seeds() -> Vec<Vec<u8>> {
    let versions = apis::served()
        .flat_map(|it| (it.min_version..=it.max_version).map(move |version| (it.api_key, version)));
    let seed = |(api_key, api_version)| {
        let header = RequestHeader {
            api_key,
            api_version,
            correlation_id: 7,
            client_id: Some("node"),
        };
        [header.encode().expect("it is small"), vec![0]].concat()
    };
    versions.map(seed).collect()
}

#[test]
fn changed_headers_keep_the_properties() {
    crate::base::fuzz::try_changed_seeds(HEADERS, 2000);
}
