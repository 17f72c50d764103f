//! Authentication and authorization of HTTP requests. Each port uses the certificate and the users of one Kafka listener, by default
//! of the strictest.
//!
//! A handler takes a [`Caller`] as an argument, and calls [`Caller::authorize`].

mod error;

use std::fmt::Display;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use ringlog_security::audit::{Audit, Decisions};
use ringlog_security::tls::in_use;
use rustls::ServerConfig;
use tokio::net::TcpStream;
use tokio::sync::{Semaphore, watch};
use tokio::task::spawn_blocking;
use tokio::time::sleep;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use crate::access::{Access, CLUSTER, Client, Operation, Principal, ResourceType};
use crate::audit::{Actor, Event};
use crate::base::lock;
use crate::certificates::{Rules, subject};
use crate::io::tls::faults::explained;
use crate::limits::ADMIN_REFUSAL_LOG_MS_MIN;
use crate::metadata::ClusterImage;
use crate::metadata::config::{BrokerConfig, ListenerSecurity, Logins};
use crate::protocol::ApiKey;
use crate::provider;
use crate::sasl::client::Account;
use crate::sasl::http::{Authorization, Basic, token_account};
use crate::sasl::{Mechanism, is_equal_secret};
use error::CredentialError;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Port {
    Admin,
    Service(&'static str),
    Fixed(&'static str),
}

/// The security settings of one port.
pub struct Gate {
    port: Port,
    image: watch::Receiver<Arc<ClusterImage>>,
    /// The TLS settings of a port without a listener.
    fixed_tls: Option<Arc<ServerConfig>>,
    /// Only one password is checked at a time, because that uses a whole core.
    derivations: Arc<Semaphore>,
    last_logged: Mutex<Option<Instant>>,
    audit: Option<Arc<Audit>>,
}

/// The connection of a request. The server adds it to each one.
#[derive(Clone)]
pub struct Origin {
    pub gate: Arc<Gate>,
    pub address: SocketAddr,
    pub is_encrypted: bool,
    /// The client's certificate, if it has shown a trusted one.
    pub certificate: Option<Arc<[u8]>>,
    pub last_login: Arc<Mutex<Option<KnownPassword>>>,
}

/// A user, and the account with which it could log in at the listener.
type Login = (Principal, Option<Account>);

/// The last login on a connection. Only a login that differs from it goes to the audit log.
pub struct KnownPassword {
    /// Empty for a certificate.
    header: HeaderValue,
    /// A password is checked again after each change of the cluster's state. `None` for a token, which may expire at any time.
    version: Option<i64>,
    login: Login,
}

/// The client of a request, which has logged in if the port asks for that.
#[derive(Clone)]
pub struct Caller {
    pub principal: Arc<Principal>,
    /// The password or the token, as the listener takes it.
    pub account: Option<Account>,
    /// True if the caller has proven to be on this host. A loopback address is no proof, because a reverse proxy has one too.
    pub is_local: bool,
    origin: Origin,
    /// The cluster's state at the time of the request.
    pub image: Arc<ClusterImage>,
}

/// The answer to a request that is not served.
pub enum Denied {
    /// The port has TLS, but the request came without.
    Unencrypted,
    /// The client has not logged in. It can do so with a password, with a token, or with both.
    Unknown { passwords: bool, tokens: bool },
    /// No ACL allows the request.
    Forbidden(String),
}

/// Logs the address of the console, and a warning if the port is not safe there.
pub fn announce(config: &BrokerConfig, mut address: SocketAddr) {
    if let Some(warning) = warning(config, address) {
        tracing::warn!(target: "ringlog::control::gate", "{warning}");
    }
    if address.ip().is_unspecified() {
        address.set_ip(Ipv4Addr::LOCALHOST.into());
    }
    let has_tls = config.admin_security().is_some_and(|it| it.tls.is_some());
    let scheme = if has_tls { "https" } else { "http" };
    let listener = config.admin_listener();
    tracing::info!(target: "ringlog::control::gate", listener, "the console is at {scheme}://{address}");
}

/// What is wrong with the port at this address, in one line.
fn warning(config: &BrokerConfig, address: SocketAddr) -> Option<String> {
    let security = config.admin_security();
    let has = |quality: fn(&ListenerSecurity) -> bool| security.is_some_and(quality);
    let danger = if has(ListenerSecurity::has_only_kerberos) {
        "takes no Kerberos tickets, so nobody can use the console, and the metrics need ringlog.admin.metrics.public=true: add \
         SCRAM to a listener"
    } else if address.ip().to_canonical().is_loopback() {
        return None;
    } else if !has(ListenerSecurity::requires_authentication) {
        "has no authentication, so everyone who reaches it can read what User:ANONYMOUS may see of the metrics, topics, groups \
         and settings: use a listener with SASL_SSL"
    } else if !has(|it| it.tls.is_some()) {
        "has no TLS, so anyone on the network can read the passwords and tokens that are sent to it: use a listener with SASL_SSL"
    } else {
        return None;
    };
    Some(format!("the admin port {address} {danger}"))
}

impl Gate {
    pub fn of_admin_port(
        image: watch::Receiver<Arc<ClusterImage>>,
        audit: Option<Arc<Audit>>,
    ) -> Gate {
        Gate::new(Port::Admin, None, image, audit)
    }

    /// The gate of the `registry` or the `proxy`. Its sockets decide on TLS.
    pub fn of_service(
        name: &'static str,
        image: watch::Receiver<Arc<ClusterImage>>,
        audit: Option<Arc<Audit>>,
    ) -> Gate {
        Gate::new(Port::Service(name), None, image, audit)
    }

    /// A gate without users or ACLs, whose TLS settings never change. Everyone who completes the handshake is admitted.
    pub fn with_fixed_tls(name: &'static str, tls: Option<ServerConfig>) -> Gate {
        let image = watch::channel(Arc::new(ClusterImage::empty(Arc::default()))).1;
        Gate::new(Port::Fixed(name), tls, image, None)
    }

    fn new(
        port: Port,
        tls: Option<ServerConfig>,
        image: watch::Receiver<Arc<ClusterImage>>,
        audit: Option<Arc<Audit>>,
    ) -> Gate {
        Gate {
            port,
            image,
            fixed_tls: tls.map(Arc::new),
            derivations: Arc::new(Semaphore::new(1)),
            last_logged: Mutex::default(),
            audit,
        }
    }

    /// The settings for a new connection with TLS. `None` if the port has no TLS.
    pub fn tls(&self) -> Option<Arc<ServerConfig>> {
        match self.port.listener(self.image().settings()) {
            Some(listener) => in_use::server(listener).map(|it| it.config),
            None => self.fixed_tls.clone(),
        }
    }

    pub(crate) fn image(&self) -> Arc<ClusterImage> {
        self.image.borrow().clone()
    }

    /// Checks the header of a request.
    async fn log_in(
        &self,
        header: &HeaderValue,
        logins: &Logins,
        image: &Arc<ClusterImage>,
    ) -> Result<Login, CredentialError> {
        let parsed = Authorization::parse(header.as_bytes());
        match parsed.ok_or(CredentialError::MalformedHeader)? {
            Authorization::Basic(basic) => match self.knows(&basic, logins, image).await {
                Some(mechanism) => {
                    Ok((Principal::user(&basic.user), Some(basic.account(mechanism))))
                }
                None => Err(CredentialError::WrongPassword { user: basic.user }),
            },
            Authorization::Bearer(token) => {
                let tokens = logins.tokens.as_ref();
                let tokens = tokens.ok_or(CredentialError::TokensNotOffered)?;
                provider::await_key(tokens, &token.0, sleep).await;
                let identity = provider::validate(tokens, &token.0);
                let identity = identity.map_err(CredentialError::InvalidToken)?;
                let account = token_account(&identity.user, &token);
                let principal = Principal::user(&identity.user).in_groups(identity.groups);
                Ok((principal, Some(account)))
            }
        }
    }

    /// The first of the listener's mechanisms for which the password is right.
    async fn knows(
        &self,
        basic: &Basic,
        logins: &Logins,
        image: &Arc<ClusterImage>,
    ) -> Option<Mechanism> {
        if basic.is_among(&logins.passwords) {
            return Some(Mechanism::Plain);
        }
        let turn = self.derivations.clone().acquire_owned().await.ok()?;
        let (basic, image, offered) = (basic.clone(), image.clone(), logins.mechanisms.clone());
        let fits = spawn_blocking(move || {
            let _turn = turn;
            offered.iter().map(|it| it.0).find(|mechanism| {
                let Mechanism::Scram(hash) = *mechanism else {
                    return false;
                };
                let decoy = image.decoy(hash, &basic.user);
                basic.fits(
                    hash,
                    image.credential(hash.code(), &basic.user),
                    Some(&decoy),
                )
            })
        });
        fits.await.ok()?
    }

    /// Logs a failed login, but not so often that strangers can fill the log.
    fn log_refusal(&self, host: IpAddr, why: &str) {
        let mut last = lock(&self.last_logged);
        let pause = Duration::from_millis(ADMIN_REFUSAL_LOG_MS_MIN);
        if last.is_none_or(|last| last.elapsed() >= pause) {
            *last = Some(Instant::now());
            tracing::info!(target: "ringlog::control::gate", %host, "authentication on the {} port failed: {why}", self.port.name());
        }
    }
}

impl Port {
    /// Its name in the audit log. The names of listeners are in upper case.
    fn name(self) -> &'static str {
        match self {
            Port::Admin => "admin",
            Port::Service(name) | Port::Fixed(name) => name,
        }
    }

    /// The listener whose protection the port has. A change of the settings can make another listener the strictest.
    fn listener(self, config: &BrokerConfig) -> Option<&str> {
        match self {
            Port::Admin => config.admin_listener(),
            Port::Service(name) => config.service_listener(name),
            Port::Fixed(_) => None,
        }
    }

    fn security(self, config: &BrokerConfig) -> Option<&Arc<ListenerSecurity>> {
        config.security(self.listener(config)?)
    }
}

impl Origin {
    /// Completes the handshake of a new connection, and notes the client's certificate.
    pub(crate) async fn shake_hands(
        &mut self,
        tls: Arc<ServerConfig>,
        stream: TcpStream,
    ) -> std::io::Result<TlsStream<TcpStream>> {
        let stream = TlsAcceptor::from(tls)
            .accept(stream)
            .await
            .map_err(explained);
        let stream = stream.inspect_err(|why| self.record_login("TLS", Err(why)))?;
        let chain = stream.get_ref().1.peer_certificates().unwrap_or_default();
        self.certificate = chain.first().map(|own| Arc::from(&own[..]));
        self.is_encrypted = true;
        Ok(stream)
    }

    async fn login(&self, headers: &HeaderMap, image: &Arc<ClusterImage>) -> Result<Login, Denied> {
        let Some(security) = self.gate.port.security(image.settings()) else {
            return Ok((Principal::anonymous(), None));
        };
        if security.tls.is_some() && !self.is_encrypted && self.gate.port == Port::Admin {
            return Err(Denied::Unencrypted);
        }
        let Some(logins) = &security.logins else {
            return self.certified(security);
        };
        let has_password =
            |it: &(Mechanism, i64)| matches!(it.0, Mechanism::Plain | Mechanism::Scram(_));
        let unknown = || Denied::Unknown {
            passwords: logins.mechanisms.iter().any(has_password),
            tokens: logins.tokens.is_some(),
        };
        let header = headers.get(header::AUTHORIZATION).ok_or_else(unknown)?;
        if let Some(known) = &*self.last_login()
            && known.version == Some(image.version())
            && is_equal_secret(known.header.as_bytes(), header.as_bytes())
        {
            return Ok(known.login.clone());
        }
        let why = match self.gate.log_in(header, logins, image).await {
            Ok(login) => {
                let is_token = |it: &Account| it.mechanism == Mechanism::OAuthBearer;
                let version = (!login.1.as_ref().is_some_and(is_token)).then(|| image.version());
                return Ok(self.admit("HTTP", header.clone(), version, login));
            }
            Err(why) => why.to_string(),
        };
        self.record_login("HTTP", Err(&why));
        self.gate.log_refusal(self.address.ip(), &why);
        let delay_ms = image.settings().connection_failed_authentication_delay_ms;
        sleep(Duration::from_millis(delay_ms.max(0).unsigned_abs())).await;
        Err(unknown())
    }

    fn admit(
        &self,
        mechanism: &str,
        header: HeaderValue,
        version: Option<i64>,
        login: Login,
    ) -> Login {
        let mut last = self.last_login();
        if last
            .as_ref()
            .is_none_or(|it| it.header != header || it.login.0 != login.0)
        {
            self.record_login(mechanism, Ok(&login.0));
        }
        last.insert(KnownPassword {
            header,
            version,
            login,
        })
        .login
        .clone()
    }

    fn last_login(&self) -> MutexGuard<'_, Option<KnownPassword>> {
        lock(&self.last_login)
    }

    /// The user of the client's certificate, as on a listener with SSL.
    fn certified(&self, security: &ListenerSecurity) -> Result<Login, Denied> {
        let (Some(tls), Some(certificate)) = (&security.tls, &self.certificate) else {
            // The handshake may have had older settings.
            if security.requires_certificates() {
                let why = "this port requires a client certificate".to_owned();
                return Err(Denied::Forbidden(why));
            }
            return Ok((Principal::anonymous(), None));
        };
        // As on a listener, the rules are those at the start of the connection.
        if let Some(known) = &*self.last_login() {
            return Ok(known.login.clone());
        }
        let subject = subject(certificate).unwrap_or_default();
        let user = tls
            .rules
            .parse::<Rules>()
            .ok()
            .and_then(|it| it.user(&subject));
        let Some(user) = user else {
            let why = format!("no rule in ssl.principal.mapping.rules matches {subject}");
            self.record_login("TLS", Err(&why));
            return Err(Denied::Forbidden(why));
        };
        let login = (Principal::user(&user), None);
        Ok(self.admit("TLS", HeaderValue::from_static(""), None, login))
    }

    /// Puts a login into the audit log, or the reason why it has failed.
    fn record_login(&self, mechanism: &str, login: Result<&Principal, &dyn Display>) {
        if let Some(audit) = &self.gate.audit {
            let actor = self.actor(login.ok().cloned().map(Arc::new));
            let failure = login.err().map(ToString::to_string);
            audit.record(&actor, &Event::login(mechanism, failure.as_deref()));
        }
    }

    fn actor(&self, principal: Option<Arc<Principal>>) -> Actor {
        Actor {
            principal,
            host: self.address.ip().to_canonical().to_string(),
            port: self.address.port(),
            listener: self.gate.port.name().into(),
            client_id: None,
        }
    }
}

