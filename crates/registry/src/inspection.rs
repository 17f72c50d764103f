//! Finds the versions in a topic that this registry serves, but cannot fully use. `ringlog check` reports them before a migration.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::job::{Job, SchemaInput, decode};
use crate::sandbox::{CHECKS, Client, Lane};
use crate::schemas::{self, Origin};
use crate::sources::Sources;
use crate::state::{State, Version};
use crate::{fault, names};

#[derive(Default, Debug)]
pub struct Inspection {
    pub problems: Vec<SubjectProblem>,
    /// The subjects with a version that is not deleted.
    pub subjects: usize,
    /// The subjects that the time limit has left out, entirely or in part.
    pub unchecked_subjects: usize,
}

/// The versions of one subject that have the same kind of problem.
#[derive(PartialEq, Eq, Debug)]
pub struct SubjectProblem {
    pub subject: Arc<str>,
    pub kind: ProblemKind,
    pub versions: Vec<i32>,
    /// The parser's message for the newest of these versions.
    pub reason: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ProblemKind {
    /// The version does not parse, so compatibility checks against it fail, and so does the decoding of its records.
    NotComparable,
    /// The version works, but a new version with the same error would be rejected.
    Invalid,
}

/// Parses each version that is not deleted, in a child process. An error is temporary, and says nothing about the schemas.
pub fn inspect(state: &State, time_max: Duration) -> fault::Result<Inspection> {
    let (mut found, mut verdicts, started) =
        (Inspection::default(), HashMap::new(), Instant::now());
    let problems = &mut found.problems;
    for (subject, versions) in state.subjects("") {
        let first = problems.len();
        found.subjects += usize::from(versions.iter().any(|it| !it.is_deleted));
        for version in versions.iter().filter(|it| !it.is_deleted) {
            if started.elapsed() >= time_max {
                found.unchecked_subjects += 1;
                break;
            }
            // Many subjects can share one schema.
            let key = (names::split(subject).0, Arc::as_ptr(&version.content));
            let verdict = match verdicts.remove(&key) {
                Some(known) => known,
                None => judge(state, subject, version)?,
            };
            verdicts.insert(key, verdict.clone());
            let Some((kind, reason)) = verdict else {
                continue;
            };
            match problems[first..].iter_mut().find(|it| it.kind == kind) {
                Some(problem) => {
                    problem.versions.push(version.number);
                    problem.reason = reason;
                }
                None => problems.push(SubjectProblem {
                    subject: subject.clone(),
                    kind,
                    versions: vec![version.number],
                    reason,
                }),
            }
        }
    }
    Ok(found)
}

fn judge(
    state: &State,
    subject: &str,
    version: &Version,
) -> fault::Result<Option<(ProblemKind, String)>> {
    let stored = match Sources::gather(state, subject, &version.content).and_then(|it| it.input()) {
        Ok(input) => input,
        Err(why) => return Ok(Some((ProblemKind::NotComparable, why.to_string()))),
    };
    let as_new = SchemaInput {
        origin: Origin::New,
        ..stored.clone()
    };
    let Err(why_not_new) = compile(as_new)? else {
        return Ok(None);
    };
    Ok(Some(match compile(stored)? {
        Ok(()) => (ProblemKind::Invalid, why_not_new.to_string()),
        Err(why) => (ProblemKind::NotComparable, why.to_string()),
    }))
}

fn compile(input: SchemaInput) -> fault::Result<schemas::Result<()>> {
    let lane = Lane::General(Client::Broker);
    let reply = CHECKS.run_blocking(lane, move |worker| worker.run(&Job::Compile(input)))?;
    Ok(reply.output.and_then(|it| decode(&it)?))
}
