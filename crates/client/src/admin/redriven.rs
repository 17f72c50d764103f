//! The progress of the redrives of one dead-letter topic, as the offsets of consumer groups.
//!
//! A run passes over the letters outside its selection, and over those at its limit of redrives. So each selection and limit
//! has a group, whose name states them. A run reads all these groups, and so does not repeat the work of another one.

use std::collections::BTreeMap;

use crate::admin::groups::Group;
use crate::admin::letters::{Letter, Position, Selection, Stored};
use crate::{ClientError, Cluster};

/// The letters that a run writes: those of a selection whose records have fewer redrives than a limit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scope {
    pub selection: Selection,
    pub redrives_max: u32,
}

impl Scope {
    /// The name of the consumer group with the progress. Only its last part may have spaces.
    pub fn name(&self, topic: &str) -> String {
        let mut name = format!("ringlog-redrive {topic} max={}", self.redrives_max);
        let Selection { group, origin } = &self.selection;
        for (option, value) in [("origin", origin), ("group", group)] {
            if let Some(value) = value {
                name += &format!(" {option}={value}");
            }
        }
        name
    }

    pub fn parse(name: &str, topic: &str) -> Option<Scope> {
        fn cut<'a>(text: &'a str, option: &str) -> (&'a str, Option<String>) {
            let parts = text.split_once(option);
            parts.map_or((text, None), |(rest, value)| (rest, Some(value.to_owned())))
        }
        let rest = name.strip_prefix("ringlog-redrive ")?.strip_prefix(topic)?;
        let (rest, group) = cut(rest.strip_prefix(" max=")?, " group=");
        let (rest, origin) = cut(rest, " origin=");
        Some(Scope {
            selection: Selection { group, origin },
            redrives_max: rest.parse().ok()?,
        })
    }
}

pub(crate) struct Redriven {
    topic: String,
    own: Scope,
    /// For each partition, the scopes with their next offsets.
    next: BTreeMap<i32, Vec<(Scope, i64)>>,
}

impl Redriven {
    pub(crate) fn load(
        cluster: &mut Cluster,
        topic: &str,
        own: Scope,
    ) -> Result<Redriven, ClientError> {
        let name = own.name(topic);
        let committed = cluster.retry(|cluster| {
            let mut groups = cluster.groups()?;
            groups.retain(|it| it.name != name && Scope::parse(&it.name, topic).is_some());
            // The list lacks the groups whose coordinator is offline. For this group, that must be an error.
            groups.push(Group {
                name: name.clone(),
                state: String::new(),
                kind: String::new(),
                node: cluster.coordinator(&name)?,
            });
            cluster.committed(&groups)
        })?;
        let mut next: BTreeMap<i32, Vec<_>> = BTreeMap::new();
        for (name, offsets) in committed {
            let scope = Scope::parse(&name, topic);
            for ((_, partition), offset) in offsets.into_iter().filter(|it| it.0.0 == topic) {
                let known = next.entry(partition).or_default();
                known.extend(scope.clone().map(|scope| (scope, offset)));
            }
        }
        let topic = topic.to_owned();
        Ok(Redriven { topic, own, next })
    }

    /// The offset at which the last run with the same scope has ended.
    pub(crate) fn next(&self, partition: i32) -> Option<i64> {
        let mut all = self.next.get(&partition)?.iter();
        all.find(|it| it.0 == self.own).map(|it| it.1)
    }

    /// The highest limit among the runs that have seen a letter. They have dealt with it if its record has fewer redrives.
    pub(crate) fn limit_passed(&self, letter: &Letter) -> u32 {
        let Stored {
            partition, offset, ..
        } = letter.record;
        let all = self.next.get(&partition).into_iter().flatten();
        let passed = all.filter(|(scope, next)| offset < *next && scope.selection.has(letter));
        passed.map(|it| it.0.redrives_max).max().unwrap_or(0)
    }

    /// Stores that the letters before a position are dealt with.
    pub(crate) fn store(&self, cluster: &mut Cluster, next: Position) -> Result<(), ClientError> {
        let offsets = [((self.topic.clone(), next.0), next.1)].into();
        cluster.commit(&self.own.name(&self.topic), &offsets)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_of_a_group_states_its_scope() {
        for (group, origin) in [
            (None, None),
            (None, Some("jobs")),
            (Some("a origin=b group=c"), None),
            (Some(""), Some("jobs")),
        ] {
            let (group, origin) = (group.map(str::to_owned), origin.map(str::to_owned));
            let scope = Scope {
                selection: Selection { group, origin },
                redrives_max: 3,
            };
            let name = scope.name("dlq.jobs");
            assert_eq!(Scope::parse(&name, "dlq.job"), None);
            assert_eq!(Scope::parse(&name, "dlq.jobs"), Some(scope));
        }
    }
}
