use super::*;
use crate::protocol::frame::LENGTH_BYTES;
use crate::protocol::messages::api_versions::ApiVersion;
use crate::protocol::messages::{MetadataRequest, ProduceRequest};
use crate::protocol::{ApiKey, ErrorCode, encode_response};
use crate::sasl::{Mechanism, Secret};

const START: MonoMs = MonoMs(0);

fn with_password() -> Session {
    let security = PeerSecurity {
        account: Some(Account {
            mechanism: Mechanism::Plain,
            user: "ann".to_owned(),
            password: Secret("secret".to_owned()),
            kerberos: None,
        }),
        ..PeerSecurity::default()
    };
    Session::new("test", "host", &security)
}

/// The response to a request's frame, without its length.
fn response<'m>(request: &[u8], response: &impl Message<'m>) -> Bytes {
    let version = i16::from_be_bytes(request[6..8].try_into().unwrap());
    let id = i32::from_be_bytes(request[8..12].try_into().unwrap());
    Bytes::from(encode_response(id, version, response).unwrap().buf).slice(LENGTH_BYTES..)
}

/// Logs in, and returns what the session makes of the last response.
fn log_in(
    session: &mut Session,
    now: MonoMs,
    last: SaslAuthenticateResponse<'_>,
) -> Result<Option<Vec<u8>>, Fault> {
    let handshake = session.prepare(None, now).unwrap().unwrap();
    let answer = session.answer(response(&handshake, &SaslHandshakeResponse::default()));
    let password = session
        .prepare(Some(&answer.unwrap()), now)
        .unwrap()
        .unwrap();
    assert!(password.ends_with(b"\0ann\0secret") && !session.is_ready(now));
    let answer = session.answer(response(&password, &last)).unwrap();
    session.prepare(Some(&answer), now)
}

#[test]
fn a_login_is_renewed_before_it_ends() {
    let mut session = with_password();
    for now in [START, START.plus_ms(9_001)] {
        assert!(!session.is_ready(now));
        let limited = SaslAuthenticateResponse {
            session_lifetime_ms: 10_000,
            ..Default::default()
        };
        assert_eq!(log_in(&mut session, now, limited).unwrap(), None);
        assert!(session.is_ready(now.plus_ms(9_000)));
    }
}

#[test]
fn a_refused_login_says_why_and_is_never_ready() {
    let mut session = with_password();
    let refusal = SaslAuthenticateResponse {
        error_code: ErrorCode::SaslAuthenticationFailed.code(),
        error_message: Some("no"),
        ..Default::default()
    };
    let told = log_in(&mut session, START, refusal)
        .unwrap_err()
        .to_string();
    assert_eq!(
        told,
        "authentication as ann with PLAIN failed: SASL_AUTHENTICATION_FAILED: no"
    );
    assert!(!session.is_ready(START));
}

#[test]
fn requests_get_the_newest_version_of_both_sides() {
    let mut session = Session::new("test", "host", &PeerSecurity::default()).asking_versions();
    let range = |api: ApiKey, min_version, max_version| ApiVersion {
        api_key: api.code(),
        min_version,
        max_version,
    };
    let told = ApiVersionsResponse {
        api_keys: vec![
            range(ApiKey::Metadata, 0, 5),
            range(ApiKey::Produce, 90, 99),
        ],
        ..Default::default()
    };
    let asked = session.prepare(None, START).unwrap().unwrap();
    let answer = session.answer(response(&asked, &told)).unwrap();
    assert_eq!(session.prepare(Some(&answer), START).unwrap(), None);
    assert_eq!(session.version_of::<MetadataRequest<'_>>().unwrap(), 5);
    let unsupported = session.version_of::<ProduceRequest<'_>>();
    assert!(matches!(unsupported, Err(Fault::Unsupported("Produce"))));
}

#[test]
fn responses_must_come_in_the_order_of_their_requests() {
    let mut session = Session::new("test", "host", &PeerSecurity::default());
    let request = ApiVersionsRequest::default();
    let first = session.request(0, &request).unwrap();
    let unanswered = session.unanswered(0, &request).unwrap();
    let last = session.request(0, &request).unwrap();
    for (asked, expected) in [(&first, true), (&unanswered, false), (&last, false)] {
        let answer = session.answer(response(asked, &ApiVersionsResponse::default()));
        assert_eq!(answer.is_ok(), expected);
    }
}

#[test]
fn correlation_ids_wrap_while_requests_are_in_flight() {
    let mut session = Session::new("test", "host", &PeerSecurity::default());
    for last_id in [i32::MAX - 1, -2] {
        session.last_id = last_id;
        let request = ApiVersionsRequest::default();
        for frame in [(); 3].map(|()| session.encode(0, &request, true).unwrap().buf) {
            session
                .answer(response(&frame, &ApiVersionsResponse::default()))
                .unwrap();
        }
    }
}
