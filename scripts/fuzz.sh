#!/bin/bash
# Fuzzes parsers with libFuzzer, one after the other. It needs a C++ compiler, but no nightly Rust.
#
#   scripts/fuzz.sh SECONDS [TARGET... | all]
#
# Without targets, it takes those that a peer reaches before its login. Inputs that reach new code stay in fuzz/corpus for the
# next run. An input that fails, or takes half a minute, is written to fuzz/artifacts.
set -euo pipefail
cd "$(dirname "$0")/../fuzz"

seconds=${1:?give the seconds for each target}; shift
targets=("$@")
[[ $* == all ]] && mapfile -t targets < <(basename --suffix=.rs fuzz_targets/*.rs)
((${#targets[@]})) || targets=(frame request_frame controller login visit token_login kerberos_login oauth_login oauth_token
    oauth_provider certificate keystore admin_authorization)

coverage=(-Cpasses=sancov-module -Cllvm-args=-sanitizer-coverage-{level=4,inline-8bit-counters,pc-table,trace-compares})
# With a named target, build scripts do not get these flags.
host=$(rustc --print host-tuple)
RUSTFLAGS="--cfg fuzzing -Cdebug-assertions -Coverflow-checks ${coverage[*]}" \
    cargo build --quiet --release --target "$host" "${targets[@]/#/--bin=}"

failed=0
mkdir -p artifacts
for target in "${targets[@]}"; do
    mkdir -p "corpus/$target"
    seeds=()
    [[ $target == certificate || $target == keystore ]] && seeds=(../tests/certificates)
    words=logins.dict
    grep --quiet ringlog_fuzz::target "fuzz_targets/$target.rs" && words=parsers.dict
    log=artifacts/$target.log
    # A target with seeds of its own adds them to its corpus.
    if RINGLOG_FUZZ_SEEDS=corpus/$target "${CARGO_TARGET_DIR:-target}/$host/release/$target" \
        -max_total_time="$seconds" -timeout=30 -dict="$words" -use_value_profile=1 \
        -artifact_prefix="artifacts/$target-" "corpus/$target" "${seeds[@]}" 2> "$log"; then
        echo "$target: $(awk '$2 == "DONE" { print substr($1, 2), "inputs,", $4, "edges" }' "$log")"
    else
        echo "$target FAILED: see fuzz/$log"
        failed=1
    fi
done
exit $failed
