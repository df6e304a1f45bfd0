#!/usr/bin/env bash
# Runs the pytest and Playwright tests against bin/mailproof and app.py, on free ports. Arguments go to Playwright.
# Needs Python with venv, Node with npm, Chromium ($CHROMIUM names another executable), and Postgres for the support page.
set -euo pipefail
cd "$(dirname "$0")"
fail() { echo "inbox-examples: $1" >&2; exit 1; }
CHROMIUM=$(command -v "${CHROMIUM:-chromium}") || fail "Chromium is missing: install it, or set CHROMIUM"
command -v npm >/dev/null || fail "npm is missing: install Node"
../install.sh inbox/pytest inbox/playwright

logs=$(mktemp -d) servers=()
trap 'kill "${servers[@]}" 2>/dev/null || true; wait; rm -rf "$logs"' EXIT
# Starts a command, and waits for the line of its output that begins with NAME.
start() { # NAME COMMAND...
	"${@:2}" >"$logs/$1" 2>&1 &
	servers+=($!)
	for _ in {1..600}; do
		if grep -qs "^$1 " "$logs/$1"; then return; fi
		kill -0 $! 2>/dev/null || break
		sleep 0.1
	done
	fail "$2 did not start: $(cat "$logs/$1")"
}
address() { awk -v name="$1" '$1 == name {print $2}' "$logs"/*; }

# Below a prefix, so that an absolute link on the page fails.
start page env MP_WEBROOT=/mail ../../bin/mailproof inbox --smtp 127.0.0.1:0 --http 127.0.0.1:0 --provider-port 0
SMTP_PORT=$(address smtp | cut -d: -f2) INBOX_URL=$(address page | sed 's,/$,,')
export CHROMIUM SMTP_PORT INBOX_URL
start shop env PORT=0 python3 app.py
APP_URL=$(address shop)
export APP_URL

(cd pytest && venv/bin/pytest --quiet)
(cd playwright && node_modules/.bin/playwright test "$@")
