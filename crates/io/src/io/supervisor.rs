//! Tells systemd the state of the process, as sd_notify(3) describes it. Without `NOTIFY_SOCKET`, it does nothing.

use std::ffi::OsStr;
use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, OnceLock};
use std::thread;
use std::time::Duration;

use crate::base::lock;
use crate::limits::{NOTIFY_MS_MAX, START_EXTENSION_MS};

static SUPERVISOR: OnceLock<Supervisor> = OnceLock::new();

static STAGE: Mutex<String> = Mutex::new(String::new());

struct Supervisor {
    socket: UnixDatagram,
    address: SocketAddr,
    is_starting: AtomicBool,
}

/// Asks for more time until [`ready`] or [`stopping`]. A recovery takes as long as the data needs, and a timeout would only
/// begin it again.
pub fn starting() -> io::Result<()> {
    let Some(name) = std::env::var_os("NOTIFY_SOCKET") else {
        return Ok(());
    };
    let supervisor = Supervisor::at(&name)?;
    let supervisor = SUPERVISOR.get_or_init(|| supervisor);
    let extension = Duration::from_millis(START_EXTENSION_MS);
    let message = format!("EXTEND_TIMEOUT_USEC={}", extension.as_micros());
    supervisor.send(&message);
    let extend = move || {
        loop {
            thread::sleep(extension / 6);
            if !supervisor.is_starting.load(Ordering::Relaxed) {
                return;
            }
            supervisor.send(&message);
        }
    };
    let builder = thread::Builder::new().name("notify".to_owned());
    builder.spawn(extend).map(drop)
}

/// Sets the line that `systemctl status` shows, and the [`stage`].
pub fn status(line: &str) {
    line.clone_into(&mut lock(&STAGE));
    if let Some(supervisor) = SUPERVISOR.get() {
        supervisor.send(&format!("STATUS={line}"));
    }
}

/// The reason why the process is not ready, also without systemd. It may be empty.
#[doc(hidden)]
pub fn stage() -> String {
    lock(&STAGE).clone()
}

pub fn ready(line: &str) {
    end_start(&format!("READY=1\nSTATUS={line}"));
}

pub fn stopping() {
    end_start("STOPPING=1\nSTATUS=shutting down");
}

fn end_start(message: &str) {
    lock(&STAGE).clear();
    if let Some(supervisor) = SUPERVISOR.get() {
        supervisor.is_starting.store(false, Ordering::Relaxed);
        supervisor.send(message);
    }
}

impl Supervisor {
    fn at(name: &OsStr) -> io::Result<Supervisor> {
        let address = match name.as_bytes().strip_prefix(b"@") {
            Some(name) => SocketAddr::from_abstract_name(name)?,
            None => SocketAddr::from_pathname(name)?,
        };
        let socket = UnixDatagram::unbound()?;
        socket.set_write_timeout(Some(Duration::from_millis(NOTIFY_MS_MAX)))?;
        Ok(Supervisor {
            socket,
            address,
            is_starting: AtomicBool::new(true),
        })
    }

    fn send(&self, message: &str) {
        if let Err(why) = self.socket.send_to_addr(message.as_bytes(), &self.address) {
            tracing::warn!(target: "ringlog::io::supervisor", %why, state = ?message, "cannot notify systemd: check NOTIFY_SOCKET");
        }
    }
}
