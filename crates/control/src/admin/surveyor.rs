//! Asks the shards and the disks for their figures when the metrics are scraped. It waits for none of them for long.

use std::collections::HashSet;
use std::io;
use std::path::{Path, PathBuf, absolute};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Mutex, oneshot};
use tokio::task::{JoinHandle, spawn_blocking};
use tokio::time::{Instant, timeout_at};

use super::recent::{Recent, Sums};
use super::vitals::{Contact, Vitals};
use crate::io::clock;
use crate::io::volume::{Volume, volume_of};
use crate::limits::{SURVEY_REST_FACTOR, SURVEY_REST_MS_MAX, SURVEY_WAIT_MS_MAX};
use crate::metadata::ClusterImage;
use crate::metadata::config::JmxNaming;
use crate::metrics::{GroupFigures, GroupLag, LagSheet, Summary, Survey};
use crate::node::log_dirs::{LogDir, LogDirs};
use crate::node::mailbox::Question;
use crate::node::metrics::ShardMetrics;
use crate::node::services::{Figure, Service};

const WAIT: Duration = Duration::from_millis(SURVEY_WAIT_MS_MAX);

/// The result of a survey.
#[derive(Debug, Default)]
pub struct Findings {
    pub node: Node,
    pub summary: Summary,
    /// For each shard, true if it has answered in time.
    pub responsive: Vec<bool>,
    /// The directories whose disks have answered in time.
    pub volumes: Vec<(String, Volume)>,
    #[doc(hidden)]
    pub contact: Contact,
    /// The CPU time of each shard.
    #[doc(hidden)]
    pub cpu_us: Vec<u64>,
    #[doc(hidden)]
    pub failed_directories: usize,
    /// The further names of the page, if it has any, and the figures that only those have.
    #[doc(hidden)]
    pub jmx: Option<(JmxNaming, Sums)>,
    #[doc(hidden)]
    pub of_services: Vec<Figure>,
}

/// The facts about this broker that never change.
#[derive(Clone, Debug, Default)]
pub struct Node {
    pub id: i32,
    pub cluster_id: String,
    /// The start of the process, in milliseconds since the Unix epoch.
    pub started_ms: i64,
}

/// Makes one survey at a time. Scrapes that come meanwhile, or soon after it, share its result.
#[derive(Clone, Debug, Default)]
pub struct Surveyor(Arc<Mutex<State>>, Arc<Vitals>, Services);

#[derive(Clone, Default)]
struct Services(Arc<[Arc<dyn Service>]>);

impl std::fmt::Debug for Services {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} services", self.0.len())
    }
}

#[derive(Debug, Default)]
struct State {
    node: Node,
    disks: Vec<Disk>,
    log_dirs: Vec<Arc<LogDir>>,
    recent: Recent,
    /// The last answer of each shard. Counters that fell would look like a restart.
    surveys: Vec<Survey>,
    /// The last result, and the time until which it is used again.
    last: Option<(Arc<Findings>, Instant)>,
}

#[derive(Debug)]
struct Disk {
    directory: PathBuf,
    /// A disk that hangs blocks one thread, not one for each scrape.
    measuring: Option<JoinHandle<io::Result<Volume>>>,
}

impl Surveyor {
    pub fn new(image: &ClusterImage, log_dirs: &LogDirs) -> Surveyor {
        let paths = log_dirs.iter().map(|it| it.absolute_path()).collect();
        Surveyor::of(image, paths, log_dirs.iter().cloned().collect())
    }

    /// The same surveyor on a node of a cluster.
    pub(crate) fn with(self, vitals: Arc<Vitals>) -> Surveyor {
        Surveyor(self.0, vitals, self.2)
    }

    /// The same on a node with the registry or the proxy.
    pub(crate) fn beside(self, services: Vec<Arc<dyn Service>>) -> Surveyor {
        Surveyor(self.0, self.1, Services(services.into()))
    }

    /// The service of this type, if it is on.
    #[doc(hidden)]
    pub fn service<S: Service>(&self) -> Option<Arc<S>> {
        self.2.0.iter().find_map(|it| {
            (it.clone() as Arc<dyn std::any::Any + Send + Sync>)
                .downcast()
                .ok()
        })
    }

    /// They need no survey, so they are always current.
    #[doc(hidden)]
    pub fn vitals(&self) -> &Vitals {
        &self.1
    }

