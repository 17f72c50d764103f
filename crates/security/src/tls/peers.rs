//! Tries changed stores in real handshakes with the other nodes. Only they know which certificate they present and which CAs they
//! trust at this step of a rotation.

use std::collections::BTreeSet;
use std::io::{self, Read, Write};
use std::time::Duration;

use rustls::{ClientConfig, StreamOwned};

use super::error::Lockout;
use super::node::{Change, ListenerTls, NodeTls, changes};
use super::start_session;
use crate::io::dial::dial;
use crate::io::resolver::resolve;
use crate::io::tls::faults::explained;
use crate::metadata::ClusterImage;

/// A node that is silent for longer counts as down. A handshake takes milliseconds.
const SILENCE_MAX: Duration = Duration::from_secs(3);

/// ApiVersions, version 0, without a client ID. With TLS 1.3, only a response shows that the server has accepted the certificate.
const REQUEST: [u8; 14] = [0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 0, 0xff, 0xff];

type Address = (String, u16);

enum Outcome {
    Connected,
    Rejected(io::Error),
    Down,
}

/// Fails if a connection to another node works with the old stores, but not with the new ones.
pub(super) fn check(change: &Change<'_>) -> Result<(), Lockout> {
    let Some((old, new)) = change.old.client_config()?.zip(change.new.client_config()?) else {
        return Ok(());
    };
    for address in others(&change.new, change.image) {
        if let Outcome::Rejected(why) = connect(&new, &address)
            && matches!(connect(&old, &address), Outcome::Connected)
        {
            let (host, port) = address;
            return Err(Lockout::Peer { host, port, why });
        }
    }
    Ok(())
}

/// True if this node is locked out, and the new stores let it in again.
pub(super) fn accept_only(before: &NodeTls, after: &NodeTls, image: &ClusterImage) -> bool {
    let connects = |listener: &ListenerTls<'_>| {
        let config = listener.client_config().ok().flatten();
        config.is_some_and(|config| {
            let mut all = others(listener, image).into_iter();
            all.any(|it| matches!(connect(&config, &it), Outcome::Connected))
        })
    };
    let changes = Vec::from_iter(changes(before, after, image));
    !changes.iter().any(|it| connects(&it.old)) && changes.iter().any(|it| connects(&it.new))
}

/// The hosts under which others reach this listener.
pub(super) fn own_hosts(listener: &ListenerTls<'_>, image: &ClusterImage) -> BTreeSet<String> {
    let node = listener.node.config.node_id.get();
    let own = registered(listener, image).filter(|it| it.0 == node);
    let all = own.map(|it| it.1).chain(advertised(listener));
    all.map(|(host, _)| host).collect()
}

fn others(listener: &ListenerTls<'_>, image: &ClusterImage) -> BTreeSet<Address> {
    let config = &listener.node.config;
    if listener.to_peers().is_none() {
        return BTreeSet::new();
    }
    let of_others = registered(listener, image).filter(|it| it.0 != config.node_id.get());
    let mut all = BTreeSet::from_iter(of_others.map(|it| it.1));
    if listener.name != config.inter_broker_listener {
        let configured = config.bootstrap_controllers.iter().filter_map(|address| {
            let (host, port) = address.rsplit_once(':')?;
            Some((host.trim_matches(['[', ']']).to_owned(), port.parse().ok()?))
        });
        let own = advertised(listener);
        all.extend(configured.filter(|it| Some(it) != own.as_ref()));
    }
    all
}

/// This listener's address according to the settings.
fn advertised(listener: &ListenerTls<'_>) -> Option<Address> {
    let config = &listener.node.config;
    let of_voter = config.voter().into_iter().flat_map(|it| &it.advertised);
    let mut all = (of_voter.chain(&config.advertised_listeners)).chain(&config.listeners);
    let found = all.find(|it| it.name == listener.name)?;
    Some((found.host.clone(), found.port))
}

/// The nodes that have a listener with this name, each with its address.
fn registered(
    listener: &ListenerTls<'_>,
    image: &ClusterImage,
) -> std::vec::IntoIter<(i32, Address)> {
    let mut all = Vec::new();
    for broker in image.brokers() {
        let endpoints = broker
            .endpoints
            .iter()
            .filter(|it| it.listener == listener.name);
        all.extend(endpoints.map(|it| (broker.id.get(), (it.host.clone(), it.port))));
    }
    for controller in image.registered_controllers() {
        let endpoints = controller
            .end_points
            .iter()
            .filter(|it| it.name == listener.name);
        all.extend(endpoints.map(|it| (controller.controller_id, (it.host.clone(), it.port))));
    }
    all.into_iter()
}

fn connect(config: &ClientConfig, (host, port): &Address) -> Outcome {
    let Ok(socket) = resolve(host, *port).and_then(|it| dial(&*it, SILENCE_MAX)) else {
        return Outcome::Down;
    };
    let exchange = || -> io::Result<()> {
        socket.set_read_timeout(Some(SILENCE_MAX))?;
        socket.set_write_timeout(Some(SILENCE_MAX))?;
        let mut stream = StreamOwned::new(start_session(config.clone(), host)?, &socket);
        stream.write_all(&REQUEST)?;
        stream.read_exact(&mut [0])?;
        stream.conn.send_close_notify();
        let _ = stream.flush();
        Ok(())
    };
    match exchange() {
        Ok(()) => Outcome::Connected,
        Err(why) if why.kind() == io::ErrorKind::WouldBlock => Outcome::Down,
        Err(why) => Outcome::Rejected(explained(why)),
    }
}
