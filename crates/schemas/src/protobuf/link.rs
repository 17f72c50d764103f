//! Reads files and links them. The linker trusts its input, so everything that would make it panic or run long is refused before.

use std::collections::{BTreeSet, HashMap};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use prost_reflect::DescriptorPool;
use prost_reflect::prost::Message;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{DescriptorProto, EnumDescriptorProto, FileDescriptorProto};

use super::features::{self, Features};
use super::own_forms::check_own_forms;
use super::parse::{self, ParsedFile};
use super::print::in_camel_case;
use super::standard::{self, DESCRIPTORS};
use super::{Protobuf, descriptor, options};
use crate::limits::{Budget, PROTOBUF_STEPS_MAX, check_count, check_name_length};
use crate::{Origin, Result, invalid};

/// The memory that a linked schema keeps: at least, and for each step of its reading.
const POOL_BYTES: usize = 8 << 10;
const STEP_BYTES: usize = 2 << 10;

/// The same for each byte of an import's descriptor, which has neither comments nor options.
const BYTES_PER_LINKED_BYTE: usize = 128;

pub(super) struct Linker {
    pub pool: DescriptorPool,
    /// By file, its public imports.
    exports: HashMap<String, Vec<String>>,
    budget: Budget,
    /// The origin of the schema's own file. Its imports are always stored.
    origin: Origin,
    /// The memory for Protobuf's own files in the pool. They take no steps.
    pub standard_bytes: usize,
    /// The part of the steps' memory that the imports do not keep.
    dropped_bytes: usize,
}

/// A file as it was written, and its forms for the linker.
struct Prepared {
    written: ParsedFile,
    /// With only the options that change its meaning.
    plain: FileDescriptorProto,
    /// With all options, if it has others.
    full: Option<FileDescriptorProto>,
    /// `plain` with its features resolved, unless the linker understands the file's syntax.
    lowered: Option<FileDescriptorProto>,
    added_imports: BTreeSet<String>,
}

impl Linker {
    pub(super) fn new(origin: Origin) -> Linker {
        // The printed text may be longer than the one that was accepted, and other registries have no such limit.
        let steps = PROTOBUF_STEPS_MAX * if origin == Origin::Stored { 4 } else { 1 };
        Linker {
            pool: DescriptorPool::new(),
            exports: HashMap::new(),
            budget: Budget::new(steps, "reading the schema with its references"),
            origin,
            standard_bytes: 0,
            dropped_bytes: 0,
        }
    }

    /// Adds a file whose imports are built in, or in the pool. Nobody asks for its options, so they are left out.
    pub(super) fn add_import(&mut self, name: &str, text: &str) -> Result<()> {
        let steps_before = self.budget.used();
        let file = match as_descriptor(text) {
            Some(bytes) => {
                let source =
                    descriptor::source(&bytes, &DescriptorPool::new(), &mut self.budget)?.0;
                self.prepare(name, &source, Origin::Stored)?
            }
            None => self.prepare(name, text, Origin::Stored)?,
        };
        let counted = (self.budget.used() - steps_before) * STEP_BYTES;
        let kept = file.plain.encoded_len() * BYTES_PER_LINKED_BYTE;
        // Built-in files that it imports are among those steps, and are small.
        self.dropped_bytes = (self.dropped_bytes + counted.saturating_sub(kept))
            .min(self.budget.used() * STEP_BYTES);
        link(&mut self.pool, file.lowered.unwrap_or(file.plain))
    }

    /// Adds the schema's own file.
    pub(super) fn finish(mut self, name: &str, text: &str) -> Result<Protobuf> {
        let file = match as_descriptor(text) {
            Some(bytes) => self.prepare_descriptor(name, &bytes)?,
            None => self.prepare(name, text, self.origin)?,
        };
        // Registries accept options that no import defines, and they change no record. So they are only tried.
        let trial = file.full.map(|full| (full, self.pool.clone()));
        let lowered = file.lowered.map(|lowered| (lowered, self.pool.clone()));
        link(&mut self.pool, file.plain)?;
        check_own_forms(&self.pool)?;
        let with_options = trial
            .filter(|_| has_distinct_extensions(&self.pool))
            .and_then(|(full, pool)| link_options(pool, full));
        let has_linked_options = with_options.is_some();
        let pool = with_options.unwrap_or(self.pool);
        let own_file = |pool: &DescriptorPool| {
            let file = pool.get_file_by_name(name);
            file.ok_or_else(|| invalid("the file cannot be linked"))
        };
        let declared = own_file(&pool)?;
        let (linked, pools) = match lowered {
            Some((lowered, mut pool)) => {
                link(&mut pool, lowered)?;
                (own_file(&pool)?, 2)
            }
            None => (declared.clone(), 1),
        };
        let pool_bytes =
            POOL_BYTES + self.budget.used() * STEP_BYTES - self.dropped_bytes + self.standard_bytes;
        Ok(Protobuf {
            written: file.written,
            added_imports: file.added_imports,
            declared,
            linked,
            has_linked_options,
            weight: pools * pool_bytes,
        })
    }

