//! The ports that serve only metrics, in place of the JMX exporter and of Strimzi's metrics reporter.
//!
//! Earlier releases ignored the reporter's settings. An upgrade must neither stop a node that has them, nor publish metrics that
//! needed authentication before.

use super::broker::BrokerConfig;
use super::error::BrokerSettingsError;
use super::listener::Listener;

const EXPORTER_LISTENER: &str = "ringlog.jmx.exporter.listener";
const EXPORTER_CONFIG: &str = "ringlog.jmx.exporter.config";
const AGENT_CONFIG: &str = "ringlog.strimzi.agent.config";
const REPORTER_LISTENER: &str = "prometheus.metrics.reporter.listener";
const REPORTER_LISTENER_ENABLE: &str = "prometheus.metrics.reporter.listener.enable";
pub const REPORTER_ALLOWLIST: &str = "prometheus.metrics.reporter.allowlist";

/// The reporter's class for `metric.reporters`, and its name before the reporter's release 0.3.
pub(super) const REPORTER_CLASSES: [&str; 2] = [
    "io.strimzi.kafka.metrics.prometheus.ServerKafkaMetricsReporter",
    "io.strimzi.kafka.metrics.KafkaPrometheusMetricsReporter",
];

/// The classes for `kafka.metrics.reporters`. They add Kafka's older metrics to the port that the other class opens.
pub(super) const YAMMER_REPORTER_CLASSES: [&str; 2] = [
    "io.strimzi.kafka.metrics.prometheus.ServerYammerMetricsReporter",
    "io.strimzi.kafka.metrics.YammerPrometheusMetricsReporter",
];

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MetricsPort {
    /// The setting that has the address.
    pub setting: &'static str,
    pub address: Listener,
    pub kind: MetricsPortKind,
    /// True if the node must not start without the port.
    pub is_required: bool,
}

/// The Java server that a port replaces.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum MetricsPortKind {
    /// `config` is the path of the file with the exporter's rules.
    JmxExporter { config: Option<String> },
    /// `allowlist` has regular expressions for the names of the metrics to serve.
    StrimziReporter { allowlist: Vec<String> },
}

impl BrokerConfig {
    /// The metrics ports that the startup settings enable.
    #[doc(hidden)]
    pub fn metrics_ports(&self) -> Vec<MetricsPort> {
        // `parse` has reported invalid addresses.
        let ports = [self.exporter_port(), self.reporter_port()].into_iter();
        ports.filter_map(|it| it.ok().flatten()).collect()
    }

    /// True if any port serves Kafka's metric names, which need figures for each replica.
    #[doc(hidden)]
    pub fn serves_kafka_metric_names(&self) -> bool {
        self.jmx_naming().is_some() || !self.metrics_ports().is_empty()
    }

    /// The patterns in effect for the port of Strimzi's metrics reporter. They may be invalid.
    #[doc(hidden)]
    pub fn reporter_allowlist(&self) -> &[String] {
        self.values.items(REPORTER_ALLOWLIST)
    }

    pub(super) fn exporter_port(&self) -> Result<Option<MetricsPort>, BrokerSettingsError> {
        if self.text(EXPORTER_LISTENER).is_empty() {
            return Ok(None);
        }
        let config = self.values.text(EXPORTER_CONFIG);
        let config = config.filter(|it| !it.is_empty());
        Ok(Some(MetricsPort {
            setting: EXPORTER_LISTENER,
            address: self.metrics_address(EXPORTER_LISTENER, "")?,
            kind: MetricsPortKind::JmxExporter { config },
            is_required: true,
        }))
    }

    fn reporter_port(&self) -> Result<Option<MetricsPort>, BrokerSettingsError> {
        if !self.asks_for_reporter_port() || self.keeps_metrics_private() {
            return Ok(None);
        }
        let allowlist = self.reporter_allowlist().to_vec();
        Ok(Some(MetricsPort {
            setting: REPORTER_LISTENER,
            address: self.metrics_address(REPORTER_LISTENER, "http://")?,
            kind: MetricsPortKind::StrimziReporter { allowlist },
            // Under Strimzi, a failed start halts the rolling update before the other nodes lose their metrics.
            is_required: self.is_under_strimzi(),
        }))
    }

    /// The warning if the settings ask for the reporter's port, but it stays closed.
    pub(super) fn closed_reporter_port(&self) -> Option<String> {
        let why = if self.has_strimzi_reporter() && self.enables_reporter_port().is_none() {
            let text = self.text(REPORTER_LISTENER_ENABLE);
            format!("{REPORTER_LISTENER_ENABLE} is {text:?}: set it to true or false")
        } else if self.asks_for_reporter_port() && self.keeps_metrics_private() {
            format!(
                "it has no authentication, unlike the admin port: set {REPORTER_LISTENER_ENABLE}=true to open it"
            )
        } else {
            self.reporter_port().err()?.to_string()
        };
        Some(format!(
            "the port of Strimzi's metrics reporter stays closed: {why}"
        ))
    }

    fn asks_for_reporter_port(&self) -> bool {
        self.has_strimzi_reporter() && self.enables_reporter_port() == Some(true)
    }

    /// `None` for an invalid value. The setting has the type string, because an invalid boolean would stop the start.
    fn enables_reporter_port(&self) -> Option<bool> {
        let text = self.text(REPORTER_LISTENER_ENABLE);
        text.to_ascii_lowercase().parse().ok()
    }

    /// True if the admin port is secured, and only a default would open the reporter's port.
    fn keeps_metrics_private(&self) -> bool {
        let is_secured = self.admin_listener().is_some() || self.authorizer.is_some();
        is_secured && !self.has_public_metrics() && !self.is_given(REPORTER_LISTENER_ENABLE)
    }

