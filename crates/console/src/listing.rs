//! The lists that are tables of commands: users, ACLs, quotas and transactions. Their rows have the fields of `--json`.

use ringlog_client::Cluster;
use serde_json::{Value, json};

use super::gaps;
use super::http::{Paging, Query};
use super::workers::{Brokers, Reply};
use crate::metadata::topic_name::TRANSACTION_STATE;
use crate::tools::commands::views::{self, Cell, Listed, Table};

/// The number of rows in which the search finds a text, and one page of them.
pub(super) fn listed(mut table: Table, paging: &Paging) -> (usize, Table) {
    let is_found = |cell: &Cell| matches!(cell, Cell::Text(text) if paging.finds(text));
    table.rows.retain(|row| row.iter().any(is_found));
    let total = table.rows.len();
    table.rows = paging.page(table.rows);
    (total, table)
}

pub(super) fn answer((total, page): (usize, Table), gaps: Vec<String>) -> Value {
    json!({"total": total, "rows": page.json(), "gaps": gaps})
}

/// Without one, each refresh would add a refusal to the page of clients.
fn has_authorizer(brokers: &Brokers) -> bool {
    brokers.visitor.caller.image.settings().authorizer.is_some()
}

pub(super) async fn users(brokers: Brokers, Query(paging): Query<Paging>) -> Reply {
    brokers.visitor.may("see users")?;
    let has_rules = has_authorizer(&brokers);
    let work = move |cluster: &mut Cluster| {
        let users = views::users(cluster, has_rules)?;
        Ok(answer(listed(users, &paging), Vec::new()))
    };
    brokers.ask(work).await
}

pub(super) async fn acls(brokers: Brokers, Query(paging): Query<Paging>) -> Reply {
    brokers.visitor.may("see ACLs")?;
    let has_rules = has_authorizer(&brokers);
    let work = move |cluster: &mut Cluster| {
        let acls = has_rules.then(|| views::acls(cluster)).transpose()?;
        Ok(match acls.flatten() {
            Some(acls) => answer(listed(acls, &paging), Vec::new()),
            None => json!({"total": 0, "rows": [], "gaps": [], "has_no_authorizer": true}),
        })
    };
    brokers.ask(work).await
}

pub(super) async fn quotas(brokers: Brokers, Query(paging): Query<Paging>) -> Reply {
    let work = move |cluster: &mut Cluster| {
        let quotas = views::quotas(cluster)?;
        Ok(answer(listed(quotas, &paging), Vec::new()))
    };
    brokers.ask(work).await
}

/// The open ones come first.
pub(super) async fn transactions(brokers: Brokers, Query(paging): Query<Paging>) -> Reply {
    let image = brokers.visitor.caller.image.clone();
    let work = move |cluster: &mut Cluster| {
        let mut total = 0;
        let page = views::transactions(cluster, &mut |mut all: Vec<Listed>| {
            all.retain(|it| paging.finds(&it.id));
            all.sort_by_key(|it| !it.is_open);
            total = all.len();
            paging.page(all)
        })?;
        Ok(answer(
            (total, page),
            gaps::with_coordinators(cluster, &image, TRANSACTION_STATE),
        ))
    };
    brokers.ask(work).await
}

pub(super) async fn hanging(brokers: Brokers, Query(paging): Query<Paging>) -> Reply {
    let work = move |cluster: &mut Cluster| {
        let (hanging, gap) = views::hanging(cluster)?;
        Ok(answer(listed(hanging, &paging), Vec::from_iter(gap)))
    };
    brokers.ask(work).await
}
