//! Selects topics by regular expressions, for the option `--regex`.

use std::collections::BTreeSet;

use regex::Regex;
use ringlog_client::Cluster;
use ringlog_client::admin::settings::of_any_node;
use ringlog_client::leaders::Topic;

use super::CommandError;
use crate::io::terminal;

/// The characters that are common in patterns, and that no topic name can contain.
const PATTERN_CHARS: [char; 9] = ['*', '?', '+', '^', '$', '[', '(', '|', '\\'];

/// The most names in the note about internal topics.
const NAMES_SHOWN_MAX: usize = 10;

/// The settings that name a broker's own topics. These topics can have any name.
const TOPIC_SETTINGS: [&str; 2] = ["ringlog.registry.topic", "ringlog.audit.topic"];

/// Regular expressions that must match a whole topic name, as in rpk and in Kafka's consumer.
pub(super) struct TopicPatterns {
    /// Each pattern as it was written, and anchored at both ends.
    patterns: Vec<(String, Regex)>,
    /// The values of [`TOPIC_SETTINGS`].
    service_topics: Vec<String>,
}

impl TopicPatterns {
    pub(super) fn new(
        cluster: &mut Cluster,
        texts: &[String],
    ) -> Result<TopicPatterns, CommandError> {
        let patterns = texts.iter().map(|it| Ok((it.clone(), compile(it)?)));
        Ok(TopicPatterns {
            patterns: patterns.collect::<Result<_, CommandError>>()?,
            service_topics: of_any_node(cluster, &TOPIC_SETTINGS)?
                .into_iter()
                .filter_map(|it| it.value)
                .collect(),
        })
    }

    /// True if a pattern matches the topic, and the topic is not internal.
    pub(super) fn selects(&self, topic: &Topic) -> bool {
        self.matches(topic) && !self.is_internal(topic)
    }

    /// The topics that the patterns select now, by name. Prints a note about internal topics, and about patterns without a match.
    pub(super) fn select(&self, cluster: &mut Cluster) -> Result<Vec<Topic>, CommandError> {
        let matching = cluster.topics()?.into_iter().filter(|it| self.matches(it));
        let (internal, selected): (Vec<_>, Vec<_>) = matching.partition(|it| self.is_internal(it));
        if !internal.is_empty() {
            let names = internal.iter().take(NAMES_SHOWN_MAX).map(|it| &*it.name);
            let more = if internal.len() > NAMES_SHOWN_MAX {
                " and others"
            } else {
                ""
            };
            terminal::note(format!(
                "Skipped {}{more}: a pattern never selects an internal topic. To select one, give its name without --regex.",
                Vec::from_iter(names).join(", ")
            ));
        }
        for (text, regex) in &self.patterns {
            if !selected
                .iter()
                .chain(&internal)
                .any(|it| regex.is_match(&it.name))
            {
                terminal::note(format!(
                    "No topic matches {text}. A regular expression must match the whole name, as in 'orders-.*'."
                ));
            }
        }
        Ok(selected)
    }

    fn matches(&self, topic: &Topic) -> bool {
        self.patterns.iter().any(|it| it.1.is_match(&topic.name))
    }

    /// Brokers mark only their own topics as internal. By convention, those of other services begin with `_`, as `_schemas` does.
    fn is_internal(&self, topic: &Topic) -> bool {
        topic.is_internal
            || topic.name.starts_with('_')
            || self.service_topics.contains(&topic.name)
    }
}

/// The error if patterns select no topic.
pub(super) fn nothing_selected() -> CommandError {
    CommandError::Usage("no topic was selected: `ringlog topic` lists all topics".to_owned())
}

/// The names in their order, each once. Fails for a pattern or a list, which `--if-exists` would accept as a missing topic.
pub(super) fn distinct_names(names: &[String]) -> Result<Vec<&str>, CommandError> {
    if let Some(pattern) = names.iter().find(|it| it.contains(PATTERN_CHARS)) {
        return Err(CommandError::Usage(format!(
            "{pattern} is not a valid topic name: add --regex if it is a regular expression"
        )));
    }
    if let Some(list) = names.iter().find(|it| it.contains([',', ' ', '\n'])) {
        return Err(CommandError::Usage(format!(
            "{list:?} is not a valid topic name: give each topic as its own argument"
        )));
    }
    let mut seen = BTreeSet::new();
    Ok(names
        .iter()
        .map(String::as_str)
        .filter(|it| seen.insert(*it))
        .collect())
}

fn compile(text: &str) -> Result<Regex, CommandError> {
    // Alone, a text such as `a)|(b` is invalid. Between the anchors it would be valid, and escape them.
    let anchored = Regex::new(text).and_then(|_| Regex::new(&format!("^(?:{text})$")));
    anchored.map_err(|error| {
        let why = syntax_problem(&error);
        CommandError::Usage(format!(
            "{text} is not a valid regular expression: {why}. Write .* for any text, as in 'orders-.*'"
        ))
    })
}

/// `regex` offers a syntax error only as text, in which the lines before the last one draw the position.
fn syntax_problem(error: &regex::Error) -> String {
    let message = error.to_string();
    let last = message.lines().last().unwrap_or_default();
    last.trim_start_matches("error: ").to_owned()
}

#[test]
fn a_syntax_error_has_no_drawing() {
    let why = compile("[a").unwrap_err().to_string();
    assert!(
        why.contains("expression: unclosed character class. "),
        "{why}"
    );
}

#[test]
fn a_pattern_matches_whole_names() {
    for (pattern, name, expected) in [
        ("orders", "orders-eu", false),
        ("orders-.*", "orders-eu", true),
        ("orders-.*", "old-orders-eu", false),
        ("a|b", "b", true),
        ("a|b", "ab", false),
        ("^a.*$", "ab", true),
        (r"(?i)t\d+", "T12", true),
        ("", "a", false),
    ] {
        assert_eq!(
            compile(pattern).unwrap().is_match(name),
            expected,
            "{pattern} {name}"
        );
    }
    for invalid in ["*", "a)|(b", "[a", "a{1000}{1000}{1000}"] {
        let why = compile(invalid).unwrap_err().to_string();
        assert!(
            why.contains("not a valid regular expression") && !why.contains('\n'),
            "{why}"
        );
    }
}
