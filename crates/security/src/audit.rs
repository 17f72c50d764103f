//! The audit log of a running broker. All threads add events, a thread of its own writes the file, and a shard writes the
//! topic. A thread that adds an event waits for neither.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread;
use std::time::{Duration, Instant};

use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};

use crate::access::{Line, Operation, ResourceType, Witness};
use crate::base::{NodeId, lock};
use crate::io::clock;
use crate::io::files::close_to_others;
use crate::limits::{
    AUDIT_BATCH_BYTES_MAX, AUDIT_CHANGES_MAX, AUDIT_INTERVAL_MS, AUDIT_STOP_MS_MAX,
};
use crate::metadata::config::{AuditKind, AuditSettings, AuditSettingsError, BrokerConfig};
use ringlog_metadata::audit::changes::Changes;
use ringlog_metadata::audit::{Actor, Backlog, Event, Recent, dropped_line};

pub use compat::start;

/// The settings of the audit log, and the lines that are not written yet.
pub struct Audit {
    node: NodeId,
    pub settings: AuditSettings,
    for_file: Option<Outlet>,
    pub for_topic: Option<Outlet>,
}

/// The lines for one destination. If it fails, the other one still gets all.
pub struct Outlet {
    node: NodeId,
    backlog: Mutex<Backlog>,
}

/// The audit log cannot be written as the settings ask.
#[derive(Debug, thiserror::Error)]
#[doc(hidden)]
pub enum AuditLogError {
    #[error(transparent)]
    Settings(#[from] AuditSettingsError),
    #[error("cannot write ringlog.audit.file {path}: {why}")]
    File { path: String, why: io::Error },
}

/// A request is not executed, because the audit log could not record its changes.
#[derive(Debug, thiserror::Error)]
pub enum Unrecordable {
    #[error(
        "its request names {0} changes, but the audit log records at most {AUDIT_CHANGES_MAX} for one request: split the request"
    )]
    TooMany(usize),
    #[error("the audit log has not written its earlier changes yet: check the audit file or topic")]
    Backlog,
}

/// Room for the changes of one request.
pub struct Reservation {
    audit: Arc<Audit>,
    actor: Actor,
    principal: Arc<str>,
    count: usize,
    /// For each outlet, true if it has the room.
    granted: Vec<bool>,
}

impl Reservation {
    pub fn record(&self, changes: &Changes) {
        let audit = &self.audit;
        for event in &changes.events {
            let line: Arc<str> = event.line(&time(), audit.node, &self.actor).into();
            for (outlet, has_room) in audit.outlets().zip(&self.granted) {
                match *has_room && event.class().is_ok {
                    true => outlet
                        .backlog()
                        .push_reserved(&self.principal, line.clone()),
                    false => outlet.backlog().push(event.class(), line.clone()),
                }
            }
        }
        audit.count_dropped(AuditKind::Change, changes.left_out);
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        for (outlet, _) in self.audit.outlets().zip(&self.granted).filter(|it| *it.1) {
            outlet.backlog().release(&self.principal, self.count);
        }
    }
}

/// Checks the settings, and starts the thread that writes the file. `None` if the broker has no audit log.
#[doc(hidden)]
pub fn open_log(config: &BrokerConfig) -> Result<Option<Arc<Audit>>, AuditLogError> {
    let Some(mut settings) = config.audit_settings()? else {
        return Ok(None);
    };
    // Only a shard can write the topic.
    let is_only_controller = config.voter().is_some_and(|it| !it.is_broker);
    if settings.topic.take_if(|_| is_only_controller).is_some() && settings.file.is_none() {
        tracing::warn!(
            target: "ringlog::control::audit",
            "a node that is only a controller does not write ringlog.audit.topic: set ringlog.audit.file to keep its events"
        );
        return Ok(None);
    }
    let node = config.node_id;
    let outlet = |_: &String| Outlet {
        node,
        backlog: Mutex::default(),
    };
    let audit = Arc::new(Audit {
        node,
        for_file: settings.file.as_ref().map(outlet),
        for_topic: settings.topic.as_ref().map(outlet),
        settings,
    });
    if let Some(path) = &audit.settings.file {
        let failed = |why| AuditLogError::File {
            path: path.clone(),
            why,
        };
        open(path).map_err(failed)?;
        let (audit, thread) = (audit.clone(), thread::Builder::new().name("audit".into()));
        thread.spawn(move || audit.write_file()).map_err(failed)?;
    }
    Ok(Some(audit))
}

impl Audit {
    pub fn wants(&self, kind: AuditKind) -> bool {
        self.settings.kinds.contains(&kind)
    }

    pub fn record(&self, actor: &Actor, event: &Event) {
        if self.wants(event.kind) {
            let line: Arc<str> = event.line(&time(), self.node, actor).into();
            for outlet in self.outlets() {
                outlet.backlog().push(event.class(), line.clone());
            }
        }
    }

