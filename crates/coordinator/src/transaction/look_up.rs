//! DescribeTransactions and ListTransactions (KIP-664).

use std::collections::HashSet;
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;

use super::coordinator::Coordinator;
use super::state::{State, Transaction};
use super::{Effects, Response};
use crate::base::{Now, ProducerId};
use crate::coordinator::{Effect, ReplyToken};
use crate::limits;
use crate::protocol::ErrorCode;

#[derive(Clone, Debug)]
pub struct DescribeTransaction {
    pub transactional_id: String,
}

pub type Described = Box<Transaction>;

/// A transaction is listed if it passes all filters. An empty list lets all pass.
#[derive(Clone, Debug, Default)]
pub struct ListTransactions {
    pub states: Option<Vec<State>>,
    pub producer_ids: Arc<HashSet<ProducerId>>,
    /// Only transactions that have lasted longer than this, unless it is negative.
    pub duration_ms: i64,
}

/// One step of a listing. A coordinator can have millions of ids, and must serve other requests meanwhile.
#[derive(Clone, Debug)]
pub struct ListSome {
    pub filter: ListTransactions,
    pub after: Option<Arc<str>>,
}

/// The transactions of one step, and the id after which the next step begins.
pub type ListedPart = (Vec<Listed>, Option<Arc<str>>);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listed {
    pub transactional_id: Arc<str>,
    pub producer_id: ProducerId,
    pub state: State,
}

impl Coordinator {
    pub(super) fn describe(
        &mut self,
        _now: Now,
        request: DescribeTransaction,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        out.push(match self.ids.get(&*request.transactional_id) {
            Some(entry) => {
                let described = Response::DescribeTransaction(Box::new(entry.now.clone()));
                Effect::reply(token, described)
            }
            None => Effect::refuse(token, ErrorCode::TransactionalIdNotFound),
        });
    }

    pub(super) fn list(
        &mut self,
        now: Now,
        request: ListTransactions,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        let (listed, _) = self.listed(now, &request, None, usize::MAX);
        out.push(Effect::reply(token, Response::ListTransactions(listed)));
    }

    pub(super) fn list_some(
        &mut self,
        now: Now,
        request: ListSome,
        token: ReplyToken,
        out: &mut Effects,
    ) {
        let (after, step) = (request.after.as_deref(), limits::TRANSACTIONAL_IDS_PER_STEP);
        let part = self.listed(now, &request.filter, after, step);
        out.push(Effect::reply(token, Response::ListSome(part)));
    }

    fn listed(
        &self,
        now: Now,
        request: &ListTransactions,
        after: Option<&str>,
        visited_max: usize,
    ) -> ListedPart {
        let passes = |it: &Transaction| {
            let lasted_ms = now.wall.0.saturating_sub(it.started.0);
            request
                .states
                .as_ref()
                .is_none_or(|all| all.contains(&it.state))
                && (request.producer_ids.is_empty()
                    || request.producer_ids.contains(&it.producer_id))
                && (request.duration_ms < 0 || lasted_ms > request.duration_ms)
        };
        let ids = (self.ids).range::<str, _>((after.map_or(Unbounded, Excluded), Unbounded));
        let last = ids
            .clone()
            .nth(visited_max - 1)
            .map(|(id, _)| Arc::clone(id));
        let listed = ids
            .take(visited_max)
            .filter(|(_, entry)| passes(&entry.now));
        let listed = listed.map(|(id, entry)| Listed {
            transactional_id: Arc::clone(id),
            producer_id: entry.now.producer_id,
            state: entry.now.state,
        });
        (listed.collect(), last)
    }
}
