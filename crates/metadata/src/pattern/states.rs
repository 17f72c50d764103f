//! Counts the states of a pattern that a match can visit more than once.
//!
//! A match visits a state at most once for each position in the text. Unless a repetition or a choice comes before it, a state
//! belongs to a single position. So a list of a thousand names costs its length, not its length times that of the text.

/// The states of a part of a pattern. Both counts are estimates.
#[derive(Clone, Copy, Default)]
pub(super) struct States {
    pub(super) all: usize,
    /// Those that belong to several positions, even if the part begins at a single one.
    pub(super) loose: usize,
    /// True if its matches can differ in length.
    varies: bool,
}

impl States {
    fn then(self, next: States) -> States {
        let loose = if self.varies { next.all } else { next.loose };
        States {
            all: self.all.saturating_add(next.all),
            loose: self.loose.saturating_add(loose),
            varies: self.varies || next.varies,
        }
    }

    fn or(self, other: States) -> States {
        States {
            all: self.all.saturating_add(other.all).saturating_add(1),
            loose: self.loose.saturating_add(other.loose),
            varies: true,
        }
    }
}

/// A group that is being read.
#[derive(Clone, Copy, Default)]
struct Group {
    alternatives: Option<States>,
    /// The present alternative, without its last item. A repetition may still follow that.
    before: States,
    last: States,
}

impl Group {
    fn push(&mut self, item: States) {
        (self.before, self.last) = (self.before.then(self.last), item);
    }

    fn states(self) -> States {
        let present = self.before.then(self.last);
        self.alternatives.map_or(present, |it| it.or(present))
    }
}

/// Takes the items of a pattern in their order.
#[derive(Default)]
pub(super) struct Counter {
    outer: Vec<Group>,
    group: Group,
}

impl Counter {
    /// Characters or a class, with this length in the pattern.
    pub(super) fn text(&mut self, bytes: usize) {
        if bytes > 0 {
            self.group.push(States {
                all: bytes,
                ..States::default()
            });
        }
    }

    /// A repetition such as `*` or `{2,5}`.
    pub(super) fn repeat(&mut self, repetition: &str) {
        let numbers = repetition.split(|it: char| !it.is_ascii_digit());
        let numbers = numbers.filter(|it| !it.is_empty());
        let times = numbers.fold(1, |most, it| it.parse().unwrap_or(usize::MAX).max(most));
        let all = self.group.last.all.saturating_add(1).saturating_mul(times);
        self.group.last = States {
            all,
            loose: all,
            varies: true,
        };
    }

    pub(super) fn alternative(&mut self) {
        self.group = Group {
            alternatives: Some(self.group.states()),
            ..Group::default()
        };
    }

    pub(super) fn open(&mut self) {
        self.outer.push(std::mem::take(&mut self.group));
    }

    /// `None` if no group is open.
    pub(super) fn close(&mut self) -> Option<()> {
        let inner = std::mem::replace(&mut self.group, self.outer.pop()?);
        self.group.push(inner.states());
        Some(())
    }

    /// `None` if a group is still open.
    pub(super) fn finish(self) -> Option<States> {
        self.outer.is_empty().then(|| self.group.states())
    }
}
