//! The controller's thread. A turn takes the events that have come, writes once, and then answers.

use std::io;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::sync::mpsc::UnboundedReceiver;

use super::chores::Chores;
use super::error::ProposalError;
use super::limits::{
    CONTACT_MS_MAX, EVENTS_PER_TURN_MAX, GREETING_TICKS, HAND_OVER_MS_MAX, SHORTAGE_PAUSE_MS,
};
use super::links::Errand;
use super::machine::{Active, Machine};
use super::office::Office;
use super::sessions::Sessions;
use super::shared::{Event, Finding, Status};
use super::state::VoterError;
use crate::base::defects::{Defect, has};
use crate::base::{MonoMs, NodeId, Offset};
use crate::control::metadata_log::replicated::ReplicatedLog;
use crate::io::files::replace;
use crate::io::worker::{sleep, spawn, within};
use crate::io::{clock, random};
use crate::kraft::{Quorum, Record, SnapshotName, encode_snapshot, new_cluster, new_cluster_at};
use crate::limits::METADATA_LOG_BYTES_MAX;
use crate::metadata::controller::{first_settings, skip_producer_ids};
use crate::protocol::messages::metadata_records::AbortTransactionRecord;
use crate::quorum::limits::{HEARTBEAT_TICKS, TICK_MS, URGE_TICKS};
use crate::quorum::log::Snapshot;
use crate::quorum::replica::Effect;

impl Machine {
    /// Runs until the node stops. While its disk is full, the controller is away as if it had crashed.
    pub(super) async fn run(
        mut self,
        events: &mut UnboundedReceiver<Event>,
    ) -> Result<(), VoterError> {
        loop {
            let mut failure = match self.serve(events).await {
                Err(why) if why.is_shortage() => why,
                ended => return ended,
            };
            if self.files.discard_unsynced().is_err() {
                return Err(failure);
            }
            tracing::error!(
                target: "ringlog::control::voter", %failure,
                "the controller is paused because it is out of disk space or file descriptors: free some so that it can continue"
            );
            self.shared.is_voting.store(false, Ordering::Relaxed);
            let (shared, home, broker) =
                (self.shared.clone(), self.home.clone(), self.broker.take());
            drop(self);
            self = loop {
                sleep(Duration::from_millis(SHORTAGE_PAUSE_MS)).await;
                if std::iter::from_fn(|| events.try_recv().ok())
                    .any(|it| matches!(it, Event::Stop(_)))
                {
                    return Ok(());
                }
                failure = match Machine::open(shared.clone(), home.clone(), broker.clone()) {
                    Ok(machine) => break machine,
                    Err(why) => why,
                };
                if !failure.is_shortage() {
                    return Err(failure);
                }
            };
        }
    }

    async fn serve(&mut self, events: &mut UnboundedReceiver<Event>) -> Result<(), VoterError> {
        let (mut next_tick, mut is_behind) = (self.now.mono, false);
        loop {
            let idle = Duration::from_millis(next_tick.0.saturating_sub(clock::now().mono.0));
            let first = within(idle, events.recv()).await.flatten();
            let others = std::iter::from_fn(|| events.try_recv().ok());
            let late = clock::now().mono.plus_ms(TICK_MS.cast_signed());
            for event in first.into_iter().chain(others).take(EVENTS_PER_TURN_MAX) {
                self.read_clock();
                self.take(event).await?;
                // Several large decisions in one turn would keep the others without a heartbeat.
                if clock::now().mono > late {
                    is_behind = true;
                    break;
                }
            }
            self.check_history()?;
            self.read_clock();
            // Do not catch up on missed ticks: the peers' messages were delayed by the same stall, and an election would be premature.
            if self.now.mono >= next_tick {
                next_tick = self.now.mono.plus_ms(TICK_MS.cast_signed());
                self.tick(std::mem::take(&mut is_behind));
                self.note_vitals();
            }
            #[cfg(feature = "sim")]
            let before = self.state.end();
            self.conclude().await?;
            #[cfg(feature = "sim")]
            super::simulated::show(super::simulated::Sight {
                replica: &self.replica,
                directory: self.home.directory,
                before,
                image: &self.state.image,
            });
            self.measure_slow_disk_again().await;
            let has_successor = !self.replica.leads() && self.leader.is_some();
            if let Some((done, _)) = self
                .stopping
                .take_if(|it| has_successor || self.now.mono >= it.1)
            {
                let _ = done.send(());
                return Ok(());
            }
        }
    }

