//! The controller, as a state machine without I/O. It decides metadata requests in their order.
//!
//! 1. **Decide**: a request becomes an answer and records.
//! 2. **Propose**: the records go to the metadata log ([`Effect::Propose`]).
//! 3. **Commit**: the records are durable ([`Controller::on_committed`]). On other nodes, this is the first step.
//! 4. **Apply**: the records make the next image, which goes to every shard ([`Effect::Publish`]). Answers wait until all
//!    shards have applied it.
//!
//! One proposal is in flight at a time. Requests that arrive meanwhile share the next proposal, and so one sync.
//! Requests that change nothing are answered at once, even if the disk hangs.
//!
//! If a change cannot be written, the response is KAFKA_STORAGE_ERROR. After a full disk, changes work again as soon as
//! space is free. After a failed write, the broker must restart.

use std::collections::VecDeque;
use std::sync::Arc;

use super::draft::Draft;
use super::handlers;
use super::metadata_log::MetadataLogError;
use super::story::Story;
use crate::base::{Offset, ShardId};
use crate::io::clock;
use crate::kraft::Record;
use crate::limits::TOPICS_NAMED_MAX;
use crate::metadata::controller::{
    ApiError, Outcome, ProducerIdBlock, allocate_producer_ids, auto_create, create_internal_topic,
    remove_expired_tokens,
};
use crate::metadata::{ApplyError, ClusterImage, ImageUpdate, Topic, relocated};
use crate::node::calls::control::{ControlCall, ControlReply, ControlRequest, IsrAltered};
use crate::node::ids::{fresh_id, fresh_ids};
use crate::protocol::{ApiKey, ErrorCode};

/// One thing that the driver must do.
#[derive(Debug)]
pub enum Effect {
    /// Write these changes to the metadata log, all or none. Report the result with [`Controller::on_committed`] or
    /// [`Controller::on_refused`].
    Propose(Vec<Vec<Record>>),
    /// Send the new state to every shard.
    Publish(ImageUpdate),
    /// Answer a shard's request.
    Reply {
        to: ShardId,
        /// The token of its request.
        token: u64,
        reply: ControlReply,
    },
}

/// The cluster's state, and the requests without an answer.
#[derive(Debug)]
pub struct Controller {
    image: Arc<ClusterImage>,
    /// The version that each shard has applied.
    applied: Vec<i64>,
    /// The requests that wait for a decision.
    queue: VecDeque<ControlRequest>,
    /// The requests at the front of the queue to propose one by one, because their common proposal was refused.
    one_by_one: usize,
    /// The requests of the proposal in flight, with their answers. Empty if no proposal is in flight.
    proposed: Vec<(ControlRequest, ControlReply)>,
    /// Answers that wait for shards, in the order of their versions.
    waiting: VecDeque<Waiting>,
    /// True if the last change could not be written.
    refusing: bool,
    story: Story,
}

#[derive(Debug)]
struct Waiting {
    version: i64,
    to: ShardId,
    token: u64,
    reply: ControlReply,
}

impl Controller {
    /// The controller of a node. All its shards start with `image`.
    pub fn new(image: Arc<ClusterImage>, shards: usize) -> Controller {
        Controller {
            applied: vec![image.version(); shards],
            image,
            queue: VecDeque::new(),
            one_by_one: 0,
            proposed: Vec::new(),
            waiting: VecDeque::new(),
            refusing: false,
            story: Story::default(),
        }
    }

    /// The state after all committed changes.
    pub fn image(&self) -> &Arc<ClusterImage> {
        &self.image
    }

    /// Changes facts that are not in the metadata log. The shards learn of them with the next image.
    pub fn amend(&mut self, change: impl FnOnce(&ClusterImage) -> Option<ClusterImage>) {
        if let Some(image) = change(&self.image) {
            self.image = Arc::new(image);
        }
    }

    /// Adds requests from shards.
    pub fn on_requests(&mut self, requests: Vec<ControlRequest>, effects: &mut Vec<Effect>) {
        for request in requests {
            // A request in the queue shares the next proposal, and waits for its sync.
            let unchanged = if !self.proposed.is_empty() || never_changes(&request) {
                self.answer_if_unchanged(&request)
            } else {
                None
            };
            match unchanged {
                Some(reply) => self.wait_for_shards(&request, reply),
                None => self.queue.push_back(request),
            }
        }
        self.propose(effects);
        self.release(effects);
    }

    /// Applies committed records. `end` is the offset after them.
    ///
    /// # Errors
    /// If they do not fit the state. The node can then no longer follow the cluster.
    pub fn on_committed(
        &mut self,
        changes: &[Vec<Record>],
        end: Offset,
        effects: &mut Vec<Effect>,
    ) -> Result<(), ApplyError> {
        let image = Arc::new(self.image.apply_until(changes.iter().flatten(), end)?);
        let update = ImageUpdate::between(&self.image, image.clone());
        self.story.tell(&self.image, &update);
        if image.is_alone() {
            warn_of_new_topics(&update.changes.created);
        }
        effects.push(Effect::Publish(update));
        self.image = image;
        if std::mem::take(&mut self.refusing) {
            tracing::info!(target: "ringlog::control::controller", "metadata changes are accepted again");
        }
        for (request, reply) in std::mem::take(&mut self.proposed) {
            self.wait_for_shards(&request, reply);
        }
        self.propose(effects);
        self.release(effects);
        Ok(())
    }

