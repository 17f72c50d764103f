//! The child process. It limits itself, and then answers jobs. Its standard input is a socket, with one line of JSON per message.

use std::io::{self, BufRead, Write};
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::process::{self, ExitCode};
use std::time::Duration;
use std::{fs, panic, thread};

use nix::sys::prctl;
use nix::sys::signal::Signal;
use nix::time::ClockId;
use rlimit::Resource;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::io::{memory, terminal};
use crate::job::{Job, JobOutput};
use crate::limits::{
    CHILD_ARENA_BYTES, CHILD_CORE_BYTES, CHILD_GROWTH_BYTES_MAX, CHILD_OOM_SCORE, JOB_CPU_MAX,
};
use crate::schemas::limits::STACK_BYTES;

/// The hidden subcommand. Its argument is the memory limit in bytes.
pub(super) const COMMAND: &str = "__schema-worker";

#[derive(Serialize, Deserialize)]
pub(crate) struct Reply {
    pub output: JobOutput,
    /// The growth of the child's peak memory, if that exceeds [`CHILD_GROWTH_BYTES_MAX`].
    pub grown_bytes: Option<usize>,
}

pub(super) fn main(memory_bytes: u64) -> ExitCode {
    // The message of a panic may quote the schema. It could fill the pipe, which the broker reads only after the exit.
    panic::set_hook(Box::new(|panic| {
        if let Some(location) = panic.location() {
            terminal::note(format_args!("panic at {location}"));
        }
        process::abort();
    }));
    let served = isolate().and_then(|()| {
        let thread = thread::Builder::new().stack_size(STACK_BYTES);
        thread
            .spawn(move || serve(memory_bytes))?
            .join()
            .unwrap_or(Ok(()))
    });
    // The broker kills a child that it no longer needs, so only an error leads here.
    served.unwrap_or_else(terminal::note);
    ExitCode::FAILURE
}

fn isolate() -> io::Result<()> {
    // If the broker has died before this call, the closed socket ends the child.
    prctl::set_pdeathsig(Signal::SIGKILL)?;
    prctl::set_name(c"ringlog-schemas")?;
    // Ringlog opens everything with O_CLOEXEC, but its libraries and its parent may not.
    let entries = fs::read_dir("/proc/self/fd")?;
    let open: Vec<i32> = entries
        .filter_map(|it| it.ok()?.file_name().to_str()?.parse().ok())
        .collect();
    for descriptor in open.into_iter().filter(|it| *it > 2) {
        _ = nix::unistd::close(descriptor);
    }
    // A security policy may forbid this. The memory limit applies anyway.
    _ = fs::write("/proc/self/oom_score_adj", CHILD_OOM_SCORE.to_string());
    memory::spare_huge_pages();
    set_limit(Resource::CORE, CHILD_CORE_BYTES)?;
    // The kernel ignores that limit if it pipes core dumps to a program.
    memory::hide()
}

fn serve(memory_bytes: u64) -> io::Result<()> {
    let socket = UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?);
    let mapped = (status_bytes(["VmSize:"])?[0] as u64).saturating_sub(CHILD_ARENA_BYTES);
    set_limit(Resource::AS, memory_bytes.saturating_add(mapped))?;
    // Pages of the executable are shared with the broker.
    let peak_bytes =
        || status_bytes(["VmHWM:", "RssFile:"]).map(|[peak, shared]| peak.saturating_sub(shared));
    let initial_bytes = peak_bytes()?;
    loop {
        let job: Job = receive(&mut io::stdin().lock())?;
        // The kernel counts the CPU time of all jobs together, in whole seconds.
        let used = Duration::from(ClockId::CLOCK_PROCESS_CPUTIME_ID.now()?);
        set_limit(Resource::CPU, (used + JOB_CPU_MAX).as_secs() + 1)?;
        let output = job.run();
        let grown = peak_bytes()?.saturating_sub(initial_bytes);
        let grown_bytes = (grown > CHILD_GROWTH_BYTES_MAX).then_some(grown);
        send(
            &socket,
            &Reply {
                output,
                grown_bytes,
            },
        )?;
    }
}

fn set_limit(resource: Resource, value: u64) -> io::Result<()> {
    let (_, hard) = resource.get()?;
    resource.set(value.min(hard), hard)
}

/// Figures of the kernel, such as `VmSize: 12 kB`. A missing figure is 0.
fn status_bytes<const N: usize>(names: [&str; N]) -> io::Result<[usize; N]> {
    let status = fs::read_to_string("/proc/self/status")?;
    let kib = |name: &str| {
        status
            .split_once(name)?
            .1
            .split_whitespace()
            .next()?
            .parse::<usize>()
            .ok()
    };
    Ok(names.map(|it| kib(it).unwrap_or(0) << 10))
}

pub(super) fn send(mut socket: &UnixStream, message: &impl Serialize) -> io::Result<()> {
    let mut line = serde_json::to_vec(message)?;
    line.push(b'\n');
    socket.write_all(&line)
}

pub(super) fn receive<T: DeserializeOwned>(socket: &mut impl BufRead) -> io::Result<T> {
    let mut line = String::new();
    socket.read_line(&mut line)?;
    Ok(serde_json::from_str(&line)?)
}
