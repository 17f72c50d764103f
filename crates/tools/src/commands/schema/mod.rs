//! `ringlog schema`.

mod list;
mod settings;

use std::fs::File;
use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::builder::NonEmptyStringValueParser as Name;
use clap::{Args, Subcommand};
use ringlog_http::client::Method;
use ringlog_http::client::percent_encoded;
use serde_json::{Value, json};
use thiserror::Error;

use super::registry::{
    Answer, Failure, Reference, Registry, RegistryArgs, Stored, beside, optional, unexpected,
    versions_of, with_stack,
};
use super::table::{Cell, Table};
use super::{CommandError, NOT_CONFIRMED, ServerArgs};
use crate::base::text::{self, escaped};
use crate::diff;
use crate::io::terminal;
use crate::schemas::SchemaType;
use crate::schemas::wire::SchemaName;

#[derive(Clone, Debug, Args)]
pub struct SchemaArgs {
    #[command(flatten)]
    server: ServerArgs,
    #[command(flatten)]
    registry: RegistryArgs,
    #[command(subcommand)]
    command: Option<SchemaCommand>,
}

#[derive(Clone, Debug, Subcommand)]
enum SchemaCommand {
    /// List subjects (the default).
    List {
        /// List only the subjects that begin with this prefix.
        prefix: Option<String>,
        /// Include soft-deleted subjects.
        #[arg(long)]
        deleted: bool,
    },
    /// Show a schema.
    Show(Show),
    /// Register a schema as a new version of a subject, unless the subject already has it.
    Register(Proposal),
    /// Check whether a schema is compatible with a subject.
    ///
    /// If the schema is incompatible, the command prints why and exits with 1.
    Check(Proposal),
    /// Compare two versions, or a version and a file.
    Diff {
        /// The subject, such as orders-value.
        #[arg(value_parser = Name::new())]
        subject: String,
        /// A version or a file. If you give only a file, it is compared with the latest version [default: the version
        /// before the latest].
        from: Option<String>,
        /// A version or a file [default: latest].
        to: Option<String>,
    },
    /// Delete a subject, or one of its versions.
    Delete(Delete),
    /// Change the settings of a subject or of the whole registry. NAME= restores the default.
    Set(settings::Set),
}

#[derive(Clone, Debug, Args)]
struct Show {
    /// The subject, such as orders-value. Required unless you pass --id.
    #[arg(required_unless_present = "id", value_parser = Name::new())]
    subject: Option<String>,
    /// Show this version [default: the latest].
    #[arg(long, value_name = "N", value_parser = version)]
    version: Option<Version>,
    /// Show the schema with this ID.
    #[arg(long, value_name = "N", conflicts_with_all = ["subject", "version"])]
    id: Option<i32>,
    /// Include soft-deleted versions.
    #[arg(long)]
    deleted: bool,
    /// Print only the schema text, exactly as the registry stores it.
    #[arg(long)]
    raw: bool,
}

#[derive(Clone, Debug, Args)]
struct Proposal {
    /// The subject, such as orders-value.
    #[arg(value_parser = Name::new())]
    subject: String,
    /// The schema file, or - for standard input.
    file: PathBuf,
    /// The schema type: avro, protobuf or json [default: determined by the file extension .avsc, .proto or .json,
    /// otherwise the subject's type].
    #[arg(long = "type", value_name = "TYPE", value_parser = kind)]
    kind: Option<SchemaType>,
    /// A schema that this schema references as NAME. VERSION defaults to the latest version. May be repeated.
    #[arg(long, value_name = "NAME=SUBJECT[:VERSION]", value_parser = reference)]
    reference: Vec<(String, String, Version)>,
    /// Have the registry normalize the schema, so that an insignificant difference in order does not create a new
    /// version.
    #[arg(long)]
    normalize: bool,
}

#[derive(Clone, Debug, Args)]
struct Delete {
    /// The subject, such as orders-value.
    #[arg(value_parser = Name::new())]
    subject: String,
    /// Delete only this version: a number, or latest.
    #[arg(long, value_name = "N", value_parser = version)]
    version: Option<Version>,
    /// Also delete the schemas permanently. Records that use their IDs can then no longer be decoded.
    #[arg(long)]
    permanent: bool,
    /// Apply the change. Without --yes, the command only prints its plan.
    #[arg(long)]
    yes: bool,
}

