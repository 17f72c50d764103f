//! No context, alias, reference or message tells a caller about a subject that it may not see.

use serde_json::{Value, json};

use crate::fuzz::Model;
use crate::record::{Entry, Key, Kind};

/// An Avro record with one field, and perhaps a reference to version 1 of a subject that has the field's type.
fn record(name: &str, field: &str, kind: &str, subject: Option<&str>) -> Value {
    let schema = json!({"type": "record", "name": name, "fields": [{"name": field, "type": kind}]});
    let references = subject.map(|it| json!({"name": kind, "subject": it, "version": 1}));
    json!({"schema": schema.to_string(), "references": Vec::from_iter(references)})
}

fn model(subjects: &[(&str, Value)]) -> Model {
    let mut model = Model::default();
    for (subject, body) in subjects {
        let line = format!("POST /subjects/{subject}/versions {body}");
        model.ask(&line).unwrap();
    }
    model
}

/// The answer, or the code and the message of the error.
fn said(model: &mut Model, line: &str) -> String {
    let answer = model.ask(line);
    answer.unwrap_or_else(|it| format!("{} {}", it.code, it.message))
}

#[track_caller]
fn assert_says(model: &mut Model, line: &str, part: &str) {
    let said = said(model, line);
    assert!(said.contains(part), "{line}: {said}");
}

