//! An application creates more producers than some brokers have memory for. Another producer then retries at the next leader.

use std::time::Duration;

use super::episode::Episode;
use super::records::append_batch;
use super::waits::retry;
use crate::base::{ProducerEpoch, ProducerId};
use crate::io::alarm::sleep;
use crate::io::{clock, random};
use crate::protocol::records::BatchBuilder;
use crate::sim::client::Settings;
use crate::sim::cluster::BROKERS;
use crate::sim::cluster::operator::{beginning_with, creation};

/// Room for 32 producers.
const LITTLE_MEMORY: Settings = &[("ringlog.producers.max.bytes", "8192")];
const FLOOD: i64 = 80;

/// A follower evicts at the second check that finds too many producers.
const THREE_CHECKS: Duration = Duration::from_secs(15);

impl Episode {
    /// A leader with the same limit as its followers rejects the flood, so the retry is acknowledged. Otherwise it may be rejected.
    pub(super) async fn flood_with_producers(&self) {
        self.restart_affected_with(LITTLE_MEMORY).await;
        let generous = (1..=BROKERS).find(|it| !self.plan.is_affected(*it));
        let leader = generous.unwrap_or(1);
        let request = creation("flooded", beginning_with(leader), &[]);
        let topic = self.create_unchecked(&request).await;
        let retried = first_batch(0);
        let offset = retry("the first write", async || {
            append_batch(leader, topic.id, &retried).await
        })
        .await;
        for producer in 1..=FLOOD {
            append_batch(leader, topic.id, &first_batch(producer)).await;
        }
        sleep(THREE_CHECKS).await;
        if random::one_in(2) {
            for host in (1..=BROKERS).filter(|it| *it != leader) {
                self.restart(host).await;
            }
        }
        self.hosts.stop(leader).await;
        let next = retry("another leader", async || {
            let next = self.current_leader(&topic).await?;
            topic.write(next, || true).await.then_some(next)
        })
        .await;
        match append_batch(next, topic.id, &retried).await {
            Some(again) => assert!(again == offset, "broker {next} stores a retry twice"),
            None => assert!(
                generous.is_some(),
                "a flood has made broker {next} forget a producer"
            ),
        }
        self.hosts.start(leader);
    }
}

fn first_batch(producer: i64) -> Vec<u8> {
    let mut batch = BatchBuilder::new().producer(ProducerId(producer), ProducerEpoch(0), 0);
    batch.push(clock::now().wall, None, None, &[]);
    batch.build().expect("the batch is small")
}
