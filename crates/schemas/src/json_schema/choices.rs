//! Finds the alternatives that can fit a value without trying all. Schemas list hundreds of constants so, to give each a title.

use std::collections::{BTreeSet, HashMap};

use super::{Combination, Coverage, Shape, ShapeId};

/// Shorter lists are quicker to try.
const CONSTANTS_MIN: usize = 8;

/// The branches of one `anyOf` or `oneOf`.
#[derive(Default)]
pub(super) struct Choices {
    /// Those that list their values, by the identity of each.
    by_value: HashMap<String, Vec<ShapeId>>,
    others: Vec<ShapeId>,
}

impl Choices {
    pub(super) fn of_all(shapes: &[Shape], coverage: &[Coverage]) -> HashMap<ShapeId, Choices> {
        let mut all = HashMap::new();
        for (id, shape) in shapes.iter().enumerate() {
            let Shape::Combined(Combination::Any | Combination::One, branches) = shape else {
                continue;
            };
            if branches
                .iter()
                .filter_map(|it| listed(shapes, coverage, *it))
                .count()
                < CONSTANTS_MIN
            {
                continue;
            }
            let choices: &mut Choices = all.entry(id).or_default();
            for branch in branches {
                let Some(values) = listed(shapes, coverage, *branch) else {
                    choices.others.push(*branch);
                    continue;
                };
                for value in values {
                    choices
                        .by_value
                        .entry(value.clone())
                        .or_default()
                        .push(*branch);
                }
            }
        }
        all
    }

    pub(super) fn for_value(&self, identity: &str) -> [&[ShapeId]; 2] {
        [
            self.by_value.get(identity).map_or(&[], Vec::as_slice),
            &self.others,
        ]
    }
}

/// No other values fit the shape. References are not followed, because many of them could copy one long list.
fn listed<'a>(
    shapes: &'a [Shape],
    coverage: &[Coverage],
    id: ShapeId,
) -> Option<&'a BTreeSet<String>> {
    let parts = match &shapes[id] {
        Shape::Combined(Combination::All, parts) => parts,
        _ => std::slice::from_ref(&id),
    };
    parts.iter().find_map(|it| match &shapes[*it] {
        Shape::OneOfValues(values) if coverage[id].max(coverage[*it]) < Coverage::Absent => {
            Some(values)
        }
        _ => None,
    })
}
