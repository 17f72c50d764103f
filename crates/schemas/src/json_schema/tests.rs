use crate::SchemaType::Json;
use crate::Style::Standard;
use crate::testing::{assert_refused, many, quotes};

fn object(members: &str) -> String {
    format!("{{{members}}}")
}

#[test]
fn the_text_is_compact_and_keeps_its_order() {
    let schema = Json.of("{ 'title': 'T', 'maximum': 1e3, 'default': [1.50, 0.0000001] }");
    assert_eq!(
        schema.text(false),
        Ok(quotes("{'title':'T','maximum':1E+3,'default':[1.50,1E-7]}"))
    );
    assert_eq!(
        schema.text(true),
        Ok(quotes("{'default':[1.50,1E-7],'maximum':1E+3,'title':'T'}"))
    );
    assert_eq!(schema.name().as_deref(), Some("T"));
}

#[test]
fn invalid_schemas_are_refused_with_the_place() {
    Json.refuses(&[
        ("[]", "a schema must be an object, true or false"),
        (
            "{'properties':{'a':{'type':'text'}}}",
            "a: \"type\" is text",
        ),
        (
            "{'items':{'minLength':'1'}}",
            "items: \"minLength\" must be a whole number",
        ),
        ("{'multipleOf':0}", "a number above 0"),
        (
            "{'$ref':'#/missing'}",
            "is neither in the schema nor among its references",
        ),
        (
            "{'$ref':'file:///etc/passwd'}",
            "the registry does not fetch URLs",
        ),
    ]);
}

#[test]
fn a_reader_may_only_loosen_values() {
    Json.compares(
        object,
        &[
            ("", "'type':'string'", ""),
            ("'type':'number'", "'type':'integer'", ""),
            (
                "'type':'integer'",
                "'type':'number'",
                "TYPE_NARROWED: the type is integer in R, but number in W",
            ),
            ("'type':'null'", "'type':'string'", "TYPE_CHANGED"),
            ("'type':['null','string']", "'type':'string'", ""),
            (
                "'type':['null','string']",
                "'type':['null','array']",
                "SUM_TYPE_NARROWED: W allows array",
            ),
            ("'maxLength':3", "'maxLength':2", ""),
            (
                "'maxLength':2",
                "'maxLength':3",
                "MAX_LENGTH_DECREASED: maxLength is 2 in R, but 3 in W",
            ),
            ("'pattern':'a'", "'type':'string'", "PATTERN_ADDED"),
            ("'minimum':2", "'minimum':1", "MINIMUM_INCREASED"),
            (
                "'exclusiveMaximum':2",
                "'type':'number'",
                "EXCLUSIVE_MAXIMUM_ADDED",
            ),
            ("'multipleOf':0.1", "'multipleOf':0.3", ""),
            ("'multipleOf':4", "'multipleOf':2", "MULTIPLE_OF_CHANGED"),
            ("'enum':[1,2]", "'const':1.0", ""),
            (
                "'enum':[1]",
                "'enum':[1,2]",
                "ENUM_ARRAY_NARROWED: W allows the value 2",
            ),
            ("'not':{'type':'integer'}", "'not':{'type':'number'}", ""),
            (
                "'not':{'type':'number'}",
                "'not':{'type':'integer'}",
                "NOT_TYPE_EXTENDED",
            ),
            (
                "'allOf':[{'minimum':1},{'const':1}]",
                "'allOf':[{'minimum':1}]",
                "PRODUCT_TYPE_EXTENDED",
            ),
            (
                "'oneOf':[true,true]",
                "'anyOf':[true,true]",
                "COMBINED_TYPE_CHANGED",
            ),
            (
                "'anyOf':[{'type':'string','enum':['a']},{'type':'null'}]",
                "'type':'string','enum':['a']",
                "",
            ),
            (
                "'oneOf':[{'type':'null'},{'type':'string','enum':['a']}]",
                "'type':'string','enum':['a']",
                "",
            ),
            (
                "'oneOf':[{'type':'null'},{'type':'string','enum':['a']}]",
                "'type':'string','enum':['b']",
                "COMBINED_TYPE_CHANGED",
            ),
            (
                "'oneOf':[{'minimum':1},{'maximum':2}]",
                "'allOf':[{'minimum':1},{'maximum':2}]",
                "COMBINED_TYPE_CHANGED",
            ),
            (
                "'maximum':9007199254740992",
                "'maximum':9007199254740993",
                "MAXIMUM_DECREASED: the maximum is 9007199254740992 in R, but 9007199254740993",
            ),
            ("'if':{'const':1}", "'if':{'const':2}", "CONDITION_CHANGED"),
        ],
    );
}

