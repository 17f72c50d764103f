//! CRC-32C, the checksum of record batches and snapshots. The crate uses the processor's instructions for it.

pub use ::crc32c::{crc32c, crc32c_combine};

/// The checksum of all `parts` in order.
pub fn crc32c_of(parts: &[&[u8]]) -> u32 {
    parts
        .iter()
        .fold(0, |checksum, part| ::crc32c::crc32c_append(checksum, part))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The definition of the checksum, bit by bit.
    fn slow_crc32c(bytes: &[u8]) -> u32 {
        !bytes.iter().fold(!0, |checksum, byte| {
            (0..8).fold(checksum ^ u32::from(*byte), |checksum, _| {
                (checksum >> 1) ^ (0x82f6_3b78 * (checksum & 1))
            })
        })
    }

    /// At every length and alignment for which the code differs.
    #[test]
    fn all_lengths_and_parts_agree_with_the_definition() {
        let bytes: Vec<u8> = (0..30_000u32)
            .map(|n| (n.wrapping_mul(2_654_435_761) >> 24) as u8)
            .collect();
        let lengths = (0..600).chain([767, 768, 769, 1024, 4097, 24_575, 24_576, 24_577, 29_000]);
        for len in lengths {
            for from in [0, 1, 7, 61] {
                let piece = &bytes[from..from + len];
                assert_eq!(crc32c(piece), slow_crc32c(piece), "{len} from {from}");
                let (head, tail) = piece.split_at(len / 3);
                assert_eq!(crc32c_of(&[head, tail]), crc32c(piece), "{len} from {from}");
                let combined = crc32c_combine(crc32c(head), crc32c(tail), tail.len());
                assert_eq!(combined, crc32c(piece), "{len} from {from}");
            }
        }
    }

    #[test]
    fn the_check_value_of_the_algorithm() {
        assert_eq!(crc32c(b"123456789"), 0xe306_9283);
    }
}
