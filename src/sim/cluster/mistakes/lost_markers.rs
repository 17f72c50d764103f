//! Brokers lose the segment in which a transaction was aborted. None of them may serve its record as committed.

use std::time::Duration;

use super::episode::Episode;
use super::records::{Topic, append, call};
use super::waits::retry;
use crate::base::{ProducerEpoch, ProducerId};
use crate::io::alarm::sleep;
use crate::io::{clock, random};
use crate::protocol::messages::{
    EndTxnRequest, EndTxnResponse, FetchRequest, FetchResponse, InitProducerIdRequest,
    InitProducerIdResponse, ProduceResponse,
};
use crate::protocol::records::BatchBuilder;
use crate::sim::client::{FETCH, PRODUCE, fetch_request, produce_request};
use crate::sim::cluster::operator::{any_broker, beginning_with, creation};
use crate::sim::cluster::{BROKERS, port_of};
use crate::sim::transactions::reader::unpack;

const NAME: &str = "transactional";

impl Episode {
    pub(super) async fn lose_abort_marker(&self) {
        let settings = [("retention.ms", "-1"), ("internal.segment.bytes", "1500")];
        let request = creation(NAME, beginning_with(any_broker()), &settings);
        let topic = self.create_unchecked(&request).await;
        let (aborted, marker) = self.abort_across_segments(&topic).await;
        for host in 1..=BROKERS {
            self.hosts.stop(host).await;
        }
        for host in &self.plan.affected {
            self.hosts.lose_segment_with(*host, NAME, marker);
        }
        let hosts = beginning_with(any_broker()).into_iter();
        for host in hosts.map(|it| it as u32) {
            self.hosts.start(host);
            sleep(Duration::from_secs(random::between(0, 20))).await;
            for host in 1..=BROKERS {
                assert!(
                    is_committed(host, &topic, aborted).await != Some(true),
                    "broker {host} serves an aborted record"
                );
            }
        }
        if self.plan.affected.len() < BROKERS as usize {
            retry("the transaction to count as aborted", async || {
                let is_committed = is_committed(any_broker(), &topic, aborted).await?;
                assert!(!is_committed, "a broker serves an aborted record");
                Some(())
            })
            .await;
        }
        self.delete_topic(topic.id).await;
    }

    /// Returns the offsets of an aborted record and of its marker. Several segments lie between them, and after the marker.
    async fn abort_across_segments(&self, topic: &Topic) -> (i64, i64) {
        let request = creation("__transaction_state", beginning_with(any_broker()), &[]);
        let states = self.create_unchecked(&request).await;
        let coordinator = port_of(self.leader_of(&states).await);
        let leader = self.leader_of(topic).await;
        let request = InitProducerIdRequest {
            transactional_id: Some(NAME),
            transaction_timeout_ms: 600_000,
            ..Default::default()
        };
        let producer = retry("a transactional producer", async || {
            let response: InitProducerIdResponse = call(coordinator, 4, &request).await?.read();
            (response.error_code == 0).then_some(response)
        })
        .await;
        let (id, epoch) = (producer.producer_id, producer.producer_epoch);
        let batch = BatchBuilder::new().producer(ProducerId(id), ProducerEpoch(epoch), 0);
        let mut batch = batch.transactional();
        batch.push(clock::now().wall, None, None, &[]);
        let batch = batch.build().expect("the batch is small");
        let mut request = produce_request((topic.id, 0), -1, &batch);
        request.transactional_id = Some(NAME);
        let aborted = retry("a write in a transaction", async || {
            let answer = call(port_of(leader), PRODUCE, &request).await?;
            let response: ProduceResponse<'_> = answer.read();
            let result = &response.responses[0].partition_responses[0];
            (result.error_code == 0).then_some(result.base_offset)
        })
        .await;
        let marker = fill_segments(leader, topic).await + 1;
        let request = EndTxnRequest {
            transactional_id: NAME,
            producer_id: id,
            producer_epoch: epoch,
            committed: false,
        };
        retry("the abort", async || {
            let response: EndTxnResponse = call(coordinator, 5, &request).await?.read();
            (response.error_code == 0).then_some(())
        })
        .await;
        retry("the marker", async || {
            is_committed(leader, topic, aborted).await
        })
        .await;
        fill_segments(leader, topic).await;
        self.await_health().await;
        (aborted, marker)
    }
}

/// Returns the last offset.
async fn fill_segments(leader: u32, topic: &Topic) -> i64 {
    let mut last = 0;
    for _ in 0..random::between(6, 9) {
        last = retry("a write", async || {
            append(leader, topic.id, &[&[b'.'; 500]]).await
        })
        .await;
    }
    last
}

/// What a `read_committed` consumer makes of the record at this offset. `None` if the broker does not serve it.
async fn is_committed(host: u32, topic: &Topic, offset: i64) -> Option<bool> {
    let request = FetchRequest {
        isolation_level: 1,
        ..fetch_request((topic.id, 0), offset, 1 << 20)
    };
    let answer = call(port_of(host), FETCH, &request).await?;
    let response: FetchResponse<'_> = answer.read();
    let data = response.responses.first()?.partitions.first()?;
    Some(unpack(data, offset, |_| ()).0.first()?.2)
}
