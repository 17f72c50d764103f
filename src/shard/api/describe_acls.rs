//! DescribeAcls (key 29), versions 1 to 3.
//!
//! - Returns the ACLs that a filter selects, by resource. Pattern type 2 asks for all ACLs that apply to a name (KIP-290).
//! - Without `authorizer.class.name`, the answer is SECURITY_DISABLED. Tools and web consoles know it, and hide their pages
//!   for access control.

use std::rc::Rc;

use crate::access::{Acl, AclFilter, Operation, ResourceType};
use crate::protocol::ErrorCode;
use crate::protocol::messages::describe_acls::{
    AclDescription, DescribeAclsRequest, DescribeAclsResource, DescribeAclsResponse,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: DescribeAclsRequest<'_> = request.decode()?;
    let access = request.access.cluster(Operation::Describe);
    let refusal = match access {
        Err(error) => Some((error, ResourceType::Cluster.refusal_text())),
        Ok(()) if !request.access.is_controlled() => Some((
            ErrorCode::SecurityDisabled,
            "No Authorizer is configured on the broker",
        )),
        Ok(()) => None,
    };
    if let Some((error, message)) = refusal {
        let response = DescribeAclsResponse {
            error_code: error.code(),
            error_message: Some(message),
            ..Default::default()
        };
        return Ok(Response::encode(&request.header, &response));
    }
    let filter = filter(&asked);
    let types = [filter.resource_type, filter.pattern_type];
    if types.contains(&0) || [filter.operation, filter.permission_type].contains(&0) {
        let why = "DescribeAcls with an unknown type";
        return Err(Response::close(why.to_owned()));
    }
    let image = shard.image();
    let mut left = usize::MAX;
    let found = image.acls().find(&filter, &mut left);
    let response = DescribeAclsResponse {
        resources: by_resource(found.unwrap_or_default().into_iter().map(|(acl, _)| acl)),
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}

fn filter(asked: &DescribeAclsRequest<'_>) -> AclFilter {
    AclFilter {
        resource_type: asked.resource_type_filter,
        resource_name: asked.resource_name_filter.map(str::to_owned),
        pattern_type: asked.pattern_type_filter,
        principal: asked.principal_filter.map(str::to_owned),
        host: asked.host_filter.map(str::to_owned),
        operation: asked.operation,
        permission_type: asked.permission_type,
    }
}

/// Groups ACLs by resource. They come in the order of their resources.
fn by_resource<'a>(acls: impl Iterator<Item = &'a Acl>) -> Vec<DescribeAclsResource<'a>> {
    let mut resources: Vec<DescribeAclsResource<'a>> = Vec::new();
    for acl in acls {
        let description = AclDescription {
            principal: &acl.principal,
            host: &acl.host,
            operation: acl.operation,
            permission_type: acl.permission_type,
        };
        match resources.last_mut() {
            Some(last)
                if last.resource_type == acl.resource_type
                    && last.resource_name == acl.resource_name
                    && last.pattern_type == acl.pattern_type =>
            {
                last.acls.push(description);
            }
            _ => resources.push(DescribeAclsResource {
                resource_type: acl.resource_type,
                resource_name: &acl.resource_name,
                pattern_type: acl.pattern_type,
                acls: vec![description],
            }),
        }
    }
    resources
}
