//! Fuzz entries of batches, and of the framings of their codecs.

use std::io::Read;

use super::{
    BatchBuilder, Batches, Codec, Header, deflate, fuzz_record_batch, inflate, inflate_as_java,
    with_checksums,
};
use crate::base::TimestampMs;
use crate::base::fuzz::Parser;

const INFLATED_BYTES_MAX: usize = 1 << 18;

pub const BATCHES: &[Parser] = &[Parser {
    entry: fuzz_batches,
    seeds: || Codec::ALL.map(batch).into(),
}];

pub const CODECS: &[Parser] = &[
    Parser {
        entry: |bytes| fuzz_codec(Codec::Gzip, bytes),
        seeds: || payloads(Codec::Gzip),
    },
    Parser {
        entry: |bytes| fuzz_codec(Codec::Snappy, bytes),
        seeds: || payloads(Codec::Snappy),
    },
    Parser {
        entry: |bytes| fuzz_codec(Codec::Lz4, bytes),
        seeds: || payloads(Codec::Lz4),
    },
    Parser {
        entry: |bytes| fuzz_codec(Codec::Zstd, bytes),
        seeds: || payloads(Codec::Zstd),
    },
];

/// All readers agree on a batch, and each record has an offset and a time.
fn fuzz_batches(bytes: &[u8]) -> bool {
    fuzz_record_batch(bytes);
    let bytes = with_checksums(bytes);
    fuzz_record_batch(&bytes);
    let mut has_records = false;
    for batch in Batches::new(&bytes).flatten() {
        let inflated = batch.inflate(INFLATED_BYTES_MAX).unwrap_or_default();
        for record in batch.records(&inflated).flatten() {
            batch.offset_of(&record);
            batch.timestamp_of(&record);
            has_records = true;
        }
    }
    has_records
}

fn batch(codec: Codec) -> Vec<u8> {
    let mut builder = BatchBuilder::new().codec(codec, None);
    let header = Header {
        key: b"h",
        value: Some(b"v"),
    };
    builder.push(TimestampMs(1), Some(b"key"), Some(&[7; 40]), &[header]);
    builder.push(TimestampMs(9), None, None, &[]);
    builder.build().expect("it is small")
}

/// The limit is exact, the lenient reader agrees with the strict one, and so does the reader of the codec's own crate.
fn fuzz_codec(codec: Codec, bytes: &[u8]) -> bool {
    let lenient = inflate(codec, bytes, INFLATED_BYTES_MAX);
    assert!(lenient.iter().all(|it| it.len() <= INFLATED_BYTES_MAX));
    let Ok(strict) = inflate_as_java(codec, bytes, INFLATED_BYTES_MAX) else {
        return false;
    };
    assert_eq!(lenient.as_ref(), Ok(&strict));
    let exact = inflate_as_java(codec, bytes, strict.len());
    assert_eq!(exact.as_ref(), Ok(&strict));
    if let Some(less) = strict.len().checked_sub(1) {
        assert!(inflate_as_java(codec, bytes, less).is_err());
    }
    let theirs: Box<dyn Read> = match codec {
        Codec::Gzip => Box::new(flate2::read::MultiGzDecoder::new(bytes)),
        Codec::Lz4 => Box::new(lz4_flex::frame::FrameDecoder::new(bytes)),
        Codec::None | Codec::Snappy | Codec::Zstd => return true,
    };
    // They have other rules for what may follow the data.
    let mut read = Vec::new();
    let result = theirs.take(strict.len() as u64).read_to_end(&mut read);
    assert!(result.is_err() || read == *strict);
    true
}

fn payloads(codec: Codec) -> Vec<Vec<u8>> {
    let deflated = |bytes: &[u8]| deflate(codec, bytes, None).expect("it is small").to_vec();
    let (short, repeated) = (deflated(b"one record"), deflated(&b"abcde".repeat(40)));
    vec![[&*short, &*repeated].concat(), short, repeated]
}

#[test]
fn changed_batches_and_payloads_keep_the_properties() {
    crate::base::fuzz::try_changed_seeds(&[BATCHES, CODECS].concat(), 2000);
}
