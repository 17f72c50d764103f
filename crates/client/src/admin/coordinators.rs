//! Finds the group coordinators for a user who may not describe `__consumer_offsets`.

use std::collections::BTreeSet;

use crate::protocol::ApiKey;
use crate::protocol::messages::{FindCoordinatorRequest, FindCoordinatorResponse};
use crate::routes::CoordinatorKind;
use crate::{Client, ClientError, Cluster, check};

/// The first version of FindCoordinator that takes several keys (KIP-699).
const SEVERAL_KEYS_SINCE: i16 = 4;

impl Cluster {
    /// The nodes that coordinate groups, or `None` if the user may not describe all groups or the brokers are too old. It fails if
    /// a coordinator is offline. It checks up to 961 partitions of the groups' topic, and creates that topic if it is missing.
    #[doc(hidden)]
    pub fn group_coordinators(&mut self) -> Result<Option<BTreeSet<i32>>, ClientError> {
        let client = self.any()?;
        if client.newest_version(ApiKey::FindCoordinator)? < SEVERAL_KEYS_SINCE {
            return Ok(None);
        }
        let names = probe_names();
        // Each denial is audited, so one name goes first.
        let found = coordinators_of(client, &names[..1]);
        match found.and_then(|_| coordinators_of(client, &names)) {
            Err(error) if error.is_denied() => Ok(None),
            found => found.map(Some),
        }
    }
}

/// Group ids with 961 consecutive values of Java's `hashCode`, which selects the partition of a group.
fn probe_names() -> Vec<String> {
    let digits = || 'A'..='_';
    let with_first = |first: char| digits().map(move |last| format!("ringlog-probe-{first}{last}"));
    digits().flat_map(with_first).collect()
}

fn coordinators_of(client: &mut Client, names: &[String]) -> Result<BTreeSet<i32>, ClientError> {
    let request = FindCoordinatorRequest {
        key_type: CoordinatorKind::Group as i8,
        coordinator_keys: names.iter().map(String::as_str).collect(),
        ..FindCoordinatorRequest::default()
    };
    let answer = client.send(&request)?;
    let response: FindCoordinatorResponse<'_> = answer.read()?;
    let what = || "finding all group coordinators".to_owned();
    let mut nodes = BTreeSet::new();
    for coordinator in &response.coordinators {
        check(coordinator.error_code, what)?;
        nodes.insert(coordinator.node_id);
    }
    Ok(nodes)
}

#[test]
fn the_probes_reach_every_partition() {
    let step = |hash: i32, byte: u8| hash.wrapping_mul(31).wrapping_add(i32::from(byte));
    let hashes = Vec::from_iter(probe_names().iter().map(|it| it.bytes().fold(0, step)));
    for count in [1, 50, 961] {
        let partitions = BTreeSet::from_iter(hashes.iter().map(|it| it.abs() % count));
        assert!(partitions.into_iter().eq(0..count), "{count}");
    }
}
