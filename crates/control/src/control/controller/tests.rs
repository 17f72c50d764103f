use std::path::Path;

use super::*;
use crate::base::{ProducerId, TimestampMs};
use crate::control::handlers::tests::{encoded, forwarded, read};
use crate::control::metadata_log::MetadataLog;
use crate::metadata::testing::empty_image;
use crate::metadata::topic_name;
use crate::node::calls::control::{
    CoordinatorTopic, ForwardError, ForwardedResponse, MissingTopics, NextProducerIds,
};
use crate::protocol::Message;
use crate::protocol::messages::DescribeQuorumRequest;
use crate::protocol::messages::create_topics::{
    CreatableTopic, CreateTopicsRequest, CreateTopicsResponse,
};
use crate::protocol::messages::delete_topics::{DeleteTopicsRequest, DeleteTopicsResponse};

const NOW: TimestampMs = TimestampMs(1_700_000_000_000);

/// A controller with two shards, and a metadata log that writes everything at once.
struct Node {
    controller: Controller,
    log: MetadataLog,
}

impl Node {
    fn open(directory: &Path) -> Node {
        let loaded = MetadataLog::load(directory, empty_image(2), NOW).unwrap();
        let (log, image) = loaded.lead(NOW).unwrap();
        Node {
            controller: Controller::new(Arc::new(image), 2),
            log,
        }
    }

    fn image(&self) -> &Arc<ClusterImage> {
        self.controller.image()
    }

    /// Lets the controller decide requests and write their changes. Returns the messages for the shards.
    fn handle(&mut self, requests: Vec<ControlRequest>) -> Vec<Effect> {
        let mut effects = ask(&mut self.controller, requests);
        let mut sent = Vec::new();
        while !effects.is_empty() {
            for effect in std::mem::take(&mut effects) {
                let Effect::Propose(changes) = effect else {
                    sent.push(effect);
                    continue;
                };
                match self.log.append(&changes, NOW) {
                    Ok(end) => {
                        let committed = self.controller.on_committed(&changes, end, &mut effects);
                        committed.unwrap();
                    }
                    Err(error) => self.controller.on_refused(&error, &mut effects),
                }
            }
        }
        sent
    }

    /// Lets a shard apply the newest image.
    fn apply(&mut self, shard: u16) -> Vec<Effect> {
        apply(&mut self.controller, shard)
    }
}

fn apply(controller: &mut Controller, shard: u16) -> Vec<Effect> {
    let version = controller.image().version();
    let mut effects = Vec::new();
    controller.on_applied(ShardId(shard), version, &mut effects);
    effects
}

fn request(from: u16, token: u64, call: ControlCall) -> ControlRequest {
    ControlRequest {
        from: ShardId(from),
        token,
        call,
    }
}

fn ensure_offsets() -> ControlCall {
    ControlCall::EnsureTopic(CoordinatorTopic(topic_name::CONSUMER_OFFSETS))
}

fn auto_create(name: &str) -> ControlCall {
    ControlCall::AutoCreate(MissingTopics(vec![name.to_owned()]))
}

fn forward<'a>(version: i16, body: &impl Message<'a>) -> ControlCall {
    ControlCall::Forward(encoded(version, body))
}

/// A short text for each effect.
fn told(effects: &[Effect]) -> Vec<String> {
    let one = |effect: &Effect| match effect {
        Effect::Propose(changes) => format!("propose {}", changes.len()),
        Effect::Publish(update) => format!("image of {} topics", update.image.topics().len()),
        Effect::Reply { to, token, .. } => format!("{token} to {to}"),
    };
    effects.iter().map(one).collect()
}

#[test]
fn a_change_is_answered_when_every_shard_has_applied_it() {
    let root = tempfile::tempdir().unwrap();
    let mut node = Node::open(root.path());
    let out = node.handle(vec![request(0, 1, auto_create("a"))]);
    assert_eq!(told(&out), ["image of 1 topics"]);
    assert_eq!(told(&node.apply(1)), Vec::<String>::new());
    let out = node.apply(0);
    let [Effect::Reply { reply, .. }] = out.as_slice() else {
        panic!("{out:?}");
    };
    let made = vec![("a".to_owned(), ErrorCode::None)];
    assert_eq!(*reply, ControlReply::AutoCreate(made));
}

#[test]
fn what_builds_on_an_untold_change_waits_for_it_too() {
    let root = tempfile::tempdir().unwrap();
    let mut node = Node::open(root.path());
    let out = node.handle(vec![request(0, 1, auto_create("a"))]);
    assert_eq!(told(&out), ["image of 1 topics"]);
    // The request changes nothing, but not every shard has the topic yet.
    let out = node.handle(vec![request(1, 2, auto_create("a"))]);
    assert_eq!(told(&out), Vec::<String>::new());
    node.apply(0);
    assert_eq!(told(&node.apply(1)), ["1 to 0", "2 to 1"]);
    let out = node.handle(vec![request(1, 3, auto_create("a"))]);
    assert_eq!(told(&out), ["3 to 1"]);
}

