//! A controller that decides as Kafka's do: `ReplicationControlManager`, `ClusterControlManager` and
//! `BrokerHeartbeatManager`. Its log never fails, because it stands for a whole quorum.

mod isr;

use std::collections::BTreeMap;

use tokio::sync::watch;

use super::partition::{NOBODY, Partition, Rules};
use crate::base::{LeaderEpoch, Offset, ProducerId, TopicId};
use crate::io::{clock, random};
use crate::kraft::{Batch, ELIGIBLE_LEADERS, METADATA_VERSIONS, Record, Stamp, new_cluster};
use crate::metadata::controller::ProducerIdBlock;
use crate::protocol::ErrorCode;
use crate::protocol::messages::broker_heartbeat::{
    BrokerHeartbeatRequest, BrokerHeartbeatResponse,
};
use crate::protocol::messages::metadata_records::{
    BrokerRegistrationChangeRecord, ConfigRecord, RegisterBrokerRecord, TopicRecord,
};
use crate::sim::world::SECOND_US;

/// `broker.session.timeout.ms`.
const SESSION_US: u64 = 9 * SECOND_US;
/// The resource type of topics.
const TOPIC: i8 = 2;

/// A partition, by its topic and its index.
type Key = (TopicId, i32);

struct Broker {
    registration: RegisterBrokerRecord,
    last_contact_us: u64,
    /// The last record that the broker has applied.
    applied: i64,
    /// The end of the log when the broker began its shutdown.
    left_at: i64,
    /// Its data directories that have failed.
    failed: Vec<TopicId>,
}

impl Broker {
    fn is_active(&self) -> bool {
        !self.registration.fenced && !self.registration.in_controlled_shutdown
    }

    /// True if the directory of a replica is online.
    fn has_replica(&self, partition: &Partition) -> bool {
        let directory = partition.directory_of(self.registration.broker_id);
        directory.is_some_and(|it| self.is_online(it))
    }

    fn is_online(&self, directory: TopicId) -> bool {
        self.registration.log_dirs.contains(&directory) && !self.failed.contains(&directory)
    }

    fn may_lead(&self, partition: &Partition) -> bool {
        self.is_active() && self.has_replica(partition)
    }

    fn has_session(&self) -> bool {
        !self.registration.fenced && clock::mono_us() < self.last_contact_us + SESSION_US
    }
}

/// The pending change of a broker, for an election.
#[derive(Clone, Copy, Default)]
struct Event {
    /// It leaves every ISR.
    leaving: Option<i32>,
    /// It may lead from now on.
    arriving: Option<i32>,
    /// It may have lost records.
    damaged: Option<i32>,
}

impl Event {
    fn leaving(id: i32) -> Event {
        Event {
            leaving: Some(id),
            ..Event::default()
        }
    }
}

pub struct Controller {
    /// The batches of the metadata log, each with the offset after it.
    log: Vec<(i64, Vec<u8>)>,
    end: i64,
    /// Announces the new end of the log to brokers.
    pub appended: watch::Sender<i64>,
    brokers: BTreeMap<i32, Broker>,
    partitions: BTreeMap<Key, Partition>,
    min_insync_replicas: usize,
    has_eligible: bool,
    next_producer_id: i64,
    /// It answers nobody before this time.
    pub away_until_us: u64,
}

impl Controller {
    /// The controller of a new cluster. The seed decides whether it has eligible leader replicas.
    #[expect(clippy::new_without_default, reason = "it draws a random number")]
    pub fn new() -> Controller {
        let mut controller = Controller {
            log: Vec::new(),
            end: 0,
            appended: watch::Sender::new(0),
            brokers: BTreeMap::new(),
            partitions: BTreeMap::new(),
            min_insync_replicas: 2,
            has_eligible: !random::one_in(4),
            next_producer_id: 0,
            away_until_us: 0,
        };
        let mut features = new_cluster();
        if !controller.has_eligible {
            let is_other = |it: &Record| !matches!(it, Record::FeatureLevel(it) if it.name == ELIGIBLE_LEADERS);
            features.retain(is_other);
        }
        controller.append(features);
        controller
    }

    fn append(&mut self, records: Vec<Record>) {
        if records.is_empty() {
            return;
        }
        let stamp = Stamp {
            base: Offset(self.end),
            epoch: LeaderEpoch(1),
            time: clock::now().wall,
        };
        self.end += records.len() as i64;
        self.appended.send_replace(self.end);
        let batch = Batch::Records(records).encode(stamp, *METADATA_VERSIONS.end());
        self.log
            .push((self.end, batch.expect("the records are valid")));
    }

