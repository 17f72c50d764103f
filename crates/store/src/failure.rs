//! Why a job of the store has failed, by who is at fault.

use thiserror::Error;

use crate::tier::SegmentError;

#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum Failure {
    /// Another attempt may succeed.
    #[error("{0}")]
    Unavailable(String),
    #[error("the store has no object {0}")]
    Missing(String),
    #[error("the remote segment {key} cannot be used: {why}")]
    Damaged { key: String, why: String },
    #[error("the local segment cannot be copied: {0}")]
    Source(String),
}

impl Failure {
    pub(crate) fn damaged<E: ToString>(key: &str) -> impl Fn(E) -> Failure {
        move |why| Failure::Damaged {
            key: key.to_owned(),
            why: why.to_string(),
        }
    }

    pub(crate) fn unpackable(why: SegmentError) -> Failure {
        Failure::Source(why.to_string())
    }

    /// The text of an error with its causes, on one line.
    pub(crate) fn unavailable(error: &dyn std::error::Error) -> Failure {
        const CHARS_MAX: usize = 1000;
        let mut text = error.to_string();
        for cause in std::iter::successors(error.source(), |it| it.source()) {
            let cause = cause.to_string();
            if !text.contains(&cause) {
                text = format!("{text}: {cause}");
            }
        }
        let words = Vec::from_iter(text.split_whitespace());
        Failure::Unavailable(words.join(" ").chars().take(CHARS_MAX).collect())
    }
}
