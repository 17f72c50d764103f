//! Sends Ctrl-C to a child process.

use std::io;
use std::process::Child;

/// Sends SIGINT, unless the child has ended.
pub fn interrupt(child: &mut Child) -> io::Result<()> {
    // Until somebody has waited for a child, no other process can get its id.
    if child.try_wait()?.is_some() {
        return Ok(());
    }
    // SAFETY: the call takes two numbers, and no pointers.
    match unsafe { libc::kill(child.id().cast_signed(), libc::SIGINT) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}
