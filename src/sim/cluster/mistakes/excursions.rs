//! Mistakes that the operator undoes before any client notices. The cluster must then serve all records.

use std::collections::BTreeMap;
use std::time::Duration;

use super::episode::Episode;
use super::hosts::Volume;
use super::waits::retry;
use crate::base::TopicId;
use crate::io::alarm::sleep;
use crate::protocol::messages::delete_topics::{DeleteTopicState, DeleteTopicsRequest};
use crate::protocol::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse,
};
use crate::sim::cluster::network::cut;
use crate::sim::world::SECOND_US;

/// Local retention and several rounds of remote storage fit into this time.
pub(super) const SEVERAL_ROUNDS: Duration = Duration::from_secs(15);

/// No record is this old when the operator corrects the setting, and all are when the leader reaches the controllers again.
const SHORT_RETENTION_MS: u64 = 60_000;

const TOPIC_RESOURCE: i8 = 2;

impl Episode {
    /// Runs a copy of the whole cluster on the same bucket, and deletes the tiered topic there.
    pub(super) async fn delete_topic_in_clone(&self) {
        sleep(SEVERAL_ROUNDS).await;
        let hosts = self.plan.mix.hosts().into_iter();
        let clones = hosts.map(|it| (it, self.hosts.snapshot(it).on_other_host()));
        let originals = self.restart_together(clones.collect());
        self.await_health().await;
        self.delete_topic(self.tiered_topic()).await;
        sleep(SEVERAL_ROUNDS).await;
        self.restart_together(originals);
    }

    pub(super) async fn delete_topic(&self, topic_id: TopicId) {
        let request = DeleteTopicsRequest {
            topics: vec![DeleteTopicState {
                name: None,
                topic_id,
            }],
            ..Default::default()
        };
        retry("the deletion of the topic", async || {
            self.ask_controller(&request).await;
            let image = self.image().await;
            image.topic_by_id(topic_id).is_none().then_some(())
        })
        .await;
    }

    /// Starts all nodes once with the metadata of these snapshots, which lacks a topic.
    pub(super) async fn start_on_old_metadata(&self, snapshots: BTreeMap<u32, Volume>) {
        // The second exchange puts the real metadata back.
        for _ in 0..2 {
            for (host, snapshot) in &snapshots {
                self.hosts.kill(*host);
                self.quorum.borrow_mut().forget(*host);
                self.hosts.exchange_metadata(*host, snapshot);
            }
            self.quorum.borrow_mut().has_forked = false;
            snapshots.keys().for_each(|it| self.hosts.start(*it));
            self.await_health().await;
        }
    }

    /// Sets a short retention, and corrects it while the partition's leader is cut off from the controllers.
    pub(super) async fn hide_correction_from_leader(&self) {
        self.set_retention("tiered", &SHORT_RETENTION_MS.to_string())
            .await;
        sleep(Duration::from_secs(1)).await;
        let image = self.image().await;
        let topic = image.topic_by_id(self.tiered_topic()).expect("it exists");
        let leader = topic.partitions[0].leader.get() as u32;
        let cut_us = SHORT_RETENTION_MS * 1000 + 10 * SECOND_US;
        let controllers = self.plan.mix.controllers().into_iter();
        for controller in controllers.filter(|it| *it != leader) {
            cut(leader, controller, cut_us);
        }
        self.set_retention("tiered", "-1").await;
        sleep(Duration::from_micros(cut_us)).await;
    }

    pub(super) async fn set_retention(&self, topic: &str, value: &str) {
        let request = IncrementalAlterConfigsRequest {
            resources: vec![AlterConfigsResource {
                resource_type: TOPIC_RESOURCE,
                resource_name: topic,
                configs: vec![AlterableConfig {
                    name: "retention.ms",
                    value: Some(value),
                    ..Default::default()
                }],
            }],
            validate_only: false,
        };
        retry("a change of the retention", async || {
            let answer = self.ask_controller(&request).await?;
            let response: IncrementalAlterConfigsResponse<'_> = answer.read();
            (response.responses[0].error_code == 0).then_some(())
        })
        .await;
    }
}