    /// Stops the controller before the writes of this turn, if its leader has another history.
    fn check_history(&self) -> Result<(), VoterError> {
        self.replica.divergence().map_or(Ok(()), |it| {
            Err(VoterError::Diverged {
                path: self.home.path.clone(),
                leader: it.leader,
                epoch: it.epoch,
                offset: it.offset,
            })
        })
    }

    fn read_clock(&mut self) {
        self.now = clock::now();
        if let Some(active) = &mut self.active {
            active.office.now = self.now;
        }
    }

    async fn take(&mut self, event: Event) -> Result<(), VoterError> {
        match event {
            Event::Call(call) => self.take_call(call),
            Event::Closed(connection) => {
                let controller = self.close_contact(connection);
                let broker = self
                    .active
                    .as_mut()
                    .and_then(|it| it.sessions.close(connection));
                if let Some(node) = broker.or(controller.filter(|it| Some(*it) == self.leader)) {
                    self.probe(node, true);
                }
            }
            Event::Probed(node, began, finding) => self.take_finding(node, began, finding),
            Event::Epoch(epoch) => self.replica.hear_of(epoch, None),
            Event::Leader(node, epoch) => self.replica.hear_of(epoch, Some(node)),
            Event::Rumour(address) => self.rumour = Some(address),
            Event::Committed(batch) => self.replica.hear_of_commit(batch),
            Event::Fetched(asked, answer) => self.take_fetched(asked, answer),
            Event::Found => self.found().map_err(|why| self.cannot_write(why))?,
            Event::Snapshot(written) => {
                self.unsaved_bytes = Some(0);
                match written {
                    // The writes that the replica has asked for come before a new segment.
                    Ok(snapshot) => {
                        self.replica.compact(snapshot);
                        self.write()
                            .await
                            .and_then(|()| self.files.roll())
                            .map_err(|why| self.cannot_write(why))?;
                    }
                    Err(why) => {
                        tracing::warn!(target: "ringlog::control::voter", why = why.to_string(), "cannot write a metadata snapshot: the log keeps growing")
                    }
                }
            }
            Event::Stop(done) => {
                let patience_ms = if self.replica.hand_over() {
                    HAND_OVER_MS_MAX
                } else {
                    0
                };
                self.stopping = Some((done, self.now.mono.plus_ms(patience_ms.cast_signed())));
            }
        }
        Ok(())
    }

    fn cannot_write(&self, why: io::Error) -> VoterError {
        VoterError::Write {
            path: self.home.path.clone(),
            why,
        }
    }

    /// Without voters, this node is the first one. Its directory then gets what `kafka-storage format --standalone` writes.
    fn found(&mut self) -> io::Result<()> {
        let quorum = (self.is_fresh() && self.replica.voters().is_empty())
            .then(|| Quorum::of(vec![self.as_voter()]));
        if let Some(quorum) = &quorum {
            let name = SnapshotName::BOOTSTRAP;
            let bytes = encode_snapshot(
                quorum,
                self.first_records(),
                i16::MAX,
                name.epoch,
                self.now.wall,
            );
            replace(
                &self.files.directory().join(name.to_string()),
                &bytes.map_err(io::Error::other)?,
            )?;
        }
        self.replica.found(quorum);
        Ok(())
    }

    fn first_records(&self) -> Vec<Record> {
        if !self.first.is_empty() {
            return self.first.clone();
        }
        let version = self.shared.config.new_metadata_version();
        let features = version.map_or_else(new_cluster, new_cluster_at);
        [features, self.shared.first_users.clone()].concat()
    }

