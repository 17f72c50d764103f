//! The comparison of objects and of arrays. An open object allows any value in a property that it does not name. So a reader that
//! adds a property to it refuses data that was valid.

use super::compare::{Comparison, steps};
use super::{ANYTHING, ArrayRules, NOTHING, ObjectRules, ShapeId, UNCHECKED};
use crate::findings::Roles;
use crate::{Result, short};

impl Comparison<'_, '_> {
    pub(super) fn objects(
        &mut self,
        ours: &ObjectRules,
        theirs: &ObjectRules,
        depth: usize,
    ) -> Result<bool> {
        let mut fits = self.counts("Properties", ours.size, theirs.size);
        self.findings.budget.spend(steps(
            ours.properties
                .keys()
                .chain(theirs.properties.keys())
                .chain(ours.implies.keys()),
        ))?;
        let added = ours
            .properties
            .keys()
            .filter(|it| !theirs.properties.contains_key(*it));
        for name in theirs.properties.keys().chain(added) {
            let (read, written) = (self.shape_of(name, ours)?, self.shape_of(name, theirs)?);
            self.findings.enter(name);
            let named = (
                ours.properties.contains_key(name),
                theirs.properties.contains_key(name),
            );
            fits &= self.member("PROPERTY", named, read, written, depth)?;
            self.findings.path.pop();
        }
        fits &= self.required(ours, theirs)?;
        fits &= self.others(
            "ADDITIONAL_PROPERTIES",
            "other properties",
            ours.others,
            theirs.others,
            depth,
        )?;
        self.findings.budget.spend(
            steps(
                ours.by_pattern
                    .iter()
                    .chain(&theirs.by_pattern)
                    .map(|it| &it.0.text),
            ) * (8 + theirs.by_pattern.len() + ours.by_pattern.len())
                / 8,
        )?;
        for (pattern, _) in ours.by_pattern.iter().chain(&theirs.by_pattern) {
            let of = |rules: &ObjectRules| {
                rules
                    .by_pattern
                    .iter()
                    .find(|it| it.0.text == pattern.text)
                    .map_or(rules.others, |it| it.1)
            };
            fits = fits && self.accepts_at(&pattern.text, of(ours), of(theirs), depth)?;
        }
        // Other registries let a schema add `propertyNames`.
        if !matches!(theirs.names, ANYTHING | UNCHECKED) {
            fits &= self.accepts_at("(names)", ours.names, theirs.names, depth)?;
        }
        Ok(fits & self.dependencies(ours, theirs, depth)?)
    }

    /// The shape that an object gives to a property with this name.
    fn shape_of(&mut self, name: &str, rules: &ObjectRules) -> Result<ShapeId> {
        if let Some(shape) = rules.properties.get(name) {
            return Ok(*shape);
        }
        for (pattern, shape) in &rules.by_pattern {
            if pattern.finds(name, self.findings.budget)? == Some(true) {
                return Ok(*shape);
            }
        }
        Ok(rules.others)
    }

    /// A property, or an item of a tuple. `named` says whether the reader and the writer declare it.
    fn member(
        &mut self,
        kind: &str,
        named: (bool, bool),
        ours: ShapeId,
        theirs: ShapeId,
        depth: usize,
    ) -> Result<bool> {
        if named == (true, true) {
            return self.accepts(ours, theirs, depth);
        }
        if self.would_accept(ours, theirs, depth)? {
            return Ok(true);
        }
        let Roles { reader, writer } = self.findings.roles;
        let (code, why) = match named {
            (true, _) if matches!(theirs, ANYTHING | UNCHECKED) => {
                let closed = if kind == "PROPERTY" {
                    " Properties can be added to schemas that have \"additionalProperties\": false."
                } else {
                    ""
                };
                (
                    "ADDED_TO_OPEN",
                    format!(
                        "{reader} restricts it, but {writer} does not define it, and so allows any value.{closed}"
                    ),
                )
            }
            (true, _) => (
                "ADDED_NOT_COVERED_BY_PARTIALLY_OPEN",
                format!(
                    "{reader} defines it more strictly than {writer}, which treats it as an additional property or item"
                ),
            ),
            _ if ours == NOTHING => (
                "REMOVED_FROM_CLOSED",
                format!(
                    "{writer} has it, but {reader} neither defines it nor allows additional properties or items"
                ),
            ),
            _ => (
                "REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN",
                format!(
                    "{writer} allows more values for it than {reader}, which treats it as an additional property or item"
                ),
            ),
        };
        Ok(self.findings.add(
            &format!("{kind}_{code}_CONTENT_MODEL"),
            why.trim_end_matches('.'),
        ))
    }

