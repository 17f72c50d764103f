//! Compacts the logs of topics with `cleanup.policy=compact`: one log at a time in the whole broker, the dirtiest first
//! (Kafka's `LogCleaner`).
//!
//! All reading and writing happens off the core, in steps ([`pass`]). A new segment first becomes part of the log in memory.
//! Readers then use its open file and its index, while the files get their names. A reader that has begun before keeps
//! the old file, or starts again if it did not have it yet ([`Hosted::changes`]).

pub(crate) mod pass;

use std::cell::Cell;
use std::collections::BTreeSet;
use std::io;
use std::rc::Rc;
use std::time::Duration;

use crate::base::{MonoMs, Offset, TopicPartition};
use crate::io::blocking;
use crate::io::clock;
use crate::io::clock::mono_us;
use crate::io::executor::yield_to_io;
use crate::io::files::is_shortage;
use crate::io::segment_file::SegmentFile;
use crate::io::timer::sleep;
use crate::limits::{
    COMPACTION_CHECK_MS_MAX, COMPACTION_KEYS_BYTES_MIN, COMPACTION_PAUSE_MS_MIN,
    COMPACTION_RETRY_MS_MAX, COMPACTION_SMALL_STEP_BYTES, COMPACTION_STEP_BYTES,
    COMPACTION_TURN_POLL_MS,
};
use crate::log::compaction::{Compacted, CompactionRules, Dirt, SwapStep, swap_steps};
use crate::shard::hosted::Compaction;
use crate::shard::hosted::{Hosted, retention_time};
use crate::shard::maintenance::Maintenance;
use crate::shard::storage::apply::SPACE_RETRY;
use pass::{Pass, PassError, Step, Task, remove_drafts, swap};

/// Operators set levels by this released name.
const LOGGER: &str = "ringlog::shard::partitions::compaction";

/// Partitions that are looked at before others on the core have their turn.
const LOOKS_PER_TURN: usize = 64;

/// The compactions of a shard.
#[derive(Default)]
pub(crate) struct Compactions {
    pub(super) runs: Cell<bool>,
    /// The last one found no disk space or no descriptor.
    lacks_space: Cell<bool>,
}

/// The reasons why a compaction ends early.
enum Halt {
    /// The partition, the policy or the broker has ended, or the log has changed. Nothing is wrong.
    Interrupted,
    Failed(PassError),
}

impl From<PassError> for Halt {
    fn from(error: PassError) -> Halt {
        Halt::Failed(error)
    }
}

impl From<io::Error> for Halt {
    fn from(error: io::Error) -> Halt {
        Halt::Failed(PassError::Io(error))
    }
}

impl Maintenance {
    /// Runs for as long as the shard does.
    pub(crate) async fn run_compactions(self: Rc<Self>) {
        let (turns, shard) = (&self.hub.partitions.log_dirs.compactions, self.hub.id);
        // A log that could not be compacted waits for the others. It may lack space that they do not need.
        let mut failed = BTreeSet::new();
        let mut retry = MonoMs::default();
        while !self.ends.get() {
            if clock::now().mono >= retry {
                failed.clear();
            }
            let found = self.dirtiest(&failed).await.is_some();
            if !found {
                failed.clear();
                turns.leave(shard);
                self.pause_compactions().await;
            } else if !turns.is_next(shard) {
                sleep(Duration::from_millis(COMPACTION_TURN_POLL_MS)).await;
            } else if let Some((hosted, dirt)) = self.dirtiest(&failed).await {
                self.compactions.runs.set(true);
                hosted.compaction.set(Compaction::Running);
                let is_done = self.compact(&hosted, dirt).await;
                if hosted.is_compacting() {
                    hosted.compaction.set(Compaction::Idle);
                }
                self.compactions.runs.set(false);
                self.progress.notify();
                if !self.ends.get() {
                    self.storage.change(&hosted, |state, out| {
                        state.retention(retention_time(state), out)
                    });
                }
                turns.leave(shard);
                if !is_done {
                    failed.insert(hosted.id);
                    retry = clock::now().mono.plus_ms(COMPACTION_RETRY_MS_MAX);
                }
            }
        }
        turns.leave(shard);
    }

