//! `ringlog serve`.

use std::env;
use std::net::SocketAddr;
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode};

use tracing_appender::non_blocking::{NonBlockingBuilder, WorkerGuard};
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::prelude::*;
use tracing_subscriber::{fmt, registry};

use super::{CliError, LogFormat, ServeArgs};
use crate::admin::web::ConsoleRoutes;
use crate::base::text::{escaped, escaped_json};
use crate::boot::images::{self, Duties};
use crate::boot::{self, BootConfig, BootError, Sequel, config, described_cluster, standby};
use crate::io::loggers;
use crate::io::memory;
use crate::io::terminal::LogLines;
use crate::io::topology::{self, CoreChoice, Placement};
use crate::limits::LOG_QUEUED_LINES_MAX;
use crate::metadata::config::BrokerConfig;
use crate::net::settings::Variables;

/// A single node sets this variable for its own restart as the controller of a cluster. Its value is the admin address.
const JOINS_CLUSTER: &str = "_RINGLOG_JOINS_CLUSTER";

/// The result of the command line, the environment and the settings file.
pub(super) struct Settled {
    pub config: BootConfig,
    /// True if the shards are to be pinned to their cores.
    pub is_pinned: bool,
    pub duties: Duties,
    /// The settings with which a single node would be the controller of a cluster, if other nodes may join it.
    as_voter: Option<BrokerConfig>,
}

/// Runs the broker until it shuts down.
pub(super) fn serve(args: ServeArgs, console: ConsoleRoutes) -> Result<ExitCode, CliError> {
    memory::spare_huge_pages();
    memory::delay_release();
    let log = start_logging(&args.log_level, args.log_format)?;
    end_at_panic();
    let Settled {
        config,
        is_pinned,
        duties,
        as_voter,
    } = settle_placed(args)?;
    duties.prepare(&config.broker)?;
    let served = boot::run_placed(config, is_pinned, &duties, as_voter, console);
    if let Some(advice) = served.as_ref().err().and_then(|it| duties.advice(it)) {
        tracing::error!("{advice}");
    }
    match served? {
        Sequel::Exit => Ok(ExitCode::SUCCESS),
        Sequel::JoinCluster { admin } => {
            // This writes the queued lines.
            drop(log);
            Err(CliError::Restart(restart_in_cluster(admin)))
        }
    }
}

/// Replaces the program of this process by a new start, so that supervisors see the same process id. Returns only on failure.
fn restart_in_cluster(admin: SocketAddr) -> std::io::Error {
    // A package upgrade may have removed the file. The link in /proc still works then, but changes the name of the process.
    let program = env::current_exe().ok().filter(|it| it.exists());
    let mut command = Command::new(program.unwrap_or_else(|| "/proc/self/exe".into()));
    let mut arguments = env::args_os();
    if let Some(name) = arguments.next() {
        command.arg0(name);
    }
    command
        .args(arguments)
        .env(JOINS_CLUSTER, admin.to_string())
        .exec()
}

/// Ends the process if any thread panics, as in a release build. Otherwise the broker would go on without one of its
/// cores, and clients would wait for it forever.
fn end_at_panic() {
    let report = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        report(panic);
        std::process::abort();
    }));
}

/// Combines the command line, the environment and the settings file.
pub(super) fn settle(args: ServeArgs) -> Result<BootConfig, BootError> {
    settle_placed(args).map(|it| it.config)
}

