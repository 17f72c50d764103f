//! The thread `link-promote`, which completes the promotions and truncations of an interrupted command. It never contacts the source,
//! so a failover ends even while the source hangs. It sleeps while the link has nothing to complete.

use std::collections::BTreeMap;
use std::sync::mpsc::{Receiver, TryRecvError};
use std::thread;

use ringlog_client::admin::topic_changes::TopicChange;
use ringlog_metadata::links::status::{Problem, kinds};
use ringlog_metadata::links::topics::{end_of_promotion, is_promotion_complete};

use crate::LOG_TARGET;
use crate::base::{MonoMs, TopicId};
use crate::io::clock;
use crate::limits::{PROMOTION_PAUSE, TRUNCATION_AGE_MS_MAX};
use crate::metadata::config::link::{LinkState, TopicState, names};
use crate::metadata::{ClusterImage, Topic};
use crate::outlet::Outlet;
use crate::problems::problem;
use crate::requests;
use crate::target::Target;

/// `wakes` has a message after each change of the cluster image. The thread ends when it is closed.
pub(crate) fn run(outlet: &Outlet, target: Target, wakes: &Receiver<()>) {
    let mut promoter = Promoter {
        link: &outlet.link,
        target,
        truncations: BTreeMap::new(),
        problems: Vec::new(),
    };
    loop {
        let has_work = promoter.pass();
        outlet.set_promoter_problems(std::mem::take(&mut promoter.problems));
        thread::sleep(PROMOTION_PAUSE);
        let is_wanted = match has_work {
            true => wakes.try_recv() != Err(TryRecvError::Disconnected),
            false => wakes.recv().is_ok(),
        };
        if !is_wanted {
            return;
        }
    }
}

struct Promoter<'a> {
    link: &'a str,
    target: Target,
    /// When this thread first saw each value of `ringlog.link.truncate`.
    truncations: BTreeMap<(TopicId, String), MonoMs>,
    problems: Vec<Problem>,
}

impl Promoter<'_> {
    /// Returns true if it must look again even if the image stays the same.
    fn pass(&mut self) -> bool {
        let image = self.target.image();
        let topics = image.topics_of_link(self.link);
        let promoting = topics.filter(|(_, it)| it.state == TopicState::Promoting);
        let promoting: Vec<&Topic> = promoting.map(|(topic, _)| &**topic).collect();
        self.end_promotions(&promoting);
        self.end_truncations(&image);
        !promoting.is_empty() || !self.truncations.is_empty()
    }

    fn end_promotions(&mut self, promoting: &[&Topic]) {
        let is_led = |it: &&Topic| it.partitions.iter().all(|it| it.leader.get() >= 0);
        let led = Vec::from_iter(promoting.iter().copied().filter(is_led));
        let (status, errors) = requests::describe_link(&mut self.target, self.link, &led);
        for why in errors {
            let message = format!("cannot check a promotion: {}", why.without_option_hint());
            self.problems.push(problem(kinds::TARGET, "", message));
        }
        let reported = status.iter().flat_map(|it| &it.topics);
        let reported = BTreeMap::from_iter(reported.map(|it| (it.id, it)));
        let complete = led.into_iter().filter(|topic| {
            let status = reported.get(&topic.id);
            status.is_some_and(|status| is_promotion_complete(topic, status))
        });
        let topics = self.change(&Vec::from_iter(complete), &end_of_promotion());
        if topics > 0 {
            tracing::info!(target: LOG_TARGET, link = self.link, topics, "marked topics as promoted, because all their partitions accept writes");
        }
    }

    fn end_truncations(&mut self, image: &ClusterImage) {
        let (now, known) = (clock::mono(), std::mem::take(&mut self.truncations));
        let copies = image
            .link(self.link)
            .is_some_and(|it| it.state == LinkState::Copying);
        let mut stale: Vec<&Topic> = Vec::new();
        for (topic, link) in image.topics_of_link(self.link) {
            let is_paused = link.state == TopicState::Paused || (link.state.is_copy() && !copies);
            let Some(cuts) = topic.overrides.get(names::TRUNCATE).filter(|_| !is_paused) else {
                continue;
            };
            let key = (topic.id, cuts.clone());
            let since = known.get(&key).copied().unwrap_or(now);
            self.truncations.insert(key, since);
            if now.ms_since(since) >= TRUNCATION_AGE_MS_MAX {
                stale.push(topic);
            }
        }
        let deletion = [(names::TRUNCATE.to_owned(), None)];
        self.change(&stale, &deletion);
    }

    /// Returns the number of topics that have accepted the changes.
    fn change(&mut self, topics: &[&Topic], changes: &[(String, Option<String>)]) -> usize {
        let all = Vec::from_iter(topics.iter().map(|it| TopicChange {
            topic: it.name.to_string(),
            values: changes.to_vec(),
            partition_count: 0,
        }));
        match requests::alter_topics(&mut self.target, &all) {
            Ok(refusals) => {
                for (topic, why) in &refusals {
                    self.problems
                        .push(problem(kinds::TARGET, topic, why.without_option_hint()));
                }
                all.len().saturating_sub(refusals.len())
            }
            Err(why) => {
                self.problems
                    .push(problem(kinds::TARGET, "", why.without_option_hint()));
                0
            }
        }
    }
}
