//! One consumer: what it reads, and how far it is.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use ringlog_client::leaders::{Isolation, Place, Topic};
use ringlog_client::{ClientError, Cluster};
use ringlog_http::rest::{Fate, Receipt};
use ringlog_http::route::ProxyRoute;

use super::brokers::{Brokers, Outcome};
use crate::Proxy;
use crate::codes::{ILLEGAL_STATE, of_client};
use crate::fault::{Fault, Result};
use crate::formats::Format;
use crate::limits::{HANDOVER_MAX, ITEMS_MAX, RESETS_REPEATED_MAX, SENDING_WAIT, TOPICS_AGE_MAX};
use crate::pattern::Pattern;
use crate::protocol::ErrorCode;

/// The work of matching a pattern with all topics: enough for a usual one and a million names.
const PATTERN_STEPS_MAX: usize = 1 << 32;

pub(super) struct Settings {
    pub format: Format,
    /// Where a partition without a committed offset begins. `None` makes that an error.
    pub reset: Option<i64>,
    pub commits_itself: bool,
    pub isolation: Isolation,
    /// How long a request for records waits unless it says so itself.
    pub wait: Duration,
}

/// Its part in its group, which [`super::member`] keeps up.
#[derive(Default)]
pub(super) struct Member {
    /// Empty until the coordinator has given one.
    pub id: String,
    /// The generation of its partitions.
    pub generation: Option<i32>,
    pub must_join: bool,
    /// True if topics have changed since the last look at `assigned`.
    pub may_be_outdated: bool,
    /// If it leads the group: the topics of all members, and the number of partitions that it has assigned of each.
    pub assigned: BTreeMap<String, usize>,
    pub coordinator: Option<i32>,
    pub last_heartbeat: Option<Instant>,
}

pub(super) enum Interest {
    Nothing,
    Topics(BTreeSet<String>),
    Pattern(Pattern),
    /// The client has chosen its partitions, so the consumer is no member of its group.
    Partitions,
}

/// An answer with records that is not known to have arrived.
pub(super) struct Sending {
    /// The positions after its records.
    pub positions: BTreeMap<Place, i64>,
    pub receipt: Receipt,
}

pub(super) struct Instance<'a> {
    pub proxy: &'a Proxy,
    pub group: String,
    pub settings: Settings,
    pub interest: Interest,
    /// The topics of its interest that exist.
    pub topics: BTreeMap<String, Topic>,
    /// Its partitions, each with the offset after the last record that the client has got, once that is known.
    pub positions: BTreeMap<Place, Option<i64>>,
    /// The partitions whose positions have changed since their last commit.
    pub uncommitted: BTreeSet<Place>,
    /// The partitions that it has read and then lost, to a rebalance or with their topic. The client's offsets of them are
    /// outdated until it gets their records again, or sets their positions.
    pub lost: BTreeSet<Place>,
    /// The partitions that a rebalance has taken since the last poll, before their positions were committed.
    pub overtaken: BTreeSet<Place>,
    pub sending: Option<Sending>,
    /// The answers in a row that were followed by a reset of their connection.
    resets: usize,
    /// The time of the last answer with records.
    pub delivered: Option<Instant>,
    pub member: Member,
    /// The number of requests for records, with which the partitions take turns.
    pub polls: usize,
    /// What the cluster's topics were like when `topics` was read. `None` if it must be read again.
    seen: Option<(i64, usize, usize)>,
    seen_at: Instant,
    pub brokers: Brokers,
}

