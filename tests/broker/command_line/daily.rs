//! Reading, resets, quotas, transactions and backups, with Ringlog and with Apache Kafka.

use crate::common::broker::Kind;
use crate::common::client::Program;
use std::fs;
use std::io::Read;

use serde_json::{Value, json};

use super::run;
use crate::common::groups::consumer_join;
use crate::common::transactions::begin_transaction;
use crate::common::{Broker, Options, PATIENCE, wait_until};

/// Without that check, a producer can begin a transaction that its coordinator does not know.
pub(super) fn options() -> Options {
    Options::quick_groups().set("transaction.partition.verification.enable", false)
}

pub(super) fn check(broker: &Broker) {
    reading(broker);
    small_batches(broker);
    shifts(broker);
    members(broker);
    quotas(broker);
    transactions(broker);
    backups(broker);
    compacted_backup(broker);
    topic_made_again(broker);
    one_node(broker);
}

/// The output of a command that must succeed.
pub(super) fn ok(broker: &Broker, line: &str, input: &str) -> String {
    let told = run(broker, line, input);
    let output = told.strip_suffix("\n0").or(told.strip_suffix('0'));
    output
        .unwrap_or_else(|| panic!("{line}: {told}"))
        .to_owned()
}

/// The fields of each row of its JSON. Notes follow the first line.
pub(super) fn rows(broker: &Broker, line: &str, fields: &[&str]) -> Value {
    let told = run(broker, &format!("{line} --json"), "");
    let rows = serde_json::from_str::<Vec<Value>>(told.lines().next().expect("a line"));
    let rows = rows.unwrap_or_else(|_| panic!("{line}: {told}"));
    let row = |row: &Value| Value::from_iter(fields.iter().map(|it| row[it].clone()));
    rows.iter().map(row).collect()
}

pub(super) fn fails(broker: &Broker, line: &str, part: &str) {
    let told = run(broker, line, "");
    assert!(
        told.contains(part) && told.ends_with("\n1"),
        "{line}: {told}"
    );
}

fn reading(broker: &Broker) {
    for topic in ["read -p 2", "copy -p 2", "wider -p 3"] {
        ok(
            broker,
            &format!("topic create {topic} retention=forever"),
            "",
        );
    }
    let line = |(second, (partition, key)): (u32, (u32, &str))| {
        let time = format!("2026-01-01T00:00:0{second}.000Z");
        let record = json!({"partition": partition, "time": time, "key": key, "value": second.to_string(), "headers": {"h": key}});
        format!("{record}\n")
    };
    let lines = String::from_iter(
        (0..)
            .zip([(1, "a"), (0, "ab"), (0, "a"), (1, "ab"), (0, "b")])
            .map(line),
    );
    ok(broker, "produce read --json --keep partition,time", &lines);
    for (flags, expected) in [
        ("--last 3", "2\n3\n4"),
        ("--last 2 --where key=a", "2\n3"),
        ("--last 9 --where key=a --exact", "0\n2"),
        ("--last 2 --until 2026-01-01T00:00:03", "1\n2"),
        ("-p 0 --from 1 --until 2", "2"),
        (
            r"-p 1 --format %t/%p@%o:%k=%v[%h]\n",
            "read/1@0:a=0[h=a]\nread/1@1:ab=3[h=ab]",
        ),
    ] {
        assert_eq!(
            ok(broker, &format!("consume read {flags}"), ""),
            expected,
            "{flags}"
        );
    }
    let printed = ok(broker, "consume read --json", "");
    assert_eq!(ok(broker, "produce copy --json", &printed), "");
    assert_eq!(ok(broker, "consume copy --json", ""), printed);
    // In a topic of another size, the records of a key stay together.
    assert!(ok(broker, "produce wider --json", &printed).contains("ignored fields: partition"));
    let places = ok(
        broker,
        "consume wider --where key=a --exact --format %p%d,",
        "",
    );
    assert_eq!(
        places,
        "12026-01-01T00:00:02.000Z,12026-01-01T00:00:00.000Z,"
    );
    assert_eq!(run(broker, "topic list", ""), run(broker, "topic", ""));
    assert_eq!(
        run(broker, "topic describe read", ""),
        run(broker, "topic read", "")
    );
}

