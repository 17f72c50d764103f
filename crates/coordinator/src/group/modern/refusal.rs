//! The errors for requests to modern groups, in Kafka's words.

use crate::protocol::ErrorCode;

/// The error for a request, with a message for the client's log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    pub error: ErrorCode,
    pub message: String,
}

impl Refusal {
    #[doc(hidden)]
    pub fn new(error: ErrorCode, message: impl Into<String>) -> Refusal {
        Refusal {
            error,
            message: message.into(),
        }
    }

    pub(crate) fn no_memory(error: ErrorCode) -> Refusal {
        let message = "This group, or the groups of this principal, use too much memory. The broker's limit is \
                       ringlog.group.members.max.bytes.";
        Refusal::new(error, message)
    }

    /// The refusal of a member that sends another epoch than it has. `and` continues the first sentence.
    pub(crate) fn fenced(kind: &str, theirs: i32, ours: i32, and: &str) -> Refusal {
        let how = if theirs > ours { "greater" } else { "smaller" };
        let message = format!(
            "The {kind} group member has a {how} member epoch ({theirs}) than the one known by the group coordinator \
             ({ours}){and}. The member must abandon all its partitions and rejoin."
        );
        Refusal::new(ErrorCode::FencedMemberEpoch, message)
    }
}

/// The refusal for an id without a group of this kind.
pub(crate) fn no_group(kind: &str, id: &str, is_of_other_group: bool) -> Refusal {
    let message = if is_of_other_group {
        format!("Group {id} is not a {kind} group.")
    } else {
        format!("Group {id} not found.")
    };
    Refusal::new(ErrorCode::GroupIdNotFound, message)
}

/// The refusal of a static member that the group does not know.
pub(super) fn unknown_instance(instance_id: &str) -> Refusal {
    let message = format!("Instance id {instance_id} is unknown.");
    Refusal::new(ErrorCode::UnknownMemberId, message)
}

/// Checks that the sender is the member that has the instance id now.
pub(super) fn check_instance(owner: &str, sender: &str, instance_id: &str) -> Result<(), Refusal> {
    if owner == sender {
        return Ok(());
    }
    let message = format!(
        "Static member {sender} with instance id {instance_id} was fenced by member {owner}."
    );
    Err(Refusal::new(ErrorCode::FencedInstanceId, message))
}
