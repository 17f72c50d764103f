//! Keeps checking that the controller addresses in the settings all lead to this node's cluster.
//!
//! Nodes that were each started alone, and only then configured as one cluster, are all healthy by themselves. Only a comparison
//! shows the mistake. No node stops because of it, since none can tell which cluster the operator wants to keep.
//!
//! The same connections learn of the certificates that the controllers have rejected.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;

use super::client_name;
use super::connection::Connection;
use super::link::log_in;
use super::probe::{ControllerStatus, probe};
use crate::base::NodeId;
use crate::io::worker::{sleep, spawn};
use crate::limits::{SPLIT_CHECK_MS, SPLIT_CHECKS_MIN};
use crate::metadata::config::BrokerConfig;
use crate::node::split;
use crate::protocol::messages::{RinglogHelloRequest, RinglogHelloResponse};

#[derive(Clone, PartialEq, Eq, Debug)]
struct Contradiction {
    text: String,
    /// False if a deposed leader could explain it for a moment.
    is_certain: bool,
}

/// Starts the checks. `own_controller` returns the address of a controller of this node's cluster, if it knows one.
pub fn watch(
    config: &BrokerConfig,
    cluster_id: &str,
    own_controller: impl Fn() -> Option<String> + Send + 'static,
) -> io::Result<()> {
    let config = config.clone();
    let cluster_id = cluster_id.to_owned();
    spawn("cluster-split", async move || {
        run(&config, &cluster_id, own_controller).await
    })
}

async fn run(config: &BrokerConfig, cluster_id: &str, own_controller: impl Fn() -> Option<String>) {
    let name = client_name(config.node_id);
    let mut connections = BTreeMap::new();
    let mut last = None;
    let mut repeats = 0;
    let mut reported = None;
    loop {
        let configured = config.bootstrap_controllers.iter().cloned();
        let own = own_controller();
        // A single node has no controller elsewhere, so an empty node at its bootstrap address has lost nothing. A broker that is
        // still looking for its controller vetoes with its own fetches.
        let vetoes_founding = own.is_some();
        let addresses = BTreeSet::from_iter(configured.chain(own));
        let mut open = std::mem::take(&mut connections);
        let (mut answers, mut rejections) = (Vec::new(), BTreeMap::new());
        for address in addresses {
            let connection = match open.remove(&address) {
                Some(connection) => Ok(connection),
                None => log_in(&address, &name, config).await,
            };
            if let Ok(mut connection) = connection
                && let Ok(status) = probe(&mut connection, cluster_id, vetoes_founding).await
            {
                let has_tls = config.peers().controllers.tls.is_some();
                let rejection = match has_tls && status.is_ringlog && !status.has_other_cluster_id {
                    true => rejected_certificate(&mut connection, config.node_id).await,
                    false => Ok(None),
                };
                // After an error, a late response could be taken for the next one.
                if let Ok(rejection) = rejection {
                    rejections.extend(rejection);
                    connections.insert(address.clone(), connection);
                }
                answers.push((address, status));
            }
        }
        drop(open);
        split::set_rejections(rejections);
        let found = contradiction(&answers);
        repeats = if found == last { repeats + 1 } else { 1 };
        last.clone_from(&found);
        let finding = found.filter(|it| it.is_certain || repeats >= SPLIT_CHECKS_MIN);
        let finding = finding.map(|it| it.text);
        if finding != reported {
            report(finding.clone());
            reported = finding;
        }
        sleep(Duration::from_millis(SPLIT_CHECK_MS)).await;
    }
}

async fn rejected_certificate(
    connection: &mut Connection,
    asker: NodeId,
) -> io::Result<Option<(NodeId, String)>> {
    let node_id = asker.get();
    let answer = connection.call(&RinglogHelloRequest { node_id }).await?;
    let hello: RinglogHelloResponse<'_> = answer.read()?;
    Ok(hello
        .rejected_certificate
        .map(|why| (NodeId(hello.node_id), why.to_owned())))
}

fn report(finding: Option<String>) {
    match &finding {
        Some(why) => tracing::error!(
            target: "ringlog::control::member",
            why,
            "the controller addresses in the settings lead to different clusters: correct the addresses, or keep one cluster as \
             docs/reference/incidents.md describes"
        ),
        None => tracing::info!(
            target: "ringlog::control::member",
            "no controller address leads to another cluster any more"
        ),
    }
    split::set_finding(finding);
}

fn contradiction(answers: &[(String, ControllerStatus)]) -> Option<Contradiction> {
    if let Some((address, _)) = answers.iter().find(|it| it.1.has_other_cluster_id) {
        return Some(Contradiction {
            text: format!("the controller at {address} has another cluster id"),
            is_certain: true,
        });
    }
    // A Kafka controller that is cut off keeps naming its former leader.
    let of_ringlog = answers.iter().filter(|it| it.1.is_ringlog);
    let mut claims = of_ringlog.filter_map(|(address, status)| Some((address, status.leader?)));
    let (first, (leader, epoch)) = claims.next()?;
    let (second, (other_leader, other_epoch)) = claims.find(|it| it.1 != (leader, epoch))?;
    Some(Contradiction {
        text: format!(
            "the controller at {first} follows node {leader} in epoch {epoch}, but the controller at {second} follows node \
             {other_leader} in epoch {other_epoch}"
        ),
        is_certain: epoch == other_epoch,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::LeaderEpoch;

    #[test]
    fn only_two_leaders_or_two_ids_contradict_each_other() {
        let following = |node, epoch| ControllerStatus {
            is_ringlog: true,
            leader: Some((NodeId(node), LeaderEpoch(epoch))),
            ..ControllerStatus::default()
        };
        let stranger = ControllerStatus {
            has_other_cluster_id: true,
            ..ControllerStatus::default()
        };
        let kafka = ControllerStatus {
            is_ringlog: false,
            ..following(2, 4)
        };
        for (other, expected) in [
            (following(1, 5), None),
            (ControllerStatus::default(), None),
            (kafka, None),
            (following(2, 4), Some(false)),
            (following(2, 5), Some(true)),
            (stranger, Some(true)),
        ] {
            let answers = [("a".to_owned(), following(1, 5)), ("b".to_owned(), other)];
            let found = contradiction(&answers).map(|it| it.is_certain);
            assert_eq!(found, expected, "{other:?}");
        }
    }
}
