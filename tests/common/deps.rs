//! The external dependencies of the tests, which `scripts/test.sh` installs in `.test-deps`.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The package's root directory.
pub fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// The ignored folder where `scripts/test.sh` keeps what it installs.
pub fn dir() -> PathBuf {
    root().join(".test-deps")
}

/// True if `program` can be started.
pub fn on_path(program: &str) -> bool {
    Command::new("sh")
        .args(["-c", &format!("command -v {program}")])
        .stdout(Stdio::null())
        .status()
        .is_ok_and(|status| status.success())
}

/// The version of Apache Kafka, as in `scripts/test.sh`.
const KAFKA: &str = "4.4.0";

/// The folder with the jars of Apache Kafka.
pub fn kafka() -> PathBuf {
    dir().join(format!("kafka-{KAFKA}"))
}

/// The Java class path of Apache Kafka, if it is installed.
pub fn kafka_class_path() -> Option<String> {
    let jars = kafka();
    let clients = format!("kafka-clients-{KAFKA}.jar");
    let complete = jars.join(clients).exists() && on_path("java");
    complete.then(|| format!("{}/*", jars.display()))
}

/// The Java class path of Aiven's plugin for tiered storage, if it is installed, and Kafka too.
pub fn tiered_class_path() -> Option<String> {
    let jars = dir().join("tiered");
    let complete = jars.join("moved.jar").exists() && kafka_class_path().is_some();
    complete.then(|| format!("{}/*", jars.display()))
}

/// Python with a module, if it is installed.
pub fn python(module: &str) -> Option<Command> {
    let interpreter = dir().join("python/bin/python");
    let found = Command::new(&interpreter)
        .args(["-c", &format!("import {module}")])
        .output();
    let works = found.is_ok_and(|output| output.status.success());
    works.then(|| Command::new(interpreter))
}

/// Python with a program of `tests/clients/python`, if these modules are installed. Commas separate them.
pub fn python_client(modules: &str, program: &str) -> Option<Command> {
    let mut command = python(modules)?;
    command.arg(root().join("tests/clients/python").join(program));
    Some(command)
}

/// A program that `scripts/test.sh` has compiled, if it is there.
pub fn built(program: &str) -> Option<Command> {
    let path = dir().join("bin").join(program);
    path.exists().then(|| Command::new(path))
}

/// Node with a program of `tests/clients/node`, if kafkajs is installed.
pub fn kafkajs(program: &str) -> Option<Command> {
    let modules = dir().join("node/node_modules");
    let mut command = Command::new("node");
    command.arg(root().join("tests/clients/node").join(program));
    command.env("NODE_PATH", &modules);
    (on_path("node") && modules.join("kafkajs").exists()).then_some(command)
}

/// Reports that `test` is skipped, and why. With `CI=true`, a missing dependency is a failure.
pub fn skip(test: &str, missing: &str) {
    let ci = std::env::var("CI").is_ok_and(|ci| ci == "true");
    assert!(!ci, "{test} needs {missing}, and CI skips nothing");
    super::announce(&format!(
        "SKIPPED {test}: needs {missing} (./scripts/test.sh installs it)"
    ));
}

/// True if Apache Kafka is not installed. `test` is then reported as skipped.
pub fn skips_without_kafka(test: &str) -> bool {
    let is_missing = kafka_class_path().is_none();
    if is_missing {
        skip(test, "Java and Kafka's jars");
    }
    is_missing
}

/// True if trials run in their long form, as with `.ci/run --long`.
pub fn is_long() -> bool {
    std::env::var_os("RINGLOG_LONG_TRIALS").is_some()
}

/// True if `test`, which takes minutes on a slow machine, is left out of this run. It is then reported as skipped.
pub fn skips_long(test: &str) -> bool {
    if !is_long() {
        super::announce(&format!(
            "SKIPPED {test}: a long trial (set RINGLOG_LONG_TRIALS=1)"
        ));
    }
    !is_long()
}

/// Compiles a C file of the repository into `directory`. Returns the value for `LD_PRELOAD`.
pub fn preload_library(source: &str, directory: &Path) -> String {
    let library = directory.join("preloaded.so");
    let mut compiler = Command::new("cc");
    compiler.args(["-shared", "-fPIC", "-o"]).arg(&library);
    compiler.arg(root().join(source));
    assert!(compiler.status().expect("a C compiler").success());
    library.display().to_string()
}
