//! Finds the target of a `$ref`: in the schema itself, or in one of its references. An address is only a name, and is never opened.

use std::collections::HashMap;

use super::draft::{Draft, Keywords};
use crate::json::Json;
use crate::limits::{ALL_NAMES_BYTES_MAX, check_name_length};
use crate::{Error, Result};

/// A part of a document, with what it inherits from its parent.
#[derive(Clone)]
pub(super) struct Located<'a> {
    pub part: &'a Json,
    /// The address to which its `$id` and its references are relative.
    pub outer: String,
    pub draft: Option<Draft>,
}

pub(super) enum Target<'a> {
    Part(Located<'a>),
    /// A schema of json-schema.org, whose text the registry does not have.
    MetaSchema,
}

#[derive(Default)]
pub(super) struct Documents<'a> {
    /// Documents by their names and ids, parts by their ids, and anchors.
    by_address: HashMap<String, Located<'a>>,
    /// Parts whose `$id` is hidden by a `$ref` beside it. Such an id counts only if nothing else has that address.
    by_hidden_id: HashMap<String, Located<'a>>,
    address_bytes: usize,
    /// The number of parts with each `$dynamicAnchor`. A `$recursiveAnchor` has the empty name.
    dynamic_anchors: HashMap<&'a str, usize>,
}

impl<'a> Documents<'a> {
    /// The first one with an address keeps it.
    pub(super) fn add(
        &mut self,
        names: &[&str],
        document: &'a Json,
        draft: Option<Draft>,
    ) -> Result<()> {
        for (at, name) in names.iter().enumerate() {
            let located = Located {
                part: document,
                outer: (*name).to_owned(),
                draft,
            };
            self.by_address.entry((*name).to_owned()).or_insert(located);
            // Further names must not count the same anchors again.
            let anchors = (at > 0).then(|| std::mem::take(&mut self.dynamic_anchors));
            self.add_ids(document, name, draft, true)?;
            if let Some(anchors) = anchors {
                self.dynamic_anchors = anchors;
            }
        }
        Ok(())
    }

    fn add_ids(
        &mut self,
        part: &'a Json,
        outer: &str,
        outer_draft: Option<Draft>,
        is_root: bool,
    ) -> Result<()> {
        let Json::Object(object) = part else {
            return part
                .as_array()
                .unwrap_or_default()
                .iter()
                .try_for_each(|it| self.add_ids(it, outer, outer_draft, false));
        };
        let (base, draft) = (base_of(part, outer)?, Draft::of(part, outer_draft));
        if let Some(name) = dynamic_anchor(part) {
            *self.dynamic_anchors.entry(name).or_default() += 1;
        }
        let keywords = Keywords { object, draft };
        let is_hidden = !is_root && keywords.has("$ref") && keywords.references_hide_siblings();
        let anchors = ["$anchor", "$dynamicAnchor"]
            .into_iter()
            .filter_map(|it| Some(format!("{base}#{}", object.get(it)?.as_str()?)));
        for address in id_of(part)
            .map(|id| join(outer, id))
            .into_iter()
            .chain(anchors)
        {
            self.address_bytes += address.len() + outer.len();
            if self.address_bytes > ALL_NAMES_BYTES_MAX {
                return Err(Error::TooLarge(format!(
                    "the URIs in the schema have more than {ALL_NAMES_BYTES_MAX} bytes"
                )));
            }
            let addresses = match is_hidden {
                true => &mut self.by_hidden_id,
                false => &mut self.by_address,
            };
            addresses
                .entry(address.trim_end_matches('#').to_owned())
                .or_insert(Located {
                    part,
                    outer: outer.to_owned(),
                    draft: outer_draft,
                });
        }
        for (key, value) in object.iter() {
            match (key.as_str(), value) {
                ("const" | "default" | "enum" | "examples", _) => {}
                // Their keys are names, and may look like keywords.
                ("properties" | "definitions" | "$defs", Json::Object(named)) => named
                    .values()
                    .try_for_each(|it| self.add_ids(it, &base, draft, false))?,
                _ => self.add_ids(value, &base, draft, false)?,
            }
        }
        Ok(())
    }

