//! CreateAcls (key 30), versions 1 to 3.
//!
//! - The control thread or, in a cluster, the controller decides.
//! - Without `authorizer.class.name`, each new ACL is SECURITY_DISABLED.

use std::rc::Rc;

use crate::access::{Operation, ResourceType};
use crate::protocol::ErrorCode;
use crate::protocol::messages::create_acls::{
    AclCreation, AclCreationResult, CreateAclsRequest, CreateAclsResponse,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::Response;
use crate::shard::api::to_control;

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Response {
    let asked = match request.decode::<CreateAclsRequest<'_>>() {
        Ok(asked) => asked,
        Err(error) => return Response::malformed(error),
    };
    let is_unknown = |acl: &AclCreation<'_>| {
        let types = [acl.resource_type, acl.resource_pattern_type];
        types.contains(&0) || [acl.operation, acl.permission_type].contains(&0)
    };
    if asked.creations.iter().any(is_unknown) {
        return Response::close("CreateAcls with an unknown type".to_owned());
    }
    let access = request.access.cluster(Operation::Alter);
    let (error, message) = match access {
        Err(error) => (error, ResourceType::Cluster.refusal_text()),
        Ok(()) if !request.access.is_controlled() => {
            (ErrorCode::SecurityDisabled, "No Authorizer is configured.")
        }
        Ok(()) => {
            drop(asked);
            return to_control::handle(shard, request).await;
        }
    };
    let refused = AclCreationResult {
        error_code: error.code(),
        error_message: Some(message),
    };
    let response = CreateAclsResponse {
        results: vec![refused; asked.creations.len()],
        ..Default::default()
    };
    Response::encode(&request.header, &response)
}
