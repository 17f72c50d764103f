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
}

/// The refusal of a static member that the group does not know.
pub(crate) fn unknown_instance(instance_id: &str) -> Refusal {
    let message = format!("Instance id {instance_id} is unknown.");
    Refusal::new(ErrorCode::UnknownMemberId, message)
}

/// Checks that the sender is the member that has the instance id now.
pub(crate) fn check_instance(owner: &str, sender: &str, instance_id: &str) -> Result<(), Refusal> {
    if owner == sender {
        return Ok(());
    }
    let message = format!(
        "Static member {sender} with instance id {instance_id} was fenced by member {owner}."
    );
    Err(Refusal::new(ErrorCode::FencedInstanceId, message))
}
