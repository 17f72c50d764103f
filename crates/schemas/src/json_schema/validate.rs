//! Checks a value, with three-valued logic: it is valid, invalid, or its validity is unknown. Only an invalid value is rejected.
//!
//! Some keywords are not checked, such as `format` and patterns that need backtracking. To let them pass would not be enough, because
//! `not`, `oneOf`, `if` and `maxContains` can turn a pass into a rejection.

use std::collections::BTreeSet;
use std::fmt::Arguments;

use super::bound::{Bound, Number, decimal};
use super::pattern::Pattern;
use super::{
    ANYTHING, ArrayRules, Combination, Counts, Coverage, JsonSchema, NumberRules, ObjectRules,
    Rules, Shape, ShapeId, identity, is_multiple, text_of,
};
use crate::json::{Json, Object};
use crate::limits::{Budget, VALIDATION_DEPTH_MAX};
use crate::{Error, Result, invalid, short};

impl JsonSchema {
    pub(crate) fn check(&self, bytes: &[u8], budget: &mut Budget) -> Result<()> {
        let value = Json::parse(&text_of(bytes)?)?;
        // Parsing is work too, also where the schema looks at nothing.
        budget.spend(value.weight() / 256)?;
        self.validate(&value, budget)
    }

    pub(crate) fn validate(&self, value: &Json, budget: &mut Budget) -> Result<()> {
        self.validate_as(self.root, value, budget)
    }

    pub(super) fn validate_as(&self, id: ShapeId, value: &Json, budget: &mut Budget) -> Result<()> {
        let mut validator = Validator {
            schema: self,
            budget,
        };
        validator.any(id, value, 0).map(drop)
    }
}

/// The result for a value that is not known to be invalid. An invalid value is an [`Error::Invalid`], which has the reason.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Pass {
    Valid,
    Unknown,
}

impl Pass {
    fn valid_if(is_certain: bool) -> Pass {
        if is_certain {
            Pass::Valid
        } else {
            Pass::Unknown
        }
    }

    fn and(self, other: Pass) -> Pass {
        Pass::valid_if(self == Pass::Valid && other == Pass::Valid)
    }
}

/// Counts the alternatives that fit a value, or the items that fit a shape.
#[derive(Default)]
struct Matches {
    certain: usize,
    /// Includes the certain matches.
    possible: usize,
}

impl Matches {
    fn add(&mut self, result: Option<Pass>) {
        self.certain += usize::from(result == Some(Pass::Valid));
        self.possible += usize::from(result.is_some());
    }
}

struct Validator<'a> {
    schema: &'a JsonSchema,
    budget: &'a mut Budget,
}

fn demand(holds: bool, why: Arguments<'_>) -> Result<()> {
    if holds { Ok(()) } else { Err(invalid(why)) }
}

fn demand_count(count: usize, allowed: Counts, what: &str) -> Result<()> {
    demand(
        count >= allowed.min,
        format_args!("it has {count} {what}, but needs at least {}", allowed.min),
    )?;
    demand(
        count <= allowed.max,
        format_args!(
            "it has {count} {what}, but may have at most {}",
            allowed.max
        ),
    )
}

fn misfit(value: &Json, why: &str) -> Result<Pass> {
    Err(invalid(format_args!("{} {why}", value.brief())))
}

