//! DeleteTopics.

use std::collections::{HashMap, HashSet};
use std::hash::Hash;

use super::{ApiError, Mutations, Outcome};
use crate::access::{Access, CLUSTER, Operation, ResourceType};
use crate::base::TopicId;
use crate::kraft::Record;
use crate::metadata::image::ClusterImage;
use crate::metadata::topic_name::is_vital;
use crate::protocol::ErrorCode;
use crate::protocol::messages::metadata_records::RemoveTopicRecord;

const DELETES_INTERNAL: &str = "ringlog.internal.topics.delete.enable";

/// A topic to delete, by name or by id. Requests before version 6 have only names.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DeleteTopic {
    /// The name, if the request uses it.
    pub name: Option<String>,
    /// The id, or [`TopicId::ZERO`].
    pub id: TopicId,
}

/// The result for a topic to delete.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DeletedTopic {
    /// The name, if it was given or found.
    pub name: Option<String>,
    /// The id, if it was given or found.
    pub id: TopicId,
    /// Ok if the topic was deleted.
    pub result: Result<(), ApiError>,
}

/// Deletes topics by name or id. An error of one topic does not affect the others. Unlike Kafka, this refuses
/// internal topics by default, because a cleanup by pattern would take all offsets or remote records with it.
///
/// The order of the results differs from the request: first invalid entries, then ids, then names.
pub fn delete_topics(
    image: &ClusterImage,
    access: &Access,
    topics: &[DeleteTopic],
    api_version: i16,
    mutations: &mut Mutations,
) -> Outcome<Vec<DeletedTopic>> {
    if !image.settings().delete_topic_enable {
        let code = match api_version {
            ..3 => ErrorCode::InvalidRequest,
            3.. => ErrorCode::TopicDeletionDisabled,
        };
        let refuse = |topic: &DeleteTopic| DeletedTopic {
            name: topic.name.clone(),
            id: topic.id,
            result: Err(ApiError::bare(code)),
        };
        return Outcome::unchanged(topics.iter().map(refuse).collect());
    }
    let deletable = Deletable::of(access);
    let mut request = Request::default();
    let (names, ids) = request.sort_out(topics);
    let found_by_id = request.find_ids(image, &deletable, ids);
    let found_by_name = request.find_names(image, &deletable, names, &found_by_id);
    let found = found_by_id.into_iter().chain(found_by_name);
    request.delete(found, image.settings().flag(DELETES_INTERNAL), mutations);
    Outcome {
        result: request.answers,
        records: request.records,
    }
}

/// The topics that the client may delete.
struct Deletable<'a> {
    access: &'a Access,
    /// True if it may delete everything in the cluster.
    all: bool,
}

impl Deletable<'_> {
    fn of(access: &Access) -> Deletable<'_> {
        Deletable {
            access,
            all: access.shows(Operation::Delete, ResourceType::Cluster, CLUSTER),
        }
    }

    fn has(&self, topic: &str) -> bool {
        self.all || self.access.topic(Operation::Delete, topic).is_ok()
    }

    /// True if the client may know that the topic exists.
    fn shows(&self, topic: &str) -> bool {
        let access = self.access;
        self.all || access.shows(Operation::Describe, ResourceType::Topic, topic)
    }
}

#[derive(Default)]
struct Request {
    answers: Vec<DeletedTopic>,
    records: Vec<Record>,
    /// Ids of topics that the request names more than once, by name or by id.
    repeated: HashSet<TopicId>,
}

/// An existing topic.
struct Found {
    id: TopicId,
    name: String,
    partitions: usize,
}

impl Request {
    fn refuse(&mut self, name: Option<&str>, id: TopicId, code: ErrorCode, message: &str) {
        let result = Err(ApiError::new(code, message));
        self.answers.push(DeletedTopic {
            name: name.map(str::to_owned),
            id,
            result,
        });
    }

    fn forbid(&mut self, name: Option<&str>, id: TopicId) {
        let topic = ResourceType::Topic;
        self.refuse(name, id, topic.refusal(), topic.refusal_text());
    }

