//! Validation never rejects a valid value, and still rejects the values that are certainly invalid.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use crate::SchemaType::Json;
use crate::Style::Standard;
use crate::testing::quotes;
use crate::{Origin, Schema};

const DRAFT_4: &str = "'$schema':'http://json-schema.org/draft-04/schema#'";
const DRAFT_7: &str = "'$schema':'http://json-schema.org/draft-07/schema#'";
const DRAFT_2019: &str = "'$schema':'https://json-schema.org/draft/2019-09/schema'";
const DRAFT_2020: &str = "'$schema':'https://json-schema.org/draft/2020-12/schema'";

fn accepts(schema: &Schema, value: &str) -> bool {
    schema.read(quotes(value).as_bytes(), Standard).is_ok()
}

/// Each row has the members of a schema, a valid value and an invalid value.
#[track_caller]
fn check(draft: &str, rows: &[(&str, &str, &str)]) {
    for (members, valid, invalid) in rows {
        let text = format!(
            "{{{draft}{}{members}}}",
            if draft.is_empty() { "" } else { "," }
        );
        let schema = Json.of(&text);
        let verdicts = [valid, invalid].map(|it| accepts(&schema, it));
        assert_eq!(verdicts, [true, false], "{text} with {valid} and {invalid}");
    }
}

#[test]
fn an_unchecked_keyword_is_neither_negated_nor_counted() {
    check(
        "",
        &[
            (
                "'type':'string','oneOf':[{'pattern':'^(?!sku/)'},{'pattern':'^sku/'}]",
                "'sku/7'",
                "7",
            ),
            (
                "'type':'string','oneOf':[{'pattern':'^(?!id-).+$'},{'pattern':'^id-.+$'}]",
                "'id-7'",
                "7",
            ),
            (
                "'oneOf':[{'format':'date'},{'format':'time'},{'const':1},{'enum':[1]}]",
                "'2020-01-01'",
                "1",
            ),
            ("'not':{'pattern':'^(?=a)'}", "'b'", "1"),
            (
                "'not':{'properties':{'a':{'format':'email'}}}",
                "{'a':'b'}",
                "{}",
            ),
            (
                "'if':{'pattern':'^(?=a)'},'then':{'maxLength':1},'else':{'maxLength':2}",
                "'bb'",
                "'bbb'",
            ),
            (
                "'contains':{'pattern':'^(?=a)'},'maxContains':1",
                "['a','b']",
                "[1,2]",
            ),
            (
                "'not':{'contains':{'pattern':'^(?=a)'}}",
                "['b']",
                "['b',1]",
            ),
            (
                "'not':{'patternProperties':{'^(?=a)':false}}",
                "{'a':1}",
                "{}",
            ),
            (
                "'not':{'propertyNames':{'pattern':'^(?=a)'}}",
                "{'b':1}",
                "{}",
            ),
            (
                "'oneOf':[{'type':'object','unevaluatedProperties':false},{'type':'object'}]",
                "{'a':1}",
                "1",
            ),
            (
                "'type':'number','not':{'$ref':'http://json-schema.org/draft-07/schema#'}",
                "1",
                "{}",
            ),
            (
                "'$defs':{'a':{'type':'object'}},'oneOf':[{'$ref':'#/$defs/a','required':['x']},{'$ref':'#/$defs/a','required':['y']}]",
                "{'x':1}",
                "1",
            ),
        ],
    );
    let stored = quotes("{'not':{'$ref':'missing.json'}}");
    assert!(accepts(
        &Schema::parse(Json, &stored, &[], Origin::Stored).unwrap(),
        "1"
    ));
}

#[test]
fn a_keyword_counts_only_in_its_drafts() {
    check(
        DRAFT_4,
        &[
            ("'type':'number','const':1", "2", "'a'"),
            ("'type':'array','contains':false", "[1]", "1"),
            ("'oneOf':[{'type':'integer'},{'type':'number'}]", "1.0", "1"),
        ],
    );
    check(
        DRAFT_7,
        &[
            (
                "'dependentRequired':{'a':['b']},'dependencies':{'c':['b']}",
                "{'a':1}",
                "{'c':1}",
            ),
            ("'contains':{'const':1},'maxContains':1", "[1,1]", "[2]"),
            ("'prefixItems':[false],'maxItems':1", "[1]", "[1,2]"),
        ],
    );
    check(
        DRAFT_2020,
        &[(
            "'dependentRequired':{'a':['b']},'dependencies':{'c':['b']}",
            "{'c':1}",
            "{'a':1}",
        )],
    );
}

#[test]
fn a_referenced_schema_keeps_its_own_draft() {
    let members = "'$defs':{'any':true},'properties':{'a':{'$ref':'#/$defs/any','type':'string'}}";
    for (outer, inner, expected) in [(DRAFT_2020, DRAFT_7, true), (DRAFT_7, DRAFT_2020, false)] {
        let [text, other] = [
            format!("{{{outer},'$ref':'o#/properties/a'}}"),
            format!("{{{inner},{members}}}"),
        ];
        let schema = Json
            .with(&quotes(&text), &[("o", &quotes(&other))])
            .unwrap();
        assert_eq!(accepts(&schema, "1"), expected, "{inner}");
    }
}

