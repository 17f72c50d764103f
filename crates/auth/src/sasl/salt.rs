//! The salts of SCRAM. Strangers see them, so those of unknown users must look like real ones.

const LETTERS: &[u8; 36] = b"0123456789abcdefghijklmnopqrstuvwxyz";

/// The bytes of a number with 130 bits.
pub const SEED_BYTES: usize = 17;

/// The most digits of such a number.
const DIGITS_MAX: usize = 26;

/// A salt as Kafka's tools write it: a random number of 130 bits, in base 36.
pub fn new(mut number: [u8; SEED_BYTES]) -> Vec<u8> {
    number[0] &= 0b11;
    let mut digits = [0; DIGITS_MAX];
    for digit in digits.iter_mut().rev() {
        let mut rest = 0;
        for byte in &mut number {
            let part = rest << 8 | usize::from(*byte);
            (*byte, rest) = ((part / LETTERS.len()) as u8, part % LETTERS.len());
        }
        *digit = LETTERS[rest];
    }
    let zeros = digits.iter().take_while(|digit| **digit == b'0').count();
    digits[zeros.min(DIGITS_MAX - 1)..].to_vec()
}

/// True for text as Kafka's tools write it. Other clients, such as librdkafka, send random bytes.
pub(super) fn is_text(salt: &[u8]) -> bool {
    salt.len() <= DIGITS_MAX && salt.iter().all(|it| LETTERS.contains(it))
}

/// A salt of so many random bytes, or else text. `random` has the next bytes of a stream for each number.
pub(super) fn like(bytes: Option<usize>, random: impl Fn(usize) -> Vec<u8>) -> Vec<u8> {
    let mut stream = (0..).flat_map(random);
    match bytes {
        None => new(std::array::from_fn(|_| stream.next().unwrap_or_default())),
        Some(bytes) => stream.take(bytes).collect(),
    }
}

#[test]
fn salts_look_like_real_ones() {
    // 2^130 - 1.
    assert_eq!(new([0xff; SEED_BYTES]), b"1omfro7zwmumr3umxudzyj6scf");
    assert_eq!(new([0; SEED_BYTES]), b"0");
    let random = |n: usize| vec![0xff - n as u8; 32];
    assert!(is_text(b"1gfe5kzmyqp1m6zmuc5p5x40bc") && !is_text(&[7; 64]));
    assert_eq!(like(None, random), new([0xff; SEED_BYTES]));
    assert_eq!(like(Some(64), random), [[0xff; 32], [0xfe; 32]].concat());
}
