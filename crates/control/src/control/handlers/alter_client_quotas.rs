//! AlterClientQuotas (key 49), versions 0 and 1 (KIP-546).
//!
//! - An entity is a user, a client id, both, or an address. Without a name it is the default.
//! - The quotas of an entity change together or not at all. `validate_only` changes nothing.
//! - The response comes when every shard applies the new quotas.

use super::{Context, Handled, error_fields};
use crate::access::Operation;
use crate::base::CollectMap;
use crate::metadata::controller::{AlterQuotas, ApiError, Outcome, alter_client_quotas};
use crate::protocol::messages::alter_client_quotas::{
    AlterClientQuotasRequest, AlterClientQuotasResponse, AlteredEntityData, AlteredEntryData,
    EntryData,
};
use crate::quota::Entity;

pub(super) fn handle(cx: &mut Context<'_>, asked: AlterClientQuotasRequest<'_>) -> Handled {
    let entries: Vec<AlterQuotas> = asked.entries.iter().map(wanted).collect();
    let outcome = match cx.authorize(Operation::AlterConfigs) {
        Ok(()) => alter_client_quotas(cx.draft.image(), &entries, asked.validate_only),
        Err(denied) => {
            let refuse = |it: AlterQuotas| (it.entity, Err(denied.clone()));
            Outcome::unchanged(entries.into_iter().map(refuse).collect())
        }
    };
    let results = outcome.result.into_iter();
    let results: Vec<_> = results
        .map(|(entity, result)| (entity, cx.draft.told(result)))
        .collect();
    let response = AlterClientQuotasResponse {
        entries: results.iter().map(answer).collect(),
        ..Default::default()
    };
    cx.conclude(&response, outcome.records)
}

fn wanted(entry: &EntryData<'_>) -> AlterQuotas {
    let entity = entry.entity.iter();
    let entity = entity.map(|part| {
        let name = part.entity_name.map(str::to_owned);
        (part.entity_type.to_owned(), name)
    });
    let values = entry.ops.iter();
    AlterQuotas {
        entity: Entity(entity.collect_map()),
        values: values
            .map(|op| (op.key.to_owned(), (!op.remove).then_some(op.value)))
            .collect(),
    }
}

fn answer((entity, result): &(Entity, Result<(), ApiError>)) -> AlteredEntryData<'_> {
    let (error_code, error_message) = error_fields(result);
    let parts = entity.0.iter().map(|(kind, name)| AlteredEntityData {
        entity_type: kind,
        entity_name: name.as_deref(),
    });
    AlteredEntryData {
        error_code,
        error_message,
        entity: parts.collect(),
    }
}
