#!/bin/bash
# Runs the simulation (docs/internals/simulation.md).
#
#   ./scripts/simulate.sh            fixed seeds, and proofs that it finds defects: the same result on every machine
#   ./scripts/simulate.sh MINUTES    fresh seeds for so long, a sixth each in clusters, with tiers, in storms, with mistakes, alone and with links
#
# RINGLOG_SIM names a program that was built with the feature `sim`. Without it, the script builds one.
set -euo pipefail
cd "$(dirname "$0")/.."

# Each defect, with the first seed to try. If a change of the broker lets a later seed find it, name that one here.
proofs=(
    BatchesOvertake:1
    TxnIndexesAreTrusted:3
    StaleAbortsCount:154
    OrphansCount:205
    RepairKeepsPrefix:1320
    AbsenceKeepsPrefix:11
    CutKeepsProducers:475
    TruncationKeepsEntries:40
    JournalIsNotSynced:1
    JournalSyncsLastBlockOnly:15
    JournalLeavesGap:19
    JournalNeedsNoSpace:5
    CheckpointIsNotSynced:9
    FailedPartitionsFreeTheJournal:102
    TornBlocksCount:26
    EarlierLapsCount:24
    ReplayPassesHoles:230
    ReplayIsNotSynced:75
    ReplayIntoSealed:52
    WaypointsLackAborts:1
    ReplayCreatesNoFiles:49
    DeletionKeepsFirstEntries:32
    TakenNameLosesRecords:174
    TrimBeforeFiles:68
    HandoverKeepsEntries:4
    DurableWriteCoversAll:3
    ReportBeforeSync:1
    MoveKeepsEntries:80
    ReplayPassesDamage:18
    ReplayMissesFiles:36
    ReplayMissesFolder:42
    MissingIsDeleted:49
    MissingIsSealed:40
    ReplayOverwritesOthers:129
    ReplayLeavesGap:12
    EntriesProveNothing:40
)
# The same for the controllers, in a storm.
storm_proofs=(
    MetadataIsNotSynced:1
    AnswersBeforeCommit:2
    EmptyNodesFoundAlone:1035
    AnyReplicaIsElected:24
    EveryLeaverIsEligible:2
    StaleProposalsCount:651
)
# The same for tiered storage.
tier_proofs=(
    LaterAbortsAreMissed:2
    HeirsLackProducers:92
    FailedCopiesCount:1
)
# The same for adaptive placement.
adaptive_proofs=(
    ConnectionMovesMidRequest:1
    ConnectionLeavesUnreadBytes:1
    ConnectionLeavesFetchSession:1
    HandoverDropsShareLocks:1
    HandoverIgnoresShareWrites:22
    HandoverDropsCoordinatorWrites:1
    HandoverDropsEndings:146
    CallsOvertakeHandover:5
    HandoverDropsWaitingRequests:22
    HandoverExpiresMembers:9
)
# The same for aborted transactions that only their files have.
eviction_proofs=(
    EvictedAbortsAreSkipped:10
    TruncationLosesEvictedAborts:109
)
# The same for the mistakes of an operator.
mistake_proofs=(
    DivergedLogsFollow:73
    FoundingIgnoresCalls:2
    RecoveryDoesNotFence:127
    TimeoutsIgnoreSyncs:46
    EmptyReplicasLead:51
    RolledBackReplicasLead:111
    CrashedReplicasWait:45
    ElectionsIgnoreLogEnds:1
    AbsentReplicasTimeOut:132
    OnlyInSyncReplicasAreAwaited:132
    LastInSyncIsNotCompared:132
    EmptyLeadersTrustTheirEnd:90
    FullFollowersKeepTheirLogs:74
    StuckSegmentsNeverExpire:202
    GapsNeedALeader:4
    LocalGoesUnchecked:12
    UnknownTopicsAreDeleted:7
    UnrecordedUploadsAreDeleted:7
    ClonesDeleteObjects:32
    DeposedLeadersDelete:192
    StraysAreNotRestored:48
    FollowersDoNotGreet:1437
    ClonesDeposeLeaders:108
    SlowSyncsAreNeverForgotten:46
    LaterEpochsWin:184
    LastInSyncIsTrusted:376
    LostIndexRaisesStart:24
    UnprovenStoresRaiseStart:344
    OrphansAreDeletedAtOnce:7
    RecoveryReusesProducerIds:45
    FloodsAreAdmitted:6
    EvictedProducersRepeat:86
    SnapshotsLackEvictions:86
    LostMarkersCommit:22
    FirstMinInsyncStays:118
    OneBrokerRaisesMinInsync:38
    CoordinatorsAskNoFollower:54
    CoordinatorsIgnoreEligible:70
)
# The same for cluster links.
link_proofs=(
    LinkedLeaderNotesItsEpoch:1
    LinkIgnoresDivergence:13
    LinkFillsGapsAtOnce:9
    LinkKeepsProducerIds:1
    PromotionLeavesOpen:1
    WritesPassPromotion:13
)

