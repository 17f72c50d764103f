//! The setting `sasl.jaas.config`: `org...PlainLoginModule required username="admin" user_alice="secret";`.

mod error;
mod file;
#[cfg(any(test, fuzzing))]
#[doc(hidden)]
pub mod fuzz;

use std::collections::BTreeMap;
use std::str::FromStr;

#[doc(hidden)]
pub use error::JaasError;
#[doc(hidden)]
pub use file::File;

#[doc(hidden)]
pub const PLAIN_MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule";
#[doc(hidden)]
pub const SCRAM_MODULE: &str = "org.apache.kafka.common.security.scram.ScramLoginModule";
#[doc(hidden)]
pub const OAUTH_MODULE: &str =
    "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule";
#[doc(hidden)]
pub const KERBEROS_MODULE: &str = "com.sun.security.auth.module.Krb5LoginModule";

/// The entry of a login module.
#[derive(Clone, PartialEq, Eq)]
pub struct Entry {
    /// The name of its class.
    pub module: String,
    pub options: BTreeMap<String, String>,
}

#[doc(hidden)]
impl FromStr for Entry {
    type Err = JaasError;

    /// Parses the only entry of a setting.
    fn from_str(text: &str) -> Result<Entry, JaasError> {
        let mut words = Words::of(text);
        let entry = match words.next()? {
            None | Some(Word::End) => return Err(JaasError::Empty),
            Some(Word::Text(module)) => Entry::read(module, &mut words)?,
            Some(_) => return Err(JaasError::NoModule),
        };
        match words.next()? {
            None => Ok(entry),
            Some(_) => Err(JaasError::SeveralModules),
        }
    }
}

impl Entry {
    /// Reads the words after the class, up to the semicolon.
    fn read(module: String, words: &mut Words<'_>) -> Result<Entry, JaasError> {
        let flags = ["required", "requisite", "sufficient", "optional"];
        match words.next()? {
            Some(Word::Text(flag)) if flags.contains(&flag.to_ascii_lowercase().as_str()) => {}
            _ => return Err(JaasError::NoFlag),
        }
        let mut options = BTreeMap::new();
        loop {
            let name = match words.next()? {
                Some(Word::Text(name)) => name,
                Some(Word::End) => return Ok(Entry { module, options }),
                _ => return Err(JaasError::NoSemicolon),
            };
            match (words.next()?, words.next()?) {
                (Some(Word::Equals), Some(Word::Text(value))) => options.insert(name, value),
                _ => return Err(JaasError::MalformedOption),
            };
        }
    }

    /// The entry as a value of `sasl.jaas.config`.
    #[doc(hidden)]
    pub fn to_setting(&self) -> String {
        let quoted =
            |text: &str| format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""));
        let option =
            |(name, value): (&String, &String)| format!(" {}={}", quoted(name), quoted(value));
        let options: String = self.options.iter().map(option).collect();
        format!("{} required{options};", quoted(&self.module))
    }

    /// True if the class has the same name as `module`, in any package.
    #[doc(hidden)]
    pub fn is(&self, module: &str) -> bool {
        self.module.rsplit('.').next() == module.rsplit('.').next()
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
    /// The braces of a section in a file.
    Open,
    Close,
}

/// The words of a text, without its comments.
///
/// Comments are those of Java's `StreamTokenizer`: `/* ... */`, and from any other slash to the end of the line. Unlike in
/// Kafka, a path or a URL needs no quotes, and `#` begins a comment in a file.
struct Words<'a> {
    rest: &'a str,
    /// True after an equals sign.
    is_at_value: bool,
    is_file: bool,
}

