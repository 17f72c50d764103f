//! The mechanism OAUTHBEARER: the client shows a token that an identity provider has signed.
//!
//! | to see | look at |
//! | --- | --- |
//! | the messages of a login (RFC 7628) | [`exchange`] |
//! | when a token is valid (RFC 7519) | [`token`] |
//! | the provider's public keys, and signatures (RFC 7517, RFC 7518) | [`keys`] |
//! | how this broker gets a token of its own (RFC 6749) | [`grant`] |

mod error;
pub mod exchange;
pub mod fuzz;
pub mod grant;
pub mod keys;
pub mod token;

#[cfg(test)]
mod tests;

use base64::Engine;
use base64::alphabet::URL_SAFE;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};

use super::quoted;
#[doc(hidden)]
pub use error::{DocumentError, TokenError};

/// A JSON object.
type Object = serde_json::Map<String, serde_json::Value>;

/// Decodes base64url. The standards forbid padding, line ends and the other alphabet. Some providers write them, and Kafka
/// takes them.
fn decoded(text: &str) -> Option<Vec<u8>> {
    const ENGINE: GeneralPurpose = GeneralPurpose::new(
        &URL_SAFE,
        GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
    );
    let letters = text.bytes().filter(|it| !it.is_ascii_whitespace());
    let letters = letters.map(|letter| match letter {
        b'+' => b'-',
        b'/' => b'_',
        other => other,
    });
    ENGINE.decode(letters.collect::<Vec<u8>>()).ok()
}
