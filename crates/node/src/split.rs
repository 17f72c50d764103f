//! Records whether this node's controller addresses lead to different clusters. The health page and `ringlog status` report it.

use std::sync::{PoisonError, RwLock};

static FINDING: RwLock<Option<String>> = RwLock::new(None);

/// The addresses that contradict each other, as a sentence. `None` while no contradiction is known.
pub fn finding() -> Option<String> {
    let finding = FINDING.read().unwrap_or_else(PoisonError::into_inner);
    finding.clone()
}

pub fn set_finding(finding: Option<String>) {
    *FINDING.write().unwrap_or_else(PoisonError::into_inner) = finding;
}
