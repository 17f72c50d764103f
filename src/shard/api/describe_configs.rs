//! DescribeConfigs (key 32), versions 1 to 4.
//!
//! - Resource types: 2 is a topic, 4 this broker, 8 its loggers, 16 a client metrics subscription and 32 a group. An
//!   empty broker name asks for the settings that were changed at run time for all brokers. A
//!   group or subscription without settings returns the defaults.
//! - Null keys, or none, ask for all settings.
//! - A duplicate resource is answered once, for its first occurrence.
//! - The settings of groups and subscriptions in one response are bounded in number. Beyond that, a resource gets
//!   INVALID_REQUEST.
//! - Synonyms are returned on request, and documentation on request from version 3.

use std::rc::Rc;

use crate::io::executor::yield_to_io;
use crate::limits::DESCRIBED_SETTINGS_MAX;
use crate::node::answers::configs;
use crate::protocol::messages::DescribeConfigsRequest;
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};

/// The number of resources to describe before other tasks of the core get their turn.
const RESOURCES_PER_TURN: usize = 64;

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: DescribeConfigsRequest<'_> = request.decode()?;
    let image = shard.image();
    let resources = configs::once_each(&asked.resources);
    let mut described = Vec::with_capacity(resources.len());
    let mut tally = request.tally(DESCRIBED_SETTINGS_MAX);
    for (at, resource) in resources.iter().enumerate() {
        if at % RESOURCES_PER_TURN == RESOURCES_PER_TURN - 1 {
            yield_to_io().await;
        }
        described.push(configs::describe(
            &image,
            &request.access,
            resource,
            |more| tally.add(more),
        ));
    }
    let response = configs::response(&asked, &resources, &described);
    Ok(Response::encode(&request.header, &response))
}
