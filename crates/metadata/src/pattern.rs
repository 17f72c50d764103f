//! Regular expressions from clients, which select topics, transactional ids and other clients.
//!
//! The syntax is that of RE2, which Kafka uses for the first two. A pattern is rewritten for the `regex` crate, whose work is
//! at most the size of the pattern times the length of the text. Callers count that work in *steps*.
//!
//! Classes know ASCII only, like the names of topics. A few bytes with Unicode's classes can take milliseconds to compile.

#[cfg(any(test, fuzzing))]
#[doc(hidden)]
pub mod fuzz;
mod states;

use regex::bytes::{Regex, RegexBuilder};

use crate::limits::{PATTERN_BYTES_MAX, PATTERN_DEPTH_MAX, PATTERN_SIZE_MAX, PATTERN_STEPS_MAX};
use states::{Counter, States};

/// The memory of one state of a compiled pattern.
const STATE_BYTES: usize = 32;
/// The size of the shortest patterns.
const SIZE_MIN: usize = 32;
/// The compiled states for each counted one. A dot or a letter in either case needs about three.
const COMPILED_PER_STATE: usize = 4;

/// A regular expression for a whole text.
#[derive(Clone, Debug)]
pub struct Pattern {
    regex: Regex,
    size: usize,
    /// The worst case of a match: the steps for any text, and those for each position in it.
    steps_once: usize,
    steps_per_position: usize,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum BadPattern {
    #[error("it is malformed, or uses a feature that Ringlog does not support")]
    Syntax,
    #[error("it is too large; use fewer alternatives or repetitions")]
    Size,
}

impl Pattern {
    pub fn parse(text: &str) -> Result<Pattern, BadPattern> {
        if text.len() > PATTERN_BYTES_MAX {
            return Err(BadPattern::Size);
        }
        let (rewritten, states) = Rest(text).rewrite().ok_or(BadPattern::Syntax)?;
        let mut builder = RegexBuilder::new(&format!(r"\A(?:{rewritten})\z"));
        builder
            .unicode(false)
            .octal(true)
            .nest_limit(PATTERN_DEPTH_MAX);
        let mut compile = |size: usize, steps_once, steps_per_position| match builder
            .size_limit(size * STATE_BYTES)
            .build()
        {
            Ok(regex) => Ok(Pattern {
                regex,
                size,
                steps_once,
                steps_per_position,
            }),
            Err(regex::Error::CompiledTooBig(_)) => Err(BadPattern::Size),
            Err(_) => Err(BadPattern::Syntax),
        };
        // The crate does not report a size, so the first limit that suffices stands for it.
        let mut size = text.len().next_power_of_two().max(SIZE_MIN);
        while size <= PATTERN_SIZE_MAX {
            match compile(size, 0, size) {
                Err(BadPattern::Size) => size *= 2,
                compiled => return compiled,
            }
        }
        // A larger pattern may need no more steps than those, even for the longest name.
        let loose_steps = states
            .loose
            .saturating_mul(PATTERN_STEPS_MAX / PATTERN_SIZE_MAX);
        if loose_steps.saturating_add(states.all) > PATTERN_STEPS_MAX {
            return Err(BadPattern::Size);
        }
        compile(COMPILED_PER_STATE * states.all, states.all, states.loose)
    }

    /// An upper bound for its states: about one for each character, with repetitions written out.
    pub fn size(&self) -> usize {
        self.size
    }

    /// True if the pattern matches the whole text.
    pub fn matches(&self, text: &str) -> bool {
        self.regex.is_match(text.as_bytes())
    }

    /// The steps of that in the worst case.
    pub fn steps_for(&self, text: &str) -> usize {
        self.steps_once + self.steps_per_position * (text.len() + 1)
    }

