//! A backup is complete or says that it is not, and one bad topic does not stop the others.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use tempfile::TempDir;

use super::run;
use crate::common::broker::Kind;
use crate::common::{Broker, Options};

fn start(options: Options) -> Broker {
    Broker::start_kind(Kind::Ringlog, options)
}

/// Runs a command that must end with this exit code, and returns what it has said.
#[track_caller]
fn expect(code: char, broker: &Broker, line: &str) -> String {
    let said = run(broker, line, "");
    assert!(said.ends_with(code), "{line}: {said}");
    said
}

/// Writes each value as a batch of its own.
fn write(broker: &Broker, topic: &str, partition: u32, values: &[&str]) {
    for value in values {
        let line = json!({"partition": partition, "key": "k", "value": value});
        let said = run(
            broker,
            &format!("produce {topic} --json --keep partition"),
            &format!("{line}\n"),
        );
        assert_eq!(said, "0");
    }
}

fn create(broker: &Broker, topic: &str, values: &[&str]) {
    expect('0', broker, &format!("topic create {topic} -p 1"));
    write(broker, topic, 0, values);
}

/// The values, separated by spaces.
fn read(broker: &Broker, topic: &str) -> String {
    let said = expect('0', broker, &format!("consume {topic}"));
    said[..said.len() - 1].trim().replace('\n', " ")
}

/// Changes the first byte of `text` in a file.
fn damage(file: &Path, text: &str) {
    let mut bytes = fs::read(file).expect("a file");
    let at = bytes
        .windows(text.len())
        .position(|it| it == text.as_bytes());
    bytes[at.expect("the text")] ^= 1;
    fs::write(file, bytes).expect("writable");
}

struct Backup(TempDir);

impl Backup {
    fn new() -> Backup {
        Backup(tempfile::tempdir().expect("a directory"))
    }

    fn path(&self, inside: &str) -> PathBuf {
        self.0.path().join(inside)
    }

    /// Runs a command whose first argument is the directory.
    #[track_caller]
    fn expect(&self, code: char, broker: &Broker, line: &str) -> String {
        let mut words = Vec::from_iter(line.split(' '));
        words.insert(1, self.0.path().to_str().expect("text"));
        expect(code, broker, &words.join(" "))
    }
}

#[test]
fn topics_whose_names_differ_in_case_never_share_a_folder() {
    let (source, backup) = (&start(Options::default()), Backup::new());
    create(source, "Orders", &["upper"]);
    backup.expect('0', source, "backup");
    create(source, "orders", &["lower"]);
    for _ in 0..2 {
        backup.expect('0', source, "backup");
    }
    let folders = fs::read_dir(backup.path("topics"))
        .expect("a folder")
        .flatten();
    let folded = BTreeSet::from_iter(folders.map(|it| it.file_name().to_ascii_lowercase()));
    assert_eq!(folded.len(), 2, "{folded:?}");
    let target = &start(Options::default());
    backup.expect('0', target, "restore --yes");
    assert_eq!(
        [read(target, "Orders"), read(target, "orders")],
        ["upper", "lower"]
    );
}