    /// Replaces the whole state, if this node has missed changes that the cluster no longer has one by one.
    pub fn on_snapshot(
        &mut self,
        records: &[Record],
        end: Offset,
        effects: &mut Vec<Effect>,
    ) -> Result<(), ApplyError> {
        let image = self.image.emptied().apply_until(records, end)?;
        let image = Arc::new(image.placed_like(&self.image));
        let update = ImageUpdate::between(&self.image, image.clone());
        self.story.tell(&self.image, &update);
        effects.push(Effect::Publish(update));
        self.image = image;
        Ok(())
    }

    /// Handles a failed proposal: the metadata log could not write it.
    pub fn on_refused(&mut self, error: &MetadataLogError, effects: &mut Vec<Effect>) {
        let refused = std::mem::take(&mut self.proposed);
        if let [(request, _)] = refused.as_slice() {
            self.refuse(request, error);
        } else {
            // Propose the changes one by one, so that those that free space succeed.
            self.one_by_one = refused.len();
            for (request, _) in refused.into_iter().rev() {
                self.queue.push_front(request);
            }
        }
        self.propose(effects);
        self.release(effects);
    }

    /// A shard has applied an image. Sends the answers that waited for that.
    pub fn on_applied(&mut self, shard: ShardId, version: i64, effects: &mut Vec<Effect>) {
        if let Some(applied) = self.applied.get_mut(shard.index()) {
            *applied = version.max(*applied);
        }
        self.release(effects);
    }

    /// Decides the requests in the queue, and proposes their changes, unless a proposal is in flight.
    fn propose(&mut self, effects: &mut Vec<Effect>) {
        while self.proposed.is_empty() && !self.queue.is_empty() {
            let count = match self.one_by_one {
                0 => self.queue.len(),
                _ => 1,
            };
            self.one_by_one = self.one_by_one.saturating_sub(1);
            let mut draft = Draft::new(self.image.clone());
            let requests = self.queue.drain(..count);
            let decided: Vec<_> = requests
                .map(|request| {
                    let reply = decide(&mut draft, &request);
                    (request, reply)
                })
                .collect();
            let changes = draft.into_changes();
            if changes.is_empty() {
                for (request, reply) in decided {
                    self.wait_for_shards(&request, reply);
                }
            } else {
                self.proposed = decided;
                effects.push(Effect::Propose(changes));
            }
        }
    }

    /// The answer to a request that changes nothing.
    fn answer_if_unchanged(&self, request: &ControlRequest) -> Option<ControlReply> {
        let mut draft = Draft::new(self.image.clone());
        let reply = decide(&mut draft, request);
        draft.into_changes().is_empty().then_some(reply)
    }

    /// Answers a request whose change could not be written. Only the first such request is logged.
    fn refuse(&mut self, request: &ControlRequest, error: &MetadataLogError) {
        if !std::mem::replace(&mut self.refusing, true) {
            tracing::error!(
                target: "ringlog::control::controller",
                %error,
                "cannot write the metadata log: changes to topics are rejected until it can be written"
            );
        }
        let refusal = ApiError::new(ErrorCode::KafkaStorageError, refusal_message(error));
        let mut draft = Draft::refusing(self.image.clone(), refusal);
        let reply = decide(&mut draft, request);
        self.wait_for_shards(request, reply);
    }

    /// Delays an answer until every shard has the state that it describes, even if the request changed nothing.
    fn wait_for_shards(&mut self, request: &ControlRequest, reply: ControlReply) {
        self.waiting.push_back(Waiting {
            version: self.image.version(),
            to: request.from,
            token: request.token,
            reply,
        });
    }

    fn release(&mut self, effects: &mut Vec<Effect>) {
        let everywhere = self.applied.iter().copied().min().unwrap_or(i64::MAX);
        let is_ready = |waiting: &mut Waiting| waiting.version <= everywhere;
        while let Some(Waiting {
            to, token, reply, ..
        }) = self.waiting.pop_front_if(is_ready)
        {
            effects.push(Effect::Reply { to, token, reply });
        }
    }
}

/// True for the requests about leaders, replicas and voters. A single node has nothing to choose, so it only responds.
fn never_changes(request: &ControlRequest) -> bool {
    let ControlCall::Forward(forwarded) = &request.call else {
        return false;
    };
    matches!(
        forwarded.api,
        ApiKey::DescribeQuorum
            | ApiKey::ElectLeaders
            | ApiKey::AlterPartitionReassignments
            | ApiKey::ListPartitionReassignments
            | ApiKey::AddRaftVoter
            | ApiKey::RemoveRaftVoter
            | ApiKey::UnregisterBroker
            | ApiKey::UnregisterController
    )
}

