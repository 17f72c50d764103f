//! Editions, `descriptor.proto`, and the files that only other registries have accepted.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use prost_reflect::prost::Message;
use prost_reflect::prost_types::FileDescriptorProto;

use crate::SchemaType::Protobuf;
use crate::Style::Standard;
use crate::protobuf::standard::{self, DESCRIPTORS};
use crate::{Import, Origin, Schema};

fn edition(rest: &str) -> String {
    format!("edition = '2023'; {rest}")
}

fn serialized(schema: &Schema) -> String {
    schema.in_format("serialized").unwrap().unwrap()
}

fn descriptor(base64: &str) -> FileDescriptorProto {
    FileDescriptorProto::decode(&*BASE64_STANDARD.decode(base64).unwrap()).unwrap()
}

#[track_caller]
fn stored(text: &str, imports: &[(&str, &str)]) -> Schema {
    let imports = Vec::from_iter(imports.iter().map(|&(name, text)| Import { name, text }));
    Schema::parse(Protobuf, text, &imports, Origin::Stored).unwrap()
}

#[test]
fn an_edition_is_printed_with_its_own_statements() {
    let schema = Protobuf.of(
        "edition = '2024'; package p; import option 'not/registered.proto'; import 'google/protobuf/java_features.proto';
         option features.(pb.java).large_enum = true;
         export message M { reserved a, b; local enum E { reserved C; A = 0; } E e = 1 [features.field_presence = IMPLICIT]; }",
    );
    let expected = r#"edition = "2024";
package p;

import "google/protobuf/java_features.proto";
import option "not/registered.proto";

option features.(pb.java).large_enum = true;

export message M {
  reserved a, b;

  E e = 1 [features.field_presence = IMPLICIT];

  local enum E {
    reserved C;

    A = 0;
  }
}
"#;
    assert_eq!(schema.text(false).unwrap(), expected);
    let normalized = schema.text(true).unwrap();
    assert!(normalized.contains("large_enum: true"), "{normalized}");
    let base64 = serialized(&schema);
    assert_eq!(Protobuf.of(&base64).text(true).unwrap(), normalized);
    let file = descriptor(&base64);
    assert_eq!(file.syntax(), "editions");
    assert_eq!(file.dependency, ["google/protobuf/java_features.proto"]);
}

