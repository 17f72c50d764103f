//! Apache Avro's Java library judges generated schemas: their validity, their text, their compatibility and their records.

use std::process::Command;

use ringlog_base::testing::Random;
use ringlog_schemas::json::Json;
use ringlog_schemas::wire::Framed;
use ringlog_schemas::{Budget, Origin, Roles, Schema, SchemaType, Style, hex};

use crate::common::deps;

const PAIRS: usize = 5000;

#[test]
fn java_reads_prints_and_compares_schemas_alike() {
    let jars = deps::dir().join("avro");
    if !(deps::on_path("java") && jars.join("avro-1.12.0.jar").exists()) {
        return deps::skip("avro_oracle", "Java and Avro's jars");
    }
    let mut random = Random(0x9e37_79b9_7f4a_7c15);
    let pairs = Vec::from_iter((0..PAIRS).map(|_| pair(&mut random)));
    let input = tempfile::NamedTempFile::new().unwrap();
    let lines = String::from_iter(pairs.iter().map(|it| it.join("\t") + "\n"));
    std::fs::write(&input, lines).unwrap();
    let output = Command::new("java")
        .args(["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp"])
        .arg(jars.join("*"))
        .arg(deps::root().join("tests/clients/java/AvroOracle.java"))
        .arg(input.path())
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let answers = String::from_utf8(output.stdout).unwrap();
    let answers = Vec::from_iter(answers.lines().map(|it| Vec::from_iter(it.split('\t'))));
    assert_eq!(answers.len(), PAIRS);

    let mut differences = Vec::new();
    for (pair, answer) in pairs.iter().zip(&answers) {
        if let Some(difference) = difference(pair, answer) {
            differences.push(format!("{difference}\n  {}\n  {}\n", pair[0], pair[1]));
        }
    }
    differences.sort_by_key(String::len);
    let shortest = &differences[..differences.len().min(10)];
    assert!(
        differences.is_empty(),
        "{} pairs differ:\n{}",
        differences.len(),
        shortest.concat()
    );

    let count = |column: usize, text| {
        answers
            .iter()
            .filter(|it| it[column].starts_with(text))
            .count()
    };
    let [invalid, compatible, incompatible] = [count(1, "!"), count(2, "true"), count(2, "false")];
    let counts = [
        invalid,
        compatible,
        incompatible,
        answers.iter().filter(|it| it.len() == 6).count(),
    ];
    println!("invalid, compatible, incompatible, records: {counts:?}");
    assert!(counts.iter().all(|it| *it > PAIRS / 12), "{counts:?}");
}

/// `answer` has the columns of `AvroOracle.java`.
fn difference(pair: &[String; 2], answer: &[&str]) -> Option<String> {
    let parse = |text: &String| Schema::parse(SchemaType::Avro, text, &[], Origin::New);
    let schemas = pair.each_ref().map(parse);
    for (schema, expected) in schemas.iter().zip(answer) {
        match schema.as_ref().map(|it| it.text(false).unwrap()) {
            Ok(text) if text != *expected => {
                return Some(format!("we print {text}\n    Java {expected}"));
            }
            Err(why) if !expected.starts_with('!') => {
                return Some(format!("only we refuse it: {why}"));
            }
            _ => {}
        }
    }
    if let [Ok(first), Ok(second)] = &schemas {
        for (reader, writer, expected) in [(first, second, answer[2]), (second, first, answer[3])] {
            let roles = Roles {
                reader: "the reader",
                writer: "the writer",
            };
            let reasons = reader
                .misreads(writer, roles, &mut Budget::for_comparisons())
                .unwrap();
            if reasons.is_empty().to_string() != expected {
                return Some(format!(
                    "Java's verdict is {expected}, and we find {reasons:?}"
                ));
            }
        }
    }
    let ([Ok(schema), _], [.., _, _, _, _, bytes, json]) = (&schemas, answer) else {
        return None;
    };
    let value = Json::parse(json).unwrap();
    let record = match schema.encode(
        1,
        &value,
        None,
        Style::Standard,
        &mut Budget::for_values(json.len()),
    ) {
        Ok(record) if hex(&record[5..]) == *bytes => record,
        other => {
            return Some(format!(
                "Java writes {json} as {bytes}, and we as {other:02x?}"
            ));
        }
    };
    let decoded = schema
        .decode(
            &Framed::of(&record, None).unwrap(),
            Style::Standard,
            usize::MAX,
        )
        .unwrap();
    let meaning = |text| serde_json::from_str::<serde_json::Value>(text).unwrap();
    (meaning(&decoded) != meaning(json)).then(|| format!("Java reads {json}, and we {decoded}"))
}

/// A schema, and one for which the generator has changed some of its choices.
fn pair(random: &mut Random) -> [String; 2] {
    let seed = random.next();
    let mut original = Generator::default();
    let first = original.any(seed, 0).0;
    let mut other = Generator {
        changed: Vec::from_iter((0..3).map(|_| random.below(original.choices))),
        ..Generator::default()
    };
    [first, other.any(seed, 0).0]
}

