apiVersion: v2
name: ringlog
description: A Kafka-compatible broker, as a single node, as a cluster, or as brokers that join KRaft controllers
type: application
version: 0.1.1
appVersion: 0.1.1
# The id of a broker is the index of its pod, which is a label since 1.28.
kubeVersion: ">=1.28.0-0"
