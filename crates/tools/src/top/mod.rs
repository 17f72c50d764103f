//! `ringlog top`: the busiest topics and the slowest groups of any Kafka cluster, and the requests of a Ringlog broker.

mod broker;
mod cluster;
#[cfg(any(test, fuzzing))]
#[doc(hidden)]
pub mod fuzz;
mod reading;
mod screen;

use std::collections::VecDeque;
use std::io::{self, IsTerminal, stdout};
use std::process::ExitCode;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

use clap::Args;
use ringlog_client::Cluster;

use super::admin::{Admin, AdminArgs, AdminError};
use super::commands::table::Cell;
use super::commands::{CommandError, ServerArgs};
use crate::io::terminal;
use broker::Figures;
use cluster::Snapshot;
use reading::Reading;
use screen::{Headline, Screen};

/// The time until the first screen, whose rates need two readings.
const FIRST_INTERVAL: Duration = Duration::from_secs(1);

/// The shortest time over which the rates of groups are measured. Offsets move only with a commit, by default every five seconds.
const GROUP_WINDOW: Duration = Duration::from_secs(15);

/// In the other commands, `--admin` defaults to this host.
const ADMIN_HELP: &str =
    "The address of a Ringlog broker's admin port [default: port 9644 on the host of --server]";

#[derive(Clone, Debug, Args)]
#[command(mut_arg("admin", |admin| admin.help(ADMIN_HELP)))]
pub struct TopArgs {
    #[command(flatten)]
    server: ServerArgs,
    #[command(flatten)]
    admin: AdminArgs,
    /// The refresh interval.
    #[arg(long, value_name = "SECONDS", default_value_t = 2, value_parser = ringlog_client::values::positive_seconds)]
    interval: u64,
    /// The number of rows in each table.
    #[arg(long, value_name = "N", default_value_t = 5)]
    rows: usize,
}

/// Runs the command, and returns the released error type.
pub fn top(args: &TopArgs) -> Result<ExitCode, ringlog_client::compat::CommandError> {
    Ok(run(args)?)
}

/// Shows screens until Ctrl-C, or one screen if the output is JSON or no terminal.
#[doc(hidden)]
pub fn run(args: &TopArgs) -> Result<ExitCode, CommandError> {
    let server = &args.server;
    let mut watch = Watch {
        server,
        admin: args.admin.beside(&server.address()?, server.security()?),
        connection: None,
        snapshots: VecDeque::new(),
        pages: VecDeque::new(),
    };
    if let (Some(why), Some(_)) = watch.read() {
        return Err(why);
    }
    let interval = Duration::from_secs(args.interval);
    let is_live = stdout().is_terminal() && !server.json;
    std::thread::sleep(if is_live { FIRST_INTERVAL } else { interval });
    loop {
        let failures = if is_live {
            watch.read_visibly()?
        } else {
            watch.read()
        };
        let mut screen = watch.screen(failures);
        screen.keep_rows(args.rows);
        match (is_live, server.json) {
            (true, _) => draw(&screen),
            (false, true) => terminal::print_json(screen.json()),
            (false, false) => terminal::print(&screen.text()),
        }?;
        if !is_live {
            return Ok(ExitCode::SUCCESS);
        }
        std::thread::sleep(interval);
    }
}

fn draw(screen: &Screen) -> io::Result<()> {
    terminal::draw(&screen.for_terminal(std::env::var_os("NO_COLOR").is_none()))
}

/// A screen that waits longer for its next reading is replaced by a note.
const STALE: Duration = Duration::from_secs(3);

/// A longer wait for a broker would freeze the screen.
const PATIENCE: Duration = Duration::from_secs(1);

/// The reasons why the cluster and the admin port have not answered.
type Failures = (Option<CommandError>, Option<AdminError>);

/// The two sources of the screen. Each may fail and come back, as it does when a broker restarts.
struct Watch<'a> {
    server: &'a ServerArgs,
    admin: Admin,
    connection: Option<Cluster>,
    /// The readings since the last failure, as far as they are needed. The newest is the last.
    snapshots: VecDeque<Snapshot>,
    pages: VecDeque<(Reading, Instant)>,
}

