//! DeleteAcls (key 31), versions 1 to 3.
//!
//! - Each filter has a result with the ACLs that it selects. Pattern type 2 selects all ACLs that apply to a name (KIP-290).
//! - The number of ACLs that the filters of one request are compared with is bounded. Further filters get POLICY_VIOLATION.
//! - The response comes when no shard applies the deleted ACLs any more.

use super::{Unanswered, conclude, error_fields};
use crate::access::{Acl, AclFilter};
use crate::control::draft::Draft;
use crate::metadata::controller::delete_acls;
use crate::node::calls::control::ForwardedRequest;
use crate::protocol::messages::delete_acls::{
    DeleteAclsFilterResult, DeleteAclsMatchingAcl, DeleteAclsRequest, DeleteAclsResponse,
};
use crate::protocol::{Encoded, LossyStrings};

pub(super) fn handle(draft: &mut Draft, request: &ForwardedRequest) -> Result<Encoded, Unanswered> {
    let lossy = LossyStrings::default();
    let asked: DeleteAclsRequest<'_> = request.decode(&lossy)?;
    let filters: Vec<AclFilter> = asked.filters.iter().map(AclFilter::of_deletion).collect();
    let outcome = delete_acls(draft.image(), &filters);
    let results = outcome.result.into_iter().map(|result| draft.told(result));
    let results: Vec<_> = results.collect();
    let answers = results.iter().map(|result| {
        let (error_code, error_message) = error_fields(result);
        DeleteAclsFilterResult {
            error_code,
            error_message,
            matching_acls: result.iter().flatten().map(deleted).collect(),
        }
    });
    let response = DeleteAclsResponse {
        filter_results: answers.collect(),
        ..Default::default()
    };
    conclude(request, &response, draft, outcome.records)
}

fn deleted(acl: &Acl) -> DeleteAclsMatchingAcl<'_> {
    DeleteAclsMatchingAcl {
        resource_type: acl.resource_type,
        resource_name: &acl.resource_name,
        pattern_type: acl.pattern_type,
        principal: &acl.principal,
        host: &acl.host,
        operation: acl.operation,
        permission_type: acl.permission_type,
        error_code: 0,
        error_message: None,
    }
}
