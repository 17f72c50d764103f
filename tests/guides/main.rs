//! Runs the commands in the guides of the manual, and compares their output with the output that the guides show.
//!
//! These tests must not run beside tests that mount file systems, so they have their own binary. Each guide gets a mount namespace,
//! which keeps a copy of every existing mount, and a file system cannot be mounted afresh while such a copy exists.
#![cfg(feature = "broker")]
#![expect(unreachable_pub, reason = "a test binary exports nothing")]

#[expect(dead_code, reason = "the other suites use the rest")]
#[path = "../common/deps.rs"]
mod deps;

use std::io::Write;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::process::Command;

/// The runner's exit code on a host that allows no user namespaces.
const CANNOT_ISOLATE: i32 = 77;

const KERBEROS: &str = "docs/security/kerberos.md";
const DELEGATION_TOKENS: &str = "docs/security/delegation-tokens.md";
const DYNAMIC_QUORUM: &str = "docs/operate/dynamic-quorum.md";
/// These guides need a KDC or Java. They have their own tests, so that the rest of their folders runs without either.
const TESTED_ALONE: [&str; 3] = [KERBEROS, DELEGATION_TOKENS, DYNAMIC_QUORUM];

#[test]
fn start() {
    run_guides("start");
}

#[test]
fn deploy() {
    run_guides("deploy");
}

#[test]
fn migrate() {
    run_guides("migrate");
}

#[test]
fn operate() {
    run_guides("operate");
}

#[test]
fn security() {
    run_guides("security");
}

#[test]
fn kerberos() {
    // The PATH of an ordinary user may lack /usr/sbin.
    let is_installed = |it: &str| deps::on_path(it) || deps::on_path(&format!("/usr/sbin/{it}"));
    let programs = ["kinit", "krb5kdc", "kdb5_util", "kadmin.local"];
    match programs.into_iter().find(|it| !is_installed(it)) {
        Some(missing) => deps::skip(KERBEROS, missing),
        None => run_guide(KERBEROS),
    }
}

#[test]
fn delegation_tokens() {
    if !deps::skips_without_kafka(DELEGATION_TOKENS) {
        run_guide(DELEGATION_TOKENS);
    }
}

#[test]
fn dynamic_quorum() {
    if !deps::skips_without_kafka(DYNAMIC_QUORUM) {
        run_guide(DYNAMIC_QUORUM);
    }
}

fn run_guides(folder: &str) {
    let entries = std::fs::read_dir(deps::root().join("docs").join(folder)).expect("a folder");
    let guides: Vec<PathBuf> = entries
        .map(|it| it.expect("a readable folder").path())
        .filter(|path| !TESTED_ALONE.iter().any(|it| path.ends_with(it)))
        .collect();
    run_with(folder, &["python3", "curl", "kcat", "openssl"], &guides);
}

fn run_guide(guide: &str) {
    run_with(guide, &["python3", "openssl"], &[deps::root().join(guide)]);
}

fn run_with(test: &str, programs: &[&str], guides: &[PathBuf]) {
    if let Some(missing) = programs.iter().find(|it| !deps::on_path(it)) {
        return deps::skip(test, missing);
    }
    let output = Command::new("python3")
        .args(["-B", "-m", "lab.guides", "--ringlog"])
        .arg(env!("CARGO_BIN_EXE_ringlog"))
        .args(guides)
        .env("PYTHONPATH", deps::root().join("scripts"))
        .output()
        .expect("Python starts");
    let errors = String::from_utf8_lossy(&output.stderr);
    if output.status.code() == Some(CANNOT_ISOLATE) {
        return skip_without_namespaces(test);
    }
    assert!(output.status.success(), "{errors}");
}

#[test]
fn the_runner_ignores_only_what_differs_between_runs() {
    let guide = tempfile::NamedTempFile::new().expect("a temporary file");
    let run = |transcript: &str| {
        std::fs::write(&guide, format!("```console\n{transcript}\n```\n")).expect("writable");
        let output = Command::new("python3")
            .args(["-B", "-m", "lab.guides"])
            .arg(guide.path())
            .env("PYTHONPATH", deps::root().join("scripts"))
            .output();
        output.expect("Python starts").status.code()
    };
    if !deps::on_path("unshare") || !deps::on_path("python3") {
        return deps::skip("the runner of guides", "Python and unshare");
    }
    if run("$ true") == Some(CANNOT_ISOLATE) {
        return skip_without_namespaces("the runner of guides");
    }
    for (transcript, status) in [
        ("$ echo 'size   12 KiB'\nsize 3 MB", 0),
        ("$ printf 'a\\nb\\nc d\\n'\n...\nc ...", 0),
        ("$ false # exits with 1", 0),
        ("$ echo 'health less than 15% free: a'\nhealth healthy", 0),
        ("$ echo 'down; less than 15% free: a, b'\ndown", 0),
        ("$ echo 'down; less than 15% free: a'\nhealthy", 1),
        ("$ false", 1),
        ("$ echo 'offset 0'\noffset 100", 1),
        ("$ echo 1\n1,2,3", 1),
        ("$ echo up\ndown", 1),
        ("$ printf 'a\\nb\\n'\na", 1),
    ] {
        assert_eq!(run(transcript), Some(status), "{transcript}");
    }
}

/// As root in CI, nothing is skipped.
fn skip_without_namespaces(test: &str) {
    let is_ci = std::env::var("CI").is_ok_and(|it| it == "true");
    let is_root = std::fs::metadata("/proc/self").is_ok_and(|it| it.uid() == 0);
    assert!(!(is_ci && is_root), "{test}: cannot create namespaces");
    announce(&format!("SKIPPED {test}: cannot create user namespaces"));
}

/// Writes to the real standard error, because libtest hides the output of tests that pass.
fn announce(line: &str) {
    let _ = writeln!(std::io::stderr(), "{line}");
}
