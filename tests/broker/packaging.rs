//! The steps of `packaging/build.sh` around the compilation. The tools here are stand-ins.

use std::env::consts::ARCH;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

/// Runs the script with these programs in `home`, and returns its errors.
fn build_with(home: &Path, programs: &[(&str, &str)], flags: &[&str]) -> String {
    let (bin, target) = (home.join("bin"), home.join("target"));
    fs::create_dir_all(&bin).expect("writable");
    let others =
        ["cargo", "jq", "llvm-objcopy", "patch", "readelf", "syft"].map(|it| (it, "exit 1"));
    for (name, script) in others.iter().chain(programs) {
        let path = bin.join(name);
        fs::write(&path, format!("#!/bin/sh\n{script}\n")).expect("writable");
        fs::set_permissions(path, Permissions::from_mode(0o755)).expect("writable");
    }
    let output = Command::new("packaging/build.sh")
        .args(["--arch", ARCH, "tar"])
        .args(flags)
        .env("PATH", format!("{}:/usr/bin:/bin", bin.display()))
        .env("CARGO_TARGET_DIR", target)
        .env_remove("CARGO_ZIGBUILD_ZIG_PATH")
        .output()
        .expect("the script starts");
    assert!(!output.status.success());
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[test]
fn the_build_uses_the_zig_that_pipx_installs_and_names_a_missing_one() {
    let home = tempfile::tempdir().unwrap();
    let zigbuild =
        r#"echo "uses $(command -v zig || echo "$CARGO_ZIGBUILD_ZIG_PATH")" >&2; exit 1"#;
    let programs = [("cargo-zigbuild", zigbuild), ("python-zig", "")];
    let errors = build_with(home.path(), &programs, &["--no-pgo"]);
    let used = errors.lines().find(|it| it.starts_with("uses "));
    assert!(used.is_some_and(|it| it.ends_with("zig")), "{errors}");
    assert!(errors.contains("build.sh: install zig"), "{errors}");
}

#[test]
fn a_build_can_be_repeated_after_its_training_has_failed() {
    let home = tempfile::tempdir().unwrap();
    // Cargo keeps the binary, and makes its result a hard link to it.
    let cargo = format!(
        r#"to=$CARGO_TARGET_DIR/{ARCH}-unknown-linux-musl/dist
        mkdir -p "$to" && touch "$to/cached" && ln -f "$to/cached" "$to/ringlog""#
    );
    let programs = [
        ("cargo", format!("[ $1 = zigbuild ] || exit 0\n{cargo}")),
        ("cargo-zigbuild", String::new()),
        ("jq", r#"dirname "$0""#.to_owned()),
        ("llvm-profdata", String::new()),
        ("patch", String::new()),
        ("python3", "echo the training fails >&2; exit 1".to_owned()),
        ("rustc", format!("echo {}/lib", home.path().display())),
    ];
    let programs = programs.each_ref().map(|(name, it)| (*name, it.as_str()));
    for _ in 0..2 {
        let errors = build_with(home.path(), &programs, &[]);
        assert!(errors.ends_with("the training fails\n"), "{errors}");
    }
}