    /// Tries the port of a node. That of a mere broker is evidence only if the controller has reached it before.
    fn probe(&mut self, node: NodeId, is_suspected: bool) {
        let of_broker = || {
            let active = self
                .active
                .as_ref()
                .filter(|it| !is_suspected || it.sessions.is_reachable(node))?;
            let all = &active.office.head.registration(node)?.end_points;
            let for_brokers = all
                .iter()
                .find(|it| it.name == self.shared.config.inter_broker_listener);
            for_brokers
                .or(all.first())
                .map(|it| super::shared::endpoint(&it.name, &it.host, it.port).address())
        };
        let is_needless =
            node == self.shared.node() || is_suspected && self.probing.contains(&node);
        let address = self
            .address_of(node)
            .or_else(of_broker)
            .filter(|_| !is_needless);
        if address.is_some_and(|it| self.links.probe(node, it, is_suspected)) && is_suspected {
            self.probing.insert(node);
        }
    }

    fn take_finding(&mut self, node: NodeId, began: MonoMs, finding: Finding) {
        self.probing.remove(&node);
        let is_controller = self.address_of(node).is_some();
        match (finding, &mut self.active) {
            (Finding::Open, Some(active)) => active.sessions.note_reachable(node),
            (Finding::Refused, Some(active))
                if is_controller || active.sessions.is_reachable(node) =>
            {
                report(active.sessions.convict(&mut active.office, node, began));
            }
            (Finding::Refused, None) => self.replica.suspect(node),
            _ => {}
        }
    }

    /// `is_behind` is true if events have had to wait since the last tick.
    fn tick(&mut self, is_behind: bool) {
        self.ticks += 1;
        self.adapt_timeouts();
        self.replica.tick(self.now.wall);
        let (now, is_beat) = (self.now.mono, self.ticks.is_multiple_of(HEARTBEAT_TICKS));
        if is_beat || self.ticks < URGE_TICKS {
            self.ask_to_join();
        }
        if is_beat {
            self.contacts
                .retain(|_, it| now < it.heard.plus_ms(CONTACT_MS_MAX));
            self.fetchers
                .retain(|_, it| now < it.fetched.mono.plus_ms(CONTACT_MS_MAX));
            self.announce();
            self.inquire();
            report(self.register());
        }
        if self.ticks.is_multiple_of(GREETING_TICKS) {
            self.greet_followers();
        }
        report(self.tend_voters());
        let Some(Active {
            office,
            sessions,
            chores,
        }) = &mut self.active
        else {
            return;
        };
        let lost_ms = chores.lost_ms(office, self.state.end(), is_behind);
        report(sessions.expire(office, lost_ms));
        report(chores.run(office, sessions, self.replica.wants_record()));
    }

    /// Ends a turn. Nothing leaves the process before what it depends on is durable.
    async fn conclude(&mut self) -> Result<(), VoterError> {
        loop {
            let is_refused = self.active.as_mut().is_some_and(|it| {
                it.office.epoch != self.replica.epoch()
                    || !self.replica.propose(it.office.take_proposal())
            });
            self.write().await.map_err(|why| self.cannot_write(why))?;
            self.apply()?;
            if let Some(active) = self
                .active
                .take_if(|_| is_refused || !self.replica.is_in_office())
            {
                active.office.resign().for_each(|call| self.refuse(call));
            }
            let has_all = self.state.end() == self.replica.log().end();
            if self.active.is_some() || !self.replica.is_in_office() || !has_all {
                break;
            }
            self.take_office()
                .map_err(|why| VoterError::Office(why.to_string()))?;
        }
        self.note_leader().map_err(|why| self.cannot_write(why))?;
        self.fetch_from_kafka();
        self.serve_parked();
        self.answers
            .drain(..)
            .for_each(|(call, frame)| call.answer(frame));
        for node in self
            .active
            .as_mut()
            .map(|it| std::mem::take(&mut it.sessions.arrived))
            .unwrap_or_default()
        {
            self.probe(node, false);
        }
        self.begin_snapshot();
        Ok(())
    }

