//! `ringlog schema list`.

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;

use ringlog_http::client::percent_encoded;

use super::settings;
use crate::commands::registry::{
    Answer, Failure, Registry, Stored, for_each, optional, unexpected,
};
use crate::commands::table::{Cell, Table};
use crate::commands::{CommandError, ServerArgs};
use crate::io::terminal;

/// No route lists the settings of subjects, so each takes a request.
const WITH_SETTINGS_MAX: usize = 500;

pub(super) fn run(
    server: &ServerArgs,
    registry: &Registry,
    prefix: &str,
    with_deleted: bool,
) -> Result<ExitCode, CommandError> {
    let query = |deleted: bool| match prefix {
        "" => format!("deleted={deleted}"),
        _ => format!(
            "deleted={deleted}&subjectPrefix={}",
            percent_encoded(prefix)
        ),
    };
    let names = |deleted| {
        let names = registry.get(&format!("/subjects?{}", query(deleted)))?;
        let mut names: BTreeSet<String> = serde_json::from_value(names).map_err(unexpected)?;
        // Some registries ignore the prefix. One that names a context is left to them.
        names.retain(|it| it.starts_with(prefix) || prefix.starts_with(':'));
        Answer::Ok(names)
    };
    let live = names(false)?;
    let mut all = latest(registry, &live, &query(false), false)?;
    if with_deleted {
        all.extend(latest(
            registry,
            &(&names(true)? - &live),
            &query(true),
            true,
        )?);
    }
    let all = Vec::from_iter(all);
    let configs = if all.len() <= WITH_SETTINGS_MAX {
        let global = settings::config(registry, None)?;
        for_each(&all, |(name, _)| {
            let [level, validation] = settings::config(registry, Some(name))?;
            Ok([level.or(global[0].clone()), validation])
        })?
    } else {
        terminal::note(format!(
            "Settings are shown only for lists of up to {WITH_SETTINGS_MAX} subjects. Use `ringlog schema list PREFIX` to narrow the list."
        ));
        vec![[None, None]; all.len()]
    };
    let row = |((name, stored), config): (&(String, Option<Stored>), [Option<String>; 2])| {
        let number = |of: fn(&Stored) -> Option<i32>| {
            stored
                .as_ref()
                .and_then(of)
                .map_or(Cell::None, |it| Cell::Id(it.into()))
        };
        let kind = stored
            .as_ref()
            .map_or(Cell::None, |it| Cell::text(it.type_name()));
        let [level, validation] = config.map(|it| it.map_or(Cell::None, Cell::Text));
        let state = if live.contains(name) {
            Cell::None
        } else {
            Cell::text("deleted")
        };
        vec![
            Cell::text(name),
            kind,
            number(|it| it.version),
            number(|it| it.id),
            level,
            validation,
            state,
        ]
    };
    let table = Table {
        columns: &[
            "subject",
            "type",
            "version",
            "id",
            "compatibility",
            "validation",
            "state",
        ],
        rows: all.iter().zip(configs).map(row).collect(),
    };
    server.show(&server.sparse(table, &["compatibility", "validation", "state"]))
}

/// The latest version of each subject. A registry may lack the list of schemas, cut it into pages, or ignore its parameters.
fn latest(
    registry: &Registry,
    names: &BTreeSet<String>,
    query: &str,
    deleted: bool,
) -> Answer<BTreeMap<String, Option<Stored>>> {
    let (mut found, mut offset) = (BTreeMap::<String, Stored>::new(), 0);
    while names.iter().any(|it| !found.contains_key(it)) {
        let page = match registry.get(&format!("/schemas?latestOnly=true&{query}&offset={offset}"))
        {
            Err(Failure::Refused { .. }) => break,
            page => serde_json::from_value::<Vec<Stored>>(page?).unwrap_or_default(),
        };
        let (before, count) = (found.len(), page.len());
        let named = page.into_iter().filter_map(|it| {
            let schema = String::new();
            Some((it.subject.clone()?, Stored { schema, ..it }))
        });
        let page = BTreeMap::from_iter(named);
        // It has several versions of a subject, and may end before the latest one.
        if page.len() < count {
            break;
        }
        found.extend(page);
        offset += count;
        if found.len() == before {
            break;
        }
    }
    let missing = Vec::from_iter(names.iter().filter(|it| !found.contains_key(*it)));
    let asked = for_each(&missing, |name| {
        optional(registry.version(name, None, deleted))
    })?;
    found.extend(
        missing
            .into_iter()
            .zip(asked)
            .filter_map(|(name, it)| Some((name.clone(), it?))),
    );
    Ok(names
        .iter()
        .map(|it| (it.clone(), found.remove(it)))
        .collect())
}
