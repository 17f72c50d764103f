//! UnregisterBroker (key 64), version 0.
//!
//! - An unknown id is BROKER_ID_NOT_REGISTERED.
//! - A single node cannot leave its own cluster: INVALID_REQUEST. Kafka removes the registration even while the broker runs.

use super::{Context, Handled, error_fields};
use crate::access::Operation;
use crate::protocol::messages::{UnregisterBrokerRequest, UnregisterBrokerResponse};

pub(super) fn handle(cx: &mut Context<'_>, asked: UnregisterBrokerRequest) -> Handled {
    let authorized = cx.authorize(Operation::Alter);
    let result = authorized.and_then(|()| cx.topology.unregister_broker(asked.broker_id));
    let (error_code, error_message) = error_fields(&result);
    let response = UnregisterBrokerResponse {
        error_code,
        error_message,
        ..Default::default()
    };
    cx.conclude(&response, result.clone().unwrap_or_default())
}