if [[ -z ${RINGLOG_SIM:-} ]]; then
    source .cargo/complete-run/settings.sh
    # Without optimization, the seeds take longer than the build saves.
    # Level "s" with one codegen unit builds twice as fast as level 1. The busiest crates have their own levels in build_options.
    levels=()
    # A seed runs little or none of the code of these crates.
    for crate in bench console http links net proxy registry schemas security tools; do
        levels+=(--config "profile.dev.package.ringlog-$crate.opt-level=0")
    done
    # With any one benchmark, the dependencies have the features of `cargo test`, which then does not build them again.
    # The program gets a directory of its own, because running tests may use the usual one.
    target=${CARGO_TARGET_DIR:-$PWD/target}
    CARGO_BUILD_BUILD_DIR=$target CARGO_PROFILE_DEV_OPT_LEVEL=s \
        cargo build --quiet "${build_options[@]}" "${levels[@]}" --features sim --bins --bench floor --target-dir "$target/sim"
    RINGLOG_SIM=$target/sim/debug/ringlog
fi
sim() { "$RINGLOG_SIM" sim "$@"; }

if [[ $# -gt 0 ]]; then
    [[ $1 =~ ^[1-9][0-9]*$ ]] || { echo "usage: $0 [MINUTES]" >&2; exit 2; }
    seed=$(($(date +%s) * 1000))
    sixth=$(($1 / 6)).$(($1 % 6 * 100 / 6))
    sim --cluster --seed "$seed" --hours 0.2 --minutes "$sixth"
    sim --tiers --seed "$seed" --hours 0.2 --minutes "$sixth"
    sim --storm --seed "$seed" --hours 0.02 --minutes "$sixth"
    sim --mistakes --seed "$seed" --minutes "$sixth"
    sim --seed "$seed" --hours 0.5 --minutes "$sixth"
    # This runs last, because some of its seeds fail on a known limitation (docs/internals/simulation.md).
    sim --links --seed "$seed" --minutes "$sixth"
    exit
fi

# proof_runs ARGUMENTS PROOF...: prints the arguments of one run for each proof.
proof_runs() {
    local arguments=$1 proof; shift
    for proof; do
        echo "--defect ${proof%:*} --seed ${proof#*:} --prove 200 $arguments"
    done
}

# The longest runs come first, so that all cores finish together.
runs() {
    echo --cluster --seeds 25 --hours 0.1
    echo --mistakes --seeds 200
    echo --storm --seeds 40 --hours 0.02
    echo --seeds 15 --hours 0.1
    echo --tiers --seeds 4 --hours 0.1
    echo --links --seeds 6
    echo --adaptive --links --seeds 2
    echo --adaptive --cluster --seeds 4 --hours 0.05
    echo --adaptive --seeds 4 --hours 0.05
    echo --evict-aborts --cluster --seeds 4 --hours 0.1
    echo --evict-aborts --tiers --seeds 2 --hours 0.1
    echo --evict-aborts --seeds 4 --hours 0.1
    # A voter returns with its real disk just before the leader would replace it.
    echo --mistakes --seed 3469
    # The sync that releases a journal file fails, the next attempt removes the file, and then the power fails.
    echo --seed 117 --hours 0.1
    proof_runs "--hours 0.1" "${proofs[@]}"
    proof_runs "--hours 0.02" "${storm_proofs[@]}"
    proof_runs "--tiers --hours 0.1" "${tier_proofs[@]}"
    proof_runs "--adaptive --hours 0.1" "${adaptive_proofs[@]}"
    proof_runs "--evict-aborts --cluster --hours 0.1" "${eviction_proofs[@]}"
    proof_runs --mistakes "${mistake_proofs[@]}"
    proof_runs --links "${link_proofs[@]}"
}

# Prints the output of a run in one piece, because other runs print at the same time.
run() {
    local output status=0
    output=$("$RINGLOG_SIM" sim "$@" --passed "$passed" 2>&1) || status=1
    ((status == 0)) || output+=$'\n'"FAILED: sim $*"
    flock "$log" cat <<< "-- sim $* ($SECONDS s)"$'\n'"$output"
    return $status
}

log=$(mktemp) sessions=$(mktemp) passed=$(mktemp -d)
trap 'rm -rf "$log" "$sessions" "$passed"' EXIT
export RINGLOG_SIM log passed
export -f run

# Only the consumers of a single node read several partitions in a session.
prove_sessions() {
    local defect told
    for defect in UnsentRecordsRest CommitsAreNoNews; do
        told=$(sim --defect $defect --seeds 20 --hours 0.1 2>&1) || true
        grep -m 1 '^the session ' <<< "$told" || { echo "FAILED: sim --defect $defect: no seed finds it" >&2; return 1; }
    done
}

# A proof trusts a recorded seed, so only a run with the same options and without a defect may record it.
check_passed_records() {
    local records=$passed/check
    mkdir "$records"
    expect_records() {
        local expected=$1 found; shift
        sim --seeds 1 --passed "$records" "$@" > /dev/null 2>&1 || true
        found=$(find "$records" -type f | wc -l)
        ((found == expected)) || { echo "FAILED: sim --passed $*: $found records instead of $expected" >&2; return 1; }
    }
    # So short a run passes with this defect.
    expect_records 0 --hours 0.0001 --defect CommitsAreNoNews
    expect_records 1 --hours 0.0001
    expect_records 1 --hours 0.0001
    expect_records 2 --hours 0.0001 --seed 2
    expect_records 3 --hours 0.0001 --adaptive
    expect_records 4 --hours 0.0002
}
check_passed_records

prove_sessions > "$sessions" &
proving=$!

failed=0
# Each run keeps its disks in memory, so a large machine does not use all of its cores.
runs | xargs -L 1 -P "$(($(nproc) < 4 ? $(nproc) : 4))" bash -c 'run "$@"' run | tee "$log" || failed=1
wait "$proving" || failed=1
cat "$sessions"

# A search for a later seed can take longer than all other runs together.
for proof in "${proofs[@]}" "${storm_proofs[@]}" "${tier_proofs[@]}" "${adaptive_proofs[@]}" "${eviction_proofs[@]}" "${mistake_proofs[@]}" "${link_proofs[@]}"; do
    found=$(sed -n "s/^${proof%:*} was found by seed \([0-9]*\):.*/\1/p" "$log")
    [[ -z $found || $found == "${proof#*:}" ]] || echo "OUTDATED: replace $proof with ${proof%:*}:$found in scripts/simulate.sh"
done
((failed == 0)) || { grep -a '^FAILED: ' "$log"; exit 1; }
