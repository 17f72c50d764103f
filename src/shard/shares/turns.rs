//! Limits the batches of dead letters that a shard makes at once. Each needs memory for a read, its decompressed records, and the
//! letters, and a group that rejects everything asks for one in each partition.

use std::pin::pin;

use tokio::sync::Semaphore;

use crate::io::timer::in_time;
use crate::limits::{DEAD_LETTER_READ_BYTES_MAX, DEAD_LETTER_TURN_MS};

pub(super) struct Turns(Semaphore);

impl Turns {
    pub(super) fn within(memory_bytes: usize) -> Turns {
        Turns(Semaphore::new(
            (memory_bytes / (3 * DEAD_LETTER_READ_BYTES_MAX)).max(1),
        ))
    }

    /// Does the work when its turn has come. If it takes long, the next one begins beside it: a topic that is unavailable must
    /// not hold up other groups.
    pub(super) async fn take<T>(&self, work: impl Future<Output = T>) -> T {
        let (turn, mut work) = (self.0.acquire().await, pin!(work));
        if let Some(done) = in_time(DEAD_LETTER_TURN_MS, &mut work).await {
            return done;
        }
        drop(turn);
        work.await
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::future::pending;
    use std::rc::Rc;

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
            let _hanging = [(); 5].map(|()| {
                let (turns, begun) = (turns.clone(), begun.clone());
                let work = async move {
                    begun.set(begun.get() + 1);
                    pending::<()>().await;
                };
                spawn(async move { turns.take(work).await })
            });
            yield_to_io().await;
            assert_eq!(begun.get(), 2);
            assert_eq!(turns.take(async { begun.get() }).await, 5);
        });
    }
}