    /// Takes those steps. `None` if they do not suffice, which says nothing about the text.
    pub fn matches_within(&self, text: &str, steps: &mut usize) -> Option<bool> {
        *steps = steps.checked_sub(self.steps_for(text))?;
        Some(self.matches(text))
    }
}

impl PartialEq for Pattern {
    fn eq(&self, other: &Pattern) -> bool {
        self.regex.as_str() == other.regex.as_str()
    }
}

impl Eq for Pattern {}

/// The part of a pattern that is not rewritten yet. Its methods return `None` for a pattern that must be refused.
struct Rest<'a>(&'a str);

impl<'a> Rest<'a> {
    fn rewrite(mut self) -> Option<(String, States)> {
        let (mut out, mut counter) = (String::new(), Counter::default());
        while !self.0.is_empty() {
            if let Some(repetition) = self.repetition() {
                // A reluctant repetition matches the same whole texts. Java's possessive one does not.
                self.skip("?");
                if self.repetition().is_some() {
                    return None;
                }
                out += repetition;
                counter.repeat(repetition);
                continue;
            }
            let before = out.len();
            let next = self.next()?;
            match next {
                '(' => out += &self.group()?,
                '[' => out += &self.class()?,
                '{' => out += r"\{",
                '\\' if self.skip("Q") => {
                    let quoted = self.until(r"\E");
                    out += &regex::escape(quoted.unwrap_or_else(|| std::mem::take(&mut self.0)));
                }
                '\\' => out += &self.escaped()?,
                other => out.push(other),
            }
            match next {
                '(' => counter.open(),
                ')' => counter.close()?,
                '|' => counter.alternative(),
                _ => counter.text(out.len() - before),
            }
        }
        Some((out, counter.finish()?))
    }

    /// `*`, `+`, `?`, `{2}`, `{2,}` or `{2,5}`. Other braces are ordinary characters.
    fn repetition(&mut self) -> Option<&'a str> {
        let after = self.0.strip_prefix(['*', '+', '?']).or_else(|| {
            let times = self
                .0
                .strip_prefix('{')?
                .strip_prefix(|it: char| it.is_ascii_digit())?;
            times
                .trim_start_matches(|it: char| it.is_ascii_digit() || it == ',')
                .strip_prefix('}')
        })?;
        std::mem::replace(&mut self.0, after).strip_suffix(after)
    }

    /// The beginning of a group, with its flags. No group captures, because that would need memory for each state.
    fn group(&mut self) -> Option<String> {
        if self.skip("?P<") || self.skip("?<") {
            let is_name = |name: &&str| name.chars().all(|it| it.is_alphanumeric() || it == '_');
            self.until(">").filter(is_name)?;
        } else if self.skip("?") {
            let after = self.0.trim_start_matches(['i', 'm', 's', 'U', '-']);
            let flags = std::mem::replace(&mut self.0, after).strip_suffix(after)?;
            return after.starts_with([':', ')']).then(|| format!("(?{flags}"));
        }
        Some("(?:".to_owned())
    }

    /// The rest of a class such as `[a-z_]`.
    fn class(&mut self) -> Option<String> {
        let mut out = String::from(if self.skip("^") { "[^" } else { "[" });
        loop {
            let item = self.class_item()?;
            out += &item;
            if !item.starts_with('[') && !self.0.starts_with("-]") && self.skip("-") {
                out.push('-');
                out += &self.class_item().filter(|last| !last.starts_with('['))?;
            }
            if self.skip("]") {
                return Some(out + "]");
            }
        }
    }

    /// A character, or a class in brackets.
    fn class_item(&mut self) -> Option<String> {
        match self.next()? {
            '[' if self.skip(":") => {
                let is_name =
                    |name: &&str| name.chars().all(|it| it.is_ascii_lowercase() || it == '^');
                Some(format!("[:{}:]", self.until(":]").filter(is_name)?))
            }
            // Java combines classes with these, and RE2 takes them as characters.
            '[' => None,
            '&' if self.skip("&") => None,
            '\\' => self.escaped(),
            other => Some(literal(other)),
        }
    }

    /// The part after a backslash. A class is in brackets.
    fn escaped(&mut self) -> Option<String> {
        Some(match self.next()? {
            class @ ('d' | 'D' | 's' | 'S' | 'w' | 'W') => format!(r"[\{class}]"),
            'p' => format!("[[:{}:]]", self.category()?),
            'P' => format!("[[:^{}:]]", self.category()?),
            'x' => literal(char::from_u32(
                u32::from_str_radix(self.argument(2)?, 16).ok()?,
            )?),
            // A single digit would refer to a group.
            digit @ '1'..='7' if self.0.starts_with(|it: char| it.is_digit(8)) => {
                format!(r"\{digit}")
            }
            same if "0aAbBfnrtvz".contains(same) => format!(r"\{same}"),
            other if other.is_alphanumeric() => return None,
            other => literal(other),
        })
    }

    /// The class with the ASCII characters of a category of Unicode.
    fn category(&mut self) -> Option<&'static str> {
        match self.argument(1)? {
            "L" | "Latin" => Some("alpha"),
            "Ll" => Some("lower"),
            "Lu" => Some("upper"),
            "N" | "Nd" => Some("digit"),
            _ => None,
        }
    }

    /// A text in braces, or else one of this length.
    fn argument(&mut self, bytes: usize) -> Option<&'a str> {
        if self.skip("{") {
            return self.until("}");
        }
        let (argument, after) = self.0.split_at_checked(bytes)?;
        self.0 = after;
        Some(argument)
    }

    fn until(&mut self, end: &str) -> Option<&'a str> {
        let (before, after) = self.0.split_once(end)?;
        self.0 = after;
        Some(before)
    }

    fn skip(&mut self, prefix: &str) -> bool {
        let after = self.0.strip_prefix(prefix);
        self.0 = after.unwrap_or(self.0);
        after.is_some()
    }

    fn next(&mut self) -> Option<char> {
        let mut chars = self.0.chars();
        let next = chars.next();
        self.0 = chars.as_str();
        next
    }
}