    /// Carries out the replica's effects. The batches of a turn share one sync, and the messages after them wait for it.
    async fn write(&mut self) -> io::Result<()> {
        let (mut is_unsynced, mut held) = (false, Vec::new());
        if !self.is_fresh() {
            self.shared.is_fresh.store(false, Ordering::SeqCst);
        }
        for effect in self.replica.take_effects() {
            if !matches!(effect, Effect::Send(_) | Effect::Append(_))
                && std::mem::take(&mut is_unsynced)
            {
                self.measure_syncs(1, ReplicatedLog::sync).await?;
            }
            match effect {
                Effect::Guest(is_guest) => self.files.mark_guest(is_guest)?,
                Effect::Ballot(ballot) => {
                    let text = ballot.format(self.replica.log().quorum(), &self.settled);
                    // One sync is for the file, and one for its directory.
                    self.measure_syncs(2, |files| files.write_state(&text))
                        .await?;
                }
                Effect::Install(snapshot) => self.files.install(&snapshot)?,
                Effect::Append(batches) => {
                    self.files.write(&batches)?;
                    self.count_records(&batches);
                    is_unsynced = true;
                    let bytes: usize = batches.iter().map(|it| it.bytes.len()).sum();
                    self.unsaved_bytes = self.unsaved_bytes.map(|it| it + bytes as u64);
                }
                Effect::Send(message) if is_unsynced || !held.is_empty() => held.push(message),
                Effect::Send(message) => self.send(message.to.node, Errand::Message(message)),
            }
        }
        if is_unsynced {
            self.measure_syncs(1, ReplicatedLog::sync).await?;
        }
        held.into_iter()
            .for_each(|it| self.send(it.to.node, Errand::Message(it)));
        self.store_recovery_epoch()
    }

    pub(super) fn send(&mut self, node: NodeId, errand: Errand) {
        if let Some(address) = self.address_of(node) {
            self.links.send(address, errand);
        }
    }

    /// Applies what is committed, and answers those who have waited for it.
    fn apply(&mut self) -> Result<(), VoterError> {
        let (log, committed, before) = (
            self.replica.log(),
            self.replica.committed(),
            self.state.end(),
        );
        let epoch = self.active.as_ref().map(|it| it.office.epoch);
        // Another leader may have committed other batches at these offsets.
        let is_committed = |end| end <= committed && log.epoch_before(end) == epoch;
        if let Some(image) = self
            .active
            .as_mut()
            .and_then(|it| it.office.take_committed(is_committed))
        {
            self.state.skip_to(image);
        }
        self.state.advance(log, committed, &self.home.path)?;
        if self.state.end() > before {
            let has_other_voters = log.quorum_at(before) != log.quorum_at(self.state.end());
            self.files
                .note_committed(self.state.end(), has_other_voters);
            // At first, the published image is that of the whole log.
            let published = Offset(self.shared.image.borrow().version());
            if self.state.end() >= published.min(log.end()) {
                self.shared.image.send_replace(self.state.image.clone());
            }
        }
        if let Some(active) = &mut self.active {
            active.office.release(is_committed);
        }
        Ok(())
    }

    fn take_office(&mut self) -> Result<(), ProposalError> {
        let (image, now) = (self.state.image.clone(), self.now);
        let mut office = Office::new(self.replica.epoch(), image.clone(), now);
        let mut records = Vec::new();
        if self.state.in_transaction() {
            let reason = Some("Controller failover".to_owned());
            records.push(Record::AbortTransaction(AbortTransactionRecord { reason }));
        }
        if image.features().is_empty() {
            let quorum = self.replica.log().quorum();
            if !quorum.voters().is_empty() {
                office.name_voters(quorum, true)?;
            }
            records.extend(self.first_records());
            records.extend(first_settings(image.settings(), &records));
        } else if !has(Defect::RecoveryReusesProducerIds) {
            records.push(skip_producer_ids(&image, now.wall));
        }
        office.change(records)?;
        let key = office.head.new_decoy_key(random::text);
        office.change(Vec::from_iter(key))?;
        office.raise_min_insync()?;
        // The last leader has been silent since before the election.
        let silent = |node| {
            self.contacts
                .get(&node)
                .filter(|_| Some(node) == self.predecessor)
        };
        let heard = |node| silent(node).map_or(now.mono, |it| it.heard);
        let sessions = Sessions::begin(&image, heard, |node| self.is_voter(node));
        self.active = Some(Active {
            office,
            sessions,
            chores: Chores::new(now.mono),
        });
        self.fetchers.clear();
        self.announce();
        Ok(())
    }