/// `None` is the latest one.
type Version = Option<i32>;

type Ended = Result<ExitCode, CommandError>;

pub(super) fn run(args: &SchemaArgs) -> Ended {
    let server = &args.server;
    with_stack(|| {
        let registry = &args.registry.open(server)?;
        match &args.command {
            None => list::run(server, registry, "", false),
            Some(SchemaCommand::List { prefix, deleted }) => list::run(
                server,
                registry,
                prefix.as_deref().unwrap_or_default(),
                *deleted,
            ),
            Some(SchemaCommand::Show(show)) => show.run(server, registry),
            Some(SchemaCommand::Register(proposal)) => proposal.register(server, registry),
            Some(SchemaCommand::Check(proposal)) => proposal.check(server, registry),
            Some(SchemaCommand::Diff { subject, from, to }) => {
                compare(server, registry, subject, [from, to])
            }
            Some(SchemaCommand::Delete(delete)) => delete.run(server, registry),
            Some(SchemaCommand::Set(set)) => set.run(server, registry),
        }
    })
}

/// Prints lines whose names are escaped, or JSON.
fn print(server: &ServerArgs, lines: &str, json: Value) -> Ended {
    match server.json {
        true => terminal::print_json(json)?,
        false => terminal::print(lines)?,
    }
    Ok(ExitCode::SUCCESS)
}

impl Show {
    fn run(&self, server: &ServerArgs, registry: &Registry) -> Ended {
        let subject = self.subject.as_deref().unwrap_or_default();
        let stored = match self.id {
            Some(id) => registry.named(SchemaName::Id(id), None)?,
            None => registry.version(subject, self.version.flatten(), self.deleted)?,
        };
        if self.raw && !server.json {
            let text = with_line_feed(stored.schema);
            match io::stdout().is_terminal() {
                true => terminal::print(&text)?,
                false => terminal::draw(&text)?,
            }
            return Ok(ExitCode::SUCCESS);
        }
        let (id, kind) = (self.id.or(stored.id).unwrap_or(-1), stored.type_name());
        let mut json = json!({"id": id, "type": kind, "references": stored.references(), "schema": stored.schema});
        let head = if self.id.is_some() {
            let uses = registry.get(&format!(
                "/schemas/ids/{id}/versions?deleted={}",
                self.deleted
            ));
            let uses = optional(uses)?.unwrap_or_default();
            let each = uses.as_array().into_iter().flatten();
            let each = each.map(|it| {
                format!(
                    ", version {} of {}",
                    it["version"],
                    it["subject"].as_str().unwrap_or_default()
                )
            });
            let head = format!("id {id}: {kind}{}", String::from_iter(each));
            json["subjects"] = uses;
            head
        } else {
            let versions = registry.versions(subject, self.deleted)?;
            let (version, all) = (stored.version.unwrap_or(-1), listed(&versions));
            let mut head = format!("{subject}: version {version} (of {all}), id {id}, {kind}");
            for (name, value) in settings::NAMES
                .into_iter()
                .zip(settings::of(registry, Some(subject))?)
            {
                head.extend(value.iter().map(|value| format!(", {name} {value}")));
                json[name] = json!(value);
            }
            (json["subject"], json["version"], json["versions"]) =
                (json!(subject), json!(version), json!(versions));
            head
        };
        print(
            server,
            &format!("{}\n{}", escaped(&head), in_lines(&stored)),
            json,
        )
    }
}