impl Validator<'_> {
    fn any(&mut self, id: ShapeId, value: &Json, depth: usize) -> Result<Pass> {
        self.budget.spend(1)?;
        if depth >= VALIDATION_DEPTH_MAX {
            return Err(Error::TooLarge(format!(
                "its schema is nested more than {VALIDATION_DEPTH_MAX} levels deep"
            )));
        }
        match self.schema.coverage[id] {
            Coverage::Full => self.shape(id, value, depth + 1),
            Coverage::Partial => self.shape(id, value, depth + 1).map(|_| Pass::Unknown),
            Coverage::Absent => Ok(Pass::Unknown),
        }
    }

    fn shape(&mut self, id: ShapeId, value: &Json, depth: usize) -> Result<Pass> {
        match &self.schema.shapes[id] {
            Shape::Anything => Ok(Pass::Valid),
            Shape::Nothing => Err(invalid("the schema allows no value here")),
            Shape::Reference(target) => self.any(*target, value, depth),
            Shape::Typed { is_required, rules } => match self.typed(rules, value, depth) {
                None if *is_required => {
                    misfit(value, &format!("is not of the type {}", rules.type_name()))
                }
                checked => checked.unwrap_or(Ok(Pass::Valid)),
            },
            Shape::OneOfValues(values) if values.contains(&self.identity(value)?) => {
                Ok(Pass::Valid)
            }
            Shape::OneOfValues(_) => misfit(value, "is not one of the allowed values"),
            Shape::Not(shape) => match self.fits(*shape, value, depth)? {
                Some(Pass::Valid) => misfit(value, "matches the schema in \"not\""),
                Some(Pass::Unknown) => Ok(Pass::Unknown),
                None => Ok(Pass::Valid),
            },
            Shape::Conditional(shapes) => self.conditional(*shapes, value, depth),
            Shape::Combined(Combination::All, parts) => {
                let mut pass = Pass::Valid;
                for part in parts {
                    pass = pass.and(self.any(*part, value, depth)?);
                }
                Ok(pass)
            }
            Shape::Combined(how, branches) => self.alternatives(id, *how, branches, value, depth),
        }
    }

    /// `None` if the value is invalid.
    fn fits(&mut self, id: ShapeId, value: &Json, depth: usize) -> Result<Option<Pass>> {
        match self.any(id, value, depth) {
            Err(limit @ Error::TooLarge(_)) => Err(limit),
            checked => Ok(checked.ok()),
        }
    }

    fn conditional(
        &mut self,
        [test, then, otherwise]: [ShapeId; 3],
        value: &Json,
        depth: usize,
    ) -> Result<Pass> {
        match self.fits(test, value, depth)? {
            Some(Pass::Valid) => self.any(then, value, depth),
            None => self.any(otherwise, value, depth),
            // The result is certain only if both branches agree.
            Some(Pass::Unknown) => match self.fits(then, value, depth)? {
                None => self.any(otherwise, value, depth).map(|_| Pass::Unknown),
                Some(pass) => {
                    let other = self.fits(otherwise, value, depth)?;
                    Ok(pass.and(other.unwrap_or(Pass::Unknown)))
                }
            },
        }
    }

    fn alternatives(
        &mut self,
        id: ShapeId,
        how: Combination,
        branches: &[ShapeId],
        value: &Json,
        depth: usize,
    ) -> Result<Pass> {
        let candidates = match self.schema.choices.get(&id) {
            Some(choices) => choices.for_value(&self.identity(value)?),
            None => [branches, &[]],
        };
        let mut matches = Matches::default();
        for branch in candidates.into_iter().flatten() {
            let result = self.fits(*branch, value, depth)?;
            // A later branch could make an unknown result certain, but to try all of them could exceed the budget.
            if let (Combination::Any, Some(pass)) = (how, result) {
                return Ok(pass);
            }
            matches.add(result);
            if matches.certain > 1 {
                return misfit(value, "matches more than one schema of \"oneOf\"");
            }
        }
        match matches.possible {
            0 => misfit(value, "matches none of the alternatives"),
            possible => Ok(Pass::valid_if(possible == 1 && matches.certain == 1)),
        }
    }

    fn identity(&mut self, value: &Json) -> Result<String> {
        let text = identity(value);
        self.budget.spend(text.len() / 8).map(|()| text)
    }

    /// `None` if the value has another type.
    fn typed(&mut self, rules: &Rules, value: &Json, depth: usize) -> Option<Result<Pass>> {
        Some(match (rules, value) {
            (Rules::Null, Json::Null) | (Rules::Boolean, Json::Bool(_)) => Ok(Pass::Valid),
            (Rules::String { length, pattern }, Json::String(text)) => {
                self.string(*length, pattern.as_deref(), value, text)
            }
            (Rules::Number(rules), Json::Number(text)) => return number(rules, value, text),
            (Rules::Array(rules), Json::Array(items)) => self.array(rules, items, depth),
            (Rules::Object(rules), Json::Object(object)) => {
                self.object(rules, value, object, depth)
            }
            _ => return None,
        })
    }

    fn string(
        &mut self,
        length: Counts,
        pattern: Option<&Pattern>,
        value: &Json,
        text: &str,
    ) -> Result<Pass> {
        self.budget.spend(text.len() / 256)?;
        demand_count(text.chars().count(), length, "characters")?;
        let Some(pattern) = pattern else {
            return Ok(Pass::Valid);
        };
        match pattern.finds(text, self.budget)? {
            Some(false) => misfit(value, &format!("does not match {}", short(&pattern.text))),
            found => Ok(Pass::valid_if(found.is_some())),
        }
    }

    fn array(&mut self, rules: &ArrayRules, items: &[Json], depth: usize) -> Result<Pass> {
        demand_count(items.len(), rules.length, "items")?;
        let (mut seen, mut contained, mut pass) =
            (BTreeSet::new(), Matches::default(), Pass::Valid);
        for (at, item) in items.iter().enumerate() {
            let shape = rules.first.get(at).unwrap_or(&rules.rest);
            let checked = self.any(*shape, item, depth);
            pass = pass.and(checked.map_err(|why| why.within(format_args!("item {at}")))?);
            demand(
                !rules.is_unique || seen.insert(self.identity(item)?),
                format_args!("item {at} repeats an earlier one"),
            )?;
            if let Some((shape, _)) = rules.contains {
                contained.add(self.fits(shape, item, depth)?);
            }
        }
        let Some((_, allowed)) = rules.contains else {
            return Ok(pass);
        };
        let Matches { certain, possible } = contained;
        let most_favorable = allowed.min.clamp(certain, possible);
        demand_count(most_favorable, allowed, "items that match \"contains\"")?;
        Ok(pass.and(Pass::valid_if(
            certain >= allowed.min && possible <= allowed.max,
        )))
    }

    fn object(
        &mut self,
        rules: &ObjectRules,
        whole: &Json,
        object: &Object,
        depth: usize,
    ) -> Result<Pass> {
        demand_count(object.len(), rules.size, "properties")?;
        self.demand_all(rules.required.iter(), object)?;
        let mut pass = Pass::Valid;
        for (name, value) in object {
            self.budget.spend(name.len() / 64)?;
            let checked = self.property(rules, name, value, depth);
            pass = pass.and(checked.map_err(|why| why.within(short(name)))?);
            self.demand_all(rules.needs.get(name).into_iter().flatten(), object)?;
            if let Some(implied) = rules.implies.get(name) {
                pass = pass.and(self.any(*implied, whole, depth)?);
            }
        }
        Ok(pass)
    }

    fn demand_all<'n>(
        &mut self,
        mut names: impl Iterator<Item = &'n String>,
        object: &Object,
    ) -> Result<()> {
        names.try_for_each(|name| {
            self.budget.spend(1 + name.len() / 64)?;
            demand(
                object.contains_key(name),
                format_args!("the required property {} is missing", short(name)),
            )
        })
    }

    fn property(
        &mut self,
        rules: &ObjectRules,
        name: &str,
        value: &Json,
        depth: usize,
    ) -> Result<Pass> {
        let mut pass = Pass::Valid;
        if rules.names != ANYTHING {
            pass = self.any(rules.names, &Json::String(name.to_owned()), depth)?;
        }
        let declared = rules.properties.get(name);
        if let Some(shape) = declared {
            pass = pass.and(self.any(*shape, value, depth)?);
        }
        let (mut is_known, mut may_be_known) = (declared.is_some(), false);
        for (pattern, shape) in &rules.by_pattern {
            match pattern.finds(name, self.budget)? {
                Some(true) => (is_known, pass) = (true, pass.and(self.any(*shape, value, depth)?)),
                Some(false) => {}
                None => (may_be_known, pass) = (true, Pass::Unknown),
            }
        }
        if is_known || may_be_known {
            return Ok(pass);
        }
        Ok(pass.and(self.any(rules.others, value, depth)?))
    }
}