    pub(super) fn is_under_strimzi(&self) -> bool {
        !self.text(AGENT_CONFIG).is_empty()
    }

    /// A change of `metric.reporters` at run time does not count, because ports open only at the start.
    pub(super) fn has_strimzi_reporter(&self) -> bool {
        self.given.get("metric.reporters").is_some_and(|classes| {
            let mut classes = classes.split(',');
            classes.any(|it| REPORTER_CLASSES.contains(&it.trim()))
        })
    }

    /// The value of `setting` is `scheme`, followed by HOST:PORT.
    fn metrics_address(
        &self,
        setting: &'static str,
        scheme: &'static str,
    ) -> Result<Listener, BrokerSettingsError> {
        let text = self.text(setting);
        let address = text.strip_prefix(scheme);
        let address = address.and_then(|it| Listener::parse(&format!("HTTP://{it}")).ok());
        address.ok_or_else(|| BrokerSettingsError::InvalidMetricsAddress {
            setting,
            address: text.to_owned(),
            scheme,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::DynamicConfigs;
    use crate::testing::{overrides, parse_settings};

    const REPORTER: (&str, &str) = ("metric.reporters", REPORTER_CLASSES[0]);

    fn addresses(pairs: &[(&str, &str)]) -> Vec<String> {
        let (config, _) = BrokerConfig::parse(pairs).unwrap();
        let ports = config.metrics_ports();
        assert_eq!(config.serves_kafka_metric_names(), !ports.is_empty());
        ports.iter().map(|it| it.address.address()).collect()
    }

    #[test]
    fn a_port_opens_only_if_its_settings_ask_for_it() {
        let among_others = format!("a.Reporter, {}", REPORTER_CLASSES[1]);
        let check = |pairs: &[(&str, &str)], expected: &[&str]| {
            assert_eq!(addresses(pairs), expected, "{pairs:?}");
        };
        check(&[], &[]);
        check(&[(EXPORTER_LISTENER, "")], &[]);
        check(&[(REPORTER_LISTENER, "http://:9404")], &[]);
        check(&[REPORTER, (REPORTER_LISTENER_ENABLE, "false")], &[]);
        check(&[(EXPORTER_LISTENER, "0.0.0.0:9404")], &["0.0.0.0:9404"]);
        check(&[("metric.reporters", among_others.as_str())], &[":8080"]);
        check(
            &[
                (EXPORTER_LISTENER, ":9404"),
                REPORTER,
                (REPORTER_LISTENER, "http://[::1]:9405"),
            ],
            &[":9404", "[::1]:9405"],
        );
    }

    #[test]
    fn an_invalid_address_names_its_setting_and_the_format() {
        for (pair, advice) in [
            ((EXPORTER_LISTENER, "9404"), "write HOST:PORT"),
            ((EXPORTER_LISTENER, "http://a:9404"), "write HOST:PORT"),
        ] {
            let error = parse_settings(&[&[REPORTER, pair]]).unwrap_err();
            assert_eq!(error, format!("{} is {}: {advice}", pair.0, pair.1));
        }
    }

    #[test]
    fn the_settings_of_the_reporter_neither_stop_a_node_nor_publish_private_metrics() {
        let secured = [
            REPORTER,
            ("listeners", "SASL_PLAINTEXT://:1"),
            ("inter.broker.listener.name", "SASL_PLAINTEXT"),
            ("sasl.enabled.mechanisms", "SCRAM-SHA-256"),
        ];
        let check = |pairs: &[(&str, &str)], advice: &str| {
            let (config, warnings) = BrokerConfig::parse(pairs).unwrap();
            assert!(config.metrics_ports().is_empty());
            let mut texts = warnings.iter().filter_map(|it| it.instead.as_deref());
            assert!(texts.any(|it| it.ends_with(advice)), "{pairs:?}");
        };
        for address in [":9404", "https://:1"] {
            check(
                &[REPORTER, (REPORTER_LISTENER, address)],
                "write http://HOST:PORT",
            );
        }
        let invalid = (REPORTER_LISTENER_ENABLE, "yes");
        check(&[REPORTER, invalid], "set it to true or false");
        assert!(addresses(&[invalid]).is_empty());
        assert_eq!(
            addresses(&[REPORTER, (REPORTER_LISTENER_ENABLE, "TRUE")]),
            [":8080"]
        );
        check(&secured, "enable=true to open it");
        let enabled = [&secured[..], &[(REPORTER_LISTENER_ENABLE, "true")]].concat();
        assert_eq!(addresses(&enabled), [":8080"]);
        for (agent, is_required) in [("", false), ("agent.properties", true)] {
            let (config, _) = BrokerConfig::parse(&[REPORTER, (AGENT_CONFIG, agent)]).unwrap();
            assert_eq!(config.metrics_ports()[0].is_required, is_required);
        }
    }

    #[test]
    fn the_settings_of_strimzi_cause_no_warning_and_outlast_a_change_of_the_reporters() {
        let config = parse_settings(&[&[
            REPORTER,
            ("kafka.metrics.reporters", YAMMER_REPORTER_CLASSES[0]),
            (REPORTER_LISTENER_ENABLE, "true"),
            (REPORTER_LISTENER, "http://:9404"),
            (REPORTER_ALLOWLIST, "kafka_log.*,kafka_server.*"),
        ]]);
        let changes = DynamicConfigs {
            of_all: overrides(&[("metric.reporters", "")]),
            ..DynamicConfigs::default()
        };
        let changed = config.unwrap().with_dynamic(changes).unwrap();
        let allowlist = vec!["kafka_log.*".to_owned(), "kafka_server.*".to_owned()];
        assert_eq!(
            changed.metrics_ports()[0].kind,
            MetricsPortKind::StrimziReporter { allowlist }
        );
    }
}
