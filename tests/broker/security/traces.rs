//! What a broker and its commands leave on terminals, in logs and in files.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, chown};
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::common::broker::ringlog_binary;
use crate::common::sasl::authenticate;
use crate::common::wire::batch;
use crate::common::{Options, deps, refusal, topics, wait_until};
use crate::security::{LIMIT, protected, run, start};

const NAME: &str = "a\u{1b}[2J\u{7f}\u{9b}\u{202e}\u{2028}\nforged";

#[track_caller]
fn assert_is_text(shown: &str) {
    let acting = ['\u{1b}', '\u{7f}', '\u{9b}', '\u{202e}', '\u{2028}'];
    assert!(shown.contains("forged"), "{shown:?}");
    assert!(
        !shown.contains(acting) && !shown.contains("\nforged"),
        "{shown:?}"
    );
}

#[test]
fn a_principal_stays_text_in_the_logs() {
    for format in ["RINGLOG_LOG_FORMAT=text", "RINGLOG_LOG_FORMAT=json"] {
        let file = tempfile::NamedTempFile::new().expect("a temporary file");
        // The file of the settings and the JAAS entry each take one backslash.
        let name = NAME.replace('\u{2028}', "\\u2028").replace('\n', "\\\\n");
        let users = format!("a.PlainLoginModule required \"user_{name}\"=\"secret\";");
        let options = protected("SASL_PLAINTEXT")
            .set("listener.name.plaintext.plain.sasl.jaas.config", users)
            .set("ringlog.audit.file", file.path().display())
            .started_by(&["env", format]);
        let broker = start(options);
        let mut client = broker.connect();
        authenticate(&mut client, NAME, "secret");
        assert_eq!(topics::create(&mut client, "orders", 1), 29);
        let audit = || fs::read_to_string(file.path()).expect("readable");
        wait_until("the denial", LIMIT, || {
            broker.log().contains("denied") && audit().contains("denial")
        });
        assert_is_text(&broker.log());
        assert_is_text(&audit());
    }
}

#[test]
fn names_stay_text_in_commands() {
    let broker = start(Options::quick_groups().set("offsets.topic.num.partitions", 1));
    let run = |words: &[&str]| run(&broker, words);
    let mut client = broker.connect();
    client.create_topic("jobs", 1, &[]);
    client.produce("jobs", 0, batch(&[NAME.as_bytes()]));
    run(&[
        "group", "reset", NAME, "--topic", "jobs", "--to", "earliest", "--yes",
    ]);
    let letters = format!("dlq.{NAME}");
    client.configure(
        32,
        NAME,
        "errors.deadletterqueue.topic.name",
        Some(&letters),
    );
    let home = tempfile::tempdir().expect("a temporary directory");
    let (bundle, admin) = (home.path().join("bundle"), broker.admin());
    let (path, admin) = (bundle.display().to_string(), admin.to_string());
    for words in [
        &["group"][..],
        &["group", "--json"],
        &["group", NAME],
        &["dlq"],
        &["topic", NAME],
        &["top", "--admin", &admin],
        &["consume", "jobs", "--json"],
    ] {
        assert_is_text(&run(words));
    }
    run(&[
        "debug",
        "bundle",
        "--admin",
        &admin,
        "--log",
        "/dev/null",
        "-o",
        &path,
    ]);
    assert_is_text(&fs::read_to_string(bundle).expect("the bundle"));
    assert_eq!(run(&["consume", "jobs"]), format!("{NAME}\n"));
}

#[test]
fn other_users_cannot_read_credentials() {
    let home = tempfile::tempdir().expect("a temporary directory");
    let audit = home.path().join("audit");
    let options = Options::default()
        .set("ringlog.audit.file", audit.display())
        .started_by(&["sh", "-c", "umask 0 && exec \"$@\"", "sh"]);
    let mut broker = start(options);
    let log = broker.data_dir().join("__cluster_metadata-0");
    let formatted = broker.data_dir().join("bootstrap.checkpoint");
    let paths = || -> Vec<PathBuf> {
        let files = fs::read_dir(&log).expect("the metadata log");
        let files = files.map(|it| it.expect("an entry").path());
        let is_log = |it: &PathBuf| {
            it.extension()
                .is_some_and(|it| it == "log" || it == "checkpoint")
        };
        files
            .filter(is_log)
            .chain([log.clone(), audit.clone()])
            .collect()
    };
    let mode = |path: &Path| fs::metadata(path).expect("it exists").permissions().mode();
    let check = |paths: &[PathBuf]| {
        for path in paths {
            assert_eq!(mode(path) & 0o047, 0o040, "{}", path.display());
        }
    };
    check(&paths());

    // Kafka and earlier releases leave their files to everyone.
    assert!(broker.terminate("TERM").success());
    let mut left = paths();
    let snapshot = left
        .iter()
        .find(|it| it.extension() == Some("checkpoint".as_ref()));
    fs::copy(snapshot.expect("the first snapshot"), &formatted).expect("a copy");
    left.push(formatted);
    for path in &left {
        fs::set_permissions(path, Permissions::from_mode(mode(path) | 0o007)).expect("the owner");
    }
    broker.restart();
    check(&left);
}

#[test]
fn other_users_cannot_read_records() {
    let options = Options::default().with_tier();
    let options = options.started_by(&["sh", "-c", "umask 0 && exec \"$@\"", "sh"]);
    let mut broker = start(options);
    let mut connection = broker.connect();
    connection.create_topic("t", 1, &[]);
    assert_eq!(connection.produce("t", 0, batch(&[b"secret"])).0, 0);
    broker.terminate("TERM");
    let data = broker.data_dir();
    let (store, partition) = (data.with_file_name("data-remote"), data.join("t-0"));
    let mode = |path: &Path| fs::metadata(path).expect("it exists").permissions().mode() & 0o7777;
    let set = |path: &Path, mode| {
        fs::set_permissions(path, Permissions::from_mode(mode)).expect("the owner");
    };
    assert_eq!(mode(&partition.join(format!("{:020}.log", 0))), 0o660);

    // The first directory is a volume with the fsGroup of Kubernetes, and the second one is shared like /tmp.
    for (before, after) in [(0o2775, [0o2770, 0o755]), (0o1777, [0o1777, 0o750])] {
        set(&data, before);
        set(&store, before);
        set(&partition, 0o755);
        broker.restart();
        broker.terminate("TERM");
        assert_eq!([mode(&data), mode(&partition)], after);
        assert_eq!(mode(&store), after[0]);
    }
}

#[test]
fn a_command_of_root_leaves_the_data_directory_open_to_the_broker() {
    let mut broker = start(Options::default());
    broker.terminate("TERM");
    let data = broker.data_dir();
    fs::set_permissions(&data, Permissions::from_mode(0o777)).expect("the owner");
    if chown(data.join("meta.properties"), Some(10_001), None).is_err() {
        let test = "a_command_of_root_leaves_the_data_directory_open_to_the_broker";
        return deps::skip(test, "root");
    }
    let mut add_user = Command::new(ringlog_binary());
    add_user.args(["user", "add", "bob", "--data-dir"]);
    assert!(refusal::finish(add_user.arg(&data)).status.success());
    let mode = fs::metadata(&data).expect("it exists").permissions().mode();
    assert_eq!(mode & 0o777, 0o777);
}
