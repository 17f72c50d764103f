//! The lists that are tables of commands: users, ACLs, quotas and transactions. Their rows have the fields of `--json`.

use serde_json::{Value, json};

use super::http::{Paging, Query};
use super::workers::{Brokers, Reply};
use crate::tools::cluster::nodes::Cluster;
use crate::tools::cluster::views::{self, Cell, Listed, Table};

/// The number of rows in which the search finds a text, and one page of them.
pub(super) fn listed(mut table: Table, paging: &Paging) -> (usize, Table) {
    let is_found = |cell: &Cell| matches!(cell, Cell::Text(text) if paging.finds(text));
    table.rows.retain(|row| row.iter().any(is_found));
    let total = table.rows.len();
    table.rows = paging.page(table.rows);
    (total, table)
}

pub(super) fn answer(cluster: &Cluster, (total, page): (usize, Table)) -> Value {
    let absent = Vec::from_iter(cluster.absences().keys());
    json!({"total": total, "rows": page.json(), "absent": absent})
}

pub(super) async fn users(brokers: Brokers, Query(paging): Query<Paging>) -> Reply {
    brokers.visitor.may("see users")?;
    let work = move |cluster: &mut Cluster| {
        let users = views::users(cluster)?;
        Ok(answer(cluster, listed(users, &paging)))
    };
    brokers.ask(work).await
}

pub(super) async fn acls(brokers: Brokers, Query(paging): Query<Paging>) -> Reply {
    brokers.visitor.may("see ACLs")?;
    let work = move |cluster: &mut Cluster| {
        Ok(match views::acls(cluster)? {
            Some(acls) => answer(cluster, listed(acls, &paging)),
            None => json!({"total": 0, "rows": [], "absent": [], "has_no_authorizer": true}),
        })
    };
    brokers.ask(work).await
}

pub(super) async fn quotas(brokers: Brokers, Query(paging): Query<Paging>) -> Reply {
    let work = move |cluster: &mut Cluster| {
        let quotas = views::quotas(cluster)?;
        Ok(answer(cluster, listed(quotas, &paging)))
    };
    brokers.ask(work).await
}

/// The open ones come first.
pub(super) async fn transactions(brokers: Brokers, Query(paging): Query<Paging>) -> Reply {
    let work = move |cluster: &mut Cluster| {
        let mut total = 0;
        let page = views::transactions(cluster, &mut |mut all: Vec<Listed>| {
            all.retain(|it| paging.finds(&it.id));
            all.sort_by_key(|it| !it.is_open);
            total = all.len();
            paging.page(all)
        })?;
        Ok(answer(cluster, (total, page)))
    };
    brokers.ask(work).await
}

pub(super) async fn hanging(brokers: Brokers, Query(paging): Query<Paging>) -> Reply {
    let work = move |cluster: &mut Cluster| {
        let hanging = views::hanging(cluster)?;
        Ok(answer(cluster, listed(hanging, &paging)))
    };
    brokers.ask(work).await
}