    /// Waits for `log.cleaner.backoff.ms`, which may change meanwhile.
    async fn pause_compactions(&self) {
        let begun = clock::now().mono;
        loop {
            let pause_ms = self.hub.config().log_cleaner_backoff_ms;
            let until = begun.plus_ms(pause_ms.max(COMPACTION_PAUSE_MS_MIN));
            if self.ends.get() || !self.wait_towards(until).await {
                return;
            }
        }
    }

    /// Waits until a time, but not for long, because settings may change. False if the time has come.
    async fn wait_towards(&self, until: MonoMs) -> bool {
        let left_ms = until.0.saturating_sub(clock::now().mono.0);
        if left_ms > 0 {
            sleep(Duration::from_millis(left_ms.min(COMPACTION_CHECK_MS_MAX))).await;
        }
        left_ms > 0
    }

    /// The log with the largest part that was never compacted, of those whose settings ask for a compaction now.
    async fn dirtiest(&self, except: &BTreeSet<TopicPartition>) -> Option<(Rc<Hosted>, Dirt)> {
        let mut dirtiest: Option<(Rc<Hosted>, Dirt)> = None;
        let (mut ratio_max, mut uncleanable) = (0.0_f64, 0);
        for (index, hosted) in self.hub.partitions.all().into_iter().enumerate() {
            if index % LOOKS_PER_TURN == LOOKS_PER_TURN - 1 {
                yield_to_io().await;
            }
            let is_uncleanable = hosted.compaction.get() == Compaction::Uncleanable;
            uncleanable += u64::from(is_uncleanable);
            if is_uncleanable || !self.may_compact(&hosted) {
                continue;
            }
            let rules = rules(&hosted);
            let now = clock::for_expiry(rules.min_lag_ms);
            let dirt = (hosted.state.borrow()).dirt(now, hosted.compacted.get(), &rules);
            ratio_max = ratio_max.max(dirt.ratio());
            let is_dirtier = |(_, other): &(_, Dirt)| dirt.ratio() > other.ratio();
            let is_due = dirt.is_due(&rules) && !except.contains(&hosted.id);
            // A crash could bring deleted segments back after this compaction has removed their tombstones.
            if is_due && !hosted.is_deleting() && dirtiest.as_ref().is_none_or(is_dirtier) {
                dirtiest = Some((hosted, dirt));
            }
        }
        self.hub
            .metrics
            .dirty_percent_max
            .set((ratio_max * 100.0) as u64);
        self.hub.metrics.uncleanable_partitions.set(uncleanable);
        dirtiest
    }

    /// False if a compaction of the partition must not begin, or has to end.
    fn may_compact(&self, hosted: &Hosted) -> bool {
        self.hub.config().log_cleaner_enable
            && !self.ends.get()
            && hosted.topic.borrow().config.cleanup_compact
            && !hosted.is_closed()
            && !hosted.is_moving()
            && !hosted.health.is_repairing()
            && !hosted.damages.is_undecided(Offset::ZERO)
            && !hosted.state.borrow().is_truncating()
    }

    /// Compacts a log. False if that was not possible now.
    async fn compact(self: &Rc<Self>, hosted: &Rc<Hosted>, dirt: Dirt) -> bool {
        let Some(_job) = hosted.begin_job() else {
            return false;
        };
        let (from, first) = (dirt.from, dirt.sources[0].segment.base_offset);
        let bytes_before = hosted.state.borrow().log().size_bytes();
        let end = match self.compacted(hosted, dirt).await {
            Ok(end) => end,
            Err(Halt::Interrupted) => return false,
            Err(Halt::Failed(error)) => {
                // DeleteRecords or a new limit may have deleted a segment that was to be read.
                let is_there = hosted.state.borrow().log().first_base() == first;
                if is_there && self.may_compact(hosted) {
                    self.compaction_failed(hosted, &error);
                }
                return false;
            }
        };
        let bytes = hosted.state.borrow().log().size_bytes();
        tracing::info!(target: LOGGER, partition = %hosted.name(), %from, %end, bytes_before, bytes, "compacted a log");
        self.compactions.lacks_space.set(false);
        self.hub.metrics.compactions.increment();
        if let Err(error) = hosted.note_compacted(end).await {
            tracing::warn!(
                target: LOGGER, partition = %hosted.name(), %error,
                "cannot write the checkpoint of a compaction: after a restart, the log is compacted again"
            );
        }
        true
    }

