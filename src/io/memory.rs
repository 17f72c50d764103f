//! Returns memory that the allocator has kept to the system, and hides the memory of the process.

// Links mimalloc, even into programs that use another allocator.
use mimalloc as _;

// SAFETY: this is the declaration in `mimalloc.h`.
unsafe extern "C" {
    fn mi_collect(force: bool);
}

/// Returns memory that the current thread has freed to the system. The allocator does this only while the thread is
/// busy, so an idle thread would keep it.
pub fn give_back() {
    // SAFETY: the function may be called at any time, and does not change memory that is in use.
    unsafe { mi_collect(false) }
}

/// Forbids core dumps, also to a program. Other processes of the same user can no longer read this one's memory.
pub fn hide() -> std::io::Result<()> {
    let not_dumpable: libc::c_ulong = 0;
    // SAFETY: this option of prctl takes one number, and no pointers.
    match unsafe { libc::prctl(libc::PR_SET_DUMPABLE, not_dumpable) } {
        0 => Ok(()),
        _ => Err(std::io::Error::last_os_error()),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn memory_in_use_stays() {
        let kept = vec![7_u8; 1 << 20];
        drop(vec![1_u8; 8 << 20]);
        super::give_back();
        assert!(kept.iter().all(|byte| *byte == 7));
    }
}
