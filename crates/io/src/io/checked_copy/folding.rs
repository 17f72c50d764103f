//! The kernels for x86-64, which compute the checksum by folding.
//!
//! A CRC is the remainder of a polynomial division. It does not change if 128 bits of the message are multiplied by the remainder
//! of xⁿ, and added to the bits that follow n bits later. This shortens the message to one vector, and the CRC32 instruction does
//! the rest. See Gopal et al., "Fast CRC Computation for Generic Polynomials Using PCLMULQDQ Instruction", Intel, 2009.

use std::arch::x86_64::*;
use std::mem::MaybeUninit;

use super::Kernel;

/// The polynomial of CRC-32C, with reversed bits.
const POLYNOMIAL: u32 = 0x82f6_3b78;

/// The number of independent accumulators, which hide the latency of the multiplication.
const STREAMS: usize = 4;

/// The destination is rarely in the cache. A prefetch beyond its end is harmless, and helps the next append.
const PREFETCH_BYTES: usize = 768;

pub(super) fn supported() -> Vec<Kernel> {
    let has_256 = is_x86_feature_detected!("vpclmulqdq") && is_x86_feature_detected!("avx2");
    let has_512 = has_256 && is_x86_feature_detected!("avx512f");
    let kernels: [(bool, Kernel); 2] = [(has_512, copy_512), (has_256, copy_256)];
    (kernels.into_iter())
        .filter_map(|(is_supported, kernel)| is_supported.then_some(kernel))
        .collect()
}

#[target_feature(enable = "avx512f,vpclmulqdq")]
fn copy_512(checksum: u32, from: &[u8], to: &mut [MaybeUninit<u8>]) -> u32 {
    // SAFETY: the vector's instructions are enabled here.
    unsafe { copy::<__m512i>(checksum, from, to) }
}

#[target_feature(enable = "avx2,vpclmulqdq")]
fn copy_256(checksum: u32, from: &[u8], to: &mut [MaybeUninit<u8>]) -> u32 {
    // SAFETY: the vector's instructions are enabled here.
    unsafe { copy::<__m256i>(checksum, from, to) }
}

/// # Safety
/// The processor must have SSE 4.2, and the instructions of `V`.
#[inline(always)]
unsafe fn copy<V: Vector>(checksum: u32, from: &[u8], to: &mut [MaybeUninit<u8>]) -> u32 {
    let width = size_of::<V>();
    // Align the stores, because a store into two cache lines counts twice.
    let start = to.as_ptr().addr().wrapping_neg() % width;
    let end = start + from.len().saturating_sub(start) / width * width;
    // SAFETY: the caller guarantees the instructions.
    unsafe {
        if end - start < STREAMS * width {
            return !copy_words(!checksum, from, to);
        }
        let state = copy_words(!checksum, &from[..start], &mut to[..start]);
        let state = copy_vectors::<V>(state, &from[start..end], &mut to[start..end]);
        !copy_words(state, &from[end..], &mut to[end..])
    }
}

/// # Safety
/// As for [`copy`]. Both slices must consist of the same number of whole vectors, at least [`STREAMS`], and `to` must be aligned.
#[inline(always)]
unsafe fn copy_vectors<V: Vector>(state: u32, from: &[u8], to: &mut [MaybeUninit<u8>]) -> u32 {
    let (from, to, count) = (
        from.as_ptr().cast::<V>(),
        to.as_mut_ptr().cast::<V>(),
        to.len() / size_of::<V>(),
    );
    // SAFETY: the caller guarantees the instructions, and each index is below `count`.
    unsafe {
        let mut sums = [V::of_word(0); STREAMS];
        for (index, sum) in sums.iter_mut().enumerate() {
            *sum = copy_vector(from, to, index);
        }
        sums[0] = sums[0].add(V::of_word(state));
        let (mut next, far) = (
            STREAMS,
            V::of_lanes(const { factors(STREAMS * size_of::<V>()) }),
        );
        while next + STREAMS <= count {
            for (index, sum) in sums.iter_mut().enumerate() {
                *sum = sum.multiply(far).add(copy_vector(from, to, next + index));
            }
            next += STREAMS;
        }
        let (mut sum, near) = (sums[0], V::of_lanes(const { factors(size_of::<V>()) }));
        for later in &sums[1..] {
            sum = sum.multiply(near).add(*later);
        }
        for index in next..count {
            sum = sum.multiply(near).add(copy_vector(from, to, index));
        }
        let mut state = 0;
        for word in std::slice::from_raw_parts((&raw const sum).cast::<u64>(), size_of::<V>() / 8) {
            state = _mm_crc32_u64(state, *word);
        }
        state as u32
    }
}

/// # Safety
/// Both pointers must be valid for the vector at `index`, and `to` must be aligned.
#[inline(always)]
unsafe fn copy_vector<V: Copy>(from: *const V, to: *mut V, index: usize) -> V {
    // SAFETY: the caller guarantees the range.
    unsafe {
        let vector = from.add(index).read_unaligned();
        _mm_prefetch::<_MM_HINT_T0>(to.add(index).cast::<i8>().wrapping_add(PREFETCH_BYTES));
        // The compiler would turn plain stores into a call of memcpy, which is a second pass.
        to.add(index).write_volatile(vector);
        vector
    }
}

#[repr(C, packed)]
struct Unaligned(u64);

