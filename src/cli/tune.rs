//! `ringlog tune`.

use std::io;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::builder::PossibleValuesParser;
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use super::{CliError, ServeArgs, check, serve};
use crate::boot::BootError;
use crate::io::terminal;
use crate::io::topology::{CoreChoice, choose_among};
use crate::tools::advice::journal::Journal;
use crate::tools::advice::steps::{Kind, STEPS, Step};
use crate::tools::advice::{Change, Finding, Host, Site};
use crate::tools::commands::{CommandError, NOT_CONFIRMED};

/// The changes of one step that the text lists, besides those that failed. A step may have several for each core.
const LINES_PER_STEP: usize = 4;

#[derive(Clone, Debug, Args)]
pub(super) struct TuneArgs {
    #[command(subcommand)]
    command: Option<TuneCommand>,
    /// Apply only these steps. A risky step is applied only if you name it [default: all safe steps].
    #[arg(value_name = "STEP", value_parser = PossibleValuesParser::new(STEPS.iter().map(|it| it.name)))]
    steps: Vec<String>,
    /// Apply the changes. Without --yes, the command only prints its plan.
    #[arg(long, global = true)]
    yes: bool,
    /// The broker's server.properties, used to find its data directories.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// The broker's data directory, or several separated by commas [default: ./ringlog-data].
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// The cores that the broker uses, as in `ringlog serve --cores` [default: all online cores].
    #[arg(long, value_name = "N|LIST", env = "RINGLOG_CORES")]
    cores: Option<String>,
    /// The network interface that clients use [default: the interface of the default route].
    #[arg(long, value_name = "NAME")]
    nic: Option<String>,
    /// Use this directory as the root instead of /, both for files and for the programs that the command runs.
    #[arg(long, value_name = "DIR", default_value = "/", global = true)]
    root: PathBuf,
    /// Print JSON.
    #[arg(long, global = true)]
    json: bool,
}

#[derive(Clone, Debug, Subcommand)]
enum TuneCommand {
    /// Restore all values that `ringlog tune` has changed since the host started.
    Undo,
}

/// A change, with its result if it was tried.
type Row = (Change, Option<io::Result<()>>);

pub(super) fn tune(args: &TuneArgs) -> Result<ExitCode, CliError> {
    let host = Host {
        root: args.root.clone(),
    };
    let (text, code) = match (&args.command, args.steps.is_empty()) {
        (None, _) => apply(args, &host)?,
        (Some(TuneCommand::Undo), true) => undo(args, &host)?,
        (Some(TuneCommand::Undo), false) => {
            return Err(usage(
                "undo reverts all steps, so it does not accept step names".to_owned(),
            ));
        }
    };
    let printed = match args.json {
        true => terminal::print_json(text.trim_end()),
        false => terminal::print(&text),
    };
    printed.map_err(CommandError::from)?;
    Ok(ExitCode::from(code))
}

fn usage(why: String) -> CliError {
    CommandError::Usage(why).into()
}

