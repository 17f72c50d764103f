//! Reads the committed batches of one partition from a bucket, some windows ahead.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::mpsc::Receiver;

use super::objects::{Objects, ask};
use super::replay::Stream;
use super::scan::OnDamage;
use crate::base::Offset;
use crate::commands::CommandError;
use crate::protocol::records::Batches;
use crate::store::Failure;
use crate::tier::layout::Layout;
use crate::tier::salvage::{Stretch, Uncommitted};
use crate::tier::window::Window;

/// The windows of one partition that are on their way.
const AHEAD: usize = 4;

/// What the bucket has of one partition.
#[derive(Default)]
pub(super) struct Remains {
    pub stretches: Vec<Stretch>,
    pub open: Uncommitted,
}

/// A window on its way, and the offsets that count in it.
type Load = (Receiver<Result<Window, Failure>>, Range<Offset>);

pub(super) struct Download<'a> {
    objects: &'a Objects,
    on_damage: OnDamage,
    /// Each with the first of its windows that is not asked for yet.
    unread: VecDeque<(&'a Stretch, Layout, usize)>,
    uncommitted: Uncommitted,
    loads: VecDeque<Load>,
    batches: VecDeque<Vec<u8>>,
}

impl<'a> Download<'a> {
    /// It loads all indexes first, because a marker may be in any later segment.
    pub(super) fn begin(
        objects: &'a Objects,
        remains: &'a Remains,
        on_damage: OnDamage,
    ) -> Result<Download<'a>, CommandError> {
        let (mut unread, mut uncommitted) = (VecDeque::new(), remains.open.clone());
        let load = |it: &Stretch| ask(|reply| objects.store.layout(it.segment.clone(), reply));
        let loads = Vec::from_iter(remains.stretches.iter().map(load));
        for (stretch, load) in remains.stretches.iter().zip(loads) {
            let layout = objects.answer_or_damage(&load)?;
            let Some(layout) = objects.unless_damaged(layout, on_damage)? else {
                continue;
            };
            let mut aborted = Vec::new();
            layout.collect_aborted(stretch.offsets.clone(), Offset(i64::MAX), &mut aborted);
            uncommitted.add(&aborted);
            let first = layout.window_at(stretch.offsets.start);
            unread.push_back((stretch, layout, first));
        }
        Ok(Download {
            objects,
            on_damage,
            unread,
            uncommitted,
            loads: VecDeque::new(),
            batches: VecDeque::new(),
        })
    }

    fn load_ahead(&mut self) -> Result<(), CommandError> {
        while self.loads.len() < AHEAD
            && let Some((stretch, layout, window)) = self.unread.pop_front()
        {
            let extent = layout
                .locate(window)
                .map_err(|why| self.objects.failed(why))?;
            let load = ask(|reply| {
                self.objects
                    .store
                    .window(stretch.segment.clone(), extent, reply)
            });
            self.loads.push_back((load, stretch.offsets.clone()));
            if window + 1 < layout.window_count() {
                self.unread.push_front((stretch, layout, window + 1));
            }
        }
        Ok(())
    }
}

impl Stream for Download<'_> {
    fn next(&mut self) -> Result<Option<Vec<u8>>, CommandError> {
        while self.batches.is_empty() {
            self.load_ahead()?;
            let Some((load, offsets)) = self.loads.pop_front() else {
                break;
            };
            let window = self.objects.answer_or_damage(&load)?;
            let Some(window) = self.objects.unless_damaged(window, self.on_damage)? else {
                continue;
            };
            let bytes = window
                .read(offsets, usize::MAX, true)
                .map_or(&[][..], |it| it.0);
            let committed = Batches::new(bytes).flatten().filter(|batch| {
                let header = batch.header();
                header.record_count > 0
                    && !header.attributes.is_control()
                    && !self.uncommitted.has(header)
            });
            self.batches.extend(committed.map(|it| it.bytes().to_vec()));
        }
        Ok(self.batches.pop_front())
    }
}
