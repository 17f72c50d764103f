//! Whether a reader accepts every value that a writer allows. Like Confluent's registry, this compares shapes of the same form,
//! and refuses what it cannot prove. [`containers`](super::containers) has the rules for objects and arrays.

use std::cmp::Ordering;
use std::collections::{BTreeSet, HashMap, HashSet};

use indexmap::IndexSet;

use super::{
    ANYTHING, Combination, Counts, JsonSchema, NumberRules, Rules, Shape, ShapeId, is_multiple,
};
use crate::findings::{Findings, Roles};
use crate::json::Json;
use crate::limits::deeper;
use crate::{Error, Result, short};

/// A reference at this depth is compared later, from depth 0. A chain of references may be longer than the stack.
const POSTPONED_FROM: usize = 40;

impl JsonSchema {
    pub(crate) fn compare(&self, writer: &JsonSchema, findings: &mut Findings<'_>) -> Result<()> {
        let root = (self.root, writer.root, false);
        let mut comparison = Comparison {
            reader: self,
            writer,
            findings,
            verdicts: HashMap::new(),
            assumed: Vec::new(),
            explained: HashSet::new(),
            starts: IndexSet::from([root]),
            is_swapped: false,
        };
        if !comparison.decide()? {
            comparison.explain(root)?;
        }
        Ok(())
    }
}

pub(super) struct Comparison<'a, 'f> {
    reader: &'a JsonSchema,
    writer: &'a JsonSchema,
    pub findings: &'a mut Findings<'f>,
    /// For pairs with a reference. A pair fits while it is being compared, or postponed. A misfit is final.
    verdicts: HashMap<Pair, bool>,
    /// The pairs that fit, in the order of their comparison. They may rest on an earlier one that is not decided yet.
    assumed: Vec<Pair>,
    /// The misfits that have given their reasons.
    explained: HashSet<Pair>,
    /// The roots, and the postponed pairs.
    starts: IndexSet<Pair>,
    /// True within an odd number of `not`.
    is_swapped: bool,
}

type Pair = (ShapeId, ShapeId, bool);

