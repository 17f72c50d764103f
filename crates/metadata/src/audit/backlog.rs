//! The lines that a file or a topic has not taken yet.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use crate::limits::{AUDIT_BACKLOG_BYTES_MAX, AUDIT_UNWRITTEN_CHANGES_MAX};
use crate::metadata::config::AuditKind;

/// Each class of events has its own room. So a flood of failed logins cannot hide a login that succeeds, or a change.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Class {
    pub kind: AuditKind,
    pub is_ok: bool,
}

/// The room that a line takes.
#[derive(Debug)]
enum Room {
    /// The line about dropped events has no class.
    Shared(Option<Class>),
    /// A change that this principal has requested.
    Reserved(Arc<str>),
}

/// A bounded queue of lines. If it is full, new lines are dropped, and a later line has their number. A requested change is never
/// dropped: it reserves its room before it is made.
#[derive(Default, Debug)]
pub struct Backlog {
    lines: VecDeque<(Room, Arc<str>)>,
    /// The changes that are in progress or waiting, by principal. So one principal cannot block the changes of another.
    reserved: BTreeMap<Arc<str>, usize>,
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

    /// Reserves room for the changes of a request, until it is [released](Self::release). False if there is none.
    pub fn reserve(&mut self, principal: &Arc<str>, count: usize) -> bool {
        let total = self.reserved.get(principal).unwrap_or(&0) + count;
        let has_room = total <= AUDIT_UNWRITTEN_CHANGES_MAX;
        if has_room {
            self.reserved.insert(principal.clone(), total);
        }
        has_room
    }

    pub fn release(&mut self, principal: &str, count: usize) {
        if let Some(total) = self.reserved.get_mut(principal) {
            *total -= count;
            if *total == 0 {
                self.reserved.remove(principal);
            }
        }
    }

    /// Adds a change of a request that has reserved room. The line holds its own room from now on.
    pub fn push_reserved(&mut self, principal: &Arc<str>, line: Arc<str>) {
        *self.reserved.entry(principal.clone()).or_default() += 1;
        self.lines
            .push_back((Room::Reserved(principal.clone()), line));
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
        for _ in 0..count {
            match self.lines.pop_front() {
                Some((Room::Shared(class), line)) => {
                    *self.bytes.entry(class).or_default() -= line.len()
                }
                Some((Room::Reserved(principal), _)) => self.release(&principal, 1),
                None => {}
            }
        }
    }

    /// For each line, oldest first: true if a client without any permission can cause it.
    pub fn failures(&self) -> impl Iterator<Item = bool> {
        let rooms = self.lines.iter().map(|it| &it.0);
        rooms.map(|room| matches!(room, Room::Shared(class) if class.is_none_or(|it| !it.is_ok)))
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
        self.lines.push_back((Room::Shared(class), line));
    }
}
