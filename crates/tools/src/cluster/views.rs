//! The tables of some commands, for the console.

use super::nodes::{Cluster, Topic};
use super::offsets::Offsets;
pub use super::operate::{Versions, nodes, reassignments};
pub use super::quota::all as quotas;
pub use super::table::{Cell, Table};
pub use super::txn::{Listed, all_hanging as hanging, chosen as transactions};
use super::values::some;
use crate::net::client::ClientError;

/// Without `has_rules`, it does not ask for them.
pub fn users(cluster: &mut Cluster, has_rules: bool) -> Result<Table, ClientError> {
    super::users::counted(cluster, has_rules)
}

/// `None` if the cluster has no authorizer.
pub fn acls(cluster: &mut Cluster) -> Result<Option<Table>, ClientError> {
    let acls = super::users::describe_acls(cluster)?;
    Ok(acls.as_deref().map(super::acl::table))
}

/// The sentence for figures from these ends, if some are missing.
pub fn unknown_ends(topics: &[Topic], ends: &Offsets) -> Option<String> {
    let all: usize = topics.iter().map(|it| it.partitions.len()).sum();
    let unknown = some(
        all.checked_sub(ends.len()).filter(|it| *it > 0)?,
        "partition",
    );
    Some(format!(
        "The figures leave out {unknown} without a leader that answers."
    ))
}
