//! Runs the build script and the test command in temporary checkouts.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;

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
    let path = |name: &str| checkout.path().join(name);
    for folder in ["scripts", "bin", ".test-deps/python"] {
        fs::create_dir_all(path(folder)).unwrap();
    }
    symlink(root().join("scripts/test.sh"), path("scripts/test.sh")).unwrap();
    symlink("/bin/false", path("bin/python3")).unwrap();
    symlink("/bin/true", path("bin/cargo")).unwrap();
    let search_path = format!(
        "{}:{}",
        path("bin").display(),
        std::env::var("PATH").unwrap()
    );
    let output = Command::new(path("scripts/test.sh"))
        .env("PATH", search_path)
        .output()
        .unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(
        errors.contains("install the package python3-venv"),
        "{errors}"
    );
    // The tests would take an incomplete environment for a working one.
    assert!(!path(".test-deps/python").exists());
}
