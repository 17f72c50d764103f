#!/bin/bash
# Runs a cluster on this machine: nodes of Ringlog, of which the first three are also its controllers.
#
#   ./scripts/cluster.sh up 3       starts three nodes, on the ports from 9092
#   ./scripts/cluster.sh status     shows which of them run
#   ./scripts/cluster.sh kill 2     kills broker 2
#   ./scripts/cluster.sh stop 2     stops broker 2 cleanly: others take over its partitions first
#   ./scripts/cluster.sh start 2    starts broker 2 again
#   ./scripts/cluster.sh add        starts one more broker
#   ./scripts/cluster.sh down       stops everything; the data stays, and `up` continues with it
#
# SETTINGS is a file with more settings for every node.
# CLUSTER_DIR is the directory for data and logs [./ringlog-cluster], PORT the first port [9092], and RINGLOG the binary [built
# from this checkout]. CONTROLLERS is the number of dedicated controllers [0], and CONTROLLER_MAKE their implementation: ringlog
# or [kafka]. Kafka is downloaded with Maven, unless KAFKA_HOME or KAFKA_JARS is set.
set -euo pipefail

here=$(dirname "$(realpath "$0")")
dir=${CLUSTER_DIR:-$PWD/ringlog-cluster} port=${PORT:-9092} replicas=3
# A cluster keeps the controllers with which it began.
controllers=${CONTROLLERS:-$(compgen -G "$dir/controller-*" | wc -l || true)}

die() { echo "$*" >&2; exit 1; }
# A process that has ended stays in the list until its parent reaps it. Its other threads may still hold its files.
runs() { [[ -f $1/pid ]] && grep -qs '^State:\s*[^Z[:space:]]' "/proc/$(< "$1/pid")"/task/*/status; }
# node KIND NUMBER: the directory of a controller or broker.
node() { echo "$dir/$1-$2"; }

# lab ACTION [NUMBER...]: formats the controllers, or starts a controller or broker.
lab() { PYTHONPATH=$here python3 -B -m lab "$1" "$dir" "$port" "$controllers" "$replicas" "${@:2}"; }
start_controller() { runs "$(node controller "$1")" || RINGLOG=$(ringlog) lab controller "$1"; }

# start_brokers NUMBER...: all at once, because none is ready without a quorum.
start_brokers() {
    local stopped=() number
    for number in "$@"; do runs "$(node broker "$number")" || stopped+=("$number"); done
    ((${#stopped[@]} == 0)) || RINGLOG=$(ringlog) lab broker "${stopped[@]}"
}

ringlog() {
    [[ -n ${RINGLOG:-} ]] || (cd "$here/.." && cargo build --quiet --release)
    echo "${RINGLOG:-$here/../target/release/ringlog}"
}

end() {
    runs "$1" || return 0
    kill "-${2:-TERM}" "$(< "$1/pid")"
    while runs "$1"; do sleep 0.1; done
}

check_broker() { [[ -d $(node broker "$1") ]] || die "$dir has no broker $1: \`up\` and \`add\` make brokers"; }

# end_broker NUMBER [SIGNAL]
end_broker() {
    check_broker "$1"
    end "$(node broker "$1")" "${2-}"
}

brokers() { for home in "$dir"/broker-*; do [[ -d $home ]] && echo "${home##*-}"; done | sort -n; }

case ${1:-} in
    up)
        mkdir -p "$dir"
        ((controllers == 0)) || [[ -d $(node controller 1) ]] || lab format
        for ((i = 1; i <= controllers; i++)); do start_controller "$i"; done
        ((${2:-3} >= replicas)) || replicas=$2
        start_brokers $({ seq "${2:-3}"; brokers; } | sort -nu) ;;
    start) check_broker "${2:?which broker?}"; start_brokers "$2" ;;
    add) check_broker 1; start_brokers $(($(brokers | tail -n 1) + 1)) ;;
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
    *) sed -n '2,16s/^# \{0,1\}//p' "$0"; exit 2 ;;
esac