#[test]
fn requests_of_one_batch_see_each_other_and_make_one_image() {
    let root = tempfile::tempdir().unwrap();
    let mut node = Node::open(root.path());
    let topic = CreatableTopic {
        name: "a",
        num_partitions: 3,
        replication_factor: 1,
        ..Default::default()
    };
    let create = CreateTopicsRequest {
        topics: vec![topic],
        ..Default::default()
    };
    let requests = vec![
        request(0, 1, auto_create("a")),
        request(0, 2, forward(7, &create)),
        request(1, 3, ControlCall::AllocateProducerIds(NextProducerIds)),
        request(1, 4, ControlCall::AllocateProducerIds(NextProducerIds)),
        request(1, 5, ensure_offsets()),
    ];
    let mut out = node.handle(requests);
    assert_eq!(told(&out), ["image of 2 topics"]);
    out.extend(node.apply(0));
    out.extend(node.apply(1));
    let mut replies = out.into_iter().filter_map(|effect| match effect {
        Effect::Reply { reply, .. } => Some(reply),
        Effect::Publish(_) | Effect::Propose(_) => None,
    });
    assert!(matches!(replies.next(), Some(ControlReply::AutoCreate(_))));
    let Some(ControlReply::Forward(Ok(ForwardedResponse { frame, .. }))) = replies.next() else {
        panic!("no response");
    };
    let response: CreateTopicsResponse<'_> = read(&frame.buf, 7);
    assert_eq!(
        response.topics[0].error_code,
        ErrorCode::TopicAlreadyExists.code()
    );
    let firsts: Vec<_> = replies.by_ref().take(2).collect();
    let block = |first| {
        ControlReply::AllocateProducerIds(Ok(ProducerIdBlock {
            first: ProducerId(first),
            len: 1000,
        }))
    };
    assert_eq!(firsts, [block(0), block(1000)]);
    assert_eq!(replies.next(), Some(ControlReply::EnsureTopic(Ok(()))));
}

/// A controller with two shards. The test decides when its changes are written.
fn with_a_slow_disk() -> Controller {
    Controller::new(Arc::new(empty_image(2)), 2)
}

fn ask(controller: &mut Controller, requests: Vec<ControlRequest>) -> Vec<Effect> {
    let mut effects = Vec::new();
    controller.on_requests(requests, &mut effects);
    effects
}

/// Commits the last effect, which is a proposal.
fn commit(controller: &mut Controller, mut effects: Vec<Effect>) -> Vec<Effect> {
    let Some(Effect::Propose(changes)) = effects.pop() else {
        panic!("nothing is proposed");
    };
    let records: usize = changes.iter().map(Vec::len).sum();
    let end = Offset(controller.image().version()).plus(records as i64);
    let mut next = Vec::new();
    controller.on_committed(&changes, end, &mut next).unwrap();
    next
}

#[test]
fn while_a_change_is_written_only_other_changes_wait() {
    let mut controller = with_a_slow_disk();
    let first = ask(&mut controller, vec![request(0, 1, auto_create("a"))]);
    assert_eq!(told(&commit(&mut controller, first)), ["image of 1 topics"]);
    apply(&mut controller, 0);
    apply(&mut controller, 1);
    let second = ask(&mut controller, vec![request(0, 2, auto_create("b"))]);
    assert_eq!(told(&second), ["propose 1"]);
    let meanwhile = vec![
        request(0, 3, auto_create("c")),
        request(1, 4, auto_create("a")),
        request(0, 5, auto_create("b")),
        request(1, 6, ControlCall::AllocateProducerIds(NextProducerIds)),
    ];
    assert_eq!(told(&ask(&mut controller, meanwhile)), ["4 to 1"]);
    let third = commit(&mut controller, second);
    assert_eq!(told(&third), ["image of 2 topics", "propose 2"]);
    apply(&mut controller, 0);
    assert_eq!(told(&apply(&mut controller, 1)), ["2 to 0"]);
    assert_eq!(told(&commit(&mut controller, third)), ["image of 3 topics"]);
    apply(&mut controller, 0);
    let last = apply(&mut controller, 1);
    assert_eq!(told(&last), ["3 to 0", "5 to 0", "6 to 1"]);
}

#[test]
fn describe_quorum_does_not_wait_for_a_change_in_the_same_batch() {
    let describe = forward(1, &DescribeQuorumRequest::default());
    let batch = vec![request(0, 1, auto_create("a")), request(1, 2, describe)];
    assert_eq!(
        told(&ask(&mut with_a_slow_disk(), batch)),
        ["propose 1", "2 to 1"]
    );
}