#[test]
fn edition_2026_has_its_features_and_options() {
    let schema = Protobuf.of(
        "edition = '2026'; import option 'google/protobuf/json_options.proto';
         message M { option features.enforce_proto_limits = LEGACY_NO_EXPLICIT_LIMITS; E e = 1; }
         enum E { A = 0 [(pb.enumvalue.json).string = 'a']; }",
    );
    let normalized = schema.text(true).unwrap();
    assert!(normalized.contains(r#"string: "a""#), "{normalized}");
    let from_descriptor = Protobuf.of(&serialized(&schema));
    assert_eq!(from_descriptor.text(true).unwrap(), normalized);
}

#[test]
fn features_decide_the_wire_format() {
    let check = |option: &str, fields: &str, json: &str, bytes: &[u8], decoded: &str| {
        let source = Protobuf.of(&edition(&format!(
            "{option} message M {{ {fields} }} message N {{ N n = 1; }} enum E {{ A = 0; B = 1; }}"
        )));
        let from_descriptor = Protobuf.of(&serialized(&source));
        for schema in [source, from_descriptor] {
            let record = schema.write(json, Standard).unwrap();
            assert_eq!(record[1..], *bytes, "{option} {fields}");
            assert_eq!(schema.read(&record, Standard).unwrap(), decoded);
        }
    };
    let implicit = "option features.field_presence = IMPLICIT;";
    check(
        "",
        "int32 a = 1; int32 b = 2;",
        "{'a':0}",
        &[8, 0],
        "{'a':0}",
    );
    check(implicit, "int32 a = 1; N n = 2;", "{'a':0}", &[], "{'a':0}");
    check(implicit, "oneof o { int32 a = 1; }", "{}", &[], "{}");
    let explicit = "int32 a = 1 [features = { field_presence: EXPLICIT }];";
    check(implicit, explicit, "{}", &[], "{}");

    let (expanded, list) = (
        "option features.repeated_field_encoding = EXPANDED;",
        "{'a':[1,2]}",
    );
    check("", "repeated int32 a = 1;", list, &[10, 2, 1, 2], list);
    check(expanded, "repeated int32 a = 1;", list, &[8, 1, 8, 2], list);

    let delimited = "option features.message_encoding = DELIMITED;";
    let (nested, map) = ("{'n':{},'e':'B'}", "{'m':{'1':{'n':{}}}}");
    check("", "N n = 1; E e = 2;", nested, &[10, 0, 16, 1], nested);
    check(
        delimited,
        "N n = 1; E e = 2;",
        nested,
        &[11, 12, 16, 1],
        nested,
    );
    check(
        delimited,
        "map<int32, N> m = 1;",
        map,
        &[10, 6, 8, 1, 18, 2, 11, 12],
        map,
    );
}

#[test]
fn an_edition_is_compared_by_its_wire_format() {
    let plain = edition("message M { M m = 1; }");
    let required =
        edition("message M { int32 a = 1 [features.field_presence = LEGACY_REQUIRED]; }");
    let delimited = edition("message M { M m = 1 [features.message_encoding = DELIMITED]; }");
    let group =
        edition("message M { message G {} G g = 1 [features.message_encoding = DELIMITED]; }");
    Protobuf.compares(str::to_owned, &[
        (&plain, "syntax = 'proto3'; message M { M m = 1; }", ""),
        (&required, "message M { required int32 a = 1; }", ""),
        (&group, "message M { optional group G = 1 {} }", ""),
        (&required, "message M {}", "REQUIRED_FIELD_ADDED at M.a"),
        (&delimited, &plain, "FIELD_NAMED_TYPE_CHANGED at M.m: the type of field 1 is M (delimited) in R, but M in W"),
    ]);
    // The features of an import count too.
    let with = |import: &str| {
        let text = "import 'i'; message Outer { optional M m = 1; }";
        Protobuf.with(text, &[("i", import)]).unwrap()
    };
    assert_eq!(with(&delimited).reasons(&with(&plain)).len(), 1);
}

#[test]
fn invalid_editions_are_rejected() {
    let message = |fields| edition(&format!("message M {{ {fields} }}"));
    Protobuf.refuses(&[
        (&message("optional int32 a = 1;"), "no label optional"),
        (
            &message("required int32 a = 1;"),
            "use features.field_presence",
        ),
        (
            &message("repeated group G = 1 {}"),
            "editions have no groups",
        ),
        (
            &message("repeated int32 a = 1 [packed = true];"),
            "no option packed",
        ),
        (
            &message("int32 a = 1 [features.field_presence = ALWAYS];"),
            "ALWAYS",
        ),
        (
            &message("int32 a = 1 [features.presence = IMPLICIT];"),
            "features.presence",
        ),
        (
            &message("int32 a = 1 [features.field_presence = IMPLICIT, default = 1];"),
            "cannot have a default",
        ),
        (
            &message("enum E { A = 1; }"),
            "the first value of the open enum E must be 0",
        ),
        (
            &message("local message N {}"),
            "the keyword local needs edition 2024",
        ),
        (
            &edition("import option 'a';"),
            "the keyword option needs edition 2024",
        ),
        // The position is that in the source, although labels are inserted before it.
        (&message("int32 a = 1; int32 b = ;"), "line 1, column 54"),
    ]);
}

#[test]
fn repeated_options_may_be_lists() {
    let with = |file: &str, field: &str| {
        let schema = Protobuf.of(&format!(
            "{file} message M {{ optional int32 a = 1 [deprecated = true, {field}]; extensions 5 [{field}]; }}"
        ));
        schema.text(false).unwrap()
    };
    assert_eq!(
        with("option (a).b = [{ c: [1, 2] }, {}];", "(x)=[A, -1]"),
        with(
            "option (a).b = { c: [1, 2] }; option (a).b = {};",
            "(x) = A, (x) = -1"
        )
    );
}

#[test]
fn large_numbers_are_read_back() {
    let schema = Protobuf.of(
        "message M { optional double a = 1 [default = 7e22]; optional float b = 2 [default = -1e19]; }
         message Set { option message_set_wire_format = true; extensions 4 to max; }",
    );
    let text = schema.text(false).unwrap();
    assert!(text.contains("extensions 4 to max;"), "{text}");
    let with_number = stored(&text.replace("max", "2147483646"), &[]);
    for again in [
        Protobuf.of(&text),
        Protobuf.of(&serialized(&schema)),
        with_number,
    ] {
        assert_eq!(again.text(true), schema.text(true));
    }
}

#[test]
fn an_option_may_be_negative_infinity() {
    let schema = Protobuf.of(
        "import 'google/protobuf/descriptor.proto'; extend google.protobuf.FieldOptions { optional double low = 50000; }
         message M { optional double a = 1 [default = -inf, (low) = -inf]; }",
    );
    let text = schema.text(false).unwrap();
    assert!(text.contains("(low) = -inf"), "{text}");
    for again in [Protobuf.of(&text), Protobuf.of(&serialized(&schema))] {
        let text = again.text(false).unwrap();
        assert_eq!(text.matches("= -inf").count(), 2, "{text}");
    }
    let schema = Protobuf.of("option (a) = [-inf, -nan]; message M {}");
    let text = schema.text(false).unwrap();
    assert!(text.contains("-inf") && text.contains("nan"), "{text}");
}

#[test]
fn a_descriptor_keeps_options_that_are_not_finite() {
    let schema = Protobuf.of(
        "import 'google/protobuf/descriptor.proto'; enum E { zero = 0; inf = 1; }
         extend google.protobuf.FieldOptions { optional double high = 50000; optional float gap = 50001; optional E e = 50002; }
         message M { optional double a = 1 [deprecated = true, (high) = inf, (gap) = nan, (e) = inf]; }",
    );
    let again = Protobuf.of(&serialized(&schema));
    let text = again.text(false).unwrap();
    for option in [
        "deprecated = true",
        "(high) = inf",
        "(gap) = nan",
        "(e) = inf",
    ] {
        assert!(text.contains(option), "{option}: {text}");
    }
    assert_eq!(again.text(true).unwrap(), schema.text(true).unwrap());
}

#[test]
fn confluents_decimal_may_be_imported_by_both_of_its_names() {
    let old = "syntax = 'proto3'; import 'confluent/types/decimal.proto'; message Old { confluent.type.Decimal d = 1; }";
    let new = "syntax = 'proto3'; import 'old.proto'; import 'confluent/type/decimal.proto';
               message New { confluent.type.Decimal d = 1; Old old = 2; }";
    assert_eq!(Protobuf.with(new, &[("old.proto", old)]).err(), None);
    let imports = descriptor(&serialized(&Protobuf.of(old))).dependency;
    assert_eq!(imports, ["confluent/types/decimal.proto"]);
}

#[test]
fn descriptor_proto_is_a_schema() {
    let file = standard::file(DESCRIPTORS).unwrap();
    let schema = Protobuf.of(&BASE64_STANDARD.encode(file.encode_to_vec()));
    let name = schema.name();
    assert_eq!(name.as_deref(), Some("google.protobuf.FileDescriptorSet"));
    for text in [schema.text(false).unwrap(), serialized(&schema)] {
        let again = Protobuf.of(&text);
        assert_eq!(again.text(true), schema.text(true));
        assert!(again.reasons(&schema).is_empty());
    }
    let copy = |rest| format!("package google.protobuf; message FieldOptions {{ {rest} }}");
    let extension = copy("extensions 1 to 9; extend FieldOptions { optional string s = 2; }");
    Protobuf.refuses(&[(&extension, "its field 2 has a different type")]);
}

#[test]
fn stored_files_mean_the_same_as_their_corrections() {
    let imports = [
        ("inner", "package p; message Inner {}"),
        ("../outer", "\u{feff}import 'inner'; message Outer {}"),
    ];
    let proto3 = |rest| format!("syntax = 'proto3'; {rest}");
    for (inherited, corrected) in [
        (
            proto3("message M { oneof _a { optional string a = 1; } }"),
            proto3("message M { optional string a = 1; }"),
        ),
        (
            proto3("message M { oneof o { optional string a = 1; bool b = 2; } }"),
            proto3("message M { oneof o { string a = 1; bool b = 2; } }"),
        ),
        (
            proto3("message M { reserved 2, 4 to 5, 'a', 'b', 7; }"),
            proto3("message M { reserved 2, 4 to 5, 7; reserved 'a', 'b'; }"),
        ),
        (
            "message M { string a = 1; map<bool, bool> m = 2; }".to_owned(),
            "message M { optional string a = 1; map<bool, bool> m = 2; }".to_owned(),
        ),
        (
            proto3("message M { google.protobuf.Timestamp t = 1; google.type.Date d = 2; }"),
            proto3(
                "import 'google/protobuf/timestamp.proto'; import 'google/type/date.proto';
                    message M { google.protobuf.Timestamp t = 1; google.type.Date d = 2; }",
            ),
        ),
        (
            proto3("package p.q; message M { Inner i = 1; }"),
            proto3("package p.q; import 'inner'; message M { Inner i = 1; }"),
        ),
    ] {
        assert!(Protobuf.with(&inherited, &imports).is_err(), "{inherited}");
        let [inherited, corrected] = [
            stored(&inherited, &imports),
            Protobuf.with(&corrected, &imports).unwrap(),
        ];
        assert_eq!(inherited.text(true), corrected.text(true));
        assert_eq!(serialized(&inherited), serialized(&corrected));
    }

    let text =
        "import 'gone'; import public '../outer'; message M { optional Outer o = 1 [(gone) = 1]; }";
    let file = descriptor(&serialized(&stored(text, &imports)));
    assert_eq!(
        (file.dependency, file.public_dependency),
        (vec!["../outer".to_owned()], vec![0])
    );

    let text = proto3("message M { int32 user_id = 1; int32 userid = 2; } enum E { A = 1; }");
    let schema = stored(&text, &[]);
    assert_eq!(
        schema.read(&[0], Standard).unwrap(),
        "{'userId':0,'userid':0}"
    );
    assert_eq!(descriptor(&serialized(&schema)).syntax(), "proto3");
}

#[test]
fn proto3_fields_may_differ_only_in_case_if_their_json_names_differ() {
    let with = |rest: &str| format!("syntax = 'proto3'; message M {{ int32 user_id = 1; {rest} }}");
    let source = Protobuf.of(&with("int32 userid = 2;"));
    let base64 = serialized(&source);
    assert_eq!(descriptor(&base64).syntax(), "proto3");
    for schema in [source, Protobuf.of(&base64)] {
        let decoded = schema.read(&[0, 16, 7], Standard).unwrap();
        assert_eq!(decoded, "{'userId':0,'userid':7}");
    }
    for rest in [
        "int32 userId = 2;",
        "int32 userId = 2 [json_name = 'other'];",
        "int32 userid = 2 [json_name = 'userId'];",
        "int32 userid = 2; enum E { A = 1; }",
    ] {
        assert!(Protobuf.with(&with(rest), &[]).is_err(), "{rest}");
    }
}

#[test]
fn a_file_that_does_not_link_has_a_descriptor() {
    let base64 = Schema::serialized_unlinked("message M { optional Undefined u = 1; }").unwrap();
    assert_eq!(
        descriptor(&base64).message_type[0].field[0].type_name(),
        "Undefined"
    );
    assert_eq!(Schema::serialized_unlinked(&base64).unwrap(), base64);
}
