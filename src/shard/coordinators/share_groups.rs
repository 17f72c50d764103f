//! Carries out the changes of share-partitions that a group coordinator has decided.

use std::collections::HashMap;
use std::rc::Rc;
use std::sync::Arc;

use crate::base::TopicPartition;
use crate::coordinator::Paid;
use crate::group::{ChangeShares, Refusal, ShareChange, ShareWork, ShareWorkDone};
use crate::protocol::ErrorCode;
use crate::quota::budget::Payer;
use crate::shard::coordinators::route::ask;
use crate::shard::coordinators::share_state::operate;
use crate::shard::hub::Hub;
use crate::share_state::{Outcome, StateError};

/// Changes the share-partitions of an empty group. Returns the outcome for each one that was concerned.
pub(crate) async fn change(
    hub: &Rc<Hub>,
    payer: &Payer,
    group_id: &str,
    change: ShareChange,
) -> Result<HashMap<TopicPartition, Outcome>, StateError> {
    if group_id.is_empty() {
        return Err(ErrorCode::InvalidGroupId.into());
    }
    let request = ChangeShares {
        group_id: group_id.to_owned(),
        change,
    };
    let begun = ask(hub, group_id, Paid(payer.clone(), request)).await?;
    let work = begun.map_err(|Refusal { error, message }| StateError {
        code: error,
        message: message.into(),
    })?;
    let partitions: Vec<TopicPartition> = work.iter().map(|(it, _)| *it).collect();
    let outcomes = carry_out(hub, payer, group_id, work).await?;
    Ok(partitions.into_iter().zip(outcomes).collect())
}

/// Initializes share-partitions in the background. If that fails, a later heartbeat asks for it again.
pub(crate) fn initialize(hub: &Rc<Hub>, payer: Payer, group_id: &str, work: ShareWork) {
    let (hub_then, group_id) = (hub.clone(), group_id.to_owned());
    hub.spawn(async move {
        let outcomes = carry_out(&hub_then, &payer, &group_id, work).await;
        if let Some(error) = outcomes.iter().flatten().find_map(|it| it.as_ref().err()) {
            tracing::warn!(
                group = group_id, error = error.code.name(),
                "cannot initialize share-partitions: members get no new partitions until a retry succeeds"
            );
        }
    });
}

/// Calls the share coordinators, and then waits until the group has stored the result.
async fn carry_out(
    hub: &Rc<Hub>,
    payer: &Payer,
    group_id: &str,
    work: ShareWork,
) -> Result<Vec<Outcome>, ErrorCode> {
    if work.is_empty() {
        return Ok(Vec::new());
    }
    let outcomes = operate(hub, Some(payer), &Arc::from(group_id), &work).await;
    let done = ShareWorkDone {
        group_id: group_id.to_owned(),
        work,
        succeeded: outcomes.iter().map(Result::is_ok).collect(),
    };
    ask(hub, group_id, Paid(payer.clone(), done))
        .await
        .map(|()| outcomes)
}