#[test]
fn a_backup_in_the_first_format_is_extended_and_restored() {
    let (source, backup) = (&start(Options::default()), Backup::new());
    create(source, "Orders", &["upper"]);
    create(source, "orders", &["lower"]);
    backup.expect('0', source, "backup");
    let text = fs::read_to_string(backup.path("backup.json")).expect("a manifest");
    let envelope: Value = serde_json::from_str(&text).expect("JSON");
    let old = envelope["backup"].to_string();
    let old = old
        .replace(r#""folder_suffix":1,"#, "")
        .replace(r#""missed":0,"#, "");
    let checksum = crc32c::crc32c(old.as_bytes());
    let old = format!(r#"{{"format":1,"checksum":{checksum},"backup":{old}}}"#);
    fs::write(backup.path("backup.json"), old).expect("writable");
    fs::remove_file(backup.path("backup.json.copy")).expect("a file");
    fs::rename(backup.path("topics/orders~1"), backup.path("topics/orders")).expect("a folder");

    write(source, "orders", 0, &["later"]);
    backup.expect('0', source, "backup");
    let target = &start(Options::default());
    backup.expect('0', target, "restore --yes");
    assert_eq!(
        [read(target, "Orders"), read(target, "orders")],
        ["upper", "lower later"]
    );
}

#[test]
fn a_backup_writes_through_no_symbolic_link() {
    let (source, backup, outside) = (&start(Options::default()), Backup::new(), Backup::new());
    backup.expect('0', source, "backup");
    for topic in ["file", "folder", "well"] {
        create(source, topic, &["record"]);
    }
    let precious = outside.path("0.log");
    fs::write(&precious, "precious").expect("writable");
    fs::create_dir_all(backup.path("topics/file")).expect("writable");
    symlink(&precious, backup.path("topics/file/0.log")).expect("a link");
    symlink(outside.path(""), backup.path("topics/folder")).expect("a link");
    symlink(&precious, backup.path("backup.json.new")).expect("a link");
    let said = backup.expect('1', source, "backup");
    assert_eq!(said.matches("is a symbolic link").count(), 2, "{said}");
    assert_eq!(fs::read_to_string(&precious).expect("a file"), "precious");
    backup.expect('0', source, "restore well --as again --yes");
    assert_eq!(read(source, "again"), "record");
}

#[test]
fn topics_that_cannot_be_read_are_named_and_stop_no_other() {
    let options = Options::default().with_acls();
    let mut source = start(options.set("allow.everyone.if.no.acl.found", true));
    expect('0', &source, "topic create damaged -p 2");
    write(&source, "damaged", 0, &["before", "rotten"]);
    write(&source, "damaged", 1, &["beside"]);
    for topic in ["no-read", "no-settings", "well"] {
        create(&source, topic, &["record"]);
    }
    expect(
        '0',
        &source,
        "acl add --user * --allow describe,describe-configs --topic no-read",
    );
    expect(
        '0',
        &source,
        "acl add --user * --allow read --topic no-settings",
    );
    source.terminate("TERM");
    damage(
        &source.data_dir().join(format!("damaged-0/{:020}.log", 0)),
        "rotten",
    );
    source.restart();

    let backup = Backup::new();
    let said = backup.expect('1', &source, "backup damaged gone no-read no-settings well");
    let target = &start(Options::default());
    let verified = backup.expect('1', target, "backup --verify");
    let restored = backup.expect('1', target, "restore --yes");
    for topic in ["damaged", "gone", "no-read", "no-settings"] {
        let lacks = format!("the backup lacks {topic}");
        assert!(said.contains(topic), "{said}");
        assert!(
            verified.contains(&lacks) && restored.contains(&lacks),
            "{verified}{restored}"
        );
    }
    assert_eq!(read(target, "well"), "record");
    backup.expect('0', target, "restore well --yes");
    for line in [
        "restore",
        "restore no-read --as other --yes",
        "restore no-read well --skip-damage --yes",
    ] {
        let said = backup.expect('1', target, line);
        assert!(said.contains("the backup lacks no-read"), "{line}: {said}");
    }
    backup.expect('0', target, "restore damaged --skip-damage --yes");
    assert_eq!(
        [read(target, "damaged -p 0"), read(target, "damaged -p 1")],
        ["before", "beside"]
    );
}

#[test]
fn an_outdated_unfinished_copy_stays_until_it_has_a_successor() {
    for has_finished_copy in [false, true] {
        let (mut source, backup) = (start(Options::default()), Backup::new());
        // Each run finds the previous copy outdated.
        let settings = "cleanup=compact,delete delete.retention.ms=0";
        expect('0', &source, &format!("topic create table -p 2 {settings}"));
        if has_finished_copy {
            backup.expect('0', &source, "backup");
        }
        write(&source, "table", 0, &["trimmed", "kept"]);
        write(&source, "table", 1, &["before", "rotten"]);
        let segment = source.data_dir().join(format!("table-1/{:020}.log", 0));
        source.terminate("TERM");
        damage(&segment, "rotten");
        source.restart();
        backup.expect('1', &source, "backup");

        // Now only the unfinished copy has the first record of each partition.
        expect('0', &source, "topic trim table --by 1 --yes");
        let files = || {
            fs::read_dir(backup.path("topics/table"))
                .expect("a folder")
                .count()
        };
        for attempt in 0..3 {
            backup.expect('1', &source, "backup");
            assert_eq!(files(), 4, "the newest two copies stay");
            let line = format!("restore table --as part{attempt} --skip-damage --yes");
            backup.expect('0', &source, &line);
            assert_eq!(
                read(&source, &format!("part{attempt} -p 0")),
                "trimmed kept"
            );
        }

        expect('0', &source, "topic trim table --before latest --yes");
        backup.expect('0', &source, "backup");
        assert_eq!(files(), 2);
        backup.expect('0', &source, "restore table --as whole --yes");
        assert_eq!(read(&source, "whole -p 0"), "trimmed kept");
        assert_eq!(read(&source, "whole -p 1"), "before");
    }
}

#[test]
fn an_unfinished_copy_may_lose_its_files_or_its_topic() {
    let (mut source, finished, unfinished) =
        (start(Options::default()), Backup::new(), Backup::new());
    expect(
        '0',
        &source,
        "topic create table -p 2 cleanup=compact delete.retention.ms=0",
    );
    write(&source, "table", 0, &["saved"]);
    finished.expect('0', &source, "backup");
    write(&source, "table", 0, &["later"]);
    write(&source, "table", 1, &["before", "rotten"]);
    source.terminate("TERM");
    damage(
        &source.data_dir().join(format!("table-1/{:020}.log", 0)),
        "rotten",
    );
    source.restart();
    finished.expect('1', &source, "backup");
    unfinished.expect('1', &source, "backup");

    fs::remove_file(finished.path("topics/table/0.1.log")).expect("the second copy");
    finished.expect('0', &source, "restore table --as part --skip-damage --yes");
    assert_eq!(read(&source, "part -p 0"), "saved");

    expect('0', &source, "topic delete table --yes");
    for (code, line) in [('0', "backup"), ('1', "backup --verify")] {
        let said = unfinished.expect(code, &source, line);
        assert!(said.contains("a new directory"), "{said}");
    }
}

#[test]
fn records_that_were_deleted_between_two_runs_are_named_by_a_restore() {
    let (source, backup) = (&start(Options::default()), Backup::new());
    create(source, "orders", &["saved"]);
    backup.expect('0', source, "backup");
    write(source, "orders", 0, &["missed", "missed"]);
    expect('0', source, "topic trim orders --before latest --yes");
    for _ in 0..2 {
        backup.expect('0', source, "backup");
    }
    let said = backup.expect('0', source, "restore --as again --yes");
    assert!(said.contains("orders lacks 2 offsets"), "{said}");
}

#[test]
fn a_damaged_byte_costs_only_its_batch() {
    let (source, backup) = (&start(Options::quick_groups()), Backup::new());
    expect('0', source, "topic create damaged -p 2 retention=30d");
    write(source, "damaged", 0, &["before", "rotten", "after"]);
    write(source, "damaged", 1, &["beside"]);
    expect('0', source, "group reset shop --topic damaged --to 2 --yes");
    create(source, "missing", &["record"]);
    create(source, "taken", &["record"]);
    create(source, "well", &["record"]);
    backup.expect('0', source, "backup");
    damage(&backup.path("topics/damaged/0.log"), "rotten");
    fs::remove_file(backup.path("topics/missing/0.log")).expect("a file");
    let said = backup.expect('1', source, "backup --verify");
    assert!(
        said.contains("damaged/0.log") && said.contains("missing/0.log"),
        "{said}"
    );

    let target = &start(Options::quick_groups());
    create(target, "taken", &["other"]);
    let said = backup.expect('1', target, "restore --yes");
    for part in [
        "damaged is not",
        "missing is not",
        "taken is not",
        "--skip-damage",
    ] {
        assert!(said.contains(part), "{part}: {said}");
    }
    assert_eq!(
        [read(target, "well"), read(target, "damaged")],
        ["record", "beside"]
    );

    damage(&backup.path("backup.json"), "damaged");
    assert!(
        backup
            .expect('1', target, "restore damaged --yes")
            .contains("--skip-damage")
    );
    for _ in 0..2 {
        let said = backup.expect('0', target, "restore damaged --skip-damage --yes");
        assert!(
            said.contains("damaged-0 lacks 1 of its 3 records"),
            "{said}"
        );
        assert_eq!(read(target, "damaged -p 0"), "before after");
    }
    assert!(expect('0', target, "topic damaged").starts_with("retention.ms=2592000000\nPARTITION"));
    assert_eq!(read(target, "damaged --group shop"), "after");
}

#[test]
fn a_restore_accepts_the_settings_that_the_source_accepted() {
    let large = "x".repeat(1_500_000);
    let mut source = start(
        Options::default()
            .with_tier()
            .set("message.max.bytes", 2_000_000),
    );
    let cases = [
        ("small-segments", "segment.bytes=1MiB"),
        ("small-records", "max.decompressed.message.bytes=100"),
        ("many-replicas", "min-isr=2"),
        (
            "read-only",
            "remote.storage.enable=true remote.log.copy.disable=true retention=5d local.retention.ms=5d",
        ),
    ];
    for (topic, settings) in cases {
        let codec = if topic == "small-records" {
            "zstd"
        } else {
            "producer"
        };
        expect(
            '0',
            &source,
            &format!("topic create {topic} -p 1 compression={codec}"),
        );
        write(&source, topic, 0, &["first", &large]);
        expect('0', &source, &format!("topic set {topic} {settings}"));
    }
    source
        .connect()
        .create_topic("no-policy", 1, &[("cleanup.policy", "")]);
    write(&source, "no-policy", 0, &["first", &large]);
    // A topic keeps its settings when a default changes, although a new topic could not have them.
    create(&source, "old-default", &["first", &large]);
    expect(
        '0',
        &source,
        "topic set old-default remote.storage.enable=true local.retention.ms=5d",
    );
    source.configure("log.retention.hours", "48");
    source.stop_and_restart();

    let backup = Backup::new();
    backup.expect('0', &source, "backup");
    let settings = |topic: &str| {
        let said = expect('0', &source, &format!("topic {topic}"));
        said.split("PARTITION").next().expect("a text").to_owned()
    };
    let topics = cases.iter().map(|it| it.0);
    for topic in topics.chain(["no-policy", "old-default"]) {
        let copy = format!("{topic}-copy");
        let said = backup.expect('0', &source, &format!("restore {topic} --as {copy} --yes"));
        assert!(read(&source, &copy) == format!("first {large}"), "{topic}");
        if topic == "old-default" {
            assert!(
                said.contains("without local.retention.ms=432000000"),
                "{said}"
            );
        } else {
            assert_eq!(settings(&copy), settings(topic));
        }
    }
    let untiered = &start(Options::default());
    let said = backup.expect('0', untiered, "restore read-only --yes");
    assert!(
        said.contains("without remote.storage.enable=true"),
        "{said}"
    );
    // A setting that the user gives is never left out, and nothing is written.
    backup.expect(
        '1',
        untiered,
        "restore no-policy --set segment.bytes=1 --yes",
    );
    assert!(expect('1', untiered, "topic no-policy").contains("does not exist"));
}

#[test]
fn a_restore_warns_of_a_retention_that_deletes_its_records() {
    let (source, backup) = (&start(Options::default()), Backup::new());
    create(source, "orders", &[&"x".repeat(5000)]);
    backup.expect('0', source, "backup");
    let plan =
        |settings: &str| backup.expect('2', source, &format!("restore --as again{settings}"));
    assert!(!plan("").contains("Warning"));
    assert!(plan(" --set size=1kB").contains("exceeds its retention.bytes of 1.0 kB"));
    expect('0', source, "config set log.retention.bytes=2kB");
    assert!(plan("").contains("exceeds its retention.bytes of 2.0 kB"));
    assert!(!plan(" --set size=-1").contains("Warning"));
    expect('0', source, "config set log.cleanup.policy=compact");
    assert!(plan("").contains("is compacted by this cluster's default"));
}