    /// The offset after the last record.
    pub fn end(&self) -> i64 {
        self.end
    }

    /// The batches with the records from an offset on.
    pub fn read(&self, from: i64) -> Vec<u8> {
        let first = self.log.partition_point(|(end, _)| *end <= from);
        self.log[first..]
            .iter()
            .flat_map(|(_, batch)| batch.clone())
            .collect()
    }

    /// Creates a topic with one partition on these brokers.
    pub fn create(&mut self, name: &str, replicas: Vec<i32>, settings: &[(&str, &str)]) -> TopicId {
        let topic_id = TopicId(random::bytes());
        let partition = Partition {
            directories: replicas.iter().map(|it| self.directory_of(*it)).collect(),
            isr: replicas.clone(),
            eligible: Vec::new(),
            last_leader: Vec::new(),
            leader: replicas[0],
            leader_epoch: 0,
            partition_epoch: 0,
            recovery: 0,
            replicas,
        };
        let setting = |(key, value): &(&str, &str)| {
            Record::Config(ConfigRecord {
                resource_type: TOPIC,
                resource_name: name.to_owned(),
                name: (*key).to_owned(),
                value: Some((*value).to_owned()),
            })
        };
        let (name, min) = (name.to_owned(), self.min_insync_replicas.to_string());
        let mut records = vec![Record::Topic(TopicRecord { name, topic_id })];
        records.push(setting(&("min.insync.replicas", &min)));
        records.extend(settings.iter().map(setting));
        records.push(partition.record(topic_id, 0));
        self.partitions.insert((topic_id, 0), partition);
        self.append(records);
        topic_id
    }

    /// The data directories of a broker get new replicas in turn.
    fn directory_of(&self, broker: i32) -> TopicId {
        let all = &self.brokers[&broker].registration.log_dirs;
        all[(self.partitions.len() + broker as usize) % all.len()]
    }

    /// True if these brokers serve clients.
    pub fn are_active(&self, count: usize) -> bool {
        self.brokers.values().filter(|it| it.is_active()).count() == count
    }

    /// True if every partition has all its replicas in the ISR.
    pub fn is_in_sync(&self) -> bool {
        let mut partitions = self.partitions.values();
        partitions.all(|it| it.isr.len() == it.replicas.len() && it.leader != NOBODY)
    }

    /// True if all replicas of a partition are in the ISR, and may lead.
    pub(super) fn is_whole(&self, key: Key) -> bool {
        let it = self.partition(key);
        let is_fit = |id| it.isr.contains(id) && self.brokers[id].may_lead(it);
        it.replicas.iter().all(is_fit)
    }

    /// The followers that are in an ISR, although their data directory has failed.
    pub(super) fn offline_in_sync(&self) -> Vec<(Key, i32)> {
        let mut found = Vec::new();
        for (key, it) in self.partitions.iter().filter(|it| it.1.leader != NOBODY) {
            let has_failed = |id: &&i32| {
                let directory = it.directory_of(**id);
                directory.is_some_and(|it| self.brokers[*id].failed.contains(&it))
            };
            found.extend(it.isr.iter().filter(has_failed).map(|id| (*key, *id)));
        }
        found
    }

    /// True if a broker could be elected with the records that it has. Until it is fenced, it may still join an ISR.
    pub fn trusts(&self, broker: i32) -> bool {
        let mut trusted = self.partitions.values().flat_map(Partition::trusted);
        trusted.any(|it| it == broker) || self.brokers.get(&broker).is_some_and(Broker::is_active)
    }

    pub fn leader_epochs(&self) -> BTreeMap<Key, i32> {
        let all = self.partitions.iter();
        all.map(|(key, it)| (*key, it.leader_epoch)).collect()
    }

    pub fn partition(&self, key: Key) -> &Partition {
        &self.partitions[&key]
    }

    /// The state of all partitions, for people.
    pub fn state(&self) -> String {
        format!("{:?}", self.partitions.values().collect::<Vec<_>>())
    }

