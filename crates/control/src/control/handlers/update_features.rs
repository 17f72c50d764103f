//! UpdateFeatures (key 57), versions 0 to 2.
//!
//! - All features get their new levels, or none does. An invalid level is INVALID_UPDATE_VERSION.
//! - `metadata.version` can go down only as long as no metadata would be lost.
//! - Version 0 allows a downgrade by a flag, version 1 by the type of the upgrade (KIP-778). Version 1 also adds
//!   `validate_only`, which changes nothing.
//! - Up to version 1, the response has a result for each feature.

use super::{Context, Handled, error_fields};
use crate::access::Operation;
use crate::metadata::controller::{FeatureUpdate, Outcome, update_features, upgrade_type};
use crate::protocol::messages::update_features::{
    UpdatableFeatureResult, UpdateFeaturesRequest, UpdateFeaturesResponse,
};

pub(super) fn handle(cx: &mut Context<'_>, asked: UpdateFeaturesRequest<'_>) -> Handled {
    let updates = asked.feature_updates.iter().map(|update| FeatureUpdate {
        feature: update.feature,
        level: update.max_version_level,
        upgrade_type: match update.allow_downgrade {
            true => upgrade_type::SAFE_DOWNGRADE,
            false => update.upgrade_type,
        },
    });
    let updates: Vec<FeatureUpdate<'_>> = updates.collect();
    let outcome = match cx.authorize(Operation::Alter) {
        Ok(()) => update_features(cx.draft.image(), &updates, asked.validate_only),
        Err(denied) => Outcome::unchanged(Err(denied)),
    };
    let result = cx.draft.told(outcome.result);
    let (error_code, error_message) = error_fields(&result);
    let results = match result {
        Ok(()) if cx.request.version <= 1 => updates.iter().map(updated).collect(),
        _ => Vec::new(),
    };
    let response = UpdateFeaturesResponse {
        error_code,
        error_message,
        results,
        ..Default::default()
    };
    cx.conclude(&response, outcome.records)
}

/// Kafka's message for a success is the name of its code.
fn updated<'a>(update: &FeatureUpdate<'a>) -> UpdatableFeatureResult<'a> {
    UpdatableFeatureResult {
        feature: update.feature,
        error_message: Some("NONE"),
        ..Default::default()
    }
}
