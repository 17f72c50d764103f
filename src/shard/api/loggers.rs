//! Changes of this broker's loggers: IncrementalAlterConfigs with resource type 8 (KIP-412).
//!
//! - Loggers are modules, such as `ringlog::shard`, and `root`. A change takes effect at once, and lasts until the restart.
//! - Changes of other resources go to the control thread. It refuses loggers in the same request.

use std::rc::Rc;

use crate::access::Operation;
use crate::node::answers::loggers;
use crate::protocol::messages::IncrementalAlterConfigsRequest;
use crate::shard::Shard;
use crate::shard::api::config_changes;
use crate::shard::api::request::Request;
use crate::shard::api::response::Response;

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Response {
    let response = match request.decode::<IncrementalAlterConfigsRequest<'_>>() {
        Ok(asked) => loggers::are_all(&asked).then(|| {
            let node = shard.config().node_id;
            let results = loggers::change(node, &request.access, Operation::AlterConfigs, &asked);
            Response::encode(&request.header, &loggers::response(&asked, &results))
        }),
        Err(error) => Some(Response::malformed(error)),
    };
    match response {
        Some(response) => response,
        None => config_changes::alter(shard, request).await,
    }
}
