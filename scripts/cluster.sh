#!/bin/bash
# Runs a cluster on this machine: controllers of Apache Kafka, and brokers of Ringlog.
#
#   ./scripts/cluster.sh up 3       starts three controllers and three brokers, on the ports from 9092
#   ./scripts/cluster.sh status     shows which of them run
#   ./scripts/cluster.sh kill 2     kills broker 2
#   ./scripts/cluster.sh stop 2     stops broker 2 cleanly: others take over its partitions first
#   ./scripts/cluster.sh start 2    starts broker 2 again
#   ./scripts/cluster.sh add        starts one more broker
#   ./scripts/cluster.sh down       stops everything; the data stays, and `up` continues with it
#
# SETTINGS is a file with more settings for every node.
# CLUSTER_DIR is the directory for data and logs [./ringlog-cluster], PORT the first port [9092], CONTROLLERS the number of
# controllers [3]. RINGLOG is the binary [built from this checkout]. Kafka comes by Maven, or from KAFKA_HOME or KAFKA_JARS.
set -euo pipefail

here=$(dirname "$(realpath "$0")")
dir=${CLUSTER_DIR:-$PWD/ringlog-cluster} port=${PORT:-9092} controllers=${CONTROLLERS:-3} replicas=3

die() { echo "$*" >&2; exit 1; }
runs() { [[ -f $1/pid ]] && kill -0 "$(< "$1/pid")" 2> /dev/null; }
# node KIND NUMBER: the directory of a controller or broker.
node() { echo "$dir/$1-$2"; }
controller_port() { echo $((port + 1000 + $1)); }

# Kafka's ids are 16 bytes in base64. They must not look like an option.
new_id() { head -c 16 /dev/urandom | base64 | tr -d = | tr +/ ab; }
kafka() { java -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp "$(class_path)" "$@"; }
class_path() {
    [[ -f $dir/class-path ]] || PYTHONPATH=$here python3 -B -c '
import sys
from pathlib import Path
from vs_kafka.kafka_jars import classpath
print(classpath(Path(sys.argv[1])))' "$dir/kafka" > "$dir/class-path"
    cat "$dir/class-path"
}

# servers: the addresses of all controllers.
servers() { for ((i = 1; i <= controllers; i++)); do printf '%s127.0.0.1:%s' "${sep-}" "$(controller_port "$i")"; sep=,; done; }

common() {
    echo "controller.listener.names=CONTROLLER"
    echo "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT"
    [[ -z ${SETTINGS:-} ]] || cat "$SETTINGS"
}

format_controllers() {
    local i voters='' id config
    for ((i = 1; i <= controllers; i++)); do
        id=$(new_id)
        voters+="${voters:+,}$((1000 + i))@127.0.0.1:$(controller_port "$i"):$id"
    done
    id=$(new_id)
    for ((i = 1; i <= controllers; i++)); do
        config=$(node controller "$i")/server.properties
        mkdir -p "$(dirname "$config")"
        {
            echo "process.roles=controller"
            echo "node.id=$((1000 + i))"
            echo "controller.quorum.bootstrap.servers=$(servers)"
            echo "listeners=CONTROLLER://127.0.0.1:$(controller_port "$i")"
            echo "log.dirs=$(dirname "$config")/data"
            common
        } > "$config"
        kafka kafka.tools.StorageTool format -t "$id" --initial-controllers "$voters" -c "$config" > "$(dirname "$config")/format.log" 2>&1 ||
            die "cannot format a controller: $(tail -n 3 "$(dirname "$config")/format.log")"
    done
}

start_controller() {
    local home; home=$(node controller "$1")
    runs "$home" && return
    java -Xmx512m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp "$(class_path)" kafka.Kafka "$home/server.properties" > "$home/log" 2>&1 &
    echo $! > "$home/pid"
}

start_broker() {
    local home log; home=$(node broker "$1"); log=$home/log
    runs "$home" && return
    mkdir -p "$home"
    : > "$log" # Otherwise the ready line of the last start counts.
    [[ -f $home/server.properties ]] || {
        echo "process.roles=broker"
        echo "node.id=$1"
        echo "controller.quorum.bootstrap.servers=$(servers)"
        echo "listeners=PLAINTEXT://127.0.0.1:$((port + $1 - 1))"
        echo "log.dirs=$home/data"
        echo "offsets.topic.replication.factor=$replicas"
        echo "transaction.state.log.replication.factor=$replicas"
        # Each broker has a rack of its own, so that client.rack=rack-2 reads from broker 2.
        echo "broker.rack=rack-$1"
        echo "replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector"
        common
    } > "$home/server.properties"
    "$(ringlog)" serve --config "$home/server.properties" --admin 127.0.0.1:0 ${CORES:+--cores "$CORES"} > "$log" 2>&1 &
    echo $! > "$home/pid"
    until grep -as '^ringlog ready' "$log"; do
        runs "$home" || die "broker $1 has ended: $(tail -n 1 "$log")"
        sleep 0.1
    done
}

ringlog() {
    [[ -n ${RINGLOG:-} ]] || cargo build --quiet --release --manifest-path "$here/../Cargo.toml"
    echo "${RINGLOG:-$here/../target/release/ringlog}"
}

end() {
    runs "$1" || return 0
    kill "-${2:-TERM}" "$(< "$1/pid")"
    while runs "$1"; do sleep 0.1; done
}

# end_broker NUMBER [SIGNAL]
end_broker() {
    [[ -d $(node broker "$1") ]] || die "$dir has no broker $1"
    end "$(node broker "$1")" "${2-}"
}

brokers() { for home in "$dir"/broker-*; do [[ -d $home ]] && echo "${home##*-}"; done | sort -n; }

case ${1:-} in
    up)
        command -v java > /dev/null || die "the controllers need Java 17 or later"
        mkdir -p "$dir"
        [[ -d $(node controller 1) ]] || format_controllers
        for ((i = 1; i <= controllers; i++)); do start_controller "$i"; done
        ((${2:-3} >= replicas)) || replicas=$2
        for i in $(seq "${2:-3}") $(brokers); do start_broker "$i"; done ;;
    start) start_broker "${2:?which broker?}" ;;
    add) start_broker $(($(brokers | tail -n 1) + 1)) ;;
    stop) end_broker "${2:?which broker?}" ;;
    kill) end_broker "${2:?which broker?}" KILL ;;
    status)
        for home in "$dir"/controller-* "$dir"/broker-*; do
            [[ -d $home ]] || continue
            runs "$home" && echo "${home##*/} runs" || echo "${home##*/} is stopped"
        done ;;
    down)
        for number in $(brokers); do end "$(node broker "$number")" & done
        wait
        for ((i = 1; i <= controllers; i++)); do end "$(node controller "$i")"; done ;;
    *) sed -n '2,15s/^# \{0,1\}//p' "$0"; exit 2 ;;
esac
