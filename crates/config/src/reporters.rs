//! Turns Cruise Control's reporter on if `metric.reporters` names it, and warns about its invalid settings
//! and about unsupported reporters.
//!
//! A mistake in the reporter's settings only turns the reporter off. Earlier releases ignored these settings, and an upgrade must
//! not stop a broker that started with them.

use std::sync::Arc;

use super::broker::{BrokerConfig, ConfigWarning};
use super::cruise_control::{self, ReporterSettings};
use super::def::Status;
use super::metrics_ports::{REPORTER_CLASSES as STRIMZI_CLASSES, YAMMER_REPORTER_CLASSES};
use super::table::cruise_control::{REPORTER_CLASS, REPORTERS, is_named_in, reporter_def};

const YAMMER_REPORTERS: &str = "kafka.metrics.reporters";

/// The JMX exporter needs this class, so Strimzi's operator adds it. The exporter's port replaces both.
const JMX_REPORTER_CLASS: &str = "org.apache.kafka.common.metrics.JmxReporter";

impl BrokerConfig {
    /// The settings of Cruise Control's reporter, if the startup settings enable it.
    #[doc(hidden)]
    pub fn cruise_control(&self) -> Option<&Arc<ReporterSettings>> {
        self.cruise_control.as_ref()
    }

    /// The warning for a cluster in which both Cruise Control and Ringlog's controllers would move partitions.
    #[doc(hidden)]
    pub fn cruise_control_conflict(&self) -> Option<&'static str> {
        let has_both = self.cruise_control.is_some() && self.reassign_wishes().is_some();
        has_both.then_some(
            "Cruise Control's reporter and Ringlog's automatic reassignment are both on, so they may undo each other's moves: \
             set ringlog.reassign.mode=none and ringlog.reassign.min.replicas=1",
        )
    }

    pub(super) fn read_reporters(
        &mut self,
        pairs: &[(&str, &str)],
        warnings: &mut Vec<ConfigWarning>,
    ) {
        let mut warn = |setting: &str, text: Option<String>| {
            let pair = pairs.iter().rposition(|it| it.0 == setting);
            warnings.extend(pair.zip(text).map(|(pair, text)| ConfigWarning {
                pair,
                instead: Some(text),
            }));
        };
        for setting in [REPORTERS, YAMMER_REPORTERS] {
            warn(setting, self.other_reporters(setting));
        }
        warn(REPORTERS, self.closed_reporter_port());
        self.read_cruise_control(pairs, warnings);
    }

    fn read_cruise_control(&mut self, pairs: &[(&str, &str)], warnings: &mut Vec<ConfigWarning>) {
        let last = pairs.iter().rposition(|it| it.0 == REPORTERS);
        let Some(pair) = last.filter(|at| is_named_in(pairs[*at].1)) else {
            // Strimzi gives controllers the settings of the brokers, but not the reporter's class.
            let is_broker = self.values.has_role("broker");
            let idle = (0..pairs.len()).filter(|at| is_broker && is_for_reporter(pairs, *at));
            warnings.extend(idle.map(|pair| ConfigWarning {
                pair,
                instead: None,
            }));
            return;
        };
        let mut texts = Vec::new();
        match cruise_control::read(pairs) {
            Ok((settings, unfit)) => {
                self.cruise_control = Some(Arc::new(settings));
                texts.extend(unfit.map(|why| {
                    format!("Cruise Control's reporter does not create its topic: {why}")
                }));
            }
            Err(why) => texts.push(format!("Cruise Control's reporter is off: {why}")),
        }
        texts.extend(self.cruise_control_conflict().map(str::to_owned));
        warnings.extend(texts.into_iter().map(|text| ConfigWarning {
            pair,
            instead: Some(text),
        }));
    }

    /// The warning for the classes that are not built in.
    fn other_reporters(&self, setting: &str) -> Option<String> {
        let is_built_in = |class: &str| match setting {
            REPORTERS if class == JMX_REPORTER_CLASS => matches!(self.exporter_port(), Ok(Some(_))),
            REPORTERS => class == REPORTER_CLASS || STRIMZI_CLASSES.contains(&class),
            _ => self.has_strimzi_reporter() && YAMMER_REPORTER_CLASSES.contains(&class),
        };
        let classes = self.values.items(setting).iter().map(String::as_str);
        let others = Vec::from_iter(classes.filter(|it| !is_built_in(it))).join(", ");
        (!others.is_empty())
            .then(|| format!("{setting} has classes that have no effect in Ringlog: {others}"))
    }
}

