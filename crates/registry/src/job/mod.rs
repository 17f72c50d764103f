//! All parsing, printing and comparing of schemas, as data. A [`Job`] has its whole input, so another process can run it.

mod results;

use std::hash::{Hash, Hasher};
use std::sync::Arc;

use ring::digest::{Context, SHA256};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::value::{RawValue, to_raw_value};

use crate::content::{Content, hash_of};
use crate::limits::JOB_OUTPUT_BYTES_MAX;
use crate::schemas::limits::FINDINGS_MAX;
use crate::schemas::{Budget, Error, Import, Origin, Result, Roles, Schema, SchemaType};
pub(crate) use results::{JobResults, ResultCache, decode};

/// The result of a job, as JSON.
pub(crate) type JobOutput = Result<Box<RawValue>>;

/// The SHA-256 of a job. Users choose the input, so collisions must be infeasible.
pub(crate) type JobKey = [u8; 32];

#[derive(Hash, Serialize, Deserialize)]
pub(crate) enum Job {
    /// Returns the [`PrintedSchema`] of a request's schema.
    Print {
        schema: SchemaInput,
        is_normalized: bool,
        hashes_normalized: bool,
        /// Also tries to read the printed text again.
        may_be_stored: bool,
    },
    /// Returns the hashes of the plain and of the normalized text. Both are the fingerprint if the schema cannot be printed. An error
    /// means that the child died.
    Reprint(SchemaInput),
    /// Returns the hash of [`SchemaType::without_layout`].
    Fingerprint(SchemaType, InputText),
    /// Returns [`Schema::in_format`].
    Convert(SchemaInput, String),
    /// Returns [`Schema::name`].
    Name(SchemaInput),
    /// Returns the objections.
    Compare(Comparison),
    /// Builds everything that records need, and returns a `Result<()>`. An outer error means that the child died.
    Compile(SchemaInput),
}

#[derive(Serialize, Deserialize)]
pub(crate) struct PrintedSchema {
    pub text: String,
    pub hash: [u8; 16],
    pub top_level_fields: Vec<String>,
    /// The reason why `text` must not be stored.
    pub read_back_error: Option<Error>,
}

impl Job {
    pub(crate) fn key(&self) -> JobKey {
        sha256(self)
    }

    /// Runs it in this process, without limits.
    pub(crate) fn run(&self) -> JobOutput {
        match self {
            Job::Print {
                schema,
                is_normalized,
                hashes_normalized,
                may_be_stored,
            } => {
                let mut printed = schema.print(*is_normalized, *hashes_normalized)?;
                if *may_be_stored {
                    printed.read_back_error = schema.read_back(&printed.text).err();
                }
                encode(&printed)
            }
            Job::Reprint(schema) => {
                let parsed = schema.parse().ok();
                let hash =
                    |is_normalized| Some(hash_of(&parsed.as_ref()?.text(is_normalized).ok()?).0);
                let plain = hash(false).unwrap_or_else(|| fingerprint(schema.kind, &schema.text));
                encode(&[plain, hash(true).unwrap_or(plain)])
            }
            Job::Fingerprint(kind, text) => encode(&fingerprint(*kind, text)),
            Job::Convert(schema, format) => encode(&schema.convert(format)?),
            Job::Name(schema) => encode(&schema.parse()?.name()),
            Job::Compare(comparison) => encode(&comparison.run()?),
            Job::Compile(schema) => encode(&schema.parse().map(drop)),
        }
    }
}

fn fingerprint(kind: SchemaType, text: &InputText) -> [u8; 16] {
    hash_of(&kind.without_layout(text.as_str())).0
}

fn encode(value: &impl Serialize) -> JobOutput {
    let json = to_raw_value(value).ok();
    json.filter(|it| it.get().len() <= JOB_OUTPUT_BYTES_MAX)
        .ok_or_else(|| {
            Error::TooLarge(format!(
                "its printed form has more than {JOB_OUTPUT_BYTES_MAX} bytes"
            ))
        })
}

#[derive(Hash, Serialize, Deserialize)]
pub(crate) struct Comparison {
    pub new: SchemaInput,
    /// Each version's number, and its schema with the steps that parsing it costs. An error counts only if the comparison gets there.
    pub versions: Vec<(i32, Result<(SchemaInput, usize)>)>,
    pub is_backward: bool,
    pub is_forward: bool,
    /// The objections so far.
    pub objections: Vec<String>,
}

impl Comparison {
    fn run(&self) -> Result<Vec<String>> {
        let (new, mut budget) = (self.new.parse()?, Budget::for_comparisons());
        let mut objections = self.objections.clone();
        for (number, old) in &self.versions {
            let (old_name, new_name) = (&format!("version {number}"), "the new schema");
            let compared = old.clone().and_then(|(old, cost)| {
                budget.spend(cost)?;
                let old = self.parse_earlier(&old, &mut budget)?;
                if self.is_backward {
                    let roles = Roles {
                        reader: new_name,
                        writer: old_name,
                    };
                    objections.extend(new.misreads(&old, roles, &mut budget)?);
                }
                if self.is_forward {
                    let roles = Roles {
                        reader: old_name,
                        writer: new_name,
                    };
                    objections.extend(old.misreads(&new, roles, &mut budget)?);
                }
                Ok(())
            });
            compared.map_err(|why| match why {
                Error::Invalid(why) => Error::Invalid(format!(
                    "{old_name} cannot be compared: {why}. To register without a comparison, set the subject's compatibility to NONE"
                )),
                too_large => too_large,
            })?;
            if objections.len() >= FINDINGS_MAX {
                break;
            }
        }
        Ok(objections)
    }

