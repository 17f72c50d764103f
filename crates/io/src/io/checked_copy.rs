//! Copies bytes and computes their CRC-32C in one pass.
//!
//! A copy mostly waits for memory, and a checksum for the multiplier, so one loop for both takes little longer than the copy alone.
//! That needs carry-less multiplication of whole vectors (VPCLMULQDQ). Other processors make two passes.

#[cfg(target_arch = "x86_64")]
mod folding;

use std::mem::MaybeUninit;
use std::sync::LazyLock;

use ringlog_protocol::crc::crc32c_append;

/// Copies the bytes to a slice of the same length, and extends the checksum by them.
///
/// # Safety
/// The processor must have the kernel's instructions.
type Kernel = unsafe fn(u32, &[u8], &mut [MaybeUninit<u8>]) -> u32;

static BEST: LazyLock<Kernel> = LazyLock::new(|| {
    let correct = supported().into_iter().find(|it| passes_self_test(*it));
    correct.unwrap_or(two_passes)
});

/// Copies `from` to `to`, and returns `checksum` extended by these bytes.
///
/// # Panics
/// If the lengths differ.
pub(super) fn copy(checksum: u32, from: &[u8], to: &mut [MaybeUninit<u8>]) -> u32 {
    assert_eq!(from.len(), to.len());
    // SAFETY: the processor supports this kernel.
    unsafe { BEST(checksum, from, to) }
}

/// The kernels that this processor supports, fastest first.
fn supported() -> Vec<Kernel> {
    cfg_select! {
        target_arch = "x86_64" => folding::supported(),
        _ => Vec::new(),
    }
}

fn two_passes(checksum: u32, from: &[u8], to: &mut [MaybeUninit<u8>]) -> u32 {
    to.write_copy_of_slice(from);
    crc32c_append(checksum, from)
}

/// A wrong checksum in the journal would be noticed only after a crash. So this does not rely on what a hypervisor or an emulator
/// says about its instructions. The kernel must be [supported].
fn passes_self_test(kernel: Kernel) -> bool {
    let from: Vec<u8> = (0..1003u32).map(|it| (it * 167 % 251) as u8).collect();
    let mut to = vec![MaybeUninit::new(0); from.len()];
    // SAFETY: the processor supports the kernel, and all bytes were initialized before.
    unsafe { kernel(1, &from, &mut to) == crc32c_append(1, &from) && to.assume_init_ref() == from }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Compares with the crates, for all alignments and for every length at which the loops differ.
    pub(super) fn check(kernel: Kernel) {
        const GUARD: u8 = 0xa5;
        let bytes =
            Vec::from_iter((0..70_000u32).map(|n| (n.wrapping_mul(2_654_435_761) >> 24) as u8));
        for len in (0..900).chain([4095, 4096, 4097, 65_536, 69_000]) {
            for skew in [0, 1, 7, 31, 32, 63, len % 64] {
                let (from, seed) = (&bytes[skew / 2..][..len], (len * skew) as u32);
                let mut to = vec![MaybeUninit::new(GUARD); skew + len + 64];
                // SAFETY: the caller passes a supported kernel, and all bytes are initialized.
                let (checksum, to) = unsafe {
                    (
                        kernel(seed, from, &mut to[skew..][..len]),
                        to.assume_init_ref(),
                    )
                };
                assert_eq!(checksum, crc32c_append(seed, from), "{len} bytes at {skew}");
                let guarded = [&[GUARD; 64][..skew], from, &[GUARD; 64]].concat();
                assert!(to == guarded, "{len} bytes at {skew}");
            }
        }
    }

    #[test]
    fn every_supported_kernel_copies_and_agrees_with_the_crates() {
        for kernel in supported().into_iter().chain([two_passes as Kernel]) {
            check(kernel);
            assert!(passes_self_test(kernel));
        }
    }

    #[test]
    fn the_self_test_rejects_a_wrong_checksum_and_a_wrong_copy() {
        assert!(!passes_self_test(|checksum, from, to| !two_passes(
            checksum, from, to
        )));
        assert!(!passes_self_test(|checksum, from, _| crc32c_append(
            checksum, from
        )));
    }
}
