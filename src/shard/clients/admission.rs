//! Applies the limits on connections, on the shard that accepts them.
//!
//! As in Kafka, `max.connection.creation.rate` delays connections: the shard accepts no further one from that listener
//! meanwhile. All other limits close them.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use crate::io::executor::yield_to_io;
use crate::io::listener::RawConnection;
use crate::io::timer::sleep;
use crate::limits::DELAYED_CONNECTION_CHECK_MS;
use crate::quota::Counted;
use crate::shard::Shard;

pub use crate::shard::peers::admission::Admission;

impl Shard {
    /// Counts a new connection, or closes it if it exceeds a limit.
    pub async fn admit(
        self: &Rc<Self>,
        connection: RawConnection,
        listener: &Arc<str>,
    ) -> Option<(RawConnection, Box<Counted>)> {
        let (admission, address) = (&self.clients.admission, connection.peer().ip());
        // An address over its quota must not use up the rate of all others.
        if let Some(wait) = self.refuse_connection(address) {
            self.close_after(connection, wait);
            yield_to_io().await;
            return None;
        }
        self.keep_connection_rate(listener).await;
        let config = self.image().settings().clone();
        let limits = &config.connection_limits;
        admission.look_up(limits.hosts.clone()).await;
        let counts = &admission.counts;
        let counted = counts.admit(limits, &admission.looked_up.borrow().1, listener, address);
        match counted {
            Ok(counted) => Some((connection, Box::new(counted))),
            Err(excess) => {
                let (host, reason) = (address.to_string(), excess.to_string());
                let connections = &self.clients.connections;
                connections.turn_away(&host, &reason, self.now().mono);
                // A flood of refused connections must not keep the core from its other work.
                yield_to_io().await;
                None
            }
        }
    }

    /// Waits until the rates allow another connection, or until the limits change.
    async fn keep_connection_rate(&self, listener: &Arc<str>) {
        let config = self.image().settings().clone();
        let mut left_ms = self.delay_connection(listener);
        while left_ms > 0 && self.config().connection_limits == config.connection_limits {
            let ms = left_ms.min(DELAYED_CONNECTION_CHECK_MS);
            sleep(Duration::from_millis(ms)).await;
            left_ms -= ms;
        }
    }

    /// Keeps a refused connection open for a while, if the shard has a descriptor to spare.
    fn close_after(self: &Rc<Self>, connection: RawConnection, wait: Duration) {
        let Some(registered) = self.clients.connections.register(self) else {
            return;
        };
        self.metrics.place_here();
        self.spawn(async move {
            sleep(wait).await;
            drop((connection, registered));
        });
    }
}
