//! Writes the metadata log on its own thread. If the disk hangs, only metadata changes wait.

use std::io;
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, Sender};
use std::thread;

use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use super::metadata_log::{MetadataLog, MetadataLogError};
use crate::base::Offset;
use crate::io::clock;
use crate::kraft::Record;
use crate::metadata::ClusterImage;

enum Job {
    Append(Vec<Vec<Record>>),
    Snapshot(Arc<ClusterImage>),
}

/// Changes that are durable.
#[derive(Debug)]
pub(crate) struct Committed {
    pub changes: Vec<Vec<Record>>,
    /// The offset after them.
    pub end: Offset,
    /// True if the log has grown enough for a snapshot.
    pub wants_snapshot: bool,
}

/// The result of an append.
pub(crate) type Written = Result<Committed, MetadataLogError>;

/// The thread with the metadata log. It executes its jobs in order.
pub struct LogWriter {
    /// `None` while it closes.
    jobs: Option<Sender<Job>>,
    written: UnboundedReceiver<Written>,
}

impl LogWriter {
    pub(crate) fn start(log: MetadataLog) -> io::Result<LogWriter> {
        let (jobs, to_do) = mpsc::channel();
        let (results, written) = unbounded_channel();
        let thread = thread::Builder::new().name("metadata-log".to_owned());
        thread.spawn(move || write(log, &to_do, &results))?;
        Ok(LogWriter {
            jobs: Some(jobs),
            written,
        })
    }

    /// Starts to write changes, all or none. [`LogWriter::written`] returns the result.
    pub(crate) fn append(&self, changes: Vec<Vec<Record>>) {
        self.order(Job::Append(changes));
    }

    /// Starts to write a snapshot, before any further append. The image must have all changes so far.
    pub(crate) fn snapshot(&self, image: Arc<ClusterImage>) {
        self.order(Job::Snapshot(image));
    }

    fn order(&self, job: Job) {
        if let Some(jobs) = &self.jobs {
            // The thread ends only after `close`.
            let _ = jobs.send(job);
        }
    }

    /// The result of the next append. The caller may stop waiting without losing a result.
    pub(crate) async fn written(&mut self) -> Option<Written> {
        self.written.recv().await
    }

    /// Waits until all jobs are done and the thread has ended.
    pub(crate) async fn close(&mut self) {
        self.jobs = None;
        while self.written.recv().await.is_some() {}
    }
}

fn write(mut log: MetadataLog, jobs: &Receiver<Job>, results: &UnboundedSender<Written>) {
    while let Ok(job) = jobs.recv() {
        let now = clock::now().wall;
        match job {
            Job::Append(changes) => {
                let appended = log.append(&changes, now);
                let committed = appended.map(|end| Committed {
                    changes,
                    end,
                    wants_snapshot: log.wants_snapshot(),
                });
                let _ = results.send(committed);
            }
            Job::Snapshot(image) => {
                if let Err(error) = log.snapshot(&image, now) {
                    tracing::warn!(
                        target: "ringlog::control::log_writer",
                        %error,
                        "cannot write a metadata snapshot: the metadata log keeps growing until the next attempt succeeds"
                    );
                }
            }
        }
    }
}
