//! `tests/clients/avro_oracle.rs` compares texts and verdicts with those of Java.

use crate::SchemaType::Avro;
use crate::Style::{Readable, Standard};
use crate::testing::{assert_refused, many, quotes};
use crate::wire::Framed;

fn record(fields: &str) -> String {
    format!("{{'type':'record','name':'R','fields':[{fields}]}}")
}

fn field(kind: &str) -> String {
    record(&format!("{{'name':'f','type':{kind}}}"))
}

#[test]
fn the_text_has_a_fixed_order() {
    assert_eq!(
        Avro.of("{'type': 'int'} // a comment").text(false).unwrap(),
        "\"int\""
    );
    let schema =
        Avro.of("{'z':1e2,'aliases':['n.B','A'],'size':1,'a':0.10,'name':'n.F','type':'fixed'}");
    let text = |rest| {
        Ok(quotes(&format!(
            "{{'type':'fixed','name':'F','namespace':'n','size':1,{rest}}}"
        )))
    };
    assert_eq!(
        schema.text(false),
        text("'z':100.0,'a':0.1,'aliases':['B','A']")
    );
    assert_eq!(
        schema.text(true),
        text("'a':0.1,'z':100.0,'aliases':['A','B']")
    );
    assert_eq!(schema.name().as_deref(), Some("n.F"));
}

#[test]
fn invalid_schemas_are_refused_with_the_place() {
    Avro.refuses(&[
        (" ", "the schema is empty"),
        (
            &field("'Other'"),
            "Other is neither defined nor among the references",
        ),
        (&field("['int','int']"), "R.f: a union has int twice"),
        (&field("[['int']]"), "R.f: a union has another union"),
        (&field("{'type':'array'}"), "R.f: \"items\" is missing"),
        (&field(&record("")), "R is defined twice"),
        (
            &record("{'name':'a-b','type':'int'}"),
            "is not a valid name",
        ),
        (
            &field("'float','default':'x'"),
            "R.f: the default is \"x\", but the type is float",
        ),
    ]);
}

#[test]
fn a_namespace_or_a_default_may_be_wrong() {
    let schema = Avro.of(&field("'string','default':null").replace("'R'", "'my-server.1.R'"));
    assert_eq!(schema.write("{'f':''}", Readable).unwrap(), [0]);
    assert_refused(
        schema.write("{}", Readable),
        "f: the field is missing, and its default is wrong",
    );
}

#[test]
fn a_reference_is_printed_by_name_unless_it_is_resolved() {
    let (fixed, text) = (
        quotes("{'type':'fixed','name':'F','size':1}"),
        quotes(&field("'F'")),
    );
    let schema = Avro
        .with(&text, &[("F", &fixed), ("again", &fixed)])
        .unwrap();
    assert_eq!(schema.text(false), Ok(text));
    assert_eq!(
        schema.in_format("resolved"),
        Ok(Some(quotes(&field(&fixed))))
    );
    assert_eq!(schema.read(b"\x07", Readable).unwrap(), "{'f':'07'}");
}

#[test]
fn types_resolve_as_in_the_specification() {
    let (a, ab) = (
        "{'type':'enum','name':'E','symbols':['A']}",
        "{'type':'enum','name':'E','symbols':['A','B']}",
    );
    let fixed = "{'type':'fixed','name':'F','size':1}";
    Avro.compares(
        field,
        &[
            ("'double'", "['int','long','float']", ""),
            ("'bytes'", "'string'", ""),
            ("['null','long']", "'int'", ""),
            ("['null','R']", "['R','null']", ""),
            (
                "'int'",
                "'long'",
                "TYPE_MISMATCH at R.f: the type is int in R, but long in W",
            ),
            (
                "{'type':'map','values':'int'}",
                "{'type':'map','values':'null'}",
                "TYPE_MISMATCH at R.f",
            ),
            (
                "['null','int']",
                "'string'",
                "MISSING_UNION_BRANCH at R.f: W can write string",
            ),
            (ab, a, ""),
            (&a.replace('}', ",'default':'A'}"), ab, ""),
            (
                &format!("['null',{a}]"),
                ab,
                "MISSING_ENUM_SYMBOLS at R.f: W has the symbol B",
            ),
            (
                &fixed.replace('1', "2"),
                fixed,
                "FIXED_SIZE_MISMATCH at R.f: the size is 2 in R",
            ),
            (
                &fixed.replace("'F'", "'G'"),
                fixed,
                "NAME_MISMATCH at R.f: the name is G in R",
            ),
            (&fixed.replace("'F'", "'G','aliases':['F']"), fixed, ""),
            (&fixed.replace("'F'", "'n.F'"), fixed, ""),
        ],
    );
    let (old, new) = (
        "{'name':'a','type':'int'}",
        "{'name':'b','type':'int','aliases':['a']}",
    );
    Avro.compares(
        record,
        &[
            ("", old, ""),
            ("{'name':'a','type':'int','default':1}", "", ""),
            (
                old,
                "",
                "READER_FIELD_MISSING_DEFAULT_VALUE at R.a: the field has no default in R",
            ),
            (new, old, ""),
            (new, &format!("{old},{new}"), "AMBIGUOUS_ALIAS at R.b"),
        ],
    );
}

