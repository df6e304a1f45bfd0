#!/usr/bin/env bash
# Takes the screenshots of docs/img/ from real runs: run.sh [FOLDER OF A CHAOS RUN]
# Needs bin/mailproof, Postgres, curl, Node with npm, and Chromium ($CHROMIUM names another executable).
set -euo pipefail
cd "$(dirname "$0")/../.."
chaos=${1:-runs/latest}
mailproof=$PWD/bin/mailproof
fail() { echo "pictures: $1" >&2; exit 1; }
[ -f "$chaos/summary.json" ] || fail "$chaos holds no run: run \"make chaos\", or name one with RUN=FOLDER"
chromium=$(command -v "${CHROMIUM:-chromium}") || fail "Chromium is missing: install it, or set CHROMIUM"

dir=$(mktemp -d) fake= system=
trap 'for pid in $fake $system; do kill "$pid" || true; done; wait; rm -rf "$dir"' EXIT
npm install --prefix "$dir" --no-audit --no-fund --silent puppeteer-core@26
cp reports/pictures/shoot.mjs "$dir"

# "check" renders a copy of the run with today's templates.
cp -R "$chaos/." "$dir/chaos"
(cd "$dir" && "$mailproof" check chaos && "$mailproof" demo --seed 1)

"$mailproof" fake smtp --smtp 127.0.0.1:0 --http 127.0.0.1:0 >"$dir/fake.log" 2>&1 &
fake=$!
until grep -qs '^page' "$dir/fake.log"; do
  kill -0 "$fake" || fail "$(cat "$dir/fake.log")"
  sleep 0.2
done
address() { awk -v name="$1" '$1 == name {print $2}' "$dir/fake.log"; }
for to in bob eve+fault-dot-451-x1 ann+fault-stored-drop-x1; do
  printf 'From: Shop <shop@shop.test>\r\nTo: %s@shop.test\r\nSubject: Your ticket\r\n\r\nHamlet, row 7\r\n' "$to" >"$dir/ticket.eml"
  curl -s --retry 1 --retry-all-errors -T "$dir/ticket.eml" "smtp://$(address smtp)/shop.test" --mail-from shop@shop.test --mail-rcpt "$to@shop.test"
done

# The support page shows a ticket that was sent.
"$mailproof" up --monolith --out "$dir/up" >"$dir/up.log" 2>&1 &
system=$!
until grep -qs '^support' "$dir/up.log"; do
  kill -0 "$system" || fail "$(cat "$dir/up.log")"
  sleep 0.2
done
support=$(awk '$1 == "support" {print $2}' "$dir/up.log")
order='{"id":"1042","recipient":"eve@shop.test","event":"Hamlet"}'
deadline=$((SECONDS + 60))
until [[ $(curl -sd "$order" "${support%support/}orders") == *'"email":"sent"'* ]]; do
  ((SECONDS < deadline)) || fail "the ticket for the support page was not sent"
  sleep 1
done

node "$dir/shoot.mjs" "$chromium" "file://$dir/runs/demo/latest/buggy/index.html" "file://$dir/chaos/index.html" "$(address page)" "$support?q=1042"
