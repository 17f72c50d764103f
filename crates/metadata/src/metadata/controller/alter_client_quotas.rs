//! AlterClientQuotas (KIP-546).
//!
//! The checks and messages are those of Kafka's `ClientQuotaControlManager`.

use core::net::IpAddr;
use std::collections::{BTreeMap, HashSet};

use super::{ApiError, Outcome, batch_too_large, invalid_request};
use crate::kraft::Record;
use crate::metadata::image::ClusterImage;
use crate::quota::{CLIENT_ID, Entity, IP, Quota, USER};

/// An entity, with new values of its quotas. No value removes one.
#[derive(Clone, PartialEq, Debug)]
pub struct AlterQuotas {
    pub entity: Entity,
    pub values: Vec<(String, Option<f64>)>,
}

/// Changes quotas, those of each entity together or not at all. With `validate_only`, nothing changes.
///
/// Each entity has one result, in the order of the request.
pub fn alter_client_quotas(
    image: &ClusterImage,
    entries: &[AlterQuotas],
    validate_only: bool,
) -> Outcome<Vec<(Entity, Result<(), ApiError>)>> {
    let mut records = Vec::new();
    let mut places: BTreeMap<&Entity, usize> = BTreeMap::new();
    let mut result: Vec<(Entity, Result<(), ApiError>)> = Vec::new();
    for AlterQuotas { entity, values } in entries {
        let mut names = HashSet::new();
        let is_repeated = !values.iter().all(|(name, _)| names.insert(name));
        let altered = match places.contains_key(entity) || is_repeated {
            // Of a repeated entity, the first change counts, but Kafka answers with this error.
            true => invalid_request(format!("Ignoring duplicate entity {}", shown(entity))),
            false => alter(image, entity, values).map(|changes| records.extend(changes)),
        };
        let place = *places.entry(entity).or_insert(result.len());
        match result.get_mut(place) {
            Some(known) => known.1 = altered,
            None => result.push((entity.clone(), altered)),
        }
    }
    if let Err(error) = batch_too_large(records.len()) {
        let refused = result.into_iter();
        return Outcome::unchanged(refused.map(|it| (it.0, Err(error.clone()))).collect());
    }
    Outcome::of(result, records, validate_only)
}

fn alter(
    image: &ClusterImage,
    entity: &Entity,
    values: &[(String, Option<f64>)],
) -> Result<Vec<Record>, ApiError> {
    check_entity(entity)?;
    let none = BTreeMap::new();
    let before = image.quotas().of(entity).unwrap_or(&none);
    let mut records = Vec::new();
    for (name, value) in values {
        if let Some(value) = value {
            check_value(entity, name, *value)?;
        }
        if before.get(name) != value.as_ref() {
            records.push(entity.record(name, *value));
        }
    }
    Ok(records)
}

fn check_entity(entity: &Entity) -> Result<(), ApiError> {
    if entity.0.is_empty() {
        return invalid_request("Invalid empty client quota entity");
    }
    for (kind, name) in &entity.0 {
        if ![USER, CLIENT_ID, IP].contains(&kind.as_str()) {
            return invalid_request(format!("Unhandled client quota entity type: {kind}"));
        }
        if name.as_deref() == Some("") {
            return invalid_request(format!("Empty {kind} not supported"));
        }
    }
    match entity.0.get(IP) {
        Some(_) if entity.0.len() > 1 => invalid_request(
            "Invalid quota entity combination, IP entity shouldnot be combined with User or ClientId",
        ),
        Some(Some(address)) if address.parse::<IpAddr>().is_err() => invalid_request(format!(
            "{address} is not an IP address, and Ringlog does not resolve the names of hosts."
        )),
        _ => Ok(()),
    }
}

/// The largest value of a quota with a whole number, and Kafka's name of its type.
fn whole_number(quota: Quota) -> Option<(f64, &'static str)> {
    match quota {
        Quota::Produce | Quota::Fetch => Some((i64::MAX as f64, "a LONG")),
        Quota::Connections => Some((i32::MAX.into(), "an INT")),
        Quota::RequestTime | Quota::Mutations => None,
    }
}

fn check_value(entity: &Entity, name: &str, value: f64) -> Result<(), ApiError> {
    let quotas: &[Quota] = match entity.0.contains_key(IP) {
        true => &[Quota::Connections],
        false => &[
            Quota::Produce,
            Quota::Fetch,
            Quota::RequestTime,
            Quota::Mutations,
        ],
    };
    let Some(quota) = quotas.iter().find(|quota| quota.name() == name) else {
        return invalid_request(format!("Invalid configuration key {name}"));
    };
    if !value.is_finite() {
        return invalid_request(format!("Quota {name} must be a finite number"));
    }
    if value <= 0.0 {
        return invalid_request(format!("Quota {name} must be greater than 0"));
    }
    match whole_number(*quota) {
        Some((max, kind)) if value > max => invalid_request(format!(
            "Proposed value for {name} is too large for {kind}."
        )),
        Some(_) if value.fract() > 1e-6 => {
            invalid_request(format!("{name} cannot be a fractional value."))
        }
        _ => Ok(()),
    }
}

/// An entity as Kafka shows it.
fn shown(entity: &Entity) -> String {
    let part = |(kind, name): (&String, &Option<String>)| {
        format!("{kind}={}", name.as_deref().unwrap_or("null"))
    };
    let parts: Vec<String> = entity.0.iter().map(part).collect();
    format!("ClientQuotaEntity(entries={{{}}})", parts.join(", "))
}