    fn prepare_descriptor(&mut self, name: &str, bytes: &[u8]) -> Result<Prepared> {
        let (source, has_unknown_options) =
            descriptor::source(bytes, &DescriptorPool::new(), &mut self.budget)?;
        let file = self.prepare(name, &source, self.origin)?;
        if !has_unknown_options {
            return Ok(file);
        }
        // Only the linked file tells the meaning of its own options.
        let mut trial = self.pool.clone();
        link(&mut trial, file.plain.clone())?;
        if !has_distinct_extensions(&trial) {
            return Ok(file);
        }
        let source = descriptor::source(bytes, &trial, &mut self.budget)?.0;
        self.prepare(name, &source, self.origin)
    }

    /// Reads and checks a file, and adds the built-in files that it imports.
    fn prepare(&mut self, name: &str, source: &str, origin: Origin) -> Result<Prepared> {
        self.budget.spend(steps_to_read(source))?;
        let mut written = parse::file(name, source, origin)?;
        self.check_file(&written.file)?;
        let mut full = self.with_all_imports(&written, origin)?;
        let added_imports = if origin == Origin::Stored {
            self.missing_imports(&full)
        } else {
            BTreeSet::new()
        };
        for import in &added_imports {
            self.provide(import)?;
            full.dependency.push(import.clone());
            written.file.dependency.push(import.clone());
        }
        let has_edition = written.edition.is_some();
        let defaults = if has_edition {
            // The linker needs the definitions of the features.
            self.provide(DESCRIPTORS)?;
            Some(Features::EDITIONS)
        } else if needs_lowering(&full, origin) {
            full.syntax = None;
            Some(Features::PROTO3)
        } else {
            None
        };
        let mut plain = full.clone();
        let has_custom_options = options::remove_custom(&mut plain, has_edition, &mut self.budget)?;
        standard::check_copy(&self.pool, &plain)?;
        let lowered = defaults.map(|defaults| {
            let mut lowered = plain.clone();
            features::lower(&mut lowered, defaults).map(|()| lowered)
        });
        Ok(Prepared {
            written,
            plain,
            full: has_custom_options.then_some(full),
            lowered: lowered.transpose()?,
            added_imports,
        })
    }

    /// The linker misses chains of public imports, and takes exponential time for others. So it gets them as plain imports.
    fn with_all_imports(
        &mut self,
        parsed: &ParsedFile,
        origin: Origin,
    ) -> Result<FileDescriptorProto> {
        let written = &parsed.file;
        // Serializers do not register option imports, and other registries have accepted imports without references.
        let is_optional = |name: &str| origin == Origin::Stored || parsed.is_option_import(name);
        let (mut open, mut all) = (written.dependency.clone(), BTreeSet::new());
        open.reverse();
        let mut steps = 0;
        while let Some(import) = open.pop() {
            steps += 1;
            if (self.can_provide(&import) || !is_optional(&import)) && all.insert(import.clone()) {
                self.provide(&import)?;
                open.extend(self.exports.get(&import).into_iter().flatten().cloned());
            }
        }
        self.budget.spend(steps / 8)?;
        let public = written
            .public_dependency
            .iter()
            .filter_map(|at| written.dependency.get(*at as usize));
        self.exports
            .insert(written.name().to_owned(), public.cloned().collect());
        Ok(FileDescriptorProto {
            dependency: all.into_iter().collect(),
            public_dependency: Vec::new(),
            weak_dependency: Vec::new(),
            ..written.clone()
        })
    }

    fn check_file(&mut self, file: &FileDescriptorProto) -> Result<()> {
        self.check_types(file.package(), &file.message_type, &file.enum_type)?;
        let items = file.dependency.len() + file.extension.len();
        self.check_scope("the file", file.package(), items)?;
        for service in &file.service {
            let scope = format!("{}.{}", file.package(), service.name());
            self.check_scope(service.name(), &scope, service.method.len())?;
        }
        Ok(())
    }

