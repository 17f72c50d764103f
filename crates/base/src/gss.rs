//! The security contexts of GSSAPI. The system's library has them, and the pure login uses them.

#[doc(hidden)]
pub use compat::LoginResult;

/// The keys that both sides share. Errors are reasons for the log.
pub trait Context: Send {
    /// Signs a message.
    fn wrap(&mut self, message: &[u8]) -> LoginResult<Vec<u8>>;

    /// Verifies a message of the other side, and returns its content.
    fn unwrap(&mut self, signed: &[u8]) -> LoginResult<Vec<u8>>;
}

/// The client's context.
pub trait Initiator: Context {
    /// Takes the server's token, which is empty at first. Returns the next one, and true once the context is complete.
    fn advance(&mut self, token: &[u8]) -> LoginResult<(Vec<u8>, bool)>;
}

/// Stands before the name of a ticket cache where a keytab is expected. Without a name, it is the user's default cache.
pub const TICKETS: &str = "TICKETS:";

mod compat {
    /// The result of the released trait methods that a login calls. Its error is the reason for the log, and must stay text
    /// because other crates may implement these traits.
    pub type LoginResult<T> = Result<T, String>;
}
