//! The events of requests that add or remove a node.

use serde_json::{Value, json};

use super::{Changes, Exchange};
use crate::protocol::messages as m;

pub(super) fn unregister_broker(exchange: &Exchange<'_>, changes: &mut Changes) -> Option<()> {
    let (asked, told): (m::UnregisterBrokerRequest, m::UnregisterBrokerResponse<'_>) =
        exchange.read()?;
    let (name, code) = (asked.broker_id.to_string(), exchange.code(told.error_code));
    changes.add(("Broker", &name), code, || Value::Null);
    Some(())
}

pub(super) fn unregister_controller(exchange: &Exchange<'_>, changes: &mut Changes) -> Option<()> {
    let (asked, told): (
        m::UnregisterControllerRequest,
        m::UnregisterControllerResponse<'_>,
    ) = exchange.read()?;
    let (name, code) = (
        asked.controller_id.to_string(),
        exchange.code(told.error_code),
    );
    changes.add(("Controller", &name), code, || Value::Null);
    Some(())
}

pub(super) fn add_voter(exchange: &Exchange<'_>, changes: &mut Changes) -> Option<()> {
    let (asked, told): (m::AddRaftVoterRequest<'_>, m::AddRaftVoterResponse<'_>) =
        exchange.read()?;
    let (name, code) = (asked.voter_id.to_string(), exchange.code(told.error_code));
    let details = || json!({"directory": asked.voter_directory_id.to_string()});
    changes.add(("Controller", &name), code, details);
    Some(())
}

pub(super) fn remove_voter(exchange: &Exchange<'_>, changes: &mut Changes) -> Option<()> {
    let (asked, told): (
        m::RemoveRaftVoterRequest<'_>,
        m::RemoveRaftVoterResponse<'_>,
    ) = exchange.read()?;
    let (name, code) = (asked.voter_id.to_string(), exchange.code(told.error_code));
    let details = || json!({"directory": asked.voter_directory_id.to_string()});
    changes.add(("Controller", &name), code, details);
    Some(())
}
