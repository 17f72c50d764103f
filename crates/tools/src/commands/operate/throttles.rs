//! Kafka's throttles of replication (KIP-73): a rate on each broker, and lists of replicas in each topic.

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;

use ringlog_client::Cluster;
use ringlog_client::admin::health::are_down;
use ringlog_client::admin::settings::{Resource, Setting, describe, store};
use ringlog_client::leaders::Topic;

use super::layout::{Layout, Targets};
use crate::commands::table::{Cell, Table};
use crate::commands::{CommandError, NOT_CONFIRMED, ServerArgs};
use crate::io::terminal;
use crate::protocol::ErrorCode;

/// The settings for those that send, and for those that copy.
const RATES: [&str; 2] = [
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
];
const LISTS: [&str; 2] = [
    "leader.replication.throttled.replicas",
    "follower.replication.throttled.replicas",
];

/// Settings with their owners. An empty value stands for none.
#[derive(Default)]
pub struct Undo<'a>(Vec<(Resource<'a>, Vec<(String, String)>)>);

impl Undo<'_> {
    /// Tries all, even if one fails.
    pub fn undo(mut self, cluster: &mut Cluster) -> Result<(), CommandError> {
        // A dead broker is waited for, and must not hold up the rest.
        (self.0).sort_by_key(|it| matches!(it.0, Resource::Node(id) if !cluster.is_up(id)));
        let stored = self.0.iter().map(|(owner, settings)| {
            if let Resource::Node(id) = owner {
                cluster.await_node(*id)?;
            }
            store(cluster, *owner, settings)
        });
        let failure = stored.filter_map(Result::err);
        // A topic may have been deleted meanwhile.
        let failure = failure
            .filter(|it| !it.is(ErrorCode::UnknownTopicOrPartition))
            .last();
        failure.map_or(Ok(()), |error| Err(error.into()))
    }

    pub(super) fn undo_or_warn(self, cluster: &mut Cluster) -> Result<(), CommandError> {
        self.undo(cluster).inspect_err(|_| {
            terminal::note("A replication throttle is still set. Run `ringlog cluster moves --unthrottle` to remove it.")
        })
    }
}

/// Throttles these moves. Returns the settings as they were.
pub fn set<'a>(
    cluster: &mut Cluster,
    layout: &Layout,
    targets: &'a Targets,
    rate: i64,
) -> Result<Undo<'a>, CommandError> {
    let (mut lists, mut brokers) = (BTreeMap::<&str, [Vec<String>; 2]>::new(), BTreeSet::new());
    for (place, new) in targets {
        let old = &layout.partition(place).replicas;
        let added = Vec::from_iter(new.iter().copied().filter(|it| !old.contains(it)));
        for (side, ids) in [old, &added]
            .into_iter()
            .enumerate()
            .filter(|_| !added.is_empty())
        {
            lists.entry(&place.0).or_default()[side]
                .extend(ids.iter().map(|id| format!("{}:{id}", place.1)));
            brokers.extend(ids.iter().copied().filter(|it| cluster.is_up(*it)));
        }
    }
    let rates = brokers.into_iter().map(|id| {
        (
            Resource::Node(id),
            RATES,
            [(); 2].map(|()| rate.to_string()),
        )
    });
    let lists = lists
        .into_iter()
        .map(|(name, sides)| (Resource::Topic(name), LISTS, sides.map(|it| it.join(","))));
    let mut undo = Undo::default();
    for (owner, names, values) in rates.chain(lists) {
        if let Err(error) = replace(cluster, owner, names, values, &mut undo) {
            return undo.undo(cluster).and(Err(error));
        }
    }
    Ok(undo)
}

fn replace<'a>(
    cluster: &mut Cluster,
    owner: Resource<'a>,
    names: [&str; 2],
    values: [String; 2],
    undo: &mut Undo<'a>,
) -> Result<(), CommandError> {
    let own = own_settings(describe(cluster, &[owner], Some(&names))?.remove(0));
    let before = names.map(|name| (name.to_owned(), own.get(name).cloned().unwrap_or_default()));
    let after = before
        .iter()
        .zip(values)
        .map(|((name, old), new)| match (owner, old.as_str()) {
            (Resource::Topic(_), "*") => (name.clone(), old.clone()),
            (Resource::Topic(_), _) if !old.is_empty() => (name.clone(), format!("{old},{new}")),
            _ => (name.clone(), new),
        });
    let after = Vec::from_iter(after);
    undo.0.push((owner, before.into()));
    Ok(store(cluster, owner, &after)?)
}

fn own_settings(settings: Vec<Setting>) -> BTreeMap<String, String> {
    let own = settings.into_iter().filter(Setting::is_own);
    own.map(|it| (it.name, it.value.unwrap_or_default()))
        .collect()
}

pub(super) fn remove_all(
    server: &ServerArgs,
    cluster: &mut Cluster,
    yes: bool,
) -> Result<ExitCode, CommandError> {
    let topics = cluster.topics()?;
    let Throttles { plan, undo, down } = Throttles::find(cluster, &topics)?;
    if !server.is_confirmed(yes || plan.rows.is_empty(), &plan)? {
        return Ok(ExitCode::from(NOT_CONFIRMED));
    }
    undo.undo_or_warn(cluster)?;
    match are_down("broker", &down) {
        None => Ok(ExitCode::SUCCESS),
        Some(why) => Err(CommandError::Usage(format!(
            "{why}, so a throttle rate may still be set there: run this command again later"
        ))),
    }
}

/// All throttles that are set.
pub struct Throttles<'a> {
    pub plan: Table,
    /// Removes them.
    pub undo: Undo<'a>,
    /// The brokers that could not be asked.
    pub down: Vec<i32>,
}

impl<'a> Throttles<'a> {
    pub fn find(cluster: &mut Cluster, topics: &'a [Topic]) -> Result<Self, CommandError> {
        let mut owners = Vec::from_iter(topics.iter().map(|it| Resource::Topic(&it.name)));
        let mut described = describe(cluster, &owners, Some(&LISTS))?;
        let brokers = cluster.brokers(topics)?.into_iter();
        let (up, down): (Vec<_>, Vec<_>) =
            brokers.partition(|(id, it)| !it.is_fenced && cluster.is_up(*id));
        for (id, _) in up {
            owners.push(Resource::Node(id));
            described.extend(describe(cluster, &[Resource::Node(id)], Some(&RATES))?);
        }
        let (mut undo, mut rows) = (Undo::default(), Vec::new());
        for (owner, own) in owners
            .into_iter()
            .zip(described.into_iter().map(own_settings))
            .filter(|it| !it.1.is_empty())
        {
            let (topic, node) = match owner {
                Resource::Topic(name) => (Cell::text(name), Cell::None),
                Resource::Node(id) => (Cell::None, Cell::Id(id.into())),
                Resource::Group(_) | Resource::AllNodes => continue,
            };
            rows.extend(own.iter().map(|(name, value)| {
                vec![
                    topic.clone(),
                    node.clone(),
                    Cell::text(name),
                    Cell::text(value),
                ]
            }));
            undo.0.push((
                owner,
                own.into_keys().map(|name| (name, String::new())).collect(),
            ));
        }
        let plan = Table {
            columns: &["topic", "node", "removed_setting", "value"],
            rows,
        };
        let down = down.iter().map(|it| it.0).collect();
        Ok(Throttles { plan, undo, down })
    }
}
