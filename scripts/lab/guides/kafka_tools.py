"""Kafka's command-line tools under their usual names. The jars from Maven come without Kafka's scripts."""

import shlex
from pathlib import Path

from ..kafka import SMALL_JVM, archive_options

JARS = Path(__file__).resolve().parents[3] / ".test-deps/kafka-4.4.0"
CLASSES = {
    "kafka-delegation-tokens.sh": "DelegationTokenCommand",
    "kafka-features.sh": "FeatureCommand",
    "kafka-topics.sh": "TopicCommand",
}


def write_wrappers(directory: Path) -> None:
    java = ["java", *SMALL_JVM, *archive_options(JARS), "-cp", f"{JARS}/*"]
    for name, class_name in CLASSES.items():
        command = shlex.join([*java, f"org.apache.kafka.tools.{class_name}"])
        (directory / name).write_text(f'#!/bin/sh\nexec {command} "$@"\n')
        (directory / name).chmod(0o755)
