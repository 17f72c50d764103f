//! The driver for the tests of all coordinators, with a log that a test can delay or let fail.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

use super::{AppendId, CoordinatorRecord, Effect, Effects, Machine, ReplyToken};
use crate::base::{MonoMs, Now, TimestampMs, TopicId};
use crate::kraft::Record;
use crate::metadata::ClusterImage;
use crate::metadata::testing::{empty_image, partition, topic};
use crate::protocol::ErrorCode;
use crate::protocol::messages::metadata_records::ConfigRecord;

/// The rules that a [`Desk`] checks after each event.
pub(crate) trait Checked:
    Machine<Response: PartialEq + Debug, ReplayError: PartialEq + Debug>
{
    const APPENDS_IN_TRANSACTIONS: bool = false;

    /// Panics unless the state is consistent.
    fn check(&self) {}
}

/// A coordinator with its clock, its log, and the replies.
pub(crate) struct Desk<M: Checked> {
    pub(crate) coordinator: M,
    pub(crate) now: Now,
    /// The durable records.
    pub(crate) log: Vec<CoordinatorRecord>,
    /// True if appends end at once. Otherwise they wait for [`Desk::land`], [`Desk::fail`] or [`Desk::end_oldest`].
    pub(crate) is_prompt: bool,
    /// The error of appends that end at once, if they fail.
    pub(crate) refusal: Option<ErrorCode>,
    /// False if a check of the whole state after each event would take too long.
    pub(crate) is_checked: bool,
    pub(crate) in_flight: BTreeMap<AppendId, Vec<CoordinatorRecord>>,
    /// The number of requests so far.
    pub(crate) asked: u64,
    /// Each request, with its reply once it has one.
    pub(crate) replies: BTreeMap<ReplyToken, Option<Result<M::Response, ErrorCode>>>,
    pub(crate) topics: Topics,
    pub(crate) image: Arc<ClusterImage>,
}

