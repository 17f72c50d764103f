//! How a benchmark reaches the broker: through a listener, as the visitor. So the broker checks each of its requests.

use std::time::Duration;

use axum::http::{HeaderMap, header};
use ringlog_client::topics::new_topic;

use super::error::{CannotStart, LinkError};
use crate::bench::dialer::Dialer;
use crate::bench::error::BenchError;
use crate::limits::{BENCH_PATIENCE_S, BENCH_RETENTION_MS};
use crate::metadata::ClusterImage;
use crate::metadata::config::{
    ClientCertificates, ListenerSecurity, Logins, Place, SecurityProtocol, Tls,
    read_client_security,
};
use crate::protocol::ErrorCode;
use crate::protocol::messages::create_topics::CreatableReplicaAssignment;
use crate::sasl::Mechanism;
use crate::sasl::http::{Authorization, Basic};
use crate::sasl::jaas::Entry;
use crate::visitor::Visitor;

const PATIENCE: Duration = Duration::from_secs(BENCH_PATIENCE_S);

/// The settings of a Java client.
type Settings = Vec<(&'static str, String)>;

pub(super) struct Link {
    pub address: String,
    pub topic: String,
    /// The node for all partitions. `None` if the cluster has no other broker.
    node: Option<i32>,
    /// True if an earlier run has left the topic.
    has_leftover: bool,
    settings: Settings,
    dialer: Dialer,
}

/// Each broker has a topic of its own.
pub(super) fn topic_of(image: &ClusterImage) -> String {
    format!("__ringlog_bench_{}", image.settings().node_id.get())
}

impl Link {
    /// The error says why this visitor cannot start a benchmark.
    pub(super) fn of(visitor: &Visitor, headers: &HeaderMap) -> Result<Link, CannotStart> {
        let login = headers.get(header::AUTHORIZATION);
        let basic = match login.and_then(|it| Authorization::parse(it.as_bytes())) {
            Some(Authorization::Basic(basic)) => Some(basic),
            Some(Authorization::Bearer(_)) | None => None,
        };
        let caller = &visitor.caller;
        Link::new(&caller.image, caller.has_login(), basic.as_ref()).map_err(CannotStart)
    }

    pub(super) fn without_login(image: &ClusterImage) -> Result<Link, LinkError> {
        Link::new(image, false, None)
    }

    fn new(
        image: &ClusterImage,
        has_login: bool,
        basic: Option<&Basic>,
    ) -> Result<Link, LinkError> {
        let config = image.settings();
        if !config.delete_topic_enable {
            return Err(LinkError::DeletionDisabled);
        }
        let this = image.broker(config.node_id);
        let this = this.ok_or(LinkError::NotRegistered)?;
        let endpoints = this.endpoints.iter();
        let mut listeners =
            endpoints.filter_map(|it| Some((it, &**config.security(&it.listener)?)));
        let found = listeners.find(|(_, security)| match config.admin_security() {
            Some(of_admin) => std::ptr::eq(of_admin, *security),
            None => security.protocol == SecurityProtocol::Plaintext,
        });
        let (endpoint, security) = found.ok_or(LinkError::NoListener)?;
        let settings = settings(image, security, has_login, basic)?;
        let pairs = Vec::from_iter(settings.iter().map(|(name, value)| (*name, &**value)));
        let security = read_client_security(&pairs)?;
        let dialer = Dialer {
            timeout: PATIENCE,
            security: security.into(),
        };
        Ok(Link {
            address: match endpoint.host.contains(':') {
                true => format!("[{}]:{}", endpoint.host, endpoint.port),
                false => format!("{}:{}", endpoint.host, endpoint.port),
            },
            topic: topic_of(image),
            node: (image.brokers().len() > 1).then_some(config.node_id.get()),
            has_leftover: image.topic(&topic_of(image)).is_some(),
            settings,
            dialer,
        })
    }

    /// The text of a file for `--command-config`.
    pub(super) fn settings(&self) -> String {
        let line = |(name, value): &(&str, String)| format!("{name}={}\n", property(value));
        self.settings.iter().map(line).collect()
    }

    /// Replaces a topic that an earlier run has left.
    pub(super) fn create_topic(&self, partitions: u64) -> Result<(), BenchError> {
        if self.has_leftover {
            self.remove_topic()?;
        }
        let (partitions, retention) = (partitions as i32, BENCH_RETENTION_MS.to_string());
        let configs = [("retention.ms", &*retention), ("cleanup.policy", "delete")];
        let mut topic = new_topic(&self.topic, partitions, 1, &configs);
        if let Some(node) = self.node {
            let here = |partition_index| CreatableReplicaAssignment {
                partition_index,
                broker_ids: vec![node],
            };
            (topic.num_partitions, topic.replication_factor) = (-1, -1);
            topic.assignments = (0..partitions).map(here).collect();
        }
        let mut client = self.dialer.connect(&self.address)?;
        Ok(client.create_topic(topic, PATIENCE.as_millis() as i32, false)?)
    }

    /// Succeeds if the topic does not exist.
    pub(super) fn remove_topic(&self) -> Result<(), BenchError> {
        let mut client = self.dialer.connect(&self.address)?;
        match client.delete_topics(&[&self.topic], PATIENCE.as_millis() as i32) {
            Err(error) if error.is(ErrorCode::UnknownTopicOrPartition) => Ok(()),
            result => Ok(result?),
        }
    }
}

fn settings(
    image: &ClusterImage,
    security: &ListenerSecurity,
    has_login: bool,
    basic: Option<&Basic>,
) -> Result<Settings, LinkError> {
    let mut settings = vec![("security.protocol", security.protocol.name().to_owned())];
    if let Some(tls) = &security.tls {
        if tls.client_certificates == ClientCertificates::Required
            || (has_login && security.logins.is_none())
        {
            return Err(LinkError::NeedsClientKey);
        }
        settings.extend(trust(tls));
    }
    if let Some(logins) = &security.logins {
        let basic = basic.ok_or(LinkError::NoPassword)?;
        let mechanism = mechanism(image, logins, basic).ok_or(LinkError::NoMechanism)?;
        let entry = jaas_entry(&basic.user, &basic.password.0);
        settings.push(("sasl.mechanism", mechanism.name().to_owned()));
        settings.push(("sasl.jaas.config", entry));
    }
    Ok(settings)
}

/// The authority of the broker's certificate is in its truststore, or else in the chain of its keystore.
fn trust(tls: &Tls) -> Settings {
    let store = tls.authorities.as_ref().unwrap_or(&tls.identity);
    let place = match &store.place {
        Place::File(path) => ("ssl.truststore.location", path.clone()),
        Place::Text(text) => ("ssl.truststore.certificates", text.0.clone()),
    };
    vec![place, ("ssl.truststore.password", store.password.0.clone())]
}

fn mechanism(image: &ClusterImage, logins: &Logins, basic: &Basic) -> Option<Mechanism> {
    let mut offered = logins.mechanisms.iter().map(|(mechanism, _)| *mechanism);
    let is_plain = basic.is_among(&logins.passwords);
    offered.find(|mechanism| match mechanism {
        Mechanism::Plain => is_plain,
        Mechanism::Scram(hash) => !is_plain && image.credential(hash.code(), &basic.user).is_some(),
        Mechanism::Gssapi | Mechanism::OAuthBearer => false,
    })
}

/// A value of `sasl.jaas.config`.
fn jaas_entry(user: &str, password: &str) -> String {
    let options = [("username", user), ("password", password)];
    let options = options.map(|(name, value)| (name.to_owned(), value.to_owned()));
    let (module, options) = ("Console".to_owned(), options.into());
    Entry { module, options }.to_setting()
}

/// A value in a file of properties.
fn property(text: &str) -> String {
    let escaped = |unit| format!("\\u{unit:04x}");
    text.encode_utf16().map(escaped).collect()
}

#[test]
fn any_password_arrives_unchanged() {
    let password = " a\"; b='\\n\nsecurity.protocol=PLAINTEXT é😀\\";
    let entry = jaas_entry("user", password);
    let file = crate::metadata::config::properties::parse(&format!("name={}\n", property(&entry)))
        .unwrap();
    assert_eq!(file.len(), 1);
    let entry = Entry::parse(&file[0].value).unwrap();
    assert_eq!(entry.options["password"], password);
}
