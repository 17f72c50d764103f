//! The steps of `packaging/build.sh` around the compilation. The tools here are stand-ins.

use std::env::consts::ARCH;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use crate::common::deps;

fn write_program(directory: &Path, name: &str, script: &str) {
    let path = directory.join(name);
    fs::create_dir_all(directory).expect("writable");
    fs::write(&path, format!("#!/bin/sh\n{script}\n")).expect("writable");
    fs::set_permissions(path, Permissions::from_mode(0o755)).expect("writable");
}

/// Runs the script with these programs in `home`, and returns its errors.
fn build_with(home: &Path, programs: &[(&str, &str)], flags: &[&str]) -> String {
    let (bin, target) = (home.join("bin"), home.join("target"));
    let others =
        ["cargo", "jq", "llvm-objcopy", "patch", "readelf", "syft"].map(|it| (it, "exit 1"));
    for (name, script) in others.iter().chain(programs) {
        write_program(&bin, name, script);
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

/// Builds the packages that it is asked to download. Only the one with the CA certificates has contents.
const APT_GET: &str = r#"
case " $* " in *" download "*) ;; *) exit 0 ;; esac
while [ "$1" != download ]; do shift; done
shift
for name; do
    mkdir -p -m 755 tree/DEBIAN tree/bin tree/usr/share/doc/$name tree/usr/share/ca-certificates/mozilla
    printf 'Package: %s\nVersion: 1\nArchitecture: all\nMaintainer: test\nDescription: test\n' $name > tree/DEBIAN/control
    touch tree/bin/bash-static tree/bin/busybox tree/usr/share/doc/$name/copyright
    for ca in first second; do printf $ca > "tree/usr/share/ca-certificates/mozilla/$ca CA.crt"; done
    dpkg-deb --build tree $name.deb > /dev/null && rm -r tree
done"#;

#[test]
fn both_images_have_the_public_ca_certificates() {
    if !deps::on_path("dpkg-deb") {
        return deps::skip("both_images_have_the_public_ca_certificates", "dpkg-deb");
    }
    for script in ["container/compatibility.sh", "strimzi/assemble.sh"] {
        let context = tempfile::tempdir().unwrap();
        let bin = context.path().join("bin");
        write_program(&bin, "apt-get", APT_GET);
        write_program(&context.path().join("root/usr/bin"), "ringlog", "");
        let mut command = Command::new(deps::root().join("packaging").join(script));
        command.arg(context.path()).arg("amd64");
        let output = command.env("PATH", format!("{}:/usr/bin:/bin", bin.display()));
        let output = output.output().unwrap();
        assert!(output.status.success(), "{output:?}");
        let bundle = context
            .path()
            .join("root/etc/ssl/certs/ca-certificates.crt");
        assert_eq!(fs::read_to_string(bundle).unwrap(), "first\nsecond\n");
    }
}
