//! The open connections of a server, ordered by their last request.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};

use tokio::task::JoinHandle;

use crate::base::lock;

#[derive(Default)]
pub struct OpenConnections {
    tasks: Mutex<HashMap<u64, ConnectionTask>>,
    /// Counts connections and requests, which puts them in order.
    events: AtomicU64,
}

struct ConnectionTask {
    handle: JoinHandle<()>,
    last_event: Arc<AtomicU64>,
}

/// A connection's entry in [`OpenConnections`]. Dropping it removes the entry.
pub(super) struct Activity {
    connections: Arc<OpenConnections>,
    id: u64,
    last_event: Arc<AtomicU64>,
}

impl OpenConnections {
    pub fn count(&self) -> usize {
        lock(&self.tasks).len()
    }

    /// Serves a new connection in its own task. If `limit` connections are already open, this closes the one whose last
    /// request is the oldest. It waits until that socket is closed, so that a burst of connections cannot exhaust the file descriptors.
    pub(super) async fn admit<F>(self: &Arc<Self>, limit: usize, serve: impl FnOnce(Activity) -> F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let id = self.events.fetch_add(1, Relaxed);
        let last_event = Arc::new(AtomicU64::new(id));
        let evicted = self.remove_idlest(limit);
        // The runtime has one thread, so the task cannot end before its entry exists.
        let handle = tokio::spawn(serve(Activity {
            connections: self.clone(),
            id,
            last_event: last_event.clone(),
        }));
        lock(&self.tasks).insert(id, ConnectionTask { handle, last_event });
        if let Some(evicted) = evicted {
            evicted.handle.abort();
            let _ = evicted.handle.await;
        }
    }

    fn remove_idlest(&self, limit: usize) -> Option<ConnectionTask> {
        let mut tasks = lock(&self.tasks);
        if tasks.len() < limit {
            return None;
        }
        let (&idlest, _) = tasks
            .iter()
            .min_by_key(|(_, task)| task.last_event.load(Relaxed))?;
        tasks.remove(&idlest)
    }
}

impl Activity {
    pub(super) fn note_request(&self) {
        let event = self.connections.events.fetch_add(1, Relaxed);
        self.last_event.store(event, Relaxed);
    }
}

impl Drop for Activity {
    fn drop(&mut self) {
        lock(&self.connections.tasks).remove(&self.id);
    }
}

#[cfg(test)]
#[tokio::test]
async fn a_new_connection_closes_the_idlest_before_the_next_is_accepted() {
    use tokio::sync::mpsc;

    let connections = Arc::<OpenConnections>::default();
    let mut clients = Vec::new();
    for number in 0..3 {
        let (client, mut requests) = mpsc::channel::<()>(1);
        let serve = |activity: Activity| async move {
            while requests.recv().await.is_some() {
                activity.note_request();
            }
        };
        connections.admit(2, serve).await;
        clients.push(client);
        if number == 1 {
            clients[0].send(()).await.unwrap();
            // There is room again once the task has taken the request.
            drop(clients[0].reserve().await);
        }
    }
    let closed = Vec::from_iter(clients.iter().map(mpsc::Sender::is_closed));
    assert_eq!(closed, [false, true, false]);
    assert_eq!(connections.count(), 2);
}
