//! `ringlog quota`.

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::{Args, Subcommand};
use ringlog_client::retry::Backoff;
use ringlog_client::values::{self, SizeError};
use ringlog_client::{ClientError, Cluster, check_with};
use thiserror::Error;

use super::table::{Cell, Table};
use super::{CommandError, NOT_CONFIRMED, ServerArgs};
use crate::protocol::messages::alter_client_quotas::{EntityData, EntryData, OpData};
use crate::protocol::messages::{
    AlterClientQuotasRequest, AlterClientQuotasResponse, DescribeClientQuotasRequest,
    DescribeClientQuotasResponse,
};

/// The short name and Kafka's name of each quota.
const KINDS: [(&str, &str); 5] = [
    ("produce", "producer_byte_rate"),
    ("consume", "consumer_byte_rate"),
    ("requests", "request_percentage"),
    ("mutations", "controller_mutation_rate"),
    ("connections", "connection_creation_rate"),
];

/// Kafka's types of the parts of an entity, in the order of the columns.
const TYPES: [&str; 3] = ["user", "client-id", "ip"];

/// Kafka's tool shows a default like this, too.
const DEFAULT: &str = "<default>";

/// The time limit for a change to take effect.
const APPLY_LIMIT: Duration = Duration::from_secs(2);

#[derive(Clone, Debug, Args)]
pub struct QuotaArgs {
    #[command(flatten)]
    server: ServerArgs,
    #[command(subcommand)]
    command: Option<QuotaCommand>,
}

#[derive(Clone, Debug, Subcommand)]
enum QuotaCommand {
    /// List all quotas (the default).
    List,
    /// Change quotas, which apply per broker. NAME= removes a quota.
    Set {
        #[command(flatten)]
        whom: Whom,
        /// The quotas to set: produce=10MB and consume=10MB in bytes per second, requests=50 in percent of a core, and
        /// mutations=N and connections=N per second.
        #[arg(value_name = "NAME=VALUE", required = true, value_parser = parse_quota)]
        quotas: Vec<Change>,
        /// Apply the change. Without --yes, the command only prints its plan.
        #[arg(long)]
        yes: bool,
    },
    /// Remove all quotas of a user, a client ID or an IP address.
    Delete {
        #[command(flatten)]
        whom: Whom,
        /// Apply the change. Without --yes, the command only prints its plan.
        #[arg(long)]
        yes: bool,
    },
}

#[derive(Clone, Debug, Args)]
#[group(required = true, multiple = true)]
struct Whom {
    /// A user name.
    #[arg(long, value_name = "NAME", conflicts_with = "default_user")]
    user: Option<String>,
    /// A client ID. The quota applies to this client ID for any user, unless you also specify a user.
    #[arg(
        long,
        visible_alias = "client-id",
        value_name = "ID",
        conflicts_with = "default_client"
    )]
    client: Option<String>,
    /// An IP address, for the quota connections=N.
    #[arg(long, value_name = "ADDRESS", conflicts_with = "default_ip")]
    ip: Option<String>,
    /// The default for users that have no quota of their own.
    #[arg(long)]
    default_user: bool,
    /// The default for client IDs that have no quota of their own.
    #[arg(long)]
    default_client: bool,
    /// The default for IP addresses that have no quota of their own.
    #[arg(long)]
    default_ip: bool,
}

/// The parts in the order of [`TYPES`]. `Some(None)` is the default of a type.
type Entity = [Option<Option<String>>; 3];

