//! The image does not start without the protections or the data of a mounted file that it does not read.

use std::fs;
use std::process::Command;

use crate::common::broker::ringlog_binary;

/// What `ringlog check` says in an image with this file.
fn check(folder: &str, settings: &str, variables: &[(&str, &str)]) -> String {
    let root = tempfile::tempdir().expect("a temporary directory");
    let defaults = include_str!("../../../packaging/container/server.properties");
    for (folder, text) in [("etc/ringlog", defaults), (folder, settings)] {
        let folder = root.path().join(folder);
        fs::create_dir_all(&folder).expect("writable");
        fs::write(folder.join("server.properties"), text).expect("writable");
    }
    let mut command = Command::new(ringlog_binary());
    command.args(["check", "--admin", "127.0.0.1:0", "--cores", "1"]);
    command.env("RINGLOG_IMAGE_ROOT", root.path());
    command.env(
        "RINGLOG_CONFIG",
        root.path().join("etc/ringlog/server.properties"),
    );
    let done = command
        .envs(variables.iter().copied())
        .output()
        .expect("it starts");
    String::from_utf8([done.stdout, done.stderr].concat()).expect("text")
}

#[test]
fn an_unread_file_stops_the_start_if_something_would_be_lost() {
    const REFUSAL: &str = "would start without its";
    let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let acls = format!("authorizer.class.name={authorizer}");
    let mapped = "listeners=OUT://:9092\nlistener.security.protocol.map=OUT:SSL";
    for (folder, settings, lost) in [
        (
            "opt/kafka/config",
            "listeners=SASL_SSL://:9092",
            "protected listener SASL_SSL",
        ),
        ("etc/kafka", mapped, "protected listener OUT"),
        ("etc/kafka/kraft", acls.as_str(), "authorizer.class.name"),
        ("etc/kafka", "log.dirs=/data", "log.dirs"),
    ] {
        let said = check(folder, settings, &[]);
        assert!(
            said.contains(&format!("{REFUSAL} {lost}")),
            "{settings}: {said}"
        );
    }
    let sample = "listeners=PLAINTEXT://:9092\nlog.dirs=/tmp/kraft-combined-logs\n\
                  listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL";
    let home = tempfile::tempdir().expect("a temporary directory");
    let data = home.path().display().to_string();
    for (settings, variable) in [
        (sample, ("KAFKA_NUM_PARTITIONS", "2")),
        (acls.as_str(), ("KAFKA_AUTHORIZER_CLASS_NAME", authorizer)),
        ("log.dirs=/data", ("KAFKA_LOG_DIRS", data.as_str())),
    ] {
        let said = check("opt/kafka/config", settings, &[variable]);
        assert!(
            said.contains("is not read") && !said.contains(REFUSAL),
            "{settings}: {said}"
        );
    }
}