impl Proposal {
    /// The body of the request.
    fn read(&self, registry: &Registry) -> Result<Value, CommandError> {
        let schema = read(&self.file)?;
        let kind = match self.kind.or(kind_of(&self.file)) {
            Some(kind) => kind,
            None => match optional(registry.version(&self.subject, None, false))? {
                Some(latest) => latest.kind()?,
                None => {
                    let why =
                        "the type of the schema is unknown: give --type avro, protobuf or json";
                    return Err(CommandError::Usage(why.to_owned()));
                }
            },
        };
        let mut body = json!({ "schema": schema });
        // Old registries know only Avro, and refuse the other fields.
        if kind != SchemaType::Avro {
            body["schemaType"] = json!(kind.name());
        }
        let resolved = self.reference.iter().map(|(name, subject, version)| {
            let stored = registry.version(&beside(&self.subject, subject), *version, false)?;
            Ok(json!({"name": name, "subject": subject, "version": stored.version}))
        });
        if !self.reference.is_empty() {
            body["references"] = resolved.collect::<Answer<_>>()?;
        }
        Ok(body)
    }

    fn post(&self, registry: &Registry, path: &str, body: &Value) -> Answer {
        let normalize = if self.normalize {
            "&normalize=true"
        } else {
            ""
        };
        let path = format!("{path}?verbose=true{normalize}");
        let answer = registry.ask(Method::POST, &path, Some(body));
        answer.map_err(|failure| match failure.about(&self.subject) {
            Failure::Refused {
                status,
                code: code @ 42201,
                why,
            } if self.kind.is_none() && body["schemaType"] == "JSON" => {
                let why = format!(
                    "{}. It was read as JSON Schema: for Avro, give --type avro",
                    why.trim_end_matches('.')
                );
                Failure::Refused { status, code, why }
            }
            other => other,
        })
    }

    fn register(&self, server: &ServerArgs, registry: &Registry) -> Ended {
        let (subject, body) = (&self.subject, self.read(registry)?);
        let look_up = || {
            optional(self.post(
                registry,
                &format!("/subjects/{}", percent_encoded(subject)),
                &body,
            ))
        };
        let before = look_up()?;
        let is_new = before.is_none();
        let mut stored = match before {
            Some(stored) => stored,
            None => self.post(registry, &versions_of(subject), &body)?,
        };
        // Most registries answer only with the id.
        if stored["version"].as_i64().is_none_or(|it| it < 1) {
            stored = look_up()?.unwrap_or(stored);
        }
        let (version, id) = (
            &stored["version"],
            stored["id"]
                .as_i64()
                .ok_or_else(|| unexpected("it contains no schema ID"))?,
        );
        let what = if is_new {
            "registered as"
        } else {
            "unchanged, the schema is already"
        };
        let place = version
            .as_i64()
            .map(|it| format!("version {it}, "))
            .unwrap_or_default();
        let json = json!({"subject": subject, "version": version, "id": id, "new": is_new});
        print(
            server,
            &format!("{}: {what} {place}id {id}\n", escaped(subject)),
            json,
        )
    }

    fn check(&self, server: &ServerArgs, registry: &Registry) -> Ended {
        let (subject, body) = (&self.subject, self.read(registry)?);
        let is_first = registry
            .versions(subject, false)
            .is_err_and(|it| matches!(it, Failure::Refused { code: 40401, .. }));
        // Only this route follows the subject's level, but old registries lack it.
        let path = format!("/compatibility{}", versions_of(subject));
        let answer = match self.post(registry, &path, &body) {
            Err(Failure::Refused {
                status: 404 | 405, ..
            }) => match is_first {
                true => json!({"is_compatible": true}),
                false => self.post(registry, &format!("{path}/latest"), &body)?,
            },
            answer => answer?,
        };
        let fits = answer["is_compatible"]
            .as_bool()
            .ok_or_else(|| unexpected("it has no is_compatible field"))?;
        let reasons = answer["messages"].as_array().into_iter().flatten();
        let reasons = Vec::from_iter(reasons.filter_map(Value::as_str).filter(|_| !fits));
        let verdict = match (fits, is_first) {
            (true, true) => "compatible, because the subject has no versions yet",
            (true, false) => "compatible",
            (false, _) => "not compatible",
        };
        let mut lines = format!("{}: {verdict}\n", escaped(subject));
        lines.extend(reasons.iter().map(|it| format!("  {}\n", escaped(it))));
        print(
            server,
            &lines,
            json!({"subject": subject, "compatible": fits, "reasons": reasons}),
        )?;
        Ok(ExitCode::from(u8::from(!fits)))
    }
}

