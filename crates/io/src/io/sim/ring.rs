//! A simulated host always permits io_uring.

use std::io;

/// Never fails.
pub fn check() -> io::Result<()> {
    Ok(())
}

pub(crate) fn probe() -> io::Result<bool> {
    Ok(true)
}
