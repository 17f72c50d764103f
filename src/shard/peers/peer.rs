//! The client of a connection: the facts that its requests need.

use std::cell::{Cell, OnceCell, RefCell};
use std::fmt;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::rc::Rc;
use std::sync::Arc;

use ringlog_security::audit::{Audit, Decisions};

use crate::access::{self, Access, CLUSTER, Operation, Principal, ResourceType};
use crate::audit::{Actor, Event};
use crate::base::{MonoMs, Now};
use crate::certificates::{Rules, UnmappedCertificate, subject};
use crate::io::tls::Channel;
use crate::limits::{CLIENT_NAME_CHARS_MAX, KEPT_CLIENT_ID_BYTES_MAX, NOTICE_REST_MS};
use crate::metadata::ClusterImage;
use crate::metrics::{Cause, Library};
use crate::protocol::{ApiKey, ErrorCode};
use crate::shard::peers::allowance::Allowance;
use crate::shard::peers::session::Session;
use crate::shard::peers::share_sessions::ShareSessions;
use crate::telemetry::InstanceId;

/// The client of a connection, as its requests see it.
pub struct Peer {
    /// The client's address without the port, as DescribeGroups shows it.
    pub host: String,
    /// Who the client is: anonymous until it has authenticated.
    pub principal: RefCell<Arc<Principal>>,
    /// Its login.
    pub session: Session,
    /// The client's permissions, from the ACLs at its last request.
    pub rights: RefCell<Option<Arc<access::Client>>>,
    /// The audit log, if the broker has one.
    pub audit: Option<Arc<Audit>>,
    /// The name of the listener that the client connected to.
    pub listener: Arc<str>,
    /// The port that the client connected to.
    pub port: Port,
    /// The port of the client's end.
    pub source_port: u16,
    /// The client's id and library, once ApiVersions has named them.
    pub client: OnceCell<Introduced>,
    /// The bytes of its requests in flight.
    pub in_flight_bytes: Cell<usize>,
    /// True while later requests must wait for the last started one. Its place in the log is not fixed yet, for instance
    /// because its batches are being decompressed. Or it must be answered first, because Kafka has a replica.
    pub is_exclusive: Cell<bool>,
    /// The age of the oldest batch, if the request that has just started is a produce.
    pub(crate) batch_age_ms: Cell<Option<i64>>,
    /// The id of the connection's newest fetch session, or 0. The session ends with the connection.
    pub fetch_session: Cell<i32>,
    /// True if its last Fetch was that of a follower.
    pub(crate) is_follower: Cell<bool>,
    pub share_sessions: ShareSessions,
    pub allowance: Allowance,
    /// The client instance of the last telemetry request. It is forgotten with the connection.
    pub telemetry: Cell<Option<InstanceId>>,
    /// The cause, if a request ends the connection.
    pub fault: Cell<Cause>,
    /// Until this time, its Metadata requests do not wait for suspicions again.
    undoubted_until: Cell<MonoMs>,
    /// True for the registry of this process, which has all rights and no quota.
    pub(crate) is_own: Cell<bool>,
    /// The client id of the last request, which the next one nearly always repeats.
    last_client_id: Cell<Option<Rc<str>>>,
    last_rack: Cell<Option<Arc<str>>>,
}

/// The description that a client gives of itself. The texts are short, and may be empty.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Introduced {
    pub client_id: String,
    pub software_name: String,
    pub software_version: String,
}

impl Peer {
    /// The client of a new connection.
    pub(crate) fn new(
        source: SocketAddr,
        listener: Arc<str>,
        port: Port,
        session: Session,
        audit: Option<Arc<Audit>>,
    ) -> Peer {
        Peer {
            host: source.ip().to_string(),
            principal: RefCell::new(Arc::new(Principal::anonymous())),
            session,
            rights: RefCell::new(None),
            audit,
            source_port: source.port(),
            listener,
            port,
            client: OnceCell::new(),
            in_flight_bytes: Cell::new(0),
            is_exclusive: Cell::new(false),
            batch_age_ms: Cell::new(None),
            fetch_session: Cell::new(0),
            is_follower: Cell::new(false),
            share_sessions: Default::default(),
            allowance: Allowance::default(),
            telemetry: Cell::new(None),
            fault: Cell::default(),
            undoubted_until: Cell::new(MonoMs(0)),
            is_own: Cell::new(false),
            last_client_id: Cell::new(None),
            last_rack: Cell::new(None),
        }
    }