    /// Registers a new process of a broker.
    pub fn register(
        &mut self,
        registration: RegisterBrokerRecord,
        previous_epoch: i64,
    ) -> Result<i64, ErrorCode> {
        let id = registration.broker_id;
        let known = self.brokers.get(&id);
        let same = |it: &&Broker| it.registration.incarnation_id == registration.incarnation_id;
        if let Some(known) = known.filter(same) {
            return Ok(known.registration.broker_epoch); // The answer was lost.
        }
        if known.is_some_and(Broker::has_session) {
            return Err(ErrorCode::DuplicateBrokerRegistration);
        }
        let mut records = Vec::new();
        if let Some(known) = known {
            let is_clean = self.has_eligible && known.registration.broker_epoch == previous_epoch;
            let event = match is_clean {
                true => Event::leaving(id),
                false => Event {
                    damaged: Some(id),
                    ..Event::default()
                },
            };
            records = self.elect(event, |it| {
                it.isr.contains(&id) || it.eligible.contains(&id)
            });
        }
        let epoch = self.end;
        let registration = RegisterBrokerRecord {
            broker_epoch: epoch,
            fenced: true,
            ..registration
        };
        records.push(Record::RegisterBroker(registration.clone()));
        let broker = Broker {
            registration,
            last_contact_us: clock::mono_us(),
            applied: -1,
            left_at: i64::MAX,
            failed: Vec::new(),
        };
        self.brokers.insert(id, broker);
        self.append(records);
        Ok(epoch)
    }

    /// Handles a heartbeat.
    pub fn beat(&mut self, request: &BrokerHeartbeatRequest) -> BrokerHeartbeatResponse {
        let refused = |code: ErrorCode| BrokerHeartbeatResponse {
            error_code: code.code(),
            ..BrokerHeartbeatResponse::default()
        };
        let (id, end) = (request.broker_id, self.end);
        let leads = self.partitions.values().any(|it| it.leader == id);
        let others = self
            .brokers
            .iter()
            .filter(|(other, it)| **other != id && it.is_active());
        let lowest = others.map(|(_, it)| it.applied).min().unwrap_or(i64::MAX);
        let Some(broker) = self.brokers.get_mut(&id) else {
            return refused(ErrorCode::BrokerIdNotRegistered);
        };
        let epoch = broker.registration.broker_epoch;
        if epoch != request.broker_epoch {
            return refused(ErrorCode::StaleBrokerEpoch);
        }
        broker.last_contact_us = clock::mono_us();
        broker.applied = request.current_metadata_offset;
        self.note_failed(id, &request.offline_log_dirs);
        let broker = &self.brokers[&id];
        let is_leaving = broker.registration.in_controlled_shutdown;
        let is_fenced = broker.registration.fenced;
        let left_at = broker.left_at;
        let may_stop =
            request.want_shut_down && !leads && (is_fenced || !is_leaving || left_at <= lowest);
        if may_stop && !is_fenced {
            self.fence(id);
        } else if request.want_shut_down && !is_fenced && !is_leaving {
            self.send_away(id, end);
        } else if is_fenced && !request.want_fence && request.current_metadata_offset >= epoch {
            self.unfence(id);
        }
        BrokerHeartbeatResponse {
            is_caught_up: request.current_metadata_offset >= epoch,
            is_fenced: self.brokers[&id].registration.fenced,
            should_shut_down: may_stop,
            ..BrokerHeartbeatResponse::default()
        }
    }

    /// Has other brokers take over the replicas in data directories that have failed.
    fn note_failed(&mut self, id: i32, failed: &[TopicId]) {
        let broker = self.brokers.get_mut(&id).expect("it is known");
        let mut new = failed.to_vec();
        new.retain(|it| broker.is_online(*it));
        if new.is_empty() {
            return;
        }
        broker.failed.extend(&new);
        let mut log_dirs = broker.registration.log_dirs.clone();
        log_dirs.retain(|it| broker.is_online(*it));
        let change = BrokerRegistrationChangeRecord {
            broker_id: id,
            broker_epoch: broker.registration.broker_epoch,
            log_dirs,
            ..BrokerRegistrationChangeRecord::default()
        };
        let mut records = self.elect(Event::leaving(id), |it| {
            it.isr.contains(&id) && it.directory_of(id).is_some_and(|it| new.contains(&it))
        });
        records.push(Record::BrokerRegistrationChange(change));
        self.append(records);
    }

    fn change_registration(&mut self, id: i32, fenced: i8, leaving: i8) -> Record {
        let registration = &mut self.brokers.get_mut(&id).expect("it is known").registration;
        registration.fenced = fenced > 0 || fenced == 0 && registration.fenced;
        registration.in_controlled_shutdown |= leaving > 0;
        Record::BrokerRegistrationChange(BrokerRegistrationChangeRecord {
            broker_id: id,
            broker_epoch: registration.broker_epoch,
            fenced,
            in_controlled_shutdown: leaving,
            ..BrokerRegistrationChangeRecord::default()
        })
    }

    fn fence(&mut self, id: i32) {
        let event = Event::leaving(id);
        let mut records = self.elect(event, |it| it.isr.contains(&id));
        records.push(self.change_registration(id, 1, 0));
        self.append(records);
    }