impl<S: Sync> FromRequestParts<S> for Caller {
    type Rejection = Denied;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Caller, Denied> {
        Caller::of(parts).await
    }
}

impl Caller {
    /// Checks the login of a request.
    pub(crate) async fn of(request: &Parts) -> Result<Caller, Denied> {
        let caller = Caller::anonymous(request);
        let login = caller.origin.login(&request.headers, &caller.image);
        let (principal, account) = login.await?;
        Ok(Caller {
            principal: Arc::new(principal),
            account,
            ..caller
        })
    }

    /// For a page that needs no login.
    pub(crate) fn anonymous(request: &Parts) -> Caller {
        let origin = request.extensions.get::<Origin>().cloned();
        let origin = origin.expect("the server adds it to each request");
        Caller {
            principal: Arc::new(Principal::anonymous()),
            account: None,
            is_local: false,
            image: origin.gate.image(),
            origin,
        }
    }

    /// The listener whose users the port had at the time of the request.
    pub fn listener(&self) -> Option<&str> {
        self.origin.gate.port.listener(self.image.settings())
    }

    /// Puts something that the caller did into the audit log.
    #[doc(hidden)]
    pub fn record(&self, event: &Event) {
        if let Some(audit) = &self.origin.gate.audit {
            audit.record(&self.origin.actor(Some(self.principal.clone())), event);
        }
    }

