//! `/api/clients`: the open connections, and the refusals of all clients.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Instant;

use axum::extract::State;
use serde_json::{Value, json};

use super::Node;
use super::census::ask;
use crate::base::MonoMs;
use crate::http::{Answer, Failure, Json, Paging, Query};
use crate::io::clock;
use crate::limits::{CENSUS_CONNECTIONS_MAX, CLIENT_LIBRARIES_MAX, REFUSALS_OF_CLIENT_MAX};
use crate::metrics::{ClientCensus, Identity, OpenConnection, Refusal, Repeats};
use crate::visitor::Visitor;
use ringlog_node::mailbox::Question;

/// The clients of all shards.
#[derive(Default)]
pub(super) struct Census {
    /// The wall clock at the start of the monotonic one.
    started_ms: i64,
    silent_shards: Vec<usize>,
    open: usize,
    /// The newest come first, each with its shard.
    connections: Vec<(usize, OpenConnection)>,
    /// The newest come first.
    refusals: Vec<Refused>,
    libraries: Vec<Value>,
}

struct Refused {
    refusal: Refusal,
    repeats: Repeats,
    is_connected: bool,
}

pub(super) async fn connections(
    State(node): State<Arc<Node>>,
    visitor: Visitor,
    Query(paging): Query<Paging>,
) -> Answer {
    visitor.may_describe_cluster()?;
    let census = take(&node).await?;
    Ok(Json(census.connections(&paging)))
}

pub(super) async fn refusals(
    State(node): State<Arc<Node>>,
    visitor: Visitor,
    Query(paging): Query<Paging>,
) -> Answer {
    visitor.may_describe_cluster()?;
    let census = take(&node).await?;
    Ok(Json(census.refusals(&paging)))
}

async fn take(node: &Node) -> Result<Arc<Census>, Failure> {
    let shards = node.pages.metrics.clone();
    let make = |_| async move {
        let (began, now) = (Instant::now(), clock::now());
        let share = CENSUS_CONNECTIONS_MAX / shards.len();
        let answers = ask(&shards, |to| Question::Clients(share, to)).await;
        let census = Census::of(answers, now.wall.0 - now.mono.0 as i64);
        (census, began.elapsed())
    };
    node.clients.get(make).await
}

impl Census {
    fn of(answers: Vec<Option<ClientCensus>>, started_ms: i64) -> Census {
        let mut census = Census {
            started_ms,
            ..Census::default()
        };
        let mut refusals = HashMap::<Refusal, Repeats>::new();
        for (shard, answer) in answers.into_iter().enumerate() {
            let Some(answer) = answer else {
                census.silent_shards.push(shard);
                continue;
            };
            census.open += answer.open;
            let connections = answer.connections.into_iter().map(|it| (shard, it));
            census.connections.extend(connections);
            for (refusal, repeats) in answer.refusals {
                let known = refusals.entry(refusal).and_modify(|it| it.add(repeats));
                known.or_insert(repeats);
            }
        }
        let connections = &mut census.connections;
        connections.sort_unstable_by_key(|(shard, it)| Reverse((it.opened, it.number, *shard)));
        let connected: HashSet<&Identity> = connections.iter().map(|(_, it)| &it.client).collect();
        let refused = |(refusal, repeats): (Refusal, Repeats)| Refused {
            is_connected: connected.contains(&refusal.client),
            refusal,
            repeats,
        };
        census.refusals = refusals.into_iter().map(refused).collect();
        census.refusals.sort_by_cached_key(|it| {
            let (refusal, repeats) = (&it.refusal, it.repeats);
            Reverse((repeats.last, repeats.first, refusal.reason.clone()))
        });
        census.libraries = libraries(connections.iter().map(|(_, it)| &it.client));
        census
    }

    fn connections(&self, paging: &Paging) -> Value {
        let all = self.connections.iter();
        let found = all.filter(|(_, it)| texts(&it.client).any(|text| paging.finds(text)));
        let found = Vec::from_iter(found);
        let mut refused = HashMap::<&Identity, Vec<&Refused>>::new();
        for it in self.refusals.iter().filter(|it| it.is_connected) {
            refused.entry(&it.refusal.client).or_default().push(it);
        }
        let row = |(shard, it): &(usize, OpenConnection)| {
            let refusals = refused.get(&it.client).into_iter().flatten();
            let refusals = refusals.take(REFUSALS_OF_CLIENT_MAX);
            let mut row = identity(&it.client);
            row["id"] = json!(format!("{shard}-{}", it.number));
            row["port"] = json!(it.port);
            row["shard"] = json!(shard);
            row["connected_ms"] = json!(self.wall_ms(it.opened));
            row["last_request_ms"] = json!(self.wall_ms(it.last_active));
            row["refusals"] = refusals.map(|it| self.refusal(it)).collect();
            row
        };
        let total = found.len();
        json!({
            "now_ms": clock::now().wall.0,
            "total": total,
            "connections": self.open,
            "silent_shards": self.silent_shards,
            "libraries": self.libraries,
            "clients": Value::from_iter(paging.page(found).into_iter().map(row)),
        })
    }

