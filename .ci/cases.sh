#!/usr/bin/env bash
# make cases: runs the applications in apptest/cases/testdata/cases with bin/mailproof, after installing what they need.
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
"$venv/bin/pip" install --quiet --disable-pip-version-check -r apptest/cases/testdata/cases/requirements.txt

# Some cases are in PHP or JavaScript. Their tools are installed only if they run.
names=${1:-}
selected() { [[ -z $names || $names == *"$1"* ]]; }
if { selected attempts-spent-at-once || selected first-name-cached || selected reminder-window-missed || selected varied-; } && ! php -r 'require "libphp-phpmailer/autoload.php"; new PDO("sqlite::memory:");' &>/dev/null; then
  "$GO" run ./harness/internal/apt/aptinstall php-cli php-sqlite3 libphp-phpmailer
fi
if selected record-blocks-retry || selected varied-; then
  command -v npm >/dev/null || "$GO" run ./harness/internal/apt/aptinstall npm
  install -D -m 644 -t bin/cases-node apptest/cases/testdata/cases/package.json
  npm install --silent --no-audit --no-fund --prefix bin/cases-node
  export NODE_PATH=$PWD/bin/cases-node/node_modules
fi

# A case waits most of the time, so each core takes four. Without names, the tests of the application in containers run too.
PATH=$venv/bin:$PATH exec "$GO" tool gotestsum --format testname -- ./apptest/cases -count=1 -vet=off -timeout 2h -parallel $((4 * $(nproc))) \
  ${1:+-run '^TestCases$'} -mailproof "$PWD/bin/mailproof" -cases "$1" "${@:2}"
