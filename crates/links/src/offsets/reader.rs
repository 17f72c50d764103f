//! Takes one reading of the source: first the offsets of its groups, and then the ends of its partitions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ringlog_client::routes::CoordinatorKind;
use ringlog_client::{Client, ClientError, Cluster, check_with};
use ringlog_metadata::links::offsets::{
    Ends, Failure, Failures, GroupOffsets, PendingReadings, Reading, SourceOffsets,
};
use ringlog_metadata::links::problems::problem;
use ringlog_metadata::links::status::{Problem, kinds};
use ringlog_metadata::pattern::{BadPattern, Pattern};

use super::ends::{high_watermarks, originals};
use super::fetch::{Fetched, Fetcher, Query, failure};
use crate::base::{MonoMs, Offset, PartitionIndex};
use crate::io::clock;
use crate::limits::QUIET_POSTPONEMENTS_MAX;
use crate::metadata::config::link::LinkSettings;
use crate::protocol::ErrorCode;
use crate::protocol::messages::{FindCoordinatorRequest, FindCoordinatorResponse};
use crate::target::Target;
use crate::topics::TopicCopier;

/// The groups that a link reads. Each round asks for the offsets of all of them.
const GROUPS_MAX: usize = 100_000;

/// The newest version of FindCoordinator with one key, which all sources have.
const ONE_COORDINATOR: i16 = 3;

const SOURCE: &str = "at the source";

/// The reasons why a round has no reading.
#[derive(Debug, thiserror::Error)]
enum ReadError {
    #[error("at the source, {}", .0.without_option_hint())]
    Source(#[from] ClientError),
    #[error("the link's pattern of groups is invalid: {0}")]
    Pattern(#[from] BadPattern),
    #[error("the topic {0} has no copy yet, and may hold the output of a group")]
    Uncopied(String),
    #[error(
        "the copy of {topic}-{partition} reaches offset {stable}, and the source has fewer records: truncate the copy, or fail the topic over"
    )]
    Ahead {
        topic: String,
        partition: PartitionIndex,
        stable: Offset,
    },
}

#[derive(Default)]
pub(super) struct Reader {
    newest: SourceOffsets,
    failures: Failures,
    /// The problems of the last reading as a whole.
    warnings: Vec<String>,
    /// The consecutive readings that were dropped because a topic had no copy.
    postponements: u32,
}

/// The groups of one reading.
#[derive(Default)]
struct Survey {
    /// The groups to read, by their coordinator and by whether they are share groups.
    wanted: BTreeMap<(i32, bool), Vec<Arc<str>>>,
    read: BTreeMap<Arc<str>, GroupOffsets>,
    failures: BTreeMap<Arc<str>, Failure>,
    /// True if a coordinator has not listed its groups.
    has_gap: bool,
    /// True if an open transaction has offsets that its commit would reveal.
    has_open_transaction: bool,
}

impl Reader {
    /// The start of the last reading that has found a change.
    pub(super) fn changed(&self) -> Option<MonoMs> {
        self.newest.changed()
    }

    pub(super) fn problems(&self, now: MonoMs) -> Vec<Problem> {
        let warnings = self.warnings.iter().map(|it| problem(kinds::GROUP, "", it));
        warnings.chain(self.failures.problems(now)).collect()
    }

    /// Forgets the problems of the last reading. An unreachable source is reported once for the whole link.
    pub(super) fn lose_source(&mut self) {
        self.warnings.clear();
        self.failures = Failures::default();
    }

    /// `began` must be before the first request.
    pub(super) fn read(
        &mut self,
        began: MonoMs,
        link: &LinkSettings,
        copier: &TopicCopier,
        source: &mut Cluster,
        target: &Target,
        pending: &PendingReadings,
    ) -> Option<Reading> {
        self.warnings.clear();
        source.forget_absences();
        let read = self.try_to_read(began, link, copier, source, target, pending);
        read.unwrap_or_else(|error| {
            self.warnings.push(format!("group offsets wait: {error}"));
            None
        })
    }

    fn try_to_read(
        &mut self,
        began: MonoMs,
        link: &LinkSettings,
        copier: &TopicCopier,
        source: &mut Cluster,
        target: &Target,
        pending: &PendingReadings,
    ) -> Result<Option<Reading>, ReadError> {
        let (mut survey, mut copied, mut awaited) = (Survey::default(), Vec::new(), None);
        let mut image = target.image();
        if !link.groups.is_empty() {
            self.list_groups(link, source, &mut survey)?;
            survey.read_offsets(&mut Fetcher::new(&image, &link.name), source);
            // The topics come after the offsets. So a topic that has the copied id now also had it then.
            let topics = source.topics()?;
            image = target.image();
            let (now, mut public) = (clock::mono(), topics.iter().filter(|it| !it.is_internal));
            awaited = public
                .find(|it| copier.awaits(&image, &it.name, it.id, now))
                .map(|it| it.name.clone());
            copied = originals(&image, &link.name, source, topics)?;
        }
        self.failures.replace(began, survey.failures);
        let ids = copied.iter().filter_map(|it| image.topic(&it.name));
        let ids = BTreeSet::from_iter(ids.map(|it| it.id));
        let unread = self.failures.awaited(began);
        self.newest
            .update(began, survey.read, unread, |id| ids.contains(&id));
        if survey.has_open_transaction {
            self.newest.note_change(began);
        }
        let has_offsets = !self.newest.groups().is_empty();
        if let Some(topic) = awaited.filter(|_| has_offsets) {
            self.postponements = self.postponements.saturating_add(1);
            return match self.postponements > QUIET_POSTPONEMENTS_MAX {
                true => Err(ReadError::Uncopied(topic)),
                false => Ok(None),
            };
        }
        self.postponements = 0;
        let ends = match has_offsets {
            true => high_watermarks(&image, source, &mut copied)?,
            false => Ends::new(),
        };
        if let Some((id, stable)) = pending.ahead_of(&ends) {
            let topic = image.topic_by_id(id.topic).map(|it| it.name.to_string());
            return Err(ReadError::Ahead {
                topic: topic.unwrap_or_default(),
                partition: id.partition,
                stable,
            });
        }
        Ok(Some(Reading {
            began,
            groups: self.newest.groups().clone(),
            ends,
            is_complete: !survey.has_gap && self.failures.awaited(began).next().is_none(),
        }))
    }

