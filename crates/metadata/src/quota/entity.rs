//! The quotas that administrators have set, and whom each is for.

use core::net::IpAddr;
use std::collections::BTreeMap;
use std::sync::Arc;

use super::{BucketKey, Quota};
use crate::base::CollectMap;
use crate::kraft::Record;
use crate::protocol::messages::metadata_records::{ClientQuotaRecord, EntityData};

/// The entity type of users.
pub const USER: &str = "user";
/// The entity type of client ids.
pub const CLIENT_ID: &str = "client-id";
/// The entity type of addresses.
pub const IP: &str = "ip";

/// Whom a quota is for: a name for each entity type. No name means all that have no quota of their own.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Debug)]
pub struct Entity(pub BTreeMap<String, Option<String>>);

/// The names that match, for each entity type that an entity must have.
pub type Filter<'a> = BTreeMap<&'a str, NameFilter<'a>>;

/// The names of an entity type that match.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NameFilter<'a> {
    /// This one; none is the default entity.
    Is(Option<&'a str>),
    Any,
}

impl Entity {
    /// True if the entity has all types of the filter, with matching names. A strict filter allows no other types.
    pub fn fits(&self, filter: &Filter<'_>, is_strict: bool) -> bool {
        let fits = |(kind, wanted): (&&str, &NameFilter<'_>)| match (self.0.get(*kind), wanted) {
            (Some(name), NameFilter::Is(wanted)) => name.as_deref() == *wanted,
            (Some(_), NameFilter::Any) => true,
            (None, _) => false,
        };
        (!is_strict || self.0.len() == filter.len()) && filter.iter().all(fits)
    }

    fn of_client(user: Option<Option<&str>>, client_id: Option<Option<&str>>) -> Entity {
        let user = user.map(|name| (USER, name));
        let client_id = client_id.map(|name| (CLIENT_ID, name));
        Entity::of(user.into_iter().chain(client_id))
    }

    /// The entity with these types and names.
    pub(crate) fn of<'a>(parts: impl Iterator<Item = (&'a str, Option<&'a str>)>) -> Entity {
        let parts = parts.map(|(kind, name)| (kind.to_owned(), name.map(str::to_owned)));
        Entity(parts.collect_map())
    }

    /// The record that sets a quota of this entity or, without a value, removes it.
    pub fn record(&self, quota: &str, value: Option<f64>) -> Record {
        let part = |(kind, name): (&String, &Option<String>)| EntityData {
            entity_type: kind.clone(),
            entity_name: name.clone(),
        };
        Record::ClientQuota(ClientQuotaRecord {
            entity: self.0.iter().map(part).collect(),
            key: quota.to_owned(),
            value: value.unwrap_or_default().to_bits().cast_signed(),
            remove: value.is_none(),
        })
    }
}

/// All quotas of the cluster. Copies are cheap.
#[derive(Clone, PartialEq, Default, Debug)]
pub struct ClientQuotas(Arc<Quotas>);

/// A change copies this, so the maps within are shared.
#[derive(Clone, PartialEq, Default, Debug)]
struct Quotas {
    entities: BTreeMap<Arc<Entity>, Arc<BTreeMap<String, f64>>>,
    /// The limits of new connections by address. The one without an address is for all others.
    addresses: BTreeMap<Option<IpAddr>, f64>,
}

impl ClientQuotas {
    /// Applies a record of the metadata log.
    pub fn apply(&mut self, record: &ClientQuotaRecord) {
        let parts = record.entity.iter().cloned();
        let entity = Entity(
            parts
                .map(|part| (part.entity_type, part.entity_name))
                .collect_map(),
        );
        let value = (!record.remove).then(|| f64::from_bits(record.value.cast_unsigned()));
        let quotas = Arc::make_mut(&mut self.0);
        if record.key == Quota::Connections.name()
            && let Some(address) = address(&entity)
        {
            match value {
                Some(value) => drop(quotas.addresses.insert(address, value)),
                None => drop(quotas.addresses.remove(&address)),
            }
        }
        let entity = Arc::new(entity);
        let values = quotas.entities.entry(entity.clone()).or_default();
        let values = Arc::make_mut(values);
        match value {
            Some(value) => drop(values.insert(record.key.clone(), value)),
            None => drop(values.remove(&record.key)),
        }
        if values.is_empty() {
            quotas.entities.remove(&entity);
        }
    }

    /// All quotas, by entity and name.
    pub fn iter(&self) -> impl Iterator<Item = (&Entity, &BTreeMap<String, f64>)> {
        let entities = self.0.entities.iter();
        entities.map(|(entity, values)| (&**entity, &**values))
    }

    /// The quotas of one entity.
    pub fn of(&self, entity: &Entity) -> Option<&BTreeMap<String, f64>> {
        self.0.entities.get(entity).map(|values| &**values)
    }

    /// The records that make these quotas.
    pub fn records(&self) -> impl Iterator<Item = Record> {
        self.iter().flat_map(|(entity, values)| {
            let record = |(name, value): (&String, &f64)| entity.record(name, Some(*value));
            values.iter().map(record)
        })
    }

    /// True if nothing has changed.
    pub fn is_same(&self, other: &ClientQuotas) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// True if a quota is set for users or client ids.
    pub fn limits_clients(&self) -> bool {
        let is_client = |entity: &Arc<Entity>| !entity.0.contains_key(IP);
        self.0.entities.keys().any(is_client)
    }

    /// True if a quota is set for addresses.
    pub fn limits_addresses(&self) -> bool {
        !self.0.addresses.is_empty()
    }

    /// The limit that applies to a client, and the bucket that it shares with others. The most specific quota counts, in
    /// Kafka's order. A client without an id has only the quotas of its user.
    pub fn of_client(&self, quota: Quota, user: &str, client_id: &str) -> Option<(BucketKey, f64)> {
        let user = Some(user);
        let client = Some(client_id).filter(|id| !id.is_empty());
        let levels = [
            (Some(user), Some(client)),
            (Some(user), Some(None)),
            (Some(user), None),
            (Some(None), Some(client)),
            (Some(None), Some(None)),
            (Some(None), None),
            (None, Some(client)),
            (None, Some(None)),
        ];
        let fits = |level: &&(Option<Option<&str>>, Option<Option<&str>>)| {
            client.is_some() || level.1.is_none()
        };
        let (level, limit) = levels.iter().filter(fits).find_map(|level| {
            let values = self.of(&Entity::of_client(level.0, level.1))?;
            Some((level, *values.get(quota.name())?))
        })?;
        let key = BucketKey::Client {
            quota,
            user: level.0.and(user).map(str::to_owned),
            client_id: level.1.and(client).map(str::to_owned),
        };
        Some((key, limit))
    }

    /// The limit of new connections from an address.
    pub fn of_address(&self, address: IpAddr) -> Option<(BucketKey, f64)> {
        let address = address.to_canonical();
        let addresses = &self.0.addresses;
        let limit = addresses.get(&Some(address)).or(addresses.get(&None))?;
        Some((BucketKey::Address(address), *limit))
    }
}

/// The address that an entity is, or none for the default. No entity but an address has one.
fn address(entity: &Entity) -> Option<Option<IpAddr>> {
    match entity.0.get(IP)? {
        None => Some(None),
        // Names of hosts are not resolved.
        Some(text) => Some(Some(text.parse::<IpAddr>().ok()?.to_canonical())),
    }
}

#[cfg(test)]
mod tests;
