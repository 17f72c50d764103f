//! What a release has offered keeps working: its names, and the data directories that it has written.
//! The manual lists its settings and metrics.

mod directories;
mod names;
mod tables;

use std::io::Write;
use std::process::{Command, Stdio};
use std::time::Duration;

use crate::common::Broker;
use crate::common::broker::ringlog_binary;

const AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
const LIMIT: Duration = Duration::from_secs(60);

/// The output of a command against this broker. Exit code 2 belongs to a plan, too, so callers check the output.
fn ringlog(broker: &Broker, line: &str, input: &str) -> String {
    let home = broker.data_dir().with_file_name("");
    let admin = broker.admin().expect("an admin address");
    let mut child = Command::new(ringlog_binary())
        .args(line.split(' '))
        .current_dir(&home)
        .env("XDG_CONFIG_HOME", &home)
        .env("RINGLOG_SERVER", broker.bootstrap())
        .env("RINGLOG_ADMIN", admin.to_string())
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("ringlog starts");
    let mut pipe = child.stdin.take().expect("a pipe");
    pipe.write_all(input.as_bytes()).expect("it reads");
    drop(pipe);
    let done = child.wait_with_output().expect("it ends");
    String::from_utf8(done.stdout).expect("text")
}