/// Each type has a seed of its own, so a changed choice leaves the other types as they were.
#[derive(Default)]
struct Generator {
    choices: usize,
    changed: Vec<usize>,
    /// The names of types so far, as other types may write them.
    names: Vec<String>,
}

/// Names, each with a value of its type.
const PRIMITIVES: [(&str, &str); 8] = [
    ("null", "null"),
    ("boolean", "true"),
    ("int", "-7"),
    ("long", "12345678901"),
    ("float", "1.50"),
    ("double", "3"),
    ("bytes", r#""\u00ff""#),
    ("string", r#""é\/\t""#),
];

/// Values for properties and for defaults. Spaces separate them.
const VALUES: &str = r#"null false 0 -0 -0.0 1.0 1e2 1E-4 0.001 12345678.9 2147483648 -9223372036854775808 0.1234567890123456789 "" "A" "NaN" "1.5" "\u0001\u007f€😀" [] [1,"a",2.50] {} {"b":1,"a":{"c":1e10}}"#;

const PROPERTIES: [&str; 9] = [
    r#""logicalType":"decimal","precision":4,"scale":2"#,
    r#""scale":9,"logicalType":"decimal","precision":2"#,
    r#""logicalType":"timestamp-millis""#,
    r#""logicalType":"uuid""#,
    r#""avro.java.string":"String""#,
    r#""doc":"a \"text\"""#,
    r#""doc":"""#,
    r#""doc":null"#,
    r#""size":2"#,
];

impl Generator {
    fn below(&mut self, random: &mut Random, bound: usize) -> usize {
        let shift = if self.changed.contains(&self.choices) {
            1 + self.choices % 3
        } else {
            0
        };
        self.choices += 1;
        (random.below(bound) + shift) % bound
    }

    fn one<T: Copy>(&mut self, random: &mut Random, all: &[T]) -> T {
        all[self.below(random, all.len())]
    }

    /// One of these, once in so many times, and otherwise nothing.
    fn seldom<'a>(&mut self, random: &mut Random, times: usize, all: &[&'a str]) -> &'a str {
        let it = all[random.below(all.len())];
        if self.below(random, times) == 0 {
            it
        } else {
            ""
        }
    }

    /// A type, and a default that usually fits it.
    fn any(&mut self, seed: u64, depth: usize) -> (String, String) {
        let random = &mut Random(seed.wrapping_mul(0x2545_f491_4f6c_dd1d) | 1);
        let inner = [(); 4].map(|()| random.next());
        let kinds = match depth {
            0 => "rrrrrrruaep",
            1 | 2 => "ppppuuuamreefnn",
            _ => "ppppen",
        };
        let mut members = Vec::new();
        let default = match self.one(random, kinds.as_bytes()) {
            b'n' if !self.names.is_empty() => {
                let at = self.below(random, self.names.len());
                return (format!("\"{}\"", self.names[at]), "{}".to_owned());
            }
            b'u' => {
                let count = 1 + self.below(random, 2);
                let (mut branches, defaults): (Vec<_>, Vec<_>) = inner[..count]
                    .iter()
                    .map(|it| self.any(*it, depth + 2))
                    .unzip();
                if self.below(random, 2) == 0 {
                    branches.insert(self.below(random, 2), "\"null\"".to_owned());
                }
                return (
                    format!("[{}]", branches.join(",")),
                    defaults[count - 1].clone(),
                );
            }
            kind @ (b'a' | b'm') => {
                let (of, default) = self.any(inner[0], depth + 1);
                if kind == b'a' {
                    members.push(format!(r#""type":"array","items":{of}"#));
                    format!("[{default}]")
                } else {
                    members.push(format!(r#""values":{of},"type":"map""#));
                    format!(r#"{{"k":{default}}}"#)
                }
            }
            b'r' => {
                members = self.name(random);
                let word = self.one(random, &["record", "record", "record", "error"]);
                let count = 1 + self.below(random, 4);
                let (mut fields, defaults): (Vec<_>, Vec<_>) = (0..count)
                    .map(|at| self.field(inner[at], at, depth))
                    .unzip();
                if depth == 0 && self.below(random, 10) == 0 {
                    fields.insert(
                        0,
                        r#"{"name":"early","type":["null","z.Later"]}"#.to_owned(),
                    );
                    fields.push(
                        r#"{"name":"late","type":{"type":"fixed","name":"z.Later","size":1}}"#
                            .to_owned(),
                    );
                }
                members.push(format!(r#""type":"{word}""#));
                members.push(format!(r#""fields":[{}]"#, fields.join(",")));
                format!("{{{}}}", defaults.join(","))
            }
            b'e' => {
                members = self.name(random);
                let symbols = self.one(random, &[r#""A""#, r#""A","B""#, r#""C","B","A""#]);
                let odd = self.seldom(random, 40, &[r#","A""#, r#","1""#, ",2", r#","é""#]);
                members.push(format!(r#""type":"enum","symbols":[{symbols}{odd}]"#));
                let defaults = [
                    r#""default":"A""#,
                    r#""default":"A""#,
                    r#""default":"B""#,
                    r#""default":1"#,
                ];
                members.push(self.seldom(random, 4, &defaults).to_owned());
                "\"A\"".to_owned()
            }
            b'f' => {
                members = self.name(random);
                let size = self.one(random, &["0", "2", "2", "2", "12", "16", "16", "-1", "2.0"]);
                members.push(format!(r#""type":"fixed","size":{size}"#));
                "\"ab\"".to_owned()
            }
            _ => {
                let (name, default) = self.one(random, &PRIMITIVES);
                if self.below(random, 3) > 0 {
                    return (format!("\"{name}\""), default.to_owned());
                }
                members.push(format!(r#""type":"{name}""#));
                default.to_owned()
            }
        };
        (self.object(random, members), default)
    }

    fn name(&mut self, random: &mut Random) -> Vec<String> {
        let number = random.below(300);
        let odd = self.seldom(random, 40, &["9", "a-", "é", "_", ".", "a..", "1a."]);
        let renamed = self.seldom(random, 4, &["x"]);
        let name = format!(
            "{odd}{}T{number}{renamed}",
            self.seldom(random, 6, &["a.", "b.c."])
        );
        let name = match self.seldom(random, 60, &["int", "a.int", "record", "a.map", "Same"]) {
            "" => name,
            word => word.to_owned(),
        };
        let namespace = self.seldom(random, 3, &["\"a\"", "\"a\"", "\"b.c\"", "\"\"", "null"]);
        let aliases = [
            format!(r#""aliases":["T{number}","T{number}x"]"#),
            format!(r#""aliases":["b.c.T{number}",".T{number}","a.T{number}x"]"#),
            r#""aliases":[]"#.to_owned(),
            r#""aliases":["not-a-name"]"#.to_owned(),
        ];
        let mut members = vec![format!(r#""name":"{name}""#)];
        members.push(
            self.seldom(random, 4, &aliases.each_ref().map(String::as_str))
                .to_owned(),
        );
        if !namespace.is_empty() {
            members.push(format!(r#""namespace":{namespace}"#));
        }
        self.names.push(match namespace.trim_matches('"') {
            space @ ("a" | "b.c") if !name.contains('.') => format!("{space}.{name}"),
            _ => name.trim_start_matches('.').to_owned(),
        });
        members
    }

    /// A field, and its part of a default for the record.
    fn field(&mut self, seed: u64, at: usize, depth: usize) -> (String, String) {
        let random = &mut Random(seed.rotate_left(17) | 1);
        let name = format!(
            "f{at}{}{}",
            self.seldom(random, 4, &["x"]),
            self.seldom(random, 99, &["-", "é", "."])
        );
        let (of, default) = self.any(seed, depth + 1);
        let odd = self.seldom(random, 25, &Vec::from_iter(VALUES.split(' ')));
        let mut members = vec![format!(r#""name":"{name}""#), format!(r#""type":{of}"#)];
        if self.below(random, 2) == 0 && (default != "{}" || !odd.is_empty()) {
            members.push(format!(
                r#""default":{}"#,
                if odd.is_empty() { &default } else { odd }
            ));
        }
        // Java finds that a field with its own name as an alias cannot even read itself. Ringlog accepts that.
        let other = if name.contains('x') {
            format!("f{at}")
        } else {
            format!("f{at}x")
        };
        let aliases = [
            &format!(r#""aliases":["{other}","a-b"]"#),
            &format!(r#""aliases":["f{}"]"#, at + 1),
            r#""aliases":[]"#,
        ];
        members.push(self.seldom(random, 5, &aliases).to_owned());
        let orders = [
            r#""order":"ascending""#,
            r#""order":"DESCENDING""#,
            r#""order":"ignore""#,
        ];
        members.push(self.seldom(random, 8, &orders).to_owned());
        members.push(
            self.seldom(
                random,
                99,
                &[r#""order":"up""#, r#""aliases":"a""#, r#""aliases":[1]"#],
            )
            .to_owned(),
        );
        (
            self.object(random, members),
            format!(r#""{name}":{default}"#),
        )
    }

    /// Adds properties, and changes the order.
    fn object(&mut self, random: &mut Random, mut members: Vec<String>) -> String {
        members.push(self.seldom(random, 4, &PROPERTIES).to_owned());
        for key in ["z", "connect.name"] {
            match self.seldom(random, 6, &Vec::from_iter(VALUES.split(' '))) {
                "" => {}
                value => members.push(format!(r#""{key}":{value}"#)),
            }
        }
        members.retain(|it| !it.is_empty());
        let first = random.below(members.len());
        members.rotate_left(first);
        format!("{{{}}}", members.join(","))
    }
}
