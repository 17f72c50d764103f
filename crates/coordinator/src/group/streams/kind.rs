//! The rules in which a streams group differs from the other modern groups.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::description::Description;
use super::group::{Edition, NO_TOPOLOGY, Streams, StreamsGroup, target_bytes};
use super::member::{Current, Details, Owned, Target, Task};
use crate::base::PartitionIndex;
use crate::group::commit::CommitTopic;
use crate::group::context::Context;
use crate::group::groups::Group;
use crate::group::memory::Memory;
use crate::group::modern::Kind;
use crate::group::story::Cause;
use crate::metadata::ClusterImage;

impl Kind for Streams {
    const NAME: &'static str = "streams";
    const OWNS: &'static str = "tasks";

    type Details = Details;
    type Target = Target;

    fn new(_id: &str, memory: &Memory) -> Streams {
        Streams {
            edition: Edition {
                validated_topology: NO_TOPOLOGY,
                configs: BTreeMap::new(),
                descriptions: [NO_TOPOLOGY; 2],
            },
            topology: None,
            topology_bytes: memory.hold(0),
            readers: BTreeMap::new(),
            description: Description::Missing,
            configured: None,
            target_bytes: memory.hold(0),
            active: BTreeMap::new(),
            standby: BTreeMap::new(),
            endpoint_epoch: 0,
            shut_down_by: None,
            settings: None,
        }
    }

    fn of(group: &mut Group) -> Option<&mut StreamsGroup> {
        match group {
            Group::Streams(group) => Some(group),
            _ => None,
        }
    }

    fn into_group(group: StreamsGroup) -> Group {
        Group::Streams(group)
    }

    fn session_timeout_ms(group: &mut StreamsGroup, image: &ClusterImage) -> i32 {
        group.settings(image).session_timeout_ms
    }

    fn on_expelled(group: &mut StreamsGroup, cause: Cause<'_>, cx: &mut Context<'_>) {
        group.update_edition(Some(cause), cx);
        group.end_shutdown();
    }

    /// Only active tasks read partitions.
    fn epoch_of(&self, owned: &Owned, topic: &CommitTopic, index: PartitionIndex) -> Option<i32> {
        let id = self.readers.get(&*topic.name)?;
        owned.active.get(&(Arc::clone(id), index.get())).copied()
    }

    fn index_current(&mut self, member_id: &Arc<str>, current: &Current, is_added: bool) {
        let set = |index: &mut BTreeMap<Task, BTreeSet<Arc<str>>>, task: &Task| {
            let members = index.entry(task.clone()).or_default();
            match is_added {
                true => members.insert(Arc::clone(member_id)),
                false => members.remove(member_id),
            };
            if members.is_empty() {
                index.remove(task);
            }
        };
        for Owned { active, standby } in [&current.assigned, &current.revoking] {
            active.keys().for_each(|task| set(&mut self.active, task));
            standby.iter().for_each(|task| set(&mut self.standby, task));
        }
    }

    fn index_target(&mut self, target: &Target, is_added: bool) {
        let (all, its) = (self.target_bytes.bytes(), target_bytes(target));
        let all = if is_added { all + its } else { all - its };
        self.target_bytes.set(all);
    }
}
