use ringlog_http::route::Route;

use super::*;
use crate::metadata::config::PeerSecurity;
use crate::routes::CoordinatorKind;
use crate::sasl::client::Account;
use crate::sasl::{Mechanism, Secret};
use crate::testing::mock_broker;

const HOUR: Duration = Duration::from_secs(3600);

/// A client to a broker of its own.
fn client() -> PooledClient {
    let route = Route {
        address: mock_broker(|_, _| None),
        nodes: Vec::new(),
        security: PeerSecurity::default(),
        remote: PeerSecurity::default(),
    };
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
