//! The names that the JMX exporter gives Kafka's metrics. Each series here is on the page of Apache Kafka 4.4 with these rules.

use super::{broker_with_lag, ringlog, value, wait_for_value};

#[test]
fn one_setting_adds_the_names_of_strimzi_or_of_confluent() {
    const STRIMZI: [(&str, f64); 6] = [
        (
            "kafka_controller_kafkacontroller_activecontrollercount",
            1.0,
        ),
        ("kafka_server_replicamanager_underreplicatedpartitions", 0.0),
        (
            r#"kafka_server_brokertopicmetrics_messagesin_total{topic="orders"}"#,
            8.0,
        ),
        (
            r#"kafka_network_requestmetrics_requests_total{request="Produce",version="7"}"#,
            4.0,
        ),
        (
            r#"kafka_log_log_logendoffset{topic="orders",partition="3"}"#,
            2.0,
        ),
        (
            r#"kafka_server_replicafetchermanager_maxlag{clientId="Replica"}"#,
            0.0,
        ),
    ];
    const CONFLUENT: [(&str, f64); 4] = [
        (
            r#"kafka_server_brokertopicmetrics_messagesinpersec{topic="orders"}"#,
            8.0,
        ),
        ("kafka_server_replicamanager_isrshrinkspersec", 0.0),
        (
            r#"kafka_cluster_partition_replicascount{topic="orders",partition="0"}"#,
            1.0,
        ),
        (
            r#"kafka_server_replicafetchermanager_maxlag{clientid="Replica"}"#,
            0.0,
        ),
    ];
    let (broker, _connection) = broker_with_lag();
    assert!(!broker.page().contains("kafka_server"));
    for (names, expected) in [("strimzi", &STRIMZI[..]), ("confluent", &CONFLUENT)] {
        ringlog(
            &broker,
            &format!("config set ringlog.metrics.names={names}"),
        );
        let page = wait_for_value(&broker, expected[0].0, |it| it.is_some());
        for (series, expected) in expected {
            assert_eq!(value(&page, series), Some(*expected), "{series} in\n{page}");
        }
        assert!(value(&page, "ringlog_stored_bytes") > Some(0.0));
    }
}
