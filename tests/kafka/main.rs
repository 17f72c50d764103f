//! Tests beside Apache Kafka: the same answers, the same files, and one cluster of both.
#![cfg(feature = "broker")]

#[path = "../common/mod.rs"]
mod common;

mod cluster;
mod damaged;
mod java_tools;
mod kafka_directory;
mod kafka_directory_partitions;
mod oracle;
