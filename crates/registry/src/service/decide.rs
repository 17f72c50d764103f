//! Decides a request. Most requests need no job. The others move to a queue of the sandbox, which runs their jobs without
//! the lock on the state. So a slow schema holds up neither the follower nor the requests that wait for it.

use std::sync::Arc;
use std::time::Instant;

use super::Registry;
use crate::admin::gate::Caller;
use crate::api::{Attempt, Outcome, Request};
use crate::fault::{self, Fault, Result};
use crate::job::Job;
use crate::limits::{LIST_BYTES_MAX, REQUEST_JOBS_TIME_MAX};
use crate::log::Position;
use crate::sandbox::{self, Worker};

/// Where a request is decided. It only moves to later stages.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
enum Stage {
    Lookup,
    Check,
}

enum Step {
    Decided(Outcome, Position),
    MoveTo(Stage),
}

impl Registry {
    pub(super) async fn decide_on_worker(
        self: &Arc<Self>,
        caller: &Caller,
        request: &Arc<Request>,
    ) -> Result<(Outcome, Position)> {
        self.demand_loaded()?;
        let (user, mut stage) = (&caller.principal.name, None);
        loop {
            let (registry, caller, request) = (self.clone(), caller.clone(), request.clone());
            let advance = move |worker: Option<&mut Worker>| {
                registry.advance(&caller, &request, stage.zip(worker))
            };
            let step = match stage {
                None => self.workers.run(move || advance(None)).await,
                Some(Stage::Lookup) => {
                    sandbox::LOOKUPS
                        .run(user, move |it| advance(Some(it)))
                        .await
                }
                Some(Stage::Check) => sandbox::CHECKS.run(user, move |it| advance(Some(it))).await,
            };
            match step? {
                Step::Decided(outcome, position) => return Ok((outcome, position)),
                Step::MoveTo(next) => stage = Some(next),
            }
        }
    }

    /// `None` if the decision needs a job.
    pub(super) async fn decide_without_jobs(
        self: &Arc<Self>,
        caller: &Caller,
        request: &Arc<Request>,
    ) -> Result<Option<(Outcome, Position)>> {
        self.demand_loaded()?;
        let (registry, caller, request) = (self.clone(), caller.clone(), request.clone());
        let advance = move || registry.advance(&caller, &request, None);
        Ok(match self.workers.run(advance).await? {
            Step::Decided(outcome, position) => Some((outcome, position)),
            Step::MoveTo(_) => None,
        })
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
            let (attempt, position) = self.log.study(|mirror| {
                (
                    self.with_call(caller, request, mirror, |it| it.attempt()),
                    mirror.position,
                )
            });
            let jobs = match attempt {
                Attempt::Decided(outcome) => return Ok(Step::Decided(outcome?, position)),
                Attempt::Needs(jobs) => jobs,
            };
            let is_check = request.is_check || matches!(jobs[..], [(_, Job::Compare(_))]);
            let needed = if is_check {
                Stage::Check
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
                if bytes > LIST_BYTES_MAX || started.elapsed() > REQUEST_JOBS_TIME_MAX {
                    break;
                }
            }
        }
    }
}