fn compare(
    server: &ServerArgs,
    registry: &Registry,
    subject: &str,
    sides: [&Option<String>; 2],
) -> Ended {
    let is_file = |side: &str| version(side).is_err();
    let sides = match sides {
        [Some(from), Some(to)] => [from.clone(), to.clone()],
        [Some(file), None] if is_file(file) => ["latest".into(), file.clone()],
        [Some(from), None] => [from.clone(), "latest".into()],
        [None, _] => match registry.versions(subject, false)?[..] {
            [.., from, to] => [from, to].map(|it| it.to_string()),
            _ => {
                let why = format!("{subject} has only one version: give a file to compare it with");
                return Err(CommandError::Usage(why));
            }
        },
    };
    let load = |side: &String| {
        let (name, mut stored) = match version(side) {
            Ok(version) => {
                let stored = registry.version(subject, version, version.is_some())?;
                (
                    format!("{subject} version {}", stored.version.unwrap_or(-1)),
                    stored,
                )
            }
            // A file has no references of its own.
            Err(_) => {
                let other = sides.iter().find_map(|it| version(it).ok()).flatten();
                let mut stored = registry.version(subject, other, other.is_some())?;
                stored.schema = read(Path::new(side))?;
                (side.clone(), stored)
            }
        };
        // A registry prints each schema anew, so the layout of a file is no change.
        if sides.iter().any(|it| is_file(it))
            && let Ok(Ok(text)) = registry.parse(&stored).map(|it| it.0.text(false))
        {
            stored.schema = text;
        }
        Ok::<_, CommandError>((name, in_lines(&stored)))
    };
    let ((from, old), (to, new)) = (load(&sides[0])?, load(&sides[1])?);
    let lines = diff::lines(&old, &new);
    let each = lines
        .iter()
        .map(|it| json!({"kind": it.kind.name(), "old": it.old, "new": it.new, "text": it.text}));
    let changes = diff::text(&lines);
    let json = json!({"from": from, "to": to, "same": changes.is_empty(), "lines": each.collect::<Value>()});
    let (from, to) = (escaped(&from), escaped(&to));
    let text = match changes.is_empty() {
        true => format!("{from} and {to} are the same\n"),
        false => format!("--- {from}\n+++ {to}\n{changes}"),
    };
    print(server, &text, json)
}

impl Delete {
    fn run(&self, server: &ServerArgs, registry: &Registry) -> Ended {
        let subject = &self.subject;
        let mut path = format!("/subjects/{}", percent_encoded(subject));
        let live = optional(registry.versions(subject, false))?.unwrap_or_default();
        let known = registry.versions(subject, true)?;
        let mut versions = known.clone();
        if let Some(version) = self.version {
            // As everywhere, the latest version is not a deleted one.
            versions = Vec::from_iter(
                registry
                    .version(subject, version, version.is_some())?
                    .version,
            );
            path = format!(
                "{path}/versions/{}",
                versions
                    .first()
                    .ok_or_else(|| unexpected("it has no version"))?
            );
        }
        versions.retain(|it| self.permanent || live.contains(it));
        if versions.is_empty() {
            let why = format!(
                "{subject}: already soft-deleted. Use --permanent to also remove its schemas"
            );
            return Err(CommandError::Usage(why));
        }
        let has_live = versions.iter().any(|it| live.contains(it));
        let records = match self.permanent {
            true => "unreadable, unless another version has their id",
            false => "stay readable",
        };
        let plan = Table {
            columns: &["subject", "deleted_versions", "records"],
            rows: vec![vec![
                Cell::text(subject),
                Cell::Nodes(versions),
                Cell::text(records),
            ]],
        };
        if !server.is_confirmed(self.yes, &plan)? {
            return Ok(ExitCode::from(NOT_CONFIRMED));
        }
        // A registry removes only what is deleted already.
        let delete = |query: &str| {
            let deleted = registry.ask(Method::DELETE, &format!("{path}{query}"), None);
            deleted.map_err(|it| it.about(subject))
        };
        if has_live {
            // For a whole subject, the response lists the deleted versions, unless it was lost.
            let deleted = match delete("")? {
                Value::Null if self.version.is_none() => registry.soft_deleted_versions(subject)?,
                response => serde_json::from_value(response).unwrap_or_default(),
            };
            check_no_new_version(subject, &known, &deleted, "it was soft-deleted too")?;
        }
        if self.permanent {
            // This step cannot be undone, and a lost response may have hidden a version.
            if self.version.is_none() {
                let stored = optional(registry.versions(subject, true))?.unwrap_or_default();
                check_no_new_version(subject, &known, &stored, "nothing was deleted permanently")?;
            }
            delete("?permanent=true")?;
        }
        settings::warn_if_closed(registry, subject);
        Ok(ExitCode::SUCCESS)
    }
}

