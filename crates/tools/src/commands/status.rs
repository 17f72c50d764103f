//! `ringlog status`.

use std::io;
use std::process::ExitCode;

use clap::Args;
use ringlog_client::admin::groups::GroupGap;
use ringlog_client::admin::health::{Health, State, hides_topics};
use ringlog_client::admin::roster::Quorum;
use ringlog_client::admin::sizes::{Disk, SizeScope, total_size};
use ringlog_client::total::Total;
use ringlog_client::{ClientError, Cluster, values};
use serde_json::Value;

use super::table::{Cell, Table};
use super::troubles::Troubles;
use super::{CommandError, ServerArgs};
use crate::io::terminal;

/// A disk with less free space needs attention.
const FREE_PERCENT_MIN: u64 = 15;

#[derive(Clone, Debug, Args)]
pub struct StatusArgs {
    #[command(flatten)]
    server: ServerArgs,
}

pub fn is_nearly_full(free: u64, total: u64) -> bool {
    free < total / 100 * FREE_PERCENT_MIN
}

pub fn run(args: &StatusArgs) -> Result<ExitCode, CommandError> {
    let server = &args.server;
    let result = server.on_cluster(|cluster| {
        let report = Report::read(cluster, &server.address()?)?;
        report.print(server, cluster)?;
        Ok(ExitCode::from(u8::from(report.has_failures)))
    });
    // A program that reads the report needs one most when no broker answers.
    if let Err(error @ (CommandError::NoServer(cause) | CommandError::Client(cause))) = &result
        && cause.is_absence()
        && server.json
    {
        let unknown = FIELDS.iter().map(|it| (it.name, Cell::Unknown));
        print_json(error.to_string(), unknown)?;
    }
    result
}

/// What the brokers that answer know about their cluster.
struct Report {
    health: Health,
    groups: Total,
    size: Total,
    /// The free space on the fullest disk of the brokers that are up.
    least_free: Option<u64>,
    /// True if the ACLs hide topics from this user.
    hides_topics: bool,
    troubles: Vec<String>,
    has_failures: bool,
}

/// When a person sees a field. JSON always has all fields.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Shown {
    Always,
    InClusters,
    UnlessZero,
}

struct Field {
    name: &'static str,
    shown: Shown,
    value: fn(&Report) -> Cell,
}

const fn field(name: &'static str, shown: Shown, value: fn(&Report) -> Cell) -> Field {
    Field { name, shown, value }
}

const FIELDS: [Field; 13] = [
    field("brokers", Shown::Always, |it| {
        Cell::Count((it.health.brokers.len() - it.health.down.len()) as i64)
    }),
    field("topics", Shown::Always, |it| {
        it.visible(it.health.topics.len())
    }),
    field("partitions", Shown::Always, |it| {
        it.visible(it.health.partitions().count())
    }),
    field("offline partitions", Shown::Always, |it| {
        it.visible(it.health.count(State::Offline))
    }),
    field("unreachable partitions", Shown::UnlessZero, |it| {
        it.visible(it.health.count(State::Unreachable))
    }),
    field("groups", Shown::Always, |it| Cell::count(it.groups)),
    field("size without replicas", Shown::Always, |it| {
        Cell::bytes(it.size)
    }),
    field(LEAST_FREE, Shown::Always, |it| {
        it.least_free.map_or(Cell::Unknown, Cell::Bytes)
    }),
    field("brokers down", Shown::InClusters, |it| {
        Cell::Nodes(it.health.down.clone())
    }),
    field("controllers", Shown::InClusters, |it| {
        it.of_quorum(|quorum| Cell::Nodes(quorum.voters.iter().map(|it| it.id).collect()))
    }),
    field("controllers down", Shown::InClusters, |it| {
        it.of_quorum(|quorum| Cell::Nodes(quorum.silent_voters()))
    }),
    field("active controller", Shown::InClusters, |it| {
        it.of_quorum(|quorum| Cell::Id(quorum.leader.into()))
    }),
    field("partitions that refuse writes", Shown::InClusters, |it| {
        let count = it.health.count(State::RefusesWrites) as u64;
        Cell::count(Total::new(count, !it.hides_topics && !it.health.is_guess()))
    }),
];

const LEAST_FREE: &str = "free on the fullest disk";

