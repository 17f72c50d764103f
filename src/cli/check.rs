//! `ringlog check`.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::thread::sleep;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::check_schemas::SchemasReport;
use super::serve::Settled;
use super::{CheckArgs, serve};
use crate::boot::preview::{Preview, preview};
use crate::boot::{BootConfig, BootError, next_step, peer_check, quorum};
use crate::io::backend::Choice;
use crate::io::executor::allowed_cores;
use crate::io::{kernel_tls, terminal};
use crate::kraft::oldest_kafka;
use crate::tools::advice::{Cost, Finding, Host, advise};

/// A limit of open files below this is too low for many partitions or connections.
const NOFILE_ENOUGH: u64 = 65_536;

/// The pause between two questions of `--wait-to-stop`. Each of them reads all metadata.
const WAIT_PAUSE: Duration = Duration::from_secs(1);

/// How long the node or its quorum must seem down before a wait ends for that reason. One late answer must not end it.
const WAIT_IN_VAIN: Duration = Duration::from_secs(5);

const MAY_STOP: &str =
    "This node may stop now: the cluster has a leader, and all replicas are in sync.\n";
const MAY_NOT_STOP: &str = "do not stop this node yet";

/// Prints the problems that prevent a start, and then the settings that reduce performance. Fails if a start is
/// impossible.
pub(super) fn check(args: CheckArgs) -> ExitCode {
    let host = Host { root: args.root };
    let report = match serve::settle_placed(args.serve) {
        Ok(Settled { config, .. }) if args.caught_up => {
            let arrears = next_step::arrears(&config);
            return answer(&arrears, "This node has caught up.\n", "not caught up");
        }
        Ok(Settled { config, .. }) if args.wait_to_stop.is_some() => {
            let reasons = wait_to_stop(&config, args.wait_to_stop.unwrap_or_default());
            return answer(&reasons, MAY_STOP, MAY_NOT_STOP);
        }
        Ok(settled) => Report {
            schemas: SchemasReport::of(&settled.config.broker, args.all_schemas),
            ..Report::of(&settled, &host)
        },
        // Without valid settings, there is nothing else to check.
        Err(error) => Report::refused(&error),
    };
    // The exit code is the answer, also if nobody reads the report.
    let _ = match args.json {
        true => terminal::print_json(report.json()),
        false => terminal::print(&report.text()),
    };
    match report.obstacles.is_empty() {
        true => ExitCode::SUCCESS,
        false => ExitCode::FAILURE,
    }
}

/// Returns the reasons that remain.
fn wait_to_stop(config: &BootConfig, seconds: u32) -> Vec<String> {
    let deadline = Instant::now() + Duration::from_secs(seconds.into());
    let mut futile_since = None;
    loop {
        let (wait, now) = (next_step::before_stop(config), Instant::now());
        futile_since = wait.is_futile.then(|| futile_since.unwrap_or(now));
        let is_in_vain = futile_since.is_some_and(|it| now >= it + WAIT_IN_VAIN);
        if wait.reasons.is_empty() || is_in_vain || now >= deadline {
            return wait.reasons;
        }
        sleep(WAIT_PAUSE);
    }
}

/// Prints the answer to a question about the running node. It is yes without a reason against it.
fn answer(reasons: &[String], yes: &str, no: &str) -> ExitCode {
    let _ = terminal::print(&answer_text(reasons, yes, no));
    ExitCode::from(u8::from(!reasons.is_empty()))
}

fn answer_text(reasons: &[String], yes: &str, no: &str) -> String {
    match reasons {
        [] => yes.to_owned(),
        _ => reasons.iter().map(|it| format!("{no}: {it}\n")).collect(),
    }
}

/// The printed report.
struct Report {
    obstacles: Vec<String>,
    /// Problems that do not prevent a start.
    warnings: Vec<String>,
    /// What a start would wait for.
    notes: Vec<String>,
    /// Ports and directories in use by a broker that is already running.
    taken: Vec<String>,
    /// For a node of a cluster that runs: the reasons not to stop it now.
    reasons_to_wait: Option<Vec<String>>,
    /// Settings and features of Kafka that have no effect or do not work.
    differences: Vec<String>,
    /// The content of the data directory, and the brokers that can use it.
    data: Option<String>,
    /// True if the kernel has TLS.
    has_kernel_tls: Option<bool>,
    shards: Option<Shards>,
    schemas: Option<SchemasReport>,
    findings: Vec<Finding>,
}

