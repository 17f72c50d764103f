//! The setting `sasl.jaas.config`: `org...PlainLoginModule required username="admin" user_alice="secret";`.

use std::collections::BTreeMap;

/// The entry of a login module.
#[derive(Clone, PartialEq, Eq)]
pub struct Entry {
    /// The name of its class.
    pub module: String,
    pub options: BTreeMap<String, String>,
}

impl Entry {
    /// Parses the only entry of a setting. Errors name no value, because values are secrets.
    pub fn parse(text: &str) -> Result<Entry, &'static str> {
        let mut words = Words::of(text)
            .collect::<Option<Vec<_>>>()
            .ok_or("a quote is missing")?
            .into_iter();
        let mut next = || words.next();
        let module = next()
            .filter(|word| *word != Word::End)
            .ok_or("it is empty")?;
        let Word::Text(module) = module else {
            return Err("it must begin with the class of a login module");
        };
        let flags = ["required", "requisite", "sufficient", "optional"];
        match next() {
            Some(Word::Text(flag)) if flags.contains(&flag.to_ascii_lowercase().as_str()) => {}
            _ => return Err("the word 'required' must follow the login module"),
        }
        let mut options = BTreeMap::new();
        loop {
            let name = match next() {
                Some(Word::Text(name)) => name,
                Some(Word::End) => break,
                _ => return Err("it must end with a semicolon"),
            };
            match (next(), next()) {
                (Some(Word::Equals), Some(Word::Text(value))) => options.insert(name, value),
                _ => return Err("options are written name=\"value\""),
            };
        }
        match next() {
            None => Ok(Entry { module, options }),
            Some(_) => Err("it must have only one login module"),
        }
    }

    /// The passwords of users, in the options `user_NAME`.
    pub fn users(&self) -> BTreeMap<String, String> {
        let options = self.options.iter();
        let user = |(name, password): (&String, &String)| {
            Some((name.strip_prefix("user_")?.to_owned(), password.clone()))
        };
        options.filter_map(user).collect()
    }
}

#[derive(Clone, PartialEq, Eq)]
enum Word {
    Text(String),
    Equals,
    End,
}

/// The words of a text, without its comments. A word is `None` if its closing quote is missing.
///
/// Comments are those of Java's `StreamTokenizer`: `/* ... */`, and from any other slash to the end of the line. Unlike in
/// Kafka, a path or a URL needs no quotes.
struct Words<'a> {
    rest: &'a str,
    /// True after an equals sign.
    is_at_value: bool,
}

impl Words<'_> {
    fn of(text: &str) -> Words<'_> {
        Words {
            rest: text,
            is_at_value: false,
        }
    }

    fn skip_comments(&mut self) {
        loop {
            let text = self.rest.trim_start();
            self.rest = if let Some(comment) = text.strip_prefix("/*") {
                comment.split_once("*/").map_or("", |(_, rest)| rest)
            } else if text.starts_with(if self.is_at_value { "//" } else { "/" }) {
                text.split_once(['\n', '\r']).map_or("", |(_, rest)| rest)
            } else {
                self.rest = text;
                return;
            };
        }
    }
}

impl Iterator for Words<'_> {
    type Item = Option<Word>;

    fn next(&mut self) -> Option<Option<Word>> {
        self.skip_comments();
        let first = self.rest.chars().next()?;
        let after = &self.rest[first.len_utf8()..];
        let (word, rest) = match first {
            '=' => (Some(Word::Equals), after),
            ';' => (Some(Word::End), after),
            '"' | '\'' => match quoted(after, first) {
                Some((text, rest)) => (Some(Word::Text(text)), rest),
                None => (None, ""),
            },
            _ => {
                let (text, rest) = self.rest.split_at(bare_len(self.rest));
                (Some(Word::Text(text.to_owned())), rest)
            }
        };
        (self.rest, self.is_at_value) = (rest, first == '=');
        Some(word)
    }
}

/// The length of a word without quotes. A comment ends it only if it is a word for Java, too.
fn bare_len(text: &str) -> usize {
    let len_while = |is_part: fn(char) -> bool| text.find(|c| !is_part(c)).unwrap_or(text.len());
    let for_java = len_while(|c| c.is_alphanumeric() || "-_$.".contains(c));
    match ["//", "/*"]
        .iter()
        .any(|it| text[for_java..].starts_with(it))
    {
        true => for_java,
        false => len_while(|c| !c.is_whitespace() && !"=;\"'".contains(c)),
    }
}

/// The text up to the closing quote, and the rest after it. A backslash takes the next letter as it is.
fn quoted(text: &str, quote: char) -> Option<(String, &str)> {
    let mut value = String::new();
    let mut letters = text.char_indices();
    while let Some((at, letter)) = letters.next() {
        match letter {
            '\\' => match letters.next()?.1 {
                'n' => value.push('\n'),
                't' => value.push('\t'),
                'r' => value.push('\r'),
                other => value.push(other),
            },
            end if end == quote => return Some((value, &text[at + quote.len_utf8()..])),
            letter => value.push(letter),
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_users_of_a_server_are_read() {
        let text = "org.apache.kafka.common.security.plain.PlainLoginModule required\n username=\"admin\" \
                    password='a=b;c' user_admin=\"a=b;c\"\tuser_alice=\"say \\\"hi\\\"\" user_bob=plain;";
        let entry = Entry::parse(text).ok().unwrap();
        assert!(entry.module.ends_with(".PlainLoginModule"));
        assert_eq!(entry.options["password"], "a=b;c");
        let users: Vec<_> = entry.users().into_iter().collect();
        let expected = [
            ("admin", "a=b;c"),
            ("alice", "say \"hi\""),
            ("bob", "plain"),
        ];
        assert_eq!(users, expected.map(|(a, b)| (a.to_owned(), b.to_owned())));
    }

    #[test]
    fn comments_are_skipped_as_in_java() {
        for (text, value) in [
            (r#"a.B required /* b="no" */ a="1"; // for tests"#, "1"),
            ("/** é */a.B/**/required// it's\n a=/* */x/* ; */;", "x"),
            ("a.B required / b=2\r a=x; /* open", "x"),
            (r#"a.B required a="/* x */ // y";"#, "/* x */ // y"),
            ("a.B required a=/etc//key;", "/etc//key"),
            ("a.B required a=https://host/*;", "https://host/*"),
        ] {
            let entry = Entry::parse(text).unwrap_or_else(|why| panic!("{text}: {why}"));
            assert_eq!(entry.module, "a.B", "{text}");
            assert_eq!(entry.options, [("a".into(), value.into())].into(), "{text}");
        }
    }

    #[test]
    fn errors_name_no_secret() {
        for (text, part) in [
            ("", "empty"),
            ("a.B", "'required'"),
            ("a.B secret;", "'required'"),
            ("a.B required user_a=\"secret\"", "semicolon"),
            ("a.B required user_a=\"secret;", "quote"),
            ("a.B required user_a secret;", "name="),
            ("a.B required; a.C required;", "only one"),
        ] {
            let why = Entry::parse(text).err().unwrap();
            assert!(
                why.contains(part) && !why.contains("secret"),
                "{text}: {why}"
            );
        }
    }
}
