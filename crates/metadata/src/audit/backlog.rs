//! The lines that a file or a topic has not taken yet.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use crate::limits::AUDIT_BACKLOG_BYTES_MAX;
use crate::metadata::config::AuditKind;

/// Each class of events has its own room. So a flood of failed logins cannot hide a login that succeeds, or a change.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Class {
    pub kind: AuditKind,
    pub is_ok: bool,
}

/// A bounded queue of lines. If it is full, new lines are dropped, and a later line has their number.
#[derive(Default, Debug)]
pub struct Backlog {
    /// The line about dropped events has no class.
    lines: VecDeque<(Option<Class>, Arc<str>)>,
    bytes: BTreeMap<Option<Class>, usize>,
    /// Dropped events that no line has counted yet.
    unreported: BTreeMap<AuditKind, u64>,
    dropped: u64,
}

impl Backlog {
    pub fn push(&mut self, class: Class, line: Arc<str>) {
        match self.held(Some(class)) + line.len() <= AUDIT_BACKLOG_BYTES_MAX {
            true => self.append(Some(class), line),
            false => self.count_dropped(class.kind, 1),
        }
    }

    /// Counts events that get no line.
    pub fn count_dropped(&mut self, kind: AuditKind, count: u64) {
        *self.unreported.entry(kind).or_default() += count;
        self.dropped += count;
    }

    /// Adds a line about the dropped events, unless one is still waiting.
    pub fn report_dropped(&mut self, line: impl FnOnce(&[(AuditKind, u64)]) -> String) {
        if !self.unreported.is_empty() && self.held(None) == 0 {
            let counts: Vec<_> = std::mem::take(&mut self.unreported).into_iter().collect();
            self.append(None, line(&counts).into());
        }
    }

    /// The oldest lines: at least one, and at most so many bytes otherwise. They stay until they are [confirmed](Self::confirm).
    pub fn oldest(&self, bytes_max: usize) -> Vec<Arc<str>> {
        let mut bytes = 0;
        let fits = |line: &&Arc<str>| {
            let is_first = bytes == 0;
            bytes += line.len();
            is_first || bytes <= bytes_max
        };
        let lines = self.lines.iter().map(|(_, line)| line);
        lines.take_while(fits).cloned().collect()
    }

    /// Removes so many of the oldest lines, which are written.
    pub fn confirm(&mut self, count: usize) {
        for (class, line) in self.lines.drain(..count) {
            *self.bytes.entry(class).or_default() -= line.len();
        }
    }

    /// The number of lines that are still to be written.
    pub fn waiting(&self) -> usize {
        self.lines.len() + usize::from(!self.unreported.is_empty())
    }

    /// The number of all events that were dropped.
    pub fn dropped(&self) -> u64 {
        self.dropped
    }

    fn held(&self, class: Option<Class>) -> usize {
        self.bytes.get(&class).copied().unwrap_or(0)
    }

    fn append(&mut self, class: Option<Class>, line: Arc<str>) {
        *self.bytes.entry(class).or_default() += line.len();
        self.lines.push_back((class, line));
    }
}
