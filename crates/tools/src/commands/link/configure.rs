//! `ringlog link create` and `ringlog link alter`.

use std::collections::BTreeSet;
use std::process::ExitCode;

use clap::Args;
use ringlog_client::admin::settings::NewValue;
use ringlog_client::admin::topic_changes::TopicChange;
use ringlog_client::values::some;
use ringlog_client::{ClientError, Cluster};
use ringlog_metadata::links::status::{Probe, ProbedTopic, Verdict};
use serde_json::json;

use super::options::{LinkOptions, Resettable};
use super::requests::{self, Settings};
use super::{abridged, copies, show, watch};
use crate::commands::table::{Cell, Table};
use crate::commands::users::describe_acls;
use crate::commands::{CommandError, NOT_CONFIRMED, ServerArgs};
use crate::io::terminal;
use crate::metadata::config::link::{LinkSettings, LinkState, keys};
use crate::protocol::ErrorCode;

/// The settings that decide which source a link reaches, and what it selects there.
const PROBED_KEYS: [&str; 7] = [
    keys::SOURCE,
    keys::CLIENT_CONFIG,
    keys::TOPICS,
    keys::EXCLUDED_TOPICS,
    keys::GROUPS,
    keys::SCHEMAS,
    keys::PARTITIONS_MAX,
];

#[derive(Clone, Debug, Args)]
pub(super) struct CreateArgs {
    /// The link name: letters, digits, '-' and '_'.
    name: String,
    /// Broker addresses of the source cluster, separated by commas. The brokers of this cluster connect to them.
    #[arg(long, value_name = "HOST:PORT")]
    source: String,
    /// Copy the topics whose whole name matches this regular expression, including topics that are created later.
    #[arg(long, value_name = "REGEX")]
    topics: String,
    #[command(flatten)]
    options: LinkOptions,
}

#[derive(Clone, Debug, Args)]
pub(super) struct AlterArgs {
    /// The link name.
    name: String,
    /// New broker addresses of the same source cluster, separated by commas.
    #[arg(long, value_name = "HOST:PORT")]
    source: Option<String>,
    /// Copy the topics whose whole name matches this regular expression. Existing copies stay.
    #[arg(long, value_name = "REGEX")]
    topics: Option<String>,
    /// Restore the default of these options.
    #[arg(long, value_name = "OPTION", value_delimiter = ',')]
    reset: Vec<Resettable>,
    #[command(flatten)]
    options: LinkOptions,
}

pub(super) fn create(
    server: &ServerArgs,
    cluster: &mut Cluster,
    args: &CreateArgs,
) -> Result<ExitCode, CommandError> {
    let (name, options) = (args.name.as_str(), &args.options);
    let (source, topics) = (args.source.as_str(), args.topics.as_str());
    let after = options.applied_to(Settings::new(), Some(source), Some(topics))?;
    LinkSettings::parse(name, &after).map_err(CommandError::usage)?;
    if requests::find(cluster, name)?.is_some() {
        return Err(CommandError::Usage(format!(
            "the link {name} exists already: change it with `ringlog link alter {name}`, or choose another name"
        )));
    }
    let plan = Plan::new(cluster, name, (Settings::new(), after), options.adopt)?;
    plan.run(server, cluster, options.yes)
}

pub(super) fn alter(
    server: &ServerArgs,
    cluster: &mut Cluster,
    args: &AlterArgs,
) -> Result<ExitCode, CommandError> {
    let (name, options) = (args.name.as_str(), &args.options);
    let before = requests::describe(cluster, name)?.settings;
    let mut kept = before.clone();
    kept.retain(|key, _| args.reset.iter().all(|it| it.key() != key.as_str()));
    let after = options.applied_to(kept, args.source.as_deref(), args.topics.as_deref())?;
    LinkSettings::parse(name, &after).map_err(CommandError::usage)?;
    let plan = Plan::new(cluster, name, (before, after), options.adopt)?;
    plan.run(server, cluster, options.yes)
}

