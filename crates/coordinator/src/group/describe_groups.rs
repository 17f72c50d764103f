//! DescribeGroups (key 15). An unknown group is "Dead", and from version 6 also `GROUP_ID_NOT_FOUND` (KIP-1043).

use std::sync::Arc;

use super::coordinator::Coordinator;
use super::groups::{DescribedGroup, Group};
use super::modern::{Kind, ModernGroup, no_group};
use super::{Effects, Response};
use crate::base::Now;
use crate::coordinator::{Effect, ReplyToken};
use crate::metadata::ClusterImage;
use crate::protocol::ErrorCode;

pub use compat::Descriptions;

/// The first version in which an unknown group is an error.
const VERSION_GROUP_ID_NOT_FOUND: i16 = 6;
const STATE_DEAD: &str = "Dead";

/// The groups to describe that belong to one coordinator.
pub struct DescribeGroups {
    pub group_ids: Vec<String>,
    pub api_version: i16,
}

impl Coordinator {
    pub(super) fn describe_groups(
        &mut self,
        _now: Now,
        request: DescribeGroups,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        let ids = request.group_ids.iter();
        let described = ids.map(|id| self.describe_group(id, request.api_version));
        let response = Response::DescribeGroups(described.collect());
        out.push(Effect::reply(token, response));
    }

    /// Describes modern groups of one type, for the API of that type. A group that is not described has a message instead.
    pub(super) fn describe_modern<K: Kind, D>(
        &mut self,
        group_ids: Vec<String>,
        describe: fn(&ModernGroup<K>, &ClusterImage) -> D,
    ) -> Descriptions<D> {
        let described = group_ids.into_iter().map(|id| {
            let described = match self.groups.get_mut(id.as_str()).map(K::of) {
                Some(Some(group)) => Ok(describe(group, &self.image)),
                other => Err(no_group(K::NAME, &id, other.is_some()).message),
            };
            (id, described)
        });
        described.collect()
    }

    pub(super) fn describe_group(&self, group_id: &str, api_version: i16) -> DescribedGroup {
        let group = self.groups.get(group_id);
        if let Some(Group::Classic(group)) = group {
            return group.describe();
        }
        let is_error = api_version >= VERSION_GROUP_ID_NOT_FOUND;
        DescribedGroup {
            error: match is_error {
                true => ErrorCode::GroupIdNotFound,
                false => ErrorCode::None,
            },
            error_message: is_error.then(|| match group {
                Some(_) => format!("Group {group_id} is not a classic group."),
                None => format!("Group {group_id} not found."),
            }),
            group_id: group_id.to_owned(),
            state: STATE_DEAD,
            protocol_type: Arc::from(""),
            protocol_data: Arc::from(""),
            members: Vec::new(),
        }
    }
}

mod compat {
    /// The released form of a response: each group's id with its description, or with the message of `GROUP_ID_NOT_FOUND`.
    pub type Descriptions<D> = Vec<(String, Result<D, String>)>;
}
