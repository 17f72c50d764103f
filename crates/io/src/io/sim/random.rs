//! Random numbers, determined by the seed of the simulation.

use std::cell::Cell;

thread_local! {
    static STATE: Cell<u64> = const { Cell::new(0) };
}

/// Starts the sequence of a seed.
pub fn seed(seed: u64) {
    STATE.set(seed);
}

/// The next number: SplitMix64.
pub fn next() -> u64 {
    let state = STATE.get().wrapping_add(0x9e37_79b9_7f4a_7c15);
    STATE.set(state);
    let mixed = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

/// A number below `end`, which is not zero.
pub fn below(end: u64) -> u64 {
    next() % end
}

/// A number between `from` and `to`, both included.
pub fn between(from: u64, to: u64) -> u64 {
    from + below(to - from + 1)
}

/// True once in `n` times.
pub fn one_in(n: u64) -> bool {
    below(n) == 0
}

pub fn bytes<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    fill(&mut bytes);
    bytes
}

fn fill(bytes: &mut [u8]) {
    for part in bytes.chunks_mut(8) {
        part.copy_from_slice(&next().to_le_bytes()[..part.len()]);
    }
}

/// Replaces the C library's function. The standard library draws the keys of its hash maps from it, so the order of every
/// map follows from the seed, too.
///
/// # Safety
/// `len` bytes behind `buffer` may be written.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn getrandom(buffer: *mut u8, len: usize, _flags: u32) -> isize {
    // SAFETY: the caller allows writing this number of bytes.
    let bytes = unsafe { std::slice::from_raw_parts_mut(buffer, len) };
    fill(bytes);
    len as isize
}

/// Random letters and digits that nobody can guess.
pub fn text() -> String {
    format!("{:032x}", u128::from_ne_bytes(bytes()))
}
