//! Decides when a round is planned. A step costs nothing that grows with the partitions, unless they have changed.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, TryRecvError};

use super::limits::{SETTLE_MS, STEP_MS, SURVEY_PAUSE_MS};
use super::round::Round;
use super::scout;
use super::story::Story;
use super::survey::{Measured, Report, Survey};
use crate::base::{MonoMs, NodeId};
use crate::control::voter::error::ProposalError;
use crate::control::voter::office::Office;
use crate::control::voter::sessions::Sessions;
use crate::metadata::ClusterImage;
use crate::metadata::balance::{Broker, Goal, Wishes};
use crate::metadata::controller::cluster::steering::{
    Sizes, brokers, harden, has_same_topics, still_hold, wishes,
};

type Scout = fn(Survey) -> io::Result<Receiver<Report>>;

pub(in crate::control::voter) struct Balancer {
    scout: Scout,
    next_step: MonoMs,
    /// The brokers, without sizes, and the version of the image that they are from.
    brokers: (Vec<Broker>, i64),
    /// `None` before the first step.
    round: Option<Round>,
    /// `None` while automatic moves are off.
    planning: Option<Planning>,
}

struct Planning {
    wishes: Wishes,
    pending: Option<Receiver<Report>>,
    measured: Measured,
    /// The state for which the last plan had no moves, until it changes.
    surveyed: Option<Arc<ClusterImage>>,
    /// The next survey begins no earlier than this, and no later than that.
    earliest: MonoMs,
    latest: Option<MonoMs>,
    /// The drained brokers, and when each was last known to run.
    drained: BTreeMap<NodeId, MonoMs>,
    story: Story,
}

impl Balancer {
    pub(in crate::control::voter) fn new() -> Balancer {
        Balancer::with_scout(scout::start)
    }

    pub(super) fn with_scout(scout: Scout) -> Balancer {
        Balancer {
            scout,
            next_step: MonoMs(0),
            brokers: (Vec::new(), -1),
            round: None,
            planning: None,
        }
    }

    /// Returns true if partitions have got other preferred leaders.
    pub(in crate::control::voter) fn run(
        &mut self,
        office: &mut Office,
        sessions: &Sessions,
    ) -> Result<bool, ProposalError> {
        let (image, now) = (office.head.clone(), office.now.mono);
        if now < self.next_step {
            return Ok(false);
        }
        self.next_step = now.plus_ms(STEP_MS);
        self.follow(&image, now);
        let round = self
            .round
            .get_or_insert_with(|| Round::found_in(&image, now));
        let is_copying = round.tend(office, &self.brokers.0)?;
        let Some(planning) = &mut self.planning else {
            if !is_copying {
                round.end_rates(office)?;
            }
            return Ok(false);
        };
        planning.unregister(office, sessions, &self.brokers.0)?;
        if is_copying {
            return Ok(false);
        }
        match planning.pending.as_ref().map(Receiver::try_recv) {
            Some(Ok(report)) => return planning.take(report, round, office),
            Some(Err(TryRecvError::Empty)) => {}
            Some(Err(TryRecvError::Disconnected)) => planning.pending = None,
            None => planning.survey(office, self.scout)?,
        }
        Ok(false)
    }

    /// Notes what has changed since the last step.
    fn follow(&mut self, image: &Arc<ClusterImage>, now: MonoMs) {
        if std::mem::replace(&mut self.brokers.1, image.version()) == image.version() {
            return;
        }
        let before = std::mem::replace(&mut self.brokers.0, brokers(image, &Sizes::default()));
        let Some(wishes) = wishes(image) else {
            if self.planning.take().is_some() {
                tracing::info!(target: "ringlog::control::balance", "automatic moves are off: moves that are in progress will still complete");
            }
            return;
        };
        let planning = self
            .planning
            .get_or_insert_with(|| Planning::new(wishes, now));
        if before != self.brokers.0 {
            planning.earliest = now.plus_ms(SETTLE_MS);
        }
        let is_same =
            std::mem::replace(&mut planning.wishes, wishes) == wishes && before == self.brokers.0;
        let surveyed = planning.surveyed.take();
        let is_current = surveyed.is_some_and(|it| is_same && has_same_topics(image, &it));
        planning.surveyed = is_current.then(|| image.clone());
    }
}

