//! Reads the admin pages of a running Ringlog broker, also on a port with TLS and logins.

use std::io;
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use clap::Args;

use crate::metadata::config::{PeerSecurity, PeerTls};
use crate::net::client::blocking::{Patience, Stream};
use crate::net::client::{self, ClientError};
use crate::net::provider;

/// A broker with a core that hangs answers within six seconds.
const TIME_LIMIT: Duration = Duration::from_secs(15);

/// The health pages need no core and no disk, so a broker that has started answers at once.
const HEALTH_TIME_LIMIT: Duration = Duration::from_secs(3);

/// A firewall may drop the connections to a port that the user has not named.
const GUESS_TIME_LIMIT: Duration = Duration::from_secs(1);

/// More than the largest page of a broker.
const PAGE_BYTES_MAX: u64 = 256 << 20;

const DEFAULT_PORT: u16 = 9644;

#[derive(Clone, Debug, Args)]
pub struct AdminArgs {
    /// The address of a Ringlog broker's admin port [default: 127.0.0.1:9644].
    #[arg(long, value_name = "HOST:PORT", env = "RINGLOG_ADMIN")]
    admin: Option<String>,
}

/// An admin port, and how to log in there.
pub struct Admin {
    pub address: String,
    /// False if the address is the default.
    pub is_named: bool,
    security: PeerSecurity,
}

impl AdminArgs {
    /// The default is on the host of the first server. Commas separate the servers.
    pub fn beside(&self, servers: &str, security: PeerSecurity) -> Admin {
        let first = servers.split(',').next().unwrap_or_default().trim();
        let host = first.rsplit_once(':').map_or(first, |(host, _)| host);
        let default = || format!("{host}:{DEFAULT_PORT}");
        Admin {
            address: self.admin.clone().unwrap_or_else(default),
            is_named: self.admin.is_some(),
            security,
        }
    }
}

/// The reasons why the page is missing.
#[derive(Debug, thiserror::Error)]
pub enum AdminError {
    #[error("{0}: start the broker, or name its admin address with --admin HOST:PORT")]
    Absent(ClientError),
    #[error("cannot ask the admin port {address}: {why}")]
    Failed { address: String, why: String },
}

impl Admin {
    /// The port may have less protection than the listener for clients. So the first request has none, and no password.
    pub fn metrics(&self) -> Result<String, AdminError> {
        let login = authorization(&self.security);
        let (tls, account) = (self.security.tls.as_ref(), login.as_deref());
        let get = |tls, account| self.get(("/metrics", TIME_LIMIT), tls, account);
        let answer = match get(None, None)? {
            (401 | 403, _) if tls.is_some() => get(tls, account)?,
            // Unlike SCRAM, HTTP shows the password to whoever has the port.
            (401, _) if account.is_some() && !self.is_named => {
                let why = "the port wants the password without TLS, so the network could read it: set ringlog.admin.listener.name \
                           to a listener with TLS. Only on a trusted network, name the port with --admin to send it anyway";
                return Err(self.failed(why));
            }
            (401, _) if account.is_some() => get(None, account)?,
            answer => answer,
        };
        match answer {
            (200, page) => Ok(page),
            (401, _) if account.is_some() => Err(self.failed("the user or its password is wrong")),
            (status @ (401 | 403), why) => Err(self.failed(format!(
                "{:.200} (HTTP status {status}): see --command-config",
                why.trim()
            ))),
            (status, _) => Err(self.failed(format!("HTTP status {status}"))),
        }
    }

    /// True if the broker serves clients.
    pub fn is_ready(&self) -> Result<bool, AdminError> {
        Ok(self.why_not_ready()?.is_none())
    }

    /// The broker's own words, if it does not.
    pub(crate) fn why_not_ready(&self) -> Result<Option<String>, AdminError> {
        match self.get(("/health/ready", HEALTH_TIME_LIMIT), None, None)? {
            (200, _) => Ok(None),
            (503, why) => Ok(Some(why)),
            (status, _) => Err(self.failed(format!("HTTP status {status}"))),
        }
    }

    /// The status and the body of a page. The limit is for each read.
    fn get(
        &self,
        (path, limit): (&str, Duration),
        tls: Option<&PeerTls>,
        authorization: Option<&str>,
    ) -> Result<(u16, String), AdminError> {
        let to_connect = match self.is_named {
            true => limit,
            false => GUESS_TIME_LIMIT,
        };
        let socket = client::open(&self.address, to_connect).map_err(AdminError::Absent)?;
        let login = authorization.map(|it| format!("Authorization: {it}\r\n"));
        // With HTTP/1.0, the body comes in one piece, and ends with the connection.
        let request = format!(
            "GET {path} HTTP/1.0\r\nHost: {}\r\n{}\r\n",
            self.address,
            login.unwrap_or_default()
        );
        let exchange = || -> io::Result<String> {
            let mut stream = Stream::new(socket, &self.address, tls, Patience::of(limit))?;
            stream.send(request.as_bytes())?;
            let page = stream.read_up_to(PAGE_BYTES_MAX, Patience::of(limit))?;
            io::read_to_string(page.as_slice())
        };
        let answer = exchange().map_err(|why| match why.kind() {
            io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut => self.failed(format!(
                "it does not answer within {limit:?}, and may still be starting"
            )),
            _ => self.failed(why),
        })?;
        let (head, body) = answer.split_once("\r\n\r\n").unwrap_or_default();
        let status = head.split(' ').nth(1).and_then(|it| it.parse().ok());
        let status = status.ok_or_else(|| self.failed("the answer is not HTTP"))?;
        Ok((status, body.to_owned()))
    }

    fn failed(&self, why: impl ToString) -> AdminError {
        AdminError::Failed {
            address: self.address.clone(),
            why: why.to_string(),
        }
    }
}

/// The value of HTTP's header for a login. No port takes tickets of Kerberos.
pub(crate) fn authorization(security: &PeerSecurity) -> Option<String> {
    if let Some(token) = provider::token(security) {
        return Some(format!("Bearer {}", token.0));
    }
    let account = security
        .account
        .as_ref()
        .filter(|it| it.kerberos.is_none())?;
    let both = format!("{}:{}", account.user, account.password.0);
    Some(format!("Basic {}", BASE64_STANDARD.encode(both)))
}
