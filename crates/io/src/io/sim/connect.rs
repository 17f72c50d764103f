//! Opens simulated connections. The port determines the host.

use std::io;
use std::time::Duration;

use super::alarm::sleep;
use super::listener::{self, RawConnection};
use super::{executor, wire};

/// Connects to a port, if the network allows that in time.
pub async fn connect(_host: &str, port: u16, timeout: Duration) -> io::Result<RawConnection> {
    let is_cut = || wire::is_cut(executor::host(), listener::host_of(port));
    if is_cut() {
        sleep(timeout).await;
    }
    match is_cut() {
        true => Err(io::ErrorKind::TimedOut.into()),
        false => listener::connect(port),
    }
}

/// The same for an address of the form `host:port`.
#[doc(hidden)]
pub async fn to(address: &str, timeout: Duration) -> io::Result<RawConnection> {
    let (host, port) = address.rsplit_once(':').unwrap_or_default();
    connect(host, port.parse().map_err(io::Error::other)?, timeout).await
}
