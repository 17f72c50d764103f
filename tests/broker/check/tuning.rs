//! `tuning/all.sh`, with a directory in place of `/`. Only `--check` calls the real binary. The other modes call a
//! `ringlog` that records its arguments.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::PathBuf;
use std::process::Command;

use crate::common::broker::ringlog_binary;

const STEPS: &str = "halt-poll frequency idle-states scheduler backlog transparent-huge-pages numa buffers slow-start \
                     completions open-files noatime discard io-uring interrupts steering rings coalescing";
const LIMITS: &str = "etc/security/limits.d/ringlog.conf";

/// It prints the file `report`, and exits with the number in the file `code`.
const RECORDER: &str = r#"#!/bin/sh
cd "${0%/*}/.." && echo "$*" >> calls && cat report && exit "$(cat code)""#;

#[test]
fn flags_become_those_of_ringlog_tune() {
    for (line, call) in [
        ("--check", STEPS.to_owned()),
        ("--apply", format!("{STEPS} --yes")),
        (
            "--cores 0,2-3 --nic eth1 --apply --data-dir /data",
            format!("{STEPS} --cores 0,2-3 --nic eth1 --data-dir /data --yes"),
        ),
        ("--check --cores 3", format!("{STEPS} --cores 3-3")),
        ("--check --power-protected", format!("{STEPS} write-cache")),
        ("--undo --data-dir /data", "undo".to_owned()),
    ] {
        let host = Host::with_recorder();
        host.write(LIMITS, "");
        host.all(line, 0);
        let expected = format!("tune --root {} {call}\n", host.0.path().display());
        assert_eq!(host.read("calls"), Some(expected), "{line}");
    }
}

#[test]
fn help_and_wrong_flags_change_nothing() {
    let host = Host::with_recorder();
    for (line, code, part) in [
        ("--apply --help", 0, "usage: "),
        ("", 1, "give --check, --apply or --undo"),
        ("--apply --force", 1, "unknown option --force"),
        ("--apply --cores", 1, "--cores needs a value"),
        ("--apply --user *", 1, "give the name of one user"),
    ] {
        let said = host.all(line, code);
        assert!(said.contains(part), "{line}: {said}");
    }
    assert_eq!((host.read("calls"), host.read(LIMITS)), (None, None));
}

#[test]
fn a_failure_of_ringlog_tune_is_exit_code_1() {
    let host = Host::with_recorder();
    host.write("code", "1");
    host.write("report", "");
    host.all("--apply", 1);
    assert_eq!(host.read(LIMITS), None, "a wrong option changes nothing");
    host.write("report", "Some changes failed.");
    host.all("--apply", 1);
    assert!(host.read(LIMITS).is_some(), "a failed step stops no other");
    host.all("--undo", 1);
    assert_eq!(host.read(LIMITS), None);
}

#[test]
fn limits_are_written_for_one_user_and_a_foreign_file_stays() {
    let host = Host::with_recorder();
    host.all("--check", 1);
    assert_eq!(host.read(LIMITS), None);
    host.all("--apply --user kafka", 0);
    let limits = host.read(LIMITS).expect("the limits");
    let lines = "\nkafka - memlock unlimited\nkafka - nofile 1048576\n";
    assert!(limits.ends_with(lines), "{limits}");
    host.all("--check --user kafka", 0);
    host.all("--check", 1);
    host.all("--undo", 0);
    assert_eq!(host.read(LIMITS), None);

    host.write(LIMITS, "mine");
    host.all("--apply", 0);
    host.all("--undo", 0);
    assert_eq!(host.read(LIMITS).as_deref(), Some("mine"));
}

#[test]
fn check_prints_the_plan_of_the_real_binary() {
    let host = Host::new();
    symlink(ringlog_binary(), host.path("bin/ringlog")).expect("a link");
    host.write(LIMITS, "");
    host.write("sys/devices/system/cpu/online", "0-3");
    let governor = |core| format!("sys/devices/system/cpu/cpu{core}/cpufreq/scaling_governor");
    host.write(&governor(0), "performance");
    host.write(&governor(1), "schedutil");

    host.all("--check --cores 0 --power-protected", 0);
    let plan = host.all("--check --cores 1", 1);
    let change = format!("plan:  /{}: schedutil -> performance\n", governor(1));
    assert!(plan.contains(&change), "{plan}");
    assert!(plan.contains("Use --apply to do this."), "{plan}");
    assert_eq!(host.read(&governor(1)).as_deref(), Some("schedutil"));

    let mount = "1 1 8:1 / / rw,noatime - ext4 /dev/a rw,nobarrier";
    host.write("proc/self/mountinfo", mount);
    assert!(host.all("--check --cores 0", 1).contains("by hand: "));
}

struct Host(tempfile::TempDir);

impl Host {
    fn new() -> Host {
        let host = Host(tempfile::tempdir().expect("a temporary directory"));
        fs::create_dir(host.path("bin")).expect("a writable directory");
        host
    }

    fn with_recorder() -> Host {
        let host = Host::new();
        host.write("code", "0");
        host.write("report", "Done.");
        host.write("bin/ringlog", RECORDER);
        fs::set_permissions(host.path("bin/ringlog"), fs::Permissions::from_mode(0o755))
            .expect("our file");
        host
    }

    fn path(&self, path: &str) -> PathBuf {
        self.0.path().join(path)
    }

    fn read(&self, path: &str) -> Option<String> {
        fs::read_to_string(self.path(path)).ok()
    }

    fn write(&self, path: &str, text: &str) {
        let path = self.path(path);
        fs::create_dir_all(path.parent().expect("a folder")).expect("a writable directory");
        fs::write(path, text).expect("a writable directory");
    }

    /// Runs the script, checks its exit code, and returns its output.
    fn all(&self, line: &str, code: i32) -> String {
        let system = std::env::var("PATH").expect("a path");
        let mut command = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/tuning/all.sh"));
        command
            .args(line.split_whitespace())
            .env("PATH", format!("{}:{system}", self.path("bin").display()))
            .env("RINGLOG_TUNING_ROOT", self.0.path());
        let (output, said) = crate::check::run(command);
        assert_eq!(output.status.code(), Some(code), "{line}: {said}");
        said
    }
}
