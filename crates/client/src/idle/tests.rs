use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::thread;

use ringlog_http::route::Route;

use super::*;
use crate::metadata::config::PeerSecurity;
use crate::protocol::messages::api_versions::ApiVersion;
use crate::protocol::messages::{ApiVersionsResponse, MetadataResponse};
use crate::protocol::{ApiKey, encode_response};
use crate::routes::CoordinatorKind;
use crate::sasl::client::Account;
use crate::sasl::{Mechanism, Secret};

const HOUR: Duration = Duration::from_secs(3600);

/// Answers ApiVersions and Metadata. For any other request, it sends a part of a response and closes the connection.
fn serve(mut socket: TcpStream) -> io::Result<()> {
    let offered = [ApiKey::Metadata, ApiKey::FindCoordinator].map(|api| ApiVersion {
        api_key: api.code(),
        min_version: 0,
        max_version: api.spec().max_version,
    });
    let versions = ApiVersionsResponse {
        api_keys: offered.into(),
        ..Default::default()
    };
    loop {
        let mut length = [0; 4];
        socket.read_exact(&mut length)?;
        let mut request = vec![0; u32::from_be_bytes(length) as usize];
        socket.read_exact(&mut request)?;
        let [key, version] = [0, 2].map(|at| i16::from_be_bytes([request[at], request[at + 1]]));
        let id = i32::from_be_bytes(request[4..8].try_into().unwrap());
        let response = match ApiKey::from_code(key) {
            Some(ApiKey::ApiVersions) => encode_response(id, version, &versions),
            Some(ApiKey::Metadata) => encode_response(id, version, &MetadataResponse::default()),
            _ => return socket.write_all(&[0, 0, 0, 8, 0]),
        };
        socket.write_all(&response.unwrap().buf)?;
    }
}

/// A client to a broker of its own.
fn client() -> PooledClient {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let route = Route {
        address: listener.local_addr().unwrap(),
        nodes: Vec::new(),
        security: PeerSecurity::default(),
        remote: PeerSecurity::default(),
    };
    thread::spawn(move || serve(listener.accept()?.0));
    let route = ProxyRoute {
        route,
        impersonated: None,
    };
    PooledClient::open(route, "test", Duration::from_secs(60)).unwrap()
}

/// Returns the route of the client.
fn keep(idle: &IdleClients<2>, client: PooledClient) -> ProxyRoute {
    let route = client.route.clone();
    idle.keep(client);
    route
}

#[test]
fn only_the_same_caller_gets_a_client() {
    let (idle, mut client) = (IdleClients::default(), client());
    let anonymous = client.route.clone();
    let with_password = |user: &str, password: &str| {
        let mut caller = anonymous.clone();
        caller.route.security.account = Some(Account {
            mechanism: Mechanism::Plain,
            user: user.to_owned(),
            password: Secret(password.to_owned()),
            kerberos: None,
        });
        caller
    };
    let with_certificate = |user: &str| ProxyRoute {
        impersonated: Some(user.to_owned()),
        ..anonymous.clone()
    };
    let callers = [
        anonymous.clone(),
        with_password("ann", "secret"),
        with_password("ann", "other"),
        with_password("bob", "secret"),
        with_certificate("ann"),
        with_certificate("bob"),
    ];
    for (owner, route) in callers.iter().enumerate() {
        client.route = route.clone();
        keep(&idle, client);
        let mut others = callers.iter().enumerate().filter(|it| it.0 != owner);
        assert!(others.all(|it| idle.take(it.1).is_none()), "{owner}");
        client = idle.take(route).unwrap();
        assert!(idle.take(route).is_none());
    }
}

#[test]
fn a_client_is_not_reused_after_half_a_response() {
    let (idle, mut client) = (IdleClients::default(), client());
    let found = client.cluster.find_coordinator(CoordinatorKind::Group, "g");
    assert!(found.is_err());
    assert!(idle.take(&keep(&idle, client)).is_none());
}

#[test]
fn a_full_pool_closes_the_least_recently_used_client() {
    let idle = IdleClients::default();
    let routes = [0, 1, 2].map(|caller| {
        let mut client = client();
        client.route.impersonated = Some(format!("user-{caller}"));
        keep(&idle, client)
    });
    let are_kept = routes.map(|it| idle.take(&it).is_some());
    assert_eq!(are_kept, [false, true, true]);
}

#[test]
fn a_client_is_not_reused_before_its_time() {
    let (idle, mut muted) = (IdleClients::default(), client());
    muted.since += HOUR;
    assert!(idle.take(&keep(&idle, muted)).is_none());
}

#[test]
fn an_old_client_expires() {
    for (age_max, is_kept) in [(HOUR, true), (Duration::ZERO, false)] {
        let idle = IdleClients::default();
        let route = keep(&idle, client());
        idle.expire(age_max);
        assert_eq!(idle.take(&route).is_some(), is_kept);
    }
}