    /// The same with absolute paths, for a node that may have no partitions.
    pub(crate) fn of(
        image: &ClusterImage,
        mut directories: Vec<PathBuf>,
        log_dirs: Vec<Arc<LogDir>>,
    ) -> Surveyor {
        let (settings, now) = (image.settings(), clock::now());
        let of_metadata = settings.metadata_log_dir.as_deref().map(Path::new);
        directories.extend(of_metadata.and_then(|path| absolute(path).ok()));
        directories.sort();
        directories.dedup();
        let disk = |directory| Disk {
            directory,
            measuring: None,
        };
        let state = State {
            log_dirs,
            node: Node {
                id: settings.node_id.get(),
                cluster_id: image.cluster_id().to_owned(),
                started_ms: now.wall.0 - now.mono.0 as i64,
            },
            disks: directories.into_iter().map(disk).collect(),
            ..State::default()
        };
        Surveyor(
            Arc::new(Mutex::new(state)),
            Arc::default(),
            Services::default(),
        )
    }

    /// The disks that answer in time. This does not disturb the shards.
    pub async fn volumes(&self) -> Vec<(String, Volume)> {
        let mut state = self.0.lock().await;
        state.disks.iter_mut().for_each(Disk::begin);
        state.volumes(Instant::now() + WAIT).await
    }

    /// The current figures.
    pub async fn findings(&self, shards: Arc<[ShardMetrics]>) -> Arc<Findings> {
        let mut state = self.0.clone().lock_owned().await;
        let began = Instant::now();
        if let Some((findings, _)) = state.last.as_ref().filter(|(_, until)| began < *until) {
            return findings.clone();
        }
        // A task of its own, so that a client that disconnects cannot begin one survey after the other.
        let (vitals, services) = (self.1.clone(), self.2.clone());
        let survey = tokio::spawn(async move {
            let handovers = || shards.iter().map(|it| it.handovers.get()).sum::<u64>();
            let before = handovers();
            let mut findings = state.survey(&shards, &vitals, &services).await;
            // Both shards may have missed what has moved meanwhile, and a gap in a series restarts its alerts.
            if handovers() != before && began.elapsed() < WAIT {
                findings = state.survey(&shards, &vitals, &services).await;
            }
            let findings = Arc::new(findings);
            let rest = began.elapsed() * SURVEY_REST_FACTOR;
            let rest = rest.min(Duration::from_millis(SURVEY_REST_MS_MAX));
            state.last = Some((findings.clone(), Instant::now() + rest));
            findings
        });
        survey.await.unwrap_or_default()
    }
}

impl State {
    async fn survey(
        &mut self,
        shards: &[ShardMetrics],
        vitals: &Vitals,
        services: &Services,
    ) -> Findings {
        let deadline = Instant::now() + WAIT;
        self.disks.iter_mut().for_each(Disk::begin);
        let ask = |shard| ask(shard, Question::Survey);
        let answers: Vec<_> = shards.iter().map(ask).collect();
        self.surveys.resize_with(shards.len(), Survey::default);
        let mut responsive = Vec::new();
        for (last, answer) in self.surveys.iter_mut().zip(answers) {
            let answer = timeout_at(deadline, answer).await;
            responsive.push(matches!(answer, Ok(Ok(_))));
            if let Ok(Ok(survey)) = answer {
                *last = survey;
            }
        }
        drop_duplicates(&mut self.surveys);
        let shares = Vec::from_iter(
            self.surveys
                .iter_mut()
                .flat_map(|it| std::mem::take(&mut it.shares)),
        );
        // One round for both kinds, so that a leader that does not answer delays the scrape only once.
        let groups = self.surveys.iter().flat_map(|it| &it.groups);
        let mut lags = lags(groups.chain(&shares).collect(), shards, &responsive).await;
        let share_rows: usize = shares.iter().map(|it| it.commits.len()).sum();
        let share_lags = lags.split_off(lags.len() - share_rows);
        let volumes = self.volumes(deadline).await;
        let cpu_us = Vec::from_iter(self.surveys.iter().map(|it| it.cpu_us));
        let image = vitals.image();
        let naming = image.as_ref().and_then(|it| it.settings().jmx_naming());
        let summary = match shards.is_empty() {
            true => Summary::of(
                &mut [Survey {
                    image,
                    ..Survey::default()
                }],
                lags,
            ),
            false => Summary::of(&mut self.surveys, lags),
        };
        Findings {
            node: self.node.clone(),
            summary: summary.with_shares(share_lags),
            contact: vitals.read(),
            of_services: services.0.iter().flat_map(|it| it.figures()).collect(),
            failed_directories: self.log_dirs.iter().filter(|it| it.has_failed()).count(),
            jmx: naming.map(|it| (it, self.recent.read(clock::now().mono, shards, &cpu_us))),
            cpu_us,
            responsive,
            volumes,
        }
    }

