//! Protobuf. `protox-parse` reads the source, and `prost-reflect` links it and converts its messages. Neither knows editions, so
//! [`parse`] and [`features`] translate those to proto2.
//!
//! The printer works on the parser's descriptor, in which names and options are still as they were written. A descriptor from a
//! client is printed and parsed again, so only that parser's output ever gets linked.

mod builtin;
mod compare;
mod descriptor;
mod edition;
mod features;
mod from_json;
mod imports;
mod indexes;
mod link;
mod names;
mod normalize;
mod options;
mod own_forms;
mod parse;
mod print;
mod standard;
#[cfg(test)]
mod tests;
mod to_json;
mod tokens;
mod values;
mod weigh;

use std::collections::BTreeSet;

use prost_reflect::FileDescriptor;
use prost_reflect::prost::Message;

use self::link::Linker;
use self::parse::ParsedFile;
use crate::limits::PROTOBUF_STEPS_MAX;
use crate::{Import, Origin, Result, short};

/// The name of the schema's own file. Confluent's clients expect it in a descriptor.
const OWN_FILE: &str = "default";

pub(crate) struct Protobuf {
    written: ParsedFile,
    /// The files whose types a stored file uses without importing them.
    added_imports: BTreeSet<String>,
    /// With full names and interpreted options, for the normalized text and the descriptor.
    declared: FileDescriptor,
    /// The same with its features resolved, for comparisons and records.
    linked: FileDescriptor,
    /// False if the file has no custom options, or the linker could not tell the meaning of all.
    has_linked_options: bool,
    weight: usize,
}

impl Protobuf {
    pub(crate) fn parse(text: &str, imports: &[Import<'_>], origin: Origin) -> Result<Protobuf> {
        let mut linker = Linker::new(origin);
        for import in imports {
            // Protobuf's own files cannot be replaced, because the linker relies on them.
            if linker.pool.get_file_by_name(import.name).is_none()
                && !builtin::is_standard(import.name)
            {
                let added = linker.add_import(import.name, import.text);
                added.map_err(|why| {
                    why.within(format_args!("the reference {}", short(import.name)))
                })?;
            }
        }
        let mut name = OWN_FILE.to_owned();
        while linker.pool.get_file_by_name(&name).is_some() {
            name.push('_');
        }
        linker.finish(&name, text)
    }

    /// The bytes of memory that it keeps alive, with its references and the built-in files. It is a rough upper estimate.
    pub(crate) fn weight(&self) -> usize {
        self.weight
    }

    pub(crate) fn text(&self, is_normalized: bool) -> Result<String> {
        if !is_normalized {
            return print::file(&self.written, false);
        }
        let ParsedFile { file, edition } = &self.written;
        // The linker's options have one form, however they were written.
        let resolved = self
            .has_linked_options
            .then(|| descriptor::with_linked_options(file, &self.declared));
        let file = resolved.flatten().unwrap_or_else(|| file.clone());
        let normalized = ParsedFile {
            file: normalize::file(file, self.declared.file_descriptor_proto()),
            edition: edition.clone(),
        };
        print::file(&normalized, true)
    }

    pub(crate) fn serialized(&self) -> Result<String> {
        let pool = self.declared.parent_pool();
        descriptor::serialized(&self.written, &self.declared.encode_to_vec(), |name| {
            pool.get_file_by_name(name).is_some()
        })
    }

    /// The descriptor of a stored file that does not link. Its type names and options are as they were written.
    pub(crate) fn serialized_unlinked(text: &str) -> Result<String> {
        if link::as_descriptor(text).is_some() {
            return Ok(text.trim().to_owned());
        }
        let written = parse::file(OWN_FILE, text, Origin::Stored)?;
        descriptor::serialized(&written, &written.file.encode_to_vec(), |_| true)
    }

    /// The descriptor that clients get for a file that does not link, so that they find the file by it. For a text that is too long
    /// or has a syntax error, its tokens with one space between them.
    pub(crate) fn without_layout(text: &str) -> String {
        if link::steps_to_read(text) <= PROTOBUF_STEPS_MAX
            && let Ok(descriptor) = Protobuf::serialized_unlinked(text)
        {
            return descriptor;
        }
        tokens::tokens(text).flat_map(|it| [it.text, " "]).collect()
    }

    pub(crate) fn uses_without_import(&self, file: &str) -> bool {
        self.added_imports.contains(file)
    }

    pub(crate) fn name(&self) -> Option<String> {
        Some(self.linked.messages().next()?.full_name().to_owned())
    }

    pub(crate) fn top_level_fields(&self) -> Vec<String> {
        let fields = self
            .written
            .file
            .message_type
            .iter()
            .flat_map(|it| &it.field);
        fields.map(|it| it.name().to_owned()).collect()
    }
}
