#!/usr/bin/env bash
# make cases: runs the applications in scenarios/apptest/testdata/cases with bin/mailproof, after installing what they need.
# Usage: cases.sh "[NAME...]" [-seed N] [-update] [flags of go test]
set -euo pipefail
cd "$(dirname "$0")/.."
GO=${GO:-go}
venv=$PWD/bin/cases-venv

bin/mailproof setup --tests
if [ ! -x "$venv/bin/pip" ]; then
  python3 -c 'import ensurepip' 2>/dev/null || "$GO" run ./harness/internal/apt/aptinstall python3-venv
  python3 -m venv "$venv"
fi
"$venv/bin/pip" install --quiet --disable-pip-version-check -r scenarios/apptest/testdata/cases/requirements.txt

# Without names, the tests of the application in containers run too.
PATH=$venv/bin:$PATH exec "$GO" tool gotestsum --format testname -- ./scenarios/apptest -count=1 -vet=off -timeout 2h \
  ${1:+-run '^TestCases$'} -mailproof "$PWD/bin/mailproof" -cases "$1" "${@:2}"
