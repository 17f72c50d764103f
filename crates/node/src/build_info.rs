//! The commit from which the binary was built. The package `ringlog` passes it in at run time, so that a new commit does not
//! rebuild this crate and all crates that depend on it.

use std::sync::OnceLock;

static COMMIT: OnceLock<&'static str> = OnceLock::new();

/// Records the commit. Later calls have no effect.
pub fn set_commit(commit: &'static str) {
    COMMIT.get_or_init(|| commit);
}

/// The abbreviated hash, with the suffix `-modified` if the sources had uncommitted changes, or `unknown`.
pub fn commit() -> &'static str {
    COMMIT.get().copied().unwrap_or("unknown")
}
