//! Events that remove the end of the log: truncations, crashes and power cuts.

use super::{Input, Stored, World};
use crate::base::{LeaderEpoch, Offset};
use crate::log::{ActiveSegment, LeaderEpochs, Log, RecoveredLog, Remains, Segment};
use crate::partition::{Effects, Partition};

impl World {
    /// A new leader has fewer records.
    pub(super) fn truncate(&mut self, input: &mut Input<'_>) {
        let next = LeaderEpoch(self.partition.leader_epoch().0 + 1);
        self.partition.follow(next, &mut self.effects);
        let end = self.partition.log().log_end_offset();
        let target = match input.one_in(16) {
            true => end.plus(5),
            false => end.plus(-i64::from(input.byte() % 12)),
        };
        self.partition.truncate(target, &mut self.effects);
    }

    pub(super) fn finish_truncation(&mut self) {
        let Some(op) = self.truncation.take() else {
            return;
        };
        assert!(self.disk.is_idle(), "nothing else touches the files");
        self.disk.forget_entries();
        for segment in &op.deleted {
            self.disk.delete(*segment);
        }
        let holds_target = |b: &&Stored| b.end_offset > op.target;
        let cut = self.batches.iter().find(holds_target);
        let end = cut.map_or(op.target, |batch| batch.base_offset);
        self.producers.truncate(end);
        let remains = match op.segment {
            Some(segment) => Remains {
                active: self.active_segment(segment.base_offset, end),
                end,
                producers: op.loses_producers.then(|| self.producers.replayed()),
            },
            None => Remains::nothing(op.target, self.now.wall),
        };
        if op.segment.is_none() {
            self.batches.clear();
            self.producers.clear();
        }
        let end = remains.end;
        let active = remains.active.segment;
        self.disk.truncate(active.base_offset, active.size_bytes);
        self.batches.retain(|b| b.end_offset <= end);
        self.acked_written = self.acked_written.min(end);
        self.acked_durable = self.acked_durable.min(end);
        let out = &mut self.effects;
        self.partition.on_truncated(self.now, Ok(remains), out);
    }

    /// Kills the process or cuts the power. Then recovers the log from the disk.
    pub(super) fn crash(&mut self, input: &mut Input<'_>) {
        let power = input.one_in(2);
        self.disk.crash(power);
        self.truncation = None;
        let start = self.partition.log().log_start_offset();
        let broken = self.batches.iter().position(|b| !self.disk.is_written(b));
        self.batches.truncate(broken.unwrap_or(self.batches.len()));
        let log_end = self.batches.last().map_or(start, |b| b.end_offset);
        let acked = if power {
            self.acked_durable
        } else {
            self.acked_written
        };
        assert!(log_end >= acked, "an acknowledged batch is lost");
        self.recover(start.min(log_end), log_end);
    }

    fn recover(&mut self, start: Offset, log_end: Offset) {
        let mut bases: Vec<Offset> = self.batches.iter().map(|b| b.segment).collect();
        bases.dedup();
        let active = bases.pop().unwrap_or(log_end);
        self.producers.truncate(log_end);
        let found = RecoveredLog {
            closed: bases
                .iter()
                .map(|&base| self.active_segment(base, log_end).segment)
                .collect::<Vec<Segment>>(),
            active: self.active_segment(active, log_end),
            log_start_offset: start,
            log_end_offset: log_end,
            epochs: LeaderEpochs::default(),
            producers: self.producers.replayed(),
        };
        let epoch = self.partition.leader_epoch();
        let log = Log::recovered(self.config.clone(), found).expect("segments are in order");
        let reserved = self.disk.recovered(active, log.active().segment.size_bytes);
        self.partition = Partition::recovered(self.now, log, epoch, reserved);
        self.partition.set_write_bytes_max(12_000);
        self.partition.use_journal(self.entry_bytes_max);
        self.partition.allow_bulk(log_end.0 % 2 == 1);
        self.acked_written = log_end;
        self.acked_durable = log_end;
        self.waiting.clear();
        self.watching.clear();
        self.effects = Effects::new();
    }

    /// The segment that a scan up to `end` would find.
    fn active_segment(&self, base: Offset, end: Offset) -> ActiveSegment {
        let mut kept = ActiveSegment::empty(base, self.now.wall);
        let inside = |b: &&Stored| b.segment == base && b.end_offset <= end;
        for batch in self.batches.iter().filter(inside) {
            let last_offset = batch.end_offset.plus(-1);
            kept.push(&self.config, self.now.wall, &batch.info, last_offset);
        }
        kept
    }
}
