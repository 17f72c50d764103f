//! The text of a schema. Stored ones lie back to back in blocks: the allocator would round each up by a tenth.

use std::ops::Deref;

use bytes::{Bytes, BytesMut};

/// A block is freed with its last text. Long texts stay apart, so little of a block is left over.
const BLOCK_BYTES: usize = 256 << 10;
const PACKED_BYTES_MAX: usize = BLOCK_BYTES / 16;

#[derive(PartialEq, Eq, Debug)]
pub struct Text(Bytes);

impl Text {
    pub(crate) fn len_bytes(&self) -> usize {
        self.0.len()
    }

    #[cfg(test)]
    pub(crate) fn shares_block(&self) -> bool {
        !self.0.is_unique()
    }
}

/// Moves stored texts into blocks.
#[derive(Default, Debug)]
pub(crate) struct Packer {
    /// The unused part of the current block.
    block: BytesMut,
    stored_bytes: usize,
    deleted_bytes: usize,
}

impl Packer {
    pub(crate) fn pack(&mut self, text: &mut Text) {
        let len = text.len_bytes();
        self.stored_bytes += len;
        // One remaining text keeps its whole block. So packing pauses while deletions waste more than it saves.
        if len > PACKED_BYTES_MAX || self.deleted_bytes > self.stored_bytes / 10 {
            return;
        }
        if self.block.capacity() < len {
            self.block = BytesMut::with_capacity(BLOCK_BYTES);
        }
        self.block.extend_from_slice(&text.0);
        text.0 = self.block.split().freeze();
    }

    pub(crate) fn count_deleted(&mut self, text: &Text) {
        self.deleted_bytes += text.len_bytes();
    }
}

impl From<String> for Text {
    fn from(text: String) -> Text {
        Text(text.into())
    }
}

impl Deref for Text {
    type Target = str;

    fn deref(&self) -> &str {
        str::from_utf8(&self.0).expect("it was a string")
    }
}

#[test]
fn packed_texts_stay_as_they_were() {
    let mut packer = Packer::default();
    let texts = (0..100).map(|it| "\u{e9}".repeat(it * it));
    let packed = Vec::from_iter(texts.clone().map(|it| {
        let mut text = Text::from(it);
        packer.pack(&mut text);
        text
    }));
    assert!(texts.zip(packed).all(|(text, packed)| *text == *packed));
}