    pub(super) fn is_postponed(&self) -> bool {
        self.postponements > 0
    }

    fn list_groups(
        &mut self,
        link: &LinkSettings,
        source: &mut Cluster,
        survey: &mut Survey,
    ) -> Result<(), ReadError> {
        let pattern = Pattern::parse(&link.groups)?;
        let is_selected = |name: &str| pattern.matches(name);
        let mut list = source.survey_coordinators(&[])?;
        if let Some(gap) = list.gap {
            survey.has_gap = true;
            let sentence = gap.sentence();
            self.warnings
                .push(format!("the source has not listed all groups. {sentence}"));
        }
        list.groups.retain(|it| is_selected(&it.name));
        if list.groups.len() > GROUPS_MAX {
            self.warnings.push(format!(
                "the link selects {} groups, and copies only the first {GROUPS_MAX}: select fewer groups",
                list.groups.len()
            ));
        }
        for group in list.groups.iter().take(GROUPS_MAX) {
            let wanted = survey.wanted.entry((group.node, group.is_share()));
            wanted.or_default().push(group.name.as_str().into());
        }
        // No broker lists a group while its coordinator moves or is offline. Only that coordinator can tell that it was deleted.
        let listed = BTreeSet::from_iter(list.groups.iter().map(|it| it.name.as_str()));
        let known = self.newest.groups().iter();
        let known = known.map(|(name, it)| (&**name, it.is_share));
        let missing = known.filter(|(name, _)| !listed.contains(name) && is_selected(name));
        Ok(survey.find_coordinators(source.any()?, &Vec::from_iter(missing))?)
    }
}

impl Survey {
    /// Adds groups that were not listed. Each has its name, and whether it is a share group.
    fn find_coordinators(
        &mut self,
        source: &mut Client,
        groups: &[(&str, bool)],
    ) -> Result<(), ClientError> {
        let requests = groups.iter().map(|it| FindCoordinatorRequest {
            key: it.0,
            key_type: CoordinatorKind::Group as i8,
            coordinator_keys: Vec::new(),
        });
        let mut asked = groups.iter().copied();
        source.send_all(ONE_COORDINATOR, &Vec::from_iter(requests), |answer| {
            let response: FindCoordinatorResponse<'_> = answer.read()?;
            let (name, is_share) = asked.next().unwrap_or_default();
            let what = || "finding its coordinator".to_owned();
            match check_with(response.error_code, response.error_message, what) {
                Ok(()) => {
                    let wanted = self.wanted.entry((response.node_id, is_share));
                    wanted.or_default().push(name.into());
                }
                Err(error) => {
                    self.failures.insert(name.into(), failure(SOURCE, &error));
                }
            }
            Ok(())
        })
    }

    fn read_offsets(&mut self, fetcher: &mut Fetcher<'_>, source: &mut Cluster) {
        for ((node, is_share), groups) in std::mem::take(&mut self.wanted) {
            let fetched = source.owner(node, true).and_then(|it| match is_share {
                true => fetcher.fetch(it, &groups, Query::Shares),
                false => self.read_committed(fetcher, it, &groups),
            });
            let all = match fetched {
                Ok(all) => all,
                Err(error) => {
                    let failure = failure(SOURCE, &error);
                    let failed = groups.into_iter().map(|it| (it, failure.clone()));
                    self.failures.extend(failed);
                    continue;
                }
            };
            for (name, fetched) in groups.into_iter().zip(all) {
                match fetched {
                    Ok(positions) => {
                        self.read.insert(
                            name,
                            GroupOffsets {
                                is_share,
                                positions,
                            },
                        );
                    }
                    Err(error) => {
                        self.failures.insert(name, failure(SOURCE, &error));
                    }
                }
            }
        }
    }

    /// The markers of a transaction may reach its output before its offsets. Such offsets count as a change, so that a promotion
    /// waits for the next reading. Until then, the group's previous offsets are copied.
    fn read_committed(
        &mut self,
        fetcher: &mut Fetcher<'_>,
        coordinator: &mut Client,
        groups: &[Arc<str>],
    ) -> Result<Vec<Fetched>, ClientError> {
        let mut all = fetcher.fetch(coordinator, groups, Query::Stable)?;
        self.has_open_transaction |= all.iter().any(is_unstable);
        fetcher.fetch_again(coordinator, groups, Query::Committed, &mut all, is_unstable)?;
        Ok(all)
    }
}

fn is_unstable(fetched: &Fetched) -> bool {
    let error = fetched.as_ref().err();
    error.is_some_and(|it| it.is(ErrorCode::UnstableOffsetCommit))
}
