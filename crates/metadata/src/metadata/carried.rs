//! The part of the cluster's state that stays in the form of its records, such as registrations and credentials.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::base::NodeId;
use crate::kraft::Record;
use crate::protocol::messages::metadata_records::{
    BrokerRegistrationChangeRecord, ConfigRecord, RegisterBrokerRecord, UserScramCredentialRecord,
};
use crate::sasl::decoy::Shape;

/// The subject of a record, in the order of a snapshot. Kafka's begin with the brokers and the controllers, too.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Key {
    Broker(i32),
    Controller(i32),
    Other(String),
}

/// Records that a snapshot repeats: the last one for each key. Beside them are the numbers of credentials by mechanism and shape, so
/// that a login need not count them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Carried(
    Arc<BTreeMap<Key, Record>>,
    Arc<BTreeMap<(i8, Shape), usize>>,
);

impl Carried {
    /// Adds a record. A record that removes something removes the earlier record about it.
    pub(super) fn apply(&mut self, record: &Record) {
        if let Record::NoOp(_) = record {
            return; // The controller writes two a second, and a change copies all records.
        }
        let records = Arc::make_mut(&mut self.0);
        match record {
            Record::UnregisterBroker(it) => drop(records.remove(&Key::Broker(it.broker_id))),
            Record::FenceBroker(it) => change(records, it.id, |broker| broker.fenced = true),
            Record::UnfenceBroker(it) => change(records, it.id, |broker| broker.fenced = false),
            Record::BrokerRegistrationChange(it) => {
                change(records, it.broker_id, |broker| take_over(it, broker));
            }
            record => {
                let Some((key, is_there)) = key(record) else {
                    return;
                };
                let old = match is_there {
                    true => records.insert(key, record.clone()),
                    false => records.remove(&key),
                };
                if let Record::UserScramCredential(new) = record {
                    let shapes = Arc::make_mut(&mut self.1);
                    *shapes.entry((new.mechanism, Shape::of(new))).or_default() += 1;
                }
                if let Some(Record::UserScramCredential(old)) = old {
                    let shapes = Arc::make_mut(&mut self.1);
                    shapes
                        .entry((old.mechanism, Shape::of(&old)))
                        .and_modify(|it| *it -= 1);
                    shapes.retain(|_, count| *count > 0);
                }
            }
        }
    }

    pub(super) fn is_same(&self, other: &Carried) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// All records: first those of brokers, then those of controllers, then the others.
    pub(super) fn records(&self) -> impl Iterator<Item = &Record> {
        self.0.values()
    }

    /// The settings of resources of this kind, or of one of them.
    pub(super) fn configs(
        &self,
        kind: i8,
        name: Option<&str>,
    ) -> impl Iterator<Item = &ConfigRecord> {
        let prefix = match name {
            Some(name) => format!("config {kind} {name:?} "),
            None => format!("config {kind} "),
        };
        self.with_prefix(prefix).filter_map(|record| match record {
            Record::Config(it) => Some(it),
            _ => None,
        })
    }

    /// The credentials of users.
    pub(super) fn credentials(&self) -> impl Iterator<Item = &UserScramCredentialRecord> {
        let records = self.with_prefix("scram ".to_owned());
        records.filter_map(|record| match record {
            Record::UserScramCredential(it) => Some(it),
            _ => None,
        })
    }

    /// The shapes of the credentials for a mechanism, with their numbers.
    pub(super) fn shapes(&self, mechanism: i8) -> Vec<(Shape, usize)> {
        let own = self.1.iter().filter(|it| it.0.0 == mechanism);
        own.map(|(key, count)| (key.1, *count)).collect()
    }

    /// The credential of one user for a mechanism.
    pub(super) fn credential(
        &self,
        mechanism: i8,
        user: &str,
    ) -> Option<&UserScramCredentialRecord> {
        match self.0.get(&Key::Other(credential(mechanism, user))) {
            Some(Record::UserScramCredential(it)) => Some(it),
            _ => None,
        }
    }

    fn with_prefix(&self, prefix: String) -> impl Iterator<Item = &Record> {
        let from = Key::Other(prefix.clone());
        let records = self.0.range(from..);
        records
            .take_while(
                move |(key, _)| matches!(key, Key::Other(name) if name.starts_with(&prefix)),
            )
            .map(|(_, record)| record)
    }

    /// The last registration of a broker.
    pub(super) fn registration(&self, node: NodeId) -> Option<&RegisterBrokerRecord> {
        match self.0.get(&Key::Broker(node.get())) {
            Some(Record::RegisterBroker(registration)) => Some(registration),
            _ => None,
        }
    }
}

/// The key of a record. The flag is true if the record creates or changes something, and false if it removes it. `None`
/// for records without lasting state.
fn key(record: &Record) -> Option<(Key, bool)> {
    let (name, is_there) = match record {
        Record::RegisterBroker(it) => return Some((Key::Broker(it.broker_id), true)),
        Record::RegisterController(it) => return Some((Key::Controller(it.controller_id), true)),
        Record::UnregisterController(it) => {
            return Some((Key::Controller(it.controller_id), false));
        }
        Record::Config(it) => {
            let resource = format!("config {} {:?}", it.resource_type, it.resource_name);
            (format!("{resource} {}", it.name), it.value.is_some())
        }
        Record::UserScramCredential(it) => (credential(it.mechanism, &it.name), true),
        Record::RemoveUserScramCredential(it) => (credential(it.mechanism, &it.name), false),
        Record::ZkMigrationState(_) => ("zk".to_owned(), true),
        _ => return None,
    };
    Some((Key::Other(name), is_there))
}

fn credential(mechanism: i8, user: &str) -> String {
    format!("scram {mechanism} {user}")
}

fn change(
    records: &mut BTreeMap<Key, Record>,
    id: i32,
    change: impl FnOnce(&mut RegisterBrokerRecord),
) {
    if let Some(Record::RegisterBroker(registration)) = records.get_mut(&Key::Broker(id)) {
        change(registration);
    }
}

fn take_over(change: &BrokerRegistrationChangeRecord, broker: &mut RegisterBrokerRecord) {
    // Each number is 1 for yes, -1 for no, and 0 for no change.
    if change.fenced != 0 {
        broker.fenced = change.fenced > 0;
    }
    if change.in_controlled_shutdown != 0 {
        broker.in_controlled_shutdown = change.in_controlled_shutdown > 0;
    }
    if !change.log_dirs.is_empty() {
        broker.log_dirs.clone_from(&change.log_dirs);
    }
    if change.cordoned_log_dirs.is_some() {
        broker
            .cordoned_log_dirs
            .clone_from(&change.cordoned_log_dirs);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::messages::metadata_records::NoOpRecord;

    #[test]
    fn a_record_without_state_copies_nothing() {
        let before = Carried::default();
        let mut after = before.clone();
        after.apply(&Record::NoOp(NoOpRecord {}));
        assert!(Arc::ptr_eq(&before.0, &after.0));
        after.apply(&Record::RegisterBroker(RegisterBrokerRecord::default()));
        assert!(!Arc::ptr_eq(&before.0, &after.0));
    }
}
