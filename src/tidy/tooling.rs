//! Runs the build script and the test command in temporary checkouts.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::{Command, Output};

use super::source::root;

#[test]
fn a_build_is_marked_as_modified_if_an_input_of_the_binary_has_changed() {
    let checkout = tempfile::tempdir().unwrap();
    let run = |program: &Path, arguments: &[&str]| {
        let mut command = Command::new(program);
        command
            .env("GIT_CONFIG_GLOBAL", "/dev/null")
            .args(arguments);
        let output = command.current_dir(&checkout).output().unwrap();
        assert!(
            output.status.success(),
            "{program:?} {arguments:?}: {output:?}"
        );
        String::from_utf8(output.stdout).unwrap()
    };
    let source = root().join("build.rs");
    run(
        Path::new("rustc"),
        &["--edition=2024", source.to_str().unwrap()],
    );
    let commit = || {
        let printed = run(&checkout.path().join("build"), &[]);
        printed
            .rsplit_once("BUILD_COMMIT=")
            .unwrap()
            .1
            .trim()
            .to_owned()
    };
    assert_eq!(commit(), "unknown");

    let git = |line: &str| run(Path::new("git"), &Vec::from_iter(line.split(' ')));
    git("init --quiet");
    git("-c user.name=test -c user.email=test@example.org commit --allow-empty --message empty");
    let hash = git("rev-parse --short=12 HEAD").trim().to_owned();
    for (folder, suffix) in [
        ("docs", ""),
        ("crates", "-modified"),
        ("packaging", "-modified"),
    ] {
        let folder = checkout.path().join(folder);
        fs::create_dir(&folder).unwrap();
        fs::write(folder.join("new"), "").unwrap();
        assert_eq!(commit(), format!("{hash}{suffix}"), "{folder:?}");
        fs::remove_dir_all(folder).unwrap();
    }
}

#[test]
fn the_test_command_names_the_package_if_python_lacks_venv() {
    let checkout = tempfile::tempdir().unwrap();
    let output = run_test_command(checkout.path(), "");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(
        errors.contains("install the package python3-venv"),
        "{errors}"
    );
    // The tests would take an incomplete environment for a working one.
    assert!(!checkout.path().join(".test-deps/python").exists());
}

#[test]
fn the_test_command_fails_if_the_unit_tests_or_the_integration_tests_fail() {
    for (failing, summary) in [
        ("nothing", "4 passed, 0 failed"),
        ("--no-fail-fast --lib", "2 passed, 1 failed"),
        ("--no-fail-fast --test *", "2 passed, 1 failed"),
        ("--no-run --lib", "2 passed, 1 failed"),
    ] {
        let cargo_test = format!(
            "echo 'running 2 tests'
             [[ $* == '{failing} --features '* ]] && echo 'test result: FAILED. 0 passed; 1 failed;' && exit 101
             [[ $1 == --no-run ]] || echo 'test result: ok. 2 passed; 0 failed;'"
        );
        let output = run_test_command(tempfile::tempdir().unwrap().path(), &cargo_test);
        let printed = String::from_utf8_lossy(&output.stdout);
        assert!(printed.contains(summary), "{failing}: {printed}");
        assert_eq!(output.status.success(), failing == "nothing", "{failing}");
    }
}

#[test]
fn the_test_command_ends_if_it_cannot_write_its_log() {
    let checkout = tempfile::tempdir().unwrap();
    fs::create_dir(checkout.path().join(".test-deps")).unwrap();
    symlink("/dev/null", checkout.path().join(".test-deps/log-tests")).unwrap();
    let output = run_test_command(checkout.path(), "echo 'running 2 tests'");
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(printed.contains("unit tests\nnot run"), "{printed}");
    assert!(!output.status.success());
}

/// Cargo does not set this variable when it asks the compiler for its version, and sccache then rejects the wrapper.
#[test]
fn the_test_command_tells_sccache_that_cargo_runs_the_compiler() {
    let checkout = tempfile::tempdir().unwrap();
    let output = run_test_command(checkout.path(), r#"echo "CARGO=$CARGO""#);
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(printed.contains("/bin/cargo\n"), "{printed}");
}

/// Runs scripts/test.sh with a Python that always fails, and with a shell script in place of `cargo test`.
fn run_test_command(checkout: &Path, cargo_test: &str) -> Output {
    let path = |name: &str| checkout.join(name);
    for folder in ["scripts", ".cargo/complete-run", "bin", ".test-deps/python"] {
        fs::create_dir_all(path(folder)).unwrap();
    }
    for script in ["scripts/test.sh", ".cargo/complete-run/settings.sh"] {
        symlink(root().join(script), path(script)).unwrap();
    }
    symlink("/bin/false", path("bin/python3")).unwrap();
    // `cargo test` becomes `bash test`. A new executable file could still be open in a process that another test has forked.
    symlink("/bin/bash", path("bin/cargo")).unwrap();
    fs::write(path("test"), cargo_test).unwrap();
    let search_path = format!(
        "{}:{}",
        path("bin").display(),
        std::env::var("PATH").unwrap()
    );
    Command::new(path("scripts/test.sh"))
        .env("PATH", search_path)
        .env_remove("CI")
        .env_remove("CARGO")
        .output()
        .unwrap()
}