    #[doc(hidden)]
    pub fn is_encrypted(&self) -> bool {
        self.origin.is_encrypted
    }

    /// True if a password, a token or a certificate has shown who this is.
    pub fn has_login(&self) -> bool {
        *self.principal != Principal::anonymous()
    }

    pub fn host(&self) -> IpAddr {
        self.origin.address.ip().to_canonical()
    }

    /// Checks the permission for pages about the whole broker.
    pub fn describes_cluster(&self) -> Result<(), Denied> {
        let api = ApiKey::DescribeCluster;
        self.authorize(api, Operation::Describe, ResourceType::Cluster, CLUSTER)
    }

    /// The caller's permissions. `api` is the request of Kafka's protocol that does the same, for the audit log.
    pub fn access(&self, api: ApiKey) -> Access {
        let (image, principal) = (&self.image, self.principal.clone());
        let authorizer = image.settings().authorizer.as_ref();
        let host = self.origin.address.ip();
        let mut client = authorizer.map(|it| Client::new(it, image.acls(), principal, host));
        if let Some(client) = &mut client
            && self.host().is_loopback()
            && !self.is_local
        {
            client.doubt_host();
        }
        if let (Some(client), Some(audit)) = (&mut client, &self.origin.gate.audit) {
            client.watch(Box::new(Decisions {
                audit: audit.clone(),
                actor: self.origin.actor(Some(self.principal.clone())),
                is_broker: false,
                recent: Mutex::default(),
            }));
        }
        Access::new(client.map(Arc::new), api)
    }