#[test]
fn on_a_full_disk_what_frees_space_is_done() {
    let mut controller = with_a_slow_disk();
    let first = ask(&mut controller, vec![request(0, 1, auto_create("a"))]);
    commit(&mut controller, first);
    apply(&mut controller, 0);
    apply(&mut controller, 1);
    let requests = vec![
        request(0, 2, auto_create("b")),
        request(0, 3, forward(1, &delete("a"))),
    ];
    assert_eq!(told(&ask(&mut controller, requests)), ["propose 2"]);
    let full = MetadataLogError::Full {
        path: "log".into(),
        why: std::io::ErrorKind::StorageFull.into(),
    };
    let mut effects = Vec::new();
    controller.on_refused(&full, &mut effects);
    assert_eq!(told(&effects), ["propose 1"]);
    effects.clear();
    controller.on_refused(&full, &mut effects);
    let refused = ControlReply::AutoCreate(vec![("b".to_owned(), ErrorCode::KafkaStorageError)]);
    assert_eq!(told(&effects), ["propose 1", "2 to 0"]);
    assert_eq!(reply(effects.pop().unwrap()), refused);
    assert_eq!(
        told(&commit(&mut controller, effects)),
        ["image of 0 topics"]
    );
    let again = ask(&mut controller, vec![request(0, 4, auto_create("b"))]);
    assert_eq!(told(&commit(&mut controller, again)), ["image of 1 topics"]);
}

#[test]
fn committed_changes_of_another_controller_are_applied() {
    let (mut leader, mut follower) = (with_a_slow_disk(), with_a_slow_disk());
    let proposed = ask(&mut leader, vec![request(0, 1, auto_create("a"))]);
    let Effect::Propose(changes) = &proposed[0] else {
        panic!("{proposed:?}");
    };
    let mut effects = Vec::new();
    let committed = follower.on_committed(changes, Offset(77), &mut effects);
    assert_eq!(
        (committed, told(&effects)),
        (Ok(()), vec!["image of 1 topics".to_owned()])
    );
    assert_eq!(follower.image().version(), 77);
    let committed = follower.on_committed(changes, Offset(78), &mut effects);
    assert!(committed.is_err(), "the topic exists");
}

#[test]
fn the_log_tells_a_restart_everything() {
    let root = tempfile::tempdir().unwrap();
    let mut first = Node::open(root.path());
    first.handle(vec![request(0, 1, auto_create("a"))]);
    first.handle(vec![request(0, 2, auto_create("b"))]);
    let delete = forward(1, &delete("a"));
    first.handle(vec![request(0, 3, delete)]);
    let id = first.image().topic("b").unwrap().id;
    drop(first);
    let second = Node::open(root.path());
    let names: Vec<_> = second
        .image()
        .topics()
        .map(|topic| topic.name.to_string())
        .collect();
    assert_eq!(names, ["b"]);
    assert_eq!(second.image().topic("b").unwrap().id, id);
    assert_eq!(second.image().cluster_id(), "cluster");
}

#[test]
fn a_malformed_body_is_the_peers_fault() {
    let root = tempfile::tempdir().unwrap();
    let mut node = Node::open(root.path());
    let call = ControlCall::Forward(forwarded(ApiKey::CreateTopics, 7, vec![0xff; 3]));
    let out = node.handle(vec![request(0, 1, call)]);
    let [Effect::Reply { reply, .. }] = out.as_slice() else {
        panic!("{out:?}");
    };
    assert!(
        matches!(
            reply,
            ControlReply::Forward(Err(ForwardError::Malformed(_)))
        ),
        "{reply:?}"
    );
}

#[test]
fn after_a_failed_write_every_change_is_refused_and_the_rest_is_answered() {
    let root = tempfile::tempdir().unwrap();
    let mut node = Node::open(root.path());
    node.handle(vec![request(0, 0, auto_create("there"))]);
    node.apply(0);
    node.apply(1);
    node.log.fail_writes();
    let storage = ErrorCode::KafkaStorageError;
    let made = |name: &str, code| ControlReply::AutoCreate(vec![(name.to_owned(), code)]);
    for _ in 0..2 {
        let requests = vec![
            request(0, 1, auto_create("a")),
            request(0, 2, auto_create("there")),
            request(1, 3, ControlCall::AllocateProducerIds(NextProducerIds)),
            request(1, 4, ensure_offsets()),
            request(1, 5, forward(1, &delete("there"))),
        ];
        let out = node.handle(requests);
        let replies: Vec<_> = out.into_iter().map(reply).collect();
        let [
            first,
            second,
            third,
            fourth,
            ControlReply::Forward(Ok(ForwardedResponse { frame, .. })),
        ] = &replies[..]
        else {
            panic!("{replies:?}");
        };
        assert_eq!(*first, made("a", storage));
        assert_eq!(*second, made("there", ErrorCode::None));
        assert_eq!(*third, ControlReply::AllocateProducerIds(Err(storage)));
        assert_eq!(*fourth, ControlReply::EnsureTopic(Err(storage)));
        let deleted: DeleteTopicsResponse<'_> = read(&frame.buf, 1);
        assert_eq!(deleted.responses[0].error_code, storage.code());
        assert_eq!(node.image().topics().len(), 1);
    }
}

fn delete(name: &str) -> DeleteTopicsRequest<'_> {
    DeleteTopicsRequest {
        topic_names: vec![name],
        ..Default::default()
    }
}

fn reply(effect: Effect) -> ControlReply {
    match effect {
        Effect::Reply { reply, .. } => reply,
        Effect::Publish(_) | Effect::Propose(_) => panic!("nothing was to be changed"),
    }
}