    fn compaction_failed(self: &Rc<Self>, hosted: &Rc<Hosted>, error: &PassError) {
        let is_passing = matches!(error, PassError::Io(error) if is_shortage(error));
        if !is_passing {
            hosted.compaction.set(Compaction::Uncleanable);
            tracing::error!(
                target: LOGGER, partition = %hosted.name(), %error,
                "cannot compact a log: it keeps growing until the damaged records are repaired or deleted, or the broker restarts"
            );
            self.storage.suspect(hosted, Offset::ZERO, u64::MAX);
        } else if !self.compactions.lacks_space.replace(true) {
            tracing::warn!(
                target: LOGGER, partition = %hosted.name(), %error,
                "out of disk space or file descriptors: the log is not compacted until a retry succeeds"
            );
        }
    }

    /// Compacts a log; the offset up to which that was done.
    async fn compacted(self: &Rc<Self>, hosted: &Rc<Hosted>, dirt: Dirt) -> Result<Offset, Halt> {
        let mut pass = self.pass(hosted, dirt).await?;
        let mut step_bytes = COMPACTION_SMALL_STEP_BYTES;
        let result = loop {
            let begun_us = mono_us();
            let work = move || {
                let step = pass.step(step_bytes);
                Ok((pass, step))
            };
            let (same, step) = blocking::background(work).await?;
            pass = same;
            let gone_on = match step {
                Ok(Step::Part { read, written }) => {
                    self.hub.metrics.compaction_read_bytes.add(read);
                    self.hub.metrics.compaction_written_bytes.add(written);
                    let next = self.keep_pace(hosted, begun_us, read + written).await;
                    next.map(|bytes| step_bytes = bytes)
                }
                Ok(Step::Segment(new, file)) => self.swap_in(hosted, &new, file).await,
                Ok(Step::End(end)) => break Ok(end),
                Err(error) => Err(error.into()),
            };
            if let Err(halt) = gone_on {
                break Err(halt);
            }
        };
        // The keys may have much memory, and to free it takes its time.
        let rest = move || {
            drop(pass);
            Ok(())
        };
        blocking::background(rest).await?;
        result
    }

    async fn pass(&self, hosted: &Hosted, mut dirt: Dirt) -> Result<Pass, Halt> {
        let lookup = hosted.state.borrow().look_up_aborts_to_compact(&mut dirt);
        let aborted = hosted.complete_lookup(lookup).await?;
        let state = hosted.state.borrow();
        let keys_bytes =
            usize::try_from(self.hub.config().log_cleaner_dedupe_buffer_size).unwrap_or(0);
        let retention_ms = hosted.topic.borrow().config.delete_retention_ms;
        let now = clock::for_expiry(retention_ms).wall;
        // A new delete horizon must also hold once a jump of the clock counts.
        let jumped_ms = clock::now().wall.0.saturating_sub(now.0).max(0);
        Ok(Pass::new(Task {
            directory: hosted.directory().to_owned(),
            config: state.log().config().clone(),
            from: dirt.from,
            sources: dirt.sources,
            aborted: aborted.ok_or(Halt::Interrupted)?,
            producers: state.last_of_producers(),
            keys_bytes: keys_bytes.max(COMPACTION_KEYS_BYTES_MIN),
            now,
            delete_retention_ms: retention_ms.saturating_add(jumped_ms),
            uncopied: (state.as_leader())
                .and_then(|it| it.first_uncopied(clock::mono(), hosted.copy_pause_ms_max())),
        }))
    }

