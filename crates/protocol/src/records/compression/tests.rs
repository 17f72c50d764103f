//! The verdicts are those of the decoders in Kafka 4.4's Java client.

use std::io::Write;

use lz4_flex::frame::{BlockMode, BlockSize, FrameEncoder, FrameInfo};

use super::*;

const MAX: usize = 1 << 20;
const COMPRESSED: [Codec; 4] = [Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd];

/// Several blocks in every codec.
fn text() -> Vec<u8> {
    let lines = (0..20_000).map(|number| format!("record {number}\n"));
    lines.collect::<String>().into_bytes()
}

fn packed(codec: Codec, bytes: &[u8]) -> Vec<u8> {
    deflate(codec, bytes, None).unwrap().into_owned()
}

fn lz4_with(info: FrameInfo) -> Vec<u8> {
    let mut encoder = FrameEncoder::with_frame_info(info, Vec::new());
    encoder.write_all(&text()).unwrap();
    encoder.finish().unwrap()
}

/// How many copies of the text a consumer gets.
fn copies(codec: Codec, bytes: &[u8]) -> Option<usize> {
    let (inflated, text) = (inflate_as_java(codec, bytes, MAX).ok()?, text());
    assert!(inflated.chunks(text.len()).all(|copy| copy == text));
    Some(inflated.len() / text.len())
}

#[test]
fn bytes_after_the_end_count_as_in_java() {
    let skippable = b"\x50\x2a\x4d\x18\x01\0\0\0\0";
    for (codec, after_three, after_twenty, after_skippable, twice) in [
        (Codec::Gzip, Some(1), Some(1), Some(1), Some(2)),
        (Codec::Snappy, Some(1), None, None, Some(2)),
        (Codec::Lz4, Some(1), Some(1), Some(1), Some(1)),
        (Codec::Zstd, None, None, Some(1), Some(2)),
    ] {
        let good = packed(codec, &text());
        let with = |more: &[u8]| copies(codec, &[&good[..], more].concat());
        assert_eq!(
            [with(b"AAA"), with(&[0; 20]), with(skippable), with(&good)],
            [after_three, after_twenty, after_skippable, twice],
            "{codec:?}"
        );
    }
}

#[test]
fn a_stream_without_its_end_is_refused_and_leaves_nothing_in_the_decoder() {
    for codec in COMPRESSED {
        let good = packed(codec, &text());
        for missing in [1, 3, 4, 8, good.len() / 2] {
            let cut = &good[..good.len() - missing];
            assert_eq!(copies(codec, cut), None, "{codec:?} without {missing}");
            assert_eq!(copies(codec, &good), Some(1), "{codec:?}");
        }
        let too_large = Err(InflateError::TooLarge { max_bytes: 70_000 });
        assert_eq!(inflate_as_java(codec, &good, 70_000), too_large);
        assert_eq!(copies(codec, &good), Some(1), "{codec:?}");
    }
}

#[test]
fn lz4_that_java_cannot_read_is_read_only_from_a_log() {
    let small_blocks = FrameInfo::new().block_size(BlockSize::Max64KB);
    let linked = lz4_with(small_blocks.block_mode(BlockMode::Linked));
    let good = packed(Codec::Lz4, &text());
    for bytes in [&linked[..], &good[..good.len() - 4]] {
        assert_eq!(copies(Codec::Lz4, bytes), None);
        assert_eq!(inflate(Codec::Lz4, bytes, MAX).unwrap(), text());
    }
    // A block that ends too soon after a match, and an empty one.
    for block in [&b"\x1fa\x01\0\x10\x10b"[..], b"\0"] {
        let len = (block.len() as u32).to_le_bytes();
        let frame = [&good[..7], &len, block, &[0; 4]].concat();
        let inflated = inflate_as_java(Codec::Lz4, &frame, MAX);
        assert_eq!(inflated, Err(InflateError::Corrupt));
    }
}

#[test]
fn lz4_may_have_sizes_and_checksums() {
    let info = FrameInfo::new()
        .block_size(BlockSize::Max4MB)
        .content_size(Some(text().len() as u64))
        .block_checksums(true)
        .content_checksum(true);
    let good = lz4_with(info);
    assert_eq!(copies(Codec::Lz4, &good), Some(1));
    // The checksums of the descriptor and of the block.
    for at in [14, good.len() - 9] {
        let mut bad = good.clone();
        bad[at] ^= 1;
        assert_eq!(copies(Codec::Lz4, &bad), None, "{at}");
    }
    assert_eq!(copies(Codec::Lz4, &good[..good.len() - 1]), None);
}

#[test]
fn gzip_may_have_names_and_needs_its_checksum() {
    let builder = flate2::GzBuilder::new().extra(*b"extra");
    let builder = builder.filename("name").comment("comment");
    let mut encoder = builder.write(Vec::new(), flate2::Compression::fast());
    encoder.write_all(&text()).unwrap();
    let good = encoder.finish().unwrap();
    assert_eq!(copies(Codec::Gzip, &good), Some(1));
    for from_end in [1, 5] {
        let mut bad = good.clone();
        bad[good.len() - from_end] ^= 1;
        assert_eq!(copies(Codec::Gzip, &bad), None);
    }
}

#[test]
fn zstd_has_a_window_of_at_most_128_mib() {
    for (bits, is_read) in [(27, true), (28, false), (23, true)] {
        let frame = [0x28, 0xb5, 0x2f, 0xfd, 0, (bits - 10) << 3, 9, 0, 0, b'A'];
        assert_eq!(inflate_as_java(Codec::Zstd, &frame, MAX).is_ok(), is_read);
    }
}

#[test]
fn a_later_snappy_stream_needs_a_version() {
    let good = packed(Codec::Snappy, &text());
    let mut unversioned = good.clone();
    unversioned[8..12].fill(0);
    assert_eq!(copies(Codec::Snappy, &unversioned), Some(1));
    assert_eq!(copies(Codec::Snappy, &[good, unversioned].concat()), None);
}
