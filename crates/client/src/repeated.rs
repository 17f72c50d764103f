//! How a Ringlog broker tells Ringlog's own clients that it has sent their request to a controller more than once.
//!
//! The response then comes from the last attempt, and an error such as TOPIC_ALREADY_EXISTS may be the effect of an earlier one. The
//! mark is an empty tagged field in the response header (KIP-482), which older versions of these clients skip.

/// The client id of the command line.
pub(crate) const CLI_ID: &str = "ringlog-cli";
/// The client id of the console.
pub const CONSOLE_ID: &str = "ringlog-console";

/// The position of the tagged fields in a response header, after the correlation id.
const TAGS_AT: usize = 4;

/// One field with the tag 10,000, far from Kafka's tags, and the size 0.
const MARK: [u8; 4] = [1, 0x90, 0x4e, 0];

/// Marks a response of a flexible version, which is given without its length. Responses to other clients stay as they are.
pub fn mark(response: &mut Vec<u8>, client_id: Option<&str>) {
    if matches!(client_id, Some(CLI_ID | CONSOLE_ID)) && response.get(TAGS_AT) == Some(&0) {
        *response = [&response[..TAGS_AT], &MARK[..], &response[TAGS_AT + 1..]].concat();
    }
}

/// True if this response header has the mark.
pub(crate) fn is_marked(header: &[u8]) -> bool {
    header.get(TAGS_AT..) == Some(&MARK[..])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::messages::CreateTopicsRequest;
    use crate::protocol::{Reader, decode_header_for};

    #[test]
    fn only_ringlogs_clients_get_the_mark() {
        for (client_id, expected) in [
            (Some(CLI_ID), true),
            (Some(CONSOLE_ID), true),
            (Some("adminclient-1"), false),
            (None, false),
        ] {
            let mut response = vec![0, 0, 0, 7, 0, 42];
            mark(&mut response, client_id);
            let mut reader = Reader::new(&response);
            let id = decode_header_for::<CreateTopicsRequest<'_>>(&mut reader, 7).unwrap();
            let (header, body) = response.split_at(reader.position());
            assert_eq!((id, is_marked(header), body), (7, expected, &[42][..]));
        }
    }
}
