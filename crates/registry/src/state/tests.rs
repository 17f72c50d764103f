use std::collections::BTreeMap;

use ringlog_base::testing::Random;
use serde_json::{Value, json};

use super::Ignored;
use crate::fuzz::Model;
use crate::record::Entry;

fn record(key: &str, value: Value) -> Entry {
    Entry {
        value: (!value.is_null()).then(|| value.to_string()),
        ..Entry::tombstone(key.into())
    }
}

fn version(subject: &str, number: i32, id: i32, schema: &str) -> Entry {
    let key =
        format!(r#"{{"keytype":"SCHEMA","subject":"{subject}","version":{number},"magic":1}}"#);
    record(
        &key,
        json!({"subject": subject, "version": number, "id": id, "schema": schema, "deleted": false}),
    )
}

/// The same key as another registry spells it.
fn respelled(entry: Entry, way: usize) -> Entry {
    let mut fields: BTreeMap<String, Value> = serde_json::from_slice(&entry.key).unwrap();
    fields.insert("magic".into(), 0.into());
    fields.extend((way > 0).then(|| ("seq".into(), way.into())));
    Entry {
        key: serde_json::to_vec(&fields).unwrap(),
        ..entry
    }
}

fn any_request(random: &mut Random) -> String {
    let subject = ["a", "b", ":.c:a"][random.below(3)];
    let (number, size) = (1 + random.below(4), random.below(12));
    let schema = json!({"type": "fixed", "name": "F", "size": size}).to_string();
    let permanent = ["", "?permanent=true"][random.below(2)];
    match random.below(16) {
        0..5 => format!(
            "POST /subjects/{subject}/versions {}",
            json!({"schema": schema})
        ),
        5..8 => format!("DELETE /subjects/{subject}/versions/{number}{permanent}"),
        8..11 => format!("DELETE /subjects/{subject}{permanent}"),
        11 => format!(r#"PUT /config/{subject} {{"normalize":{}}}"#, size < 6),
        12 => format!("DELETE /{}/{subject}", ["config", "mode"][size % 2]),
        13 => format!(
            r#"PUT /mode/{subject}?force={} {{"mode":"IMPORT"}}"#,
            size < 4
        ),
        14 => format!("DELETE /mode/{subject}"),
        _ => format!(
            "POST /subjects/{subject}/versions {}",
            json!({"schema": schema, "id": 100 + size, "version": number})
        ),
    }
}

#[test]
fn no_compaction_changes_an_answer_or_frees_an_id() {
    let mut changes = 0;
    for seed in 1..=150 {
        let (mut random, mut model) = (
            Random(0x9e37_79b9_7f4a_7c15_u64.wrapping_mul(seed)),
            Model::default(),
        );
        model
            .ask(r#"PUT /config/:.__GLOBAL: {"compatibility":"NONE"}"#)
            .unwrap();
        for step in 0..60 {
            let line = any_request(&mut random);
            for entry in model.decide(&line).map(|it| it.1).unwrap_or_default() {
                let is_foreign = entry.value.is_some() && random.below(3) == 0;
                model
                    .append(if is_foreign {
                        respelled(entry, random.below(3))
                    } else {
                        entry
                    })
                    .unwrap();
                changes += 1;
            }
            if random.below(6) == 0 {
                let restarted =
                    model.compacted(random.below(model.topic.len() + 1), random.below(2) == 0);
                assert_eq!(restarted.view(), model.view(), "seed {seed}, step {step}");
                for context in [".", ".c"] {
                    assert_eq!(
                        restarted.state.highest_id(context),
                        model.state.highest_id(context),
                        "seed {seed}"
                    );
                }
                model = restarted;
            }
        }
    }
    assert!(changes > 3000, "{changes}");
}

#[test]
fn the_first_claim_to_an_id_wins_also_after_a_compaction() {
    let mut model = Model::default();
    model.append(version("a", 1, 1, r#""int""#)).unwrap();
    for subject in ["a", "b"] {
        let rival = Ignored::Rival {
            place: (subject.into(), 1),
            id: 1,
        };
        assert_eq!(
            model.append(version(subject, 1, 1, r#""long""#)),
            Err(rival)
        );
    }
    model
        .ask(r#"POST /subjects/c/versions {"schema":"\"null\""}"#)
        .unwrap();
    model.ask("DELETE /subjects/a/versions/1").unwrap();
    let mut model = model.compacted(model.topic.len(), false);
    assert!(model.ask("GET /schemas/ids/1").unwrap().contains("int"));
    model.ask("DELETE /subjects/a?permanent=true").unwrap();
    let mut model = model.compacted(model.topic.len(), false);
    assert_eq!(model.ask("GET /schemas/ids/1").unwrap_err().code, 40403);
}

#[test]
fn a_tombstone_needs_no_soft_deletion_before_it() {
    let (mut model, first) = (Model::default(), version("a", 1, 1, r#""int""#));
    model.append(first.clone()).unwrap();
    model.append(Entry::tombstone(first.key)).unwrap();
    assert_eq!(model.ask("GET /subjects?deleted=true").unwrap(), "[]");
}

#[test]
fn the_old_records_for_whole_subjects_count() {
    let mut model = Model::default();
    for (number, schema) in [(1, r#""int""#), (2, r#""long""#)] {
        model.append(version("a", number, number, schema)).unwrap();
    }
    let key = |kind| format!(r#"{{"keytype":"{kind}","subject":"a","magic":0}}"#);
    model
        .append(record(
            &key("DELETE_SUBJECT"),
            json!({"subject": "a", "version": 1}),
        ))
        .unwrap();
    assert_eq!(model.ask("GET /subjects/a/versions").unwrap(), "[2]");
    assert_eq!(
        model.ask("GET /subjects/a/versions?deleted=true").unwrap(),
        "[1,2]"
    );
    model
        .append(record(&key("CLEAR_SUBJECT"), json!({"subject": "a"})))
        .unwrap();
    assert_eq!(
        model.ask("GET /subjects/a/versions?deleted=true").unwrap(),
        "[2]"
    );
}

#[test]
fn unknown_fields_and_types_stay() {
    let mut model = Model::default();
    let key = r#"{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}"#;
    model
        .append(record(
            key,
            json!({"id": 1, "schemaType": "XML", "schema": "<a/>", "later": [1]}),
        ))
        .unwrap();
    model
        .append(record(r#"{"keytype":"ASSOC","magic":0}"#, json!({})))
        .unwrap();
    model
        .append(record(
            r#"{"keytype":"CONFIG","subject":"a","magic":0}"#,
            json!({"later": 2}),
        ))
        .unwrap();
    let mut written = |line| {
        model.ask(line).unwrap();
        model.topic.last().unwrap().value.clone().unwrap()
    };
    assert_eq!(
        written("DELETE /subjects/a/versions/1"),
        r#"{"subject":"a","version":1,"id":1,"schemaType":"XML","schema":"<a/>","deleted":true,"later":[1]}"#
    );
    assert_eq!(
        written(r#"PUT /config/a {"compatibility":"none"}"#),
        r#"{"subject":"a","compatibilityLevel":"NONE","later":2}"#
    );
}

#[test]
fn an_id_may_have_its_text_with_sorted_keys() {
    let mut model = Model::default();
    model
        .append(version(
            "a",
            1,
            1,
            r#"{"type":"fixed","name":"F","size":1}"#,
        ))
        .unwrap();
    model
        .append(version(
            "b",
            1,
            1,
            r#"{"name":"F","size":1,"type":"fixed"}"#,
        ))
        .unwrap();
    assert_eq!(
        model.ask("GET /schemas/ids/1/subjects").unwrap(),
        r#"["a","b"]"#
    );
}

#[test]
fn a_record_that_has_lost_its_race_in_redpanda_does_not_count() {
    let mut model = Model::default();
    let mut write = |subject: &str, id, schema, seq: i64, node: i64| {
        let key = json!({"keytype": "SCHEMA", "subject": subject, "version": 1, "magic": 1, "seq": seq, "node": node});
        model.append(Entry {
            key: key.to_string().into(),
            ..version(subject, 1, id, schema)
        })
    };
    assert_eq!(write("a", 1, r#""null""#, 0, 0), Ok(()));
    assert_eq!(write("b", 2, r#""int""#, 0, 1), Err(Ignored::Outrun));
    assert_eq!(write("c", 2, r#""long""#, 2, 0), Ok(()));
    assert_eq!(write("b", 3, r#""int""#, 3, 1), Ok(()));
    assert!(model.ask("GET /schemas/ids/2").unwrap().contains("long"));
    assert_eq!(model.ask("GET /subjects").unwrap(), r#"["a","b","c"]"#);
}

#[test]
fn a_later_deletion_does_not_bring_cleared_versions_back() {
    let mut model = Model::default();
    for (number, schema) in [(1, r#""int""#), (2, r#""long""#)] {
        model.append(version("a", number, number, schema)).unwrap();
    }
    for kind in ["DELETE_SUBJECT", "CLEAR_SUBJECT"] {
        let key = format!(r#"{{"keytype":"{kind}","subject":"a","magic":0}}"#);
        model
            .append(record(&key, json!({"subject": "a", "version": 2})))
            .unwrap();
    }
    model
        .ask(r#"POST /subjects/a/versions {"schema":"\"null\""}"#)
        .unwrap();
    model.ask("DELETE /subjects/a").unwrap();
    assert_eq!(
        model.compacted(model.topic.len(), false).view(),
        model.view()
    );
}

#[test]
fn an_unreadable_record_keeps_its_id() {
    let mut model = Model::default();
    let key = r#"{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}"#;
    model
        .append(record(key, json!({"id": 7, "schema": 1})))
        .unwrap_err();
    assert_eq!(model.state.highest_id("."), 7);
}

#[test]
fn a_config_counts_as_stored_memory_until_it_is_deleted() {
    let mut model = Model::default();
    for len in [50_000, 10_000] {
        let config = json!({"defaultMetadata": {"properties": {"owner": "x".repeat(len)}}});
        model.ask(&format!("PUT /config/a {config}")).unwrap();
        let bytes = model.state.stored_bytes;
        assert!((len..len + 4096).contains(&bytes), "{bytes} for {len}");
    }
    model.ask("DELETE /config/a").unwrap();
    assert_eq!(model.state.stored_bytes, 0);
}
