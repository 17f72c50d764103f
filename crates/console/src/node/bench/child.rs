//! Executes one benchmark, on a thread of its own: creates its topic, watches `ringlog bench`, and deletes the topic.
//!
//! The load generator is another process. So its memory, its signals and its failures are not the broker's.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use super::error::RunError;
use super::link::Link;
use super::run::{Options, Phase, Run};
use crate::admin::web::Launch;
use crate::base::lock;
use crate::io::executor::allowed_cores;
use crate::io::interrupt::interrupt;
use crate::io::terminal::ERROR_PREFIX;
use crate::io::volume::volume_of;
use crate::limits::{
    BENCH_DISK_CHECK_MS, BENCH_DISK_PERCENT_MAX, BENCH_FREE_BYTES_MIN, BENCH_OUTPUT_BYTES_MAX,
    BENCH_PATIENCE_S,
};

const PATIENCE: Duration = Duration::from_secs(BENCH_PATIENCE_S);

pub(super) struct Job {
    pub run: Arc<Mutex<Run>>,
    pub options: Options,
    pub link: Link,
    pub launch: Arc<Launch>,
}

impl Job {
    /// The run stays under way until its topic is gone, so the next one cannot collide with it.
    pub(super) fn execute(self) {
        let measured = self.measure();
        let removed = self.link.remove_topic();
        let mut run = lock(&self.run);
        let is_stopped = run.state == Phase::Stopping;
        run.state = match measured {
            Ok(()) if is_stopped => Phase::Stopped,
            Ok(()) => Phase::Done,
            Err(why) => {
                run.add_note(&format!("The benchmark has failed: {why}."));
                Phase::Failed
            }
        };
        if let Err(why) = removed {
            let topic = &self.link.topic;
            run.add_note(&format!(
                "If the topic {topic} still exists, delete it: {why}."
            ));
        }
        tracing::info!(target: "ringlog::console::node::bench::child", state = ?run.state, note = run.note.as_deref(), "the console's benchmark has ended");
    }

    fn measure(&self) -> Result<(), RunError> {
        let disks = free_space(&self.launch.data_dirs)?;
        self.link.create_topic(self.options.partitions)?;
        let mut child = self.command().spawn().map_err(RunError::Spawn)?;
        let watched = self.watch(&mut child, &disks);
        // It has closed its output, or it must end at once.
        let _ = child.kill();
        let ended = child.wait_with_output()?;
        watched?;
        let run = lock(&self.run);
        if run.totals.is_some() || run.state == Phase::Stopping {
            return Ok(());
        }
        let said = String::from_utf8_lossy(&ended.stderr);
        let why = said.lines().find_map(|it| it.strip_prefix(ERROR_PREFIX));
        Err(why.map_or(RunError::Exited(ended.status), |it| {
            RunError::Reported(it.to_owned())
        }))
    }

    /// Passwords go through a pipe, because other users can read the arguments.
    fn command(&self) -> Command {
        // This is the running program, also after an upgrade has replaced its file.
        let mut command = Command::new("/proc/self/exe");
        command.arg0("ringlog").arg("bench");
        command.args(self.options.arguments());
        command.args(["--json", "--live", "--command-config=/dev/stdin"]);
        command.args([
            format!("--bootstrap-server={}", self.link.address),
            format!("--topic={}", self.link.topic),
            format!("--timeout={BENCH_PATIENCE_S}"),
        ]);
        let mut spare = allowed_cores().unwrap_or_default();
        spare.retain(|core| !self.launch.cores.contains(core));
        if !spare.is_empty() {
            // A single number would be a count.
            let ranges = Vec::from_iter(spare.iter().map(|core| format!("{core}-{core}")));
            command.arg(format!("--cores={}", ranges.join(",")));
        }
        command.env_clear().stdin(Stdio::piped());
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    }

    /// Takes the child's results until it ends, and asks it to end early if necessary.
    fn watch(&self, child: &mut Child, disks: &[(PathBuf, u64)]) -> Result<(), RunError> {
        let lines = talk(child, self.link.settings())?;
        // It needs time to connect, and for the last answers.
        let mut deadline =
            Instant::now() + Duration::from_secs(self.options.seconds) + 4 * PATIENCE;
        let mut is_interrupted = false;
        while Instant::now() < deadline {
            match lines.recv_timeout(Duration::from_millis(BENCH_DISK_CHECK_MS)) {
                Ok(line) => lock(&self.run).hear(&line),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return Ok(()),
            }
            let used_percent = used_percent(disks);
            if !is_interrupted && self.must_stop(used_percent) {
                interrupt(child)?;
                (is_interrupted, deadline) = (true, Instant::now() + PATIENCE);
            }
            // After an interrupt it completes its second, which is long for a fast disk.
            if used_percent >= 2 * BENCH_DISK_PERCENT_MAX {
                return Ok(());
            }
        }
        Err(RunError::TimedOut)
    }

    fn must_stop(&self, used_percent: u64) -> bool {
        let mut run = lock(&self.run);
        if used_percent >= BENCH_DISK_PERCENT_MAX {
            run.state = Phase::Stopping;
            run.add_note(&format!(
                "The benchmark has ended early, because the free space of a disk has fallen by {BENCH_DISK_PERCENT_MAX}%."
            ));
        }
        run.state == Phase::Stopping
    }
}

/// Each directory with its free bytes, which must be enough for a run.
fn free_space(directories: &[PathBuf]) -> Result<Vec<(PathBuf, u64)>, RunError> {
    let measure = |path: &PathBuf| {
        let volume = volume_of(path).map_err(|why| RunError::Volume {
            path: path.clone(),
            why,
        })?;
        if volume.usable_bytes < BENCH_FREE_BYTES_MIN {
            return Err(RunError::LowSpace {
                path: path.clone(),
                free_bytes: volume.usable_bytes,
            });
        }
        Ok((path.clone(), volume.usable_bytes))
    };
    directories.iter().map(measure).collect()
}

/// The largest share of its free space that a disk has lost.
fn used_percent(disks: &[(PathBuf, u64)]) -> u64 {
    let used = disks.iter().filter_map(|(path, before)| {
        let now = volume_of(path).ok()?.usable_bytes;
        Some(before.saturating_sub(now) / (before / 100))
    });
    used.max().unwrap_or(0)
}

/// Gives the child its input, and returns the lines of its output.
fn talk(child: &mut Child, input: String) -> io::Result<Receiver<String>> {
    let pipes = child.stdin.take().zip(child.stdout.take());
    let (mut stdin, stdout) = pipes.ok_or(io::ErrorKind::BrokenPipe)?;
    let (sender, lines) = channel();
    let thread = thread::Builder::new().name("bench-output".to_owned());
    thread.spawn(move || {
        // A child that does not read it says why.
        let _ = stdin.write_all(input.as_bytes());
        drop(stdin);
        let lines = BufReader::new(stdout.take(BENCH_OUTPUT_BYTES_MAX)).lines();
        let _ = lines
            .map_while(Result::ok)
            .try_for_each(|it| sender.send(it));
    })?;
    Ok(lines)
}