impl Words<'_> {
    fn of(text: &str) -> Words<'_> {
        Words {
            rest: text,
            is_at_value: false,
            is_file: false,
        }
    }

    fn skip_comments(&mut self) {
        loop {
            let text = self.rest.trim_start();
            self.rest = if let Some(comment) = text.strip_prefix("/*") {
                comment.split_once("*/").map_or("", |(_, rest)| rest)
            } else if text.starts_with(if self.is_at_value { "//" } else { "/" })
                || (self.is_file && !self.is_at_value && text.starts_with('#'))
            {
                text.split_once(['\n', '\r']).map_or("", |(_, rest)| rest)
            } else {
                self.rest = text;
                return;
            };
        }
    }

    fn next(&mut self) -> Result<Option<Word>, JaasError> {
        self.skip_comments();
        let Some(first) = self.rest.chars().next() else {
            return Ok(None);
        };
        let after = &self.rest[first.len_utf8()..];
        let (word, rest) = match first {
            '=' => (Word::Equals, after),
            ';' => (Word::End, after),
            '{' if self.is_file => (Word::Open, after),
            '}' if self.is_file => (Word::Close, after),
            '"' | '\'' => {
                let found = quoted(after, first, self.is_file);
                let (text, rest) = found.ok_or(JaasError::UnclosedQuote)?;
                (Word::Text(text), rest)
            }
            _ => {
                let marks = if self.is_file { "=;\"'{}" } else { "=;\"'" };
                let (text, rest) = self.rest.split_at(bare_len(self.rest, marks));
                (Word::Text(text.to_owned()), rest)
            }
        };
        (self.rest, self.is_at_value) = (rest, first == '=');
        Ok(Some(word))
    }
}

/// The length of a word without quotes, up to a blank or one of the marks. A comment ends it only if it is a word for Java, too.
fn bare_len(text: &str, marks: &str) -> usize {
    let for_java = text.find(|c: char| !c.is_alphanumeric() && !"-_$.".contains(c));
    let has_comment = |len: &usize| ["//", "/*"].iter().any(|it| text[*len..].starts_with(it));
    let whole = || text.find(|c: char| c.is_whitespace() || marks.contains(c));
    let len = for_java.filter(has_comment).or_else(whole);
    len.unwrap_or(text.len())
}

/// The text up to the closing quote, and the rest after it. In a file, the end of the line closes it, too, as in Java.
fn quoted(mut rest: &str, quote: char, is_file: bool) -> Option<(String, &str)> {
    let mut value = String::new();
    loop {
        let mut letters = rest.chars();
        let (letter, after) = match letters.next()? {
            '\\' => escape(letters.as_str())?,
            end if end == quote || (is_file && end == '\n') => {
                return Some((value, letters.as_str()));
            }
            letter => (letter, letters.as_str()),
        };
        value.push(letter);
        rest = after;
    }
}

/// The letter that the text after a backslash stands for, and the rest. The escapes are those of C, up to `\377`.
fn escape(text: &str) -> Option<(char, &str)> {
    let first = text.chars().next()?;
    let octal = text.bytes().take_while(|it| (b'0'..=b'7').contains(it));
    let digits = octal.take(if first <= '3' { 3 } else { 2 }).count();
    if let Ok(code) = u8::from_str_radix(&text[..digits], 8) {
        return Some((code.into(), &text[digits..]));
    }
    let letter = match first {
        'a' => '\x07',
        'b' => '\x08',
        'f' => '\x0c',
        'n' => '\n',
        'r' => '\r',
        't' => '\t',
        'v' => '\x0b',
        other => other,
    };
    Some((letter, &text[first.len_utf8()..]))
}

/// Released signatures, whose errors are text.
mod compat {
    use super::{Entry, JaasError};

    impl Entry {
        /// Parses the only entry of a setting. Errors name no value, because values are secrets.
        pub fn parse(text: &str) -> Result<Entry, &'static str> {
            text.parse().map_err(JaasError::message)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_users_of_a_server_are_read() {
        let text = "org.apache.kafka.common.security.plain.PlainLoginModule required\n username=\"admin\" \
                    password='a=b;c' user_admin=\"a=b;c\"\tuser_alice=\"say \\\"hi\\\"\" user_bob=plain;";
        let entry = Entry::from_str(text).ok().unwrap();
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
            let entry = Entry::from_str(text).unwrap_or_else(|why| panic!("{text}: {why}"));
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
            let why = Entry::from_str(text).err().unwrap().to_string();
            assert!(
                why.contains(part) && !why.contains("secret"),
                "{text}: {why}"
            );
        }
    }
}
