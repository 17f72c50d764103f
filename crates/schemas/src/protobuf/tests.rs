mod dialects;

use crate::SchemaType::Protobuf;
use crate::Style::{Readable, Standard};
use crate::json::Json;
use crate::testing::{assert_refused, many};
use crate::wire::Framed;
use crate::{Budget, Schema};

fn proto3(rest: &str) -> String {
    format!("syntax = 'proto3'; {rest}")
}

fn message(fields: &str) -> String {
    proto3(&format!(
        "message M {{ {fields} }} message N {{}} message O {{}} enum E {{ A = 0; }}"
    ))
}

fn from_descriptor(schema: &Schema) -> Schema {
    Protobuf.of(&schema.in_format("serialized").unwrap().unwrap())
}

/// A field with a length.
fn field(key: u8, content: &[u8]) -> Vec<u8> {
    let mut bytes = vec![key];
    prost_reflect::prost::encoding::encode_varint(content.len() as u64, &mut bytes);
    [&bytes, content].concat()
}

/// The first message of the schema, with room for any text.
fn decoded(schema: &Schema, bytes: &[u8]) -> crate::Result<String> {
    let record = [&[0; 6], bytes].concat();
    let text = schema.decode(&Framed::of(&record, None).unwrap(), Standard, usize::MAX)?;
    Ok(text.replace('"', "'"))
}

#[track_caller]
fn assert_round_trip(schema: &Schema, json: &str) {
    let bytes = schema.write(json, Standard).unwrap();
    assert_eq!(schema.read(&bytes, Standard).as_deref(), Ok(json));
}

#[test]
fn the_text_has_a_fixed_layout() {
    let schema = Protobuf.of(
        "syntax='proto3'; option java_package='j'; package p; // gone
         enum E{A=0;} message M{oneof o{E e=3;} map<string,M> m=2; optional int32 i=1[deprecated=true]; reserved 8,5 to 6;}",
    );
    let expected = r#"syntax = "proto3";
package p;

option java_package = "j";

message M {
  reserved 8, 5 to 6;

  map<string, M> m = 2;
  optional int32 i = 1 [deprecated = true];

  oneof o {
    E e = 3;
  }
}
enum E {
  A = 0;
}
"#;
    assert_eq!(schema.text(false).unwrap(), expected);
    let sorted = "reserved 5 to 6;\n  reserved 8;\n\n  optional int32 i = 1 [deprecated = true];\n  map<string, .p.M> m = 2;";
    assert!(schema.text(true).unwrap().contains(sorted));
    assert_eq!(schema.name().as_deref(), Some("p.M"));
}

#[test]
fn source_and_descriptor_have_one_normal_text() {
    for source in crate::fuzz::PROTOBUF_SOURCES {
        let schema = Protobuf.of(source);
        assert_eq!(from_descriptor(&schema).text(true), schema.text(true));
    }
    let odd = message(
        "repeated X m = 1; message X { option map_entry = true; bool key = 1; N value = 2; }",
    );
    assert!(
        Protobuf
            .of(&odd)
            .text(true)
            .unwrap()
            .contains("message X {")
    );
}

#[test]
fn options_have_one_text_in_every_spelling() {
    let with = |options: &str| {
        Protobuf.of(&proto3(&format!(
            "import 'confluent/meta.proto'; message M {{ bytes b = 1 [{options}]; }}"
        )))
    };
    let entries = many(9, ",", |at| format!("{{key: '{}' value: 'é'}}", 9 - at));
    let braces = with(&format!(
        "(confluent.field_meta) = {{ tags: ['t'] params: [{entries}] }}"
    ));
    let dots = many(9, "", |at| {
        format!(
            "(confluent.field_meta).params = {{key: '{}' value: 'é'}},",
            at + 1
        )
    });
    assert_eq!(
        with(&(dots + "(confluent.field_meta).tags = 't'")).text(true),
        braces.text(true)
    );
    assert_eq!(from_descriptor(&braces).text(true), braces.text(true));
    assert_eq!(
        from_descriptor(&braces).text(false),
        from_descriptor(&braces).text(false)
    );
}

