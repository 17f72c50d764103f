//! ListTransactions (key 66), versions 0 to 2.
//!
//! - Returns the transactional ids whose coordinator is this broker (KIP-664).
//! - Filters by state and producer id; from version 1 by duration (KIP-994), and from version 2 by a pattern for the id
//!   (KIP-1152). Unknown states are returned.
//! - A broker can have millions of ids. Each step keeps only those that the client gets, and too many are POLICY_VIOLATION.

use std::rc::Rc;
use std::sync::Arc;

use crate::access::{Access, Operation, ResourceType};
use crate::base::{PartitionIndex, ProducerId};
use crate::io::blocking;
use crate::io::executor::yield_to_io;
use crate::limits::{PATTERN_SIZE_MAX, PATTERN_STEPS_MAX, PATTERN_STEPS_PER_TURN};
use crate::metadata::Route;
use crate::metadata::topic_name::TRANSACTION_STATE;
use crate::pattern::Pattern;
use crate::protocol::ErrorCode;
use crate::protocol::messages::list_transactions::{
    ListTransactionsRequest, ListTransactionsResponse, TransactionState,
};
use crate::shard::Shard;
use crate::shard::api::request::Request;
use crate::shard::api::response::{Handled, Response};
use crate::shard::api::room::Room;
use crate::shard::coordinators::route::ask_transactions_at;
use crate::shard::peers::peer::Port;
use crate::transaction::{ListSome, ListTransactions, Listed, State};

/// A transaction in the response, without its id.
const ENTRY_BYTES: usize = 24;

pub(crate) async fn handle(shard: Rc<Shard>, request: Request) -> Handled {
    let asked: ListTransactionsRequest<'_> = request.decode()?;
    let state = |name: &str| State::ALL.iter().find(|state| state.name() == name);
    let known = State::ALL.iter();
    let known = known.filter(|it| asked.state_filters.contains(&it.name()));
    let producers = asked.producer_id_filters.iter().copied();
    let filter = ListTransactions {
        states: (!asked.state_filters.is_empty()).then(|| known.copied().collect()),
        producer_ids: Arc::new(producers.map(ProducerId).collect()),
        duration_ms: asked.duration_filter,
    };
    let pattern = asked
        .transactional_id_pattern
        .filter(|text| !text.is_empty());
    let listed = match compile(pattern).await {
        Ok(pattern) => list(&shard, &request, &filter, pattern.as_ref()).await,
        Err(error) => Err(error),
    };
    let mut unknown = asked.state_filters;
    unknown.retain(|name| state(name).is_none());
    unknown.sort_unstable();
    unknown.dedup();
    let response = ListTransactionsResponse {
        error_code: listed.as_ref().err().unwrap_or(&ErrorCode::None).code(),
        unknown_state_filters: unknown,
        transaction_states: listed.iter().flatten().map(encode).collect(),
        ..Default::default()
    };
    Ok(Response::encode(&request.header, &response))
}

/// A long list of names takes tens of milliseconds, so it is compiled off the core.
async fn compile(text: Option<&str>) -> Result<Option<Pattern>, ErrorCode> {
    let parsed = match text {
        None => return Ok(None),
        Some(text) if text.len() <= PATTERN_SIZE_MAX => Pattern::parse(text),
        Some(text) => {
            let text = text.to_owned();
            let parsed = blocking::search(move || Ok(Pattern::parse(&text))).await;
            parsed.map_err(|_| ErrorCode::UnknownServerError)?
        }
    };
    let pattern = parsed.map_err(|_| ErrorCode::InvalidRegularExpression)?;
    Ok(Some(pattern))
}

async fn list(
    shard: &Rc<Shard>,
    request: &Request,
    filter: &ListTransactions,
    pattern: Option<&Pattern>,
) -> Result<Vec<Listed>, ErrorCode> {
    let image = shard.image();
    let Some(topic) = image.topic(TRANSACTION_STATE) else {
        return Ok(Vec::new());
    };
    let partitions = (0..).map(PartitionIndex).take(topic.partitions.len());
    let routes = partitions.filter_map(|partition| image.route(topic, partition).ok());
    let of_this_core = request.peer.port == Port::OfThisCore;
    let mut answer = Answer {
        listed: Vec::new(),
        room: Room::of(shard, request),
    };
    // One after the other, because the steps of all coordinators together would take the core for too long.
    for coordinator in routes.filter(|route| !of_this_core || route.owner == shard.id) {
        list_at(
            shard,
            coordinator,
            filter,
            pattern,
            &request.access,
            &mut answer,
        )
        .await?;
    }
    Ok(answer.listed)
}

async fn list_at(
    shard: &Rc<Shard>,
    coordinator: Route,
    filter: &ListTransactions,
    pattern: Option<&Pattern>,
    access: &Access,
    answer: &mut Answer<'_>,
) -> Result<(), ErrorCode> {
    let mut after = None;
    loop {
        let filter = filter.clone();
        let (mut part, last) =
            match ask_transactions_at(shard, coordinator, ListSome { filter, after }).await {
                Err(ErrorCode::NotCoordinator) => return Ok(()),
                part => part?,
            };
        part.retain(|it| {
            let (resource, id) = (ResourceType::TransactionalId, &it.transactional_id);
            access.shows(Operation::Describe, resource, id)
        });
        if let Some(pattern) = pattern {
            part = matching(part, pattern).await?;
        }
        answer.add(part)?;
        yield_to_io().await;
        after = last;
        if after.is_none() {
            return Ok(());
        }
    }
}

struct Answer<'a> {
    listed: Vec<Listed>,
    room: Room<'a>,
}

impl Answer<'_> {
    fn add(&mut self, part: Vec<Listed>) -> Result<(), ErrorCode> {
        let sizes = part
            .iter()
            .map(|it| ENTRY_BYTES + it.transactional_id.len());
        if !self.room.take(sizes.sum()) {
            return Err(ErrorCode::PolicyViolation);
        }
        self.listed.extend(part);
        Ok(())
    }
}

/// Fails if an id is too long for the pattern, because it may match.
async fn matching(all: Vec<Listed>, pattern: &Pattern) -> Result<Vec<Listed>, ErrorCode> {
    let (mut found, mut spent) = (Vec::new(), 0);
    for listed in all {
        let mut steps = PATTERN_STEPS_MAX;
        let matches = pattern.matches_within(&listed.transactional_id, &mut steps);
        if matches.ok_or(ErrorCode::InvalidRegularExpression)? {
            found.push(listed);
        }
        spent += PATTERN_STEPS_MAX - steps;
        if spent >= PATTERN_STEPS_PER_TURN {
            spent = 0;
            yield_to_io().await;
        }
    }
    Ok(found)
}

fn encode(listed: &Listed) -> TransactionState<'_> {
    TransactionState {
        transactional_id: &listed.transactional_id,
        producer_id: listed.producer_id.get(),
        transaction_state: listed.state.name(),
    }
}
