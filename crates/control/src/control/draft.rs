//! Metadata changes that are decided but not yet written. Each one is based on the ones before it.

use std::sync::Arc;

use crate::kraft::Record;
use crate::metadata::controller::ApiError;
use crate::metadata::{ApplyError, ClusterImage};

/// The state with changes that are not in the metadata log yet.
#[derive(Debug)]
pub(crate) struct Draft {
    image: Arc<ClusterImage>,
    changes: Vec<Vec<Record>>,
    /// The error for all changes, if the metadata log cannot be written.
    refusal: Option<ApiError>,
    /// True if the refusal also replaces the errors of decisions.
    hides_errors: bool,
}

impl Draft {
    pub(crate) fn new(image: Arc<ClusterImage>) -> Draft {
        Draft {
            image,
            changes: Vec::new(),
            refusal: None,
            hides_errors: false,
        }
    }

    /// A draft for a metadata log that cannot be written. Every request that would change something gets `refusal`.
    pub(crate) fn refusing(image: Arc<ClusterImage>, refusal: ApiError) -> Draft {
        Draft {
            refusal: Some(refusal),
            ..Draft::new(image)
        }
    }

    /// A draft for a request that must learn nothing from this image. All its results are `refusal`.
    pub(crate) fn denying(image: Arc<ClusterImage>, refusal: ApiError) -> Draft {
        Draft {
            hides_errors: true,
            ..Draft::refusing(image, refusal)
        }
    }

    /// The result of a decision, or the refusal if changes cannot be written.
    pub(crate) fn told<T>(&self, decided: Result<T, ApiError>) -> Result<T, ApiError> {
        match &self.refusal {
            Some(refusal) if decided.is_ok() || self.hides_errors => Err(refusal.clone()),
            _ => decided,
        }
    }

    pub(crate) fn refuses(&self) -> bool {
        self.refusal.is_some()
    }

    /// The state with all changes so far.
    pub(crate) fn image(&self) -> &Arc<ClusterImage> {
        &self.image
    }

    /// Adds a change, unless it has no records. A draft that refuses changes drops it.
    ///
    /// # Errors
    /// If the records were made for another image, which is a bug. The draft then stays as it is.
    pub(crate) fn change(&mut self, records: Vec<Record>) -> Result<(), ApplyError> {
        if records.is_empty() || self.refusal.is_some() {
            return Ok(());
        }
        self.image = Arc::new(self.image.apply(&records)?);
        self.changes.push(records);
        Ok(())
    }

    /// The changes, in their order.
    pub(crate) fn into_changes(self) -> Vec<Vec<Record>> {
        self.changes
    }
}
