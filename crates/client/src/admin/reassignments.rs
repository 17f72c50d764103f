//! The partition reassignments that are under way.

use std::collections::BTreeMap;

use crate::leaders::Place;
use crate::protocol::messages::{
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse,
};
use crate::{ClientError, Cluster, check_with};

pub struct Moving {
    /// The old replicas and the new ones.
    pub replicas: Vec<i32>,
    pub adding: Vec<i32>,
    pub removing: Vec<i32>,
}

impl Moving {
    pub fn without(&self, others: &[i32]) -> Vec<i32> {
        let replicas = self.replicas.iter().copied();
        replicas.filter(|id| !others.contains(id)).collect()
    }

    /// The brokers that are down, although it needs them: those that it adds, and an old one to copy from. If the number of replicas
    /// falls, all that stay must be in sync.
    pub fn waits_for(&self, cluster: &Cluster) -> Vec<i32> {
        let has_source = self
            .without(&self.adding)
            .iter()
            .any(|id| cluster.is_up(*id));
        let mut needed = match has_source {
            false => self.replicas.clone(),
            true if self.adding.len() < self.removing.len() => self.without(&self.removing),
            true => self.adding.clone(),
        };
        needed.retain(|id| !cluster.is_up(*id));
        needed
    }
}

pub fn under_way(cluster: &mut Cluster) -> Result<BTreeMap<Place, Moving>, ClientError> {
    let request = ListPartitionReassignmentsRequest {
        timeout_ms: cluster.timeout_ms(),
        topics: None,
    };
    cluster.retry(|cluster| {
        let answer = cluster.any()?.send(&request)?;
        let response: ListPartitionReassignmentsResponse<'_> = answer.read()?;
        check_with(response.error_code, response.error_message, || {
            "listing the moves".to_owned()
        })?;
        let moves = response.topics.into_iter().flat_map(|topic| {
            topic.partitions.into_iter().map(move |it| {
                let moving = Moving {
                    replicas: it.replicas,
                    adding: it.adding_replicas,
                    removing: it.removing_replicas,
                };
                ((topic.name.to_owned(), it.partition_index), moving)
            })
        });
        Ok(moves.collect())
    })
}

pub fn adding(cluster: &mut Cluster) -> Result<BTreeMap<Place, Vec<i32>>, ClientError> {
    let moves = under_way(cluster)?.into_iter();
    Ok(moves.map(|(place, it)| (place, it.adding)).collect())
}
