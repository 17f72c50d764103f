//! The fuzz entry of the search for messages in the formats 0 and 1.

use super::{CHECKSUM, Head, MAGIC, follows, is_at};
use crate::base::TimestampMs;
use crate::base::fuzz::Parser;
use crate::protocol::records::BatchBuilder;

pub const MESSAGES: &[Parser] = &[Parser {
    entry: fuzz_messages,
    seeds: || {
        let message = [&[0; 11][..], &[14], &[0; 6], &[0xff; 8]].concat();
        let mut builder = BatchBuilder::new();
        builder.push(TimestampMs(1), None, None, &[]);
        let batch = builder.build().expect("it is small");
        vec![[&batch[..], &message].concat(), message]
    },
}];

/// Repairs the checksum of the first message. That one is found then, but not after a change of its last byte.
fn fuzz_messages(bytes: &[u8]) -> bool {
    let (mut file, mut at) = (bytes.to_vec(), 0);
    follows(&file, 0).expect("memory");
    while let Some(head) = Head::at(&file, at as u64).expect("memory")
        && let Some(message) = file.get_mut(at..at + head.size)
    {
        if head.is_old {
            let mut checksum = flate2::Crc::new();
            checksum.update(&message[MAGIC..]);
            message[CHECKSUM..MAGIC].copy_from_slice(&checksum.sum().to_be_bytes());
            assert!(is_at(&file, at as u64).expect("memory"));
            let is_found = follows(&file, 0).expect("memory");
            file[at + head.size - 1] ^= 1;
            assert!(!follows(&file, 0).expect("memory"));
            return is_found;
        }
        at += head.size;
    }
    false
}

#[test]
fn changed_messages_keep_the_properties() {
    crate::base::fuzz::try_changed_seeds(MESSAGES, 2000);
}
