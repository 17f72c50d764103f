//! The levels of the process's log lines, by module. They can change while it runs.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};

use tracing::Level;
use tracing::level_filters::LevelFilter;
use tracing_subscriber::Registry;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::reload::{Handle, Layer};

use crate::base::lock;

/// The logger for everything without a level of its own.
pub const ROOT: &str = "root";

/// The audit log, the modules with loggers, and [`ROOT`].
pub const NAMES: [&str; 9] = [
    "kafka.authorizer.logger",
    "ringlog",
    "ringlog::boot",
    "ringlog::control",
    "ringlog::group",
    "ringlog::io",
    "ringlog::metadata",
    "ringlog::shard",
    ROOT,
];

/// The levels by their names in Kafka, from the quietest. Ringlog writes no `FATAL` lines, so this level means silence.
const LEVELS: [(&str, LevelFilter); 6] = [
    ("FATAL", LevelFilter::OFF),
    ("ERROR", LevelFilter::ERROR),
    ("WARN", LevelFilter::WARN),
    ("INFO", LevelFilter::INFO),
    ("DEBUG", LevelFilter::DEBUG),
    ("TRACE", LevelFilter::TRACE),
];

struct Loggers {
    /// The levels from the command line.
    from_start: Targets,
    changed: BTreeMap<&'static str, LevelFilter>,
    filter: Handle<Targets, Registry>,
}

static LOGGERS: Mutex<Option<Loggers>> = Mutex::new(None);

/// Creates the filter of the log, with these levels.
pub fn start(levels: Targets) -> Layer<Targets, Registry> {
    let (layer, filter) = Layer::new(levels.clone());
    *loggers() = Some(Loggers {
        from_start: levels,
        changed: BTreeMap::new(),
        filter,
    });
    layer
}

/// All loggers with the names of their levels.
pub fn all() -> Vec<(&'static str, &'static str)> {
    let loggers = loggers();
    let Some(loggers) = &*loggers else {
        return Vec::new();
    };
    let targets = loggers.targets();
    NAMES.map(|name| (name, level_of(&targets, name))).to_vec()
}

/// True for the name of a level.
pub fn is_level(name: &str) -> bool {
    LEVELS.iter().any(|(known, _)| *known == name)
}

/// Changes the level of a logger, or resets it to that of the command line. Ignores unknown names.
pub fn set(name: &str, level: Option<&str>) {
    let known = NAMES.into_iter().find(|known| *known == name);
    let (Some(name), Some(loggers)) = (known, &mut *loggers()) else {
        return;
    };
    let level = LEVELS.iter().find(|(known, _)| Some(*known) == level);
    match level {
        Some((_, level)) => loggers.changed.insert(name, *level),
        None => loggers.changed.remove(name),
    };
    // This fails only if the log has ended.
    let _ = loggers.filter.reload(loggers.targets());
}

impl Loggers {
    fn targets(&self) -> Targets {
        let changed = self.changed.iter();
        changed.fold(self.from_start.clone(), |targets, (name, level)| {
            match *name == ROOT {
                true => targets.with_default(*level),
                false => targets.with_target(*name, *level),
            }
        })
    }
}

/// The most detailed level that a module logs.
fn level_of(targets: &Targets, name: &str) -> &'static str {
    let enabled = LEVELS.iter().rev().find(|(_, level)| {
        let level: Option<Level> = level.into_level();
        level.is_some_and(|level| targets.would_enable(name, &level))
    });
    enabled.map_or(LEVELS[0].0, |(name, _)| name)
}

fn loggers() -> MutexGuard<'static, Option<Loggers>> {
    lock(&LOGGERS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_logger_has_its_own_level_or_that_of_the_root() {
        let _layer = start("warn,ringlog::shard=debug".parse().unwrap());
        let level = |name: &str| all().into_iter().find(|it| it.0 == name).unwrap().1;
        assert_eq!(
            [level(ROOT), level("ringlog::io"), level("ringlog::shard")],
            ["WARN", "WARN", "DEBUG"]
        );
        set("ringlog::shard", Some("FATAL"));
        set(ROOT, Some("TRACE"));
        set("unknown", Some("TRACE"));
        assert_eq!(
            [level(ROOT), level("ringlog::io"), level("ringlog::shard")],
            ["TRACE", "TRACE", "FATAL"]
        );
        set("ringlog::shard", None);
        assert_eq!(level("ringlog::shard"), "DEBUG");
    }
}
