//! The assignor `sticky`: members have the same number of active tasks, and keep theirs as far as possible. Standby tasks are in
//! other processes than the active ones.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use super::member::{Owned, Target, Task};

/// A member with the tasks that it has.
pub(super) struct Subject<'a> {
    pub(super) process_id: &'a Arc<str>,
    pub(super) owned: &'a Owned,
}

/// The tasks of a subtopology.
pub(super) struct Tasks<'a> {
    pub(super) subtopology: &'a Arc<str>,
    pub(super) count: i32,
    /// True if it has state stores, whose copies standby tasks keep.
    pub(super) has_state: bool,
}

/// The new target of each member, in the order of the members.
pub(super) fn assign(members: &[Subject<'_>], tasks: &[Tasks<'_>], replicas: usize) -> Vec<Target> {
    let mut seats = Seats::new(members);
    let all = |it: &Tasks<'_>| -> Vec<Task> {
        (0..it.count)
            .map(|index| (Arc::clone(it.subtopology), index))
            .collect()
    };
    let active: Vec<Task> = tasks.iter().flat_map(all).collect();
    let standby: Vec<Task> = tasks
        .iter()
        .filter(|it| it.has_state)
        .flat_map(all)
        .collect();
    let before = Before::new(members);
    let mut quota = Quota::new(active.len(), members.len());
    let mut left = active;
    left.sort_by(|a, b| (a.1, &a.0).cmp(&(b.1, &b.0)));
    // First come the members that run a task, and then those with a copy of its state.
    for had in [&before.active, &before.standby] {
        left.retain(|task| {
            let mut candidates = had.get(task).into_iter().flatten().copied();
            let found = candidates.find(|member| seats.load(*member) < quota.each);
            if let Some(member) = found {
                quota.count(seats.give(member, task, true));
            }
            found.is_none()
        });
    }
    left.sort();
    for task in left {
        if let Some(member) = seats.idlest(&task) {
            seats.give(member, &task, true);
        }
    }
    let mut quota = Quota::new(seats.total() + standby.len() * replicas, members.len());
    for task in standby {
        let copies = before.standby.get(&task).into_iter().flatten();
        let runner = before.active.get(&task).into_iter().flatten();
        let candidates: Vec<usize> = copies.chain(runner).copied().collect();
        for _ in 0..replicas {
            let mut candidates = candidates.iter().copied();
            let sticky = candidates
                .find(|member| seats.load(*member) < quota.each && !seats.has(*member, &task));
            match sticky.or_else(|| seats.idlest(&task)) {
                Some(member) => quota.count(seats.give(member, &task, false)),
                // The group has too few processes.
                None => break,
            }
        }
    }
    seats.targets
}

/// The members that have each task.
#[derive(Default)]
struct Before<'a> {
    active: HashMap<&'a Task, Vec<usize>>,
    standby: HashMap<&'a Task, Vec<usize>>,
}

