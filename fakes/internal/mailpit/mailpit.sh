#!/usr/bin/env bash
# Compares the fake with the real Mailpit and records its responses in testdata/mailpit.txt. Then it runs
# the clients of Mailpit and MailHog against the fake, and compares settings and sendmail.
# Needs Go, npm and Python, and installs into a temporary folder.
# MAILPIT names the program; without it, micromamba installs one. Arguments go to the test, such as -rapid.checks=100000.
set -euo pipefail
cd "$(dirname "$0")"
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
if [ -z "${MAILPIT:-}" ]; then
  command -v micromamba >/dev/null || { echo "set MAILPIT to the path of mailpit, or install micromamba" >&2; exit 1; }
  micromamba create -y -q -p "$dir/conda" -c conda-forge mailpit=1.30.1
  MAILPIT=$dir/conda/bin/mailpit
fi
cp clients/* "$dir"
(cd "$dir" && npm install --prefix . --no-audit --no-fund --silent mailpit-api@2.3.0 mailhog@4.16.0)
python3 -m venv "$dir/venv"
"$dir/venv/bin/pip" install -q pytest-mailpit==0.4.1
export MAILPIT MAILPIT_CLIENTS=$dir
go test -vet=off -count=1 -timeout=30m -v -run ^TestMailpit . -rapid.checks=5000 -rapid.nofailfile "$@"
go test -vet=off -count=1 -run ^TestResponses .
go test -vet=off -count=1 -v -run ^TestMailpit mailproof/fakes/cli mailproof/fakes/sendmail
go test -vet=off -count=1 -run ^TestEachSettingOfMailpit mailproof/fakes/cli
