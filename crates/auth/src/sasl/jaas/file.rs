//! The file that Java reads with `-Djava.security.auth.login.config`: `KafkaServer { entry; entry; };`.

use std::collections::BTreeMap;

use super::{Entry, JaasError, Word, Words};

/// The sections of a file, by name. Each has login modules in their written order.
pub struct File(BTreeMap<String, Vec<Entry>>);

impl File {
    /// Parses a file. An error has the line, counted from 1, and names no value.
    pub fn parse(text: &str) -> Result<File, (usize, JaasError)> {
        let mut words = Words {
            is_file: true,
            ..Words::of(text)
        };
        File::read(&mut words).map_err(|why| {
            let before = text[..text.len() - words.rest.len()].trim_end();
            (before.matches('\n').count() + 1, why)
        })
    }

    /// As in Java, an empty section counts as missing.
    pub fn section(&self, name: &str) -> Option<&[Entry]> {
        let entries = self.0.get(name)?;
        (!entries.is_empty()).then_some(entries)
    }

    /// The names of all sections.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    fn read(words: &mut Words<'_>) -> Result<File, JaasError> {
        let mut sections = BTreeMap::new();
        while let Some(first) = words.next()? {
            if first == Word::End {
                continue;
            }
            let (Word::Text(name), Some(Word::Open)) = (first, words.next()?) else {
                return Err(JaasError::MalformedSection);
            };
            if sections.contains_key(&name) {
                return Err(JaasError::DuplicateSection);
            }
            let mut entries = Vec::new();
            loop {
                match words.next()? {
                    Some(Word::Text(module)) => entries.push(Entry::read(module, words)?),
                    Some(Word::Close) => break,
                    _ => return Err(JaasError::UnclosedSection),
                }
            }
            sections.insert(name, entries);
        }
        Ok(File(sections))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = r#"/* The users
        of all listeners. */
        KafkaServer {
            a.Scram required username="one" password='\101\b\477'; // the broker
            a.Plain Sufficient
              // user_old="gone"
              # user_older="gone"
              "user_b@c"="{x};#" user_d=bare
              user_e="no closing quote
            ;
        };
        out-1.KafkaServer{a.Krb5 optional useKeyTab=true;};
        Client { };
    "#;

    #[test]
    fn sections_have_modules_in_their_order() {
        let file = File::parse(FILE).ok().unwrap();
        let [scram, plain] = file.section("KafkaServer").unwrap() else {
            panic!("two modules");
        };
        assert_eq!(scram.options["password"], "A\x08'7");
        let users = [("b@c", "{x};#"), ("d", "bare"), ("e", "no closing quote")];
        let users = users.map(|(name, password)| (name.to_owned(), password.to_owned()));
        assert_eq!(plain.users(), users.into());
        assert_eq!(
            file.section("out-1.KafkaServer").unwrap()[0].module,
            "a.Krb5"
        );
        assert!(file.section("Client").is_none() && file.section("kafkaserver").is_none());
    }

    #[test]
    fn errors_have_their_line() {
        for (text, line, part) in [
            ("a.B required;", 1, "a section must begin"),
            ("A {\n a.B required\n x=\"y\"\n};", 4, "semicolon"),
            ("A {\n a.B required;\n\n", 2, "end of the section"),
            ("A {\n a.B x=y;\n};", 2, "'required'"),
            ("A { a.B required; };\nA { a.C required; };", 2, "same name"),
        ] {
            let (found, why) = File::parse(text).err().unwrap();
            assert!(
                found == line && why.to_string().contains(part),
                "{text}: {found}: {why}"
            );
        }
    }
}