#[test]
fn invalid_schemas_are_refused() {
    let entry = |fields| {
        message(&format!(
            "repeated X x = 1; message X {{ option map_entry = true; {fields} }}"
        ))
    };
    Protobuf.refuses(&[
        ("message M {\n  int32 }", "line 2, column 9"),
        ("edition = '2022';", "the edition 2022 is not supported"),
        ("; // nothing", "the schema is empty"),
        (
            "AAAA",
            "neither .proto source nor a base64-encoded descriptor",
        ),
        ("import '/etc/passwd';", "an import needs a relative path"),
        (
            "import 'Cargo.toml';",
            "the import Cargo.toml is not among the references",
        ),
        (&message("Other o = 1;"), "Other"),
        (&message("int32 a = 1; int32 b = 1;"), "'1'"),
        (&entry(""), "X has the option map_entry"),
        (
            &entry("N key = 1; N value = 2;"),
            "X has the option map_entry",
        ),
        (
            &entry("string key = 1; repeated X value = 2;"),
            "X has the option map_entry",
        ),
        (
            "package google.protobuf; message FieldOptions { repeated bool packed = 2; }",
            "is a built-in type",
        ),
    ]);
}

#[test]
fn fields_match_by_number() {
    let (two, both) = (
        "int32 a = 1; int32 b = 2;",
        "oneof o { int32 a = 1; int32 b = 2; }",
    );
    let one = "oneof o { int32 a = 1; } int32 b = 2;";
    Protobuf.compares(message, &[
        ("bool renamed = 1; string added = 3;", two, ""),
        ("E a = 1;", "uint64 a = 1;", ""),
        ("repeated bytes a = 1;", "optional string a = 1;", ""),
        ("sint32 a = 1;", "int32 a = 1;", "FIELD_SCALAR_KIND_CHANGED at M.a: the type of field 1 is sint32 in R, but int32 in W"),
        ("fixed32 a = 1;", "fixed64 a = 1;", "FIELD_SCALAR_KIND_CHANGED at M.a"),
        ("map<string, float> a = 1;", "map<string, bool> a = 1;", "FIELD_SCALAR_KIND_CHANGED at M.a"),
        ("N a = 1;", "bytes a = 1;", "FIELD_KIND_CHANGED at M.a"),
        ("N a = 1;", "O a = 1;", "FIELD_NAMED_TYPE_CHANGED at M.a: the type of field 1 is N in R, but O in W"),
        ("repeated int32 a = 1;", "int32 a = 1;", "FIELD_NUMERIC_LABEL_CHANGED at M.a"),
        ("", "message Inner {}", "MESSAGE_REMOVED at M.Inner"),
        (one, two, ""),
        (both, two, "MULTIPLE_FIELDS_MOVED_TO_ONEOF at M.a"),
        (both, one, "FIELD_MOVED_TO_EXISTING_ONEOF at M.b"),
        (one, both, "ONEOF_FIELD_REMOVED at M.b"),
    ]);
    let required = "message M { required int32 a = 1; }";
    Protobuf.compares(
        str::to_owned,
        &[
            (required, "message M {}", "REQUIRED_FIELD_ADDED at M.a"),
            ("message M {}", required, "REQUIRED_FIELD_REMOVED at M.a"),
            (
                "package a;",
                "message M {}",
                "PACKAGE_CHANGED: the package is a in R, but missing in W",
            ),
        ],
    );
}

#[test]
fn imported_messages_are_compared_by_their_fields() {
    let with = |package: &str, kind: &str| {
        let import = proto3(&format!("package {package}; message I {{ {kind} x = 1; }}"));
        let text = proto3(&format!("import 'i'; message M {{ {package}.I i = 1; }}"));
        Protobuf.with(&text, &[("i", &import)]).unwrap()
    };
    assert!(with("a", "int32").reasons(&with("b", "int64")).is_empty());
    let reasons = with("a", "int32").reasons(&with("a", "string")).concat();
    assert!(
        reasons.starts_with("FIELD_SCALAR_KIND_CHANGED at a.I.x"),
        "{reasons}"
    );
}

