//! Decides a request. Most requests need no job. The others move to a queue of the sandbox, which runs their jobs without
//! the lock on the state. So a slow schema holds up neither the follower nor the requests that wait for it.

use std::sync::Arc;
use std::time::Instant;

use ringlog_http::gate::Caller;
use ringlog_io::io::memory;

use super::Registry;
use super::turns::Turn;
use crate::api::{Attempt, Nature, Outcome, Request};
use crate::fault::{self, Fault, Result};
use crate::job::{Job, JobKey};
use crate::limits::{REQUEST_JOBS_TIME_MAX, STORED_MEMORY_SHARE, list_bytes_max};
use crate::log::Position;
use crate::sandbox::{self, Client, Lane, Worker};
use crate::state::State;

/// Where a request is decided. It only moves to later stages.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
enum Stage {
    Lookup,
    Registration,
    Check,
}

enum Step {
    Decided(Outcome, Position),
    MoveTo(Stage),
}

impl Step {
    fn decided(self) -> Option<(Outcome, Position)> {
        match self {
            Step::Decided(outcome, position) => Some((outcome, position)),
            Step::MoveTo(_) => None,
        }
    }
}

impl Registry {
    /// If `subject_turn` is given and empty, a request that needs a comparison first waits for its subject's turn and puts it there.
    pub(super) async fn decide(
        self: &Arc<Self>,
        caller: &Caller,
        request: &Arc<Request>,
        mut subject_turn: Option<&mut Option<Turn>>,
    ) -> Result<(Outcome, Position)> {
        let mut step = self.step_without_jobs(caller, request).await?;
        loop {
            let stage = match step {
                Step::Decided(outcome, position) => return Ok((outcome, position)),
                Step::MoveTo(stage) => stage,
            };
            if stage == Stage::Check
                && let Some(turn) = subject_turn.take().filter(|it| it.is_none())
            {
                let subject = self.log.glance().state.unaliased(&request.scope());
                *turn = Some(self.turns.subject(subject).await?);
                // The previous holder has often registered the same schema.
                if let Some(decided) = self.decide_without_jobs(caller, request).await? {
                    return Ok(decided);
                }
            }
            step = self
                .step(caller, request, stage, Client::of(caller))
                .await?;
        }
    }

    /// `None` if the decision needs a job.
    pub(super) async fn decide_without_jobs(
        self: &Arc<Self>,
        caller: &Caller,
        request: &Arc<Request>,
    ) -> Result<Option<(Outcome, Position)>> {
        Ok(self.step_without_jobs(caller, request).await?.decided())
    }

    /// `None` if the decision needs a comparison. Other clients wait for the slow lane, so this passes the caller's other requests.
    pub(super) async fn decide_in_slow_lane(
        self: &Arc<Self>,
        caller: &Caller,
        request: &Arc<Request>,
    ) -> Result<Option<(Outcome, Position)>> {
        let step = self.step(caller, request, Stage::Registration, Client::Broker);
        Ok(step.await?.decided())
    }

    async fn step_without_jobs(
        self: &Arc<Self>,
        caller: &Caller,
        request: &Arc<Request>,
    ) -> Result<Step> {
        self.demand_loaded()?;
        let (registry, caller, request) = (self.clone(), caller.clone(), request.clone());
        let advance = move || registry.advance(&caller, &request, None);
        self.workers.run(advance).await
    }

    async fn step(
        self: &Arc<Self>,
        caller: &Caller,
        request: &Arc<Request>,
        stage: Stage,
        client: Client,
    ) -> Result<Step> {
        self.demand_loaded()?;
        let (queue, lane) = match stage {
            Stage::Lookup => (&sandbox::LOOKUPS, Lane::General(client)),
            Stage::Registration => (&sandbox::LOOKUPS, Lane::Registrations(client)),
            Stage::Check if request.is_check => (&sandbox::CHECKS, Lane::General(client)),
            Stage::Check => (&sandbox::CHECKS, Lane::Registrations(client)),
        };
        let (registry, caller, request) = (self.clone(), caller.clone(), request.clone());
        let advance = move |it: &mut Worker| registry.advance(&caller, &request, Some((stage, it)));
        queue.run(lane, advance).await
    }