#[test]
fn a_tenant_cannot_take_over_an_id_of_the_default_context() {
    let forged = |field| record("R", field, "int", None);
    let mut model = model(&[
        ("Payment", record("R", "real", "int", None)),
        (":.a:payments-value", forged("forged")),
        (":.a:other", forged("filler")),
        (":.b:other", forged("unused")),
        (":.b:payments-value", forged("linked")),
    ]);
    let [first, second] = [1, 2].map(|id| format!("GET /schemas/ids/{id}?subject=payments-value"));
    // Without ACLs, everybody could change the default context too.
    assert_says(&mut model, &first, "forged");
    for hidden in [":.a:payments-value", "unrelated"] {
        model.forbidden = vec![hidden];
        assert_says(&mut model, &first, "real");
    }
    // The default context has no second ID.
    assert_says(&mut model, &second, "linked");
    model
        .ask(r#"PUT /config/:.a: {"compatibility":"NONE"}"#)
        .unwrap();
    let line = format!(
        "POST /subjects/:.a:payments-value/versions {}",
        forged("filler")
    );
    assert_says(&mut model, &line, r#""id":2"#);
    assert_says(
        &mut model,
        &second,
        "40403 Schema 2 not found in the default context. The contexts .a and .b",
    );
    model.forbidden = vec![":.a:payments-value"];
    assert_says(&mut model, &second, "linked");
    model.forbidden.push(":.b:payments-value");
    assert_eq!(said(&mut model, &second), "40403 Schema 2 not found");
}

#[test]
fn a_tenant_cannot_take_over_a_guid_of_the_default_context() {
    let outer = record("Outer", "inner", "Inner", Some("inner"));
    let mut model = model(&[
        ("inner", record("Inner", "real", "int", None)),
        ("Outer", outer.clone()),
        (":.a:inner", record("Inner", "forged", "int", None)),
        (":.a:payments-value", outer),
    ]);
    let guid = model.state.latest("Outer").unwrap().content.guid;
    model.forbidden = vec!["unrelated"];
    let line = format!("GET /schemas/guids/{guid}?subject=payments-value&format=resolved");
    assert_says(&mut model, &line, "real");
}

#[test]
fn an_indirect_reference_reveals_nothing() {
    let own = record("Own", "open", "Open", Some("open"));
    let mut model = model(&[
        ("secret", record("Inner", "salary", "int", None)),
        ("open", record("Open", "inner", "Inner", Some("secret"))),
        ("own", own.clone()),
    ]);
    model
        .ask(r#"PUT /config {"compatibility":"FULL"}"#)
        .unwrap();
    let guess = json!({"type": "record", "name": "Open", "fields": [
        {"name": "inner", "type": {"type": "record", "name": "Inner", "fields": []}}
    ]});
    let guess = json!({"schema": guess.to_string()});
    let comparisons = [
        (
            format!("POST /compatibility/subjects/open/versions?verbose=true {guess}"),
            r#""is_compatible":false"#,
        ),
        (
            format!("POST /subjects/open/versions {guess}"),
            "is incompatible",
        ),
    ];
    for (line, _) in &comparisons {
        assert_says(&mut model, line, "salary");
    }
    model.forbidden = vec!["secret"];
    let denied = [
        format!("POST /subjects/new/versions {own}"),
        format!("POST /compatibility/subjects/own/versions {own}"),
        "GET /subjects/own/versions/1?format=resolved".to_owned(),
    ];
    for (line, expected) in comparisons
        .into_iter()
        .chain(denied.map(|it| (it, "40301")))
    {
        let said = said(&mut model, &line);
        assert!(
            said.contains(expected) && said.contains("permission Describe"),
            "{line}: {said}"
        );
        assert!(
            !said.contains("salary") && !said.contains("secret"),
            "{line}: {said}"
        );
    }
}

#[test]
fn a_stored_reference_to_the_latest_version_reveals_nothing() {
    let mut model = model(&[
        ("secret", record("Inner", "salary", "int", None)),
        ("open", record("Open", "inner", "Inner", Some("secret"))),
    ]);
    let mut own = record("Own", "open", "Open", Some("open"));
    own["references"][0]["version"] = json!(-1);
    own["id"] = json!(3);
    let entry = Entry {
        value: Some(own.to_string()),
        ..Entry::tombstone(Key::new("own", Kind::Schema(1)).spelling())
    };
    model.append(entry).unwrap();
    let line = "GET /subjects/own/versions/1?format=resolved";
    assert_says(&mut model, line, "salary");
    model.forbidden = vec!["secret"];
    assert_says(&mut model, line, "40301");
}

#[test]
fn an_alias_needs_a_visible_target_and_is_itself_hidden() {
    let mut model = model(&[("secret", record("R", "salary", "int", None))]);
    model.ask(r#"PUT /config/old {"alias":"secret"}"#).unwrap();
    model.forbidden = vec!["secret", ":.a:secret", "old", "new"];
    for target in ["secret", ":.:secret", ":.a:secret"] {
        let line = format!(r#"PUT /config/t-value {{"alias":"{target}"}}"#);
        assert_says(&mut model, &line, "40301");
    }
    let [alias, absent] =
        ["old", "new"].map(|it| said(&mut model, &format!("GET /subjects/{it}/versions")));
    assert_eq!(alias.replace("old", "new"), absent);
}

#[test]
fn a_config_names_the_target_of_its_alias_only_if_that_is_visible() {
    for (alias, target) in [("old", "secret"), (":.a:old", ":.a:secret")] {
        let mut model = Model::default();
        let line = format!(r#"PUT /config/{alias} {{"alias":"secret","compatibility":"FULL"}}"#);
        model.ask(&line).unwrap();
        model.forbidden = vec!["unrelated"];
        assert_says(&mut model, &format!("GET /config/{alias}"), "secret");
        model.forbidden = vec![target];
        for (method, query) in [
            ("GET", ""),
            ("GET", "?defaultToGlobal=true"),
            ("DELETE", ""),
        ] {
            let answer = said(&mut model, &format!("{method} /config/{alias}{query}"));
            assert_eq!(answer, r#"{"compatibilityLevel":"FULL"}"#);
        }
    }
}

#[test]
fn lists_and_denials_omit_hidden_contexts_and_subjects() {
    let inner = record("Inner", "a", "int", None);
    let mut model = model(&[
        ("inner", inner.clone()),
        ("secret", record("Secret", "a", "Inner", Some("inner"))),
        ("open", record("Open", "a", "Inner", Some("inner"))),
        (":.merger:plan", inner.clone()),
        (":.own:a", inner),
    ]);
    model.ask("DELETE /subjects/:.merger:plan").unwrap();
    model.forbidden = vec!["secret", ":.merger:", ":.merger:plan", ":.own:"];
    assert_eq!(said(&mut model, "GET /contexts"), r#"[".",".own"]"#);
    assert_eq!(
        said(&mut model, "GET /subjects/inner/versions/1/referencedby"),
        "[3]"
    );
    model.forbidden = vec![":.merger:plan"];
    let denial = said(&mut model, r#"PUT /mode/:.merger: {"mode":"IMPORT"}"#);
    assert!(
        denial.starts_with("40301") && !denial.contains("plan"),
        "{denial}"
    );
}
