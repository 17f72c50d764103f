//! Runs the unit tests of the comparison with Apache Kafka (`scripts/vs_kafka`).

use std::process::Command;

use crate::common::deps;

#[test]
fn the_comparison_adds_up() {
    if !deps::on_path("python3") {
        return deps::skip("vs_kafka::the_comparison_adds_up", "Python");
    }
    let tested = Command::new("python3")
        .args("-B -m unittest discover -s vs_kafka/tests -t .".split(' '))
        .current_dir(deps::root().join("scripts"))
        .output()
        .expect("python3 runs");
    let told = String::from_utf8_lossy(&tested.stderr);
    assert!(tested.status.success(), "{told}");
    // unittest also succeeds if it finds no tests.
    assert!(
        told.contains("\nRan ") && !told.contains("\nRan 0 "),
        "{told}"
    );
}