impl<'a> Comparison<'a, '_> {
    /// Finds the verdict. If a postponed pair does not fit, all that may rest on it is compared again.
    fn decide(&mut self) -> Result<bool> {
        self.findings.trials = 1;
        let mut failed = HashSet::new();
        loop {
            self.verdicts.retain(|_, fits| !*fits);
            self.assumed.clear();
            self.findings.budget.spend(self.verdicts.len())?;
            let (known, mut is_settled) = (self.starts.len(), true);
            // Earlier pairs rest on later ones, so those come first. New ones follow.
            for at in (0..known).rev().chain(known..) {
                let Some(&pair) = self.starts.get_index(at) else {
                    break;
                };
                let fits = self.start(pair)?;
                if at == 0 && !fits {
                    return Ok(false);
                }
                is_settled &= fits || !failed.insert(at);
            }
            if is_settled {
                return Ok(true);
            }
        }
    }

    /// Compares the misfits again, now for their reasons.
    fn explain(&mut self, root: Pair) -> Result<()> {
        (self.findings.trials, self.starts) = (0, IndexSet::from([root]));
        let mut at = 0;
        while let Some(&pair) = self.starts.get_index(at) {
            if !pair.2 && self.verdicts.get(&pair) == Some(&false) {
                self.start(pair)?;
            }
            self.findings.path = vec!["(a definition)".to_owned()];
            at += 1;
        }
        if self.findings.is_empty() {
            let Roles { reader, writer } = self.findings.roles;
            self.findings.add(
                "TYPE_CHANGED",
                format_args!("{reader} is more restrictive than {writer}"),
            );
        }
        Ok(())
    }

    fn start(&mut self, pair: Pair) -> Result<bool> {
        self.face(pair.2);
        let fits = self.shared(pair, 0);
        self.face(false);
        fits
    }

    /// Lets reader and writer change places, or go back.
    fn face(&mut self, is_swapped: bool) {
        if std::mem::replace(&mut self.is_swapped, is_swapped) != is_swapped {
            std::mem::swap(&mut self.reader, &mut self.writer);
        }
    }

    pub(super) fn accepts(&mut self, ours: ShapeId, theirs: ShapeId, depth: usize) -> Result<bool> {
        self.findings.budget.spend(1)?;
        // Only references make cycles, and shapes that are reached twice.
        let is_shared = [&self.reader.shapes[ours], &self.writer.shapes[theirs]]
            .iter()
            .any(|it| matches!(it, Shape::Reference(_)));
        if !is_shared {
            return self.shapes(ours, theirs, deeper(depth)?);
        }
        self.findings.budget.spend(4)?;
        let (ours, theirs) = (target(self.reader, ours), target(self.writer, theirs));
        self.shared((ours, theirs, self.is_swapped), depth + 1)
    }

    fn shared(&mut self, pair: Pair, depth: usize) -> Result<bool> {
        let (known, is_deep) = (self.verdicts.get(&pair).copied(), depth > POSTPONED_FROM);
        let lacks_reasons =
            known == Some(false) && self.findings.trials == 0 && !self.explained.contains(&pair);
        if is_deep && (known.is_none() || lacks_reasons) {
            self.starts.insert(pair);
            return Ok(known.is_none());
        }
        if lacks_reasons {
            self.explained.insert(pair);
            self.accepts(pair.0, pair.1, depth)?;
        }
        if let Some(fits) = known {
            return Ok(fits);
        }
        let first = self.assumed.len();
        self.assumed.push(pair);
        self.verdicts.insert(pair, true);
        let fits = self.accepts(pair.0, pair.1, depth)?;
        if !fits {
            for doubted in self.assumed.drain(first..) {
                self.verdicts.remove(&doubted);
            }
            self.verdicts.insert(pair, false);
            // Its reasons are given, unless this is a trial.
            self.explained
                .extend((self.findings.trials == 0).then_some(pair));
        }
        Ok(fits)
    }

    pub(super) fn would_accept(
        &mut self,
        ours: ShapeId,
        theirs: ShapeId,
        depth: usize,
    ) -> Result<bool> {
        self.findings.trials += 1;
        let fits = self.accepts(ours, theirs, depth);
        self.findings.trials -= 1;
        fits
    }

    /// The same at one level further down the path.
    pub(super) fn accepts_at(
        &mut self,
        place: &str,
        ours: ShapeId,
        theirs: ShapeId,
        depth: usize,
    ) -> Result<bool> {
        self.findings.enter(place);
        let fits = self.accepts(ours, theirs, depth);
        self.findings.path.pop();
        fits
    }

    fn shapes(&mut self, ours: ShapeId, theirs: ShapeId, depth: usize) -> Result<bool> {
        let (reader, writer) = (&self.reader.shapes[ours], &self.writer.shapes[theirs]);
        let Roles {
            reader: us,
            writer: them,
        } = self.findings.roles;
        Ok(match (reader, writer) {
            (Shape::Anything, _) | (_, Shape::Nothing) => true,
            (
                Shape::Combined(Combination::Any | Combination::One, branches),
                Shape::Combined(how, _),
            ) if self.has_as_branch(branches, *how, theirs, depth)? => true,
            (Shape::Combined(how, ours), Shape::Combined(their_how, theirs))
                if how == their_how || *how == Combination::Any =>
            {
                self.combinations(*how, ours, *their_how, theirs, depth)?
            }
            (Shape::Combined(_, only), _) if only.len() == 1 => {
                self.accepts(only[0], theirs, depth)?
            }
            (_, Shape::Combined(_, only)) if only.len() == 1 => {
                self.accepts(ours, only[0], depth)?
            }
            (Shape::Combined(..), Shape::Combined(..)) => self.findings.differ(
                "COMBINED_TYPE_CHANGED",
                "the combination",
                describe(reader),
                describe(writer),
            ),
            (Shape::Combined(Combination::Any | Combination::One, branches), _) => {
                self.some_accepts(branches, theirs, depth)?
            }
            (_, Shape::Combined(Combination::All, parts)) => {
                self.accepts_some(ours, parts, depth)?
            }
            (Shape::OneOfValues(ours), Shape::OneOfValues(theirs)) => {
                self.findings.budget.spend(steps(ours) + steps(theirs))?;
                theirs.difference(ours).next().is_none_or(|value| {
                    let code = if ours.is_subset(theirs) {
                        "ENUM_ARRAY_NARROWED"
                    } else {
                        "ENUM_ARRAY_CHANGED"
                    };
                    self.findings.add(
                        code,
                        format_args!(
                            "{them} allows the value {}, but {us} does not",
                            short(value)
                        ),
                    )
                })
            }
            (Shape::Typed { .. }, Shape::OneOfValues(values))
                if self.accepts_values(ours, values)? =>
            {
                true
            }
            (Shape::Not(ours), Shape::Not(theirs)) => {
                self.is_accepted_by(*ours, *theirs, depth)?
                    || self.findings.add(
                        "NOT_TYPE_EXTENDED",
                        format_args!("\"not\" excludes more in {us} than in {them}"),
                    )
            }
            (Shape::Conditional(ours), Shape::Conditional(theirs)) => {
                let is_same = self.would_accept(ours[0], theirs[0], depth)?
                    && self.is_accepted_by(ours[0], theirs[0], depth)?;
                (is_same
                    || self.findings.add(
                        "CONDITION_CHANGED",
                        format_args!("\"if\" differs between {us} and {them}"),
                    ))
                    & self.accepts(ours[1], theirs[1], depth)?
                    & self.accepts(ours[2], theirs[2], depth)?
            }
            (Shape::Typed { rules: ours, .. }, Shape::Typed { rules: theirs, .. }) => {
                self.rules(ours, theirs, depth)?
            }
            _ => self.findings.differ(
                "TYPE_CHANGED",
                "the type",
                describe(reader),
                describe(writer),
            ),
        })
    }

    /// True if the writer's whole combination has become one alternative, as when an enum with a type is made optional.
    fn has_as_branch(
        &mut self,
        branches: &[ShapeId],
        how: Combination,
        theirs: ShapeId,
        depth: usize,
    ) -> Result<bool> {
        self.findings.budget.spend(branches.len() / 16)?;
        for branch in branches {
            if matches!(resolved(self.reader, *branch), Shape::Combined(it, _) if *it == how)
                && self.would_accept(*branch, theirs, depth)?
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The trial in the other direction.
    fn is_accepted_by(&mut self, ours: ShapeId, theirs: ShapeId, depth: usize) -> Result<bool> {
        self.face(!self.is_swapped);
        let fits = self.would_accept(theirs, ours, depth);
        self.face(!self.is_swapped);
        fits
    }

    fn accepts_values(&mut self, ours: ShapeId, values: &BTreeSet<String>) -> Result<bool> {
        for value in values {
            self.findings.budget.spend(value.len() / 8)?;
            match self
                .reader
                .validate_as(ours, &Json::parse(value)?, self.findings.budget)
            {
                Ok(()) => {}
                Err(Error::Invalid(_)) => return Ok(false),
                Err(limit) => return Err(limit),
            }
        }
        Ok(true)
    }

    fn combinations(
        &mut self,
        how: Combination,
        ours: &[ShapeId],
        their_how: Combination,
        theirs: &[ShapeId],
        depth: usize,
    ) -> Result<bool> {
        self.findings.budget.spend(ours.len() * theirs.len() / 64)?;
        let mut fits = true;
        match (how, their_how) {
            (Combination::All, _) => {
                for (at, part) in ours.iter().enumerate() {
                    fits &= self.accepts_some(*part, &nearest_first(theirs, at), depth)?;
                }
            }
            (_, Combination::All) => {
                fits = false;
                for part in theirs {
                    for branch in ours {
                        fits = fits || self.would_accept(*branch, *part, depth)?;
                    }
                }
                fits = fits
                    || self.some_accepts(
                        ours,
                        theirs.first().copied().unwrap_or(ANYTHING),
                        depth,
                    )?;
            }
            _ => {
                for (at, branch) in theirs.iter().enumerate() {
                    fits &= self.some_accepts(&nearest_first(ours, at), *branch, depth)?;
                }
            }
        }
        Ok(fits)
    }

    /// One of the reader's alternatives must accept the writer's shape.
    fn some_accepts(
        &mut self,
        branches: &[ShapeId],
        theirs: ShapeId,
        depth: usize,
    ) -> Result<bool> {
        let pairs = branches.iter().map(|it| (*it, theirs));
        if let Some(fits) = self.some_pair_fits(&mut pairs.clone(), depth)? {
            return Ok(fits);
        }
        let (Roles { reader, writer }, what) =
            (self.findings.roles, describe(resolved(self.writer, theirs)));
        Ok(self.findings.add(
            "SUM_TYPE_NARROWED",
            format_args!("{writer} allows {what}, but no alternative of {reader} does"),
        ))
    }

    /// One of the writer's demands must imply the reader's shape.
    fn accepts_some(&mut self, ours: ShapeId, parts: &[ShapeId], depth: usize) -> Result<bool> {
        if let Some(fits) = self.some_pair_fits(&mut parts.iter().map(|it| (ours, *it)), depth)? {
            return Ok(fits);
        }
        let (Roles { reader, writer }, what) =
            (self.findings.roles, describe(resolved(self.reader, ours)));
        Ok(self.findings.add(
            "PRODUCT_TYPE_EXTENDED",
            format_args!("{reader} requires {what}, but {writer} does not"),
        ))
    }

    /// If none fits, the first pair of one kind is the one that was meant, and gives its reasons. `None` if no such pair exists.
    fn some_pair_fits(
        &mut self,
        pairs: &mut dyn Iterator<Item = (ShapeId, ShapeId)>,
        depth: usize,
    ) -> Result<Option<bool>> {
        let mut meant = None;
        for (ours, theirs) in pairs {
            if self.would_accept(ours, theirs, depth)? {
                return Ok(Some(true));
            }
            let is_alike =
                || describe(resolved(self.reader, ours)) == describe(resolved(self.writer, theirs));
            meant = meant
                .or_else(|| (self.findings.trials == 0 && is_alike()).then_some((ours, theirs)));
        }
        meant
            .map(|(ours, theirs)| self.accepts(ours, theirs, depth))
            .transpose()
    }

    fn rules(&mut self, ours: &'a Rules, theirs: &'a Rules, depth: usize) -> Result<bool> {
        Ok(match (ours, theirs) {
            (Rules::Null, Rules::Null) | (Rules::Boolean, Rules::Boolean) => true,
            (
                Rules::String { length, pattern },
                Rules::String {
                    length: their_length,
                    pattern: their_pattern,
                },
            ) => {
                let [ours, theirs] =
                    [pattern, their_pattern].map(|it| it.as_ref().map(|it| it.text.as_str()));
                self.findings.budget.spend(ours.map_or(0, str::len) / 256)?;
                let code = if theirs.is_some() {
                    "PATTERN_CHANGED"
                } else {
                    "PATTERN_ADDED"
                };
                self.counts("Length", *length, *their_length)
                    & ours.is_none_or(|text| {
                        ours == theirs
                            || self.findings.differ(
                                code,
                                "the pattern",
                                short(text),
                                theirs.map_or("missing", short),
                            )
                    })
            }
            (Rules::Number(ours), Rules::Number(theirs)) => self.numbers(ours, theirs),
            (Rules::Array(ours), Rules::Array(theirs)) => self.arrays(ours, theirs, depth)?,
            (Rules::Object(ours), Rules::Object(theirs)) => self.objects(ours, theirs, depth)?,
            _ => self.findings.differ(
                "TYPE_CHANGED",
                "the type",
                ours.type_name(),
                theirs.type_name(),
            ),
        })
    }

    fn numbers(&mut self, ours: &NumberRules, theirs: &NumberRules) -> bool {
        let mut fits = !ours.is_integer
            || theirs.is_integer
            || self
                .findings
                .differ("TYPE_NARROWED", "the type", "integer", "number");
        for (name, inwards, change, ours, theirs) in [
            (
                "minimum",
                Ordering::Greater,
                "INCREASED",
                ours.min,
                theirs.min,
            ),
            ("maximum", Ordering::Less, "DECREASED", ours.max, theirs.max),
        ] {
            if ours.value.partial_cmp(&theirs.value) == Some(inwards)
                || ours.value == theirs.value && ours.is_exclusive && !theirs.is_exclusive
            {
                let change = if theirs.value.is_finite() {
                    change
                } else {
                    "ADDED"
                };
                let code = format!(
                    "{}{}_{change}",
                    if ours.is_exclusive { "EXCLUSIVE_" } else { "" },
                    name.to_uppercase()
                );
                fits = self
                    .findings
                    .differ(&code, &format!("the {name}"), ours, theirs);
            }
        }
        let Roles { reader, writer } = self.findings.roles;
        match (&ours.multiple_of, &theirs.multiple_of) {
            (Some(ours), theirs)
                if theirs.as_ref().and_then(|it| is_multiple(it, ours)) != Some(true) =>
            {
                let code = if theirs.is_some() {
                    "MULTIPLE_OF_CHANGED"
                } else {
                    "MULTIPLE_OF_ADDED"
                };
                self.findings.add(
                    code,
                    format_args!("\"multipleOf\" in {reader} rejects numbers that {writer} allows"),
                )
            }
            _ => fits,
        }
    }

    /// `what` is the end of the keywords, as in `minLength`.
    pub(super) fn counts(&mut self, what: &str, ours: Counts, theirs: Counts) -> bool {
        let mut fits = true;
        for (side, change, is_tighter, ours, theirs, none) in [
            (
                "min",
                "INCREASED",
                ours.min > theirs.min,
                ours.min,
                theirs.min,
                0,
            ),
            (
                "max",
                "DECREASED",
                ours.max < theirs.max,
                ours.max,
                theirs.max,
                usize::MAX,
            ),
        ] {
            if is_tighter {
                let (change, theirs) = if theirs == none {
                    ("ADDED", "missing".to_owned())
                } else {
                    (change, theirs.to_string())
                };
                fits = self.findings.differ(
                    &format!("{side}_{what}_{change}").to_uppercase(),
                    &format!("{side}{what}"),
                    ours,
                    theirs,
                );
            }
        }
        fits
    }
}

/// The steps for looking these texts up.
pub(super) fn steps<'t>(texts: impl IntoIterator<Item = &'t String>) -> usize {
    texts.into_iter().map(|it| 1 + it.len() / 64).sum()
}

/// Lists seldom change their order, so the same position is the best guess.
fn nearest_first(shapes: &[ShapeId], at: usize) -> Vec<ShapeId> {
    let (before, from) = shapes.split_at(at.min(shapes.len()));
    [from, before].concat()
}

fn target(schema: &JsonSchema, id: ShapeId) -> ShapeId {
    match schema.shapes[id] {
        Shape::Reference(target) => target,
        _ => id,
    }
}

fn resolved(schema: &JsonSchema, id: ShapeId) -> &Shape {
    &schema.shapes[target(schema, id)]
}

fn describe(shape: &Shape) -> &'static str {
    match shape {
        Shape::Anything => "any value",
        Shape::Nothing => "no value",
        Shape::Reference(_) => "a reference",
        Shape::Typed { rules, .. } => rules.type_name(),
        Shape::OneOfValues(_) => "an enum",
        Shape::Not(_) => "\"not\"",
        Shape::Conditional(_) => "\"if\"",
        Shape::Combined(Combination::All, _) => "a combination of schemas (allOf)",
        Shape::Combined(Combination::Any, _) => "a choice (anyOf)",
        Shape::Combined(Combination::One, _) => "a choice (oneOf)",
    }
}
