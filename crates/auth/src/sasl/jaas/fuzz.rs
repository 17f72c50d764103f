//! Fuzz entries of JAAS files and of `sasl.jaas.config`.

use super::{Entry, File};
use crate::base::fuzz::{Parser, texts};

pub const MODULES: &[Parser] = &[
    Parser {
        entry: |bytes| fuzz_file(&String::from_utf8_lossy(bytes)),
        seeds: || {
            texts(&[
                "/* all\n users */ KafkaServer {\n a.Scram required username=\"one\" password='\\101\\b\\477'; // own\n\
                 a.Plain Sufficient\n # user_old=\"gone\"\n \"user_b@c\"=\"{x};#\" user_d=bare user_e=\"open\n ;\n};\n",
                "out-1.KafkaServer{a.Krb5 optional useKeyTab=true;};Client { };",
            ])
        },
    },
    Parser {
        entry: |bytes| {
            let entry = String::from_utf8_lossy(bytes).parse::<Entry>();
            entry.as_ref().map(fuzz_entry).is_ok()
        },
        seeds: || texts(&[r#"a.Plain required /* b */ username="a\"b" user_c='d\\' e=f;"#]),
    },
];

/// An error names a line of the file.
fn fuzz_file(text: &str) -> bool {
    match File::parse(text) {
        Ok(file) => {
            let sections = file.names().filter_map(|name| file.section(name));
            sections.flatten().for_each(fuzz_entry);
            true
        }
        Err((line, _)) => {
            assert!((1..=text.split('\n').count()).contains(&line));
            false
        }
    }
}

/// An entry reads the same after it is written as a setting.
fn fuzz_entry(entry: &Entry) {
    assert!(entry.to_setting().parse::<Entry>().as_ref() == Ok(entry));
}

#[test]
fn changed_modules_keep_the_properties() {
    crate::base::fuzz::try_changed_seeds(MODULES, 6000);
}