fn literal(one: char) -> String {
    regex::escape(one.encode_utf8(&mut [0; 4]))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::PATTERN_STEPS_PER_TURN;

    #[test]
    fn patterns_match_whole_texts_as_in_re2() {
        let cases: &[(&str, &[&str], &[&str])] = &[
            ("app-1", &["app-1"], &["app-12", "my-app-1", ""]),
            ("11.1.*", &["11.1.1", "11.1", "11x1"], &["11.2", "11."]),
            ("", &[""], &["a"]),
            ("a|b|", &["a", "b", ""], &["ab", "|"]),
            (
                "(pay|order)s-[0-9]+",
                &["pays-12", "orders-0"],
                &["pays-", "s-1"],
            ),
            (r"10\.0\.\d{1,3}\.\d+", &["10.0.12.7"], &["10.0.1234.7"]),
            ("[^a-c_]*", &["", "xyz", "-"], &["xay", "_", "\u{1F600}a"]),
            (r"[\w.-]+", &["a_b.c-1"], &["a b", ""]),
            ("(a*)*b", &["b", "aaab"], &["aaa"]),
            ("(a|aa){2,3}", &["aa", "aaaaaa"], &["a", "aaaaaaa"]),
            ("(a?){5}", &["", "aaa", "aaaaa"], &["aaaaaa"]),
            ("^a+?$", &["a", "aa"], &["", "b"]),
            (r"\S+\s\W", &["ab !"], &["ab a"]),
            ("a{2,}", &["aa", "aaaa"], &["a"]),
            ("x$y|^", &[""], &["xy"]),
            ("(?i)a(?-i:b)", &["Ab", "ab"], &["AB"]),
            (r"\Qa.b\E+\Q(", &["a.bb("], &["axb("]),
            ("(?P<one>a)(?<two>b)", &["ab"], &["a"]),
            (r"[[:upper:]\pN]\p{Ll}\PL", &["Aa-", "1a1"], &["aa-", "Aaa"]),
            (r"[]\w-.]+[+--]", &["]a-.,"], &["a."]),
            (r"\x41\x{42}\103\b\<", &["ABC<"], &["ABC"]),
            ("a{,2}{x}", &["a{,2}{x}"], &["a"]),
            ("é+.*", &["ééü"], &["e"]),
            (r"[\w.-]{1,249}", &["a.b"], &[""]),
        ];
        for (text, fits, others) in cases {
            let pattern = Pattern::parse(text).unwrap_or_else(|_| panic!("{text}"));
            let matches = |text: &str| pattern.matches(text);
            for fit in *fits {
                assert!(matches(fit), "{text} matches {fit:?}");
            }
            for other in *others {
                assert!(!matches(other), "{text} does not match {other:?}");
            }
        }
    }

    #[test]
    fn malformed_and_unsupported_patterns_are_refused() {
        let texts = r"( ) a)|(b [ [] [a * a** a++ a{3,2} {2} (?=a) (?<!a>) (?u)a (?x)a \1 \p{Greek} \ [a&&b] [b-a] [A-\d] [é]";
        let deep = "(".repeat(1_000) + &")".repeat(1_000);
        for text in texts.split(' ').chain([&*deep]) {
            assert_eq!(Pattern::parse(text), Err(BadPattern::Syntax), "{text}");
        }
    }

    #[test]
    fn size_and_work_are_bounded() {
        for text in [
            "((a{1,999}){1,999}){1,999}",
            "a{5000}",
            &"(".repeat(100_000),
        ] {
            assert_eq!(Pattern::parse(text), Err(BadPattern::Size));
        }
        let names: Vec<String> = (0..100)
            .map(|it| format!("{it}-orders-of-a-region"))
            .collect();
        assert!(Pattern::parse(&names.join("|")).is_ok());
        let largest = Pattern::parse("(a*){1000}").unwrap();
        let (name, mut steps) = ("a".repeat(249), PATTERN_STEPS_MAX);
        assert_eq!(largest.matches_within(&name, &mut steps), Some(true));
        assert_eq!(largest.matches_within(&name, &mut steps), None);
    }

    /// A thousand names, each in this form, as alternatives.
    fn list(form: &str) -> String {
        let names = (0..1000).map(|it| form.replace('#', &format!("{it}.orders-of-a-region")));
        names.collect::<Vec<_>>().join("|")
    }

    #[test]
    fn a_list_of_names_may_be_as_long_as_in_kafka() {
        for text in [
            list("#"),
            list("(^#$)"),
            list(r"\Q#\E"),
            list("#.*"),
            format!("(?i)^({})(-retry-[0-9]+)?$", list("#")),
        ] {
            let pattern = Pattern::parse(&text).unwrap_or_else(|_| panic!("{text:.40}"));
            let mut steps = 4 * PATTERN_STEPS_PER_TURN;
            assert_eq!(
                pattern.matches_within("999.orders-of-a-region", &mut steps),
                Some(true)
            );
            assert_eq!(
                pattern.matches_within("1000.orders-of-a-region", &mut steps),
                Some(false)
            );
            assert!(pattern.size() > PATTERN_SIZE_MAX, "its memory counts");
        }
        let pattern = Pattern::parse(&list("#.*")).unwrap();
        let (longest, mut steps) = (
            format!("{:x<255}", "7.orders-of-a-region"),
            PATTERN_STEPS_MAX,
        );
        assert_eq!(pattern.matches_within(&longest, &mut steps), Some(true));
    }

    #[test]
    fn a_long_pattern_that_can_match_at_many_positions_is_refused() {
        let names = list("#");
        for text in [
            format!(".*({names})"),
            format!("(|a|aa)({names})"),
            format!("({names})+"),
            format!(r"({names})\Q\E*"),
            format!("{names}|(a*){{9999}}"),
            format!("{names}|a{{99999999999999999999999}}"),
            format!("{names}|{names}"),
        ] {
            assert_eq!(Pattern::parse(&text).err(), Some(BadPattern::Size));
        }
    }
}