fn small_batches(broker: &Broker) {
    ok(broker, "topic create small -p 1 max-message=1000", "");
    let lines = String::from_iter((0..1000).map(|it| format!("{it}\n")));
    assert_eq!(ok(broker, "produce small", &lines), "");
    assert_eq!(ok(broker, "consume small", "") + "\n", lines);
    let told = run(
        broker,
        "produce small",
        &format!("fits\n{}\nlater\n", "x".repeat(1000)),
    );
    assert!(
        told.contains("1 record was written") && told.contains("MESSAGE_TOO_LARGE"),
        "{told}"
    );
    assert_eq!(ok(broker, "consume small --last 2", ""), "999\nfits");
}

fn shifts(broker: &Broker) {
    let fields = ["partition", "new_offset", "read_again", "skipped"];
    fails(
        broker,
        "group reset shifted --topic read --by 1",
        "use --to instead",
    );
    ok(broker, "group reset shifted --topic read --to 1 --yes", "");
    let forward = rows(
        broker,
        "group reset shifted --topic read -p 0 --by 9 --yes",
        &fields,
    );
    assert_eq!(forward, json!([[0, 3, 0, 2]]));
    let back = rows(broker, "group reset shifted --by -2", &fields);
    assert_eq!(back, json!([[0, 1, 2, 0], [1, 0, 1, 0]]));
    fails(broker, "topic trim copy -p 2 --by 1", "no partition 2");
    let trimmed = rows(
        broker,
        "topic trim copy -p 0 --by 2 --yes",
        &["partition", "deleted_records"],
    );
    assert_eq!(trimmed, json!([[0, 2]]));
    assert_eq!(rows(broker, "topic copy", &["start"]), json!([[2], [0]]));
}

fn members(broker: &Broker) {
    ok(
        broker,
        "group reset joined --topic small --to earliest --yes",
        "",
    );
    ok(
        broker,
        "group set joined consumer.session.timeout.ms=60s",
        "",
    );
    let mut member = broker.connect().with_client_id("reader");
    wait_until("an assignment", PATIENCE, || {
        let answer = member.call(1, &consumer_join("joined", "one", "small"));
        answer
            .assignment
            .is_some_and(|it| !it.topic_partitions.is_empty())
    });
    let members = rows(
        broker,
        "group describe joined --members",
        &["member", "client", "assignment"],
    );
    assert_eq!(members, json!([["one", "reader", "small:0"]]));
    let told = ok(broker, "group joined", "");
    assert!(
        told.contains("reader@127.0.0.1") && told.contains("consumer.session.timeout.ms=60000"),
        "{told}"
    );
    assert!(ok(broker, "group joined --settings", "").contains("consumer.heartbeat.interval.ms"));
}

fn quotas(broker: &Broker) {
    let listed = || rows(broker, "quota", &["user", "client", "quota", "limit"]);
    let plan = run(broker, "quota set --user ann produce=10MiB", "");
    assert!(plan.contains("10 MiB"), "{plan}");
    let set = "quota set --user ann --default-client produce=2MB requests=12.5";
    assert!(run(broker, set, "").ends_with("Add --yes to do this.\n2"));
    assert_eq!(listed(), json!([]));
    ok(broker, &format!("{set} --yes"), "");
    assert_eq!(
        listed(),
        json!([
            ["ann", "<default>", "produce", 2_000_000],
            ["ann", "<default>", "requests", 12.5]
        ])
    );
    fails(
        broker,
        "quota set --user ann connections=5",
        "INVALID_REQUEST",
    );
    let removed = rows(
        broker,
        "quota set --user ann --default-client produce= --yes",
        &["before", "after"],
    );
    assert_eq!(removed, json!([[2_000_000, null]]));
    ok(broker, "quota delete --user ann --default-client --yes", "");
    assert_eq!(listed(), json!([]));
}