impl Watch<'_> {
    fn read(&mut self) -> Failures {
        (self.read_cluster().err(), self.read_admin().err())
    }

    /// Silent nodes hold up a reading for long. The last screen must not say "healthy" meanwhile.
    fn read_visibly(&mut self) -> io::Result<Failures> {
        let (sender, receiver) = mpsc::channel();
        std::thread::scope(|scope| {
            scope.spawn(move || sender.send(self.read()).is_ok());
            let began = Instant::now();
            loop {
                match receiver.recv_timeout(STALE) {
                    Ok(failures) => return Ok(failures),
                    Err(RecvTimeoutError::Disconnected) => {
                        return Err(io::ErrorKind::BrokenPipe.into());
                    }
                    Err(RecvTimeoutError::Timeout) => {}
                }
                let why = format!(
                    "some nodes have not answered for {} s",
                    began.elapsed().as_secs()
                );
                draw(&Screen {
                    headlines: vec![Headline::failed("cluster", why)],
                    tables: Vec::new(),
                })?;
            }
        })
    }

    fn read_cluster(&mut self) -> Result<(), CommandError> {
        let mut snapshots = std::mem::take(&mut self.snapshots);
        let connection = self.connection.take();
        let mut connection = connection.map_or_else(|| self.server.connect(), Ok)?;
        connection.set_patience(PATIENCE);
        connection.forget_absences();
        snapshots.push_back(Snapshot::take(&mut connection)?);
        // Of the readings before the last two, one for each window is enough. They are large in a large cluster.
        if let Some(third) = snapshots.len().checked_sub(3).filter(|at| *at > 0)
            && snapshots[third].at - snapshots[third - 1].at < GROUP_WINDOW
        {
            snapshots.remove(third);
        }
        while snapshots.len() > 2 && snapshots[1].at.elapsed() >= GROUP_WINDOW {
            snapshots.pop_front();
        }
        (self.connection, self.snapshots) = (Some(connection), snapshots);
        Ok(())
    }

    fn read_admin(&mut self) -> Result<(), AdminError> {
        let last = self.pages.pop_back();
        self.pages.clear();
        let page = Reading::parse(&self.admin.metrics()?);
        self.pages.extend(last);
        self.pages.push_back((page, Instant::now()));
        Ok(())
    }

    fn screen(&self, (of_cluster, of_admin): Failures) -> Screen {
        let mut screen = Screen::default();
        let newest = self.snapshots.back();
        let mut figures = self.figures();
        let is_foreign =
            |it: &mut Figures| newest.is_some_and(|of| of.cluster_id != it.cluster_id());
        let is_foreign = figures.take_if(is_foreign).is_some();
        if let (Some(now), Some(oldest)) = (newest, self.snapshots.front()) {
            let before = self.snapshots.iter().nth_back(1).unwrap_or(now);
            screen.headlines.push(now.headline(before));
            screen.tables = vec![
                ("topics", now.topics(before, figures.as_ref())),
                ("groups", now.groups(oldest, figures.as_ref())),
            ];
        }
        let of_cluster = of_cluster.map(|why| Headline::failed("cluster", why));
        screen.headlines.extend(of_cluster);
        if let Some(figures) = &figures {
            screen.headlines.push(figures.headline());
            screen.tables.push(("requests", figures.requests()));
        }
        // Other brokers than Ringlog have no admin port.
        let (address, is_named) = (&self.admin.address, self.admin.is_named);
        let of_admin = match of_admin {
            Some(AdminError::Absent(_)) if !is_named => None,
            None if is_foreign && is_named => Some(format!("{address} belongs to another cluster")),
            other => other.map(|why| why.to_string()),
        };
        let of_admin = of_admin.map(|why| Headline::failed("node", why));
        screen.headlines.extend(of_admin);
        screen
    }

    fn figures(&self) -> Option<Figures<'_>> {
        let ((earlier, then), (now, at)) = (self.pages.front()?, self.pages.back()?);
        let seconds = (*at - *then).as_secs_f64().max(1e-3);
        let rates = now.rates_since(earlier, seconds);
        Some(Figures { now, rates })
    }
}

/// Clients choose the ids of groups, which may be long.
fn name(text: &str) -> Cell {
    Cell::Text(format!("{text:.50}"))
}

fn count(value: f64) -> Cell {
    Cell::Count(value.ceil() as i64)
}
