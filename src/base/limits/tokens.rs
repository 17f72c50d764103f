//! The bounds of delegation tokens.

/// The default of `ringlog.delegation.tokens.max`. Every user may create tokens, and each change copies their index.
pub const DELEGATION_TOKENS_MAX: usize = 100_000;
/// The tokens of one owner that earlier releases allowed. Owners now share the tokens like any other budget.
pub const OWNER_TOKENS_MAX: usize = 4_000;

/// The renewers of one token. Tools name one or two. This bound and the next grow with `ringlog.request.decoded.max.bytes`.
pub const TOKEN_RENEWERS_MAX: usize = 32;

/// The bytes of all names in one token: owner, requester and renewers.
pub const TOKEN_NAMES_BYTES_MAX: usize = 4096;

/// The expired tokens that one batch of the metadata log removes, as in Kafka.
pub const TOKENS_REMOVED_TOGETHER_MAX: usize = 1000;
