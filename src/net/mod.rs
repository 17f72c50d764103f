//! Connections that Ringlog opens, and their protection: a client for any broker, TLS, Kerberos, and identity providers.

pub(crate) mod client;
pub(crate) mod kerberos;
pub mod provider;
pub mod tls;
pub(crate) mod users;
