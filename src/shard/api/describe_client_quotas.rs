//! DescribeClientQuotas (key 48), versions 0 and 1.
//!
//! A filter has one component for each entity type (KIP-546). A strict one finds only entities without other types.

use std::collections::BTreeMap;
use std::rc::Rc;

use crate::access::Operation;
use crate::protocol::ErrorCode;
use crate::protocol::messages::describe_client_quotas::{
    ComponentData, DescribeClientQuotasRequest, DescribeClientQuotasResponse, EntityData,
    EntryData, ValueData,
};
use crate::quota::{CLIENT_ID, Entity, Filter, IP, NameFilter, USER};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};

/// Match the entity with this name.
const EXACT: i8 = 0;
/// Match the default entity.
const DEFAULT: i8 = 1;
/// Match every entity of the type.
const SPECIFIED: i8 = 2;

/// Answers a DescribeClientQuotas request.
pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: DescribeClientQuotasRequest<'_> = request.decode()?;
    if let Err(error) = request.access.cluster(Operation::DescribeConfigs) {
        let response = DescribeClientQuotasResponse {
            error_code: error.code(),
            error_message: None,
            entries: None,
            ..Default::default()
        };
        return Ok(Response::encode(&request.header, &response));
    }
    let filter = match filter(&asked.components) {
        Ok(filter) => filter,
        Err((error, message)) => {
            let refusal = DescribeClientQuotasResponse {
                error_code: error.code(),
                error_message: Some(&message),
                entries: None,
                ..Default::default()
            };
            return Ok(Response::encode(&request.header, &refusal));
        }
    };
    let image = shard.image();
    let found = image.quotas().iter();
    let found = found.filter(|(entity, _)| entity.fits(&filter, asked.strict));
    let response = DescribeClientQuotasResponse {
        entries: Some(found.map(entry).collect()),
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}

fn entry<'a>((entity, values): (&'a Entity, &'a BTreeMap<String, f64>)) -> EntryData<'a> {
    let parts = entity.0.iter().map(|(kind, name)| EntityData {
        entity_type: kind,
        entity_name: name.as_deref(),
    });
    let values = values
        .iter()
        .map(|(key, value)| ValueData { key, value: *value });
    EntryData {
        entity: parts.collect(),
        values: values.collect(),
    }
}

fn filter<'a>(components: &[ComponentData<'a>]) -> Result<Filter<'a>, (ErrorCode, String)> {
    let invalid = |message: String| Err((ErrorCode::InvalidRequest, message));
    let mut filter = Filter::new();
    for component in components {
        let kind = component.entity_type;
        if kind.is_empty() {
            return invalid("Invalid empty entity type.".to_owned());
        }
        if filter.contains_key(kind) {
            return invalid(format!(
                "Entity type {kind} cannot appear more than once in the filter."
            ));
        }
        if ![USER, CLIENT_ID, IP].contains(&kind) {
            let message = format!("Unsupported entity type {kind}");
            return Err((ErrorCode::UnsupportedVersion, message));
        }
        let specified = "but also specified a match string.";
        let names = match (component.match_type, component._match) {
            (EXACT, Some(name)) => NameFilter::Is(Some(name)),
            (DEFAULT, None) => NameFilter::Is(None),
            (SPECIFIED, None) => NameFilter::Any,
            (EXACT, None) => {
                let message = "Request specified MATCH_TYPE_EXACT, but set match string to null.";
                return invalid(message.to_owned());
            }
            (DEFAULT, _) => {
                return invalid(format!("Request specified MATCH_TYPE_DEFAULT, {specified}"));
            }
            (SPECIFIED, _) => {
                return invalid(format!(
                    "Request specified MATCH_TYPE_SPECIFIED, {specified}"
                ));
            }
            (other, _) => return invalid(format!("Unknown match type {other}")),
        };
        filter.insert(kind, names);
    }
    if filter.contains_key(IP) && filter.len() > 1 {
        let message = "Invalid entity filter component combination. IP filter component should not be used with \
                       user or clientId filter component.";
        return invalid(message.to_owned());
    }
    Ok(filter)
}