    /// Like Confluent's registry, this looks only at the properties that the reader declares.
    fn required(&mut self, ours: &ObjectRules, theirs: &ObjectRules) -> Result<bool> {
        self.findings.budget.spend(steps(&ours.required))?;
        let (mut fits, Roles { reader, writer }) = (true, self.findings.roles);
        for name in ours
            .required
            .difference(&theirs.required)
            .filter(|it| ours.properties.contains_key(*it) && !ours.with_default.contains(*it))
        {
            let is_new = !theirs.properties.contains_key(name);
            let code = if is_new {
                "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL"
            } else {
                "REQUIRED_ATTRIBUTE_ADDED"
            };
            self.findings.enter(name);
            fits = self.findings.add(
                code,
                format_args!("{reader} requires it without a default, but {writer} does not"),
            );
            self.findings.path.pop();
        }
        Ok(fits)
    }

    /// The properties or items that neither schema declares.
    fn others(
        &mut self,
        kind: &str,
        what: &str,
        ours: ShapeId,
        theirs: ShapeId,
        depth: usize,
    ) -> Result<bool> {
        let Roles { reader, writer } = self.findings.roles;
        Ok(match (ours, theirs) {
            (ANYTHING | UNCHECKED, _) | (_, NOTHING) => true,
            (NOTHING, _) => self.findings.add(
                &format!("{kind}_REMOVED"),
                format_args!("{writer} allows {what}, but {reader} does not"),
            ),
            (_, ANYTHING | UNCHECKED) => self.findings.add(
                &format!("{kind}_NARROWED"),
                format_args!("{reader} restricts {what}, but {writer} does not"),
            ),
            _ => self.accepts_at("*", ours, theirs, depth)?,
        })
    }

    fn dependencies(
        &mut self,
        ours: &ObjectRules,
        theirs: &ObjectRules,
        depth: usize,
    ) -> Result<bool> {
        let (mut fits, Roles { reader, writer }) = (true, self.findings.roles);
        for (name, needed) in &ours.needs {
            self.findings.budget.spend(steps([name]) + steps(needed))?;
            let given = theirs.needs.get(name);
            if let Some(missing) = needed
                .iter()
                .find(|it| !given.is_some_and(|given| given.contains(*it)))
            {
                let code = if given.is_some() {
                    "DEPENDENCY_ARRAY_EXTENDED"
                } else {
                    "DEPENDENCY_ARRAY_ADDED"
                };
                let (name, missing) = (short(name), short(missing));
                fits = self.findings.add(
                    code,
                    format_args!("{name} requires {missing} in {reader}, but not in {writer}"),
                );
            }
        }
        for (name, shape) in &ours.implies {
            fits &= match theirs.implies.get(name) {
                Some(given) => self.accepts(*shape, *given, depth)?,
                None => self.findings.add(
                    "DEPENDENCY_SCHEMA_ADDED",
                    format_args!(
                        "{} has a dependent schema in {reader}, but not in {writer}",
                        short(name)
                    ),
                ),
            };
        }
        Ok(fits)
    }

    pub(super) fn arrays(
        &mut self,
        ours: &ArrayRules,
        theirs: &ArrayRules,
        depth: usize,
    ) -> Result<bool> {
        let (mut fits, Roles { reader, writer }) = (
            self.counts("Items", ours.length, theirs.length),
            self.findings.roles,
        );
        if ours.is_unique && !theirs.is_unique {
            fits = self.findings.add(
                "UNIQUE_ITEMS_ADDED",
                format_args!("{reader} requires unique items, but {writer} does not"),
            );
        }
        for at in 0..ours.first.len().max(theirs.first.len()) {
            let (read, written) = (ours.first.get(at), theirs.first.get(at));
            self.findings.enter(&at.to_string());
            fits &= self.member(
                "ITEM",
                (read.is_some(), written.is_some()),
                *read.unwrap_or(&ours.rest),
                *written.unwrap_or(&theirs.rest),
                depth,
            )?;
            self.findings.path.pop();
        }
        let what = if ours.first.is_empty() {
            "items"
        } else {
            "further items"
        };
        fits &= self.others("ADDITIONAL_ITEMS", what, ours.rest, theirs.rest, depth)?;
        fits &= self.others(
            "ADDITIONAL_ITEMS",
            "further items",
            ours.idle,
            theirs.idle,
            depth,
        )?;
        Ok(fits
            & match (ours.contains, theirs.contains) {
                (None, _) => true,
                (Some(ours), Some(theirs)) => {
                    self.counts("Contains", ours.1, theirs.1)
                        & self.accepts_at("(contains)", ours.0, theirs.0, depth)?
                }
                (Some(_), None) => self.findings.add(
                    "CONTAINS_ADDED",
                    format_args!("{reader} has \"contains\", but {writer} does not"),
                ),
            })
    }
}
