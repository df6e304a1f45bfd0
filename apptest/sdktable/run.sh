#!/usr/bin/env bash
# Installs the providers' official SDKs into a temporary folder, and writes docs/fakes/sdks.md.
# Needs Go, Python with venv, Node and npm. The arguments go to sdktable.
set -euo pipefail
cd "$(dirname "$0")/../.."
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
python3 -m venv "$dir/venv"
"$dir/venv/bin/pip" install --quiet --disable-pip-version-check boto3 sendgrid twilio mailgun postmark-python
npm install --prefix "$dir" --no-audit --no-fund --silent \
  @aws-sdk/client-ses @aws-sdk/client-sesv2 @sendgrid/mail twilio mailgun.js form-data postmark
go run ./apptest/sdktable -sdks "$dir" "$@" | go run ./internal/docgen/measured docs/fakes/sdks.md
