//! A stored schema with all that it refers to. Gathering needs the state; parsing takes longer, and does not.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Mutex};

use ringlog_io::io::memory;

use crate::base::lock;
use crate::content::{Content, Reference};
use crate::job::{InputText, SchemaInput};
use crate::limits::{PARSED_BYTES_MAX, PARSED_MEMORY_SHARE, REFERENCES_MAX};
use crate::sandbox::{Client, Compiled, Expiry, Lane, RECORDS, compile};
use crate::schemas::limits::SCHEMA_BYTES_MAX;
use crate::schemas::{Error, Origin, Result, Schema, SchemaType, short};
use crate::state::State;
use crate::{fault, names};

/// The schemas that references lead to, each by its name, and before those that need it.
#[derive(Default)]
pub(crate) struct Imports {
    all: Vec<(String, Arc<Content>)>,
    /// The references that were followed. Many can lead to one schema.
    followed: usize,
}

impl Imports {
    pub(crate) fn gather(
        state: &State,
        context: &str,
        references: &[Reference],
    ) -> Result<Imports> {
        let (mut found, mut seen, mut followed) = (Vec::new(), BTreeSet::new(), 0);
        let mut name_bytes = 0;
        // Each schema is on the stack twice: first to add its own references, and then to be taken.
        let mut open = Vec::from_iter(references.iter().rev().map(|it| (it, context, None)));
        while let Some((reference, context, content)) = open.pop() {
            if let Some(content) = content {
                found.push((reference.name.clone(), content));
                continue;
            }
            followed += 1;
            let subject = names::within(context, &reference.subject);
            let Some(version) = state.referenced(&subject, reference.version) else {
                let (name, subject, version) =
                    (short(&reference.name), short(&subject), reference.version);
                return Err(Error::Invalid(format!(
                    "the reference {name} points to version {version} of {subject}, which does not exist"
                )));
            };
            if !seen.insert((&reference.name, subject, reference.version)) {
                continue;
            }
            if seen.len() > REFERENCES_MAX {
                return Err(Error::TooLarge(format!(
                    "it needs more than {REFERENCES_MAX} other schemas"
                )));
            }
            // Jobs hold copies of the names.
            name_bytes += reference.name.len();
            if name_bytes > SCHEMA_BYTES_MAX {
                return Err(Error::TooLarge(format!(
                    "the names of its references have more than {SCHEMA_BYTES_MAX} bytes"
                )));
            }
            let context = if reference.subject.starts_with(":.") {
                names::split(&reference.subject).0
            } else {
                context
            };
            open.push((reference, context, Some(version.content.clone())));
            open.extend(
                version
                    .content
                    .references
                    .iter()
                    .rev()
                    .map(|it| (it, context, None)),
            );
        }
        Ok(Imports {
            all: found,
            followed,
        })
    }

    pub(crate) fn input(
        &self,
        kind: SchemaType,
        text: InputText,
        origin: Origin,
    ) -> Result<SchemaInput> {
        if let Some((name, other)) = self.all.iter().find(|it| it.1.kind() != Some(kind)) {
            return Err(Error::Invalid(format!(
                "the reference {} has the type {}, not {}",
                short(name),
                other.type_name,
                kind.name()
            )));
        }
        let imported_bytes = self.all.iter().map(|it| it.1.text.len_bytes()).sum();
        Schema::check_size(text.as_str(), imported_bytes)?;
        let imports = self
            .all
            .iter()
            .map(|(name, it)| (name.clone(), InputText::Stored(it.clone())))
            .collect();
        Ok(SchemaInput {
            kind,
            text,
            imports,
            origin,
        })
    }
}

pub struct Sources {
    content: Arc<Content>,
    imports: Imports,
}

impl Sources {
    pub fn gather(state: &State, subject: &str, content: &Arc<Content>) -> Result<Sources> {
        Ok(Sources {
            content: content.clone(),
            imports: Imports::gather(state, names::split(subject).0, &content.references)?,
        })
    }

    /// For a schema whose references lead nowhere.
    pub(crate) fn without_imports(content: &Arc<Content>) -> Sources {
        Sources {
            content: content.clone(),
            imports: Imports::default(),
        }
    }