#[test]
fn values_have_two_styles() {
    let decimal = "{'type':'bytes','logicalType':'decimal','precision':4,'scale':2}";
    for (kind, bytes, readable, standard) in [
        ("['null','long']", &b"\x02\x03"[..], "-2", "{'long':-2}"),
        ("['null','long']", b"\0", "null", "null"),
        ("'bytes'", b"\x04A\xff", "'41ff'", "'Aÿ'"),
        ("'float'", b"\0\0\x80\x7f", "'Infinity'", "'Infinity'"),
        (decimal, b"\x02A", "'0.65'", "'A'"),
        (
            "{'type':'int','logicalType':'date'}",
            b"\x02",
            "'1970-01-02'",
            "1",
        ),
        (
            "{'type':'map','values':'boolean'}",
            b"\x02\x02k\x01\0",
            "{'k':true}",
            "{'k':true}",
        ),
    ] {
        let schema = Avro.of(kind);
        for (style, json) in [(Readable, readable), (Standard, standard)] {
            assert_eq!(schema.read(bytes, style).as_deref(), Ok(json));
            assert_eq!(schema.write(json, style).as_deref(), Ok(bytes));
        }
    }
    let schema = Avro.of(&record(
        "{'name':'a','type':'int'},{'name':'b','type':'int','default':2}",
    ));
    assert_eq!(schema.write("{'a':1}", Readable).unwrap(), [2, 4]);
    assert_refused(schema.write("{}", Readable), "a: the field is missing");
    assert_refused(schema.write("{'a':1,'c':1}", Readable), "R has no field c");
    assert_refused(
        schema.write("{'a':1.5}", Readable),
        "a: 1.5 does not fit the type int",
    );
    assert_refused(schema.read(&[2, 4, 6], Readable), "1 bytes are left");
    assert!(schema.read(&[2], Readable).is_err());
}

#[test]
fn collections_may_have_several_blocks_and_maps_are_sorted() {
    let numbers = Avro.of("{'type':'array','items':'int'}");
    assert_eq!(
        numbers
            .read(b"\x02\x02\x03\x04\x04\x06\0", Readable)
            .unwrap(),
        "[1,2,3]"
    );
    assert_eq!(numbers.write("[]", Readable).unwrap(), [0]);
    let maps = Avro.of("{'type':'map','values':{'type':'map','values':'int'}}");
    let repeated = b"\x06\x02b\0\x02a\0\x02b\x04\x02y\x02\x02x\x04\0\0";
    assert_eq!(
        maps.read(repeated, Readable).unwrap(),
        "{'a':{},'b':{'x':2,'y':1}}"
    );
}

#[test]
fn malformed_records_name_their_defect() {
    for (kind, bytes, reason) in [
        ("'boolean'", &b"\x02"[..], "2 is not a valid boolean"),
        (
            "'int'",
            b"\x80\x80\x80\x80\x10",
            "2147483648 is out of range for the type int",
        ),
        (
            "'long'",
            b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01",
            "more than 64 bits",
        ),
        ("'double'", b"\0\0\0\0", "the data ends unexpectedly"),
        ("'bytes'", b"\x01", "a length is negative"),
        (
            "'bytes'",
            b"\xfe\xff\xff\xff\x7fa",
            "the data ends unexpectedly",
        ),
        ("'string'", b"\x02\xff", "not UTF-8"),
        (
            "{'type':'map','values':'null'}",
            b"\x02\x02\xff\0",
            "not UTF-8",
        ),
        (
            "{'type':'array','items':'null'}",
            b"\x02",
            "the data ends unexpectedly",
        ),
        (
            "['null','int']",
            b"\x04",
            "the index 2 is not one of 2 union branches",
        ),
        (
            "{'type':'enum','name':'E','symbols':['A']}",
            b"\x01",
            "the index -1 is not one of 1 enum symbols",
        ),
        (&field("['null','R']"), &[2; 200], "levels deep"),
    ] {
        assert_refused(Avro.of(kind).read(bytes, Readable), reason);
    }
}

