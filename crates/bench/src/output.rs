//! The output of a run: progress lines, then a table or JSON, and an HTML page on request.

use std::fs;
use std::io::{self, Stderr, Write};
use std::path::PathBuf;

use clap::Args;
use thiserror::Error;

use super::json::{json, second};
use super::outcome::{Outcome, Progress};
use super::progress::ProgressLines;
use super::report;
use super::table::table;
use super::usage::{UsageError, UsageWatch};
use crate::base::text::{escaped_json, escaped_lines};
use crate::io::terminal;

/// The form of the output, and the process to watch.
#[derive(Clone, Debug, Default, Args)]
pub struct OutputArgs {
    /// Print one JSON object instead of the table.
    #[arg(long)]
    pub json: bool,
    /// Print a line of JSON every second during the run, before the final result.
    #[arg(long, requires = "json")]
    pub live: bool,
    /// Write an HTML page with charts into this directory, as MODE.html.
    #[arg(long, value_name = "DIR")]
    pub report: Option<PathBuf>,
    /// Report the CPU, memory, context switches and disk usage of this broker process during the measurement. The
    /// broker must run on this host.
    #[arg(long, value_name = "PID")]
    pub broker_pid: Option<u32>,
}

/// The reasons why a result cannot be shown.
#[derive(Debug, Error)]
pub enum OutputError {
    /// The broker's process cannot be watched.
    #[error(transparent)]
    Usage(#[from] UsageError),
    /// The page cannot be written.
    #[error("--report {}: {error}", directory.display())]
    Report {
        directory: PathBuf,
        error: io::Error,
    },
    /// The output was closed.
    #[error("cannot print the result: {0}")]
    Print(io::Error),
}

/// The output of one run.
#[derive(Debug)]
pub struct Output {
    args: OutputArgs,
    lines: ProgressLines<Stderr>,
    watch: Option<UsageWatch>,
}

impl Output {
    /// Prepares the output. Call it before the run, so that errors in the options appear at once.
    pub fn new(args: OutputArgs) -> Result<Output, OutputError> {
        // Check this now, because the page is written last. Otherwise a long run could be in vain.
        if let Some(directory) = &args.report {
            fs::create_dir_all(directory).map_err(|error| OutputError::Report {
                directory: directory.clone(),
                error,
            })?;
        }
        let watch = args.broker_pid.map(UsageWatch::new).transpose()?;
        Ok(Output {
            args,
            lines: ProgressLines::new(io::stderr()),
            watch,
        })
    }

    /// Handles a progress event of the run.
    pub fn hear(&mut self, progress: &Progress<'_>) {
        if let Some(watch) = &mut self.watch {
            watch.hear(progress);
        }
        match progress {
            // If the output is closed, the end of the run says so.
            Progress::Interval(interval) if self.args.live => {
                drop(writeln!(io::stdout(), "{}", second(interval)));
            }
            _ => self.lines.hear(progress),
        }
    }

    /// Prints the result to stdout, and writes the page.
    pub fn end(self, mut outcome: Outcome) -> Result<(), OutputError> {
        outcome.usage = self.watch.map(UsageWatch::usage).transpose()?;
        let text = match self.args.json {
            true => escaped_json(&json(&outcome)).into_owned() + "\n",
            false => escaped_lines(&table(&outcome)).into_owned(),
        };
        let mut out = io::stdout().lock();
        let printed = out.write_all(text.as_bytes()).and_then(|()| out.flush());
        printed.map_err(OutputError::Print)?;
        self.args
            .report
            .map_or(Ok(()), |directory| draw(&outcome, directory))
    }
}

fn draw(outcome: &Outcome, directory: PathBuf) -> Result<(), OutputError> {
    let written = report::write(outcome, &directory);
    let path = written.map_err(|error| OutputError::Report { directory, error })?;
    terminal::note(format!("report: {}", path.display()));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample;

    #[test]
    fn a_page_that_cannot_be_written_is_said() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let error = draw(&sample::outcome(), file.path().to_owned());
        let told = error.unwrap_err().to_string();
        assert!(told.starts_with("--report /"), "{told}");
    }

    #[test]
    fn a_process_that_cannot_be_watched_is_said_before_the_run() {
        let args = OutputArgs {
            broker_pid: Some(1 << 22),
            ..OutputArgs::default()
        };
        assert!(matches!(
            Output::new(args),
            Err(OutputError::Usage(UsageError::Gone { .. }))
        ));
    }
}
