//! The threads of the shards: their cores, their back end, and the news of their end.

use std::io;

use tokio::sync::mpsc::UnboundedSender;

use super::data_dirs::DataDirs;
use crate::base::ShardId;
use crate::control::run::ShardNews;
use crate::io::backend::{self, Backend, Choice, Seat};
use crate::io::checks::HostError;
use crate::io::disk;
use crate::io::executor::spawn_shard_at;
use crate::metadata::config::BrokerConfig;
use crate::shard;
use crate::shard::run::ServiceInbox;
use crate::shard::start::ShardStart;

/// The back end that this host gives a broker with these settings.
pub(super) fn choose_backend(config: &BrokerConfig) -> Result<Choice, HostError> {
    backend::choose(wanted(config))
}

fn wanted(config: &BrokerConfig) -> Option<Backend> {
    Backend::named(config.io())
}

/// The seat of each shard. Logs a back end that the settings have not asked for.
pub(super) fn seats(
    config: &BrokerConfig,
    cores: &[usize],
    is_pinned: bool,
) -> Result<Vec<Seat>, HostError> {
    if let Some(why) = choose_backend(config)?.refusal {
        tracing::info!(
            target: "ringlog::boot", why = why.to_string(),
            "using epoll, because io_uring is not available: durability is the same, but CPU usage is higher"
        );
    }
    let seat = |core: &usize| Seat {
        core: is_pinned.then_some(*core),
        backend: wanted(config),
    };
    Ok(cores.iter().map(seat).collect())
}

/// Starts the thread of a shard. The control thread is always notified when it ends.
pub(super) fn spawn(
    seat: Seat,
    start: ShardStart,
    data_dirs: &DataDirs,
    services: Option<ServiceInbox>,
    news: UnboundedSender<ShardNews>,
) -> io::Result<()> {
    let id = start.id;
    let mut teller = Teller {
        id,
        news,
        result: None,
    };
    let locks: Vec<_> = data_dirs.iter().map(|it| it.lock.for_rings()).collect();
    spawn_shard_at(seat, &format!("shard-{id}"), move || async move {
        if let Err(why) = disk::keep_open(&locks) {
            tracing::warn!(
                target: "ringlog::boot", %why,
                "cannot register the locks of the data directories with io_uring: after a kill, run `ringlog log replay` before \
                 Kafka opens them, or set ringlog.io=epoll"
            );
        }
        teller.tell_start();
        let result = shard::run::run(start, services).await;
        teller.note_end(result);
    })?;
    Ok(())
}

/// Notifies the control thread when a shard's thread ends, also if its executor could not start.
struct Teller {
    id: ShardId,
    news: UnboundedSender<ShardNews>,
    result: Option<io::Result<()>>,
}

impl Teller {
    fn tell_start(&self) {
        // This fails only if the broker is shutting down anyway.
        let _ = self.news.send(ShardNews::Started);
    }

    fn note_end(&mut self, result: io::Result<()>) {
        self.result = Some(result);
    }
}

impl Drop for Teller {
    fn drop(&mut self) {
        let no_executor = || {
            let why = "cannot create its executor: the log has the reason";
            Err(io::Error::other(why))
        };
        let result = self.result.take().unwrap_or_else(no_executor);
        let _ = self.news.send(ShardNews::Ended(self.id, result));
    }
}