    fn refusals(&self, paging: &Paging) -> Value {
        let is_found = |it: &&Refused| {
            let (refusal, response) = (&it.refusal, it.refusal.response);
            let names = response.map(|(api, error)| [api.spec().name, error.name()]);
            let mut names = names.into_iter().flatten().chain([refusal.cause.name()]);
            paging.finds(&refusal.reason)
                || texts(&refusal.client).any(|text| paging.finds(text))
                || names.any(|name| paging.finds(name))
        };
        let found = Vec::from_iter(self.refusals.iter().filter(is_found));
        let total = found.len();
        let rows = paging.page(found).into_iter().map(|it| self.refusal(it));
        json!({
            "now_ms": clock::now().wall.0,
            "total": total,
            "silent_shards": self.silent_shards,
            "refusals": Value::from_iter(rows),
        })
    }

    fn refusal(&self, refused: &Refused) -> Value {
        let (refusal, repeats) = (&refused.refusal, refused.repeats);
        let mut row = identity(&refusal.client);
        row["kind"] = json!(refusal.cause.name());
        row["reason"] = json!(refusal.reason);
        row["request"] = json!(refusal.response.map(|(api, _)| api.spec().name));
        row["error"] = json!(refusal.response.map(|(_, error)| error.name()));
        row["count"] = json!(repeats.count);
        row["first_ms"] = json!(self.wall_ms(repeats.first));
        row["last_ms"] = json!(self.wall_ms(repeats.last));
        row["connected"] = json!(refused.is_connected);
        row
    }

    fn wall_ms(&self, time: MonoMs) -> i64 {
        self.started_ms + time.0 as i64
    }
}

fn identity(client: &Identity) -> Value {
    json!({
        "address": client.address,
        "listener": client.listener.as_deref(),
        "user": client.user,
        "client_id": client.client_id,
        "library": client.library,
        "version": client.version,
    })
}

/// The texts in which a search looks.
fn texts(client: &Identity) -> impl Iterator<Item = &str> {
    let texts = [
        Some(&*client.address),
        client.listener.as_deref(),
        client.user.as_deref(),
        client.client_id.as_deref(),
        client.library.as_deref(),
        client.version.as_deref(),
    ];
    texts.into_iter().flatten()
}

/// The libraries with the most connections.
fn libraries<'a>(clients: impl Iterator<Item = &'a Identity>) -> Vec<Value> {
    let mut counts = HashMap::<_, u64>::new();
    for client in clients {
        let library = (&client.library, &client.version);
        *counts.entry(library).or_default() += 1;
    }
    let mut counts = Vec::from_iter(counts);
    counts.sort_unstable_by_key(|(library, count)| (Reverse(*count), *library));
    let most = counts.into_iter().take(CLIENT_LIBRARIES_MAX);
    most.map(|((library, version), count)| {
        json!({"library": library, "version": version, "connections": count})
    })
    .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metrics::Cause;

    fn shard(client_id: &str, at: u64) -> Option<ClientCensus> {
        let (at, count) = (MonoMs(at), 2);
        let client = |id: &str| Identity {
            client_id: Some(id.to_owned()),
            ..Identity::default()
        };
        let refusal = |id| Refusal {
            client: client(id),
            cause: Cause::Login,
            response: None,
            reason: "why".to_owned(),
        };
        let (first, last) = (at, at);
        let refusals = ["shop", "gone"].map(|id| (refusal(id), Repeats { count, first, last }));
        Some(ClientCensus {
            connections: vec![OpenConnection {
                number: 0,
                client: client(client_id),
                port: 1,
                opened: at,
                last_active: at,
            }],
            open: 1,
            refusals: refusals.into(),
        })
    }

    #[test]
    fn the_shards_of_a_client_make_one_row_of_refusals() {
        let census = Census::of(vec![shard("shop", 5), None, shard("audit", 9)], 1000);
        let paging = |query| serde_urlencoded::from_str::<Paging>(query).unwrap();
        let all = census.connections(&paging(""));
        assert_eq!(all["silent_shards"], json!([1]));
        assert_eq!(all["clients"][0]["id"], "2-0");
        assert_eq!(all["clients"][0]["refusals"], json!([]));
        let refusal = &all["clients"][1]["refusals"][0];
        let times = ["count", "first_ms", "last_ms"].map(|name| refusal[name].as_u64());
        assert_eq!(times, [4, 1005, 1009].map(Some));
        for query in ["q=SHO", "offset=1&limit=1"] {
            let page = census.connections(&paging(query));
            assert_eq!(page["clients"], json!([all["clients"][1]]), "{query}");
        }
        let gone = census.refusals(&paging("q=gone"));
        assert_eq!(gone["total"], 1);
        assert_eq!(gone["refusals"][0]["connected"], false);
    }
}
