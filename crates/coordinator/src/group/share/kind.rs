//! The rules in which a share group differs from the other modern groups.

use super::group::{GROUP_BYTES, Share, ShareGroup};
use super::partitions::Partitions;
use crate::group::consumer::hash::hash_topics;
use crate::group::consumer::member::{Assignment, Details};
use crate::group::context::Context;
use crate::group::groups::Group;
use crate::group::memory::Memory;
use crate::group::modern::Kind;
use crate::group::story::Cause;
use crate::group::subscriptions::Subscriptions;
use crate::metadata::ClusterImage;

impl Kind for Share {
    const NAME: &'static str = "share";

    type Details = Details;
    type Target = Assignment;

    fn new(id: &str, memory: &Memory) -> Share {
        Share {
            subscriptions: Subscriptions::new(memory),
            partitions: Partitions::default(),
            settings: None,
            is_stale: true,
            reset_epoch: None,
            held: memory.hold(GROUP_BYTES + id.len()),
        }
    }

    fn of(group: &mut Group) -> Option<&mut ShareGroup> {
        match group {
            Group::Share(group) => Some(group),
            _ => None,
        }
    }

    fn into_group(group: ShareGroup) -> Group {
        Group::Share(group)
    }

    fn session_timeout_ms(group: &mut ShareGroup, image: &ClusterImage) -> i32 {
        group.follow(image).session_timeout_ms
    }

    fn on_expelled(group: &mut ShareGroup, _cause: Cause<'_>, cx: &mut Context<'_>) {
        group.begin_epoch(hash_topics(cx.image, group.own.subscriptions.names()));
    }

    fn index_details(&mut self, details: &mut Details, is_added: bool) {
        self.subscriptions.index(&mut details.topics, is_added);
    }
}
