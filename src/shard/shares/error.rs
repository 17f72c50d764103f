//! Why the records of a group cannot be moved to its dead-letter topic.

use std::io;

use thiserror::Error;

use crate::protocol::ErrorCode;

#[derive(Debug, Error)]
pub(crate) enum DeadLetterError {
    #[error("dead-letter queues need the feature share.version=2")]
    ShareVersion,
    #[error(
        "the group's errors.deadletterqueue.topic.name is {name:?}: it must begin with {prefix:?}, and not with \"__\""
    )]
    TopicName { name: String, prefix: String },
    #[error("topic {0} lacks the setting errors.deadletterqueue.group.enable=true")]
    TopicNotEnabled(String),
    #[error(
        "topic {0} does not exist: create it, or set errors.deadletterqueue.auto.create.topics.enable=true"
    )]
    UnknownTopic(String),
    #[error("topic {0} is a read-only copy: promote it with `ringlog link promote`")]
    ReadOnlyCopy(String),
    #[error("the topic has no partitions yet")]
    NoPartitions,
    #[error("the partition has a new leader")]
    NewLeader,
    #[error("the request for topic {topic} has failed with {}", .code.name())]
    Refused { topic: String, code: ErrorCode },
    #[error(transparent)]
    Io(#[from] io::Error),
    // The rest concerns only the overdue records of consumer groups.
    #[error("the name of the group is too long")]
    GroupName,
    #[error("the feature share.version is not 2")]
    OverdueShareVersion,
    #[error("the brokers may not read the offsets of the group")]
    OffsetsDenied,
    #[error("the offsets of the group {group:?} are unavailable: {}", .code.name())]
    Progress { group: String, code: ErrorCode },
    #[error("the commit that skips records has failed with {}", .0.name())]
    Skip(ErrorCode),
}

impl DeadLetterError {
    pub(super) fn refused(code: ErrorCode, topic: &str) -> DeadLetterError {
        DeadLetterError::Refused {
            topic: topic.to_owned(),
            code,
        }
    }
}
