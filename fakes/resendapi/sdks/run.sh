#!/usr/bin/env bash
# Checks the fake of Resend's API with Resend's official SDK for Node, which is
# installed into a temporary folder. Needs Go, Node and npm.
set -euo pipefail
cd "$(dirname "$0")/../../.."
dir=$(mktemp -d)
trap 'kill "${fake:-}" 2>/dev/null || true; rm -rf "$dir"' EXIT
cp fakes/resendapi/sdks/check.mjs "$dir/"
(cd "$dir" && npm install --no-audit --no-fund --silent "resend@${RESEND_VERSION:-6.51.3}")
go build -o "$dir/mailproof" ./cmd/mailproof
"$dir/mailproof" fake resend --listen 127.0.0.1:0 >"$dir/out" &
fake=$!
until url=$(awk '$1 == "resend" { print $2 }' "$dir/out") && [ -n "$url" ]; do sleep 0.1; done
RESEND_URL=$url node "$dir/check.mjs"
