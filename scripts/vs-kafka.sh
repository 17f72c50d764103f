#!/bin/bash
# Compares Ringlog with Apache Kafka on this machine.
#
#   ./scripts/vs-kafka.sh                                               the overview, in about 15 minutes
#   ./scripts/vs-kafka.sh --only steady-100,commits --broker FILE       some of its rows, with this binary
#   ./scripts/vs-kafka.sh --scale                                       also 10 times the partitions, producers and groups
#   ./scripts/vs-kafka.sh --all                                         all other scenarios, which takes hours
#   ./scripts/vs-kafka.sh --rounds 3 --only batch-64k,acks-all --seconds 5    some of them, in minutes
#   ./scripts/vs-kafka.sh --list                                        all scenarios
#   ./scripts/vs-kafka.sh --help                                        all options
#
# Missing programs are installed with the system's package manager, as root or with sudo if that needs no password.
# Maven downloads Kafka, unless KAFKA_HOME or KAFKA_JARS names its directory.
set -euo pipefail

have() { command -v "$1" > /dev/null; }
as_root() { if [[ $EUID -eq 0 ]]; then "$@"; else sudo -n "$@"; fi; }

# needs COMMAND APT DNF PACMAN APK: installs the package with this command, by its name in each package manager.
needs() {
    have "$1" && return
    echo "== installing $1" >&2
    if have apt-get; then
        as_root apt-get update -qq >&2 || true
        as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "$2" >&2
    elif have dnf; then as_root dnf install -y -q "$3" >&2
    elif have pacman; then as_root pacman -Sy --noconfirm --needed "$4" >&2
    elif have apk; then as_root apk add --quiet "$5" >&2
    fi || true
    have "$1" || { echo "$1 is needed and could not be installed" >&2; exit 1; }
}

needs python3 python3 python3 python python3
needs java default-jre-headless java-21-openjdk-headless jre-openjdk-headless openjdk21-jre-headless
[[ -n ${KAFKA_HOME:-}${KAFKA_JARS:-} ]] || needs mvn maven maven maven maven
[[ " $* " == *" --broker"* && " $* " == *" --floor"* ]] || have cargo || { echo "Rust is needed: https://rustup.rs" >&2; exit 1; }

PYTHONPATH=$(dirname "$(realpath "$0")") exec python3 -B -m vs_kafka "$@"
