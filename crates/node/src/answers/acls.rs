//! The answer to DescribeAcls.

use crate::access::{Access, Acl, AclFilter, Operation, ResourceType};
use crate::metadata::ClusterImage;
use crate::protocol::ErrorCode;
use crate::protocol::messages::describe_acls::{
    AclDescription, DescribeAclsRequest, DescribeAclsResource, DescribeAclsResponse,
};

pub use compat::describe;

/// A filter has the type `UNKNOWN` in one of its fields.
#[doc(hidden)]
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("DescribeAcls with an unknown type")]
pub struct UnknownAclType;

/// The response, or the reason to close the connection.
#[doc(hidden)]
pub fn response<'a>(
    image: &'a ClusterImage,
    access: &Access,
    asked: &DescribeAclsRequest<'_>,
) -> Result<DescribeAclsResponse<'a>, UnknownAclType> {
    let refusal = match access.cluster(Operation::Describe) {
        Err(error) => Some((error, ResourceType::Cluster.refusal_text())),
        Ok(()) if !access.is_controlled() => Some((
            ErrorCode::SecurityDisabled,
            "No Authorizer is configured on the broker",
        )),
        Ok(()) => None,
    };
    if let Some((error, message)) = refusal {
        return Ok(DescribeAclsResponse {
            error_code: error.code(),
            error_message: Some(message),
            ..Default::default()
        });
    }
    let filter = AclFilter::of_description(asked);
    let types = [filter.resource_type, filter.pattern_type];
    if types.contains(&0) || [filter.operation, filter.permission_type].contains(&0) {
        return Err(UnknownAclType);
    }
    let mut left = usize::MAX;
    let found = image.acls().find(&filter, &mut left);
    Ok(DescribeAclsResponse {
        resources: by_resource(found.unwrap_or_default().into_iter().map(|(acl, _)| acl)),
        ..Default::default()
    })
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

mod compat {
    use super::{Access, ClusterImage, DescribeAclsRequest, DescribeAclsResponse};

    /// The response, or the reason to close the connection.
    pub fn describe<'a>(
        image: &'a ClusterImage,
        access: &Access,
        asked: &DescribeAclsRequest<'_>,
    ) -> Result<DescribeAclsResponse<'a>, String> {
        super::response(image, access, asked).map_err(|why| why.to_string())
    }
}
