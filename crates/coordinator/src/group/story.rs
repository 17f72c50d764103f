//! The log lines about groups: which one rebalances, and why.

use crate::base::{LogLimit, MonoMs};
use crate::limits::{FAULT_LOG_CHARS_MAX, REBALANCE_LOG_LINES_MAX, STORY_WINDOW_MS};

/// The reasons why a group rebalances.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Reason {
    Joined,
    JoinedAgain,
    Replaced,
    Changed,
    Left,
    SessionEnded,
    DidNotJoin,
    DidNotSync,
    DidNotRevoke,
    Topics,
    NotStored,
    TooLarge,
    Downgraded,
}

impl Reason {
    fn text(self) -> &'static str {
        match self {
            Reason::Joined => "a member joined",
            Reason::JoinedAgain => "a member requested a rebalance",
            Reason::Replaced => "a static member came back",
            Reason::Changed => "a member changed its subscription or its settings",
            Reason::Left => "a member left",
            Reason::SessionEnded => "a member sent no heartbeat within its session timeout",
            Reason::DidNotJoin => "a member did not join again within max.poll.interval.ms",
            Reason::DidNotSync => "a member did not ask for its assignment in time",
            Reason::DidNotRevoke => {
                "a member did not give up partitions within max.poll.interval.ms"
            }
            Reason::Topics => "its topics or settings changed",
            Reason::NotStored => "its assignment could not be stored",
            Reason::TooLarge => "it has more members than group.max.size",
            Reason::Downgraded => "it returned to the classic protocol during a rebalance",
        }
    }

    /// This reason, because of a member.
    pub(crate) fn by(self, member: &str) -> Cause<'_> {
        Cause {
            member,
            ..self.into()
        }
    }
}

/// A reason with its details. Empty texts are not logged.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Cause<'a> {
    reason: Reason,
    member: &'a str,
    client: &'a str,
    said: &'a str,
}

impl From<Reason> for Cause<'_> {
    fn from(reason: Reason) -> Self {
        Cause {
            reason,
            member: "",
            client: "",
            said: "",
        }
    }
}

impl<'a> Cause<'a> {
    /// Adds the member's `client.id`. Only the ids of classic members begin with it.
    pub(crate) fn of_client(self, client: &'a str) -> Cause<'a> {
        Cause { client, ..self }
    }

    /// Adds the reason that the client has sent (KIP-800).
    pub(crate) fn saying(self, said: &'a str) -> Cause<'a> {
        Cause { said, ..self }
    }
}

/// The lines of one coordinator, at a limited rate.
#[derive(Debug, Default)]
pub(crate) struct Story(LogLimit<REBALANCE_LOG_LINES_MAX, STORY_WINDOW_MS>);

impl Story {
    pub(crate) fn rebalance(&mut self, now: MonoMs, group: &str, members: usize, cause: Cause<'_>) {
        let Some(suppressed) = self.0.admit(now) else {
            return;
        };
        tracing::info!(
            target: "ringlog::group::story",
            group = short(group),
            members,
            member = short(cause.member),
            client = short(cause.client),
            client_reason = short(cause.said),
            suppressed = (suppressed > 0).then_some(suppressed),
            "a group rebalances: {}",
            cause.reason.text()
        );
    }

    /// Warns if a share group has no room for the share-partitions of some topics.
    pub(crate) fn left_out(&mut self, now: MonoMs, group: &str, topics: &[&str]) {
        if let Some(first) = topics.first()
            && self.0.admit(now).is_some()
        {
            tracing::warn!(
                target: "ringlog::group::story",
                group = short(group),
                topics = topics.len(),
                first = *first,
                "a share group has reached a size limit, so it does not deliver records from some subscribed topics: raise \
                 max.message.bytes of __consumer_offsets, or ringlog.group.members.max.bytes"
            );
        }
    }
}

/// Clients choose these texts, and their length.
fn short(text: &str) -> Option<&str> {
    (!text.is_empty()).then(|| &text[..text.floor_char_boundary(FAULT_LOG_CHARS_MAX)])
}