#[test]
fn a_union_keeps_its_value_and_its_branch() {
    let named = |name: &str| field("'int'").replace('R', name);
    let events = format!("[{},{}]", named("Created"), named("Deleted"));
    let with_map = "['string',{'type':'map','values':'string'}]";
    for (kind, json, branch) in [
        ("['null','float','long']", "1234567890123", 2),
        ("['double','long']", "1234567890123456789", 1),
        ("['double','long']", "5.0", 0),
        ("['float','double']", "0.1", 1),
        ("['float','double']", "0.5", 0),
        ("['float','double']", "1e40", 1),
        ("['float','double']", "{'float':0.1}", 0),
        ("['int','long']", "{'long':1}", 1),
        ("['bytes','string']", "'cafe'", 1),
        ("['bytes','string']", "{'bytes':'cafe'}", 0),
        (&events, "{'f':1}", 0),
        (&events, "{'Deleted':{'f':1}}", 1),
        (with_map, "{'k':'v'}", 1),
        (with_map, "{'map':{'string':'v'}}", 1),
    ] {
        let schema = Avro.of(kind);
        let bytes = schema.write(json, Readable).unwrap();
        assert_eq!(bytes[0] / 2, branch, "{json} as {kind}");
        assert_eq!(schema.read(&bytes, Readable).as_deref(), Ok(json));
    }
    let with_default = Avro.of(&field("['float','int'],'default':0"));
    assert_eq!(with_default.write("{}", Readable).unwrap(), [0; 5]);
}

#[test]
fn a_number_must_fit_its_type() {
    for (kind, json) in [
        ("'float'", "1e40"),
        ("'double'", "-1e400"),
        ("'double'", "'1e400'"),
    ] {
        assert_refused(Avro.of(kind).write(json, Standard), "does not fit");
    }
    let endless = Avro.of(&field("'float','default':'Infinity'"));
    assert_eq!(endless.write("{}", Standard).unwrap(), b"\0\0\x80\x7f");
    let price = Avro.of("{'type':'bytes','logicalType':'decimal','precision':10,'scale':2}");
    assert_refused(price.write("'12.34'", Standard), "write it as a number");
    assert_eq!(
        price.write("12.34", Standard),
        price.write(r"'\u0004Ò'", Standard)
    );
}

#[test]
fn defaults_count_as_memory_but_not_against_the_record() {
    let columns = many(300, ",", |at| {
        format!("{{'name':'f{at}','type':['null','int'],'default':null}}")
    });
    let rows = |fields: &str, count| {
        let schema = Avro.of(&format!("{{'type':'array','items':{}}}", record(fields)));
        schema
            .write(
                &format!("[{}]", many(count, ",", |_| "{}".to_owned())),
                Standard,
            )
            .map(|it| it.len())
    };
    assert_eq!(rows(&columns, 300), Ok(300 * 300 + 3));
    let long = format!(
        "{{'name':'f','type':'string','default':'{}'}}",
        "a".repeat(1 << 20)
    );
    assert_refused(rows(&long, 70), "bytes of memory");
}

#[test]
fn small_inputs_cannot_ask_for_endless_work() {
    let nulls = Avro.of("{'type':'array','items':'null'}");
    assert_refused(nulls.read(b"\xfe\xff\xff\x7f\0", Readable), "steps");
    assert_refused(nulls.read(b"\xfe\xff\x0f\0", Readable), "steps");
    let unchecked = Framed::of(b"\0\0\0\0\x01\xfe\xff\xff\x7f\0", None).unwrap();
    assert_refused(nulls.decode(&unchecked, Readable, 1000), "steps");
    assert_refused(
        nulls.read(b"\xfe\x0f\0", Readable),
        "more than 1000 bytes as JSON",
    );

    let endless = Avro.of(&field("'R','default':{}"));
    assert_refused(endless.write("{}", Readable), "levels deep");
    let aliases = many(20_000, ",", |at| format!("'a{at}'"));
    let wide = format!(
        "{{'type':'fixed','size':1,'name':'{}.F','aliases':[{aliases}]}}",
        "n".repeat(1000)
    );
    Avro.refuses(&[(&wide, "the full names in the schema")]);
}

#[test]
fn a_record_that_passes_validation_can_be_decoded() {
    let fields = format!(
        "{{'name':'a','type':'string','doc':'{}'}},{{'name':'b','type':{{'type':'array','items':'null'}}}}",
        "d".repeat(10_000)
    );
    let mut payload = Vec::new();
    super::binary::write_bytes(&[b'a'; 1000], &mut payload);
    super::binary::write_len(2_000_000, &mut payload);
    payload.push(0);
    assert_refused(
        Avro.of(&record(&fields)).read(&payload, Readable),
        "bytes as JSON",
    );
}

#[test]
fn large_schemas_work() {
    let wide = Avro.of(&record(&many(5000, ",", |at| {
        format!("{{'name':'f{at}','type':['null','int']}}")
    })));
    assert!(wide.reasons(&wide).is_empty());
    assert!((4 << 20..16 << 20).contains(&wide.weight()));
}

#[test]
fn a_type_without_a_namespace_is_not_printed_as_its_namesake() {
    let schema = Avro.of("{'type':'record','name':'n.R','fields':[
          {'name':'a','type':{'type':'fixed','name':'.R','size':1}},{'name':'b','type':'.R'}]}");
    let printed = Avro.of(&schema.text(false).unwrap());
    assert_eq!(printed.reasons(&schema), [""; 0]);
}
