#!/bin/bash
# Fetches the libraries and fonts of the console from npm again, into src/console/page/vendor. npm verifies each
# package. The files are not changed, so `git diff` shows nothing unless a version below has changed.
set -euo pipefail
cd "$(dirname "$0")/.."

readonly vendor=src/console/page/vendor
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

# take NAME PACKAGE FILE...: copies files of a package, and its licence as NAME.LICENSE.
take() {
    local name=$1 package=$2 archive file; shift 2
    archive=$scratch/$(npm pack --silent --pack-destination "$scratch" "$package")
    tar -xzOf "$archive" package/LICENSE > "$vendor/$name.LICENSE"
    for file in "$@"; do
        tar -xzOf "$archive" "package/$file" > "$vendor/${file##*/}"
    done
}

# The UMD builds, because the module of the hooks imports "preact" by that name. A browser needs an import map for
# that, which is an inline script, and the page's security policy forbids those. Preact 11 has no UMD build.
take preact preact@10.29.8 dist/preact.umd.js hooks/dist/hooks.umd.js
take htm htm@3.1.1 dist/htm.umd.js
take inter @fontsource-variable/inter@5.3.2 files/inter-latin-wght-normal.woff2
take jetbrains-mono @fontsource/jetbrains-mono@5.3.1 files/jetbrains-mono-latin-400-normal.woff2
