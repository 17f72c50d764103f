//! `ringlog serve`.

use std::process::ExitCode;

use tracing_appender::non_blocking::{NonBlockingBuilder, WorkerGuard};
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::prelude::*;
use tracing_subscriber::{fmt, registry};

use super::{CliError, LogFormat, ServeArgs};
use crate::admin::web::ConsoleRoutes;
use crate::base::text::{escaped, escaped_json};
use crate::boot::images::{self, Duties};
use crate::boot::{self, BootConfig, BootError, config};
use crate::io::loggers;
use crate::io::memory;
use crate::io::terminal::LogLines;
use crate::io::topology::{self, CoreChoice, Placement};
use crate::limits::LOG_QUEUED_LINES_MAX;
use crate::net::settings::Variables;

/// Runs the broker until it shuts down.
pub(super) fn serve(args: ServeArgs, console: ConsoleRoutes) -> Result<ExitCode, CliError> {
    memory::spare_huge_pages();
    let _flushed_at_the_end = start_logging(&args.log_level, args.log_format)?;
    end_at_panic();
    let (config, is_pinned, duties) = settle_placed(args)?;
    let served = duties.add_users(&config.broker);
    let served = served.and_then(|()| boot::run_placed(config, is_pinned, &duties, console));
    if let Some(advice) = served.as_ref().err().and_then(images::advice) {
        tracing::error!("{advice}");
    }
    served?;
    Ok(ExitCode::SUCCESS)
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
    settle_placed(args).map(|(config, ..)| config)
}

/// The same, with true if the shards are to be pinned to their cores, and with the duties of an image.
pub(super) fn settle_placed(args: ServeArgs) -> Result<(BootConfig, bool, Duties), BootError> {
    let choice = match &args.cores {
        Some(text) => CoreChoice::parse(text)?,
        None => CoreChoice::All,
    };
    let Placement { cores, is_pinned } = topology::place(&choice)?;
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
            "the environment has settings"
        );
    }
    let (broker, warnings) = config::load(&flags)?;
    let config = BootConfig {
        broker,
        warnings,
        cores,
        admin: args.admin,
    };
    Ok((config, is_pinned, duties))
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
