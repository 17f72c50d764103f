//! The connections of a controller, on a thread of their own. Each has one request at a time.

use std::cell::{Cell, RefCell};
use std::io;
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ringlog_http::limits::EXHAUSTED_PAUSE;
use ringlog_security::audit::Audit;
use ringlog_security::tls::in_use;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Mutex;
use tokio::task::{LocalSet, spawn_blocking, spawn_local};
use tokio::time::{Instant, sleep, timeout_at};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::{Error as TlsError, InvalidMessage};

use super::apis::{self, Api};
use super::callers;
use super::error::CloseReason;
use super::founding::answer_hello;
use super::limits::{
    CONNECTIONS_MAX, FOUNDING_PAUSE_MS, FOUNDING_UNTOLD_MS, SMALL_ANSWER_BYTES,
    STRANGER_REQUEST_BYTES_MAX, UNREAD_BYTES_MAX,
};
use super::local;
use super::shared::{Asked, Audited, Caller, Event, Frame, Shared};
use crate::access::{Operation, Principal};
use crate::admin::web::runtime;
use crate::base::{LogLimit, lock};
use crate::certificates::{UnmappedCertificate, subject};
use crate::control::handlers::NodeLogin;
use crate::io::clock;
use crate::io::tls::faults::explained;
use crate::io::worker::spawn;
use crate::limits::{
    LOGIN_MS_MAX, METADATA_SNAPSHOT_BYTES_MAX, REFUSAL_LOG_LINES_MAX, STORY_WINDOW_MS,
};
use crate::metadata::ClusterImage;
use crate::net::listeners::Certificates;
use crate::net::logins::{Form, Session};
use crate::protocol::messages::{
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
};
use crate::protocol::{ApiKey, ErrorCode};

/// The first two bytes of a TLS handshake, which a listener without TLS reads as the start of a length.
const TLS_HANDSHAKE: [u8; 2] = [0x16, 0x03];

/// What the connections share.
struct Gate {
    shared: Arc<Shared>,
    audit: Option<Arc<Audit>>,
    open: Cell<usize>,
    accepted: Cell<u64>,
    unread_bytes: Cell<usize>,
    refusals: RefCell<LogLimit<REFUSAL_LOG_LINES_MAX, STORY_WINDOW_MS>>,
    /// Held during a local answer, so that all of them need one thread, and the memory of one.
    answering: Mutex<()>,
}

pub(super) fn start(
    shared: &Arc<Shared>,
    sockets: Vec<(Arc<str>, std::net::TcpListener)>,
    certificates: Certificates,
    audit: Option<Arc<Audit>>,
) -> io::Result<()> {
    let (runtime, shared) = (runtime()?, shared.clone());
    let adopt = |(name, socket): (Arc<str>, std::net::TcpListener)| {
        let _within = runtime.enter();
        socket.set_nonblocking(true)?;
        Ok((name, TcpListener::from_std(socket)?))
    };
    let sockets: Vec<_> = sockets.into_iter().map(adopt).collect::<io::Result<_>>()?;
    spawn("controller-net", async move || {
        let gate = Rc::new(Gate {
            shared,
            audit,
            open: Cell::new(0),
            accepted: Cell::new(0),
            unread_bytes: Cell::new(0),
            refusals: RefCell::default(),
            answering: Mutex::default(),
        });
        let tasks = LocalSet::new();
        for (name, socket) in sockets {
            tasks.spawn_local(accept(gate.clone(), name, socket));
        }
        tasks.block_on(&runtime, gate.pass_images_to(certificates));
    })
}

async fn accept(gate: Rc<Gate>, listener: Arc<str>, socket: TcpListener) {
    loop {
        let Ok((stream, address)) = socket.accept().await else {
            sleep(EXHAUSTED_PAUSE).await;
            continue;
        };
        if gate.open.get() >= CONNECTIONS_MAX {
            gate.complain(address, &CloseReason::TooManyConnections);
            continue;
        }
        gate.open.update(|it| it + 1);
        gate.accepted.update(|it| it + 1);
        let connection = Connection {
            gate: gate.clone(),
            number: gate.accepted.get(),
            session: Session::new(gate.shared.config.security(&listener).cloned()).on_tokio(),
            caller: Caller {
                listener: listener.clone(),
                principal: Arc::new(Principal::anonymous()),
                host: address.ip().to_canonical(),
                audited: gate.audit.clone().map(|audit| Audited {
                    audit,
                    port: address.port(),
                }),
            },
            login_ends: Instant::now() + Duration::from_millis(LOGIN_MS_MAX),
            last_words: None,
            is_node: false,
        };
        spawn_local(connection.run(stream, address));
    }
}

