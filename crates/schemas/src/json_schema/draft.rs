//! The drafts of JSON Schema, and the keywords that each of them has.

use crate::json::{Json, Object};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Draft {
    V4,
    V6,
    V7,
    V2019,
    V2020,
}

/// The keywords that not all drafts have, each with its first and its last draft.
const VERSIONED: [(&str, Draft, Draft); 12] = [
    ("const", Draft::V6, Draft::V2020),
    ("contains", Draft::V6, Draft::V2020),
    ("propertyNames", Draft::V6, Draft::V2020),
    ("if", Draft::V7, Draft::V2020),
    ("dependencies", Draft::V4, Draft::V7),
    ("dependentRequired", Draft::V2019, Draft::V2020),
    ("dependentSchemas", Draft::V2019, Draft::V2020),
    ("minContains", Draft::V2019, Draft::V2020),
    ("maxContains", Draft::V2019, Draft::V2020),
    ("$recursiveRef", Draft::V2019, Draft::V2019),
    ("$dynamicRef", Draft::V2020, Draft::V2020),
    ("prefixItems", Draft::V2020, Draft::V2020),
];

/// Some validators enforce these keywords, but Ringlog does not.
const UNCHECKED: [&str; 5] = [
    "format",
    "contentEncoding",
    "contentMediaType",
    "unevaluatedItems",
    "unevaluatedProperties",
];

/// These keywords never restrict a value.
const ANNOTATIONS: [&str; 12] = [
    "$comment",
    "$defs",
    "$id",
    "$schema",
    "default",
    "definitions",
    "deprecated",
    "description",
    "examples",
    "id",
    "readOnly",
    "title",
];

impl Draft {
    /// The draft that this part of a document declares, or else the draft of its parent. The registry never loads a custom
    /// meta-schema, so that turns no keyword off.
    pub(super) fn of(part: &Json, outer: Option<Draft>) -> Option<Draft> {
        let known = [
            ("/draft-04/", Draft::V4),
            ("/draft-06/", Draft::V6),
            ("/draft-07/", Draft::V7),
            ("/draft/2019-09/", Draft::V2019),
            ("/draft/20", Draft::V2020),
        ];
        let address = part.get("$schema").and_then(Json::as_str);
        let declared = address.and_then(|address| known.iter().find(|it| address.contains(it.0)));
        declared.map(|it| it.1).or(outer)
    }
}

/// The keywords of one schema object that its draft has. A schema that declares no draft has all keywords.
#[derive(Clone, Copy)]
pub(super) struct Keywords<'a> {
    pub object: &'a Object,
    pub draft: Option<Draft>,
}

impl<'a> Keywords<'a> {
    pub(super) fn get(self, keyword: &str) -> Option<&'a Json> {
        self.object
            .get(keyword)
            .filter(|_| !self.is_of_other_draft(keyword))
    }

    pub(super) fn has(self, keyword: &str) -> bool {
        self.get(keyword).is_some()
    }

    /// Before 2019-09, `$ref` hides the other keywords of its object, including `$id`. Confluent's serializers assume draft 7 for a
    /// schema that declares no draft.
    pub(super) fn references_hide_siblings(self) -> bool {
        self.draft < Some(Draft::V2019)
    }

    /// True if the producer's validator may enforce a keyword of this object that Ringlog ignores.
    pub(super) fn has_unchecked(self) -> bool {
        let references = ["$ref", "$dynamicRef", "$recursiveRef"];
        // Python's serializer assumes 2020-12, which evaluates the siblings of a reference.
        let has_siblings_in_doubt =
            self.draft.is_none() && references.iter().any(|it| self.has(it));
        self.object.keys().map(String::as_str).any(|keyword| {
            UNCHECKED.contains(&keyword)
                || self.is_of_other_draft(keyword)
                || has_siblings_in_doubt
                    && !references.contains(&keyword)
                    && !ANNOTATIONS.contains(&keyword)
        })
    }

    fn is_of_other_draft(self, keyword: &str) -> bool {
        let drafts = VERSIONED.iter().find(|it| it.0 == keyword);
        let both = self.draft.zip(drafts);
        both.is_some_and(|(draft, (_, first, last))| !(*first..=*last).contains(&draft))
    }
}