    /// A request's client id, without a new copy for each request.
    pub(crate) fn client_id(&self, id: &str) -> Rc<str> {
        let last = self.last_client_id.take().filter(|it| **it == *id);
        let id = last.unwrap_or_else(|| id.into());
        if id.len() <= KEPT_CLIENT_ID_BYTES_MAX {
            self.last_client_id.set(Some(id.clone()));
        }
        id
    }

    /// The client id of the last request, cut to the length of the names in [`Introduced`].
    pub(crate) fn last_client_id(&self) -> Option<String> {
        let last = self.last_client_id.take();
        self.last_client_id.set(last.clone());
        last.map(|id| id.chars().take(CLIENT_NAME_CHARS_MAX).collect())
    }

    /// The rack of a consumer, without a new copy for each request.
    pub(crate) fn rack(&self, name: &str) -> Arc<str> {
        let last = self.last_rack.take().filter(|it| **it == *name);
        let rack = last.unwrap_or_else(|| name.into());
        if rack.len() <= KEPT_CLIENT_ID_BYTES_MAX {
            self.last_rack.set(Some(rack.clone()));
        }
        rack
    }

    pub(crate) fn make_own(&self) {
        self.is_own.set(true);
        self.principal.replace(Arc::new(Principal::registry()));
    }

    /// True if a Metadata request at this time should wait for suspicions. Other clients than librdkafka and its bindings ask again
    /// soon if they get a dead leader. The waits of a burst would add up, so only its first request has one.
    pub(crate) fn begins_doubt(&self, now: MonoMs) -> bool {
        let name = self.client.get().map_or("", |it| &it.software_name);
        let is_librdkafka = name.contains("rdkafka") || name.starts_with("confluent-kafka");
        is_librdkafka && now >= self.undoubted_until.replace(now.plus_ms(NOTICE_REST_MS))
    }

    /// Who the client is at this moment. A request keeps to it, even if the client authenticates again meanwhile.
    pub fn principal(&self) -> Arc<Principal> {
        self.principal.borrow().clone()
    }

