//! Checks that a recovered quorum hands out no producer id twice, although its survivor has missed the last block of ids.

use super::episode::Episode;
use super::plan::Bystanders;
use super::waits::retry;
use crate::base::ProducerId;
use crate::sim::client::{Client, producer_id};
use crate::sim::cluster::{BROKERS, port_of};

impl Episode {
    /// If only one host will keep its volume, it crashes first, and another broker hands out an id.
    pub(super) async fn hide_producer_id_from_survivor(&self) -> Option<ProducerId> {
        let [survivor] = self.plan.intact_hosts()[..] else {
            return None;
        };
        if self.plan.bystanders != Bystanders::Crash {
            return None;
        }
        self.hosts.kill(survivor);
        Some(new_producer_id((1..=BROKERS).find(|it| *it != survivor)?).await)
    }
}

/// Each broker takes a block of its own.
pub(super) async fn check_not_reused(used: ProducerId) {
    for host in 1..=BROKERS {
        let id = new_producer_id(host).await;
        assert!(
            id != used,
            "broker {host} hands out the producer id {id} again"
        );
    }
}

async fn new_producer_id(host: u32) -> ProducerId {
    retry("a producer id", async || {
        let mut client = Client::connect_to(port_of(host)).await?;
        Some(producer_id(&mut client).await.ok()??.0)
    })
    .await
}
