//! The names of subjects. `:.test:orders` is `orders` in the context `.test`, which has ids of its own. A subject of the default
//! context has no prefix. A prefix alone is the scope of a whole context's settings, so that of the default context is empty.

use crate::fault::{self, Fault, Result};
use crate::limits::SUBJECT_BYTES_MAX;
use crate::schemas::short;

pub const DEFAULT_CONTEXT: &str = ".";

/// The scope whose settings all contexts inherit.
pub(crate) const ALL_CONTEXTS: &str = ":.__GLOBAL:";

/// The prefix with which a list covers all contexts.
pub(crate) const ANY_CONTEXT: &str = ":*:";

/// The settings of this subject carry the highest id of its context.
pub(crate) const ID_KEEPER: &str = "__ringlog_highest_id";

/// Followed by a subject. The config of that name has a copy of the subject's validation rule, because other registries do not know
/// the rule's fields, and drop them when they change the subject's own config.
pub(crate) const RULE_KEEPER: &str = "__ringlog_validation:";

/// The context of a subject, and its name there.
pub fn split(subject: &str) -> (&str, &str) {
    match subject.strip_prefix(':').filter(|it| it.starts_with('.')) {
        Some(rest) => rest.split_once(':').unwrap_or((rest, "")),
        None => (DEFAULT_CONTEXT, subject),
    }
}

/// The full name of a subject. It is in `context`, unless it names its own.
pub fn within(context: &str, subject: &str) -> String {
    let (context, name) = if subject.starts_with(":.") {
        split(subject)
    } else {
        (context, subject)
    };
    if context == DEFAULT_CONTEXT {
        name.to_owned()
    } else {
        format!(":{context}:{name}")
    }
}

pub(crate) fn scope_of_context(subject: &str) -> String {
    within(split(subject).0, "")
}

/// The topic whose keys or values a subject describes, and whether those are its keys.
pub fn topic_of(subject: &str) -> Option<(&str, bool)> {
    let of_keys = subject.strip_suffix("-key").map(|topic| (topic, true));
    let found = of_keys.or_else(|| Some((subject.strip_suffix("-value")?, false)));
    found.filter(|it| crate::metadata::topic_name::validate(it.0).is_ok())
}

/// Checks a name under which something is to be stored. Names that exist already are not checked when they are read.
pub(crate) fn check(subject: &str, is_scope: bool) -> Result<()> {
    let (context, name) = split(subject);
    let why = if subject.len() > SUBJECT_BYTES_MAX {
        format!("it has more than {SUBJECT_BYTES_MAX} bytes")
    } else if subject.contains(char::is_control) {
        "it has a control character".to_owned()
    } else if !context
        .chars()
        .all(|it| it.is_alphanumeric() || "._-".contains(it))
    {
        "a context name may contain only letters, digits and ._-".to_owned()
    } else if ["__GLOBAL", "__EMPTY", ID_KEEPER].contains(&name)
        || name.starts_with(":.")
        || name.starts_with(ANY_CONTEXT)
        || name.starts_with(RULE_KEEPER)
    {
        "that name is reserved".to_owned()
    } else if subject.starts_with(ALL_CONTEXTS) && !(is_scope && name.is_empty()) {
        "that context can hold only settings, not subjects".to_owned()
    } else if name.is_empty() && !is_scope {
        "it is empty".to_owned()
    } else {
        return Ok(());
    };
    Err(Fault::new(
        fault::INVALID_SUBJECT,
        format_args!("Invalid subject {:?}: {why}", short(subject)),
    ))
}

#[test]
fn each_subject_has_one_name() {
    for (context, subject, expected) in [
        (".", "a", "a"),
        (".", ":.:a", "a"),
        (".x", "a:b", ":.x:a:b"),
        (".x", ":.y:a", ":.y:a"),
        (".x", ":.:a", "a"),
        (".", ":.y", ":.y:"),
        (".", ":a", ":a"),
    ] {
        assert_eq!(within(context, subject), expected);
    }
    assert_eq!(
        ["a-key", "a-b-value", ":.x:a-key", "-key"].map(topic_of),
        [Some(("a", true)), Some(("a-b", false)), None, None]
    );
}