fn transactions(broker: &Broker) {
    ok(broker, "topic create ledger -p 1", "");
    ok(broker, "produce ledger", "first\n");
    begin_transaction(broker, "ledger", "known", true);
    let lost = begin_transaction(broker, "ledger", "lost", false)
        .producer_id
        .0;
    ok(broker, "produce ledger", "last\n");
    let committed = || ok(broker, "consume ledger --read-committed", "");
    assert_eq!(committed(), "first");
    let open = rows(
        broker,
        "txn list --open",
        &["transaction", "state", "partitions"],
    );
    assert_eq!(open, json!([["known", "Ongoing", "ledger-0"]]));
    let hanging = rows(
        broker,
        "txn hanging --older-than 0s",
        &["topic", "offset", "producer", "held_back"],
    );
    assert_eq!(hanging, json!([["ledger", 2, lost, 2]]));
    assert!(ok(broker, "txn hanging", "").contains("Left out: 1 transaction"));
    let abort = "txn abort --topic ledger -p 0 --yes --offset";
    fails(broker, &format!("{abort} 2"), "no hanging transaction");
    fails(
        broker,
        &format!("{abort} 1 --older-than 0s"),
        "no hanging transaction",
    );
    fails(broker, "txn abort lost --yes", "no transaction to abort");
    ok(broker, "txn abort known --yes", "");
    assert_eq!(committed(), "first");
    ok(broker, &format!("{abort} 2 --older-than 0s"), "");
    assert_eq!(committed(), "first\nlast");
    assert_eq!(ok(broker, "consume ledger", ""), "first\nknown\nlost\nlast");
}

/// `ledger` has aborted records and markers, so its offsets change.
fn backups(broker: &Broker) {
    let home = tempfile::tempdir().expect("a directory");
    let directory = home.path().display();
    ok(broker, "group reset audit --topic ledger --to 3 --yes", "");
    let saved = rows(
        broker,
        &format!("backup {directory} ledger read"),
        &["topic", "records", "groups"],
    );
    assert_eq!(saved, json!([["ledger", 2, 1], ["read", 5, 1]]));
    let restore = format!("restore {directory} ledger --as again");
    assert!(run(broker, &restore, "").ends_with("Add --yes to do this.\n2"));
    ok(broker, &format!("{restore} --yes"), "");
    assert_eq!(ok(broker, "consume again --group audit", ""), "last");

    // An interrupted run has left some bytes. The next one adds what is new, and so does a second restore.
    let file = home.path().join("topics/ledger/0.log");
    fs::write(
        &file,
        [fs::read(&file).expect("a file"), b"torn".into()].concat(),
    )
    .expect("writable");
    ok(broker, "produce ledger", "later\n");
    ok(broker, &format!("backup {directory}"), "");
    assert_eq!(
        rows(
            broker,
            &format!("{restore} --yes"),
            &["records", "there_already"]
        ),
        json!([[3, 2]])
    );
    assert_eq!(ok(broker, "consume again", ""), "first\nlast\nlater");
    // A topic that is whole may be in use.
    ok(broker, "group reset audit --topic again --to 2 --yes", "");
    assert!(
        ok(broker, &format!("{restore} --yes"), "").contains("again is already fully restored")
    );
    assert_eq!(ok(broker, "consume again --group audit", ""), "later");
    fails(
        broker,
        &format!("restore {directory} ledger --yes"),
        "contains records that differ from the backup",
    );

    let before = [
        ok(broker, "consume read --json", ""),
        ok(broker, "group shifted", ""),
    ];
    ok(broker, "topic delete read --yes", "");
    wait_until("the deletion", PATIENCE, || {
        run(broker, "topic read", "").contains("does not exist")
    });
    ok(broker, &format!("restore {directory} read --yes"), "");
    assert_eq!(ok(broker, "consume read --json", ""), before[0]);
    assert_eq!(
        rows(broker, "group shifted", &["offset"]),
        json!([[3], [1]]),
        "{}",
        before[1]
    );
    assert!(ok(broker, "topic read", "").starts_with("retention.ms=-1\nPARTITION"));
    fails(
        broker,
        &format!("backup {directory}"),
        "deleted and created again",
    );

    // No checksum of a batch covers its first byte.
    let verify = format!("backup {directory} --verify");
    let intact = fs::read(&file).expect("a file");
    ok(broker, &verify, "");
    for at in [0, intact.len() - 1] {
        let mut damaged = intact.clone();
        damaged[at] ^= 1;
        fs::write(&file, damaged).expect("writable");
        fails(broker, &verify, "0.log: it is damaged");
        fails(
            broker,
            &format!("restore {directory} ledger --as never --yes"),
            "0.log: it is damaged",
        );
    }
    fails(broker, "topic never", "does not exist");
}