impl Gate {
    fn image(&self) -> Arc<ClusterImage> {
        self.shared.image.borrow().clone()
    }

    /// The nodes of a new cluster begin a moment apart. `None` if this one takes longer.
    async fn await_beginning(&self) -> Option<()> {
        let has_begun = || self.shared.cluster_id.get().is_some();
        for _ in (0..FOUNDING_UNTOLD_MS.unsigned_abs() / FOUNDING_PAUSE_MS / 2)
            .take_while(|_| !has_begun())
        {
            sleep(Duration::from_millis(FOUNDING_PAUSE_MS)).await;
        }
        has_begun().then_some(())
    }

    /// Never returns.
    async fn pass_images_to(&self, certificates: Certificates) {
        let mut images = self.shared.image.subscribe();
        images.mark_changed();
        while certificates.has_tls() && images.changed().await.is_ok() {
            certificates.follow(self.image(), false);
        }
        std::future::pending().await
    }

    fn complain(&self, client: SocketAddr, why: &CloseReason) {
        if let Some(suppressed) = self.refusals.borrow_mut().admit(clock::now().mono) {
            tracing::warn!(
                target: "ringlog::control::voter",
                %client, why = why.to_string(), suppressed = (suppressed > 0).then_some(suppressed), "closed a connection to the controller"
            );
        }
    }
}

struct Connection {
    gate: Rc<Gate>,
    number: u64,
    session: Session,
    caller: Caller,
    login_ends: Instant,
    /// The reason to close the connection after the next response.
    last_words: Option<CloseReason>,
    /// True once the client has acted as a node. A change of its password must not cut it off from the cluster.
    is_node: bool,
}

impl Connection {
    async fn run(mut self, stream: TcpStream, address: SocketAddr) {
        if let Err(why) = self.protect_and_serve(stream).await {
            self.gate.complain(address, &why);
        }
        self.gate.open.update(|it| it - 1);
        lock(&self.gate.shared.node_logins).remove(&self.number);
        self.gate.shared.tell(Event::Closed(self.number));
    }

    async fn protect_and_serve(&mut self, stream: TcpStream) -> Result<(), CloseReason> {
        let _ = stream.set_nodelay(true);
        let Some(tls) = in_use::server(&self.caller.listener) else {
            return self.serve(stream).await;
        };
        let stream = match timeout_at(
            self.login_ends,
            TlsAcceptor::from(tls.config).accept(stream),
        )
        .await
        {
            Ok(Ok(stream)) => stream,
            Ok(Err(why)) if why.kind() == io::ErrorKind::InvalidData => {
                let why = match why.get_ref().and_then(|it| it.downcast_ref()) {
                    Some(TlsError::InvalidMessage(InvalidMessage::InvalidContentType)) => {
                        CloseReason::MissingTls(self.caller.listener.clone())
                    }
                    _ => CloseReason::Handshake(explained(why)),
                };
                self.caller.audit_login("TLS", Some(&why.to_string()));
                return Err(why);
            }
            // A probe of the port leaves at once.
            _ => return Ok(()),
        };
        let chain = stream.get_ref().1.peer_certificates().unwrap_or_default();
        if let Some(own) = chain.first().filter(|_| self.session.logins().is_none()) {
            let subject = subject(own).unwrap_or_default();
            let Some(user) = tls.rules.user(&subject) else {
                let why = CloseReason::UnmappedCertificate(UnmappedCertificate { subject });
                self.caller.audit_login("TLS", Some(&why.to_string()));
                return Err(why);
            };
            self.caller.principal = Arc::new(Principal::user(&user));
            self.caller.audit_login("TLS", None);
        }
        self.serve(stream).await
    }

