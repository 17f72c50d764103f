//! `packaging/build.sh` checks its tools before it compiles. The tools here are stand-ins.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

/// Runs the script with these programs, and returns its errors.
fn build_with(programs: &[(&str, &str)]) -> String {
    let home = tempfile::tempdir().expect("a temporary directory");
    let others =
        ["cargo", "jq", "llvm-objcopy", "patch", "readelf", "syft"].map(|it| (it, "exit 1"));
    for (name, script) in others.iter().chain(programs) {
        let path = home.path().join(name);
        fs::write(&path, format!("#!/bin/sh\n{script}\n")).expect("writable");
        fs::set_permissions(path, Permissions::from_mode(0o755)).expect("writable");
    }
    let output = Command::new("packaging/build.sh")
        .args(["--arch", "x86_64", "--no-pgo", "tar"])
        .env("PATH", format!("{}:/usr/bin:/bin", home.path().display()))
        .env("CARGO_TARGET_DIR", home.path().join("target"))
        .env_remove("CARGO_ZIGBUILD_ZIG_PATH")
        .output()
        .expect("the script starts");
    assert!(!output.status.success());
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[test]
fn the_build_uses_the_zig_that_pipx_installs_and_names_a_missing_one() {
    let zigbuild =
        r#"echo "uses $(command -v zig || echo "$CARGO_ZIGBUILD_ZIG_PATH")" >&2; exit 1"#;
    let errors = build_with(&[("cargo-zigbuild", zigbuild), ("python-zig", "")]);
    let used = errors.lines().find(|it| it.starts_with("uses "));
    assert!(used.is_some_and(|it| it.ends_with("zig")), "{errors}");
    assert!(errors.contains("build.sh: install zig"), "{errors}");
}
