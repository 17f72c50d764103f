//! The tables of some commands, for the console.

use ringlog_client::{ClientError, Cluster};

pub use super::operate::{Versions, nodes, reassignments};
pub use super::quota::all as quotas;
pub use super::table::{Cell, Table};
pub use super::txn::{Listed, all_hanging as hanging, chosen as transactions};

/// Without `has_rules`, it does not ask for them.
pub fn users(cluster: &mut Cluster, has_rules: bool) -> Result<Table, ClientError> {
    super::users::counted(cluster, has_rules)
}

/// `None` if the cluster has no authorizer.
pub fn acls(cluster: &mut Cluster) -> Result<Option<Table>, ClientError> {
    let acls = super::users::describe_acls(cluster)?;
    Ok(acls.as_deref().map(super::acl::table))
}