    /// The parser has bounded the depth.
    fn check_types(
        &mut self,
        scope: &str,
        messages: &[DescriptorProto],
        enums: &[EnumDescriptorProto],
    ) -> Result<()> {
        for it in enums {
            let (name, ranges) = (
                format!("{scope}.{}", it.name()),
                it.reserved_range.len() + it.reserved_name.len(),
            );
            self.check_scope(it.name(), &name, it.value.len() + ranges)?;
            self.budget.spend(it.value.len() * ranges / 256)?;
        }
        for it in messages {
            let name = format!("{scope}.{}", it.name());
            let ranges =
                it.reserved_range.len() + it.reserved_name.len() + it.extension_range.len();
            self.check_scope(
                it.name(),
                &name,
                it.field.len() + it.extension.len() + ranges,
            )?;
            self.budget.spend(it.field.len() * ranges / 256)?;
            check_map_entry(it)?;
            self.check_types(&name, &it.nested_type, &it.enum_type)?;
        }
        Ok(())
    }

    /// Each item gets a copy of the scope's name, and looks for its type in each part of that.
    fn check_scope(&mut self, what: &str, scope: &str, items: usize) -> Result<()> {
        check_name_length(scope)?;
        check_count(what, items)?;
        self.budget
            .spend((1 + items) * (scope.len() / 128 + scope.matches('.').count() / 8))
    }
}

/// About one step for each statement, and for each item of a list.
pub(super) fn steps_to_read(source: &str) -> usize {
    let marks = source.bytes().filter(|it| b";{[<,".contains(it)).count();
    1 + marks + source.len() / 64
}

/// Source has at least one character that base64 lacks.
pub(super) fn as_descriptor(text: &str) -> Option<Vec<u8>> {
    BASE64_STANDARD.decode(text.trim()).ok()
}

fn link(pool: &mut DescriptorPool, file: FileDescriptorProto) -> Result<()> {
    pool.add_file_descriptor_proto(file).map_err(invalid)
}

/// Each attempt has its own copy of the pool: after a failure, the linker leaves wrong lists of extensions behind.
fn link_options(mut pool: DescriptorPool, mut file: FileDescriptorProto) -> Option<DescriptorPool> {
    options::each_list(&mut file, &mut |it| options::add_non_finite_values(it));
    let mut first = pool.clone();
    if link(&mut first, file.clone()).is_ok() {
        return Some(first);
    }
    drop(first);
    // The printer mends careless options. They must mean the same before and after that.
    options::each_list(&mut file, &mut options::mend);
    link(&mut pool, file).is_ok().then_some(pool)
}

/// Two extensions of a message may have one number. The linker would set an option by its name, and encode it as the other one.
fn has_distinct_extensions(pool: &DescriptorPool) -> bool {
    pool.all_messages().all(|message| {
        let mut numbers = BTreeSet::new();
        message.extensions().all(|it| numbers.insert(it.number()))
    })
}

/// True for a proto3 file that is acceptable, but fails the linker's checks of proto3. The linker rejects field names that differ
/// only in case and underscores, whereas `protoc` rejects only equal default JSON names. A stored file may have those too, and
/// enums that do not begin with 0.
fn needs_lowering(file: &FileDescriptorProto, origin: Origin) -> bool {
    let breaks_rules =
        |key: fn(&str) -> String| breaks_proto3_rules(&file.message_type, &file.enum_type, key);
    file.syntax() == "proto3"
        && breaks_rules(|it| it.replace('_', "").to_lowercase())
        && (origin == Origin::Stored || !breaks_rules(|it| in_camel_case(it, false)))
}

/// True if an enum does not begin with 0, or if the names of two fields of a message have the same `key`.
fn breaks_proto3_rules(
    messages: &[DescriptorProto],
    enums: &[EnumDescriptorProto],
    key: fn(&str) -> String,
) -> bool {
    let has_similar_fields = |message: &DescriptorProto| {
        let mut names = BTreeSet::new();
        !message.field.iter().all(|it| names.insert(key(it.name())))
    };
    let mut first_values = enums.iter().filter_map(|it| it.value.first());
    first_values.any(|it| it.number() != 0)
        || messages.iter().any(|it| {
            has_similar_fields(it) || breaks_proto3_rules(&it.nested_type, &it.enum_type, key)
        })
}

/// Source that was printed from a descriptor spells the entries of its maps out.
fn check_map_entry(message: &DescriptorProto) -> Result<()> {
    let is_valid = matches!(&message.field[..], [key, value]
        if (key.number(), value.number()) == (1, 2)
            && message.field.iter().all(|it| it.label() == Label::Optional && it.r#type() != Type::Group)
            && message.field.iter().all(|it| it.default_value.is_none())
            && key.type_name.is_none()
            && !matches!(key.r#type(), Type::Float | Type::Double | Type::Bytes));
    if options::is_map_entry(message) && !is_valid {
        let rule =
            "needs exactly a key with the number 1 and a value with the number 2, without defaults";
        return Err(invalid(format_args!(
            "{} has the option map_entry, and so {rule}",
            message.name()
        )));
    }
    Ok(())
}
