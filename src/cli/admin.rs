//! Reads the admin pages of a running Ringlog broker.

use std::io::{self, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::time::Duration;

use clap::Args;

use super::cluster::CommandError;

/// A broker with a core that hangs answers within six seconds.
const TIME_LIMIT: Duration = Duration::from_secs(15);

/// More than the largest page of a broker.
const PAGE_BYTES_MAX: u64 = 256 << 20;

#[derive(Clone, Debug, Args)]
pub struct AdminArgs {
    /// The admin address of the broker.
    #[arg(
        long,
        value_name = "HOST:PORT",
        default_value = "127.0.0.1:9644",
        env = "RINGLOG_ADMIN"
    )]
    admin: String,
}

impl AdminArgs {
    pub fn address(&self) -> &str {
        &self.admin
    }

    /// The body of a page. `limit` is for each attempt to connect, and for each read.
    pub fn page(&self, path: &str, limit: Duration) -> io::Result<String> {
        get(&self.admin, path, limit)
    }

    pub fn metrics(&self) -> Result<String, CommandError> {
        self.page("/metrics", TIME_LIMIT).map_err(|why| {
            let remedy = match why.kind() {
                io::ErrorKind::Unsupported => "read it with curl",
                _ => "start the broker, or name its address with --admin HOST:PORT",
            };
            CommandError::Usage(format!(
                "cannot read http://{}/metrics: {why}: {remedy}",
                self.admin
            ))
        })
    }
}

fn get(address: &str, path: &str, limit: Duration) -> io::Result<String> {
    let mut stream = Err(io::Error::other("the name has no address"));
    for address in address.to_socket_addrs()? {
        stream = stream.or_else(|_| TcpStream::connect_timeout(&address, limit));
    }
    let mut stream = stream?;
    stream.set_read_timeout(Some(limit))?;
    // With HTTP/1.0, the body comes in one piece, and ends with the connection.
    let request = format!("GET {path} HTTP/1.0\r\nHost: {address}\r\n\r\n");
    stream.write_all(request.as_bytes())?;
    let mut answer = String::new();
    stream.take(PAGE_BYTES_MAX).read_to_string(&mut answer)?;
    let (head, body) = answer.split_once("\r\n\r\n").unwrap_or_default();
    match head.split(' ').nth(1) {
        Some("200") => Ok(body.to_owned()),
        Some("401" | "403") => Err(io::Error::new(
            io::ErrorKind::Unsupported,
            "the port needs TLS or a login (ringlog.admin.listener.name), and this command has neither",
        )),
        Some("503") => Err(io::Error::new(
            io::ErrorKind::ResourceBusy,
            "HTTP status 503",
        )),
        Some(status) => Err(io::Error::other(format!("HTTP status {status:.3}"))),
        None => Err(io::Error::other("the answer is not plain HTTP")),
    }
}
