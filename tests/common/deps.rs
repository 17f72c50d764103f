//! The external dependencies of the tests, which `scripts/test.sh` installs in `.test-deps`.
//!
//! Without `--all`, that script lets the tests use only Python and its clients. All other dependencies then count as missing, so
//! the run takes equally long whatever is installed.

use std::collections::BTreeMap;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Mutex;

/// The package's root directory.
pub fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// The ignored folder where `scripts/test.sh` keeps what it installs.
pub fn dir() -> PathBuf {
    root().join(".test-deps")
}

/// The file that lists the tests which need `--all`. It is only set in a run without that option.
fn deferred_list() -> Option<PathBuf> {
    std::env::var_os("DEFERRED_TESTS").map(PathBuf::from)
}

/// True if this run may use more than Python. Otherwise, the calling test is added to the list of deferred tests.
pub fn may_use_all() -> bool {
    let Some(path) = deferred_list() else {
        return true;
    };
    let thread = std::thread::current();
    let test = thread.name().filter(|name| *name != "main");
    let line = format!("{}\n", test.expect("libtest names a test's thread"));
    let list = std::fs::File::options().append(true).open(path);
    (list.and_then(|mut it| it.write_all(line.as_bytes()))).expect("the script created the list");
    false
}

/// A file that `scripts/test.sh --all` installs, if it is there.
pub fn installed(file: &str) -> Option<PathBuf> {
    Some(dir().join(file)).filter(|path| may_use_all() && path.exists())
}

/// True if `program` can be started.
pub fn on_path(program: &str) -> bool {
    if program != "python3" && !may_use_all() {
        return false;
    }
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
    let complete = on_path("java") && jars.join(clients).exists();
    complete.then(|| format!("{}/*", jars.display()))
}

/// The Java class path of Aiven's plugin for tiered storage, if it is installed, and Kafka too.
pub fn tiered_class_path() -> Option<String> {
    let jars = dir().join("tiered");
    let complete = kafka_class_path().is_some() && jars.join("moved.jar").exists();
    complete.then(|| format!("{}/*", jars.display()))
}

/// Python with a module, if it is installed.
pub fn python(module: &str) -> Option<Command> {
    // Many tests ask for the same modules, whose import takes a fraction of a second.
    static CAN_IMPORT: Mutex<BTreeMap<String, bool>> = Mutex::new(BTreeMap::new());
    let interpreter = dir().join("python/bin/python");
    let try_import = || {
        let mut command = Command::new(&interpreter);
        let output = command.args(["-c", &format!("import {module}")]).output();
        output.is_ok_and(|output| output.status.success())
    };
    let mut known = CAN_IMPORT.lock().expect("no import panics");
    let works = *known.entry(module.to_owned()).or_insert_with(try_import);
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
    installed(&format!("bin/{program}")).map(Command::new)
}

/// Node with a program of `tests/clients/node`, if kafkajs is installed.
pub fn kafkajs(program: &str) -> Option<Command> {
    let modules = dir().join("node/node_modules");
    let mut command = Command::new("node");
    command.arg(root().join("tests/clients/node").join(program));
    command.env("NODE_PATH", &modules);
    (on_path("node") && modules.join("kafkajs").exists()).then_some(command)
}

/// Reports that `test` is skipped, and why. With `CI=true`, a missing dependency is a failure, unless the test is deferred.
pub fn skip(test: &str, missing: &str) {
    if !may_use_all() {
        return;
    }
    let ci = std::env::var("CI").is_ok_and(|ci| ci == "true");
    assert!(!ci, "{test} needs {missing}, and CI skips nothing");
    super::announce(&format!(
        "SKIPPED {test}: needs {missing} (./scripts/test.sh --all installs it)"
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