/// Logs a warning for new topics whose settings need features that Ringlog lacks.
fn warn_of_new_topics(created: &[Arc<Topic>]) {
    warn_of(
        created.iter().filter(|topic| topic.lacks_replicas()),
        "min.insync.replicas is greater than 1, but these topics have only one replica: acks=all waits only for this node's disk",
    );
}

fn warn_of<'a>(topics: impl Iterator<Item = &'a Arc<Topic>>, why: &str) {
    let names: Vec<&str> = topics.map(|topic| &*topic.name).collect();
    if !names.is_empty() {
        let (named, others) = names.split_at(names.len().min(TOPICS_NAMED_MAX));
        tracing::warn!(target: "ringlog::control::controller", topics = named.join(" "), others = others.len(), "{why}");
    }
}

/// The error message for clients. It hides the broker's paths.
fn refusal_message(error: &MetadataLogError) -> &'static str {
    match error {
        MetadataLogError::Full { .. } => "The broker's disk is full.",
        _ => "The broker cannot write its metadata log.",
    }
}

/// Decides a request. The answer is valid once the changes of the draft are committed.
fn decide(draft: &mut Draft, request: &ControlRequest) -> ControlReply {
    match &request.call {
        ControlCall::Forward(request) => ControlReply::Forward(handlers::handle(draft, request)),
        ControlCall::AutoCreate(missing) => ControlReply::AutoCreate(make(draft, &missing.0)),
        ControlCall::EnsureTopic(topic) => ControlReply::EnsureTopic(ensure(draft, topic.0)),
        ControlCall::AllocateProducerIds(_) => {
            ControlReply::AllocateProducerIds(producer_ids(draft))
        }
        ControlCall::Moved(moved) => {
            let partitions = moved.partitions.iter();
            let records = partitions
                .filter_map(|id| relocated(draft.image(), *id, moved.directory))
                .collect();
            let changed = draft.change(records);
            ControlReply::Moved(changed.map_err(|_| ErrorCode::UnknownServerError))
        }
        ControlCall::RemoveTokens(_) => {
            let Outcome { result, records } =
                remove_expired_tokens(draft.image(), clock::now().wall);
            let is_removed = draft.change(records).is_ok() && draft.told(Ok(())).is_ok();
            ControlReply::RemoveTokens(result && is_removed)
        }
        // A single node has no other replicas.
        ControlCall::AlterIsr(changes) => ControlReply::AlterIsr(IsrAltered {
            refused: changes.iter().map(|change| change.partition).collect(),
            unsent: Vec::new(),
        }),
    }
}

/// Creates the topic of a coordinator, unless it exists.
fn ensure(draft: &mut Draft, name: &str) -> Result<(), ErrorCode> {
    if draft.image().topic(name).is_some() {
        return Err(ErrorCode::TopicAlreadyExists);
    }
    let Outcome { result, records } = create_internal_topic(draft.image(), name, fresh_id());
    if let Err(fault) = draft.change(records) {
        tracing::error!(target: "ringlog::control::controller", %fault, topic = name, "internal error: cannot create a topic");
        return Err(ErrorCode::UnknownServerError);
    }
    draft.told(result).map_err(|refusal| refusal.code)
}

/// Creates topics automatically, and returns the result for each name.
fn make(draft: &mut Draft, names: &[String]) -> Vec<(String, ErrorCode)> {
    let all: Vec<&str> = names.iter().map(String::as_str).collect();
    let ids = fresh_ids(names.len());
    let Outcome { result, records } = auto_create(draft.image(), &all, &ids);
    match draft.change(records) {
        Ok(()) => result
            .into_iter()
            .map(|(name, result)| (name, code(&draft.told(result))))
            .collect(),
        Err(fault) => {
            tracing::error!(target: "ringlog::control::controller", %fault, "internal error: cannot create topics");
            let failed = |(name, _)| (name, ErrorCode::UnknownServerError);
            result.into_iter().map(failed).collect()
        }
    }
}

fn code(result: &Result<(), ApiError>) -> ErrorCode {
    match result {
        Ok(()) => ErrorCode::None,
        Err(error) => error.code,
    }
}

fn producer_ids(draft: &mut Draft) -> Result<ProducerIdBlock, ErrorCode> {
    let Some(Outcome { result, records }) = allocate_producer_ids(draft.image()) else {
        return Err(ErrorCode::UnknownServerError);
    };
    match draft.change(records) {
        Ok(()) => draft.told(Ok(result)).map_err(|refusal| refusal.code),
        Err(fault) => {
            tracing::error!(target: "ringlog::control::controller", %fault, "internal error: cannot allocate producer ids");
            Err(ErrorCode::UnknownServerError)
        }
    }
}

#[cfg(test)]
mod tests;
