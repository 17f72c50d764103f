//! Finds the commit of this build, for `ringlog --version`, the metrics and `ringlog cluster`.

use std::path::Path;
use std::process::Command;

/// The inputs of the binary. It embeds some files of `packaging`.
const SOURCES: [&str; 6] = [
    "src",
    "crates",
    "packaging",
    ".cargo",
    "Cargo.toml",
    "Cargo.lock",
];

fn main() {
    // A commit changes at least one of these, however the repository stores its references.
    let references = ["HEAD", "refs/heads", "packed-refs", "reftable"];
    let references = references.map(|it| git(&["rev-parse", "--git-path", it]));
    let references = references.iter().flatten().map(String::as_str);
    // Cargo would run this script on every build if a watched path did not exist.
    for path in references.chain(SOURCES) {
        if Path::new(path).exists() {
            println!("cargo::rerun-if-changed={path}");
        }
    }
    // `cargo run` passes this variable to the broker, which takes all names with the prefix RINGLOG_ for settings.
    let commit = commit().unwrap_or_else(|| "unknown".to_owned());
    println!("cargo::rustc-env=BUILD_COMMIT={commit}");
}

fn commit() -> Option<String> {
    let hash = git(&["rev-parse", "--short=12", "HEAD"])?;
    let changes = git(&[&["status", "--porcelain", "--"][..], &SOURCES].concat())?;
    if changes.is_empty() {
        Some(hash)
    } else {
        Some(format!("{hash}-modified"))
    }
}

fn git(arguments: &[&str]) -> Option<String> {
    // Sources without their own repository may be inside of another project's repository.
    if !Path::new(".git").exists() {
        return None;
    }
    let mut command = Command::new("git");
    let output = command.arg("--no-optional-locks").args(arguments).output();
    let output = output.ok().filter(|it| it.status.success())?;
    Some(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
