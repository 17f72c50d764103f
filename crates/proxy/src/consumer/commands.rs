//! The requests to a consumer that exists.

use std::collections::BTreeSet;
use std::time::Instant;

use ringlog_client::leaders::{EARLIEST, LATEST, Place};
use ringlog_http::rest::{Answer, Payload, Receipt};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::oneshot;

use super::instance::{Instance, Interest, Sending};
use super::offsets::Commits;
use crate::codes::{ILLEGAL_STATE, UNPROCESSABLE, no_partition, no_topic, parsed};
use crate::fault::{Fault, Result};
use crate::limits::ITEMS_MAX;
use crate::metadata::topic_name;
use crate::pattern::Pattern;
use crate::routes::{Request, no_route, wrong_method};
use crate::schemas::short;

/// The partitions that one error names.
const NAMED_MAX: usize = 20;

#[derive(Clone, Copy)]
pub(super) enum Action {
    Close,
    Poll,
    /// Its answer has no body if it is null.
    Other(fn(&mut Instance<'_>, Body) -> Result<Value>),
}

#[derive(Deserialize)]
pub(super) struct Body {
    topics: Option<BTreeSet<String>>,
    topic_pattern: Option<String>,
    partitions: Option<Vec<Item>>,
    offsets: Option<Vec<Item>>,
}

#[derive(Deserialize)]
struct Item {
    topic: String,
    partition: i32,
    offset: Option<i64>,
    metadata: Option<String>,
}

const ACTIONS: [(&str, &[&str], Action); 12] = [
    ("GET", &["records"], Action::Poll),
    ("DELETE", &[], Action::Close),
    ("POST", &["subscription"], Action::Other(subscribe)),
    ("GET", &["subscription"], Action::Other(subscription)),
    (
        "DELETE",
        &["subscription"],
        Action::Other(|it, _| it.unsubscribe().map(|()| Value::Null)),
    ),
    ("POST", &["assignments"], Action::Other(assign)),
    ("GET", &["assignments"], Action::Other(assignments)),
    ("POST", &["offsets"], Action::Other(commit)),
    ("GET", &["offsets"], Action::Other(committed)),
    ("POST", &["positions"], Action::Other(set_positions)),
    (
        "POST",
        &["positions", "beginning"],
        Action::Other(|it, body| seek(it, body, EARLIEST)),
    ),
    (
        "POST",
        &["positions", "end"],
        Action::Other(|it, body| seek(it, body, LATEST)),
    ),
];

impl Action {
    pub(super) fn of(method: &str, path: &[&str]) -> Result<Action> {
        let mut of_path = ACTIONS.iter().filter(|it| it.1 == path).peekable();
        of_path.peek().ok_or_else(no_route)?;
        of_path
            .find(|it| it.0 == method)
            .map(|it| it.2)
            .ok_or_else(wrong_method)
    }
}

impl Instance<'_> {
    pub(super) fn perform(
        &mut self,
        action: Action,
        request: &Request,
        reply: oneshot::Sender<Result<Answer>>,
    ) {
        if let Action::Other(act) = action {
            let done = parsed(&request.body).and_then(|body| act(self, body));
            return drop(reply.send(done.map(|it| {
                Answer::of(if it.is_null() {
                    String::new()
                } else {
                    it.to_string()
                })
            })));
        }
        let consumers = &self.proxy.consumers;
        let polled = self.poll(request, &|| !reply.is_closed() && !consumers.is_stopping());
        self.overtaken.clear();
        let answer = polled.map(|polled| {
            let receipt = Receipt::default();
            if !polled.records.is_empty() {
                self.delivered = Some(Instant::now());
                self.sending = Some(Sending {
                    positions: polled.positions,
                    receipt: receipt.clone(),
                });
            }
            let body = ["[", polled.records.trim_end_matches(','), "]"].concat();
            Answer {
                status: 200,
                content_type: Some(self.settings.format.content_type()),
                payload: Payload::Tracked(polled.charge.cover(body.into()), receipt),
            }
        });
        drop(reply.send(answer));
    }
}

fn unprocessable(why: impl std::fmt::Display) -> Fault {
    Fault::new(UNPROCESSABLE, why)
}

fn items(list: Option<Vec<Item>>, name: &str) -> Result<Vec<Item>> {
    let list = list.filter(|it| it.len() <= ITEMS_MAX).ok_or_else(|| {
        unprocessable(format_args!(
            "The body needs \"{name}\", with at most {ITEMS_MAX} items"
        ))
    })?;
    list.iter()
        .try_for_each(|it| topic_name::validate(&it.topic).map_err(|_| no_topic(&it.topic)))?;
    Ok(list)
}

fn places(body: Body) -> Result<BTreeSet<Place>> {
    Ok(items(body.partitions, "partitions")?
        .into_iter()
        .map(|it| (it.topic, it.partition))
        .collect())
}

fn offset_of(item: &Item) -> Result<i64> {
    item.offset
        .filter(|it| (-1..i64::MAX).contains(it))
        .ok_or_else(|| unprocessable("Each item needs an \"offset\" that is not negative"))
}

fn subscribe(consumer: &mut Instance<'_>, body: Body) -> Result<Value> {
    let interest = match (body.topics.clone(), body.topic_pattern) {
        (Some(_), Some(_)) => {
            return Err(Fault::new(
                ILLEGAL_STATE,
                "Illegal state: subscription to topics, partitions and pattern are mutually exclusive",
            ));
        }
        (Some(topics), None) if topics.is_empty() => {
            return consumer.unsubscribe().map(|()| Value::Null);
        }
        (Some(topics), None) if topics.len() <= ITEMS_MAX => {
            topics.iter().try_for_each(|it| {
                topic_name::validate(it).map_err(|why| unprocessable(short(&why.to_string())))
            })?;
            Interest::Topics(topics)
        }
        (None, Some(text)) => Interest::Pattern(
            Pattern::parse(&text)
                .map_err(|why| unprocessable(format_args!("Invalid topic_pattern: {why}")))?,
        ),
        _ => {
            return Err(unprocessable(format_args!(
                "The body needs \"topic_pattern\", or \"topics\" with at most {ITEMS_MAX} names"
            )));
        }
    };
    let names = body.topics.iter().flatten().map(String::as_str).collect();
    consumer.take_interest(interest, &names)?;
    consumer.refresh_topics().map(|()| Value::Null)
}

fn subscription(consumer: &mut Instance<'_>, _: Body) -> Result<Value> {
    Ok(match &consumer.interest {
        Interest::Topics(names) => json!({"topics": names}),
        Interest::Pattern(_) => json!({"topics": Vec::from_iter(consumer.topics.keys())}),
        _ => json!({"topics": []}),
    })
}

fn assign(consumer: &mut Instance<'_>, body: Body) -> Result<Value> {
    let places = places(body)?;
    if places.is_empty() {
        return consumer.unsubscribe().map(|()| Value::Null);
    }
    let names = places.iter().map(|it| it.0.as_str()).collect();
    consumer.take_interest(Interest::Partitions, &names)?;
    consumer.assign(places, true);
    consumer.refresh_topics().map(|()| Value::Null)
}

fn assignments(consumer: &mut Instance<'_>, _: Body) -> Result<Value> {
    Ok(
        json!({"partitions": Value::from_iter(consumer.positions.keys().map(|(topic, index)| json!({"topic": topic, "partition": index})))}),
    )
}

/// The request names the last record that is done, and Kafka keeps the next one.
fn commit(consumer: &mut Instance<'_>, body: Body) -> Result<Value> {
    let refused = match body.offsets.filter(|it| !it.is_empty()) {
        None if body.partitions.is_some() => {
            return Err(unprocessable("The offsets to commit belong in \"offsets\""));
        }
        None => {
            // An earlier request may have committed other offsets.
            consumer.commit_as_member(&|it| it.positions_of(&mut it.positions.keys()))?;
            std::mem::take(&mut consumer.overtaken)
        }
        given => {
            let next = |it: Item| {
                Ok((offset_of(&it)? + 1, it)).map(|(next, it)| {
                    (
                        (it.topic, it.partition),
                        (next, it.metadata.unwrap_or_default()),
                    )
                })
            };
            let commits: Commits = items(given, "offsets")?
                .into_iter()
                .map(next)
                .collect::<Result<_>>()?;
            // The consumer joins again by itself, so the group's generation does not keep out a late commit.
            consumer.commit_as_member(&|it| {
                let mut own = commits.clone();
                own.retain(|place, _| !it.lost.contains(place));
                own
            })?;
            commits
                .into_keys()
                .filter(|it| consumer.lost.contains(it))
                .collect()
        }
    };
    if refused.is_empty() {
        return Ok(json!([]));
    }
    let names = refused
        .iter()
        .take(NAMED_MAX)
        .map(|(topic, index)| format!("{topic}-{index}"));
    let more = if refused.len() > NAMED_MAX {
        " and others"
    } else {
        ""
    };
    Err(Fault::new(
        ILLEGAL_STATE,
        format_args!(
            "Illegal state: no offset was committed for {}{more}: after the poll, a rebalance revoked the partition, or its topic was \
             deleted. The other offsets are committed",
            Vec::from_iter(names).join(", ")
        ),
    ))
}

fn committed(consumer: &mut Instance<'_>, body: Body) -> Result<Value> {
    let found = consumer.committed(&places(body)?)?.into_iter();
    let item = |((topic, index), (offset, text)): (Place, (i64, String))| json!({"topic": topic, "partition": index, "offset": offset, "metadata": text});
    Ok(json!({"offsets": Value::from_iter(found.map(item))}))
}

fn set_positions(consumer: &mut Instance<'_>, body: Body) -> Result<Value> {
    let positions = items(body.offsets, "offsets")?
        .into_iter()
        .map(|it| Ok((offset_of(&it)?.max(0), (it.topic, it.partition))))
        .collect::<Result<Vec<_>>>()?;
    demand_assigned(consumer, &mut positions.iter().map(|it| &it.1))?;
    let places = positions.iter().map(|it| it.1.clone()).collect();
    positions
        .into_iter()
        .for_each(|(offset, place)| consumer.set_position(place, offset));
    consumer.keep_choice(&places).map(|()| Value::Null)
}

/// No partitions stand for all, as in Kafka's client.
fn seek(consumer: &mut Instance<'_>, body: Body, time: i64) -> Result<Value> {
    let named = places(body)?;
    demand_assigned(consumer, &mut named.iter())?;
    let places = if named.is_empty() {
        consumer.positions.keys().cloned().collect()
    } else {
        named
    };
    consumer.seek(&places, time).map(|()| Value::Null)
}

fn demand_assigned(
    consumer: &mut Instance<'_>,
    places: &mut dyn Iterator<Item = &Place>,
) -> Result<()> {
    consumer.keep_up()?;
    for place @ (topic, index) in places {
        if !consumer.positions.contains_key(place) {
            return Err(Fault::new(
                ILLEGAL_STATE,
                format_args!("Illegal state: no current assignment for partition {topic}-{index}"),
            ));
        }
        consumer
            .topics
            .get(topic)
            .ok_or_else(|| no_topic(topic))?
            .partition(*index)
            .ok_or_else(|| no_partition(topic, index))?;
    }
    Ok(())
}
