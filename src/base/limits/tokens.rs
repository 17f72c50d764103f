//! The bounds of delegation tokens.

/// The delegation tokens of a node of its own. Every user may create tokens, and each change copies their index.
pub const DELEGATION_TOKENS_MAX: usize = 20_000;
/// Those of one owner, who must not use up the tokens of all others.
pub const OWNER_TOKENS_MAX: usize = 4_000;

/// The renewers of one token. Tools name one or two.
pub const TOKEN_RENEWERS_MAX: usize = 32;

/// The bytes of all names in one token: owner, requester and renewers.
pub const TOKEN_NAMES_BYTES_MAX: usize = 4096;

/// The expired tokens that one batch of the metadata log removes, as in Kafka.
pub const TOKENS_REMOVED_TOGETHER_MAX: usize = 1000;