    /// Checks an operation by the same ACLs as on the listeners.
    pub fn authorize(
        &self,
        api: ApiKey,
        operation: Operation,
        resource: ResourceType,
        name: &str,
    ) -> Result<(), Denied> {
        let checked = self.access(api).check(operation, resource, name);
        checked.map_err(|_| {
            let principal = &self.principal;
            Denied::Forbidden(format!(
                "{principal} lacks the permission {operation:?} on {resource:?} {name}"
            ))
        })
    }
}

impl IntoResponse for Denied {
    fn into_response(self) -> Response {
        match self {
            Denied::Unencrypted => {
                (StatusCode::FORBIDDEN, "this page needs https\n").into_response()
            }
            Denied::Forbidden(why) => (StatusCode::FORBIDDEN, why + "\n").into_response(),
            Denied::Unknown { passwords, tokens } => {
                let headers = challenges(passwords, tokens);
                (
                    StatusCode::UNAUTHORIZED,
                    headers,
                    "this page requires authentication\n",
                )
                    .into_response()
            }
        }
    }
}

/// The headers that ask for a login.
pub fn challenges(passwords: bool, tokens: bool) -> HeaderMap {
    let mut headers = HeaderMap::new();
    for (is_offered, challenge) in [
        (passwords, r#"Basic realm="ringlog", charset="UTF-8""#),
        (tokens, r#"Bearer realm="ringlog""#),
    ] {
        if is_offered {
            headers.append(
                header::WWW_AUTHENTICATE,
                HeaderValue::from_static(challenge),
            );
        }
    }
    headers
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_beyond_loopback_says_what_it_lacks() {
        for (listener, address, expected) in [
            ("", "127.0.0.1:1", None),
            ("", "[::1]:1", None),
            ("", "0.0.0.0:1", None),
            ("ssl", "10.0.0.1:1", Some("has no authentication")),
            ("SASL_PLAINTEXT", "[::]:1", Some("has no TLS")),
            ("SASL_SSL", "0.0.0.0:1", None),
        ] {
            let pairs = [
                ("listeners", "SSL://:1,SASL_PLAINTEXT://:2,SASL_SSL://:3"),
                ("sasl.enabled.mechanisms", "SCRAM-SHA-256"),
                ("ssl.keystore.location", "k"),
                ("ringlog.admin.listener.name", listener),
            ];
            let (config, _) = BrokerConfig::parse(&pairs).unwrap();
            let said = warning(&config, address.parse().unwrap());
            assert_eq!(said.is_some(), expected.is_some(), "{listener} {address}");
            assert!(
                said.unwrap_or_default()
                    .contains(expected.unwrap_or_default())
            );
        }
        let missing = BrokerConfig::parse(&[("ringlog.admin.listener.name", "OTHER")]);
        assert!(
            missing.unwrap_err()[0]
                .message
                .contains("not one of listeners")
        );
    }
}