impl Planning {
    fn new(wishes: Wishes, now: MonoMs) -> Planning {
        let Wishes {
            drains,
            balances,
            replicas_min,
            ..
        } = wishes;
        tracing::info!(target: "ringlog::control::balance", drains, balances, replicas_min, "automatic moves are on");
        Planning {
            wishes,
            pending: None,
            measured: Measured::default(),
            surveyed: None,
            earliest: now,
            latest: None,
            drained: BTreeMap::new(),
            story: Story::default(),
        }
    }

    fn survey(&mut self, office: &Office, scout: Scout) -> Result<(), ProposalError> {
        let now = office.now.mono;
        let is_due = self.surveyed.is_none() || self.latest.is_some_and(|it| now >= it);
        if !is_due || now < self.earliest {
            return Ok(());
        }
        // This pause counts only if the survey fails.
        (self.surveyed, self.earliest) = (None, now.plus_ms(SURVEY_PAUSE_MS));
        let started = scout(Survey {
            image: office.head.clone(),
            wishes: self.wishes,
            measured: std::mem::take(&mut self.measured),
            now,
        });
        self.pending = Some(started.map_err(ProposalError::Planner)?);
        Ok(())
    }

    fn take(
        &mut self,
        report: Report,
        round: &mut Round,
        office: &mut Office,
    ) -> Result<bool, ProposalError> {
        let (Report { survey, mut plan }, image, now) =
            (report, office.head.clone(), office.now.mono);
        (self.pending, self.measured) = (None, survey.measured);
        self.story.tell_sizes(self.measured.failure.as_ref());
        let [planned, present] = [&survey.image, &image].map(|it| brokers(it, &Sizes::default()));
        if survey.wishes != self.wishes || planned != present {
            return Ok(false);
        }
        let since = |it: &NodeId| (*it, self.drained.get(it).copied().unwrap_or(now));
        self.drained = plan.drained.iter().map(since).collect();
        if !plan.moves.is_empty() {
            if !still_hold(&plan.moves, &survey.image, &image) {
                return Ok(false);
            }
            round.begin(office, &mut plan.moves)?;
            if plan.moves.is_empty() {
                return Ok(false);
            }
            self.story.tell(&plan, &image);
            self.earliest = now;
            return Ok(plan.moves.iter().any(|it| it.goal == Goal::Leaders));
        }
        self.story.tell(&plan, &image);
        self.surveyed = has_same_topics(&image, &survey.image).then(|| image.clone());
        self.earliest = now.plus_ms(SURVEY_PAUSE_MS);
        self.latest = self.measured.due(&plan, self.wishes);
        for (topic, value, records) in harden(&image, self.wishes.replicas_min) {
            office.change(records)?;
            tracing::info!(
                target: "ringlog::control::balance", topic, value,
                "raised min.insync.replicas of an internal topic now that it has enough replicas"
            );
        }
        round.end_rates(office).map(|()| false)
    }

    /// Unregisters the drained brokers that have been silent for a whole session. One that runs would register again, or hang if it
    /// is Kafka's. One that returns later registers like a new broker, and is still cordoned.
    fn unregister(
        &mut self,
        office: &mut Office,
        sessions: &Sessions,
        brokers: &[Broker],
    ) -> Result<(), ProposalError> {
        if self.drained.is_empty() {
            return Ok(());
        }
        let (image, now) = (office.head.clone(), office.now.mono);
        let is_leaving = |id: &NodeId| brokers.iter().any(|it| it.id == *id && it.is_cordoned);
        self.drained
            .retain(|id, _| self.wishes.drains && is_leaving(id));
        let session_ms = image.settings().session_ms(false);
        let silent = self.drained.extract_if(.., |id, heard| {
            if sessions.has(*id) || image.broker(*id).is_some() {
                *heard = now;
            }
            now >= heard.plus_ms(session_ms)
        });
        for (broker, _) in silent {
            // A user may have assigned a replica to it since the last plan.
            let mut all = image.topics().flat_map(|it| &it.partitions);
            if !all.any(|it| it.replicas.contains(&broker))
                && let Ok(records) = office.decider().unregister(broker.get())
            {
                office.change(records)?;
                tracing::info!(target: "ringlog::control::balance", %broker, "unregistered a drained broker that has stopped");
            }
        }
        Ok(())
    }
}