    pub(super) fn find(&self, base: &str, reference: &str) -> Option<Target<'a>> {
        let get = |address: &str| {
            self.by_address
                .get(address)
                .or_else(|| self.by_hidden_id.get(address))
        };
        let address = join(base, reference);
        let (document, fragment) = address.split_once('#').unwrap_or((&address, ""));
        if !fragment.is_empty() && !fragment.starts_with('/') {
            return get(&address).cloned().map(Target::Part);
        }
        // A reference has the name that the schema writes, whatever its base is.
        let written = reference.split('#').next().filter(|it| !it.is_empty());
        let Some(found) = get(document).or_else(|| get(written?)) else {
            return document
                .contains("://json-schema.org/")
                .then_some(Target::MetaSchema);
        };
        let mut found = found.clone();
        for step in percent_decoded(fragment).split('/').skip(1) {
            found = Located {
                outer: base_of(found.part, &found.outer).ok()?,
                draft: Draft::of(found.part, found.draft),
                part: match found.part {
                    Json::Array(items) => items.get(step.parse::<usize>().ok()?)?,
                    part => part.get(&step.replace("~1", "/").replace("~0", "~"))?,
                },
            };
        }
        Some(Target::Part(found))
    }

    /// True if a dynamic reference to this part can lead to another part instead.
    pub(super) fn can_be_overridden(&self, part: &Json) -> bool {
        dynamic_anchor(part).is_some_and(|name| self.dynamic_anchors.get(name) > Some(&1))
    }
}

fn dynamic_anchor(part: &Json) -> Option<&str> {
    let is_recursive = part.get("$recursiveAnchor") == Some(&Json::Bool(true));
    let named = part.get("$dynamicAnchor").and_then(Json::as_str);
    named.or(is_recursive.then_some(""))
}

fn id_of(part: &Json) -> Option<&str> {
    part.get("$id").or_else(|| part.get("id"))?.as_str()
}

/// The address to which the references within a part are relative.
pub(super) fn base_of(part: &Json, outer: &str) -> Result<String> {
    let address = id_of(part).map_or_else(|| outer.to_owned(), |id| join(outer, id));
    check_name_length(&address)?;
    Ok(address.split('#').next().unwrap_or_default().to_owned())
}

/// Resolves an address against a base without a fragment (RFC 3986, 5.2).
pub(super) fn join(base: &str, relative: &str) -> String {
    let has_scheme = relative
        .split(['/', '#', '?'])
        .next()
        .is_some_and(|it| it.contains(':'));
    if has_scheme || base.is_empty() {
        return relative.to_owned();
    }
    if relative.is_empty() || relative.starts_with('#') {
        return format!("{base}{relative}");
    }
    let host = base.find("://").map(|at| at + 3);
    let (origin, path) = base.split_at(host.map_or(0, |at| {
        base[at..].find('/').map_or(base.len(), |len| at + len)
    }));
    let (relative, fragment) = relative.split_at(relative.find('#').unwrap_or(relative.len()));
    let folder = path
        .rfind('/')
        .map_or(if origin.is_empty() { "" } else { "/" }, |at| &path[..=at]);
    let joined = if relative.starts_with('/') {
        relative.to_owned()
    } else {
        format!("{folder}{relative}")
    };
    let mut steps = Vec::new();
    for step in joined.split('/') {
        match step {
            "." => {}
            ".." if steps.last().is_some_and(|it| !matches!(*it, "" | "..")) => _ = steps.pop(),
            _ => steps.push(step),
        }
    }
    format!("{origin}{}{fragment}", steps.join("/"))
}

fn percent_decoded(text: &str) -> String {
    let mut parts = text.split('%');
    let mut bytes = parts.next().unwrap_or_default().as_bytes().to_vec();
    for part in parts {
        match part.get(..2).and_then(crate::unhex) {
            Some(byte) => bytes.extend(byte.into_iter().chain(part[2..].bytes())),
            None => bytes.extend([b'%'].into_iter().chain(part.bytes())),
        }
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

#[test]
fn addresses_are_joined_as_in_a_browser() {
    for (base, relative, expected) in [
        ("", "a.json#/b", "a.json#/b"),
        ("dir/a.json", "b.json", "dir/b.json"),
        ("http://h", "a", "http://h/a"),
        ("http://h/a/b/c", "../d#/../e", "http://h/a/d#/../e"),
        ("http://h/a/b", "/c", "http://h/c"),
        ("urn:a", "#b", "urn:a#b"),
        ("http://h/a", "urn:b", "urn:b"),
    ] {
        assert_eq!(join(base, relative), expected);
    }
}
