# shellcheck shell=bash
# Functions for the hidden commands of guides.

set -o pipefail
brokers=()

# start_broker COMMAND...: runs a broker in the background, and prints its line "ringlog ready".
start_broker() {
    local log deadline=$((SECONDS + 150))
    log=$(mktemp "$GUIDE_HOME/broker-XXXX.log")
    "$@" > "$log" 2>&1 &
    brokers+=($!)
    until grep '^ringlog ready' "$log"; do
        if ! kill -0 $! 2> /dev/null || ((SECONDS > deadline)); then
            cat "$log"
            return 1
        fi
        sleep 0.1
    done
}

# stop_broker [SIGNAL]: stops the broker that was started last.
stop_broker() {
    kill "-${1:-TERM}" "${brokers[-1]}" || return
    wait "${brokers[-1]}"
    unset 'brokers[-1]'
}

# retry COMMAND: evaluates a command until it succeeds. The limit also ends the shell if its runner was killed.
retry() {
    local deadline=$((SECONDS + 150))
    until eval "$*"; do
        ((SECONDS < deadline)) || return 1
        sleep 0.3
    done
}

# The next functions run the nodes kafka1 to kafka3 from server.properties, which has the settings of kafka1 except its ID.
nodes=()

start_node() {
    local host=kafka$1
    sed "/^listeners=/s/kafka1/$host/g; s,/etc/ringlog,ringlog-secure/$host," server.properties > "$host.properties"
    echo "node.id=$1" >> "$host.properties"
    ringlog --config "$host.properties" --data-dir "data$1" --admin "$host:9644" --cores 1 > "$host.log" 2>&1 &
    nodes[$1]=$!
}

start_nodes() {
    local id
    for id in 1 2 3; do start_node $id; done
    for id in 1 2 3; do retry "grep -q '^ringlog ready' kafka$id.log" || return; done
}

# roll_nodes: a rolling restart with the current server.properties.
roll_nodes() {
    local id
    for id in 1 2 3; do
        ringlog cluster wait --within 150s || { tail -n 30 kafka?.log; return 1; }
        kill "${nodes[id]}" && wait "${nodes[id]}"
        rm "kafka$id.log"
        start_node $id
        retry "grep -qs '^ringlog ready' kafka$id.log" || { tail -n 30 kafka?.log; return 1; }
    done
}

# start_writer: one producer that writes to the topic orders until stop_writer.
start_writer() {
    rm -f stop-writer
    { until [[ -e stop-writer ]]; do echo record; sleep 0.1; done; } | tee -a written | ringlog produce orders --timeout 60 &
    writer=$!
}

# stop_writer: fails if the producer has failed, or if the topic lacks any of its records.
stop_writer() {
    touch stop-writer
    wait "$writer" && retry "ringlog consume orders | cmp - written"
}