    /// The client's address.
    pub fn address(&self) -> IpAddr {
        let address = self.host.parse();
        address.unwrap_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED))
    }

    /// [Reviews](Session::review) the login, unless the client is a follower. Replication must outlast a change of a broker's
    /// password, and the ACLs can still end it.
    pub(crate) fn review_login(&self, image: &ClusterImage, now: Now) {
        let is_broker = self.is_follower.get()
            && !image.is_alone()
            && *self.listener == *image.settings().inter_broker_listener
            && (self.access(image, ApiKey::Fetch)).shows(
                Operation::ClusterAction,
                ResourceType::Cluster,
                CLUSTER,
            );
        if !is_broker {
            self.session.review(image, now);
        }
    }

    /// Checks that the client may use the APIs for delegation tokens: it has proven who it is, but not with a token. Otherwise
    /// a token could prolong itself for ever.
    pub fn check_token_requests(&self) -> Result<(), ErrorCode> {
        let is_allowed = match self.session.logins() {
            Some(_) => !self.session.is_by_token(),
            None => **self.principal.borrow() != Principal::anonymous(),
        };
        match is_allowed {
            true => Ok(()),
            false => Err(ErrorCode::DelegationTokenRequestNotAllowed),
        }
    }

    /// The access of a request to this API.
    pub fn access(&self, image: &ClusterImage, api: ApiKey) -> Access {
        let Some(authorizer) = image
            .settings()
            .authorizer
            .as_ref()
            .filter(|_| !self.is_own.get())
        else {
            return Access::new(None, api);
        };
        let (acls, principal) = (image.acls(), self.principal.borrow());
        let mut rights = self.rights.borrow_mut();
        if !rights
            .as_ref()
            .is_some_and(|it| it.is_current(acls, &principal))
        {
            let client = access::Client::new(authorizer, acls, principal.clone(), self.address());
            *rights = Some(Arc::new(self.watched(client)));
        }
        Access::new(rights.clone(), api)
    }

    fn watched(&self, mut client: access::Client) -> access::Client {
        if let Some(audit) = &self.audit {
            client.watch(Box::new(Decisions {
                audit: audit.clone(),
                actor: self.actor(),
                is_broker: client.is_broker(),
                recent: Default::default(),
            }));
        }
        client
    }

    /// The client as the audit log names it.
    pub fn actor(&self) -> Actor {
        Actor {
            principal: (!self.session.is_stranger()).then(|| self.principal()),
            host: self.host.clone(),
            port: self.source_port,
            listener: self.listener.clone(),
            client_id: self.client.get().map(|it| it.client_id.clone()),
        }
    }

    /// Puts a login into the audit log, or the reason why it has failed.
    pub fn audit_login(&self, mechanism: &str, failure: Option<&str>) {
        if failure.is_some() {
            self.fault.set(Cause::Login);
        }
        if let Some(audit) = &self.audit {
            audit.record(&self.actor(), &Event::login(mechanism, failure));
        }
    }
}

/// Finds out who has the client's certificate, if it has shown one. It uses up the rules, so it works only once.
pub(crate) fn identify(
    rules: &mut Option<Arc<Rules>>,
    socket: &Channel,
    peer: &Peer,
) -> Result<(), UnmappedCertificate> {
    let (Some(rules), Some(certificate)) = (rules.take(), socket.certificate()) else {
        return Ok(());
    };
    let subject = subject(certificate).unwrap_or_default();
    let Some(user) = rules.user(&subject) else {
        let why = UnmappedCertificate { subject };
        peer.audit_login("TLS", Some(&why.to_string()));
        return Err(why);
    };
    peer.principal.replace(Arc::new(Principal::user(&user)));
    peer.audit_login("TLS", None);
    Ok(())
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.client.get() {
            Some(client) => write!(f, "{} ({client})", self.host),
            None => f.write_str(&self.host),
        }
    }
}

impl Introduced {
    /// The library for the metrics. Old versions of ApiVersions do not name it.
    pub fn library(&self) -> Library {
        let named = |text: &str| match text {
            "" => "unknown".to_owned(),
            _ => text.to_owned(),
        };
        (named(&self.software_name), named(&self.software_version))
    }
}

impl fmt::Display for Introduced {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all = [&self.client_id, &self.software_name, &self.software_version];
        let named: Vec<&str> = all
            .into_iter()
            .map(String::as_str)
            .filter(|text| !text.is_empty())
            .collect();
        f.write_str(&named.join(" "))
    }
}

/// The port that a client has connected to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Port {
    /// The port of all shards. The client wants the broker.
    Shared,
    /// The core's own port, if cores are advertised as nodes. The client wants this core.
    OfThisCore,
}

#[test]
fn requests_share_a_client_id_only_if_it_is_equal_and_short() {
    let source = SocketAddr::from((Ipv4Addr::LOCALHOST, 1));
    let peer = Peer::new(source, "A".into(), Port::Shared, Session::new(None), None);
    let long = "x".repeat(KEPT_CLIENT_ID_BYTES_MAX + 1);
    let asked = ["a", "a", "b", &long, &long];
    let ids = asked.map(|id| peer.client_id(id));
    assert_eq!(ids.each_ref().map(|id| &**id), asked);
    assert!(Rc::ptr_eq(&ids[0], &ids[1]) && !Rc::ptr_eq(&ids[3], &ids[4]));
}
