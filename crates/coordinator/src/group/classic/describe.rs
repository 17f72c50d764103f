//! Describes a classic group for DescribeGroups and ListGroups.

use std::sync::Arc;

use bytes::Bytes;

use super::group::{ClassicGroup, State};
use crate::group::groups::{DescribedGroup, DescribedMember, ListedGroup};
use crate::protocol::ErrorCode;

pub(crate) const TYPE_CLASSIC: &str = "classic";

impl ClassicGroup {
    pub(crate) fn describe(&self) -> DescribedGroup {
        let is_stable = self.state == State::Stable;
        let protocol = self.protocol_name.as_ref().filter(|_| is_stable);
        let members = self.members.values().map(|member| DescribedMember {
            member_id: Arc::clone(&member.id),
            group_instance_id: member.instance_id.clone(),
            client_id: Arc::clone(&member.client_id),
            client_host: Arc::clone(&member.client_host),
            metadata: match protocol {
                Some(protocol) => member.metadata(Some(protocol)),
                None => Bytes::new(),
            },
            assignment: member.assignment.clone(),
        });
        DescribedGroup {
            error: ErrorCode::None,
            error_message: None,
            group_id: self.id.to_string(),
            state: self.state.name(),
            protocol_type: self.protocol_type.clone().unwrap_or_default(),
            protocol_data: protocol.cloned().unwrap_or_default(),
            members: members.collect(),
        }
    }

    pub(crate) fn list(&self) -> ListedGroup {
        ListedGroup {
            group_id: Arc::clone(&self.id),
            protocol_type: self.protocol_type.clone().unwrap_or_default(),
            state: self.state.name(),
            group_type: TYPE_CLASSIC,
        }
    }
}
