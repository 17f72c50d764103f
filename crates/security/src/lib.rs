//! The security services that all kinds of connections share: Kafka listeners, HTTP servers and clients. `ringlog-auth` has the
//! pure logic, and this crate connects it to files and system libraries.
//!
//! | to see | look at |
//! | --- | --- |
//! | keystores, truststores and the configuration of rustls | [`tls`] |
//! | GSSAPI | [`kerberos`] |
//! | the writer of the audit log | [`audit`] |
//! | the environment variables that can change security settings | [`variables`] |
#![doc(hidden)]
#![forbid(unsafe_code)]

pub mod audit;
pub mod kerberos;
pub mod tls;
pub mod variables;

use ringlog_auth::{access, certificates, sasl};
use ringlog_base as base;
use ringlog_io::io;
use ringlog_metadata::{limits, metadata};