/// `None` if it is no integer, but must be one.
fn number(rules: &NumberRules, value: &Json, text: &str) -> Option<Result<Pass>> {
    let mut pass = Pass::Valid;
    if rules.is_integer && text.contains(['.', 'e', 'E']) {
        match decimal(value) {
            Some(number) if number.exponent < 0 => return None,
            number => pass = Pass::valid_if(number.is_some() && !rules.is_draft_4),
        }
    }
    Some(magnitude(rules, value).map(|it| it.and(pass)))
}

fn magnitude(rules: &NumberRules, value: &Json) -> Result<Pass> {
    let Some(number) = Number::of(value) else {
        return Ok(Pass::Unknown);
    };
    let within = |bound: Bound, is_beyond: bool, fault: &str| {
        let is_tie = number == bound.value;
        if is_tie && !(bound.is_exact && Number::is_exact(value)) {
            Ok(Pass::Unknown)
        } else if is_beyond || is_tie && bound.is_exclusive {
            misfit(value, &format!("{fault}, {}", bound.value))
        } else {
            Ok(Pass::Valid)
        }
    };
    let (min, max) = (rules.min, rules.max);
    let pass = within(min, number < min.value, "is below the minimum")?;
    let pass = pass.and(within(max, number > max.value, "is above the maximum")?);
    let Some(unit) = &rules.multiple_of else {
        return Ok(pass);
    };
    match decimal(value).and_then(|it| is_multiple(&it, unit)) {
        Some(false) => misfit(value, "does not satisfy \"multipleOf\""),
        divides => Ok(pass.and(Pass::valid_if(divides.is_some()))),
    }
}
