//! Checks that the script paths of the releases keep working, and that scripts/README.md lists every script.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use super::source::root;

/// The files in `scripts/` that a release documented or shipped as executable. A script that moves leaves a symbolic link.
const RELEASED: [&str; 41] = [
    "bench-gate.sh",
    "check-dependencies.sh",
    "cluster-faults.py",
    "cluster-letters.py",
    "cluster-retries.py",
    "cluster-shares.py",
    "cluster-tools.py",
    "cluster.sh",
    "engines.py",
    "fire-alerts.py",
    "firewall.py",
    "fuzz.sh",
    "handover.py",
    "kernel-tls.py",
    "kill-steps.py",
    "late-broker.py",
    "lint-scripts.sh",
    "load-groups.py",
    "lone-voter.py",
    "measure-bystanders.py",
    "measure-cluster.py",
    "measure-compaction.py",
    "measure-console.py",
    "measure-controllers.py",
    "measure-coordinators.py",
    "measure-metrics.py",
    "measure-per-core.py",
    "measure-registry.py",
    "measure-security.py",
    "measure-shares.py",
    "measure-starts.py",
    "measure-tiered.py",
    "pipeline.py",
    "quotas.py",
    "registry-faults.py",
    "share-faults.py",
    "simulate.sh",
    "swap-brokers.py",
    "swap-controllers.py",
    "test.sh",
    "vs-kafka.sh",
];

#[test]
fn released_script_paths_are_executable() {
    for name in RELEASED {
        let path = root().join("scripts").join(name);
        assert!(
            is_executable(&path),
            "scripts/{name} was released, so it must be an executable file or a link to one"
        );
    }
}

#[test]
fn the_readme_lists_every_trial_and_measurement() {
    let scripts = root().join("scripts");
    let readme = fs::read_to_string(scripts.join("README.md")).expect("the file exists");
    for folder in ["trials", "measure"] {
        for entry in fs::read_dir(scripts.join(folder)).expect("the folder exists") {
            let entry = entry.expect("a readable folder");
            let link = format!("]({folder}/{})", entry.file_name().to_string_lossy());
            assert!(
                readme.contains(&link) || !is_executable(&entry.path()),
                "scripts/README.md lacks {link}"
            );
        }
    }
}

/// Follows symbolic links.
fn is_executable(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|it| it.is_file() && (it.permissions().mode() & 0o100) != 0)
}
