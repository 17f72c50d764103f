//! Finds the patterns that match the name of a resource, without scanning all of them.

use std::collections::{BTreeMap, HashMap};

use super::acl::{LITERAL, WILDCARD};

/// Values by the pattern of the names that they apply to.
#[derive(Clone, Debug)]
pub struct Patterns<T> {
    /// The value for all names.
    everything: Option<T>,
    literal: HashMap<String, T>,
    prefixed: HashMap<String, T>,
    /// The lengths of the prefixes, each with the number of prefixes.
    prefix_lens: BTreeMap<usize, usize>,
}

impl<T> Default for Patterns<T> {
    fn default() -> Patterns<T> {
        Patterns {
            everything: None,
            literal: HashMap::new(),
            prefixed: HashMap::new(),
            prefix_lens: BTreeMap::new(),
        }
    }
}

impl<T> Patterns<T> {
    /// The values whose pattern matches the name.
    pub fn matching<'p>(&'p self, name: &'p str) -> impl Iterator<Item = &'p T> {
        let literal = self.literal.get(name);
        self.everything
            .iter()
            .chain(literal)
            .chain(self.of_prefixes(name))
    }

    /// The value of one pattern, which is created if it is missing.
    pub fn entry(&mut self, pattern_type: i8, name: &str) -> &mut T
    where
        T: Default,
    {
        match (pattern_type, name) {
            (LITERAL, WILDCARD) => self.everything.get_or_insert_default(),
            (LITERAL, name) => self.literal.entry(name.to_owned()).or_default(),
            (_, name) => {
                let lens = &mut self.prefix_lens;
                self.prefixed.entry(name.to_owned()).or_insert_with(|| {
                    *lens.entry(name.len()).or_default() += 1;
                    T::default()
                })
            }
        }
    }

    pub fn remove(&mut self, pattern_type: i8, name: &str) {
        match (pattern_type, name) {
            (LITERAL, WILDCARD) => self.everything = None,
            (LITERAL, name) => drop(self.literal.remove(name)),
            (_, name) => {
                if self.prefixed.remove(name).is_some()
                    && let Some(count) = self.prefix_lens.get_mut(&name.len())
                {
                    *count -= 1;
                    if *count == 0 {
                        self.prefix_lens.remove(&name.len());
                    }
                }
            }
        }
    }

    pub fn is_empty(&self) -> bool {
        self.everything.is_none() && self.literal.is_empty() && self.prefixed.is_empty()
    }

    /// The value for all names.
    pub fn everything(&self) -> Option<&T> {
        self.everything.as_ref()
    }

    /// The values for single names.
    pub fn literal(&self) -> impl Iterator<Item = (&str, &T)> {
        self.literal.iter().map(|(name, value)| (&**name, value))
    }

    /// The values for names with a prefix.
    pub fn prefixed(&self) -> impl Iterator<Item = (&str, &T)> {
        self.prefixed.iter().map(|(name, value)| (&**name, value))
    }

    /// The value for one name only.
    pub fn of_literal(&self, name: &str) -> Option<&T> {
        self.literal.get(name)
    }

    /// The values of the patterns with exactly this text, of either type.
    pub(super) fn with_text(&self, text: &str) -> impl Iterator<Item = &T> {
        let literal = match text {
            WILDCARD => self.everything.as_ref(),
            text => self.literal.get(text),
        };
        literal.into_iter().chain(self.prefixed.get(text))
    }

    /// The values for prefixes that a name, or each name with this prefix, begins with.
    pub fn of_prefixes<'p>(&'p self, name: &'p str) -> impl Iterator<Item = &'p T> {
        let lens = self.prefix_lens.range(..=name.len());
        lens.filter_map(|(len, _)| self.prefixed.get(name.get(..*len)?))
    }
}
