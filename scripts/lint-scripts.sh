#!/bin/bash
# Checks Python files with ruff, those that are no tests with mypy, and shell scripts with shellcheck. scripts/unlinted.txt
# lists the exempt files. Each Python script, exempt or not, must show its --help, which tries its imports.
# Run scripts/test.sh --all once before: it installs the tools.
set -uo pipefail
cd "$(dirname "$0")/.." || exit 1

readonly tools=.test-deps/python/bin
# Unlike git ls-files, git grep skips symbolic links, so each file is checked once.
checked() { git grep -l '' -- "$@" | grep --invert-match --line-regexp --fixed-strings --file scripts/unlinted.txt; }

status=0
checked '*.py' | xargs -r $tools/ruff check --quiet --no-cache --line-length 130 --extend-select E501,B,I,UP || status=1
# The exempt modules have no annotations, so their functions may return anything.
checked '*.py' ':!tests' | xargs -r $tools/mypy --strict --allow-untyped-calls --follow-imports silent \
    --ignore-missing-imports --cache-dir /dev/null --no-error-summary || status=1
checked '*.sh' .ci/run 'packaging/deb/*' | xargs -r shellcheck --external-sources || status=1
git grep -l '^#!' 'scripts/trials/*.py' 'scripts/measure/*.py' | xargs -I{} $tools/python -B {} --help > /dev/null || status=1
PYTHONPATH=scripts $tools/python -B -m vs_kafka --help > /dev/null || status=1
for module in guides train_pgo; do
    PYTHONPATH=scripts $tools/python -B -m "lab.$module" --help > /dev/null || status=1
done
exit $status