/// A change of a link's settings, and what follows from it.
struct Plan<'a> {
    name: &'a str,
    /// Empty for a new link.
    before: Settings,
    after: Settings,
    /// `None` if the change does not depend on the source.
    probe: Option<Probe>,
    adopts: bool,
}

impl<'a> Plan<'a> {
    fn new(
        cluster: &mut Cluster,
        name: &'a str,
        (before, after): (Settings, Settings),
        adopts: bool,
    ) -> Result<Plan<'a>, CommandError> {
        let mut plan = Plan {
            name,
            before,
            after,
            probe: None,
            adopts,
        };
        requests::alter_link(cluster, name, &plan.new_values(), true)?;
        if adopts || PROBED_KEYS.iter().any(|key| plan.changes(key)) {
            let probe = requests::probe(cluster, name, &plan.after).map_err(unusable_source)?;
            if !probe.cluster_id.is_empty() {
                plan.after
                    .insert(keys::CLUSTER_ID.to_owned(), probe.cluster_id.clone());
            }
            plan.probe = Some(probe);
        }
        // A promoted link would copy neither the settings nor the group offsets of the adopted topics.
        if plan.is_in_state(LinkState::Promoted) && !plan.adoptions().is_empty() {
            plan.after
                .insert(keys::STATE.to_owned(), LinkState::Copying.name().to_owned());
        }
        Ok(plan)
    }

    fn run(
        &self,
        server: &ServerArgs,
        cluster: &mut Cluster,
        yes: bool,
    ) -> Result<ExitCode, CommandError> {
        let (name, values, adoptions) = (self.name, self.new_values(), self.adoptions());
        self.print(server)?;
        self.notes().into_iter().for_each(terminal::note);
        self.warn_of_target(cluster);
        if values.is_empty() && adoptions.is_empty() {
            terminal::note(format!(
                "Nothing to do: the link {name} has these settings already."
            ));
            return Ok(ExitCode::SUCCESS);
        }
        if !server.confirms(yes) {
            return Ok(ExitCode::from(NOT_CONFIRMED));
        }
        requests::alter_link(cluster, name, &values, false)?;
        requests::alter_topics(cluster, &adoptions).map_err(|error| {
            CommandError::Usage(format!(
                "the link {name} is stored, but not all topics are adopted: {error}. To try again, run `ringlog link alter {name} --adopt`"
            ))
        })?;
        self.await_effect(cluster, &values)?;
        let verb = if self.before.is_empty() {
            "Created"
        } else {
            "Changed"
        };
        terminal::note(format!(
            "{verb} the link {name}. `ringlog link show {name}` shows its lag."
        ));
        Ok(ExitCode::SUCCESS)
    }

    fn await_effect(&self, cluster: &mut Cluster, values: &[NewValue]) -> Result<(), CommandError> {
        let name = self.name;
        let expected = self.names(|it| match it {
            Verdict::Create => self.creates_topics(),
            Verdict::Adopt(_) => self.adopts,
            Verdict::Linked | Verdict::Skip(_) => false,
        });
        let waited = watch::until(cluster, name, "the link has its topics", |_, link| {
            let existing = BTreeSet::from_iter(copies(link).map(|it| it.name.as_str()));
            let missing = expected.iter().copied().filter(|it| !existing.contains(it));
            let is_stored = values
                .iter()
                .all(|(key, value)| link.settings.get(key) == value.as_ref());
            let settings = (!is_stored).then_some("the new settings");
            Ok(missing.chain(settings).map(str::to_owned).collect())
        });
        let why = match waited {
            Ok(waited) if waited.pending.is_empty() => return Ok(()),
            Ok(waited) => {
                show::warnings(&waited.link)
                    .into_iter()
                    .for_each(terminal::note);
                format!("the wait for {} has timed out", abridged(&waited.pending))
            }
            Err(error) => error.to_string(),
        };
        Err(CommandError::Usage(format!(
            "the link {name} is stored and keeps trying, but {why}: see `ringlog link show {name}`"
        )))
    }

    fn changes(&self, key: &str) -> bool {
        self.before.get(key) != self.after.get(key)
    }

    fn is_in_state(&self, state: LinkState) -> bool {
        self.after
            .get(keys::STATE)
            .is_some_and(|it| it == state.name())
    }

    fn creates_topics(&self) -> bool {
        !self.is_in_state(LinkState::Paused) && !self.is_in_state(LinkState::Promoted)
    }

    fn new_values(&self) -> Vec<NewValue> {
        let all = BTreeSet::from_iter(self.before.keys().chain(self.after.keys()));
        let changed = all.into_iter().filter(|key| self.changes(key));
        changed
            .map(|key| (key.clone(), self.after.get(key).cloned()))
            .collect()
    }

    fn topics(&self) -> impl Iterator<Item = &ProbedTopic> {
        self.probe.iter().flat_map(|it| &it.topics)
    }

    /// The names of the source's topics whose verdict passes a test.
    fn names(&self, test: impl Fn(&Verdict) -> bool) -> Vec<&str> {
        let topics = self.topics().filter(|it| test(&it.verdict));
        topics.map(|it| it.name.as_str()).collect()
    }

    fn adoptions(&self) -> Vec<TopicChange> {
        let adoptions = self.topics().filter_map(|topic| match &topic.verdict {
            Verdict::Adopt(values) if self.adopts => Some(TopicChange {
                topic: topic.name.clone(),
                partition_count: topic.ends.len(),
                values: values.clone(),
            }),
            _ => None,
        });
        adoptions.collect()
    }

    fn print(&self, server: &ServerArgs) -> Result<(), CommandError> {
        let (settings, topics) = (self.setting_table(), self.topic_table());
        if server.json {
            terminal::print_json(json!({
                "name": self.name,
                "source_cluster_id": self.after.get(keys::CLUSTER_ID),
                "settings": settings.json(),
                "topics": self.probe.is_some().then(|| topics.json()),
            }))?;
            return Ok(());
        }
        if let Some(probe) = &self.probe {
            terminal::print_line(match probe.cluster_id.as_str() {
                "" => "The source has no cluster ID.".to_owned(),
                id => format!("Source cluster: {id}"),
            })?;
        }
        let tables = [settings, topics]
            .into_iter()
            .filter(|it| !it.rows.is_empty());
        terminal::print(&Vec::from_iter(tables.map(|it| it.text())).join("\n"))?;
        Ok(())
    }

    fn setting_table(&self) -> Table {
        let row = |(key, after): NewValue| {
            let before = self.before.get(&key).map_or(Cell::None, Cell::text);
            vec![
                Cell::Text(key),
                before,
                after.map_or(Cell::None, Cell::Text),
            ]
        };
        Table {
            columns: &["setting", "before", "after"],
            rows: self.new_values().into_iter().map(row).collect(),
        }
    }

    fn topic_table(&self) -> Table {
        let row = |topic: &ProbedTopic| {
            let (action, reason) = match &topic.verdict {
                Verdict::Create => ("create", None),
                Verdict::Linked => ("keep", None),
                Verdict::Adopt(_) if self.adopts => ("adopt", Some("it becomes read-only")),
                Verdict::Adopt(_) => (
                    "skip",
                    Some("it exists here with the same history: add --adopt"),
                ),
                Verdict::Skip(why) => ("skip", Some(why.as_str())),
            };
            vec![
                Cell::text(&topic.name),
                match topic.ends.len() {
                    0 => Cell::Unknown,
                    count => Cell::Count(count as i64),
                },
                Cell::text(action),
                reason.map_or(Cell::None, Cell::text),
            ]
        };
        Table {
            columns: &["topic", "partitions", "action", "reason"],
            rows: self.topics().map(row).collect(),
        }
    }

    /// What the tables do not say.
    fn notes(&self) -> Vec<String> {
        let (name, mut notes) = (self.name, Vec::new());
        if self.probe.as_ref().is_some_and(|it| it.topics.is_empty()) {
            notes.push("Warning: no topic of the source is selected. --topics must match whole names, as in 'orders-.*', and the link's user needs Read on the topics.".to_owned());
        }
        let adoptable = self.names(|it| matches!(it, Verdict::Adopt(_)));
        if !adoptable.is_empty() {
            let topics = format!(
                "{} ({})",
                some(adoptable.len(), "topic"),
                abridged(&adoptable)
            );
            notes.push(match self.adopts {
                true => format!("This makes {topics} read-only in this cluster, so producers here will fail. If a partition has records that the source lacks, it is not copied until you run `ringlog link truncate {name}`."),
                false => format!("Skipping {topics} that this cluster has already. With --adopt, the link makes them read-only and continues them."),
            });
        }
        if !self.creates_topics() && !self.names(|it| *it == Verdict::Create).is_empty() {
            notes.push("The link creates no topics while it is paused or promoted.".to_owned());
        }
        if !self.before.is_empty() {
            notes.extend(self.notes_on_existing_copies().map(str::to_owned));
        }
        notes
    }

    /// Warns of new settings that this cluster cannot apply yet. They are no error, because the link keeps trying.
    fn warn_of_target(&self, cluster: &mut Cluster) {
        let new_value = |key: &str| self.after.get(key).filter(|_| self.changes(key));
        let brokers = match cluster.is_one_host() {
            true => 1,
            false => cluster.nodes().len(),
        };
        let replicas = new_value(keys::REPLICATION_FACTOR).and_then(|it| it.parse::<usize>().ok());
        if let Some(replicas) = replicas.filter(|it| *it > brokers) {
            terminal::note(format!(
                "Warning: --replication-factor is {replicas}, but this cluster has only {} online. The link creates no copy until the \
                 cluster has {replicas} brokers.",
                some(brokers, "broker")
            ));
        }
        let copies_acls = new_value(keys::ACLS).is_some_and(|it| it == "true");
        if copies_acls && matches!(describe_acls(cluster), Ok(None)) {
            terminal::note(
                "Warning: this cluster has no authorizer, so --acls copies nothing, and everyone can read the copies. Set authorizer.class.name.",
            );
        }
    }

    fn notes_on_existing_copies(&self) -> impl Iterator<Item = &'static str> + use<> {
        let keeps_records = |settings: &Settings| {
            let value = settings.get(keys::KEEP_RECORDS);
            value.is_some_and(|it| it.trim().eq_ignore_ascii_case("true"))
        };
        let is_for_new_copies =
            |key: &str| key == keys::REPLICATION_FACTOR || key.starts_with(keys::TOPIC_SETTING);
        let notes = [
            (
                keeps_records(&self.before) && !keeps_records(&self.after),
                "Warning: without --keep-records, the copies delete all records that the source has deleted. They cannot be recovered.",
            ),
            (
                self.changes(keys::TOPICS) || self.changes(keys::EXCLUDED_TOPICS),
                "Existing copies stay linked, even if the patterns no longer select them.",
            ),
            (
                self.new_values().iter().any(|it| is_for_new_copies(&it.0)),
                "--replication-factor and --topic-config apply only to copies that are created from now on.",
            ),
        ];
        notes
            .into_iter()
            .filter_map(|(applies, note)| applies.then_some(note))
    }
}

fn unusable_source(error: ClientError) -> CommandError {
    match error {
        ClientError::Unsupported { .. } => error.into(),
        _ if error.is_denied() => error.into(),
        // The broker has named the cause, which is not the connection.
        _ if error.is(ErrorCode::InvalidConfig) => {
            CommandError::Usage(format!("{error}. Nothing was changed"))
        }
        _ => CommandError::Usage(format!(
            "{error}. Nothing was changed. Check that the brokers of this cluster can reach --source, and that --source-config has the source's TLS and authentication settings"
        )),
    }
}
