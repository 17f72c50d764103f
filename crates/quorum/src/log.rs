//! The metadata log in memory: the newest snapshot, and the batches since the one before it.

use std::collections::VecDeque;

use bytes::Bytes;

use crate::base::{LeaderEpoch, Offset};
use crate::kraft::{
    Batch, BatchPosition, ChangeError, Quorum, RecordError, Replay, SnapshotName, Stamp,
};
use crate::protocol::records::{BatchHeader, BatchView, Batches};

/// A batch, as it is in a file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Stored {
    pub base: Offset,
    /// The offset after its last record.
    pub end: Offset,
    pub epoch: LeaderEpoch,
    pub bytes: Bytes,
}

impl Stored {
    pub fn encode(
        batch: &Batch,
        stamp: Stamp,
        metadata_version: i16,
    ) -> Result<Stored, ChangeError> {
        Ok(Stored {
            base: stamp.base,
            end: stamp.base.plus(batch.len() as i64),
            epoch: stamp.epoch,
            bytes: batch.encode(stamp, metadata_version)?.into(),
        })
    }

    /// Copies a batch whose checksum is correct. A control batch must be one that this release knows.
    pub fn copy_of(view: &BatchView<'_>) -> Result<Stored, RecordError> {
        let header = view.header();
        // Each record needs some bytes, so the entries of a batch cannot take much more memory than it does.
        let count = usize::try_from(header.last_offset_delta).map_or(usize::MAX, |delta| delta + 1);
        if count > view.payload().len() || !(0..i64::MAX / 2).contains(&header.base_offset.get()) {
            return Err(RecordError::Batch);
        }
        if header.attributes.is_control() {
            Batch::decode(view)?;
        }
        Ok(Stored {
            base: header.base_offset,
            end: header.next_offset(),
            epoch: header.leader_epoch,
            bytes: Bytes::copy_from_slice(view.bytes()),
        })
    }

    /// Splits bytes that have arrived. `None` unless they are intact batches without a gap.
    pub fn split(bytes: &[u8]) -> Option<Vec<Stored>> {
        let mut all: Vec<Stored> = Vec::new();
        let mut views = Batches::new(bytes);
        for view in views.by_ref() {
            let view = view.ok().filter(|it| it.verify_checksum().is_ok())?;
            let next = Stored::copy_of(&view).ok()?;
            if all
                .last()
                .is_some_and(|last| last.end != next.base || last.epoch > next.epoch)
            {
                return None;
            }
            all.push(next);
        }
        views.rest().is_empty().then_some(all)
    }

    pub fn decode(&self) -> Result<Batch, RecordError> {
        Batch::decode(&BatchView::first(&self.bytes).map_err(|_| RecordError::Batch)?)
    }

    /// The voters after this batch, if it names them.
    fn quorum_after(&self, before: &Quorum) -> Option<Quorum> {
        let view = BatchView::first(&self.bytes).ok()?;
        let is_control = view.header().attributes.is_control();
        let Batch::Control(records) = is_control.then(|| self.decode())?.ok()? else {
            return None;
        };
        let mut after = before.clone();
        records.into_iter().for_each(|record| after.note(record));
        (after != *before).then_some(after)
    }
}

/// A whole snapshot, as it is in its file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Snapshot {
    pub name: SnapshotName,
    pub bytes: Bytes,
    pub quorum: Quorum,
}

impl Snapshot {
    /// Also returns its records.
    pub fn read(name: SnapshotName, bytes: Bytes) -> Result<(Snapshot, Replay), RecordError> {
        let mut replay = Replay::default();
        for view in Batches::new(&bytes) {
            let view = view.ok().filter(|it| it.verify_checksum().is_ok());
            replay.push(Batch::decode(&view.ok_or(RecordError::Batch)?)?);
        }
        if !replay.footer {
            return Err(RecordError::Batch);
        }
        let quorum = replay.quorum.clone();
        Ok((
            Snapshot {
                name,
                bytes,
                quorum,
            },
            replay,
        ))
    }
}

/// How the log of a node that fetches compares with this one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fit {
    /// It is a prefix.
    Prefix,
    /// Both have this epoch, which ends here in this log. The other log goes on differently.
    Diverges(SnapshotName),
    /// It needs the snapshot.
    Behind(SnapshotName),
}

#[derive(Clone, Debug)]
pub struct Log {
    /// The position before the first batch.
    start: SnapshotName,
    batches: VecDeque<Stored>,
    /// The voters from each offset on. The first ones hold at the start.
    quorums: Vec<(Offset, Quorum)>,
    snapshot: Option<Snapshot>,
}

impl Log {
    /// A log without records. `quorum` has the voters with which its directory was formatted.
    pub fn empty(quorum: Quorum) -> Log {
        Log {
            start: SnapshotName::BOOTSTRAP,
            batches: VecDeque::new(),
            quorums: vec![(Offset::ZERO, quorum)],
            snapshot: None,
        }
    }

    pub fn after(snapshot: Snapshot) -> Log {
        Log {
            start: snapshot.name,
            batches: VecDeque::new(),
            quorums: vec![(snapshot.name.end, snapshot.quorum.clone())],
            snapshot: Some(snapshot),
        }
    }

    pub fn start(&self) -> Offset {
        self.start.end
    }

