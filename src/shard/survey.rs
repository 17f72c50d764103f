//! Answers the questions of a scrape. The work comes in small steps, with other tasks of the core in between.

mod lags;
mod load;

use std::collections::HashMap;
use std::rc::Rc;
use std::sync::Arc;

use crate::base::{Now, TopicId};
use crate::io::cpu_clock;
use crate::io::event::EventWaiter;
use crate::io::executor::yield_to_io;
use crate::limits::{
    LATE_TRANSACTION_MS, METRICS_GROUP_ID_BYTES_MAX, SURVEY_ITEMS_MAX, SURVEY_STEP,
};
use crate::metadata::ClusterImage;
use crate::metrics::{
    Commits, Details, GroupFigures, LinkSurvey, LinkedPartitionFigures, ReplicaFigures, Survey,
    TopicFigures,
};
use crate::node::mailbox::Question;
use crate::shard::calls::links::Links;
use crate::shard::hosted::Hosted;
use crate::shard::{Shard, census};

/// Runs until the shard ends.
pub(super) async fn run_surveys(shard: Rc<Shard>, bell: EventWaiter) {
    let links = Links::new("lag");
    loop {
        // A scrape that has given up no longer takes the answer.
        match shard.metrics.mailbox.take() {
            Some(Question::Survey(answer)) => drop(answer.send(survey(&shard).await)),
            Some(Question::Lags(positions, answer)) => {
                drop(answer.send(lags::measure(&shard, &links, &positions).await));
            }
            Some(Question::Clients(max, answer)) => {
                drop(answer.send(census::clients(&shard, max).await));
            }
            Some(Question::Partitions(answer)) => {
                drop(answer.send(census::partitions(&shard).await));
            }
            Some(Question::Load(answer)) => drop(answer.send(load::measure(&shard).await)),
            None => bell.rung().await,
        }
    }
}

impl Shard {
    /// Drops the counts of topics that no longer exist.
    pub(super) fn forget_deleted_topics(&self) {
        let image = self.image();
        self.metrics
            .keep_topics(|id| image.topic_by_id(id).is_some());
    }
}

async fn survey(shard: &Shard) -> Survey {
    let mut survey = Survey::default();
    let mut topics = HashMap::<TopicId, TopicFigures>::new();
    let has_replicas = shard.config().serves_kafka_metric_names();
    for step in shard.partitions.all().chunks(SURVEY_STEP) {
        let now = shard.now();
        for hosted in step {
            add_link(hosted, now, &mut survey.links);
            add_details(shard, hosted, has_replicas, &mut survey.details);
            let state = hosted.state.borrow();
            let figures = topics.entry(hosted.id.topic).or_default();
            figures.partitions += 1;
            figures.size_bytes += state.log().size_bytes();
            survey.out_of_space += u64::from(state.writes().is_out_of_space());
            shard.metrics.collect(hosted.id.topic, &hosted.meter);
        }
        yield_to_io().await;
    }
    let image = shard.image();
    survey.topics = topics.into_iter().chain(shard.metrics.traffic()).collect();
    if has_replicas {
        survey.details.batches = Vec::from_iter(shard.metrics.batches());
    }
    survey.libraries = shard.metrics.libraries();
    survey.disk_wait_us = shard.partitions.storage.disk_wait_us();
    survey.traffic = shard.metrics.all_traffic();
    survey.details.throttled = shard.metrics.throttled_clients();
    add_listeners(shard, &mut survey.details).await;
    add_groups(shard, &image, &mut survey).await;
    add_shares(shard, &image, &mut survey).await;
    add_link_reports(shard, &image, &mut survey.links);
    survey.cpu_us = cpu_clock::of_this_thread().map_or(0, |it| it.as_micros() as u64);
    survey.image = Some(image);
    survey
}

fn add_details(shard: &Shard, hosted: &Hosted, has_replicas: bool, details: &mut Details) {
    if hosted.is_closed() {
        return;
    }
    let state = hosted.state.borrow();
    let (log, stable) = (state.log(), state.last_stable_offset());
    if !state.leads() {
        let behind = hosted.meter.leaders_end.get() - log.log_end_offset().get();
        details.follower_lag_records = details
            .follower_lag_records
            .max(u64::try_from(behind).unwrap_or(0));
    } else if stable < state.high_watermark() {
        let age_ms = hosted
            .meter
            .timeline
            .borrow()
            .least_age_ms(shard.now().wall, log, stable);
        let allowed_ms = u64::from(shard.config().transaction_max_timeout_ms.unsigned_abs());
        details.oldest_transaction_ms = details.oldest_transaction_ms.max(age_ms);
        details.late_transactions += u64::from(age_ms > allowed_ms + LATE_TRANSACTION_MS);
    }
    details
        .replicas
        .extend(has_replicas.then(|| ReplicaFigures {
            topic: hosted.topic.borrow().clone(),
            partition: hosted.id.partition,
            size_bytes: log.size_bytes(),
            start: log.log_start_offset(),
            end: log.log_end_offset(),
            leads: state.leads(),
        }));
}

