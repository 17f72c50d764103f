//! `ringlog sim`.

use std::path::PathBuf;
use std::process::{Command, ExitCode};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use clap::Args;
use thiserror::Error;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::FormatTime;
use tracing_subscriber::prelude::*;

use crate::base::defects::{self, Defect};
use crate::io::{clock, executor};
use crate::shard::hosted::aborts::SIMULATION_EVICTS;
use crate::sim::cluster::links::{self, LinkPlan};
use crate::sim::cluster::mistakes::{self, MistakePlan};
use crate::sim::cluster::mix::Mix;
use crate::sim::{broker, cluster, run};

/// The options of a simulation.
#[derive(Clone, Debug, Args)]
pub(super) struct SimArgs {
    /// The seed, which determines the whole simulation.
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
    /// The simulated time in hours.
    #[arg(long, value_name = "H", default_value_t = 1.0)]
    hours: f64,
    /// Continue with the following seeds for this number of minutes.
    #[arg(long, value_name = "M")]
    minutes: Option<f64>,
    /// Continue with the following seeds, up to this total number of seeds.
    #[arg(long, value_name = "COUNT", conflicts_with = "minutes")]
    seeds: Option<u64>,
    /// Simulate a cluster of three brokers.
    #[arg(long)]
    cluster: bool,
    /// Simulate a cluster with more faults and fewer records, to stress the controllers.
    #[arg(long, conflicts_with = "cluster")]
    storm: bool,
    /// Simulate a cluster with tiered storage, and an object store that delays requests, fails them and loses
    /// responses.
    #[arg(long, conflicts_with_all = ["cluster", "storm"])]
    tiers: bool,
    /// Simulate an operator error in a cluster, and the recovery from it. --hours has no effect.
    #[arg(long, conflicts_with_all = ["cluster", "storm", "tiers"])]
    mistakes: bool,
    /// Simulate two clusters with a link between them, up to its promotion. --hours has no effect.
    #[arg(long, conflicts_with_all = ["cluster", "storm", "tiers", "mistakes"])]
    links: bool,
    /// Give the brokers more shards, and an active set whose size changes every few seconds.
    #[arg(long)]
    adaptive: bool,
    /// Keep the aborted transactions of sealed segments only in their files.
    #[arg(long)]
    evict_aborts: bool,
    /// Inject a bug that the simulation should detect, such as AckBeforeSync.
    #[arg(long, value_name = "NAME", value_parser = parse_defect)]
    defect: Option<Defect>,
    /// Check that each injected replication bug, or only the bug given with --defect, is detected within this number of
    /// seeds.
    #[arg(long, value_name = "SEEDS")]
    prove: Option<u64>,
    /// An existing directory in which --seeds, --minutes and --prove record the seeds that pass without a bug. --prove
    /// does not run these again. Use a new directory for each build.
    #[arg(long, value_name = "DIR")]
    passed: Option<PathBuf>,
    /// The log level of the simulated broker. With this option, the files of a failed seed are also kept.
    #[arg(long, value_name = "LEVEL")]
    log_level: Option<Targets>,
}

impl SimArgs {
    /// Starts the random numbers of a seed. Returns its mix, if it is one of a cluster.
    fn mix(&self, seed: u64) -> Option<Mix> {
        let mix = Mix::draw(seed);
        self.storm
            .then(|| mix.in_storm())
            .or(self.tiers.then(|| mix.with_tiers()))
            .or(self.cluster.then_some(mix))
    }

    /// False if the defect does no harm in a seed.
    fn may_show(&self, seed: u64, defect: Defect) -> bool {
        if self.mistakes {
            return MistakePlan::draw(seed).may_show(defect);
        }
        if self.links {
            return LinkPlan::draw(seed).may_show(defect);
        }
        self.mix(seed).is_none_or(|it| it.may_show(defect))
    }

    /// The options for the kind of simulation.
    fn kind(&self) -> impl Iterator<Item = &'static str> {
        self.mistakes
            .then_some("--mistakes")
            .or(self.links.then_some("--links"))
            .or(self.storm.then_some("--storm"))
            .or(self.tiers.then_some("--tiers"))
            .or(self.cluster.then_some("--cluster"))
            .into_iter()
            .chain(self.adaptive.then_some("--adaptive"))
            .chain(self.evict_aborts.then_some("--evict-aborts"))
    }
}

