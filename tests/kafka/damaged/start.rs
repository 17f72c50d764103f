//! Runs `ringlog serve` and `ringlog check`, which may refuse the directory.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use crate::common::broker::{Log, field, ringlog_binary, send_signal, spawn_logged};
use crate::common::client::Program;
use crate::common::wait_for;
use crate::common::wire::Connection;
use crate::damaged::picture::Picture;

const LIMIT: Duration = Duration::from_secs(60);

/// The result of `ringlog serve`.
pub enum Start {
    Serving(Serving),
    /// The error, without the program's name.
    Refused(String),
}

/// A broker that serves.
pub struct Serving {
    child: Program,
    log: Log,
    address: SocketAddr,
}

impl Serving {
    pub fn connect(&self) -> Connection {
        Connection::open(self.address)
    }

    pub fn picture(&mut self) -> Picture {
        Picture::take(&mut self.connect())
    }

    pub fn log(&self) -> String {
        self.log.text()
    }

    /// Stops the broker cleanly.
    pub fn stop(mut self) {
        send_signal(self.child.0.id(), "TERM");
        let status = wait_for("the end", LIMIT, || {
            self.child.0.try_wait().expect("a child")
        });
        assert!(status.success(), "{}", self.log());
    }
}

/// Runs `ringlog serve`, and waits until it serves or ends.
pub fn serve(home: &Path, settings: &[(&str, &str)]) -> Start {
    let log = Log::default();
    let mut child = spawn_logged(&mut command("serve", home, settings), &log);
    let ended = wait_for("a start or a refusal", LIMIT, || {
        let ended = child.try_wait().expect("a child");
        (ended.is_some() || log.line_since_start("ringlog ready ").is_some()).then_some(ended)
    });
    let Some(status) = ended else {
        let ready = log.line_since_start("ringlog ready ").expect("it is ready");
        let address = field(&ready, "kafka=").expect("an address");
        return Start::Serving(Serving {
            child: Program(child),
            log,
            address,
        });
    };
    let line = wait_for("the error", LIMIT, || log.line_since_start("ringlog: "));
    assert_eq!(status.code(), Some(1), "{line}");
    let said = line
        .strip_prefix("ringlog: ")
        .expect("the error is a line of its own");
    Start::Refused(said.to_owned())
}

/// Runs `ringlog check`. Returns true if the broker can start, and the report.
pub fn check(home: &Path, settings: &[(&str, &str)]) -> (bool, String) {
    let done = command("check", home, settings)
        .output()
        .expect("the binary runs");
    let said = String::from_utf8_lossy(&done.stdout).into_owned();
    (done.status.success(), said)
}

fn command(what: &str, home: &Path, settings: &[(&str, &str)]) -> Command {
    let config = home.join("server.properties");
    let lines = settings
        .iter()
        .map(|(name, value)| format!("{name}={value}\n"));
    fs::write(&config, lines.collect::<String>()).expect("a writable directory");
    let mut command = Command::new(ringlog_binary());
    command.current_dir(home).arg(what);
    command.args(["--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"]);
    command
        .args(["--cores", "1", "--data-dir", "data", "--config"])
        .arg(config);
    command
}