#[test]
fn open_objects_can_shrink_and_closed_ones_can_grow() {
    let (open, closed, a) = (
        "'type':'object'",
        "'additionalProperties':false",
        "'properties':{'a':{'type':'null'}}",
    );
    let (closed_a, required_a) = (format!("{closed},{a}"), format!("{a},'required':['a']"));
    Json.compares(
        object,
        &[
            (open, a, ""),
            (
                a,
                open,
                "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL at a: R restricts it",
            ),
            (&closed_a, closed, ""),
            (
                closed,
                &closed_a,
                "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL at a",
            ),
            (
                a,
                "'additionalProperties':{'type':'string'}",
                "PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL at a",
            ),
            (
                "'patternProperties':{'^a':{'type':'null'}},'additionalProperties':false",
                &closed_a,
                "",
            ),
            (closed, open, "ADDITIONAL_PROPERTIES_REMOVED"),
            (&required_a, a, "REQUIRED_ATTRIBUTE_ADDED at a"),
            (
                &required_a,
                closed,
                "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL at a",
            ),
            (
                &required_a.replace("'null'", "'null','default':null"),
                a,
                "",
            ),
            (
                "'dependencies':{'a':['b']}",
                open,
                "DEPENDENCY_ARRAY_ADDED: a requires b",
            ),
            (
                "'dependentSchemas':{'a':false}",
                open,
                "DEPENDENCY_SCHEMA_ADDED",
            ),
            (
                "'items':{'type':'null'}",
                "'items':{'type':'string'}",
                "TYPE_CHANGED at *",
            ),
            (
                "'items':[{'type':'null'}]",
                "'type':'array'",
                "ITEM_ADDED_TO_OPEN_CONTENT_MODEL at 0",
            ),
            (
                "'additionalItems':false",
                "'type':'array'",
                "ADDITIONAL_ITEMS_REMOVED",
            ),
            ("'uniqueItems':true", "'type':'array'", "UNIQUE_ITEMS_ADDED"),
            ("'contains':true", "'type':'array'", "CONTAINS_ADDED"),
        ],
    );
}

#[test]
fn references_are_followed_into_other_schemas() {
    let with = |kind: &str| {
        let other = quotes(&format!("{{'$defs':{{'x':{{'type':'{kind}'}}}}}}"));
        Json.with(
            &quotes("{'properties':{'a':{'$ref':'o.json#/$defs/x'},'b':{'$ref':'#'}}}"),
            &[("o.json", &other)],
        )
        .unwrap()
    };
    assert!(with("number").reasons(&with("integer")).is_empty());
    assert_eq!(
        with("integer").reasons(&with("number")),
        ["TYPE_NARROWED at a: the type is integer in R, but number in W"]
    );
    assert_refused(
        with("null").write("{'b':{'a':1}}", Standard),
        "b: a: 1 is not of the type null",
    );
}

#[test]
fn values_are_checked() {
    for (members, valid, invalid, reason) in [
        (
            "'type':'integer'",
            "1.0",
            "1.5",
            "is not of the type integer",
        ),
        ("'multipleOf':0.1", "0.3", "0.35", "multipleOf"),
        (
            "'minimum':1,'exclusiveMinimum':true",
            "2",
            "1",
            "below the minimum",
        ),
        (
            "'maximum':9223372036854775807",
            "9223372036854775807",
            "9223372036854775808",
            "above the maximum, 9223372036854775807",
        ),
        (
            "'exclusiveMinimum':-9.223372036854775808e18",
            "-9223372036854775807",
            "-9223372036854775808",
            "below the minimum",
        ),
        ("'maxLength':1", "'é'", "'ab'", "may have at most 1"),
        (r"'pattern':'^\\d+$'", "'12'", "'١'", "does not match"),
        (
            "'required':['a']",
            "[]",
            "{}",
            "the required property a is missing",
        ),
        ("'uniqueItems':true", "[1,'1']", "[1,1.0]", "item 1 repeats"),
        (
            "'prefixItems':[true],'items':false",
            "[1]",
            "[1,2]",
            "item 1",
        ),
        (
            "'oneOf':[{'minimum':1},{'maximum':2}]",
            "3",
            "2",
            "more than one",
        ),
        (
            "'if':{'minimum':1},'then':{'const':5}",
            "0",
            "1",
            "allowed values",
        ),
    ] {
        let schema = Json.of(&object(members));
        assert_eq!(
            schema
                .read(&schema.write(valid, Standard).unwrap(), Standard)
                .as_deref(),
            Ok(valid)
        );
        assert_refused(schema.read(quotes(invalid).as_bytes(), Standard), reason);
    }
}

