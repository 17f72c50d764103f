//! The simulation's replacement for the thread that writes the metadata log.

use std::cell::RefCell;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use crate::control::log_writer::{Committed, Written};
use crate::control::metadata_log::MetadataLog;
use crate::io::alarm::Alarm;
use crate::io::{clock, fs};
use crate::kraft::Record;
use crate::metadata::ClusterImage;

/// Writes at once, and reports the result after the latency of the disk. So requests arrive while a proposal is in flight.
pub(super) struct LogWriter {
    log: RefCell<Box<MetadataLog>>,
    result: RefCell<Option<Written>>,
    latency: Alarm,
}

impl LogWriter {
    pub(super) fn start(log: MetadataLog) -> io::Result<LogWriter> {
        Ok(LogWriter {
            log: RefCell::new(Box::new(log)),
            result: RefCell::default(),
            latency: Alarm::new(),
        })
    }

    pub(super) fn append(&self, changes: Vec<Vec<Record>>) {
        let mut log = self.log.borrow_mut();
        let appended = log.append(&changes, clock::now().wall);
        let result = appended.map(|end| Committed {
            changes,
            end,
            wants_snapshot: log.wants_snapshot(),
        });
        let earlier = self.result.replace(Some(result));
        assert!(earlier.is_none(), "two proposals are in flight");
        self.latency
            .set(Some(Duration::from_micros(fs::delay_us())));
    }

    pub(super) fn snapshot(&self, image: Arc<ClusterImage>) {
        // If this fails, the log continues without a snapshot.
        let _ = self.log.borrow_mut().snapshot(&image, clock::now().wall);
    }

    pub(super) async fn written(&mut self) -> Option<Written> {
        self.latency.rung().await;
        self.result.take()
    }

    pub(super) async fn close(&mut self) {}
}