#[inline]
#[target_feature(enable = "sse4.2")]
fn copy_words(state: u32, from: &[u8], to: &mut [MaybeUninit<u8>]) -> u32 {
    let ((words, bytes), (to_words, to_bytes)) = (from.as_chunks::<8>(), to.as_chunks_mut::<8>());
    let mut state = u64::from(state);
    for (word, to) in words.iter().zip(to_words) {
        let word = u64::from_le_bytes(*word);
        // SAFETY: the array has the size and the alignment of this type.
        unsafe {
            to.as_mut_ptr()
                .cast::<Unaligned>()
                .write_volatile(Unaligned(word))
        };
        state = _mm_crc32_u64(state, word);
    }
    let mut state = state as u32;
    for (byte, to) in bytes.iter().zip(to_bytes) {
        // SAFETY: the pointer comes from a reference.
        unsafe { to.as_mut_ptr().write_volatile(*byte) };
        state = _mm_crc32_u8(state, *byte);
    }
    state
}

/// The factors that move the first and the second half of 128 bits forward by `bytes`. With reversed bits, the multiplication itself
/// adds 33 to the exponent.
const fn factors(bytes: usize) -> [i64; 2] {
    [remainder(8 * bytes + 64 - 33), remainder(8 * bytes - 33)]
}

/// The remainder of x to the power of `exponent`.
const fn remainder(mut exponent: usize) -> i64 {
    let mut remainder: u32 = 1 << 31;
    while exponent > 0 {
        remainder = (remainder >> 1) ^ (POLYNOMIAL * (remainder & 1));
        exponent -= 1;
    }
    remainder as i64
}

/// Lanes of 128 bits, each a polynomial over GF(2).
// SAFETY: callers must know that the processor has the instructions of the type.
trait Vector: Copy {
    /// This word, followed by zeros.
    unsafe fn of_word(word: u32) -> Self;
    /// The same two halves in every lane.
    unsafe fn of_lanes(halves: [i64; 2]) -> Self;
    unsafe fn add(self, other: Self) -> Self;
    /// In each lane, multiplies each half by the same half of `factors`, and adds the two products.
    unsafe fn multiply(self, factors: Self) -> Self;
}

macro_rules! vector {
    ($vector:ty, $features:literal, $extend:ident, $broadcast:ident, $xor:ident, $multiply:ident) => {
        // SAFETY: the methods only compute.
        impl Vector for $vector {
            #[inline]
            #[target_feature(enable = $features)]
            unsafe fn of_word(word: u32) -> Self {
                $extend(_mm_cvtsi32_si128(word.cast_signed()))
            }

            // SAFETY: as above.
            #[inline]
            #[target_feature(enable = $features)]
            unsafe fn of_lanes([first, second]: [i64; 2]) -> Self {
                $broadcast(_mm_set_epi64x(second, first))
            }

            // SAFETY: as above.
            #[inline]
            #[target_feature(enable = $features)]
            unsafe fn add(self, other: Self) -> Self {
                $xor(self, other)
            }

            // SAFETY: as above.
            #[inline]
            #[target_feature(enable = $features)]
            unsafe fn multiply(self, factors: Self) -> Self {
                $xor(
                    $multiply::<0x00>(self, factors),
                    $multiply::<0x11>(self, factors),
                )
            }
        }
    };
}

vector!(
    __m256i,
    "avx2,vpclmulqdq",
    _mm256_zextsi128_si256,
    _mm256_broadcastsi128_si256,
    _mm256_xor_si256,
    _mm256_clmulepi64_epi128
);
vector!(
    __m512i,
    "avx512f,vpclmulqdq",
    _mm512_zextsi128_si512,
    _mm512_broadcast_i32x4,
    _mm512_xor_si512,
    _mm512_clmulepi64_epi128
);

#[cfg(test)]
mod tests {
    use super::*;

    /// Emulates wide vectors, so that every host tests both widths.
    impl<const LANES: usize> Vector for [__m128i; LANES] {
        // SAFETY: here and below, the test has checked the instructions.
        unsafe fn of_word(word: u32) -> Self {
            let lane = |index| if index == 0 { word.cast_signed() } else { 0 };
            std::array::from_fn(|index| unsafe { _mm_cvtsi32_si128(lane(index)) })
        }

        // SAFETY: as above.
        unsafe fn of_lanes([first, second]: [i64; 2]) -> Self {
            [unsafe { _mm_set_epi64x(second, first) }; LANES]
        }

        // SAFETY: as above.
        unsafe fn add(self, other: Self) -> Self {
            std::array::from_fn(|index| unsafe { _mm_xor_si128(self[index], other[index]) })
        }

        // SAFETY: as above.
        unsafe fn multiply(self, factors: Self) -> Self {
            let first = self.map(|it| unsafe { _mm_clmulepi64_si128::<0x00>(it, factors[0]) });
            let second = self.map(|it| unsafe { _mm_clmulepi64_si128::<0x11>(it, factors[0]) });
            unsafe { first.add(second) }
        }
    }

    #[test]
    fn both_widths_agree_with_the_crates() {
        assert!(is_x86_feature_detected!("sse4.2") && is_x86_feature_detected!("pclmulqdq"));
        super::super::tests::check(copy::<[__m128i; 2]>);
        super::super::tests::check(copy::<[__m128i; 4]>);
    }
}