    /// Serves requests until the client leaves, or is silent for too long. An error is the client's fault.
    async fn serve(
        &mut self,
        stream: impl AsyncRead + AsyncWrite + Unpin,
    ) -> Result<(), CloseReason> {
        let mut stream = BufReader::new(stream);
        loop {
            let Ok(Ok(frame)) = timeout_at(self.deadline(), self.receive(&mut stream)).await else {
                return Ok(());
            };
            let asked = apis::read(&frame?, self.caller.clone())?;
            let is_log = matches!(Api::of(asked.key), Some(Api::Fetch | Api::FetchSnapshot));
            let Some(response) = self.answer(asked).await else {
                return Ok(());
            };
            let response = response?;
            let unread = &self.gate.unread_bytes;
            let counted = match is_log || response.len() <= SMALL_ANSWER_BYTES {
                true => 0,
                false if unread.get() < UNREAD_BYTES_MAX => response.len(),
                false => {
                    return Err(CloseReason::UnreadResponses {
                        bytes: unread.get(),
                    });
                }
            };
            unread.update(|it| it + counted);
            let send = async { stream.write_all(&response).await.and(stream.flush().await) };
            let sent = timeout_at(self.deadline(), send).await;
            unread.update(|it| it - counted);
            if !matches!(sent, Ok(Ok(()))) {
                return Ok(());
            }
            if let Some(why) = self.last_words.take() {
                return Err(why);
            }
        }
    }

    fn deadline(&self) -> Instant {
        let idle_ms = self.gate.shared.config.connections_max_idle_ms;
        let idle_ms = idle_ms
            .and_then(|it| u32::try_from(it).ok())
            .unwrap_or(u32::MAX);
        match self.session.is_stranger() {
            true => self.login_ends,
            false => Instant::now() + Duration::from_millis(idle_ms.into()),
        }
    }

    async fn receive(
        &self,
        stream: &mut (impl AsyncRead + Unpin),
    ) -> io::Result<Result<Bytes, CloseReason>> {
        let (claimed, key) = (stream.read_i32().await?, stream.read_i16().await?);
        let Some(len) = usize::try_from(claimed)
            .ok()
            .filter(|it| (2..=self.bytes_max(key)).contains(it))
        else {
            if claimed.to_be_bytes().starts_with(&TLS_HANDSHAKE) {
                return Ok(Err(CloseReason::UnexpectedTls(
                    self.caller.listener.clone(),
                )));
            }
            return Ok(Err(CloseReason::RequestSize { claimed }));
        };
        // The memory follows the bytes that have arrived.
        let mut frame = key.to_be_bytes().to_vec();
        stream.take(len as u64 - 2).read_to_end(&mut frame).await?;
        match frame.len() == len {
            true => Ok(Ok(frame.into())),
            false => Err(io::ErrorKind::UnexpectedEof.into()),
        }
    }

    fn bytes_max(&self, key: i16) -> usize {
        let image = self.gate.image();
        match self.session.logins().filter(|_| !self.session.is_open()) {
            Some(logins) => logins.receive_bytes_max,
            None if !self.caller.may(&image, Operation::ClusterAction) => {
                STRANGER_REQUEST_BYTES_MAX
            }
            None if Api::of(key) == Some(Api::Quorum) => METADATA_SNAPSHOT_BYTES_MAX,
            None => usize::try_from(image.settings().socket_request_max_bytes).unwrap_or(0),
        }
    }

    /// `None` if the controller does not run.
    async fn answer(&mut self, asked: Asked) -> Option<Frame> {
        // The requests that only controllers have need a login, like Fetch.
        let api = ApiKey::from_code(asked.key).unwrap_or(ApiKey::Fetch);
        let now = clock::now();
        if !self.is_node {
            self.session.review(&self.gate.shared.login_image(), now);
        }
        if let Err(why) = self.session.check_request(api, now.mono) {
            return Some(Err(CloseReason::NotAdmitted(why)));
        }
        self.note_node(&asked);
        Some(match api {
            ApiKey::ApiVersions => apis::api_versions(&asked, &self.gate.image()),
            ApiKey::SaslHandshake => self.begin_login(&asked),
            ApiKey::SaslAuthenticate => self.log_in(&asked).await,
            _ if Api::of(asked.key) == Some(Api::Hello) => answer_hello(&self.gate.shared, &asked),
            _ => {
                callers::note(&self.gate.shared, &asked);
                self.gate.await_beginning().await?;
                let record = match asked.audit_changes() {
                    Ok(record) => record,
                    Err(why) => return Some(Err(CloseReason::Unrecordable(why))),
                };
                let answer = self.pass_on(asked).await;
                record
                    .into_iter()
                    .for_each(|record| record(answer.as_ref()));
                answer?
            }
        })
    }

