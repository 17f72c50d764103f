//! `ringlog debug bundle`: one text file with the facts for a bug report.
//!
//! It is text, so that its owner can read it before anyone else does. It has no segments and no files with settings: the
//! settings come from the broker, which hides passwords. A part that fails says so, because the broker may be down.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use clap::{Args, Subcommand};
use ringlog_client::values;

use crate::admin::AdminArgs;
use crate::base::text::escaped_lines;
use crate::commands::{CommandError, login};
use crate::io::terminal;

/// The end of the log that a bundle has.
const LOG_BYTES_MAX: u64 = 4 << 20;

/// The commands that describe the cluster.
const QUESTIONS: [&[&str]; 4] = [&["status"], &["config", "show"], &["topic"], &["group"]];

/// The kernel's files that describe the host.
const HOST_FILES: [&str; 9] = [
    "/etc/os-release",
    "/proc/version",
    "/proc/loadavg",
    "/proc/pressure/cpu",
    "/proc/pressure/io",
    "/proc/pressure/memory",
    "/proc/meminfo",
    "/proc/diskstats",
    "/proc/net/sockstat",
];

#[derive(Clone, Debug, Subcommand)]
pub enum DebugCommand {
    /// Write diagnostics for a bug report to a text file.
    ///
    /// Run this command on the broker's host. The file contains no passwords or records.
    Bundle(BundleArgs),
}

#[derive(Clone, Debug, Args)]
pub struct BundleArgs {
    /// The address at which clients connect to the broker.
    #[arg(
        short,
        long,
        value_name = "HOST:PORT",
        default_value = "127.0.0.1:9092",
        env = "RINGLOG_SERVER"
    )]
    server: String,
    /// A file with TLS and authentication settings, in the format that Kafka's tools use. The file is not copied into
    /// the bundle.
    #[arg(long, value_name = "FILE", env = "RINGLOG_COMMAND_CONFIG")]
    command_config: Option<PathBuf>,
    #[command(flatten)]
    admin: AdminArgs,
    /// The broker's server.properties, used to run `ringlog check`. The file is not copied into the bundle.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// The broker's log file [default: the systemd journal of the ringlog unit].
    #[arg(long, value_name = "FILE")]
    log: Option<PathBuf>,
    /// The file to create [default: ringlog-bundle-TIME.txt].
    #[arg(short, long, value_name = "FILE")]
    output: Option<PathBuf>,
}

/// Runs the command, and returns the released error type.
pub fn debug(command: &DebugCommand) -> Result<ExitCode, ringlog_client::compat::CommandError> {
    Ok(run(command)?)
}

#[doc(hidden)]
pub fn run(DebugCommand::Bundle(args): &DebugCommand) -> Result<ExitCode, CommandError> {
    let now = values::date(values::now_ms());
    let named = || format!("ringlog-bundle-{}.txt", now.replace([':', ' '], "-")).into();
    let path = args.output.clone().unwrap_or_else(named);
    let failed =
        |why: io::Error| CommandError::Usage(format!("cannot write {}: {why}", path.display()));
    let mut options = OpenOptions::new();
    let file = options.write(true).create_new(true).mode(0o600).open(&path);
    let written = file.and_then(|mut file| write_bundle(args, &now, &mut file));
    written.map_err(failed)?;
    terminal::print_line(format!(
        "Wrote {}. Read it before you share it: it has the names of hosts, topics, groups and users.",
        path.display()
    ))?;
    Ok(ExitCode::SUCCESS)
}

fn write_bundle(args: &BundleArgs, now: &str, file: &mut File) -> io::Result<()> {
    writeln!(
        file,
        "ringlog {}, bundle of {now}",
        env!("CARGO_PKG_VERSION")
    )?;
    let mut add = |title: &str, text: io::Result<String>| {
        let text = text.unwrap_or_else(|why| format!("not available: {why}"));
        writeln!(file, "\n==== {title}\n{}", escaped_lines(text.trim_end()))
    };
    // The questions may wait for a cluster in trouble, and these readings should show the moment of the call.
    let (host, metrics) = (HOST_FILES.map(fs::read_to_string), metrics(args));
    let ringlog = std::env::current_exe()?;
    for question in QUESTIONS {
        let mut command = Command::new(&ringlog);
        command.args(question).args(["--server", &args.server]);
        if let Some(path) = &args.command_config {
            command.arg("--command-config").arg(path);
        }
        add(
            &format!("ringlog {}", question.join(" ")),
            output(&mut command),
        )?;
    }
    let mut check = Command::new(&ringlog);
    check.arg("check");
    let title = match &args.config {
        Some(path) => {
            check.arg("--config").arg(path);
            "ringlog check --config"
        }
        None => "ringlog check, with the default settings",
    };
    add(title, output(&mut check))?;
    add("file systems", output(Command::new("df").arg("-lhT")))?;
    for (path, text) in HOST_FILES.into_iter().zip(host) {
        add(path, text)?;
    }
    add("metrics", metrics)?;
    let journal = ["--unit=ringlog", "--lines=20000", "--no-pager"];
    match &args.log {
        Some(path) => add("log", end_of(path)),
        None => add("log", output(Command::new("journalctl").args(journal))),
    }
}

fn metrics(args: &BundleArgs) -> io::Result<String> {
    let security = args.command_config.as_deref().map(login::load).transpose();
    let security = security.map_err(io::Error::other)?.unwrap_or_default();
    let admin = args.admin.local(&args.server, security);
    admin.metrics().map_err(io::Error::other)
}

/// All that a program prints, also if it fails.
fn output(command: &mut Command) -> io::Result<String> {
    let done = command.output()?;
    Ok(String::from_utf8_lossy(&[done.stdout, done.stderr].concat()).into_owned())
}

fn end_of(path: &Path) -> io::Result<String> {
    let mut file = File::open(path)?;
    let from = file.metadata()?.len().saturating_sub(LOG_BYTES_MAX);
    file.seek(SeekFrom::Start(from))?;
    let mut bytes = Vec::new();
    file.take(LOG_BYTES_MAX).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
