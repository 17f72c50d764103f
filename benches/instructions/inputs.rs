//! The inputs of the scenarios. They are the same in every run.

use ringlog::base::{MonoMs, Now, TimestampMs};
use ringlog::protocol::records::{BatchBuilder, Codec};

/// The time of every scenario.
pub(crate) const NOW: Now = Now {
    wall: TimestampMs(1_760_000_000_000),
    mono: MonoMs(1_000_000),
};

/// A typical `batch.size` of tuned producers.
pub(crate) const BATCH_BYTES: usize = 64 << 10;

/// Pseudo-random numbers, the same in every run.
pub(crate) struct Noise(u64);

impl Noise {
    /// The sequence of a seed, which must not be 0.
    pub(crate) fn new(seed: u64) -> Noise {
        Noise(seed)
    }

    /// The next number below `bound`.
    pub(crate) fn below(&mut self, bound: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 >> 11) % bound
    }

    /// Bytes that do not compress.
    pub(crate) fn bytes(&mut self, len: usize) -> Vec<u8> {
        (0..len).map(|_| self.below(256) as u8).collect()
    }

    /// Fields with recurring names and short numbers, which compress like JSON.
    fn text(&mut self, len: usize) -> Vec<u8> {
        let field = || format!("\"field_{}\":{},", self.below(16), self.below(1000));
        let fields = std::iter::repeat_with(field);
        fields.flat_map(String::into_bytes).take(len).collect()
    }
}

/// A batch of about `batch_bytes`. Its records have a key of 8 bytes and a value of `value_bytes`, and there are
/// several in each millisecond.
pub(crate) fn batch(batch_bytes: usize, value_bytes: usize, codec: Codec) -> Vec<u8> {
    batch_with(Noise::bytes, batch_bytes, value_bytes, codec)
}

/// The same with values that compress.
pub(crate) fn batch_of_text(batch_bytes: usize, value_bytes: usize, codec: Codec) -> Vec<u8> {
    batch_with(Noise::text, batch_bytes, value_bytes, codec)
}

fn batch_with(
    draw: fn(&mut Noise, usize) -> Vec<u8>,
    batch_bytes: usize,
    value_bytes: usize,
    codec: Codec,
) -> Vec<u8> {
    let mut noise = Noise::new(0x5eed);
    let mut builder = BatchBuilder::new().codec(codec, None);
    let mut index = 0;
    while index == 0 || builder.len_bytes() + value_bytes < batch_bytes {
        let at = TimestampMs(NOW.wall.0 - 50 + index / 8);
        let (key, value) = (noise.bytes(8), draw(&mut noise, value_bytes));
        builder.push(at, Some(&key), Some(&value), &[]);
        index += 1;
    }
    builder.build().expect("a batch of ordinary records")
}