#[test]
fn long_lists_of_alternatives_do_not_exhaust_a_record() {
    let list = |count, item: &str| format!("[{}]", many(count, ",", |_| item.to_owned()));
    let zones = many(600, ",", |at| {
        format!("{{'type':'string','const':'z{at}','title':'t'}}")
    });
    let zones = Json.of(&format!(
        "{{'items':{{'oneOf':[{zones},{{'const':'z1'}},{{'type':'null'}}]}}}}"
    ));
    assert!(zones.write(&list(10_000, "'z599',null"), Standard).is_ok());
    assert_refused(zones.write("['z1']", Standard), "more than one");
    assert_refused(
        zones.write("['z600']", Standard),
        "none of the alternatives",
    );

    let kinds = many(600, ",", |at| format!("{{'required':['k{at}']}}"));
    let kinds = Json.of(&format!("{{'items':{{'oneOf':[{kinds}]}}}}"));
    assert!(kinds.write(&list(200, "{'k7':1}"), Standard).is_ok());
}

#[test]
fn the_weight_includes_patterns_and_references() {
    let letters = Json.of(&format!("{{'pattern':'{}'}}", r"\\p{L}".repeat(100)));
    assert!(letters.weight() > 500_000);
    let other = format!(r#"{{"const":"{}"}}"#, "a".repeat(100_000));
    let referring = Json.with(r#"{"$ref":"o"}"#, &[("o", &other)]).unwrap();
    assert!(referring.weight() > 100_000);
}

/// Definitions with the numbers up to `last`. The root is the first.
fn definitions(last: usize, each: impl Fn(usize) -> String, end: &str) -> crate::Schema {
    let all = many(last, "", |at| format!("'{at}':{},", each(at)));
    Json.of(&format!(
        "{{'$ref':'#/$defs/0','$defs':{{{all}'{last}':{end}}}}}"
    ))
}

fn to(number: usize) -> String {
    format!("{{'$ref':'#/$defs/{number}'}}")
}

#[test]
fn a_change_is_found_behind_thousands_of_references() {
    let each = |at: usize| {
        format!(
            "{{'properties':{{'next':{{'oneOf':[{{'type':'null'}},{}]}},'back':{}}}}}",
            to(at + 1),
            to(at / 2)
        )
    };
    let [narrow, wide] =
        ["{'type':'integer'}", "{'type':'number'}"].map(|end| definitions(2000, each, end));
    assert!(wide.reasons(&narrow).is_empty());
    let reasons = narrow.reasons(&wide);
    assert!(
        reasons.len() == 1 && reasons[0].contains("W allows number"),
        "{reasons:?}"
    );
}

#[test]
fn small_inputs_cannot_ask_for_endless_work() {
    let doubling = definitions(
        60,
        |at| format!("{{'anyOf':[{0},{0}]}}", to(at + 1)),
        "false",
    );
    assert!(doubling.reasons(&doubling).is_empty());
    assert_refused(doubling.write("1", Standard), "steps");
    assert_refused(Json.of("{'$ref':'#'}").write("1", Standard), "levels deep");
    let text = format!("'{}'", "a".repeat(10_000));
    assert_refused(
        Json.of("{'pattern':'a(a|b){2000}c'}")
            .write(&text, Standard),
        "steps",
    );
    let patterns = many(1001, ",", |at| format!("{{'pattern':'{at}'}}"));
    Json.refuses(&[(
        &format!("{{'anyOf':[{patterns}]}}"),
        "1000 different patterns",
    )]);
}
