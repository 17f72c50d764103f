//! Tables: topics with keys, where compaction, retention, DeleteRecords and transactions meet. Every replica of a table is
//! read again and again, and compared with a [`model`](crate::sim::model).
//!
//! | to see | look at |
//! | --- | --- |
//! | the settings of a table, and DeleteRecords | this file |
//! | what is written | [`writer`] |
//! | how replicas are read | [`auditor`] |

mod auditor;
mod writer;

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;

use crate::base::TopicId;
use crate::io::executor;
use crate::io::random;
use crate::protocol::ErrorCode;
use crate::protocol::messages::delete_records::DeleteRecordsResponse;
use crate::sim::client::{delete_records_request, has_succeeded, pause};
use crate::sim::cluster::mix::{Ingredient, Mix};
use crate::sim::history::Place;
use crate::sim::model::{Cleanup, Model};
use crate::sim::transactions::Topics;
use crate::sim::transactions::links::Links;
use crate::sim::world::World;
use auditor::Auditor;
use writer::Writer;

/// Small segments, so that compaction and retention have work every few seconds.
const SEGMENT_BYTES: usize = 3000;

pub(crate) struct Table {
    world: Rc<World>,
    pub name: &'static str,
    pub place: Place,
    cleanup: Cleanup,
    is_tiered: bool,
    pub model: RefCell<Model>,
    /// The broker whose replica has a flipped bit. It sends records without a look at them, so it may send wrong ones.
    pub flipped: Cell<Option<u32>>,
    /// The brokers whose replica was offline at their last answer.
    pub offline: RefCell<BTreeSet<u32>>,
    /// The number of times that a replica was damaged.
    pub damages: Cell<u32>,
    /// True once nothing is written any more.
    is_complete: Cell<bool>,
}

impl Table {
    /// Draws the settings of a table. `create` makes its topic.
    pub(crate) async fn new(
        world: Rc<World>,
        name: &'static str,
        mix: Mix,
        create: impl AsyncFnOnce(&[(&str, &str)]) -> TopicId,
    ) -> Table {
        let draw_ms =
            |ingredient, from, to| (mix.has(ingredient)).then(|| 1000 * random::between(from, to));
        // A consumer must not take longer for a whole log than tombstones stay.
        let tombstones_s = match mix.has(Ingredient::DiskTroubles) {
            true => 100,
            false => 15,
        };
        let cleanup = Cleanup {
            retention_ms: draw_ms(Ingredient::Retention, 20, 120),
            tombstones_ms: draw_ms(Ingredient::Compaction, tombstones_s, tombstones_s + 25),
        };
        let deletes = mix.has(Ingredient::Retention) || mix.has(Ingredient::DeleteRecords);
        let policy = match (mix.has(Ingredient::Compaction), deletes) {
            (true, true) => "compact,delete",
            (true, false) => "compact",
            (false, _) => "delete",
        };
        let retention_ms = cleanup.retention_ms.map_or(-1, |it| it as i64).to_string();
        let tombstones_ms = cleanup.tombstones_ms.unwrap_or(0).to_string();
        let segment_bytes = SEGMENT_BYTES.to_string();
        let mut settings = vec![
            ("cleanup.policy", policy),
            ("retention.ms", &*retention_ms),
            ("delete.retention.ms", &*tombstones_ms),
            ("internal.segment.bytes", &*segment_bytes),
            ("min.cleanable.dirty.ratio", "0.001"),
        ];
        let local_ms = draw_ms(Ingredient::Tiers, 1, 15).map(|it| it.to_string());
        if let Some(local_ms) = &local_ms {
            settings.extend([
                ("remote.storage.enable", "true"),
                ("local.retention.ms", local_ms),
            ]);
        }
        let topic = create(&settings).await;
        tracing::debug!(name, ?topic, ?cleanup, "created a table");
        Table {
            world,
            name,
            place: (topic, 0),
            cleanup,
            is_tiered: local_ms.is_some(),
            model: RefCell::new(Model::new(cleanup)),
            flipped: Cell::new(None),
            offline: RefCell::default(),
            damages: Cell::new(0),
            is_complete: Cell::new(false),
        }
    }

    /// Runs the clients of the table until the world ends, and until every replica is complete. Together they count as one
    /// client. `topics` has the topics of the coordinators. `isolate` may cut the leader off, and returns its host then.
    pub(crate) async fn run(
        self: Rc<Self>,
        mix: Mix,
        topics: Option<Topics>,
        isolate: impl Fn() -> Option<u32> + 'static,
    ) {
        let auditor = |host| executor::spawn(Auditor::new(self.clone(), host).run());
        let auditors: Vec<_> = (1..=self.world.brokers).map(auditor).collect();
        let topics = topics.filter(|_| mix.has(Ingredient::Transactions));
        let (mut writers, count) = (Vec::new(), random::between(2, 3) as u32);
        for number in 0..count {
            let writer = || Writer::new(self.clone(), number);
            writers.push(executor::spawn(writer().run_idempotent()));
            if let Some(topics) = topics {
                writers.push(executor::spawn(writer().run_transactional(topics)));
            }
        }
        if mix.has(Ingredient::DeleteRecords) {
            if let Some(topics) = topics {
                let writer = Writer::new(self.clone(), count);
                writers.push(executor::spawn(writer.run_stranded(topics, isolate)));
            }
            self.trim().await;
        }
        for writer in writers {
            writer.await;
        }
        Writer::new(self.clone(), 0).close_segment().await;
        self.is_complete.set(true);
        for auditor in auditors {
            auditor.await;
        }
        self.world.leave();
    }

    /// Deletes all records or some of them, now and then.
    async fn trim(&self) {
        let (pause_ms, mut last) = (1 << random::between(14, 17), 0);
        loop {
            pause(pause_ms).await;
            if self.world.is_ending() {
                return;
            }
            let end = self.model.borrow().end();
            last = match random::one_in(2) {
                true => end,
                false => random::between(last as u64, end as u64) as i64,
            };
            self.delete_below(last).await;
        }
    }

    /// Asks the leader once to delete records.
    async fn delete_below(&self, offset: i64) {
        self.model.borrow_mut().allow_deletion(offset);
        tracing::debug!(name = self.name, offset, "deleting records");
        let mut links = Links::new(self.world.clone());
        let request = delete_records_request(self.name, offset);
        if let Some(answer) = links.call(self.place, 2, &request).await {
            let response: DeleteRecordsResponse<'_> = answer.read();
            let code = response.topics[0].partitions[0].error_code;
            // The high watermark of a new leader may lag behind.
            if code != ErrorCode::OffsetOutOfRange.code() {
                has_succeeded(code);
            }
        }
    }
}
