//! Released paths of items that have moved. Only other programs use them.

pub use ringlog_http::rest::pool;

pub mod server {
    pub use ringlog_http::rest::{
        Answer, Answering, Arriving, Exchange, Handler, Payload, Port, Server,
    };
}

pub(crate) mod limits {
    pub use ringlog_http::limits::{
        ARRIVAL_MAX, FREE_BODY_BYTES, HEAD_BYTES_MAX, HELD_BYTES_MAX, IDLE_MAX, STALL_MAX,
    };
}
