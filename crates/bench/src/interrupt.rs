//! Ctrl-C during a run. The results so far are printed.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use signal_hook::consts::SIGINT;
use signal_hook::flag;

/// Remembers the first SIGINT. The second one ends the process.
#[derive(Debug)]
pub struct Interrupt(Arc<AtomicBool>);

impl Interrupt {
    /// Handles SIGINT from now on.
    pub fn listen() -> io::Result<Interrupt> {
        let noted = Arc::new(AtomicBool::new(false));
        // The order matters. Otherwise the first SIGINT would already end the process.
        flag::register_conditional_default(SIGINT, noted.clone())?;
        flag::register(SIGINT, noted.clone())?;
        Ok(Interrupt(noted))
    }

    /// True after an interruption.
    pub fn is_noted(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}
