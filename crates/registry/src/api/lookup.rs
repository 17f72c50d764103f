//! Finds the schema of a request among the versions of a subject. Another registry may have stored a version in another layout,
//! or although it is invalid, so a version matches in any of these ways:
//!
//! 1. Its text is the request's text, as it was sent or as it is printed.
//! 2. Both print the same.
//! 3. Neither parses, and they differ only in their layout.

use std::cell::LazyCell;
use std::sync::Arc;

use super::Call;
use super::candidate::{Candidate, Submission};
use crate::content::Content;
use crate::fault::Result;
use crate::job::{InputText, Job, PrintedSchema};
use crate::schemas::wire::Guid;
use crate::schemas::{self, Budget};
use crate::sources::Sources;
use crate::state::Version;

type Filter<'f> = dyn Fn(&Version) -> bool + 'f;

impl<'a> Call<'a> {
    /// The version with exactly the text that was sent. A request with `normalize` prefers the normalized text, so it needs
    /// [`Call::find_same`].
    pub(super) fn find_without_parsing(
        &self,
        subject: &str,
        submission: &Submission,
        fits: &Filter<'_>,
    ) -> Option<&'a Version> {
        let sent = Some(&submission.sent).filter(|_| !submission.is_normalized)?;
        let mut versions = self.state.versions(subject).iter();
        versions
            .rfind(|it| it.content.text == sent.text && it.content.has_frame_of(sent) && fits(it))
    }

    /// The newest version that is this schema, and that `fits`. `candidate` is `None` if the schema does not parse. It fails if
    /// there is no match and a child died on a version that could be one.
    pub(super) fn find_same(
        &self,
        subject: &str,
        submission: &Submission,
        candidate: Option<&Candidate>,
        fits: &Filter<'_>,
    ) -> Result<Option<&'a Version>> {
        let (versions, sent) = (self.state.versions(subject), &*submission.sent);
        let printed = candidate.map(|it| &it.printed);
        let ignores_order = candidate.map_or(submission.is_normalized, |it| it.hash.1);
        let has_frame = |version: &Version| {
            printed.into_iter().chain([sent]).any(|it| {
                version.content.has_frame_of(it)
                    || ignores_order && version.content.has_unordered_frame_of(it)
            })
        };
        let with_printed_text = printed.and_then(|printed| {
            let mut versions = versions.iter();
            versions.rfind(|it| {
                it.content.text == printed.text && it.content.has_frame_of(printed) && fits(it)
            })
        });
        let with_sent_text = || {
            (versions.iter()).rfind(|it| it.content.text == sent.text && has_frame(it) && fits(it))
        };
        if let Some(found) = with_printed_text.or_else(with_sent_text) {
            return Ok(Some(found));
        }
        // These need a job, and few requests need them.
        let fingerprint = LazyCell::new(|| self.fingerprint(&submission.sent));
        let normalized_hash = LazyCell::new(|| self.normalized_hash(candidate?));
        let (mut budget, mut failure) = (Budget::for_comparisons(), None);
        let found = versions.iter().rfind(|version| {
            if !has_frame(version) || !fits(version) {
                return false;
            }
            let (hash, is_normalized) = match candidate {
                None => (*fingerprint, false),
                Some(it) if version.content.has_reordered_keys && !it.hash.1 => {
                    (*normalized_hash, true)
                }
                Some(it) => (Some(it.hash.0), it.hash.1),
            };
            hash.is_some_and(|hash| match self.reprints(subject, version, &mut budget) {
                Ok(reprints) => reprints.is_some_and(|it| it[usize::from(is_normalized)] == hash),
                Err(why) => {
                    failure = Some((version.number, why));
                    false
                }
            })
        });
        match (found, failure) {
            (None, Some((number, why))) => Err(why
                .within(format_args!("version {number} cannot be compared"))
                .into()),
            _ => Ok(found),
        }
    }

    fn fingerprint(&self, content: &Arc<Content>) -> Option<Guid> {
        schemas::Schema::check_size(&content.text, 0).ok()?;
        let job = Job::Fingerprint(content.kind()?, InputText::Stored(content.clone()));
        self.request.jobs().get(job)?.ok().map(Guid)
    }

    fn normalized_hash(&self, candidate: &Candidate) -> Option<Guid> {
        let printed = self.request.jobs().require(Job::Print {
            schema: candidate.schema.clone(),
            is_normalized: true,
            hashes_normalized: true,
            may_be_stored: false,
        });
        printed.ok().map(|it: PrintedSchema| Guid(it.hash))
    }

    /// The hashes of a version's plain and normalized text. `None` if they are not known yet, if the budget is spent, or if it is
    /// too large or has an unusable type. An error means that a child died.
    fn reprints(
        &self,
        subject: &str,
        version: &Version,
        budget: &mut Budget,
    ) -> schemas::Result<Option<[Guid; 2]>> {
        let content = &version.content;
        if let Some(hashes) = content.reprints.get() {
            return Ok(Some(**hashes));
        }
        if budget.spend(1).is_err() {
            return Ok(None);
        }
        let Ok(sources) = Sources::gather(self.state, subject, content) else {
            // The version does not keep this hash, because the missing reference may be registered later.
            let spent = budget.spend(Sources::without_imports(content).cost()).ok();
            let fingerprint = spent.and_then(|()| self.fingerprint(content));
            return Ok(fingerprint.map(|it| [it; 2]));
        };
        let input = budget.spend(sources.cost()).and_then(|()| sources.input());
        let output = (input.ok()).and_then(|it| self.request.jobs().get(Job::Reprint(it)));
        let hashes: Option<[[u8; 16]; 2]> = output.transpose()?;
        Ok(hashes.map(|it| **content.reprints.get_or_init(|| Box::new(it.map(Guid)))))
    }
}
