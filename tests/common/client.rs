//! Client programs: real Kafka clients in their own languages. Each one is a process that checks its own results.
//!
//! A program gets the address in `BOOTSTRAP`. Its last line is a JSON object with the result, and its exit code is 0 on
//! success. If it prints `@restart`, the test kills the broker and starts it again. The program then reads the line
//! `restarted` once clients can connect.

use std::io::{BufRead, BufReader, Read, Write};
use std::process::{Child, Command, Output, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::{Duration, Instant};

use super::Broker;

/// Runs a client program against `broker` to its end and returns its verdict line.
pub fn run(broker: &mut Broker, command: Command, limit: Duration) -> String {
    run_with(&broker.bootstrap(), command, limit, || {
        broker.kill_and_restart();
    })
}

/// The same for the brokers at other addresses. `restart` answers `@restart`.
pub fn run_with(
    bootstrap: &str,
    mut command: Command,
    limit: Duration,
    mut restart: impl FnMut(),
) -> String {
    let mut program = Program::start(&mut command, bootstrap);
    let lines = merged_output(&mut program.0);
    let mut stdin = program.0.stdin.take().expect("a pipe");
    let deadline = Instant::now() + limit;
    let mut transcript = Vec::new();
    loop {
        let left = deadline.saturating_duration_since(Instant::now());
        match lines.recv_timeout(left) {
            Ok(line) if line == "@restart" => {
                restart();
                // If the program has ended meanwhile, its output has the reason.
                let _ = writeln!(stdin, "restarted");
            }
            Ok(line) => transcript.push(line),
            Err(RecvTimeoutError::Disconnected) => break,
            Err(RecvTimeoutError::Timeout) => {
                let said = ending_first(&transcript);
                panic!("{command:?} not done after {limit:?}\n{said}");
            }
        }
    }
    let status = program.0.wait().expect("a child of ours");
    let said = ending_first(&transcript);
    assert!(status.success(), "{command:?} ended with {status}\n{said}");
    let verdict = transcript.iter().rev().find(|line| line.starts_with('{'));
    verdict
        .unwrap_or_else(|| panic!("{command:?} gave no verdict\n{said}"))
        .clone()
}

/// The output of a program that failed. The cause is in its last lines, and `.ci/run` summarizes a panic by its first lines.
fn ending_first(transcript: &[String]) -> String {
    let ending = &transcript[transcript.len().saturating_sub(4)..];
    let (ending, all) = (ending.join("\n"), transcript.join("\n"));
    format!("{ending}\n-- the complete output:\n{all}")
}

/// A running program. It is killed if the test fails.
pub struct Program(pub Child);

impl Program {
    /// Starts a program for the brokers at these addresses. The test controls its input and output.
    pub fn start(command: &mut Command, bootstrap: &str) -> Program {
        let child = command
            .env("BOOTSTRAP", bootstrap)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn();
        Program(child.unwrap_or_else(|error| panic!("cannot start {command:?}: {error}")))
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Runs a tool with `input` on its standard input, and returns what it printed.
pub fn tool(mut command: Command, input: &str) -> String {
    let output = feed(command.stderr(Stdio::piped()), input);
    let (out, err) = (
        String::from_utf8_lossy(&output.stdout),
        String::from_utf8_lossy(&output.stderr),
    );
    assert!(
        output.status.success(),
        "{command:?}: {}\n{out}\n{err}",
        output.status
    );
    out.into_owned()
}

/// Runs a command with `input` on its standard input, and collects its standard output.
pub fn feed(command: &mut Command, input: &str) -> Output {
    let child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
    let mut child = child.unwrap_or_else(|error| panic!("cannot start {command:?}: {error}"));
    let mut stdin = child.stdin.take().expect("a pipe");
    // A command that reads nothing may have ended already.
    let _ = stdin.write_all(input.as_bytes());
    drop(stdin);
    child.wait_with_output().expect("a child of ours")
}

/// Both outputs of a process, line by line; the channel closes when the process has closed both.
pub fn merged_output(child: &mut Child) -> Receiver<String> {
    let (sender, lines) = channel();
    forward(child.stdout.take().expect("a pipe"), sender.clone());
    forward(child.stderr.take().expect("a pipe"), sender);
    lines
}

fn forward(pipe: impl Read + Send + 'static, to: Sender<String>) {
    let mut lines = BufReader::new(pipe).lines().map_while(Result::ok);
    std::thread::spawn(move || lines.try_for_each(|line| to.send(line)));
}