/// Kafka's name of a quota, and its new value.
type Change = (&'static str, Option<f64>);

type Quotas = BTreeMap<Entity, BTreeMap<String, f64>>;

impl Whom {
    fn entity(&self) -> Entity {
        let part = |name: &Option<String>, is_default: bool| {
            (is_default || name.is_some()).then(|| name.clone())
        };
        [
            part(&self.user, self.default_user),
            part(&self.client, self.default_client),
            part(&self.ip, self.default_ip),
        ]
    }
}

/// The reasons why a text is not a valid quota.
#[derive(PartialEq, Eq, Debug, Error)]
pub enum QuotaError {
    #[error("write NAME=VALUE, as in produce=10MB")]
    NotAPair,
    #[error("the quotas are {}", KINDS.map(|(short, _)| short).join(", "))]
    UnknownName,
    #[error(transparent)]
    Rate(#[from] SizeError),
    #[error("give a number above 0")]
    NotPositive,
}

pub fn parse_quota(text: &str) -> Result<Change, QuotaError> {
    let (name, value) = text.split_once('=').ok_or(QuotaError::NotAPair)?;
    let Some(&(_, key)) = KINDS.iter().find(|it| it.0 == name || it.1 == name) else {
        return Err(QuotaError::UnknownName);
    };
    let number = match value {
        "" => return Ok((key, None)),
        _ if is_size(key) => values::bytes(value)? as f64,
        _ => values::event_rate(value.trim_end_matches('%'))?,
    };
    match number.is_finite() && number > 0.0 {
        true => Ok((key, Some(number))),
        false => Err(QuotaError::NotPositive),
    }
}

fn is_size(key: &str) -> bool {
    key.ends_with("_byte_rate")
}

pub(super) fn run(args: &QuotaArgs) -> Result<ExitCode, CommandError> {
    let (server, mut cluster) = (&args.server, args.server.connect()?);
    let all = describe(&mut cluster)?;
    let (entity, changes, yes) = match &args.command {
        None | Some(QuotaCommand::List) => return server.show(&listed(&all)),
        Some(QuotaCommand::Set { whom, quotas, yes }) => {
            (whom.entity(), BTreeMap::from_iter(quotas.clone()), *yes)
        }
        Some(QuotaCommand::Delete { whom, yes }) => {
            let had = all.get(&whom.entity());
            let had = had.ok_or_else(|| {
                CommandError::Usage(
                    "no quotas are set for this entity: `ringlog quota` lists all quotas"
                        .to_owned(),
                )
            })?;
            let keys = KINDS
                .iter()
                .map(|it| it.1)
                .filter(|it| had.contains_key(*it));
            (whom.entity(), keys.map(|it| (it, None)).collect(), *yes)
        }
    };
    let plan = QuotaPlan::new(&mut cluster, entity, changes)?;
    if !server.is_confirmed(yes, &plan.table())? {
        return Ok(ExitCode::from(NOT_CONFIRMED));
    }
    plan.apply(&mut cluster)?;
    Ok(ExitCode::SUCCESS)
}

/// The entity with this user, client ID and IP address, written as in the list of quotas.
pub fn entity_of(names: [Option<&str>; 3]) -> Entity {
    names.map(|name| name.map(|name| (name != DEFAULT).then(|| name.to_owned())))
}

/// Changes of one entity's quotas, which the controller has validated.
pub struct QuotaPlan {
    entity: Entity,
    changes: BTreeMap<&'static str, Option<f64>>,
    before: BTreeMap<String, f64>,
}

impl QuotaPlan {
    pub fn new(
        cluster: &mut Cluster,
        entity: Entity,
        changes: BTreeMap<&'static str, Option<f64>>,
    ) -> Result<QuotaPlan, ClientError> {
        alter(cluster, &entity, &changes, true)?;
        Ok(QuotaPlan {
            before: describe(cluster)?.remove(&entity).unwrap_or_default(),
            entity,
            changes,
        })
    }

    pub fn table(&self) -> Table {
        let rows = self
            .changes
            .iter()
            .map(|(key, after)| row(&self.entity, key, &[self.before.get(*key).copied(), *after]));
        Table {
            columns: &["user", "client", "ip", "quota", "before", "after"],
            rows: rows.collect(),
        }
    }

    pub fn changes_nothing(&self) -> bool {
        self.is_met_by(&self.before)
    }

    fn is_met_by(&self, quotas: &BTreeMap<String, f64>) -> bool {
        let mut changes = self.changes.iter();
        changes.all(|(key, value)| quotas.get(*key) == value.as_ref())
    }

    pub fn apply(&self, cluster: &mut Cluster) -> Result<(), ClientError> {
        alter(cluster, &self.entity, &self.changes, false)?;
        // Kafka answers before its brokers know of the change.
        let deadline = Instant::now() + APPLY_LIMIT;
        let mut backoff = Backoff::default();
        loop {
            let now = describe(cluster)?.remove(&self.entity).unwrap_or_default();
            if self.is_met_by(&now) || Instant::now() > deadline {
                return Ok(());
            }
            backoff.sleep();
        }
    }
}

pub fn all(cluster: &mut Cluster) -> Result<Table, ClientError> {
    Ok(listed(&describe(cluster)?))
}

fn listed(all: &Quotas) -> Table {
    let rows = all.iter().flat_map(|(entity, values)| {
        values
            .iter()
            .map(|(key, value)| row(entity, key, &[Some(*value)]))
    });
    Table {
        columns: &["user", "client", "ip", "quota", "limit"],
        rows: rows.collect(),
    }
}

fn row(entity: &Entity, key: &str, values: &[Option<f64>]) -> Vec<Cell> {
    let part = |part: &Option<Option<String>>| {
        part.as_ref().map_or(Cell::None, |it| {
            Cell::text(it.as_deref().unwrap_or(DEFAULT))
        })
    };
    let name = KINDS.iter().find(|it| it.1 == key).map_or(key, |it| it.0);
    let value = |value: &Option<f64>| match *value {
        None => Cell::None,
        Some(bytes) if is_size(key) => Cell::ByteLimit(bytes as u64),
        Some(number) => Cell::Number(number),
    };
    entity
        .iter()
        .map(part)
        .chain([Cell::text(name)])
        .chain(values.iter().map(value))
        .collect()
}

fn describe(cluster: &mut Cluster) -> Result<Quotas, ClientError> {
    let answer = cluster.ask(&DescribeClientQuotasRequest::default())?;
    let response: DescribeClientQuotasResponse<'_> = answer.read()?;
    check_with(response.error_code, response.error_message, || {
        "listing the quotas".to_owned()
    })?;
    let entries = response.entries.iter().flatten().map(|entry| {
        let part = |kind| entry.entity.iter().find(|it| it.entity_type == kind);
        let entity = TYPES.map(|kind| part(kind).map(|it| it.entity_name.map(str::to_owned)));
        (
            entity,
            entry
                .values
                .iter()
                .map(|it| (it.key.to_owned(), it.value))
                .collect(),
        )
    });
    Ok(entries.collect())
}

fn alter(
    cluster: &mut Cluster,
    entity: &Entity,
    changes: &BTreeMap<&str, Option<f64>>,
    validate_only: bool,
) -> Result<(), ClientError> {
    let parts = TYPES.iter().zip(entity).filter_map(|(entity_type, name)| {
        Some(EntityData {
            entity_type,
            entity_name: name.as_ref()?.as_deref(),
        })
    });
    let ops = changes.iter().map(|(key, value)| OpData {
        key,
        value: value.unwrap_or(0.0),
        remove: value.is_none(),
    });
    let request = AlterClientQuotasRequest {
        entries: vec![EntryData {
            entity: parts.collect(),
            ops: ops.collect(),
        }],
        validate_only,
    };
    let answer = cluster.ask(&request)?;
    let mut entries = answer
        .read::<AlterClientQuotasResponse<'_>>()?
        .entries
        .into_iter();
    entries.try_for_each(|it| {
        check_with(it.error_code, it.error_message, || {
            "changing the quotas".to_owned()
        })
    })
}

#[test]
fn quotas_have_short_names_and_units() {
    assert_eq!(
        parse_quota("produce=1.5MB/s"),
        Ok(("producer_byte_rate", Some(1.5e6)))
    );
    assert_eq!(
        parse_quota("consumer_byte_rate=1024"),
        Ok(("consumer_byte_rate", Some(1024.0)))
    );
    assert_eq!(
        parse_quota("requests=12.5%"),
        Ok(("request_percentage", Some(12.5)))
    );
    assert_eq!(
        parse_quota("mutations="),
        Ok(("controller_mutation_rate", None))
    );
    for wrong in [
        "produce",
        "produce=0",
        "produce=-1",
        "requests=inf",
        "requests=1MB",
        "fetch=1",
    ] {
        assert!(parse_quota(wrong).is_err(), "{wrong}");
    }
}
