//! Passes changes of settings on. The controllers of a cluster store any value for a broker, so the broker checks them first.
//! A single node does so only for [lockouts], because the control thread reads no certificates and resolves no names.

use std::collections::HashMap;
use std::rc::Rc;

use crate::io::blocking;
use crate::io::executor::yield_to_io;
use crate::metadata::config::REPORTER_ALLOWLIST;
use crate::metadata::controller::{
    AlterResource, ApiError, alter_resource, check_for_controller, replace_resource,
};
use crate::protocol::frame::LENGTH_BYTES;
use crate::protocol::messages::{alter_configs, incremental_alter_configs};
use crate::protocol::{DecodeError, ErrorCode, Message, Reader, decode_header_for};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::Response;
use crate::shard::api::{lockouts, to_control};

/// The number of resources to check before other tasks of the core get their turn. A check may parse all settings of the broker.
const RESOURCES_PER_TURN: usize = 8;

/// Both APIs have the same fields, but their own types.
macro_rules! handler {
    ($name:ident, $api:ident::{$Request:ident, $Response:ident}, $resource:ident, replace: $replace:literal) => {
        pub(super) async fn $name(shard: Rc<Shard>, request: Request) -> Response {
            let (image, version) = (shard.image(), request.header.api_version);
            let mut asked = match request.decode::<$api::$Request<'_>>() {
                Ok(asked) => asked,
                Err(error) => return Response::malformed(error),
            };
            let names = asked
                .resources
                .iter()
                .flat_map(|it| &it.configs)
                .map(|it| it.name);
            if image.is_alone() && !lockouts::is_needed(&image, names, $replace) {
                drop(asked);
                return to_control::handle(shard, request).await;
            }
            let keys = asked.resources.iter();
            let once =
                AlterResource::check_once(keys.map(|it| (it.resource_type, it.resource_name)));
            let mut checked = Vec::new();
            for (it, once) in std::mem::take(&mut asked.resources).into_iter().zip(once) {
                let refusal = match once {
                    Ok(()) => check(&shard, &request, &$resource(&it), $replace)
                        .await
                        .err(),
                    Err(repeated) => Some(repeated),
                };
                let key = (it.resource_type, it.resource_name);
                if refusal.is_none() {
                    asked.resources.push(it);
                }
                checked.push((key, refusal));
                if checked.len().is_multiple_of(RESOURCES_PER_TURN) {
                    yield_to_io().await;
                }
            }
            let Ok(body) = asked.to_bytes(version) else {
                return Response::close("a name in the request is too long".to_owned());
            };
            let answer = match to_control::forward(&shard, &request, body.into()).await {
                Ok(answer) => answer,
                Err(close) => return close,
            };
            let Ok(mut response) = read::<$api::$Response<'_>>(&answer.frame.buf, version) else {
                return Response::close("the controller's response is malformed".to_owned());
            };
            let decided = response.responses.iter().map(|it| {
                let result = (it.error_code, it.error_message);
                ((it.resource_type, it.resource_name), result)
            });
            let decided: HashMap<_, _> = decided.collect();
            let results = checked.iter().map(|(key, refusal)| {
                let (error_code, error_message) = match (refusal, decided.get(key)) {
                    (Some(error), _) => (error.code.code(), error.message.as_deref()),
                    (None, Some(result)) => *result,
                    (None, None) => (ErrorCode::UnknownServerError.code(), None),
                };
                $api::AlterConfigsResourceResponse {
                    error_code,
                    error_message,
                    resource_type: key.0,
                    resource_name: key.1,
                }
            });
            response.responses = results.collect();
            Response::encode(&request.header, &response)
        }
    };
}

handler!(replace, alter_configs::{AlterConfigsRequest, AlterConfigsResponse}, replace_resource, replace: true);
handler!(
    alter, incremental_alter_configs::{IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse},
    alter_resource, replace: false
);

/// The checks of this broker. A client without the right learns nothing from them, such as a current value or a file.
async fn check(
    shard: &Rc<Shard>,
    request: &Request,
    resource: &AlterResource,
    replace: bool,
) -> Result<(), ApiError> {
    // For the others, the controller's ACLs count. They may be newer.
    if !resource.is_checked_by_controller() {
        resource.check_access(&request.access)?;
    }
    let image = shard.image();
    if resource
        .configs
        .iter()
        .any(|it| it.name == REPORTER_ALLOWLIST)
    {
        // This check compiles regular expressions, so it runs off the core.
        let resource = resource.clone();
        let job = move || Ok(check_for_controller(&image, &resource, replace));
        let checked = blocking::search(job).await;
        checked.map_err(|why| ApiError::new(ErrorCode::UnknownServerError, why.to_string()))??;
    } else {
        check_for_controller(&image, resource, replace)?;
    }
    lockouts::check(shard, resource, replace, request.peer.address()).await
}

fn read<'a, R: Message<'a>>(frame: &'a [u8], version: i16) -> Result<R, DecodeError> {
    let mut reader = Reader::with_budget(frame.get(LENGTH_BYTES..).unwrap_or_default(), usize::MAX);
    decode_header_for::<R>(&mut reader, version)?;
    R::decode(&mut reader, version)
}
