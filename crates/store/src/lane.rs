//! A thread that runs transfers side by side.

use std::future::pending;
use std::io;
use std::sync::Arc;
use std::thread;

use tokio::runtime::{Builder, Handle, Runtime};

use crate::failure::Failure;
use crate::io::priority::set_nice;
use crate::limits::{PARTS_MAX, THREAD_IDLE_MAX};
use crate::settings::RemoteSettings;
use crate::transfers::Transfers;

pub(crate) struct Lane {
    runtime: Handle,
    transfers: Arc<Transfers>,
}

impl Lane {
    pub(crate) fn start(
        name: &str,
        nice: i32,
        settings: &Arc<RemoteSettings>,
    ) -> Result<Lane, Failure> {
        let failed = |why| Failure::unavailable(&why);
        let transfers = Arc::new(Transfers::open(settings)?);
        let runtime = runtime(name).map_err(failed)?;
        let lane = Lane {
            runtime: runtime.handle().clone(),
            transfers,
        };
        let run = move || {
            if nice != 0 {
                set_nice(nice);
            }
            runtime.block_on(pending::<()>());
        };
        let thread = thread::Builder::new().name(name.to_owned());
        thread.spawn(run).map_err(failed)?;
        Ok(lane)
    }

    pub(crate) fn run<T: 'static, F>(
        &self,
        reply: impl FnOnce(T) + Send + 'static,
        job: impl FnOnce(Arc<Transfers>) -> F,
    ) where
        F: Future<Output = T> + Send + 'static,
    {
        let job = job(self.transfers.clone());
        self.runtime.spawn(async move { reply(job.await) });
    }
}

fn runtime(name: &str) -> io::Result<Runtime> {
    Builder::new_current_thread()
        .enable_all()
        .thread_name(name)
        .max_blocking_threads(2 * PARTS_MAX)
        .thread_keep_alive(THREAD_IDLE_MAX)
        .build()
}

#[test]
fn a_light_load_does_not_keep_the_threads_of_a_burst() {
    let runtime = runtime("test").unwrap();
    let worker = || {
        runtime
            .block_on(runtime.spawn_blocking(|| thread::current().id()))
            .unwrap()
    };
    let first = worker();
    assert!((0..20).any(|_| {
        thread::sleep(std::time::Duration::from_millis(500));
        worker() != first
    }));
}
