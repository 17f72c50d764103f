//! An encoded response. Record bytes are not copied into it.

use std::fmt::Display;

use bytes::Bytes;

use crate::io::send_queue::{PIECES, Piece, SENT_BYTES};
use crate::io::shared_buffer::SharedBuffer;
use crate::protocol::lists::{GAP, Recycle};
use crate::protocol::{
    DecodeError, Encoded, ErrorCodes, Gap, Message, Writer, encode_response, encode_response_with,
};
use crate::shard::api::request::Header;

/// An upper estimate for the encoded size of a Produce or Fetch response without errors.
pub(super) fn estimate_bytes<'a>(topics: impl Iterator<Item = (&'a str, usize)>) -> usize {
    const FRAME_BYTES: usize = 32;
    const TOPIC_BYTES: usize = 24;
    const PARTITION_BYTES: usize = 44;
    let topic_bytes =
        |(name, partitions): (&str, usize)| name.len() + TOPIC_BYTES + partitions * PARTITION_BYTES;
    FRAME_BYTES + topics.map(topic_bytes).sum::<usize>()
}

/// The outcome of a request.
pub enum Response {
    /// It is answered.
    Send(Frame),
    /// It is answered. Then the connection is closed, with this reason for the log.
    Last(Frame, String),
    /// It has no answer (`acks=0`).
    Nothing,
    /// Close the connection, and log this reason.
    Close(String),
}

/// The result of a handler that can leave with `?`. The error closes the connection.
pub(crate) type Handled = Result<Response, Response>;

/// A response frame: its pieces, in order.
pub struct Frame {
    pub pieces: Vec<Piece>,
    pub errors: ErrorCodes,
    /// The place of the throttle time in the first piece, or 0 if it can no longer change.
    throttle_time_at: usize,
}

impl Response {
    pub fn none() -> Response {
        Response::Nothing
    }

    pub fn close(reason: String) -> Response {
        Response::Close(reason)
    }

    /// Closes the connection because of a malformed request, as Kafka does.
    pub fn malformed(error: DecodeError) -> Response {
        Response::Close(format!("malformed request: {error}"))
    }

    /// Encodes an answer without records.
    pub fn encode<'a>(header: &Header, message: &impl Message<'a>) -> Response {
        Response::encode_with(header, message, Vec::new())
    }

    /// Encodes a response. `payload` has the records for its gaps, in order.
    pub fn encode_with<'a>(
        header: &Header,
        message: &impl Message<'a>,
        payload: Vec<Piece>,
    ) -> Response {
        match encode_response(header.correlation_id, header.api_version, message) {
            Ok(encoded) => Response::Send(Frame::new(encoded, payload)),
            Err(error) => Response::broken(header, error),
        }
    }

    /// The same in recycled memory, for a message with about this many bytes besides its records.
    pub(super) fn encode_recycled<'a>(
        header: &Header,
        message: impl Message<'a> + Recycle,
        bytes: usize,
        payload: Vec<Piece>,
    ) -> Response {
        let writer = Writer::reusing(SENT_BYTES.take(bytes), GAP.take(payload.len()));
        let encoded =
            encode_response_with(writer, header.correlation_id, header.api_version, &message);
        message.recycle();
        match encoded {
            Ok(encoded) => Response::Send(Frame::new(encoded, payload)),
            Err(error) => Response::broken(header, error),
        }
    }

    /// Closes the connection because a response cannot be encoded, which is a bug. Otherwise the client would wait for
    /// it.
    fn broken(header: &Header, error: impl Display) -> Response {
        debug_assert!(false, "cannot encode {:?}: {error}", header.api);
        Response::Close(format!(
            "cannot encode the response to {:?}: {error}",
            header.api
        ))
    }
}

impl From<DecodeError> for Response {
    fn from(error: DecodeError) -> Response {
        Response::malformed(error)
    }
}

impl From<Encoded> for Frame {
    /// A response without records.
    fn from(encoded: Encoded) -> Frame {
        Frame::new(encoded, Vec::new())
    }
}

impl Frame {
    fn new(encoded: Encoded, mut payload: Vec<Piece>) -> Frame {
        let Encoded {
            buf,
            gaps,
            errors,
            throttle_time_at,
        } = encoded;
        if payload.is_empty() {
            let mut pieces = PIECES.take(1);
            pieces.push(Piece::Vec(buf));
            return Frame {
                pieces,
                errors,
                throttle_time_at,
            };
        }
        let pieces = interleave(&SharedBuffer::copy_of(&buf), &gaps, &mut payload);
        SENT_BYTES.keep(buf);
        GAP.keep(gaps);
        PIECES.keep(payload);
        Frame {
            pieces,
            errors,
            throttle_time_at: 0,
        }
    }

    /// A message with only its length before it.
    pub fn bare(message: &[u8]) -> Frame {
        let len = u32::try_from(message.len()).unwrap_or(u32::MAX);
        Frame {
            pieces: vec![Piece::Vec([&len.to_be_bytes(), message].concat())],
            errors: ErrorCodes::default(),
            throttle_time_at: 0,
        }
    }

    /// The number of bytes to send.
    pub fn len_bytes(&self) -> u64 {
        self.pieces.iter().map(Piece::len_bytes).sum()
    }

    /// Asks the client to wait for at least this long. Responses in some old versions have no place for that.
    pub fn raise_throttle_time(&mut self, ms: i32) {
        let at = self.throttle_time_at;
        if let Some(Piece::Vec(buf)) = self.pieces.first_mut()
            && let Some(field) = buf.get_mut(at..at + 4).filter(|_| at > 0)
        {
            let known = i32::from_be_bytes([field[0], field[1], field[2], field[3]]);
            field.copy_from_slice(&known.max(ms).to_be_bytes());
        }
    }
}

/// Puts the payload's pieces into the gaps of the encoded bytes.
fn interleave(head: &Bytes, gaps: &[Gap], payload: &mut Vec<Piece>) -> Vec<Piece> {
    let mut pieces = PIECES.take(gaps.len() + payload.len() + 1);
    let mut payload = payload.drain(..);
    let mut sent = 0;
    for gap in gaps.iter().filter(|gap| gap.len > 0) {
        if gap.at > sent {
            pieces.push(Piece::Bytes(head.slice(sent..gap.at)));
            sent = gap.at;
        }
        let mut filled = 0;
        while filled < gap.len {
            let Some(piece) = payload.next() else { break };
            filled += piece.len_bytes() as usize;
            pieces.push(piece);
        }
        debug_assert_eq!(filled, gap.len, "the payload fills its gap");
    }
    if sent < head.len() {
        pieces.push(Piece::Bytes(head.slice(sent..)));
    }
    pieces
}
