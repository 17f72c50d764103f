//! Reads the admin pages of a running Ringlog broker, also on a port with TLS and logins.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use clap::Args;
use ringlog_client::compat::ClientError;
use ringlog_http::client::{self, Bytes, HttpError, Response, header};
use ringlog_http::health;
use ringlog_http::provider;
use ringlog_security::tls::build_client_config;

use crate::metadata::config::{Listener, PeerSecurity, PeerTls};

/// A broker with a core that hangs answers within six seconds.
const TIME_LIMIT: Duration = Duration::from_secs(15);

/// The health pages need no core and no disk, so a broker that has started answers at once.
const HEALTH_TIME_LIMIT: Duration = Duration::from_secs(3);

/// A firewall may drop the connections to a port that the user has not named.
const GUESS_TIME_LIMIT: Duration = Duration::from_secs(1);

/// More than the largest page of a broker.
const PAGE_BYTES_MAX: usize = 256 << 20;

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
    /// The name by which the user knows the broker.
    server_host: String,
    security: PeerSecurity,
}

impl AdminArgs {
    /// The default is on the host of the first server. Commas separate the servers.
    pub fn beside(&self, servers: &str, security: PeerSecurity) -> Admin {
        self.on(first_host(servers), servers, security)
    }

    /// For a command that runs on the broker's host.
    pub fn local(&self, servers: &str, security: PeerSecurity) -> Admin {
        self.on("127.0.0.1", servers, security)
    }

    fn on(&self, default_host: &str, servers: &str, security: PeerSecurity) -> Admin {
        let default = || format!("{default_host}:{DEFAULT_PORT}");
        Admin {
            address: self.admin.clone().unwrap_or_else(default),
            is_named: self.admin.is_some(),
            server_host: first_host(servers).to_owned(),
            security,
        }
    }
}

fn first_host(servers: &str) -> &str {
    let first = servers.split(',').next().unwrap_or_default().trim();
    first.rsplit_once(':').map_or(first, |(host, _)| host)
}

/// The reasons why the page is missing.
#[derive(Debug, thiserror::Error)]
pub enum AdminError {
    #[error("{0}: start the broker, or name its admin address with --admin HOST:PORT")]
    Absent(ClientError),
    #[error("cannot query the admin port {address}: {why}")]
    Failed { address: String, why: String },
}

/// Whether a broker serves clients.
#[derive(PartialEq, Eq)]
pub(crate) enum Readiness {
    Ready,
    Fenced,
    StartingOrStopping,
}

impl Admin {
    /// The port may have less protection than the listener for clients. So the first request has none, and no password.
    pub fn metrics(&self) -> Result<String, AdminError> {
        let login = authorization(&self.security);
        let (tls, account) = (self.security.tls.as_ref(), login.as_deref());
        let get = |tls: Option<&PeerTls>, account| {
            let get_as = |name: &str| self.get(name, "/metrics", TIME_LIMIT, tls, account);
            // The port shows the certificate of a listener, which rarely names the loopback address.
            let response = match tls.is_some() && self.is_on_this_host() {
                true => get_as(&format!("{}:{DEFAULT_PORT}", self.server_host))
                    .or_else(|_| get_as(&self.address))?,
                false => get_as(&self.address)?,
            };
            let page = String::from_utf8_lossy(response.body()).into_owned();
            Ok::<_, AdminError>((response.status().as_u16(), page))
        };
        let answer = match get(None, None)? {
            (401 | 403, _) if tls.is_some() => get(tls, account)?,
            // Unlike SCRAM, HTTP shows the password to whoever has the port.
            (401, _) if account.is_some() && !self.is_named => {
                let why = "the port requires a password but does not use TLS, so the password would be sent in plain text: give the listener \
                           TLS. To send the password anyway, specify the port with --admin. Do that only on a trusted network";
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
        Ok(self.readiness()? == Readiness::Ready)
    }

    pub(crate) fn readiness(&self) -> Result<Readiness, AdminError> {
        let response = self.get(
            &self.address,
            "/health/ready",
            HEALTH_TIME_LIMIT,
            None,
            None,
        )?;
        match response.status().as_u16() {
            200 => Ok(Readiness::Ready),
            503 if response.body() == health::FENCED_BODY => Ok(Readiness::Fenced),
            503 => Ok(Readiness::StartingOrStopping),
            status => Err(self.failed(format!("HTTP status {status}"))),
        }
    }

    /// The image's variable has the address on which the broker listens, which is 0.0.0.0.
    fn is_on_this_host(&self) -> bool {
        let address = self.address.parse::<SocketAddr>();
        Listener::names_loopback(&self.address) || address.is_ok_and(|it| it.ip().is_unspecified())
    }

    /// The certificate must be valid for the host of `name`. The time limit applies to each read.
    fn get(
        &self,
        name: &str,
        path: &str,
        limit: Duration,
        tls: Option<&PeerTls>,
        authorization: Option<&str>,
    ) -> Result<Response<Bytes>, AdminError> {
        let to_connect = if self.is_named {
            limit
        } else {
            GUESS_TIME_LIMIT
        };
        let socket = ringlog_client::open(&self.address, to_connect)
            .map_err(|why| AdminError::Absent(why.into()))?;
        let exchange = || {
            let mut request = client::get(name, path)?;
            if let Some(value) = authorization {
                let value = value.parse().map_err(HttpError::invalid)?;
                request.headers_mut().insert(header::AUTHORIZATION, value);
            }
            let tls = tls
                .map(build_client_config)
                .transpose()
                .map_err(HttpError::invalid)?;
            client::request_over(socket, request, tls.map(Arc::new), limit, PAGE_BYTES_MAX)
        };
        exchange().map_err(|error| match error {
            HttpError::Timeout(_) => self.failed(format!(
                "it does not answer within {limit:?}, and may still be starting"
            )),
            HttpError::Exchange(why) if why.is_parse() || why.is_incomplete_message() => {
                self.failed("the answer is not HTTP")
            }
            error => self.failed(error),
        })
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

#[test]
fn a_fenced_broker_of_any_release_is_recognized() {
    use std::io::{BufRead, BufReader, Write};

    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let admin = Some(listener.local_addr().unwrap().to_string());
    std::thread::spawn(move || {
        let socket = listener.accept().unwrap().0;
        BufReader::new(&socket)
            .lines()
            .find(|line| line.as_ref().unwrap().is_empty());
        let response = "HTTP/1.1 503 Service Unavailable\r\n\r\nnot ready: the controllers have fenced this broker\n";
        (&socket).write_all(response.as_bytes()).unwrap();
    });
    let admin = AdminArgs { admin }.beside("", PeerSecurity::default());
    assert!(admin.readiness().unwrap() == Readiness::Fenced);
}
