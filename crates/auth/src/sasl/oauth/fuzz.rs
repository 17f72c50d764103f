//! Fuzz entries for the bytes of strangers and of identity providers.

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;

use super::exchange::{Exchange, Opening};
use super::grant::{Issued, error_code};
use super::keys::Keys;
use super::token::{Rules, lacks_key, validate};
use crate::base::TimestampMs;
use crate::sasl::Step;

const NOW: TimestampMs = TimestampMs(1_000_000_000);

/// The public keys of RFC 7515, appendix A.3, and of RFC 8037, appendix A.2.
const KEYS: &str = r#"{"keys": [
    {"kty": "EC", "crv": "P-256", "kid": "a", "x": "f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU",
     "y": "x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0"},
    {"kty": "OKP", "crv": "Ed25519", "x": "11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}"#;

fn rules() -> Rules {
    Rules {
        audiences: Vec::new(),
        issuer: None,
        clock_skew_ms: 0,
        subject_claim: "sub".to_owned(),
        scope_claim: "scope".to_owned(),
        group_claims: vec![("Group", "a.b".to_owned())],
    }
}

/// Fuzz entry: no message logs in without a signature, and every login ends with the second one.
pub fn fuzz_login(message: &[u8]) {
    let keys = Keys::from_json(KEYS.as_bytes()).expect("valid keys");
    if let Some(opening) = Opening::parse(message) {
        lacks_key(opening.token, &keys);
    }
    let mut exchange = Exchange::default();
    let mut step = || exchange.respond(message, |token| validate(token, &rules(), &keys, NOW));
    assert!(!matches!(step(), Ok(Step::Done { .. })));
    assert!(step().is_err());
}

/// Fuzz entry: `bytes` has the header, the claims and the signature of a token, each on a line and not encoded yet. The
/// claims are also judged as if the signature were right.
pub fn fuzz_token(bytes: &[u8]) {
    let keys = Keys::from_json(KEYS.as_bytes()).expect("valid keys");
    let parts: Vec<&[u8]> = bytes.splitn(3, |byte| *byte == b'\n').collect();
    let encoded = parts.iter().map(|it| BASE64_URL_SAFE_NO_PAD.encode(it));
    let token = encoded.collect::<Vec<_>>().join(".");
    assert!(validate(&token, &rules(), &keys, NOW).is_err());
    let _ = Issued::parse_text(&token, NOW);
    let claims = parts.get(1).and_then(|it| serde_json::from_slice(it).ok());
    if let Some(Ok(identity)) = claims.map(|claims| rules().identity(&claims, NOW)) {
        assert!(!identity.user.is_empty() && identity.expires > NOW);
    }
}

/// Fuzz entry: the answers of a provider.
pub fn fuzz_provider(answer: &[u8]) {
    if let Ok(keys) = Keys::from_json(answer) {
        for algorithm in ["RS256", "PS512", "ES256", "ES384", "EdDSA"] {
            let _ = keys.verify(algorithm, None, b"signed", &[1; 64]);
        }
    }
    error_code(answer);
    if let Ok(issued) = Issued::parse_answer(answer, NOW) {
        assert!(!issued.token.0.contains('\u{1}'));
    }
}
