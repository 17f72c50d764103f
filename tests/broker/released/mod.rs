//! What a release has offered keeps working: its names, and the data directories that it has written.
//! The manual lists its settings and metrics.

mod build;
mod directories;
mod names;
mod tables;

use std::time::Duration;

use crate::common::{Broker, client};

const LIMIT: Duration = Duration::from_secs(60);

/// The output of a command against this broker. Exit code 2 belongs to a plan, too, so callers check the output.
pub(crate) fn ringlog(broker: &Broker, line: &str, input: &str) -> String {
    let home = broker.data_dir().with_file_name("");
    let mut command = broker.command(line.split(' '));
    command
        .current_dir(&home)
        .env("XDG_CONFIG_HOME", &home)
        .env("RINGLOG_ADMIN", broker.admin().to_string());
    let done = client::feed(&mut command, input);
    String::from_utf8(done.stdout).expect("text")
}
