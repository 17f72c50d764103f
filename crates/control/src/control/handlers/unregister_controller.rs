//! UnregisterController (key 94), version 0.
//!
//! - The id of the active controller is INVALID_REQUEST, and an unknown id is CONTROLLER_ID_NOT_REGISTERED.
//! - A single node removes no registration.

use super::{Context, Handled, error_fields};
use crate::access::Operation;
use crate::protocol::messages::{UnregisterControllerRequest, UnregisterControllerResponse};

pub(super) fn handle(cx: &mut Context<'_>, asked: UnregisterControllerRequest) -> Handled {
    let authorized = cx.authorize(Operation::Alter);
    let result = authorized.and_then(|()| cx.topology.unregister_controller(asked.controller_id));
    let (error_code, error_message) = error_fields(&result);
    let response = UnregisterControllerResponse {
        error_code,
        error_message,
        ..Default::default()
    };
    cx.conclude(&response, result.clone().unwrap_or_default())
}
