//! One topic fills the disks of all brokers. The operator frees them through Kafka's protocol alone, without more space.

use super::episode::Episode;
use super::records::{append, call};
use super::waits::retry;
use crate::io::{clock, random};
use crate::protocol::Message;
use crate::protocol::messages::list_offsets::{ListOffsetsPartition, ListOffsetsTopic};
use crate::protocol::messages::{DeleteRecordsRequest, ListOffsetsRequest, ListOffsetsResponse};
use crate::sim::client::{delete_records_request, pause};
use crate::sim::cluster::operator::{any_broker, beginning_with};
use crate::sim::cluster::{BROKERS, port_of};
use crate::sim::world::SECOND_US;

const GROWING: &str = "growing";

/// A broker creates its spare space only if twice as much is free.
const FREE_BYTES_MIN: u64 = 9 << 20;

/// The disks count as full once no write has succeeded for so long. Replicas step aside and leaders change within that time.
const STALL_US: u64 = 20 * SECOND_US;

/// Stands for the high watermark in DeleteRecords and ListOffsets.
const LATEST: i64 = -1;

impl Episode {
    pub(super) async fn fill_disks(&self) {
        let is_lenient = random::one_in(2);
        let settings = [
            ("min.insync.replicas", if is_lenient { "1" } else { "2" }),
            ("retention.ms", "-1"),
            ("file.delete.delay.ms", "1000"),
            // Mostly, all records are in the active segment.
            (
                "segment.bytes",
                if random::one_in(4) {
                    "1048576"
                } else {
                    "1073741824"
                },
            ),
        ];
        self.create(GROWING, &beginning_with(any_broker()), &settings)
            .await;
        let spread_bytes = [1, 1 << 20][random::below(2) as usize];
        for host in 1..=BROKERS {
            (self.hosts).limit_disk(host, FREE_BYTES_MIN + random::below(spread_bytes));
        }
        let (topic, mut written_us) = (self.topic(GROWING), clock::mono_us());
        while clock::mono_us() < written_us + STALL_US {
            let value = vec![b'.'; random::between(50_000, 400_000) as usize];
            let leader = self.current_leader(&topic).await.unwrap_or(1);
            if append(leader, topic.id, &[&value]).await.is_some() {
                written_us = clock::mono_us();
            }
            pause(500).await;
        }
        if is_lenient {
            retry("the end offset of a full partition", async || {
                end_offset(self.current_leader(&topic).await?).await
            })
            .await;
        }
        // The operator may try a restart first.
        match random::below(4) {
            0 => (1..=BROKERS).for_each(|it| self.hosts.kill(it)),
            1 => self.hosts.kill(any_broker()),
            _ => {}
        }
        self.start_stopped_brokers();
    }

    /// Shortens the retention or deletes records, until all replicas are in sync.
    pub(super) async fn free_disks(&self) {
        let topic = self.topic(GROWING);
        self.topics.borrow_mut().retain(|it| it.name != GROWING);
        let trims = random::one_in(2);
        if !trims {
            self.set_retention(GROWING, "1000").await;
        }
        retry("free space on all disks", async || {
            self.start_stopped_brokers();
            let leader = self.current_leader(&topic).await?;
            if trims {
                let request = delete_records_request(GROWING, LATEST);
                call(port_of(leader), DeleteRecordsRequest::MAX_VERSION, &request).await;
            }
            let in_sync = self.image().await.topic_by_id(topic.id)?.partitions[0]
                .isr
                .len();
            let value = vec![b'.'; 400_000];
            (in_sync == BROKERS as usize).then_some(())?;
            append(leader, topic.id, &[&value]).await
        })
        .await;
    }

    /// A supervisor does the same for a broker that has exited.
    fn start_stopped_brokers(&self) {
        let stopped = (1..=BROKERS).filter(|it| !self.hosts.is_running(*it));
        stopped.for_each(|it| self.hosts.start(it));
    }
}

/// The offset at which a new consumer begins.
async fn end_offset(leader: u32) -> Option<i64> {
    let partition = ListOffsetsPartition {
        timestamp: LATEST,
        ..Default::default()
    };
    let request = ListOffsetsRequest {
        replica_id: -1,
        topics: vec![ListOffsetsTopic {
            name: GROWING,
            partitions: vec![partition],
        }],
        ..Default::default()
    };
    let answer = call(port_of(leader), ListOffsetsRequest::MAX_VERSION, &request).await?;
    let found = &answer.read::<ListOffsetsResponse<'_>>().topics[0].partitions[0];
    (found.error_code == 0).then_some(found.offset)
}
