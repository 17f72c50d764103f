//! The errors of a request's credentials.

use thiserror::Error;

use crate::sasl::oauth::TokenError;
use crate::sasl::quoted;

/// The reasons why the header `Authorization` is rejected. They are for the log: the client is not told.
#[derive(Debug, Error)]
pub(super) enum CredentialError {
    #[error("the Authorization header is malformed")]
    MalformedHeader,
    #[error("the user {} or its password is wrong", quoted(user))]
    WrongPassword { user: String },
    #[error("its listener does not offer OAUTHBEARER")]
    TokensNotOffered,
    #[error("the token is not valid: {0}")]
    InvalidToken(TokenError),
}