    /// Returns the names and ids that occur once. All others are refused.
    fn sort_out<'a>(&mut self, topics: &'a [DeleteTopic]) -> (Vec<&'a str>, Vec<TopicId>) {
        let mut names = Named::default();
        let mut ids = Named::default();
        for topic in topics {
            match (topic.name.as_deref(), topic.id.is_zero()) {
                (Some(name), true) => names.add(name),
                (None, false) => ids.add(topic.id),
                (None, true) => {
                    let message = "Neither topic name nor id were specified.";
                    self.refuse(None, topic.id, ErrorCode::InvalidRequest, message);
                }
                (Some(name), false) => {
                    let message = "You may not specify both topic name and topic id.";
                    self.refuse(Some(name), topic.id, ErrorCode::InvalidRequest, message);
                }
            }
        }
        let (names, repeated_names) = names.part();
        let (ids, repeated_ids) = ids.part();
        for name in &repeated_names {
            let message = "Duplicate topic name.";
            self.refuse(
                Some(name),
                TopicId::ZERO,
                ErrorCode::InvalidRequest,
                message,
            );
        }
        for id in &repeated_ids {
            self.refuse(None, *id, ErrorCode::InvalidRequest, "Duplicate topic id.");
        }
        self.repeated.extend(repeated_ids);
        (names, ids)
    }

    fn find_ids(
        &mut self,
        image: &ClusterImage,
        deletable: &Deletable<'_>,
        ids: Vec<TopicId>,
    ) -> Vec<Found> {
        let mut found = Vec::new();
        for id in ids {
            match image.topic_by_id(id) {
                Some(topic) if !deletable.has(&topic.name) => {
                    let name = Some(&*topic.name).filter(|name| deletable.shows(name));
                    self.forbid(name, id);
                }
                Some(topic) => found.push(Found {
                    id,
                    name: topic.name.to_string(),
                    partitions: topic.partitions.len(),
                }),
                None => {
                    let message = "This server does not host this topic ID.";
                    self.refuse(None, id, ErrorCode::UnknownTopicId, message);
                }
            }
        }
        found
    }

    fn find_names(
        &mut self,
        image: &ClusterImage,
        deletable: &Deletable<'_>,
        names: Vec<&str>,
        by_id: &[Found],
    ) -> Vec<Found> {
        let by_id: HashSet<TopicId> = by_id.iter().map(|found| found.id).collect();
        let mut found = Vec::new();
        for name in names {
            // Only those who may see a topic learn whether it exists.
            if !deletable.shows(name) || (image.topic(name).is_some() && !deletable.has(name)) {
                self.forbid(Some(name), TopicId::ZERO);
                continue;
            }
            let Some(topic) = image.topic(name) else {
                let message = "This server does not host this topic-partition.";
                let code = ErrorCode::UnknownTopicOrPartition;
                self.refuse(Some(name), TopicId::ZERO, code, message);
                continue;
            };
            let id = topic.id;
            if self.repeated.contains(&id) || by_id.contains(&id) {
                let message = "The provided topic name maps to an ID that was already supplied.";
                self.refuse(Some(name), id, ErrorCode::InvalidRequest, message);
                self.repeated.insert(id);
            } else {
                found.push(Found {
                    id,
                    name: name.to_owned(),
                    partitions: topic.partitions.len(),
                });
            }
        }
        found
    }

    fn delete(
        &mut self,
        topics: impl Iterator<Item = Found>,
        deletes_internal: bool,
        mutations: &mut Mutations,
    ) {
        for Found {
            id,
            name,
            partitions,
        } in topics
        {
            // Kafka ignores the id of a topic that has both name and id in the request, and answers only for the
            // name.
            if self.repeated.contains(&id) {
                continue;
            }
            if is_vital(&name) && !deletes_internal {
                let message = format!(
                    "The cluster needs the records of {name}. To delete it anyway, set {DELETES_INTERNAL}=true."
                );
                self.refuse(Some(&name), id, ErrorCode::PolicyViolation, &message);
                continue;
            }
            let result = mutations.take(partitions);
            if result.is_ok() {
                let record = RemoveTopicRecord { topic_id: id };
                self.records.push(Record::RemoveTopic(record));
            }
            self.answers.push(DeletedTopic {
                name: Some(name),
                id,
                result,
            });
        }
    }
}

/// The names or ids in a request, in order, with their number.
struct Named<T> {
    firsts: Vec<T>,
    times: HashMap<T, usize>,
}

impl<T> Default for Named<T> {
    fn default() -> Named<T> {
        Named {
            firsts: Vec::new(),
            times: HashMap::new(),
        }
    }
}

impl<T: Copy + Eq + Hash> Named<T> {
    fn add(&mut self, item: T) {
        let times = self.times.entry(item).or_default();
        *times += 1;
        if *times == 1 {
            self.firsts.push(item);
        }
    }

    /// Splits the entries into those that occur once, and duplicates.
    fn part(self) -> (Vec<T>, Vec<T>) {
        let is_single = |item: &T| self.times.get(item) == Some(&1);
        self.firsts.into_iter().partition(is_single)
    }
}
