//! Checks refused starts: one line on standard error, exit code 1, and no new files.

use std::path::Path;
use std::process::{Command, Output};
use std::time::{Duration, Instant};

use super::PATIENCE;
use super::broker::ringlog_binary;

/// Starts Ringlog with invalid flags, and returns its error message, which must be one line.
pub fn refused(home: &Path, flags: &[&str]) -> String {
    one_line_and_exit_one(&start(home, flags))
}

/// Checks that a process has ended with exit code 1 and one line of output. Returns that line.
pub fn one_line_and_exit_one(output: &Output) -> String {
    let said = String::from_utf8_lossy(&output.stderr).trim().to_owned();
    assert_eq!(output.status.code(), Some(1), "{said}");
    assert_eq!(
        said.lines().count(),
        1,
        "one line says what is wrong: {said}"
    );
    assert!(
        output.stdout.is_empty(),
        "nothing on standard output: {output:?}"
    );
    said
}

/// Runs `ringlog serve` with these flags and some harmless ones, until it ends.
pub fn start(home: &Path, flags: &[&str]) -> Output {
    let harmless = [
        ["--data-dir", "data"],
        ["--listen", "127.0.0.1:0"],
        ["--admin", "127.0.0.1:0"],
        ["--cores", "1"],
    ];
    let mut command = Command::new(ringlog_binary());
    command.current_dir(home).arg("serve").args(flags);
    command.args(
        harmless
            .iter()
            .filter(|pair| !flags.contains(&pair[0]))
            .flatten(),
    );
    finish(&mut command)
}

/// Waits for a process that must end by itself. If it serves clients instead, it is killed and the test fails.
pub fn finish(command: &mut Command) -> Output {
    // The whole suite may run with it, and the broker would log that it has seen it.
    command.env_remove("RINGLOG_IO");
    use std::process::Stdio;
    let mut child = command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("the binary starts");
    let deadline = Instant::now() + PATIENCE;
    while child.try_wait().expect("a child of ours").is_none() && Instant::now() < deadline {
        std::thread::sleep(Duration::from_millis(10));
    }
    let _ = child.kill();
    child.wait_with_output().expect("a child of ours")
}

/// Fails if there is a data directory.
pub fn assert_nothing_created(home: &Path) {
    let data = home.join("data");
    assert!(
        !data.exists(),
        "a start that failed left {}",
        data.display()
    );
}
