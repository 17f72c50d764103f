//! ListGroups (key 16). It filters by state (KIP-518) and by type (KIP-848), and ignores case.

use super::classic::describe::TYPE_CLASSIC;
use super::classic::group::State;
use super::consumer::group::Consumer;
use super::coordinator::Coordinator;
use super::groups::{Group, ListedGroup};
use super::modern::{self, Kind};
use super::share::group::Share;
use super::streams::group::Streams;
use super::{Effects, Response};
use crate::base::Now;
use crate::coordinator::{Effect, ReplyToken};

/// The filters of a request. They do not store its names, because their number is not limited.
#[derive(Clone, Debug)]
pub struct ListGroups {
    classic: Vec<State>,
    consumer: Vec<modern::State>,
    streams: Vec<modern::State>,
    share: Vec<modern::State>,
}

impl ListGroups {
    /// Selects groups in one of these states and of one of these types. An empty list selects all groups, and unknown
    /// names select none.
    pub fn new(states: &[&str], types: &[&str]) -> ListGroups {
        let passes = |names: &[&str], wanted: &str| {
            let is_it = |name: &&str| name.trim().eq_ignore_ascii_case(wanted);
            names.is_empty() || names.iter().any(is_it)
        };
        let classic = State::ALL.into_iter();
        let modern = |kind: &str| {
            let all = modern::State::ALL.into_iter();
            all.filter(|it| passes(types, kind) && passes(states, it.name()))
                .collect()
        };
        ListGroups {
            classic: classic
                .filter(|it| passes(types, TYPE_CLASSIC) && passes(states, it.name()))
                .collect(),
            consumer: modern(Consumer::NAME),
            streams: modern(Streams::NAME),
            share: modern(Share::NAME),
        }
    }

    fn passes(&self, group: &Group) -> bool {
        match group {
            Group::Classic(group) => self.classic.contains(&group.state),
            Group::Consumer(group) => self.consumer.contains(&group.state()),
            Group::Share(group) => self.share.contains(&group.state()),
            Group::Streams(group) => self.streams.contains(&group.state()),
        }
    }
}

impl Coordinator {
    pub(super) fn list_groups(
        &mut self,
        _now: Now,
        request: ListGroups,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        out.push(Effect::reply(
            token,
            Response::ListGroups(self.list(&request)),
        ));
    }

    pub(super) fn list(&self, request: &ListGroups) -> Vec<ListedGroup> {
        let listed = self.groups.values().filter(|group| request.passes(group));
        listed.map(Group::list).collect()
    }
}
