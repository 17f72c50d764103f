//! Request and response headers, and complete frames of both.

use super::frame::LENGTH_BYTES;
use super::{ApiKey, DecodeError, EncodeError, Encoded, Message, Reader, Writer};

/// The header of a request, versions 1 and 2.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct RequestHeader<'a> {
    /// The key of the API, which may be unsupported.
    pub api_key: i16,
    /// The version, which may be unsupported.
    pub api_version: i16,
    /// The response has the same correlation id.
    pub correlation_id: i32,
    /// The client's name (`client.id`).
    pub client_id: Option<&'a str>,
}

impl<'a> RequestHeader<'a> {
    /// Reads the header. The reader is then at the body.
    ///
    /// An unsupported version is no error here, because ApiVersions must answer it. As in Kafka, the first flexible
    /// version determines the form of the header. The client id has the old form even in a flexible header (KIP-482).
    pub fn decode(r: &mut Reader<'a>) -> Result<RequestHeader<'a>, DecodeError> {
        let header = RequestHeader {
            api_key: r.i16()?,
            api_version: r.i16()?,
            correlation_id: r.i32()?,
            client_id: client_id(r)?,
        };
        if header.is_flexible() {
            r.skip_tagged_fields()?;
        }
        Ok(header)
    }

    /// Encodes the header of a request that this broker passes on, without the length before it.
    #[doc(hidden)]
    pub fn encode(&self) -> Result<Vec<u8>, EncodeError> {
        let mut w = Writer::new();
        w.i16(self.api_key);
        w.i16(self.api_version);
        w.i32(self.correlation_id);
        w.nullable_string(false, self.client_id)?;
        if self.is_flexible() {
            w.uvarint(0);
        }
        Ok(w.into_bytes())
    }

    fn is_flexible(&self) -> bool {
        ApiKey::from_code(self.api_key).is_some_and(|api| api.is_flexible(self.api_version))
    }
}

/// Reads the client's name. Kafka accepts any bytes. Here, a name that is not UTF-8 counts as empty.
fn client_id<'a>(r: &mut Reader<'a>) -> Result<Option<&'a str>, DecodeError> {
    let Ok(len) = usize::try_from(r.i16()?) else {
        return Ok(None);
    };
    let name = r.take(len)?;
    Ok(Some(std::str::from_utf8(name).unwrap_or_default()))
}

/// Reads the header of a response to `api` in `version`: its correlation id. The reader is then at the body.
pub fn decode_response_header(
    r: &mut Reader<'_>,
    api: ApiKey,
    version: i16,
) -> Result<i32, DecodeError> {
    let correlation_id = r.i32()?;
    if has_flexible_response_header(api.code(), api.is_flexible(version)) {
        r.skip_tagged_fields()?;
    }
    Ok(correlation_id)
}

/// The same for the response to a request of the type `Q`, which may belong to an API that only controllers have.
pub fn decode_header_for<'a, Q: Message<'a>>(
    r: &mut Reader<'_>,
    version: i16,
) -> Result<i32, DecodeError> {
    let correlation_id = r.i32()?;
    let api_key = Q::API_KEY.expect("a request belongs to an API");
    if has_flexible_response_header(api_key, is_flexible::<Q>(version)) {
        r.skip_tagged_fields()?;
    }
    Ok(correlation_id)
}

/// Encodes a complete response frame. Its length includes the gaps, which the sender fills.
pub fn encode_response<'a, M: Message<'a>>(
    correlation_id: i32,
    version: i16,
    message: &M,
) -> Result<Encoded, EncodeError> {
    // Room for the usual answer about one partition, which would otherwise grow four times.
    encode_response_with(Writer::with_capacity(128), correlation_id, version, message)
}

/// The same with an empty writer that the caller provides.
#[doc(hidden)]
pub fn encode_response_with<'a, M: Message<'a>>(
    mut w: Writer,
    correlation_id: i32,
    version: i16,
    message: &M,
) -> Result<Encoded, EncodeError> {
    let api_key = M::API_KEY.expect("a response belongs to an API");
    w.raw(&[0; LENGTH_BYTES]);
    w.i32(correlation_id);
    if has_flexible_response_header(api_key, is_flexible::<M>(version)) {
        w.uvarint(0);
    }
    message.encode(&mut w, version)?;
    w.patch_length(0)?;
    Ok(w.finish())
}

/// Encodes the header of a request without a client id, and without the length before it.
pub fn encode_header(api: ApiKey, version: i16, correlation_id: i32) -> Vec<u8> {
    let header = RequestHeader {
        api_key: api.code(),
        api_version: version,
        correlation_id,
        client_id: None,
    };
    header.encode().expect("only a client id can be too long")
}

/// Encodes a complete request frame, for clients.
pub fn encode_request<'a, M: Message<'a>>(
    correlation_id: i32,
    client_id: Option<&str>,
    version: i16,
    message: &M,
) -> Result<Encoded, EncodeError> {
    let api_key = M::API_KEY.expect("a request belongs to an API");
    let mut w = Writer::new();
    w.raw(&[0; LENGTH_BYTES]);
    w.i16(api_key);
    w.i16(version);
    w.i32(correlation_id);
    w.nullable_string(false, client_id)?;
    if is_flexible::<M>(version) {
        w.uvarint(0);
    }
    message.encode(&mut w, version)?;
    w.patch_length(0)?;
    Ok(w.finish())
}

fn is_flexible<'a, M: Message<'a>>(version: i16) -> bool {
    M::FIRST_FLEXIBLE.is_some_and(|first| version >= first)
}

/// True if the response header is flexible. The header of ApiVersions never is: a client that asks for an unsupported
/// version must still be able to read the response (KIP-511).
fn has_flexible_response_header(api_key: i16, flexible: bool) -> bool {
    flexible && api_key != ApiKey::ApiVersions.code()
}

#[cfg(test)]
mod tests;