/// True if this pair would have an effect with the reporter on.
fn is_for_reporter(pairs: &[(&str, &str)], at: usize) -> bool {
    let name = pairs[at].0;
    reporter_def(name).is_some_and(|def| def.status == Status::InEffect)
        && pairs[at + 1..].iter().all(|later| later.0 != name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cruise_control::TopicLayout;
    use crate::provider::SYSTEM_AUTHORITIES;
    use crate::testing::overrides;
    use crate::{DynamicConfigs, PeerSecurity, Place, describe_broker_config};

    /// The settings and the warnings. `@` stands for the reporter's class, and `#` for the prefix of its settings.
    fn parse(lines: &str) -> (BrokerConfig, Vec<String>) {
        let text = lines.replace('@', REPORTER_CLASS);
        let text = text.replace('#', "cruise.control.metrics.");
        let pairs = Vec::from_iter(text.lines().map(|it| it.trim().split_once('=').unwrap()));
        let (config, warnings) = BrokerConfig::parse(&pairs).unwrap();
        let shown = |it: ConfigWarning| match it.instead {
            Some(text) => text,
            None => format!("no effect: {}", pairs[it.pair].0),
        };
        (config, warnings.into_iter().map(shown).collect())
    }

    #[test]
    fn the_class_alone_turns_the_reporter_on_with_the_defaults_of_cruise_control() {
        let (config, warnings) = parse("metric.reporters=@");
        let expected = ReporterSettings {
            topic: "__CruiseControlMetrics".to_owned(),
            layout: None,
            bootstrap_servers: Vec::new(),
            client_id: "CruiseControlMetricsReporter".to_owned(),
            interval_ms: 60_000,
            security: PeerSecurity::default(),
        };
        assert_eq!(**config.cruise_control().unwrap(), expected);
        assert!(warnings.is_empty(), "{warnings:?}");
        assert!(!config.forbids_core_dumps());
    }

    #[test]
    fn the_settings_of_strimzi_have_an_effect_and_outlast_changes_at_run_time() {
        let (config, warnings) = parse(
            "metric.reporters=@
            #topic=strimzi.cruisecontrol.metrics
            #topic.auto.create=true
            #topic.num.partitions=4
            #topic.replication.factor=3
            #topic.min.insync.replicas=1
            #reporter.bootstrap.servers=brokers:9091, SSL://other:9091
            #reporter.security.protocol=SSL
            #reporter.ssl.endpoint.identification.algorithm=HTTPS
            #reporter.ssl.truststore.type=PEM
            #reporter.ssl.truststore.certificates=AUTHORITY
            #reporter.ssl.keystore.type=PEM
            #reporter.ssl.keystore.certificate.chain=CHAIN
            #reporter.ssl.keystore.key=SECRET",
        );
        assert!(warnings.is_empty(), "{warnings:?}");
        let changes = DynamicConfigs {
            of_all: overrides(&[("log.retention.ms", "5"), (REPORTERS, "")]),
            ..DynamicConfigs::default()
        };
        let config = config.with_dynamic(changes).unwrap();
        let settings = config.cruise_control().unwrap();
        assert_eq!(settings.topic, "strimzi.cruisecontrol.metrics");
        assert_eq!(settings.bootstrap_servers, ["brokers:9091", "other:9091"]);
        let layout = TopicLayout {
            partitions: 4,
            replication_factor: 3,
            min_insync_replicas: Some(1),
            retention_ms: 5 * 3_600_000,
        };
        assert_eq!(settings.layout, Some(layout));
        let tls = settings.security.tls.as_ref().unwrap();
        assert!(tls.checks_host && tls.identity.is_some());
        assert!(matches!(&tls.authorities.place, Place::Text(it) if it.0 == "AUTHORITY"));
        assert!(config.forbids_core_dumps());
        let described = describe_broker_config(&config, None);
        assert!(!format!("{settings:?} {described:?}").contains("SECRET"));
    }

    #[test]
    fn the_reporters_of_cruise_control_and_strimzi_work_together() {
        let (config, warnings) = parse(&format!("metric.reporters=@,{}", STRIMZI_CLASSES[0]));
        assert!(config.cruise_control().is_some() && config.metrics_ports().len() == 1);
        assert!(warnings.is_empty(), "{warnings:?}");
    }

    #[test]
    fn the_warnings_name_only_the_classes_and_changes_without_effect() {
        let (strimzi, yammer) = (STRIMZI_CLASSES[0], YAMMER_REPORTER_CLASSES[0]);
        let (config, warnings) = parse(&format!(
            "metric.reporters=a.B,{strimzi}\nkafka.metrics.reporters={yammer},c.D"
        ));
        let expected = [
            "metric.reporters has classes that have no effect in Ringlog: a.B",
            "kafka.metrics.reporters has classes that have no effect in Ringlog: c.D",
        ];
        assert_eq!(warnings, expected);
        let (_, alone) = parse(&format!("kafka.metrics.reporters={yammer}"));
        assert!(alone.len() == 1 && alone[0].ends_with(yammer), "{alone:?}");
        let changes = DynamicConfigs {
            of_all: overrides(&[(REPORTERS, REPORTER_CLASS)]),
            ..DynamicConfigs::default()
        };
        let changed = config.with_dynamic(changes).unwrap();
        assert!(
            changed
                .stored_without_effect()
                .unwrap()
                .ends_with(REPORTERS)
        );
    }

    #[test]
    fn the_port_of_the_jmx_exporter_replaces_the_jmx_reporter() {
        let line = format!("metric.reporters={JMX_REPORTER_CLASS}");
        assert_eq!(parse(&line).1.len(), 1);
        let (_, warnings) = parse(&format!("{line}\nringlog.jmx.exporter.listener=:9404"));
        assert!(warnings.is_empty(), "{warnings:?}");
    }

    #[test]
    fn tls_without_a_truststore_trusts_the_system() {
        let (config, _) = parse("metric.reporters=@\n#reporter.security.protocol=SSL");
        let tls = config.cruise_control().unwrap().security.tls.clone();
        let system = Place::File(SYSTEM_AUTHORITIES.to_owned());
        assert_eq!(tls.unwrap().authorities.place, system);
    }

    #[test]
    fn each_mistake_has_one_warning_and_lets_the_broker_start() {
        let creates = "#topic.auto.create=true\n#topic.num.partitions=1";
        let too_few =
            format!("{creates}\n#topic.replication.factor=1\n#topic.min.insync.replicas=2");
        let scram = "#reporter.security.protocol=SASL_SSL\n#reporter.sasl.mechanism=SCRAM-SHA-512";
        for (lines, is_on, part) in [
            ("metric.reporters=a.B", false, "effect in Ringlog: a.B"),
            ("metric.reporters=a.B, @", true, "effect in Ringlog: a.B"),
            ("#reporter.linger.ms=5", true, "no effect: cruise.control"),
            ("#topic=a b", false, "is off: cruise.control.metrics.topic"),
            ("#topic.num.partitions=many", false, "is off: Invalid value"),
            ("#reporter.security.protocol=TLS", false, "choose from"),
            (scram, false, "reporter.sasl.jaas.config"),
            (creates, true, "does not create its topic: set"),
            (too_few.as_str(), true, "must not exceed"),
            ("ringlog.reassign.mode=drain", true, "undo each other's"),
            ("ringlog.reassign.min.replicas=3", true, "undo each other's"),
        ] {
            let (config, warnings) = parse(&format!("metric.reporters=@\n{lines}"));
            assert_eq!(config.cruise_control().is_some(), is_on, "{lines}");
            assert!(
                warnings.len() == 1 && warnings[0].contains(part),
                "{lines}: {warnings:?}"
            );
        }
    }

    #[test]
    fn a_controller_does_not_warn_about_the_settings_of_the_brokers_reporter() {
        let (_, warnings) = parse(
            "process.roles=controller
            node.id=1
            listeners=CONTROLLER://:9093
            controller.listener.names=CONTROLLER
            controller.quorum.bootstrap.servers=localhost:9093
            #reporter.metrics.reporting.interval.ms=10000",
        );
        assert!(warnings.is_empty(), "{warnings:?}");
    }

    #[test]
    fn without_the_class_the_settings_have_no_effect() {
        let (config, warnings) =
            parse("#topic=a\n#topic=b\n#reporter.ssl.keystore.key=k\nringlog.reassign.mode=drain");
        assert!(config.cruise_control().is_none());
        let expected = [
            "no effect: cruise.control.metrics.topic",
            "no effect: cruise.control.metrics.reporter.ssl.keystore.key",
        ];
        assert_eq!(warnings, expected);
    }
}
