//! The bounds of the web console.

/// The body of a request: a record of the largest default size, with room for JSON's escapes.
pub const CONSOLE_BODY_BYTES_MAX: usize = 2 << 20;

/// The time of a request, including its wait for a thread.
pub const CONSOLE_REQUEST_MS_MAX: u64 = 20_000;

/// The rows of one page of a list.
pub const CONSOLE_ROWS_MAX: usize = 500;
