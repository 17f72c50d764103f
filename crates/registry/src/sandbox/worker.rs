//! The broker's side of a child: starts it, sends it jobs, and explains its death.

use std::fmt::Display;
use std::io::{self, BufReader, ErrorKind};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};

use nix::sys::signal::Signal;
use rlimit::Resource;

use super::child::{COMMAND, Reply, receive, send};
use crate::fault::{self, Fault, Result};
use crate::io::memory;
use crate::job::Job;
use crate::limits::{
    CHILD_ARENA_BYTES, CHILD_BYTES_MAX, CHILD_BYTES_MIN, CHILD_MEMORY_SHARE, JOB_CPU_MAX,
    JOB_WAIT_MAX,
};
use crate::schemas::Error;

/// True if this executable can act as the child.
pub(super) static HAS_CHILD_COMMAND: AtomicBool = AtomicBool::new(false);

/// It must stay on one thread, because the kernel kills the child when the thread that started it exits.
#[derive(Default)]
pub(crate) struct Worker(Option<ChildProcess>);

impl Worker {
    /// An error is temporary. If the schema is at fault, the reply says so.
    pub(crate) fn run(&mut self, job: &Job) -> Result<Reply> {
        let reply = |output| Reply {
            output,
            grown_bytes: None,
        };
        if !HAS_CHILD_COMMAND.load(Ordering::Relaxed) {
            return Ok(reply(job.run()));
        }
        let is_reused = self.0.is_some();
        let child = self.0.take().map_or_else(ChildProcess::start, Ok);
        let mut child =
            child.map_err(|why| unavailable(format_args!("cannot start /proc/self/exe: {why}")))?;
        match send(child.socket.get_ref(), job).and_then(|()| receive::<Reply>(&mut child.socket)) {
            Ok(reply) => {
                self.0 = reply.grown_bytes.is_none().then_some(child);
                return Ok(reply);
            }
            Err(why) if why.kind() == ErrorKind::WouldBlock => {
                let seconds = JOB_WAIT_MAX.as_secs();
                return Err(unavailable(format_args!(
                    "it did not answer within {seconds} s"
                )));
            }
            Err(_) => _ = child.process.kill(),
        }
        let status = child.process.wait().map_err(unavailable)?;
        let stderr = child
            .process
            .stderr
            .take()
            .and_then(|it| io::read_to_string(it).ok())
            .unwrap_or_default();
        let stderr = stderr.trim().lines().next().unwrap_or_default();
        let error = match status.signal().and_then(|it| Signal::try_from(it).ok()) {
            Some(Signal::SIGXCPU) => Error::TooLarge(format!(
                "processing it takes more than {} s of CPU time",
                JOB_CPU_MAX.as_secs()
            )),
            // The child may have died while it was idle, or earlier jobs may have fragmented its memory.
            _ if is_reused => return self.run(job),
            _ if is_out_of_memory(stderr) => Error::TooLarge(format!(
                "processing it takes more than {} MiB of memory",
                memory_limit() >> 20
            )),
            Some(Signal::SIGABRT | Signal::SIGSEGV) => {
                Error::Invalid("the parser crashed on it".to_owned())
            }
            _ => {
                return Err(unavailable(
                    format!("it exited with {status} {stderr}").trim_end(),
                ));
            }
        };
        tracing::warn!(target: "ringlog::registry", %status, stderr, "rejected a schema: {error}");
        Ok(reply(Err(error)))
    }
}

/// After a failed allocation, the standard library prints a message and aborts, as it does after a stack overflow. Stable Rust has
/// no hook that could choose an exit code instead. The tests in `tests/broker/registry/sandbox.rs` provoke the real message.
fn is_out_of_memory(stderr: &str) -> bool {
    stderr.contains("memory allocation")
}

pub(super) fn unavailable(why: impl Display) -> Fault {
    Fault::new(
        fault::STORE,
        format_args!("The process that parses schemas is unavailable: {why}. Retry the request"),
    )
}

struct ChildProcess {
    process: Child,
    socket: BufReader<UnixStream>,
}

impl ChildProcess {
    /// Do not add `pre_exec`: the standard library would then use fork instead of posix_spawn, and copy the broker's page tables.
    fn start() -> io::Result<ChildProcess> {
        let (ours, theirs) = UnixStream::pair()?;
        ours.set_read_timeout(Some(JOB_WAIT_MAX))?;
        ours.set_write_timeout(Some(JOB_WAIT_MAX))?;
        // This is the running program, even after an upgrade has replaced its file.
        let process = Command::new("/proc/self/exe")
            .arg0("ringlog")
            .args([COMMAND, &memory_limit().to_string()])
            .env_clear()
            .envs(std::env::vars_os().filter(|it| it.0 == "LD_LIBRARY_PATH"))
            .env(
                "MIMALLOC_ARENA_RESERVE",
                format!("{}MiB", CHILD_ARENA_BYTES >> 20),
            )
            .stdin(OwnedFd::from(theirs))
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()?;
        Ok(ChildProcess {
            process,
            socket: BufReader::new(ours),
        })
    }
}

impl Drop for ChildProcess {
    fn drop(&mut self) {
        _ = self.process.kill();
        _ = self.process.wait();
    }
}

fn memory_limit() -> u64 {
    let limits = [Resource::AS, Resource::DATA].map(|it| it.get().map_or(u64::MAX, |it| it.0));
    let allowed = limits
        .into_iter()
        .fold(memory::allowed_bytes().unwrap_or(u64::MAX), u64::min);
    (allowed / CHILD_MEMORY_SHARE).clamp(CHILD_BYTES_MIN, CHILD_BYTES_MAX)
}