    fn unfence(&mut self, id: i32) {
        let event = Event {
            arriving: Some(id),
            ..Event::default()
        };
        let mut records = vec![self.change_registration(id, -1, 0)];
        records.extend(self.elect(event, |it| it.leader == NOBODY));
        self.append(records);
    }

    /// Has other brokers take over everything that a broker leads.
    fn send_away(&mut self, id: i32, end: i64) {
        let event = Event::leaving(id);
        let mut records = vec![self.change_registration(id, 0, 1)];
        records.extend(self.elect(event, |it| it.isr.contains(&id)));
        self.append(records);
        self.brokers.get_mut(&id).expect("it is known").left_at = end;
    }

    /// Fences the brokers whose session has ended.
    pub fn expire(&mut self) {
        let ended = |it: &Broker| !it.registration.fenced && !it.has_session();
        let ended = self.brokers.iter().find(|(_, it)| ended(it));
        if let Some(id) = ended.map(|(id, _)| *id) {
            self.fence(id);
        }
    }

    /// A new active controller gives all brokers new sessions.
    pub fn take_over(&mut self) {
        let now = clock::mono_us();
        self.brokers
            .values_mut()
            .for_each(|it| it.last_contact_us = now);
    }

    /// Elects the replica at this place of each partition, if it is in sync. For any but the first place, an administrator
    /// has changed the order of the replicas.
    pub fn prefer(&mut self, place: usize) {
        let records = self.change_each(Event::default(), Some(place), |_| true);
        self.append(records);
    }

    /// Holds an unclean election for a partition without a leader, if this replica is up.
    pub(super) fn force(&mut self, key: Key, leader: i32) {
        let known = self.partition(key);
        if known.leader == NOBODY && self.brokers[&leader].may_lead(known) {
            let new = known.forced(leader);
            self.append(vec![new.change_from(known, key.0, key.1)]);
            self.partitions.insert(key, new);
        }
    }

    fn elect(&mut self, event: Event, concerns: impl Fn(&Partition) -> bool) -> Vec<Record> {
        self.change_each(event, None, concerns)
    }

    /// Changes the partitions that an event concerns.
    fn change_each(
        &mut self,
        event: Event,
        preferred: Option<usize>,
        concerns: impl Fn(&Partition) -> bool,
    ) -> Vec<Record> {
        let gone = [event.leaving, event.damaged];
        let mut records = Vec::new();
        for ((topic, index), partition) in &mut self.partitions {
            if !concerns(partition) {
                continue;
            }
            let may_lead = |id: i32| {
                let arrives = event.arriving == Some(id);
                let may =
                    |it: &Broker| it.may_lead(partition) || arrives && it.has_replica(partition);
                !gone.contains(&Some(id)) && self.brokers.get(&id).is_some_and(may)
            };
            let rules = Rules {
                may_lead: &may_lead,
                min_insync_replicas: self.min_insync_replicas,
                has_eligible: self.has_eligible,
                preferred,
            };
            let isr = partition.isr.iter().copied();
            let isr = isr.filter(|it| !gone.contains(&Some(*it))).collect();
            let new = partition.changed(isr, event.damaged, &rules);
            if new != *partition {
                records.push(new.change_from(partition, *topic, *index));
                *partition = new;
            }
        }
        records
    }

    /// Notes the data directory of a broker's replicas. If it is not online, other brokers take over.
    pub fn assign(&mut self, broker: i32, directory: TopicId, replicas: &[Key]) {
        let mut records = Vec::new();
        for key in replicas {
            let Some(partition) = self.partitions.get_mut(key) else {
                continue;
            };
            let place = partition.replicas.iter().position(|it| *it == broker);
            if let Some(place) = place.filter(|it| partition.directories[*it] != directory) {
                let earlier = partition.clone();
                partition.directories[place] = directory;
                partition.partition_epoch += 1;
                records.push(partition.change_from(&earlier, key.0, key.1));
            }
        }
        let event = Event::leaving(broker);
        let is_online = |it: &Broker| it.is_online(directory);
        if !self.brokers.get(&broker).is_some_and(is_online) {
            let is_lost = |it: &Partition| {
                it.isr.contains(&broker) && it.directory_of(broker) == Some(directory)
            };
            records.extend(self.elect(event, is_lost));
        }
        self.append(records);
    }

    /// The next block of producer ids.
    pub fn producer_ids(&mut self) -> ProducerIdBlock {
        const LEN: i64 = 1000;
        self.next_producer_id += LEN;
        ProducerIdBlock {
            first: ProducerId(self.next_producer_id - LEN),
            len: LEN,
        }
    }
}