/// The topics with their own ids, or `None` for deleted topics. All other topics have the id [`TopicId::ZERO`].
#[derive(Clone, Default)]
pub(crate) struct Topics(pub(crate) BTreeMap<&'static str, Option<TopicId>>);

impl Topics {
    pub(crate) fn id_of(&self, name: &str) -> Option<TopicId> {
        self.0.get(name).copied().unwrap_or(Some(TopicId::ZERO))
    }
}

impl<M: Checked> Desk<M> {
    /// A coordinator before its load.
    pub(crate) fn of(coordinator: M) -> Self {
        Desk {
            coordinator,
            now: Now {
                wall: TimestampMs(1_000_000),
                mono: MonoMs(0),
            },
            log: Vec::new(),
            is_prompt: true,
            refusal: None,
            is_checked: true,
            in_flight: BTreeMap::new(),
            asked: 0,
            replies: BTreeMap::new(),
            topics: Topics::default(),
            image: Arc::new(empty_image(1)),
        }
    }

    pub(crate) fn replay(&mut self) {
        let topic_ids = |name: &str| self.topics.id_of(name);
        for CoordinatorRecord { key, value } in &self.log {
            let replayed = self.coordinator.replay(key, value.as_deref(), &topic_ids);
            assert_eq!(replayed, Ok(()));
        }
    }

    /// Replays the log, and lets requests in.
    pub(crate) fn load(mut self) -> Self {
        self.replay();
        self.run(|c, now, out| c.on_loaded(now, out));
        self
    }

    /// Another coordinator that has loaded the durable records of this one.
    pub(crate) fn followed_by(&self, coordinator: M) -> Self {
        let next = Desk {
            now: self.now,
            log: self.log.clone(),
            asked: self.asked,
            topics: self.topics.clone(),
            image: Arc::clone(&self.image),
            ..Desk::of(coordinator)
        };
        next.load()
    }

    pub(crate) fn run(&mut self, event: impl FnOnce(&mut M, Now, &mut Effects<M::Response>)) {
        self.carry_out(event);
        if self.is_prompt {
            self.end_all(self.refusal.map_or(Ok(()), Err));
        }
    }

    fn carry_out(&mut self, event: impl FnOnce(&mut M, Now, &mut Effects<M::Response>)) {
        let mut out = Effects::new();
        self.coordinator.on_image(&self.image);
        event(&mut self.coordinator, self.now, &mut out);
        for effect in out {
            let is_in_transaction = matches!(effect, Effect::AppendInTransaction { .. });
            assert!(M::APPENDS_IN_TRANSACTIONS || !is_in_transaction);
            match effect {
                Effect::Reply { token, response } => {
                    let reply = self.replies.get_mut(&token).expect("a reply to nobody");
                    assert_eq!(reply.replace(response), None, "a second reply");
                }
                Effect::Append { append_id, records }
                | Effect::AppendInTransaction {
                    append_id, records, ..
                } => {
                    assert!(!records.is_empty());
                    self.in_flight.insert(append_id, records);
                }
            }
        }
        if self.is_checked {
            self.coordinator.check();
        }
    }

    /// Handles some of the timers that are due.
    pub(crate) fn run_timers(&mut self) {
        let topics = self.topics.clone();
        self.run(|c, now, out| c.on_timer(now, &|name| topics.id_of(name), out));
    }

    /// Ends the oldest append in flight, if there is one.
    pub(crate) fn end_oldest(&mut self, result: Result<(), ErrorCode>) {
        if let Some((append_id, records)) = self.in_flight.pop_first() {
            if result.is_ok() {
                self.log.extend(records);
            }
            self.carry_out(|c, now, out| c.on_appended(now, append_id, result, out));
        }
    }

    fn end_all(&mut self, result: Result<(), ErrorCode>) {
        while !self.in_flight.is_empty() {
            self.end_oldest(result);
        }
    }

    /// Completes all appends in flight.
    pub(crate) fn land(&mut self) {
        self.end_all(Ok(()));
    }

    /// Lets all appends in flight fail.
    pub(crate) fn fail(&mut self, error: ErrorCode) {
        self.end_all(Err(error));
    }

    pub(crate) fn begin(&mut self, request: M::Request) -> ReplyToken {
        self.asked += 1;
        let token = ReplyToken(self.asked);
        self.replies.insert(token, None);
        self.run(|c, now, out| c.on_request(now, request, token, out));
        token
    }

    pub(crate) fn reply(&self, token: ReplyToken) -> &Result<M::Response, ErrorCode> {
        self.replies[&token].as_ref().expect("no reply yet")
    }

    pub(crate) fn has_reply(&self, token: ReplyToken) -> bool {
        self.replies[&token].is_some()
    }

    pub(crate) fn has_all_replies(&self) -> bool {
        self.replies.values().all(Option::is_some)
    }

    /// Changes the cluster's metadata.
    pub(crate) fn apply(&mut self, records: &[Record]) {
        self.image = Arc::new(self.image.apply(records).unwrap());
    }

    pub(crate) fn create(&mut self, name: &str, id: TopicId, partitions: i32) {
        let mut records = vec![topic(id, name)];
        records.extend((0..partitions).map(|index| partition(id, index, 0)));
        self.apply(&records);
    }

    /// Changes a setting of a resource with this type and name.
    pub(crate) fn configure(&mut self, resource: (i8, &str), name: &str, value: usize) {
        self.apply(&[Record::Config(ConfigRecord {
            resource_type: resource.0,
            resource_name: resource.1.into(),
            name: name.into(),
            value: Some(value.to_string()),
        })]);
    }

    /// Creates an internal topic if necessary, and sets its `max.message.bytes`.
    pub(crate) fn limit_batches(&mut self, topic: &str, bytes: usize) {
        if self.image.topic(topic).is_none() {
            self.create(topic, TopicId([0xcc; 16]), 1);
        }
        self.configure((2, topic), "max.message.bytes", bytes);
    }
}
