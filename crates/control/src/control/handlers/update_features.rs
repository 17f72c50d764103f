//! UpdateFeatures (key 57), versions 0 to 2.
//!
//! - All features get their new levels, or none does. An invalid level is INVALID_UPDATE_VERSION.
//! - `metadata.version` can go down only as long as no metadata would be lost.
//! - Version 0 allows a downgrade by a flag, version 1 by the type of the upgrade (KIP-778). Version 1 also adds
//!   `validate_only`, which changes nothing.
//! - Up to version 1, the response has a result for each feature.

use super::{Unanswered, conclude, error_fields, refusal};
use crate::access::{Operation, ResourceType};
use crate::control::draft::Draft;
use crate::metadata::controller::{FeatureUpdate, Outcome, update_features, upgrade_type};
use crate::node::calls::control::ForwardedRequest;
use crate::protocol::messages::update_features::{
    UpdatableFeatureResult, UpdateFeaturesRequest, UpdateFeaturesResponse,
};
use crate::protocol::{Encoded, LossyStrings};

pub(super) fn handle(draft: &mut Draft, request: &ForwardedRequest) -> Result<Encoded, Unanswered> {
    let lossy = LossyStrings::default();
    let asked: UpdateFeaturesRequest<'_> = request.decode(&lossy)?;
    let updates = asked.feature_updates.iter().map(|update| FeatureUpdate {
        feature: update.feature,
        level: update.max_version_level,
        upgrade_type: match update.allow_downgrade {
            true => upgrade_type::SAFE_DOWNGRADE,
            false => update.upgrade_type,
        },
    });
    let updates: Vec<FeatureUpdate<'_>> = updates.collect();
    let outcome = match request.access.cluster(Operation::Alter) {
        Ok(()) => update_features(draft.image(), &updates, asked.validate_only),
        Err(_) => Outcome::unchanged(Err(refusal(ResourceType::Cluster))),
    };
    let result = draft.told(outcome.result);
    let (error_code, error_message) = error_fields(&result);
    let results = match result {
        Ok(()) if request.version <= 1 => updates.iter().map(updated).collect(),
        _ => Vec::new(),
    };
    let response = UpdateFeaturesResponse {
        error_code,
        error_message,
        results,
        ..Default::default()
    };
    conclude(request, &response, draft, outcome.records)
}

/// Kafka's message for a success is the name of its code.
fn updated<'a>(update: &FeatureUpdate<'a>) -> UpdatableFeatureResult<'a> {
    UpdatableFeatureResult {
        feature: update.feature,
        error_message: Some("NONE"),
        ..Default::default()
    }
}