    /// Blocks until a child process has tried it.
    pub fn parse(&self) -> Result<Schema> {
        let input = self.input()?;
        let compiled = RECORDS.run_blocking(Lane::General(Client::Broker), move |worker| {
            compile(worker, &input)
        });
        compiled.map_err(|it| Error::Invalid(it.message))?.schema
    }

    pub(crate) fn input(&self) -> Result<SchemaInput> {
        let unknown = || {
            Error::Invalid(format!(
                "this registry cannot read schemas of the type {}",
                short(&self.content.type_name)
            ))
        };
        self.imports.input(
            self.content.kind().ok_or_else(unknown)?,
            InputText::Stored(self.content.clone()),
            Origin::Stored,
        )
    }

    pub(crate) fn len_bytes(&self) -> usize {
        self.imports
            .all
            .iter()
            .map(|it| it.0.len() + it.1.text.len_bytes())
            .sum::<usize>()
            + self.content.text.len_bytes()
    }

    /// The steps of a comparison that the parsing counts as.
    pub(crate) fn cost(&self) -> usize {
        let is_slow = self.content.kind() == Some(SchemaType::Protobuf);
        self.len_bytes() / if is_slow { 1 } else { 4 } + 4 * self.imports.followed
    }
}

/// The parsed schemas of recent records. When it is full, arbitrary ones make room.
#[derive(Default)]
pub struct Parsed(Arc<Mutex<(ByAddress, usize)>>);

/// Each entry holds its content, so that no other one gets that address, and has its weight.
type ByAddress = HashMap<usize, (Arc<Content>, Result<Arc<Schema>>, usize, Option<Expiry>)>;

impl Parsed {
    /// `gather` is called only if the schema is not parsed yet.
    pub fn get(
        &self,
        content: &Arc<Content>,
        gather: impl FnOnce() -> Result<Sources>,
    ) -> Result<Arc<Schema>> {
        self.try_get(content, gather)
            .map_err(|it| Error::Invalid(it.message))?
    }

    /// The outer error is temporary, and is not cached.
    pub(crate) fn try_get(
        &self,
        content: &Arc<Content>,
        gather: impl FnOnce() -> Result<Sources>,
    ) -> fault::Result<Result<Arc<Schema>>> {
        if let Some(parsed) = self.cached(content) {
            return Ok(parsed);
        }
        let input = match gather().and_then(|it| it.input()) {
            Ok(input) => input,
            Err(why) => return Ok(Err(why)),
        };
        let (cache, content) = (Parsed(self.0.clone()), content.clone());
        // A task that was ahead in the queue may have compiled the same schema.
        RECORDS.run_blocking(Lane::General(Client::Broker), move |worker| {
            match cache.cached(&content) {
                Some(parsed) => Ok(parsed),
                None => Ok(cache.insert(content, compile(worker, &input)?)),
            }
        })
    }

    fn cached(&self, content: &Arc<Content>) -> Option<Result<Arc<Schema>>> {
        let cache = lock(&self.0);
        let (_, parsed, _, expiry) = cache.0.get(&Arc::as_ptr(content).addr())?;
        expiry.is_none_or(Expiry::is_ahead).then(|| parsed.clone())
    }

    fn insert(&self, content: Arc<Content>, compiled: Compiled) -> Result<Arc<Schema>> {
        /// Even a tiny schema takes some memory.
        const BASE_BYTES: usize = 256;
        let (key, parsed) = (Arc::as_ptr(&content).addr(), compiled.schema.map(Arc::new));
        let len = BASE_BYTES + content.text.len_bytes() + compiled.weight;
        let mut cache = lock(&self.0);
        let (all, weight) = &mut *cache;
        let mut dropped = Vec::from_iter(all.remove(&key));
        *weight = *weight + len - dropped.first().map_or(0, |it| it.2);
        let mut others = all.extract_if(|_, _| true);
        while *weight > memory::cache_bytes(PARSED_MEMORY_SHARE, PARSED_BYTES_MAX)
            && let Some((_, other)) = others.next()
        {
            *weight -= other.2;
            dropped.push(other);
        }
        drop(others);
        all.insert(key, (content, parsed.clone(), len, compiled.expiry));
        drop((cache, dropped));
        parsed
    }
}