fn apply(args: &TuneArgs, host: &Host) -> Result<(String, u8), CliError> {
    if let Some(name) = args.nic.as_ref().filter(|it| !host.has_interface(it)) {
        return Err(usage(format!("--nic {name}: no such interface")));
    }
    let config = serve::settle(ServeArgs {
        config: args.config.clone(),
        data_dir: args.data_dir.clone(),
        ..ServeArgs::default()
    })?;
    let choice = args
        .cores
        .as_deref()
        .map_or(Ok(CoreChoice::All), CoreChoice::parse);
    let cores = choice
        .and_then(|it| choose_among(&it, host.cores()))
        .map_err(BootError::from)?;
    // The lock comes before the plan, so that the plan has no value that another run is changing.
    let journal = args.yes.then(|| Journal::open(host)).transpose()?;
    let site = Site::new(host, &cores, &check::data_dirs(&config), args.nic.clone());
    let is_named = |step: &Step| args.steps.iter().any(|name| name == step.name);
    let is_chosen = |it: &Change| it.step.kind == Kind::Safe || is_named(it.step);
    let steps = STEPS
        .iter()
        .filter(|it| args.steps.is_empty() || is_named(it));
    let (chosen, others): (Vec<_>, Vec<_>) =
        steps.flat_map(|it| site.changes(it)).partition(is_chosen);
    let results = journal
        .map(|mut it| it.apply(&chosen))
        .transpose()?
        .unwrap_or_default();
    let (code, verdict) = match (chosen.is_empty(), args.yes) {
        (true, _) if others.is_empty() => (0, "No step has anything to change."),
        (true, _) => (0, "No safe step has anything to change."),
        (false, false) => (NOT_CONFIRMED, "Nothing was changed. Add --yes to do this."),
        _ if results.iter().any(Result::is_err) => (
            1,
            "Some changes failed. `ringlog tune undo` reverts the others.",
        ),
        _ => (
            0,
            "Done. The changes last until `ringlog tune undo`, or until a reboot.",
        ),
    };
    let hint = if others.is_empty() {
        ""
    } else {
        " A risky step needs its name: ringlog tune STEP --yes"
    };
    let mut results = results.into_iter();
    let rows: Vec<Row> = chosen
        .into_iter()
        .chain(others)
        .map(|it| (it, results.next()))
        .collect();
    let by_hand = site.unfixable();
    Ok(match args.json {
        true => {
            let changes: Value = rows.iter().map(object).collect();
            (
                format!("{}\n", json!({ "changes": changes, "by_hand": by_hand })),
                code,
            )
        }
        false => (format!("{}{verdict}{hint}\n", text(&rows, &by_hand)), code),
    })
}

fn text(rows: &[Row], by_hand: &[Finding]) -> String {
    let mut text = String::new();
    for rows in rows.chunk_by(|a, b| a.0.step.name == b.0.step.name) {
        let Step {
            name,
            kind,
            cost,
            fixes,
            risk,
            ..
        } = rows[0].0.step;
        let kind = if *kind == Kind::Safe { "safe" } else { "risky" };
        text += &format!(
            "{name}: {kind}, {} gain\n  fixes: {fixes}\n  risk:  {risk}\n",
            cost.name()
        );
        let mut omitted = 0;
        for (
            at,
            (
                Change {
                    setting,
                    before,
                    after,
                    ..
                },
                result,
            ),
        ) in rows.iter().enumerate()
        {
            match result {
                Some(Err(why)) => {
                    text += &format!("  FAILED {setting}: {before} -> {after}: {why}\n")
                }
                _ if at >= LINES_PER_STEP => omitted += 1,
                Some(Ok(())) => text += &format!("  done:  {setting}: {before} -> {after}\n"),
                None => text += &format!("  plan:  {setting}: {before} -> {after}\n"),
            }
        }
        if omitted > 0 {
            text += &format!("         and {omitted} more, which --json lists\n");
        }
        text.push('\n');
    }
    for Finding {
        is,
        should_be,
        costs,
        ..
    } in by_hand
    {
        text += &format!("by hand: {is}, should be {should_be}: {costs}\n");
    }
    text
}

fn object((change, result): &Row) -> Value {
    json!({
        "step": change.step.name,
        "safe": change.step.kind == Kind::Safe,
        "gain": change.step.cost,
        "fixes": change.step.fixes,
        "risk": change.step.risk,
        "setting": change.setting.to_string(),
        "before": change.before,
        "after": change.after,
        "done": matches!(result, Some(Ok(()))),
        "error": result.as_ref().and_then(error),
    })
}

fn error(result: &io::Result<()>) -> Option<String> {
    result.as_ref().err().map(ToString::to_string)
}

fn undo(args: &TuneArgs, host: &Host) -> Result<(String, u8), CliError> {
    let results = Journal::open(host)?.undo()?;
    let (mut text, mut objects) = (String::new(), Vec::new());
    for (entry, result) in &results {
        let (setting, value) = (entry.setting.to_string(), &entry.before);
        text += &match result {
            Ok(()) => format!("restored {setting}: {value}\n"),
            Err(why) => format!("FAILED {setting}: {value}: {why}. The next undo tries again.\n"),
        };
        objects.push(json!({ "setting": setting, "value": value, "error": error(result) }));
    }
    if args.json {
        text = format!("{}\n", Value::from(objects));
    } else if results.is_empty() {
        text += "Nothing to undo.\n";
    }
    Ok((text, u8::from(results.iter().any(|(_, it)| it.is_err()))))
}
