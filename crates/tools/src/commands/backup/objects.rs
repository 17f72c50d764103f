//! The store of tiered storage for a command, which waits for its answers.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fmt::Display;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, channel};

use thiserror::Error;

use super::scan::OnDamage;
use crate::commands::CommandError;
use crate::io::terminal;
use crate::metadata::config::BrokerConfig;
use crate::metadata::config::remote::Location;
use crate::net::settings::error::SettingsFileError;
use crate::net::settings::{self, Given, Variables};
use crate::store::{Failure, Reply, Store, explained};

const URL: &str = "ringlog.remote.url";

pub(crate) struct Objects {
    url: String,
    pub store: Store,
    /// Those that were printed. A restore may read an object several times.
    warnings: RefCell<BTreeSet<String>>,
}

/// Begins a job of the store.
pub(crate) fn ask<T: Send + 'static>(start: impl FnOnce(Reply<T>)) -> Receiver<T> {
    let (sender, receiver) = channel();
    start(Box::new(move |it| drop(sender.send(it))));
    receiver
}

/// The reasons why the settings of the store cannot be read.
#[derive(Debug, Error)]
enum StoreConfigError {
    #[error("{}: {why}", file.display())]
    Unreadable { file: PathBuf, why: io::Error },
    #[error(transparent)]
    Syntax(#[from] SettingsFileError),
    #[error("{}", errors.join("\n"))]
    Provider { errors: Vec<String> },
}

/// The settings of a broker's file, which `RINGLOG_CONFIG` may name.
fn written(file: Option<&Path>, variables: &Variables) -> Result<Vec<Given>, StoreConfigError> {
    let Some(file) = file.or(variables.get("RINGLOG_CONFIG").map(Path::new)) else {
        return Ok(Vec::new());
    };
    let text = settings::read_text(file).map_err(|why| StoreConfigError::Unreadable {
        file: file.to_owned(),
        why,
    })?;
    Ok(settings::parse_properties(file, &text.text)?)
}

/// The plugin's settings for its store, from a broker's file and from its variables. The URL replaces the class of the store.
fn access(url: &str, file: Option<&Path>) -> Result<Vec<Given>, StoreConfigError> {
    const STORAGE: &str = "rsm.config.storage.";
    let variables = Variables::of_process();
    let mut given = written(file, &variables)?;
    if let Some(prefix) = settings::value(&given, "remote.log.storage.manager.impl.prefix") {
        let own = format!("{prefix}storage.");
        given
            .iter_mut()
            .for_each(|it| it.name = it.name.replacen(&own, STORAGE, 1));
    }
    for prefix in ["KAFKA_CFG_", "KAFKA_", "RINGLOG_"] {
        given.extend(variables.to_vec().into_iter().filter_map(|(place, value)| {
            let name = place.strip_prefix(prefix)?.to_lowercase().replace('_', ".");
            Some(Given { place, name, value })
        }));
    }
    let is_access = |name: &str| name.starts_with(STORAGE) && !name.ends_with(".backend.class");
    given.retain(|it| is_access(&it.name) || it.name.starts_with("config.providers"));
    // Only the settings of the store in use have their references resolved.
    given.push(Given {
        place: "the command".to_owned(),
        name: URL.to_owned(),
        value: url.to_owned(),
    });
    settings::provide(&mut given, &variables)
        .map_err(|errors| StoreConfigError::Provider { errors })?;
    given.retain(|it| is_access(&it.name));
    Ok(given)
}

impl Objects {
    pub(crate) fn open(url: &str, config: Option<&Path>) -> Result<Objects, CommandError> {
        let given =
            access(url, config).map_err(|why| CommandError::Usage(format!("--config {why}")))?;
        let pairs = given.iter().map(|it| (&*it.name, &*it.value));
        let config = BrokerConfig::parse(&Vec::from_iter(pairs.chain([(URL, url)])));
        let config = config
            .map_err(|all| CommandError::Usage(all[0].message.replace(URL, "the store")))?
            .0;
        let remote = config.remote().expect("it has a URL");
        let failed = |why: &dyn Display| CommandError::Usage(format!("cannot read {url}: {why}"));
        if let Location::Directory(root) = &remote.location {
            std::fs::read_dir(root).map_err(|why| failed(&why))?;
        }
        Ok(Objects {
            url: url.to_owned(),
            warnings: RefCell::default(),
            store: Store::start(remote).map_err(|why| failed(&why))?,
        })
    }

    pub(crate) fn failed(&self, why: impl Display) -> CommandError {
        CommandError::Usage(format!("cannot read {}: {why}", self.url))
    }

    pub(crate) fn answer<T>(&self, job: &Receiver<Result<T, Failure>>) -> Result<T, CommandError> {
        self.answer_or_damage(job)?.map_err(|why| self.failed(why))
    }

    /// The inner error is an object that is missing or damaged. A store that is only unavailable says nothing about its objects.
    pub(crate) fn answer_or_damage<T>(
        &self,
        job: &Receiver<Result<T, Failure>>,
    ) -> Result<Result<T, Failure>, CommandError> {
        match job.recv().map_err(|why| self.failed(why))? {
            Ok(answer) => Ok(Ok(answer)),
            Err(why @ (Failure::Missing(_) | Failure::Damaged { .. })) => Ok(Err(why)),
            Err(why) => Err(self.failed(explained(&why))),
        }
    }

    /// `None`, with a warning, for damage that may be skipped.
    pub(super) fn unless_damaged<T>(
        &self,
        answer: Result<T, Failure>,
        on_damage: OnDamage,
    ) -> Result<Option<T>, CommandError> {
        match (answer, on_damage) {
            (Ok(answer), _) => Ok(Some(answer)),
            (Err(why), OnDamage::Fail) => Err(self.failed(format!(
                "{why}. Put an intact copy of the object back, or add --skip-damage to restore all intact records"
            ))),
            (Err(why), OnDamage::Skip) => {
                let warning = format!(
                    "Warning: records are left out, because {why}. Without a segment's indexes or manifest, a transaction that was \
                     aborted in that segment is restored as committed."
                );
                if self.warnings.borrow_mut().insert(warning.clone()) {
                    terminal::note(warning);
                }
                Ok(None)
            }
        }
    }
}

#[test]
fn the_credentials_of_a_store_may_come_from_a_provider() {
    let directory = tempfile::tempdir().unwrap();
    let (file, folder) = (
        directory.path().join("server.properties"),
        directory.path().display(),
    );
    let text = format!(
        "config.providers=d\n\
         config.providers.d.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider\n\
         rsm.config.storage.azure.sas.token=${{d:{folder}:key}}"
    );
    std::fs::write(&file, text).unwrap();
    std::fs::write(directory.path().join("key"), "hush").unwrap();
    let given = access("az://old", Some(file.as_path())).unwrap();
    assert_eq!(
        settings::value(&given, "rsm.config.storage.azure.sas.token"),
        Some("hush")
    );
}
