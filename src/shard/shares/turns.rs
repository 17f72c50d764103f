//! Limits the batches of dead letters that a shard makes at once. Each needs memory for a read, its decompressed records, and the
//! letters, and a group that rejects everything asks for one in each partition.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;

use tokio::sync::{Semaphore, SemaphorePermit};

use crate::io::timer::in_time;
use crate::limits::{DEAD_LETTER_READ_BYTES_MAX, DEAD_LETTER_TURN_MS};

pub(super) struct Turns {
    turns: Semaphore,
    /// The groups that wait. Each has one place in the queue, however many partitions it has.
    places: RefCell<BTreeMap<Arc<str>, Rc<Semaphore>>>,
}

impl Turns {
    pub(super) fn within(memory_bytes: usize) -> Turns {
        let count = memory_bytes / (3 * DEAD_LETTER_READ_BYTES_MAX);
        Turns {
            turns: Semaphore::new(count.max(1)),
            places: RefCell::default(),
        }
    }

    /// Does the work when its turn has come. If it takes long, the next one begins beside it: a topic that is unavailable must
    /// not hold up other groups.
    pub(super) async fn take<T>(&self, group: &Arc<str>, work: impl Future<Output = T>) -> T {
        let (turn, mut work) = (self.wait(group).await, pin!(work));
        if let Some(done) = in_time(DEAD_LETTER_TURN_MS, &mut work).await {
            return done;
        }
        drop(turn);
        work.await
    }

    async fn wait(&self, group: &Arc<str>) -> Option<SemaphorePermit<'_>> {
        let new = || Rc::new(Semaphore::new(1));
        let place = (self.places.borrow_mut().entry(group.clone()))
            .or_insert_with(new)
            .clone();
        let _first_of_group = place.acquire().await;
        let turn = self.turns.acquire().await;
        // Only the map and this call have it.
        if Rc::strong_count(&place) == 2 {
            self.places.borrow_mut().remove(group);
        }
        turn.ok()
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::future::pending;

    use super::*;
    use crate::io::executor::testing::run_on_shard;
    use crate::io::executor::{spawn, yield_to_io};
    use crate::io::timer;

    #[test]
    fn work_waits_for_its_turn_but_not_for_work_that_hangs() {
        run_on_shard(|| async {
            spawn(timer::start()).detach();
            let (turns, begun) = (
                Rc::new(Turns::within(6 * DEAD_LETTER_READ_BYTES_MAX)),
                Rc::new(Cell::new(0)),
            );
            let _hanging = [(); 20].map(|()| {
                let (turns, begun) = (turns.clone(), begun.clone());
                let work = async move {
                    begun.set(begun.get() + 1);
                    pending::<()>().await;
                };
                spawn(async move { turns.take(&"stuck".into(), work).await })
            });
            yield_to_io().await;
            assert_eq!(begun.get(), 2);
            // Each of the two turns is free again, and the other group has only one place before this one.
            assert!(turns.take(&"other".into(), async { begun.get() }).await <= 4);
        });
    }
}
