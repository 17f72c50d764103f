//! Random numbers from the system.

/// Random bytes that nobody can guess.
pub fn bytes<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    // The kernel's generator fails only before its first seed, early in the system's boot.
    getrandom::fill(&mut bytes).expect("the kernel gives random bytes");
    bytes
}

/// Random letters and digits that nobody can guess.
pub fn text() -> String {
    format!("{:032x}", u128::from_ne_bytes(bytes()))
}
