//! Fuzz entries of the names and the small text files in a data directory.

use std::fmt::Debug;

use super::*;
use crate::base::fuzz::{Parser, texts};

const ID: &str = "u2o6gtVRRB2ya6qd_TfdCA";

pub const FILES: &[Parser] = &[
    Parser {
        entry: |bytes| str::from_utf8(bytes).is_ok_and(fuzz_checkpoint),
        seeds: || {
            texts(&[
                "0\n2\norders 0 17\n__consumer_offsets 49 9223372036854775807\n",
                "0\r\n2\r\n0 0\r\n3 120\r\n",
                "0\n1\n100 4096 117\n",
                &format!("0\n1\norders {ID}\n"),
                "00000000000000000017\n",
            ])
        },
    },
    Parser {
        entry: |bytes| str::from_utf8(bytes).is_ok_and(fuzz_ids),
        seeds: || {
            let meta = format!("#\ncluster.id=c\ndirectory.id={ID}\nnode.id = 1\nversion=1\n");
            let marked = format!("{meta}{JOURNAL_MARK_COMMENT}\nversion=1\n");
            texts(&[&meta, &marked, &format!("version: 0\ntopic_id: {ID}"), ID])
        },
    },
    Parser {
        entry: |bytes| str::from_utf8(bytes).is_ok_and(fuzz_name),
        seeds: || {
            texts(&[
                "00000000000000000017.timeindex.deleted",
                "orders.eu-west-12",
                &format!("orders-1.{:032x}-delete", 7),
                &format!("orders-1.{:032x}-future", 7),
                "0000000000050-00000000000000000017.cut",
            ])
        },
    },
];

/// What a parser accepts must be written and read again without a change.
fn survives<T: PartialEq + Debug>(
    text: &str,
    parse: impl Fn(&str) -> Option<T>,
    format: impl Fn(&T) -> String,
) -> bool {
    let check = |value: &T| assert_eq!(parse(&format(value)).as_ref(), Some(value));
    parse(text).inspect(check).is_some()
}

fn fuzz_checkpoint(text: &str) -> bool {
    let offsets = |text: &str| parse_offset_checkpoints(text).ok();
    let epochs = |text: &str| parse_leader_epochs(text).ok();
    let ids = |text: &str| parse_topic_ids(text).ok();
    survives(text, offsets, |it| format_offset_checkpoints(it))
        | survives(text, epochs, |it| format_leader_epochs(it))
        | survives(text, ids, |it| format_topic_ids(it))
        | survives(text, parse_recovery_point, |it| format_recovery_point(*it))
        | parse_damage(text).is_ok_and(|it| it.len() == text.lines().skip(2).count())
}

fn fuzz_ids(text: &str) -> bool {
    let meta = |text: &str| MetaProperties::parse(text).ok();
    let topic = |text: &str| parse_partition_metadata(text).ok();
    let id = parse_uuid(text).inspect(|id| assert_eq!(id.to_string(), text));
    survives(text, meta, MetaProperties::format)
        | survives(text, topic, |id| format_partition_metadata(*id))
        | id.is_some()
}

/// No name of a directory leads to a topic that is a path.
fn fuzz_name(name: &str) -> bool {
    let file = FileName::parse(name).inspect(|file| assert_eq!(file.to_string(), name));
    let partition = parse_partition_directory(name)
        .or(parse_deleted_directory(name))
        .or(parse_future_directory(name));
    if let Some((topic, index)) = partition {
        assert!(name.starts_with(topic) && !topic.contains('/') && index.get() >= 0);
        let directory = partition_directory(topic, index);
        assert_eq!(parse_partition_directory(&directory), partition);
    }
    file.is_some() | partition.is_some() | cut_offset(name).is_some()
}

#[test]
fn changed_files_keep_the_properties() {
    crate::base::fuzz::try_changed_seeds(FILES, 5000);
}