/// The way in which the shards would run.
struct Shards {
    count: usize,
    is_pinned: bool,
    io: Choice,
}

impl Shards {
    fn text(&self) -> String {
        let (count, backend) = (self.count, self.io.backend);
        let pinned = if self.is_pinned {
            "pinned"
        } else {
            "not pinned"
        };
        let mut text = format!("The broker uses {backend} (shards: {count}, {pinned}).");
        if let Some(why) = self.io.refusal {
            text += &format!(
                " It is as durable as io_uring. io_uring needs less CPU time, but is not available: {why}."
            );
        }
        if self.io.idles_as_iowait {
            text += " Kernels before 6.15 may count its idle time as iowait. That costs nothing, and ringlog.io=epoll avoids it.";
        }
        text + "\n"
    }
}

impl Report {
    fn of(settled: &Settled, host: &Host) -> Report {
        let (config, is_pinned) = (&settled.config, settled.is_pinned);
        let seen = preview(config);
        let first_users = quorum::first_users(&config.broker, &settled.duties);
        let is_running = seen.reasons_to_wait.is_some();
        let peers = peer_check::check(&config.broker, seen.image.as_ref(), first_users, is_running);
        let cores = allowed_cores().ok().filter(|_| !is_pinned);
        let cores = cores.as_ref().unwrap_or(&config.cores);
        let findings = all_findings(&seen, host, cores, &data_dirs(config));
        let tell = |errors: &[BootError]| errors.iter().map(BootError::to_string).collect();
        Report {
            obstacles: [tell(&seen.obstacles), peers.obstacles].concat(),
            warnings: [peers.warnings, seen.overridden.clone(), seen.closed_ports.clone()].concat(),
            notes: peers.notes,
            taken: tell(&seen.taken),
            reasons_to_wait: seen.reasons_to_wait.clone(),
            differences: config
                .warnings
                .iter()
                .chain(&seen.missing_features)
                .cloned()
                .collect(),
            data: seen.metadata_version.map(|version| {
                let directories = config.broker.log_dirs.join(",");
                let journal = match seen.has_journal {
                    true => "Kafka first needs a clean shutdown of Ringlog, or `ringlog log replay` after a crash.\n",
                    false => "",
                };
                describe(&directories, seen.topics, oldest_kafka(version)) + journal
            }),
            schemas: None,
            has_kernel_tls: Some(host.has_kernel_tls()),
            shards: seen.io.map(|io| Shards { count: config.cores.len(), is_pinned, io }),
            findings,
        }
    }

    fn refused(error: &BootError) -> Report {
        Report {
            obstacles: vec![error.to_string()],
            warnings: Vec::new(),
            notes: Vec::new(),
            taken: Vec::new(),
            reasons_to_wait: None,
            differences: Vec::new(),
            data: None,
            has_kernel_tls: None,
            shards: None,
            schemas: None,
            findings: Vec::new(),
        }
    }

    fn json(&self) -> Value {
        json!({
            "can_run": self.obstacles.is_empty(),
            "obstacles": self.obstacles,
            "warnings": self.warnings,
            "notes": self.notes,
            "in_use": self.taken,
            "may_stop": self.reasons_to_wait.as_ref().map(Vec::is_empty),
            "reasons_to_wait": self.reasons_to_wait,
            "differs_from_kafka": self.differences,
            "findings": self.findings,
            "data": self.data.as_deref().map(str::trim_end),
            "schemas": self.schemas.as_ref().map(SchemasReport::json),
            "io": self.shards.as_ref().map(|it| it.io.backend.name()),
            "shards": self.shards.as_ref().map(|it| it.count),
            "pinned": self.shards.as_ref().map(|it| it.is_pinned),
        })
    }

