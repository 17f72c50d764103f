//! The client instances that send telemetry requests, and which requests they may send now.
//!
//! The checks, their order and their errors are those of Kafka's `ClientMetricsManager`.

use std::collections::{BTreeSet, HashMap};

use super::{Client, InstanceId, Subscriptions, Wanted};
use crate::base::MonoMs;
use crate::limits::{CLIENT_INSTANCE_IDLE_MS, CLIENT_INSTANCES_MAX};
use crate::protocol::ErrorCode;
use crate::protocol::records::Codec;

/// The ids that Kafka reserves: those with the numbers 0 and 1.
const RESERVED_MAX: u128 = 1;

/// The known client instances.
#[derive(Default, Debug)]
pub struct Instances {
    subscriptions: Subscriptions,
    known: HashMap<InstanceId, Instance>,
    /// When each instance is forgotten.
    ends: BTreeSet<(MonoMs, InstanceId)>,
}

#[derive(Debug)]
struct Instance {
    /// The edition of the subscriptions that the other values are from.
    edition: u64,
    subscription_id: i32,
    interval_ms: i32,
    last_get: Option<MonoMs>,
    last_push: Option<MonoMs>,
    /// True after the last push of a client that ends.
    is_terminating: bool,
    /// True after an error that a new subscription solves. The client may then ask for it at once.
    may_ask: bool,
    ends: MonoMs,
}

/// A client's request to push metrics.
#[derive(Clone, Copy, Debug)]
pub struct Push {
    pub subscription_id: i32,
    pub is_terminating: bool,
    pub compression_type: i8,
    pub len_bytes: usize,
    /// The setting `telemetry.max.bytes`.
    pub max_bytes: usize,
}

impl Instances {
    /// Takes over changed subscriptions. Each core reports a change, and the newest one counts.
    pub fn subscribe(&mut self, subscriptions: &Subscriptions) {
        if subscriptions.edition() > self.subscriptions.edition() {
            self.subscriptions = subscriptions.clone();
        }
    }

    /// A client asks what it should push.
    ///
    /// # Errors
    /// THROTTLING_QUOTA_EXCEEDED if its interval is not over, and INVALID_REQUEST if the patterns need too many steps for it.
    pub fn get(&mut self, client: &Client, now: MonoMs) -> Result<Wanted, ErrorCode> {
        let wanted = self
            .subscriptions
            .of_client(client)
            .ok_or(ErrorCode::InvalidRequest)?;
        let edition = self.subscriptions.edition();
        let is_current =
            |it: &Instance| it.edition == edition && it.subscription_id == wanted.subscription_id;
        let known = self.take(client.instance, now).filter(is_current);
        let mut instance = known.unwrap_or_else(|| Instance::new(&wanted, edition));
        let checked = instance.check_get(now);
        self.put(client.instance, instance, now);
        checked.map(|()| wanted)
    }

    /// A client wants to push metrics. Returns its push interval.
    ///
    /// # Errors
    /// If the push is refused.
    pub fn push(&mut self, client: &Client, push: &Push, now: MonoMs) -> Result<i32, ErrorCode> {
        if u128::from_be_bytes(client.instance.0) <= RESERVED_MAX {
            return Err(ErrorCode::InvalidRequest);
        }
        let edition = self.subscriptions.edition();
        let known = self.take(client.instance, now);
        let known = known.filter(|it| it.edition == edition);
        let new = || {
            Some(Instance::new(
                &self.subscriptions.of_client(client)?,
                edition,
            ))
        };
        let mut instance = known.or_else(new).ok_or(ErrorCode::InvalidRequest)?;
        let checked = instance.check_push(push, now);
        instance.is_terminating = push.is_terminating;
        instance.may_ask = matches!(
            checked,
            Err(ErrorCode::UnknownSubscriptionId | ErrorCode::UnsupportedCompressionType)
        );
        let interval_ms = instance.interval_ms;
        self.put(client.instance, instance, now);
        checked.map(|()| interval_ms)
    }

    /// Forgets an instance whose connection has ended.
    pub fn forget(&mut self, id: InstanceId) {
        if let Some(instance) = self.known.remove(&id) {
            self.ends.remove(&(instance.ends, id));
        }
    }

    /// The number of known instances.
    pub fn len(&self) -> usize {
        self.known.len()
    }

    /// True if no instance is known.
    pub fn is_empty(&self) -> bool {
        self.known.is_empty()
    }

    /// Takes out an instance, and forgets those that have sent nothing for long.
    fn take(&mut self, id: InstanceId, now: MonoMs) -> Option<Instance> {
        let instance = self.known.remove(&id);
        if let Some(instance) = &instance {
            self.ends.remove(&(instance.ends, id));
        }
        while let Some((end, idle)) = self.ends.first().copied()
            && (end <= now || self.ends.len() >= CLIENT_INSTANCES_MAX)
        {
            self.forget(idle);
        }
        instance
    }

    fn put(&mut self, id: InstanceId, mut instance: Instance, now: MonoMs) {
        let idle_ms = i64::from(instance.interval_ms) * 3;
        instance.ends = now.plus_ms(idle_ms.max(CLIENT_INSTANCE_IDLE_MS));
        self.ends.insert((instance.ends, id));
        self.known.insert(id, instance);
    }
}

impl Instance {
    fn new(wanted: &Wanted, edition: u64) -> Instance {
        Instance {
            edition,
            subscription_id: wanted.subscription_id,
            interval_ms: wanted.interval_ms,
            last_get: None,
            last_push: None,
            is_terminating: false,
            may_ask: false,
            ends: MonoMs::default(),
        }
    }

    fn check_get(&mut self, now: MonoMs) -> Result<(), ErrorCode> {
        let last = self.last_get.max(self.last_push);
        if is_over(last, self.interval_ms, now) {
            self.last_get = Some(now);
        } else if !self.may_ask {
            return Err(ErrorCode::ThrottlingQuotaExceeded);
        }
        self.may_ask = false;
        Ok(())
    }

    fn check_push(&mut self, push: &Push, now: MonoMs) -> Result<(), ErrorCode> {
        if self.is_terminating {
            return Err(ErrorCode::InvalidRequest);
        }
        // Clients choose the time of their first push at random, so it may come early.
        if self.last_get > self.last_push || is_over(self.last_push, self.interval_ms, now) {
            self.last_push = Some(now);
        } else if !push.is_terminating {
            return Err(ErrorCode::ThrottlingQuotaExceeded);
        }
        if push.subscription_id != self.subscription_id {
            return Err(ErrorCode::UnknownSubscriptionId);
        }
        if Codec::from_id(push.compression_type.into()).is_none() {
            return Err(ErrorCode::UnsupportedCompressionType);
        }
        if push.len_bytes > push.max_bytes {
            return Err(ErrorCode::TelemetryTooLarge);
        }
        Ok(())
    }
}

/// True if the last request came at least one interval ago.
fn is_over(last: Option<MonoMs>, interval_ms: i32, now: MonoMs) -> bool {
    last.is_none_or(|last| last.plus_ms(interval_ms.into()) <= now)
}

#[cfg(test)]
mod tests;