    fn demand_loaded(&self) -> Result<()> {
        if self.log.progress.borrow().position.is_none() {
            return Err(Fault::new(
                fault::STORE,
                "The registry has not read its topic yet",
            ));
        }
        Ok(())
    }

    fn advance(
        &self,
        caller: &Caller,
        request: &Request,
        mut worker: Option<(Stage, &mut Worker)>,
    ) -> Result<Step> {
        // Checks must not evict the results of lookups.
        request.jobs().cache = (!request.is_check).then_some(&sandbox::CACHE);
        let started = Instant::now();
        loop {
            let (attempt, position, stored_bytes) = self.log.study(|mirror| {
                let attempt = self.with_call(caller, request, mirror, |it| it.attempt());
                (attempt, mirror.position, mirror.state.stored_bytes)
            });
            let jobs = match attempt {
                Attempt::Decided(outcome) => {
                    let outcome = outcome?;
                    if !outcome.records.is_empty() {
                        demand_memory(request, stored_bytes)?;
                    }
                    return Ok(Step::Decided(outcome, position));
                }
                Attempt::Needs(jobs) => jobs,
            };
            let is_check = request.is_check || matches!(jobs[..], [(_, Job::Compare(_))]);
            let needed = if is_check {
                Stage::Check
            } else if worker.is_none() && self.log.study(|it| may_be_new(&it.state, request, &jobs))
            {
                Stage::Registration
            } else {
                Stage::Lookup
            };
            let Some((_, worker)) = worker.as_mut().filter(|it| it.0 >= needed) else {
                request.jobs().drop_large();
                return Ok(Step::MoveTo(needed));
            };
            if started.elapsed() > REQUEST_JOBS_TIME_MAX {
                let seconds = REQUEST_JOBS_TIME_MAX.as_secs();
                let why = format_args!(
                    "Processing the schemas of the request takes more than {seconds} s"
                );
                return Err(Fault::new(fault::TIMEOUT, why));
            }
            let mut bytes = 0;
            for (key, job) in jobs {
                let output = worker.run(&job)?.output;
                bytes += output.as_ref().map_or(0, |it| it.get().len());
                request.jobs().insert(key, &job, output);
                if bytes > list_bytes_max() || started.elapsed() > REQUEST_JOBS_TIME_MAX {
                    break;
                }
            }
        }
    }
}

/// Every node holds all schemas, and loads them at each start. So running out of memory would last.
fn demand_memory(request: &Request, stored_bytes: usize) -> Result<()> {
    let max = memory::cache_bytes(STORED_MEMORY_SHARE, usize::MAX);
    // A deletion may first need a writable mode, so modes get extra room.
    let is_mode = request.nature == Nature::Change("AlterSchemaMode");
    let extra = if is_mode { max / 4 } else { 0 };
    if request.method == "DELETE" || stored_bytes.saturating_sub(extra) < max {
        return Ok(());
    }
    let why = format!(
        "The registry is full: its schemas use {} MiB, and the limit is {} MiB. Soft-delete schemas and then delete them with \
         permanent=true, or restart the brokers with more memory. If the registry is in read-only mode, end that mode with DELETE \
         /mode",
        stored_bytes >> 20,
        max >> 20
    );
    Err(Fault::new(fault::TOO_LARGE, why))
}

/// Producers look their schema up by registering it. That can be recognized without a job if they send exactly the stored text.
fn may_be_new(state: &State, request: &Request, jobs: &[(JobKey, Job)]) -> bool {
    let is_stored = |text: &str| {
        let versions = state.versions(&state.unaliased(&request.scope()));
        versions.iter().any(|it| *it.content.text == *text)
    };
    matches!(request.nature, Nature::Change(_))
        && !matches!(jobs, [(_, Job::Print { schema, .. })] if is_stored(schema.text.as_str()))
}
