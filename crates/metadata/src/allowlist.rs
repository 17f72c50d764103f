//! The allowlist of Strimzi's metrics reporter: regular expressions for the names of the metrics to serve.

use std::sync::Arc;

use crate::limits::ALLOWLIST_SIZE_MAX;
use crate::pattern::{BadPattern, Pattern};

#[derive(Clone, Debug)]
pub struct Allowlist(Arc<[Pattern]>);

#[derive(Debug, thiserror::Error)]
pub enum BadAllowlist {
    #[error(
        "cannot use the pattern {pattern:.200} in prometheus.metrics.reporter.allowlist: {why}. Ringlog supports the syntax of \
         RE2, which has no lookarounds or backreferences"
    )]
    Pattern { pattern: String, why: BadPattern },
    #[error(
        "the patterns in prometheus.metrics.reporter.allowlist are too large together: use fewer patterns or repetitions"
    )]
    Size,
}

impl Allowlist {
    /// A long list takes too much time for a shard.
    pub fn compile(texts: &[String]) -> Result<Allowlist, BadAllowlist> {
        let (mut patterns, mut size) = (Vec::new(), 0);
        for text in texts {
            let pattern = Pattern::parse(text).map_err(|why| BadAllowlist::Pattern {
                pattern: text.clone(),
                why,
            })?;
            size += pattern.size();
            if size > ALLOWLIST_SIZE_MAX {
                return Err(BadAllowlist::Size);
            }
            patterns.push(pattern);
        }
        Ok(Allowlist(patterns.into()))
    }

    /// True if a pattern matches the whole name.
    pub fn allows(&self, name: &str) -> bool {
        // The size of the list and the length of a name already bound the work.
        self.0.iter().any(|it| it.matches(name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_patterns_have_a_limit_together() {
        let text = "a{1000}";
        let fitting = ALLOWLIST_SIZE_MAX / Pattern::parse(text).unwrap().size();
        let compile = |count| Allowlist::compile(&vec![text.to_owned(); count]);
        assert!(compile(fitting).is_ok());
        assert!(matches!(compile(fitting + 1), Err(BadAllowlist::Size)));
    }
}
