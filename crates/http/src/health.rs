//! What the health pages of the admin port tell programs, in addition to their status.

use hyper::Response;

/// Marks the response of a broker that is not ready because the controllers have fenced it.
pub const FENCED_HEADER: (&str, &str) = ("ringlog-fenced", "true");

pub fn is_fenced<B>(response: &Response<B>) -> bool {
    let (name, value) = FENCED_HEADER;
    response.headers().get(name).is_some_and(|it| it == value)
}
