//! The cases: what is damaged, and the expected result.

use std::fs;
use std::path::Path;

use ringlog::boot::recover::METADATA_DIRECTORY as METADATA;

use crate::common::files::copy_dir;
use crate::damaged::data::{append, drop_line, edit, matching, remove};
use crate::damaged::metadata::{
    damage_early, foreign_record, set_config, set_feature, take_snapshot,
};
use crate::damaged::picture::TOPICS;

const MARK: &str = ".kafka_cleanshutdown";
const RECOVERY_POINTS: &str = "recovery-point-offset-checkpoint";
const LOG_STARTS: &str = "log-start-offset-checkpoint";
const META: &str = "meta.properties";

pub struct Case {
    pub name: &'static str,
    pub damage: fn(&Path),
    pub settings: &'static [(&'static str, &'static str)],
    pub expected: Expected,
}

pub enum Expected {
    /// The broker serves everything.
    Same,
    /// The broker serves everything except for these topics. Its log has this text.
    Except(&'static [&'static str], &'static str),
    /// The start fails with this text in its error, and changes nothing.
    Refused(&'static str),
}

use Expected::{Except, Refused, Same};

const fn case(name: &'static str, damage: fn(&Path), expected: Expected) -> Case {
    Case {
        name,
        damage,
        settings: &[],
        expected,
    }
}

pub const ALL: &[Case] = &[
    case("nothing", |_| {}, Same),
    // Files that recovery can create again.
    case(
        "no indexes",
        |data| {
            remove(data, "", ".index");
            remove(data, "", ".timeindex");
        },
        Same,
    ),
    case(
        "no recovery points",
        |data| remove(data, RECOVERY_POINTS, ""),
        Same,
    ),
    case(
        "no high watermarks",
        |data| remove(data, "replication-offset", ""),
        Same,
    ),
    case(
        "no cleaner offsets",
        |data| remove(data, "cleaner-offset", ""),
        Same,
    ),
    case(
        "no features from kafka-storage format",
        |data| remove(data, METADATA, "-0000000000.checkpoint"),
        Same,
    ),
    case(
        "no quorum-state",
        |data| remove(data, METADATA, "quorum-state"),
        Same,
    ),
    case(
        "only a snapshot and quorum-state of the metadata log",
        |data| {
            take_snapshot(data);
            for path in matching(data, METADATA, "") {
                let name = path.to_string_lossy();
                if !name.ends_with("quorum-state") && !name.ends_with(".checkpoint") {
                    fs::remove_file(path).expect("a file");
                }
            }
        },
        Same,
    ),
    case("no mark", |data| remove(data, MARK, ""), Same),
    case(
        "a mark without the broker's epoch",
        |data| fs::write(data.join(MARK), r#"{"version":0,"brokerEpoch":-1}"#).expect("writable"),
        Same,
    ),
    case(
        "files and directories of others",
        |data| {
            for file in ["notes", "idem-0/notes"] {
                fs::write(data.join(file), "x").expect("writable");
            }
            fs::create_dir(data.join("folder")).expect("writable");
        },
        Same,
    ),
    case(
        "directories of moves, deletions and strays",
        |data| {
            for state in ["future", "delete", "stray"] {
                let name = format!("plain-0.{:032x}-{state}", 5);
                copy_dir(&data.join("plain-0"), &data.join(name));
            }
        },
        Same,
    ),
    case(
        "no producer snapshots",
        |data| remove(data, "", ".snapshot"),
        Same,
    ),
    case(
        "no leader epochs",
        |data| {
            for topic in ["plain", "idem", "txn"] {
                remove(data, topic, "leader-epoch-checkpoint");
            }
        },
        Same,
    ),
    case(
        "a leader epoch of -1",
        |data| {
            edit(
                &data.join("idem-0/leader-epoch-checkpoint"),
                "\n0 0\n",
                "\n-1 0\n",
            )
        },
        Same,
    ),
    case(
        "no transaction indexes",
        |data| remove(data, "", ".txnindex"),
        Same,
    ),
    // The file that says which records were deleted. No other file has this information.
    case(
        "no log starts",
        |data| remove(data, LOG_STARTS, ""),
        Except(&["cut"], "deleted records may be readable again"),
    ),
    case(
        "damaged offsets of consumer groups",
        |data| {
            for path in matching(data, "__consumer_offsets", ".log") {
                let bytes = fs::read(&path).expect("a log");
                fs::write(path, &bytes[..bytes.len() / 2]).expect("writable");
            }
        },
        Except(&TOPICS, "were synced"),
    ),
    // Partitions without their topic.
    case(
        "no topic id",
        |data| remove(data, "idem-0/partition.metadata", ""),
        Same,
    ),
    case(
        "another topic id",
        |data| {
            let path = data.join("idem-0/partition.metadata");
            let text = fs::read_to_string(&path).expect("the topic's id");
            fs::write(path, format!("{}AAAA", &text[..text.len() - 4])).expect("writable");
        },
        Except(&["idem"], "renamed the directory of a partition"),
    ),
    case(
        "no partition directory",
        |data| fs::remove_dir_all(data.join("idem-0")).expect("a partition"),
        Except(&["idem"], "has no segment"),
    ),
    // The owner of the data directory.
    case(
        "no directory.id",
        |data| drop_line(&data.join(META), "directory.id"),
        Same,
    ),
    case(
        "another directory.id",
        |data| {
            drop_line(&data.join(META), "directory.id");
            append(&data.join(META), b"directory.id=zoKnKqiPTQaUTFJCqvXmgg\n");
        },
        Same,
    ),
    case(
        "another node.id",
        |data| edit(&data.join(META), "node.id=1", "node.id=2"),
        Refused("belongs to node 2 of cluster"),
    ),
    case(
        "no meta.properties",
        |data| remove(data, META, ""),
        Refused("restore that file"),
    ),
    // The ends of logs.
    case(
        "zeros behind a log",
        |data| add_zeros(data, "idem-0", 0),
        Same,
    ),
    case(
        "zeros in an empty log",
        |data| add_zeros(data, "empty-0", 0),
        Same,
    ),
    case(
        "zeros behind a log after a crash",
        |data| {
            add_zeros(data, "idem-0", 0);
            remove(data, MARK, "");
        },
        Same,
    ),
    case(
        "zeros behind a sealed segment after a crash",
        |data| {
            add_zeros(data, "plain-0", 0);
            remove(data, MARK, "");
            remove(data, RECOVERY_POINTS, "");
        },
        Same,
    ),
    case(
        "a log that lost its end",
        |data| cut_half(data, "idem-0"),
        Except(&["idem"], "were synced"),
    ),
    case(
        "a log that lost its end, after a crash",
        |data| {
            cut_half(data, "idem-0");
            remove(data, MARK, "");
        },
        Except(&["idem"], "were synced"),
    ),
    case(
        "damaged records after a crash",
        |data| {
            let path = matching(data, "idem-0", ".log").remove(0);
            let mut bytes = fs::read(&path).expect("a log");
            let half = bytes.len() / 2;
            bytes[half] ^= 1;
            fs::write(path, bytes).expect("writable");
            remove(data, MARK, "");
        },
        Except(&["idem"], "restore the file"),
    ),
    case(
        "no newest segment",
        |data| {
            let newest = matching(data, "plain-0", ".log").pop().expect("a segment");
            fs::remove_file(newest).expect("a file");
        },
        Except(&["plain"], "were synced"),
    ),
    case(
        "an index that points behind the log",
        |data| {
            let path = matching(data, "plain-0/", ".index")
                .pop()
                .expect("an index");
            append(
                &path,
                &[50_000_u32.to_be_bytes(), (90_u32 << 20).to_be_bytes()].concat(),
            );
        },
        Same,
    ),
    case(
        "empty indexes",
        |data| {
            for path in matching(data, "plain-0/", "index") {
                fs::write(path, "").expect("writable");
            }
        },
        Same,
    ),
    case(
        "a log start behind the end",
        |data| set_log_starts(data, &[("cut", 9), ("idem", 80_000)]),
        Same,
    ),
    case(
        "the log start of an earlier topic after a crash",
        |data| {
            set_log_starts(data, &[("cut", 9), ("idem", 80_000)]);
            remove(data, MARK, "");
        },
        Same,
    ),
    case(
        "a segment that is still called .swap",
        |data| {
            for kind in ["log", "index", "timeindex"] {
                let path = matching(data, "plain-0/", &format!(".{kind}")).remove(0);
                let with = |suffix| path.with_extension(format!("{kind}.{suffix}"));
                fs::copy(&path, with("deleted")).expect("writable");
                fs::rename(&path, with("swap")).expect("writable");
            }
        },
        Same,
    ),
    // The metadata log.
    case(
        "zeros behind the metadata log",
        |data| add_zeros(data, METADATA, 0),
        Same,
    ),
    case(
        "a damaged batch in the metadata log",
        damage_early,
        Refused("restore it from a copy"),
    ),
    case(
        "a metadata record of an unknown type",
        |data| foreign_record(data, 120, 0),
        Refused("start the newer release"),
    ),
    case(
        "a metadata record of an unknown version",
        |data| foreign_record(data, 2, 9),
        Refused("start the newer release"),
    ),
    case(
        "a newer metadata.version",
        |data| set_feature(data, "metadata.version", 99),
        Refused("start the newer release"),
    ),
    case(
        "a newer level of a feature",
        |data| set_feature(data, "group.version", 9),
        Refused("start the newer release"),
    ),
    case(
        "an unknown feature",
        |data| set_feature(data, "time.travel.version", 1),
        Refused("start the newer release"),
    ),
    case(
        "an unknown topic setting",
        |data| set_config(data, "plain", "own.x"),
        Same,
    ),
    case(
        "a snapshot's name without an epoch",
        |data| {
            let path = data.join(METADATA).join("00000000000000000099.checkpoint");
            fs::write(path, "x").expect("writable");
        },
        Refused("00000000000000000099.checkpoint"),
    ),
    case(
        "the metadata log without its snapshot",
        |data| {
            take_snapshot(data);
            remove(data, METADATA, ".checkpoint");
        },
        Refused("restore it from a copy"),
    ),
    case(
        "an empty metadata log",
        |data| remove(data, METADATA, ""),
        Refused("but no metadata log"),
    ),
    // Other nodes.
    Case {
        name: "a broker of another node's cluster",
        damage: |_| {},
        settings: &[("controller.quorum.voters", "2@localhost:9093")],
        expected: Refused("node 2 is the cluster's controller"),
    },
    case(
        "several controllers",
        |data| {
            let path = data.join(METADATA).join("quorum-state");
            let three = r#"{"voterId":1},{"voterId":2},{"voterId":3}"#;
            edit(&path, r#"{"voterId":1}"#, three);
        },
        Refused("several controllers"),
    ),
];

fn cut_half(data: &Path, partition: &str) {
    let path = matching(data, partition, ".log").remove(0);
    let bytes = fs::read(&path).expect("a log");
    fs::write(path, &bytes[..bytes.len() / 2]).expect("writable");
}

/// Adds reserved space to a segment, by its index.
fn add_zeros(data: &Path, partition: &str, segment: usize) {
    append(&matching(data, partition, ".log")[segment], &[0; 65_536]);
}

fn set_log_starts(data: &Path, starts: &[(&str, i64)]) {
    let lines = starts
        .iter()
        .map(|(topic, start)| format!("{topic} 0 {start}\n"));
    let text = format!("0\n{}\n{}", starts.len(), lines.collect::<String>());
    fs::write(data.join(LOG_STARTS), text).expect("writable");
}