impl<'a> Instance<'a> {
    pub(super) fn new(
        proxy: &'a Proxy,
        group: String,
        settings: Settings,
        route: ProxyRoute,
    ) -> Instance<'a> {
        Instance {
            proxy,
            group,
            settings,
            interest: Interest::Nothing,
            topics: BTreeMap::new(),
            positions: BTreeMap::new(),
            uncommitted: BTreeSet::new(),
            lost: BTreeSet::new(),
            overtaken: BTreeSet::new(),
            sending: None,
            resets: 0,
            delivered: None,
            member: Member::default(),
            polls: 0,
            seen: None,
            seen_at: Instant::now(),
            brokers: Brokers::new(route),
        }
    }

    /// Moves the positions if the last answer has arrived. Call this only for the client's next request: until then, the client may
    /// still close the connection without reading.
    pub(super) fn settle(&mut self) {
        let Some(sending) = self.sending.take() else {
            return;
        };
        match sending.receipt.wait(SENDING_WAIT) {
            None => return self.sending = Some(sending),
            Some(Fate::Lost) => return,
            Some(Fate::Reset) if self.resets < RESETS_REPEATED_MAX => return self.resets += 1,
            Some(Fate::Reset) => {}
            Some(Fate::Arrived) => self.resets = 0,
        }
        for (place, offset) in sending.positions {
            self.lost.remove(&place);
            self.set_position(place, offset);
        }
    }

    /// Follows the changes of topics and of the group.
    pub(super) fn keep_up(&mut self) -> Result<()> {
        self.refresh_topics()?;
        if self.is_subscribed() {
            self.stay_in_group().map_err(|why| self.of_join(why))
        } else {
            Ok(())
        }
    }

    fn of_join(&self, error: ClientError) -> Fault {
        if !error.is(ErrorCode::InconsistentGroupProtocol) {
            return of_client(error);
        }
        Fault::new(
            ILLEGAL_STATE,
            format_args!(
                "Illegal state: the proxy assigns partitions by range, and the members of the group {} do not. Add range to their partition.assignment.strategy, or use another group",
                self.group
            ),
        )
    }

    /// The same between requests. A rebalance waits a while for a client that has yet to commit its last records.
    pub(super) fn keep_up_alone(&mut self) -> Result<()> {
        let is_recent = self.delivered.is_some_and(|it| it.elapsed() < HANDOVER_MAX);
        let is_open = !self.uncommitted.is_empty() || self.sending.is_some();
        if self.brokers.is_locked_out {
            Ok(())
        } else if is_recent && self.is_subscribed() && is_open {
            self.watch_group().map_err(of_client)
        } else {
            self.keep_up()
        }
    }

    pub(super) fn is_subscribed(&self) -> bool {
        matches!(self.interest, Interest::Topics(_) | Interest::Pattern(_))
    }

    pub(super) fn doubt_topics(&mut self) {
        self.seen = None;
    }

    /// This node's own state tells when to ask.
    pub(super) fn refresh_topics(&mut self) -> Result<()> {
        let image = self.proxy.image();
        let now = Some((
            image.newest_topic(),
            image.topics().len(),
            image.partition_count(),
        ));
        let is_fresh = self.seen == now && self.seen_at.elapsed() < TOPICS_AGE_MAX;
        if is_fresh || matches!(self.interest, Interest::Nothing) {
            return Ok(());
        }
        let found = self.ask(|it, cluster| match &it.interest {
            Interest::Pattern(pattern) => {
                let mut all = cluster.topics()?;
                all.retain(|topic| !topic.is_internal);
                let steps = all.iter().map(|topic| pattern.steps_for(&topic.name));
                if steps.sum::<usize>() > PATTERN_STEPS_MAX {
                    let why = "it is too complex for the number of topics: simplify it, or name the topics";
                    return Err(ClientError::refused("matching topic_pattern", why));
                }
                all.retain(|topic| pattern.matches(&topic.name));
                Ok(all)
            }
            Interest::Topics(names) => {
                cluster.existing(&names.iter().map(String::as_str).collect())
            }
            _ => cluster.existing(&it.positions.keys().map(|it| it.0.as_str()).collect()),
        });
        let found = BTreeMap::from_iter(
            found
                .map_err(of_client)?
                .into_iter()
                .map(|it| (it.name.clone(), it)),
        );
        // The offsets of a topic mean nothing in a later one of the same name.
        let is_replaced = |name: &str| {
            self.topics
                .get(name)
                .is_some_and(|old| found.get(name).is_none_or(|new| new.id != old.id))
        };
        for (place, position) in &mut self.positions {
            if is_replaced(&place.0) && position.take().is_some() {
                self.lost.insert(place.clone());
            }
        }
        self.forget_the_unknown();
        self.member.must_join |=
            matches!(self.interest, Interest::Pattern(_)) && !found.keys().eq(self.topics.keys());
        (self.topics, self.seen, self.member.may_be_outdated) = (found, now, true);
        self.seen_at = Instant::now();
        Ok(())
    }

    /// A consumer keeps to one kind of interest until it has unsubscribed. If the caller may not see one of the `topics`,
    /// nothing changes.
    pub(super) fn take_interest(
        &mut self,
        interest: Interest,
        topics: &BTreeSet<&str>,
    ) -> Result<()> {
        if !matches!(self.interest, Interest::Nothing)
            && std::mem::discriminant(&interest) != std::mem::discriminant(&self.interest)
        {
            return Err(Fault::new(
                ILLEGAL_STATE,
                "Illegal state: subscription to topics, partitions and pattern are mutually exclusive",
            ));
        }
        self.ask(|_, cluster| cluster.existing(topics))
            .map_err(of_client)?;
        self.commit_if_automatic()?;
        self.delivered = None;
        (self.interest, self.seen, self.member.must_join) = (interest, None, true);
        Ok(())
    }

    /// The client asks for this, so it is done with its records.
    pub(super) fn unsubscribe(&mut self) -> Result<()> {
        let committed = self.commit_if_automatic();
        self.leave();
        (self.interest, self.sending) = (Interest::Nothing, None);
        (self.topics, self.positions) = Default::default();
        (self.uncommitted, self.lost, self.overtaken) = Default::default();
        committed
    }

    /// Takes the partitions of a new generation. Those that it had before keep their positions if `keeps`.
    pub(super) fn take_share(&mut self, partitions: BTreeSet<Place>, keeps: bool) {
        for (place, position) in &self.positions {
            if position.is_some() && !(keeps && partitions.contains(place)) {
                self.lost.insert(place.clone());
                let is_sent = self
                    .sending
                    .as_ref()
                    .is_some_and(|it| it.positions.contains_key(place));
                if self.uncommitted.remove(place) || is_sent {
                    self.overtaken.insert(place.clone());
                }
            }
        }
        self.assign(partitions, keeps);
    }

    /// The partitions that it had before keep their positions if `keeps`.
    pub(super) fn assign(&mut self, partitions: BTreeSet<Place>, keeps: bool) {
        let known = |place: &Place| {
            self.positions
                .get(place)
                .copied()
                .flatten()
                .filter(|_| keeps)
        };
        self.positions = partitions
            .into_iter()
            .map(|place| (known(&place), place))
            .map(|it| (it.1, it.0))
            .collect();
        self.forget_the_unknown();
    }

    /// A partition without a position has nothing to commit, and no answer can move it.
    fn forget_the_unknown(&mut self) {
        let is_known = |place: &Place| self.positions.get(place).is_some_and(Option::is_some);
        self.uncommitted.retain(is_known);
        if let Some(sending) = &mut self.sending {
            sending.positions.retain(|place, _| is_known(place));
        }
        // Topics can come and go without end.
        for places in [&mut self.lost, &mut self.overtaken] {
            while places.len() > ITEMS_MAX {
                places.pop_first();
            }
        }
    }

    /// Asks the brokers. It must do no harm to repeat that, because an idle connection may have been closed.
    pub(super) fn ask<T>(
        &mut self,
        mut ask: impl FnMut(&Instance<'a>, &mut Cluster) -> Outcome<T>,
    ) -> Outcome<T> {
        loop {
            let (mut cluster, is_new) = self.brokers.lend()?;
            match ask(self, &mut cluster) {
                Err(ClientError::Lost { .. }) if !is_new => {}
                answer => {
                    self.brokers.keep(cluster);
                    return answer.map_err(|error| self.brokers.heed(error));
                }
            }
        }
    }

    /// For work that is tried again soon, and for which records need not wait.
    pub(super) fn briefly<T>(&mut self, work: impl FnOnce(&mut Self) -> T) -> T {
        let was_hasty = std::mem::replace(&mut self.brokers.is_hasty, true);
        let done = work(self);
        self.brokers.is_hasty = was_hasty;
        done
    }
}
