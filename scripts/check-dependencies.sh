#!/bin/bash
# Checks the dependencies by deny.toml: licenses and sources with cargo-deny, known vulnerabilities with cargo-audit.
#
# Missing tools come from conda-forge, because they take minutes to compile. A check that cannot run says so, and does not fail.
# ADVISORY_DB names a copy of https://github.com/RustSec/advisory-db, for hosts that cannot reach it.
set -uo pipefail
cd "$(dirname "$0")/.." || exit 1

readonly tools=$PWD/.test-deps/dependency-tools database=https://github.com/RustSec/advisory-db.git
PATH=$PATH:$tools/bin
status=0

have() { command -v "$1" > /dev/null; }
skip() { echo "SKIPPED $1: $2"; }

if ! { have cargo-deny && have cargo-audit; } && have micromamba; then
    timeout 120 micromamba create --yes --quiet --prefix "$tools" --channel conda-forge cargo-deny cargo-audit > /dev/null
fi

if have cargo-deny; then
    cargo-deny --locked check licenses bans sources || status=1
else
    skip "cargo deny" "it is not installed, and micromamba is missing or has failed"
fi

# deny.toml has the exceptions for both tools.
mapfile -t audit < <(sed -n 's/.*id = "\(RUSTSEC-[0-9-]*\)".*/--ignore=\1/p' deny.toml)
audit+=(--deny=unmaintained --deny=unsound)
if ! have cargo-audit; then
    skip "cargo audit" "it is not installed, and micromamba is missing or has failed"
elif [[ -n ${ADVISORY_DB:-} ]]; then
    cargo-audit audit "${audit[@]}" --db "$ADVISORY_DB" --no-fetch && echo "advisories ok" || status=1
elif why=$(timeout 20 git ls-remote "$database" HEAD 2>&1); then
    cargo-audit audit "${audit[@]}" && echo "advisories ok" || status=1
else
    skip "cargo audit" "the advisory database is out of reach (${why:-no answer}): set ADVISORY_DB to a copy"
fi
exit "$status"
