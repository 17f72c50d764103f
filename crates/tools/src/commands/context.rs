//! `ringlog context`: names for clusters, for `--on NAME`.
//!
//! No name is ever the current one. So a command reaches a named cluster only if its own line says so.

use std::collections::BTreeMap;
use std::os::unix::fs::DirBuilderExt;
use std::path::{PathBuf, absolute};
use std::process::ExitCode;
use std::{env, fs, io};

use clap::{Args, Subcommand};
use serde::{Deserialize, Serialize};

use super::table::{Cell, Table};
use super::{CommandError, ServerArgs, login};
use crate::base::text;
use crate::io::files;

#[derive(Clone, Debug, Args)]
pub struct ContextArgs {
    #[command(subcommand)]
    command: Option<ContextCommand>,
    /// Print JSON.
    #[arg(long, global = true)]
    json: bool,
}

#[derive(Clone, Debug, Subcommand)]
enum ContextCommand {
    /// List the saved contexts (the default).
    List,
    /// Save the addresses of a cluster under a name, or update a saved context.
    Set {
        /// The context name, for use with --on.
        name: String,
        #[command(flatten)]
        context: Context,
    },
    /// Remove a saved context.
    Remove {
        /// The context name.
        name: String,
    },
}

/// The way to a cluster.
#[derive(Clone, PartialEq, Eq, Debug, Args, Serialize, Deserialize)]
pub(crate) struct Context {
    /// Broker addresses, separated by commas.
    #[arg(short, long, alias = "bootstrap-server", value_name = "HOST:PORT")]
    pub server: String,
    /// A file with TLS and authentication settings. Only its path is stored.
    #[arg(long, value_name = "FILE")]
    pub command_config: Option<PathBuf>,
}

type Contexts = BTreeMap<String, Context>;

impl Context {
    /// The cluster that a command is for. With `--on`, the environment does not count: its password is for another one.
    pub(crate) fn of(args: &ServerArgs) -> Result<Context, CommandError> {
        let variable = |name| env::var(name).ok().filter(|it| !it.is_empty());
        let mut context = match (&args.on, args.server.clone()) {
            (Some(_), Some(_)) => {
                let why = "--on and --server both name a cluster: give one of them";
                return Err(CommandError::Usage(why.to_owned()));
            }
            (Some(name), None) => read()?.remove(name).ok_or_else(|| unknown(name))?,
            (None, server) => Context {
                server: server
                    .or_else(|| variable("RINGLOG_SERVER"))
                    .unwrap_or_else(|| "127.0.0.1:9092".to_owned()),
                command_config: variable("RINGLOG_COMMAND_CONFIG").map(PathBuf::from),
            },
        };
        context.command_config = args.command_config.clone().or(context.command_config);
        Ok(context)
    }
}

pub(crate) fn run(args: &ContextArgs) -> Result<ExitCode, CommandError> {
    let mut contexts = read()?;
    match &args.command {
        None | Some(ContextCommand::List) => {}
        Some(ContextCommand::Set { name, context }) => {
            let mut context = context.clone();
            if let Some(file) = &mut context.command_config {
                login::check(file).map_err(CommandError::usage)?;
                *file = absolute(&file)?;
            }
            contexts.insert(name.clone(), context);
            write(&contexts)?;
        }
        Some(ContextCommand::Remove { name }) => {
            contexts.remove(name).ok_or_else(|| unknown(name))?;
            write(&contexts)?;
        }
    }
    let row = |(name, context): (&String, &Context)| {
        let file = context.command_config.as_ref();
        let file = file.map_or(Cell::None, |it| Cell::text(it.display()));
        vec![Cell::text(name), Cell::text(&context.server), file]
    };
    let table = Table {
        columns: &["name", "server", "command_config"],
        rows: contexts.iter().map(row).collect(),
    };
    table.print(args.json)?;
    Ok(ExitCode::SUCCESS)
}

fn unknown(name: &str) -> CommandError {
    CommandError::Usage(format!(
        "there is no context named {name}: add it with `ringlog context set {name} --server HOST:PORT`"
    ))
}

fn path() -> Result<PathBuf, CommandError> {
    let variable = |name| {
        env::var_os(name)
            .map(PathBuf::from)
            .filter(|it| it.is_absolute())
    };
    let folder = variable("XDG_CONFIG_HOME").or_else(|| Some(variable("HOME")?.join(".config")));
    let why = "cannot locate the file of saved contexts: set HOME or XDG_CONFIG_HOME";
    Ok(folder
        .ok_or_else(|| CommandError::Usage(why.to_owned()))?
        .join("ringlog/contexts.json"))
}

fn read() -> Result<Contexts, CommandError> {
    let path = path()?;
    let read = match fs::File::open(&path).and_then(text::read) {
        Err(why) if why.kind() == io::ErrorKind::NotFound => Ok(Contexts::new()),
        read => read.and_then(|it| Ok(serde_json::from_str(&it.text)?)),
    };
    read.map_err(|why| CommandError::Usage(format!("cannot read {}: {why}", path.display())))
}

fn write(contexts: &Contexts) -> Result<(), CommandError> {
    let path = path()?;
    let write = || {
        // The file says where the logins are.
        let mut folder = fs::DirBuilder::new();
        let folder = folder.recursive(true).mode(0o700);
        path.parent()
            .map_or(Ok(()), |parent| folder.create(parent))?;
        files::replace(&path, &serde_json::to_vec_pretty(contexts)?)?;
        files::close_to_others(&path)
    };
    write().map_err(|why| CommandError::Usage(format!("cannot write {}: {why}", path.display())))
}
