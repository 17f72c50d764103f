//! Writes the changes of consumer, streams and share groups. They count in memory at once, and replies wait for
//! the log.
//!
//! If an append fails, its records stay noted as unwritten. The next append of the group has their present values, so the
//! log catches up with the memory. All waiting replies of the group fail, and their members repeat the heartbeat.
//!
//! Many changes need several appends, because the log refuses large batches. Without that, a group with many changes could never
//! write again.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;

use super::appends::{InFlight, Then};
use super::coordinator::Coordinator;
use super::groups::Group;
use super::modern::{Key, Kind, ModernGroup, Records};
use super::sizes::records_bytes_per_append;
use super::{Effects, Response};
use crate::coordinator::{AppendId, CoordinatorRecord, Effect, ReplyToken};
use crate::metadata::ClusterImage;

impl Coordinator {
    /// Writes what has changed in a group, and then sends the reply. The reply also waits for earlier changes of the group,
    /// because it may depend on them.
    pub(crate) fn write_group(
        &mut self,
        group_id: &str,
        reply: Option<(ReplyToken, Response)>,
        out: &mut Effects,
    ) {
        let (id, records, keys, last_append) = match self.groups.get_mut(group_id) {
            Some(Group::Consumer(group)) => take_unwritten(group, &self.image),
            Some(Group::Streams(group)) => take_unwritten(group, &self.image),
            Some(Group::Share(group)) => take_unwritten(group, &self.image),
            Some(Group::Classic(_)) | None => {
                out.extend(reply.map(|(token, response)| Effect::reply(token, response)));
                return;
            }
        };
        let mut appends = divided(records, &self.image);
        if let Some(last) = appends.pop() {
            for records in appends {
                let mut in_flight = InFlight::default();
                in_flight.of_group = Some((Arc::clone(&id), keys.clone()));
                self.appends.push(records, in_flight, out);
            }
            let then = reply.map_or(Then::Nothing, |(token, response)| {
                Then::Reply(token, response)
            });
            let mut in_flight = InFlight::then(then);
            in_flight.of_group = Some((id, keys));
            *last_append = Some(self.appends.push(last, in_flight, out));
        } else if let Some((token, response)) = reply {
            self.appends
                .reply_behind(id, *last_append, token, response, out);
        }
    }
}

/// The id of a group, the records that the log lacks, their keys, and the place for the last append.
type Unwritten<'a> = (
    Arc<str>,
    Vec<CoordinatorRecord>,
    BTreeSet<Key>,
    &'a mut Option<AppendId>,
);

fn take_unwritten<'a, K: Kind>(group: &'a mut ModernGroup<K>, image: &ClusterImage) -> Unwritten<'a>
where
    ModernGroup<K>: Records,
{
    let mut records = group.unwritten_records(image);
    if needs_epoch(&records, &group.unwritten, image) {
        group.begin_epoch(group.metadata_hash);
        records = group.unwritten_records(image);
    }
    let keys = std::mem::take(&mut group.unwritten);
    (Arc::clone(&group.id), records, keys, &mut group.last_append)
}

/// True if a crash between two appends could lose a target for good, as when a large static member replaces another one. After
/// a new epoch, which is in the first append, the next coordinator computes the targets again.
fn needs_epoch(records: &[CoordinatorRecord], keys: &BTreeSet<Key>, image: &ClusterImage) -> bool {
    keys.iter().any(|key| matches!(key, Key::Target(_)))
        && !keys.contains(&Key::Group)
        && !keys.contains(&Key::Targets)
        && records.iter().map(size).sum::<usize>() > records_bytes_per_append(image)
}

fn size(record: &CoordinatorRecord) -> usize {
    record.key.len() + record.value.as_ref().map_or(0, Bytes::len)
}

/// The records of each append.
fn divided(records: Vec<CoordinatorRecord>, image: &ClusterImage) -> Vec<Vec<CoordinatorRecord>> {
    let mut appends: Vec<Vec<CoordinatorRecord>> = Vec::new();
    let mut bytes = 0;
    for record in records {
        let size = size(&record);
        bytes += size;
        match appends.last_mut() {
            Some(append) if bytes <= records_bytes_per_append(image) => append.push(record),
            _ => {
                appends.push(vec![record]);
                bytes = size;
            }
        }
    }
    appends
}