    /// Waits after a step, as long as `log.cleaner.io.max.bytes.per.second` demands. Without that limit, the producers set the
    /// pace. Returns the size of the next step, which is large only if the compaction had no time to wait.
    async fn keep_pace(&self, hosted: &Hosted, begun_us: u64, bytes: u64) -> Result<u64, Halt> {
        let mut next_bytes = COMPACTION_STEP_BYTES;
        if self.hub.config().log_cleaner_io_max_bytes_per_second == f64::MAX {
            let took = Duration::from_micros(mono_us().saturating_sub(begun_us));
            let rest = self
                .hub
                .partitions
                .log_dirs
                .inflows
                .total()
                .rest_after(bytes, took);
            if !rest.is_zero() {
                sleep(rest).await;
                next_bytes = COMPACTION_SMALL_STEP_BYTES;
            }
        }
        loop {
            if !self.may_compact(hosted) {
                return Err(Halt::Interrupted);
            }
            let rate = self.hub.config().log_cleaner_io_max_bytes_per_second;
            let takes_us = (bytes as f64 * 1e6 / rate.max(1.0)) as u64;
            let until = MonoMs(begun_us.saturating_add(takes_us) / 1_000);
            if !self.wait_towards(until).await {
                return Ok(next_bytes);
            }
        }
    }

    /// Makes a new segment part of the log, and gives its files their names. If the process ends meanwhile, the next start
    /// completes that.
    async fn swap_in(
        self: &Rc<Self>,
        hosted: &Rc<Hosted>,
        new: &Compacted,
        file: SegmentFile,
    ) -> Result<(), Halt> {
        if !hosted.begin_swap(new, file) {
            let (directory, base) = (hosted.directory().to_owned(), new.segment.base_offset);
            blocking::run(move || remove_drafts(&directory, base)).await?;
            return Err(Halt::Interrupted);
        }
        hosted.damages.forget_segments(&new.replaces);
        for old in &new.replaces {
            self.storage.files.forget((hosted.id, *old));
        }
        let steps = swap_steps(&new.replaces, !new.aborted.is_empty());
        let retired = steps.iter().filter_map(|step| match step {
            SwapStep::Retire(name) => Some(hosted.directory().join(name.deleted().to_string())),
            _ => None,
        });
        let retired = retired.collect();
        let swapped = self.swapped(hosted, steps).await;
        if let Err(error) = &swapped
            && !hosted.is_closed()
        {
            self.storage
                .io_failed(hosted, "put a compacted segment in place", error);
        }
        hosted.end_swap();
        self.storage.mark_dirty(hosted); // Something may have waited for it.
        swapped.map_err(|_| Halt::Interrupted)?;
        hosted.on_aborts_stored(new.segment.base_offset, &new.aborted);
        self.storage.remove_later(hosted, retired);
        Ok(())
    }

    /// Carries out all steps. On a full disk it tries again, because the log in memory has the new segment already.
    async fn swapped(&self, hosted: &Hosted, mut steps: Vec<SwapStep>) -> io::Result<()> {
        loop {
            let directory = hosted.directory().to_owned();
            let work = move || {
                let (done, result) = swap(&directory, &steps);
                steps.drain(..done);
                Ok((steps, result))
            };
            let (left, result) = blocking::run(work).await?;
            steps = left;
            match result {
                Err(error) if is_shortage(&error) && !hosted.is_closed() => {
                    sleep(SPACE_RETRY).await;
                }
                done => return done,
            }
        }
    }
}

/// The settings of the partition's topic.
fn rules(hosted: &Hosted) -> CompactionRules {
    let config = &hosted.topic.borrow().config;
    CompactionRules {
        min_lag_ms: config.min_compaction_lag_ms,
        max_lag_ms: config.max_compaction_lag_ms,
        min_dirty_ratio: config.min_cleanable_dirty_ratio,
    }
}
