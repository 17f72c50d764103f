//! Checks new keystores and truststores of listeners before a change of the settings is stored (KIP-226).
//!
//! As in Kafka, the broker must be able to read them, and clients and other brokers must still accept it.

use std::io;
use std::rc::Rc;

use crate::io::blocking;
use crate::metadata::config::store_def;
use crate::metadata::controller::{AlterResource, ApiError, altered_settings};
use crate::net::listeners::validate_renewal;
use crate::protocol::ErrorCode;
use crate::shard::Shard;

/// Refuses a change of this broker's stores that would not work.
pub(super) async fn check(
    shard: &Rc<Shard>,
    resource: &AlterResource,
    replace: bool,
) -> Result<(), ApiError> {
    let renews = resource
        .configs
        .iter()
        .any(|it| store_def(&it.name).is_some());
    if !renews {
        return Ok(());
    }
    let image = shard.image();
    let Some(after) = altered_settings(&image, resource, replace) else {
        return Ok(());
    };
    let loaded = shard.clients.certificates.borrow().clone();
    let check =
        move || validate_renewal(&loaded, image.settings(), &after).map_err(io::Error::other);
    blocking::read(check).await.map_err(|why| {
        let why = format!("Invalid dynamic configuration: {why}");
        ApiError::new(ErrorCode::InvalidRequest, why)
    })
}