#[test]
fn public_imports_reach_through_many_files() {
    let file = |at: usize| {
        let imports = many(at.min(3), "", |back| {
            format!("import public '{}';", at - 1 - back)
        });
        (at.to_string(), format!("{imports} message M{at} {{}}"))
    };
    let files = Vec::from_iter((0..60).map(file));
    let mut imports = Vec::from_iter(files.iter().map(|it| (&*it.0, &*it.1)));
    imports.push((
        "google/protobuf/descriptor.proto",
        "a reference cannot replace it",
    ));
    let schema = Protobuf
        .with(
            &proto3("import '59'; message M { M0 first = 1; }"),
            &imports,
        )
        .unwrap();
    let again = Protobuf
        .with(&schema.in_format("serialized").unwrap().unwrap(), &imports)
        .unwrap();
    assert_eq!(again.text(true), schema.text(true));
}

#[test]
fn values_have_two_styles() {
    let schema = Protobuf.of(&message(
        "uint64 big_one = 1; E e = 2; message Inner { bool b = 1; }",
    ));
    let bytes = b"\0\x08\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01";
    for (style, json) in [
        (Readable, "{'big_one':18446744073709551615,'e':'A'}"),
        (Standard, "{'bigOne':'18446744073709551615','e':'A'}"),
    ] {
        assert_eq!(schema.read(bytes, style).as_deref(), Ok(json));
        assert_eq!(schema.write(json, style).unwrap(), bytes);
    }
    let value = Json::parse(r#"{"b":true}"#).unwrap();
    let inner = schema
        .encode(
            1,
            &value,
            Some("M.Inner"),
            Standard,
            &mut Budget::for_values(0),
        )
        .unwrap();
    assert_eq!(inner[5..], [4, 0, 0, 8, 1]);
    assert_eq!(schema.read(&inner[5..], Standard).unwrap(), "{'b':true}");
    assert_refused(schema.write("{'other':1}", Standard), "other");
    assert_refused(
        schema.read(b"\x02\x12", Standard),
        "its message indexes do not refer to a message",
    );
    assert_refused(
        schema.read(b"\0\x1a\x05x", Standard),
        "longer than the rest",
    );
}

#[test]
fn small_inputs_cannot_ask_for_endless_work() {
    let fields = |count| message(&many(count, "", |at| format!("int32 f{at} = {};", at + 1)));
    let wide = Protobuf.of(&fields(5000));
    assert!(wide.reasons(&wide).is_empty());
    Protobuf.refuses(&[
        (&fields(5001), "M has 5001 items, but the limit is 5000"),
        (
            &many(40_000, "", |at| format!("message M{at} {{}}")),
            "steps",
        ),
        (
            &format!("option (a) = {{{}{}}};", "a<".repeat(999), ">".repeat(999)),
            "levels deep",
        ),
        (
            &format!("option (a){} = 1;", ".a".repeat(999)),
            "levels deep",
        ),
    ]);
    let schema = Protobuf.of(&proto3("import 'google/protobuf/any.proto'; message M { repeated M m = 1; google.protobuf.Any a = 2; }"));
    let url = field(0x0a, b"type.googleapis.com/M");
    let any = |levels| {
        (0..levels).fold(Vec::new(), |inner, _| {
            field(0x12, &[url.clone(), field(0x12, &inner)].concat())
        })
    };
    let read = |bytes: Vec<u8>| decoded(&schema, &bytes);
    assert_eq!(
        read(any(1)).unwrap(),
        "{'m':[],'a':{'@type':'type.googleapis.com/M','m':[]}}"
    );
    assert_refused(read(any(500)), "levels deep");
    // The decoder merges the parts of a message.
    let in_parts = (0..500).fold(Vec::new(), |inner, _| {
        [field(0x12, &url), field(0x12, &field(0x12, &inner))].concat()
    });
    assert_refused(read(in_parts), "levels deep");
    assert_refused(read(b"\x0a\x02\x0a\0".repeat(100_000)), "bytes of memory");
}

#[test]
fn hidden_costs_of_the_decoder_count() {
    let schema = Protobuf.of(&format!(
        "message M {{ repeated M m = 1; optional string s = 2 [default = '{}']; map<int32, M> by_id = 3; oneof o {{ {} }} }}",
        "x".repeat(100_000),
        many(4000, "", |at| format!("bool b{at} = {};", at + 4))
    ));
    assert_refused(
        decoded(&schema, &b"\x0a\x02\x12\0".repeat(1000)),
        "bytes of memory",
    );
    assert_refused(
        decoded(&schema, &b"\x20\0".repeat(20_000)),
        "bytes of memory",
    );
    assert_refused(decoded(&schema, b"\x18\0"), "has the wire type Varint");
    let mut budget = Budget::for_values(0);
    assert_eq!(
        schema.check(&Framed::of(&[0; 6], None).unwrap(), &mut budget),
        Ok(())
    );
    assert!(budget.used() > 0);
}

#[test]
fn extensions_may_share_a_number() {
    let extend = |package: &str, kind: &str| {
        format!(
            "package {package}; import 'google/protobuf/descriptor.proto'; extend google.protobuf.FieldOptions {{ optional {kind} x = 50000; }}"
        )
    };
    let (a, b) = (extend("a", "string"), extend("b", "bool"));
    let imports = [("a", &*a), ("b", &*b)];
    let text = "import 'a'; import 'b'; message M { optional int32 i = 1 [(b.x) = true]; }";
    let schema = Protobuf.with(text, &imports).unwrap();
    assert!(schema.text(true).unwrap().contains("[(b.x) = true]"));
    let alone = Protobuf
        .with(&text.replace("import 'a';", ""), &imports[1..])
        .unwrap();
    assert!(
        Protobuf
            .with(&alone.in_format("serialized").unwrap().unwrap(), &imports)
            .is_ok()
    );

    let schema = Protobuf.of(
        "message M { optional M m = 1; extensions 8 to 9; } extend M { optional string a = 8; optional int32 b = 8; optional M c = 9; }",
    );
    for json in ["{'[b]':1}", "{'m':{'[c]':{'[b]':1}}}"] {
        assert_refused(
            schema.write(json, Standard),
            "a and b both have the number 8",
        );
    }
    assert_round_trip(&schema, "{'[c]':{'[a]':'x'}}");
}

#[test]
fn an_unknown_option_does_not_hide_extensions() {
    let fields = many(200, "", |at| {
        format!("optional bool x{at} = {};", 1000 + at)
    });
    let many = format!(
        "import 'google/protobuf/descriptor.proto'; extend google.protobuf.FileOptions {{ {fields} }}"
    );
    let imports = [("many", &*many), ("odd", "option (unknown) = 1;")];
    assert!(
        Protobuf
            .with("import 'many'; option (x199) = true;", &imports)
            .is_ok()
    );
    let schema = Protobuf.of(&format!(
        "option (unknown) = 1; message M {{ extensions 1000 to max; }} extend M {{ {fields} }}"
    ));
    assert_round_trip(&schema, "{'[x0]':true,'[x199]':true}");
}

#[test]
fn linked_options_have_one_normal_text() {
    let rules = "package v; import 'google/protobuf/descriptor.proto'; import 'google/protobuf/any.proto';
        message Rules { optional Rules inner = 1; optional double gt = 2; repeated int32 in = 3; optional google.protobuf.Any any = 4; }
        extend google.protobuf.FieldOptions { optional Rules field = 1159; optional float f = 1160; }";
    let with = |options: &str| {
        Protobuf.of(&format!(
            "{rules} message M {{ map<int32, M> m = 1 [{options}]; }}"
        ))
    };
    let any = "any { [a.b/v.Rules] { gt: 1 } }";
    let dots = with(&format!(
        "(f) = 1, (field) = {{ {any} }}, (field).inner.gt = 0, (field).inner.in = 1, (field).inner.in = 2"
    ));
    let braces = with(&format!(
        "(v.field) = {{ inner {{ in: [1, 2] gt: 0.0 }} {any} }}, (.v.f) = 1.0"
    ));
    let normal = dots.text(true).unwrap();
    assert!(normal.contains("(v.field) = {"), "{normal}");
    let careless = with(&format!(
        "(field) = {{ inner {{ in [1 2] gt: [0] }} {any} }}, (f) = 1"
    ));
    for other in [
        braces,
        careless,
        from_descriptor(&dots),
        Protobuf.of(&normal),
    ] {
        assert_eq!(other.text(true).unwrap(), normal);
    }
}

#[test]
fn the_entries_of_maps_do_not_shift_indexes() {
    let (nested, map) = (
        "message A { bool a = 1; } message B { bool b = 1; }",
        "map<bool, bool> m = 1;",
    );
    for source in [
        message(&format!("{nested} {map}")),
        message(&format!("{map} {nested}")),
    ] {
        let first = Protobuf.of(&source);
        let [printed, normal] = [false, true].map(|it| Protobuf.of(&first.text(it).unwrap()));
        let spelled_out = from_descriptor(&printed);
        for schema in [&first, &printed, &normal, &spelled_out] {
            assert_eq!(schema.read(&[4, 0, 0], Standard).unwrap(), "{'a':false}");
            assert_eq!(schema.read(&[4, 0, 2], Standard).unwrap(), "{'b':false}");
            let (value, mut budget) = (Json::parse("{}").unwrap(), Budget::for_values(0));
            let record = schema.encode(1, &value, Some("M.B"), Standard, &mut budget);
            assert_eq!(record.unwrap()[5..], [4, 0, 2]);
        }
        // Only a writer that has counted the map first sends this.
        assert_eq!(printed.read(&[4, 0, 4], Standard).unwrap(), "{'b':false}");
    }
}

#[test]
fn an_any_holds_every_type() {
    let schema = Protobuf.of(&proto3(
        "import 'google/protobuf/any.proto';
         message M { repeated google.protobuf.Any list = 1; map<int32, google.protobuf.Any> map = 2; }",
    ));
    for any in [
        "{}",
        "{'@type':'t/shop.Unknown','value':'CAE='}",
        "{'@type':'t/google.protobuf.StringValue','value':'x'}",
        "{'@type':'t/google.protobuf.Any','value':{'@type':'t/Unknown','value':''}}",
        "{'@type':'t/google.type.Date','year':2000,'month':0,'day':0}",
        "{'@type':'t/M','list':[{'@type':'t/Unknown','value':'CAE='}],'map':{}}",
    ] {
        assert_round_trip(
            &schema,
            &format!("{{'list':[{any},{any}],'map':{{'-1':{any},'2':{any}}}}}"),
        );
    }
    assert_refused(
        schema.write("{'list':[{'@type':'t/Unknown','id':1}]}", Standard),
        "does not know t/Unknown",
    );
}

#[test]
fn every_type_has_its_json() {
    let schema = Protobuf.of(&proto3(
        "import 'google/protobuf/struct.proto'; import 'google/protobuf/duration.proto';
         message M { repeated float f = 1; double d = 2; bytes b = 3; map<bool, sint64> m = 4; repeated E e = 5; optional bool o = 6;
           google.protobuf.Value v = 7; google.protobuf.NullValue n = 8; oneof x { M one = 9; google.protobuf.Duration two = 10; } }
         enum E { A = 0; }",
    ));
    let all = "{'f':[0.1,'NaN','-Infinity'],'d':1.0,'b':'/w==','m':{'false':'-1','true':'0'},'e':['A',7],'o':false,\
               'v':{'k':[null]},'n':null,'two':'1.500s'}";
    assert_round_trip(&schema, all);
    assert_round_trip(&schema, "{'f':[],'d':0.0,'b':'','m':{},'e':[],'n':null}");
    assert_refused(schema.write("{'one':{},'two':'1s'}", Standard), "oneof 'x'");
    for json in [
        "{'one':[]}",
        "{'one':{'other':1}}",
        "{'two':'1.és'}",
        "{'two':{}}",
        "[]",
    ] {
        assert!(schema.write(json, Standard).is_err(), "{json}");
    }
}

#[test]
fn a_file_may_repeat_a_built_in_message_but_not_change_it() {
    let parse = |field| {
        let text = format!(
            "syntax = \"proto3\"; package google.protobuf; message M {{}} message BytesValue {{ {field} value = 1; }}"
        );
        crate::Schema::parse(
            crate::SchemaType::Protobuf,
            &text,
            &[],
            crate::Origin::Stored,
        )
        .map(drop)
    };
    assert_eq!(parse("bytes"), Ok(()));
    assert!(
        parse("M")
            .unwrap_err()
            .to_string()
            .contains("is a built-in type")
    );
}