/// Deleting a subject also removes the versions that were registered after the user has seen the plan.
fn check_no_new_version(
    subject: &str,
    known: &[i32],
    found: &[i32],
    effect: &str,
) -> Result<(), CommandError> {
    match found.iter().find(|it| !known.contains(it)) {
        None => Ok(()),
        Some(new) => Err(CommandError::Usage(format!(
            "{subject}: version {new} was registered during the deletion, so {effect}"
        ))),
    }
}

/// The references and the text of a schema, for people.
fn in_lines(stored: &Stored) -> String {
    let line = |Reference {
                    name,
                    subject,
                    version,
                }: &Reference| {
        format!(
            "reference {}={}:{version}\n",
            escaped(name),
            escaped(subject)
        )
    };
    let text = stored.kind().unwrap_or_default().in_lines(&stored.schema);
    String::from_iter(stored.references().iter().map(line)) + &with_line_feed(text)
}

fn with_line_feed(text: String) -> String {
    if text.ends_with('\n') {
        text
    } else {
        text + "\n"
    }
}

/// Sorted numbers, such as `1-40, 42`.
fn listed(versions: &[i32]) -> String {
    let runs = versions
        .chunk_by(|a, b| a.checked_add(1) == Some(*b))
        .map(|run| match run {
            [first, .., last] => format!("{first}-{last}"),
            _ => run[0].to_string(),
        });
    Vec::from_iter(runs).join(", ")
}

fn read(file: &Path) -> Result<String, CommandError> {
    let read = match file == Path::new("-") {
        true => text::read(io::stdin()),
        false => File::open(file).and_then(text::read),
    };
    let failed = |why| CommandError::Usage(format!("cannot read {}: {why}", file.display()));
    Ok(read.map_err(failed)?.text)
}

fn kind_of(file: &Path) -> Option<SchemaType> {
    kind(file.extension()?.to_str()?).ok()
}

/// The kind of argument that cannot be parsed.
#[derive(Debug, Error)]
enum SchemaArgError {
    #[error("give avro, protobuf or json")]
    Type,
    #[error("give a number from 1, or latest")]
    Version,
    #[error("write NAME=SUBJECT or NAME=SUBJECT:VERSION")]
    Reference,
}

fn kind(text: &str) -> Result<SchemaType, SchemaArgError> {
    match text.to_lowercase().as_str() {
        "avro" | "avsc" => Ok(SchemaType::Avro),
        "protobuf" | "proto" => Ok(SchemaType::Protobuf),
        "json" | "jsonschema" => Ok(SchemaType::Json),
        _ => Err(SchemaArgError::Type),
    }
}

fn version(text: &str) -> Result<Version, SchemaArgError> {
    match text.parse() {
        Ok(number @ 1..) => Ok(Some(number)),
        _ if text == "latest" => Ok(None),
        _ => Err(SchemaArgError::Version),
    }
}

/// The name of a subject may have colons, too.
fn reference(text: &str) -> Result<(String, String, Version), SchemaArgError> {
    let parts = text
        .split_once('=')
        .filter(|it| !it.0.is_empty() && !it.1.is_empty());
    let (name, target) = parts.ok_or(SchemaArgError::Reference)?;
    let numbered = target
        .rsplit_once(':')
        .and_then(|it| Some((it.0, version(it.1).ok()?)));
    let (subject, version) = numbered.unwrap_or((target, None));
    Ok((name.to_owned(), subject.to_owned(), version))
}
