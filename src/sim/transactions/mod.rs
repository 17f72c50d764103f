//! Pipelines that copy a partition exactly once, in transactions, and the readers of their results.
//!
//! | to see | look at |
//! | --- | --- |
//! | what must hold | [`ledger`] |
//! | how copiers replace each other | this file |
//! | what a copier does | [`copier`], [`requests`] |
//! | how the results are read | [`reader`] |
//! | how clients reach leaders and coordinators | [`links`] |

pub mod copier;
pub mod ledger;
pub mod links;
pub mod reader;
pub mod requests;

use std::cell::Cell;
use std::rc::Rc;

use crate::base::TopicId;
use crate::io::executor::{self, OUTSIDE};
use crate::io::random;
use crate::metadata::topic_name::{CONSUMER_OFFSETS, TRANSACTION_STATE};
use crate::protocol::messages::find_coordinator::FindCoordinatorRequest;
use crate::sim::client::{Client, Lost, Settings, create_topic, pause, topic_id};
use crate::sim::history::Place;
use crate::sim::world::World;
use copier::Copier;
use links::Links;
use reader::Reader;

/// Small segments, so that transactions span several.
const SMALL: Settings = &[("internal.segment.bytes", "30000")];
/// Small segments, which are compacted as soon as they are closed. Markers must stay for longer than a replica is away.
pub const COMPACTED: Settings = &[
    ("cleanup.policy", "compact"),
    ("internal.segment.bytes", "30000"),
    ("min.cleanable.dirty.ratio", "0.01"),
    ("delete.retention.ms", "600000"),
];
/// The topics that transactions write to. All keys differ, so compaction removes only aborted records and markers.
pub const OUTPUTS: [(&str, Settings); 2] = [("copies", SMALL), ("compacted-copies", COMPACTED)];

/// The topics of all pipelines. They use the first partition of each.
#[derive(Clone, Copy)]
pub struct Topics {
    pub input_name: &'static str,
    pub input: TopicId,
    pub outputs: [TopicId; 2],
    /// `__consumer_offsets`. In a cluster, the topics of coordinators have one partition.
    pub offsets: TopicId,
    /// `__transaction_state`.
    pub states: TopicId,
}

impl Topics {
    fn output(&self, index: usize) -> Place {
        (self.outputs[index], 0)
    }
}

/// A transactional id, and the group of the same name.
pub struct Pipeline {
    world: Rc<World>,
    topics: Topics,
    number: u32,
    name: String,
    /// True if its copiers use `transaction.version` 2.
    is_version_2: bool,
    /// The number of the newest copier that has asked for the transactional id.
    claimant: Cell<u32>,
    /// The number of the newest copier that has got it. All earlier ones are zombies.
    owner: Cell<u32>,
    /// The number of copiers that have not ended.
    copiers: Cell<u32>,
}

/// Creates the topics on a single node, and runs the pipelines.
pub async fn run_alone(world: Rc<World>, input_name: &'static str, input: TopicId) {
    loop {
        if let Ok([Some(plain), Some(compacted), Some(offsets), Some(states)]) = create().await {
            let outputs = [plain, compacted];
            return run(
                world,
                Topics {
                    input_name,
                    input,
                    outputs,
                    offsets,
                    states,
                },
            )
            .await;
        }
        pause(500).await;
    }
}

async fn create() -> Result<[Option<TopicId>; 4], Lost> {
    let client = &mut Client::connect().await;
    for key_type in [0, 1] {
        let request = FindCoordinatorRequest {
            key: "any",
            key_type,
            ..Default::default()
        };
        client.call(2, &request).await?;
    }
    Ok([
        create_topic(client, OUTPUTS[0].0, OUTPUTS[0].1).await?,
        create_topic(client, OUTPUTS[1].0, OUTPUTS[1].1).await?,
        topic_id(client, CONSUMER_OFFSETS, false).await?,
        topic_id(client, TRANSACTION_STATE, false).await?,
    ])
}

/// Runs pipelines and readers until the world ends, and then checks all their results. Together they count as one client.
pub async fn run(world: Rc<World>, topics: Topics) {
    let pipeline = |it| Pipeline::new(world.clone(), topics, it, format!("pipeline-{it}"));
    let pipelines: Vec<_> = (0..random::between(1, 4) as u32).map(pipeline).collect();
    let reader = |index| Reader::new(world.clone(), topics.output(index));
    for index in 0..OUTPUTS.len() {
        executor::start(OUTSIDE, reader(index).follow());
    }
    let tasks = pipelines.iter().map(|it| executor::spawn(it.clone().run()));
    for task in tasks.collect::<Vec<_>>() {
        task.await;
    }
    for index in 0..OUTPUTS.len() {
        reader(index).read_all().await;
    }
    for pipeline in pipelines {
        pipeline.resume(&mut Links::new(world.clone())).await;
    }
    world.leave();
}

impl Pipeline {
    /// The seed decides its version of transactions.
    pub(crate) fn new(world: Rc<World>, topics: Topics, number: u32, name: String) -> Rc<Pipeline> {
        Rc::new(Pipeline {
            world,
            topics,
            number,
            name,
            is_version_2: random::one_in(2),
            claimant: Cell::new(0),
            owner: Cell::new(0),
            copiers: Cell::new(0),
        })
    }

    /// Starts a copier when the last one has ended, and sometimes while it still works.
    async fn run(self: Rc<Self>) {
        while !self.world.is_ending() {
            if self.copiers.get() == 0 || random::one_in(40) {
                let copier = Copier::start(self.clone()).await;
                executor::start(OUTSIDE, copier.run());
            }
            // A long pause leaves an abandoned transaction to its timeout.
            pause(if random::one_in(30) { 40_000 } else { 1000 }).await;
        }
        while self.copiers.get() > 0 {
            pause(1000).await;
        }
    }
}