    /// Reserves room for so many changes. One destination is enough, so that a failure of the other does not stop administration.
    pub fn reserve(
        self: &Arc<Self>,
        actor: Actor,
        count: usize,
    ) -> Result<Reservation, Unrecordable> {
        if count > AUDIT_CHANGES_MAX {
            return Err(Unrecordable::TooMany(count));
        }
        let principal = actor.principal.as_ref().map(ToString::to_string);
        let principal: Arc<str> = principal.unwrap_or_default().into();
        let granted = Vec::from_iter(
            self.outlets()
                .map(|it| it.backlog().reserve(&principal, count)),
        );
        if !granted.contains(&true) {
            return Err(Unrecordable::Backlog);
        }
        Ok(Reservation {
            audit: self.clone(),
            actor,
            principal,
            count,
            granted,
        })
    }

    /// Records changes that the broker has made by itself.
    pub fn record_changes(&self, actor: &Actor, changes: &Changes) {
        for event in &changes.events {
            self.record(actor, event);
        }
        self.count_dropped(AuditKind::Change, changes.left_out);
    }

    fn count_dropped(&self, kind: AuditKind, count: u64) {
        for outlet in self.outlets().filter(|_| count > 0 && self.wants(kind)) {
            outlet.backlog().count_dropped(kind, count);
        }
    }

    /// The events that the file and the topic have missed, together.
    pub fn dropped(&self) -> u64 {
        self.outlets().map(|it| it.backlog().dropped()).sum()
    }

    /// The lines that the file and the topic have not taken yet, together.
    pub fn waiting(&self) -> usize {
        self.outlets().map(|it| it.backlog().waiting()).sum()
    }

    /// Waits a moment until everything is written, while the shards still run.
    pub async fn flush(&self) {
        let begun = Instant::now();
        while self.waiting() > 0 && begun.elapsed() < Duration::from_millis(AUDIT_STOP_MS_MAX) {
            tokio::time::sleep(Duration::from_millis(AUDIT_INTERVAL_MS / 4)).await;
        }
    }

    /// Waits a moment for the file, after the shards have ended. Logs what is lost.
    pub fn finish(&self) {
        let waiting = |it: &Option<Outlet>| it.as_ref().map_or(0, |it| it.backlog().waiting());
        let (begun, limit) = (Instant::now(), Duration::from_millis(AUDIT_STOP_MS_MAX));
        while waiting(&self.for_file) > 0 && begun.elapsed() < limit {
            thread::sleep(Duration::from_millis(AUDIT_INTERVAL_MS / 4));
        }
        if self.waiting() > 0 {
            tracing::warn!(
                target: "ringlog::control::audit",
                missing_in_file = waiting(&self.for_file),
                missing_in_topic = waiting(&self.for_topic),
                "the broker is stopping before the last audit events were written"
            );
        }
    }

    fn outlets(&self) -> impl Iterator<Item = &Outlet> {
        self.for_file.iter().chain(&self.for_topic)
    }

    fn write_file(&self) {
        let (Some(path), Some(outlet)) = (&self.settings.file, &self.for_file) else {
            return;
        };
        let (mut is_failing, mut failure_bytes) = (false, 0);
        loop {
            let lines = outlet.oldest(AUDIT_BATCH_BYTES_MAX);
            if !lines.is_empty() {
                let failures = Vec::from_iter(outlet.backlog().failures().take(lines.len()));
                let marked = lines.iter().cloned().zip(failures);
                let written = distribute(
                    path,
                    self.settings.file_bytes_max,
                    &mut failure_bytes,
                    marked,
                );
                match (&written, is_failing) {
                    (Ok(()), true) => {
                        tracing::info!(target: "ringlog::control::audit", path, "writing to the audit file works again")
                    }
                    (Err(why), false) => tracing::error!(
                        target: "ringlog::control::audit",
                        path, %why,
                        "cannot write the audit file: events are buffered in memory, and are dropped when the buffer is full"
                    ),
                    _ => {}
                }
                is_failing = written.is_err();
                if !is_failing {
                    outlet.confirm(lines.len());
                }
            }
            if is_failing || outlet.backlog().waiting() == 0 {
                thread::sleep(Duration::from_millis(AUDIT_INTERVAL_MS));
            }
        }
    }
}

impl Outlet {
    /// The next lines to write. They are returned again until they are confirmed.
    pub fn oldest(&self, bytes_max: usize) -> Vec<Arc<str>> {
        let mut backlog = self.backlog();
        backlog.report_dropped(|counts| dropped_line(&time(), self.node, counts));
        backlog.oldest(bytes_max)
    }

    pub fn confirm(&self, count: usize) {
        self.backlog().confirm(count);
    }

    fn backlog(&self) -> MutexGuard<'_, Backlog> {
        lock(&self.backlog)
    }
}

