#!/bin/bash
# Tunes a host that runs only the broker: the steps of `ringlog tune`, most risky ones included, and the limits of its user.
# README.md describes the steps. With RINGLOG_TUNING_ROOT, everything is read and written below that directory.
set -uo pipefail

here=$(dirname "$(realpath "$0")")
readonly here root=${RINGLOG_TUNING_ROOT:-}
readonly limits=$root/etc/security/limits.d/ringlog.conf
readonly mark='# Written by tuning/all.sh, whose --undo removes this file.'

# huge-pages is left out, because it can release memory that another program needs later.
steps=(halt-poll frequency idle-states scheduler backlog transparent-huge-pages numa buffers slow-start completions
    open-files noatime discard io-uring interrupts steering rings coalescing)
options=() mode='' user=ringlog

usage() {
    cat << END
usage: $0 --check | --apply | --undo [options]

  --check            print the plan and change nothing; exits with 1 if the host needs a change
  --apply            make the changes, and record the old values
  --undo             restore the recorded values

  --cores LIST       the cores of the broker's shards, as in 0,2-3 [all that are online]
  --nic NAME         the network interface of the clients [that of the default route]
  --data-dir DIR     the broker's data directory [./ringlog-data]
  --user NAME        the user that runs the broker [ringlog]
  --power-protected  the drive keeps its cache through a power cut, so the kernel need not flush it
END
}

fail() { echo "all.sh: $*" >&2; exit 1; }

tune() { "$ringlog" tune --root "${root:-/}" "$@"; }

wanted_limits() { echo "$mark" && sed "s/^ringlog /$user /" "$here/limits.conf"; }
limits_are_ours() { grep -qsxF "$mark" "$limits"; }

# A file without the mark is the administrator's, and stays as it is.
limits_need_writing() {
    [[ ! -e $limits ]] || { limits_are_ours && [[ $(< "$limits") != "$(wanted_limits)" ]]; }
}

check() {
    local plan status=0
    plan=$(tune "${steps[@]}" "${options[@]}") || status=1
    [[ -n $plan ]] || return 1
    echo "${plan/Add --yes to do this/Use --apply to do this}"
    [[ $plan != *"by hand: "* ]] || status=1
    if limits_need_writing; then
        echo "plan: write $limits for the user $user"
        status=1
    fi
    return $status
}

apply() {
    local report text status=0
    report=$(tune "${steps[@]}" "${options[@]}" --yes) || status=1
    # A run that was refused prints no report. A single setting that refuses its value stops no other change.
    [[ -n $report ]] || return 1
    echo "$report"
    if limits_need_writing; then
        text=$(wanted_limits) && mkdir -p "${limits%/*}" && echo "$text" > "$limits" && echo "wrote $limits" || status=1
    fi
    return $status
}

undo() {
    local status=0
    tune undo || status=1
    if limits_are_ours; then rm -v "$limits" || status=1; fi
    return $status
}

while (($#)); do
    case $1 in
        --cores | --nic | --data-dir | --user) [[ -n ${2:-} ]] || fail "$1 needs a value" ;;&
        --check | --apply | --undo) mode=$1 ;;
        --cores)
            # Here a single number names one core. `ringlog tune` would take it for a count.
            if [[ $2 =~ ^[0-9]+$ ]]; then options+=(--cores "$2-$2"); else options+=(--cores "$2"); fi
            shift
            ;;
        --nic | --data-dir) options+=("$1" "$2"); shift ;;
        --user) user=$2; shift ;;
        --power-protected) steps+=(write-cache) ;;
        --help | -h) usage; exit 0 ;;
        *) fail "unknown option $1: see --help" ;;
    esac
    shift
done
[[ $user =~ ^[A-Za-z0-9_][A-Za-z0-9_.-]*$ ]] || fail "--user $user: give the name of one user"
[[ -n $mode ]] || fail "give --check, --apply or --undo: see --help"

# sudo usually drops ~/.cargo/bin from the path, so the build of this checkout counts, too.
ringlog=$(command -v ringlog) || ringlog=$here/../target/release/ringlog
[[ -x $ringlog ]] || fail "ringlog is not in the path: install it, or run cargo build --release"

case $mode in
    --check) check ;;
    --apply) apply ;;
    --undo) undo ;;
esac