    pub fn end(&self) -> Offset {
        self.batches.back().map_or(self.start.end, |it| it.end)
    }

    pub fn last_epoch(&self) -> LeaderEpoch {
        self.batches.back().map_or(self.start.epoch, |it| it.epoch)
    }

    pub fn snapshot(&self) -> Option<&Snapshot> {
        self.snapshot.as_ref()
    }

    /// The epoch of the record before an offset, if the log knows it.
    pub fn epoch_before(&self, offset: Offset) -> Option<LeaderEpoch> {
        match offset > self.start.end {
            true => self.from(offset.plus(-1)).next().map(|it| it.epoch),
            false => (offset == self.start.end).then_some(self.start.epoch),
        }
    }

    /// The batch with the record before an offset, if the log still has it.
    pub fn position_before(&self, offset: Offset) -> Option<BatchPosition> {
        let batch = self.from(offset.plus(-1)).next()?;
        let header = BatchHeader::parse(&batch.bytes).ok()?;
        let position = BatchPosition::of(&header, self.epoch_before(batch.base)?);
        (batch.base < offset).then_some(position)
    }

    pub(crate) fn checksum_before(&self, offset: Offset) -> Option<u32> {
        self.position_before(offset).map(|it| it.checksum)
    }

    /// True if the log has a batch of this epoch, or begins after the start of that epoch.
    pub(crate) fn has_epoch(&self, epoch: LeaderEpoch) -> bool {
        let first = self.batches.partition_point(|it| it.epoch < epoch);
        self.start.epoch >= epoch || self.batches.get(first).is_some_and(|it| it.epoch == epoch)
    }

    /// The batch with an offset, and all later ones.
    pub fn from(&self, offset: Offset) -> impl Iterator<Item = &Stored> {
        self.batches
            .range(self.batches.partition_point(|it| it.end <= offset)..)
    }

    /// The same up to `end`, within a number of bytes. The first batch may exceed them.
    pub fn read(
        &self,
        offset: Offset,
        end: Offset,
        bytes_max: usize,
    ) -> impl Iterator<Item = &Stored> {
        let mut bytes = 0;
        self.from(offset).take_while(move |it| {
            let is_first = bytes == 0;
            bytes += it.bytes.len();
            it.end <= end && (is_first || bytes <= bytes_max)
        })
    }

    /// Compares a log that ends at this position, by the rules of Kafka's leaders.
    pub fn fit(&self, theirs: SnapshotName) -> Fit {
        let is_behind = theirs.end < self.start.end
            || theirs.epoch < self.start.epoch
            || theirs.end == self.start.end && theirs.epoch != self.start.epoch
            || theirs.end == Offset::ZERO;
        match &self.snapshot {
            Some(snapshot) if is_behind => return Fit::Behind(snapshot.name),
            None if theirs.end == Offset::ZERO => return Fit::Prefix,
            _ => {}
        }
        let shared = self.batches.partition_point(|it| it.epoch <= theirs.epoch);
        let last = shared.checked_sub(1).map(|at| &self.batches[at]);
        let ours = last.map_or(self.start, |it| SnapshotName {
            end: it.end,
            epoch: it.epoch,
        });
        match ours.epoch == theirs.epoch && ours.end >= theirs.end {
            true => Fit::Prefix,
            false => Fit::Diverges(ours),
        }
    }

    /// The voters that the log names at an offset.
    pub fn quorum_at(&self, offset: Offset) -> &Quorum {
        let known = self.quorums.partition_point(|it| it.0 <= offset);
        &self.quorums[known.saturating_sub(1)].1
    }

    /// The newest voters, which may not be committed.
    pub fn quorum(&self) -> &Quorum {
        self.quorum_at(self.end())
    }

    /// The offset from which the newest voters hold.
    pub fn quorum_since(&self) -> Offset {
        self.quorums.last().map_or(Offset::ZERO, |it| it.0)
    }

    /// An offset that is certainly committed. No leader changes the voters before the last change is.
    pub fn assured(&self) -> Offset {
        let before_last = self.quorums.iter().rev().nth(1);
        let snapshot = self
            .snapshot
            .as_ref()
            .map_or(Offset::ZERO, |it| it.name.end);
        before_last.map_or(snapshot, |it| it.0.max(snapshot))
    }

    /// Adds a batch. It replaces all batches from its offset on.
    pub fn put(&mut self, batch: Stored) {
        self.batches
            .truncate(self.batches.partition_point(|it| it.end <= batch.base));
        self.quorums
            .truncate(self.quorums.partition_point(|it| it.0 <= batch.base));
        assert_eq!(self.end(), batch.base, "a log is cut between batches");
        let changed = batch.quorum_after(self.quorum());
        self.quorums.extend(changed.map(|it| (batch.end, it)));
        self.batches.push_back(batch);
    }

    /// Takes a snapshot of this log's committed records, and forgets the batches before the previous one.
    pub fn compact(&mut self, snapshot: Snapshot) {
        if let Some(previous) = self.snapshot.replace(snapshot) {
            self.start = previous.name;
            self.batches.drain(
                ..self
                    .batches
                    .partition_point(|it| it.end <= previous.name.end),
            );
            let known = self.quorums.partition_point(|it| it.0 <= previous.name.end);
            self.quorums.drain(..known.saturating_sub(1));
        }
    }
}
