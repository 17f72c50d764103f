//! The operator raises `min.insync.replicas` in the files of some brokers, after the cluster has stored its first value.

use std::time::Duration;

use super::episode::Episode;
use crate::io::alarm::sleep;
use crate::sim::cluster::BROKERS;
use crate::sim::cluster::operator::{any_broker, beginning_with, creation};

impl Episode {
    /// A lone replica takes no write if all brokers ask for two. Otherwise it must go on.
    pub(super) async fn raise_min_insync(&self) {
        let leader = any_broker();
        let mut request = creation("plain", beginning_with(leader), &[]);
        request.topics[0].configs.clear();
        let topic = self.create_unchecked(&request).await;
        self.restart_affected_with(&[("min.insync.replicas", "2")])
            .await;
        let followers = || (1..=BROKERS).filter(|it| *it != leader);
        for host in followers() {
            self.hosts.stop(host).await;
        }
        sleep(Duration::from_secs(2)).await;
        match self.plan.affected.len() == BROKERS as usize {
            true => assert!(
                !topic.write(leader, || true).await,
                "one replica acknowledges a write, although all brokers ask for two"
            ),
            false => self.write(&topic).await,
        }
        followers().for_each(|it| self.hosts.start(it));
    }
}
