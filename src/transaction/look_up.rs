//! DescribeTransactions and ListTransactions (KIP-664).

use std::collections::HashSet;
use std::sync::Arc;

use super::coordinator::{Coordinator, refuse};
use super::state::{State, Transaction};
use super::{Effects, Response};
use crate::base::{Now, ProducerId};
use crate::coordinator::{Effect, ReplyToken};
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
            None => refuse(token, ErrorCode::TransactionalIdNotFound),
        });
    }

    pub(super) fn list(
        &mut self,
        now: Now,
        request: ListTransactions,
        token: ReplyToken,
        out: &mut Effects,
    ) {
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
        let listed = self.ids.iter().filter(|(_, entry)| passes(&entry.now));
        let listed = listed.map(|(id, entry)| Listed {
            transactional_id: Arc::clone(id),
            producer_id: entry.now.producer_id,
            state: entry.now.state,
        });
        let response = Response::ListTransactions(listed.collect());
        out.push(Effect::reply(token, response));
    }
}