impl<'a> Before<'a> {
    fn new(members: &[Subject<'a>]) -> Before<'a> {
        let mut before = Before::default();
        for (place, member) in members.iter().enumerate() {
            for task in member.owned.active.keys() {
                before.active.entry(task).or_default().push(place);
            }
            for task in &member.owned.standby {
                before.standby.entry(task).or_default().push(place);
            }
        }
        before
    }
}

/// The number of tasks that each member may keep. When a member has them, the others share the rest.
struct Quota {
    each: usize,
    tasks: usize,
    members: usize,
}

impl Quota {
    fn new(tasks: usize, members: usize) -> Quota {
        Quota {
            each: tasks.div_ceil(members.max(1)),
            tasks,
            members,
        }
    }

    /// A member has this number of tasks now.
    fn count(&mut self, load: usize) {
        if load == self.each && self.members > 1 {
            *self = Quota::new(self.tasks - load.min(self.tasks), self.members - 1);
        }
    }
}

/// The members, by process.
struct Seats {
    process_of: Vec<usize>,
    loads: Vec<usize>,
    /// The members of each process by their number of tasks.
    processes: Vec<BTreeSet<(usize, usize)>>,
    /// The tasks that each process has, in any role.
    held: Vec<BTreeSet<Task>>,
    /// The processes by the tasks per member.
    by_load: BTreeSet<(usize, usize)>,
    targets: Vec<Target>,
}

impl Seats {
    fn new(members: &[Subject<'_>]) -> Seats {
        let mut names: BTreeMap<&Arc<str>, usize> = BTreeMap::new();
        let mut processes: Vec<BTreeSet<(usize, usize)>> = Vec::new();
        let mut process_of = Vec::with_capacity(members.len());
        for (place, member) in members.iter().enumerate() {
            let process = *names.entry(member.process_id).or_insert(processes.len());
            if process == processes.len() {
                processes.push(BTreeSet::new());
            }
            processes[process].insert((0, place));
            process_of.push(process);
        }
        Seats {
            process_of,
            loads: vec![0; members.len()],
            held: vec![BTreeSet::new(); processes.len()],
            by_load: (0..processes.len()).map(|process| (0, process)).collect(),
            processes,
            targets: vec![Target::default(); members.len()],
        }
    }

    fn load(&self, member: usize) -> usize {
        self.loads[member]
    }

    fn total(&self) -> usize {
        self.loads.iter().sum()
    }

    /// True if the member's process has the task.
    fn has(&self, member: usize, task: &Task) -> bool {
        self.held[self.process_of[member]].contains(task)
    }

    /// The member with the fewest tasks in the process with the fewest, among those without this task.
    fn idlest(&self, task: &Task) -> Option<usize> {
        let mut processes = self.by_load.iter().map(|(_, process)| *process);
        let process = processes.find(|process| !self.held[*process].contains(task))?;
        self.processes[process].first().map(|(_, member)| *member)
    }

    /// The tasks per member of a process, as a whole number.
    fn weight(&self, process: usize) -> usize {
        const SCALE: usize = 1 << 20;
        let members = &self.processes[process];
        let tasks: usize = self.held[process].len();
        tasks * SCALE / members.len().max(1)
    }

    /// Gives a task to a member. Returns its number of tasks.
    fn give(&mut self, member: usize, task: &Task, is_active: bool) -> usize {
        let process = self.process_of[member];
        self.by_load.remove(&(self.weight(process), process));
        self.held[process].insert(task.clone());
        self.by_load.insert((self.weight(process), process));
        let load = self.loads[member];
        self.processes[process].remove(&(load, member));
        self.processes[process].insert((load + 1, member));
        self.loads[member] = load + 1;
        let target = &mut self.targets[member];
        match is_active {
            true => target.active.insert(task.clone()),
            false => target.standby.insert(task.clone()),
        };
        load + 1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Members as `process:active|standby` with tasks as numbers, and the expected targets as `active|standby`.
    fn check(count: i32, replicas: usize, members: &[&str], expected: &[&str]) {
        let subtopology: Arc<str> = Arc::from("0");
        let parse = |text: &str| -> Vec<Task> {
            let numbers = text.split_whitespace().map(|it| it.parse().unwrap());
            numbers.map(|it| (Arc::clone(&subtopology), it)).collect()
        };
        let members: Vec<(Arc<str>, Owned)> = members
            .iter()
            .map(|text| {
                let (process, tasks) = text.split_once(':').unwrap();
                let (active, standby) = tasks.split_once('|').unwrap_or((tasks, ""));
                let owned = Owned {
                    active: parse(active).into_iter().map(|task| (task, 1)).collect(),
                    standby: parse(standby).into_iter().collect(),
                };
                (Arc::from(process), owned)
            })
            .collect();
        let subjects: Vec<Subject<'_>> = members
            .iter()
            .map(|(process_id, owned)| Subject { process_id, owned })
            .collect();
        let tasks = [Tasks {
            subtopology: &subtopology,
            count,
            has_state: true,
        }];
        let text = |tasks: &BTreeSet<Task>| {
            let numbers: Vec<String> = tasks.iter().map(|task| task.1.to_string()).collect();
            numbers.join(" ")
        };
        let targets = assign(&subjects, &tasks, replicas);
        let targets = targets.iter().map(|it| match replicas {
            0 => text(&it.active),
            _ => format!("{}|{}", text(&it.active), text(&it.standby)),
        });
        assert_eq!(targets.collect::<Vec<_>>(), expected);
    }

    #[test]
    fn members_keep_their_tasks_and_share_the_others() {
        check(4, 0, &["a:"], &["0 1 2 3"]);
        check(4, 0, &["a:0 1 2 3", "b:"], &["0 1", "2 3"]);
        check(6, 0, &["a:0 1 2", "b:3 4 5", "c:"], &["0 1", "3 4", "2 5"]);
        check(5, 0, &["a:0 1 2", "a:3", "b:"], &["0 1", "3", "2 4"]);
    }

    #[test]
    fn copies_are_in_other_processes() {
        check(2, 1, &["a:", "b:"], &["0|1", "1|0"]);
        check(2, 1, &["a:", "a:"], &["0|", "1|"]);
        // The member with a copy continues the task of a member that has left.
        check(2, 1, &["b:1|0", "c:"], &["1|0", "0|1"]);
    }
}