/// The same, with what a start needs besides the settings.
pub(super) fn settle_placed(args: ServeArgs) -> Result<Settled, BootError> {
    let choice = match &args.cores {
        Some(text) => CoreChoice::parse(text)?,
        None => CoreChoice::All,
    };
    let Placement {
        mut cores,
        is_pinned,
    } = topology::place(&choice)?;
    let mut flags = config::Flags {
        config: args.config,
        data_dir: args.data_dir,
        listen: args.listen,
        advertise: args.advertise,
        variables: Variables::of_process(),
        shards: Some(cores.len()),
        ..config::Flags::default()
    };
    let duties = images::adapt(flags.variables.to_vec(), &mut flags)?;
    flags.variables.export();
    let variables = flags.environment.variables.iter();
    let mut variables: Vec<&str> = variables.map(|it| it.variable.as_str()).collect();
    variables.dedup();
    if !variables.is_empty() {
        tracing::info!(
            variables = variables.join(" "),
            "using settings from environment variables"
        );
    }
    let resolved = config::read(&flags)?;
    let mut loaded = config::parse(resolved.clone(), &flags).map_err(|it| duties.explain(it))?;
    let admin = env::var(JOINS_CLUSTER).ok();
    let mut as_voter = load_as_voter(&mut loaded, resolved.clone(), &flags);
    if let Some(joined) = as_voter.take_if(|it| admin.is_some() || standby::has_other_nodes(&it.0))
    {
        loaded = joined;
    } else if let Some(described) = described_cluster::settings(&loaded.0, resolved, &flags)? {
        (loaded, as_voter) = (described, None);
    }
    let (broker, warnings) = loaded;
    if is_pinned && !matches!(choice, CoreChoice::These(_)) {
        // A light load gathers on the first shard, so brokers that share a host need different cores for it.
        let first = (i64::from(broker.node_id.0) - 1).rem_euclid(cores.len() as i64);
        cores.rotate_left(first as usize);
    }
    let config = BootConfig {
        broker,
        warnings,
        cores,
        admin: admin.unwrap_or(args.admin),
    };
    Ok(Settled {
        config,
        is_pinned,
        duties,
        as_voter: as_voter.map(|it| it.0),
    })
}

/// Parses the settings of a single node again, this time for a controller in a cluster. Returns `None` if it must stay a single node.
fn load_as_voter(
    (single, warnings): &mut (BrokerConfig, Vec<String>),
    resolved: config::Resolved,
    flags: &config::Flags,
) -> Option<(BrokerConfig, Vec<String>)> {
    let may_have_others = single.offers_controller() || single.uncertain_controller().is_some();
    // The restart as a controller reads the file again, which is impossible for a pipe.
    if !may_have_others || flags.config.as_ref().is_some_and(|it| !it.is_file()) {
        return None;
    }
    let loaded = config::parse_as_controller(resolved, flags).inspect_err(|why| {
        warnings.push(format!(
            "no other node can join this one, because a cluster's controller cannot have these settings: {why}. To keep a single \
             node without this warning, set ringlog.quorum.enable=false"
        ));
    });
    loaded.ok()
}

/// Logs to stderr from a separate thread. If the pipe is full, it drops lines instead of blocking a shard.
fn start_logging(level: &str, format: LogFormat) -> Result<WorkerGuard, CliError> {
    let wrong = || CliError::LogLevel(level.to_owned());
    // The filter would read any single word as the name of a module, and log nothing else.
    let is_known = |part: &str| part.contains('=') || part.trim().parse::<LevelFilter>().is_ok();
    if !level.split(',').all(is_known) {
        return Err(wrong());
    }
    let filter: Targets = level.parse().map_err(|_| wrong())?;
    let out = std::io::stderr();
    let escape = match format {
        LogFormat::Text => escaped,
        LogFormat::Json => escaped_json,
    };
    let (writer, guard) = NonBlockingBuilder::default()
        .lossy(true)
        .buffered_lines_limit(LOG_QUEUED_LINES_MAX)
        .finish(LogLines { out, escape });
    let lines = fmt::layer().with_writer(writer).with_ansi(false);
    let lines = match format {
        LogFormat::Text => lines.boxed(),
        LogFormat::Json => lines.json().flatten_event(true).boxed(),
    };
    registry().with(loggers::start(filter)).with(lines).init();
    Ok(guard)
}