/// The time in UTC, as in the broker's log.
fn time() -> String {
    let mut time = String::new();
    // A string takes any text.
    let _ = SystemTime.format_time(&mut Writer::new(&mut time));
    time
}

fn open(path: &str) -> io::Result<File> {
    let mut options = OpenOptions::new();
    let file = options.append(true).create(true).mode(0o640).open(path)?;
    // Someone else may have created the file, such as logrotate. If it is theirs, its mode is their choice.
    if file.metadata()?.is_file() {
        let _ = close_to_others(Path::new(path));
    }
    Ok(file)
}

/// Writes lines, of which the marked ones are failures. These may take half of the file, and further ones go to a file of their own.
/// So a stranger cannot cause the rotations that discard other events. `failure_bytes` is the part that they have taken.
fn distribute(
    path: &str,
    bytes_max: u64,
    failure_bytes: &mut u64,
    lines: impl Iterator<Item = (Arc<str>, bool)>,
) -> io::Result<()> {
    // The file is short after any rotation. A pipe or a device is never rotated.
    let metadata = fs::metadata(path).ok();
    let is_bounded = metadata.as_ref().is_none_or(fs::Metadata::is_file);
    let mut taken = metadata.map_or(0, |it| it.len()).min(*failure_bytes);
    let (mut kept, mut excess) = (Vec::new(), Vec::new());
    for (line, is_failure) in lines {
        let more = if is_failure && is_bounded {
            line.len() as u64 + 1
        } else {
            0
        };
        if taken + more <= bytes_max / 2 {
            taken += more;
            kept.push(line);
        } else {
            excess.push(line);
        }
    }
    if !excess.is_empty() {
        append(&format!("{path}.failures"), bytes_max / 2, &excess)?;
    }
    if !kept.is_empty() {
        append(path, bytes_max, &kept)?;
    }
    *failure_bytes = taken;
    Ok(())
}

/// Opens the file each time, so logrotate may rename it without a signal.
fn append(path: &str, bytes_max: u64, lines: &[Arc<str>]) -> io::Result<()> {
    let text = lines.join("\n") + "\n";
    let mut file = open(path)?;
    let metadata = file.metadata()?;
    if !metadata.is_file() {
        return file.write_all(text.as_bytes());
    }
    let mut len = metadata.len();
    if len > 0 && len + text.len() as u64 > bytes_max {
        fs::rename(path, format!("{path}.1"))?;
        (file, len) = (open(path)?, 0);
    }
    let written = file.write_all(text.as_bytes());
    // After half a line, the next attempt would spoil a whole one.
    written.and_then(|()| file.sync_data()).inspect_err(|_| {
        let _ = file.set_len(len);
    })
}

/// Turns the authorizer's decisions about one client into events.
pub struct Decisions {
    pub audit: Arc<Audit>,
    pub actor: Actor,
    /// True if the client may act as a broker. Brokers write the audit topic, which must not audit itself.
    pub is_broker: bool,
    pub recent: Mutex<Recent>,
}

impl Decisions {
    fn record(&self, kind: AuditKind, line: &Line<'_>) {
        let event = Event::decision(
            kind,
            line.api.spec().name,
            line.operation,
            line.resource,
            line.name,
        );
        self.audit.record(&self.actor, &event);
    }
}

impl Witness for Decisions {
    fn allowed(&self, line: &Line<'_>) {
        let is_own = || self.is_broker && self.audit.settings.topic.as_deref() == Some(line.name);
        let kind = match (line.resource, line.operation) {
            (ResourceType::Topic, Operation::Read) => AuditKind::Read,
            (ResourceType::Topic, Operation::Write) if !is_own() => AuditKind::Write,
            _ => return,
        };
        let is_new = || {
            let mut recent = lock(&self.recent);
            recent.is_new(line.api, line.name, clock::now().mono)
        };
        if self.audit.wants(kind) && is_new() {
            self.record(kind, line);
        }
    }

    fn refused(&self, line: Option<&Line<'_>>) {
        match line {
            Some(line) => self.record(AuditKind::Denial, line),
            None => self.audit.count_dropped(AuditKind::Denial, 1),
        }
    }
}

/// The released function, whose error is text.
mod compat {
    use super::{Arc, Audit, BrokerConfig};

    /// Checks the settings, and starts the thread that writes the file. `None` if the broker has no audit log.
    pub fn start(config: &BrokerConfig) -> Result<Option<Arc<Audit>>, String> {
        super::open_log(config).map_err(|why| why.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_file_is_renamed() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("audit").display().to_string();
        for line in ["one", "two", "three", "four", "a line beyond the limit"] {
            append(&path, 11, &[line.into()]).unwrap();
        }
        let read = |path: &str| fs::read_to_string(path).unwrap();
        assert_eq!(read(&path), "a line beyond the limit\n");
        assert_eq!(read(&format!("{path}.1")), "three\nfour\n");
        assert!(append("/dev/full", 11, &["lost".into()]).is_err());
    }
}