#[derive(Debug, Error)]
#[error("one of {known:?}")]
struct UnknownDefect {
    known: Vec<Defect>,
}

fn parse_defect(name: &str) -> Result<Defect, UnknownDefect> {
    let known = Defect::ALL
        .iter()
        .copied()
        .filter(|it| !Defect::OF_QUORUMS.contains(it));
    let mut named = known.clone().filter(|defect| format!("{defect:?}") == name);
    named.next().ok_or_else(|| UnknownDefect {
        known: known.collect(),
    })
}

/// Log lines have the simulated time in seconds, and the host.
struct SimulatedTime;

impl FormatTime for SimulatedTime {
    fn format_time(&self, writer: &mut Writer<'_>) -> std::fmt::Result {
        let seconds = clock::mono_us() as f64 / 1e6;
        write!(writer, "{seconds:.6} host={}", executor::host())
    }
}

/// Simulates one seed or many.
pub(super) fn sim(args: &SimArgs) -> ExitCode {
    let begin = Instant::now();
    match (args.prove, args.seeds, args.minutes) {
        (Some(seeds), ..) => prove(args, seeds),
        (None, Some(seeds), _) => many(args, |count| count >= seeds),
        (None, None, Some(minutes)) => {
            many(args, |_| begin.elapsed().as_secs_f64() >= minutes * 60.0)
        }
        (None, None, None) => one(args),
    }
}

fn one(args: &SimArgs) -> ExitCode {
    let (seed, hours) = (args.seed, args.hours);
    if let Some(defect) = args.defect {
        defects::switch_on(defect);
    }
    if let Some(level) = &args.log_level {
        let lines = tracing_subscriber::fmt::layer().with_timer(SimulatedTime);
        let lines = lines.with_writer(std::io::stderr).with_ansi(false);
        tracing_subscriber::registry()
            .with(level.clone())
            .with(lines)
            .init();
    }
    broker::IS_ADAPTIVE.set(args.adaptive);
    SIMULATION_EVICTS.store(args.evict_aborts, Relaxed);
    let kind: String = args.kind().map(|it| format!(" {it}")).collect();
    let title = match args.mix(seed) {
        _ if args.mistakes => format!("seed {seed} with {:?}", MistakePlan::draw(seed)),
        _ if args.links => format!("seed {seed} with {:?}", LinkPlan::draw(seed)),
        Some(mix) => format!("seed {seed} with {mix:?}"),
        None => format!("seed {seed}"),
    };
    let defect = args.defect.map(|it| format!(" --defect {it:?}"));
    let options = format!(
        "{kind} --seed {seed} --hours {hours}{}",
        defect.unwrap_or_default()
    );
    let directory = place(std::process::id());
    // A killed simulation may have had the same process id.
    let _ = std::fs::remove_dir_all(&directory);
    std::fs::create_dir_all(&directory).expect("there is room in memory");
    let (files, failed) = (directory.clone(), title.clone());
    let keeps_files = args.log_level.is_some();
    let report = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        let at = clock::mono_us() as f64 / 1e6;
        eprintln!("{failed} failed after {at} simulated seconds:");
        report(panic);
        eprintln!("replay it: ringlog sim{options}");
        match keeps_files {
            true => eprintln!("its files are in {}", files.display()),
            false => drop(std::fs::remove_dir_all(&files)),
        }
        std::process::abort(); // End the process, so that no other code of the simulated broker runs.
    }));
    let summary = match args.mix(seed) {
        _ if args.mistakes => mistakes::simulate(MistakePlan::draw(seed), &directory),
        _ if args.links => links::simulate(LinkPlan::draw(seed), &directory),
        Some(mix) => format!("{:?}", cluster::run::simulate_mix(mix, hours, &directory)),
        None => format!("{:?}", run::simulate(seed, hours, &directory)),
    };
    println!("{title}: {summary}");
    let _ = std::fs::remove_dir_all(&directory);
    ExitCode::SUCCESS
}

/// A directory in memory, where the simulated disk is fast.
fn place(process: u32) -> PathBuf {
    let memory = PathBuf::from("/dev/shm");
    let parent = match memory.is_dir() {
        true => memory,
        false => std::env::temp_dir(),
    };
    // The course of a seed depends on the length of this path, so the length must not depend on the process.
    parent.join(format!("ringlog-{process:09}"))
}

