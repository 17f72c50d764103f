//! The references to `config.providers` in a value: `${PROVIDER:KEY}` and `${PROVIDER:PATH:KEY}` (Kafka's `ConfigTransformer`).

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Reference<'a> {
    /// Empty for `${KEY}`, which a template has left unfilled.
    pub provider: &'a str,
    /// Empty if there is none.
    pub path: &'a str,
    pub key: &'a str,
}

/// Replaces each reference for which `look_up` has a text. References in that text stay.
pub fn replace(text: &str, mut look_up: impl FnMut(Reference<'_>) -> Option<String>) -> String {
    let (mut replaced, mut rest) = (String::new(), text);
    while let Some((before, after)) = rest.split_once("${")
        && let Some((inner, after)) = after.split_once('}')
    {
        let (provider, key) = inner.split_once(':').unwrap_or(("", inner));
        let (path, key) = key.split_once(':').unwrap_or(("", key));
        let found = look_up(Reference {
            provider,
            path,
            key,
        });
        match found {
            Some(found) => replaced.extend([before, &found]),
            None => replaced.push_str(&rest[..rest.len() - after.len()]),
        }
        rest = after;
    }
    replaced + rest
}

/// True if a value consists of one reference, apart from blanks.
pub fn is_single(text: &str) -> bool {
    let inner = text.trim().strip_prefix("${");
    let parts = inner.and_then(|it| it.split_once('}'));
    parts.is_some_and(|(_, after)| after.is_empty())
}

#[test]
fn references_are_found_as_in_kafka() {
    for (text, expected) in [
        ("${p:k}", "<|k>"),
        ("a${p:/x:k:l}b${p::}c", "a</x|k:l>b<|>c"),
        ("${k} ${q:k} $${p:k}} ${p:k", "${k} ${q:k} $<|k>} ${p:k"),
        ("${p:${p:k}}", "<${p|k>}"),
    ] {
        let shown =
            |it: Reference<'_>| (it.provider == "p").then(|| format!("<{}|{}>", it.path, it.key));
        assert_eq!(replace(text, shown), expected);
    }
}