#[test]
fn an_id_beside_a_reference_counts_from_2019_on() {
    let members = "'$id':'http://h/a/','items':{'$id':'http://h/b/','$ref':'x'},\
                   'definitions':{'a':{'$id':'x','type':'number'},'b':{'$id':'/b/x','type':'string'}}";
    check(DRAFT_4, &[(&members.replace("$id", "id"), "[1]", "['a']")]);
    check(
        DRAFT_7,
        &[
            (members, "[1]", "['a']"),
            (
                "'items':{'$id':'x','$ref':'#/definitions/a'},'definitions':{'a':{'type':'number'}}",
                "[1]",
                "['a']",
            ),
            (
                "'items':{'$id':'x','$ref':'x'},'definitions':{'a':{'$id':'x','type':'number'}}",
                "[1]",
                "['a']",
            ),
            // Only the hidden id gives this reference a target.
            (
                "'items':{'$id':'x','$ref':'#/definitions/a','definitions':{'a':{'type':'number'}}}",
                "[1]",
                "['a']",
            ),
        ],
    );
    check(DRAFT_2019, &[(members, "['a']", "[1]")]);
}

#[test]
fn a_dynamic_reference_is_followed_only_if_it_has_one_possible_target() {
    check(
        DRAFT_2020,
        &[
            (
                "'$dynamicAnchor':'n','type':'array','items':{'$dynamicRef':'#n'}",
                "[[]]",
                "[1]",
            ),
            (
                "'$id':'http://h/a','$ref':'list','$defs':{'item':{'$dynamicAnchor':'n','type':'number'},\
          'list':{'$id':'list','type':'array','items':{'$dynamicRef':'#n'},'$defs':{'item':{'$dynamicAnchor':'n','type':'null'}}}}",
                "[1]",
                "1",
            ),
        ],
    );
    check(
        DRAFT_2019,
        &[(
            "'$id':'http://h/a','$recursiveAnchor':true,'anyOf':[{'type':'number'},\
          {'$id':'list','$recursiveAnchor':true,'type':'array','items':{'$recursiveRef':'#'}}]",
            "[1]",
            "'a'",
        )],
    );
}

#[test]
fn rounding_and_escapes_reject_nothing() {
    check(
        "",
        &[
            ("'exclusiveMaximum':1", "0.99999999999999999999", "1.0"),
            ("'exclusiveMinimum':0", "1e-400", "-0.0"),
            ("'not':{'maximum':0.1}", "0.10000000000000000001", "0.1"),
            ("'type':'integer'", "1e9999999999", "1e-1"),
            (
                "'multipleOf':123456789012345678901234567891,'minimum':1",
                "246913578024691357802469135782",
                "0",
            ),
            ("'maxLength':1", r"'\ud83d'", r"'a\ud83d'"),
        ],
    );
}

/// In these schemas, `@` stands for a pattern that finds an `a` at the start of a text.
fn schemas() -> impl Strategy<Value = String> {
    let leaves = [
        "{'pattern':'@'}",
        "{'pattern':'b$'}",
        "{'type':'string'}",
        "{'maxLength':1}",
        "true",
        "false",
    ];
    let forms = [
        "{'not':X}",
        "{'allOf':[X,Y]}",
        "{'anyOf':[X,Y]}",
        "{'oneOf':[X,Y,Z]}",
        "{'if':X,'then':Y,'else':Z}",
        "{'items':X}",
        "{'contains':X,'maxContains':1}",
        "{'contains':X,'minContains':2}",
        "{'propertyNames':X,'dependentSchemas':{'a':Y}}",
        "{'properties':{'b':X},'patternProperties':{'@':Y},'additionalProperties':Z}",
    ];
    let leaf = prop::sample::select(leaves.to_vec()).prop_map(str::to_owned);
    leaf.prop_recursive(4, 24, 3, move |inner| {
        let form = prop::sample::select(forms.to_vec());
        (form, [inner.clone(), inner.clone(), inner])
            .prop_map(|(form, [x, y, z])| form.replace('X', &x).replace('Y', &y).replace('Z', &z))
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1000, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn a_valid_value_stays_valid_if_a_pattern_cannot_be_checked(text in schemas()) {
        let [checked, unchecked] = ["^a", "^(?=a)"].map(|it| Json.of(&text.replace('@', it)));
        for value in ["'a'", "'b'", "'ab'", "1", "['a','b']", "['a','ab']", "['b']", "{'a':'a'}", "{'b':'a','c':'b'}"] {
            prop_assert!(!accepts(&checked, value) || accepts(&unchecked, value), "{} rejects {}", text, value);
        }
    }
}