    fn note_node(&mut self, asked: &Asked) {
        let right = Operation::ClusterAction;
        if !self.is_node
            && Api::of(asked.key).is_some_and(|it| it.needs() == right)
            && self.caller.may(&self.gate.image(), right)
        {
            self.is_node = true;
            let login = NodeLogin {
                principal: self.caller.principal.clone(),
                host: self.caller.host,
                hash: self.session.password_hash(),
            };
            lock(&self.gate.shared.node_logins).insert(self.number, login);
        }
    }

    async fn pass_on(&self, asked: Asked) -> Option<Frame> {
        // A large answer must not delay the messages of Raft.
        if let Some(answer) = local::of(&asked) {
            let (_turn, image) = (self.gate.answering.lock().await, self.gate.image());
            return spawn_blocking(move || answer(&image, &asked)).await.ok();
        }
        self.gate.shared.call(asked, self.number).await
    }

    fn begin_login(&mut self, asked: &Asked) -> Frame {
        let (request, now): (SaslHandshakeRequest<'_>, _) = (asked.decode()?, clock::now().mono);
        let logins = self
            .session
            .logins()
            .filter(|_| self.session.may_begin(now));
        let error = match logins {
            None => ErrorCode::IllegalSaslState,
            Some(_) if self.session.begin(request.mechanism, Form::Requests, now) => {
                ErrorCode::None
            }
            Some(_) => {
                let why = CloseReason::UnsupportedMechanism;
                self.caller
                    .audit_login(request.mechanism, Some(&why.to_string()));
                self.last_words = Some(why);
                ErrorCode::UnsupportedSaslMechanism
            }
        };
        let offered = logins.into_iter().flat_map(|it| &it.mechanisms);
        asked.frame(&SaslHandshakeResponse {
            error_code: error.code(),
            mechanisms: offered.map(|it| it.0.name()).collect(),
        })
    }

    async fn log_in(&mut self, asked: &Asked) -> Frame {
        let request: SaslAuthenticateRequest<'_> = asked.decode()?;
        if self.session.is_open() {
            let error_code = ErrorCode::IllegalSaslState.code();
            return asked.frame(&SaslAuthenticateResponse {
                error_code,
                ..Default::default()
            });
        }
        self.session.await_key(request.auth_bytes).await;
        let (mechanism, is_audited) = (
            self.session.mechanism(),
            self.session.pending_refusal().is_some(),
        );
        let progress = self
            .session
            .log_in(
                request.auth_bytes,
                self.gate.shared.login_image(),
                clock::now(),
            )
            .await;
        // A refused token is audited at once, because its client may leave without another message.
        let failure = match &progress {
            Ok(_) => self.session.pending_refusal(),
            Err(refused) => Some(refused.reason.clone()),
        };
        if let Some(reason) = failure.filter(|_| !is_audited) {
            self.caller.audit_login(mechanism, Some(&reason));
        }
        match progress {
            Ok(progress) => {
                if let Some(user) = &progress.user {
                    self.caller.principal =
                        Arc::new(Principal::user(user).in_groups(progress.groups));
                    self.caller.audit_login(mechanism, None);
                }
                asked.frame(&SaslAuthenticateResponse {
                    auth_bytes: &progress.message,
                    session_lifetime_ms: progress.lifetime_ms,
                    ..Default::default()
                })
            }
            Err(refused) => {
                let delay_ms = self
                    .gate
                    .shared
                    .config
                    .connection_failed_authentication_delay_ms;
                sleep(Duration::from_millis(delay_ms.unsigned_abs())).await;
                let why = refused.reason;
                self.last_words = Some(CloseReason::Authentication { why });
                asked.frame(&SaslAuthenticateResponse {
                    error_code: ErrorCode::SaslAuthenticationFailed.code(),
                    error_message: Some(&refused.told),
                    ..Default::default()
                })
            }
        }
    }
}
