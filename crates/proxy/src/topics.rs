//! What v2 tells about brokers, topics and partitions.

use std::sync::Arc;
use std::thread::sleep;
use std::time::Instant;

use ringlog_client::Cluster;
use ringlog_client::admin::settings::{Resource, describe_visible};
use ringlog_client::leaders::{EARLIEST, LATEST, Partition, Topic};
use ringlog_client::topics::ask_for_creation;
use ringlog_http::gate::Caller;
use serde_json::{Value, json};

use crate::Proxy;
use crate::codes::{KAFKA_PASSING, NO_TOPIC, no_partition, no_topic, of_client};
use crate::fault::{Fault, Result};
use crate::limits::CREATION_WAIT;
use crate::metadata::topic_name;

/// What a request wants to know of a topic.
#[derive(Clone, Copy)]
pub(crate) enum Part {
    Whole,
    Partitions,
    Partition(i32),
    Offsets(i32),
}

impl Proxy {
    pub(crate) async fn brokers(self: &Arc<Self>, caller: Caller) -> Result<String> {
        self.ask(
            caller,
            Box::new(|_, _, client| Ok(json!({"brokers": client.cluster.nodes()}).to_string())),
        )
        .await
    }

    pub(crate) async fn topic_names(self: &Arc<Self>, caller: Caller) -> Result<String> {
        let names = |all: Vec<Topic>| {
            Value::from_iter(
                all.into_iter()
                    .filter(|it| !it.is_internal)
                    .map(|it| it.name),
            )
            .to_string()
        };
        self.ask(
            caller,
            Box::new(move |_, _, client| client.cluster.topics().map(names).map_err(of_client)),
        )
        .await
    }

    pub(crate) async fn topic(
        self: &Arc<Self>,
        caller: Caller,
        name: &str,
        part: Part,
    ) -> Result<String> {
        let name = name.to_owned();
        self.ask(
            caller,
            Box::new(move |_, _, client| {
                describe(&mut client.cluster, &name, part).map(|it| it.to_string())
            }),
        )
        .await
    }
}

pub(crate) fn find(cluster: &mut Cluster, name: &str) -> Result<Topic> {
    topic_name::validate(name).map_err(|_| no_topic(name))?;
    cluster.topic(name).map_err(of_client)
}

/// For records. The brokers create a missing topic as they would for a producer of Kafka, if the caller may do that.
pub(crate) fn find_or_create(cluster: &mut Cluster, caller: &Caller, name: &str) -> Result<Topic> {
    let is_missing = |found: &Result<Topic>| found.as_ref().is_err_and(|it| it.code == NO_TOPIC);
    let mut found = find(cluster, name);
    if !is_missing(&found)
        || !caller.image.settings().auto_create_topics_enable
        || topic_name::validate(name).is_err()
    {
        return found;
    }
    if !ask_for_creation(cluster, name).map_err(of_client)? {
        return found;
    }
    let deadline = Instant::now() + CREATION_WAIT;
    loop {
        found = find(cluster, name);
        if !is_missing(&found) || Instant::now() > deadline {
            return found;
        }
        sleep(CREATION_WAIT / 100);
    }
}

fn describe(cluster: &mut Cluster, name: &str, part: Part) -> Result<Value> {
    let topic = find(cluster, name)?;
    let one = |index| {
        topic
            .partition(index)
            .ok_or_else(|| no_partition(name, index))
    };
    let all = || Value::from_iter(topic.partitions.iter().map(partition));
    Ok(match part {
        Part::Whole => {
            let settings =
                describe_visible(cluster, &[Resource::Topic(name)], None).map_err(of_client)?;
            let configs = Value::from_iter(
                settings
                    .into_iter()
                    .flatten()
                    .flatten()
                    .map(|it| (it.name, it.value)),
            );
            json!({"name": name, "configs": configs, "partitions": all()})
        }
        Part::Partitions => all(),
        Part::Partition(index) => partition(one(index)?),
        Part::Offsets(index) => {
            let only = Topic {
                partitions: vec![one(index)?.clone()],
                name: name.to_owned(),
                ..topic
            };
            json!({"beginning_offset": offset(cluster, &only, EARLIEST)?, "end_offset": offset(cluster, &only, LATEST)?})
        }
    })
}

fn offset(cluster: &mut Cluster, only: &Topic, time: i64) -> Result<i64> {
    let found = cluster
        .offsets([only], time)
        .map_err(of_client)?
        .into_values()
        .next();
    found.ok_or_else(|| Fault::new(KAFKA_PASSING, "The partition has no leader"))
}

fn partition(it: &Partition) -> Value {
    let replica = |id: &i32| json!({"broker": id, "leader": *id == it.leader, "in_sync": it.isr.contains(id)});
    json!({"partition": it.index, "leader": it.leader, "replicas": Value::from_iter(it.replicas.iter().map(replica))})
}