fn add_link(hosted: &Hosted, now: Now, links: &mut LinkSurvey) {
    let status = hosted.state.borrow().link_status(now);
    if let Some(status) = status.filter(|_| !hosted.is_closed()) {
        let figures = LinkedPartitionFigures {
            lag_records: status.lag_records,
            lag_ms: status.lag_ms,
            lost_offsets: status.lost_offsets,
            fault: status.fault.map(|it| it.name()),
        };
        links.partitions.insert(hosted.id, figures);
    }
}

/// The reports belong to the whole broker, so only the first shard reads them.
fn add_link_reports(shard: &Shard, image: &ClusterImage, links: &mut LinkSurvey) {
    if shard.id.index() > 0 {
        return;
    }
    for name in image.link_names() {
        let report = shard.partitions.link_board.report(name, shard.mono());
        links.reports.extend(report.map(|it| (name.to_owned(), it)));
    }
}

async fn add_listeners(shard: &Shard, details: &mut Details) {
    let names = shard
        .config()
        .listeners
        .iter()
        .map(|it| (it.name.as_str().into(), 0))
        .collect();
    details.listeners = names;
    for step in shard.clients.connections.all().chunks(SURVEY_STEP) {
        for peer in step.iter().filter_map(|it| it.1.peer()) {
            *details.listeners.entry(peer.listener.clone()).or_default() += 1;
        }
        yield_to_io().await;
    }
}

async fn add_shares(shard: &Shard, image: &ClusterImage, survey: &mut Survey) {
    let mut items = 0;
    for host in shard.coordinators.of_shares() {
        let mut after = None;
        while items < SURVEY_ITEMS_MAX {
            let step = host.read(|states| {
                let step = states.progress_after(after.as_ref()).take(SURVEY_STEP);
                Vec::from_iter(step.map(|(key, offset)| (key.clone(), offset)))
            });
            let step = step.unwrap_or_default();
            let Some((last, _)) = step.last() else { break };
            (after, items) = (Some(last.clone()), items + step.len());
            for same in step.chunk_by(|a, b| {
                (&a.0.group, a.0.partition.topic) == (&b.0.group, b.0.partition.topic)
            }) {
                let key = &same[0].0;
                let topic = image
                    .topic_by_id(key.partition.topic)
                    .filter(|_| key.group.len() <= METRICS_GROUP_ID_BYTES_MAX);
                let offsets = same
                    .iter()
                    .map(|it| (it.0.partition.partition, it.1))
                    .collect();
                survey.shares.extend(topic.map(|topic| GroupFigures {
                    id: key.group.clone(),
                    state: "",
                    members: 0,
                    epoch: 0,
                    commits: vec![Commits {
                        topic: topic.clone(),
                        offsets,
                    }],
                }));
            }
            yield_to_io().await;
        }
    }
}

async fn add_groups(shard: &Shard, image: &ClusterImage, survey: &mut Survey) {
    let (mut items, mut pause_at) = (0, SURVEY_STEP);
    for host in shard.coordinators.of_groups() {
        let mut after: Option<Arc<str>> = None;
        let before = survey.groups.len();
        while items < SURVEY_ITEMS_MAX {
            let next = host.read(|groups| {
                let mut group = groups.survey_after(after.as_deref(), image)?;
                groups.add_uncommitted(&mut group, image, SURVEY_ITEMS_MAX - items);
                Some(group)
            });
            let Some(group) = next.flatten() else { break };
            let offsets = group.commits.iter().map(|it| it.offsets.len());
            items += 1 + offsets.sum::<usize>();
            after = Some(group.id.clone());
            if group.id.len() <= METRICS_GROUP_ID_BYTES_MAX {
                survey.groups.push(group);
            }
            if items >= pause_at {
                pause_at = items + SURVEY_STEP;
                yield_to_io().await;
            }
        }
        let all = host.read(|groups| groups.group_count()).unwrap_or(0);
        survey.omitted_groups += all.saturating_sub(survey.groups.len() - before);
    }
}
