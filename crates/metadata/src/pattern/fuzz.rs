//! The fuzz entry of patterns. An input has a pattern, and a line to match.

use super::{BadPattern, Pattern};
use crate::base::fuzz::{Parser, lines, texts};

pub const PATTERNS: &[Parser] = &[Parser {
    entry: |bytes| lines(bytes).is_some_and(fuzz_pattern),
    seeds: || {
        texts(&[
            "(?i)orders-(eu|us)\\.[^a-f\\d_-]{1,3}?\nOrders-eu.x",
            "(?P<name>\\pL+)\\x2d[[:digit:]]*\\Q.*\\E\na-1.*",
            "(?s:.)\\b\\x{41}|\\P{Lu}\\101{2,}{\naAA{",
        ])
    },
}];

/// A pattern means the same within a group, and a quoted text matches only itself.
fn fuzz_pattern([text, line]: [&str; 2]) -> bool {
    if !line.contains(r"\E") {
        match Pattern::parse(&format!(r"\Q{line}\E")) {
            Ok(quoted) => assert!(quoted.matches(line) && !quoted.matches(&format!("{line}x"))),
            Err(why) => assert_eq!(why, BadPattern::Size),
        }
    }
    let Ok(pattern) = Pattern::parse(text) else {
        return false;
    };
    if let Ok(grouped) = Pattern::parse(&format!("(?:{text})")) {
        assert_eq!(grouped.matches(line), pattern.matches(line));
    }
    true
}

#[test]
fn changed_patterns_keep_the_properties() {
    crate::base::fuzz::try_changed_seeds(PATTERNS, 1000);
}
