//! The fields of Kafka's protocol in its versions without flexible fields. A malformed frame is a panic: the only peers
//! are the project's own load generators and brokers.

/// The rest of a frame.
pub(super) struct Reader<'a>(pub(super) &'a [u8]);

impl<'a> Reader<'a> {
    pub(super) fn take(&mut self, len: usize) -> &'a [u8] {
        self.0.split_off(..len).expect("the frame is complete")
    }

    fn array<const N: usize>(&mut self) -> [u8; N] {
        self.take(N).try_into().expect("it has this length")
    }

    pub(super) fn i16(&mut self) -> i16 {
        i16::from_be_bytes(self.array())
    }

    pub(super) fn i32(&mut self) -> i32 {
        i32::from_be_bytes(self.array())
    }

    pub(super) fn i64(&mut self) -> i64 {
        i64::from_be_bytes(self.array())
    }

    /// A length or an index. Null counts as 0.
    pub(super) fn count(&mut self) -> usize {
        self.i32().max(0) as usize
    }

    pub(super) fn text(&mut self) -> &'a [u8] {
        let len = self.i16().max(0);
        self.take(len as usize)
    }

    pub(super) fn bytes(&mut self) -> &'a [u8] {
        let len = self.count();
        self.take(len)
    }
}

/// A frame that grows, after the room for its length.
pub(super) struct Frame(Vec<u8>);

impl Frame {
    pub(super) fn new() -> Frame {
        let mut bytes = Vec::with_capacity(256);
        bytes.extend([0; 4]);
        Frame(bytes)
    }

    pub(super) fn request(key: i16, version: i16) -> Frame {
        let mut frame = Frame::new();
        frame.i16(key).i16(version).i32(0).text(b"floor");
        frame
    }

    pub(super) fn raw(&mut self, bytes: &[u8]) -> &mut Frame {
        self.0.extend_from_slice(bytes);
        self
    }

    pub(super) fn i16(&mut self, value: i16) -> &mut Frame {
        self.raw(&value.to_be_bytes())
    }

    pub(super) fn i32(&mut self, value: i32) -> &mut Frame {
        self.raw(&value.to_be_bytes())
    }

    pub(super) fn i64(&mut self, value: i64) -> &mut Frame {
        self.raw(&value.to_be_bytes())
    }

    pub(super) fn count(&mut self, value: usize) -> &mut Frame {
        self.i32(value as i32)
    }

    pub(super) fn text(&mut self, text: &[u8]) -> &mut Frame {
        self.i16(text.len() as i16).raw(text)
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn finish(self) -> Vec<u8> {
        self.finish_with(0)
    }

    /// For a frame with `more` bytes that are sent from elsewhere.
    pub(super) fn finish_with(mut self, more: usize) -> Vec<u8> {
        let len = (self.0.len() - 4 + more) as i32;
        self.0[..4].copy_from_slice(&len.to_be_bytes());
        self.0
    }
}
