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