/// A tombstone may have come and gone between two runs, so the topic is copied anew. That loses nothing that was trimmed.
fn compacted_backup(broker: &Broker) {
    let home = tempfile::tempdir().expect("a directory");
    let backup = format!("backup {} table", home.path().display());
    ok(
        broker,
        "topic create table -p 1 cleanup.policy=compact,delete retention=forever",
        "",
    );
    ok(broker, "produce table -K =", "trimmed=1\nkept=2\n");
    assert_eq!(rows(broker, &backup, &["records"]), json!([[2]]));
    ok(broker, "topic trim table --by 1 --yes", "");
    assert_eq!(rows(broker, &backup, &["records"]), json!([[2]]));
    ok(broker, "topic set table delete.retention.ms=0", "");
    ok(broker, "produce table -K =", "new=3\n");
    assert_eq!(rows(broker, &backup, &["records"]), json!([[3]]));
    let files = fs::read_dir(home.path().join("topics/table")).expect("a folder");
    let names = Vec::from_iter(files.map(|it| it.expect("an entry").file_name()));
    assert_eq!(names, ["0.1.log"]);
    ok(
        broker,
        &format!("restore {} --as newer --yes", home.path().display()),
        "",
    );
    assert_eq!(
        ok(broker, "consume newer -K =", ""),
        "trimmed=1\nkept=2\nnew=3"
    );
    let onto_itself = format!("restore {} --yes", home.path().display());
    fails(broker, &onto_itself, "has no records before offset 1");
}

/// The pipe holds the command up between its read and its commit.
fn topic_made_again(broker: &Broker) {
    let fill = || {
        wait_until("the topic", PATIENCE, || {
            run(broker, "topic create twice -p 1", "").ends_with('0')
        });
        ok(
            broker,
            "produce twice",
            &format!("{}\n", "x".repeat(999)).repeat(200),
        );
    };
    fill();
    let mut reader = Program::start(
        &mut broker.command(["consume", "twice", "--group", "late"]),
        "",
    );
    let mut output = reader.0.stdout.take().expect("a pipe");
    output.read_exact(&mut [0]).expect("a record");
    ok(broker, "topic delete twice --yes", "");
    fill();
    output.read_to_end(&mut Vec::new()).expect("the rest");
    assert!(!reader.0.wait().expect("an end").success());
    assert_eq!(
        ok(broker, "consume twice --group late", "").lines().count(),
        200
    );
}

#[test]
fn a_transaction_that_acls_hide_does_not_hang() {
    let options = options()
        .with_acls()
        .set("allow.everyone.if.no.acl.found", true);
    let broker = &Broker::start_kind(Kind::Ringlog, options);
    for line in [
        "topic create ledger -p 1",
        "topic create secret -p 1",
        "acl add --user ANONYMOUS --allow describe --topic secret",
    ] {
        ok(broker, line, "");
    }
    begin_transaction(broker, "ledger", "known", true);
    let search = "txn hanging --older-than 0s";
    assert!(ok(broker, search, "").contains("1 topic that this user may not read, such as secret"));
    ok(
        broker,
        "acl add --user other --allow all --transactional-id *",
        "",
    );
    let abort = "txn abort --topic ledger -p 0 --offset 0 --older-than 0s --yes";
    for line in [search, abort] {
        fails(broker, line, "may not describe all transactional ids");
    }
}

fn one_node(broker: &Broker) {
    let nodes = rows(
        broker,
        "cluster",
        &["node", "roles", "state", "software", "protocol", "quorum"],
    );
    let software = format!("{:?}", broker.kind());
    assert_eq!(
        nodes,
        json!([[1, "broker,controller", "up", software, "4.4", "leader"]])
    );
    assert_eq!(
        ok(broker, "cluster wait", ""),
        "The next node may be restarted."
    );
    assert_eq!(rows(broker, "cluster balance", &[]), json!([]));
    fails(broker, "cluster replicas read 2", "too few brokers");
    fails(broker, "cluster remove 1 --yes", "drain 1");
}
