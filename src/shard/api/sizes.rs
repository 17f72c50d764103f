//! Limits how much one request may name. Its size decides for how long the core is busy, and how large the response is.
//!
//! Each kind of thing has its own bound. One setting raises them all in proportion, and one metric shows the nearest.

use crate::limits::{NAMED_BYTES_MAX, REQUEST_DECODED_BYTES_MAX, REQUEST_WATCHED_DIVISOR};
use crate::protocol::{DecodeError, DecodeFault, Message, Reader};
use crate::quota::limit::Limit;
use crate::shard::api::request::Request;
use crate::shard::api::response::Response;

/// The part of a response for one partition, without the name of its topic: mostly an error message.
const ANSWER_BYTES: usize = 64;

/// The advice for a client whose request is too large.
pub(crate) const ASK_FOR_FEWER: &str =
    "ask for fewer at once, or raise ringlog.request.decoded.max.bytes";

/// Counts one kind of thing in a request.
pub(crate) struct Tally<'a> {
    request: &'a Request,
    /// The bound with the default of the setting.
    default_max: usize,
    count: usize,
    fits: bool,
}

impl Tally<'_> {
    /// Returns false from the first excess on.
    pub(crate) fn add(&mut self, more: usize) -> bool {
        self.count += more;
        self.fits = self.fits && self.request.may_have(self.count, self.default_max);
        self.fits
    }
}

impl Request {
    /// Decodes the body as the message of its API key.
    pub fn decode<'a, M: Message<'a>>(&'a self) -> Result<M, DecodeError> {
        let mut reader = self.reader(REQUEST_DECODED_BYTES_MAX / REQUEST_WATCHED_DIVISOR);
        match M::decode(&mut reader, self.header.api_version) {
            Err(error) if error.fault == DecodeFault::Budget => self.decode_large(),
            decoded => decoded,
        }
    }

    #[cold]
    fn decode_large<'a, M: Message<'a>>(&'a self) -> Result<M, DecodeError> {
        let max = self.held.hub().config().limit(Limit::Request);
        let mut reader = self.reader(max);
        let decoded = M::decode(&mut reader, self.header.api_version);
        let is_refused = matches!(&decoded, Err(error) if error.fault == DecodeFault::Budget);
        self.note_size(max - reader.budget_bytes(), !is_refused);
        decoded
    }

    fn reader(&self, budget_bytes: usize) -> Reader<'_> {
        let body = self.frame.get(self.body_at..).unwrap_or_default();
        Reader::of_request(body, &self.lossy).within(budget_bytes)
    }

    /// True if the request may have so many of a thing whose bound is `default_max` with the default of the setting.
    pub(crate) fn may_have(&self, count: usize, default_max: usize) -> bool {
        if count <= default_max / REQUEST_WATCHED_DIVISOR {
            return true;
        }
        let bytes = count.saturating_mul(REQUEST_DECODED_BYTES_MAX);
        let bytes = bytes.div_ceil(default_max);
        let fits = bytes <= self.held.hub().config().limit(Limit::Request);
        self.note_size(bytes, fits);
        fits
    }

    /// The same for things that a handler finds step by step.
    pub(crate) fn tally(&self, default_max: usize) -> Tally<'_> {
        Tally {
            request: self,
            default_max,
            count: 0,
            fits: true,
        }
    }

    /// Checks the names of topics, each with its number of partitions. Handlers compare a topic's name, or repeat it in a
    /// message, for each of its partitions.
    ///
    /// # Errors
    /// The connection must be closed, because the request would stop the core for seconds, or use up the memory.
    pub(crate) fn check_named<'a>(
        &self,
        topics: impl Iterator<Item = (&'a str, usize)>,
    ) -> Result<(), Response> {
        let bytes = topics.map(|(name, partitions)| (name.len() + ANSWER_BYTES) * partitions);
        match self.may_have(bytes.sum(), NAMED_BYTES_MAX) {
            true => Ok(()),
            false => Err(Response::close(format!(
                "the request names too many partitions: {ASK_FOR_FEWER}"
            ))),
        }
    }

    fn note_size(&self, bytes: usize, is_allowed: bool) {
        let mut requests = self.held.hub().refusals.requests.borrow_mut();
        requests.note(bytes, is_allowed, &self.peer.principal().into());
    }
}