/// The options that determine the course of one seed.
fn seed_options(args: &SimArgs, seed: u64) -> Vec<String> {
    let values = [format!("--seed={seed}"), format!("--hours={}", args.hours)];
    let kind = args.kind().map(str::to_owned);
    values.into_iter().chain(kind).collect()
}

/// The command that simulates one seed in its own process.
fn command(args: &SimArgs, seed: u64, defect: Option<Defect>) -> Command {
    let program = std::env::current_exe().expect("this program has a path");
    let mut command = Command::new(program);
    command.arg("sim").args(seed_options(args, seed));
    if let Some(defect) = defect {
        command.args(["--defect", &format!("{defect:?}")]);
    }
    command
}

/// The file that exists once a seed has passed without a defect.
fn passed_file(args: &SimArgs, seed: u64) -> Option<PathBuf> {
    let name = format!("sim{}", seed_options(args, seed).concat());
    Some(args.passed.as_ref()?.join(name))
}

fn record_as_passed(args: &SimArgs, seed: u64) {
    if let Some(file) = passed_file(args, seed)
        && let Err(error) = std::fs::write(&file, "")
    {
        eprintln!("warning: cannot write {}: {error}", file.display());
    }
}

/// True if a seed passes without a defect. It always has the same result, so a recorded seed does not run again.
fn passes(args: &SimArgs, seed: u64) -> bool {
    if passed_file(args, seed).is_some_and(|file| file.exists()) {
        return true;
    }
    let output = command(args, seed, None).output();
    let has_passed = output.is_ok_and(|it| it.status.success());
    if has_passed {
        record_as_passed(args, seed);
    }
    has_passed
}

/// Simulates the following seeds, too. `is_enough` gets the number of seeds so far.
fn many(args: &SimArgs, is_enough: impl Fn(u64) -> bool) -> ExitCode {
    let mut seed = args.seed;
    println!("the first seed is {seed}");
    while !is_enough(seed - args.seed) {
        let status = command(args, seed, args.defect).status();
        if !status.is_ok_and(|status| status.success()) {
            return ExitCode::FAILURE;
        }
        if args.defect.is_none() {
            record_as_passed(args, seed);
        }
        seed += 1;
    }
    let count = seed - args.seed;
    if args.mistakes || args.links {
        println!("{count} seeds ran without a failure");
    } else {
        let hours = count as f64 * args.hours;
        println!("{count} seeds ran without a failure: {hours:.1} simulated hours");
    }
    ExitCode::SUCCESS
}

/// Gives a cluster each defect of replication in turn, or a broker the one that is named, and prints the first seed that finds it.
fn prove(args: &SimArgs, seeds: u64) -> ExitCode {
    let needs_cluster = |defect| Defect::OF_CLUSTERS.contains(&defect);
    let args = SimArgs {
        cluster: args.cluster || args.defect.is_none_or(needs_cluster),
        storm: args.storm
            || args
                .defect
                .is_some_and(|it| Defect::OF_CONTROLLERS.contains(&it)),
        ..args.clone()
    };
    let mut missed = 0;
    let defects = match &args.defect {
        Some(only) => std::slice::from_ref(only),
        None => Defect::OF_CLUSTERS,
    };
    for &defect in defects {
        let finds = |seed| {
            let why = failure(&args, seed, defect)?;
            // A seed that also fails without the defect proves nothing.
            passes(&args, seed).then_some((seed, why))
        };
        let suitable = (args.seed..).filter(|seed| args.may_show(*seed, defect));
        match suitable.take(seeds as usize).find_map(finds) {
            Some((seed, why)) => println!("{defect:?} was found by seed {seed}: {why}"),
            None => {
                println!("{defect:?} was not found by {seeds} seeds");
                missed += 1;
            }
        }
    }
    ExitCode::from(u8::from(missed > 0))
}

/// The message with which a seed fails with a defect, if it does.
fn failure(args: &SimArgs, seed: u64, defect: Defect) -> Option<String> {
    let output = command(args, seed, Some(defect)).output().ok()?;
    let text = String::from_utf8_lossy(&output.stderr);
    let mut lines = text.lines().skip_while(|it| !it.contains("panicked at"));
    (!output.status.success()).then(|| lines.nth(1).unwrap_or_default().to_owned())
}