    async fn volumes(&mut self, deadline: Instant) -> Vec<(String, Volume)> {
        let mut volumes = Vec::new();
        for disk in &mut self.disks {
            let volume = disk.end(deadline).await;
            volumes.extend(volume.map(|it| (disk.directory.display().to_string(), it)));
        }
        volumes
    }
}

/// Two shards can report a coordinator that moves during the survey.
fn drop_duplicates(surveys: &mut [Survey]) {
    let (mut groups, mut shares) = (HashSet::new(), HashSet::new());
    for survey in surveys {
        survey.groups.retain(|it| groups.insert(it.id.clone()));
        for GroupFigures { id, commits, .. } in &mut survey.shares {
            for it in commits {
                let topic = it.topic.id;
                (it.offsets).retain(|(index, _)| shares.insert((id.clone(), topic, *index)));
            }
        }
    }
}

async fn lags(
    groups: Vec<&GroupFigures>,
    shards: &[ShardMetrics],
    responsive: &[bool],
) -> Vec<GroupLag> {
    let (mut sheet, questions) = LagSheet::new(groups.into_iter(), shards.len());
    let mut answers = Vec::new();
    for (index, positions) in questions.into_iter().enumerate() {
        if responsive[index] && !positions.is_empty() {
            let answer = ask(&shards[index], |to| Question::Lags(positions, to));
            answers.push((index, answer));
        }
    }
    let deadline = Instant::now() + WAIT;
    for (index, answer) in answers {
        if let Ok(Ok(lags)) = timeout_at(deadline, answer).await {
            sheet.enter(index, &lags);
        }
    }
    sheet.finish()
}

fn ask<T>(
    shard: &ShardMetrics,
    question: impl FnOnce(oneshot::Sender<T>) -> Question,
) -> oneshot::Receiver<T> {
    let (sender, receiver) = oneshot::channel();
    shard.mailbox.put(question(sender));
    receiver
}

impl Disk {
    fn begin(&mut self) {
        let directory = self.directory.clone();
        let measure = || spawn_blocking(move || volume_of(&directory));
        self.measuring.get_or_insert_with(measure);
    }

    async fn end(&mut self, deadline: Instant) -> Option<Volume> {
        let measured = timeout_at(deadline, self.measuring.as_mut()?).await.ok()?;
        self.measuring = None;
        measured.ok()?.ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_that_two_shards_report_counts_once() {
        let group = |id: &str| GroupFigures {
            id: id.into(),
            state: "",
            members: 0,
            epoch: 0,
            commits: Vec::new(),
        };
        let mut surveys = [["a", "b"], ["b", "c"]].map(|ids| Survey {
            groups: ids.map(group).into(),
            ..Survey::default()
        });
        drop_duplicates(&mut surveys);
        let ids = surveys.iter().flat_map(|it| &it.groups).map(|it| &*it.id);
        assert!(ids.eq(["a", "b", "c"]));
    }

    #[test]
    fn a_survey_during_a_handover_is_repeated() {
        let shards: Arc<[ShardMetrics]> = Arc::from([ShardMetrics::default()]);
        let answer = async {
            loop {
                if let Some(Question::Survey(to)) = shards[0].mailbox.take() {
                    shards[0].handovers.increment();
                    to.send(Survey::default()).unwrap();
                }
                tokio::task::yield_now().await;
            }
        };
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let (runtime, surveyor) = (runtime.enable_time().build().unwrap(), Surveyor::default());
        let scrape = surveyor.findings(shards.clone());
        runtime.block_on(async {
            tokio::select! { _ = scrape => {}, _ = answer => {} }
        });
        assert_eq!(shards[0].handovers.get(), 2);
    }

    #[test]
    fn a_shard_that_hangs_does_not_stop_the_scrape() {
        let shards: Arc<[ShardMetrics]> = (0..2).map(|_| ShardMetrics::default()).collect();
        let answer = async {
            loop {
                if let Some(Question::Survey(to)) = shards[1].mailbox.take() {
                    let survey = Survey {
                        out_of_space: 7,
                        ..Survey::default()
                    };
                    return to.send(survey).unwrap();
                }
                tokio::task::yield_now().await;
            }
        };
        let surveyor = Surveyor::default();
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_time().build().unwrap();
        let scrape = surveyor.findings(shards.clone());
        let (findings, ()) = runtime.block_on(async { tokio::join!(scrape, answer) });
        assert_eq!(findings.responsive, [false, true]);
        assert_eq!(findings.summary.out_of_space, 7);
    }
}
