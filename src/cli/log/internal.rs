//! The records that brokers write themselves, as text.

use crate::group::records::{CommittedOffset, GroupValue, RecordKey};
use crate::kraft::{self, ControlRecord};
use crate::metadata::topic_name::{CLUSTER_METADATA, CONSUMER_OFFSETS};
use crate::protocol::records::{BatchView, Record};

/// The meaning of a record. `None` for the records of clients, and for unknown formats.
pub(super) fn decode(topic: &str, batch: &BatchView<'_>, record: &Record<'_>) -> Option<String> {
    match (topic, batch.header().attributes.is_control()) {
        (CLUSTER_METADATA, false) => {
            Some(format!("{:?}", kraft::Record::decode(record.value?).ok()?))
        }
        (CLUSTER_METADATA, true) => Some(format!(
            "{:?}",
            ControlRecord::decode(record.key?, record.value?).ok()?
        )),
        (CONSUMER_OFFSETS, false) => of_group(record.key?, record.value),
        // The key of a marker has a version and a type.
        (_, true) => match record.key? {
            [0, 0, 0, 0] => Some("marker: ABORT".to_owned()),
            [0, 0, 0, 1] => Some("marker: COMMIT".to_owned()),
            _ => None,
        },
        (_, false) => None,
    }
}

/// Clients choose the names, so they are quoted and escaped.
fn of_group(key: &[u8], value: Option<&[u8]>) -> Option<String> {
    Some(match (RecordKey::decode(key).ok()?, value) {
        (
            RecordKey::OffsetCommit {
                group,
                topic,
                partition,
            },
            value,
        ) => {
            let offset = match value.map(CommittedOffset::decode).transpose().ok()? {
                Some(it) => format!("committed: {} metadata: {:?}", it.offset, it.metadata),
                None => "deleted".to_owned(),
            };
            format!("group: {group:?} topic: {topic:?} partition: {partition} {offset}")
        }
        (RecordKey::GroupMetadata { group }, None) => format!("group: {group:?} deleted"),
        (RecordKey::GroupMetadata { group }, Some(value)) => {
            let value = GroupValue::decode(value).ok()?;
            let members: Vec<_> = value.members.iter().map(|it| &it.member_id).collect();
            format!(
                "group: {group:?} generation: {} members: {members:?}",
                value.generation_id
            )
        }
        (RecordKey::Other(_), _) => return None,
    })
}