impl Report {
    /// Only the metadata is essential. Any other part that is not available in time is unknown.
    fn read(cluster: &mut Cluster, servers: &str) -> Result<Report, ClientError> {
        // These may wait, so they come before the readings that would be outdated by then.
        let control = cluster.control()?;
        let topics = cluster.topics()?;
        let groups = cluster.survey_groups(&topics);
        let groups = unless_unavailable(cluster, groups)?;
        let health = Health::beside(cluster, control)?;
        cluster.set_patience(cluster.overview_patience());
        let sizes = cluster.in_sync_sizes(&health.topics, SizeScope::All);
        let (sizes, disks) = unless_unavailable(cluster, sizes)?.unwrap_or_default();
        let hides_topics = hides_topics(cluster, &health.topics, &sizes);

        let mut troubles = super::split::failures(cluster, servers);
        troubles.extend(health.failures());
        let of_leaders = Troubles::ask(cluster, &health.topics);
        troubles.extend(of_leaders.damage());
        let has_failures = !troubles.is_empty();
        troubles.extend(health.warnings());
        if groups
            .as_ref()
            .is_some_and(|it| it.gap == Some(GroupGap::Loading))
        {
            troubles.push("a coordinator is loading its groups".to_owned());
        }
        troubles.extend(nearly_full(&disks));
        troubles.extend(super::replication::shortage(cluster, &health));
        troubles.extend(of_leaders.store_failures());
        troubles.extend(super::tiers::index_shortage(cluster, &health));
        troubles.extend(super::split::rejected_certificates(cluster));
        if hides_topics {
            troubles
                .push("this user may not describe all topics, so others may be offline".to_owned());
        }
        // The sum includes the topics that the user may not describe.
        let size = sizes.values().copied().fold(0, u64::saturating_add);
        let has_all_sizes = total_size(&health.topics, &sizes).exact().is_some();
        Ok(Report {
            groups: groups.map_or(Total::Unknown, |it| it.count()),
            size: Total::new(size, has_all_sizes),
            least_free: disks.iter().filter_map(|disk| disk.usable_bytes).min(),
            health,
            hides_topics,
            troubles,
            has_failures,
        })
    }

    /// A count among the topics that the user may describe.
    fn visible(&self, count: usize) -> Cell {
        Cell::count(Total::new(count as u64, !self.hides_topics))
    }

    fn of_quorum(&self, value: fn(&Quorum) -> Cell) -> Cell {
        self.health.control.quorum().map_or(Cell::Unknown, value)
    }

    fn print(&self, server: &ServerArgs, cluster: &Cluster) -> io::Result<()> {
        let health = &self.health;
        let summary = match &self.troubles[..] {
            [] => "healthy".to_owned(),
            troubles => troubles.join("; "),
        };
        if server.json {
            return print_json(summary, FIELDS.iter().map(|it| (it.name, (it.value)(self))));
        }
        let is_only_voter =
            |it: &Quorum| health.brokers.contains_key(&it.leader) && it.voters.len() == 1;
        let is_alone = cluster.is_one_host()
            && health.down.is_empty()
            && health.control.quorum().is_some_and(is_only_voter);
        let mut rows = vec![vec![Cell::text("health"), Cell::Text(summary)]];
        for field in &FIELDS {
            let value = match (field.shown, (field.value)(self)) {
                (Shown::InClusters, _) if is_alone => continue,
                (Shown::UnlessZero, Cell::Count(0) | Cell::Unknown) => continue,
                (_, Cell::Bytes(free)) if field.name == LEAST_FREE && !health.down.is_empty() => {
                    Cell::Text(format!(
                        "{} among the brokers that are up",
                        values::size(free)
                    ))
                }
                (_, value) => value,
            };
            rows.push(vec![Cell::text(field.name), value]);
        }
        let columns = &["cluster", "value"];
        Table { columns, rows }.print(false)
    }
}

fn print_json(
    health: String,
    fields: impl Iterator<Item = (&'static str, Cell)>,
) -> io::Result<()> {
    let fields = fields.map(|(name, value)| (name.replace(' ', "_"), value.json()));
    let health = ("health".to_owned(), Value::String(health));
    terminal::print_json([health].into_iter().chain(fields).collect::<Value>())
}

/// `None` for an error that an incident explains. Other errors, such as missing permissions, fail the command.
fn unless_unavailable<T>(
    cluster: &Cluster,
    result: Result<T, ClientError>,
) -> Result<Option<T>, ClientError> {
    match result {
        Err(error) if cluster.is_retriable(&error) => Ok(None),
        result => result.map(Some),
    }
}

/// A sentence about the disks that are nearly full. Those that are full are failures.
fn nearly_full(disks: &[Disk]) -> Option<String> {
    let disks = disks.iter().filter(|it| !it.is_full()).filter(|disk| {
        let free = disk.usable_bytes.zip(disk.total_bytes);
        free.is_some_and(|(free, total)| is_nearly_full(free, total))
    });
    let names = Vec::from_iter(disks.map(|it| format!("{} of node {}", it.directory, it.node)));
    (!names.is_empty()).then(|| format!("less than {FREE_PERCENT_MIN}% free: {}", names.join(", ")))
}
