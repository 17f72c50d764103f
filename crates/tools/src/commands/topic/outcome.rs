//! The result for each topic of a command that changes several topics.

use std::process::ExitCode;

use ringlog_client::ClientError;

use crate::commands::table::{Cell, Table};

#[derive(Debug)]
pub(super) enum Outcome {
    /// The topic is as the user wants it. The word says why, such as `created` or `exists`.
    Done(&'static str),
    Failed(ClientError),
    /// The cluster has not answered, so the change may or may not have taken effect.
    Unknown(ClientError),
    /// No request was sent, because the cluster had stopped answering.
    Skipped,
}

impl Outcome {
    /// The columns `result` and `error`.
    pub(super) fn cells(&self) -> [Cell; 2] {
        match self {
            Outcome::Done(word) => [Cell::text(word), Cell::None],
            Outcome::Failed(error) => [Cell::text("failed"), Cell::text(error)],
            Outcome::Unknown(error) => [Cell::text("unknown"), Cell::text(error)],
            Outcome::Skipped => [Cell::text("skipped"), Cell::None],
        }
    }

    fn is_done(&self) -> bool {
        matches!(self, Outcome::Done(_))
    }
}

/// Applies a change to each topic, even if it fails for some. After a timeout, it skips the rest, which would each wait as long.
pub(super) fn apply_to_each<'a>(
    names: impl IntoIterator<Item = &'a str>,
    mut change: impl FnMut(&str) -> Result<&'static str, ClientError>,
) -> Vec<Outcome> {
    let mut has_timed_out = false;
    let outcome = |name| match (!has_timed_out).then(|| change(name)) {
        None => Outcome::Skipped,
        Some(Ok(word)) => Outcome::Done(word),
        Some(Err(error)) if error.is_transient() => {
            has_timed_out = true;
            Outcome::Unknown(error)
        }
        Some(Err(error)) => Outcome::Failed(error),
    };
    names.into_iter().map(outcome).collect()
}

pub(super) fn table<'a>(outcomes: impl Iterator<Item = (&'a str, &'a Outcome)>) -> Table {
    let row =
        |(name, outcome): (&str, &Outcome)| [&[Cell::text(name)], &outcome.cells()[..]].concat();
    Table {
        columns: &["topic", "result", "error"],
        rows: outcomes.map(row).collect(),
    }
}

pub(super) fn exit_code<'a>(outcomes: impl IntoIterator<Item = &'a Outcome>) -> ExitCode {
    match outcomes.into_iter().all(Outcome::is_done) {
        true => ExitCode::SUCCESS,
        false => ExitCode::FAILURE,
    }
}

#[test]
fn a_rejection_concerns_one_topic_and_a_timeout_all_later_topics() {
    let outcomes = apply_to_each(["denied", "fine", "slow", "later"], |name| match name {
        "denied" => Err(ClientError::refused("deleting", "no permission")),
        "fine" => Ok("deleted"),
        "slow" => Err(ClientError::not_yet("deleting", "no controller")),
        _ => panic!("a request for {name} was sent"),
    });
    let results = Vec::from_iter(outcomes.iter().map(|it| it.cells()[0].json()));
    assert_eq!(results, ["failed", "deleted", "unknown", "skipped"]);
    assert_eq!(exit_code(&outcomes), ExitCode::FAILURE);
    assert_eq!(exit_code(&outcomes[1..2]), ExitCode::SUCCESS);
}