    fn text(&self) -> String {
        let obstacles = self
            .obstacles
            .iter()
            .map(|obstacle| format!("cannot run: {obstacle}\n"));
        let taken = self.taken.iter().map(|taken| format!("in use: {taken}\n"));
        let differences = self.differences.iter();
        let differences = differences.map(|text| format!("differs from Kafka: {text}\n"));
        let mut text: String = obstacles.chain(taken).chain(differences).collect();
        text.extend(self.warnings.iter().map(|it| format!("warning: {it}\n")));
        text.extend(self.notes.iter().map(|it| format!("note: {it}\n")));
        for Finding {
            cost,
            is,
            should_be,
            costs,
            fixed_by,
        } in &self.findings
        {
            let name = cost.name();
            text.push_str(&format!("{name}: {is}, should be {should_be}: {costs}"));
            if let Some(step) = fixed_by {
                text.push_str(&format!(" (ringlog tune {step})"));
            }
            text.push('\n');
        }
        text.extend(self.shards.as_ref().map(Shards::text));
        text.push_str(match self.has_kernel_tls {
            Some(true) if kernel_tls::is_usable() => {
                "This kernel has TLS, so listeners with TLS 1.3 can send records without a copy.\n"
            }
            Some(true) => {
                "This kernel has TLS, but Ringlog needs Linux 6.14 and `modprobe tls` to use it, so Ringlog encrypts in user space.\n"
            }
            Some(false) => "This kernel has no TLS, so Ringlog encrypts in user space.\n",
            None => "",
        });
        text.push_str(self.data.as_deref().unwrap_or_default());
        text.extend(self.schemas.as_ref().map(SchemasReport::text));
        if let Some(reasons) = &self.reasons_to_wait {
            text.push_str(&answer_text(reasons, MAY_STOP, MAY_NOT_STOP));
        }
        text.push_str(self.verdict());
        text
    }

    fn verdict(&self) -> &'static str {
        match (self.obstacles.is_empty(), self.findings.is_empty()) {
            (false, _) => "The broker cannot run here.\n",
            (true, _) if !self.taken.is_empty() => "A broker is already running here.\n",
            (true, false) => {
                "The broker can run here, but the settings above reduce its performance. The most important ones come first.\n"
            }
            (true, true) if !self.warnings.is_empty() => {
                "The broker can run here, but see the warnings above.\n"
            }
            (true, true) => {
                "The broker can run here, and all checked settings are as recommended.\n"
            }
        }
    }
}

/// Says what is in the data directories, and which releases of Kafka can use them.
fn describe(directories: &str, topics: Option<usize>, release: &str) -> String {
    match topics {
        Some(topics) => format!(
            "Ringlog can use the data directory {directories} (topics: {topics}). So can Kafka {release} and later.\n"
        ),
        None => format!(
            "The data directory {directories} is new. Kafka {release} and later will be able to use it.\n"
        ),
    }
}

/// The findings about this process and its host. The most important ones come first.
pub(crate) fn all_findings(
    seen: &Preview,
    host: &Host,
    cores: &[usize],
    data_dirs: &[PathBuf],
) -> Vec<Finding> {
    let mut findings = own_findings(seen);
    findings.extend(advise(host, cores, data_dirs));
    findings.sort_by_key(|finding| finding.cost);
    findings
}

/// Findings that need a process on this host.
fn own_findings(seen: &Preview) -> Vec<Finding> {
    let mut findings = Vec::new();
    for directory in &seen.indirect {
        findings.push(Finding {
            cost: Cost::High,
            is: format!("O_DIRECT is not supported in {}", directory.display()),
            should_be: "possible, as on ext4 and XFS".to_owned(),
            costs: "writes go through the page cache, which needs more CPU time and memory",
            fixed_by: None,
        });
    }
    if let Some(first) = seen.offline.first() {
        findings.push(Finding {
            cost: Cost::High,
            is: format!(
                "the data directory of {} partitions, such as {first}, is missing in log.dirs",
                seen.offline.len()
            ),
            should_be: "there".to_owned(),
            costs: "they are offline",
            fixed_by: None,
        });
    }
    if let Some(have) = seen.nofile.filter(|have| *have < NOFILE_ENOUGH) {
        findings.push(Finding {
            cost: Cost::Medium,
            is: format!("the limit of open files is {have}"),
            should_be: format!("{NOFILE_ENOUGH} or more (ulimit -n, LimitNOFILE=)"),
            costs: "the broker rejects connections and partitions above it",
            fixed_by: None,
        });
    }
    findings
}

/// The absolute paths of the data directories.
pub(super) fn data_dirs(config: &BootConfig) -> Vec<PathBuf> {
    let paths = config.broker.log_dirs.iter();
    paths.map(|path| absolute(Path::new(path))).collect()
}

/// Makes a path absolute. It does not have to exist.
fn absolute(path: &Path) -> PathBuf {
    let there = path.ancestors().find(|parent| parent.exists());
    let resolved = there.and_then(|parent| {
        let below = path.strip_prefix(parent).ok()?;
        Some(parent.canonicalize().ok()?.join(below))
    });
    resolved
        .or_else(|| std::path::absolute(path).ok())
        .unwrap_or_else(|| path.to_owned())
}