    fn note_leader(&mut self) -> io::Result<()> {
        let is_voting = self.replica.is_voter();
        self.tell_of_vote(is_voting);
        if !self.shared.is_voting.swap(is_voting, Ordering::Relaxed) && is_voting {
            let rejoins = self.shared.config.joins_quorum() == Some(true);
            self.shared.wants_to_vote.store(rejoins, Ordering::Relaxed);
            self.files.mark_newcomer(false)?;
        }
        let may_join = !is_voting && self.shared.config.joins_quorum().is_none();
        if may_join
            && self.replica.is_displaced()
            && !self.shared.wants_to_vote.swap(true, Ordering::Relaxed)
        {
            self.files.mark_newcomer(true)?;
        }
        let leader = self.replica.leader();
        if self
            .no_leader_warning
            .take_due(leader.is_some(), self.now.mono)
        {
            tracing::warn!(target: "ringlog::control::voter", "the controllers have no leader: metadata cannot change until they have elected one");
            if self.replica.is_guest() {
                tracing::warn!(
                    target: "ringlog::control::voter",
                    "this controller cannot vote before it has caught up, because its metadata log is new or was restored. If that \
                     is true of most voters, run `ringlog quorum recover` on the controller with the newest metadata"
                );
            }
        }
        if std::mem::replace(&mut self.leader, leader) == leader {
            return Ok(());
        }
        let Some(leader) = leader else {
            return Ok(());
        };
        tracing::info!(target: "ringlog::control::voter", leader = leader.get(), epoch = self.replica.epoch().get(), "the controllers have a leader");
        if leader != self.shared.node() {
            // Only Ringlog's leaders are heard all the time.
            self.predecessor =
                Some(leader).filter(|it| self.contacts.get(it).is_some_and(|it| it.is_ringlog));
        }
        self.shared.status.send_replace(Status::Led);
        if let (Some(broker), Some(address)) = (&self.broker, self.address_of(leader)) {
            broker.set_active(Some(address));
        }
        Ok(())
    }

    /// An old disk names itself as a voter until it hears a leader. Operators go by this line to stop the next node.
    fn tell_of_vote(&mut self, is_voting: bool) {
        let votes = is_voting && (self.has_told_vote || self.replica.leader().is_some());
        match (std::mem::replace(&mut self.has_told_vote, votes), votes) {
            (false, true) => {
                tracing::info!(target: "ringlog::control::voter", "this controller is a voter")
            }
            (true, false) => {
                tracing::info!(target: "ringlog::control::voter", "this controller is no longer a voter")
            }
            _ => {}
        }
    }

    /// Writes a snapshot on another thread, once the log has grown enough.
    fn begin_snapshot(&mut self) {
        let (log, end) = (self.replica.log(), self.state.end());
        let (saved, size) = log
            .snapshot()
            .map_or((Offset::ZERO, 0), |it| (it.name.end, it.bytes.len() as u64));
        let distance = self
            .shared
            .config
            .snapshot_distance_bytes()
            .unwrap_or(METADATA_LOG_BYTES_MAX.max(2 * size));
        let is_due = self.unsaved_bytes.is_some_and(|it| it >= distance) && end > saved;
        let is_whole = !self.state.in_transaction() && !self.state.image.features().is_empty();
        let Some(epoch) = log.epoch_before(end).filter(|_| is_due && is_whole) else {
            return;
        };
        let (name, quorum, now) = (
            SnapshotName { end, epoch },
            log.quorum_at(end).clone(),
            self.now.wall,
        );
        let (shared, image, path) = (
            self.shared.clone(),
            self.state.image.clone(),
            self.home.path.join(name.to_string()),
        );
        let write = async move || {
            let bytes = encode_snapshot(
                &quorum,
                image.snapshot(),
                image.metadata_version(),
                epoch,
                now,
            );
            let written = bytes
                .map_err(io::Error::other)
                .and_then(|bytes| replace(&path, &bytes).map(|()| bytes));
            let snapshot = written.map(|bytes| Snapshot {
                name,
                bytes: bytes.into(),
                quorum,
            });
            shared.tell(Event::Snapshot(snapshot));
        };
        self.unsaved_bytes = spawn("controller-save", write).is_err().then_some(0);
    }
}

/// Logs the failure of a change that no client has asked for.
fn report(changed: Result<(), ProposalError>) {
    if let Err(why) = changed {
        tracing::error!(target: "ringlog::control::voter", why = why.to_string(), "the controller cannot make a change");
    }
}