    /// Other registries have stored Protobuf files without references for their imports. Such a version says nothing about the
    /// content of those imports, so it borrows them from the new schema. Its own references take precedence.
    fn parse_earlier(&self, old: &SchemaInput, budget: &mut Budget) -> Result<Schema> {
        let may_borrow =
            [old.kind, self.new.kind] == [SchemaType::Protobuf; 2] && !self.new.imports.is_empty();
        match old.parse() {
            Err(why @ Error::Invalid(_)) if may_borrow => {
                let mut completed = old.clone();
                completed.imports.extend_from_slice(&self.new.imports);
                let imported = completed.imports.iter().map(|it| it.1.as_str().len());
                budget.spend(old.text.as_str().len() + imported.sum::<usize>())?;
                // A file that the version does not import may define another type with the same name.
                let is_guessed = |schema: &Schema| {
                    self.new.imports.iter().any(|(name, _)| {
                        schema.uses_without_import(name)
                            && old.imports.iter().all(|own| own.0 != *name)
                    })
                };
                let schema = completed.parse().ok();
                schema.filter(|it| !is_guessed(it)).ok_or(why)
            }
            parsed => parsed,
        }
    }
}

/// The arguments of [`Schema::parse`].
#[derive(Clone, Hash, Serialize, Deserialize)]
pub(crate) struct SchemaInput {
    pub kind: SchemaType,
    pub text: InputText,
    pub imports: Vec<(String, InputText)>,
    pub origin: Origin,
}

impl SchemaInput {
    /// Parses it in this process, without limits.
    pub(crate) fn parse(&self) -> Result<Schema> {
        let imports = self.imports.iter().map(|(name, text)| Import {
            name,
            text: text.as_str(),
        });
        Schema::parse(
            self.kind,
            self.text.as_str(),
            &Vec::from_iter(imports),
            self.origin,
        )
    }

    fn print(&self, is_normalized: bool, hashes_normalized: bool) -> Result<PrintedSchema> {
        let schema = self.parse()?;
        let text = schema.text(is_normalized)?;
        let hash = if hashes_normalized == is_normalized {
            hash_of(&text)
        } else {
            hash_of(&schema.text(hashes_normalized)?)
        };
        Ok(PrintedSchema {
            text,
            hash: hash.0,
            top_level_fields: schema.top_level_fields(),
            read_back_error: None,
        })
    }

    /// Does what later requests will do with the printed text. Printing can make a schema larger and deeper than the limits allow.
    fn read_back(&self, printed: &str) -> Result<()> {
        let stored = SchemaInput {
            text: InputText::Sent(printed.into()),
            origin: Origin::Stored,
            ..self.clone()
        };
        let result = stored.parse().and_then(|it| it.in_format("serialized"));
        result.map(drop).map_err(|why| {
            let context = "the registry could not read its stored form again";
            match why {
                Error::Invalid(why) => Error::Invalid(format!("{context}: {why}")),
                Error::TooLarge(why) => Error::TooLarge(format!("{context}: {why}")),
            }
        })
    }

    fn convert(&self, format: &str) -> Result<Option<String>> {
        match self.parse() {
            Ok(schema) => schema.in_format(format),
            Err(why @ Error::Invalid(_)) if self.kind == SchemaType::Protobuf => {
                let unlinked = Schema::serialized_unlinked(self.text.as_str());
                unlinked.map(Some).map_err(|_| why)
            }
            Err(why) => Err(why),
        }
    }
}

/// Jobs are built while the state is locked, so a stored text is not copied, and is hashed only once.
#[derive(Clone)]
pub(crate) enum InputText {
    Stored(Arc<Content>),
    Sent(Arc<str>),
}

impl InputText {
    pub(crate) fn as_str(&self) -> &str {
        match self {
            InputText::Stored(content) => &content.text,
            InputText::Sent(text) => text,
        }
    }
}

impl Hash for InputText {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let digest = || sha256(self.as_str());
        match self {
            InputText::Stored(content) => content
                .text_digest
                .get_or_init(|| Box::new(digest()))
                .hash(hasher),
            InputText::Sent(_) => digest().hash(hasher),
        }
    }
}

impl Serialize for InputText {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}

impl<'de> Deserialize<'de> for InputText {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<InputText, D::Error> {
        String::deserialize(deserializer).map(|it| InputText::Sent(it.into()))
    }
}

fn sha256(value: impl Hash) -> [u8; 32] {
    struct Sha256(Context);
    impl Hasher for Sha256 {
        fn write(&mut self, bytes: &[u8]) {
            self.0.update(bytes);
        }

        fn finish(&self) -> u64 {
            unreachable!("only the whole digest is used")
        }
    }
    let mut hasher = Sha256(Context::new(&SHA256));
    value.hash(&mut hasher);
    hasher
        .0
        .finish()
        .as_ref()
        .try_into()
        .expect("SHA-256 has 32 bytes")
}
