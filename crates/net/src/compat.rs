//! Released paths of items that have moved. Only other programs use them.

pub use ringlog_client::compat::leaders;
pub use ringlog_http::provider;
pub use ringlog_security::{kerberos, tls};

pub mod client {
    pub use ringlog_client::compat::{Answer, ClientError, check, check_with, open};
    pub use ringlog_client::{
        ANSWER_BYTES_MAX, Client, blocking, error_name, in_both_readings, session,
    };
}

pub mod http {
    pub use ringlog_http::client::{
        AnyError, Bytes, Limits, Method, Request, Response, StatusCode, Uri, header, host,
    };
    use std::sync::Arc;

    use ringlog_http::client::{HttpError, request as typed_request};

    /// Sends a request for an absolute URL on a new connection. It follows no redirect.
    pub fn send(
        request: Request<Bytes>,
        tls: Option<Arc<rustls::ClientConfig>>,
        limits: Limits,
    ) -> Result<Response<Bytes>, AnyError> {
        // Callers can downcast to the underlying errors.
        typed_request(request, tls, limits).map_err(|error| match error {
            HttpError::InvalidRequest(why) => why,
            HttpError::Connect(why) => why.into(),
            HttpError::Exchange(why) => why.into(),
            other => other.into(),
        })
    }
}
