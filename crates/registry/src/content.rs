//! What an id stands for: the text of a schema, with its references, metadata and rules.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt::Write;
use std::sync::{Arc, OnceLock};

use md5::{Digest, Md5};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::contract::Contract;
use crate::schemas::SchemaType;
use crate::schemas::json::write_string;
use crate::schemas::wire::Guid;
use crate::text::Text;

#[derive(Clone, PartialEq, Eq, Debug, Deserialize, Serialize)]
pub struct Reference {
    /// How the schema calls the other one: the name of a type, a file or an address.
    pub name: String,
    pub subject: String,
    pub version: i32,
}

#[derive(Debug)]
pub struct Content {
    /// Other registries have plug-ins for further types. Those schemas are served, but never parsed.
    pub type_name: Cow<'static, str>,
    pub text: Text,
    pub references: Box<[Reference]>,
    pub(crate) contract: Contract,
    pub guid: Guid,
    /// True if the registry that stored it has sorted its keys, as Karapace does. Clients send them in their original order.
    pub(crate) has_reordered_keys: bool,
    /// The hashes of the text as this registry prints it, plain and normalized. Another one may have printed the stored text.
    /// If it does not parse, both are the hash of the text without its layout.
    pub(crate) reprints: OnceLock<Box<[Guid; 2]>>,
    /// Stands for the text in the keys of jobs.
    pub(crate) text_digest: OnceLock<Box<[u8; 32]>>,
}

/// A schema in a subject.
#[derive(Clone, Debug)]
pub struct Version {
    pub number: i32,
    pub id: i32,
    pub content: Arc<Content>,
    /// A soft deletion hides the version, but its id still finds the schema.
    pub is_deleted: bool,
    /// The time of its record.
    pub timestamp_ms: i64,
    pub(crate) unknown_fields: Box<str>,
}

impl Content {
    pub(crate) fn new(
        type_name: &str,
        text: String,
        references: Vec<Reference>,
        contract: Contract,
    ) -> Content {
        let mut hash = Md5::new_with_prefix(&text);
        for it in &references {
            hash.update(
                [
                    it.name.as_bytes(),
                    it.subject.as_bytes(),
                    &it.version.to_be_bytes(),
                ]
                .concat(),
            );
        }
        contract.hash(&mut |bytes| hash.update(bytes));
        Content {
            type_name: SchemaType::by_name(type_name)
                .map_or_else(|| type_name.to_owned().into(), |it| it.name().into()),
            text: text.into(),
            references: references.into(),
            contract,
            guid: Guid(hash.finalize().into()),
            has_reordered_keys: false,
            reprints: OnceLock::new(),
            text_digest: OnceLock::new(),
        }
    }

    pub fn kind(&self) -> Option<SchemaType> {
        SchemaType::by_name(&self.type_name)
    }

    /// A GUID alone does not tell: it lacks the type, and MD5 has collisions.
    pub(crate) fn is_same(&self, other: &Content) -> bool {
        self.text == other.text
            && self.has_frame_of(other)
            && self.contract.is_same(&other.contract)
    }

    /// True if the type and the references are the same.
    pub(crate) fn has_frame_of(&self, other: &Content) -> bool {
        self.type_name == other.type_name && self.references == other.references
    }

    /// The same, but the references may have another order.
    pub(crate) fn has_unordered_frame_of(&self, other: &Content) -> bool {
        fn set(content: &Content) -> BTreeSet<(&str, &str, i32)> {
            let references = content.references.iter();
            references
                .map(|it| (&*it.name, &*it.subject, it.version))
                .collect()
        }
        self.type_name == other.type_name && set(self) == set(other)
    }

    /// True if both may have one id. Some registries store the spaces that each client has sent, and Karapace sorts the keys.
    pub(crate) fn is_alike(&self, other: &Content) -> bool {
        let is_visible = |it: &u8| !it.is_ascii_whitespace();
        let json = |it: &Content| serde_json::from_str::<Value>(&it.text).ok();
        self.text == other.text
            || self
                .text
                .bytes()
                .filter(is_visible)
                .eq(other.text.bytes().filter(is_visible))
            || json(self).is_some_and(|it| Some(it) == json(other))
    }

    /// Adds the members that records and answers share to an object that has some already.
    pub(crate) fn write_members(&self, text: &str, out: &mut String) {
        if !self.references.is_empty() {
            _ = write!(
                out,
                ",\"references\":{}",
                serde_json::to_string(&self.references).unwrap_or_default()
            );
        }
        let optional: [(&str, Option<&Value>); 2] = [
            ("metadata", self.contract.metadata()),
            ("ruleSet", self.contract.rules()),
        ];
        for (key, value) in optional {
            value.inspect(|value| _ = write!(out, ",\"{key}\":{value}"));
        }
        out.push_str(",\"schema\":");
        write_string(text, out);
    }
}

pub(crate) fn hash_of(text: &str) -> Guid {
    Guid(Md5::digest(text).into())
}
