//! The connections to a link's source, which may be any Kafka-compatible cluster, and may be broken or hostile.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use ringlog_client::admin::settings::{Resource, Setting, describe_each};
use ringlog_client::leaders::{self, Isolation, LATEST};
use ringlog_client::offsets::Offsets;
use ringlog_client::{ClientError, Cluster, check};
use ringlog_metadata::links::topics::{
    SourceSettings, SourceTopic, WrongSource, check_source, setting_names,
};
use thiserror::Error;

use crate::base::text::escaped;
use crate::base::{NodeId, Offset};
use crate::limits::{DESCRIBED_TOPICS_MAX, SOURCE_RETRY_MAX, SOURCE_TEXT_CHARS_MAX};
use crate::metadata::ClusterImage;
use crate::metadata::config::PeerSecurity;
use crate::metadata::config::link::{LinkSettings, client_id};
use crate::node::links::NoCredentials;
use crate::protocol::messages::MetadataResponse;

/// Why a link cannot use its source now.
#[derive(Debug, Error)]
pub(crate) enum SourceError {
    #[error(transparent)]
    Credentials(#[from] NoCredentials),
    #[error("{}", .0.without_option_hint())]
    Client(#[from] ClientError),
    #[error(transparent)]
    Wrong(#[from] WrongSource),
    #[error("the source is too slow to describe all topics in time")]
    Slow,
}

pub(crate) struct Source {
    cluster: Cluster,
    /// The cluster id when the first connection was opened.
    id: String,
    deadline: Instant,
}

impl Source {
    pub(crate) fn connect(
        image: &ClusterImage,
        link: &LinkSettings,
        security: PeerSecurity,
        timeout: Duration,
    ) -> Result<Source, SourceError> {
        let cluster =
            Cluster::connect_untrusted(&link.servers(), &client_id(&link.name), timeout, security)?;
        check_source(image, link, cluster.id(), cluster.nodes().len())?;
        Ok(Source {
            id: cluster.id().to_owned(),
            cluster,
            deadline: Instant::now(),
        })
    }

    /// Empty if the source has no cluster id.
    pub(crate) fn id(&self) -> &str {
        &self.id
    }

    /// Begins work that sends no request after this time.
    pub(crate) fn begin(&mut self, limit: Duration) -> &mut Cluster {
        self.deadline = Instant::now() + limit;
        self.cluster.end_at(self.deadline);
        self.cluster.set_patience(SOURCE_RETRY_MAX);
        &mut self.cluster
    }

    /// Asks for the source's brokers again, and checks that it is still the same cluster.
    pub(crate) fn refresh(
        &mut self,
        image: &ClusterImage,
        link: &LinkSettings,
    ) -> Result<(), SourceError> {
        // After a failure, the client asks another broker.
        if self.cluster.describe(Some(&[])).is_err() {
            self.cluster.describe(Some(&[]))?;
        }
        self.check_identity(image, link, self.cluster.id(), self.cluster.nodes().len())
    }

    fn check_identity(
        &self,
        image: &ClusterImage,
        link: &LinkSettings,
        id: &str,
        brokers: usize,
    ) -> Result<(), SourceError> {
        check_source(image, link, id, brokers)?;
        match id == self.id {
            true => Ok(()),
            false => Err(SourceError::Wrong(WrongSource::OtherCluster {
                found: id.to_owned(),
                pinned: self.id.clone(),
            })),
        }
    }

    /// These topics or all, by name. The error of one topic does not affect the others.
    pub(crate) fn topics(
        &mut self,
        image: &ClusterImage,
        link: &LinkSettings,
        names: Option<&[&str]>,
    ) -> Result<BTreeMap<String, SourceTopic>, SourceError> {
        let answer = self.cluster.retry(|it| leaders::ask(it.any()?, names))?;
        let response: MetadataResponse<'_> = answer.read()?;
        check(response.error_code, || {
            "listing the source's topics".to_owned()
        })?;
        let id = response.cluster_id.unwrap_or_default();
        self.check_identity(image, link, id, response.brokers.len())?;
        Ok(SourceTopic::all_of(&response))
    }

    /// The settings of each of these topics, or the source's reason to refuse them.
    pub(crate) fn settings(
        &mut self,
        topics: &[&SourceTopic],
    ) -> Result<Vec<Result<SourceSettings, ClientError>>, SourceError> {
        let (names, mut all) = (setting_names(), Vec::with_capacity(topics.len()));
        // Every valid value is short, so the source cannot fill the memory with long ones.
        let keep = |described: Vec<Setting>| {
            let asked = described
                .into_iter()
                .filter(|it| names.contains(&it.name.as_str()));
            SourceSettings(
                asked
                    .filter_map(|it| Some((it.name, printable(&it.value?))))
                    .collect(),
            )
        };
        for chunk in topics.chunks(DESCRIBED_TOPICS_MAX) {
            if Instant::now() > self.deadline {
                return Err(SourceError::Slow);
            }
            let resources = Vec::from_iter(chunk.iter().map(|it| Resource::Topic(&it.name)));
            let described = describe_each(&mut self.cluster, &resources, Some(names.as_slice()))?;
            all.extend(
                described
                    .into_iter()
                    .map(|it| it.map(keep).map_err(shortened)),
            );
        }
        Ok(all)
    }

    /// The high watermark of each partition of these topics. `None` if its leader has not answered. Unlike [`Cluster::ends`],
    /// this does not retry, so one unavailable leader does not delay the other partitions.
    pub(crate) fn ends(&mut self, topics: &[&SourceTopic]) -> Vec<Vec<Option<Offset>>> {
        let mut by_leader = BTreeMap::<NodeId, Vec<(&str, i32)>>::new();
        for topic in topics {
            for (index, leader) in (0..).zip(&topic.leaders) {
                if let Some(leader) = leader {
                    by_leader
                        .entry(*leader)
                        .or_default()
                        .push((topic.name.as_str(), index));
                }
            }
        }
        let mut found = BTreeMap::<(&str, i32), Offset>::new();
        for (leader, partitions) in by_leader {
            let ends = self.ends_at(leader, &partitions).unwrap_or_default();
            for (name, index) in partitions {
                let end = ends.get(&(name.to_owned(), index)).filter(|it| **it >= 0);
                found.extend(end.map(|it| ((name, index), Offset(*it))));
            }
        }
        let of_topics = topics.iter().map(|topic| {
            let indexes = 0..topic.leaders.len() as i32;
            Vec::from_iter(indexes.map(|index| found.get(&(topic.name.as_str(), index)).copied()))
        });
        of_topics.collect()
    }

    fn ends_at(
        &mut self,
        leader: NodeId,
        partitions: &[(&str, i32)],
    ) -> Result<Offsets, ClientError> {
        let client = self.cluster.reach(leader.get(), true)?;
        leaders::offsets(
            client,
            partitions,
            (LATEST, Isolation::Uncommitted),
            &mut |_, _| true,
        )
    }
}

/// A text from the source, short and without control characters.
pub(crate) fn printable(text: &str) -> String {
    let start: String = text.chars().take(SOURCE_TEXT_CHARS_MAX).collect();
    escaped(&start).into_owned()
}

/// A probe keeps the refusals of all topics, so the source must not choose their size.
fn shortened(mut error: ClientError) -> ClientError {
    if let ClientError::Refused { why, .. } = &mut error {
        *why = printable(why);
    }
    error
}
