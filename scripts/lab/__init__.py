"""Starts Ringlog and Apache Kafka for trials and measurements. The names exported here need only Python's standard library."""

from .cluster import HEAL_LIMIT, Cluster
from .disk import Disk
from .kafka import SMALL_JVM, format_storage, java_command, single_node_settings
from .node import Node, Ringlog, serve_command
from .process import Failed, Process, free_port

__all__ = ["HEAL_LIMIT", "SMALL_JVM", "Cluster", "Disk", "Failed", "Node", "Process", "Ringlog", "format_storage", "free_port",
           "java_command", "serve_command", "single_node_settings"]
