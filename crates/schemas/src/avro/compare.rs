//! The schema resolution of Avro's specification, with the verdicts of Java's `SchemaCompatibility`.

use std::collections::HashMap;

use indexmap::IndexMap;

use super::{Avro, Field, Kind, Type, TypeId, split};
use crate::findings::{Findings, Roles};
use crate::limits::deeper;
use crate::{Result, short};

impl Avro {
    pub(crate) fn compare(&self, writer: &Avro, findings: &mut Findings<'_>) -> Result<()> {
        if let Some(name) = self.name() {
            findings.enter(split(name).1);
        }
        let mut comparison = Comparison {
            reader: self,
            writer,
            findings,
            verdicts: HashMap::new(),
        };
        comparison.reads(self.root, writer.root, 0).map(drop)
    }
}

struct Comparison<'a, 'f> {
    reader: &'a Avro,
    writer: &'a Avro,
    findings: &'a mut Findings<'f>,
    /// For pairs of named types: whether they fit, and whether that was only a trial. A pair fits while it is being compared.
    verdicts: HashMap<(TypeId, TypeId), (bool, bool)>,
}

impl<'a> Comparison<'a, '_> {
    fn reads(&mut self, ours: TypeId, theirs: TypeId, depth: usize) -> Result<bool> {
        self.findings.budget.spend(1)?;
        let depth = deeper(depth)?;
        let (reader, writer) = (&self.reader.types[ours], &self.writer.types[theirs]);
        Ok(match (&reader.kind, &writer.kind) {
            (_, Kind::Union(branches)) => {
                let mut fits = true;
                for branch in branches {
                    fits &= self.reads(ours, *branch, depth)?;
                }
                fits
            }
            (Kind::Union(branches), _) => self.some_branch_reads(branches, theirs, depth)?,
            (Kind::Array(ours), Kind::Array(theirs)) | (Kind::Map(ours), Kind::Map(theirs)) => {
                self.reads(*ours, *theirs, depth)?
            }
            (Kind::Long, Kind::Int)
            | (Kind::Float, Kind::Int | Kind::Long)
            | (Kind::Double, Kind::Int | Kind::Long | Kind::Float)
            | (Kind::Bytes, Kind::String)
            | (Kind::String, Kind::Bytes) => true,
            (a, b) if a.word() != b.word() => {
                self.findings
                    .differ("TYPE_MISMATCH", "the type", reader.label(), writer.label())
            }
            _ if reader.name.is_none() => true,
            _ => self.named_reads(ours, theirs, depth)?,
        })
    }

    fn some_branch_reads(
        &mut self,
        branches: &[TypeId],
        theirs: TypeId,
        depth: usize,
    ) -> Result<bool> {
        self.findings.budget.spend(branches.len() / 4)?;
        let (types, writer) = (&self.reader.types, &self.writer.types[theirs]);
        let candidates = || {
            branches
                .iter()
                .copied()
                .filter(|it| is_named_alike(&types[*it], writer))
        };
        self.findings.trials += 1;
        let mut fits = false;
        for branch in candidates() {
            fits |= self.reads(branch, theirs, depth)?;
        }
        self.findings.trials -= 1;
        if fits || self.findings.trials > 0 {
            return Ok(fits);
        }
        // The branch of the same kind is the one that was meant, and its faults say more than its absence.
        if let Some(meant) = candidates().find(|it| types[*it].kind.word() == writer.kind.word())
            && !self.reads(meant, theirs, depth)?
        {
            return Ok(false);
        }
        let (
            Roles {
                reader,
                writer: other,
            },
            label,
        ) = (self.findings.roles, writer.label());
        Ok(self.findings.add(
            "MISSING_UNION_BRANCH",
            format_args!("{other} can write {label}, but the union in {reader} lacks it"),
        ))
    }

    fn named_reads(&mut self, ours: TypeId, theirs: TypeId, depth: usize) -> Result<bool> {
        let is_trial = self.findings.trials > 0;
        match self.verdicts.get(&(ours, theirs)) {
            // The reasons are still missing.
            Some((false, true)) if !is_trial => {}
            Some((fits, _)) => return Ok(*fits),
            None => {}
        }
        self.verdicts.insert((ours, theirs), (true, is_trial));
        let (reader, writer) = (&self.reader.types[ours], &self.writer.types[theirs]);
        let mut fits = is_named_alike(reader, writer) || {
            let theirs = format_args!("{} (an alias would connect them)", writer.label());
            self.findings
                .differ("NAME_MISMATCH", "the name", reader.label(), theirs)
        };
        fits &= match (&reader.kind, &writer.kind) {
            (Kind::Record { fields: ours, .. }, Kind::Record { fields: theirs, .. }) => {
                self.fields_read(ours, theirs, depth)?
            }
            (
                Kind::Enum {
                    symbols: ours,
                    default: None,
                },
                Kind::Enum {
                    symbols: theirs, ..
                },
            ) => {
                self.findings.budget.spend(theirs.len())?;
                let Roles { reader, writer } = self.findings.roles;
                theirs.difference(ours).next().is_none_or(|symbol| {
                    let why = format_args!("{writer} has the symbol {symbol}, but {reader} has neither that symbol nor a default");
                    self.findings.add("MISSING_ENUM_SYMBOLS", why)
                })
            }
            (Kind::Fixed(ours), Kind::Fixed(theirs)) if ours != theirs => {
                self.findings
                    .differ("FIXED_SIZE_MISMATCH", "the size", ours, theirs)
            }
            _ => true,
        };
        self.verdicts.insert((ours, theirs), (fits, is_trial));
        Ok(fits)
    }

    fn fields_read(
        &mut self,
        ours: &'a IndexMap<String, Field>,
        theirs: &'a IndexMap<String, Field>,
        depth: usize,
    ) -> Result<bool> {
        let (mut fits, Roles { reader, writer }) = (true, self.findings.roles);
        for (name, field) in ours {
            self.findings.budget.spend(1 + field.aliases.len())?;
            self.findings.enter(name);
            let others = field.aliases.iter().filter(|it| *it != name);
            let mut sources = [name]
                .into_iter()
                .chain(others)
                .filter_map(|it| theirs.get_key_value(it));
            fits &= match (sources.next(), sources.next()) {
                (Some((_, source)), None) => self.reads(field.of, source.of, depth)?,
                (Some((first, _)), Some((second, _))) => {
                    let (first, second) = (short(first), short(second));
                    let why = format_args!(
                        "the field in {reader} would read both {first} and {second} of {writer}: remove an alias"
                    );
                    self.findings.add("AMBIGUOUS_ALIAS", why)
                }
                _ if field.default.is_some() => true,
                _ => {
                    let why =
                        format_args!("the field has no default in {reader}, and {writer} lacks it");
                    self.findings.add("READER_FIELD_MISSING_DEFAULT_VALUE", why)
                }
            };
            self.findings.path.pop();
        }
        Ok(fits)
    }
}

/// Namespaces do not count, except in aliases. Types without a name are alike.
fn is_named_alike(reader: &Type, writer: &Type) -> bool {
    match (&reader.name, &writer.name) {
        (Some(ours), Some(theirs)) => {
            split(&ours.full).1 == split(&theirs.full).1 || ours.aliases.contains(&theirs.full)
        }
        (ours, theirs) => ours.is_none() && theirs.is_none(),
    }
}
