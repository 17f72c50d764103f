//! Rejects changes of broker settings that would lock out nodes or clients, where the answer needs files or the network: new
//! keystores and truststores (KIP-226), and limits for addresses.

use std::io;
use std::net::IpAddr;
use std::rc::Rc;

use crate::io::blocking;
use crate::io::resolver::resolve;
use crate::metadata::ClusterImage;
use crate::metadata::config::{BrokerConfig, store_def};
use crate::metadata::controller::{AlterResource, ApiError, altered_settings};
use crate::protocol::ErrorCode;
use crate::shard::Shard;

/// True if [`check`] looks at a change of these settings. A replacement also removes the stored settings that it does not name.
pub(super) fn is_needed<'a>(
    image: &ClusterImage,
    mut names: impl Iterator<Item = &'a str>,
    replace: bool,
) -> bool {
    let concerns =
        |name: &str| store_def(name).is_some() || name.starts_with("max.connections.per.ip");
    let stored = image.settings().dynamic();
    let mut stored = stored.own.keys().chain(stored.of_all.keys());
    names.any(concerns) || replace && stored.any(|it| concerns(it))
}

/// `caller` is the address of the client that asks for the change.
pub(super) async fn check(
    shard: &Rc<Shard>,
    resource: &AlterResource,
    replace: bool,
    caller: IpAddr,
) -> Result<(), ApiError> {
    let image = shard.image();
    if !is_needed(&image, resource.configs.iter().map(|it| &*it.name), replace) {
        return Ok(());
    }
    let Some(after) = altered_settings(&image, resource, replace) else {
        return Ok(());
    };
    let certificates = shard.clients.certificates.clone();
    // The other brokers apply a limit of the whole cluster to this one.
    let is_for_others = resource.name.is_empty() && !image.is_alone();
    let values = Vec::from_iter(resource.configs.iter().filter_map(|it| it.value.clone()));
    let check = move || {
        check_addresses(&image, &after, caller, is_for_others)?;
        certificates
            .validate(&image, after, &values)
            .map_err(io::Error::other)
    };
    blocking::read(check).await.map_err(|why| {
        let why = format!("Invalid dynamic configuration: {why}");
        ApiError::new(ErrorCode::InvalidRequest, why)
    })
}

/// The client must be able to undo its change, and the other brokers must still be able to replicate.
fn check_addresses(
    image: &ClusterImage,
    after: &BrokerConfig,
    caller: IpAddr,
    is_for_others: bool,
) -> io::Result<()> {
    let [before, after] = [&**image.settings(), after];
    if before.connection_limits == after.connection_limits {
        return Ok(());
    }
    let [was_blocked, is_blocked] = [before, after].map(blocked_addresses);
    let brokers = image
        .brokers()
        .filter(|it| is_for_others || it.id != after.node_id);
    let endpoints = brokers.flat_map(|it| &it.endpoints);
    let endpoints = endpoints.filter(|it| it.listener == after.inter_broker_listener);
    let of_brokers = endpoints.flat_map(|it| addresses_of(&it.host));
    let mut needed = [caller.to_canonical()].into_iter().chain(of_brokers);
    match needed.find(|it| is_blocked(*it) && !was_blocked(*it)) {
        None => Ok(()),
        Some(address) => Err(io::Error::other(format!(
            "this client or a broker has the address {address}, which could no longer connect: allow it in \
             max.connections.per.ip.overrides"
        ))),
    }
}

/// Resolves the host names in the overrides.
fn blocked_addresses(config: &BrokerConfig) -> impl Fn(IpAddr) -> bool + use<> {
    let limits = &config.connection_limits;
    let (mut overrides, default) = (limits.addresses.clone(), limits.per_address);
    for (host, max) in &*limits.hosts {
        for address in addresses_of(host) {
            overrides.entry(address).or_insert(*max);
        }
    }
    move |address| *overrides.get(&address).unwrap_or(&default) == 0
}

fn addresses_of(host: &str) -> Vec<IpAddr> {
    let found = resolve(host, 0).unwrap_or_default();
    found.iter().map(|it| it.ip().to_canonical()).collect()
}
